// Tests the budget for the work that only frees space: that it slows that work down, and nothing else.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import type { EngineOptions, ValueSeparation } from '../engine.ts';
import { openEngine } from '../open.ts';
import { keyspaces } from '../test-support/model.ts';

const BUDGET = 16 << 10;
const MEMTABLE_BYTES = 64 << 10;
const KEYS = 300;
const VALUE_BYTES = 4000;

async function openBudgeted(options: Partial<EngineOptions> & ValueSeparation = {}) {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'none', memtableBytes: MEMTABLE_BYTES, ...options });
  engine.setBackgroundBudget?.(BUDGET);
  const random = seededRandom(1);
  const values = new Map<number, Uint8Array>();
  const keyOf = (n: number): Uint8Array => utf8(`key/${String(n).padStart(5, '0')}`);
  let version = 0;
  return {
    env,
    engine,
    /** Writes the keys that `includes` selects. Half of each value is compressible. */
    async put(includes: (n: number) => boolean = () => true) {
      for (let n = 0; n < KEYS; n++) {
        if (!includes(n)) continue;
        const value = new Uint8Array(VALUE_BYTES);
        value.set(random.bytes(VALUE_BYTES / 2));
        values.set(n, value);
        engine.unlogged().put(engine.keyspace('data'), keyOf(n), value, ++version);
        await engine.unlogged().commit();
      }
      await engine.flush();
    },
    async discardHistory() {
      engine.keyspace('data').setRetention(version);
      await engine.flush();
    },
    async close() {
      for (const [n, value] of values) assert.deepEqual(engine.keyspace('data').getSync(keyOf(n)), value);
      await engine.close();
    },
  };
}

type Store = Awaited<ReturnType<typeof openBudgeted>>;

/** Merges all tables into the last level at full speed, so that the history is then the only garbage. */
async function mergeLevels({ engine }: Store): Promise<void> {
  engine.setBackgroundBudget?.(Infinity);
  await engine.compact();
  engine.setBackgroundBudget?.(BUDGET);
}

/** Each leaves a store with work that can wait, and that frees at least a tenth of its size. */
const works: Record<string, () => Promise<Store>> = {
  async 'deferred compression'() {
    const store = await openBudgeted({ codecs: ['lz4'], defersCompression: true, memoryLimitBytes: 1 << 20 });
    for (let round = 0; round < 3; round++) await store.put();
    await store.env.time.advance(2000);
    return store;
  },
  async 'the collection of value files'() {
    const store = await openBudgeted();
    await store.put();
    await store.put((n) => n % 20 < 9);
    await mergeLevels(store);
    await store.discardHistory();
    return store;
  },
  async 'the rewrite of tables with garbage'() {
    const store = await openBudgeted({ separateValueBytes: Infinity });
    await store.put();
    await store.put((n) => n % 2 === 0);
    await mergeLevels(store);
    await store.discardHistory();
    return store;
  },
  async 'a full compaction'() {
    const store = await openBudgeted({ separateValueBytes: Infinity });
    await store.put();
    await store.put((n) => n % 5 === 0);
    await mergeLevels(store);
    await store.discardHistory();
    store.engine.compact().catch(() => {});
    return store;
  },
};

/** Returns the size of the store when `work` is done. */
async function sizeAfter(work: () => Promise<Store>, finish: (store: Store) => Promise<void>): Promise<number> {
  const store = await work();
  await finish(store);
  const { tableBytes } = store.engine.stats();
  await store.close();
  return tableBytes;
}

for (const [name, work] of Object.entries(works)) {
  test(`${name} keeps to the budget, and ends at once when the budget is lifted`, async () => {
    const pacedBytes = await sizeAfter(work, async ({ env, engine }) => {
      const before = engine.stats();
      await env.time.advance(4000);
      assert.ok(engine.stats().bytesWritten - before.bytesWritten <= 4 * BUDGET);
      await env.time.advance(300_000);
      assert.ok(engine.stats().tableBytes < 0.92 * before.tableBytes, 'the work gets done');
    });
    const liftedBytes = await sizeAfter(work, async ({ env, engine }) => {
      await env.time.advance(100);
      engine.setBackgroundBudget?.(Infinity);
      await env.time.settle();
    });
    assert.ok(liftedBytes <= 1.01 * pacedBytes, `${liftedBytes} bytes, and ${pacedBytes} under the budget`);
  });

  test(`level 0 does not wait for ${name}`, async () => {
    const store = await work();
    store.engine.setBackgroundBudget?.(1);
    await store.env.time.advance(100);
    for (let flushes = 0; flushes < 12; flushes++) {
      await store.put((n) => n === 0 || n === KEYS - 1);
      await store.env.time.settle();
      const runs = store.engine.tree().tables.filter(({ level }) => level === 0).length;
      assert.ok(runs <= 4, `level 0 has ${runs} runs`);
    }
    await store.close();
  });
}

test('the budget does not apply while a third of the store is garbage in value files', async () => {
  const store = await openBudgeted();
  await store.put();
  for (let round = 0; round < 3; round++) await store.put((n) => n % 4 > round);
  await mergeLevels(store);
  await store.discardHistory();
  // That is enough to rewrite the keys, which reveals the garbage.
  await store.env.time.advance(10_000);
  const { tableBytes } = store.engine.stats();
  assert.ok(tableBytes < 1.55 * KEYS * VALUE_BYTES, `${tableBytes} bytes`);
  await store.close();
});

test('settle does not wait for all of the work under the budget', async () => {
  const store = await openBudgeted({ separateValueBytes: Infinity });
  await store.put();
  await store.put((n) => n % 2 === 0);
  await mergeLevels(store);
  await store.discardHistory();
  let isSettled = false;
  void store.engine.settle().then(() => (isSettled = true));
  await store.env.time.advance(10_000);
  assert.ok(isSettled);
  assert.ok(store.engine.stats().tableBytes > 1.3 * KEYS * VALUE_BYTES);
  await store.close();
});

test('a full compaction without a budget does not take turns with deferred compression, which follows it', async () => {
  const store = await openBudgeted({ codecs: ['lz4'], defersCompression: true, memoryLimitBytes: 1 << 20 });
  const { engine, env } = store;
  for (let round = 0; round < 3; round++) await store.put();
  const before = engine.stats().valueFileBytes;
  engine.setBackgroundBudget?.(Infinity);
  env.fs.delayBy((kind) => (kind === 'sync' ? env.timers.sleep(2000) : undefined));
  let atEnd: number | undefined;
  void engine.compact().then(() => (atEnd = engine.stats().valueFileBytes));
  while (atEnd === undefined) await env.time.advance(2000);
  assert.equal(atEnd, before);
  env.fs.delayBy(() => undefined);
  await env.time.advance(10_000);
  await engine.settle();
  assert.ok(engine.stats().valueFileBytes < 0.9 * before);
  await store.close();
});
