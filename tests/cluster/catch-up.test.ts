// Tests that a follower catches up after missing many writes. The writes go through the other follower, which forwards
// them to the leader.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Api } from '../support/api.ts';
import { STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { isSoak } from '../support/tier.ts';
import { assertConsistent, findLeader } from '../support/verify.ts';

const WRITES = isSoak ? 100_000 : 10_000;
const KEYS = WRITES / 5;
const IN_FLIGHT = 500;

test(`a follower that was down during ${WRITES} writes catches up`, async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  const leader = await findLeader(cluster.endpoints);
  const [lagging, follower] = cluster.members.filter((member) => member !== leader) as [number, number];
  await cluster.kill(lagging);

  using api = new Api(cluster.endpoints[follower] as string);
  let next = 0;
  const writer = async (): Promise<void> => {
    for (let i = next++; i < WRITES; i = next++) await api.put(`key ${i % KEYS}`, `value ${i}`);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, writer));

  await cluster.startAll();
  const contents = await assertConsistent(cluster.endpoints);
  assert.equal(contents.size, KEYS);
});
