// What a group does when its running job is cancelled, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { deferred } from '@distrokv/base';
import { type Job, type Queue, text } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp } from '../test-support/store-fixture.ts';

const group = 'a';
const GRACE_MS = 5000;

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
  const cleanup = deferred<void>();
  const { other, started, until, advance, now, warnings } = await runFirst(t, (job) => {
    ({ signal } = job);
    return cleanup.promise;
  });
  await until(() => signal !== undefined);
  const cancelledMs = now();
  await other.cancel('first');
  await other.send('other group', { group: 'b' });
  await until(() => started.includes('other group'));
  assert.equal(signal?.aborted, true);
  await advance(1000);
  assert.deepEqual(started, ['first', 'other group']);
  cleanup.reject(signal.reason);
  await until(() => started.includes('next'));
  assert.deepEqual([now() - cancelledMs < GRACE_MS, warnings], [true, []]);
});

test('a handler that has not used its signal does not hold up its group, and finds the signal aborted later', async (t) => {
  let first: Job | undefined;
  const { other, started, until, now } = await runFirst(t, (job) => {
    first = job;
    return untilEnd(t);
  });
  await until(() => first !== undefined);
  const cancelledMs = now();
  await other.cancel('first');
  await until(() => started.includes('next'));
  assert.deepEqual([now() - cancelledMs < GRACE_MS, first?.signal.aborted], [true, true]);
});

test('a handler that cancels its own job and waits for the next one holds up its group for five seconds', async (t) => {
  let hasEnded = false;
  const { started, until, now } = await runFirst(t, async ({ id, signal }, queue) => {
    await queue.cancel(id);
    await queue.wait('next');
    hasEnded = signal.aborted;
  });
  const startedMs = now();
  await until(() => hasEnded);
  assert.deepEqual([started, now() - startedMs >= GRACE_MS], [['first', 'next'], true]);
});

test('a job that is cancelled while the response to its claim is on its way does not start', async (t) => {
  const response = deferred<void>();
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
  kv.queue('q', text).work((id, job) => signals.set(id, job.signal) && untilEnd(t), { concurrency: 4 });
  await until(() => signals.size === 2);
  disconnect();
  await advance(100);
  await other.cancel('a1');
  await admin.compact((await admin.put('other', '')).header?.revision ?? 0);
  reconnect();
  await advance(3000);
  assert.deepEqual([signals.get('a1')?.aborted, signals.get('b1')?.aborted, signals.has('a2')], [true, false, false]);
  await until(() => signals.has('a2'));
});
