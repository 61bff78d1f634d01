// Stores the events of a run, indexed by time, so that the page can show any moment of it.
import { partitionPoint } from '@distrokv/base';
import type { Bar, StateInterval, Stroke } from '@distrokv/pictures';
import type { RecordingEvent, MemberView } from '@distrokv/sim';

/** Beyond this limit the oldest messages are discarded. It covers about an hour of a three-member cluster. */
const MAX_MESSAGES = 200_000;
/**
 * How far back a query looks for messages that are still in flight. A slower message disappears from the timeline
 * early.
 */
const MAX_TRANSIT_MS = 3000;
/** An upper bound on the duration of an operation, since clients time out. */
const MAX_OPERATION_MS = 11_000;
/** The transit time assumed for a message that is dropped when sent. It is lost after half of that time. */
const TYPICAL_TRANSIT_MS = 12;

export interface Timestamped<T> {
  readonly atMs: number;
  readonly value: T;
}

export interface RecordedMessage extends Stroke {
  readonly number: number;
  readonly description: string;
  readonly isProbe: boolean;
  /** When the message was lost. Undefined if it arrives. */
  lostMs: number | undefined;
  lostBefore: number | undefined;
}

interface Operation {
  readonly client: number;
  readonly machine: number | undefined;
  readonly atMs: number;
  readonly text: string;
  completion: (RecordingEvent & { readonly kind: 'complete' }) | undefined;
}

export interface Note {
  readonly source: string;
  readonly text: string;
}

/** One direction between two members. */
export interface Link {
  readonly from: number;
  readonly to: number;
}

/** A span of time in which the same links are cut. */
export interface CutInterval {
  readonly fromMs: number;
  readonly toMs: number;
  readonly links: readonly Link[];
}

/**
 * The worker's events, sorted into one list for each kind, each in the order of simulated time. A query finds its start by binary
 * search. When the user injects a fault in the past, `truncateAfter` drops the rest of the run, and the events of the new run follow.
 */
export class Recording {
  #messages: RecordedMessage[] = [];
  readonly #messagesByNumber = new Map<number, RecordedMessage>();
  /** For each member, a snapshot of its state at each moment at which that was reported. */
  readonly #views: Timestamped<MemberView>[][] = [];
  #operations: Operation[] = [];
  /** Long-lived operations such as watches. They are kept separately because MAX_OPERATION_MS does not bound them. */
  #streams: Operation[] = [];
  readonly #operationsByNumber = new Map<number, Operation>();
  #notes: Timestamped<Note>[] = [];
  /** All links that are cut, at each moment at which that changes. */
  #cutLinks: Timestamped<readonly Link[]>[] = [];
  /** Likewise, all links that have added latency. */
  #delayedLinks: Timestamped<readonly Link[]>[] = [];
  #clients = 0;
  /** Each term's leader, with the time at which it was first seen. */
  #leaders: Timestamped<{ readonly member: number; readonly term: number }>[] = [];

  get members(): number {
    return this.#views.length;
  }

  get notes(): readonly Timestamped<Note>[] {
    return this.#notes;
  }

  get clients(): number {
    return this.#clients;
  }

  get leaders(): readonly Timestamped<{ readonly member: number; readonly term: number }>[] {
    return this.#leaders;
  }

  add(events: readonly RecordingEvent[]): void {
    for (const event of events) this.#add(event);
    if (this.#messages.length <= MAX_MESSAGES) return;
    // The oldest quarter goes at once.
    for (const { number } of this.#messages.splice(0, MAX_MESSAGES / 4)) this.#messagesByNumber.delete(number);
  }

  /** Discards everything that happened after `ms`. A negative time also forgets the members and the clients. */
  truncateAfter(ms: number): void {
    if (ms < 0) this.#clients = this.#views.length = 0;
    for (const { number, atMs } of this.#messages) if (atMs > ms) this.#messagesByNumber.delete(number);
    this.#messages = this.#messages.filter(({ atMs }) => atMs <= ms);
    for (const message of this.#messages) if (message.lostMs !== undefined && message.lostMs > ms) message.lostMs = undefined;
    for (const [member, views] of this.#views.entries()) this.#views[member] = views.filter(({ atMs }) => atMs <= ms);
    this.#operations = this.#operations.filter(({ atMs }) => atMs <= ms);
    this.#streams = this.#streams.filter(({ atMs }) => atMs <= ms);
    for (const operation of [...this.#operations, ...this.#streams])
      if (operation.completion && operation.completion.atMs > ms) operation.completion = undefined;
    this.#notes = this.#notes.filter(({ atMs }) => atMs <= ms);
    this.#cutLinks = this.#cutLinks.filter(({ atMs }) => atMs <= ms);
    this.#delayedLinks = this.#delayedLinks.filter(({ atMs }) => atMs <= ms);
    this.#leaders = this.#leaders.filter(({ atMs }) => atMs <= ms);
  }

  viewAt(member: number, ms: number): MemberView | undefined {
    const views = this.#views[member] ?? [];
    return views[upperBound(views, ms) - 1]?.value;
  }

  /** Returns the states that a member went through in a time range. */
  stateIntervals(member: number, fromMs: number, toMs: number): StateInterval[] {
    const views = this.#views[member] ?? [];
    const intervals: StateInterval[] = [];
    for (let i = Math.max(0, upperBound(views, fromMs) - 1); i < views.length; i++) {
      const { atMs, value } = views[i] as Timestamped<MemberView>;
      if (atMs > toMs) break;
      const state = stateOf(value);
      const last = intervals.at(-1);
      if (last?.state === state) continue;
      if (last) intervals[intervals.length - 1] = { ...last, toMs: atMs };
      intervals.push({ fromMs: atMs, toMs, state });
    }
    return intervals;
  }

  cutIntervals(fromMs: number, toMs: number): CutInterval[] {
    const changes = this.#cutLinks.slice(Math.max(0, upperBound(this.#cutLinks, fromMs) - 1), upperBound(this.#cutLinks, toMs));
    return changes.map(({ atMs, value }, i) => ({ fromMs: atMs, toMs: changes[i + 1]?.atMs ?? toMs, links: value }));
  }

  delayedLinksAt(ms: number): readonly Link[] {
    return this.#delayedLinks[upperBound(this.#delayedLinks, ms) - 1]?.value ?? [];
  }

  /** Returns false for a message that has been discarded, even if a later run has one with the same number. */
  has(message: RecordedMessage): boolean {
    return this.#messagesByNumber.get(message.number) === message;
  }

  /** Returns the messages that are in flight at some moment of a time range. */
  messages(fromMs: number, toMs: number): readonly RecordedMessage[] {
    const sent = this.#messages;
    const found: RecordedMessage[] = [];
    for (let i = upperBound(sent, fromMs - MAX_TRANSIT_MS); i < sent.length; i++) {
      const message = sent[i] as RecordedMessage;
      if (message.atMs > toMs) break;
      if (message.arrivesMs >= fromMs) found.push(message);
    }
    return found;
  }

  /** Returns the client operations that overlap a time range, each with the machine that it was sent to. */
  bars(fromMs: number, toMs: number): (Bar & { readonly machine: number | undefined })[] {
    const started = [...this.#streams, ...this.#operations.slice(upperBound(this.#operations, fromMs - MAX_OPERATION_MS))];
    return started.flatMap(({ client, machine, atMs, text: request, completion }) => {
      if (atMs > toMs || (completion?.atMs ?? Infinity) < fromMs) return [];
      const isOver = completion !== undefined && completion.atMs <= toMs;
      const label = `${request}${machine === undefined ? '' : ` → n${machine + 1}`}`;
      const text = isOver ? `${label}: ${completion.text}` : label;
      return [
        {
          row: client,
          machine,
          fromMs: atMs,
          toMs: isOver ? completion.atMs : undefined,
          text,
          outcome: isOver ? completion.outcome : undefined,
        },
      ];
    });
  }

  /** Returns the time of the next member state change or significant message. Heartbeats do not count. */
  nextAfter(ms: number): number | undefined {
    const next: number[] = [];
    for (let i = upperBound(this.#messages, ms); i < this.#messages.length && next.length === 0; i++) {
      const { kind, atMs } = this.#messages[i] as RecordedMessage;
      if (kind !== 'heartbeat' && kind !== 'other') next.push(atMs);
    }
    for (const views of this.#views)
      next.push(
        ...views
          .slice(upperBound(views, ms))
          .slice(0, 1)
          .map(({ atMs }) => atMs),
      );
    return next.length === 0 ? undefined : Math.min(...next);
  }

  /** Like `nextAfter`, but backward. */
  lastBefore(ms: number): number | undefined {
    const last = this.#views.flatMap((views) => views.findLast(({ atMs }) => atMs < ms)?.atMs ?? []);
    const message = this.#messages.findLast(({ atMs, kind }) => atMs < ms && kind !== 'heartbeat' && kind !== 'other')?.atMs;
    if (message !== undefined) last.push(message);
    return last.length === 0 ? undefined : Math.max(...last);
  }

  /** Inserts an operation in order of start time. Operations can be reported slightly out of order. */
  #addOperation(operation: Operation, number: number, isStream: boolean): void {
    const all = isStream ? this.#streams : this.#operations;
    all.splice(upperBound(all, operation.atMs), 0, operation);
    this.#operationsByNumber.set(number, operation);
    this.#clients = Math.max(this.#clients, operation.client + 1);
  }

  #add(event: RecordingEvent): void {
    switch (event.kind) {
      case 'message': {
        const { number, from, to, atMs, arrivesMs = atMs + TYPICAL_TRANSIT_MS, category, description, isProbe = false, lostBefore } = event;
        const lostMs = event.arrivesMs === undefined ? atMs + TYPICAL_TRANSIT_MS / 2 : undefined;
        const sent: RecordedMessage = { number, from, to, atMs, arrivesMs, lostMs, lostBefore, kind: category, description, isProbe };
        this.#messages.push(sent);
        this.#messagesByNumber.set(number, sent);
        return;
      }
      case 'lost': {
        const sent = this.#messagesByNumber.get(event.number);
        if (sent) {
          sent.lostMs = event.atMs;
          sent.lostBefore = event.lostBefore;
        }
        return;
      }
      case 'link':
        return recordLink(this.#cutLinks, event, event.isCut);
      case 'delay':
        return recordLink(this.#delayedLinks, event, event.byMs > 0);
      case 'member': {
        const { member, atMs, view } = event;
        (this.#views[member] ??= []).push({ atMs, value: view });
        if (view.role === 'leader' && view.state === 'up' && (this.#leaders.at(-1)?.value.term ?? 0) < view.term)
          this.#leaders.push({ atMs, value: { member, term: view.term } });
        return;
      }
      case 'invoke':
        this.#addOperation({ ...event, completion: undefined }, event.number, event.isStream === true);
        return;
      case 'complete': {
        const operation = this.#operationsByNumber.get(event.number);
        if (operation) operation.completion = event;
        return;
      }
      case 'note':
        this.#notes.push({ atMs: event.atMs, value: { source: event.source, text: event.text } });
    }
  }
}

/** Adds a link to the latest list of `changes`, or removes it. */
function recordLink(
  changes: Timestamped<readonly Link[]>[],
  { atMs, from, to }: Link & { readonly atMs: number },
  isListed: boolean,
): void {
  const last = changes.at(-1);
  const others = (last?.value ?? []).filter((link) => link.from !== from || link.to !== to);
  // A partition cuts many links at one moment.
  if (last?.atMs === atMs) changes.pop();
  changes.push({ atMs, value: isListed ? [...others, { from, to }] : others });
}

function stateOf({ state, role }: MemberView): StateInterval['state'] {
  if (state === 'paused') return 'paused';
  return state === 'up' ? role : 'none';
}

/** Returns the index of the first item that is later than `ms`. */
function upperBound(sorted: readonly { readonly atMs: number }[], ms: number): number {
  return partitionPoint(sorted, ({ atMs }) => atMs <= ms);
}
