// Jobs that are replaced again and again, as in a debounce. queue.test.ts has the single replacement.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { PermanentError, type SendOptions, text } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';
import { slowTest } from '../test-support/tier.ts';

const FOLLOW_UP = { id: 'page', onDuplicate: 'replace', followUp: true } as const;

test('runs that fail under steady follow-ups are reported, until one succeeds', async (t) => {
  const { kv, until, count, warnings } = await setUp(t);
  const queue = kv.queue('q', text);
  const errors: unknown[] = [];
  await queue.send('', FOLLOW_UP);
  queue.work(async () => {
    if (errors.length < 3) await queue.send('', FOLLOW_UP);
    const run = errors.push((await queue.get('page'))?.error?.message);
    if (run <= 2) throw run === 1 ? new Error('failure 1') : new PermanentError('failure 2');
  });
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(errors, [undefined, 'failure 1', 'failure 2', undefined]);
  assert.deepEqual(
    warnings,
    [1, 2].map((run) => `queue q: job page failed and has a follow-up, attempt 1 of 5: failure ${run}`),
  );
});

test('a transaction follows up a running job, or rejects and writes nothing', async (t) => {
  const { kv, until, count } = await setUp(t);
  const [queue, runs, mayEnd] = [kv.queue('q', text), [] as string[], Promise.withResolvers<void>()];
  const save = (value: string, options: SendOptions): Promise<void> =>
    kv.transaction(async (tx) => {
      tx.set('page', value);
      tx.send(queue, value, { id: 'page', ...options });
    });
  queue.work((value) => runs.push(value) && mayEnd.promise, { concurrency: 2 });
  await save('first', { onDuplicate: 'throw' });
  await until(() => runs.length === 1);
  for (const onDuplicate of ['throw', 'replace'] as const) await assert.rejects(save('dropped', { onDuplicate }), { code: 'conflict' });
  assert.equal(await kv.get('page'), 'first');
  await Promise.all([save('second', FOLLOW_UP), save('second', FOLLOW_UP)]);
  mayEnd.resolve();
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(runs, ['first', 'second']);
});

test('a transaction runs again if the duplicate appears before its commit', async (t) => {
  let beforeCommit: (() => Promise<unknown>) | undefined;
  const { kv, client } = await setUp(t);
  const queue = kv.queue('q', text);
  const txn = client.txn.bind(client);
  t.mock.method(client, 'txn', async (...[request, options]: Parameters<typeof txn>) => {
    const [response, interfere] = [await txn(request, options), beforeCommit];
    beforeCommit = undefined;
    await interfere?.();
    return response;
  });
  beforeCommit = () => queue.send('other', { id: 'a', delay: '1h' });
  await kv.transaction(async (tx) => tx.send(queue, 'own', { id: 'a', onDuplicate: 'replace' }));
  beforeCommit = () => queue.send('other', { id: 'b', delay: '1h' });
  await assert.rejects(
    kv.transaction(async (tx) => tx.send(queue, 'own', { id: 'b', onDuplicate: 'throw' })),
    { code: 'conflict' },
  );
  assert.deepEqual([(await queue.get('a'))?.value, (await queue.counts()).delayed], ['own', 1]);
});

test('the sends of one ID in a transaction act in order, and 29 replacements fit', async (t) => {
  const { kv } = await setUp(t);
  const queue = kv.queue('q', text);
  const sendAll = (...modes: SendOptions['onDuplicate'][]): Promise<void> =>
    kv.transaction(async (tx) => modes.forEach((onDuplicate, i) => tx.send(queue, `${i}`, { id: '0', onDuplicate })));
  await assert.rejects(sendAll('ignore', 'throw'), { code: 'conflict' });
  await sendAll('throw', 'replace', 'ignore');
  await assert.rejects(sendAll('throw', 'replace'), { code: 'conflict' });
  assert.equal((await queue.get('0'))?.value, '1');
  for (const value of ['a', 'b'])
    await kv.transaction(async (tx) => Array.from({ length: 29 }, (_, i) => tx.send(queue, value, { id: `${i}`, onDuplicate: 'replace' })));
  assert.equal((await queue.get('28'))?.value, 'b');
});

const DEBOUNCE = { ...FOLLOW_UP, delay: '5s', maxDelay: '10s' } as const;

slowTest('maxDelay ends a steady debounce, and counts anew once the job has started', async (t) => {
  const { kv, advance, until, count, now } = await setUp(t);
  const queue = kv.queue('q', text);
  // The clock also follows real time, so the delays are far longer than the test runs.
  const [unitMs, slow] = [120_000, { ...FOLLOW_UP, delay: '10m', maxDelay: '20m' } as const];
  const [runs, mayEnd] = [[] as string[], Promise.withResolvers<void>()];
  queue.work((value, { attempt }) => runs.push(`${value} ${attempt}`) && mayEnd.promise);
  for (const run of [1, 2]) {
    const startMs = now();
    for (let i = 0; i < 4; i++) {
      if (i > 0) await advance(3 * unitMs);
      await (i % 2 === 0 ? queue.send(`${run}.${i}`, slow) : kv.transaction(async (tx) => tx.send(queue, `${run}.${i}`, slow)));
    }
    const { due, attempts } = (await queue.get('page')) ?? {};
    assert.deepEqual([Math.round((Number(due) - startMs) / unitMs), attempts], [10, 0]);
    // The second round is a follow-up of the first.
    if (run === 2) mayEnd.resolve();
    await advance(unitMs);
    await until(() => runs.length === run);
  }
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(runs, ['1.3 1', '2.3 1']);
  await assert.rejects(queue.send('', { id: 'a', maxDelay: '1s' }), { name: 'TypeError', message: /maxDelay needs/ });
});

test('a job that has reached its maxDelay starts although it is replaced before every claim', async (t) => {
  const { kv, client, until } = await setUp(t);
  const queue = kv.queue('q', text);
  const txn = client.txn.bind(client);
  const runs: string[] = [];
  t.mock.method(client, 'txn', async (...[request, options]: Parameters<typeof txn>) => {
    const isFromWorker = request.success?.[0]?.request?.case === 'requestTxn';
    if (isFromWorker && runs.length === 0) await queue.send('last', DEBOUNCE);
    return txn(request, options);
  });
  await queue.send('first', { ...DEBOUNCE, delay: '1h' });
  await using _worker = queue.work((value) => runs.push(value));
  await until(() => runs.length > 0);
  assert.deepEqual(runs, ['last']);
});

test('a follow-up with maxDelay runs once although it replaced a claim whose response was lost', async (t) => {
  let onClaim: (() => Promise<unknown>) | undefined;
  const { kv, admin, until, count } = await setUp(t, async (path, send) => {
    const [response, replace] = [await send(), onClaim];
    if (replace === undefined || !path.endsWith('/Txn') || (await admin.get('q/busy/page')).count === 0) return response;
    onClaim = undefined;
    await replace();
    throw new GrpcError('unavailable', 'connection reset');
  });
  const [queue, runs] = [kv.queue('q', text), [] as string[]];
  await queue.send('first', DEBOUNCE);
  onClaim = () => queue.send('second', DEBOUNCE);
  queue.work((value, { attempt }) => runs.push(`${value} ${attempt}`));
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(runs, ['second 1']);
});
