// Tests an embedded store in an application that fills Node's thread pool, as logins do with `scrypt`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from '../open.ts';

/** Occupies every thread of the pool, until the returned function gives their FIFO a writer. */
function fillPool(fifo: string): () => Promise<void> {
  const blocked = Array.from({ length: Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) }, () => openFile(fifo, 'r'));
  return async () => {
    const writer = openSync(fifo, 'r+');
    for (const file of await Promise.all(blocked)) await file.close();
    closeSync(writer);
  };
}

test('only the first write waits for a full pool', { skip: process.platform === 'win32' && 'requires FIFOs' }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-pool-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const fifo = join(directory, 'fifo');
  execFileSync('mkfifo', [fifo]);
  await using kv = await open(join(directory, 'data'));
  await kv.set('seats', '0');

  let release = fillPool(fifo);
  await sleep(100);
  const first = kv.set('seats', '1');
  // Many short timers, because the pool is judged by ticks, which a stalled machine does not make up for.
  for (let i = 0; i < 30; i++) await sleep(10);
  await release();
  await first;

  release = fillPool(fifo);
  try {
    for (let i = 2; i <= 20; i++) await kv.set('seats', String(i), { signal: AbortSignal.timeout(30_000) });
    assert.equal(await kv.get('seats'), '20');
  } finally {
    await release();
  }
});
