// Estimates the cost of a range delete before it is proposed, without waiting for the disk.
import type { Revision } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { isEmptyRange, keyRange } from '../key-range.ts';
import type { Gaps } from './gaps.ts';
import { KeyScan } from './key-scan.ts';

/** From about this many keys on, a delete finishes in the background (apply/key-deletes.ts). */
export const LARGE_DELETE_KEYS = 512;
/** A step that only passes deleted keys counts as this many keys. */
const EMPTY_STEP_KEYS = 32;

/**
 * Returns the number of keys that the deletes would remove at revision `at`, where each 4 KiB of a requested previous
 * value counts as another. Returns `LARGE_DELETE_KEYS` if there are more, or if they are not in memory.
 */
export function countDeletedKeys(kv: Keyspace, requests: readonly pb.DeleteRangeRequest[], at: Revision, gaps: Gaps): number {
  let count = 0;
  for (const { key, rangeEnd, prevKv } of requests) {
    const range = keyRange(key, rangeEnd);
    if (range.single || isEmptyRange(range)) continue;
    const keys = new KeyScan(kv, range, { at, nonBlocking: true, gaps });
    try {
      for (let has = keys.advance(); has !== false; has = keys.advance()) {
        if (has === true) count += 1 + (prevKv ? keys.valueBytes >>> 12 : 0);
        else
          for (const read of has) {
            read?.catch(() => {}); // The delete reads the same block, and reports the failure.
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
