// Tests the row cache. Any change to the contents of the tables must invalidate its rows, and it must work in borrowed
// memory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { BlockCache, CacheEntry } from '../table/block-cache.ts';
import { BlockPromoter } from './block-promotion.ts';
import { Block } from '../table/block.ts';
import { hashKey } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import { LookupResult, type LookupKey } from '../keys/point-lookup.ts';
import type { Engine, EngineOptions } from '../engine.ts';
import { type MemtableMemory, allocateMemtableMemory } from '../memtable/memtable.ts';
import { openEngine } from '../open.ts';
import { ROWS_TO_WAKE, RowCache } from './row-cache.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { Model, type Operation, keyspaces, textOf, writeTo } from '../test-support/model.ts';
import { isSampled, isSoak, slowTest } from '../test-support/scale.ts';

const MEMTABLE_BYTES = 64 << 10;

/**
 * Creates a row cache that borrows dirty memtable memory and shares `blocks`. Also returns the set of memory that is
 * currently lent.
 */
function cacheOf(blocks: BlockCache = new BlockCache(0)): { cache: RowCache; lent: Set<MemtableMemory> } {
  const lent = new Set<MemtableMemory>();
  const lend = (): MemtableMemory => {
    const memory = allocateMemtableMemory(MEMTABLE_BYTES);
    new Int32Array(memory.nodes).fill(0x55555555);
    new Int32Array(memory.arena).fill(0x55555555);
    lent.add(memory);
    return memory;
  };
  return { cache: new RowCache(blocks, { limitBytes: MEMTABLE_BYTES, lend, takeBack: (memory) => void lent.delete(memory) }), lent };
}

function lookupOf(key: Uint8Array, hash: number = hashKey(key, 0, key.length)): LookupKey {
  return { key, keyEnd: key.length, hash, at: NEWEST };
}

function add(cache: RowCache, epoch: number, key: string, value: string, hash?: number): void {
  const [keyBytes, valueBytes] = [utf8(key), utf8(value)];
  cache.add(epoch, lookupOf(keyBytes, hash), Object.assign(new LookupResult(), { bytes: valueBytes, end: valueBytes.length, version: 7 }));
}

function find(cache: RowCache, epoch: number, key: string, hash?: number): string | undefined {
  const keyBytes = utf8(key);
  const found = new LookupResult();
  if (!cache.find(epoch, lookupOf(keyBytes, hash), found)) return undefined;
  assert.equal(found.version, 7);
  return textOf(found.bytes.slice(found.start, found.end));
}

test('after an idle check, a trickle of reads borrows no memory, but a burst does', () => {
  const { cache, lent } = cacheOf();
  add(cache, 1, 'kiwi', 'green');
  assert.equal(lent.size, 2);
  for (let check = 0; check < 3; check++) {
    cache.releaseIdleMemory();
    for (let i = 0; i < ROWS_TO_WAKE; i++) add(cache, 1, 'kiwi', 'green');
    assert.equal(lent.size, 0);
  }
  add(cache, 1, 'kiwi', 'green');
  assert.equal(find(cache, 1, 'kiwi'), 'green');
});

test('a lookup compares the whole key when hashes collide', () => {
  const { cache } = cacheOf();
  assert.equal(find(cache, 1, 'kiwi'), undefined);
  for (const key of ['kiwi', 'kiwis', 'lime']) add(cache, 1, key, `of ${key}`, 0);
  for (const key of ['kiwi', 'kiwis', 'lime']) assert.equal(find(cache, 1, key, 0), `of ${key}`);
  assert.equal(find(cache, 1, 'kiw', 0), undefined);
});

test('rows belong to one epoch, and a newer epoch replaces them', () => {
  const { cache, lent } = cacheOf();
  add(cache, 1, 'kiwi', 'old');
  assert.equal(find(cache, 2, 'kiwi'), undefined);
  add(cache, 2, 'lime', 'new');
  assert.equal(lent.size, 2);
  add(cache, 1, 'kiwi', 'from a read that began before');
  assert.deepEqual([find(cache, 2, 'kiwi'), find(cache, 2, 'lime'), find(cache, 1, 'kiwi')], [undefined, 'new', undefined]);
  cache.clear();
  assert.deepEqual([find(cache, 2, 'lime'), lent.size, cache.borrowedBytes], [undefined, 0, 0]);
});

test('the cache resumes after many misses, a flush and an ingestion', () => {
  const { cache } = cacheOf();
  /** Looks the key up and adds it, as the reader does, until it hits. */
  const readsUntilFound = (epoch: number): number => {
    for (let reads = 1; reads < 100; reads++) {
      if (find(cache, epoch, 'kiwi') !== undefined) return reads;
      add(cache, epoch, 'kiwi', 'green');
    }
    return Infinity;
  };
  assert.equal(readsUntilFound(1), 2);
  for (const epoch of [2, 3]) {
    for (let i = 0; i < 1027; i++) find(cache, epoch - 1, 'missing');
    // A flush clears the cache, but an ingestion may have nothing to flush.
    if (epoch === 2) cache.clear();
    assert.ok(readsUntilFound(epoch) < 50, `epoch ${epoch}`);
  }
});

slowTest('eviction never returns the row of another key, and memory grows only if rows are hit', () => {
  const random = seededRandom(5);
  for (const keys of [100, 100_000]) {
    const { cache } = cacheOf();
    let found = 0;
    // This writes many times the capacity of the cache.
    for (let i = 0; i < 120_000; i++) {
      const key = `${random.below(keys)}`;
      const value = find(cache, 1, key);
      if (value === undefined) add(cache, 1, key, `value of ${key} ${'x'.repeat(random.below(150))}`);
      else {
        assert.ok(value.startsWith(`value of ${key} `));
        found++;
      }
    }
    if (keys === 100) assert.ok(found > 119_000, 'all keys are cached');
    else assert.ok(cache.borrowedBytes < MEMTABLE_BYTES, `${cache.borrowedBytes} bytes used at a hit rate of one in a hundred`);
  }
});

test('hot rows grow into the block cache, and blocks regain the memory when only iterators run', () => {
  const blocks = new BlockCache(1 << 20);
  const { cache } = cacheOf(blocks);
  const index = new CacheEntry();
  const slots = [undefined];
  blocks.addMetadata(index, slots, 0, 1000);
  const addBlock = (slot: number): void => blocks.addData(new CacheEntry(), index, slot, 4000, Math.imul(slot + 1, 0x9e3779b1));
  for (let slot = 0; slot < 300; slot++) addBlock(slot);
  const blocksAlone = index.children?.size ?? 0;
  const read = (key: string): boolean => {
    const value = find(cache, 1, key);
    if (value === undefined) add(cache, 1, key, `${key} ${'x'.repeat(100)}`);
    else assert.equal(value, `${key} ${'x'.repeat(100)}`);
    return value !== undefined;
  };
  const readAll = (): number => {
    let found = 0;
    for (let key = 0; key < 2500; key++) if (read(`key ${key}`)) found++;
    return found;
  };
  for (let round = 0; round < 20; round++) readAll();
  assert.ok(readAll() > 2400, 'nearly all rows are cached, although they take more than twice the borrowed memory');
  assert.ok((index.children?.size ?? 0) < blocksAlone * 0.8);
  assert.ok(blocks.dataBytes <= 1 << 20);

  for (let seek = 0; seek < 300; seek++) cache.recordSeek();
  for (let slot = 1000; slot < 1300; slot++) addBlock(slot);
  assert.ok((index.children?.size ?? 0) > blocksAlone * 0.9, `${index.children?.size} blocks of ${blocksAlone}`);
  const left = readAll();
  assert.ok(left > 0 && left < 1500, `${left} rows are left`);
});

test('reads return the latest write when whole blocks are promoted to rows', async () => {
  // Every fourth seed has range deletes, and these three have a different cache size each.
  for (const seed of isSoak ? Array.from({ length: 12 }, (_, i) => i + 1) : isSampled ? [8] : [1, 4, 8, 12]) {
    const random = seededRandom(seed);
    const engine = await openEngine({
      env: createMemoryEnv({ seed }),
      directory: '/db',
      keyspaces,
      wal: 'nosync',
      memtableBytes: 16 << 10,
      blockCacheBytes: [64 << 10, 256 << 10, 1 << 20][seed % 3] as number,
      blockBytes: [256, 1024, 4096][random.below(3)] as number,
      mergeFanIn: random.between(1, 4),
    });
    const model = new Model();
    const keyOf = (): string => `key ${random.below(1500)}`;
    for (let version = 1; version <= 12; version++) {
      const operations = Array.from({ length: version === 1 ? 3000 : random.between(1, 500) }, (): Operation => {
        const keyspace = random.chance(0.5) ? 'meta' : 'data';
        const key = keyOf();
        const value = random.chance(0.2) ? undefined : `${version} ${'x'.repeat(random.below(60))}`;
        // Delete a few adjacent keys, so that blocks lose some of their keys.
        const range = seed % 4 === 0 && random.chance(0.05) ? { range: { to: `${key}~` } } : {};
        return { keyspace, key, value, version: keyspace === 'data' ? version : undefined, ...range };
      });
      const batch = engine.batch();
      writeTo(batch, engine, operations);
      await engine.write(batch);
      model.apply(operations);
      if (random.chance(0.8)) await engine.flush();
      for (let read = 0; read < 8000; read++) {
        // Compaction keeps the rows, but may remove range tombstones together with the entries that they cover.
        if (read === 6000) await engine.settle();
        const keyspace = random.chance(0.5) ? 'meta' : 'data';
        const key = keyOf();
        assert.equal(textOf(engine.keyspace(keyspace).getSync(utf8(key))), model.get(keyspace, key), `${keyspace}/${key}, seed ${seed}`);
      }
      assert.ok(engine.stats().memoryBytes <= engine.stats().memoryLimitBytes);
    }
    await engine.close();
  }
});

async function engineWith(options: Partial<EngineOptions> = {}): Promise<Engine> {
  const engine = await openEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/db', keyspaces, wal: 'nosync', ...options });
  const batch = engine.batch();
  for (const key of ['a', 'b', 'c']) {
    batch.put(engine.keyspace('meta'), utf8(key), utf8('first'));
    batch.put(engine.keyspace('data'), utf8(key), utf8('first'), 1);
  }
  await engine.write(batch);
  await engine.flush();
  return engine;
}

test('writes and range deletes override cached rows before and after a flush, and old versions stay readable', async () => {
  const engine = await engineWith();
  const [meta, data] = [engine.keyspace('meta'), engine.keyspace('data')];
  const read = (): (string | undefined)[] =>
    ['a', 'b', 'c'].flatMap((key) => [textOf(meta.getSync(utf8(key))), textOf(data.getSync(utf8(key)))]);
  read();
  const memtables = engine.stats().memtableBytes;
  assert.ok(engine.stats().rowCacheBytes > 0);
  assert.deepEqual(read(), new Array(6).fill('first'));
  const batch = engine.batch();
  batch.put(meta, utf8('a'), utf8('second'));
  batch.put(data, utf8('a'), utf8('second'), 5);
  batch.deleteRange(meta, utf8('b'), utf8('c'));
  batch.deleteRange(data, utf8('b'), utf8('c'), 5);
  await engine.write(batch);
  const after = ['second', 'second', undefined, undefined, 'first', 'first'];
  assert.deepEqual(read(), after);
  await engine.flush();
  assert.equal(engine.stats().rowCacheBytes, 0, 'the flush reclaimed the borrowed memory');
  for (let i = 0; i < 2; i++) assert.deepEqual(read(), after);
  await engine.settle();
  assert.deepEqual(read(), after);
  assert.deepEqual(
    [4, 5].map((at) => textOf(data.getSync(utf8('a'), at))),
    ['first', 'second'],
  );
  assert.ok(engine.stats().memtableBytes <= memtables);
  await engine.close();
});

test('while rows are short-lived, a cached block must serve many gets before its keys are cached', () => {
  const { cache } = cacheOf();
  const promoter = new BlockPromoter();
  const block = new Block();
  block.restartCount = 3;
  let written = 0;
  /**
   * Returns how many gets the block serves before a row is cached, while the memtable grows by `bytesPerGet` per get.
   */
  const getsBefore = (epoch: number, bytesPerGet: number): number => {
    for (let gets = 0; ; gets++) if (promoter.shouldCacheRow(block, { epoch }, cache.isShortLived((written += bytesPerGet)))) return gets;
  };
  for (let get = 0; get < 2048; get++) cache.isShortLived((written += 10));
  assert.equal(getsBefore(1, 10), 0, 'the block was just read from the file');
  assert.equal(getsBefore(1, 10), 35);
  assert.equal(getsBefore(1, 10), 0);
  assert.equal(getsBefore(2, 10), 36, 'a new epoch resets the count');
  for (let get = 0; get < 2048; get++) cache.isShortLived(written);
  assert.equal(getsBefore(3, 0), 0, 'without writes, rows are cached at once');
});

test('an ingestion invalidates stale rows', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await engineWith({ env });
  const meta = engine.keyspace('meta');
  meta.getSync(utf8('a'));
  await env.fs.makeDirectory('/load');
  const file = await TableFileWriter.create({ env, path: '/load/000001.sst' });
  await file.put(utf8('a'), utf8('ingested'));
  await file.finish();
  await engine.ingest(meta, ['/load/000001.sst']);
  assert.equal(textOf(meta.getSync(utf8('a'))), 'ingested');
  await engine.close();
});
