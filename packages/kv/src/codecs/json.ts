// The JSON codec. Its types reject values that do not survive a round trip, and an optional schema validates both
// writes and reads.
import { fromUtf8Range } from '@distrokv/base';
import { isDate } from '../date.ts';
import { type Codec, createCodec, markEnclosed, markReadsCounters } from './codec.ts';
import { describeIfLossy } from './hidden-state.ts';
import { type StandardSchemaV1, schemaEncoder, validatorOf } from './standard-schema.ts';
import { toUtf8 } from './to-utf8.ts';

/**
 * Values that survive a JSON round trip. Types assignable to this are accepted whole, because checking a recursive type
 * property by property would not terminate.
 */
type JsonValue = string | number | boolean | null | undefined | readonly JsonValue[] | { readonly [name: string]: JsonValue };
/**
 * The constraint that {@link json} places on its type argument. It makes a type that does not survive a JSON round
 * trip, such as one with a `Date`, `Map` or `bigint`, a compile error. `unknown` is accepted.
 */
export type Json<T> = [T] extends [JsonValue] ? unknown : [unknown] extends [T] ? unknown : JsonParts<T>;
/** The text that the compiler's error shows for a Date, Map, bigint or function. */
type NotSerializable = 'this type does not survive a JSON round trip';
type JsonParts<T> = { [K in keyof T]: unknown extends T[K] ? T[K] : IsSerializable<T[K]> extends true ? JsonPart<T[K]> : NotSerializable };
type JsonPart<T> = T extends JsonValue ? T : JsonParts<T>;
type IsSerializable<T> = [Extract<T, bigint | symbol | ((...a: never) => unknown)>] extends [never] ? true : false;

/** Returns a JSON codec for values of any type. Reads return `unknown`. */
export function json(): Codec<unknown>;
/**
 * Returns a JSON codec for values of type `T`. The type is checked only at compile time; pass a schema to validate
 * values at run time.
 *
 * Writing a value that JSON would lose, such as `NaN`, a `Map`, an error or an instance with private fields, rejects with a
 * `TypeError`. An object with `toJSON`, such as a `Date`, is stored and read as the result of that method.
 *
 * @example
 * ```ts
 * import { json } from 'distrokv';
 *
 * const users = kv.space('users/', json<{ name: string; visits: number }>());
 * await users.set('ada', { name: 'Ada', visits: 0 });
 * ```
 */
export function json<T extends Json<T>>(): Codec<T>;
/**
 * Returns a JSON codec that validates every write and read with a synchronous Standard Schema, such as one from Zod,
 * Valibot or ArkType. A write stores the schema's output, with its defaults and without the fields that it strips. If the
 * schema would change that output again on a read, the write stores the input, without the stripped fields that are not needed.
 *
 * The schema's output must also be valid input, so that a value can be read, modified and written back. Use a schema
 * that keeps unknown fields, such as `z.looseObject`. Otherwise an older version of the application strips the fields
 * that a newer one added.
 *
 * @throws `TypeError` if `schema` is not a Standard Schema. Writing an invalid value rejects with a `TypeError`, and
 * reading one rejects with a {@link KvError} `unreadable`.
 * @example
 * ```ts
 * import { json } from 'distrokv';
 * import { z } from 'zod';
 *
 * const users = kv.space('users/', json(z.looseObject({ name: z.string() })));
 * ```
 */
export function json<In, Out extends In>(schema: StandardSchemaV1<In, Out>): Codec<Out>;
export function json<T>(schema?: StandardSchemaV1<unknown, T>): Codec<T> {
  const checked = validatorOf('json', schema);
  const write = (value: unknown): Uint8Array => toUtf8(stringify(value));
  const encode = schema === undefined ? write : schemaEncoder(checked, write, (bytes) => JSON.parse(fromUtf8Range(bytes, 0, bytes.length)));
  const codec = createCodec(markEnclosed(encode), (bytes, start, end) => checked(JSON.parse(fromUtf8Range(bytes, start, end))));
  return schema === undefined ? markReadsCounters(codec) : codec;
}

function stringify(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError(`JSON cannot represent ${typeof value}`);
  rejectLossyValue(value, '');
  return text;
}

/**
 * Throws for what `JSON.stringify` silently turns into null, or stores without its data. A `toJSON` method and the omission of a
 * property that is undefined or a function are deliberate. `original` has no cycle.
 */
function rejectLossyValue(original: unknown, name: string | number): void {
  let value = original;
  if (typeof value === 'object' && value !== null && 'toJSON' in value && typeof value.toJSON === 'function') {
    if (isDate(value)) return Number.isNaN(value.getTime()) ? reject('an invalid Date', name) : undefined;
    value = (value as { toJSON(name: string): unknown }).toJSON(String(name));
  }
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : reject(String(value), name);
  if (value === undefined || typeof value === 'function' || typeof value === 'symbol')
    return typeof name === 'number' ? reject(value === undefined ? 'undefined' : `a ${typeof value}`, name) : undefined;
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) rejectLossyValue(value[i], i);
    return;
  }
  const lossy = describeIfLossy(value);
  if (lossy !== undefined) reject(`a ${lossy}`, name);
  for (const key of Object.keys(value)) rejectLossyValue((value as Record<string, unknown>)[key], key);
}

function reject(what: string, name: string | number): never {
  throw new TypeError(`JSON cannot represent ${what}${name === '' ? '' : ` (in ${name})`}`);
}
