// Turns the declarations of a release into a program that uses today's package in every way that they allowed.
//
// Assigning today's exports to the released ones would not do. Classes with private members are nominal, the parameters of
// methods are compared in both directions, and one new method of `Store` would fail every function that takes a store. A
// released program that names `Store` gets today's `Store`, so here too, each name in a released signature means today's
// type, and each type is checked once, under its own name:
//
// - call: every overload of a function, method or constructor is called with arguments of the released types, and must
//   return the released type.
// - read: a constant, a property or a type alias must be assignable to its released type.
// - write: a value of a released type alias, or of a member of a released interface, must be assignable to today's.
// - build: an object with the released members of an interface must be complete, as options and stubs have to be. An
//   interface that only the package implements may gain methods (own-interfaces.ts).
//
// What the release marked as internal is not checked.
import assert from 'node:assert/strict';
import type { ESTree } from 'rolldown/utils';
import { compile } from './compile.ts';
import { type Declaration, type Declared, type Module, type Target, moduleAt, qualifiedExports } from './declarations.ts';
import { OWN_INTERFACES } from './own-interfaces.ts';
import { type EntryPoints, hiddenDeclarations, internalNames, publicNames } from './public-api.ts';

/** One line of the program. `id` is like `call Store.close`. */
interface Check {
  readonly id: string;
  readonly code: string;
}

interface Signature {
  readonly typeParameters?: ESTree.TSTypeParameterDeclaration | null;
  readonly params: readonly ESTree.ParamPattern[];
  readonly returnType?: ESTree.TSTypeAnnotation | null;
}

type Member = ESTree.TSSignature | ESTree.ClassElement;

/** A released declaration, and its counterpart today. */
interface Subject {
  readonly label: string;
  readonly released: Declared;
  readonly today: Target | undefined;
  /** The expression that names `today` in the program. */
  readonly name: string;
  readonly isTypeOnly: boolean;
}

/** Maps the ID of each check that fails to its code and the compiler's message. */
export function findBreakingChanges(released: EntryPoints, today: EntryPoints): Map<string, string> {
  const { lines } = new SignatureChecks(released, today);
  const diagnostics = compile(new Map([['checks.ts', lines.map(({ code }) => code).join('\n')]]), today);
  return new Map(
    diagnostics.map(({ line, message }) => {
      const { id, code } = lines[line - 1] ?? assert.fail(message);
      return [id, `${code}\n${message}`];
    }),
  );
}

class SignatureChecks {
  readonly lines: Check[] = [];
  readonly #imports = new Map<string, string>();
  /** The name in the program of each released declaration. */
  readonly #names = new Map<Target, string>();
  readonly #copied = new Map<Declared, string>();
  readonly #hiddenToday: readonly Declared[];

  constructor(released: EntryPoints, today: EntryPoints) {
    for (const [target, { specifier, name }] of publicNames(released)) this.#names.set(target, `${this.#import(specifier)}.${name}`);
    const todaysNames = publicNames(today);
    this.#hiddenToday = hiddenDeclarations([...todaysNames.keys()], todaysNames);
    for (const [specifier, file] of Object.entries(released)) {
      const todaysFile = today[specifier] ?? assert.fail(`${specifier} no longer exists`);
      const [current, internal] = [new Map(qualifiedExports(moduleAt(todaysFile))), internalNames(todaysFile)];
      for (const [label, { target, isTypeOnly }] of qualifiedExports(moduleAt(file))) {
        if (target.kind !== 'declared' || internal.has(label)) continue;
        const name = `${this.#import(specifier)}.${label}`;
        const subject = { label, name, released: target, today: current.get(label)?.target, isTypeOnly };
        for (const node of target.nodes) if (!target.module.isInternal(node)) this.#check(subject, node);
      }
    }
  }

  #add(id: string, code: string): void {
    this.lines.push({ id, code: code.replaceAll('\n', ' ') });
  }

  #import(specifier: string): string {
    let name = this.#imports.get(specifier);
    if (name === undefined) {
      this.#imports.set(specifier, (name = `$${this.#imports.size}`));
      this.#add(`import ${specifier}`, `import * as ${name} from '${specifier}';`);
    }
    return name;
  }

  #nameOf(target: Target): string {
    if (target.kind === 'external') return this.#import(target.specifier) + (target.name === '*' ? '' : `.${target.name}`);
    const name = this.#names.get(target);
    if (name !== undefined) return name;
    const importFile = ({ file }: Module): string => this.#import(file.replaceAll('\\', '/').replace(/d\.ts$/, 'js'));
    if (target.kind === 'module') return importFile(target);
    // A program cannot name this type. If it is nominal, the program can only have got its value from today's package.
    const same = this.#hiddenToday.find((each) => each.name === target.name && each.module.exports.has(each.name));
    return same !== undefined && isNominal(target) ? `${importFile(same.module)}.${same.name}` : this.#copy(target);
  }

  /** Adds a released declaration to the program, without the members that would make a class nominal. Returns its name. */
  #copy(declared: Declared): string {
    let name = this.#copied.get(declared);
    if (name !== undefined) return name;
    const namespace = `Released${this.#copied.size}`;
    this.#copied.set(declared, (name = `${namespace}.${declared.name}`));
    const text = declared.nodes.map((node) => this.#print(declared, node).replace(/^declare /, '')).join(' ');
    this.#add(`copy ${declared.name}`, `declare namespace ${namespace} { ${text.replace(/^ +(#private|private \w+);$/gm, '')} }`);
    return name;
  }

  #print({ module }: Declared, node: ESTree.Span): string {
    return module.print(node, (target) => this.#nameOf(target));
  }

  #check(subject: Subject, node: Declaration): void {
    const { label, name, released, isTypeOnly } = subject;
    if (node.type === 'TSDeclareFunction' && !isTypeOnly) this.#call(subject, `call ${label}`, name, node);
    else if (node.type === 'VariableDeclaration' && !isTypeOnly) {
      // A constant without an annotation has a literal type, and may change its value. So may the version of the package.
      const type = (node.declarations[0]?.id as { readonly typeAnnotation?: ESTree.TSTypeAnnotation | null } | undefined)?.typeAnnotation;
      const isLiteral = !type || (label === 'version' && type.typeAnnotation.type === 'TSTypeQuery');
      this.#add(`read ${label}`, fn([], '', isLiteral ? 'unknown' : this.#print(released, type.typeAnnotation), name));
    } else if (node.type === 'TSTypeAliasDeclaration') {
      const { parameters, args } = this.#generics(released, node);
      const old = this.#copy(released) + args;
      this.#add(`read ${label}`, fn(parameters, `value: ${name}${args}`, old, 'value'));
      this.#add(`write ${label}`, fn(parameters, `value: ${old}`, name + args, 'value'));
    } else if (node.type === 'TSInterfaceDeclaration' || node.type === 'ClassDeclaration') {
      for (const member of node.body.body) this.#checkMember(subject, node, member);
      const { parameters, args } = this.#generics(released, node);
      for (const base of basesOf(node))
        this.#add(`read ${label} extends`, fn(parameters, `value: ${name}${args}`, this.#printBase(released, node, base), 'value'));
      if (node.type === 'TSInterfaceDeclaration') this.#checkWrites(subject, node);
    }
  }

  #printBase(released: Declared, node: Declaration, base: ESTree.Span): string {
    if (node.type !== 'ClassDeclaration') return this.#print(released, base);
    const reference = released.module.references(node).find(({ start }) => start === base.start);
    const args = node.superTypeArguments ? this.#print(released, node.superTypeArguments) : '';
    return (reference ? this.#nameOf(reference.target) : this.#print(released, base)) + args;
  }

  #checkMember(subject: Subject, owner: ESTree.TSInterfaceDeclaration | ESTree.Class, member: Member): void {
    const { label, name, released, isTypeOnly } = subject;
    const key = this.#keyOf(released, member);
    if (
      key === undefined ||
      released.module.isInternal(member) ||
      ('accessibility' in member && (member.accessibility ?? 'public') !== 'public')
    )
      return;
    const { parameters, args } = this.#generics(released, owner);
    const isStatic = 'static' in member && member.static;
    const self = { parameters, type: name + args };
    const [id, access] = [`${label}.${key.replaceAll("'", '')}`, `${isStatic ? name : 'self'}[${key}]`];
    const read = (type: ESTree.TSTypeAnnotation | null | undefined, orUndefined: boolean): void => {
      const printed = type ? this.#print(released, type.typeAnnotation) : 'unknown';
      this.#add(`read ${id}`, fn(parameters, `self: ${self.type}`, orUndefined ? `(${printed}) | undefined` : printed, access));
    };
    if (isStatic && isTypeOnly) return;
    if ('typeAnnotation' in member) read(member.typeAnnotation, 'optional' in member && member.optional === true);
    else if (member.type === 'TSMethodSignature' || member.type === 'MethodDefinition' || member.type === 'TSAbstractMethodDefinition') {
      const signature = member.type === 'TSMethodSignature' ? member : member.value;
      if (member.kind === 'get') read(signature.returnType, false);
      else if (member.kind === 'method') this.#call(subject, `call ${id}`, access + (member.optional === true ? '!' : ''), signature, self);
      else if (member.kind === 'constructor' && !isTypeOnly && !('abstract' in owner && owner.abstract))
        this.#call(subject, `call ${id}`, `new ${name}${args}`, signature, self);
    }
  }

  /** Checks each member alone, so that an accepted change to one does not hide a change to another. */
  #checkWrites({ label, name, released, today }: Subject, node: ESTree.TSInterfaceDeclaration): void {
    const { parameters, args } = this.#generics(released, node);
    const members = today?.kind === 'declared' ? today.nodes.flatMap((each) => (each.type === node.type ? each.body.body : [])) : [];
    const keysOf = (all: readonly Member[]): Set<string> =>
      new Set(all.flatMap((member) => this.#keyOf(released, member) ?? []).filter((key) => key.startsWith("'")));
    const [todaysKeys, internalKeys] = [keysOf(members), keysOf(node.body.body.filter((member) => released.module.isInternal(member)))];
    const kept = [...keysOf(node.body.body)].filter((key) => todaysKeys.has(key));
    // `& object` turns off the compiler's objection to a type whose members are all optional and all absent.
    const assign = (id: string, type: string): void =>
      this.#add(id, fn(parameters, `value: ${this.#copy(released)}${args}`, `${type} & object`, 'value'));
    for (const key of kept) if (!internalKeys.has(key)) assign(`write ${label}.${key.replaceAll("'", '')}`, `Pick<${name}${args}, ${key}>`);
    const methods = OWN_INTERFACES.has(label)
      ? keysOf(members.filter((each) => each.type === 'TSMethodSignature' && each.kind === 'method'))
      : [];
    assign(`build ${label}`, `Omit<${name}${args}, ${[...new Set([...kept, ...methods])].join(' | ') || 'never'}>`);
  }

  /** Returns an expression for the key of a member, or undefined if it has none that a program can use. */
  #keyOf({ module }: Declared, member: Member): string | undefined {
    if (!('key' in member)) return undefined;
    const { key, computed } = member;
    if (key.type === 'Literal') return `'${String(key.value)}'`;
    if (key.type === 'Identifier') return computed ? undefined : `'${key.name}'`;
    return key.type === 'MemberExpression' ? module.print(key, () => '') : undefined;
  }

  #call({ released }: Subject, id: string, callee: string, signature: Signature, self?: { parameters: string[]; type: string }): void {
    // The API declares `this` only to reject a call, so no released program has one.
    if (signature.params.some((param) => 'name' in param && param.name === 'this')) return;
    const print = (type: ESTree.TSTypeAnnotation): string =>
      this.#print(released, type.typeAnnotation).replace(/\bthis\b(?!:)/g, () => self?.type ?? 'this');
    const own = this.#generics(released, signature);
    const params = signature.params.map((param, i) => {
      const { typeAnnotation, optional, name } = param as { typeAnnotation: ESTree.TSTypeAnnotation; optional?: boolean; name?: string };
      const arg = `${param.type === 'RestElement' ? '...' : ''}${name ?? `arg${i}`}`;
      return { arg, declaration: `${arg}${optional === true ? '?' : ''}: ${print(typeAnnotation)}` };
    });
    const declarations = [...(self ? [`self: ${self.type}`] : []), ...params.map(({ declaration }) => declaration)];
    const result = signature.returnType ? print(signature.returnType) : 'unknown';
    const call = `${callee}${own.args}(${params.map(({ arg }) => arg).join(', ')})`;
    this.#add(
      id,
      fn([...(self?.parameters ?? []), ...own.parameters], declarations.join(', '), result === 'void' ? 'unknown' : result, call),
    );
  }

  /** Returns the type parameters of `node` without their defaults, and the same as a list of arguments. */
  #generics(released: Declared, { typeParameters }: Pick<Signature, 'typeParameters'>): { parameters: string[]; args: string } {
    const all = typeParameters?.params ?? [];
    return {
      parameters: all.map(({ name, constraint }) => name.name + (constraint ? ` extends ${this.#print(released, constraint)}` : '')),
      args: angled(all.map(({ name }) => name.name)),
    };
  }
}

const angled = (parts: readonly string[]): string => (parts.length === 0 ? '' : `<${parts.join(', ')}>`);

/** Returns a statement that compiles only if `expression` has the type `result`. */
function fn(typeParameters: readonly string[], parameters: string, result: string, expression: string): string {
  return `void function ${angled(typeParameters)}(${parameters}): ${result} { return ${expression}; };`;
}

/** Whether a declaration is a class, or a type that is branded with a unique symbol. */
function isNominal({ module, nodes }: Declared): boolean {
  const isSymbol = (target: Target): boolean =>
    target.kind === 'declared' && target.nodes.some((node) => target.module.print(node, () => '').endsWith(': unique symbol;'));
  return nodes.some(({ type }) => type === 'ClassDeclaration') || module.references(nodes).some(({ target }) => isSymbol(target));
}

function basesOf(node: ESTree.TSInterfaceDeclaration | ESTree.Class): readonly ESTree.Span[] {
  if (node.type === 'TSInterfaceDeclaration') return node.extends;
  return node.superClass === null ? [] : [node.superClass];
}
