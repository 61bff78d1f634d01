// Tests that changes to a locked directory go on while libuv's thread pool is full, and that nothing else costs a thread.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import nodeFs, { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import threads from 'node:worker_threads';
import { NodeFileSystem } from './file-system.ts';
import { FileThread } from './file-thread.ts';
import { PoolBypass } from './pool-bypass.ts';

const options = { skip: process.platform === 'win32' && 'requires FIFOs', timeout: 60_000 };
const fs = new NodeFileSystem();

function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-pool-'));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Runs `work` while every thread of the pool waits for a FIFO to get a writer. */
async function whilePoolIsFull(t: TestContext, work: () => Promise<void>): Promise<void> {
  const fifo = join(temporaryDirectory(t), 'fifo');
  execFileSync('mkfifo', [fifo]);
  const blocked = Array.from({ length: Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) }, () => open(fifo, 'r'));
  const ended = new AbortController();
  try {
    await Promise.race([work(), sleep(30_000, undefined, ended).then(() => assert.fail('a call waits for the pool'))]);
  } finally {
    ended.abort();
    const writer = openSync(fifo, 'r+');
    for (const file of await Promise.all(blocked)) await file.close();
    closeSync(writer);
  }
}

test('neither a slow disk nor a blocked event loop starts a thread', options, async (t) => {
  const directory = temporaryDirectory(t);
  const lock = await fs.lock(`${directory}/LOCK`);
  const file = await fs.open(`${directory}/log`, 'create');
  const sync = t.mock.method(nodeFs, 'fdatasync', (_fd: number, done: (error: null) => void) => void setTimeout(done, 100, null));
  for (let i = 0; i < 3; i++) {
    const synced = file.sync();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60);
    await synced;
  }
  assert.equal(sync.mock.callCount(), 3);
  await file.close();
  await lock.release();
});

test('once the pool has been full, nothing that a log does waits for it, not even the renewal of its lock', options, async (t) => {
  const directory = temporaryDirectory(t);
  const lock = await fs.lock(`${directory}/LOCK`);
  const waiting: Promise<unknown>[] = [];
  await whilePoolIsFull(t, async () => {
    const calls = { hasReturned: false };
    while (!calls.hasReturned) {
      waiting.push(fs.sizeOf(`${directory}/log`).then(() => (calls.hasReturned = true)));
      await sleep(20);
    }
  });
  await Promise.all(waiting);
  const clock = { nowMs: Date.now() + 9000 };
  t.mock.method(Date, 'now', () => clock.nowMs);
  // This waits for a renewal that may have begun before the pool was found full.
  await fs.syncDirectory(directory);

  await whilePoolIsFull(t, async () => {
    clock.nowMs += 9000;
    const file = await fs.open(`${directory}/new`, 'create');
    const bytes = Buffer.from('..record..');
    await file.write(bytes.subarray(2), 0);
    await file.truncate(6);
    await file.sync();
    await file.writeDurably(bytes.subarray(1, 4), 6);
    await fs.rename(`${directory}/new`, `${directory}/log`);
    await fs.syncDirectory(directory);
    await file.close();
    assert.equal(bytes.toString(), '..record..');
    assert.equal(readFileSync(`${directory}/log`, 'utf8'), 'record.re');
    assert.deepEqual(await Promise.all(['log', 'new', 'LOCK'].map((name) => fs.sizeOf(`${directory}/${name}`))), [9, undefined, undefined]);
    await assert.rejects(fs.open(`${directory}/log`, 'create'), { name: 'FsError', code: 'exists' });
  });
  await lock.release();
});

test('calls that keep coming start at most five rounds of probes a second, and the last call gets one', options, async (t) => {
  const bypass = new PoolBypass(temporaryDirectory(t));
  t.after(() => bypass.close());
  const access = t.mock.method(nodeFs, 'access', (_path: string, done: () => void) => done());
  const startMs = performance.now();
  for (let i = 0; i < 20; i++) {
    bypass.calls();
    await sleep(15);
  }
  const rounds = access.mock.callCount();
  assert.ok(rounds <= 2 + (performance.now() - startMs) / 200, `${rounds} rounds`);
  bypass.calls();
  while (access.mock.callCount() === rounds) await sleep(15);
});

const stat = (thread: FileThread): Promise<nodeFs.Stats> =>
  new Promise((resolve, reject) => thread.calls.stat(tmpdir(), (error, stats) => (error ? reject(error) : resolve(stats))));

test('calls go to the pool if no thread can be started', async (t) => {
  const { Worker } = threads;
  const failures = [() => assert.fail('EAGAIN'), () => new Worker('throw new Error("EMFILE")', { eval: true })];
  for (const failure of failures) {
    const start = t.mock.method(threads, 'Worker', function () {
      return failure();
    });
    const thread = new FileThread();
    for (let i = 0; i < 2; i++) assert.ok((await stat(thread)).isDirectory());
    assert.equal(start.mock.callCount(), 1);
    start.mock.restore();
  }
});

test('a call that may have run when its thread ended fails, and is not repeated', async () => {
  const started = new Promise<threads.Worker>((resolve) => process.once('worker', resolve));
  const thread = new FileThread();
  await stat(thread);
  const worker = await started;
  worker.postMessage = (): void => void worker.terminate();
  await assert.rejects(stat(thread), /has ended/);
  assert.ok((await stat(thread)).isDirectory());
});
