// Converts the result of a job's step to its stored form, and back. The step has had its effect by then, so nearly any value is
// accepted: a refusal would make a job dead for having done its work.
//
// Plain JSON is stored as it is. But the compiler also accepts `NaN`, the `[undefined, undefined]` of a `Promise.all`, an instance
// behind an interface, and anything behind `unknown`. Such a result is stored as the nearest JSON, which people and tools can read,
// beside a table `types`. The parts of the result are numbered in the order of a depth-first walk, and the table has the type of each
// part that stands for something else. For example, `[1, 2n]` is stored as `[1, "2"]` with `{ 2: 'bigint' }`.
//
// An object that occurs again is stored as null, with the number of its first occurrence in the table. An entry `undefined` or `null`
// also holds for the later nulls, so that a long list of either needs only one.
import { hex, utf8 } from '@distrokv/base';
import type { StepRecord } from '@distrokv/queue-store';
import { isError } from '../../codecs/error-fields.ts';
import { MAX_DEPTH, tagOf } from '../../codecs/strict/plain-data.ts';
import { dateAt, isDate } from '../../arguments/date.ts';
import { KvError } from '../../errors/errors.ts';
import { temporalFrom, temporalParts, temporalTypeOf } from '../../arguments/temporal.ts';
import { MAX_TRAIL_BYTES } from './trail-limits.ts';

type StoredResult = Pick<StepRecord, 'result' | 'types'>;
type Fields = Record<string, unknown>;

/** Whether it is an array that may have named properties, as a match of a regular expression or the rows of a query do. */
export function hasMoreThanItems(part: unknown): boolean {
  // An instance of a subclass may have some. Its prototype is not an array, whereas `Array.prototype` is. In any other array, the own
  // names end with `length` unless properties were added.
  return Array.isArray(part) && (!Array.isArray(Object.getPrototypeOf(part)) || Object.getOwnPropertyNames(part).at(-1) !== 'length');
}

/** Returns the stored form of a value. Throws a TypeError if it has a promise, and `too-large` if it has too many parts or levels. */
export function withTypes(value: unknown): StoredResult {
  const types: Record<number, string | number> = {};
  const seen = new Map<unknown, number>();
  let parts = 0;
  let meaningOfNull = 'null';
  const visit = (part: unknown, depth: number): unknown => {
    const number = parts++;
    if (number > MAX_TRAIL_BYTES || depth > MAX_DEPTH)
      throw new KvError('too-large', `its result exceeds the limit of ${MAX_TRAIL_BYTES} parts or of ${MAX_DEPTH} levels`);
    const earlier = seen.get(part);
    if (earlier !== undefined) {
      types[number] = earlier;
      return null;
    }
    if (typeof part === 'object' && part !== null) seen.set(part, number);
    const [json, type] = nearestJson(part);
    if (type !== undefined && type !== meaningOfNull) types[number] = type;
    if (json === null) meaningOfNull = type as string;
    if (typeof json !== 'object' || json === null) return json;
    if (Array.isArray(json)) return Array.from(json, (item) => visit(item, depth + 1));
    return Object.fromEntries(Object.entries(json).map(([name, field]) => [name, visit(field, depth + 1)]));
  };
  return { result: visit(value, 0), types };
}

/** Converts one level. */
function nearestJson(part: unknown): readonly [json: unknown, type?: string] {
  if (part === null) return [null, 'null'];
  if (hasMoreThanItems(part)) return [fieldsOfArray(part as unknown[]), 'Array'];
  if (typeof part === 'string' || typeof part === 'boolean' || Array.isArray(part)) return [part];
  if (typeof part === 'number') return Number.isFinite(part) ? [part] : [String(part), 'number'];
  if (typeof part === 'bigint') return [String(part), 'bigint'];
  if (typeof part !== 'object') return [null, 'undefined'];
  if (isDate(part)) return [String(part.getTime()), 'Date'];
  const tag = tagOf(part);
  if (temporalTypeOf(part) !== undefined) return [temporalParts(part).join(), tag];
  if (tag === 'Uint8Array') return [hex(part as Uint8Array), tag];
  if (tag === 'Map') return [[...(part as Map<unknown, unknown>)].flat(), tag];
  if (tag === 'Set') return [[...(part as Set<unknown>)], tag];
  if (typeof (part as Fields)['then'] === 'function') throw new TypeError('its result has a promise; await that in the step');
  if (!isError(part)) return [dataOf(part)];
  const { name, message, stack, cause } = part;
  return [{ name, message, stack, ...(cause !== undefined && { cause }), ...dataOf(part) }, 'Error'];
}

/** Turns an array with named properties into an object. `length` follows the enumerable properties, and precedes the others. */
function fieldsOfArray(array: readonly unknown[]): Fields {
  const all = dataOf(array, Object.getOwnPropertyNames(array));
  const enumerable = Object.entries(all).filter(([name]) => Object.prototype.propertyIsEnumerable.call(array, name));
  return { ...Object.fromEntries([...array.entries(), ...enumerable]), length: array.length, ...all };
}

/** Returns an object's fields and the values of its class's getters, which is all that a type without methods can declare. */
function dataOf(object: object, ownNames = Object.keys(object)): Fields {
  const names = new Set(ownNames);
  for (let level = Reflect.getPrototypeOf(object); level && Reflect.getPrototypeOf(level); level = Reflect.getPrototypeOf(level))
    for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(level))) if ('get' in descriptor) names.add(name);
  const fields = Array.from(names, (name) => [name, readOrSkip(object, name)] as const);
  return Object.fromEntries(fields.filter(([, field]) => field !== undefined && typeof field !== 'function'));
}

/** A getter may throw in a state in which the handler would not have asked. */
function readOrSkip(object: object, name: string): unknown {
  try {
    return (object as Fields)[name];
  } catch {
    return undefined;
  }
}

/** Finds the largest field or item of a stored result, and descends further while one part takes more than half. */
export function largestPart(json: unknown, path = 'result', minBytes = 0): { readonly path: string; readonly bytes: number } | undefined {
  if (typeof json !== 'object' || json === null) return undefined;
  let largest = { name: '', bytes: minBytes };
  for (const [name, part] of Object.entries(json)) {
    const bytes = utf8(JSON.stringify(part)).length;
    if (bytes > largest.bytes) largest = { name, bytes };
  }
  const { name, bytes } = largest;
  if (bytes === minBytes) return undefined;
  return largestPart((json as Fields)[name], `${path}.${name}`, bytes / 2) ?? { path: `${path}.${name}`, bytes };
}

/** The inverse of `withTypes`. It creates each object before its contents, so that those can refer back to it. */
export function resultOf({ result, types }: StoredResult): unknown {
  if (types === undefined) return result;
  const parts: unknown[] = [];
  let meaningOfNull = 'null';
  const visit = (json: unknown): unknown => {
    const type = types[parts.length] ?? (json === null ? meaningOfNull : undefined);
    if (json === null && typeof type === 'string') meaningOfNull = type;
    const part = typeof type === 'number' ? parts[type] : withoutContents(json, type);
    parts.push(part);
    if (typeof json !== 'object' || json === null) return part;
    const values = Object.values(json).map(visit);
    if (part instanceof Set) for (const item of values) part.add(item);
    else if (part instanceof Map) for (let i = 0; i < values.length; i += 2) part.set(values[i], values[i + 1]);
    else {
      const names = Object.keys(json);
      const lengthAt = type === 'Array' && names.includes('length') ? names.indexOf('length') : Infinity;
      for (const [i, name] of names.entries()) {
        const enumerable = type === 'Error' ? !['name', 'message', 'stack', 'cause'].includes(name) : i < lengthAt;
        if (i !== lengthAt) Object.defineProperty(part, name, { value: values[i], enumerable, writable: true, configurable: true });
      }
    }
    return part;
  };
  return visit(result);
}

const CONSTRUCTORS: Readonly<Record<string, (text: string) => unknown>> = {
  undefined: () => undefined,
  number: Number,
  bigint: BigInt,
  Date: (text) => dateAt(Number(text)),
  Uint8Array: (text) => Uint8Array.fromHex(text),
  Array: () => [],
  Map: () => new Map(),
  Set: () => new Set(),
  Error: () => new Error(),
};

function withoutContents(json: unknown, type: string | undefined): unknown {
  if (type?.startsWith('Temporal.') === true) return temporalFrom(type, (json as string).split(','));
  const construct = CONSTRUCTORS[type ?? ''];
  if (construct !== undefined) return construct(json as string);
  return Array.isArray(json) ? [] : typeof json === 'object' && json !== null ? {} : json;
}
