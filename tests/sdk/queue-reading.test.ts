// Tests the calls and commands that read a queue against etcd, as a user who has only the queue's prefix, and on an embedded
// store. packages/distrokv/src/typed-api/queue-listing.test.ts and cli/src/queue/queue.test.ts test each rule.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { createAuthClient } from '@distrokv/client';
import { PermanentError, type Store, connect, text } from '@distrokv/kv';
import { open } from 'distrokv';
import { Distrokv, TestCluster, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS } from '../support/wait.ts';

const timeout = HANG_MS;
const OPTIONS = { connectTimeout: '60s', requestTimeout: '60s', onWarning: () => undefined } as const;
const NAME = 'queues/mails';

const queueCommand = (...args: string[]): Promise<string> => outputOf(new Distrokv(['queue', ...args, '--command-timeout=60s']));

/** Leaves two dead jobs and three waiting ones, and checks what the library reports about them. */
async function fillAndRead(kv: Store): Promise<void> {
  const queue = kv.queue(NAME, text);
  for (const id of ['z', 'y']) await queue.send(id, { id, group: 'ada' });
  {
    await using _worker = queue.work(() => Promise.reject(new PermanentError('no mailbox')));
    await queue.wait('y');
  }
  for (const options of [{ id: 'c', group: 'ada' }, { id: 'b' }, { id: 'a', priority: 1 }]) await queue.send('waits', options);
  const listing = queue.list('waiting', { limit: 2 });
  const second = await listing.page((await listing.page()).cursor);
  const pages = [await listing.page(second.previous), second, await queue.list('dead', { group: 'ada' }).page()];
  assert.deepEqual(
    pages.map(({ items }) => items.map(({ id }) => id).join()),
    ['a,c', 'b', 'y,z'],
  );
  assert.deepEqual(await queue.counts({ group: 'ada' }), { waiting: 1, delayed: 0, running: 0, dead: 2, paused: false });
  assert.ok((await queue.oldestWaitingMs()) > 0);
}

async function retryAndList(folder: string, ...flags: string[]): Promise<void> {
  assert.equal(await queueCommand('retry', NAME, '--all', ...flags), '2 jobs retried\n');
  assert.match(await queueCommand('list', folder, ...flags), /^queues\/mails\t5\t0\t0\t0\t\d+\tfalse\n$/);
}

test('on etcd', { timeout, skip: unless('etcd') }, async () => {
  await using etcd = (await RealEtcd.start(1)) as RealEtcd;
  await using kv = await connect(etcd.endpoints, OPTIONS);
  await fillAndRead(kv);
  await retryAndList('', `--endpoints=${etcd.endpoints.join()}`);
});

test('in the directory of an embedded store', { timeout }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  {
    await using kv = await open(directory);
    await fillAndRead(kv);
  }
  await retryAndList('', `--data-dir=${directory}`);
});

test("as a user who has only the queue's prefix", { timeout }, async () => {
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  await using auth = createAuthClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  for (const name of ['root', 'app']) {
    await auth.addUser(name, 'secret');
    await auth.addRole(name);
    await auth.grantRole(name, name);
  }
  await auth.grant('app', 'readwrite', `${NAME}/`, { prefix: true });
  await auth.enable();
  await using kv = await connect(cluster.endpoints, { ...OPTIONS, user: 'app', password: 'secret' });
  await fillAndRead(kv);
  await retryAndList(NAME, `--endpoints=${cluster.endpoint(0)}`, '--user=app:secret');
});
