// The order of a store's concurrent writes to one key. The sweep in the simulator checks each call against each failure.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { type KvError, PermanentError, bytes, connect, text } from '@distrokv/kv';
import { startRealServer } from '../test-support/real-server.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { slowTest } from '../test-support/tier.ts';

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
  const { kv } = await setUp(t, (_path, send) => {
    most = Math.max(most, ++inFlight);
    return send().finally(() => inFlight--);
  });
  const revisions = await Promise.all(Array.from({ length: 50 }, (_, i) => kv.set('a', `${i}`)));
  assert.deepEqual([most, revisions], [49, Array.from({ length: 50 }, (_, i) => i + 2)]);
});

slowTest('writes keep their order when they take several frames, or fill a flow-control window', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  for (const [count, length] of [
    [2, 300_000],
    [20, 30_000],
    [1000, 1500],
  ] as const) {
    await using kv = await connect(server.endpoint, { requestTimeout: '10m' });
    const sets = Array.from({ length: count }, (_, i) => kv.set('a', `${i}`.padEnd(length)));
    const [revisions, wasDeleted] = await Promise.all([Promise.all(sets), kv.delete('a')]);
    assert.deepEqual(
      revisions,
      revisions.map((_, i) => (revisions[0] as number) + i),
    );
    assert.deepEqual([wasDeleted, await kv.get('a')], [true, undefined]);
  }
});

test('sets that keep their TTL are pipelined, and stay in order among large values', async (t) => {
  let [inFlight, most] = [0, 0];
  const paths = new Set<string>();
  const { kv } = await setUp(t, (path, send) => {
    most = Math.max(most, ++inFlight);
    if (inFlight > 1) paths.add(path);
    return send().finally(() => inFlight--);
  });
  await kv.set('a', '0', { ttl: '1h' });
  const sizes = Array.from({ length: 12 }, (_, i) => [5, 130_000, 66_000, 5][i % 4] as number);
  const revisions = await Promise.all(sizes.map((size) => kv.set('a', 'x'.repeat(size), { ttl: 'keep' })));
  assert.deepEqual(
    revisions,
    sizes.map((_, i) => i + 3),
  );
  // Only this call goes to the log without a read.
  assert.deepEqual([most > 1, [...paths]], [true, ['/distrokv.Keys/Write']]);
  assert.notEqual((await kv.entry('a')).expires, undefined);
});

test('a write that is held up in the client is not overtaken', async (t) => {
  let puts = 0;
  const { kv } = await setUp(t, (path, send) => (path.endsWith('/Put') && ++puts === 2 ? Promise.resolve().then(() => send()) : send()));
  assert.deepEqual(await Promise.all(['1', '2', '3'].map((value) => kv.set('a', value))), [2, 3, 4]);
});

test('on etcd, which may reorder concurrent requests, a write waits for the response to its predecessor', async (t) => {
  let [inFlight, most] = [0, 0];
  const { kv } = await setUp(t, (path, send) => {
    if (path.startsWith('/distrokv.')) return Promise.reject(new GrpcError('unimplemented', 'unknown service'));
    most = Math.max(most, ++inFlight);
    return send().finally(() => inFlight--);
  });
  const revisions = await Promise.all(['1', '2', '3', '4'].map((value) => kv.set('a', value)));
  assert.deepEqual([most, revisions], [1, [2, 3, 4, 5]]);
});

test('a refused set is repeated unless a later one has overtaken it', async (t) => {
  let puts = 0;
  const { kv } = await setUp(t, (path, send) =>
    path.endsWith('/Put') && [2, 4].includes(++puts) ? send('request').then(() => Promise.reject(throttled())) : send(),
  );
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

test('a write that waits for its turn is not affected by later changes to its buffers', async (t) => {
  const { kv } = await setUp(t);
  const blobs = kv.space(new Uint8Array(0), bytes, bytes);
  for (const length of [1, 100]) {
    const buffer = Buffer.alloc(length, 'a');
    const writes = [blobs.set(buffer, buffer), blobs.set(buffer, buffer), blobs.setMany([[buffer, buffer]])];
    buffer.fill('b');
    await Promise.all(writes);
    assert.deepEqual([await kv.get('a'.repeat(length)), await kv.count({ prefix: 'b' })], ['a'.repeat(length), 0]);
  }
});

test('rate limits that read first keep their turn, and each has the result that it would have alone', async (t) => {
  const { kv } = await setUp(t);
  const spend = (cost: number): Promise<string> =>
    kv.rateLimit('r', { limit: 6, window: '1h', cost }).then(({ allowed, remaining }) => `${allowed} ${remaining}`);
  const results = await Promise.all([spend(2), kv.delete('r'), ...[0, 3, 4, 0, 2, 2, 1, 1].map(spend)]);
  assert.equal(results.join(), 'true 4,true,true 6,true 3,false 3,true 3,true 1,false 1,true 0,false 0');
  assert.equal(await kv.get('r'), '6');
});

test('deleting a dead job keeps its turn among the other calls on that job', async (t) => {
  const { kv } = await setUp(t);
  const queue = kv.queue('q', text);
  for (const id of ['a', 'b']) await queue.send('', { id });
  {
    await using _worker = queue.work(() => Promise.reject(new PermanentError('failed')));
    await Promise.all([queue.wait('a'), queue.wait('b')]);
  }
  assert.deepEqual(await Promise.all([queue.retry('a'), queue.dead.delete('a')]), [true, false]);
  assert.deepEqual(await Promise.all([queue.retry('b'), queue.dead.clear({})]), [true, 0]);
});
