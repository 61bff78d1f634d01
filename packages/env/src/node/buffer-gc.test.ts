import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { withBufferGc } from './buffer-gc.ts';

/**
 * Allocates and discards 1 MiB buffers, and prints the peak usage in MiB. Each pause is longer than the check interval.
 */
const program = `
  import { getHeapStatistics } from 'node:v8';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { withBufferGc } from ${JSON.stringify(new URL('buffer-gc.js', import.meta.url))};
  let most = 0;
  await withBufferGc(async () => {
    for (let i = 0; i < 28; i++) {
      new Uint8Array(1 << 20).fill(1);
      most = Math.max(most, getHeapStatistics().external_memory / 2 ** 20);
      await sleep(11);
    }
  });
  console.log(String(most));
`;

test('discarded buffers are collected when gc is exposed', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', '--input-type=module', '--eval', program]);
  assert.ok(Number(stdout) > 1 && Number(stdout) < 16, `${stdout} MiB`);
});

test('the work still runs when gc is not exposed', async () => {
  assert.equal(await withBufferGc(() => 7), 7);
});
