// Keys and key ranges as bytes.
import { EMPTY, compareBytes, concatBytes, equalBytes } from '@distrokv/base';

/** A half-open key range, in the form of the etcd API. */
export interface Range {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** In the etcd API, a single zero byte is the smallest possible key, and means "no upper bound" as a range end. */
export const ZERO: Uint8Array = Uint8Array.of(0);

/** Returns the smallest key that is greater than `key`. */
export function successor(key: Uint8Array): Uint8Array {
  return concatBytes([key, ZERO]);
}

export function singleKeyRange(key: Uint8Array): Range {
  return { key, rangeEnd: EMPTY };
}

export function isWithin({ key: start, rangeEnd }: Range, key: Uint8Array): boolean {
  return compareBytes(start, key) <= 0 && (equalBytes(rangeEnd, ZERO) || compareBytes(key, rangeEnd) < 0);
}

/** Converts a key to a string with one character per byte, for use as a Map key. */
export function mapKeyOf(key: Uint8Array): string {
  // A short array lives on V8's heap, and reading its `buffer` would move it to a new allocation outside.
  if (key.length <= 64) return Reflect.apply(String.fromCharCode, undefined, key) as string;
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
}
