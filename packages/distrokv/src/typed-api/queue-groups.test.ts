// Groups of jobs, on a real member in memory with simulated time. tests/sdk/queue-groups.test.ts has the tests that need real
// servers, and packages/sim/src/sweep/group-failures.test.ts those with failures.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/client';
import { GrpcError } from '@distrokv/grpc';
import { KvError, PermanentError, PostponeError, type Queue, type SendOptions, text } from '@distrokv/kv';
import { QueueKeys, type QueueReader, requeueDeadJobs } from '@distrokv/queue-store';
import { type Fixture, type Interceptor, setUp } from '../test-support/store-fixture.ts';

interface GroupFixture extends Fixture {
  readonly queue: Queue<string>;
  /** Runs all jobs on a new worker, and returns their values in the order of their attempts. */
  readonly drain: (concurrency?: number) => Promise<string[]>;
  readonly untilEmpty: () => Promise<void>;
}

async function setUpGroups(t: TestContext, interceptor?: Interceptor): Promise<GroupFixture> {
  const fixture = await setUp(t, interceptor);
  const queue = fixture.kv.queue('q', text);
  const untilEmpty = (): Promise<void> => fixture.until(async () => (await fixture.count('q/')) === 0);
  const drain = async (concurrency = 4): Promise<string[]> => {
    const ran: string[] = [];
    await using _worker = queue.work((value) => void ran.push(value), { concurrency });
    await untilEmpty();
    return ran;
  };
  return { ...fixture, queue, drain, untilEmpty };
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const group = 'a';

test('a group runs one job at a time, beside other groups and jobs without one', async (t) => {
  const { queue, connect, until, advance, untilEmpty } = await setUpGroups(t);
  const [started, gate] = [[] as string[], Promise.withResolvers<void>()];
  for (const each of [queue, connect().queue('q', text)]) each.work((value) => started.push(value) && gate.promise, { concurrency: 5 });
  const ids: string[] = [];
  for (const value of ['a1', 'a2', 'b1', 'b2']) ids.push(await queue.send(value, { group: value[0] }));
  const plain = await queue.send('plain');
  await until(() => started.length >= 3);
  await advance(5000);
  assert.deepEqual(started.toSorted(), ['a1', 'b1', 'plain']);
  assert.deepEqual(await queue.counts(), { waiting: 2, delayed: 0, running: 3, dead: 0, paused: false });
  const waiting = (await queue.list('waiting').toArray()).map((job) => [job.id, job.group, job.priority]);
  assert.deepEqual(waiting, [
    [ids[1], 'a', 0],
    [ids[3], 'b', 0],
  ]);
  assert.equal('group' in ((await queue.get(plain)) ?? assert.fail()), false);
  gate.resolve();
  await untilEmpty();
});

test('unawaited sends keep their order and share requests, also around duplicates', async (t) => {
  let requests = 0;
  const { queue, drain } = await setUpGroups(t, (_path, send) => {
    requests++;
    return send();
  });
  const sends = numbers(220).map((value) => queue.send(value, { group, id: `id/${value === '200' ? 199 : value}`, onDuplicate: 'throw' }));
  const refused = (await Promise.allSettled(sends)).flatMap((result, i) => (result.status === 'rejected' ? [[i, result.reason.code]] : []));
  assert.deepEqual(refused, [[200, 'conflict']]);
  assert.ok(requests < 20, `${requests} requests`);
  assert.deepEqual(await drain(), numbers(220).toSpliced(200, 1));
});

test('a failed request rejects only the sends that were in it', async (t) => {
  let writes = -Infinity;
  const { queue, drain } = await setUpGroups(t, (path, send) =>
    path.endsWith('/Txn') && ++writes === 2 ? Promise.reject(new GrpcError('permission-denied', 'etcdserver: permission denied')) : send(),
  );
  await queue.send('first', { group });
  writes = 0;
  const results = await Promise.allSettled(numbers(300).map((value) => queue.send(value, { group })));
  const accepted = numbers(300).filter((_, i) => results[i]?.status === 'fulfilled');
  assert.equal(accepted.length, 200);
  assert.deepEqual(await drain(), ['first', ...accepted]);
});

test('the search for lanes skips the keys of a name that is nested between them', async (t) => {
  let requests = 0;
  const { kv, queue } = await setUpGroups(t, (_path, send) => {
    requests++;
    return send();
  });
  await kv.setMany(numbers(100).map((key) => [`q/todo/items/${key}`, '']));
  const ids = [await queue.send('grouped', { group }), await queue.send('urgent', { priority: 1 })];
  requests = 0;
  assert.deepEqual((await queue.list('waiting').toArray()).map(({ id }) => id).sort(), ids.sort());
  assert.ok(requests < 20, `${requests} requests`);
});

test('a transaction sends 125 jobs in order through two handles, or none', async (t) => {
  const { kv, queue, drain } = await setUpGroups(t);
  const handles = [queue, kv.queue('q', text)] as const;
  const sendAll = (count: number): Promise<void> =>
    kv.transaction(async (tx) => numbers(count).forEach((value, i) => tx.send(handles[i % 3 === 0 ? 0 : 1], value, { group })));
  await assert.rejects(sendAll(126), { code: 'too-large' });
  await sendAll(125);
  assert.deepEqual(await drain(), numbers(125));
});

for (const isWatching of [false, true])
  test(`commits and then keys give the order, whatever the clocks say, for a worker that ${isWatching ? 'watches' : 'reads'} them`, async (t) => {
    const { queue, admin, now, advance, untilEmpty } = await setUpGroups(t);
    const ran: string[] = [];
    const work = (): unknown => queue.work((value) => void ran.push(value), { concurrency: 4 });
    await queue.pause();
    if (isWatching) work();
    await advance(1000);
    const sentMs = Math.floor(now());
    const key = (hours: number, id: string): string => `q/todo/g/${String(sentMs + hours * 3_600_000).padStart(15, '0')}/00000000/a/${id}`;
    await admin.put(key(2, 'z'), '0');
    const puts = ['3', '1', '2'].map((n) => pb.PutRequest.create({ key: utf8(key(-1, `id${n}`)), value: utf8(n) }));
    await admin.txn({ success: puts.map((value) => ({ request: { case: 'requestPut', value } })) });
    await admin.put(key(-5, 'a'), '4');
    await advance(1);
    // A value that is edited by hand keeps its place.
    await admin.put(key(-1, 'id2'), '2');
    if (!isWatching) work();
    await queue.resume();
    await untilEmpty();
    assert.deepEqual(ran, numbers(5));
  });

test('a job that fails or is postponed stays first, also for a worker that starts during its backoff', async (t) => {
  const { queue, until, advance, untilEmpty } = await setUpGroups(t);
  const [id] = await Promise.all(numbers(3).map((value) => queue.send(value, { group })));
  const ran: string[] = [];
  const errors = [new Error('failed'), new PostponeError('10s')];
  const handler = (value: string): void => {
    const error = errors[ran.push(value) - 1];
    if (error !== undefined) throw error;
  };
  {
    await using _worker = queue.work(handler, { concurrency: 3, backoff: () => '10s' });
    await until(async () => (await queue.get(id as string))?.state === 'delayed');
  }
  queue.work(handler, { concurrency: 3 });
  await advance(9000);
  assert.deepEqual([ran, (await queue.get(id as string))?.group], [['0'], group]);
  await advance(9000);
  assert.deepEqual(ran, ['0', '0']);
  await untilEmpty();
  assert.deepEqual(ran, ['0', '0', '0', '1', '2']);
});

test('a dead job lets its group continue, and a retry puts it last', async (t) => {
  const { queue, until, drain } = await setUpGroups(t);
  for (const id of ['dies', 'next']) await queue.send(id, { group, id });
  {
    await using _worker = queue.work((value) => (value === 'dies' ? Promise.reject(new PermanentError('no')) : undefined));
    await until(async () => (await queue.get('next')) === undefined);
  }
  const dead = await queue.get('dies');
  assert.deepEqual([dead?.state, dead?.group, dead?.priority, dead?.error?.message], ['dead', group, 0, 'no']);
  for (const value of ['a', 'b']) await queue.send(value, { group });
  await queue.retry('dies');
  await queue.send('c', { group });
  assert.deepEqual(await drain(), ['a', 'b', 'dies', 'c']);
});

/** Lets all jobs die. */
async function killAll({ queue, until, count }: GroupFixture): Promise<void> {
  await using _worker = queue.work(() => Promise.reject(new PermanentError('no')));
  await until(async () => (await count('q/todo/')) === 0);
}

for (const listing of ['list', 'dead'] as const)
  test(`dead jobs that are retried in the order of \`${listing}\` run in the order of their sends`, async (t) => {
    const fixture = await setUpGroups(t);
    const { kv, queue, advance, drain } = fixture;
    await Promise.all(numbers(20).map((value) => queue.send(value, { group })));
    await advance(5);
    await kv.transaction(async (tx) => ['20', '21'].forEach((value) => tx.send(kv.queue('q', text), value, { group })));
    await killAll(fixture);
    const ids = listing === 'list' ? (await queue.list('dead').toArray()).map(({ id }) => id) : await queue.dead.keys().toArray();
    for (const id of ids) assert.ok(/^[0-9a-f]{32}$/.test(id) && (await queue.retry(id)));
    assert.deepEqual(await drain(), numbers(22));
  });

test('the revisions of dead jobs have the order of their group, whatever their IDs', async (t) => {
  const fixture = await setUpGroups(t);
  const { queue, drain } = fixture;
  for (const [i, id] of ['z', undefined, 'f'.repeat(32), '10', '9'].entries()) await queue.send(String(i), { group, id });
  await killAll(fixture);
  const dead: { id: string; revision: number }[] = [];
  for await (const id of queue.dead.keys()) dead.push({ id, revision: (await queue.dead.entry(id)).revision });
  for (const { id } of dead.sort((a, b) => a.revision - b.revision)) await queue.retry(id);
  assert.deepEqual(await drain(), numbers(5));
});

test('jobs can be cancelled anywhere in their group, and an ID that is sent again goes last', async (t) => {
  const { queue, advance, untilEmpty } = await setUpGroups(t);
  const ran: string[] = [];
  await queue.pause();
  queue.work((value) => void ran.push(value), { concurrency: 4 });
  await advance(1000);
  for (const id of numbers(10)) await queue.send(id, { group, id });
  for (const id of ['5', '9', '2', '0', '1', '7']) assert.ok(await queue.cancel(id));
  await queue.send('0', { group, id: '0' });
  await queue.resume();
  await untilEmpty();
  assert.deepEqual(ran, ['3', '4', '6', '8', '0']);
});

test('a large group takes turns with small ones and with jobs that have no group', async (t) => {
  const { queue, advance, drain } = await setUpGroups(t);
  await Promise.all(numbers(50).map(() => queue.send('large', { group })));
  await Promise.all(numbers(20).map((name) => queue.send('small', { group: name })));
  await queue.send('plain');
  await queue.send('urgent', { priority: 1 });
  await advance(1000);
  const ran = await drain(1);
  assert.deepEqual([ran[0], ran.slice(0, 23).filter((value) => value === 'large').length], ['urgent', 1]);
});

test('any string names a group of its own', async (t) => {
  const { queue, admin, until, untilEmpty } = await setUpGroups(t);
  const names = ['a', 'a/b', 'a%2Fb', 'a%252Fb', '/', '%', '%zz', '\n', '\0', '\ufeffa', 'é🙂', '$&', 'first', '/'.repeat(256)];
  for (const name of names) for (const n of [1, 2]) await queue.send(name, { group: name, id: `${n}/${names.indexOf(name)}/x` });
  const [running, gate] = [new Set<string>(), Promise.withResolvers<void>()];
  queue.work((name) => running.add(name) && gate.promise, { concurrency: 100 });
  await until(() => running.size === names.length);
  const listed = await queue.list('running').toArray();
  assert.deepEqual(
    listed.map((job) => job.group === job.value && job.id[0]),
    names.map(() => '1'),
  );
  const [position] = (await admin.get('q/job/1/1/x')).kvs;
  assert.match(fromUtf8(position?.value ?? assert.fail()), /^g\/\d{15}\/[0-9a-z]{8}\/a%2Fb$/);
  gate.resolve();
  await untilEmpty();
});

test('options that have no meaning in a group are refused, and nothing is sent', async (t) => {
  const { kv, queue, count } = await setUpGroups(t);
  const cases: [SendOptions, RegExp][] = [
    [{ group, delay: '0s' }, /group cannot be combined with delay/],
    [{ group, priority: -1 }, /group cannot be combined with priority/],
    [{ group, id: 'x', onDuplicate: 'replace' }, /group cannot be combined with onDuplicate: 'replace'/],
    [{ group, id: '' }, /^id: expected 1 to 256 bytes/],
    [{ group: 7 as never }, /^group: expected a string, got number/],
    [{ group: null as never }, /^group: expected a string/],
    ...['', 'é'.repeat(129), '\ud800'].map((name): [SendOptions, RegExp] => [{ group: name }, /^group: expected 1 to 256 bytes/]),
  ];
  for (const [options, message] of cases) {
    await assert.rejects(queue.send('', options), { name: 'TypeError', message });
    await assert.rejects(
      kv.transaction(async (tx) => tx.send(queue, '', options)),
      { name: 'TypeError', message },
    );
  }
  const [replace, conflict] = [{ id: 'x', onDuplicate: 'replace' } as const, { code: 'conflict', message: /belongs to a group/ }];
  await assert.rejects(
    kv.transaction(async (tx) => [{ group, id: 'x' }, replace].forEach((options) => tx.send(queue, '', options))),
    conflict,
  );
  assert.equal(await count('q/'), 0);
  await queue.send('kept', { group, id: 'x', priority: 0 });
  await assert.rejects(queue.send('', replace), conflict);
  await assert.rejects(
    kv.transaction(async (tx) => tx.send(queue, '', replace)),
    conflict,
  );
  assert.equal((await queue.get('x'))?.value, 'kept');
});

test('a worker reads its groups again if the history is compacted while it starts', async (t) => {
  let onRange: (() => Promise<void>) | undefined;
  const { queue, admin, drain } = await setUpGroups(t, async (path, send) => {
    const response = await send();
    if (path.endsWith('/Range')) await onRange?.();
    return response;
  });
  await Promise.all(numbers(3).map((value) => queue.send(value, { group })));
  onRange = async () => {
    onRange = undefined;
    await admin.compact((await admin.put('other', '')).header?.revision ?? 0);
  };
  assert.deepEqual(await drain(), numbers(3));
});

test('a claim that succeeds in a restored store does not start a job whose predecessor has returned', async (t) => {
  const [restored, reloading] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const started: string[] = [];
  let txnsAfterStart = 0;
  const { kv, admin, restart, until, advance, count } = await setUp(t, async (path, send) => {
    // The first transaction completes `a`, and the second claims `b`.
    if (started.length > 0 && path.endsWith('/Txn') && ++txnsAfterStart === 2) await restored.promise;
    if (txnsAfterStart >= 2 && path.endsWith('/Range')) await reloading.promise;
    return send();
  });
  const jobs = ['a', 'b'].map((id) => `q/todo/g/000000000000001/0/ada/${id}`);
  for (const key of jobs) await admin.put(key, '');
  kv.queue('q', text).work((_, { id }) => void started.push(id));
  await until(() => txnsAfterStart === 2);
  const { leases } = await admin.leases();
  await restart('empty');
  for (const key of jobs) await admin.put(key, '');
  for (const { id } of leases) await admin.leaseGrant(30, { id });
  restored.resolve();
  await until(async () => (await count('q/busy/')) === 1 || started.length > 1);
  await advance(1000);
  reloading.resolve();
  await until(async () => (await count('q/')) === 0);
  assert.deepEqual(started, ['a', 'a', 'b']);
});

test('a job that cannot be retried holds up only its own group', async (t) => {
  const { kv, admin, until } = await setUp(t);
  const queue = kv.queue('q', text);
  for (const id of ['stuck', 'behind']) await queue.send('', { id, group: 'a' });
  for (let i = 0; i < 100; i++) await queue.send('', { group: 'b' });
  {
    await using _worker = queue.work(() => assert.fail('as planned'), { attempts: 1 });
    await until(async () => (await queue.counts()).dead === 102);
  }
  const read: QueueReader = ({ key, rangeEnd }, options) => admin.get(key, { rangeEnd, ...options });
  const retry = ({ id }: { id: string }): Promise<boolean> =>
    id === 'stuck' ? Promise.reject(new KvError('too-large', 'too large')) : queue.retry(id);
  await assert.rejects(requeueDeadJobs(new QueueKeys('q'), read, retry), /too large/);
  assert.deepEqual(await queue.dead.keys().toArray(), ['behind', 'stuck']);
});
