// The features of a job queue, on a real member in memory with simulated time. tests/sdk/queue.test.ts has the tests
// that need real servers or processes.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { ClientError } from '@distrokv/client';
import { GrpcError } from '@distrokv/grpc';
import { type Job, type JobState, PermanentError, PostponeError, type Queue, json, text } from '@distrokv/kv';
import { type Fixture, setUp, track } from '../test-support/store-fixture.ts';
import { slowTest } from '../test-support/tier.ts';

interface QueueFixture extends Fixture {
  readonly queue: Queue<string>;
  readonly untilState: (id: string, state: JobState | undefined) => Promise<void>;
  /** Resolves when the queue has no keys left. */
  readonly untilEmpty: () => Promise<void>;
}

async function setUpQueue(t: TestContext): Promise<QueueFixture> {
  const fixture = await setUp(t);
  const queue = fixture.kv.queue('q', text);
  return {
    ...fixture,
    queue,
    untilState: (id, state) => fixture.until(async () => (await queue.get(id))?.state === state),
    untilEmpty: () => fixture.until(async () => (await fixture.count('q/')) === 0),
  };
}

const aborted = ({ signal }: Job): Promise<unknown> => new Promise((resolve) => signal.addEventListener('abort', resolve));

test('a failed job waits for its backoff, dies with its reason, and can be retried', async (t) => {
  const { queue, advance, untilState, untilEmpty } = await setUpQueue(t);
  const attempts: number[] = [];
  const handler = (_: string, { attempt }: Job): void => {
    if (attempts.push(attempt) <= 2) throw new Error(`failure ${attempt}`, { cause: new Error('the root cause') });
  };
  queue.work(handler, { attempts: 2, backoff: (attempt) => `${10 * attempt}s` });
  const id = await queue.send('mail', { priority: 3 });
  await untilState(id, 'delayed');
  await advance(9000);
  assert.deepEqual([attempts, (await queue.get(id))?.error?.message], [[1], 'failure 1']);
  await untilState(id, 'dead');
  const [dead] = await queue.list('dead').toArray();
  assert.deepEqual([dead?.id, dead?.value, dead?.attempts, dead?.priority, dead?.error?.message], [id, 'mail', 2, 3, 'failure 2']);
  assert.match(dead?.error?.stack ?? '', /queue\.test[^]*Caused by: Error: the root cause/);
  assert.deepEqual([await queue.retry(id), await queue.retry(id)], [true, false]);
  await untilEmpty();
  assert.deepEqual(attempts, [1, 2, 1]);
});

test('a permanent error is not retried, any thrown value is recorded, and deleting dead jobs leaves nothing', async (t) => {
  const { queue, until, count, warnings } = await setUpQueue(t);
  const circular: Record<string, unknown> = {};
  circular['self'] = circular;
  const thrown: Record<string, unknown> = { a: new PermanentError('x'.repeat(5000)), b: { status: 503 }, c: circular, d: undefined };
  const backoff = (): never => assert.fail('a broken backoff');
  queue.work((value) => Promise.reject(thrown[value]), { attempts: 2, backoff });
  for (const id of Object.keys(thrown)) await queue.send(id, { id });
  await until(async () => (await queue.counts()).dead === 4);
  assert.deepEqual(
    (await queue.list('dead').toArray()).map(({ attempts, error }) => [attempts, error?.message]),
    [
      [1, 'x'.repeat(1000)],
      [2, '{"status":503}'],
      [2, 'the handler threw a value that cannot be converted to a string'],
      [2, 'undefined'],
    ],
  );
  assert.match(warnings.join('\n'), /job b is retried after the default delay.*a broken backoff/);
  await queue.dead.delete('a');
  await queue.cancel('b');
  assert.equal(await count('q/'), 4);
  await queue.dead.clear({});
  assert.equal(await count('q/'), 0);
});

test('an attempt that exceeds its timeout fails, frees its slot and cannot write', async (t) => {
  const { kv, queue, untilState } = await setUpQueue(t);
  const jobs: Job[] = [];
  queue.work((value, job) => (value === 'hangs' ? new Promise(() => jobs.push(job)) : undefined), { attempts: 1, timeout: '5s' });
  const [hangs, next] = [await queue.send('hangs'), await queue.send('next')];
  await untilState(next, undefined);
  assert.match((await queue.get(hangs))?.error?.message ?? '', /timeout of 5000 ms/);
  await assert.rejects(kv.set('late', '', { holding: jobs[0] }), { code: 'lost' });
});

test('due jobs start by priority and then in order, also when they are sent to a running worker', async (t) => {
  const { queue, advance, untilEmpty } = await setUpQueue(t);
  const sends = {
    low: { priority: -5 },
    a: {},
    b: { id: 'b' },
    c: {},
    high: { priority: 10 },
    late: { priority: 100, delay: '5s' },
  } as const;
  for (const [value, options] of Object.entries(sends)) await queue.send(value, options).then(() => advance(2));
  assert.deepEqual(await queue.counts(), { waiting: 5, delayed: 1, running: 0, dead: 0, paused: false });
  const values = async (state: JobState, limit?: number): Promise<unknown> =>
    (await queue.list(state, { limit }).toArray()).map(({ value }) => value);
  assert.deepEqual([await values('waiting', 2), await values('delayed')], [['high', 'a'], ['late']]);
  const ran: string[] = [];
  queue.work(async (value) => {
    ran.push(value);
    if (value === 'a') await queue.send('urgent', { priority: 2 }).then(() => advance(2));
  });
  await untilEmpty();
  assert.deepEqual(ran, ['high', 'a', 'urgent', 'b', 'c', 'low', 'late']);
});

test("a caller's ID deduplicates while its job is unfinished, also in a transaction", async (t) => {
  const { kv, queue, untilState } = await setUpQueue(t);
  const id = 'user/é\n1';
  await kv.transaction(async (tx) => ['first', 'second'].forEach((value) => tx.send(queue, value, { id })));
  assert.equal(await queue.send('third', { id, priority: 1 }), id);
  const ran: string[] = [];
  queue.work((value) => assert.ok(ran.push(value) > 1), { attempts: 1 });
  await untilState(id, 'dead');
  await assert.rejects(queue.send('fourth', { id }), { code: 'conflict' });
  await queue.retry(id);
  await untilState(id, undefined);
  await queue.send('fifth', { id });
  await untilState(id, undefined);
  assert.deepEqual(ran, ['first', 'first', 'fifth']);
});

test('cancel removes a delayed or running job, and a running job reports its progress until then', async (t) => {
  const { queue, until, untilEmpty, advance, warnings } = await setUpQueue(t);
  const [delayed, running] = [await queue.send('a', { delay: '1h' }), await queue.send('b')];
  let ended = 0;
  queue.work(async (_, job) => {
    for (let percent = 1; percent <= 50; percent++) void job.progress({ percent });
    await aborted(job);
    ended++;
    throw new Error('aborted');
  });
  await until(async () => JSON.stringify((await queue.list('running').toArray())[0]?.progress) === '{"percent":50}');
  const waiting = queue.wait(running);
  assert.deepEqual([await queue.cancel(delayed), await queue.cancel(running), await queue.cancel(running)], [true, true, false]);
  assert.equal(await waiting, undefined);
  await until(() => ended === 1);
  await untilEmpty();
  await advance(100);
  assert.deepEqual(warnings, []);
});

test('a paused queue accepts jobs and starts none until it is resumed', async (t) => {
  const { queue, advance, untilEmpty } = await setUpQueue(t);
  const ran: string[] = [];
  queue.work((value) => ran.push(value));
  await queue.pause();
  await queue.send('a');
  await advance(5000);
  assert.deepEqual([ran, await queue.counts()], [[], { waiting: 1, delayed: 0, running: 0, dead: 0, paused: true }]);
  await queue.resume();
  await untilEmpty();
});

test('a result is kept for a time and deduplicates, and one that cannot be stored fails its job', async (t) => {
  const { kv, admin, advance, untilEmpty } = await setUpQueue(t);
  const doubles = kv.queue('q', json<number>(), { results: json<number>(), keep: '10s' });
  doubles.work(async (value) => value * 2);
  const [good, bad] = [await doubles.send(21, { id: 'good' }), await doubles.send(Number.MAX_VALUE)];
  await advance(1);
  assert.deepEqual(await doubles.wait(good), { id: good, state: 'done', result: 42 });
  assert.match((await doubles.wait(bad))?.error?.message ?? '', /result cannot be stored: JSON cannot represent Infinity/);
  await doubles.send(1, { id: good });
  assert.equal((await doubles.get(good))?.result, 42);
  assert.ok(((await admin.expiries([utf8('q/result/good')])).expiries[0]?.remainingMs ?? 0) > 0, 'the result has its own expiry');
  await doubles.cancel(bad);
  await untilEmpty();
});

test('close returns while a job waits for another job that will not start', async (t) => {
  const { kv, queue, until, untilState } = await setUpQueue(t);
  queue.work(async () => queue.wait(await queue.send('child')));
  await untilState(await queue.send('parent'), 'running');
  const closed = track(kv.close());
  await until(() => closed.state === 'resolved');
});

test('a schedule sends one job per time with two workers, and one job for the times that were missed', async (t) => {
  const { queue, advance, now, until, untilEmpty } = await setUpQueue(t);
  const options = { cron: '*/5 * * * * *' };
  await queue.schedule('tick', 'old', options);
  const [first] = await queue.schedules();
  // Stop just after a scheduled time, so that the next one does not pass while the workers start.
  await advance((first?.next.getTime() ?? 0) + 15_100 - now());
  await queue.schedule('tick', 'new', options);
  const ran: string[] = [];
  for (let i = 0; i < 2; i++) queue.work((value, { id }) => ran.push(`${value} ${id}`));
  await until(() => ran.length === 3);
  const idAt = (seconds: number): string => `new tick@${new Date((first?.next.getTime() ?? 0) + 1000 * seconds).toISOString()}`;
  assert.deepEqual(ran, [idAt(0), idAt(20), idAt(25)]);
  assert.deepEqual([await queue.unschedule('tick'), await queue.unschedule('tick')], [true, false]);
  await untilEmpty();
});

test('a schedule uses its time zone, and invalid arguments are rejected', async (t) => {
  const { kv, queue } = await setUpQueue(t);
  await queue.schedule('daily', '', { cron: '0 8 * * *', timeZone: 'Asia/Kathmandu' });
  assert.match((await queue.schedules())[0]?.next.toISOString() ?? '', /T02:15:00/);
  const invalid = [
    [() => queue.schedule('a', '', { cron: '61 * * * *' }), /cannot evaluate the cron expression "61/],
    [() => queue.schedule('a', '', { cron: '@daily', timeZone: 'Mars/Olympus' }), /time zone "Mars\/Olympus"/],
    [() => queue.schedule('a', '', { cron: '0 0 30 2 *' }), /matches no future time/],
    [() => queue.send('', { priority: 101 }), /^priority: expected an integer from -100 to 100/],
    [() => queue.send('', { id: '' }), /^id: expected 1 to 256 bytes/],
    [() => queue.send('', { id: '\ud800' }), /well-formed/],
    [() => queue.list('done' as JobState).toArray(), /must be one of waiting, delayed, running, dead/],
    [async () => kv.queue('q', text, { keep: '1h' }), /needs a codec in the results option/],
  ] as const;
  for (const [call, message] of invalid) await assert.rejects(call, { name: 'TypeError', message });
});

slowTest('a worker reads no key twice, and still runs a job that is put behind its position', async (t) => {
  const { kv, queue, client, admin, until, untilEmpty } = await setUpQueue(t);
  const jobs = 2100;
  for (let i = 0; i < jobs; i += 100) await kv.transaction(async (tx) => Array.from({ length: 100 }, () => tx.send(queue, '')));
  const reads = t.mock.method(client, 'get');
  let ran = 0;
  queue.work(() => ran++, { concurrency: 100 });
  await until(() => ran === jobs);
  await admin.put('q/todo/000000000000001/from-a-slow-clock', '');
  await queue.send('');
  await untilEmpty();
  const starts = reads.mock.calls.map(({ arguments: [key] }) => fromUtf8(key as Uint8Array)).filter((key) => /^q\/todo\/\d/.test(key));
  // The pages grow from 32 jobs, so this backlog takes four.
  assert.deepEqual([ran, starts.length, new Set(starts).size], [jobs + 2, 4, 4]);
});

test('a worker runs a job once whose claim was applied but not answered', async (t) => {
  const { queue, client, untilEmpty } = await setUpQueue(t);
  await queue.send('a');
  const txn = client.txn.bind(client);
  t.mock.method(client, 'txn').mock.mockImplementationOnce(async (request) => {
    await txn(request);
    throw new ClientError('unknown-outcome', 'connection reset');
  });
  const attempts: number[] = [];
  queue.work((_, { attempt }) => attempts.push(attempt), { ttl: '1h' });
  await untilEmpty();
  assert.deepEqual(attempts, [1]);
});

test('a job that has crashed three times beside others runs alone, across queues, but blocks others only for the TTL', async (t) => {
  const { kv, queue, admin, advance, until, untilEmpty } = await setUpQueue(t);
  const other = kv.queue('other', text);
  const events: string[] = [];
  const finishFirst = Promise.withResolvers<void>();
  other.work((value) => events.push(value) === 1 && finishFirst.promise, { concurrency: 2 });
  await other.send('first');
  await until(() => events.length === 1);
  const id = await queue.send('suspect');
  await admin.put(`q/tries/${id}`, utf8('{"attempt":1,"crashes":2,"alone":false}'));
  queue.work(
    async (value, { attempt }) => {
      events.push(`${value} ${attempt}`);
      return other.wait(await other.send('child'));
    },
    { ttl: '10s' },
  );
  await until(async () => (await queue.counts()).waiting === 1);
  await advance(5000);
  assert.deepEqual(events, ['first']);
  finishFirst.resolve();
  await until(() => events.length === 2);
  await advance(5000);
  assert.deepEqual(events, ['first', 'suspect 1']);
  await untilEmpty();
  assert.equal(events.at(-1), 'child');
});

test('other queues get a turn between isolated jobs', async (t) => {
  const { kv, queue, admin, until, untilEmpty } = await setUpQueue(t);
  for (let i = 0; i < 3; i++) await admin.put(`q/tries/${await queue.send('suspect')}`, '{"attempt":1,"crashes":2,"alone":false}');
  const other = kv.queue('other', text);
  const ran: string[] = [];
  const finish = Promise.withResolvers<void>();
  other.work((value) => ran.push(value));
  queue.work((value) => ran.push(value) === 1 && finish.promise, { concurrency: 3 });
  await until(() => ran.length === 1);
  await other.send('mail', { priority: 1 });
  let steps = 0;
  await until(() => ++steps > 3);
  finish.resolve();
  await untilEmpty();
  assert.deepEqual(ran, ['suspect', 'mail', 'suspect', 'suspect']);
});

test('close hands back the jobs that it interrupts, without using an attempt', async (t) => {
  const { kv, queue, admin, until, count } = await setUpQueue(t);
  const handlers: Record<string, (job: Job) => Promise<unknown>> = {
    returns: aborted,
    hangs: () => new Promise(() => undefined),
    waits: async () => queue.wait(await queue.send('child', { delay: '1h' })),
  };
  for (const id of Object.keys(handlers)) await queue.send(id, { id });
  await admin.put('q/tries/hangs', '{"attempt":1,"crashes":1,"alone":true}');
  const worker = queue.work((value, job) => handlers[value]?.(job), { concurrency: 3, attempts: 2 });
  await until(async () => (await count('q/busy/')) === 3);
  const closed = track(Promise.all([kv.close({ timeout: '8s' }), worker.ended]));
  await until(() => closed.state === 'resolved');
  assert.deepEqual([await count('q/todo/'), await count('q/busy/'), await count('q/error/')], [4, 0, 0]);
  const tries = (await admin.get('q/tries/', { prefix: true })).kvs.map(({ value }) => fromUtf8(value));
  assert.deepEqual(tries, ['{"attempt":1,"crashes":1,"alone":true}']);
});

test('a finished job is done if the server still has the claim that its worker believes lost', async (t) => {
  const { queue, client, untilEmpty } = await setUpQueue(t);
  const lost = new AbortController();
  const lease = client.lease.bind(client);
  t.mock.method(client, 'lease').mock.mockImplementationOnce(async (options) => ({ ...(await lease(options)), signal: lost.signal }));
  await queue.send('a');
  queue.work(() => lost.abort(), { attempts: 1 });
  await untilEmpty();
});

test('a job that finishes after its lease has ended is done, unless it was claimed again', async (t) => {
  const { queue, admin, advance, until, untilState } = await setUpQueue(t);
  const finishes: (() => void)[] = [];
  const work = (): unknown => queue.work(() => new Promise<void>((resolve) => finishes.push(resolve)), { ttl: '3s' });
  const startAndRevoke = async (id: string, runs: number): Promise<void> => {
    await queue.send('', { id });
    await until(() => finishes.length === runs);
    for (const { lease } of (await admin.get(`q/busy/${id}`)).kvs) await admin.leaseRevoke(lease);
  };
  work();
  await startAndRevoke('a', 1);
  finishes[0]?.();
  await untilState('a', undefined);
  await startAndRevoke('b', 2);
  work();
  await until(() => finishes.length === 3);
  finishes[1]?.();
  await advance(500);
  assert.equal((await queue.get('b'))?.state, 'running');
  finishes[2]?.();
  await untilState('b', undefined);
});

test('send reports or replaces a duplicate, also of a generated ID, and takes a date as its delay', async (t) => {
  const { queue, now, untilState, untilEmpty } = await setUpQueue(t);
  const id = await queue.send('a');
  await assert.rejects(queue.send('b', { id, onDuplicate: 'throw' }), { code: 'conflict' });
  const delay = new Date(now() + 3_600_000);
  for (const value of ['c', 'd']) await queue.send(value, { id, delay, onDuplicate: 'replace' });
  const job = await queue.get(id);
  assert.deepEqual([job?.value, job?.due, (await queue.counts()).waiting], ['d', delay, 0]);
  const finish = Promise.withResolvers<void>();
  queue.work((value) => (value === 'fails' ? assert.fail() : finish.promise), { attempts: 1 });
  await queue.send('fails', { id, delay: new Date(0), onDuplicate: 'replace' });
  await untilState(id, 'dead');
  await queue.send('e', { id, onDuplicate: 'replace' });
  await untilState(id, 'running');
  await assert.rejects(queue.send('f', { id, onDuplicate: 'replace' }), { code: 'conflict' });
  finish.resolve();
  await queue.send('g', { id: 'new', onDuplicate: 'throw' });
  await untilEmpty();
  await assert.rejects(queue.send('', { onDuplicate: 'replace' }), /needs the id option/);
  await assert.rejects(queue.send('', { delay: new Date(Number.NaN) }), /valid date/);
});

test('globalConcurrency limits the jobs of all workers together', async (t) => {
  const { queue, advance, until, untilEmpty } = await setUpQueue(t);
  for (let i = 0; i < 9; i++) await queue.send('');
  const running: (() => void)[] = [];
  for (let i = 0; i < 3; i++)
    queue.work(() => new Promise<void>((resolve) => running.push(resolve)), { concurrency: 2, globalConcurrency: 3 });
  for (let round = 0; round < 3; round++) {
    await until(() => running.length >= 3);
    await advance(1000);
    assert.equal(running.length, 3);
    for (const finish of running.splice(0)) finish();
  }
  await untilEmpty();
});

test('a schedule accepts a step from a number, and keeps a listed time that daylight saving time skips', async (t) => {
  const { queue } = await setUpQueue(t);
  await queue.schedule('a', '', { cron: '0 7/5 0 1 1 * 2099' });
  await queue.schedule('b', '', { cron: '0 30 2,14 29 3 * 2099', timeZone: 'Europe/Paris' });
  assert.deepEqual(
    (await queue.schedules()).map(({ next }) => next.toISOString()),
    ['2099-01-01T00:07:00.000Z', '2099-03-29T01:00:00.000Z'],
  );
});

test('schedules that are due together share requests', async (t) => {
  const { queue, client, advance, until, count } = await setUpQueue(t);
  for (let i = 0; i < 30; i++) await queue.schedule(`s${i}`, '', { cron: '*/10 * * * * *' });
  await advance(10_000);
  const txns = t.mock.method(client, 'txn');
  queue.work((_, job) => aborted(job));
  await until(async () => (await count('q/todo/')) >= 30);
  assert.ok(txns.mock.callCount() < 10);
});

test('the error for too many jobs in a transaction counts operations as the server does', async (t) => {
  const { kv, queue } = await setUpQueue(t);
  const send = (length: number): Promise<unknown> =>
    kv.transaction(async (tx) => Array.from({ length }, (_, i) => tx.send(queue, '', { id: `${i}` })));
  await assert.rejects(send(126), /it has 129, and the default limit is 128/);
  await send(125);
});

for (const ending of ['returns', 'throws', 'is postponed', 'loses its worker'] as const)
  test(`sends during a run that ${ending} result in one follow-up, with the last value and all attempts`, async (t) => {
    const { kv, admin, until, advance, count } = await setUp(t);
    const queue = kv.queue('q', text);
    const send = (value: string): Promise<string> => queue.send(value, { id: 'page', delay: '5s', onDuplicate: 'replace', followUp: true });
    const [runs, mayEnd] = [[] as string[], Promise.withResolvers<void>()];
    const handler = async (value: string, { attempt }: Job): Promise<void> => {
      if (runs.push(`${value} ${attempt}`) > 1) return;
      await mayEnd.promise;
      if (ending !== 'returns') throw ending === 'throws' ? new PermanentError('failed') : new PostponeError('1h');
    };
    queue.work(handler, { concurrency: 2 });
    await send('first');
    await until(() => runs.length === 1);
    await queue.send('other', { delay: '1h', id: 'other' });
    for (const value of ['second', 'third']) await send(value);
    assert.deepEqual(await queue.counts(), { waiting: 0, delayed: 1, running: 1, dead: 0, paused: false });
    await queue.cancel('other');
    await advance(10_000);
    assert.deepEqual(runs, ['first 1']);
    if (ending === 'loses its worker') await admin.leaseRevoke((await admin.get('q/busy/page')).kvs[0]?.lease ?? 0n);
    mayEnd.resolve();
    await until(async () => (await count('q/')) === 0);
    assert.deepEqual(runs, ['first 1', 'third 1']);
  });

test('a follow-up runs although it replaced a claim whose response was lost', async (t) => {
  let onClaim: (() => Promise<unknown>) | undefined;
  const { kv, admin, until, count } = await setUp(t, async (path, send) => {
    const response = await send();
    if (onClaim === undefined || !path.endsWith('/Txn') || (await admin.get('q/busy/a')).count === 0) return response;
    const replace = onClaim;
    onClaim = undefined;
    await replace();
    throw new GrpcError('unavailable', 'connection reset');
  });
  const [queue, runs] = [kv.queue('q', text), [] as string[]];
  await queue.send('first', { id: 'a' });
  onClaim = () => queue.send('second', { id: 'a', onDuplicate: 'replace', followUp: true });
  queue.work((value) => void runs.push(value));
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(runs, ['second']);
  await assert.rejects(queue.send('', { id: 'a', followUp: true }), { name: 'TypeError', message: /needs onDuplicate: 'replace'/ });
});

test('a postponed job runs later, and uses no attempt', async (t) => {
  const { kv, until, count, now, warnings } = await setUp(t);
  const queue = kv.queue('q', text);
  const [id, attempts, startMs] = [await queue.send(''), [] as number[], now()];
  const endings = [() => new PostponeError('5s'), () => new Error('failed'), () => new PostponeError(new Date(now() + 5000))];
  queue.work(
    (_value, { attempt }) => {
      const ending = endings[attempts.push(attempt) - 1];
      if (ending !== undefined) throw ending();
    },
    { attempts: 2 },
  );
  await until(async () => (await queue.get(id))?.state === 'delayed');
  assert.deepEqual([(await queue.get(id))?.attempts, (await queue.get(id))?.error], [0, undefined]);
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual([attempts, warnings.length, now() - startMs >= 10_000], [[1, 1, 2, 2], 1, true]);
  assert.throws(() => new PostponeError('soon' as never), { name: 'TypeError', message: /^delay: / });
});

test('a call on one job gives up at a rate limit after its timeout, and a listing does not', async (t) => {
  let isLimited = false;
  const { kv, until } = await setUp(t, (path, send) =>
    isLimited && path.endsWith('/Txn') ? Promise.reject(new GrpcError('resource-exhausted', 'etcdserver: too many requests')) : send(),
  );
  const queue = kv.queue('q', text);
  const id = await queue.send('');
  isLimited = true;
  const [listing, ...calls] = [queue.list('waiting').toArray(), queue.get(id), queue.cancel(id)].map(track);
  await until(() => calls.every(({ state }) => state === 'refused'));
  isLimited = false;
  await until(() => listing?.state === 'resolved');
});
