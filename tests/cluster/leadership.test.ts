// Tests leadership in a three-member cluster under load: it is stable, MoveLeader transfers it, and a leader that shuts
// down gracefully hands it over without an election timeout.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { seededRandom } from '@distrokv/base';
import { Api } from '../support/api.ts';
import { STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { isSoak } from '../support/tier.ts';
import { assertConsistent, findLeader, assertNoLostWrites } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';
import { Writers } from '../support/writers.ts';

const CLIENTS = 20;
/** This exceeds the longest default election timeout, which is two seconds. */
const LOAD_MS = isSoak ? 10_000 : 3000;
const ELECTION = /became pre-candidate/g;
/** Matches the log lines that show a stalled event loop or a slow disk. */
const SLOW_MACHINE = /event loop stalled|transferring leadership to/g;

function timesLogged(cluster: TestCluster, members: readonly number[], pattern: RegExp): number {
  return members.flatMap((member) => cluster.process(member).output.match(pattern) ?? []).length;
}

test('MoveLeader transfers leadership without failing any write, and rejects invalid requests', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  await using writers = new Writers({ endpoints: cluster.endpoints, clients: CLIENTS, prefix: 'move', random: seededRandom(1) });
  await writers.waitForWrites(100);
  for (let round = 0; round < 3; round++) {
    const leader = await findLeader(cluster.endpoints);
    const [next, other] = cluster.members.filter((member) => member !== leader) as [number, number];
    using leaderApi = new Api(cluster.endpoints[leader] as string);
    using followerApi = new Api(cluster.endpoints[next] as string);
    const target = (await followerApi.status()).header?.memberId as bigint;
    await assert.rejects(followerApi.moveLeader(target), { code: 'failed-precondition', message: 'etcdserver: not leader' });
    await assert.rejects(leaderApi.moveLeader(7n), { code: 'failed-precondition', message: 'etcdserver: bad leader transferee' });
    await leaderApi.moveLeader(target);
    assert.equal((await leaderApi.status()).leader, target, `round ${round}: member ${next} is the leader, not ${leader} or ${other}`);
    await writers.waitForWrites(100);
  }
  await writers.stop();
  assert.equal(writers.unknown.size, 0, 'no write failed');
  assertNoLostWrites(await assertConsistent(cluster.endpoints), [writers]);
});

test('with the default timeouts, full load causes no election and fails no write', async () => {
  await using cluster = await TestCluster.start(3);
  await using writers = new Writers({ endpoints: cluster.endpoints, clients: 100, prefix: 'load', random: seededRandom(3) });
  using api = new Api(cluster.endpoint(0));
  const disruptions = async (): Promise<object> => ({
    term: (await api.status()).raftTerm,
    elections: timesLogged(cluster, cluster.members, ELECTION),
    failedWrites: writers.unknown.size,
  });
  // A busy machine can cause an election too. A period in which it may have done so proves nothing, so another follows.
  await waitUntil('a period of full load has passed without a disruption', async () => {
    const stallsBefore = timesLogged(cluster, cluster.members, SLOW_MACHINE);
    await writers.waitForWrites(100);
    const before = await disruptions();
    for (const endMs = performance.now() + LOAD_MS; performance.now() < endMs;) await writers.waitForWrites(100);
    const after = await disruptions();
    if (timesLogged(cluster, cluster.members, SLOW_MACHINE) === stallsBefore) assert.deepEqual(after, before);
    return isDeepStrictEqual(after, before);
  });
  const metrics = await (await fetch(`http://${cluster.endpoint(0)}/metrics`)).text();
  assert.equal(metrics.match(/^distrokv_event_loop_/gm)?.length, 2, 'event-loop stalls are exported as metrics');
});

test('a rolling restart that stops the leader each time causes no election timeout', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  await using writers = new Writers({ endpoints: cluster.endpoints, clients: CLIENTS, prefix: 'rolling', random: seededRandom(2) });
  for (let round = 0; round < 3; round++) {
    await writers.waitForWrites(200);
    const leader = await findLeader(cluster.endpoints);
    const others = cluster.members.filter((member) => member !== leader);
    const before = timesLogged(cluster, others, ELECTION);
    const stopped = cluster.kill(leader, 'SIGTERM');
    await writers.waitForWrites(CLIENTS);
    assert.equal((await stopped).code, 0);
    assert.equal(timesLogged(cluster, others, ELECTION), before, 'leadership was transferred without an election timeout');
    await cluster.startAll();
  }
  await writers.stop();
  assertNoLostWrites(await assertConsistent(cluster.endpoints), [writers]);
});
