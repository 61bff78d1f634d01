// The `prefix` bound, for each kind of key and each call that takes bounds.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytes, json, text, tuple } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';

test('a prefix selects text and byte keys, also together with other bounds', async (t) => {
  const { kv } = await setUp(t);
  await kv.setMany(['a', 'ab', 'ab/1', 'abc', 'ac'].map((key) => [key, '']));
  assert.deepEqual(await kv.keys({ prefix: 'ab' }).toArray(), ['ab', 'ab/1', 'abc']);
  assert.deepEqual(await kv.keys({ prefix: 'ab', gt: 'ab', reverse: true }).toArray(), ['abc', 'ab/1']);
  assert.deepEqual([await kv.count({ prefix: '' }), await kv.count({ prefix: 'ab', lt: 'a' })], [5, 0]);
  const raw = kv.space('raw/', text, bytes);
  await raw.setMany([[254], [255], [255, 255]].map((key) => [Uint8Array.from(key), '']));
  await kv.set('raw0', 'the next key after the space');
  assert.equal(await raw.count({ prefix: Uint8Array.of(255) }), 2);
});

test('a prefix of a tuple key matches whole parts, in every call that takes bounds', async (t) => {
  const { kv } = await setUp(t);
  const scores = kv.space('scores/', text, tuple<[name: string, points: number]>());
  const bounds = { prefix: ['ada'] } as const;
  await using watch = scores.watch(bounds);
  await watch.ready;
  for (const name of ['ad', 'ada\0', 'adam', 'ada']) await scores.set([name, 1], name);
  const only = [[['ada', 1], 'ada']];
  assert.deepEqual(await scores.list(bounds).toArray(), only);
  assert.deepEqual(await scores.transaction((tx) => tx.list(bounds)), only);
  await using live = await scores.live(bounds);
  assert.deepEqual([...live], only);
  assert.deepEqual((await watch[Symbol.asyncIterator]().next()).value.key, ['ada', 1]);
  assert.deepEqual([await scores.count({ prefix: ['ada', 1] }), await scores.clear(bounds), await scores.count({ prefix: [] })], [1, 1, 3]);
});

test('the event loop runs while a watch delivers the changes of a large clear', async (t) => {
  const { kv } = await setUp(t);
  const count = 6000;
  for (let from = 0; from < count; from += 1000) await kv.setMany(Array.from({ length: 1000 }, (_, i) => [`k/${from + i}`, '']));
  await using watch = kv.watch({ prefix: 'k/' });
  await watch.ready;
  await kv.clear({ prefix: 'k/' });
  let [seen, seenAtTurn] = [0, Infinity];
  for await (const _ of watch) {
    if (seen++ === 0) setImmediate(() => (seenAtTurn = seen));
    if (seen === count) break;
  }
  assert.ok(seenAtTurn < count);
});

test('a prefix is rejected for keys whose encoding has none, instead of matching nothing', async (t) => {
  const { kv } = await setUp(t);
  await assert.rejects(kv.space('names/', text, json<string>()).count({ prefix: 'a' }), { name: 'TypeError', message: /^prefix: / });
});
