// No crash loses an acknowledged write, whatever state it leaves the disk in. See test-support/crash-images.ts for the
// method.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { run } from './test-support/crash-images.ts';
import { isSampled, isSoak, scale } from './test-support/scale.ts';

/** Disk images per crash point, for each of the two randomized crash modes. */
const IMAGES = (isSoak ? 12 : 2) * scale;
/** The workload has more crash points than this in every WAL mode. */
const MIN_POINTS = 200;

for (const wal of ['sync', 'nosync', 'none'] as const)
  test(`the engine recovers from a crash before any file operation (WAL mode ${wal})`, async (t) => {
    // The modes differ only in their WAL, so CI tries every crash point in one of them.
    const stride = isSampled ? 41 : isSoak || wal === 'sync' ? 1 : 3;
    const opened = await run({ wal, first: 0, stride, images: IMAGES });
    t.diagnostic(`${opened} crash images opened`);
    assert.ok(opened >= (MIN_POINTS / stride) * (3 + 2 * IMAGES), `${opened} images`);
  });
