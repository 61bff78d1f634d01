// The sweep of honest bursts (method-table.ts). A burst is what a well-behaved client does when it is busiest. The seed selects
// an identity (anonymous, root or a tenant), which makes each of its bursts against a healthy cluster with little memory. No call
// may fail, and every call and stream must make progress.
//
// Computation takes no simulated time, so a call waits only in queues, behind barriers and for disks.
import { LEAST_MEMORY_BYTES } from '@distrokv/server';
import {
  BURST_PREFIX,
  type BurstHost,
  HonestClient,
  IDENTITIES,
  type Identity,
  addAccounts,
  burstsOf,
  logIn,
  pathsOf,
} from '../method-table.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';

/** A delete of this many keys is a large one. */
const SIZE = { calls: 100, keys: 1000 } as const;
/** Less than any timeout that would end a wait, so a call that only a timeout lets advance is caught. */
const MAX_WAIT_MS = 3000;
/** As in etcd, the membership can change only after the members have been connected for 5 s. */
const CONNECTED_MS = 6000;

export async function honestScenario(world: World, seed: number): Promise<void> {
  const { random, machines, time } = world;
  // A campaign runs this scenario for every eightieth seed, and `--scenario` for consecutive seeds. Both reach every identity.
  const identity = IDENTITIES[seed % IDENTITIES.length] as Identity;
  const size = pick(random, [1, 1, 3]);
  while (machines.length < size)
    world.addMachine(size, { memtableBytes: 2 << 20 }, { memoryLimitBytes: LEAST_MEMORY_BYTES }, { syncMs: [2, 10] }).start();
  await untilHealthy(world);
  await world.sleep(CONNECTED_MS);
  const leader = await untilLeader(world);
  if (identity !== 'anonymous') await addAccounts(leader.channel);
  const host: BurstHost = {
    size: SIZE,
    unusedPeerUrls: ['http://learner:2380', 'http://moved:2380'],
    connect: () => leader.connect(),
    connectSlowly: () => leader.connect(),
    sleep: (ms) => world.sleep(ms),
    monotonicMs: () => time.monotonicMs(),
    randomBytes: (length) => random.bytes(length),
  };
  for (const burst of burstsOf(identity)) {
    const client = new HonestClient(host, await logIn(leader.channel, identity), BURST_PREFIX + burst.name);
    const { ms, longestWaitMs, failures, calledPaths } = await client.run(burst);
    const what = `the burst ${burst.name} as ${identity}`;
    world.trace.note('check', `${what} took ${Math.round(ms)} ms, and waited for at most ${Math.round(longestWaitMs)} ms`);
    if (Object.keys(failures).length > 0) throw new Violation('liveness', `${what} had failures: ${JSON.stringify(failures)}`);
    if (longestWaitMs > MAX_WAIT_MS) throw new Violation('liveness', `${what} made no progress for ${Math.round(longestWaitMs)} ms`);
    const missed = pathsOf(burst).find((path) => !calledPaths.has(path));
    if (missed !== undefined) throw new Violation('liveness', `${what} never called ${missed}`);
  }
}
