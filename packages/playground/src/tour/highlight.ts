// Splits a line of TypeScript into pieces for syntax highlighting. A line is enough, because the source is formatted:
// each line of a block comment starts with a slash or an asterisk.

export interface Token {
  readonly text: string;
  readonly kind: 'comment' | 'literal' | 'keyword' | undefined;
}

const KEYWORDS = (
  'as async await break case catch class const constructor continue default else export extends finally for function if ' +
  'implements in instanceof interface let new of readonly return static switch this throw try type typeof while yield'
).split(' ');

const TOKEN = new RegExp(
  [
    // A later line of a block comment, a line comment, or a block comment up to its end or that of the line.
    /(?<comment>^\s*\*(?:[ /].*)?$|\/\/.*|\/\*.*?(?:\*\/|$))/.source,
    // A string in any of the three quotes, a number, or one of three constants.
    /(?<literal>(?<quote>['"`])(?:\\.|.)*?\k<quote>|\b\d[\w.]*|\b(?:true|false|undefined)\b)/.source,
    // A property may have the name of a keyword, so a word after `.` or `#`, or before `:`, is not one.
    `(?<keyword>(?<![.#])\\b(?:${KEYWORDS.join('|')})\\b(?!:))`,
  ].join('|'),
  'g',
);

export function highlight(line: string): Token[] {
  const tokens: Token[] = [];
  let end = 0;
  for (const { 0: text, index, groups } of line.matchAll(TOKEN)) {
    const kind = (['comment', 'literal', 'keyword'] as const).find((each) => groups?.[each] !== undefined);
    tokens.push({ text: line.slice(end, index), kind: undefined }, { text, kind });
    end = index + text.length;
  }
  return [...tokens, { text: line.slice(end), kind: undefined }].filter(({ text }) => text !== '');
}
