// What the calls on a large queue cost, in requests and in keys, and what a worker does before it has read all groups.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { etcdserverpb as pb } from '@distrokv/client';
import { GrpcError } from '@distrokv/grpc';
import { PermanentError, type Queue, type Store, text } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp } from '../test-support/store-fixture.ts';

interface Cost {
  requests: number;
  keys: number;
}

/** A range that skips its count reports the keys that the member has passed over. */
async function setUpMeter(
  t: TestContext,
): Promise<Fixture & { readonly cost: Cost; readonly costOf: (call: () => Promise<unknown>) => Promise<Cost> }> {
  const cost = { requests: 0, keys: 0 };
  const fixture = await setUp(t, async (_path, send) => {
    const response = (await send()) as Partial<pb.RangeResponse & pb.TxnResponse>;
    cost.requests++;
    cost.keys += response.count ?? response.responses?.length ?? 0;
    return response;
  });
  const costOf = async (call: () => Promise<unknown>): Promise<Cost> => {
    Object.assign(cost, { requests: 0, keys: 0 });
    await call();
    return { ...cost };
  };
  return { ...fixture, cost, costOf };
}

/** Sends three jobs to each of `count` groups. A value is the group's name and the job's number in it. */
async function sendToGroups(kv: Store, queue: Queue<string>, count: number, name = 'g'): Promise<void> {
  for (const n of [0, 1, 2])
    for (let start = 0; start < count; start += 50)
      await kv.transaction(async (tx) => {
        for (let i = start; i < start + 50; i++) tx.send(queue, `${name}${i} ${n}`, { group: `${name}${i}` });
      });
}

/** Holds back the reads of all groups until `gate` resolves. */
function holdingFullReads(gate: Promise<void>, onRead: () => void = () => {}): Interceptor {
  return async (path, send, request) => {
    if (path.endsWith('/Range') && (request as pb.RangeRequest).limit === 10_000) {
      onRead();
      await gate;
    }
    return send();
  };
}

test("a group's counts and pages, and a worker's first job, read as many keys among ten times the other jobs", async (t) => {
  const costs: Cost[][] = [];
  for (const others of [50, 500]) {
    const { kv, cost, costOf, until } = await setUpMeter(t);
    const queue = kv.queue('q', text);
    // The IDs of the group's dead jobs enclose those of the others.
    for (const id of ['a', 'z']) await queue.send('dies', { group: 'mine', id });
    await Promise.all(Array.from({ length: others / 5 }, (_, i) => queue.send('dies', { group: `d${i}`, id: `m${i}` })));
    {
      await using _worker = queue.work(() => Promise.reject(new PermanentError('as planned')), { concurrency: 20 });
      await until(async () => (await queue.counts()).dead === others / 5 + 2);
    }
    await sendToGroups(kv, queue, others);
    for (const id of ['1', '2', '3']) await queue.send(id, { group: 'mine', id });
    assert.deepEqual(await queue.counts({ group: 'mine' }), { waiting: 3, delayed: 0, running: 0, dead: 2, paused: false });

    const calls = [
      await costOf(() => queue.counts({ group: 'mine' })),
      await costOf(() => queue.list('waiting', { group: 'mine', limit: 20 }).page()),
      await costOf(() => queue.list('dead', { group: 'mine', limit: 20 }).page()),
    ];
    Object.assign(cost, { requests: 0, keys: 0 });
    const started = Promise.withResolvers<Cost>();
    await using _worker = queue.work(() => started.resolve({ ...cost }));
    costs.push([...calls, await started.promise]);
  }
  assert.deepEqual(costs[1], costs[0]);
});

test('a page takes one lookup for its jobs, or several if the server allows few operations', async (t) => {
  const { kv, costOf } = await setUpMeter(t);
  const queue = kv.queue('q', text);
  await Promise.all(Array.from({ length: 50 }, (_, i) => queue.send(`${i}`, { id: `${100 + i}` })));
  const costOfPage = (limit: number): Promise<Cost> => costOf(() => queue.list('waiting', { limit }).page());
  assert.equal((await costOfPage(20)).requests, (await costOfPage(1)).requests);

  const limited = await setUp(t, (_path, send, request) =>
    ((request as Partial<pb.TxnRequest>).success?.length ?? 0) > 8
      ? Promise.reject(new GrpcError('invalid-argument', 'etcdserver: too many operations in txn request'))
      : send(),
  );
  const other = limited.kv.queue('q', text);
  for (let i = 0; i < 9; i++) await other.send(`${i}`);
  assert.deepEqual((await other.list('waiting').page()).items, await other.list('waiting').toArray());
});

test("a worker's first plain job needs a small page", async (t) => {
  const { kv, cost } = await setUpMeter(t);
  const queue = kv.queue('q', text);
  await Promise.all(Array.from({ length: 300 }, () => queue.send('')));
  cost.keys = 0;
  const started = Promise.withResolvers<number>();
  await using _worker = queue.work(() => started.resolve(cost.keys));
  assert.ok((await started.promise) < 50);
});

test('until a worker has read all groups, it runs only the first jobs of the oldest, and nothing overtakes the others', async (t) => {
  const gate = Promise.withResolvers<void>();
  const { kv, until, advance, count } = await setUp(t, holdingFullReads(gate.promise));
  const queue = kv.queue('q', text);
  await sendToGroups(kv, queue, 50);
  await advance(1000);
  await queue.send('newer');
  await queue.send('unimportant', { priority: -1 });
  const ran: string[] = [];
  await using _worker = queue.work((value) => void ran.push(value));
  await until(() => ran.length === 4);
  // The lane must catch up with these afterward.
  await queue.send('g0 3', { group: 'g0' });
  await queue.send('late 0', { group: 'late' });
  const [cancelled] = await queue.list('waiting', { group: 'g9', limit: 1 }).toArray();
  await queue.cancel(cancelled?.id ?? '');
  await advance(1000);
  assert.deepEqual(ran, ['g0 0', 'g1 0', 'g2 0', 'g3 0']);
  gate.resolve();
  await until(async () => (await count('q/')) === 0);
  const numbersOf = (group: string): string => ran.flatMap((value) => (value.startsWith(`${group} `) ? value.at(-1) : [])).join('');
  assert.deepEqual(['g0', 'g9', 'g49', 'late'].map(numbersOf), ['0123', '12', '012', '0']);
  assert.deepEqual([ran.length, ran[4], ran.at(-1)], [153, 'g4 0', 'unimportant']);
});

test('a worker loads again if the history is compacted before it has read all groups', async (t) => {
  const gate = Promise.withResolvers<void>();
  let isReading = false;
  const { kv, admin, until, count } = await setUp(
    t,
    holdingFullReads(gate.promise, () => (isReading = true)),
  );
  const queue = kv.queue('q', text);
  await sendToGroups(kv, queue, 50);
  const ran: string[] = [];
  await using _worker = queue.work((value) => void ran.push(value), { concurrency: 8 });
  await until(() => isReading);
  await admin.compact((await admin.put('other', '')).header?.revision ?? 0);
  gate.resolve();
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual([ran.length, ran.filter((value) => value.startsWith('g0 '))], [150, ['g0 0', 'g0 1', 'g0 2']]);
});

test('on a server that ignores hints, a worker reads all groups first, and the counts of a group are right', async (t) => {
  const { kv, until, count } = await setUp(t, (path, send) => send(path.endsWith('/Range') ? 'options' : undefined));
  const queue = kv.queue('q', text);
  await sendToGroups(kv, queue, 50);
  // This job is the last of its group, although its key is the first of the lane.
  await kv.set(`q/todo/g/${'1'.padStart(15, '0')}/0/g49/skewed`, 'g49 3');
  assert.equal((await queue.counts({ group: 'g49' })).waiting, 4);
  const ran: string[] = [];
  await using _worker = queue.work((value) => void ran.push(value), { concurrency: 8 });
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(
    ran.filter((value) => value.startsWith('g49 ')),
    ['g49 0', 'g49 1', 'g49 2', 'g49 3'],
  );
});

test('waits that follow each other share a watch, which ends soon after the last', async (t) => {
  const { kv, client, until } = await setUp(t);
  const plain = { ...client };
  const watches = { begun: 0, ended: 0 };
  client.watch = async function* (key, options) {
    watches.begun++;
    try {
      yield* plain.watch(key, options);
    } finally {
      watches.ended++;
    }
  };
  const queue = kv.queue('q', text);
  for (let i = 0; i < 3; i++) {
    const id = await queue.send('');
    const waiting = queue.wait(id);
    await queue.get(id);
    await queue.cancel(id);
    await waiting;
  }
  await until(() => watches.ended > 0);
  assert.deepEqual(watches, { begun: 1, ended: 1 });
});
