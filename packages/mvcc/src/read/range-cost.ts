// Estimates the cost of deleting or reading ranges before that starts.
import type { Revision } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { isEmptyRange, keyRange } from '../key-range.ts';
import type { Steps } from '../steps.ts';
import type { Gaps } from './gaps.ts';
import { KeyScan } from './key-scan.ts';

/** From about this many keys on, a delete finishes in the background (apply/key-deletes.ts). */
export const LARGE_DELETE_KEYS = 512;
/** A step that only passes deleted keys counts as this many keys. */
const EMPTY_STEP_KEYS = 32;
/** The same for each range or key that is looked up. */
const SEEK_KEYS = 2;
/** The heap of a key-value pair, apart from its key and value. */
const PAIR_BYTES = 256;

export interface CountedRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  /** Whether the values are read. Each 4 KiB of them then counts as another key. */
  readonly withValues: boolean;
}

/** Returns the number of keys in the ranges at revision `at`, or `LARGE_DELETE_KEYS` if there are more or they are not in memory. */
export function countKeys(kv: Keyspace, ranges: readonly CountedRange[], at: Revision, gaps: Gaps): number {
  let count = 0;
  for (const { key, rangeEnd, withValues } of ranges) {
    const range = keyRange(key, rangeEnd);
    if (range.single || isEmptyRange(range)) continue;
    const keys = new KeyScan(kv, range, { at, nonBlocking: true, gaps });
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has === true) count += 1 + (withValues ? keys.valueBytes >>> 12 : 0);
        else
          for (const read of has) {
            read?.catch(() => {}); // The caller's work reads the same block, and reports the failure.
            count += read === undefined ? EMPTY_STEP_KEYS : LARGE_DELETE_KEYS;
            if (count >= LARGE_DELETE_KEYS) break;
          }
        if (count >= LARGE_DELETE_KEYS) return LARGE_DELETE_KEYS;
      }
    } finally {
      keys.close();
    }
  }
  return count;
}

/**
 * Returns the heap that reading the ranges takes, or `Infinity` if that is `maxBytes` or more, or if they have as many keys
 * as a large delete. Unlike `countKeys`, it waits for the disk.
 */
export function* measureRanges(
  kv: Keyspace,
  ranges: readonly (CountedRange & { readonly at: Revision })[],
  maxBytes: number,
  gaps: Gaps,
): Steps<number> {
  let [count, bytes] = [ranges.length * SEEK_KEYS, 0];
  const isOver = (key: Uint8Array, valueBytes: number): boolean =>
    ++count >= LARGE_DELETE_KEYS || (bytes += PAIR_BYTES + key.length + valueBytes) >= maxBytes;
  if (count >= LARGE_DELETE_KEYS) return Infinity;
  for (const { key, rangeEnd, withValues, at } of ranges) {
    const range = keyRange(key, rangeEnd);
    if (range.single) {
      // Unlike a scan, a lookup skips the tables that their Bloom filters rule out.
      let found = kv.prefixes.peek(key, at);
      if (found === 'unread') {
        yield Promise.resolve(kv.prefixes.getEntry(key, at));
        found = kv.prefixes.peek(key, at);
      }
      if (found === 'unread' || isOver(key, withValues ? (found?.valueLength ?? 0) : 0)) return Infinity;
    }
    if (range.single || isEmptyRange(range)) continue;
    const keys = new KeyScan(kv, range, { at, nonBlocking: true, gaps });
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has !== true) yield* has;
        else if (isOver(keys.key, withValues ? keys.valueBytes : 0)) return Infinity;
      }
    } finally {
      keys.close();
    }
  }
  return bytes;
}
