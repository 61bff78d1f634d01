// Locks, elections, semaphores, `once` and queues when a third party deletes their keys or revokes their leases, and
// `close` on a full or unreachable store. A real member runs in memory, and time is simulated.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Client, ClientError } from '@distrokv/client';
import { type Claim, type KvError, type Lock, type Store, text } from '@distrokv/kv';
import { type Fixture, setUp, track } from '../test-support/store-fixture.ts';

const thirdParty = {
  'keys are deleted': async (admin: Client, prefix: string): Promise<void> => void (await admin.delete(prefix, { prefix: true })),
  // Newest first, so that no waiter reaches the front in between.
  async 'leases are revoked'(admin: Client, prefix: string): Promise<void> {
    const { kvs } = await admin.get(prefix, { prefix: true, sort: { by: 'create', descending: true } });
    for (const { lease } of kvs) await admin.leaseRevoke(lease);
  },
};

const primitives: Readonly<Record<string, (kv: Store) => Promise<Claim>>> = {
  lock: (kv) => kv.lock('x', { ttl: '1h' }),
  election: (kv) => kv.elect('x', 'me', { ttl: '1h' }),
  semaphore: (kv) => kv.semaphore('x', 1, { ttl: '1h' }),
};

for (const [fault, inject] of Object.entries(thirdParty)) {
  for (const [name, acquire] of Object.entries(primitives))
    test(`${name}: when its ${fault}, the holder is notified and the waiters do not all become holders`, async (t) => {
      const { kv, admin, until, count } = await setUp(t);
      const holder = await acquire(kv);
      const claims = [1, 2, 3].map(() => acquire(kv));
      const waiters = claims.map(track);
      await until(async () => (await count('x/')) === 4);
      await inject(admin, 'x/');
      await until(() => waiters.every(({ state }) => state !== 'pending'));
      // The first waiter of a semaphore may still win the slot, which has its own key.
      const winners = waiters.filter(({ state }) => state !== 'lost');
      assert.ok(winners.length <= (name === 'semaphore' ? 1 : 0), JSON.stringify(waiters));
      await until(() => holder.signal.aborted);
      assert.equal((holder.signal.reason as KvError).code, 'lost');
      await until(async () => (await admin.leases()).leases.length === winners.length);
    });

  test(`once: when its ${fault}, no waiter starts the job beside the running one`, async (t) => {
    const { kv, admin, until, count } = await setUp(t);
    const [running, finish] = [[] as Claim[], Promise.withResolvers<void>()];
    const calls = [1, 2, 3, 4].map(() =>
      track(
        kv.once(
          'x',
          (held) => {
            running.push(held);
            return finish.promise;
          },
          { keep: '1h' },
        ),
      ),
    );
    await until(async () => running.length === 1 && (await count('x/lock/')) === 4);
    await inject(admin, 'x/');
    await until(() => running[0]?.signal.aborted === true);
    finish.resolve();
    await until(() => calls.every(({ state }) => state === 'lost'));
    assert.equal(running.length, 1);
  });

  test(`queue: when its ${fault}, the job is notified and the worker runs it again`, async (t) => {
    const { kv, admin, until, count } = await setUp(t);
    const queue = kv.queue('q', text);
    const attempts: Claim[] = [];
    const worker = queue.work(
      async (_, job) => {
        if (attempts.push(job) === 1) await new Promise((resolve) => job.signal.addEventListener('abort', resolve));
      },
      { ttl: '1h' },
    );
    const ended = track(worker.ended);
    await queue.send('job');
    await until(() => attempts.length === 1);
    await inject(admin, 'q/busy/');
    await until(async () => (await count('q/')) === 0);
    assert.deepEqual([attempts.length, ended.state], [2, 'pending']);
  });
}

test('the server rejects a write under a lost lock before the holder has noticed the loss', async (t) => {
  const { kv, client, admin } = await setUp(t);
  const lock = await kv.lock('x');
  const txn = client.txn.bind(client);
  client.txn = async (...args) => {
    await admin.delete('x/', { prefix: true });
    return txn(...args);
  };
  await assert.rejects(kv.set('report', 'late', { holding: lock }), { code: 'lost' });
  assert.equal(await kv.get('report'), undefined);
});

test('a slot that was taken after waiting stays held, and a cancelled wait rejects with `cancelled`', async (t) => {
  const { kv, advance, until, count } = await setUp(t);
  const first = await kv.semaphore('x', 1);
  const next = kv.semaphore('x', 1);
  await until(async () => (await count('x/line/')) === 1);
  await first.release();
  const slot = await next;
  const cancel = new AbortController();
  const cancelled = track(kv.semaphore('x', 1, { signal: cancel.signal }));
  await advance(5000);
  cancel.abort();
  await until(() => cancelled.state !== 'pending');
  assert.deepEqual([slot.signal.aborted, cancelled.state], [false, 'cancelled']);
});

test('a worker whose watch lags does not take a job again that it has just finished', async (t) => {
  const { kv, client, advance, until, count } = await setUp(t);
  const queue = kv.queue('q', text);
  for (const value of ['a', 'b']) await queue.send(value);
  await advance(1); // Due times are rounded up, and the test's clock has fractions of a millisecond.
  client.watch = async function* (_, options) {
    await new Promise((resolve) => options?.signal?.addEventListener('abort', resolve));
    yield* [];
  };
  const txn = t.mock.method(client, 'txn');
  const ran: string[] = [];
  const worker = queue.work(async (value) => ran.push(value), { concurrency: 3 });
  await until(async () => (await count('q/')) === 0);
  await advance(5000);
  await worker[Symbol.asyncDispose]();
  assert.deepEqual([ran, txn.mock.callCount()], [['a', 'b'], 2], 'one request claims both jobs, and one acknowledges them');
});

test('a full store still accepts the acknowledgement of a job, and the worker resumes when there is space', async (t) => {
  const { kv, until, count, setNospace } = await setUp(t);
  const queue = kv.queue('q', text);
  for (const value of ['a', 'b', 'c']) await queue.send(value);
  const ran: string[] = [];
  queue.work(async (value) => (ran.push(value) === 1 ? setNospace(true) : undefined));
  await until(async () => (await count('q/todo/')) === 2);
  await setNospace(false);
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(ran, ['a', 'b', 'c']);
});

/** What a job does while the store is being closed. */
const jobs: Readonly<Record<string, (fixture: Fixture) => Promise<unknown>>> = {
  'the next claim finds the store full': ({ setNospace }) => setNospace(true),
  'a failed job cannot be requeued in a full store': ({ setNospace }) => setNospace(true).then(() => Promise.reject(new Error('failed'))),
  'a job cannot finish `once` in a full store': ({ kv, setNospace }) => kv.once('x', () => setNospace(true), { keep: '1h' }),
  'a job waits for a lock that the same store holds': async ({ kv }) => [await kv.lock('x'), await kv.lock('x')],
  'the cluster is unreachable': async ({ disconnect }) => disconnect(),
};

for (const [situation, job] of Object.entries(jobs))
  test(`close returns when ${situation}`, async (t) => {
    const fixture = await setUp(t);
    const { kv, advance, until, count } = fixture;
    const queue = kv.queue('q', text);
    for (const value of ['a', 'b']) await queue.send(value);
    let hasStarted = false;
    const worker = queue.work(
      async () => {
        hasStarted = true;
        await job(fixture);
      },
      { ttl: '1h' },
    );
    const ended = track(worker.ended);
    await until(() => hasStarted);
    await advance(1000);
    const closed = track(kv.close());
    await until(() => closed.state !== 'pending');
    assert.deepEqual([closed.state, ended.state], ['resolved', 'resolved']);
    assert.ok((await count('q/todo/')) >= 1, 'the job that did not run is kept');
  });

test('close removes waiters from their queues before it disconnects', async (t) => {
  const { kv, admin, until, count } = await setUp(t);
  await admin.lock('x');
  await admin.put('y/slot/0', '');
  const waiters = [track(kv.lock('x')), track(kv.semaphore('y', 1))];
  await until(async () => (await count('x/')) === 2 && (await count('y/line/')) === 1);
  await kv.close();
  await until(() => waiters.every(({ state }) => state === 'closed'));
  assert.deepEqual([await count('x/'), await count('y/line/')], [1, 0]);
});

test('a loop over the changes of a live map ends when the store is closed from inside the loop', async (t) => {
  const { kv, until } = await setUp(t);
  const live = await kv.live();
  const loop = track(
    (async () => {
      for await (const _ of live.changes()) await kv.close();
    })(),
  );
  await kv.set('a', 'b');
  await until(() => loop.state === 'resolved');
});

test('data under the name of a lock or an election is not taken for a contender', async (t) => {
  const { kv, until } = await setUp(t);
  const writeData = (name: string): Promise<unknown> =>
    Promise.all(Array.from({ length: 100 }, (_, i) => kv.set(`accounts/1/${name}-${i}`, '', i % 2 === 0 ? { ttl: '1h' } : {})));
  await writeData('0');
  const first = await kv.elect('accounts/1', 'first', { wait: '0s' });
  await writeData('z');
  await assert.rejects(kv.lock('accounts/1', { wait: '0s' }), { code: 'busy' });
  const second = track(kv.elect('accounts/1', 'second'));
  const leaders: string[] = [];
  for await (const leader of kv.observe('accounts/1')) {
    if (leaders.push(leader) === 2) break;
    assert.equal(second.state, 'pending');
    await first.release();
  }
  assert.deepEqual(leaders, ['first', 'second']);
  await until(() => second.state === 'resolved');
});

test('a lock, an election or a semaphore does not wait for one whose name is nested in its own', async (t) => {
  const { kv } = await setUp(t);
  const kinds: ((name: string) => Promise<Lock>)[] = [
    (name) => kv.lock(name, { wait: '0s' }),
    (name) => kv.elect(name, name, { wait: '0s' }),
    (name) => kv.semaphore(name, 1, { wait: '0s' }),
  ];
  for (const nested of ['a/b', 'a/', 'a/slot', 'a/line/b'])
    for (const inner of kinds)
      for (const outer of kinds) {
        await using _inner = await inner(nested);
        await using _outer = await outer('a');
        await assert.rejects(outer('a'), { code: 'busy' });
      }
});

test('an observer does not see the leader of a nested name', async (t) => {
  const { kv } = await setUp(t);
  await kv.elect('a/b', 'nested');
  const leaders = kv.observe('a')[Symbol.asyncIterator]();
  const first = leaders.next();
  await kv.elect('a', 'own', { wait: '0s' });
  assert.equal((await first).value, 'own');
  await leaders.return?.();
});

test('releasing a lost lock succeeds without a server, and releasing a held one does not', async (t) => {
  const { kv, until, disconnect } = await setUp(t);
  const [lost, held] = [await kv.lock('a', { ttl: '2s' }), await kv.lock('b', { ttl: '1h' })];
  disconnect();
  await until(() => lost.signal.aborted);
  await lost.release();
  for (let i = 0; i < 2; i++) await assert.rejects(held.release(), { code: 'unreachable' });
});

test('the waits for the jobs of a queue share one watch, which ends with the last of them', async (t) => {
  const { kv, client, until } = await setUp(t);
  const plain = { ...client };
  let [open, most] = [0, 0];
  client.watch = async function* (key, options) {
    most = Math.max(most, ++open);
    try {
      yield* plain.watch(key, options);
    } finally {
      open--;
    }
  };
  const ids = await Promise.all(Array.from({ length: 50 }, () => kv.queue('q', text).send('')));
  const waits = ids.map((id) => track(kv.queue('q', text).wait(id)));
  for (const [i, id] of ids.entries()) {
    await kv.queue('q', text).cancel(id);
    await until(() => waits[i]?.state === 'resolved');
    assert.notEqual(waits[i + 1]?.state, 'resolved');
  }
  await until(() => open === 0);
  assert.equal(most, 1);
});

test('a worker whose watch is refused at a limit warns, and still runs jobs', async (t) => {
  const { kv, client, until, warnings } = await setUp(t);
  client.watch = () =>
    assert.fail(new ClientError('refused', 'etcdserver: quota exceeded: user "shop" is limited to 1 watch on each member'));
  const queue = kv.queue('q', text);
  const done: string[] = [];
  await using running = queue.work((value) => void done.push(value));
  const worker = track(running.ended);
  for (const value of ['first', 'second']) {
    await queue.send(value);
    await until(() => done.at(-1) === value);
  }
  assert.deepEqual([worker.state, done, warnings.length], ['pending', ['first', 'second'], 1]);
});
