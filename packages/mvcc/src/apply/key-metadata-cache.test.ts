// Tests the key metadata cache against a model while its ring wraps and grows.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, revision, seededRandom } from '@distrokv/base';
import { KeyMetadataCache, NOT_CACHED } from './key-metadata-cache.ts';
import { RecordHead } from '../storage/record.ts';
import { isSoak } from '../test-support/tier.ts';

interface Metadata {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly valueBytes: number;
}

function headOf({ createRevision, ...others }: Metadata): RecordHead {
  return Object.assign(new RecordHead(), { createRevision: revision(createRevision), ...others });
}

/** Returns the cached metadata of a key, or undefined on a miss. */
function lookup(cache: KeyMetadataCache, key: Uint8Array): Metadata | undefined {
  const slot = cache.find(key, 0, key.length);
  if (slot === NOT_CACHED) return undefined;
  const head = new RecordHead();
  cache.read(slot, head);
  const { createRevision, modRevision, version, lease, valueBytes } = head;
  return { createRevision, modRevision, version, lease, valueBytes };
}

const LEASES = [0n, 0n, 1n, -1n, 1n << 32n, -(1n << 63n), (1n << 63n) - 1n];
const LENGTHS = [0, 1, 3, 4, 5, 12, 16, 60, 1024, 1025];

const pick = <T>(from: readonly T[], random: Random): T => from[random.below(from.length)] as T;

/**
 * Returns one of a few keys that differ in a single byte. Their lengths vary so that the ring wraps at every offset
 * within an entry.
 */
function keyOf(random: Random): Uint8Array {
  const key = new Uint8Array(pick(LENGTHS, random)).fill(7);
  if (key.length > 0) key[random.below(key.length)] = random.below(3);
  return key;
}

for (const [bytes, first] of [
  [2048, 2048],
  [4096, 4096],
  [1 << 16, 1 << 16],
  [1 << 17, 2048],
] as const) {
  test(`cache hits are exact while a ring of ${first} to ${bytes} bytes wraps around`, () => {
    const random = seededRandom(bytes);
    const cache = new KeyMetadataCache(bytes, first);
    const model = new Map<string, Metadata>();
    const added = new Set<string>();
    const rounds = isSoak ? 20_000 : 5000;
    let hits = 0;
    for (let i = 0; i < rounds; i++) {
      const key = keyOf(random);
      const name = Buffer.from(key).toString('hex');
      const found = lookup(cache, key);
      if (found !== undefined) {
        hits++;
        assert.ok(added.has(name), 'a key that was never added is not cached');
        const expected = model.get(name);
        if (expected === undefined) assert.equal(found.version, 0, 'the key was deleted');
        else assert.deepEqual(found, expected);
      }
      if (random.chance(0.2)) {
        cache.clear(key);
        model.delete(name);
        continue;
      }
      const next = {
        createRevision: random.below(2 ** 40),
        modRevision: random.below(2 ** 40),
        version: 1 + random.below(2 ** 40),
        lease: pick(LEASES, random),
        valueBytes: random.below(1 << 28),
      };
      // Embed the key in a larger buffer, as it is in a command.
      const inside = Uint8Array.of(9, ...key, 9, 9);
      const slot = cache.find(inside, 1, 1 + key.length);
      if (slot === NOT_CACHED) cache.add(inside, 1, 1 + key.length, headOf(next));
      else cache.write(slot, headOf(next));
      model.set(name, next);
      added.add(name);
      if (key.length <= 1024) assert.deepEqual(lookup(cache, key), next, 'a key that was just written is cached');
    }
    assert.ok(hits > rounds / 10, `${hits} of ${rounds}`);
  });
}

test('the cache holds its nominal number of short keys and evicts the oldest first', () => {
  const cache = new KeyMetadataCache(1 << 20, 1 << 20);
  const keyAt = (i: number): Uint8Array => Buffer.from(`8-bytes-${i}`.slice(-8));
  const head = headOf({ createRevision: 1, modRevision: 1, version: 1, lease: 0n, valueBytes: 0 });
  const count = (from: number, to: number): number => {
    let sum = 0;
    for (let i = from; i < to; i++) if (cache.find(keyAt(i), 0, 8) !== NOT_CACHED) sum++;
    return sum;
  };
  for (let i = 0; i < 20_000; i++) cache.add(keyAt(i), 0, 8, head);
  assert.ok(count(0, 20_000) > 18_000, `${count(0, 20_000)} of 20,000`);
  for (let i = 20_000; i < 40_000; i++) cache.add(keyAt(i), 0, 8, head);
  assert.equal(count(0, 18_000), 0);
  assert.ok(count(20_000, 40_000) > 18_000, `${count(20_000, 40_000)} of 20,000`);
});

test('entries survive when the ring grows, even if one ends at its last word', () => {
  // These lengths give entries of 6, 7, 8 and 15 words. After its unused first word, the initial ring fits exactly 17
  // entries of 15 words.
  for (const length of [4, 12, 20, 76]) {
    const cache = new KeyMetadataCache(2 << 20, 2048);
    const keyAt = (i: number): Uint8Array => Buffer.from(i.toString(36).padStart(length, '-'));
    const metadataAt = (i: number): Metadata => ({
      createRevision: i,
      modRevision: 2 * i,
      version: i + 1,
      lease: BigInt(i % 3),
      valueBytes: i,
    });
    for (let i = 0; i < 10_000; i++) cache.add(keyAt(i), 0, length, headOf(metadataAt(i)));
    const found = Array.from({ length: 10_000 }, (_, i) => lookup(cache, keyAt(i)));
    for (const [i, metadata] of found.entries()) if (metadata !== undefined) assert.deepEqual(metadata, metadataAt(i));
    const count = found.filter((metadata) => metadata !== undefined).length;
    // Some keys are evicted from full buckets.
    assert.ok(count > 7500, `${count} of 10,000 keys of ${length} bytes`);
  }
});

test('a cache that has shrunk holds no old entry, and grows again', () => {
  const cache = new KeyMetadataCache(1 << 16, 1 << 12);
  const keys = Array.from({ length: 500 }, (_, i) => Uint8Array.of(i >>> 8, i & 0xff));
  for (const version of [1, 2]) {
    const metadata = { createRevision: 2, modRevision: 1 + version, version, lease: 0n, valueBytes: 5 };
    for (const key of keys) cache.add(key, 0, key.length, headOf(metadata));
    assert.ok(cache.byteLength > 1 << 12);
    assert.deepEqual(lookup(cache, keys.at(-1) as Uint8Array), metadata);
    cache.shrink();
    assert.equal(cache.byteLength, 1 << 12);
    for (const key of keys) assert.equal(lookup(cache, key), undefined);
  }
});
