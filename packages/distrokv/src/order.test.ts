// The order of a store's concurrent writes to one key. The sweep in the simulator checks each call against each failure.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { type KvError, text } from '@distrokv/kv';
import { setUp } from './test-support/store-fixture.ts';

const throttled = (): GrpcError => new GrpcError('resource-exhausted', 'etcdserver: too many requests');

test('writes of different kinds take effect in the order of their calls', async (t) => {
  const { kv } = await setUp(t);
  await Promise.all([
    kv.update('a', () => '10'),
    kv.increment('a'),
    kv.increment('a', -3),
    kv.setMany([['a', '20'], ['b', '1']]), // prettier-ignore
    kv.increment('b'),
    kv.set('a', '30'),
    kv.update('a', (old) => `${old}0`),
  ]);
  assert.deepEqual(await kv.getMany(['a', 'b']), ['300', '2']);
  await Promise.all([kv.set('a', '1'), kv.set('a', '2'), kv.clear({}), kv.set('c', '3'), kv.increment('a')]);
  assert.deepEqual(Object.fromEntries(await kv.list().toArray()), { a: '1', c: '3' });
});

test('sets of a busy key are pipelined, and each has its own revision', async (t) => {
  let [inFlight, most] = [0, 0];
  const { kv } = await setUp(t, (_path, send) => ((most = Math.max(most, ++inFlight)), send().finally(() => inFlight--)));
  const revisions = await Promise.all(Array.from({ length: 50 }, (_, i) => kv.set('a', `${i}`)));
  assert.deepEqual([most, revisions], [49, Array.from({ length: 50 }, (_, i) => i + 2)]);
});

test('a refused set is repeated unless a later one has overtaken it', async (t) => {
  let puts = 0;
  const { kv } = await setUp(t, (path, send) => (path.endsWith('/Put') && [2, 4].includes(++puts) ? Promise.reject(throttled()) : send()));
  const outcomes = ['1', '2', '3', '4'].map((value) =>
    kv.set('a', value).catch(({ reason, retryable }: KvError) => `${reason} ${retryable}`),
  );
  assert.deepEqual([await Promise.all(outcomes), await kv.get('a')], [[2, 'overloaded true', 3, 4], '4']);
});

test('overlapping replacements of a job leave the last value', async (t) => {
  const { kv } = await setUp(t);
  const queue = kv.queue('q', text);
  await Promise.all(['1', '2', '3', '4'].map((value) => queue.send(value, { id: 'a', delay: '1h', onDuplicate: 'replace' })));
  assert.equal((await queue.get('a'))?.value, '4');
  const [, wasCancelled] = await Promise.all([queue.send('', { id: 'b', onDuplicate: 'replace' }), queue.cancel('b')]);
  assert.equal(wasCancelled, true);
});

test('an increment whose own result is not a safe integer says that it was applied with others', async (t) => {
  const { kv } = await setUp(t);
  const results = [Number.MAX_SAFE_INTEGER - 1, 2, -3].map((by) => kv.increment('n', by).catch((error: KvError) => error.maybeApplied));
  assert.deepEqual(await Promise.all(results), [Number.MAX_SAFE_INTEGER - 1, true, Number.MAX_SAFE_INTEGER - 2]);
});
