// Estimates the cost of deleting or reading ranges before that starts.
import type { Revision } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { type KeyRange, isEmptyRange, keyRange } from '../key-range.ts';
import type { Steps } from '../steps.ts';
import type { Gaps } from './gaps.ts';
import { KeyScan } from './key-scan.ts';

/** From about this many keys on, a delete finishes in the background (apply/key-deletes.ts). */
export const LARGE_DELETE_KEYS = 512;
/** A step that only passes deleted keys counts as this many keys. */
const EMPTY_STEP_KEYS = 32;
/** A right shift by this many bits gives the number of whole 4 KiB in a value, each of which counts as another key. */
const VALUE_COST_SHIFT = 12;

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
        if (has === true) count += 1 + (withValues ? keys.valueBytes >>> VALUE_COST_SHIFT : 0);
        else
          for (const read of has) {
            // The scan has paused, either for a disk read or, without one, after many deleted keys. This count cannot wait for a read.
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

/** Returns whether `countKeys` would count a range with its values as small if all of it were in memory. It waits for the disk. */
export function* hasFewKeys(kv: Keyspace, range: KeyRange, at: Revision, gaps: Gaps): Steps<boolean> {
  if (range.single || isEmptyRange(range)) return true;
  const keys = new KeyScan(kv, range, { at, nonBlocking: true, gaps });
  try {
    for (let has = keys.advance(), count = 0; has !== false; has = keys.advance()) {
      if (has !== true) yield* has;
      else if ((count += 1 + (keys.valueBytes >>> VALUE_COST_SHIFT)) >= LARGE_DELETE_KEYS) return false;
    }
    return true;
  } finally {
    keys.close();
  }
}
