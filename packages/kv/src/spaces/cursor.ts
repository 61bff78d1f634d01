// The cursor of a page: a byte for its kind and a key without the listing's prefix, in base64url. It names no revision, so
// history compaction cannot invalidate it, and it can only narrow a range, so it needs no signature.
//
// | Kind | Listing    | Page     | The page is read from the keys that are |
// | ---- | ---------- | -------- | --------------------------------------- |
// | 1    | Ascending  | Next     | Greater than the key                    |
// | 2    | Descending | Next     | Less than the key                       |
// | 3    | Ascending  | Previous | Less than the key                       |
// | 4    | Descending | Previous | Greater than or equal to the key        |
import { concatBytes } from '@distrokv/base';
import { CursorError } from '../errors/input-errors.ts';
import { successor } from '../common/key-range.ts';

const ASCENDING = { next: 1, previous: 3 } as const;
const DESCENDING = { next: 2, previous: 4 } as const;

/** Where a page begins or ends. */
export interface Position {
  /** The border between two pages lies just below this key. */
  readonly border: Uint8Array;
  /** Whether the page lies before the border, in the order of the listing. */
  readonly isPrevious: boolean;
}

/** Returns the border that a scan reaches when it has passed `key`. */
export function borderPast(key: Uint8Array, isDescending: boolean): Uint8Array {
  return isDescending ? key : successor(key);
}

/** Returns the cursor of the page that follows the key `last`. */
export function nextCursor(last: Uint8Array, prefix: Uint8Array, reverse: boolean): string {
  return encode((reverse ? DESCENDING : ASCENDING).next, last, prefix);
}

/** Returns the cursor of the page that ends at `border`. */
export function previousCursor(border: Uint8Array, prefix: Uint8Array, reverse: boolean): string {
  return encode((reverse ? DESCENDING : ASCENDING).previous, border, prefix);
}

function encode(kind: number, key: Uint8Array, prefix: Uint8Array): string {
  return Buffer.concat([Uint8Array.of(kind), key.subarray(prefix.length)]).toString('base64url');
}

/** Returns undefined for a missing or empty cursor, as from a query string, which stands for the first page. */
export function positionOf(cursor: unknown, prefix: Uint8Array, reverse: boolean): Position | undefined {
  if (cursor === undefined || cursor === null || cursor === '') return undefined;
  const bytes = Buffer.from(typeof cursor === 'string' ? cursor : '', 'base64url');
  const { next, previous } = reverse ? DESCENDING : ASCENDING;
  if (bytes.toString('base64url') !== cursor || (bytes[0] !== next && bytes[0] !== previous))
    throw new CursorError('page: the cursor is not one of this listing; pass that of an earlier page in the same direction, or none');
  const key = concatBytes([prefix, bytes.subarray(1)]);
  return bytes[0] === previous ? { border: key, isPrevious: true } : { border: borderPast(key, reverse), isPrevious: false };
}
