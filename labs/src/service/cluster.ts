// Three members on a network that delivers every message within one tick, unless a member is cut off.
//
// Chapter 14 has tested the Raft against lost and reordered messages. A service sees only their outcome: who believes
// that it leads, which proposals are lost, and when entries are applied. So this cluster produces those directly.
import { defined } from '@distrokv/base';
import { LONGEST_TIMER_TICKS, TICK_MS } from '../design/cluster.ts';
import type { Call } from './interface.ts';
import type { Journal } from './journal.ts';
import { MEMBER_IDS, Node, type Setup } from './node.ts';
import { RaftMonitor } from './raft-monitor.ts';
import { Referee } from './rules.ts';

interface Packet {
  readonly from: number;
  readonly to: number;
  readonly message: unknown;
}

const MAX_IN_FLIGHT = 5000;
const [ELECTION_ATTEMPTS, TICKS_PER_ELECTION] = [5, 10];

export class Cluster {
  readonly nodes: readonly Node[];
  readonly referee: Referee = new Referee();
  readonly journal: Journal | undefined;
  nowMs = 0;
  /** At most one member is cut off, so the others are always a majority. */
  cutOff: Node | undefined;
  #inFlight: Packet[] = [];
  /** What was on its way to the member that is cut off. It arrives when that member is connected again. */
  #delayed: Packet[] = [];

  constructor(setup: Setup, journal?: Journal) {
    this.journal = journal;
    const { referee } = this;
    const send = (from: number, to: number, message: unknown): void => {
      if (this.#inFlight.push({ from, to, message }) > MAX_IN_FLIGHT)
        referee.fail('Raft', `Bounded Traffic: the members sent over ${MAX_IN_FLIGHT} messages within ${TICK_MS} ms`);
    };
    const createMember = new RaftMonitor(referee).watch(setup.createMember);
    const around = { ...setup, createMember, referee, journal, origins: new Map<string, Call>(), nowMs: () => this.nowMs, send };
    this.nodes = MEMBER_IDS.map((id) => new Node(id, around));
  }

  get calls(): number {
    return this.nodes.reduce((sum, { calls }) => sum + calls, 0);
  }

  get connected(): Node[] {
    return this.nodes.filter((node) => node !== this.cutOff);
  }

  /** The connected member that leads the latest term of the connected members. */
  get leader(): Node | undefined {
    const { connected } = this;
    return connected.find(({ isLeader, term }) => isLeader && connected.every((other) => other.term <= term));
  }

  node(id: number): Node {
    return defined(this.nodes[id - 1], 'a member');
  }

  /** Lets time pass on all members. */
  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) this.#tick(this.nodes);
  }

  /**
   * Returns whether `isDone` came true within `ms`. The clock of a member that is cut off stands still, so that it does
   * not step down by itself.
   */
  runUntil(isDone: () => boolean, ms: number): boolean {
    for (const endMs = this.nowMs + ms; !isDone(); this.#tick(this.connected)) if (this.nowMs >= endMs) return false;
    return true;
  }

  disconnect(node: Node): void {
    this.reconnect();
    this.journal?.note(`n${node.id} is cut off from the other members.`);
    this.cutOff = node;
    this.#delayed = this.#inFlight.filter(({ to }) => to === node.id);
  }

  reconnect(): void {
    if (this.cutOff === undefined) return;
    const { id } = this.cutOff;
    this.journal?.note(`n${id} is connected again.`);
    this.#inFlight = [...this.#delayed, ...this.#inFlight.filter(({ from, to }) => from !== id && to !== id)];
    this.cutOff = undefined;
  }

  /**
   * Tries to make a connected member leader, by running its clock ahead. It stops before the new leader has committed
   * anything.
   */
  elect(candidate: Node): void {
    for (let attempt = 0; attempt < ELECTION_ATTEMPTS; attempt++) {
      // A member may refuse to vote until its own timer has expired.
      if (attempt % 2 === 1) for (const node of this.connected) if (node !== candidate) this.#inFlight.length = this.#runTimer(node);
      this.#deliver();
      this.#runTimer(candidate);
      for (let ticks = 0; ticks < TICKS_PER_ELECTION; ticks++) {
        this.#deliver();
        if (this.leader === candidate) return;
        for (const node of this.connected) node.tick();
      }
    }
  }

  /** Runs one member's clock until it sends something. Returns how many messages were on their way before that. */
  #runTimer(node: Node): number {
    const { length } = this.#inFlight;
    for (let ticks = 0; ticks < 2 * LONGEST_TIMER_TICKS && this.#inFlight.length === length; ticks++) node.tick();
    return length;
  }

  #tick(nodes: readonly Node[]): void {
    this.#deliver();
    this.nowMs += TICK_MS;
    for (const node of nodes) node.tick();
  }

  #deliver(): void {
    const id = this.cutOff?.id;
    for (const { from, to, message } of this.#inFlight.splice(0)) if (from !== id && to !== id) this.nodes[to - 1]?.receive(from, message);
  }
}
