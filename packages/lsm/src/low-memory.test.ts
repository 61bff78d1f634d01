// Tests `sparesMemory`: memory use follows the load, and results are unaffected.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type Env, createNodeEnv } from '@distrokv/env';
import type { Engine } from './engine.ts';
import { openEngine } from './open.ts';
import type { MemberOptions } from './options.ts';
import { ROWS_TO_WAKE } from './row-cache/row-cache.ts';
import { BURST_CHECK_MS, IDLE_CHECK_MS, THREAD_IDLE_MS } from './idle-reclaimer.ts';
import { INITIAL_CAPACITY_BYTES, MISS_WINDOW_MS } from './table/cache-growth.ts';

const MIB = 1 << 20;
const KEYS = 100_000;
const VALUE_BYTES = 256;
const options = { keyspaces: [{ name: 'kv', versions: 'latest' }], wal: 'nosync', sparesMemory: true } as const;

const keyOf = (i: number): Uint8Array => utf8(`key ${String(i).padStart(6, '0')}`);
const valueOf = (i: number, round: number): Uint8Array => new Uint8Array(VALUE_BYTES).fill(i + round);

interface ManualTime {
  ms: number;
  /** Fires the background thread's idle timeout. */
  threadTimeout: (() => void) | undefined;
  /** Runs the next idle check. */
  idleCheck: (() => void) | undefined;
  /** Runs the next check for the end of a burst. */
  burstCheck?: (() => void) | undefined;
}

/** Opens an engine on the real disk, with a clock that only the test advances. */
async function open(t: TestContext, more: MemberOptions & { memtableBytes?: number } = {}): Promise<{ engine: Engine; time: ManualTime }> {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-sparing-'));
  const host = createNodeEnv();
  const time: ManualTime = { ms: 0, threadTimeout: undefined, idleCheck: undefined };
  const after: Env['timers']['after'] = (delayMs, callback) => {
    // Short timers, which throttle writers, run normally. Longer ones never fire by themselves, so the store is never
    // considered idle.
    if (delayMs <= 50) return host.timers.after(delayMs, callback);
    if (delayMs === THREAD_IDLE_MS) time.threadTimeout = callback;
    if (delayMs === IDLE_CHECK_MS) time.idleCheck = callback;
    if (delayMs === BURST_CHECK_MS) time.burstCheck = callback;
    return { cancel: () => {} };
  };
  const env = { ...host, clock: { ...host.clock, monotonicMs: () => time.ms }, timers: { ...host.timers, after } };
  const engine = await openEngine({ env, directory, ...options, memtableBytes: 8 * MIB, mergeFanIn: 16, ...more });
  t.after(async () => {
    await engine.close();
    rmSync(directory, { recursive: true });
  });
  return { engine, time };
}

/** Writes every `step`-th key and flushes. Keys for which `isDeleted` returns true are deleted instead. */
async function write(engine: Engine, round: number, step = 1, isDeleted: (i: number) => boolean = () => false): Promise<void> {
  const kv = engine.keyspace('kv');
  for (let from = 0; from < KEYS; from += 1000 * step) {
    const batch = engine.batch();
    for (let i = from; i < Math.min(KEYS, from + 1000 * step); i += step)
      if (isDeleted(i)) batch.delete(kv, keyOf(i));
      else batch.put(kv, keyOf(i), valueOf(i, round));
    await engine.write(batch);
  }
  await engine.flush();
}

test('the block cache grows for frequently reread blocks but not for occasional reads', async (t) => {
  const { engine, time } = await open(t);
  await write(engine, 0);
  const kv = engine.keyspace('kv');
  const random = seededRandom(1);
  const seek = (count: number, msEach: number): number => {
    for (let i = 0; i < count; i++) {
      time.ms += msEach;
      const keys = kv.iterator({ gte: keyOf(random.below(KEYS)) });
      assert.equal(keys.advance(), true);
      keys.close();
    }
    return engine.stats().blockCacheBytes;
  };
  const bytesAtLowRate = seek(30_000, MISS_WINDOW_MS / 1000);
  assert.ok(bytesAtLowRate > INITIAL_CAPACITY_BYTES / 2 && bytesAtLowRate <= INITIAL_CAPACITY_BYTES, `${bytesAtLowRate} bytes`);
  const bytesAtHighRate = seek(60_000, 0);
  assert.ok(bytesAtHighRate > 3 * INITIAL_CAPACITY_BYTES, `${bytesAtHighRate} bytes`);
});

test('repeated scans do not grow the block cache', async (t) => {
  const { engine } = await open(t);
  await write(engine, 0);
  for (let round = 0; round < 6; round++) {
    const keys = engine.keyspace('kv').iterator({ reverse: round % 2 === 1 });
    while (keys.next());
    keys.close();
  }
  const { blockCacheBytes } = engine.stats();
  assert.ok(blockCacheBytes <= INITIAL_CAPACITY_BYTES, `${blockCacheBytes} bytes`);
});

test('point reads fill the row cache with correct values and do not also cache their blocks', async (t) => {
  const { engine } = await open(t);
  const isDeleted = (i: number): boolean => i % 21 === 0;
  await write(engine, 0);
  await write(engine, 1, 3, isDeleted);
  const kv = engine.keyspace('kv');
  const random = seededRandom(2);
  for (let n = 0; n < 4 * KEYS; n++) {
    const i = random.below(KEYS);
    const value = kv.getSync(keyOf(i));
    if (value?.[VALUE_BYTES - 1] !== (isDeleted(i) ? undefined : (i + Number(i % 3 === 0)) & 0xff)) assert.fail(`key ${i}, read ${n}`);
  }
  const { blockCacheBytes, rowCacheBytes } = engine.stats();
  const dataBytes = KEYS * VALUE_BYTES;
  const cachedBytes = blockCacheBytes + rowCacheBytes;
  assert.ok(
    cachedBytes > dataBytes && cachedBytes < 1.8 * dataBytes,
    `${blockCacheBytes} bytes of blocks and ${rowCacheBytes} of rows for ${dataBytes}`,
  );
});

test('the row cache is released when idle, even if the block cache is small', async (t) => {
  const { engine, time } = await open(t);
  const runIdleChecks = (): void => {
    for (let { idleCheck } = time; idleCheck !== undefined; { idleCheck } = time) {
      time.idleCheck = undefined;
      idleCheck();
    }
  };
  await write(engine, 0, 2);
  await engine.settle();
  runIdleChecks();
  const kv = engine.keyspace('kv');
  // Each key is read twice, because rows without hits are not kept.
  for (let i = 0; i < KEYS / 2; i++) kv.getSync(keyOf(i - (i % 2)));
  assert.ok(engine.stats().rowCacheBytes > 4 * MIB);
  runIdleChecks();
  assert.equal(engine.stats().rowCacheBytes, 0);
});

test('the first reads take no memory for rows, and the index of rows is sized for the store', async (t) => {
  const { engine } = await open(t, { memtableBytes: 32 * MIB });
  await write(engine, 0, 100);
  const kv = engine.keyspace('kv');
  for (let n = 0; n < ROWS_TO_WAKE; n++) kv.getSync(keyOf((100 * n) % KEYS));
  assert.equal(engine.stats().rowCacheBytes, 0);
  for (let i = 0; i < KEYS; i += 100) assert.deepEqual(kv.getSync(keyOf(i)), valueOf(i, 0));
  const { rowCacheBytes } = engine.stats();
  assert.ok(rowCacheBytes > (KEYS / 100) * VALUE_BYTES && rowCacheBytes < MIB, `${rowCacheBytes} bytes`);
});

test('with `afterBurst`, the first quiet check releases the memory of a burst, and ends the checks', async (t) => {
  const afterBurst = t.mock.fn();
  const { engine, time } = await open(t, { memtableBytes: 32 * MIB, afterBurst });
  const runBurstCheck = (): void => {
    const { burstCheck } = time;
    time.burstCheck = undefined;
    (burstCheck ?? assert.fail('no check is pending'))();
  };
  const kv = engine.keyspace('kv');
  const put = (from: number, to: number): Promise<void> => {
    const batch = engine.batch();
    for (let i = from; i < to; i++) batch.put(kv, keyOf(i), new Uint8Array(100_000).fill(i));
    return engine.write(batch);
  };
  await put(0, 100);
  assert.equal(time.burstCheck, undefined, '10 MB are no burst');
  await put(100, 199);
  // A write takes note of the memory that the earlier ones use.
  await put(199, 200);
  for (let i = 0; i < 50; i++) kv.getSync(keyOf(i));
  runBurstCheck();
  assert.ok(engine.stats().memtableBytes > 20e6 && afterBurst.mock.callCount() === 0, 'a few reads keep the memory');
  const flushed = new Promise<void>((resolve) => engine.onFlush(resolve));
  runBurstCheck();
  assert.equal(afterBurst.mock.callCount(), 1);
  await flushed;
  await engine.flush();
  assert.equal(engine.stats().residentMemtableBytes, 0);
  // One more check may have begun while the memtable was still there.
  if (time.burstCheck !== undefined) runBurstCheck();
  assert.equal(time.burstCheck, undefined);
  assert.equal(kv.getSync(keyOf(199))?.[0], 199);
});

test('the background thread exits when there are no writes and restarts on demand', async (t) => {
  const { engine, time } = await open(t);
  /** Fires the timeout, and returns whether the thread was kept. */
  const fireThreadTimeout = (): boolean => {
    const { threadTimeout } = time;
    time.threadTimeout = undefined;
    assert.ok(threadTimeout, 'the thread is running');
    threadTimeout();
    return time.threadTimeout !== undefined;
  };
  for (let round = 0; round < 2; round++) {
    await write(engine, round, 10);
    await write(engine, round, 1000);
    await engine.settle();
    assert.equal(fireThreadTimeout(), true, 'recent writes keep the thread running');
    assert.equal(fireThreadTimeout(), false);
  }
  assert.equal(engine.keyspace('kv').count(), KEYS / 10);
});
