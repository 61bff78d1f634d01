// Runs the members of a cluster one step at a time, and checks safety after each step.
//
// The cluster has no network and no clock of its own. A driver (director.ts or network.ts) chooses each step, and the
// cluster records it. A step names its message by the step that sent it, so any part of a record can be run again: a
// step whose message is no longer sent is skipped. Shrinking relies on that.
import { type Random, defined, messageOf, seededRandom } from '@distrokv/base';
import { range } from '../checks/property.ts';
import { copy, show } from './data.ts';
import type { CreateMember, Host, Member } from './interface.ts';
import { Line } from './line.ts';
import { Safety, Violation, nameOf, snapshotAt } from './safety.ts';

export const TICK_MS = 10;
/** Every timer of a member expires within this many ticks. */
export const LONGEST_TIMER_TICKS = 110;
const MAX_SENDS_PER_STEP = 1000;

export type Action =
  /** Ticks until the member does something that others can see, but at most `ticks` times. */
  | { readonly kind: 'time'; readonly ticks: number }
  | { readonly kind: 'deliver'; readonly key: number }
  | { readonly kind: 'propose' }
  | { readonly kind: 'restart' }
  | { readonly kind: 'snapshot'; readonly lag: number };

export interface Step {
  readonly id: number;
  readonly member: number;
  readonly action: Action;
  /** Whether the member crashes if it saves after it has sent something. */
  readonly crashesAtSave: boolean;
  /** In a record, whether time passed without a visible effect. */
  isQuiet: boolean;
}

export interface Packet {
  readonly key: number;
  readonly from: number;
  readonly to: number;
  readonly message: unknown;
  readonly heardAt: readonly number[];
}

type Output =
  | { readonly kind: 'send'; readonly to: number; readonly message: unknown }
  | { readonly kind: 'save'; readonly state: unknown }
  | { readonly kind: 'apply'; readonly index: number; readonly command: string | null }
  | { readonly kind: 'restore'; readonly index: number; readonly data: string };

/** What the checks know about one member. */
export interface Node {
  readonly id: number;
  readonly random: Random;
  member: Member | undefined;
  saved: unknown;
  term: number;
  isLeader: boolean;
  applied: number;
  snapshotIndex: number;
  /** See `Safety.applies`. */
  readonly heardAt: number[];
}

export interface Setup {
  readonly create: CreateMember;
  readonly size: number;
  readonly seed: number;
}

export class Cluster {
  readonly nodes: readonly Node[];
  readonly safety: Safety;
  readonly record: Step[] = [];
  /** The messages that were sent since a driver last emptied this list. */
  readonly outbox: Packet[] = [];
  /** The number of calls to members, as a measure of cost. */
  calls = 0;
  proposals = 0;
  readonly #create: CreateMember;
  readonly #history: Line[] | undefined;
  readonly #packets = new Map<number, Packet>();
  #outputs: Output[] = [];
  #lastId = 0;
  /** The number of messages to each member in the current step. */
  readonly #sends: number[];

  /** If there is a `history`, every step is described in it. */
  constructor({ create, size, seed }: Setup, history?: Line[]) {
    this.#create = create;
    this.#history = history;
    this.safety = new Safety(size);
    this.#sends = range(size + 1);
    this.nodes = range(size).map((i) => ({
      id: i + 1,
      random: seededRandom(seed * 8 + i),
      member: undefined,
      saved: undefined,
      term: -Infinity,
      isLeader: false,
      applied: 0,
      snapshotIndex: 0,
      heardAt: range(size).fill(0),
    }));
  }

  start(): void {
    for (const node of this.nodes) {
      this.#sends.fill(0);
      this.#history?.push(new Line('start', () => `n${node.id} starts`));
      this.#boot(node, ++this.#lastId);
    }
  }

  node(id: number): Node {
    return defined(this.nodes[id - 1], 'a member');
  }

  /** Adds a line to the history. */
  note(text: string): void {
    this.#history?.push(new Line('note', () => text));
  }

  act({ id: member }: Node, action: Action, crashesAtSave = false): void {
    this.run({ id: this.#lastId + 1, member, action, crashesAtSave, isQuiet: false });
  }

  /** Runs a step, unless it is impossible now. */
  run(step: Step): void {
    const node = this.node(step.member);
    const { action } = step;
    this.#lastId = Math.max(this.#lastId, step.id);
    this.#sends.fill(0);
    switch (action.kind) {
      case 'time':
        return this.#passTime(node, step, action.ticks);
      case 'deliver': {
        const packet = this.#packets.get(action.key);
        if (packet === undefined) return;
        this.#begin(step, () => `n${node.id} gets from n${packet.from} ${show(packet.message)}`, 'message');
        const line = this.#history?.at(-1);
        if (line !== undefined) line.members = [packet.from, packet.to];
        for (let i = 0; i < node.heardAt.length; i++) node.heardAt[i] = Math.max(node.heardAt[i] ?? 0, packet.heardAt[i] ?? 0);
        return void this.#call(node, step, () => node.member?.receive(packet.from, copy(packet.message)));
      }
      case 'propose': {
        if (!node.isLeader) return;
        const command = `c${++this.proposals}`;
        this.#begin(step, () => `n${node.id} is asked to commit ${nameOf(command)}`);
        this.safety.proposed(command, this.calls + 1);
        if (node.member?.propose === undefined) throw new Violation('Interface', 'this stage needs the method propose');
        return void this.#call(node, step, () => node.member?.propose?.(command));
      }
      case 'snapshot': {
        const index = node.applied - action.lag;
        if (index <= node.snapshotIndex) return;
        this.#begin(step, () => `n${node.id} is given the snapshot of index ${index}`);
        node.snapshotIndex = index;
        this.safety.tookSnapshot(index);
        if (node.member?.snapshot === undefined) throw new Violation('Interface', 'this stage needs the method snapshot');
        return void this.#call(node, step, () => node.member?.snapshot?.(index, snapshotAt(index)));
      }
      case 'restart':
        this.#begin(step, () => `n${node.id} crashes and restarts`);
        return this.#boot(node, step.id);
    }
  }

  #begin(step: Step, describe: () => string, kind: Line['kind'] = 'event'): void {
    this.#history?.push(new Line(kind, describe, this.record.length));
    this.record.push(step);
  }

  /** Adds an effect to the line of the current step. */
  #effect(describe: () => string): void {
    this.#history?.at(-1)?.effects.push(describe());
  }

  #passTime(node: Node, step: Step, limit: number): void {
    const recorded = { id: step.id, member: step.member, action: step.action, crashesAtSave: step.crashesAtSave, isQuiet: false };
    let ticks = 0;
    this.#begin(recorded, () => `${ticks * TICK_MS} ms pass on n${node.id}`, 'time');
    const tick = (): void => node.member?.tick();
    while (ticks < limit) {
      ticks++;
      if (this.#call(node, step, tick)) return;
    }
    recorded.isQuiet = true;
  }

  #boot(node: Node, id: number): void {
    Object.assign(node, { term: -Infinity, isLeader: false, applied: 0, snapshotIndex: 0 });
    const peers = this.nodes.filter((other) => other !== node).map((other) => other.id);
    const host: Host = {
      id: node.id,
      peers: [...peers],
      random: () => node.random.float(),
      send: (to, message) => {
        if (!peers.includes(to)) throw new RangeError(`host.send needs the ID of a peer, not ${show(to)}`);
        if (this.#outputs.push({ kind: 'send', to, message: copy(message) }) > 100 * MAX_SENDS_PER_STEP)
          throw new RangeError('host.send is called without end');
      },
      save: (state) => void this.#outputs.push({ kind: 'save', state: copy(state) }),
      apply: (index, command) => void this.#outputs.push({ kind: 'apply', index, command: command ?? null }),
      restore: (index, data) => void this.#outputs.push({ kind: 'restore', index, data }),
    };
    this.#call(node, { id, crashesAtSave: false }, () => (node.member = this.#create(host, copy(node.saved))));
  }

  /** Calls a member, and then carries out what it has asked of its host. Returns whether others can see an effect. */
  #call(node: Node, step: Pick<Step, 'id' | 'crashesAtSave'>, work: () => unknown): boolean {
    node.heardAt[node.id - 1] = ++this.calls;
    if (this.#outputs.length > 0) this.#outputs = [];
    let status;
    try {
      work();
      status = node.member?.status();
    } catch (cause) {
      throw new Violation('No Exceptions', `n${node.id} threw ${cause instanceof Error ? cause.name : 'the value'}: ${messageOf(cause)}`, {
        cause,
      });
    }
    if (!Number.isInteger(status?.term) || typeof status?.isLeader !== 'boolean')
      throw new Violation('Interface', `status() of n${node.id} must return { term, isLeader }, but returned ${show(status)}`);
    if (status.term !== node.term) this.safety.reachedTerm(node.id, status.term);
    let [hasSent, isVisible] = [false, false];
    for (const output of this.#outputs) {
      if (output.kind === 'save' && hasSent && step.crashesAtSave) {
        this.#effect(() => 'sends, crashes before the save that follows, and restarts');
        this.#boot(node, step.id);
        return true;
      }
      hasSent ||= output.kind === 'send';
      isVisible ||= output.kind !== 'save';
      this.#carryOut(node, step.id, output);
    }
    return this.#observe(node, status.term, status.isLeader) || isVisible;
  }

  #carryOut(node: Node, stepId: number, output: Output): void {
    if (output.kind === 'save') node.saved = output.state;
    else if (output.kind === 'send') {
      const { to, message } = output;
      const count = this.#sends[to] ?? 0;
      if (count === MAX_SENDS_PER_STEP) throw new Violation('Bounded Traffic', `n${node.id} sent n${to} over ${count} messages at once`);
      this.#sends[to] = count + 1;
      const packet = { key: (stepId * 8 + to) * MAX_SENDS_PER_STEP + count, from: node.id, to, message, heardAt: node.heardAt.slice() };
      this.#packets.set(packet.key, packet);
      this.outbox.push(packet);
    } else if (output.kind === 'apply') {
      this.#effect(() => `applies ${nameOf(output.command)} at ${output.index}`);
      this.safety.applies(node.id, node.applied, output.index, output.command, node.heardAt);
      node.applied = output.index;
    } else {
      this.#effect(() => `restores the snapshot of index ${output.index}`);
      this.safety.restores(node.id, node.applied, output.index, output.data);
      node.applied = output.index;
      node.snapshotIndex = Math.max(node.snapshotIndex, output.index);
    }
  }

  /** Returns whether the status has changed. */
  #observe(node: Node, term: number, isLeader: boolean): boolean {
    const { term: before, isLeader: wasLeader } = node;
    if (term === before && isLeader === wasLeader) return false;
    [node.term, node.isLeader] = [term, isLeader];
    if (term !== 0 || before !== -Infinity || isLeader)
      this.#effect(() => (isLeader ? `LEADER of term ${term}` : `${wasLeader ? 'steps down, ' : ''}term ${term}`));
    if (term < before) throw new Violation('Terms Only Grow', `n${node.id} went from term ${before} back to term ${term}`);
    if (isLeader) this.safety.leads(node.id, term);
    return true;
  }
}
