// An order-preserving codec for composite keys: encoded tuples sort by their first part, then by their second, and so
// on.
import { concatBytes, readTuple, writeTuple } from '@distrokv/base';
import { notAKeyPart, temporalTypeOf } from '../arguments/temporal.ts';
import type { Codec } from './codec.ts';

/** The types that a part of a {@link tuple} key can have. */
export type TuplePart = string | number | bigint | boolean | Uint8Array;

/**
 * Returns a codec for composite keys that sort part by part, in FoundationDB's tuple encoding.
 *
 * Strings sort by their UTF-8 bytes. Parts of different types at the same position sort in the order bytes, strings,
 * bigints, numbers, false, true. To use a date as a part, pass its `getTime()`.
 *
 * @example
 * ```ts
 * import { text, tuple } from 'distrokv';
 *
 * const scores = kv.space('scores/', text, tuple<[game: string, points: number]>());
 * await scores.set(['chess', 1200], 'ada');
 * const chess = await scores.list({ prefix: ['chess'] }).toArray();
 * ```
 */
export function tuple<T extends readonly TuplePart[]>(): Codec<T> {
  return { encode, decode: (bytes) => readTuple(bytes) as unknown as T };
}

/** Marks `encode` with a registered symbol, so that a store also recognizes the codec of another copy of the package. */
const TUPLE = Symbol.for('distrokv.tuple');
Object.defineProperty(encode, TUPLE, { value: true });

export function isTuple(codec: { readonly encode: object }): boolean {
  return TUPLE in codec.encode;
}

/**
 * Returns the end of the keys that add parts to `key`. No type code is 0xff, whereas a string that merely continues the last
 * part with a zero has that byte next.
 */
export function afterTuples(key: Uint8Array): Uint8Array {
  return concatBytes([key, Uint8Array.of(0xff)]);
}

function encode(parts: readonly TuplePart[]): Uint8Array {
  if (!Array.isArray(parts)) throw new TypeError('a tuple key must be an array');
  try {
    return Uint8Array.from(writeTuple(parts));
  } catch (error) {
    // Even an instant would be read back as a number.
    const type = parts.map(temporalTypeOf).find((each) => each !== undefined);
    throw type === undefined ? error : notAKeyPart(type);
  }
}
