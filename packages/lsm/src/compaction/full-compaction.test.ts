// Tests that a full compaction frees all garbage and keeps all readable data, whatever the sizes of the values.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine } from '../engine.ts';
import { openEngine } from '../open.ts';
import { slowTest } from '../test-support/scale.ts';

function open(env: MemoryEnv, separateValueBytes = Infinity): Promise<Engine> {
  const keyspaces = [{ name: 'data', versions: 'caller' }] as const;
  return openEngine({
    env,
    directory: '/db',
    keyspaces,
    wal: 'none',
    memtableBytes: 16 << 10,
    mergeFanIn: 2,
    codecs: ['none'],
    separateValueBytes,
  });
}

async function finish(env: MemoryEnv, work: Promise<unknown> | undefined): Promise<void> {
  let isDone = work === undefined;
  void Promise.allSettled([work]).then(() => (isDone = true));
  for (let i = 0; i < 1000 && !isDone; i++) await env.time.advance(100);
  assert.ok(isDone, 'the operation ends in time');
  await work;
}

const keyOf = (i: number): Uint8Array => utf8(String(i).padStart(5, '0'));

/** Writes a value of this size, or a tombstone for 0. */
function write(env: MemoryEnv, engine: Engine, i: number, bytes: number, version: number): Promise<void> {
  const [writer, data] = [engine.unlogged(), engine.keyspace('data')];
  if (bytes === 0) writer.delete(data, keyOf(i), version);
  else writer.put(data, keyOf(i), new Uint8Array(bytes), version);
  return finish(env, writer.commit());
}

slowTest('a full compaction leaves exactly the readable versions, and little garbage in value files', async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const [env, random] = [createMemoryEnv({ seed }), seededRandom(seed)];
    const engine = await open(env, seed % 2 === 0 ? 500 : Infinity);
    const data = engine.keyspace('data');
    const [last, watermark] = [800, seed > 2 ? 500 : 800];
    const sizes = new Map<number, number>();
    for (let version = 1; version <= last; version++) {
      const [i, bytes] = [random.between(0, 500), [0, 10, 600, 600, 4000][random.between(0, 4)] ?? 0];
      await write(env, engine, i, bytes, version);
      if (version <= watermark) sizes.set(i, bytes);
    }
    data.setRetention(watermark);
    await finish(env, engine.compact());
    for (const [i, bytes] of sizes) assert.equal(data.getSync(keyOf(i), watermark)?.length ?? 0, bytes, `seed ${seed}`);
    const stored = engine.tree().tables.reduce((sum, { entries }) => sum + entries, 0);
    assert.equal(stored, [...sizes.values()].filter((bytes) => bytes > 0).length + last - watermark, `seed ${seed}`);
    const { valueGarbageBytes, valueFileBytes } = engine.stats();
    assert.ok(valueGarbageBytes <= valueFileBytes / 16, `seed ${seed}: ${valueGarbageBytes} of ${valueFileBytes} bytes`);
    await finish(env, engine.close());
  }
});

test('a full compaction frees space on a disk that has none for a merge', async () => {
  const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 2 << 20 }) });
  const engine = await open(env);
  for (let i = 0; i < 1000; i++) await write(env, engine, i, i % 50 === 0 ? 5000 : 100, 1);
  await finish(env, engine.compact());
  for (let i = 0; i < 1000; i += 50) await write(env, engine, i, 0, 2);
  engine.keyspace('data').setRetention(2);
  const before = engine.byteLength;
  const ballast = await env.fs.open('/ballast', 'create');
  ballast.writeSync(new Uint8Array(((await env.fs.freeBytes('/db')) ?? 0) - 30_000), 0);
  await finish(env, engine.compact());
  assert.ok(engine.byteLength < before - 95_000, `${before} bytes became ${engine.byteLength}`);
  assert.equal(engine.keyspace('data').count(), 980);
  await finish(env, engine.close());
});

test('a full compaction ends while writes continue, and is rejected if the engine closes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  let version = 1;
  for (; version < 400; version++) await write(env, engine, version, 1000, version);
  let isDone = false;
  void engine.compact().then(() => (isDone = true));
  for (; !isDone && version < 5000; version++) await write(env, engine, version, 1000, version);
  assert.ok(isDone);
  await finish(env, Promise.all([assert.rejects(engine.compact(), { code: 'closed' }), engine.flush().then(() => engine.close())]));
});
