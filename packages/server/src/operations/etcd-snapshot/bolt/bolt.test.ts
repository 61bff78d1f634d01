// Tests the bbolt reader and writer with random rows of all sizes, a file written by bbolt itself, and random
// corruption.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, compareBytes, seededRandom } from '@distrokv/base';
import { type File, createMemoryEnv } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import { BoltReader } from './reader.ts';
import { BoltWriter } from './writer.ts';
import { slowTest } from '../../../test-support/tier.ts';

type Rows = readonly (readonly [Uint8Array, Uint8Array])[];

async function emptyFile(): Promise<File> {
  return createMemoryEnv({ seed: 1 }).fs.open('/copy', 'create');
}

async function write(buckets: Readonly<Record<string, Rows>>): Promise<File> {
  const file = await emptyFile();
  const writer = new BoltWriter(file);
  for (const [name, rows] of Object.entries(buckets)) {
    for (const [key, value] of rows) await writer.put(key, value);
    writer.endBucket(name);
  }
  assert.equal(await writer.finish(), file.size());
  return file;
}

function read(file: File): Record<string, Rows> {
  const reader = new BoltReader(file, file.size());
  const found: Record<string, Rows> = {};
  for (const bucket of reader.buckets()) {
    const rows: [Uint8Array, Uint8Array][] = [];
    for (const leaf of reader.leaves(bucket))
      for (let i = 0; i < leaf.count; i++) rows.push([Buffer.from(leaf.key(i)), Buffer.from(leaf.value(i))]);
    found[bucket.name] = rows;
  }
  return found;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const asHex = (buckets: Readonly<Record<string, Rows>>): unknown =>
  Object.entries(buckets).map(([name, rows]) => [name, rows.map(([key, value]) => `${hex(key)}=${hex(value)}`)]);

/**
 * Returns sorted rows with keys of up to 40 bytes. Most values are small, some exceed a page, and some are close to the
 * page size.
 */
function randomRows(random: Random, count: number): Rows {
  const keys = new Map(Array.from({ length: count }, () => random.bytes(random.between(1, 40))).map((key) => [hex(key), key]));
  const size = (): number =>
    random.chance(0.02) ? random.below(20_000) : random.chance(0.1) ? 4000 + random.below(100) : random.below(200);
  return [...keys.values()].sort(compareBytes).map((key) => [key, random.bytes(size())]);
}

test('empty, single-row and multi-level buckets round-trip', async () => {
  for (const seed of [1, 2]) {
    const random = seededRandom(seed);
    const buckets = { empty: [], key: randomRows(random, 4000), lease: randomRows(random, 1), meta: randomRows(random, 300) };
    const file = await write(buckets);
    assert.equal(file.size() % 4096, 0);
    assert.deepEqual(asHex(read(file)), asHex(buckets), `seed ${seed}`);
  }
});

/** The root leaf of a small file written by bbolt. Its buckets are stored inline in the leaf's values. */
const bboltLeaf = `
020000000000000002000200000000000100000020000000030000004d0000000100000060000000
04000000200000006b65790000000000000000000000000000000000000000000000000200010000
0000000000000010000000110000000c00000000000000000000025f00000000000000000a016110
02180220012a01416d65746100000000000000000000000000000000000000000000000002`;
const bboltMeta =
  'edda0ced02000000001000000000000002000000000000000000000000000000ffffffffffffffff030000000000000002000000000000004067af04a0b168e3';

function bboltFile(): Buffer {
  const bytes = Buffer.alloc(3 * 4096);
  bytes.writeUInt16LE(4, 8);
  Buffer.from(bboltMeta, 'hex').copy(bytes, 16);
  Buffer.from(bboltLeaf.replaceAll('\n', ''), 'hex').copy(bytes, 2 * 4096);
  return bytes;
}

async function fileOf(bytes: Uint8Array): Promise<File> {
  const file = await emptyFile();
  await file.write(bytes, 0);
  return file;
}

test('inline buckets are read, and the second meta page is used if the first is corrupt', async () => {
  const expected = [
    ['key', ['00000000000000025f0000000000000000=0a01611002180220012a0141']],
    ['meta', []],
  ];
  assert.deepEqual(asHex(read(await fileOf(bboltFile()))), expected);
  const bytes = bboltFile();
  bytes.copy(bytes, 4096, 0, 80);
  bytes.writeUInt32LE(1, 4096);
  bytes[30] = 0xff;
  assert.deepEqual(asHex(read(await fileOf(bytes))), expected);
});

test('foreign, truncated and big-endian files are rejected with specific errors', async () => {
  const readError = async (bytes: Uint8Array): Promise<string> => {
    const file = await fileOf(bytes);
    try {
      read(file);
    } catch (error) {
      assert.ok(error instanceof ServerError, String(error));
      return `${error.code}: ${error.message}`;
    }
    return 'taken';
  };
  assert.match(await readError(Buffer.from('no database at all')), /^foreign-data: \/copy: not an etcd snapshot/);
  assert.match(await readError(Buffer.alloc(0)), /^foreign-data: .*truncated/);
  assert.match(await readError(bboltFile().subarray(0, 2 * 4096)), /^corrupt: \/copy: file is truncated: it has 8192 of 12288 bytes/);
  const swapped = bboltFile();
  swapped.subarray(16, 20).reverse();
  assert.match(await readError(swapped), /^foreign-data: .* big-endian/);
});

slowTest('a corrupt byte anywhere causes a corruption error or a changed value, never a crash', async () => {
  const random = seededRandom(7);
  const intact = await write({ key: randomRows(random, 400), meta: randomRows(random, 3) });
  const bytes = Buffer.alloc(intact.size());
  intact.readSync(bytes, 0);
  let detected = 0;
  for (let i = 0; i < 400; i++) {
    // Corrupt mostly the start of pages, where the headers and pointers are.
    const offset = random.below(bytes.length / 4096) * 4096 + (random.chance(0.8) ? random.below(80) : random.below(4096));
    const corrupted = Buffer.from(bytes);
    corrupted[offset] = (corrupted[offset] as number) ^ (1 + random.below(255));
    try {
      read(await fileOf(corrupted));
    } catch (error) {
      assert.ok(error instanceof ServerError && error.code === 'corrupt', `byte ${offset}: ${String(error)}`);
      detected++;
    }
  }
  assert.ok(detected > 80, `${detected} corruptions were detected`);
});
