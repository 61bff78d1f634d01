// Tests what a listing of an embedded store costs, in encodings and promises.
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { test } from 'node:test';
import { promiseHooks } from 'node:v8';
import { type Codec, open } from 'distrokv';
import { temporaryDirectory } from '../support/cluster.ts';

const keyOf = (n: number): string => String(n).padStart(3, '0');
/** Returns the very bytes that the store delivers. */
const uncopied: Codec<Uint8Array> = { encode: (value) => value, decode: (value) => value };

test('an embedded listing passes on the copies that the scan made, without a promise for each', async (t) => {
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
  // The scan copies into shared slabs, whereas the decoder would give each short value a buffer of its own.
  assert.ok(new Set(listed.map(([, value]) => value.buffer)).size <= 2);

  for (const [, value] of listed) value.fill(0xff);
  assert.deepEqual(await space.list().toArray(), rows);
  assert.deepEqual(await space.get(keyOf(7)), Uint8Array.of(7, 1, 2));
});
