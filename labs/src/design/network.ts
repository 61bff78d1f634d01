// A fair network with true clocks, in which a cluster must make progress.
import { type Random, seededRandom } from '@distrokv/base';
import { type Cluster, type Node, type Packet, TICK_MS } from './cluster.ts';
import { Violation } from './safety.ts';

/** When a network gives up on a cluster. */
export interface Patience {
  readonly deadlineMs: number;
  readonly maxMessages: number;
}

/**
 * The deadline leaves time for a design that has the longest timers, and moves by one entry for each heartbeat. A
 * design that sends on every tick stays far below the number of messages.
 */
const PATIENT: Patience = { deadlineMs: 20_000, maxMessages: 50_000 };
const ONE_TICK = { kind: 'time', ticks: 1 } as const;

const namesOf = (nodes: readonly Node[]): string => nodes.map(({ id }) => `n${id}`).join(', ');

export class Network {
  readonly cluster: Cluster;
  readonly random: Random;
  delivered = 0;
  readonly #patience: Patience;
  #group: readonly Node[];
  #isLossy = false;
  #now = 0;
  #inFlight: { readonly packet: Packet; readonly dueAt: number }[] = [];

  constructor(cluster: Cluster, seed: number, patience: Patience = PATIENT) {
    this.#patience = patience;
    this.cluster = cluster;
    this.random = seededRandom(seed);
    this.#group = cluster.nodes;
    cluster.outbox.length = 0;
    cluster.note('From here on, all clocks are true, and every new message arrives within 10 ms.');
  }

  /** The leader that the connected members agree on: it is their only one, and all of them are in its term. */
  get leader(): Node | undefined {
    const leader = this.#group.find(({ isLeader }) => isLeader);
    return this.#group.every(({ term }) => term === leader?.term) ? leader : undefined;
  }

  /** Cuts these members off from everyone, and connects all others. */
  cutOff(...nodes: Node[]): void {
    this.#group = this.cluster.nodes.filter((node) => !nodes.includes(node));
    this.cluster.note(nodes.length === 0 ? 'All members are connected.' : `All are connected except ${namesOf(nodes)}.`);
  }

  becomeLossy(): void {
    this.#isLossy = true;
    this.cluster.note('From here on, a tenth of the messages are lost, and the others take up to 30 ms.');
  }

  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += TICK_MS) this.#tick();
  }

  #tick(options?: () => { waitsFor: number[] }): void {
    const { cluster, random } = this;
    for (const packet of cluster.outbox.splice(0)) {
      if (!this.#isLossy) this.#inFlight.push({ packet, dueAt: this.#now });
      else if (random.chance(0.9)) this.#inFlight.push({ packet, dueAt: this.#now + random.below(3) });
    }
    const { maxMessages } = this.#patience;
    if (this.delivered + this.#inFlight.length > maxMessages)
      throw new Violation(
        'Bounded Traffic',
        `the members sent over ${maxMessages} messages; look for an exchange that never ends`,
        options?.(),
      );
    const all = this.#inFlight;
    this.#inFlight = [];
    for (const each of all) {
      const { from, to, key } = each.packet;
      if (each.dueAt > this.#now) this.#inFlight.push(each);
      else if (this.#group.includes(cluster.node(from)) && this.#group.includes(cluster.node(to))) {
        this.delivered++;
        cluster.act(cluster.node(to), { kind: 'deliver', key });
      }
    }
    this.#now++;
    for (const node of cluster.nodes) cluster.act(node, ONE_TICK);
  }

  /** Lets time pass until `attempt` returns something. */
  #until<T>(attempt: () => T | undefined, problem: () => string, behind = (): Node[] => []): T {
    const options = (): { waitsFor: number[] } => ({ waitsFor: behind().map(({ id }) => id) });
    const { deadlineMs } = this.#patience;
    for (let ms = 0; ms < deadlineMs; ms += TICK_MS) {
      const result = attempt();
      if (result !== undefined) return result;
      this.#tick(options);
    }
    throw new Violation('Progress', `after ${deadlineMs / 1000} s, ${problem()}`, options());
  }

  elect(): Node {
    return this.#until(
      () => this.leader,
      () => `the connected members (${namesOf(this.#group)}) are still not in one term with one leader`,
    );
  }

  /** Proposes `count` commands, and waits until the connected members have applied them. A new leader gets one more. */
  commit(count = 1): Node {
    const { cluster } = this;
    const { committed } = cluster.safety;
    let leader = this.elect();
    let { term } = leader;
    for (let i = 0; i < count; i++) cluster.act(leader, { kind: 'propose' });
    const behind = (): Node[] => {
      const command = `c${cluster.proposals}`;
      const index = committed.findLastIndex((entry) => entry.command === command) + 1;
      return this.#group.filter(({ applied }) => index === 0 || applied < index);
    };
    return this.#until(
      () => {
        const current = this.leader;
        if (current !== undefined && current.term !== term) {
          [leader, term] = [current, current.term];
          cluster.act(leader, { kind: 'propose' });
        }
        return behind().length === 0 ? leader : undefined;
      },
      () => `'c${cluster.proposals}', which n${leader.id} was given in term ${term}, is still not applied on ${namesOf(behind())}`,
      behind,
    );
  }
}
