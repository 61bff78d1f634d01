// The nemesis injects faults. The term comes from Jepsen, where the nemesis is a special client that attacks the system
// while the ordinary clients use it.
//
// It does not choose the faults. They are drawn in advance as part of the plan (plan.ts) and are plain data
// (faults.ts), so that a failing schedule can be replayed and shrunk. The nemesis applies each one at its time, and
// only then resolves targets such as "the leader". There are three families:
//
// - Independent faults: crashes, pauses, partitions, disk errors, corruption, clock jumps and membership changes.
// - Fault scenarios (fault-scenarios.ts), which coordinate several faults to reach states that chance rarely produces.
// - Operator errors (operator-errors.ts), such as restoring a stale data directory.
//
// Faults must stay within what the system claims to tolerate, or a violation would prove nothing. Any number of members
// may crash or be partitioned, but only a minority may lose data, and only after the cluster has bootstrapped. When the
// fault phase ends, `healAll` reverts the temporary faults so that liveness can be checked.
import { type MemberId, messageOf, seededRandom, unreachable } from '@distrokv/base';
import type { CrashMode } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { type Fault, type FaultKind, LEADER, describeFault } from '../faults.ts';
import type { Plan } from '../plan.ts';
import { OperatorErrors } from './operator-errors.ts';
import { FaultScenarios } from './fault-scenarios.ts';
import { linksOf } from './partition-links.ts';
import type { Machine } from './machine.ts';
import { setListed } from './members-file.ts';
import { ignoreStatus } from './session.ts';
import type { World } from './world.ts';

/** The grace period of a member that is stopped by a `restart` fault. */
const GRACE_MS = 500;
/** The retry interval of a fault that destroys data, while the cluster has not bootstrapped yet. */
const BOOTSTRAP_RETRY_MS = 1000;

export class Nemesis {
  readonly #world: World;
  /** The functions that end the temporary faults. `healAll` calls each, even if its fault has already ended. */
  readonly #healers: (() => void)[] = [];
  /** The number of injected faults of each kind. */
  readonly counts: Map<FaultKind, number> = new Map();

  readonly #scenarios: FaultScenarios;
  readonly #operatorErrors: OperatorErrors;

  constructor(world: World, plan: Plan) {
    this.#world = world;
    const onHeal = (heal: () => void): void => void this.#healers.push(heal);
    this.#operatorErrors = new OperatorErrors({
      world,
      plan,
      onHeal,
      updateMember: (id, peerURLs) => this.#call(pb.Cluster.methods.memberUpdate, { id, peerURLs }),
    });
    this.#scenarios = new FaultScenarios({
      world,
      onHeal,
      moveLeader: (from, to) => this.#moveLeader(from, to),
    });
  }

  schedule(faults: readonly Fault[]): void {
    for (const fault of faults) this.#world.later(fault.atMs, () => this.inject(fault));
  }

  /** Ends all temporary faults. It does not restart machines that are down. */
  healAll(): void {
    for (const heal of this.#healers.splice(0)) heal();
    this.#world.network.reset();
    this.#world.crashTriggers.clear();
    this.#world.yields.stop();
    for (const machine of this.#world.machines) {
      machine.process?.gate.resume();
      machine.disk.heal();
      machine.preemption = 0;
    }
  }

  /** Injects a fault at the current simulated time. */
  inject(fault: Fault): void {
    const { trace } = this.#world;
    this.counts.set(fault.kind, (this.counts.get(fault.kind) ?? 0) + 1);
    trace.note('fault', describeFault(fault));
    this.#apply(fault);
  }

  #apply(fault: Fault): void {
    const { network, machines } = this.#world;
    switch (fault.kind) {
      case 'crash':
        return this.#crash(this.#machine(fault.machine), fault);
      case 'kill':
        return this.#crash(this.#machine(fault.machine), { mode: 'killed', downMs: fault.downMs });
      case 'crash-at-change': {
        const machine = this.#machine(fault.machine);
        return machine.disk.crashAtChange(fault.changes, () => this.#crash(machine, fault));
      }
      case 'crash-at-message': {
        const machine = this.#machine(fault.machine);
        return this.#world.crashTriggers.arm(machine.process, fault, () => this.#crash(machine, fault));
      }
      case 'power-cut':
        for (const machine of machines) this.#crash(machine, fault);
        return;
      case 'restart': {
        const machine = this.#machine(fault.machine);
        void machine.stop(GRACE_MS);
        return this.#world.later(GRACE_MS + 1500 + fault.downMs, () => machine.start());
      }
      case 'pause': {
        const gate = this.#machine(fault.machine).process?.gate;
        gate?.pause();
        return this.#healAfter(fault.forMs, () => gate?.resume());
      }
      case 'partition':
        for (const [from, to] of linksOf({ from: fault.from.map(this.#index), to: fault.to.map(this.#index), both: fault.both }))
          this.#healAfter(fault.forMs, network.cut(from, to));
        return;
      case 'starve':
        return this.#healAfter(fault.forMs, this.#machine(fault.machine).starve(10, fault.stopMs));
      case 'hang-disk':
        return this.#healAfter(fault.forMs, this.#machine(fault.machine).disk.hangUntilHealed());
      case 'clog':
        return network.clog(this.#index(fault.from), fault.to, fault.forMs);
      case 'slow-disk': {
        const { disk } = this.#machine(fault.machine);
        disk.callMs = fault.callMs;
        return this.#healAfter(fault.forMs, () => (disk.callMs = 0));
      }
      case 'disk-trouble': {
        const { disk } = this.#machine(fault.machine);
        const injection = (disk.errorInjection = { code: fault.code, kinds: fault.calls, chance: fault.chance });
        return this.#healAfter(fault.forMs, () => {
          if (disk.errorInjection === injection) disk.errorInjection = undefined;
        });
      }
      case 'rot': {
        if (!this.#world.isBootstrapped) return this.#retryAfterBootstrap(fault);
        const machine = this.#machine(fault.machine);
        const where = machine.disk.corrupt(seededRandom(fault.seed), fault.what);
        return this.#world.trace.note(machine.name, where ? `disk corrupted: ${where}` : 'has no file to corrupt');
      }
      case 'lose-disk': {
        if (!this.#world.isBootstrapped) return this.#retryAfterBootstrap(fault);
        const machine = this.#machine(fault.machine);
        machine.crash('lost');
        machine.isRetired = true;
        return;
      }
      case 'clock-jump':
        this.#machine(fault.machine).clock.wallOffsetMs += fault.byMs;
        return;
      case 'move-leader':
        return this.#moveLeader(this.#leader, this.#machine(fault.to).process?.running?.member.id);
      case 'duel':
        return void this.#scenarios.run(fault);
      case 'add-member':
        return this.#addMember(this.#machine(fault.machine), fault.asLearner);
      case 'promote-member':
      case 'remove-member':
        return this.#changeMember(this.#machine(fault.machine), fault.kind);
      case 'rejoin': {
        const machine = this.#machine(fault.machine);
        if (machine.isRetired || !this.#world.isBootstrapped) return;
        machine.crash('lost');
        machine.rejoin();
        return this.#world.later(fault.downMs, () => machine.start());
      }
      case 'accident':
        return this.#operatorErrors.inject(fault, this.#machine(fault.machine));
      case 'help': {
        const machine = this.#machine(fault.machine);
        machine.process?.gate.resume();
        machine.disk.heal();
        return machine.start();
      }
      case 'mend':
        network.heal(fault.from, fault.to);
        return network.heal(fault.to, fault.from);
      case 'slow-link':
        network.slow(fault.from, fault.to, fault.byMs);
        return network.slow(fault.to, fault.from, fault.byMs);
      case 'compact': {
        const revision = this.#leader?.process?.running?.storage.store.state.revision ?? 0;
        return this.#world.spawn(() => this.#call(pb.KV.methods.compact, { revision, physical: false }).catch(ignoreStatus));
      }
      case 'lose-message':
        network.dropList.add(fault.number);
        return;
      default:
        return unreachable(fault, 'fault');
    }
  }

  /** Adds a member, and starts its machine even if the request fails, because the change may have taken effect. */
  #addMember(machine: Machine, isLearner: boolean): void {
    if (!machine.isSpare || machine.isRetired) return;
    [machine.isSpare, machine.joins] = [false, 'added'];
    if (machine.config.autoMembership) {
      setListed(this.#world.machines, machine, true);
      return machine.start();
    }
    // Every initial member may have been removed, so the new one gets the address of each that was ever added.
    const added = this.#world.machines.filter(({ isSpare }) => !isSpare);
    const initialCluster = added.map(({ name, config }) => ({ name, peerUrls: config.initialAdvertisePeerUrls }));
    machine.config = { ...machine.config, initialCluster };
    this.#reconfigure(this.#call(pb.Cluster.methods.memberAdd, { peerURLs: machine.peerUrls, isLearner }), () => machine.start());
  }

  #changeMember(machine: Machine, kind: 'promote-member' | 'remove-member'): void {
    const id = machine.process?.running?.member.id;
    const { memberPromote, memberRemove } = pb.Cluster.methods;
    if (id === undefined) return;
    if (machine.config.autoMembership) setListed(this.#world.machines, machine, kind === 'promote-member');
    else this.#reconfigure(this.#call(kind === 'promote-member' ? memberPromote : memberRemove, { id }));
  }

  /** Records the outcome of a membership change in the trace. */
  #reconfigure(change: Promise<unknown>, after: () => void = () => {}): void {
    const note = (outcome: string): void => this.#world.trace.note('admin', `membership change ${outcome}`);
    void change
      .then(
        () => note('succeeded'),
        (error: unknown) => note(`failed: ${messageOf(error)}`),
      )
      .then(after);
  }

  /** Sends an operator's request. If it rejects, the request may still have taken effect. */
  #call<Q, A>(method: Method<Q, A, 'unary'>, request: Q, machine = this.#leader): Promise<A> {
    return machine ? this.#world.operator.unary(machine, method, request) : Promise.reject(new GrpcError('unavailable', 'no leader'));
  }

  get #leader(): Machine | undefined {
    return this.#world.machines.find(({ process }) => process?.running?.member.raft.role === 'leader');
  }

  #crash(machine: Machine, { mode, downMs }: { readonly mode: CrashMode | 'killed'; readonly downMs: number }): void {
    machine.crash(mode);
    this.#world.later(downMs, () => machine.start());
  }

  /** Requests a leadership transfer from `from`, as an operator would. */
  #moveLeader(from: Machine | undefined, to: MemberId | undefined): void {
    if (to === undefined) return;
    this.#world.spawn(() => this.#call(pb.Maintenance.methods.moveLeader, { targetID: to }, from).catch(ignoreStatus));
  }

  /**
   * Postpones a fault that destroys data until every initial member has participated. The fault is dropped if the fault
   * phase ends first.
   */
  #retryAfterBootstrap(fault: Fault): void {
    this.#world.later(BOOTSTRAP_RETRY_MS, () => {
      if (!this.#world.isHealing) this.#apply(fault);
    });
  }

  #healAfter(forMs: number, heal: () => void): void {
    this.#healers.push(heal);
    this.#world.later(forMs, heal);
  }

  /** Resolves a fault's target. Without a leader, `LEADER` means the first machine. */
  #machine(index: number): Machine {
    return (index === LEADER ? this.#leader : undefined) ?? (this.#world.machines[Math.max(0, index)] as Machine);
  }

  readonly #index = (index: number): number => this.#machine(index).index;
}
