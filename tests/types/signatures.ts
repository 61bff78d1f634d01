// Lists the public calls of an entry point, with the types and the options of their parameters, from its declarations.
import fs from 'node:fs';
import type { ESTree } from 'rolldown/utils';
import { type Module, moduleAt } from './declarations.ts';

/** A `literal` is one of certain strings, such as a duration. A `handle` is an object that is no bag of options. */
export type Kind =
  | 'any'
  | 'string'
  | 'literal'
  | 'number'
  | 'bigint'
  | 'boolean'
  | 'null'
  | 'function'
  | 'array'
  | 'date'
  | 'handle'
  | 'options';

/** A parameter or an option. With overloads or a union, it has what any of them accepts. */
export interface Slot {
  isOptional: boolean;
  readonly kinds: Set<Kind>;
  readonly options: Map<string, Slot>;
}

/** The kinds of global types, and of interfaces without methods that a caller gets from the package instead of writing them. */
const NAMED_KINDS: Readonly<Record<string, Kind>> = {
  AbortSignal: 'handle',
  Claim: 'handle',
  Date: 'date',
  Env: 'handle',
  Iterable: 'array',
  MessageCodecs: 'options',
  MessageTarget: 'handle',
  ReadonlyMap: 'handle',
  Record: 'options',
  StandardSchemaV1: 'handle',
  TemporalDuration: 'handle',
  TemporalInstant: 'handle',
  Uint8Array: 'handle',
};
const NODE_KINDS: Readonly<Record<string, Kind>> = {
  TSArrayType: 'array',
  TSBigIntKeyword: 'bigint',
  TSBooleanKeyword: 'boolean',
  TSConstructorType: 'function',
  TSFunctionType: 'function',
  TSNullKeyword: 'null',
  TSNumberKeyword: 'number',
  TSStringKeyword: 'string',
  TSTemplateLiteralType: 'literal',
  TSTupleType: 'array',
  TSTypeOperator: 'array',
  TSUnknownKeyword: 'any',
};

/** Maps each call that has parameters, such as `open` or `Space.get`, to them. A type parameter counts as a string. */
export function signaturesOf(file: string): Map<string, Map<string, Slot>> {
  const calls = new Map<string, Map<string, Slot>>();
  const add = (call: string, module: Module, params: readonly ESTree.Node[]): void => {
    const named = params.filter((param) => param.type !== 'RestElement' && !('name' in param && param.name === 'this'));
    for (const [i, param] of (named as ESTree.BindingIdentifier[]).entries()) {
      const slots = calls.get(call) ?? new Map<string, Slot>();
      calls.set(call, slots);
      addMember(slots, String(i), module, param);
    }
  };
  for (const [name, { target }] of moduleAt(file).exports) {
    if (target.kind !== 'declared') continue;
    for (const node of target.nodes) {
      if ('params' in node) add(name, target.module, node.params);
      if (node.type !== 'TSInterfaceDeclaration' && node.type !== 'ClassDeclaration') continue;
      for (const [method, member] of publicMembers(target.module, node.body)) {
        if (member.type === 'TSMethodSignature') add(`${name}.${method}`, target.module, member.params);
        if (member.type === 'MethodDefinition') add(`${name}.${method}`, target.module, member.value.params);
      }
    }
  }
  return calls;
}

function publicMembers(module: Module, parent: ESTree.TSInterfaceBody | ESTree.ClassBody | ESTree.TSTypeLiteral): [string, ESTree.Node][] {
  const text = fs.readFileSync(module.file, 'utf8');
  const members: readonly ESTree.Node[] = 'members' in parent ? parent.members : parent.body;
  return members.flatMap((member, i): [string, ESTree.Node][] => {
    const isInternal = text.slice(members[i - 1]?.end ?? parent.start, member.start).includes('@internal');
    return 'key' in member && member.key.type === 'Identifier' && !isInternal ? [[member.key.name, member]] : [];
  });
}

type Member = { readonly optional?: boolean; readonly typeAnnotation?: ESTree.TSTypeAnnotation | null };

function addMember(slots: Map<string, Slot>, name: string, module: Module, { optional, typeAnnotation }: Member): void {
  const slot = slots.get(name) ?? { isOptional: false, kinds: new Set(), options: new Map() };
  slots.set(name, slot);
  slot.isOptional ||= optional === true;
  if (typeAnnotation) addType(slot, module, typeAnnotation.typeAnnotation);
}

function addType(slot: Slot, module: Module, type: ESTree.TSType): void {
  if (type.type === 'TSUnionType' || type.type === 'TSIntersectionType') for (const each of type.types) addType(slot, module, each);
  else if (type.type === 'TSParenthesizedType') addType(slot, module, type.typeAnnotation);
  else if (type.type === 'TSUndefinedKeyword') slot.isOptional = true;
  else if (type.type === 'TSTypeLiteral') addMembers(slot, module, type);
  else if (type.type === 'TSTypeReference') addReference(slot, module, type.typeName, type.typeArguments?.params);
  else if (type.type === 'TSLiteralType') slot.kinds.add('value' in type.literal && type.literal.value === true ? 'boolean' : 'literal');
  // Only a method's type is taken from an object literal.
  else if (type.type === 'TSIndexedAccessType') slot.kinds.add(type.objectType.type === 'TSTypeLiteral' ? 'function' : 'string');
  else if (type.type !== 'TSNeverKeyword') slot.kinds.add(NODE_KINDS[type.type] ?? 'string');
}

function addReference(slot: Slot, module: Module, reference: ESTree.Node, [first, second]: readonly ESTree.TSType[] = []): void {
  const name = reference.type === 'Identifier' ? reference.name : '';
  const known = NAMED_KINDS[name];
  if (known !== undefined) return void slot.kinds.add(known);
  if (first !== undefined && ['NoInfer', 'Omit', 'Partial', 'Pick', 'Readonly'].includes(name)) {
    const whole: Slot = { isOptional: false, kinds: slot.kinds, options: new Map() };
    addType(whole, module, first);
    const listed = second === undefined ? '' : module.print(second, () => '');
    for (const [option, each] of whole.options)
      if (listed.includes(`'${option}'`) === (name === 'Pick'))
        slot.options.set(option, { ...each, isOptional: each.isOptional || name === 'Partial' });
    return;
  }
  const target = module.references({ type: 'TSTypeReference', typeName: reference })[0]?.target;
  if (target?.kind !== 'declared') return void slot.kinds.add(target === undefined ? 'string' : 'options');
  for (const node of target.nodes) {
    if (node.type === 'TSTypeAliasDeclaration') addType(slot, target.module, node.typeAnnotation);
    if (node.type !== 'TSInterfaceDeclaration') continue;
    addMembers(slot, target.module, node.body);
    if (slot.kinds.has('options'))
      for (const base of node.extends) addReference(slot, target.module, base.expression, base.typeArguments?.params);
  }
}

function addMembers(slot: Slot, module: Module, parent: ESTree.TSInterfaceBody | ESTree.TSTypeLiteral): void {
  const members = publicMembers(module, parent);
  if (members.some(([, { type }]) => type === 'TSMethodSignature')) return void slot.kinds.add('handle');
  slot.kinds.add('options');
  for (const [name, member] of members) addMember(slot.options, name, module, member as Member);
}
