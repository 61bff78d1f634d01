// The scenario for copies that can reach their original. The volumes of a running cluster are cloned and started on
// other hosts, with the same secret and token, and the original members restart while the copies run.
//
// The original must keep its members and its writes, receive no write from the copy, and report no problem. A copy that
// has its own member list must work as a cluster, which is also how a cluster moves to new addresses.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import { pick, range, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Machine } from '../world/machine.ts';
import { hostConfig, peerUrlOf } from '../world/member-config.ts';
import { MEMBERS_FILE, fileOf, useMembersFile } from '../world/members-file.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import { MembershipChecker } from './membership-checker.ts';

const MEMBERS = 3;
const SIZES: StorageSizes = { memtableBytes: 64 << 10, segmentBytes: 64 << 10 };
const CALL = { timeoutMs: 1000 };
/** Longer than a start and a reconnect backoff. */
const CONTACT_MS = 2000;
const MOVE_MS = 30_000;
const COPY_KEY = utf8('written to the copy');

/** How much of the original's settings the operator has changed for the copy. */
const SETUPS = ['their own member list', 'their own addresses', 'unchanged settings'] as const;
type Setup = (typeof SETUPS)[number];

export async function copiesScenario(world: World): Promise<void> {
  await Promise.all([runCopies(world, true), runCopies(world.sibling(), false)]);
}

async function runCopies(world: World, hasMembersFile: boolean): Promise<void> {
  const { random, trace } = world;
  const members = range(MEMBERS).map(() => world.addMachine(MEMBERS, SIZES));
  for (const machine of members) {
    if (hasMembersFile) follow(machine, fileOf({ members, bootstrap: true, restore: false }));
    machine.start();
  }
  const checker = new MembershipChecker(world);
  const ids = await checker.converge(members);
  for (const setup of shuffled(random, SETUPS)) {
    await world.sleep(CONTACT_MS);
    trace.note('fault', `copies of the volumes start with ${setup}`);
    const copy = cloneVolumes(world, setup);
    for (const machine of copy.machines) machine.start();
    await world.sleep(CONTACT_MS);
    if (setup === 'their own member list') await untilMoved(world, copy);
    // While an original member is down, its copy looks like that member after a restart. Only earlier events tell the two apart.
    for (const machine of shuffled(random, members).slice(random.below(MEMBERS))) machine.crash('killed');
    for (const machine of copy.machines) machine.start();
    await world.sleep(CONTACT_MS);
    for (const machine of members) machine.start();
    await world.sleep(CONTACT_MS);
    for (const [machine, id] of await checker.converge(members)) {
      if (id !== ids.get(machine)) throw new Violation('membership', `${machine.name} lost its identity to a copy`);
      await checkUnaffected(machine);
    }
    copy.close();
  }
  checker.isPaused = true;
}

/** Gives a machine automatic membership, with these contents in its members file. */
function follow(machine: Machine, membersFile: string): void {
  useMembersFile(machine, 0);
  machine.files.set(MEMBERS_FILE, membersFile);
}

/** Returns a cluster on the same network, not started yet, with a copy of each machine's disk on a host named `copy-NAME`. */
function cloneVolumes(world: World, setup: Setup): Cluster {
  const copy = world.neighbor();
  const hostOf = ({ name }: Machine): string => `copy-${name}`;
  const hasOwnList = setup === 'their own member list';
  const isRenamed = hasOwnList && world.random.chance(0.5);
  const nameOf = (original: Machine): string => (isRenamed ? hostOf(original) : original.name);
  const list = world.machines.map((each) => `${nameOf(each)}=${peerUrlOf(hasOwnList ? hostOf(each) : each.name)}`);
  for (const original of world.machines) {
    const host = hostOf(original);
    const machine = copy.addMachine(0, SIZES, hostConfig(host, peerUrlOf(host), list.join()));
    machine.config = { ...machine.config, name: nameOf(original) };
    if (setup === 'unchanged settings')
      machine.config = { ...machine.config, initialAdvertisePeerUrls: original.config.initialAdvertisePeerUrls };
    if (setup === 'their own addresses') machine.peerUrls = [peerUrlOf(host)];
    if (original.config.autoMembership) follow(machine, list.join('\n'));
    machine.disk.replace(original.disk.copy());
  }
  return copy;
}

/** Waits until the copy accepts a write and, if it has a members file, has registered its new addresses. */
async function untilMoved(world: World, { machines }: Cluster): Promise<void> {
  const { channel, config } = pick(world.random, machines);
  const hasMoved = async (): Promise<boolean> => {
    await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: COPY_KEY }), CALL);
    const { members } = await channel.unary(pb.Cluster.methods.memberList, { linearizable: true }, CALL);
    return !config.autoMembership || machines.every(({ peerUrls }) => members.some(({ peerURLs }) => peerURLs.join() === peerUrls.join()));
  };
  await world.until(MOVE_MS, () => hasMoved().catch(ignoreStatus), 'the copy did not serve at its new addresses');
}

async function checkUnaffected({ name, channel }: Machine): Promise<void> {
  const { count } = await channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: COPY_KEY, serializable: true }), CALL);
  if (count > 0) throw new Violation('membership', `${name} has a key that was written to the copy`);
  const { errors } = await channel.unary(pb.Maintenance.methods.status, {}, CALL);
  if (errors.length > 0) throw new Violation('membership', `${name} reports a problem because of a copy: ${errors.join()}`);
}
