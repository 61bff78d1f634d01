// The liveness phase of a run, modeled on the liveness mode of TigerBeetle's simulator.
//
// While faults are being injected, the cluster is allowed to be unavailable, so that phase can check only safety. This
// phase picks a core of at least a majority of the members and heals it. Each remaining machine is left in a random
// state, usually a broken one, because healing everything would hide bugs in which the majority waits for a faulty
// member.
//
// The core must then elect a leader within six election timeouts, bring all of its replicas up to date, and complete
// every operation within ten seconds.
import { type Random, memberId, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { serverDefaults } from '@distrokv/server';
import { pick, range, shuffled } from './random-choice.ts';
import type { Fault } from './faults.ts';
import type { Plan } from './plan.ts';
import { Violation } from './violation.ts';
import type { Client } from './workload/client.ts';
import type { Operation } from './workload/operations.ts';
import type { Machine } from './world/machine.ts';
import { statusesOf } from './world/health.ts';
import { linksOf } from './world/partition-links.ts';
import type { Nemesis } from './world/nemesis.ts';
import { Session, ignoreStatus } from './world/session.ts';
import type { World } from './world/world.ts';

/** Three rounds of an election, on the slowest clock. Each waits for a random time of up to twice the election timeout. */
const ELECTION_DEADLINE_MS = 3 * 2 * serverDefaults.electionMs;
/** The time that a member has to recover from its disk and start. */
const START_DEADLINE_MS = 5000;
/**
 * A member that has met read errors during its start asks its peers for a store ten times, a second apart. If they cannot help,
 * that start fails, and the next one succeeds.
 */
const FUTILE_RECOVERY_MS = 10_000;
/** The time that a new member has to obtain its ID, receive a snapshot and restart on it. */
const JOIN_DEADLINE_MS = 20_000;
const RESPONSE_DEADLINE_MS = 10_000;
const CATCH_UP_DEADLINE_MS = 10_000;
/** After a disk has filled up repeatedly, its member waits up to a minute before it clears the alarm. */
const DISK_SPACE_DEADLINE_MS = 70_000;
/** A member whose disk is full raises its alarm within this time, and raises it again if it is cleared. */
const ALARM_DELAY_MS = 2000;
const POLL_MS = 100;
const OPERATIONS_PER_CLIENT = 4;

export interface LivenessOptions {
  readonly world: World;
  readonly plan: Plan;
  readonly clients: readonly Client[];
  readonly nemesis: Nemesis;
  /** Runs once the core has a leader, before it must serve every request. */
  readonly onRecovered: () => Promise<void>;
}

/** A member that joins, or whose files are corrupt, cannot start before the others have a leader. */
const hasStarted = ({ process, joins, disk }: Machine): boolean => process?.server !== undefined || joins !== 'no' || disk.isCorrupt;

/** The constructor picks the core, and `run` heals it and waits for each kind of progress in turn. */
export class LivenessPhase {
  readonly #options: LivenessOptions;
  readonly #random: Random;
  readonly #core: readonly Machine[];
  #pollsWithoutAlarm = 0;

  constructor(options: LivenessOptions) {
    this.#options = options;
    const { plan, world } = options;
    this.#random = seededRandom(plan.seed + 0.25 * 2 ** 32);
    // The plan's victims are the machines whose disks may have been destroyed or corrupted. The nemesis does neither until every
    // initial member has participated.
    const lost = world.isBootstrapped ? plan.victims : [];
    const healthy = world.machines.filter(({ index, isRetired, isSpare }) => !lost.includes(index) && !isRetired && !isSpare);
    const majority = Math.floor(plan.members / 2) + 1;
    // A member that has not participated yet needs a leader to admit it, so in that case all healthy members are
    // healed.
    const isFixed = plan.membership === 'fixed' && world.isBootstrapped;
    const count = isFixed ? this.#random.between(majority, healthy.length) : healthy.length;
    // Members with corrupt files are part of the core, because they must recover from their peers.
    const corrupt = world.machines.filter(({ index, isRetired }) => lost.includes(index) && !isRetired);
    this.#core = [...shuffled(this.#random, healthy).slice(0, count), ...corrupt];
  }

  /**
   * Heals the core, checks that it makes progress, and returns those of its machines that are cluster members. The
   * voters with an intact disk come first.
   *
   * @throws {Violation} If a deadline is missed.
   */
  async run(): Promise<readonly Machine[]> {
    const { world } = this.#options;
    const isStarting = this.#core.some((machine) => machine.process !== undefined && !hasStarted(machine));
    this.#heal();
    world.trace.note('heal', `liveness phase: the healthy core is ${this.#core.map(({ name }) => name).join(' ')}`);
    const slowestRate = Math.min(...this.#options.plan.machines.map(({ clockRate }) => clockRate));
    const startDeadlineMs = START_DEADLINE_MS + (isStarting ? FUTILE_RECOVERY_MS / slowestRate : 0);
    await world.until(startDeadlineMs, () => this.#core.every(hasStarted), 'not all healed members started');
    await world.until(ELECTION_DEADLINE_MS / slowestRate, () => this.#hasLeader(), 'the healed majority did not elect a leader');
    this.#settleAddresses();
    await world.until(JOIN_DEADLINE_MS, () => this.#members.length > 0 && this.#members.every(isUp), 'a new member did not join');
    await this.#options.onRecovered();
    await world.until(CATCH_UP_DEADLINE_MS, () => this.#isCaughtUp(), 'a healed member did not catch up');
    if (this.#options.plan.faults.some(fillsDisk) || this.#options.plan.features.includes('low-space'))
      await world.until(
        DISK_SPACE_DEADLINE_MS,
        () => this.#areAlarmsCleared(),
        'all disks have free space, but the alarms were not cleared',
      );
    // The core is healthy now, so each client's last few operations, the probes, must all be answered.
    let areProbesDone = false;
    world.spawn(() => this.#probeWithAllClients().then(() => (areProbesDone = true)));
    // Requests sent before the healing complete or time out during this wait.
    await world.sleep(RESPONSE_DEADLINE_MS + POLL_MS);
    await world.until(OPERATIONS_PER_CLIENT * RESPONSE_DEADLINE_MS, () => areProbesDone, 'not all operations completed');
    await world.until(CATCH_UP_DEADLINE_MS, () => this.#isCaughtUp(), 'a healed member did not catch up');
    const shared = world.machines.find(({ duplicates }) => duplicates.size > 0);
    if (shared) throw new Violation('fail-stop', `two servers are using the data directory of ${shared.name}`);
    return [...new Set([...this.#voters.filter(({ disk }) => !disk.isCorrupt), ...this.#members])];
  }

  #heal(): void {
    const { world, nemesis, plan } = this.#options;
    world.isHealing = true;
    world.network.conditions = { ...plan.weather, loss: 0, duplication: 0 };
    const rest = world.machines.filter((machine) => !this.#core.includes(machine));
    const diskErrors = new Map(rest.map((machine) => [machine, machine.disk.errorInjection]));
    nemesis.healAll();
    for (const machine of rest) this.#breakPermanently(machine, diskErrors.get(machine));
    for (const machine of this.#core) {
      if (machine.isStopping) machine.crash('killed');
      machine.start();
    }
  }

  /**
   * A member with a corrupt log asks to replace the member that has its advertised address. If it was moved, and the
   * outcome of `member update` was unknown, an operator must first give it the address that the cluster has for it.
   */
  #settleAddresses(): void {
    const addresses = this.#options.world.leader?.process?.running?.member.raft.configuration.addresses;
    const listed = [...(addresses?.values() ?? [])].flat();
    for (const machine of this.#core) {
      const url = machine.peerUrls.find((each) => listed.includes(each));
      if (!machine.disk.isCorrupt || machine.peerUrls.length === 1 || url === undefined) continue;
      machine.peerUrls = [url];
      // A process that is already trying to join would keep its old address.
      if (machine.process === undefined || isUp(machine)) continue;
      machine.crash('killed');
      machine.start();
    }
  }

  /**
   * Leaves a machine outside the core dead, paused, partitioned in one or both directions, or healthy. None of these
   * states may affect the core.
   *
   * Partial partitions are excluded on purpose. A leader that a majority can hear stays the leader, and a member that
   * cannot hear it is not served. Raft guarantees no more than that.
   */
  #breakPermanently(machine: Machine, diskError: Machine['disk']['errorInjection']): void {
    const { world } = this.#options;
    const { index } = machine;
    const others = range(world.machines.length).filter((other) => other !== index);
    machine.disk.errorInjection = diskError;
    const cut = (from: readonly number[], to: readonly number[], both: boolean): void => {
      for (const [a, b] of linksOf({ from, to, both })) world.network.cut(a, b);
    };
    const isLeader = machine.process?.running?.member.raft.role === 'leader';
    // A `silent` machine can receive but not send, and a `deaf` one can send but not receive. A deaf leader is the
    // hardest case: its followers must not keep waiting for it.
    const state =
      isLeader && this.#random.chance(0.5) ? 'deaf' : pick(this.#random, ['dead', 'paused', 'cut off', 'silent', 'deaf', 'well'] as const);
    world.trace.note(machine.name, `is left ${state}`);
    if (state === 'dead') {
      machine.crash('lost');
      machine.isRetired = true;
    } else if (state === 'paused') machine.process?.gate.pause();
    else if (state === 'cut off') cut([index], others, true);
    else if (state === 'silent') cut([index], others, false);
    else if (state === 'deaf') cut(others, [index], false);
  }

  /**
   * The core machines that are members according to the leader of the highest term. The others were removed or have not
   * been added yet.
   */
  get #members(): readonly Machine[] {
    return this.#coreMembersWhere(() => true);
  }

  /** The core members that serve clients, which excludes learners. */
  get #voters(): readonly Machine[] {
    return this.#coreMembersWhere(({ isLearner }) => !isLearner);
  }

  #coreMembersWhere(predicate: (member: pb.Member) => boolean): readonly Machine[] {
    const leader = this.#options.world.leader?.process?.running;
    if (!leader) return [];
    const urls = leader.storage.store.members.filter(predicate).flatMap(({ peerURLs }) => peerURLs);
    return this.#core.filter(({ peerUrls, isRetired }) => !isRetired && peerUrls.some((url) => urls.includes(url)));
  }

  #hasLeader(): boolean {
    const leader = this.#options.world.leader?.process?.running?.member;
    const states = this.#members.flatMap(({ process }) => (process?.running ? [process.running.member.raft] : []));
    return (
      leader !== undefined && states.length > 0 && states.every((state) => state.leader === leader.id && state.term === leader.raft.term)
    );
  }

  #isCaughtUp(): boolean {
    const states = this.#members.map(({ process }) => process?.running?.member.raft);
    const first = states[0]?.applied;
    return first !== undefined && states.every((state) => state?.applied === first && state.commit === first);
  }

  /**
   * Returns whether no alarm has been active for `ALARM_DELAY_MS`. It disarms the alarms of members outside the core,
   * as an operator would, so that the core can continue without them.
   */
  async #areAlarmsCleared(): Promise<boolean> {
    const { world } = this.#options;
    const { leader, operator } = world;
    // A member that still counts its disk as full has no alarm if the proposal for it was lost.
    const statuses = await statusesOf(world, this.#members);
    const isAnyFull = statuses.some((status) => status?.errors.some((error) => error.includes('is full')));
    const alarms = leader?.process?.running?.storage.store.alarms.list(pb.AlarmType.NONE) ?? [];
    const healed = new Set(this.#members.map(({ process }) => process?.running?.member.id));
    for (const { memberID, alarm } of alarms)
      if (leader && !healed.has(memberId(memberID)))
        world.spawn(() =>
          operator.unary(leader, pb.Maintenance.methods.alarm, { action: pb.AlarmAction.DEACTIVATE, memberID, alarm }).catch(ignoreStatus),
        );
    this.#pollsWithoutAlarm = leader !== undefined && alarms.length === 0 && !isAnyFull ? this.#pollsWithoutAlarm + 1 : 0;
    return this.#pollsWithoutAlarm * POLL_MS > ALARM_DELAY_MS;
  }

  /**
   * Sends operations from every client to the healed voters. An operation that fails is a violation, unless its member
   * is down, has a corrupt disk, or was removed in the meantime.
   */
  async #probeWithAllClients(): Promise<void> {
    // The operator has no rate limit. Its own session may have a login in flight, with an earlier call's short deadline.
    const session = new Session();
    session.credentials = this.#options.world.operator.credentials;
    await Promise.all(this.#options.clients.map((client, index) => this.#probe(client, index, session)));
  }

  /** A member refuses a write that would exceed the quota, so its store may be slightly smaller. */
  #isAtQuota({ config, process }: Machine): boolean {
    return (process?.running?.storage.store.sizeBytes ?? 0) >= 0.9 * config.quotaBytes;
  }

  async #probe(client: Client, index: number, session: Session): Promise<void> {
    const { world } = this.#options;
    for (let i = 0; i < OPERATIONS_PER_CLIENT; i++) {
      const machine = this.#voters[(index + i) % Math.max(1, this.#voters.length)] ?? (this.#core[0] as Machine);
      const send = (): ReturnType<Client['send']> => client.send(probeOperation(index, i), machine, RESPONSE_DEADLINE_MS, { session });
      let { outcome } = await send();
      // Programs that work off their backlog can fill the small quota of `low-space` again. The space must then come back.
      if (outcome?.kind !== 'answered' && outcome?.why.includes('space exceeded') === true && this.#isAtQuota(machine)) {
        this.#pollsWithoutAlarm = 0;
        await world.until(DISK_SPACE_DEADLINE_MS, () => this.#areAlarmsCleared(), 'the quota was reached, and the alarms were not cleared');
        ({ outcome } = await send());
      }
      // A member that was just added may not have started yet; `run` waits for it afterwards. A member with corrupt
      // files may be restarting on a peer's snapshot.
      if (outcome?.kind !== 'answered' && !machine.isRetired && isUp(machine) && !machine.disk.isCorrupt) {
        world.reportViolation(
          new Violation('liveness', `${client.name} got no response from healed member ${machine.name}: ${outcome?.why ?? ''}`),
        );
        return;
      }
    }
  }
}

const fillsDisk = (fault: Fault): boolean =>
  (fault.kind === 'disk-trouble' && fault.code === 'no-space') || (fault.kind === 'accident' && fault.what === 'full-disk');

const isUp = ({ process }: Machine): boolean => process?.running !== undefined;

function probeOperation(client: number, i: number): Operation {
  const key = `r${client % 3}`;
  if (i % 2 === 0)
    return { kind: 'step', step: { kind: 'put', key, value: `last ${client}.${i}`, wantsPrevious: true }, serializable: false };
  return { kind: 'step', step: { kind: 'range', key: 'r', end: 'u', limit: 0 }, serializable: false };
}
