// Translates a key selection (one key, a range, a prefix, or everything from a key on) into etcd's `key` and
// `range_end`.
import { EMPTY, holdsBytes, prefixEnd, typeNameOf, utf8 } from '@distrokv/base';

/** A key or a value. Strings are encoded as UTF-8. */
export type BytesLike = string | Uint8Array;

/** Extends a key to a range of keys. Set at most one option. With none, only the key itself is selected. */
export interface KeySelection {
  /** Select the keys from the given key up to, but not including, this one. */
  readonly rangeEnd?: BytesLike;
  /**
   * Select all keys that start with the given key.
   *
   * @defaultValue `false`
   */
  readonly prefix?: boolean;
  /**
   * Select the given key and all keys after it.
   *
   * @defaultValue `false`
   */
  readonly fromKey?: boolean;
}

/** Throws a TypeError for what would be sent as other bytes than the caller meant. A missing argument is left to the request's default. */
export function toBytes(from: BytesLike): Uint8Array {
  if (typeof from === 'string') return utf8(from);
  if (holdsBytes(from ?? EMPTY)) return from;
  throw new TypeError(`a key or a value must be a string or a Uint8Array, got ${typeNameOf(from)}; convert it, as JSON.stringify does`);
}

/** In the etcd API, a single zero byte means "no upper bound" as a range end, and is the smallest possible key. */
const ZERO: Uint8Array = Uint8Array.of(0);

/** Converts a key and a selection into the `key` and `rangeEnd` fields of an etcd request. */
export function keyRange(key: BytesLike, selection: KeySelection): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  const start = toBytes(key);
  if (selection.fromKey) return { key: start.length === 0 ? ZERO : start, rangeEnd: ZERO };
  if (selection.prefix) return start.length === 0 ? { key: ZERO, rangeEnd: ZERO } : { key: start, rangeEnd: prefixEnd(start) ?? ZERO };
  return { key: start, rangeEnd: selection.rangeEnd === undefined ? EMPTY : toBytes(selection.rangeEnd) };
}
