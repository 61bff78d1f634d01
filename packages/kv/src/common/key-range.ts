// Keys and key ranges as bytes.
import { EMPTY, compareBytes, equalBytes, prefixEnd } from '@distrokv/base';

export { successor } from '@distrokv/base';

/** A half-open key range, in the form of the etcd API. */
export interface Range {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** In the etcd API, a single zero byte is the smallest possible key, and means "no upper bound" as a range end. */
export const ZERO: Uint8Array = Uint8Array.of(0);

export function singleKeyRange(key: Uint8Array): Range {
  return { key, rangeEnd: EMPTY };
}

export function isWithin({ key: start, rangeEnd }: Range, key: Uint8Array): boolean {
  return compareBytes(start, key) <= 0 && (equalBytes(rangeEnd, ZERO) || compareBytes(key, rangeEnd) < 0);
}

/** Returns all keys that start with `prefix`, which must not be empty. */
export function prefixRange(prefix: Uint8Array): Range {
  return { key: prefix, rangeEnd: prefixEnd(prefix) ?? ZERO };
}

/** Returns the keys of `range` that are at least `from` and less than `to`, or undefined if there are none. */
export function narrow(range: Range | undefined, from: Uint8Array | undefined, to?: Uint8Array): Range | undefined {
  if (range === undefined) return undefined;
  const key = from !== undefined && compareBytes(from, range.key) > 0 ? from : range.key;
  const end = equalBytes(range.rangeEnd, ZERO) ? undefined : range.rangeEnd;
  const rangeEnd = to !== undefined && (end === undefined || compareBytes(to, end) < 0) ? to : end;
  return rangeEnd === undefined || compareBytes(key, rangeEnd) < 0 ? { key, rangeEnd: rangeEnd ?? ZERO } : undefined;
}

/** V8 keeps a typed array of up to this size on its own heap. */
const MAX_ON_HEAP_BYTES = 64;

/** Converts a key to a string with one character per byte, for use as a Map key. */
export function mapKeyOf(key: Uint8Array): string {
  // A short array lives on V8's heap, and reading its `buffer` would move it to a new allocation outside.
  if (key.length <= MAX_ON_HEAP_BYTES) return Reflect.apply(String.fromCharCode, undefined, key) as string;
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
}
