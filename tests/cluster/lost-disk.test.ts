// Tests lost and stale data directories with real members. A member that has lost acknowledged state must not vote, and
// its error must explain how to rejoin.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { READY, TestCluster } from '../support/cluster.ts';
import { findLeader } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const others = (...members: readonly number[]): number[] => [0, 1, 2].filter((member) => !members.includes(member));

async function get(cluster: TestCluster, member: number, key: string): Promise<string | undefined> {
  await using client = createClient({ endpoints: [cluster.endpoint(member)] });
  const { kvs } = await client.get(key, { timeoutMs: 60_000 });
  return kvs[0] && Buffer.from(kvs[0].value).toString();
}

test('a follower with a wiped disk cannot cause the loss of a write that it acknowledged, and rejoins as a new member', async () => {
  await using cluster = await TestCluster.start(3);
  const leader = await findLeader(cluster.endpoints);
  const [lagging, wiped] = others(leader) as [number, number];
  // Wait until the followers have completed a handshake. A member can only detect the lost state of a peer that it has
  // recorded in its STARTS file.
  const knownPeerCount = (): number => fs.readFileSync(`${cluster.dataDirectory(lagging)}/STARTS`, 'utf8').split('\n').length - 2;
  await waitUntil('the follower has recorded both peers', () => knownPeerCount() >= 2);
  await cluster.kill(lagging);
  await using client = createClient({ endpoints: [leader, lagging].map((member) => cluster.endpoint(member)) });
  await client.put('important', 'acknowledged', { timeoutMs: 60_000 });

  // The leader dies before it can contact the wiped member. The lagging member, which lacks the write, is then the only
  // one running with data.
  await cluster.kill(wiped);
  fs.rmSync(cluster.dataDirectory(wiped), { recursive: true });
  await cluster.kill(leader);
  const wipedProcess = cluster.launch(wiped);
  const laggingProcess = cluster.launch(lagging);
  const { code } = await wipedProcess.exited;
  assert.equal(code, 1, wipedProcess.output);
  assert.match(wipedProcess.output, /has participated before.*--initial-cluster-state existing --rejoin/);
  assert.ok(!laggingProcess.output.includes(READY), 'one member of three is not a quorum');

  await Promise.all([cluster.launch(leader).waitForOutput(READY), laggingProcess.waitForOutput(READY)]);
  assert.equal(await get(cluster, lagging, 'important'), 'acknowledged');
  const { errors } = await client.status(cluster.endpoint(lagging));
  assert.match(errors.join(), /is rejected:.*--initial-cluster-state existing --rejoin/);

  // Follow the error's advice. The files left by the rejected start do not count as data.
  await cluster.launch(wiped, ['--initial-cluster-state', 'existing', '--rejoin']).waitForOutput(READY);
  assert.equal(await get(cluster, wiped, 'important'), 'acknowledged');
});

test('a member with the data directory of an earlier cluster is rejected by the recreated cluster and exits', async () => {
  await using cluster = await TestCluster.start(3);
  await Promise.all([0, 1, 2].map((member) => cluster.kill(member, 'SIGTERM')));
  for (const member of [0, 1]) fs.rmSync(cluster.dataDirectory(member), { recursive: true });
  await Promise.all([0, 1].map((member) => cluster.launch(member).waitForOutput(READY)));
  const stale = cluster.launch(2);
  const { code } = await stale.exited;
  assert.equal(code, 1, stale.output);
  assert.match(stale.output, /data directory belongs to an earlier cluster.*move .*n3 aside/);
  assert.ok(!stale.output.includes(READY));
});

test('a stale data directory stays rejected however often its member is restarted', async () => {
  await using cluster = await TestCluster.start(3);
  const directory = cluster.dataDirectory(2);
  await cluster.kill(2, 'SIGTERM');
  fs.cpSync(directory, `${directory}.stale`, { recursive: true });
  await cluster.launch(2).waitForOutput(READY);
  const hasSeenSecondStart = (member: number): boolean =>
    /^[\da-f]+ 2 \d+$/m.test(fs.readFileSync(`${cluster.dataDirectory(member)}/STARTS`, 'utf8'));
  await waitUntil('both peers have recorded the second start', () => [0, 1].every(hasSeenSecondStart));
  await cluster.kill(2, 'SIGTERM');
  fs.rmSync(directory, { recursive: true });
  fs.renameSync(`${directory}.stale`, directory);
  for (let attempt = 0; attempt < 3; attempt++) {
    const stale = cluster.launch(2);
    assert.equal((await stale.exited).code, 1, stale.output);
    assert.match(stale.output, /has a stale data directory.*reports start number/);
  }
  for (const member of [0, 1]) assert.equal(await get(cluster, member, 'absent'), undefined, 'the other members still serve');
});
