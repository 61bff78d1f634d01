// Tests membership changes on a running cluster of real processes, mostly through the CLI. Members are added, promoted,
// removed, moved to new addresses and replaced after a disk loss while writes continue.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { seededRandom } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { Api } from '../support/api.ts';
import { READY, STEADY_LEADER, TestCluster, distrokv, freePorts } from '../support/cluster.ts';
import { assertConsistent, findLeader, assertNoLostWrites } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';
import { Writers } from '../support/writers.ts';

const EXISTING = ['--initial-cluster-state', 'existing'];

/** Runs a CLI command and returns its standard output. If the command fails, the error includes its standard error. */
async function command(endpoint: string, ...commandArgs: readonly string[]): Promise<string> {
  const args = [distrokv, '--endpoints', endpoint, '--command-timeout', '30s', ...commandArgs];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return stdout;
}

async function memberIdOf(endpoint: string, name: string): Promise<string> {
  await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  const { members } = await client.memberList();
  return members.find((member) => member.name === name)?.id.toString(16) ?? assert.fail(`${name} is not a member`);
}

/**
 * Retries `work` while it fails one of etcd's reconfiguration checks that pass with time: the cluster must have been
 * healthy for a while, and a learner must be in sync.
 */
function retryUntilAllowed(work: () => Promise<string>): Promise<string> {
  return waitUntil('the membership change is allowed', work, { retryOn: /unhealthy cluster|in sync with leader/ });
}

/** Returns the first output of the `watch` command. */
async function firstEvent(endpoint: string, ...commandArgs: readonly string[]): Promise<string> {
  const watch = spawn(process.execPath, [distrokv, '--endpoints', endpoint, 'watch', ...commandArgs], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [chunk] = (await once(watch.stdout, 'data')) as [Buffer];
  watch.kill('SIGINT');
  await once(watch, 'exit');
  return chunk.toString();
}

/**
 * Asserts that a learner serves Status and serializable Range requests, as in etcd, and also watches. It must reject
 * other requests.
 */
async function assertLearnerApi(endpoint: string): Promise<void> {
  using api = new Api(endpoint);
  const notSupported = { code: 'failed-precondition', message: 'etcdserver: rpc not supported for learner' };
  assert.equal((await api.status()).isLearner, true);
  assert.ok((await api.range({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), countOnly: true, serializable: true })).count >= 500);
  await assert.rejects(api.range({ key: Uint8Array.of(1) }), notSupported);
  await assert.rejects(api.put('k', 'v'), notSupported);
  await assert.rejects(api.moveLeader(1n), notSupported);
  await assert.rejects(command(endpoint, 'member', 'list'), /rpc not supported for learner/);
  assert.match(await firstEvent(endpoint, '--prefix', '', '--rev', '1'), /^PUT\n/);
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  assert.match(metrics, /^etcd_server_is_learner 1$/m);
}

test('members come and go under load: a learner joins and is promoted, the leader is removed, and no write is lost', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER, 1);
  const { endpoints } = cluster;
  await using writers = new Writers({ endpoints, clients: 10, prefix: 'members', random: seededRandom(1) });
  await writers.waitForWrites(500);
  const [first = ''] = endpoints;
  const added = await retryUntilAllowed(() => command(first, 'member', 'add', 'n4', `--peer-urls=${cluster.peerUrl(3)}`, '--learner'));
  assert.match(added, /^Member +[0-9a-f]+ added as learner to cluster +[0-9a-f]+\n\nETCD_NAME="n4"\nETCD_INITIAL_CLUSTER="/);
  await assert.rejects(
    command(first, 'member', 'add', 'n5', '--peer-urls=http://127.0.0.1:1', '--learner'),
    /too many learner members in cluster/,
  );
  await assert.rejects(command(first, 'member', 'add', 'n5', `--peer-urls=${cluster.peerUrl(3)}`), /Peer URLs already exists/);
  await assert.rejects(command(first, 'member', 'remove', 'abc'), /member not found/);
  await cluster.launch(3, EXISTING).waitForOutput(READY);
  const learner = await memberIdOf(first, 'n4');
  await assertLearnerApi(cluster.endpoint(3));
  assert.match(await retryUntilAllowed(() => command(first, 'member', 'promote', learner)), /promoted in cluster/);
  await assert.rejects(command(first, 'member', 'promote', learner), /can only promote a learner member/);
  await writers.waitForWrites(50);

  const leader = await findLeader(endpoints);
  const survivors = cluster.members.filter((member) => member !== leader).map((member) => cluster.endpoint(member));
  const leaderId = await memberIdOf(first, `n${leader + 1}`);
  assert.match(await retryUntilAllowed(() => command(survivors[0] as string, 'member', 'remove', leaderId)), /removed from cluster/);
  const exit = await cluster.process(leader).exited;
  assert.equal(exit.code, 1);
  assert.match(cluster.process(leader).stderr, /the member has been permanently removed from the cluster/);
  assert.match(cluster.process(leader).stderr, /established TCP streaming connection with remote peer/);
  await writers.waitForWrites(50);
  await writers.stop();
  const remaining = [...survivors, cluster.endpoint(3)];
  assertNoLostWrites(await assertConsistent(remaining), [writers]);
  assert.equal((await command(survivors[0] as string, 'member', 'list')).trim().split('\n').length, 3);

  const restarted = cluster.launch(leader);
  assert.equal((await restarted.exited).code, 1);
  assert.match(restarted.stderr, /removed/, 'a removed member cannot restart');
});

test('a member that lost its disk replaces itself with a new member when started with --rejoin', async () => {
  await using cluster = await TestCluster.start(3);
  const { endpoints } = cluster;
  await using writers = new Writers({ endpoints, clients: 10, prefix: 'lost', random: seededRandom(2) });
  await writers.waitForWrites(100);
  const lost = ((await findLeader(endpoints)) + 1) % 3;
  const other = cluster.endpoint((lost + 1) % 3);
  const before = await memberIdOf(other, `n${lost + 1}`);
  await cluster.kill(lost);
  const staleDirectory = `${cluster.dataDirectory(lost)}-copy`;
  fs.renameSync(cluster.dataDirectory(lost), staleDirectory);
  const refused = cluster.launch(lost, EXISTING);
  await refused.waitForOutput('member ID already exist');
  await cluster.kill(lost);
  fs.rmSync(cluster.dataDirectory(lost), { recursive: true, force: true });
  await cluster.launch(lost, [...EXISTING, '--rejoin']).waitForOutput(READY);
  await writers.waitForWrites(50);
  await writers.stop();
  assertNoLostWrites(await assertConsistent(endpoints), [writers]);
  const after = await memberIdOf(other, `n${lost + 1}`);
  assert.notEqual(after, before);
  assert.equal((await command(other, 'member', 'list')).trim().split('\n').length, 3);
  // The new member restarts with the original flags, like any other member.
  await cluster.kill(lost);
  await cluster.startAll();
  await assertConsistent(endpoints);
  // Restore the stale data directory. The operator never removed this member explicitly, so the error must explain what
  // to do.
  await cluster.kill(lost);
  fs.rmSync(cluster.dataDirectory(lost), { recursive: true });
  fs.renameSync(staleDirectory, cluster.dataDirectory(lost));
  const stale = cluster.launch(lost);
  assert.equal((await stale.exited).code, 1);
  assert.match(
    stale.stderr,
    /removed from the cluster or replaced.*move .* aside.*, and start with --initial-cluster-state existing --rejoin/,
  );
  fs.rmSync(cluster.dataDirectory(lost), { recursive: true });
  await cluster.launch(lost, [...EXISTING, '--rejoin']).waitForOutput(READY);
});

test('a cluster grows from one member to three and shrinks back to one', async () => {
  await using cluster = await TestCluster.start(1, [], 2);
  const [first = ''] = cluster.endpoints;
  await command(first, 'put', 'key', 'value');
  for (const spare of [1, 2]) {
    await retryUntilAllowed(() => command(first, 'member', 'add', `n${spare + 1}`, `--peer-urls=${cluster.peerUrl(spare)}`));
    await cluster.launch(spare, EXISTING).waitForOutput(READY);
  }
  await assertConsistent([0, 1, 2].map((member) => cluster.endpoint(member)));
  for (const spare of [1, 2]) {
    const id = await memberIdOf(first, `n${spare + 1}`);
    await retryUntilAllowed(() => command(first, 'member', 'remove', id));
    await cluster.process(spare).exited;
  }
  assert.equal(await command(first, 'get', 'key'), 'key\nvalue\n');
});

test('all members move to new peer addresses one at a time, and no write fails', async () => {
  await using cluster = await TestCluster.start(3);
  const { endpoints } = cluster;
  await using client = createClient({ endpoints, requestTimeoutMs: 60_000 });
  let written = 0;
  let goal = 0;
  let isStopped = false;
  const writer = async (_: unknown, name: number): Promise<void> => {
    for (let i = 0; !isStopped; i++, written++) {
      await client.put(`${name}/${i}`, 'value');
      // Leave the CPU to a member that is restarting.
      if (written >= goal) await sleep(50);
    }
  };
  const writing = Promise.all(Array.from({ length: 5 }, writer)).finally(() => (isStopped = true));
  const progress = async (): Promise<void> => {
    goal = written + 100;
    await waitUntil('100 more writes are acknowledged', () => written >= goal || isStopped);
  };
  const { members } = await client.memberList();
  const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const indexOf = ({ name }: { readonly name: string }): number => Number(name.slice(1)) - 1;
  // Nothing listens on the new URLs yet, so the peers keep their connections to the old ones.
  for (const member of members) {
    await client.memberUpdate(member.id, [urls[indexOf(member)] as string]);
    await progress();
  }
  for (const [index, url] of urls.entries()) {
    assert.equal((await cluster.kill(index, 'SIGTERM')).code, 0);
    await cluster.launch(index, ['--listen-peer-urls', url, '--initial-advertise-peer-urls', url]).waitForOutput(READY);
    await progress();
  }
  isStopped = true;
  await writing;
  for (const endpoint of endpoints)
    assert.deepEqual((await client.status(endpoint)).errors, [], 'every member is reachable at its registered peer URL');
  assert.equal((await assertConsistent(endpoints)).size, written);
});
