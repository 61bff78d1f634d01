// Reads the .d.ts files that the compiler writes, and resolves the names in them. TypeScript 7 has no stable API, so this
// uses the bundler's parser. It supports only the syntax that this repository's declarations use, and throws on the rest.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type ESTree, parseSync } from 'rolldown/utils';

export type Declaration =
  | ESTree.Class
  | ESTree.Function
  | ESTree.TSInterfaceDeclaration
  | ESTree.TSModuleDeclaration
  | ESTree.TSTypeAliasDeclaration
  | ESTree.VariableDeclaration;

/** The declarations of one name in one file. There are several for overloads, or for a type and a value. */
export interface Declared {
  readonly kind: 'declared';
  readonly module: Module;
  readonly name: string;
  readonly nodes: Declaration[];
}

/** An export of Node or of a library. The name `*` stands for the whole module. */
export interface External {
  readonly kind: 'external';
  readonly specifier: string;
  readonly name: string;
}

export type Target = Declared | External | Module;

export interface Export {
  readonly target: Target;
  readonly isTypeOnly: boolean;
}

/** A place in a declaration that names something outside it. */
export interface Reference extends ESTree.Span {
  readonly target: Target;
}

const modules = new Map<string, Module>();

export function moduleAt(file: string): Module {
  const module = modules.get(file) ?? new Module(file);
  modules.set(file, module);
  return module;
}

/** Lists the exports of a module, with the members of an exported namespace as `namespace.member`. */
export function qualifiedExports(module: Module): [name: string, exported: Export][] {
  return [...module.exports]
    .flatMap(([name, exported]): [string, Export][] => {
      const members = exported.target.kind === 'module' ? qualifiedExports(exported.target) : [];
      return [[name, exported], ...members.map(([member, each]): [string, Export] => [`${name}.${member}`, each])];
    })
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

const nameOf = (node: ESTree.ModuleExportName): string => (node.type === 'Literal' ? node.value : node.name);

/** A .d.ts file in the dist/ of a workspace. */
export class Module {
  readonly kind = 'module';
  readonly file: string;
  readonly #text: string;
  readonly #statements: readonly ESTree.Node[];
  readonly #comments: readonly ESTree.Span[];
  /** The names in scope. An import is resolved on first use, so that only reachable files are read. */
  readonly #scope = new Map<string, () => Target>();
  #exports: Map<string, Export> | undefined;

  constructor(file: string) {
    this.file = file;
    this.#text = fs.readFileSync(file, 'utf8');
    const { program, comments, errors } = parseSync(file, this.#text);
    assert.equal(errors[0]?.message, undefined, file);
    [this.#statements, this.#comments] = [program.body, comments];
    for (const statement of program.body) {
      if (statement.type === 'ImportDeclaration') this.#addImports(statement);
      else this.#addDeclaration(statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement);
    }
  }

  get exports(): ReadonlyMap<string, Export> {
    return (this.#exports ??= new Map(this.#statements.flatMap((statement) => this.#exportsOf(statement))));
  }

  /** Whether the file has an `export *` without a name. */
  get hasStarExport(): boolean {
    return this.#statements.some((statement) => statement.type === 'ExportAllDeclaration' && statement.exported === null);
  }

  /** Returns the references in `node`, in order. Globals and type parameters are not references. */
  references(node: unknown): Reference[] {
    if (typeof node !== 'object' || node === null) return [];
    const own = 'type' in node ? this.#referenceOf(node as ESTree.Node) : undefined;
    const inChildren = Object.values(node).flatMap((child) => this.references(child));
    return (own === undefined ? inChildren : [own, ...inChildren]).sort((a, b) => a.start - b.start);
  }

  /** Returns the text of `node` without comments. `rename` gives the replacement of each reference. */
  print(node: ESTree.Span, rename: (target: Target) => string): string {
    const edits = [
      ...this.references(node).map(({ start, end, target }) => ({ start, end, text: rename(target) })),
      ...this.#comments
        .filter(({ start, end }) => start >= node.start && end <= node.end)
        .map(({ start, end }) => ({ start, end, text: '' })),
    ].sort((a, b) => a.start - b.start);
    let [printed, offset] = ['', node.start];
    for (const { start, end, text } of edits) [printed, offset] = [printed + this.#text.slice(offset, start) + text, end];
    return (printed + this.#text.slice(offset, node.end)).replace(/\n\s*\n/g, '\n');
  }

  #addImports({ specifiers, source }: ESTree.ImportDeclaration): void {
    for (const each of specifiers) {
      const imported = each.type === 'ImportSpecifier' ? nameOf(each.imported) : each.type === 'ImportDefaultSpecifier' ? 'default' : '*';
      this.#scope.set(each.local.name, () => this.#import(source.value, imported).target);
    }
  }

  #addDeclaration(node: ESTree.Node | null): void {
    const name = declaredName(node);
    if (name === undefined) return;
    const declared = (this.#scope.get(name)?.() ?? { kind: 'declared', module: this, name, nodes: [] }) as Declared;
    declared.nodes.push(node as Declaration);
    this.#scope.set(name, () => declared);
  }

  #exportsOf(statement: ESTree.Node): [string, Export][] {
    const entry = (name: string, { target, isTypeOnly }: Export, ...kinds: unknown[]): [string, Export] => [
      name,
      { target, isTypeOnly: isTypeOnly || kinds.includes('type') },
    ];
    if (statement.type === 'ExportAllDeclaration') {
      const whole = this.#import(statement.source.value, '*');
      if (statement.exported !== null) return [entry(nameOf(statement.exported), whole, statement.exportKind)];
      assert.ok(whole.target.kind === 'module', `${this.file} re-exports all of a library`);
      return [...whole.target.exports].map(([name, each]) => entry(name, each, statement.exportKind));
    }
    assert.notEqual(statement.type, 'ExportDefaultDeclaration', this.file);
    if (statement.type !== 'ExportNamedDeclaration') return [];
    const { declaration, specifiers, source, exportKind } = statement;
    const local = (name: string): Export => ({ target: this.#scope.get(name)?.() ?? assert.fail(name), isTypeOnly: false });
    const declared = declaredName(declaration);
    if (declared !== undefined) return [[declared, local(declared)]];
    return specifiers.map((each) => {
      const found = source === null ? local(nameOf(each.local)) : this.#import(source.value, nameOf(each.local));
      return entry(nameOf(each.exported), found, exportKind, each.exportKind);
    });
  }

  #import(specifier: string, name: string): Export {
    const [, workspace, entry = 'index'] = /^@distrokv\/([^/]+)(?:\/(.+))?$/.exec(specifier) ?? [];
    if (workspace === undefined && !specifier.startsWith('.')) return { target: { kind: 'external', specifier, name }, isTypeOnly: false };
    const module = moduleAt(
      workspace === undefined
        ? path.join(this.file, '..', specifier.replace(/\.[jt]s$/, '.d.ts'))
        : path.join(this.file.replace(/(.*packages)[\\/].*?[\\/]dist[\\/].*/, '$1'), workspace, 'dist', `${entry}.d.ts`),
    );
    if (name === '*') return { target: module, isTypeOnly: false };
    return module.exports.get(name) ?? assert.fail(`${module.file} does not export ${name}`);
  }

  #referenceOf(node: ESTree.Node): Reference | undefined {
    if (node.type === 'TSTypeReference') return this.#resolve(node.typeName);
    if (node.type === 'TSTypeQuery') return this.#resolve(node.exprName);
    if (node.type === 'TSInterfaceHeritage' || node.type === 'TSClassImplements') return this.#resolve(node.expression);
    if (node.type === 'ClassDeclaration') return this.#resolve(node.superClass);
    if (node.type === 'TSImportType') {
      const found = this.#resolve(node.qualifier, (name) => this.#import(node.source.value, name).target);
      return found && { ...found, start: node.start };
    }
    return 'computed' in node && node.computed && 'key' in node ? this.#resolve(node.key) : undefined;
  }

  /** Resolves a name such as `a.b.c` as far as it names modules and their exports. */
  #resolve(node: ESTree.Node | null, lookUp = (name: string): Target | undefined => this.#scope.get(name)?.()): Reference | undefined {
    if (node?.type === 'Identifier') {
      const target = lookUp(node.name);
      return target && { start: node.start, end: node.end, target };
    }
    if (node?.type !== 'TSQualifiedName' && node?.type !== 'MemberExpression') return undefined;
    const [left, right] = node.type === 'TSQualifiedName' ? [node.left, node.right] : [node.object, node.property];
    const outer = this.#resolve(left, lookUp);
    if (outer?.target.kind !== 'module' || right.type !== 'Identifier') return outer;
    return { start: node.start, end: node.end, target: outer.target.exports.get(right.name)?.target ?? assert.fail(right.name) };
  }
}

function declaredName(node: ESTree.Node | null): string | undefined {
  if (node?.type === 'VariableDeclaration') {
    assert.equal(node.declarations.length, 1);
    return declaredName(node.declarations[0] ?? null);
  }
  return node !== null && 'id' in node && node.id?.type === 'Identifier' ? node.id.name : undefined;
}
