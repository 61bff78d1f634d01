// A worker's `onDead` and `keepDead`, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError, json, text } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';

for (const steps of [false, true]) {
  const options = (steps ? { steps } : {}) as object;
  const [kind, folder] = steps ? ['with steps', 'q/dead-steps/'] : ['without steps', 'q/dead/'];

  test(`onDead writes in the revision in which a job ${kind} dies, whatever the cause`, async (t) => {
    const { kv, admin, until, count } = await setUp(t);
    const queue = kv.queue('q', json<string>(), { ...options, results: json<number>() });
    const handlers: Record<string, () => unknown> = {
      throws: () => Promise.reject(new Error('no')),
      permanent: () => Promise.reject(new PermanentError('never')),
      slow: () => new Promise(() => undefined),
      unencodable: () => 1n,
      cancelled: () => queue.cancel('cancelled').then(() => Promise.reject(new PermanentError('late'))),
      succeeds: () => 1,
    };
    for (const id of [...Object.keys(handlers), 'crashed']) await queue.send(id, { id });
    await kv.queue('q', text, options).send('{', { id: 'undecodable' });
    await admin.put('q/tries/crashed', JSON.stringify({ attempt: 2, crashes: 0, alone: true }));
    queue.work((id) => handlers[id]?.() as number, {
      ...({ concurrency: 10, attempts: 2, timeout: '2s' } as const),
      onDead: (tx, { id, value }) => tx.set(`marked/${id}`, String(value)),
    });
    await until(async () => (await count('q/todo/')) === 0);
    const revisions = async (prefix: string): Promise<unknown[]> =>
      (await admin.get(prefix, { prefix: true })).kvs.map(({ key, modRevision }) => [
        Buffer.from(key).toString().slice(prefix.length),
        modRevision,
      ]);
    assert.deepEqual(await revisions('marked/'), await revisions(folder));
    const values = (await kv.list({ prefix: 'marked/' }).toArray()).map(([, value]) => value);
    assert.deepEqual(values, ['crashed', 'permanent', 'slow', 'throws', 'undefined', 'unencodable']);
  });

  test(`while onDead fails, a job ${kind} is neither dead nor run again`, async (t) => {
    const { kv, until, count, warnings } = await setUp(t);
    const queue = kv.queue('q', text, options);
    const events: string[] = [];
    queue.work(() => events.push('handler') && Promise.reject(new PermanentError('no')), {
      onFailure: ({ isDead }) => events.push(`reported ${isDead}`),
      onDead(tx, { error, attempts }) {
        tx.increment('marked');
        if (events.push(`onDead ${error.message} ${attempts}`) === 2) throw new Error('a bug');
      },
    });
    await queue.send('', { id: 'job' });
    await until(async () => (await queue.get('job'))?.state === 'delayed');
    assert.match(warnings.join(), /onDead has failed and must run again: a bug/);
    await until(async () => (await count(folder)) === 1 && events.length === 4);
    assert.deepEqual([events, await kv.get('marked')], [['handler', 'onDead no 1', 'onDead no 1', 'reported true'], '1']);
  });

  test(`onDead can neither cancel nor send its own job ${kind}`, async (t) => {
    const { kv, until, warnings } = await setUp(t);
    const queue = kv.queue('q', text, options);
    queue.work(() => Promise.reject(new PermanentError('no')), {
      onDead: (tx, { id }) => (id === 'cancel' ? tx.cancel(queue, id) : tx.send(queue, '', { id })),
    });
    for (const id of ['cancel', 'send']) {
      await queue.send('', { id });
      await until(async () => (await queue.get(id))?.state === 'delayed');
    }
    assert.match(warnings.join(), /onDead cannot cancel their own job/);
  });

  test(`an onDead that writes too much runs once and leaves a job ${kind} alive, unless the job is what does not fit`, async (t) => {
    const { kv, admin, until, warnings } = await setUp(t);
    const queue = kv.queue('q', text, options);
    const calls: string[] = [];
    queue.work(() => Promise.reject(new PermanentError('no')), {
      onDead: (tx, { id }) => calls.push(id) && tx.set('marked', 'x'.repeat(id === 'small' ? 2 << 20 : 600 << 10)),
    });
    await queue.send('', { id: 'small' });
    await until(async () => (await queue.get('small'))?.state === 'delayed');
    assert.deepEqual(calls, ['small']);
    assert.match(warnings.join(), /onDead has failed/);
    for (let revision = (await admin.get('q')).header?.revision ?? 0; revision > 0; revision--)
      assert.deepEqual((await admin.get(`${folder}small`, { revision })).kvs, []);
    await queue.send('x'.repeat(1 << 20), { id: 'large' });
    await until(async () => (await queue.get('large'))?.state === 'dead');
  });

  test(`dead jobs ${kind} stay, unless keepDead lets them expire`, async (t) => {
    const { kv, until, count, advance } = await setUp(t);
    const queue = kv.queue('q', text, options);
    const handler = async (_: string, job: object): Promise<void> => {
      if (steps) await (job as { step(name: string, run: () => void): Promise<void> }).step('a', () => undefined);
      throw new PermanentError('no');
    };
    {
      await using _worker = queue.work(handler);
      await queue.send('', { id: 'old' });
      await until(async () => (await count(folder)) === 1);
      await advance(600_000);
    }
    assert.equal(await count(folder), 1);
    queue.work(handler, { keepDead: '5m' });
    await queue.send('', { id: 'new' });
    await until(async () => (await queue.get('old')) === undefined);
    await advance(240_000);
    assert.equal((await queue.get('new'))?.state, 'dead');
    await advance(60_000);
    await until(async () => (await count('q/')) === 0);
  });
}

test('onDead sees the finished steps, and can send a refund', async (t) => {
  const { kv, until, count } = await setUp(t);
  const [orders, refunds] = [kv.queue('orders', text, { steps: true }), kv.queue('refunds', text)];
  orders.work(
    async (_, job) => {
      await job.step('charge', () => 'payment 1');
      await job.step('issue', () => new Promise<void>(() => undefined));
    },
    { attempts: 1, timeout: '1s', onDead: (tx, { steps }) => tx.send(refunds, String(steps?.at(-1)?.result)) },
  );
  await orders.send('');
  await until(async () => (await count('refunds/')) > 0);
  assert.equal((await refunds.list('waiting').toArray())[0]?.value, 'payment 1');
});
