// Tests buffer reuse: reading a store that is larger than its cache takes no memory beyond the cache, and a block never
// changes while a reader uses it.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type Random, fromUtf8, seededRandom } from '@distrokv/base';
import { type Env, createNodeEnv } from '@distrokv/env';
import { Block } from './block.ts';
import { BufferPool } from './buffer-pool.ts';
import type { Engine, EngineOptions, KeyIterator, Keyspace } from '../engine.ts';
import { openEngine } from '../open.ts';
import { seededTest } from '../test-support/seeds.ts';

const MiB = 2 ** 20;

test('released buffers are reused by size class, within the pool limit', () => {
  const memory = new BufferPool(10_000);
  const [small, other, large] = [memory.take(4200), memory.take(4352), memory.take(2 * MiB)];
  assert.deepEqual([small.length, other.length, large.length], [4352, 4352, 2 * MiB]);
  for (const bytes of [small, other, large, new Uint8Array(4352)]) memory.release(bytes);
  assert.equal(memory.freeBytes, 2 * 4352, 'the pool stays within its limit and keeps no oversized buffer');
  assert.equal(memory.take(4400).length, 4608, 'another size class gets a new buffer');
  assert.deepEqual(new Set([memory.take(4097), memory.take(4300)]), new Set([small, other]));
  assert.equal(memory.freeBytes, 0);
  for (let length = 1; length <= MiB; length = Math.ceil(length * 1.01)) {
    const { length: taken } = new BufferPool(0).take(length);
    assert.ok(taken >= length && taken - length < Math.max(256, length / 16), `${taken} bytes for ${length}`);
  }
});

test('free buffers of a partly used slab are reused, and completely free slabs stay within the limit', () => {
  const memory = new BufferPool(MiB);
  const buffers = Array.from({ length: 1000 }, () => memory.take(4300));
  const released = buffers.filter((_, i) => i % 2 > 0);
  for (const buffer of released) memory.release(buffer);
  assert.deepEqual(new Set(released.map(() => memory.take(4300))), new Set(released));
  for (const buffer of buffers) memory.release(buffer);
  assert.ok(memory.freeBytes <= 1.2 * MiB, `${memory.freeBytes}`);
});

test('releasing many buffers of partly used slabs takes linear time', () => {
  const memory = new BufferPool(MiB / 4);
  const released = Array.from({ length: 10_000 }, () => memory.take(4096)).filter((_, i) => i % 2 > 0);
  let visits = 0;
  for (const each of released) {
    const { buffer } = each;
    const get = (): ArrayBufferLike => {
      visits++;
      return buffer;
    };
    memory.release(Object.defineProperty(each, 'buffer', { get }));
  }
  assert.ok(visits > 0 && visits < 10 * released.length, `${visits} visits to ${released.length} buffers`);
});

test('a pooled Block object does not keep its buffer alive', () => {
  const memory = new BufferPool(10_000);
  const [one, other] = [memory.take(100), memory.take(100)].map((bytes) => Object.assign(new Block(), { bytes }));
  memory.releaseBlock(one as Block);
  memory.releaseBlock(other as Block);
  assert.equal(other?.bytes.length, 256, 'the block stays readable until the next read');
  memory.take(100);
  assert.deepEqual([one?.bytes.length, memory.takeBlock()?.bytes.length], [0, 0]);
  memory.releaseBlock(Object.assign(new Block(), { bytes: new Uint8Array(256) }));
  memory.take(100);
  assert.equal(memory.takeBlock()?.bytes.length, 0);
});

const KEY = Buffer.from('key00000000');
/**
 * Returns a shared buffer that the next call overwrites, so that the test's own garbage does not distort the
 * measurement.
 */
function keyOf(i: number): Buffer {
  for (let at = KEY.length - 1, rest = i; at >= 3; at--, rest = Math.floor(rest / 10)) KEY[at] = 48 + (rest % 10);
  return KEY;
}

const lengthOf = (i: number): number => 80 + (i % 40);
const byteOf = (i: number, version: number, at: number): number => (i + (i >>> 8) * 31 + version * 101 + (at >>> 4)) & 0xff;
function valueOf(i: number, version: number): Uint8Array {
  const value = new Uint8Array(lengthOf(i));
  for (let at = 0; at < value.length; at++) value[at] = byteOf(i, version, at);
  return value;
}

function assertValue(i: number, at: number, bytes: Uint8Array | undefined, start = 0, end = bytes?.length): void {
  const version = at > 1 && i % 3 === 0 ? 2 : 1;
  let matches = bytes !== undefined && end === start + lengthOf(i);
  for (let j = lengthOf(i) - 1; j >= 0 && matches; j--) matches = bytes?.[start + j] === byteOf(i, version, j);
  if (!matches) assert.fail(`key ${i} at ${at} is ${bytes?.subarray(start, end).join() ?? 'missing'}`);
}

/** Simulates a slow disk by advancing the clock, so that every read that can be asynchronous is. */
let isDiskSlow = false;
let lateMs = 0;
const env: Env = createNodeEnv();
const slowed: Env = {
  ...env,
  clock: { ...env.clock, monotonicMs: () => env.clock.monotonicMs() + (isDiskSlow ? ++lateMs : lateMs) },
};

/** Runs `use` on a fully flushed store of `keys` keys, of which every third was overwritten. */
async function withStore(
  keys: number,
  options: Partial<EngineOptions>,
  use: (kv: Keyspace, engine: Engine) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-memory-'));
  const keyspaces = [{ name: 'kv', versions: 'caller' }] as const;
  const engine = await openEngine({ env: slowed, directory, keyspaces, wal: 'nosync', ...options });
  try {
    const kv = engine.keyspace('kv');
    for (const [version, step] of [1, 3].entries()) {
      for (let i = 0; i < keys;) {
        const batch = engine.batch();
        for (; batch.count < 1000 && i < keys; i += step) batch.put(kv, keyOf(i), valueOf(i, version + 1), version + 1);
        await engine.write(batch);
      }
    }
    await engine.flush();
    await engine.settle();
    await use(kv, engine);
  } finally {
    isDiskSlow = false;
    await engine.close();
    rmSync(directory, { recursive: true });
  }
}

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Tracks slabs, which `process.memoryUsage().arrayBuffers` does not include. */
let slabs: WeakRef<SharedArrayBuffer>[] = [];
globalThis.SharedArrayBuffer = class extends SharedArrayBuffer {
  constructor(bytes = 0, options?: { maxByteLength?: number }) {
    super(bytes, options);
    if (options !== undefined) slabs.push(new WeakRef(this));
  }
};

function arrayBytes(isCollected: boolean): number {
  // The second collection waits for the memory that the first one frees on another thread.
  if (isCollected) for (let i = 0; i < 2; i++) collect();
  slabs = slabs.filter((slab) => slab.deref() !== undefined);
  return slabs.reduce((sum, slab) => sum + (slab.deref()?.byteLength ?? 0), process.memoryUsage().arrayBuffers);
}

/**
 * Returns the peak growth of array buffer memory over `count` calls of `read`, with `width` calls in flight. With
 * `isCollected`, it forces a GC before each sample, because the timing of automatic collections is unpredictable.
 */
async function growth(count: number, width: number, read: () => unknown, isCollected = false): Promise<number> {
  let peak = 0;
  const before = arrayBytes(isCollected);
  for (let done = 0; done < count; done += width) {
    if (width === 1) read();
    else await Promise.all(Array.from({ length: width }, read));
    if (done % (32 * width) === 0) peak = Math.max(peak, arrayBytes(isCollected) - before);
  }
  return peak;
}

const larger = [
  ['codec none', { blockCacheBytes: MiB, codecs: ['none'] }],
  ['codec lz4', { blockCacheBytes: MiB, codecs: ['lz4'] }],
  // Index pages are evicted and reloaded like blocks.
  ['indexes larger than the cache', { blockCacheBytes: MiB / 4, blockBytes: 128 }],
] as const;

for (const [name, options] of larger)
  test(`reading a store that is larger than the cache takes no memory beyond the cache (${name})`, async () => {
    const keys = 50_000;
    await withStore(keys, { memtableBytes: 4 * MiB, ...options }, async (kv, engine) => {
      const random = seededRandom(1);
      const peek = (): void => {
        const i = random.below(keys);
        const found = kv.peekSync(keyOf(i));
        assertValue(i, 2, found?.bytes, found?.start, found?.end);
      };
      const get = async (): Promise<void> => {
        const i = random.below(keys);
        assertValue(i, 2, await kv.get(keyOf(i)));
      };
      await growth(10_000, 1, peek);
      const grown = await growth(200_000, 1, peek);
      assert.ok(grown < 2 * MiB, `one at a time: ${grown}`);
      // Mostly synchronous reads, plus asynchronous ones once the time slice is used up. The concurrency matches the
      // free pool of such a small cache.
      const grownBoth = await growth(30_000, 8, get);
      assert.ok(grownBoth < 8 * MiB, `8 at once, including the returned values: ${grownBoth}`);
      isDiskSlow = true;
      // More concurrent reads than the pool is sized for. The excess buffers are left to the garbage collector.
      const grownAtOnce = await growth(30_000, 64, get, true);
      assert.ok(grownAtOnce < 2 * MiB, `64 at once: ${grownAtOnce}`);
      const { blockCacheBytes, tableIndexBytes } = engine.stats();
      assert.ok(blockCacheBytes + tableIndexBytes <= options.blockCacheBytes, `${blockCacheBytes} and ${tableIndexBytes}`);
    });
  });

/** An iterator and the position that it is expected to be at. */
interface Scan {
  readonly iterator: KeyIterator;
  readonly step: number;
  readonly at: number;
  position: number;
}

function openScan(random: Random, kv: Keyspace, keys: number): Scan {
  const position = random.below(keys);
  const [reverse, at] = [random.chance(0.5), 1 + random.below(2)];
  const iterator = kv.iterator({ ...(reverse ? { lte: keyOf(position) } : { gte: keyOf(position) }), reverse, at });
  return { iterator, step: reverse ? -1 : 1, at, position };
}

seededTest("an iterator's key and value stay valid until it advances, despite other reads", 3, async (random) => {
  const keys = 3000;
  const options = { memtableBytes: 64 << 10, blockCacheBytes: 20_000 + random.below(100_000), blockBytes: 256 << random.below(5) };
  await withStore(keys, { ...options, codecs: [random.chance(0.5) ? 'none' : 'lz4'] }, async (kv) => {
    isDiskSlow = random.chance(0.5);
    const check = async (i: number, at: number): Promise<void> => assertValue(i, at, await kv.get(keyOf(i), at));
    const scans = Array.from({ length: 4 }, () => openScan(random, kv, keys));
    for (let round = 0; round < 60; round++) {
      const w = random.below(scans.length);
      const scan = scans[w] as Scan;
      for (let steps = random.below(60); steps >= 0; steps--) {
        const hasNext = scan.iterator.next();
        assert.equal(hasNext, scan.position >= 0 && scan.position < keys);
        if (!hasNext) {
          scan.iterator.close();
          scans[w] = openScan(random, kv, keys);
          break;
        }
        // Interleave other reads, both within this event-loop iteration and across several.
        const others = Array.from({ length: random.below(3) }, () => random.below(keys));
        for (const i of others) assertValue(i, 2, kv.getSync(keyOf(i)));
        if (random.chance(0.1)) {
          const targets = Array.from({ length: 32 }, () => random.below(keys));
          await Promise.all(targets.flatMap((i) => [check(i, 1), check(random.chance(0.5) ? i : random.below(keys), 2)]));
        }
        const { key, value } = scan.iterator;
        assert.deepEqual(keyOf(scan.position).toString(), fromUtf8(key));
        assertValue(scan.position, scan.at, value);
        scan.position += scan.step;
      }
    }
    for (const { iterator } of scans) iterator.close();
  });
});
