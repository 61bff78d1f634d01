// Reruns the engine's main crash tests on a disk without directory syncs, as on Windows. All other tests already follow
// Windows' rules for open files, which the memory disk enforces by default.
import assert from 'node:assert/strict';
import { type TestContext, beforeEach, test } from 'node:test';
import { setDefaultDiskRules } from '@distrokv/env';
import { run } from './test-support/crash-images.ts';

setDefaultDiskRules('windows');
beforeEach((t) => (t as TestContext).diagnostic('with Windows file system semantics'));

await import('./log/manifest.test.ts');
await import('./write/ingest.test.ts');

for (const [first, wal] of (['sync', 'nosync', 'none'] as const).entries())
  test(`the engine recovers from a crash before every 13th operation (WAL mode ${wal})`, async () => {
    assert.ok((await run({ wal, first, stride: 13, images: 1 })) > 0);
  });
