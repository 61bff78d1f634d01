// Tests the store's capacity: the automatic quota, and the disk space that is left for LSM compaction.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServiceContext } from './context.ts';
import { quotaOf, usedFraction } from '../../data-dir/storage/storage-quota.ts';

const GIB = 2 ** 30;

/** A member with default settings. Other files take `otherGib` of its volume, and temporary ones `temporaryGib`. */
function memberWith(volumeGib: number, storeGib: number, otherGib = 0, temporaryGib = 0): ServiceContext {
  const availableBytes = (volumeGib - otherGib) * GIB;
  const freeBytes = availableBytes - (storeGib + temporaryGib) * GIB;
  const space = { volumeBytes: volumeGib * GIB, availableBytes, freeBytes, reserve: { wholeBytes: 0 } };
  return { config: { autoQuota: true, quotaBytes: 2 * GIB }, space, store: { sizeBytes: storeGib * GIB } } as unknown as ServiceContext;
}

test('the automatic quota is half the volume, and at least the configured size', () => {
  assert.deepEqual([quotaOf(memberWith(1, 0)), quotaOf(memberWith(10, 0))], [2 * GIB, 5 * GIB]);
});

test('the capacity leaves LSM compaction half of the available space, up to 1.5 GiB', () => {
  assert.equal(usedFraction(memberWith(2, 0.75)), 0.75);
  assert.equal(usedFraction(memberWith(2, 0.75, 0, 0.75)), 0.75, 'the output of a running compaction does not count');
  assert.equal(usedFraction(memberWith(100, 6, 90.5)), 0.75);
  assert.equal(usedFraction(memberWith(100, 25, 1)), 0.5, 'on a large volume, the quota is the limit');
  assert.equal(usedFraction(memberWith(2, 1.5)), 1);
});
