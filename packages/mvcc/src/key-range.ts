// etcd's notation for key ranges:
//
// - An empty `range_end` selects the single key `key`.
// - A `range_end` of one zero byte selects all keys from `key` on. If `key` is also one zero byte, it selects every
//   key.
// - Otherwise the range is [key, range_end), which is empty unless the end sorts after the key.
import { EMPTY, compareBytes } from '@distrokv/base';

export interface KeyRange {
  /** Whether the range is the single key `from`, which is read with a point lookup instead of a scan. */
  readonly single: boolean;
  readonly from: Uint8Array;
  /** The exclusive end, or undefined if there is no upper bound. */
  readonly to: Uint8Array | undefined;
}

export const isZeroByte = (bytes: Uint8Array): boolean => bytes.length === 1 && bytes[0] === 0;

export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (rangeEnd.length === 0) return { single: true, from: key, to: undefined };
  return { single: false, from: isZeroByte(key) && isZeroByte(rangeEnd) ? EMPTY : key, to: isZeroByte(rangeEnd) ? undefined : rangeEnd };
}

export function isInRange(range: KeyRange, key: Uint8Array): boolean {
  const order = compareBytes(key, range.from);
  if (range.single) return order === 0;
  return order >= 0 && (range.to === undefined || compareBytes(key, range.to) < 0);
}

export function isEmptyRange(range: KeyRange): boolean {
  return !range.single && range.to !== undefined && compareBytes(range.from, range.to) >= 0;
}

/** Returns a string with one character per byte, for use as the key of a `Map`. */
export function latin1(bytes: Uint8Array): string {
  // V8 keeps an array of up to 64 bytes on its heap, and asking for its `buffer` would move it out.
  if (bytes.length <= 64) return Reflect.apply(String.fromCharCode, undefined, bytes) as string;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

/** Returns a string that uniquely identifies the range. */
export function rangeId({ single, from, to }: KeyRange): string {
  return `${single ? 1 : 0}:${from.length}:${latin1(from)}${to === undefined ? '' : `:${latin1(to)}`}`;
}

/** A range, or a span, which is never a single key. */
type Interval = Pick<KeyRange, 'from' | 'to'> & { readonly single?: boolean };

/** An empty range may count as overlapping. */
export function overlaps(a: Interval, b: Interval): boolean {
  return startsBeforeEnd(a, b) && startsBeforeEnd(b, a);
}

function startsBeforeEnd({ from }: Interval, other: Interval): boolean {
  return other.single === true ? compareBytes(from, other.from) <= 0 : other.to === undefined || compareBytes(from, other.to) < 0;
}

/** Returns the smallest range that covers both. It is never a single key, and shares no memory with them. */
export function union(a: KeyRange, b: KeyRange): KeyRange {
  const [first, second] = [a, b].map(({ single, from, to }) => (single ? keyAfter(from) : to));
  const to = first === undefined || second === undefined ? undefined : compareBytes(first, second) > 0 ? first : second;
  return { single: false, from: new Uint8Array(compareBytes(a.from, b.from) < 0 ? a.from : b.from), to: to && new Uint8Array(to) };
}

/** Returns the key that directly follows `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Uint8Array.of(0)]);
}
