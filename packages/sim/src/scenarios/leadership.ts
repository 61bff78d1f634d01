// Scenarios for the incidents of a single member: a slow disk, a crashed leader, and a preferred leader that comes and
// goes. Each bounds what clients notice, under a load that also detects stale reads and lost writes.
import { etcdserverpb as pb } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import { pick, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { SteadyLoad } from '../workload/steady-load.ts';
import { startCluster, statusesOf, untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';

const SIZES: StorageSizes = { memtableBytes: 1 << 20, segmentBytes: 1 << 20, recentBytes: 1 << 20 };
const POWER_LOSSES = ['lost', 'torn', 'reordered'] as const;
const SLOW_SYNC_MS = 200;
/** The bound on latency through a slow disk or a leadership transfer. */
const UNNOTICED_MS = 80;
/** The bound on latency through a crash of the leader. An election timeout is 1,000 ms. */
const FAILOVER_MS = 400;
/** The bound on how long a member that has flapped three times still reports a problem. */
const REFIT_MS = 10_000;

/**
 * One member's syncs are slow. No request waits for them, the member does not stay the leader, and the status names it.
 * It then loses power while its store is ahead of its log.
 */
export async function slowDiskScenario(world: World): Promise<void> {
  const { random } = world;
  await startCluster(world, 3, SIZES);
  const load = new SteadyLoad(world, 100);
  await load.run(1000, 50);
  const first = await untilLeader(world);
  const slow = random.chance(0.6) ? first : pick(random, others(world, first));
  const { syncMs } = slow.disk;
  world.trace.note(slow.name, `every fsync takes ${SLOW_SYNC_MS} ms`);
  slow.disk.syncMs = [SLOW_SYNC_MS, SLOW_SYNC_MS];
  expectLatency(await load.run(600, 2.5), UNNOTICED_MS, `the disk of ${slow.name} became slow`);
  expectLatency(await load.run(9000, 25), UNNOTICED_MS, `the disk of ${slow.name} stayed slow`);
  const leader = await untilLeader(world);
  expect(leader !== slow, `${slow.name} still leads with a slow disk`);
  const { warnings } = await leader.channel.unary(pb.Maintenance.methods.status, {});
  const named = warnings.flatMap((warning) => /^member (\S+) has a slow disk/.exec(warning)?.[1] ?? []).join();
  expect(named === slow.name, `the status names "${named}" as slow instead of ${slow.name}`);

  slow.disk.syncMs = syncMs;
  for (let round = 0; round < 2; round++) {
    await load.run(1000, 50);
    await losePowerAheadOfLog(world, load, pick(random, world.machines));
  }
  expectLatency(await load.run(500, 25), Infinity, 'the cluster had recovered');
}

async function losePowerAheadOfLog(world: World, load: SteadyLoad, victim: Machine): Promise<void> {
  const { random } = world;
  const storage = victim.process?.running?.storage;
  if (storage === undefined) throw new Violation('liveness', `${victim.name} is not running`);
  // The disk serves operations in order, but a log on a device of its own can fall behind any number of flushes.
  victim.disk.hangNextSync();
  await load.run(300, 10);
  expect(storage.store.state.appliedIndex > storage.log.lastIndex(), `${victim.name} applied nothing ahead of its log`);
  const role = { name: `role-${storage.log.lastIndex()}` };
  const added = await victim.channel.unary(pb.Auth.methods.roleAdd, role, { timeoutMs: 100 }).catch(ignoreStatus);
  if (added) throw new Violation('raft', `${victim.name} applied an auth change that a restart would make it forget`);
  void Promise.allSettled([storage.engine.flush()]);
  cutOneWay(world, victim, pick(random, others(world, victim)));
  const requests = load.run(1000, 25);
  await world.sleep(random.between(100, 1000));
  const [flushed, logged] = [await storage.store.durableIndex(), storage.log.lastIndex()];
  if (flushed > logged) throw new Violation('raft', `${victim.name} has flushed entry ${flushed}, but its log ends at ${logged}`);
  for (const machine of random.chance(0.5) ? [victim] : world.machines) machine.crash(pick(random, POWER_LOSSES));
  await recover(world);
  await requests;
}

/**
 * A crashed leader is replaced well within an election timeout. A live one is not deposed by a follower to which it
 * only looks crashed, and with lease reads it serves no stale read when it looks crashed to all of them.
 */
export async function crashedLeaderScenario(world: World): Promise<void> {
  const { random } = world;
  await startCluster(world, 3, SIZES);
  const load = new SteadyLoad(world, 10);
  for (const mode of ['killed', pick(random, POWER_LOSSES)] as const) {
    await load.run(1500, 100);
    const leader = await untilLeader(world);
    world.later(100 * random.float(), () => leader.crash(mode));
    expectLatency(await load.run(300, 5, others(world, leader)), FAILOVER_MS, `the leader ${leader.name} crashed`);
    await recover(world);
  }

  await world.sleep(1500);
  const live = await untilLeader(world);
  const [misled, witness] = shuffled(random, others(world, live)) as [Machine, Machine];
  const term = termOf(live);
  reject(world, live, [misled]);
  if (random.chance(0.5)) cutOneWay(world, misled, witness);
  await world.sleep(2000);
  expect(world.leader === live && termOf(live) === term, `${misled.name} deposed the live leader ${live.name}`);

  for (const machine of world.machines) {
    machine.crash(pick(random, POWER_LOSSES));
    machine.config = { ...machine.config, leaseReads: { maxDrift: 0.01 } };
  }
  await recover(world);
  await load.run(1500, 100);
  const holder = await untilLeader(world);
  reject(world, holder, others(world, holder));
  await load.run(1500, 10);
  await recover(world);
}

/** The member with the highest priority leads once it has stayed healthy, and a handover skips the lowest priority. */
export async function leaderPriorityScenario(world: World): Promise<void> {
  const { random } = world;
  const priorities = shuffled(random, [0, 1, 2]);
  await startCluster(world, 3, SIZES, (index) => ({ leaderPriority: priorities[index] }));
  const [lowest, second, preferred] = [0, 1, 2].map((rank) => world.machines[priorities.indexOf(rank)]) as [Machine, Machine, Machine];
  const load = new SteadyLoad(world, 10);
  const expectReturn = async (maxHandovers: 1 | 2): Promise<void> => {
    // A member that has flapped reports its problem for a while longer, and the leader counts from the end of that.
    const isFit = async (): Promise<boolean> => (await statusesOf(world, [preferred]))[0]?.errors.length === 0;
    await world.until(REFIT_MS, isFit, `the preferred ${preferred.name} did not become fit`);
    await world.sleep(2000);
    const before = world.leader;
    expectLatency(await load.run(32_000, 200), UNNOTICED_MS, 'leadership moved to the preferred member');
    // The lowest priority hands over to whichever of the others qualifies first, and that one starts its own count.
    if (maxHandovers === 2 && before === lowest && world.leader === second) return expectReturn(1);
    expect(world.leader === preferred, `${world.leader?.name} leads instead of the preferred ${preferred.name}`);
  };
  await expectReturn(2);
  await preferred.stop();
  expect(world.leader === second, `${preferred.name} handed over to ${world.leader?.name} instead of ${second.name}`);

  const term = termOf(second);
  for (let flap = 0; flap < 3; flap++) {
    await recover(world);
    await load.run(random.between(10_000, 15_000), 500);
    if (random.chance(0.5)) preferred.crash(pick(random, POWER_LOSSES));
    else cutOneWay(world, preferred, second);
    await world.sleep(random.between(800, 2000));
    expect(termOf(second) === term, `leadership moved while the preferred ${preferred.name} was flapping`);
  }
  await recover(world);
  await expectReturn(1);
}

const others = (world: World, machine: Machine): Machine[] => world.machines.filter((other) => other !== machine);
const termOf = ({ process }: Machine): number | undefined => process?.running?.member.raft.term;

function cutOneWay(world: World, a: Machine, b: Machine): void {
  if (world.random.chance(0.5)) world.cut(a, b);
  else world.cut(b, a);
}

/** Makes `machine` and `peers` look crashed to each other. */
function reject(world: World, machine: Machine, peers: readonly Machine[]): void {
  const names = peers.map(({ name }) => name);
  world.trace.note('network', `rejects connections between ${machine.name} and ${names.join()}`);
  machine.process?.options.net.refuse(names);
  for (const peer of peers) peer.process?.options.net.refuse([machine.name]);
}

async function recover(world: World): Promise<void> {
  world.heal();
  for (const machine of world.machines) {
    machine.process?.options.net.refuse([]);
    machine.start();
  }
  await untilHealthy(world);
}

function expect(holds: boolean, failure: string): void {
  if (!holds) throw new Violation('liveness', failure);
}

function expectLatency(ms: number, limitMs: number, when: string): void {
  expect(ms < limitMs, `a request ${ms === Infinity ? 'failed' : `took ${ms.toFixed(0)} ms`} when ${when}`);
}
