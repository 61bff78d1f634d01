// Events that take a member through a phase in which it lacks the cluster's current state: restarts, joins, snapshot
// installs and repairs. Each event either affects only a minority or ends with all members running again.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import { pick } from '../random-choice.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { withPeerSecret } from '../world/members-file.ts';
import type { Machine } from '../world/machine.ts';

/** Longer than a member waits for a leader before it rejects requests. */
const UNREACHABLE_MS = 6000;

export interface LifecycleEventContext {
  readonly cluster: World;
  readonly sizes: StorageSizes;
  /** Directs most requests to this member. */
  readonly focusOn: (machine: Machine) => void;
}

export const LIFECYCLE_EVENTS: Readonly<Record<string, (context: LifecycleEventContext) => Promise<void>>> = {
  'a member crashes and restarts on a slow disk': async (context) => {
    const { cluster } = context;
    const machine = victim(context);
    machine.crash(pick(cluster.random, ['killed', 'lost', 'torn'] as const));
    await cluster.sleep(500 * cluster.random.float());
    machine.disk.callMs = pick(cluster.random, [1, 20]);
    machine.start();
    await cluster.sleep(2000);
    machine.disk.callMs = 0;
  },

  'all members lose power and one restarts before the others': async (context) => {
    const { cluster } = context;
    for (const machine of cluster.machines) machine.crash('lost');
    victim(context).start();
    await cluster.sleep(UNREACHABLE_MS);
    for (const machine of cluster.machines) machine.start();
  },

  'a member is down long enough to need a snapshot': async (context) => {
    const machine = victim(context);
    await machine.stop();
    await writeMany(context.cluster, await untilLeader(context.cluster), 80, 'await');
    machine.start();
  },

  'a member rejoins with an empty disk while the leader cannot reach it': async (context) => {
    const machine = victim(context);
    machine.crash('lost');
    machine.rejoin();
    await startUnreachable(context.cluster, machine);
  },

  'a new member joins while the leader cannot reach it': async ({ cluster, sizes, focusOn }) => {
    const leader = await untilLeader(cluster);
    // A voter can be added only after the existing members have been connected for this long.
    await cluster.sleep(5000);
    const machine = withPeerSecret(cluster.addMachine(cluster.machines.length + 1, sizes, { initialClusterState: 'existing' }));
    const request = pb.MemberAddRequest.create({ peerURLs: [`http://${machine.name}:2380`] });
    await cluster.operator.unary(leader, pb.Cluster.methods.memberAdd, request, 10_000);
    focusOn(machine);
    await startUnreachable(cluster, machine);
  },

  'a leader crashes with uncommitted entries in its log': async ({ cluster, focusOn }) => {
    const leader = await untilLeader(cluster);
    const followers = cluster.machines.filter((machine) => machine !== leader);
    for (const machine of followers) machine.crash('killed');
    await writeMany(cluster, leader, 60, 'abandon');
    leader.crash('killed');
    for (const machine of followers) machine.start();
    await untilLeader(cluster);
    focusOn(leader);
    leader.start();
    await cluster.sleep(3000);
  },

  'a member has a corrupt file': async (context) => {
    const machine = victim(context);
    await machine.stop();
    machine.disk.corrupt(context.cluster.random, 'flip');
    machine.start();
    await context.cluster.sleep(2000);
  },
};

function victim({ cluster, focusOn }: LifecycleEventContext): Machine {
  const machine = pick(cluster.random, cluster.machines);
  focusOn(machine);
  return machine;
}

async function startUnreachable(cluster: World, machine: Machine): Promise<void> {
  machine.isUnreachable = true;
  machine.start();
  await cluster.sleep(UNREACHABLE_MS);
  machine.isUnreachable = false;
  await untilHealthy(cluster);
  // The leader promotes a new member to voter only after it has caught up. Until then, another fault could cost the
  // cluster its quorum.
  await cluster.sleep(2000);
}

/** Sends `count` writes, spaced so that each becomes a separate log entry. Their outcomes are ignored. */
async function writeMany(cluster: World, machine: Machine, count: number, how: 'await' | 'abandon'): Promise<void> {
  for (let i = 0; i < count; i++) {
    const request = pb.PutRequest.create({ key: utf8(`filler/${i}`), value: cluster.random.bytes(300) });
    const put = cluster.operator.unary(machine, pb.KV.methods.put, request, 1000).catch(ignoreStatus);
    cluster.spawn(async () => void (await put));
    await (how === 'await' ? put : cluster.sleep(8));
  }
}
