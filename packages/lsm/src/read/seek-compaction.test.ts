// Tests seek compaction: runs are compacted once wasted probes have cost as much as the compaction, and not before.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type Env, type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine } from '../engine.ts';
import { ManifestState, readManifest } from '../log/manifest.ts';
import { openEngine } from '../open.ts';
import { keyspaces } from '../test-support/model.ts';
import { slowTest } from '../test-support/scale.ts';

/** Opens an engine with `runs` runs in level 0, each spanning the keys `a` to `z`. */
async function openWith(runs: number, env: MemoryEnv = createMemoryEnv({ seed: 1 })): Promise<Engine> {
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'nosync', mergeFanIn: 8 });
  for (let run = 0; run < runs; run++) {
    const batch = engine.batch();
    for (const key of ['a', `m${run}`, 'z']) batch.put(engine.keyspace('meta'), utf8(key), utf8(`${run}`));
    await engine.write(batch);
    await engine.flush();
  }
  return engine;
}

/** Does `times` lookups of keys that are in no run. */
function miss(engine: Engine, times: number, keys = [utf8('missing')]): void {
  for (let i = 0; i < times; i++) assert.equal(engine.keyspace('meta').getSync(keys[i % keys.length] as Uint8Array), undefined);
}

async function compactionCount(engine: Engine): Promise<number> {
  await engine.settle();
  return engine.stats().merges;
}

// The threshold is 4 MiB, and each wasted probe costs 64 bytes.
const PROBES_TO_TRIGGER = (4 << 20) / 64;

test('lookups that miss in four runs trigger one compaction', async () => {
  const engine = await openWith(4);
  // One of the four probes is unavoidable and costs nothing.
  miss(engine, Math.floor(PROBES_TO_TRIGGER / 3));
  assert.equal(await compactionCount(engine), 0);
  miss(engine, 1);
  assert.equal(await compactionCount(engine), 1);
  assert.equal(engine.stats().tables, 1);
  miss(engine, PROBES_TO_TRIGGER);
  assert.equal(await compactionCount(engine), 1, 'one run is left, below level 0');
  assert.equal(engine.keyspace('meta').count(), 6);
  await engine.close();
});

test('asynchronous gets and iterators also trigger seek compaction', async () => {
  const [byGets, byIterators] = [await openWith(2), await openWith(2)];
  // Use a missing key, since an existing one would enter the row cache and probe no run again. The first get loads the
  // filters from disk.
  const key = utf8('missing');
  await byGets.keyspace('meta').get(key);
  for (let i = 1; i < PROBES_TO_TRIGGER; i++) void byGets.keyspace('meta').get(key);
  assert.equal(await compactionCount(byGets), 1);
  for (let i = 0; i < (4 << 20) / 2048; i++) byIterators.keyspace('meta').iterator().close();
  assert.equal(await compactionCount(byIterators), 1);
  await byGets.close();
  await byIterators.close();
});

test('hits in the newest run, reads of an old snapshot and misses in a single run trigger no compaction', async () => {
  const [newest, held, single] = [await openWith(2), await openWith(2), await openWith(1)];
  const key = utf8('m1');
  for (let i = 0; i < PROBES_TO_TRIGGER; i++) assert.ok(newest.keyspace('meta').getSync(key) !== undefined);
  assert.equal(await compactionCount(newest), 0);
  const snapshot = held.snapshot();
  const batch = held.batch();
  batch.put(held.keyspace('meta'), utf8('m9'), utf8('later'));
  await held.write(batch);
  await held.flush();
  for (let i = 0; i < PROBES_TO_TRIGGER; i++) assert.equal(held.keyspace('meta').getSync(utf8('missing'), undefined, snapshot), undefined);
  assert.equal(await compactionCount(held), 0);
  snapshot.close();
  miss(single, PROBES_TO_TRIGGER);
  assert.equal(await compactionCount(single), 0);
  for (const engine of [newest, held, single]) await engine.close();
});

/** Returns the number of tables in each level according to the manifest. */
async function tablesPerLevel(env: Env): Promise<number[]> {
  const { state } = (await readManifest(env, '/db')) ?? { state: new ManifestState() };
  const levels = Array.from({ length: 7 }, () => 0);
  for (const { level } of state.tables.values()) levels[level] = (levels[level] as number) + 1;
  return levels;
}

slowTest('a small level 0 becomes its own level, which seek compactions then merge down table by table', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'nosync', mergeFanIn: 8, memtableBytes: 64 << 10 });
  const keyspace = engine.keyspace('meta');
  const keyOf = (i: number): Uint8Array => utf8(`key${String(i).padStart(6, '0')}`);
  /** Writes every `step`-th of 20,000 keys, spread over `flushes` runs. */
  const write = async (step: number, flushes: number, value: string): Promise<void> => {
    for (let flush = 0; flush < flushes; flush++) {
      const batch = engine.batch();
      for (let i = flush * step; i < 20_000; i += flushes * step) batch.put(keyspace, keyOf(i), utf8(value));
      await engine.write(batch);
      await engine.flush();
    }
    await engine.settle();
  };
  await write(1, 20, 'a value of some length, so that the last level has some tables');
  while ((await tablesPerLevel(env))[0] !== 0) await write(1000, 1, 'a');
  const large = (await tablesPerLevel(env))[6] as number;
  await write(25, 2, 'written later, and spread over all of the last level, in tables of their own there');
  assert.deepEqual(await tablesPerLevel(env), [(await tablesPerLevel(env))[0], 0, 0, 0, 0, 0, large]);
  const missing = Array.from({ length: 800 }, (_, i) => utf8(`${Buffer.from(keyOf(i * 25)).toString()}x`));
  // Each lookup wastes two probes, except for keys that fall between two tables of a run.
  miss(engine, PROBES_TO_TRIGGER, missing);
  await engine.settle();
  const [level0, , , , , small] = (await tablesPerLevel(env)) as [number, number, number, number, number, number, number];
  assert.equal(level0, 0);
  assert.ok(small > 1 && large > 8 * small, `${small} tables above ${large}`);
  const merges = engine.stats().merges;
  for (let left = small - 1; left >= 0; left--) {
    // A probe is charged only where the level still has a table, and that table may be small.
    for (let round = 0; round < 20 && (await tablesPerLevel(env))[5] !== left; round++) {
      miss(engine, PROBES_TO_TRIGGER, missing);
      await engine.settle();
    }
    assert.equal((await tablesPerLevel(env))[5], left);
    for (let i = 0; i < 20_000; i += 125)
      assert.match(Buffer.from(keyspace.getSync(keyOf(i)) ?? '').toString(), i % 25 === 0 ? /later/ : /^a/);
  }
  assert.equal(engine.stats().merges, merges + small);
  miss(engine, 3 * PROBES_TO_TRIGGER, missing);
  await engine.settle();
  assert.equal(engine.stats().merges, merges + small, 'one run is left');
  assert.equal(keyspace.count(), 20_000);
  await engine.close();
});

test('iterators trigger the flush of a memtable that receives no more writes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openWith(1, env);
  const meta = engine.keyspace('meta');
  const seek = (times: number): void => {
    for (let i = 0; i < times; i++) meta.iterator().close();
  };
  const write = async (): Promise<void> => {
    const batch = engine.batch();
    batch.put(meta, utf8('b'), utf8('1'));
    await engine.write(batch);
  };
  const seeksToTrigger = (4 << 20) / 2048;
  await write();
  seek(seeksToTrigger - 1);
  // This write resets the cost.
  await write();
  seek(seeksToTrigger - 1);
  await env.time.settle();
  assert.equal(engine.stats().memtableEntries, 2);
  seek(1);
  await env.time.settle();
  assert.equal(engine.stats().memtableEntries, 0);
  await engine.close();
});

test('iterators do not trigger a flush when the tables are much larger than the memtable', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openWith(0, env);
  const meta = engine.keyspace('meta');
  for (const count of [1000, 1]) {
    const batch = engine.batch();
    for (let i = 0; i < count; i++) batch.put(meta, utf8(`${i}`), new Uint8Array(100));
    await engine.write(batch);
    if (count > 1) await engine.flush();
  }
  for (let i = 0; i < 3 * ((4 << 20) / 2048); i++) meta.iterator().close();
  await env.time.settle();
  assert.equal(engine.stats().memtableEntries, 1);
  await engine.close();
});
