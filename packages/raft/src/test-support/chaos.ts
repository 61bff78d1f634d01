// Randomized testing of the Raft core, reproducible from a seed.
//
// A run first injects faults in random order: lost, duplicated and reordered messages, partitions, crashes during
// writes, slow disks and slow drivers. It then heals the cluster and checks that it makes progress. The checker
// verifies safety throughout.
import { seededRandom } from '@distrokv/base';
import type { LogIndex, MemberId, Random } from '@distrokv/base';
import { decodeConfiguration } from '../configuration-codec.ts';
import { isJoint, NO_CONFIGURATION } from '../configuration.ts';
import type { Configuration } from '../configuration.ts';
import type { Message } from '../messages.ts';
import { isQuorum } from '../quorum.ts';
import { Cluster, ELECTION_TICKS } from './cluster.ts';
import type { ClusterOptions, TestNode, TestSnapshot } from './cluster.ts';
import { Violation } from './checker.ts';

export interface ChaosReport {
  readonly committed: number;
  readonly elections: number;
  readonly crashes: number;
  readonly reads: number;
  /** The numbers of committed configurations and of installed snapshots. */
  readonly configurations: number;
  readonly snapshots: number;
}

/** Follows a run, to explain a failure. It does not change the run. */
export interface ChaosObserver extends Pick<ClusterOptions, 'onDeliver' | 'onReady'> {
  onStart(cluster: Cluster): void;
  /** Called before each step. Routine steps are those that any run is full of, such as ticks and syncs. */
  onStep(text: string, isRoutine: boolean): void;
}

/** The fault mix of a run. Each seed draws its own, so that rare combinations occur (swarm testing). */
interface FaultProfile {
  readonly loss: number;
  readonly duplication: number;
  readonly reordering: number;
  readonly readyDelay: number;
  /** Whether cut links hold their messages and deliver them after healing, instead of dropping them. */
  readonly clogging: boolean;
  readonly weights: readonly (readonly [Action, number])[];
}

type Action =
  | 'deliver'
  | 'tick'
  | 'sync'
  | 'apply'
  | 'propose'
  | 'read'
  | 'crash'
  | 'restart'
  | 'partition'
  | 'heal'
  | 'compact'
  | 'campaign'
  | 'transfer'
  | 'configure'
  | 'snapshot';

function randomProfile(random: Random): FaultProfile {
  const pick = (...values: readonly number[]): number => values[random.below(values.length)] as number;
  return {
    loss: pick(0, 0, 0.02, 0.2),
    duplication: pick(0, 0.05),
    reordering: pick(0, 0, 0.1, 0.5),
    readyDelay: pick(0, 0.3, 0.8),
    clogging: random.chance(0.5),
    weights: [
      ['deliver', pick(50, 100)],
      ['tick', pick(5, 20, 40)],
      ['sync', pick(8, 40)],
      ['apply', pick(3, 20)],
      ['propose', pick(2, 10)],
      ['read', pick(1, 8)],
      ['crash', pick(0, 0.3, 1.5)],
      ['restart', 2],
      ['partition', pick(0, 0.3, 1.5)],
      ['heal', pick(0.1, 0.3, 1)],
      ['compact', pick(0, 1, 3)],
      ['campaign', pick(0, 0.2, 1)],
      ['transfer', pick(0, 0.3, 1.5)],
      ['configure', pick(0, 1, 4)],
      ['snapshot', pick(2, 20)],
    ],
  };
}

/** The number of uninitialized members that are available to be added. */
const SPARES = 2;
/** With this many messages in flight, clogged links start dropping them. */
const MAX_CLOGGED = 500;

function carriesConfiguration(message: Message): boolean {
  if (message.kind === 'append-entries') return message.entries.some(({ kind }) => kind === 'config');
  return message.kind === 'propose-configuration';
}

class Chaos {
  readonly cluster: Cluster;
  readonly #random: Random;
  readonly #profile: FaultProfile;
  readonly #observer: ChaosObserver | undefined;
  crashes = 0;
  reads = 0;
  snapshots = 0;
  readonly terms: Set<number> = new Set();

  constructor(seed: number, size: number, observer: ChaosObserver | undefined) {
    this.#observer = observer;
    this.#random = seededRandom(seed);
    this.#profile = randomProfile(this.#random);
    this.cluster = new Cluster({
      size,
      spares: SPARES,
      random: this.#random,
      exposesUnsynced: this.#random.chance(0.5),
      limits: {
        maxAppendBytes: 1 + this.#random.below(40),
        maxInflightAppends: 1 + this.#random.below(4),
        ...(seed % 3 === 0 && { maxInflightBytes: 1 + (seed % 50) }),
        maxApplyBytes: 1 + this.#random.below(30),
        ...(seed % 2 === 0 && { applyAhead: { maxBytes: seed % 100, allows: ({ kind }) => kind !== 'config' } }),
      },
      ...(observer?.onDeliver && { onDeliver: observer.onDeliver }),
      onReady: (node, ready) => {
        observer?.onReady?.(node, ready);
        this.reads += ready.readStates.length;
        if (ready.softState?.role === 'leader') this.terms.add(ready.softState.term);
        if (node.raft === undefined) throw new Violation('a crashed member produced a Ready');
      },
    });
    observer?.onStart(this.cluster);
  }

  run(events: number): void {
    const total = this.#profile.weights.reduce((sum, [, weight]) => sum + weight, 0);
    for (let i = 0; i < events; i++) {
      let left = this.#random.float() * total;
      const action = this.#profile.weights.find(([, weight]) => (left -= weight) < 0)?.[0] ?? 'deliver';
      this.#act(action, this.#random.below(this.cluster.nodes.length) + 1);
    }
  }

  #act(action: Action, id: number): void {
    const node = this.cluster.node(id);
    switch (action) {
      case 'deliver':
        return this.#deliver();
      case 'partition':
        return this.#partition();
      case 'heal':
        if (this.cluster.cut.size > 0) this.#observer?.onStep('the network heals', false);
        return this.cluster.cut.clear();
      case 'snapshot':
        return this.#snapshot();
      case 'restart':
        return this.#restart(node);
      default:
        if (node.raft === undefined) return;
        this.#actOn(node, action);
        this.#maybeDrain(node);
    }
  }

  #restart(node: TestNode): void {
    if (node.raft !== undefined) return;
    this.#observer?.onStep(`member ${node.id} restarts`, false);
    this.cluster.start(node);
  }

  #actOn(node: TestNode, action: Exclude<Action, 'deliver' | 'partition' | 'heal' | 'restart' | 'snapshot'>): void {
    const observer = this.#observer;
    switch (action) {
      case 'tick':
        observer?.onStep(`member ${node.id} ticks`, true);
        // The judgment of fitness adds messages and writes, which leave fewer steps for the rest.
        if (node.id === 1n) node.running.selfReport = { priority: 1, syncMs: 1, stallMs: 0, canLead: true };
        return node.running.tick();
      case 'sync':
        if (node.ioDisk.pending === 0) return;
        observer?.onStep(`member ${node.id} completes a write to its disk`, true);
        return this.cluster.sync(node, this.#random.between(1, node.ioDisk.pending));
      case 'apply':
        if (node.toApply.length === 0) return;
        observer?.onStep(`member ${node.id} has applied the entries up to ${node.toApply[0]}`, true);
        return this.cluster.apply(node);
      case 'propose':
        observer?.onStep(`a client sends commands to member ${node.id}`, true);
        this.cluster.propose(node, this.#random.between(1, 4));
        return;
      case 'read':
        observer?.onStep(`a client reads from member ${node.id}`, true);
        this.cluster.read(node);
        return;
      case 'crash':
        observer?.onStep(`FAULT: member ${node.id} loses power`, false);
        this.crashes++;
        return this.cluster.crash(node);
      case 'compact':
        observer?.onStep(`member ${node.id} may discard entries that it has applied`, true);
        return this.cluster.compact(node, this.#random.below(10));
      case 'configure':
        return this.#configure(node);
      case 'campaign':
        return this.#campaign(node);
      case 'transfer': {
        const to = BigInt(this.#random.between(1, this.cluster.nodes.length)) as MemberId;
        observer?.onStep(`member ${node.id} is asked to make member ${to} the leader`, node.running.status().role !== 'leader');
        node.running.transferLeadership(to);
        return;
      }
    }
  }

  /**
   * Proposes new random roles for one member or for all of them. The leader is often chosen as the proposer, since few
   * changes would succeed otherwise.
   */
  #configure(node: TestNode): void {
    const proposer = this.#random.chance(0.5) ? (this.cluster.leader() ?? node) : node;
    const { voters, learners, joining } = proposer.running.status().configuration;
    const all = this.#random.chance(0.5) ? undefined : this.#random.below(this.cluster.nodes.length) + 1;
    const roles = this.cluster.nodes.map(({ id }) => {
      const role = voters.includes(id) ? 'voter' : learners.includes(id) ? 'learner' : joining.includes(id) ? 'joining' : 'none';
      if (all !== undefined && Number(id) !== all) return { id: Number(id), role };
      return { id: Number(id), role: (['voter', 'voter', 'learner', 'joining', 'none'] as const)[this.#random.below(5)] };
    });
    const withRole = (wantedRole: string): number[] => roles.filter(({ role }) => role === wantedRole).map(({ id }) => id);
    if (withRole('voter').length === 0) return;
    this.#observer?.onStep(`member ${proposer.id} is asked to change the voters to ${withRole('voter').join(', ')}`, true);
    this.cluster.configure(proposer, withRole('voter'), withRole('learner'), withRole('joining'));
  }

  #snapshot(): void {
    const { snapshots } = this.cluster;
    const snapshot = snapshots[this.#random.below(Math.max(1, snapshots.length))];
    if (snapshot !== undefined) this.#deliverSnapshot(snapshot, this.#random.chance(0.2));
  }

  #deliverSnapshot(snapshot: TestSnapshot, lost: boolean): void {
    const { from, to, index } = snapshot;
    this.#observer?.onStep(`member ${from} sends member ${to} a snapshot up to entry ${index}${lost ? ', which is lost' : ''}`, false);
    const { incarnation } = this.cluster.node(to);
    this.cluster.deliverSnapshot(snapshot, lost);
    if (this.cluster.node(to).incarnation > incarnation) this.snapshots++;
  }

  /**
   * Starts a normal election with pre-vote, or simulates a delayed TimeoutNow from the leader, whatever the state of
   * the member's log.
   */
  #campaign(node: TestNode): void {
    const { id: to, leader: from, term } = node.running.status();
    this.#observer?.onStep(`an early election is provoked at member ${to}`, true);
    if (from === undefined || from === to || this.#random.chance(0.3)) return node.running.campaign();
    // Every member is told that the leader is down, whether or not it is.
    if (term % 4 === 0) for (const { raft } of this.cluster.nodes) raft?.peerDown(from);
    else node.running.step({ kind: 'timeout-now', from, to, term });
  }

  /** Models a driver that either takes the Ready immediately or lets more work accumulate. */
  #maybeDrain(node: TestNode): void {
    if (node.raft !== undefined && !this.#random.chance(this.#profile.readyDelay)) this.cluster.drain(node);
  }

  #deliver(): void {
    const { network } = this.cluster;
    const holdsCutMessages = this.#profile.clogging && network.length < MAX_CLOGGED;
    const first = this.#random.chance(this.#profile.reordering) ? this.#random.below(network.length) : 0;
    const position = network.findIndex((message, i) => i >= first && !(holdsCutMessages && this.cluster.isCut(message)));
    if (position < 0) return;
    const message = network[position] as Message;
    if (!this.#random.chance(this.#profile.duplication)) network.splice(position, 1);
    if (this.cluster.isCut(message) || this.#random.chance(this.#profile.loss))
      return this.#observer?.onStep(`${message.from} → ${message.to}: ${message.kind} is lost`, true);
    this.cluster.deliver(message);
    this.#maybeDrain(this.cluster.node(message.to));
  }

  /** Cuts links to isolate one member, to split the cluster in two or to form a random directed graph. */
  #partition(): void {
    const ids = this.cluster.nodes.map(({ id }) => id);
    const kind = this.#random.below(3);
    const alone = ids[this.#random.below(ids.length)] as MemberId;
    const left = new Set(kind === 0 ? [alone] : ids.filter(() => this.#random.chance(0.5)));
    for (const from of ids) {
      for (const to of ids) {
        if (kind === 2 ? this.#random.chance(0.3) : left.has(from) !== left.has(to)) this.cluster.cut.add(`${from}>${to}`);
      }
    }
    if (kind === 2)
      this.#observer?.onStep(`FAULT: these links are now cut: ${[...this.cluster.cut].join(', ').replaceAll('>', ' → ')}`, false);
    else if (left.size > 0 && left.size < ids.length)
      this.#observer?.onStep(`FAULT: a partition cuts off {${[...left].join(', ')}} from the other members`, false);
  }

  /**
   * Heals the cluster in two phases: first a minimal quorum, isolated from the rest, and then all members. In each
   * phase a leader must be elected and commit an entry, which every connected member must apply and read. The members
   * that return later must not disrupt the leader.
   */
  heal(): void {
    const { nodes, network } = this.cluster;
    for (const node of nodes) if (node.raft !== undefined) this.cluster.drain(node);
    const working = this.#minimalQuorum();
    const others = nodes.filter((node) => !working.includes(node));
    // An in-flight message could still introduce a configuration in which the working members are not a quorum.
    for (const message of network.filter(carriesConfiguration)) network.splice(network.indexOf(message), 1);
    this.cluster.cut.clear();
    for (const inside of working) for (const outside of others) this.cluster.cutLink(inside.id, outside.id);
    this.#observer?.onStep(
      `the faults end among {${working.map(({ id }) => id).join(', ')}}, which are a quorum and must make progress alone`,
      false,
    );
    this.#checkLiveness(working);
    this.#observer?.onStep('all faults end', false);
    this.cluster.cut.clear();
    const { id, term } = this.#leaderOf(working)?.running.status() ?? {};
    const mayDisrupt = others.some(({ raft, disk }) => (raft?.status() ?? disk.hardState).term > (term ?? 0));
    this.#checkLiveness(nodes);
    const now = this.cluster.leader()?.running.status();
    if (!mayDisrupt && (now?.id !== id || now?.term !== term))
      throw new Violation(`${id} led term ${term}, but after the other members returned, ${now?.id} leads term ${now?.term}`);
  }

  /** Picks a random minimal set of members that is a quorum in every configuration that could still take effect. */
  #minimalQuorum(): TestNode[] {
    const { nodes, checker, initial } = this.cluster;
    const logs = nodes.flatMap((node) => [node.disk.log, node.view]);
    const last = checker.committed.findLast(({ kind }) => kind === 'config')?.index ?? 0;
    const entries = [...checker.committed, ...logs.flat()].filter(({ kind, index }) => kind === 'config' && index >= last);
    const configurations = entries.map(({ data }) => decodeConfiguration(data) as Configuration);
    if (last === 0) configurations.push(initial);
    // A leader may promote joining members at any time.
    for (const each of [...configurations]) configurations.push({ ...each, voters: [...each.voters, ...each.joining] });
    let working = nodes.toSorted(() => this.#random.float() - 0.5);
    for (const node of working) {
      const without = working.filter((other) => other !== node);
      if (configurations.every((each) => isQuorum(each, (id) => without.some((other) => other.id === id)))) working = without;
    }
    return working;
  }

  #leaderOf(nodes: readonly TestNode[]): TestNode | undefined {
    const leader = this.cluster.leader();
    return leader !== undefined && nodes.includes(leader) ? leader : undefined;
  }

  #waitFor(what: string, done: () => boolean): void {
    const maxTicks = 60 * ELECTION_TICKS;
    for (let ticks = 0; !done(); ticks++) {
      if (ticks > maxTicks) throw new Violation(`no ${what} within ${maxTicks} ticks in a healthy cluster`);
      for (const snapshot of [...this.cluster.snapshots]) this.#deliverSnapshot(snapshot, false);
      this.cluster.tickAll();
    }
  }

  /** Checks that the members in `working`, which are fully connected, can elect a leader, commit and read. */
  #checkLiveness(working: readonly TestNode[]): void {
    const { cluster } = this;
    for (const node of working) this.#restart(node);
    cluster.settle();
    const leads = (): TestNode | undefined => this.#leaderOf(working);
    this.#waitFor('leader', () => leads() !== undefined);
    let proposed = 0 as LogIndex;
    this.#waitFor('new entry', () => {
      const result = leads()?.running.propose([new Uint8Array(1)]);
      if (result?.outcome === 'appended') proposed = result.lastIndex;
      cluster.settle();
      return result?.outcome === 'appended' && this.#membersOf(working).every((node) => node.applied >= result.lastIndex);
    });
    this.#waitFor('completed membership change', () => {
      const { configuration, configurationIndex, commit } = leads()?.running.status() ?? {};
      return configuration !== undefined && !isJoint(configuration) && (configurationIndex ?? 0) <= (commit ?? 0);
    });
    const readers = this.#membersOf(working);
    for (const node of readers) cluster.read(node);
    const contexts = readers.map((node) => [...node.reads.keys()].at(-1));
    this.#waitFor('completed read', () =>
      readers.every((node, i) => node.readStates.some(({ context, index }) => context === contexts[i] && index >= proposed)),
    );
  }

  /** Returns the members of `working` that are in the leader's configuration. */
  #membersOf(working: readonly TestNode[]): TestNode[] {
    const { addresses } = this.#leaderOf(working)?.running.status().configuration ?? NO_CONFIGURATION;
    return working.filter(({ id }) => addresses.has(id));
  }
}

/**
 * Runs `events` random events from a seed and then heals the cluster. Throws `Violation` or an assertion error on
 * failure.
 */
export function runChaos(seed: number, size: number, events: number, observer?: ChaosObserver): ChaosReport {
  const chaos = new Chaos(seed, size, observer);
  chaos.run(events);
  chaos.heal();
  const { committed } = chaos.cluster.checker;
  return {
    committed: committed.length,
    elections: chaos.terms.size,
    crashes: chaos.crashes,
    reads: chaos.reads,
    configurations: committed.filter(({ kind }) => kind === 'config').length,
    snapshots: chaos.snapshots,
  };
}
