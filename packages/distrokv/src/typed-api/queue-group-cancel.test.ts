// What a group does when its running job is cancelled, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Job, type Queue, text } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp } from '../test-support/store-fixture.ts';

const group = 'a';

/** A handler that never ended would keep the process alive. */
const untilEnd = (t: TestContext): Promise<void> => new Promise((resolve) => t.after(() => resolve()));

interface Scene extends Fixture {
  /** The queue, as another process has it. */
  readonly other: Queue<string>;
  readonly started: string[];
}

/** Starts a worker, and sends it the jobs `first` and `next`. Only the first calls `handler`. */
async function runFirst(t: TestContext, handler: (job: Job, queue: Queue<string>) => unknown, interceptor?: Interceptor): Promise<Scene> {
  const fixture = await setUp(t, interceptor);
  const [queue, other, started] = [fixture.kv.queue('q', text), fixture.connect().queue('q', text), [] as string[]];
  for (const id of ['first', 'next']) await other.send(id, { group, id });
  queue.work((value, job) => (started.push(value) && value === 'first' ? handler(job, queue) : undefined), { concurrency: 4 });
  return { ...fixture, other, started };
}

test('a cancelled handler is told at once, and only its own group waits until it has ended', async (t) => {
  let signal: AbortSignal | undefined;
  const cleanup = Promise.withResolvers<void>();
  const { other, started, until, advance, count, warnings } = await runFirst(t, (job) => {
    ({ signal } = job);
    return cleanup.promise;
  });
  await until(() => signal !== undefined);
  await other.cancel('first');
  await other.send('other group', { group: 'b' });
  await until(() => started.includes('other group'));
  assert.equal(signal?.aborted, true);
  await advance(1000);
  assert.deepEqual(started, ['first', 'other group']);
  cleanup.reject(signal.reason);
  await until(() => started.includes('next'));
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(warnings, []);
});

test('a full store refuses to cancel the running job of a group, and names the way on', async (t) => {
  const { other, started, until, setNospace } = await runFirst(t, () => untilEnd(t));
  await until(() => started.includes('first'));
  await setNospace(true);
  await assert.rejects(other.cancel('first'), { reason: 'no-space', maybeApplied: false, message: /first end its worker/ });
  assert.equal(await other.cancel('next'), true);
  await setNospace(false);
});

test('no worker starts the next job while a cancelled handler runs, however long that ignores its signal', async (t) => {
  let first: Job | undefined;
  const end = Promise.withResolvers<void>();
  const { other, started, until, advance, count } = await runFirst(t, (job) => {
    first = job;
    return end.promise;
  });
  await until(() => first !== undefined);
  other.work((value) => started.push(value));
  await advance(100);
  await other.cancel('first');
  // This worker finds the hold when it loads its view.
  other.work((value) => started.push(value));
  await advance(120_000);
  assert.deepEqual([started, first?.signal.aborted], [['first'], true]);
  end.resolve();
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(started, ['first', 'next']);
});

for (const event of ['times out', 'is cut off', 'is stopping'] as const)
  test(`a group goes on after a cancellation if the worker ${event}`, async (t) => {
    const { kv, connect, until, advance, disconnect } = await setUp(t);
    const [other, started, stop, end] = [connect().queue('q', text), [] as string[], new AbortController(), Promise.withResolvers<void>()];
    t.after(() => end.resolve());
    for (const id of ['a1', 'a2', 'b1']) await other.send(id, { group: id[0], id });
    const options = { concurrency: 2, ttl: '5s', signal: stop.signal, ...(event === 'times out' && { timeout: '5s' as const }) } as const;
    kv.queue('q', text).work((id) => started.push(id) && (id === 'a1' ? end.promise : untilEnd(t)), options);
    await until(() => started.length === 2);
    if (event === 'is stopping') stop.abort();
    other.work((id) => started.push(id));
    await other.cancel('a1');
    await advance(1000);
    assert.equal(started.includes('a2'), false);
    if (event === 'is stopping') end.resolve();
    if (event === 'is cut off') disconnect();
    await until(() => started.includes('a2'));
  });

test('a job that is claimed between the read and the write of its cancellation holds up its group', async (t) => {
  let txns = 0;
  const { kv, connect, until, advance } = await setUp(t, async (path, send) => {
    if (path.endsWith('/Txn') && ++txns === 2) await startWorkers();
    return send();
  });
  const [other, started] = [connect().queue('q', text), [] as string[]];
  for (const id of ['first', 'next']) await other.send(id, { group, id });
  const startWorkers = async (): Promise<void> => {
    for (let i = 0; i < 2; i++) other.work((id) => started.push(id) && untilEnd(t));
    await until(() => started.length > 0);
  };
  assert.equal(await kv.queue('q', text).cancel('first'), true);
  await advance(10_000);
  assert.deepEqual(started, ['first']);
});

test('a job that is cancelled while the response to its claim is on its way does not start', async (t) => {
  const response = Promise.withResolvers<void>();
  let claims = 0;
  const { other, started, until, count, advance } = await runFirst(
    t,
    () => undefined,
    async (path, send) => {
      const result = await send();
      if (path.endsWith('/Txn') && ++claims === 1) await response.promise;
      return result;
    },
  );
  await until(async () => (await count('q/busy/')) === 1);
  await other.cancel('first');
  await until(() => started.length > 0);
  response.resolve();
  await advance(1000);
  assert.deepEqual([started, await count('q/')], [['next'], 0]);
});

test('a worker that reloads its view stops the cancelled handler, and no other', async (t) => {
  const { kv, connect, admin, until, advance, disconnect, reconnect } = await setUp(t);
  const [other, signals] = [connect().queue('q', text), new Map<string, AbortSignal>()];
  for (const id of ['a1', 'a2', 'b1']) await other.send(id, { group: id[0], id });
  const end = Promise.withResolvers<void>();
  kv.queue('q', text).work((id, job) => signals.set(id, job.signal) && end.promise, { concurrency: 4 });
  await until(() => signals.size === 2);
  disconnect();
  await advance(100);
  await other.cancel('a1');
  await admin.compact((await admin.put('other', '')).header?.revision ?? 0);
  reconnect();
  await advance(3000);
  assert.deepEqual([signals.get('a1')?.aborted, signals.get('b1')?.aborted, signals.has('a2')], [true, false, false]);
  end.resolve();
  await until(() => signals.has('a2'));
});
