// A fair network with true clocks, in which a cluster must make progress.
import { type Random, seededRandom } from '@distrokv/base';
import { type Cluster, type Node, type Packet, TICK_MS } from './cluster.ts';
import { Violation } from './safety.ts';

/** It leaves time for a design that has the longest timers, and moves by one entry for each heartbeat. */
export const DEADLINE_MS = 20_000;
/** A design that sends on every tick stays far below this. */
const MAX_MESSAGES = 50_000;
const ONE_TICK = { kind: 'time', ticks: 1 } as const;

const namesOf = (nodes: readonly Node[]): string => nodes.map(({ id }) => `n${id}`).join(', ');

export class Network {
  readonly cluster: Cluster;
  readonly random: Random;
  delivered = 0;
  #group: readonly Node[];
  #isLossy = false;
  #now = 0;
  #inFlight: { readonly packet: Packet; readonly dueAt: number }[] = [];

  constructor(cluster: Cluster, seed: number) {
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

  #tick(): void {
    const { cluster, random } = this;
    for (const packet of cluster.outbox.splice(0)) {
      if (!this.#isLossy) this.#inFlight.push({ packet, dueAt: this.#now });
      else if (random.chance(0.9)) this.#inFlight.push({ packet, dueAt: this.#now + random.below(3) });
    }
    if (this.delivered + this.#inFlight.length > MAX_MESSAGES)
      throw new Violation('Bounded Traffic', `the members sent over ${MAX_MESSAGES} messages; look for an exchange that never ends`);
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
  #until<T>(attempt: () => T | undefined, problem: () => string): T {
    for (let ms = 0; ms < DEADLINE_MS; ms += TICK_MS) {
      const result = attempt();
      if (result !== undefined) return result;
      this.#tick();
    }
    throw new Violation('Progress', `after ${DEADLINE_MS / 1000} s, ${problem()}`);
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
    );
  }
}
