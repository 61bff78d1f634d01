// Kills the members of a three-member cluster with SIGKILL under load. The cluster must recover without losing an
// acknowledged write.
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { TestCluster } from '../support/cluster.ts';
import { isSoak } from '../support/tier.ts';
import { assertConsistent, findLeader, assertNoLostWrites } from '../support/verify.ts';
import { Writers } from '../support/writers.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const ROUNDS = isSoak ? 5 : 1;
const CLIENTS = 20;

test(`no acknowledged write is lost in rounds of kill -9 of the leader and then of all members (seed ${SEED})`, async () => {
  const random = seededRandom(SEED);
  await using cluster = await TestCluster.start(3);
  const allWriters: Writers[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const write = (phase: string): Writers => {
      const writers = new Writers({ endpoints: cluster.endpoints, clients: CLIENTS, prefix: `${round}/${phase}`, random });
      allWriters.push(writers);
      return writers;
    };

    const leaderKillWriters = write('leader');
    await leaderKillWriters.waitForWrites(random.between(50, 400));
    const leader = await findLeader(cluster.endpoints);
    await cluster.kill(leader);
    await leaderKillWriters.waitForWrites(random.between(50, 400));
    await cluster.startAll();
    await leaderKillWriters.waitForWrites(random.between(50, 400));
    await leaderKillWriters.stop();
    assertNoLostWrites(await assertConsistent(cluster.endpoints), allWriters);

    const clusterKillWriters = write('all');
    await clusterKillWriters.waitForWrites(random.between(50, 400));
    await Promise.all(cluster.members.map((member) => cluster.kill(member)));
    await clusterKillWriters.stop();
    await cluster.startAll();
    assertNoLostWrites(await assertConsistent(cluster.endpoints), allWriters);
  }
});
