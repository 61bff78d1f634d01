// Mutations that leave a store in a wrong state after the faults have stopped: an index that disagrees with the keys, or
// space that does not come back.
import type { Mutation } from './mutation-types.ts';

const WRITES = 'mvcc/dist/apply/command-writes.js';
const SUMMARIES = 'mvcc/dist/read/range-summaries.js';
const GAPS = 'mvcc/dist/read/gaps.js';
/** A run has too few keys for a scan to be worth caching. */
const CACHE_EVERY_SCAN = { find: 'MIN_SCAN_COST = 1000', replace: 'MIN_SCAN_COST = 0' };

export const settleMutations: readonly Mutation[] = [
  {
    name: 'derived state: a removed deadline stays in the index by time',
    features: ['ttl'],
    file: 'mvcc/dist/leases/expiries.js',
    find: 'writer.delete(expiries, entry);',
    replace: '',
  },
  {
    name: 'derived state: the keys of an ended lease stay in its index',
    file: 'mvcc/dist/apply/key-deletes.js',
    find: 'deleteKey(key, lease, state',
    replace: 'deleteKey(key, 0n, state',
  },
  {
    name: 'derived state: the stored usage of a quota has a byte too many',
    features: ['quotas'],
    file: 'mvcc/dist/quotas/records.js',
    find: 'writeVarint(scratch, at, bytes)',
    replace: 'writeVarint(scratch, at, bytes + 1)',
  },
  {
    name: 'derived state: the summary of the next page includes the current one',
    file: 'mvcc/dist/read/range.js',
    find: 'whole.count - page.count',
    replace: 'whole.count',
    also: [{ file: SUMMARIES, ...CACHE_EVERY_SCAN }],
  },
  {
    name: 'derived state: a segment count ignores deletes',
    file: 'mvcc/dist/read/segment-counts.js',
    find: 'segment.count += sign;',
    replace: 'segment.count += Math.max(0, sign);',
  },
  {
    name: 'derived state: a gap extends past the key that ends it',
    file: GAPS,
    find: 'high: new Uint8Array(high)',
    replace: 'high: Uint8Array.of(255)',
    also: [
      { file: GAPS, ...CACHE_EVERY_SCAN },
      { file: 'lsm/dist/read/key-iterator.js', find: 'MAX_SKIPS_PER_STEP = 512', replace: 'MAX_SKIPS_PER_STEP = 1' },
    ],
  },
  {
    name: 'derived state: the key count ignores deletes',
    file: WRITES,
    find: 'this.#counts.newKeys--;',
    replace: '',
  },
  {
    name: 'derived state: the key metadata cache keeps the length of a longer value',
    file: 'mvcc/dist/apply/key-metadata-cache.js',
    find: '* 2 + 1] = valueBytes;',
    replace: '* 2 + 1] = Math.max(valueBytes, this.#halves[(word + LENGTHS) * 2 + 1]);',
  },
  {
    name: 'space: a full compaction leaves out level 0',
    features: ['large-values'],
    file: 'lsm/dist/compaction/full-compaction.js',
    find: 'level0.length > 0',
    replace: 'false',
  },
];
