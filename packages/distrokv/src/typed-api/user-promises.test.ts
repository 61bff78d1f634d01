// Passes a function that returns a rejected promise wherever the store does not wait for one. The test runner fails a test
// that leaves a rejection unhandled.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Codec, type Store, indexed, json, sessionStore, text } from '@distrokv/kv';
import { z } from 'zod';
import { setUp } from '../test-support/store-fixture.ts';

const rejects = (async () => Promise.reject(new Error('the real cause'))) as () => never;
const asyncEncoder: Codec<string> = { ...text, encode: rejects };
const throwing = z.string().refine(() => assert.fail('the real cause'));

const REJECTED: Readonly<Record<string, (kv: Store) => Promise<unknown>>> = {
  'a Zod refinement that throws': (kv) => kv.space('s/', json(throwing)).set('a', 'a'),
  'the function of update': (kv) => kv.update('a', rejects),
  toJSON: (kv) => kv.space('s/', json()).set('a', { toJSON: rejects }),
  'an encoder in set': (kv) => kv.space('s/', asyncEncoder).set('a', 'a'),
  'an encoder in setMany': (kv) => kv.space('s/', asyncEncoder).setMany([['a', 'a']]),
  'an encoder in update': (kv) => kv.space('s/', asyncEncoder).update('a', () => 'a'),
  'an encoder in a transaction': (kv) => kv.space('s/', asyncEncoder).transaction(async (tx) => tx.set('a', 'a')),
  'an encoder of keys': (kv) => kv.space('s/', text, asyncEncoder).set('a', 'a'),
  'an encoder of jobs': (kv) => kv.queue('q', asyncEncoder).send('a'),
  'the key of an index': async (kv) => {
    const space = indexed(kv.space('s/', text), { version: 1, indexes: { name: { key: rejects } } });
    await space.migrate();
    await space.set('a', 'a');
  },
};

test('a function that must be synchronous fails its call, with the reason of its promise as a cause', async (t) => {
  const { kv } = await setUp(t);
  const rootOf = (error: Error): Error => (error.cause instanceof Error ? rootOf(error.cause) : error);
  for (const [name, call] of Object.entries(REJECTED))
    await assert.rejects(call(kv), (error: Error) => error instanceof TypeError && rootOf(error).message === 'the real cause', name);
});

test('a decoder may return a promise that nobody awaits', async (t) => {
  const space = (await setUp(t)).kv.space('s/', { ...text, decode: rejects } as Codec<string>);
  await space.set('a', 'a');
  assert.equal((await space.list().toArray()).length, 1);
  await assert.rejects(space.get('a'), /the real cause/);
});

test('a callback that rejects causes a warning', async (t) => {
  const { kv, warnings, until } = await setUp(t);
  await kv.set('s/a', 'not JSON');
  const space = kv.space('s/', json<string>());
  await space.list({ onUnreadable: rejects }).toArray();
  await indexed(space, { version: 1, indexes: { name: { key: (name) => name } } }).migrate({ onUnreadable: rejects, onProgress: rejects });
  (sessionStore({ Store: Object }, kv) as { length(done: () => void): void }).length(rejects);
  await until(() => warnings.length === 5);
  const failed = warnings.map((warning) => warning.replace(' failed: the real cause', ''));
  assert.deepEqual(failed, ['onUnreadable', 'onProgress', 'onUnreadable', 'onProgress', 'a callback of the session store']);
});

test('a worker survives a backoff function and an encoder of results that reject', async (t) => {
  const { kv, warnings, until } = await setUp(t);
  const queue = kv.queue('q', text, { results: asyncEncoder });
  await queue.send('a');
  await using _worker = queue.work((value, { attempt }) => (attempt === 1 ? assert.fail('once') : value), { backoff: rejects });
  await until(async () => (await queue.counts()).dead === 1);
  assert.match(warnings.join('\n'), /backoff function failed: .*promise[^]*result cannot be stored: .*promise/);
});
