// Tests groups of jobs against real servers: DistroKV and etcd with low limits, a user who has only the queue's prefix, a restore, a
// migration and an export. packages/distrokv/src/typed-api/queue-groups.test.ts tests each rule.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { createAuthClient, createClient } from '@distrokv/client';
import { KvError, PermanentError, PostponeError, type Queue, type Store, connect, text } from '@distrokv/kv';
import { Distrokv, READY, TestCluster, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { GuidedMigration } from '../support/migration.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const MAX_REQUEST_BYTES = 100_000;
const LOW_LIMITS = [`--max-request-bytes=${MAX_REQUEST_BYTES}`, '--max-txn-ops=16'];
const PATIENT = { connectTimeout: '60s', requestTimeout: '60s' } as const;
const timeout = HANG_MS;
const group = 'account/7';

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const queueOf = (kv: Store): Queue<string> => kv.queue('jobs', text);

/** Runs all jobs, and returns their values in the order of their attempts. */
async function drain(kv: Store): Promise<string[]> {
  const ran: string[] = [];
  await using _worker = queueOf(kv).work((value) => void ran.push(value), { concurrency: 4 });
  await waitUntil('the queue is empty', async () => (await kv.count({ prefix: 'jobs/' })) === 0);
  return ran;
}

/**
 * Leaves a dead job, and the jobs `0` to `3`. The first has been postponed, and so has the newest key. With `isSkewed`, job `2` has
 * the key of a sender whose clock lags.
 */
async function leaveUnfinishedGroup(endpoints: readonly string[], isSkewed: boolean): Promise<void> {
  await using kv = await connect(endpoints, PATIENT);
  const queue = queueOf(kv);
  for (const id of ['dead', '0', '1']) await queue.send(id, { group, id });
  if (isSkewed) await kv.set(`jobs/todo/g/${'1'.padStart(15, '0')}/00000000/account%2F7/2`, '2');
  else await queue.send('2', { group });
  await queue.send('3', { group });
  const stop = new AbortController();
  const handler = (value: string): never => {
    if (value === 'dead') throw new PermanentError('as planned');
    stop.abort();
    throw new PostponeError('1ms');
  };
  await queue.work(handler, { signal: stop.signal }).ended;
}

async function expectGroupToContinue(endpoints: readonly string[]): Promise<void> {
  await using kv = await connect(endpoints, PATIENT);
  await queueOf(kv).send('4', { group });
  assert.ok(await queueOf(kv).retry('dead'));
  assert.deepEqual(await drain(kv), [...numbers(5), 'dead']);
}

for (const kind of ['distrokv', 'etcd'] as const)
  test(`groups on ${kind} with low limits`, { timeout, skip: kind === 'etcd' && unless('etcd') }, async (t) => {
    await using server = (await (kind === 'etcd' ? RealEtcd.start(1, LOW_LIMITS) : TestCluster.start(1, LOW_LIMITS))) ?? assert.fail();
    await using kv = await connect(server.endpoints, PATIENT);
    const queue = queueOf(kv);

    await t.test('unawaited sends keep their order, although together they exceed the limits of a request', async () => {
      const values = numbers(40).map((n) => (Number(n) % 10 < 3 ? n.padEnd(40_000) : n));
      await Promise.all(values.map((value) => queue.send(value, { group })));
      assert.deepEqual(
        (await drain(kv)).map((value) => value.trim()),
        numbers(40),
      );
    });

    await t.test('the largest job that can be sent stays first when it fails, dies, and is retried last', async () => {
      // The name is as long in a key as any can be.
      const options = { group: '/'.repeat(256) };
      let id: string | undefined;
      for (let step = 512, bytes = MAX_REQUEST_BYTES - 4096; step >= 1;)
        try {
          const larger = await queue.send('L'.repeat(bytes + step), options);
          if (id !== undefined) await queue.cancel(id);
          [id, bytes] = [larger, bytes + step];
        } catch (error) {
          if (!(error instanceof KvError && error.code === 'too-large')) throw error;
          step /= 2;
        }
      const next = await queue.send('next', options);
      const ran: string[] = [];
      {
        await using _worker = queue.work((value) => assert.ok(ran.push(value.slice(0, 4)) > 3), {
          attempts: 3,
          backoff: () => '1ms',
          concurrency: 4,
        });
        await queue.wait(next);
      }
      await queue.send('earlier', options);
      assert.ok(await queue.retry(id ?? assert.fail()));
      ran.push(...(await drain(kv)).map((value) => value.slice(0, 4)));
      assert.deepEqual(ran, ['LLLL', 'LLLL', 'LLLL', 'next', 'earl', 'LLLL']);
    });

    await t.test("a user needs no permission beyond the queue's prefix", async () => {
      await using auth = createAuthClient({ endpoints: server.endpoints, requestTimeoutMs: 60_000 });
      for (const name of ['root', 'app']) {
        await auth.addUser(name, 'secret');
        await auth.addRole(name);
        await auth.grantRole(name, name);
      }
      await auth.grant('app', 'readwrite', 'jobs/', { prefix: true });
      await auth.enable();
      await using user = await connect(server.endpoints, { ...PATIENT, user: 'app', password: 'secret' });
      await assert.rejects(user.queue('other', text).send('', { group }), { reason: 'permission-denied' });
      await Promise.all(numbers(5).map((value) => queueOf(user).send(value, { group })));
      assert.deepEqual(await drain(user), numbers(5));
    });

    await t.test('a role that may not read the lane of groups still lists the other jobs', async () => {
      await using auth = createAuthClient({ endpoints: server.endpoints, requestTimeoutMs: 60_000, username: 'root', password: 'secret' });
      await auth.addUser('viewer', 'secret');
      await auth.addRole('viewer');
      await auth.grantRole('viewer', 'viewer');
      await auth.grant('viewer', 'read', 'jobs/', { rangeEnd: 'jobs/todo/g' });
      await auth.grant('viewer', 'read', 'jobs/todo/p', { rangeEnd: 'jobs0' });
      await using app = await connect(server.endpoints, { ...PATIENT, user: 'app', password: 'secret' });
      await queueOf(app).send('plain');
      await queueOf(app).send('urgent', { priority: 1 });
      await using viewer = await connect(server.endpoints, { ...PATIENT, user: 'viewer', password: 'secret' });
      const listed: (string | undefined)[] = [];
      for await (const { value } of queueOf(viewer).list('waiting')) listed.push(value);
      assert.deepEqual(listed, ['urgent', 'plain']);
    });
  });

test('an unfinished group continues in order after a restore, and after an export and import', { timeout }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  await using cluster = await TestCluster.start(1);
  const run = (...args: string[]): Promise<string> => outputOf(new Distrokv([...args, '--command-timeout=60s']));
  const [snapshot, exported] = [path.join(directory, 'snapshot.db'), path.join(directory, 'jobs.jsonl')];
  const endpoints = `--endpoints=${cluster.endpoint(0)}`;

  // An import gives the keys new revisions, so it keeps only the order of clocks that agree.
  await leaveUnfinishedGroup(cluster.endpoints, false);
  await run('export', 'jobs/', endpoints, '-o', exported);
  {
    await using client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
    await client.delete('jobs/', { prefix: true });
  }
  await run('import', exported, endpoints);
  await expectGroupToContinue(cluster.endpoints);

  await leaveUnfinishedGroup(cluster.endpoints, true);
  await run('snapshot', 'save', snapshot, endpoints);
  await cluster.kill(0);
  const [data, peer] = [cluster.dataDirectory(0), cluster.peerUrl(0)];
  fs.rmSync(data, { recursive: true });
  const name = path.basename(data);
  await run(
    'snapshot',
    'restore',
    snapshot,
    `--name=${name}`,
    `--data-dir=${data}`,
    `--initial-cluster=${name}=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  );
  await cluster.launch(0).waitForOutput(READY);
  await expectGroupToContinue(cluster.endpoints);
});

test('an unfinished group continues in order after a migration from etcd', { timeout, skip: unless('etcd') }, async () => {
  await using etcd = (await RealEtcd.start()) ?? assert.fail();
  await leaveUnfinishedGroup(etcd.endpoints, true);
  await using migration = await GuidedMigration.create(etcd.endpoints, 1);
  const copy = migration.start('copy');
  await copy.waitForOutput('ready:');
  await migration.cutOver([copy]);
  await expectGroupToContinue(migration.endpoints);
});
