// Tests ingestion: external tables are added to the store atomically, or not at all.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_VARINT_BYTES, fromUtf8, readUint32, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine, EngineOptions } from '../engine.ts';
import { LsmError } from '../errors.ts';
import { inspectStore } from '../tools/inspect.ts';
import { openEngine } from '../open.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { FOOTER_BYTES, TRAILER_BYTES, sealBlock } from '../table/table-format.ts';
import { drain, keyspaces, textOf } from '../test-support/model.ts';
import { verifyStore } from '../tools/verify.ts';

function open(env: MemoryEnv, options: Partial<EngineOptions> = {}): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'sync', memtableBytes: 4096, blockBytes: 256, mergeFanIn: 1, ...options });
}

/** Creates a table file with the keys in `[from, to)`. */
async function makeFile(env: MemoryEnv, number: number, from: number, to: number, version?: number): Promise<string> {
  await env.fs.makeDirectory('/in');
  const path = `/in/${String(number).padStart(6, '0')}.sst`;
  const writer = await TableFileWriter.create({ env, path, blockBytes: 256 });
  for (let key = from; key < to; key++) await writer.put(keyOf(key), utf8(`ingested ${key}`), version);
  await writer.finish();
  return path;
}

function keyOf(key: number): Uint8Array {
  return utf8(`key${String(key).padStart(5, '0')}`);
}

async function put(engine: Engine, name: 'data' | 'meta', key: number, value: string, version?: number): Promise<void> {
  const batch = engine.batch();
  batch.put(engine.keyspace(name), keyOf(key), utf8(value), version);
  await engine.write(batch);
}

function read(engine: Engine, name: 'data' | 'meta', key: number, at?: number): string | undefined {
  return textOf(engine.keyspace(name).getSync(keyOf(key), at));
}

function crash(env: MemoryEnv): MemoryEnv {
  return createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) });
}

test('ingested entries override earlier writes and are overridden by later ones', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  for (let key = 0; key < 100; key += 3) await put(engine, 'meta', key, 'before');
  await engine.flush();
  await put(engine, 'meta', 4, 'before, in memory');
  const batch = engine.batch();
  batch.deleteRange(engine.keyspace('meta'), keyOf(10), keyOf(12));
  await engine.write(batch);
  const before = engine.snapshot();
  const files = [await makeFile(env, 2, 50, 400), await makeFile(env, 1, 0, 50)];
  const { entries, tables } = await engine.ingest(engine.keyspace('meta'), files);
  assert.deepEqual([entries, tables > 1], [400, true]);
  await put(engine, 'meta', 5, 'after');
  const check = (store: Engine): void => {
    assert.equal(read(store, 'meta', 0), 'ingested 0');
    assert.equal(read(store, 'meta', 4), 'ingested 4');
    assert.equal(read(store, 'meta', 11), 'ingested 11');
    assert.equal(read(store, 'meta', 5), 'after');
    assert.equal(store.keyspace('meta').count(), 400);
  };
  check(engine);
  assert.equal(engine.keyspace('meta').count({ snapshot: before }), 35);
  before.close();
  await engine.flush();
  await engine.settle();
  check(engine);
  assert.notEqual(await env.fs.sizeOf(files[0] as string), undefined, 'the source files are left in place');
  await engine.close();
  const reopened = await open(env);
  check(reopened);
  await put(reopened, 'meta', 6, 'later still');
  assert.equal(read(reopened, 'meta', 6), 'later still');
  await reopened.close();
  assert.deepEqual((await verifyStore(env, '/db')).faults, []);
});

test('ingested entries survive a crash', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await put(engine, 'meta', 4, 'before');
  await engine.ingest(engine.keyspace('meta'), [await makeFile(env, 1, 0, 400)]);
  await put(engine, 'meta', 5, 'after');
  const reopened = await open(crash(env));
  assert.deepEqual([read(reopened, 'meta', 4), read(reopened, 'meta', 5), reopened.keyspace('meta').count()], ['ingested 4', 'after', 400]);
  await reopened.close();
});

test('writes that are flushed while an ingestion is being installed are newer than it', async () => {
  for (const name of ['data', 'meta'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await open(env);
    const keyspace = engine.keyspace(name);
    const [before, after] = name === 'data' ? [1, 2] : [];
    const change = async (): Promise<void> => {
      const batch = engine.batch();
      for (let key = 0; key < 10; key++) batch.delete(keyspace, keyOf(key), after);
      batch.deleteRange(keyspace, keyOf(10), keyOf(20), after);
      await engine.write(batch);
      if (name === 'data') keyspace.setRetention(2);
      await engine.flush();
    };
    await put(engine, 'meta', 600, 'makes the flush that comes first');
    let changed: Promise<void> | undefined;
    engine.onFlush(() => void (changed ??= change()));
    await engine.ingest(keyspace, [await makeFile(env, 1, 0, 500, before)]);
    await changed;
    assert.equal(keyspace.count({ lt: keyOf(500) }), 480);
    await engine.close();
    const reopened = await open(env);
    await put(reopened, name, 20, 'newest of all', after);
    assert.equal(read(reopened, name, 20), 'newest of all');
    await reopened.close();
  }
});

test('ingested tables go to the deepest level above the older data that they overlap', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { mergeFanIn: 8 });
  const meta = engine.keyspace('meta');
  const levelOf = async (number: number, from: number, to: number): Promise<number> =>
    (await engine.ingest(meta, [await makeFile(env, number, from, to)])).level;
  assert.equal(await levelOf(1, 0, 100), 6);
  assert.equal(await levelOf(2, 200, 300), 6);
  assert.equal(await levelOf(3, 50, 150), 5);
  assert.equal(await levelOf(4, 100, 200), 4);
  await put(engine, 'meta', 310, 'v');
  assert.equal(await levelOf(5, 305, 320), 0, 'the overlapping write was flushed to level 0 first');
  assert.equal(await levelOf(6, 320, 330), 6);
  assert.equal(meta.count(), 325);
  await engine.close();
  const { levels } = await inspectStore(env, '/db');
  assert.deepEqual(
    levels.map(({ level }) => level),
    [0, 4, 5, 6],
  );
});

test('a caller-versioned keyspace keeps the versions in the file and rejects outdated ones', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const data = engine.keyspace('data');
  await env.fs.makeDirectory('/in');
  const writer = await TableFileWriter.create({ env, path: '/in/000001.sst' });
  void writer.put(keyOf(1), utf8('nine'), 9);
  void writer.put(keyOf(1), utf8('seven'), 7);
  void writer.delete(keyOf(2), 8);
  await writer.finish();
  await put(engine, 'data', 2, 'five', 5);
  await engine.ingest(data, ['/in/000001.sst']);
  assert.deepEqual([read(engine, 'data', 1), read(engine, 'data', 1, 8), read(engine, 'data', 1, 6)], ['nine', 'seven', undefined]);
  assert.deepEqual([read(engine, 'data', 2), read(engine, 'data', 2, 7)], [undefined, 'five']);
  await assert.rejects(put(engine, 'data', 3, 'v', 8), { code: 'invalid' });
  await assert.rejects(engine.ingest(data, ['/in/000001.sst']), { code: 'invalid' });
  const reopened = await open(crash(env));
  await assert.rejects(put(reopened, 'data', 3, 'v', 8), { code: 'invalid' });
  await put(reopened, 'data', 3, 'v', 9);
  await reopened.close();
});

test('invalid files are rejected and leave nothing behind', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const meta = engine.keyspace('meta');
  const [a, b, versioned] = [await makeFile(env, 1, 0, 10), await makeFile(env, 2, 9, 20), await makeFile(env, 3, 0, 10, 4)];
  const names = await env.fs.readDirectory('/db');
  await assert.rejects(engine.ingest(meta, []), { code: 'invalid' });
  await assert.rejects(engine.ingest(meta, [a, b]), { code: 'invalid' });
  await assert.rejects(engine.ingest(meta, [versioned]), { code: 'invalid' });
  await assert.rejects(engine.ingest(meta, ['/in/000009.sst']), { code: 'invalid' });
  await assert.rejects(engine.ingest(meta, ['/in/other']), { code: 'invalid' });
  await assert.rejects(TableFileWriter.create({ env, path: '/in/other' }), { code: 'invalid' });
  await assert.rejects(TableFileWriter.create({ env, path: a }), { code: 'invalid' });
  await assert.rejects(TableFileWriter.create({ env, path: '/in/00000001.sst' }), { code: 'invalid' });
  await assert.rejects((await TableFileWriter.create({ env, path: '/in/000010.sst' })).finish(), { code: 'invalid' });
  const writer = await TableFileWriter.create({ env, path: '/in/000011.sst' });
  void writer.put(keyOf(5), utf8('v'));
  assert.throws(() => writer.put(keyOf(5), utf8('v')), { code: 'invalid' });
  assert.throws(() => writer.put(keyOf(4), utf8('v')), { code: 'invalid' });
  await writer.abandon();
  assert.deepEqual(await env.fs.readDirectory('/db'), names);
  await engine.ingest(meta, [a]);
  await engine.ingest(meta, [b]);
  assert.equal(meta.count(), 20);
  await engine.close();
});

test('no corrupted byte of a file gets into the store', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const path = await makeFile(env, 1, 0, 12);
  const bytes = await env.fs.readFile(path, 1 << 16);
  const random = seededRandom(1);
  const file = await env.fs.open(path, 'write');
  const rows = Array.from({ length: 12 }, (_, key) => [fromUtf8(keyOf(key)), `ingested ${key}`]);
  let [refused, ingested] = [0, 0];
  for (let at = 0; at < bytes.length; at++) {
    const corrupted = bytes.slice();
    corrupted[at] = (corrupted[at] as number) ^ (1 << random.below(8));
    file.writeSync(corrupted, 0);
    try {
      await engine.ingest(engine.keyspace('meta'), [path]);
      ingested++;
    } catch (error) {
      assert.ok(error instanceof LsmError, `byte ${at}`);
      refused++;
    }
    assert.deepEqual(drain(engine.keyspace('meta').iterator()), ingested > 0 ? rows : []);
  }
  // Corruption in the filter goes unnoticed, because the store builds its own filter and never reads that one.
  assert.ok(ingested < 100 && refused === bytes.length - ingested, `${refused} of ${bytes.length} were rejected`);
  await file.close();
  await engine.close();
});

test('writes continue during an ingestion, and closing the engine cancels it', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const files = [await makeFile(env, 1, 0, 500), await makeFile(env, 2, 500, 1000)];
  let isDone = false;
  const ingesting = engine.ingest(engine.keyspace('meta'), files).finally(() => (isDone = true));
  let written = 0;
  while (!isDone) await put(engine, 'meta', 2000 + written++, 'w');
  await ingesting;
  assert.ok(written > 5, `${written} writes during the ingestion`);
  assert.equal(engine.keyspace('meta').count(), 1000 + written);
  const late = assert.rejects(engine.ingest(engine.keyspace('meta'), files), LsmError);
  await engine.close();
  await late;
  const reopened = await open(env);
  assert.equal(reopened.keyspace('meta').count(), 1000 + written);
  assert.equal(drain(reopened.keyspace('meta').iterator({ limit: 1 })).length, 1);
  await reopened.close();
});

test('without a WAL, ingested entries survive a crash and later unflushed writes do not', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { wal: 'none' });
  const writer = engine.unlogged();
  writer.put(engine.keyspace('meta'), keyOf(1), utf8('before'));
  const file = await makeFile(env, 1, 0, 10);
  const ingesting = engine.ingest(engine.keyspace('meta'), [file]);
  writer.put(engine.keyspace('meta'), keyOf(20), utf8('same unit'));
  void writer.commit();
  await ingesting;
  writer.put(engine.keyspace('meta'), keyOf(2), utf8('after'));
  void writer.commit();
  assert.deepEqual([read(engine, 'meta', 1), read(engine, 'meta', 2)], ['ingested 1', 'after']);
  const reopened = await open(crash(env), { wal: 'none' });
  assert.deepEqual(
    [read(reopened, 'meta', 1), read(reopened, 'meta', 2), read(reopened, 'meta', 20)],
    ['ingested 1', 'ingested 2', 'same unit'],
  );
  await reopened.close();
});

test('compactions continue while an ingestion waits for an open unit', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { wal: 'none' });
  const writer = engine.unlogged();
  writer.put(engine.keyspace('data'), keyOf(1), utf8('v'), 1);
  void writer.commit();
  await engine.flush();
  writer.put(engine.keyspace('meta'), keyOf(1), utf8('a unit that is open'));
  const ingesting = engine.ingest(engine.keyspace('meta'), [await makeFile(env, 1, 0, 10)]);
  await env.time.settle();
  await engine.dropKeyspace('data');
  await engine.settle();
  assert.equal(engine.stats().tables, 0);
  void writer.commit();
  await ingesting;
  assert.equal(engine.keyspace('meta').count(), 10);
  await engine.close();
});

test('an ingestion whose manifest edit failed on a full disk can be retried', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await put(engine, 'data', 0, 'before', 3);
  const files = [await makeFile(env, 1, 0, 10, 4), await makeFile(env, 2, 10, 20, 9)];
  await engine.flush();
  env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.includes('manifest') ? 'no-space' : undefined);
  const ingest = (): Promise<unknown> => engine.ingest(engine.keyspace('data'), files);
  await assert.rejects(ingest(), { code: 'no-space' });
  env.fs.onOperation = undefined;
  await ingest();
  assert.equal(engine.keyspace('data').count(), 20);
  await assert.rejects(put(engine, 'data', 30, 'late', 8), { code: 'invalid' });
  await engine.close();
});

test('the versions of a failed ingestion can be reused, despite concurrent writes to other keyspaces', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await put(engine, 'data', 0, 'before', 3);
  const file = await makeFile(env, 1, 0, 10, 100);
  let flushed: Promise<void> | undefined;
  const writeMeanwhile = async (): Promise<void> => {
    await put(engine, 'meta', 1, 'v');
    flushed = engine.flush();
    await env.time.settle();
    env.fs.onOperation = ({ kind }) => (kind === 'open' ? 'too-many-files' : undefined);
  };
  engine.onFlush(() => {
    // The next table to be opened is the ingested one.
    env.fs.delayBy((kind) => (kind === 'open' && flushed === undefined ? writeMeanwhile() : undefined));
  });
  await assert.rejects(engine.ingest(engine.keyspace('data'), [file]), { code: 'too-many-files' });
  env.fs.onOperation = undefined;
  await flushed;
  await put(engine, 'data', 1, 'after', 4);
  const reopened = await open(crash(env));
  await put(reopened, 'data', 1, 'after a crash', 4);
  await reopened.close();
});

test('an out-of-range version is reported as corruption, not as an assertion failure', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await env.fs.makeDirectory('/in');
  const path = '/in/000001.sst';
  const writer = await TableFileWriter.create({ env, path });
  await writer.put(keyOf(1), utf8('v'), Number.MAX_SAFE_INTEGER);
  const { byteLength } = await writer.finish();
  env.fs.damage(path, (bytes) => {
    // The data block is the first section. Its length is the footer's first field, and it ends with a five-byte
    // trailer.
    const length = readUint32(bytes, byteLength - FOOTER_BYTES) - TRAILER_BYTES;
    const lastOfVersion = 2 + MAX_VARINT_BYTES - 1;
    assert.equal(bytes[lastOfVersion], 0x0f);
    bytes[lastOfVersion] = 0x7f;
    sealBlock(bytes.subarray(0, length + TRAILER_BYTES), length, 0, 0);
  });
  await assert.rejects(engine.ingest(engine.keyspace('data'), [path]), { code: 'corrupt' });
  await put(engine, 'data', 1, 'unharmed', 1);
  await engine.close();
});

test('a table file is removed if its directory cannot be synced, and can be created again', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await env.fs.makeDirectory('/in');
  env.fs.onOperation = ({ kind }) => (kind === 'syncDirectory' ? 'too-many-files' : undefined);
  await assert.rejects(makeFile(env, 1, 0, 50), { code: 'too-many-files' });
  env.fs.onOperation = undefined;
  await makeFile(env, 1, 0, 50);
});

test('a finished table file in a durable directory survives a power failure', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await env.fs.makeDirectory('/in');
  await env.fs.syncDirectory('/');
  const path = await makeFile(env, 1, 0, 50);
  const after = crash(env);
  const engine = await open(after);
  assert.equal((await engine.ingest(engine.keyspace('meta'), [path])).entries, 50);
  await engine.close();
});

test('sorted entries are ingested without a file, and not at all if they are out of order or the caller gives up', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const entries = Array.from({ length: 6000 }, (_, i) => ({
    key: keyOf(i >> 1),
    version: 2 - (i % 2),
    value: i % 4 === 0 ? undefined : utf8(`sorted ${i}`),
  }));
  const ingest = (list: typeof entries, pause = async (): Promise<void> => {}) => engine.ingestSorted(engine.keyspace('data'), list, pause);
  await assert.rejects(ingest([...entries, ...entries.slice(-1)]), /must be sorted/);
  await assert.rejects(
    ingest(entries, () => Promise.reject(new Error('interrupted'))),
    /interrupted/,
  );
  assert.deepEqual([read(engine, 'data', 1), (await env.fs.readDirectory('/db')).filter((name) => name.includes('.sst'))], [undefined, []]);
  assert.equal((await ingest(entries)).entries, 6000);
  const reopened = await open(crash(env));
  assert.deepEqual(
    [read(reopened, 'data', 0), read(reopened, 'data', 0, 1), read(reopened, 'data', 2999)],
    [undefined, 'sorted 1', 'sorted 5998'],
  );
  await reopened.close();
});
