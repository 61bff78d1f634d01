// Splits a large write into several batches. A batch has one checksum, so reading any of its entries back reads all of it.
//
// A crash may keep only the first batches, which to Raft is a shorter append. Their term and vote are therefore the
// write's, and their commit index does not exceed their entries.
import { logIndex } from '@distrokv/base';
import type { Batch } from './codec.ts';

/** A batch exceeds this only by its last entry. */
export const MAX_BATCH_DATA_BYTES: number = 1 << 20;

/** Returns the batches that precede the last one, and the entries that are left for it. */
export function splitWrite({ hardState, entries }: Batch): { readonly leading: readonly Batch[]; readonly rest: Batch['entries'] } {
  const leading: Batch[] = [];
  let [start, bytes] = [0, 0];
  for (const [i, { index, data }] of entries.entries()) {
    bytes += data.length;
    if (bytes < MAX_BATCH_DATA_BYTES || i === entries.length - 1) continue;
    leading.push({
      hardState: hardState && { ...hardState, commit: logIndex(Math.min(hardState.commit, index)) },
      entries: entries.slice(start, i + 1),
    });
    [start, bytes] = [i + 1, 0];
  }
  return { leading, rest: start === 0 ? entries : entries.slice(start) };
}
