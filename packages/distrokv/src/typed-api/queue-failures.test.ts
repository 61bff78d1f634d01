// A worker's `onFailure` and `job.isLastAttempt`, on a real member in memory with simulated time. The simulator's scenario
// `job-failures` and tests/sdk/queue-failures.test.ts kill leaders.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { type FailedAttempt, type Job, type KvError, PermanentError, PostponeError, type WorkOptions, json, text } from '@distrokv/kv';
import { setUp, track } from '../test-support/store-fixture.ts';

const forever = new Promise<never>(() => undefined);
const summarize = ({ job, isDead }: FailedAttempt<unknown>): string => `${job.id} ${job.attempt} ${isDead ? 'dead' : 'retried'}`;

test('each kind of failure is reported once it is stored, and no other end of a run is', async (t) => {
  const { kv, admin, until, count, advance } = await setUp(t);
  const queue = kv.queue('q', json<string[]>(), { results: json<number>() });
  const [reports, lastAttempts] = [[] as unknown[][], [] as unknown[]];
  const thrown = new Error('no');
  let postponements = 0;
  const handlers: Record<string, (job: Job) => unknown> = {
    throws: (job) => lastAttempts.push(job.isLastAttempt) && Promise.reject(thrown),
    permanent: () => Promise.reject(new PermanentError('never')),
    slow: () => forever,
    unencodable: () => 1n,
    postponed: () => (postponements++ === 0 ? Promise.reject(new PostponeError('1s')) : 1),
    cancelled: (job) => queue.cancel(job.id).then(() => Promise.reject(thrown)),
  };
  for (const id of [...Object.keys(handlers), 'undecodable', 'crashed']) await queue.send([id], { id });
  const { kvs } = await admin.get('q/todo/', { prefix: true });
  await admin.put(kvs.find(({ value }) => Buffer.from(value).includes('undecodable'))?.key ?? assert.fail(), '{');
  await admin.put('q/tries/crashed', JSON.stringify({ attempt: 2, crashes: 0, alone: true }));
  queue.work((value, job) => handlers[value.pop() ?? '']?.(job) as number, {
    ...({ concurrency: 10, attempts: 2, timeout: '2s', backoff: () => '10s' } as const),
    async onFailure(failure) {
      const { value, job, error } = failure;
      const cause = error === thrown ? 'thrown' : ((error as KvError).code ?? (error as Error).name);
      reports.push([summarize(failure), value?.[0], cause, (await queue.get(job.id))?.state]);
    },
  });
  await until(async () => (await count('q/todo/')) === 0 && reports.length >= 9);
  await advance(1000);
  assert.deepEqual(
    reports.sort((a, b) => String(a[0]).localeCompare(String(b[0]))),
    [
      ['crashed 2 dead', 'crashed', 'lost', 'dead'],
      ['permanent 1 dead', 'permanent', 'PermanentError', 'dead'],
      ['slow 1 retried', 'slow', 'lost', 'delayed'],
      ['slow 2 dead', 'slow', 'lost', 'dead'],
      ['throws 1 retried', 'throws', 'thrown', 'delayed'],
      ['throws 2 dead', 'throws', 'thrown', 'dead'],
      ['undecodable 1 retried', undefined, 'SyntaxError', 'delayed'],
      ['undecodable 2 dead', undefined, 'SyntaxError', 'dead'],
      ['unencodable 1 dead', 'unencodable', 'PermanentError', 'dead'],
    ],
  );
  assert.deepEqual(lastAttempts, [false, true]);
});

test('the last attempt of a job that a follow-up has replaced is not reported as dead', async (t) => {
  const { kv, until, count } = await setUp(t);
  const [queue, reports] = [kv.queue('q', text), [] as string[]];
  const handler = async (value: string): Promise<void> => {
    if (value === 'new') return;
    await queue.send('new', { id: 'job', onDuplicate: 'replace', followUp: true });
    throw new Error('no');
  };
  await queue.send('old', { id: 'job' });
  queue.work(handler, { attempts: 1, onFailure: (failure) => reports.push(summarize(failure)) });
  await until(async () => (await count('q/')) === 0 && reports.length > 0);
  assert.deepEqual(reports, ['job 1 retried']);
});

test('close waits for onFailure, which can still write, but no job does', async (t) => {
  const { kv, until, advance, count } = await setUp(t);
  const [queue, gate] = [kv.queue('q', text), Promise.withResolvers<void>()];
  for (const value of ['a', 'b']) await queue.send(value);
  queue.work(() => Promise.reject(new Error('no')), {
    attempts: 1,
    globalConcurrency: 1,
    onFailure: ({ value }) => gate.promise.then(() => kv.set(`failed/${value}`, '')),
  });
  await until(async () => (await count('q/dead/')) === 2);
  const closing = track(kv.close());
  await advance(10_000);
  assert.equal(closing.state, 'pending');
  gate.resolve();
  await until(() => closing.state === 'resolved');
  assert.equal(await count('failed/'), 2);
});

test('a failure of onFailure is only a warning, and the option must be a function', async (t) => {
  const { kv, until, warnings } = await setUp(t);
  const queue = kv.queue('q', text);
  assert.throws(() => queue.work(() => undefined, { onFailure: 'log' as never }), /onFailure must be a function/);
  await queue.send('', { id: 'job' });
  const worker = queue.work(() => Promise.reject(new Error('no')), {
    attempts: 2,
    onFailure: ({ isDead }) => (isDead ? Promise.reject(new Error('rejected')) : assert.fail('thrown')),
  });
  const ended = track(worker.ended);
  await until(() => warnings.length === 4);
  const expected = ['thrown', 'rejected'].map((message) => `queue q: job job failed, and so did onFailure: ${message}`);
  assert.deepEqual([warnings.filter((warning) => warning.includes('onFailure')), ended.state], [expected, 'pending']);
});

// What happens while the worker waits in vain for the response to its acknowledgement.
for (const [isStored, meanwhile, expected] of [
  [true, [], 'reported'],
  [true, ['cancel'], 'reported'],
  [true, ['cancel', 'compact'], 'warned'],
  [true, ['cancel', 'expire'], 'reported'],
  [true, ['cancel', 'compact', 'expire'], 'warned'],
  [false, [], 'reported'],
  [false, ['cancel'], 'ignored'],
  [false, ['cancel', 'compact'], 'warned'],
  [false, ['cancel', 'expire'], 'ignored'],
] as const)
  for (const attempts of [1, 2])
    test(`a failure with ${attempts - 1} attempts left whose ${isStored ? 'response' : 'request'} is lost is ${expected} after [${meanwhile.join()}]`, async (t) => {
      const loss = Promise.withResolvers<void>();
      let step: 'running' | 'failed' | 'sent' = 'running';
      const { kv, admin, connect, until, advance, warnings, disconnect, reconnect } = await setUp(t, async (path, send) => {
        if (step !== 'failed' || !path.endsWith('/Txn')) return send();
        await send(isStored ? undefined : 'request');
        step = 'sent';
        await loss.promise;
        throw new GrpcError('unavailable', 'etcdserver: request timed out');
      });
      const [other, reports] = [connect().queue('q', text), [] as string[]];
      const write = async (): Promise<number> => (await admin.put('other', '')).header?.revision ?? 0;
      await other.send('', { id: 'job' });
      const handler = async (): Promise<void> => {
        for (let i = 0; i < 3; i++) await write();
        step = 'failed';
        throw new Error('no');
      };
      kv.queue('q', text).work(handler, {
        attempts,
        ttl: '2s',
        backoff: () => '1h',
        onFailure: (failure) => reports.push(summarize(failure)),
      });
      await until(() => step === 'sent');
      for (const event of meanwhile) {
        if (event === 'cancel') await other.cancel('job');
        const revision = await write();
        if (event === 'compact') await admin.compact(revision);
        if (event !== 'expire') continue;
        disconnect();
        await advance(4000);
        reconnect();
      }
      const countWarnings = (): number => warnings.filter((warning) => warning.includes('onFailure')).length;
      loss.resolve();
      await until(() => expected === 'ignored' || reports.length + countWarnings() > 0);
      await advance(5000);
      assert.deepEqual(reports, expected === 'reported' ? [`job 1 ${attempts === 1 ? 'dead' : 'retried'}`] : []);
      assert.equal(countWarnings(), Number(expected === 'warned'));
    });

test("a wrapper can keep any queue's options as plain WorkOptions, and onFailure can throw a value that has no text", async (t) => {
  const { kv, until } = await setUp(t);
  const queue = kv.queue('q', text);
  const work: typeof queue.work = (handler, options) => {
    const plain: WorkOptions = { onFailure: undefined, attempts: 1, ...options };
    return queue.work(handler, plain);
  };
  let calls = 0;
  const worker = work(() => Promise.reject(Object.create(null)), { onFailure: ({ error }) => ++calls && Promise.reject(error) });
  await queue.send('v');
  await until(async () => calls === 1);
  await worker[Symbol.asyncDispose]();
});
