// What concurrent web requests rely on: their own context, sessions, rate limits and a lock with many waiters.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { etcdserverpb as pb } from '@distrokv/client';
import { type RateLimit, sessionStore } from '@distrokv/kv';
import { OwnChannel } from '@distrokv/server';
import { setUp } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/memory-store.ts';
import { slowTest } from '../test-support/tier.ts';

test('the functions of concurrent updates and transactions run in the context of their callers', async (t) => {
  const { kv } = await setUp(t);
  const user = new AsyncLocalStorage<string>();
  t.after(() => user.disable());
  const append = (old = ''): string => old + String(user.getStore());
  const request = (): Promise<unknown> =>
    Promise.all([kv.update('u', append), kv.transaction(async (tx) => tx.set('t', append(await tx.get('t'))))]);
  await Promise.all(['a', 'b', 'c'].map((name) => user.run(name, request)));
  for (const key of ['u', 't']) assert.equal((await kv.get(key))?.split('').sort().join(''), 'abc');
});

test('a call that writes nothing still checks `holding`', async (t) => {
  const { kv, admin } = await setUp(t);
  const holding = await kv.lock('x');
  const calls = [() => kv.transaction((tx) => tx.get('a'), { holding }), () => kv.clear({ gt: 'b', lt: 'a' }, { holding })];
  for (const call of calls) await call();
  await admin.delete('x/', { prefix: true });
  for (const call of calls) await assert.rejects(call(), { code: 'lost' });
});

test('saving a session that touches have kept alive does not end it, and `all` returns an array', async () => {
  await using kv = await memoryStore();
  const store = sessionStore({ Store: EventEmitter }, kv);
  const call = (method: string, ...args: unknown[]): Promise<unknown> =>
    (promisify(Reflect.get(store, method) as () => void) as (...all: unknown[]) => Promise<unknown>)(...args);
  const fresh = (): object => ({ user: 'ada', cookie: { expires: new Date(kv.clock.now() + 3_600_000) } });
  await call('set', 's', fresh());
  await kv.clock.advance('40m');
  await call('touch', 's', fresh());
  await kv.clock.advance('40m');
  const loaded = (await call('get', 's')) as { cookie: { expires: string } };
  await call('set', 's', { ...loaded, cookie: { expires: new Date(loaded.cookie.expires) } });
  assert.deepEqual(
    ((await call('all')) as { id: string }[]).map(({ id }) => id),
    ['s'],
  );
  await kv.clock.advance('21m');
  assert.equal(await call('get', 's'), undefined);
});

test('a rate limit counts costs, and denied calls write nothing', async (t) => {
  const { kv } = await setUp(t);
  const spend = (cost: number): Promise<RateLimit> => kv.rateLimit('r', { limit: 5, window: '1h', cost });
  assert.deepEqual(await spend(0), { allowed: true, remaining: 5, retryAfterMs: 0, resetAfterMs: 0 });
  assert.deepEqual(await spend(6), { allowed: false, remaining: 5, retryAfterMs: 3_600_000, resetAfterMs: 0 });
  const results: RateLimit[] = [];
  for (const cost of [3, 3, 2, 1, 1]) results.push(await spend(cost));
  assert.equal(results.map(({ allowed, remaining }) => `${allowed} ${remaining}`).join(), 'true 2,false 2,true 0,false 0,false 0');
  assert.ok(results.every(({ resetAfterMs }) => resetAfterMs > 3_000_000));
  assert.equal((await kv.entry('r')).version, 2);
  await kv.delete('r');
  assert.equal((await spend(1)).allowed, true);
  await assert.rejects(spend(-1), TypeError);
});

test('a caller that waits for retryAfterMs is allowed, also if another process used up the limit', async (t) => {
  const { kv, advance, now } = await setUp(t);
  const limit = { limit: 1, window: '330ms' } as const;
  for (let i = 0; i < 4; i++) {
    await kv.set(`other/${i}`, '1', { ttl: new Date(now() + 330) });
    await advance(331);
    const { allowed, resetAfterMs } = await kv.rateLimit(`other/${i}`, limit);
    await advance((await kv.rateLimit(`other/${i}`, limit)).retryAfterMs || resetAfterMs);
    assert.deepEqual([allowed, (await kv.rateLimit(`other/${i}`, limit)).allowed], [true, true]);
  }
});

slowTest('many waiters of two clients get a lock one at a time and in order, without each searching the queue', async (t) => {
  const { client, admin, until, count } = await setUp(t);
  const first = await admin.lock('x');
  const unary = t.mock.method(OwnChannel.prototype, 'unary');
  const cancel = new AbortController();
  const fences: number[] = [];
  const calls = Array.from({ length: 150 }, async (_, i) => {
    await using held = await (i % 3 === 0 ? admin : client).lock('x', i % 10 === 0 ? { signal: cancel.signal } : {});
    const { kvs } = await admin.get('x/', { prefix: true, sort: { by: 'create' }, limit: 1 });
    if (kvs[0]?.createRevision === held.revision) fences.push(held.revision);
  });
  const settled = Promise.allSettled(calls);
  await until(async () => (await count('x/')) === 151);
  cancel.abort();
  await first.release();
  await settled;
  assert.equal(fences.length, 135, 'each holder had the oldest key');
  const searches = [...new Set(unary.mock.calls.map((call) => call.arguments[1]))].filter((request) => {
    const operation = (request as Partial<pb.TxnRequest>).success?.[0]?.request;
    return operation?.case === 'requestRange' && operation.value.rangeEnd.length > 0;
  });
  assert.ok(searches.length > 0 && searches.length < 100, `${searches.length} searches`);
});

test('a rate limit with a cost of 0 writes nothing, not even a TTL', async (t) => {
  const { kv } = await setUp(t);
  const revision = await kv.set('visits', '3');
  const state = await kv.rateLimit('visits', { limit: 5, window: '1m', cost: 0 });
  assert.deepEqual(state, { allowed: true, remaining: 2, retryAfterMs: 0, resetAfterMs: 0 });
  assert.deepEqual(await kv.entry('visits'), { value: '3', revision, created: revision, version: 1, expires: undefined });
});
