// Tests the external sorter against an in-memory sort, with and without spilled runs.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type SortedRow, ExternalSorter } from './external-sorter.ts';

test('rows are sorted by key or number for any number of runs, and no file is left behind', async () => {
  for (const [seed, runBytes, by, spread] of [
    [1, 1 << 20, 'keys', 1],
    [2, 20_000, 'keys', 1],
    [3, 3000, 'keys', 1],
    [4, 1 << 20, 'numbers', 1],
    [5, 3000, 'numbers', 1],
    [6, 20_000, 'numbers', 2 ** 38],
  ] as const) {
    const random = seededRandom(seed);
    const env = createMemoryEnv({ seed });
    const sorter = new ExternalSorter({ env, path: '/rows', by, runBytes });
    const rows = Array.from({ length: 3000 }, (_, i) => ({
      key: Buffer.from(random.bytes(random.below(3))),
      order: (random.chance(0.5) ? i : -(i >> 1)) * spread,
      value: Buffer.from(random.bytes(random.chance(0.01) ? 5000 : random.below(30))),
    }));
    for (const { key, order, value } of rows) await sorter.add(key, order, value);
    const format = ({ key, order, value }: SortedRow): string => `${key.toString('hex')} ${order} ${value.toString('base64')}`;
    const sorted = [...rows].sort((a, b) => (by === 'keys' ? Buffer.compare(a.key, b.key) : 0) || a.order - b.order);
    const found: string[] = [];
    for (const row of sorter.sorted()) found.push(format(row));
    assert.deepEqual(found, sorted.map(format), `seed ${seed}`);
    await sorter.close();
    await sorter.close();
    assert.deepEqual(await env.fs.readDirectory('/'), []);
  }
});

test('keys are sorted whatever prefixes they share, and however many versions they have', async () => {
  const random = seededRandom(1);
  const sorter = new ExternalSorter({ env: createMemoryEnv({ seed: 1 }), path: '/rows', by: 'keys' });
  const parts = ['', '\0', 'users/', 'users/0000', 'x'.repeat(40)];
  const keyOf = (depth: number): string =>
    random.chance(0.1) || depth === 12 ? '' : parts[random.chance(0.8) ? 2 : random.below(5)] + keyOf(depth + 1);
  const rows = Array.from({ length: 5000 }, (_, i) => ({ key: Buffer.from(keyOf(0)), order: -i }));
  for (const { key, order } of rows) await sorter.add(key, order, key);
  rows.sort((a, b) => Buffer.compare(a.key, b.key) || a.order - b.order);
  assert.deepEqual(
    Array.from(sorter.sorted(), ({ order }) => order),
    rows.map(({ order }) => order),
  );
});

test('runs waiting in the merge queue do not read their large values', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let readBytes = 0;
  const open = env.fs.open.bind(env.fs);
  env.fs.open = async (...args) => {
    const file = await open(...args);
    const readSync = file.readSync.bind(file);
    return Object.assign(file, {
      readSync: (into: Uint8Array, offset: number) => {
        readBytes += into.length;
        return readSync(into, offset);
      },
    });
  };
  const sorter = new ExternalSorter({ env, path: '/rows', by: 'numbers', runBytes: 150_000 });
  for (let i = 0; i < 50; i++) await sorter.add(Uint8Array.of(i), i, Buffer.alloc(100_000, i));
  const [first] = sorter.sorted();
  assert.deepEqual(first?.value, Buffer.alloc(100_000, 0));
  assert.ok(readBytes > 100_000 && readBytes < 400_000, `${readBytes} bytes`);
  await sorter.close();
});
