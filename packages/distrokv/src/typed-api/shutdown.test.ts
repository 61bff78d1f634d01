// What `close` finishes and releases, and that deadlines and signals hold when the server does not respond.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Claim, text } from '@distrokv/kv';
import { setUp, track } from '../test-support/store-fixture.ts';

const never = (): Promise<never> => new Promise(() => undefined);

test('close finishes the calls that it has accepted, and rejects later ones', async (t) => {
  const { kv, admin, count } = await setUp(t);
  const [queue, lock] = [kv.queue('q', text), await kv.lock('x')];
  const calls = [1, 2, 3].flatMap((i) => [
    kv.set(`set/${i}`, '', { holding: lock }),
    kv.increment('n'),
    kv.update('u', (old = '') => old + i),
    kv.rateLimit('r', { limit: 9, window: '1h', cost: 2 }),
    kv.list().toArray(),
    queue.send('job'),
    queue.counts(),
  ]);
  const closed = kv.close();
  const late = [kv.get('n'), kv.set('late', ''), queue.send('late'), kv.lock('y'), kv.transaction(never)].map(track);
  await Promise.all([...calls, closed]);
  assert.deepEqual(new Set(late.map(({ state }) => state)), new Set(['closed']));
  assert.deepEqual([await count('set/'), await count('q/todo/'), await count('x/')], [3, 3, 0]);
  assert.equal(text.decode((await admin.get('u')).kvs[0]?.value ?? assert.fail()), '123');
});

test('a running `once` job or transaction keeps its lock and can use the store while it closes', async (t) => {
  const { kv, advance, until, count } = await setUp(t);
  const finish = Promise.withResolvers<void>();
  const work = async (): Promise<void> => {
    await finish.promise;
    await kv.increment('n');
  };
  const calls = [kv.once('x', work, { keep: '1h' }), kv.transaction(work)];
  await until(async () => (await count('x/lock/')) === 1);
  const closed = kv.close();
  await advance(1000);
  assert.equal(await count('x/lock/'), 1);
  finish.resolve();
  await Promise.all([...calls, closed]);
  assert.deepEqual([await count('x/lock/'), await count('x/done')], [0, 1]);
});

test('with a timeout, close waits for the holder of a lock, and then resigns leaderships', async (t) => {
  const { kv, advance, count } = await setUp(t);
  const [lock, lead] = [await kv.lock('x'), await kv.elect('y', 'me')];
  await assert.rejects(kv.close({ timeout: 5 as never }), TypeError);
  const closed = kv.close({ timeout: '1h' });
  await advance(1000);
  await kv.set('a', '', { holding: lock });
  await Promise.all([lock.release(), closed]);
  assert.deepEqual([await count('x/'), await count('y/'), lead.signal.aborted], [0, 0, true]);
});

test('at the deadline, work is told to stop, and the lock of work that goes on stays held', async (t) => {
  const { kv, until, count, warnings } = await setUp(t);
  const claims: Claim[] = [];
  const stops = (held: Claim): Promise<void> => new Promise((_, reject) => held.signal.addEventListener('abort', reject));
  for (const [name, job] of Object.entries({ stops, never }))
    track(
      kv.once(
        name,
        (held) => {
          claims.push(held);
          return job(held);
        },
        { keep: '1h' },
      ),
    );
  await until(() => claims.length === 2);
  const closed = track(kv.close({ timeout: '1s' }));
  await until(() => closed.state === 'resolved');
  assert.deepEqual([await count('stops/'), await count('never/lock/'), claims.every(({ signal }) => signal.aborted)], [0, 1, true]);
  assert.match(warnings.join(), /close reached its deadline/);
});

test('signals, `wait` and close end their calls although the server never responds', async (t) => {
  const { kv, client, until } = await setUp(t);
  Object.assign(client, { lock: never, elect: never, lease: never });
  const cancel = new AbortController();
  const { signal } = cancel;
  const cancelled = [kv.lock('a', { signal }), kv.elect('b', '', { signal }), kv.semaphore('c', 1, { signal })].map(track);
  const limited = track(kv.lock('d', { wait: '0s' }));
  await until(() => limited.state === 'no-answer');
  cancel.abort();
  await until(() => cancelled.every(({ state }) => state === 'cancelled'));
  const closed = track(kv.close({ timeout: '0s' }));
  await until(() => closed.state === 'resolved');
});

test('a lock and a slot that are released during an outage are free soon after it', async (t) => {
  const { kv, until, count, disconnect, reconnect } = await setUp(t);
  const held = [await kv.lock('x/a', { ttl: '1h' }), await kv.semaphore('x/b', 1, { ttl: '1h' })];
  disconnect();
  const releases = held.map((claim) => track(claim.release()));
  await until(() => releases.every(({ state }) => state !== 'pending'));
  reconnect();
  await until(async () => (await count('x/')) === 0);
});

test('close ignores what it is passed as a callback, and declares no parameter', async (t) => {
  for (const value of [{ name: 'Ada' }, { name: 'job', timeout: 30 }, new Error('not running'), 'SIGTERM', null]) {
    const { kv } = await setUp(t);
    assert.equal(kv.close.length, 0);
    await Promise.resolve(value).then(kv.close.bind(undefined));
    await assert.rejects(kv.get('a'), { code: 'closed' });
  }
});

test('the signal of a live map covers only its load, so that it can be a timeout, and disposing of the map stops it', async (t) => {
  const { kv, advance } = await setUp(t);
  const timeout = new AbortController();
  const live = await kv.live({ signal: timeout.signal });
  timeout.abort();
  await kv.set('a', '');
  await live.sync();
  await live[Symbol.asyncDispose]();
  await kv.set('b', '');
  await advance(1000);
  assert.deepEqual([...live.keys()], ['a']);
});
