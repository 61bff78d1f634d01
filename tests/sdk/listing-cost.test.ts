// Tests what a listing of an embedded store costs, in promises and in turns of the event loop.
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { test } from 'node:test';
import { promiseHooks } from 'node:v8';
import { type Codec, open } from 'distrokv';
import { temporaryDirectory } from '../support/cluster.ts';

const keyOf = (n: number): string => String(n).padStart(3, '0');
/** Returns the very bytes that the store delivers. */
const uncopied: Codec<Uint8Array> = { encode: (value) => value, decode: (value) => value };

test('an embedded listing needs no promise for each row, yields between pages, and returns values that the caller owns', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => rm(directory, { recursive: true }));
  await using kv = await open(directory);
  const space = kv.space('s/', uncopied);
  const rows = Array.from({ length: 100 }, (_, n): [string, Uint8Array] => [keyOf(n), Uint8Array.of(n, 1, 2)]);
  await space.setMany(rows);

  let promises = 0;
  const stop = promiseHooks.onInit(() => promises++) as () => void;
  const listed = await space.list({ limit: 100 }).toArray().finally(stop);
  assert.deepEqual(listed, rows);
  assert.ok(promises < 100, `${promises} promises`);

  let hasYielded = false;
  setImmediate(() => (hasYielded = true));
  for (let page = 0; page < 50; page++) await space.list({ limit: 100 }).toArray();
  assert.ok(hasYielded);

  for (const [, value] of listed) structuredClone(value.fill(0xff), { transfer: [value.buffer as ArrayBuffer] });
  assert.deepEqual(await space.list().toArray(), rows);
  assert.deepEqual(await space.get(keyOf(7)), Uint8Array.of(7, 1, 2));
});
