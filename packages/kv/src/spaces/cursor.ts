// The cursor of a page: a byte for the direction and the last key without the listing's prefix, in base64url. It names no
// revision, so history compaction cannot invalidate it, and it can only narrow a range, so it needs no signature.
import { concatBytes } from '@distrokv/base';
import { type Range, narrow, successor } from '../key-range.ts';

const FORWARD = 1;
const BACKWARD = 2;

export function cursorAt(key: Uint8Array, prefix: Uint8Array, reverse: boolean): string {
  return Buffer.concat([Uint8Array.of(reverse ? BACKWARD : FORWARD), key.subarray(prefix.length)]).toString('base64url');
}

/** Returns the part of `range` that follows the cursor. A missing or empty cursor, as from a query string, is the start. */
export function rangeAfter(cursor: unknown, range: Range | undefined, prefix: Uint8Array, reverse: boolean): Range | undefined {
  if (cursor === undefined || cursor === null || cursor === '') return range;
  const bytes = Buffer.from(typeof cursor === 'string' ? cursor : '', 'base64url');
  if (bytes.toString('base64url') !== cursor || bytes[0] !== (reverse ? BACKWARD : FORWARD))
    throw new TypeError('page: the cursor is not one of this listing; pass that of an earlier page in the same direction, or none');
  const key = concatBytes([prefix, bytes.subarray(1)]);
  return reverse ? narrow(range, undefined, key) : narrow(range, successor(key));
}
