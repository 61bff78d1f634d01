// Searches at random for a violation of safety.
//
// Raft's classic mistakes need several changes of leader, each at a bad moment, and a network that only loses messages
// seldom gets there. So a run is a series of reigns. The adversary makes a member leader, lets it replicate to some of
// the others, and cuts it off: at once, after a few messages, or just as it commits. Any message may be delivered again
// at any later time.
import type { Random } from '@distrokv/base';
import type { Action, Cluster, Node, Packet } from './cluster.ts';
import { Director } from './director.ts';

/** What a stage lets the adversary do, beyond disturbing messages and clocks. */
export interface Powers {
  readonly proposes?: boolean;
  readonly crashes?: boolean;
  readonly snapshots?: boolean;
}

const REIGNS = 10;
/** Keeps the logs short enough for the slowest design to repair them before the deadline. */
const MAX_PROPOSALS = 30;

export class Adversary extends Director {
  readonly #random: Random;
  readonly #powers: Powers;
  /** The chance of each disturbance. Every run leaves some out, because one can hide what another would show. */
  readonly #chance: Readonly<Record<'delay' | 'echo' | 'flood' | 'rival' | 'restart' | 'crashAtSave' | 'snapshot', number>>;

  constructor(cluster: Cluster, random: Random, powers: Powers) {
    super(cluster);
    this.#random = random;
    this.#powers = powers;
    this.#chance = {
      delay: this.#pick([0, 0, 0.1, 0.25]),
      echo: this.#pick([0, 0, 0.1, 0.3]),
      flood: this.#pick([0, 0.3, 0.7]),
      rival: this.#pick(powers.proposes ? [0, 0, 0.1, 0.4] : [0.3, 0.8]),
      restart: powers.crashes ? this.#pick([0, 0.03, 0.1, 0.3]) : 0,
      crashAtSave: powers.crashes ? this.#pick([0, 0, 0.3]) : 0,
      snapshot: powers.snapshots ? this.#pick([0.05, 0.2, 0.5]) : 0,
    };
  }

  run(): void {
    let previous: Node | undefined;
    for (let reign = 0; reign < REIGNS; reign++) {
      const candidate = this.#pick(this.#othersThan(previous));
      const voters = this.#partnersOf(candidate, this.#random.chance(0.75) ? previous : undefined);
      const flood = (): void => this.#maybeFlood(candidate, this.#chance.flood / 2);
      previous = this.#random.chance(this.#chance.rival) ? this.#contest(candidate) : this.elect(candidate, voters, flood);
      if (previous !== undefined) this.#reign(previous);
    }
  }

  override act(node: Node, action: Action): void {
    super.act(node, action, this.#random.chance(this.#chance.crashAtSave));
  }

  override propose(node: Node, count = 1): void {
    if (this.#powers.proposes && this.cluster.proposals + count <= MAX_PROPOSALS) super.propose(node, count);
  }

  protected override carry(packet: Packet): void {
    const [random, chance] = [this.#random, this.#chance];
    if (random.chance(chance.delay)) return;
    this.deliver(packet);
    const node = this.cluster.node(packet.to);
    if (random.chance(chance.echo)) this.#echo(node, this.#pick([2, 6, Infinity]));
    if (random.chance(chance.snapshot)) this.act(node, { kind: 'snapshot', lag: this.#pick([0, 0, 1, 2]) });
    if (random.chance(node.isLeader ? chance.restart / 4 : chance.restart)) this.act(node, { kind: 'restart' });
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }

  #othersThan(...nodes: (Node | undefined)[]): Node[] {
    return this.cluster.nodes.filter((node) => !nodes.includes(node));
  }

  /** Returns some other members, mostly just enough for a majority. `shunned` is the last to be chosen. */
  #partnersOf(node: Node, shunned?: Node): Node[] {
    const { length } = this.cluster.nodes;
    const count = Math.floor(length / 2) + this.#pick([0, 0, 0, 0, 0, 0, 0, 1, 1, length > 3 ? -1 : 0]);
    const partners: Node[] = [];
    while (partners.length < count) partners.push(this.#pick(this.#othersThan(node, shunned, ...partners)) ?? shunned);
    return partners;
  }

  /** Lets a second member campaign at the same time. Each of the two talks to a group of its own. */
  #contest(candidate: Node): Node | undefined {
    const rival = this.#pick(this.#othersThan(candidate));
    // A member may refuse to vote until its own timer has expired.
    if (this.#random.chance(0.5)) for (const node of this.#othersThan(candidate, rival)) this.runTimer(node);
    const sides = [candidate, rival].map((node) => ({
      node,
      term: node.term,
      group: [node, ...this.#partnersOf(node, node === rival ? candidate : rival)],
    }));
    for (const { node } of sides) this.runTimer(node);
    // Both get past a pre-vote before either asks for votes.
    for (const { node, term, group } of sides) this.exchange(group, () => node.term > term);
    for (const { node, group } of sides) this.exchange(group, () => node.isLeader);
    return [rival, candidate].find(({ isLeader }) => isLeader);
  }

  #reign(leader: Node): void {
    const random = this.#random;
    for (let round = this.#pick([1, 1, 2, 3]); round > 0 && leader.isLeader; round--) {
      this.propose(leader, this.#pick([0, 0, 1, 1, 2, 3]));
      this.#maybeFlood(leader, this.#chance.flood);
      if (random.chance(0.3)) break;
      const followers = this.#partnersOf(leader);
      const hasCommitted = random.chance(0.6) ? this.nextCommit() : undefined;
      const lastStep = this.cluster.record.length + (random.chance(0.3) ? random.between(1, 6 * followers.length) : Infinity);
      this.replicate(leader, followers, this.#pick([0, 1, 2]), () => this.cluster.record.length >= lastStep || hasCommitted?.() === true);
      for (const node of followers) this.#maybeFlood(node, this.#chance.flood);
    }
    for (const node of this.cluster.nodes) if (random.chance(2 * this.#chance.restart)) this.act(node, { kind: 'restart' });
    // A leader that has been deposed, and does not know it yet, is still given commands.
    for (const node of this.#othersThan(leader)) if (random.chance(0.2)) this.propose(node);
  }

  /** Delivers one of the last `span` messages that were sent to a member. */
  #echo(node: Node, span: number): void {
    const sent = this.sentTo(node);
    const packet = sent[sent.length - 1 - this.#random.below(Math.min(span, sent.length))];
    if (packet !== undefined) this.deliver(packet);
  }

  #maybeFlood(node: Node, chance: number): void {
    if (!this.#random.chance(chance)) return;
    const span = this.#pick([6, 20, Infinity]);
    for (let count = this.#random.between(1, 8); count > 0; count--) this.#echo(node, span);
  }
}
