// Tests WAL segment rotation and recycling: how many segments exist, which remain after a shutdown, and what happens on
// I/O errors. crash.test.ts checks that no crash resurrects an old record; its synced workload recycles a segment
// several times.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { HEADER_BYTES } from '@distrokv/log-file';
import type { Engine, WalMode } from '../engine.ts';
import { MAX_FROZEN } from '../options.ts';
import { RESERVE, segmentName } from '../file-names.ts';
import { openEngine } from '../open.ts';
import { seededTest } from '../test-support/seeds.ts';
import { SealedSegments } from './wal-segments.ts';
import { slowTest } from '../test-support/scale.ts';

const keyspaces = [{ name: 'data', versions: 'latest' }] as const;

function open(env: MemoryEnv, wal: WalMode): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal, memtableBytes: 4096 });
}

/** Fills and flushes `count` memtables. */
async function fill(engine: Engine, count: number, first = 0): Promise<void> {
  for (let i = first; i < first + count; i++) {
    for (let j = 0; j < 8; j++) await put(engine, `${i}/${j}`);
    await engine.flush();
  }
}

async function put(engine: Engine, key: string): Promise<void> {
  const batch = engine.batch();
  batch.put(engine.keyspace('data'), utf8(key), new Uint8Array(100).fill(7));
  await engine.write(batch);
}

async function segmentsOf(env: MemoryEnv): Promise<string[]> {
  return (await env.fs.readDirectory('/db')).filter((name) => name.endsWith('.wal'));
}

test('a synced WAL recycles its segments and leaves one after a clean shutdown', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let engine = await open(env, 'sync');
  const calls = { renames: 0, removals: 0 };
  env.fs.onOperation = ({ kind, path }) => {
    if (kind === 'rename' && path.endsWith('.wal')) calls.renames++;
    if (kind === 'removeFile' && path.endsWith('.wal')) calls.removals++;
    return undefined;
  };
  await fill(engine, 10);
  assert.deepEqual(calls, { renames: 9, removals: 0 });
  assert.equal((await segmentsOf(env)).length, 2);
  await engine.close();
  assert.deepEqual(await segmentsOf(env), ['000011.wal']);
  engine = await open(env, 'sync');
  assert.equal(engine.keyspace('data').count(), 80);
  await engine.close();
});

test('a crash leaves a spare segment, which the next open deletes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await fill(await open(env, 'sync'), 3);
  const after = createMemoryEnv({ seed: 2, fs: env.fs.crash('kept', seededRandom(1)) });
  assert.deepEqual(await segmentsOf(after), ['000003.wal', '000004.wal']);
  const engine = await open(after, 'sync');
  assert.deepEqual(await segmentsOf(after), ['000004.wal', '000005.wal']);
  assert.equal(engine.keyspace('data').count(), 24);
  await engine.close();
});

seededTest('no segment is leaked, however flushes and rotations interleave', 10, async (random, seed) => {
  const env = createMemoryEnv({ seed });
  const engine = await open(env, 'sync');
  const writeBatch = async (i: number): Promise<void> => {
    const batch = engine.batch();
    batch.put(engine.keyspace('data'), utf8(`k${i}`), new Uint8Array(random.below(1000)));
    await engine.write(batch);
  };
  for (let i = 0; i < 200; i++) {
    await writeBatch(i);
    // Allow the segments of frozen memtables, the current segment, the spare, and one that is being created or deleted.
    const segments = await segmentsOf(env);
    assert.ok(segments.length <= MAX_FROZEN + 3, segments.join());
  }
  await engine.flush();
  await env.time.settle();
  assert.ok((await segmentsOf(env)).length <= 2, (await segmentsOf(env)).join());
  await engine.close();
  assert.equal((await segmentsOf(env)).length, 1);
});

test('putting back a spare during a deletion does not stop later deletions', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await env.fs.makeDirectory('/db');
  const segments = [1, 2, 3, 4, 5].map((number) => ({ number, byteLength: HEADER_BYTES, salt: 1 }));
  for (const { number } of segments) await (await env.fs.open(`/db/${segmentName(number)}`, 'create')).close();
  const sealed = new SealedSegments({ env, directory: '/db', isSynced: true }, segments);
  await sealed.removeBefore(2);
  const spare = sealed.takeSpare();
  assert.equal(spare?.number, 1);
  const removing = sealed.removeBefore(4);
  sealed.putBack(spare);
  await removing;
  await sealed.removeBefore(5);
  await sealed.removeSpare();
  assert.deepEqual(await segmentsOf(env), ['000005.wal']);
});

test('recovered WAL data can be flushed before any new write, and the next segment is still replayed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let engine = await open(env, 'sync');
  await put(engine, 'a');
  await engine.close();
  engine = await open(env, 'sync');
  // The flush never finishes, so recovery depends on the WAL alone. The segment without write groups is slow to sync.
  env.fs.delayBy((kind, path) => {
    if (path.endsWith('.sst.tmp')) return env.timers.sleep(1e9);
    return kind === 'sync' && path.endsWith('000002.wal') ? env.timers.sleep(50) : undefined;
  });
  void engine.flush();
  while (((await env.fs.sizeOf('/db/000003.wal')) ?? 0) <= HEADER_BYTES) await env.time.advance(1);
  await put(engine, 'b');
  const after = createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) });
  assert.equal((await open(after, 'sync')).keyspace('data').count(), 2);
});

test('an unsynced WAL does not preallocate and keeps no spare', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, 'nosync');
  await fill(engine, 3);
  await env.time.settle();
  assert.deepEqual(await segmentsOf(env), ['000004.wal']);
  await put(engine, 'k');
  assert.equal(await env.fs.sizeOf('/db/000004.wal'), engine.stats().walBytes);
  await engine.close();
});

test('the reserve file of a killed engine is reused at the next open, in every WAL mode', async () => {
  for (const wal of ['sync', 'nosync', 'none'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    await open(env, 'nosync');
    const bytes = await env.fs.sizeOf(`/db/${RESERVE}`);
    assert.ok(bytes !== undefined && bytes > 0);
    const after = createMemoryEnv({ seed: 2, fs: env.fs.kill() });
    const engine = await open(after, wal);
    assert.equal(await after.fs.sizeOf(`/db/${RESERVE}`), bytes, wal);
    await engine.close();
  }
});

/** Sets up two segments with about 20 writes each, in which only the headers are synced. */
async function twoUnsyncedSegments(seed: number): Promise<MemoryEnv> {
  const env = createMemoryEnv({ seed });
  const engine = await open(env, 'nosync');
  for (let i = 0; i < 20; i++) await put(engine, `${i}`);
  await env.time.advance(100);
  assert.deepEqual(await segmentsOf(env), ['000001.wal', '000002.wal'], 'the next segment is created while the memtable fills');
  env.fs.delayBy(() => env.timers.sleep(1e9));
  for (let i = 20; i < 40; i++) await put(engine, `${i}`);
  env.fs.delayBy(undefined);
  assert.ok(((await env.fs.sizeOf('/db/000002.wal')) ?? 0) > 500);
  return env;
}

/** Returns the number of recovered writes, and checks that they form a prefix without gaps. */
async function countRecoveredWrites(env: MemoryEnv): Promise<number> {
  const engine = await open(env, 'nosync');
  const data = engine.keyspace('data');
  const count = data.count();
  for (let i = 0; i < count; i++) assert.ok((await data.get(utf8(`${i}`))) !== undefined, `${i} of ${count}`);
  await put(engine, `${count}`);
  await engine.close();
  return count;
}

slowTest('in nosync mode, rotation does not wait for the disk, and a crash preserves a prefix of the writes', async () => {
  const counts = new Set<number>();
  for (let seed = 1; seed <= 100; seed++) {
    const fs = (await twoUnsyncedSegments(seed)).fs.crash(seed % 2 === 0 ? 'torn' : 'reordered', seededRandom(seed));
    const count = await countRecoveredWrites(createMemoryEnv({ seed, fs }));
    counts.add(count);
    assert.equal(await countRecoveredWrites(createMemoryEnv({ seed, fs })), count + 1);
  }
  assert.ok(Math.min(...counts) < 20 && Math.max(...counts) > 35, [...counts].join());
});

test('a killed process loses no writes from two unsynced segments, and the next open makes both durable', async () => {
  const killed = createMemoryEnv({ seed: 2, fs: (await twoUnsyncedSegments(1)).fs.kill() });
  assert.equal((await open(killed, 'nosync')).keyspace('data').count(), 40);
  assert.equal(await countRecoveredWrites(createMemoryEnv({ seed: 3, fs: killed.fs.crash('lost', seededRandom(1)) })), 40);
});

test('closing an unsynced WAL syncs every segment, and a failed sync leaves no sync proof', async () => {
  for (const fails of [false, true]) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await open(env, 'nosync');
    // Every flush fails, so two segments are still needed when the engine closes.
    env.fs.onOperation = ({ kind, path }) => {
      if (path.endsWith('.sst.tmp')) return 'no-space';
      return fails && kind === 'sync' && path.endsWith('000001.wal') ? 'io' : undefined;
    };
    for (let i = 0; i < 40; i++) await put(engine, `${i}`);
    if (fails) await assert.rejects(engine.close(), { code: 'failed' });
    else await engine.close();
    // After a failure, the manifest still requires the unused next segment.
    assert.deepEqual(await segmentsOf(env), ['000001.wal', '000002.wal', ...(fails ? ['000003.wal'] : [])]);
    const after = createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) });
    assert.equal((await open(after, 'nosync')).keyspace('data').count(), fails ? 0 : 40);
  }
});

test('an unsynced segment stays open until it is synced or deleted, so that no writeback error is lost', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, 'nosync');
  const calls: string[] = [];
  env.fs.onOperation = ({ kind, path }) => {
    if (/00000[12]\.wal$/.test(path) && ['open', 'sync', 'close', 'removeFile'].includes(kind)) calls.push(`${kind} ${path.at(-5)}`);
    return path.endsWith('.sst.tmp') && calls.length >= 4 ? 'no-space' : undefined;
  };
  await fill(engine, 1);
  await env.time.settle();
  assert.deepEqual(calls, ['open 2', 'sync 2', 'close 1', 'removeFile 1']);
  for (let i = 0; i < 40; i++) await put(engine, `${i}`);
  await engine.close();
  assert.deepEqual(calls.slice(4), ['sync 2', 'close 2']);
});

test('a failure to recycle the spare segment loses no data', async () => {
  for (const kind of ['open', 'write', 'rename'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    let engine = await open(env, 'sync');
    await fill(engine, 2);
    let failures = 0;
    env.fs.onOperation = (operation) =>
      operation.kind === kind && operation.path.endsWith('000002.wal') && failures++ === 0 ? 'no-space' : undefined;
    await put(engine, 'before');
    await assert.rejects(engine.flush(), { code: 'no-space' }, kind);
    assert.equal(failures, 1);
    await put(engine, 'between');
    await fill(engine, 2, 2);
    await engine.close();
    engine = await open(env, 'sync');
    assert.equal(engine.keyspace('data').count(), 2 * 8 + 2 + 2 * 8, kind);
    await engine.close();
  }
});

test('a new segment that can be neither written nor deleted on a full disk is created again once space is free', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    let engine = await open(env, wal);
    env.fs.onOperation = ({ kind, path }) =>
      path.endsWith('000002.wal') && (kind === 'write' || kind === 'removeFile') ? 'no-space' : undefined;
    await put(engine, 'before');
    await assert.rejects(engine.flush(), { code: 'no-space' });
    env.fs.onOperation = undefined;
    await fill(engine, 2);
    await engine.close();
    engine = await open(env, wal);
    assert.equal(engine.keyspace('data').count(), 1 + 2 * 8);
    await engine.close();
  }
});
