// Moves a cluster by hand, with control of every message and every clock.
//
// It never reads a message, so it works for any design. To make a member leader, for example, it runs only that
// member's clock, and delivers the messages within a group until the member reports that it leads.
import { type Action, type Cluster, LONGEST_TIMER_TICKS, type Node, type Packet } from './cluster.ts';

/** An exchange ends after this many messages, even if the members would go on. */
const MAX_DELIVERIES = 60;
const NEXT_TIMER = { kind: 'time', ticks: LONGEST_TIMER_TICKS } as const;
const ONE_TICK = { kind: 'time', ticks: 1 } as const;

export class Director {
  readonly cluster: Cluster;
  readonly #sent = new Map<number, Packet[]>();
  #pending: Packet[] = [];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    for (const { id } of cluster.nodes) this.#sent.set(id, []);
  }

  act(node: Node, action: Action, crashesAtSave = false): void {
    const { outbox } = this.cluster;
    this.cluster.act(node, action, crashesAtSave);
    if (outbox.length === 0) return;
    for (const packet of outbox.splice(0)) {
      this.#sent.get(packet.to)?.push(packet);
      this.#pending.push(packet);
    }
  }

  runTimer(node: Node): void {
    this.act(node, NEXT_TIMER);
  }

  propose(node: Node, count = 1): void {
    for (let i = 0; i < count; i++) this.act(node, { kind: 'propose' });
  }

  /** Returns every message that was ever sent to a member, whether or not it has arrived. */
  sentTo(node: Node): readonly Packet[] {
    return this.#sent.get(node.id) ?? [];
  }

  /**
   * Takes the messages from one member to another out of the network, after `ticks` in which it can send what it holds.
   */
  take(from: Node, to: Node, ticks = 1): Packet[] {
    if (ticks > 0) this.act(from, { kind: 'time', ticks });
    const taken = this.#pending.filter((packet) => packet.from === from.id && packet.to === to.id);
    this.#pending = this.#pending.filter((packet) => !taken.includes(packet));
    return taken;
  }

  deliver(...packets: Packet[]): void {
    for (const { to, key } of packets) this.act(this.cluster.node(to), { kind: 'deliver', key });
  }

  /** Handles a message of an exchange. */
  protected carry(packet: Packet): void {
    this.deliver(packet);
  }

  /** Carries the pending messages within a group, and their responses, until none are left or `isOver`. */
  exchange(group: readonly Node[], isOver: () => boolean): void {
    const mask = group.reduce((bits, { id }) => bits | (1 << id), 0);
    const isInside = ({ from, to }: Packet): boolean => ((mask >> from) & (mask >> to) & 1) === 1;
    for (let count = 0; count < MAX_DELIVERIES && !isOver(); count++) {
      // A design may hold its messages or its writes until the next tick.
      if (!this.#pending.some(isInside)) for (const node of group) this.act(node, ONE_TICK);
      const at = this.#pending.findIndex(isInside);
      if (at < 0) return;
      this.carry(this.#pending.splice(at, 1)[0] as Packet);
    }
  }

  /** Lets a candidate campaign among `voters`, and stops as soon as one of them becomes leader. Returns that one. */
  elect(candidate: Node, voters: readonly Node[], onCampaign?: () => void): Node | undefined {
    const group = [candidate, ...voters];
    const ledBefore = group.map(({ isLeader, term }) => (isLeader ? term : undefined));
    const winner = (): Node | undefined => group.find(({ isLeader, term }, i) => isLeader && term !== ledBefore[i]);
    for (let attempt = 0; attempt < 5 && winner() === undefined; attempt++) {
      // A member may refuse to vote until its own timer has expired.
      if (attempt === 2) for (const node of voters) this.runTimer(node);
      this.#pending = [];
      this.runTimer(candidate);
      onCampaign?.();
      this.exchange(group, () => winner() !== undefined);
    }
    return winner();
  }

  /** Connects a leader to `followers` for some heartbeats, or until `isOver`. */
  replicate(leader: Node, followers: readonly Node[], heartbeats = 8, isOver = (): boolean => false): void {
    for (let beat = 0; beat <= heartbeats && leader.isLeader && !isOver(); beat++) {
      if (beat > 0) this.runTimer(leader);
      this.exchange([leader, ...followers], isOver);
    }
  }

  /** Returns a test of whether one more command has been applied anywhere since this call. */
  nextCommit(): () => boolean {
    const { committed } = this.cluster.safety;
    const { length } = committed;
    return () => committed.length > length && committed.slice(length).some(({ command }) => command !== null);
  }
}
