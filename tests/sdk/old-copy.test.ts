// Tests a watch that outlives all members of its cluster, which start again with their data or on old copies of it.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { createChannel } from '@distrokv/grpc';
import { type Store, connect } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { READY, TestCluster, distrokv } from '../support/cluster.ts';
import { releasedProgram } from '../support/released.ts';
import { findLeader } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const PATIENT = { connectTimeout: '60s', requestTimeout: '60s' } as const;
const WATCHED_MEMBER = 2;
const RELEASE_WITHOUT_EPOCHS = '413736d0';

/** Kills all members, and starts all but the watched one, so that its watch cannot resume before the writes. */
async function restartOthers(cluster: TestCluster, whileDown: (directory: string) => void, ...keys: string[]): Promise<void> {
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  for (const member of cluster.members) whileDown(cluster.dataDirectory(member));
  await Promise.all([0, 1].map((member) => cluster.launch(member).waitForOutput(READY)));
  await using writer = await connect(cluster.endpoints.slice(0, 2), PATIENT);
  for (const key of keys) await writer.set(key, '');
}

/** The sockets of the killed members' locks cannot be copied. */
function copy(directory: string): void {
  fs.cpSync(directory, `${directory}.copy`, { recursive: true, filter: (file) => !fs.lstatSync(file).isSocket() });
}

function putBack(directory: string): void {
  fs.rmSync(directory, { recursive: true });
  fs.renameSync(`${directory}.copy`, directory);
}

/** Starts a watch, and returns a function that waits for its next key. */
async function watchKeys(kv: Store): Promise<() => Promise<unknown>> {
  const watch = kv.watch();
  await watch.ready;
  const changes = watch[Symbol.asyncIterator]();
  return async () => (await changes.next()).value?.key;
}

async function hasEpoch(endpoint: string): Promise<boolean> {
  const channel = createChannel(endpoint);
  using _closing = { [Symbol.dispose]: () => channel.close() };
  const stream = channel.stream(pb.Watch.methods.watch, { metadata: { 'distrokv-epochs': 'true' } });
  stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({}) } });
  for await (const { epochs } of stream.responses) return epochs?.list[0] !== undefined;
  return false;
}

test('a watch continues after a restart of all members, and fails with compacted on old copies', async () => {
  await using cluster = await TestCluster.start(3);
  await using kv = await connect(cluster.endpoint(WATCHED_MEMBER), PATIENT);
  const nextKey = await watchKeys(kv);
  await kv.set('kept', '');
  assert.equal(await nextKey(), 'kept');
  await restartOthers(cluster, copy, 'lost');
  await cluster.startAll();
  assert.equal(await nextKey(), 'lost');
  await restartOthers(cluster, putBack, 'first', 'second');
  await cluster.startAll();
  await assert.rejects(nextKey(), { code: 'compacted' });
});

test('an upgraded member ends no epoch while an older one would miss that', async (t) => {
  const released = releasedProgram(RELEASE_WITHOUT_EPOCHS);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  const client = createClient({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  const leader = await findLeader(cluster.endpoints);
  const follower = (leader + 1) % 3;
  const termOfWrite = async () => (await client.put('key', '')).header?.raftTerm;
  const before = await termOfWrite();
  await cluster.kill(follower, 'SIGTERM');
  cluster.program = distrokv;
  await cluster.startAll();
  await using kv = await connect(cluster.endpoint(follower), PATIENT);
  for (const key of ['first', 'second']) await kv.set(key, '');
  // On a slow machine, an election may begin an epoch.
  assert.ok(!(await hasEpoch(cluster.endpoint(follower))) || (await termOfWrite()) !== before);
});

test('a member that was upgraded during a term notices copies that elect that term again', async (t) => {
  const released = releasedProgram(RELEASE_WITHOUT_EPOCHS);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  cluster.program = distrokv;
  await restartOthers(cluster, copy, 'unseen');
  cluster.program = released.program;
  await cluster.startAll();
  await cluster.kill(WATCHED_MEMBER, 'SIGTERM');
  cluster.program = distrokv;
  await cluster.startAll();
  await using kv = await connect(cluster.endpoint(WATCHED_MEMBER), PATIENT);
  await waitUntil('the member has an epoch', () => kv.set('unseen', '').then(() => hasEpoch(cluster.endpoint(WATCHED_MEMBER))));
  const nextKey = await watchKeys(kv);
  await kv.set('lost', '');
  assert.equal(await nextKey(), 'lost');
  const { revision } = await kv.entry('lost');
  await restartOthers(cluster, putBack, ...Array.from({ length: revision }, () => 'new'));
  await cluster.startAll();
  await assert.rejects(nextKey(), { code: 'compacted' });
});
