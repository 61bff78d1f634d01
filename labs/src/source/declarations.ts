// Finds a declaration in a TypeScript file by its name, so that excerpts and labs do not depend on line numbers.
import { type ESTree, type ParseResult, parseSync } from 'rolldown/utils';

/** The range `[start, end)` of a file's text. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** The span of a declaration includes its doc comment. */
export interface Declaration extends Span {
  /** The body of a function or a method, with its braces. */
  readonly body: Span | undefined;
}

/** The syntax tree of the latest text of each file. Labs and excerpts refer to the same few files many times. */
const trees = new Map<string, { readonly text: string; readonly tree: ParseResult }>();

function parse(path: string, text: string): ParseResult {
  const known = trees.get(path);
  if (known?.text === text) return known.tree;
  const tree = parseSync(path, text);
  trees.set(path, { text, tree });
  return tree;
}

export class SourceFile {
  readonly path: string;
  readonly text: string;
  readonly program: ESTree.Program;
  readonly #comments: readonly Span[];
  readonly #declarations = new Map<string, Declaration>();

  constructor(path: string, text: string) {
    this.path = path;
    this.text = text;
    const { program, comments } = parse(path, text);
    this.program = program;
    this.#comments = comments;
    for (const statement of program.body) {
      const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
      if (node !== null) this.#addStatement(node, statement);
    }
  }

  /** `name` is that of a top-level declaration, or of a member of a class or an object, as in `Leader.#maybeCommit`. */
  find(name: string): Declaration | undefined {
    return this.#declarations.get(name);
  }

  get(name: string): Declaration {
    const declaration = this.find(name);
    if (declaration === undefined) throw new Error(`${this.path} does not declare ${name}; if it was renamed or moved, update the course`);
    return declaration;
  }

  bodyOf(name: string): Span {
    const { body } = this.get(name);
    if (body === undefined) throw new Error(`${name} in ${this.path} is not a function`);
    return body;
  }

  /** Returns the whole lines that a span touches, without their common indentation. */
  linesOf({ start, end }: Span): string[] {
    const lineEnd = this.text.indexOf('\n', end);
    return dedent(this.text.slice(this.text.lastIndexOf('\n', start) + 1, lineEnd < 0 ? undefined : lineEnd).split('\n'));
  }

  /** Returns the code of a span on one line, without its comments. */
  flatten({ start, end }: Span): string {
    const inside = this.#comments.filter((comment) => comment.start >= start && comment.end <= end);
    const edits = inside.map((comment) => ({ start: comment.start - start, end: comment.end - start, text: '' }));
    return applyEdits(this.text.slice(start, end), edits).replaceAll('\n', ' ');
  }

  #addStatement(node: ESTree.Node, statement: Span): void {
    if (node.type === 'VariableDeclaration') {
      for (const { id, init } of node.declarations) {
        if (id.type !== 'Identifier') continue;
        this.#add(id.name, statement, init);
        if (init?.type === 'ObjectExpression') this.#addMembers(id.name, init.properties);
      }
    } else if ('id' in node && node.id?.type === 'Identifier') {
      this.#add(node.id.name, statement, node);
      if (node.type === 'ClassDeclaration') this.#addMembers(node.id.name, node.body.body);
    }
  }

  #addMembers(owner: string, members: readonly ESTree.Node[]): void {
    for (const member of members) {
      if (member.type !== 'MethodDefinition' && member.type !== 'PropertyDefinition' && member.type !== 'Property') continue;
      const { key, value } = member;
      if (key.type === 'Identifier') this.#add(`${owner}.${key.name}`, member, value);
      else if (key.type === 'PrivateIdentifier') this.#add(`${owner}.#${key.name}`, member, value);
    }
  }

  #add(name: string, { start, end }: Span, value: ESTree.Node | null): void {
    const comment = this.#comments.findLast((each) => each.end <= start);
    const isDocumented = comment && this.text.startsWith('/**', comment.start) && this.text.slice(comment.end, start).trim() === '';
    const body = value?.type === 'FunctionDeclaration' || value?.type === 'FunctionExpression' ? value.body : null;
    this.#declarations.set(name, { start: isDocumented ? comment.start : start, end, body: body ?? undefined });
  }
}

export interface Edit extends Span {
  readonly text: string;
}

/** Replaces spans that do not overlap. */
export function applyEdits(text: string, edits: readonly Edit[]): string {
  return edits
    .toSorted((a, b) => b.start - a.start)
    .reduce((all, edit) => all.slice(0, edit.start) + edit.text + all.slice(edit.end), text);
}

export function dedent(lines: readonly string[]): string[] {
  const indent = Math.min(...lines.filter((line) => line.trim() !== '').map((line) => line.search(/\S/)));
  return lines.map((line) => line.slice(indent));
}

/** Returns the number of the line that holds an offset, counting from 1. */
export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}
