// Tests that a cluster whose members are restored one by one, without flags, never uses a revision again. Every pair of
// recoveries is tested in packages/server/src/operations/recovery/revision-pairs.test.ts.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { type Client, createAuthClient, createClient } from '@distrokv/client';
import { Distrokv, LONG_TIMEOUTS, READY, TestCluster, outputOf } from '../support/cluster.ts';
import { RELEASE_0_8, releasedProgram } from '../support/released.ts';

const FLAGS = ['--bcrypt-cost=4'];
const distrokv = (...args: string[]): Promise<string> => outputOf(new Distrokv(args, { env: LONG_TIMEOUTS }));
const rootOf = (endpoints: string[]): Client => createClient({ endpoints, username: 'root', password: 'pw', requestTimeoutMs: 60_000 });

/** Enables authentication, and restores a snapshot of revision 3 after clients have seen revision 5. */
async function loseWrites(cluster: TestCluster): Promise<void> {
  await using auth = createAuthClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  await auth.addUser('root', 'pw');
  await auth.grantRole('root', 'root');
  await auth.enable();
  await using client = rootOf([cluster.endpoint(0)]);
  await client.put('k', 'first');
  await client.put('k', 'second');
  const snapshot = path.join(cluster.directory, 'snapshot.db');
  await distrokv('snapshot', 'save', snapshot, '--endpoints', cluster.endpoint(0), '--user', 'root:pw');
  await client.put('k', 'lost');
  await client.put('k', 'lost too');
  await cluster.restore((flags) => distrokv('snapshot', 'restore', snapshot, ...flags));
}

async function firstEventAfter(client: Client, afterRevision: number): Promise<number | undefined> {
  for await (const { events } of client.watch('k', { afterRevision })) if (events.length > 0) return events[0]?.kv?.modRevision;
  return undefined;
}

test('a majority agrees on the new revision, keeps the history, and rejects only the lost revisions', async () => {
  await using cluster = await TestCluster.start(3, FLAGS);
  await loseWrites(cluster);
  await Promise.all([0, 1].map((member) => cluster.launch(member).waitForOutput(READY)));
  await using writer = rootOf([cluster.endpoint(0)]);
  const next = (await writer.put('k', 'next')).header?.revision ?? 0;
  assert.ok(next > 5);
  await cluster.startAll();
  for (const endpoint of cluster.endpoints) {
    await using client = rootOf([endpoint]);
    assert.equal((await client.get('k')).header?.revision, next);
    assert.equal(Buffer.from((await client.get('k', { revision: 2 })).kvs[0]?.value ?? []).toString(), 'first');
    await assert.rejects(client.get('k', { revision: 4 }), /compacted/);
    assert.equal(await firstEventAfter(client, 2), 3);
    assert.equal(await firstEventAfter(client, next - 1), next);
    for (const lost of [4, 5]) await assert.rejects(firstEventAfter(client, lost - 1), { code: 'compacted' });
  }
});

test('a command that looks into a restored directory leaves its history intact', async () => {
  await using cluster = await TestCluster.start(1);
  const snapshot = path.join(cluster.directory, 'snapshot.db');
  for (const value of ['first', 'second']) await distrokv('put', 'k', value, '--endpoints', cluster.endpoint(0));
  await distrokv('snapshot', 'save', snapshot, '--endpoints', cluster.endpoint(0));
  const directory = path.join(cluster.directory, 'restored');
  await distrokv('snapshot', 'restore', snapshot, '--data-dir', directory);
  assert.equal(await distrokv('get', 'k', '--rev=2', '--data-dir', directory), 'k\nfirst\n');
});

test('a cluster that is restored while it holds the feature level can go back to 0.8.0', async (t) => {
  const previous = releasedProgram(RELEASE_0_8);
  if ('missing' in previous) return t.skip(previous.missing);
  await using cluster = await TestCluster.start(3, [...FLAGS, '--hold-feature-level']);
  await loseWrites(cluster);
  await cluster.startAll();
  await using client = rootOf(cluster.endpoints);
  const next = (await client.put('k', 'next')).header?.revision ?? 0;
  assert.ok(next > 5);
  // After a kill, 0.8.0 has to apply the raise from the log.
  for (const member of cluster.members) await cluster.kill(member);
  cluster.program = previous.program;
  await cluster.startAll();
  assert.equal((await client.get('k')).kvs[0]?.modRevision, next);
  await assert.rejects(firstEventAfter(client, 4), { code: 'compacted' });
});
