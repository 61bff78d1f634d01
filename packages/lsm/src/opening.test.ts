// Opening a store leaves the expensive work for later: growing the disk reserve, and resuming compaction. It checks
// several files at a time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine } from './engine.ts';
import { RESERVE } from './file-names.ts';
import { openEngine } from './open.ts';
import { START_DELAY_MS } from './options.ts';
import { keyspaces } from './test-support/model.ts';

const MIB = 1 << 20;

function open(env: MemoryEnv, mergeFanIn: number, reserveDelayMs = 0): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'sync', memtableBytes: MIB, codecs: ['none'], mergeFanIn, reserveDelayMs });
}

/** Returns a closed store of more than one memtable, in three overlapping runs. */
async function closedStore(): Promise<MemoryEnv> {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, 8);
  for (let run = 0; run < 3; run++) {
    const batch = engine.batch();
    for (let i = 0; i < 500; i++) batch.put(engine.keyspace('meta'), utf8(`key ${i}`), env.random.bytes(800));
    await engine.write(batch);
    await engine.flush();
  }
  await engine.close();
  return env;
}

async function reserveBytes(env: MemoryEnv): Promise<number> {
  return (await env.fs.sizeOf(`/db/${RESERVE}`)) ?? 0;
}

test('a store opens before its reserve is complete, and resumes compaction only some time later', async () => {
  const env = await closedStore();
  const engine = await open(env, 2);
  assert.ok((await reserveBytes(env)) < MIB);
  await env.time.advance(START_DELAY_MS / 10);
  assert.ok((await reserveBytes(env)) > MIB && engine.stats().merges === 0);
  await env.time.advance(START_DELAY_MS);
  assert.ok(engine.stats().merges > 0);
  await engine.close();
});

test('with `reserveDelayMs`, the reserve grows only with the writes until that time has passed', async () => {
  const env = await closedStore();
  const engine = await open(env, 8, 10_000);
  await env.time.advance(9000);
  assert.equal(await reserveBytes(env), 64 << 10);
  for (const bytes of [200_000, 1]) {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8('key'), env.random.bytes(bytes));
    await engine.write(batch);
  }
  await env.time.advance(500);
  assert.ok((await reserveBytes(env)) > 200_000 && (await reserveBytes(env)) < MIB);
  await env.time.advance(1000);
  assert.ok((await reserveBytes(env)) > MIB);
  await engine.close();
});

test('a delayed reserve does not grow once the store is closed', async () => {
  const env = await closedStore();
  await (await open(env, 8, 10_000)).close();
  await env.time.advance(20_000);
  assert.equal(await reserveBytes(env), 64 << 10);
});

test('on a disk with little free space, the reserve is complete when the store has opened', async () => {
  const env = await closedStore();
  env.fs.capacityBytes = 64 * MIB;
  const engine = await open(env, 8, 10_000);
  assert.ok((await reserveBytes(env)) > MIB);
  await engine.close();
});

const MANY_FILES = 64;

/** Returns a closed store with `MANY_FILES` tables, each of which has one key and a value file. */
async function storeOfManyFiles(): Promise<MemoryEnv> {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, MANY_FILES);
  for (let i = 0; i < MANY_FILES; i++) {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(`key ${i}`), env.random.bytes(2000));
    await engine.write(batch);
    await engine.flush();
  }
  assert.deepEqual([engine.stats().tables, engine.stats().valueFiles], [MANY_FILES, MANY_FILES]);
  await engine.close();
  return env;
}

/** Counts the open descriptors of tables from now on, and refuses more than `limit`. */
function countTableDescriptors(env: MemoryEnv, limit: number): () => number {
  let count = 0;
  env.fs.onOperation = ({ kind, path }) => {
    if (!path.endsWith('.sst')) return undefined;
    if (kind === 'open' && count === limit) return 'too-many-files';
    if (kind === 'open') count++;
    if (kind === 'close') count--;
    return undefined;
  };
  return () => count;
}

for (const extension of ['.sst', '.val'])
  test(`a start does not wait for the disk once for each ${extension} file`, async () => {
    const env = await storeOfManyFiles();
    env.fs.delayBy((_, path) => (path.endsWith(extension) ? new Promise((resolve) => env.timers.after(1, resolve)) : undefined));
    const startMs = env.clock.monotonicMs();
    const opening = open(env, MANY_FILES).then((engine) => ({ engine, waits: env.clock.monotonicMs() - startMs }));
    await env.time.advance(START_DELAY_MS / 2);
    const { engine, waits } = await opening;
    assert.ok(waits > 0 && waits <= MANY_FILES / 4, `${waits} waits`);
    env.fs.delayBy(undefined);
    await engine.close();
  });

test('a store of many tables opens with one descriptor for all of them', async () => {
  const env = await storeOfManyFiles();
  countTableDescriptors(env, 1);
  const engine = await open(env, MANY_FILES);
  for (let i = 0; i < MANY_FILES; i++) assert.equal(engine.keyspace('meta').getSync(utf8(`key ${i}`))?.length, 2000);
  await engine.close();
});

test('a start that finds a corrupt table names it, and closes the tables that it was opening beside it', async () => {
  const env = await storeOfManyFiles();
  const path = env.fs.files().filter((file) => file.path.endsWith('.sst'))[MANY_FILES / 2 + 1]?.path ?? assert.fail();
  env.fs.damage(path, (contents) => contents.fill(0));
  const descriptors = countTableDescriptors(env, Infinity);
  await assert.rejects(open(env, MANY_FILES), { code: 'corrupt', path });
  await env.time.advance(START_DELAY_MS);
  assert.equal(descriptors(), 0);
});
