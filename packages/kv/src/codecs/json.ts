// The JSON codec. Its types reject values that do not survive a round trip, and an optional schema validates both
// writes and reads.
import { fromUtf8Range } from '@distrokv/base';
import { type Codec, createCodec, markEnclosed, markReadsCounters } from './codec.ts';
import { type StandardSchemaV1, validatorOf } from './standard-schema.ts';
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
 * Writing a value that JSON would lose, such as `NaN`, a `Map` or a promise, rejects with a `TypeError`.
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
 * Valibot or ArkType.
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
  const encode = (value: T): Uint8Array => {
    const text = stringify(value);
    // Validate the round-tripped value, so that the writer fails instead of a later reader.
    if (schema !== undefined) checked(JSON.parse(text));
    return toUtf8(text);
  };
  const codec = createCodec(markEnclosed(encode), (bytes, start, end) => checked(JSON.parse(fromUtf8Range(bytes, start, end))));
  return schema === undefined ? markReadsCounters(codec) : codec;
}

function stringify(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError(`JSON cannot represent ${typeof value}`);
  // JSON.stringify turns NaN, Infinity and array holes into null, and a Map or a promise into {}. Only output with
  // those needs the slower check.
  if (text.includes('null') || text.includes('{}')) JSON.stringify(value, rejectLossyValue);
  return text;
}

function rejectLossyValue(this: unknown, name: string, value: unknown): unknown {
  const isHole = value === undefined && Array.isArray(this);
  const isLost = typeof value === 'number' ? !Number.isFinite(value) : isHole || isOpaque(value);
  if (isLost)
    throw new TypeError(
      `JSON cannot represent ${typeof value === 'number' || isHole ? value : `a ${typeTag(value)}`}${name && ` (in ${name})`}`,
    );
  return value;
}

/**
 * Returns the built-in type name, such as `Map`, `Promise` or `Error`. Instances of user-defined classes give `Object`.
 */
export function typeTag(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Whether `value` is a built-in object that keeps its contents elsewhere than in properties, as a `Map` or a `Blob` does. */
export function isOpaque(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && typeTag(value) !== 'Object' && Object.keys(value).length === 0
  );
}
