// Observes a run and emits the events that the playground displays. Recording has no side effects: a run has the same
// trace hash with and without it.
import type { Entry, Message } from '@distrokv/raft';
import type { History, HistoryEntry } from '../history.ts';
import { describeResult, describeOperation } from '../workload/operations.ts';
import type { Delivery } from '../world/network.ts';
import { describeMessage } from '../world/describe-message.ts';
import type { World } from '../world/world.ts';
import type { RecordingEvent, MessageCategory } from './events.ts';
import { isSameView, viewOf } from './member-view.ts';

export type RecordingSink = (event: RecordingEvent) => void;

/**
 * Hooks into the world's trace, network and clock, and passes each event to `sink`. Messages and notes are reported as they
 * happen. The members' states and the clients' operations are polled by `capture`, whenever the simulation is idle.
 */
export class Recorder {
  readonly #world: World;
  readonly #history: History;
  readonly #sink: RecordingSink;
  readonly #views: (ReturnType<typeof viewOf> | undefined)[] = [];
  /** For each member, the terms of the entries that were recently sent to it, by index. */
  readonly #sentTerms: Map<number, number>[] = [];
  /** Operations that have no outcome yet, by operation number. */
  readonly #pending = new Map<number, HistoryEntry>();
  /** Whether the last pre-vote for term 0 on each link, as `FROM>TO`, was a probe. */
  readonly #probingLinks = new Map<string, boolean>();
  #nextOperation = 0;

  constructor(world: World, history: History, sink: RecordingSink) {
    this.#world = world;
    this.#history = history;
    this.#sink = sink;
    world.time.onQuiescent = () => this.capture();
    world.trace.onNote = (source, text) => {
      // Skip notes about messages and client operations, which have their own events.
      if (!/^→|^(request|response|refused|unknown)\b/.test(text))
        sink({ kind: 'note', atMs: this.#nowMs, source, text: text.replace(/^“(.*)”$/, '$1') });
    };
    world.network.observer = {
      sent: (delivery) => sink(this.#message(delivery)),
      lost: (number, from, to) => sink({ kind: 'lost', atMs: this.#nowMs, number, lostBefore: this.#firstCutOff(from, to) }),
      linkChanged: (from, to, isCut) => sink({ kind: 'link', atMs: this.#nowMs, from, to, isCut }),
      delayChanged: (from, to, byMs) => sink({ kind: 'delay', atMs: this.#nowMs, from, to, byMs }),
    };
  }

  get #nowMs(): number {
    return this.#world.time.monotonicMs();
  }

  capture(): void {
    for (const machine of this.#world.machines) {
      const before = this.#views[machine.index];
      const view = viewOf(machine, before, this.#sentTerms[machine.index]);
      if (before && isSameView(view, before)) continue;
      this.#views[machine.index] = view;
      this.#sink({ kind: 'member', atMs: this.#nowMs, member: machine.index, view });
    }
    this.#captureOperations();
  }

  #captureOperations(): void {
    const { operations } = this.#history;
    for (; this.#nextOperation < operations.length; this.#nextOperation++) {
      const entry = operations[this.#nextOperation] as HistoryEntry;
      const { client, machine, operation, startMs } = entry;
      this.#pending.set(this.#nextOperation, entry);
      this.#sink({ kind: 'invoke', atMs: startMs, number: this.#nextOperation, client, machine, text: describeOperation(operation) });
    }
    for (const [number, { outcome, endMs }] of this.#pending) {
      if (outcome === undefined) continue;
      this.#pending.delete(number);
      const text = outcome.kind === 'answered' ? describeResult(outcome.answer) : outcome.why;
      this.#sink({ kind: 'complete', atMs: endMs, number, outcome: outcome.kind, text });
    }
  }

  #rememberTerms(member: number, entries: readonly Entry[]): void {
    const sentTerms = (this.#sentTerms[member] ??= new Map());
    for (const { index, term } of entries) {
      sentTerms.delete(index); // Reinserting keeps the map ordered from oldest to newest.
      sentTerms.set(index, term);
    }
    for (const index of sentTerms.keys()) {
      if (sentTerms.size <= MAX_SENT_TERMS) return;
      sentTerms.delete(index);
    }
  }

  /**
   * A member without a leader probes its peers with pre-votes for term 0 (raft's fitness.ts). Only the sender's role tells
   * them from the first campaign of a new cluster.
   */
  #isProbe(message: Message, machine: number): boolean {
    if (message.kind === 'pre-vote-response')
      return message.askedInTerm === 0 && this.#probingLinks.get(`${message.to}>${message.from}`) === true;
    if (message.kind !== 'pre-vote' || message.term !== 0) return false;
    const raft = this.#world.machines[machine]?.process?.running?.member.raft;
    const isProbe = raft?.role !== 'pre-candidate' || raft.term !== 0;
    this.#probingLinks.set(`${message.from}>${message.to}`, isProbe);
    return isProbe;
  }

  /**
   * Returns the first machine, counting from `from` toward `to`, that `from` cannot reach. The playground draws the machines in
   * the order of their numbers, so it shows the message as lost just before that one.
   */
  #firstCutOff(from: number, to: number): number {
    let machine = from;
    while (machine !== to && !this.#world.network.isCut(from, machine)) machine += Math.sign(to - from);
    return machine;
  }

  #message({ messages, ...delivery }: Delivery): RecordingEvent {
    for (const message of messages) if (message.kind === 'append-entries') this.#rememberTerms(delivery.to, message.entries);
    const probes = new Set(messages.filter((message) => this.#isProbe(message, delivery.from)));
    const categories = messages.map((message) => (probes.has(message) ? 'heartbeat' : categoryOf(message)));
    const category = CATEGORY_PRIORITY.find((each) => categories.includes(each)) ?? 'snapshot';
    const description = messages.map((message) => (probes.has(message) ? describeProbe(message) : describeMessage(message))).join('; ');
    return {
      kind: 'message',
      ...delivery,
      category,
      description: description === '' ? 'snapshot or handshake' : description,
      ...(probes.size > 0 && probes.size === messages.length && { isProbe: true }),
      ...(delivery.arrivesMs === undefined && { lostBefore: this.#firstCutOff(delivery.from, delivery.to) }),
    };
  }
}

/** Only recent entries are needed, because the term of an entry on disk can be read from the log. */
const MAX_SENT_TERMS = 1000;

/** A batch of messages takes the first of these categories that it contains. */
const CATEGORY_PRIORITY: readonly MessageCategory[] = ['vote', 'entries', 'other', 'heartbeat'];

const describeProbe = ({ kind }: Message): string => (kind === 'pre-vote' ? 'probe: can you hear me?' : 'probe response');

function categoryOf(message: Message): MessageCategory {
  switch (message.kind) {
    case 'pre-vote':
    case 'pre-vote-response':
    case 'request-vote':
    case 'request-vote-response':
    case 'timeout-now':
      return 'vote';
    case 'append-entries':
      return message.entries.length > 0 ? 'entries' : 'other';
    case 'heartbeat':
    case 'heartbeat-response':
      return 'heartbeat';
    default:
      return 'other';
  }
}
