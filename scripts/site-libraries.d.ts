// The parts of the site's libraries that scripts/site/ uses. They are installed on demand, so `npm run lint` cannot read their own types.
declare module 'vitepress' {
  export interface Token {
    type: string;
    tag: string;
    info: string;
    content: string;
    children: Token[] | null;
    meta: unknown;
    attrGet(name: string): string | null;
    attrSet(name: string, value: string): void;
  }
  export interface Environment {
    relativePath?: string;
  }
  export interface State {
    tokens: Token[];
    env: Environment;
    Token: new (type: string, tag: string, nesting: number) => Token;
  }
  export type Rule = (tokens: Token[], index: number, ...rest: unknown[]) => string;
  export interface Markdown {
    parse(text: string, environment: Environment): Token[];
    disable(rules: string[], ignoreInvalid: boolean): void;
    core: { ruler: { push(name: string, rule: (state: State) => void): void } };
    renderer: { rules: Record<string, Rule>; render(...args: unknown[]): string };
  }
  export function build(root: string): Promise<void>;
  export function useData(): { isDark: { value: boolean } };
}

declare module 'vitepress/theme' {
  const theme: { Layout: object };
  export default theme;
}

declare module 'markdown-it' {
  import type { Markdown } from 'vitepress';
  const MarkdownIt: new (options: { html: boolean }) => Markdown;
  export default MarkdownIt;
}

declare module 'github-slugger' {
  export function slug(heading: string): string;
  export default class Slugger {
    slug(heading: string): string;
  }
}

declare module 'stemmer' {
  export function stemmer(word: string): string;
}

declare module 'minisearch' {
  export default class MiniSearch {
    constructor(options: object);
    static loadJS(index: object, options: object): MiniSearch;
    addAll(documents: object[]): void;
    search(query: string, options: object): { id: number; score: number }[];
    toJSON(): object;
  }
}
