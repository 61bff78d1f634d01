// Tests the promises of value separation: what reads and compactions cost in bytes, that garbage is collected, and that
// every tool handles value files. The model, stress, crash and fault tests run with separated values too.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine, EngineOptions, ValueSeparation } from './engine.ts';
import { openEngine } from './open.ts';
import { keyspaces } from './test-support/model.ts';
import { ReadMeter } from './test-support/read-meter.ts';
import { dumpFile } from './tools/dump.ts';
import { inspectStore } from './tools/inspect.ts';
import { repairStore } from './tools/repair.ts';
import { verifyStore } from './tools/verify.ts';
import { slowTest } from './test-support/scale.ts';

const VALUE_BYTES = 4000;
type Options = Partial<EngineOptions> & ValueSeparation;

function open(env: MemoryEnv, options: Options = {}): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'none', memtableBytes: 128 << 10, blockCacheBytes: 0, ...options });
}

const keyOf = (n: number): Uint8Array => utf8(`key/${String(n).padStart(5, '0')}`);
const valueOf = (version: number, bytes = VALUE_BYTES): Uint8Array => utf8(`${version};`.repeat(bytes).slice(0, bytes));

/** Writes to the keyspace `data`, one version per write, and remembers the last version of each key. */
class Writer {
  version = 0;
  readonly versions = new Map<number, number>();

  async put(engine: Engine, keys: Iterable<number>): Promise<void> {
    for (const key of keys) {
      engine.unlogged().put(engine.keyspace('data'), keyOf(key), valueOf(++this.version), this.version);
      this.versions.set(key, this.version);
      await engine.unlogged().commit();
    }
  }

  assertReadable(engine: Engine): void {
    for (const [key, version] of this.versions) assert.deepEqual(engine.keyspace('data').getSync(keyOf(key)), valueOf(version));
  }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

function scattered(count: number, keys: number, seed = 1): number[] {
  const random = seededRandom(seed);
  return Array.from({ length: count }, () => random.below(keys));
}

async function settle(engine: Engine, retention?: number): Promise<void> {
  if (retention !== undefined) engine.keyspace('data').setRetention(retention);
  await engine.flush();
  await engine.settle();
}

async function valueFileNames({ fs }: MemoryEnv): Promise<string[]> {
  return (await fs.readDirectory('/db')).filter((name) => name.endsWith('.val'));
}

test('a read takes from value files only the values that it returns, in either direction', async () => {
  const meter = new ReadMeter(createMemoryEnv({ seed: 1 }));
  const engine = await open(meter.env);
  const data = engine.keyspace('data');
  for (let round = 0, writer = new Writer(); round < 10; round++) await writer.put(engine, upTo(100));
  await settle(engine);
  const withoutValues = meter.measure(() => {
    assert.equal(data.count(), 100);
    assert.deepEqual(data.prefixes.getEntrySync(keyOf(0))?.value, valueOf(901, 32));
    assert.equal(data.prefixes.peekSync(keyOf(0))?.valueLength, valueOf(901).length);
  });
  assert.equal(withoutValues.valueFileBytes, 0);
  assert.ok(withoutValues.tableBytes < 1000 * 100, `${withoutValues.tableBytes} bytes for 1,000 versions`);
  for (const reverse of [false, true]) {
    const page = meter.measure(() => {
      const iterator = data.iterator({ reverse, limit: 10 });
      assert.equal(iterator.nextMany(100).length, 10);
      iterator.close();
    });
    assert.equal(page.valueFileBytes, 10 * (VALUE_BYTES + 9));
  }
  await engine.close();
});

test('a scan seeks past the old versions of a key', async () => {
  const meter = new ReadMeter(createMemoryEnv({ seed: 1 }));
  const engine = await open(meter.env, { memtableBytes: 8 << 20 });
  const data = engine.keyspace('data');
  for (let version = 1; version <= 20_000; version++) engine.unlogged().put(data, keyOf(version % 4), valueOf(version, 200), version);
  await engine.unlogged().commit();
  await settle(engine);
  for (const reverse of [false, true]) {
    const { tableBytes } = meter.measure(() => assert.equal(data.count({ reverse }), 4));
    assert.ok(tableBytes < 200_000, `read ${tableBytes} of 4,000,000 bytes`);
  }
  await engine.close();
});

slowTest('compactions do not rewrite live values', async () => {
  const amplification = async (separateValueBytes: number): Promise<number> => {
    const engine = await open(createMemoryEnv({ seed: 1 }), { separateValueBytes });
    await new Writer().put(engine, scattered(2000, 50_000));
    await settle(engine);
    await engine.close();
    return engine.stats().bytesWritten / (2000 * VALUE_BYTES);
  };
  const [separated, inline] = [await amplification(1024), await amplification(Infinity)];
  assert.ok(separated < 1.2 && inline > 3, `${separated} with separation, ${inline} without`);
});

slowTest('disk use levels off under scattered overwrites, without any call to settle', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const writer = new Writer();
  await writer.put(engine, upTo(1000));
  let peakBytes = 0;
  for (let round = 0; round < 30; round++) {
    await writer.put(engine, scattered(200, 1000, round));
    engine.keyspace('data').setRetention(writer.version);
    await env.time.settle();
    peakBytes = Math.max(peakBytes, engine.stats().tableBytes);
  }
  assert.ok(peakBytes < 2 * 1000 * VALUE_BYTES, `${peakBytes} bytes for 4 MB of live data`);
  assert.ok(engine.stats().bytesWritten < 2.5 * writer.version * VALUE_BYTES, `${engine.stats().bytesWritten} bytes written`);
  assert.equal((await valueFileNames(env)).length, engine.stats().valueFiles);
  writer.assertReadable(engine);
  await engine.close();
});

test('space comes back when the watermark rises without further writes, even if it stops short of the last version', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const writer = new Writer();
  await writer.put(engine, scattered(2000, 200));
  await settle(engine);
  assert.ok(engine.stats().tableBytes > 2000 * VALUE_BYTES);
  await settle(engine, 1900);
  assert.ok(engine.stats().tableBytes < 500 * VALUE_BYTES, `${engine.stats().tableBytes} bytes`);
  writer.assertReadable(engine);
  await engine.close();
});

test('space comes back after range deletes that each lie within one block of keys', async () => {
  const engine = await open(createMemoryEnv({ seed: 1 }), { mergeFanIn: 1 });
  const writer = new Writer();
  await writer.put(engine, upTo(600));
  await settle(engine);
  for (let i = 0; i < 600; i += 10) engine.unlogged().deleteRange(engine.keyspace('data'), keyOf(i + 1), keyOf(i + 10), 601);
  await engine.unlogged().commit();
  await settle(engine, 601);
  assert.ok(engine.stats().tableBytes < 150 * VALUE_BYTES, `${engine.stats().tableBytes} bytes`);
  await engine.close();
});

test('a snapshot keeps collected value files on disk until it is closed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  const writer = new Writer();
  await writer.put(engine, upTo(200));
  await settle(engine);
  const snapshot = engine.snapshot();
  await writer.put(engine, upTo(200));
  await settle(engine, writer.version);
  assert.deepEqual(engine.keyspace('data').getSync(keyOf(7), undefined, snapshot), valueOf(8));
  assert.ok((await valueFileNames(env)).length > engine.stats().valueFiles);
  snapshot.close();
  await env.time.settle();
  assert.equal((await valueFileNames(env)).length, engine.stats().valueFiles);
  await engine.close();
});

test('the small value files of small flushes are merged', async () => {
  const engine = await open(createMemoryEnv({ seed: 1 }), { memtableBytes: 1 << 20 });
  const writer = new Writer();
  for (const key of upTo(300)) {
    await writer.put(engine, [key]);
    await engine.flush();
  }
  await settle(engine);
  assert.ok(engine.stats().valueFiles < 100, `${engine.stats().valueFiles} files`);
  writer.assertReadable(engine);
  await engine.close();
});

test('a store without value files converts as it is compacted, and its values are compressed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let separateValueBytes = Infinity;
  const writer = new Writer();
  let engine = await open(env, { separateValueBytes });
  await writer.put(engine, upTo(300));
  await settle(engine);
  await engine.close();
  engine = await open(env, { separateValueBytes: () => separateValueBytes, codecs: ['none', 'lz4'] });
  assert.deepEqual(await valueFileNames(env), []);
  separateValueBytes = 1024;
  await writer.put(engine, scattered(300, 300));
  await settle(engine);
  assert.ok(engine.tree().tables.every(({ valueBytes, separatedBytes }) => separatedBytes === valueBytes));
  assert.ok(engine.stats().tableBytes < (600 * VALUE_BYTES) / 10, `${engine.stats().tableBytes} bytes`);
  writer.assertReadable(engine);
  await engine.close();
});

slowTest('a burst is compressed once it is over and until the store is small, unless its values do not compress', async () => {
  for (const isCompressible of [true, false]) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await open(env, { codecs: ['lz4'], defersCompression: true, memoryLimitBytes: 1 << 20 });
    const random = seededRandom(1);
    const values = upTo(1000).map((n) => (isCompressible ? valueOf(n) : Uint8Array.from(valueOf(n), () => random.below(256))));
    for (const [n, value] of values.entries()) {
      engine.unlogged().put(engine.keyspace('data'), keyOf(n), value, n + 1);
      await engine.unlogged().commit();
    }
    await settle(engine);
    const during = engine.stats();
    assert.ok(during.tableBytes > 900 * VALUE_BYTES, `${during.tableBytes} bytes during the burst`);
    await env.time.advance(3000);
    await env.time.settle();
    const after = engine.stats();
    if (isCompressible) assert.ok(after.tableBytes <= 2 << 20 && after.tableBytes > 1 << 20, `${after.tableBytes} bytes afterward`);
    else assert.equal(after.bytesWritten, during.bytesWritten);
    for (const [n, value] of values.entries()) assert.deepEqual(engine.keyspace('data').getSync(keyOf(n)), value);
    await engine.close();
  }
});

test('a few compressible values do not cause the rewrite of a file whose other values do not compress', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { codecs: ['lz4'], defersCompression: true, memoryLimitBytes: 4 << 20, memtableBytes: 1 << 20 });
  const random = seededRandom(1);
  for (const n of upTo(3000)) {
    const value = n % 5 === 0 ? valueOf(n, 1024) : random.bytes(VALUE_BYTES);
    engine.unlogged().put(engine.keyspace('data'), keyOf(n), value, n + 1);
    await engine.unlogged().commit();
  }
  await settle(engine);
  const { bytesWritten } = engine.stats();
  await env.time.advance(3000);
  await env.time.settle();
  assert.equal(engine.stats().bytesWritten, bytesWritten);
  await engine.close();
});

slowTest('compressing a large store proceeds in short compactions, so that level 0 does not wait for it', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { codecs: ['lz4'], defersCompression: true, memoryLimitBytes: 1 << 20, memtableBytes: 8 << 10 });
  const writer = new Writer();
  await writer.put(engine, upTo(3000));
  await settle(engine);
  const before = engine.stats();
  await env.time.advance(3000);
  await env.time.settle();
  const after = engine.stats();
  const bytesPerCompaction = (before.tableBytes - after.tableBytes) / (after.merges - before.merges);
  // A table refers to at most 32 times its target size of 4 KiB in values.
  assert.ok(bytesPerCompaction < 160 << 10, `a compaction relocated ${bytesPerCompaction} bytes on average`);
  writer.assertReadable(engine);
  await engine.close();
});

/** Returns a closed store with three values in one value file, and that file's path. */
async function smallStore(): Promise<{ env: MemoryEnv; path: string }> {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { separateValueBytes: 1 });
  for (const n of [1, 2, 3]) engine.unlogged().put(engine.keyspace('data'), keyOf(n), valueOf(n, 40), n);
  await engine.unlogged().commit();
  await engine.flush();
  await engine.close();
  return { env, path: `/db/${(await valueFileNames(env)).join()}` };
}

test('verification leaves out a file that the caller has verified, but only if that file had the recorded size', async () => {
  const { env, path } = await smallStore();
  const size = (await env.fs.sizeOf(path)) as number;
  env.fs.damage(path, (bytes) => void (bytes[10] = (bytes[10] as number) ^ 1));
  const faultsAfter = async (bytes: number): Promise<number> =>
    (await verifyStore(env, '/db', { checksumsOnly: true, verified: new Map([[path.slice('/db/'.length), bytes]]) })).faults.length;
  assert.deepEqual([await faultsAfter(size), await faultsAfter(size - 1)], [0, 1]);
});

slowTest('a changed byte anywhere in a value file is reported by reads and by verification, and repair loses only that value', async () => {
  const RECORD_BYTES = 49;
  for (let at = 0; at < 3 * RECORD_BYTES; at++) {
    const { env, path } = await smallStore();
    env.fs.damage(path, (bytes) => void (bytes[at] = (bytes[at] as number) ^ (1 << (at % 8))));
    const lost = 1 + Math.floor(at / RECORD_BYTES);
    let engine = await open(env);
    assert.throws(() => engine.keyspace('data').getSync(keyOf(lost)), { code: 'corrupt' });
    await assert.rejects(engine.keyspace('data').get(keyOf(lost)), { code: 'corrupt' });
    assert.equal((await engine.verify({ checksumsOnly: true })).faults[0]?.file, path);
    await engine.close();
    const { lostValues, lostKeys } = await repairStore(env, '/db');
    assert.deepEqual([lostValues, lostKeys], [1, [{ keyspace: 'data', key: new Uint8Array(keyOf(lost)), version: lost }]]);
    assert.deepEqual((await verifyStore(env, '/db')).faults, []);
    engine = await open(env);
    for (const n of [1, 2, 3]) assert.deepEqual(engine.keyspace('data').getSync(keyOf(n)), n === lost ? undefined : valueOf(n, 40));
    await engine.close();
  }
});

test('a store with a missing or truncated value file does not open, and is left unchanged', async () => {
  for (const how of ['missing', 'truncated']) {
    const { env, path } = await smallStore();
    if (how === 'missing') await env.fs.removeFile(path);
    else {
      const file = await env.fs.open(path, 'write');
      await file.truncate(100);
      await file.close();
    }
    const before = env.fs.dump();
    await assert.rejects(open(env), { code: 'corrupt', message: /\.val/ });
    assert.equal((await verifyStore(env, '/db')).faults[0]?.file, path);
    assert.equal(env.fs.dump(), before);
    assert.equal((await repairStore(env, '/db')).lostValues, how === 'missing' ? 3 : 1);
  }
});

test('repair finds the value files without a manifest', async () => {
  const { env } = await smallStore();
  await env.fs.removeFile('/db/manifest');
  assert.equal((await repairStore(env, '/db', { keyspaces })).entries, 3);
  const engine = await open(env);
  assert.deepEqual(engine.keyspace('data').getSync(keyOf(2)), valueOf(2, 40));
  await engine.close();
});

test('inspection and dumps show value files', async () => {
  const { env, path } = await smallStore();
  assert.deepEqual((await inspectStore(env, '/db')).valueFiles, { files: 1, bytes: 147, garbageBytes: 0 });
  const offsets: unknown[][] = [[], []];
  for await (const { offset } of dumpFile(env, path)) offsets[0]?.push(offset);
  for await (const { what, fields } of dumpFile(env, '/db/000001.sst')) if (what === 'put') offsets[1]?.push(fields['valueOffset']);
  assert.deepEqual(offsets, [
    [0, 49, 98],
    [0, 49, 98],
  ]);
});

test('a long non-blocking scan caches only the values at its start', async () => {
  const engine = await open(createMemoryEnv({ seed: 1 }), { memtableBytes: 4 << 20, blockCacheBytes: 64 << 20 });
  const data = engine.keyspace('data');
  for (const n of upTo(160)) {
    engine.unlogged().put(data, keyOf(n), new Uint8Array(100_000), n + 1);
    await engine.unlogged().commit();
  }
  await engine.flush();
  const iterator = data.iterator({ patient: true });
  let bytes = 0;
  for (let step = iterator.advance(); step !== false; step = iterator.advance()) {
    if (step === true) bytes += iterator.value.length;
    else await step;
  }
  iterator.close();
  assert.equal(bytes, 16_000_000);
  const { blockCacheBytes } = engine.stats();
  assert.ok(blockCacheBytes > 4 << 20 && blockCacheBytes < 10 << 20, `${blockCacheBytes} bytes are cached`);
  await engine.close();
});
