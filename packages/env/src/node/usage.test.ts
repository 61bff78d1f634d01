// /metrics reads the process's usage, and must not depend on libuv's thread pool: a hung disk occupies all its threads.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { processUsage } from './usage.ts';

test('usage is reported while every thread of the pool is blocked', { skip: process.platform !== 'linux' }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-usage-'));
  const fifo = join(directory, 'fifo');
  execFileSync('mkfifo', [fifo]);
  // Opening a FIFO for reading blocks until it has a writer.
  const blocked = Array.from({ length: Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) }, () => open(fifo, 'r'));
  t.after(async () => {
    const writer = openSync(fifo, 'r+');
    for (const file of await Promise.all(blocked)) await file.close();
    closeSync(writer);
    rmSync(directory, { recursive: true });
  });
  for (let scrape = 0; scrape < 2; scrape++) {
    const { threads = 0, residentBytes } = await processUsage();
    assert.ok(threads > 1 && residentBytes > 0);
  }
});
