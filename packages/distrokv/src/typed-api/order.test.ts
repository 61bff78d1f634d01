// The order of a store's concurrent writes to one key. The sweep in the simulator checks each call against each failure.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forceYields, utf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { type KvError, PermanentError, type Store, bytes, connect, text } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { startRealServer } from '../test-support/real-server.ts';
import { setUp, track } from '../test-support/store-fixture.ts';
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
  const { kv } = await setUp(t, (_path, send) => {
    most = Math.max(most, ++inFlight);
    return send().finally(() => inFlight--);
  });
  await kv.set('a', '0', { ttl: '1h' });
  const sizes = Array.from({ length: 12 }, (_, i) => [5, 130_000, 66_000, 5][i % 4] as number);
  const revisions = await Promise.all(sizes.map((size) => kv.set('a', 'x'.repeat(size), { ttl: 'keep' })));
  assert.deepEqual(
    revisions,
    sizes.map((_, i) => i + 3),
  );
  assert.ok(most > 1);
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

test('a refused set is repeated, and so are those behind it', async (t) => {
  let puts = 0;
  const { kv } = await setUp(t, (path, send) =>
    path.endsWith('/Put') && [2, 5].includes(++puts) ? send('request').then(() => Promise.reject(throttled())) : send(),
  );
  assert.deepEqual(await Promise.all(['1', '2', '3', '4'].map((value) => kv.set('a', value))), [2, 3, 4, 5]);
});

test('whichever call a proxy delays, writes of all kinds resolve, and in their order', async (t) => {
  for (let delayed = 1; delayed <= 7; delayed++) {
    let calls = -Infinity;
    const { kv } = await setUp(t, async (_path, send) => {
      if (++calls !== delayed) return send();
      await send('request');
      for (let i = 0; i < 20; i++) await new Promise(setImmediate);
      return send('options');
    });
    await kv.set('other', '');
    calls = 0;
    const results = await Promise.all([
      kv.set('a', '1'),
      kv.delete('a'),
      kv.delete('a'),
      kv.set('a', '2', { ifAbsent: true }),
      kv.touch('a', '1h'),
      kv.set('a', '3', { ifAbsent: true }).catch(({ code }: KvError) => code),
      kv.set('a', '4'),
    ]);
    assert.deepEqual([results, await kv.get('a')], [[3, true, false, 5, true, 'conflict', 7], '4'], `call ${delayed}`);
  }
});

test('a cancelled write that arrives late overwrites no later one, and holds up no other key', async (t) => {
  const abandoned: Record<string, (kv: Store, call: { signal: AbortSignal }) => Promise<unknown>> = {
    set: (kv, call) => kv.set('a', 'late', call),
    'set with a TTL': (kv, call) => kv.set('a', 'late', { ...call, ttl: '1h' }),
    delete: (kv, call) => kv.delete('a', call),
    clear: (kv, call) => kv.clear({ lt: 'b' }, call),
    transaction: (kv, call) => kv.transaction(async (tx) => tx.set('a', 'late'), call),
  };
  for (const [name, write] of Object.entries(abandoned)) {
    const [cancellation, cancelled, mayBar] = [new AbortController(), Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    let [holds, isOther, arrive] = [false, false, (): Promise<unknown> => Promise.resolve()];
    const { kv } = await setUp(t, (path, send) => {
      if (path.endsWith('/ResolveWrite')) return mayBar.promise.then(() => send());
      if (!holds) return isOther ? cancelled.promise.then(() => send()) : send();
      [holds, arrive] = [false, () => send('options')];
      cancellation.abort();
      return Promise.reject(new GrpcError('cancelled', 'the call was cancelled'));
    });
    await kv.set('a', 'first');
    // A later write in the same slot would bar the late one by itself, so this one frees another slot last.
    isOther = true;
    const other = kv.set('other', '');
    await new Promise(setImmediate);
    holds = true;
    await assert.rejects(write(kv, { signal: cancellation.signal }), { code: 'cancelled', maybeApplied: true });
    cancelled.resolve();
    await other;
    const later = kv.set('a', 'last');
    await kv.delete('unused');
    mayBar.resolve();
    await later;
    await Promise.allSettled([arrive()]);
    assert.equal(await kv.get('a'), 'last', name);
  }
});

test('a write is not applied while an abandoned one of its key cannot be barred', async (t) => {
  let [losesPut, isReachable] = [false, false];
  const lost = (): Promise<never> => Promise.reject(new GrpcError('unavailable', 'the connection was lost'));
  const fixture = await setUp(t, (path, send) => ((path.endsWith('/ResolveWrite') ? !isReachable : losesPut) ? lost() : send()));
  const outcomeOf = async (write: Promise<unknown>): Promise<string> => {
    const tracked = track(write);
    await fixture.until(() => tracked.state !== 'pending');
    return tracked.state;
  };
  await fixture.kv.set('a', 'first');
  losesPut = true;
  assert.equal(await outcomeOf(fixture.kv.set('a', 'lost')), 'unknown-outcome');
  losesPut = false;
  assert.deepEqual([await outcomeOf(fixture.kv.set('a', 'early')), await fixture.kv.get('a')], ['unreachable', 'first']);
  isReachable = true;
  assert.equal(await outcomeOf(fixture.kv.set('a', 'last')), 'resolved');
});

test('a write that is cancelled while the member reads from its disk overwrites no later one', async (t) => {
  const { channel, kv } = await setUp(t);
  await kv.set('a', 'first');
  let reads = 0;
  forceYields((point) => point === 'disk-read' && reads++ < 3);
  t.after(() => forceYields(undefined));
  const [key, cancellation] = [utf8('a'), new AbortController()];
  const txn = pb.TxnRequest.create({
    compare: [pb.Compare.create({ key, rangeEnd: utf8('b'), result: pb.CompareResult.GREATER })],
    success: [{ request: { case: 'requestPut', value: pb.PutRequest.create({ key, value: utf8('late') }) } }],
  });
  // A caller in the member's own process has no number that could be barred.
  const cancelled = channel.unary(pb.KV.methods.txn, txn, { signal: cancellation.signal });
  for (let i = 0; i < 10; i++) await Promise.resolve();
  cancellation.abort();
  await assert.rejects(cancelled, { code: 'cancelled' });
  await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key, value: utf8('last') }));
  await kv.set('other', '');
  assert.equal(await kv.get('a'), 'last');
});

test('a transaction commits after the earlier writes to its keys', async (t) => {
  const { kv } = await setUp(t);
  const append = (): Promise<void> => kv.transaction(async (tx) => tx.set('a', `${await tx.get('a')}t`));
  await Promise.all([kv.set('a', '1'), kv.set('a', '2'), kv.setMany([['a', '3']]), kv.transaction(async (tx) => tx.set('a', 'last'))]);
  assert.equal(await kv.get('a'), 'last');
  await Promise.all([kv.set('a', '1'), kv.update('a', (old) => `${old}u`), kv.update('a', (old) => `${old}u`), append(), append()]);
  assert.equal(await kv.get('a'), '1uutt');
  await Promise.all([kv.set('b', '1'), kv.set('b', '2'), kv.clear({}), kv.transaction(async (tx) => tx.set('c', 'kept'))]);
  assert.deepEqual(await kv.list().toArray(), [['c', 'kept']]);
});

test('a retry that writes another key does not deadlock with an update that waits for its local lock', async (t) => {
  const { kv, now, until } = await setUp(t);
  await kv.set('used', '9');
  let [runs, isDone] = [0, false];
  let updating: Promise<unknown> | undefined;
  const startMs = now();
  const billing = kv.transaction(async (tx) => {
    const used = await tx.get('used');
    if (++runs === 1) await kv.set('used', '10');
    else updating ??= kv.update('used', (old) => `${Number(old) + 1}`);
    tx.set(used === '9' ? 'checked' : 'used', '0');
  });
  void billing.finally(() => (isDone = true));
  await until(() => isDone);
  await Promise.all([billing, updating]);
  assert.ok(now() - startMs < 4000, `it took ${now() - startMs} simulated ms`);
});

test('transactions that wait for a busy counter do not split the commit of its increments', async (t) => {
  const { kv } = await setUp(t);
  const increments: Promise<unknown>[] = [];
  const add = (): unknown => increments.push(kv.increment('n'));
  const transactions = Array.from({ length: 20 }, () =>
    kv.transaction(async (tx) => {
      tx.increment('n');
      add();
      queueMicrotask(() => queueMicrotask(add));
    }),
  );
  await Promise.all(transactions);
  await Promise.all(increments);
  const { value, revision } = await kv.entry('n');
  assert.deepEqual([value, revision], ['60', 1 + 2 + 20]);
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
