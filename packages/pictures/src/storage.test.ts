import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type StorageReport, summarizeStorage } from './storage.ts';
import { plainText } from './health-summary.ts';

const table = { level: 6, run: 0, bytes: 9_800_000_000, entries: 1, tombstones: 0, isMerging: false, from: '00', to: 'ff' };
const report: StorageReport = {
  from: 'n1',
  freeBytes: 18_000_000_000,
  tables: [table],
  leftOut: 0,
  memtableBytes: 0,
  memtableLimitBytes: 1,
  memory: { limit: 1, blocks: 0, rows: 0, indexes: 0 },
  arrivedBytes: 0,
  writtenBytes: 0,
  delayMs: 0,
};

function read(overrides: Partial<StorageReport>, growth?: { bytes: number; ms: number }, isLagging = false): string[] {
  const { headline, detail } = summarizeStorage({ ...report, ...overrides }, growth, isLagging);
  return [headline, detail].map(plainText);
}

test('the storage summary reports free space, time until full, write stalls and a full disk', () => {
  assert.deepEqual(read({}), ['17 GiB free.', 'n1 stores 9.1 GiB in 1 SSTable.']);
  const hour = 3_600_000;
  assert.equal(read({}, { bytes: 83_333_333, ms: hour })[0], '17 GiB free: full in 9 days at the current rate.');
  assert.equal(read({}, { bytes: 1_000_000_000, ms: hour })[0], '17 GiB free: full in 18 hours at the current rate.');
  assert.equal(read({}, { bytes: -5, ms: hour })[0], '17 GiB free.');
  assert.match(read({}, undefined, true)[1] ?? '', /Compaction is falling behind, causing write stalls\.$/);
  assert.deepEqual(read({ trouble: 'puts are refused' }), ['The disk on n1 is full.', 'Puts are refused.']);
});

test('the storage summary counts down to the quota if that is nearer than a full disk, and shows the warning', () => {
  const usage = { liveBytes: 4e9, historyBytes: 6e9 };
  assert.equal(read({ ...usage, quotaBytes: 40e9 })[0], '17 GiB free.');
  assert.deepEqual(read({ ...usage, quotaBytes: 12.5e9, warning: 'the store uses 80% of its quota' }, { bytes: 1e8, ms: 3_600_000 }), [
    '2.3 GiB left in the quota: full in 25 hours at the current rate.',
    'n1 stores 9.1 GiB in 1 SSTable. The store uses 80% of its quota.',
  ]);
});
