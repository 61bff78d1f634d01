// The simulated network. Every pair of machines has one link in each direction, which can lose, delay, duplicate,
// reorder and hold back messages. A link delivers in order, like a TCP stream, unless the `datagram` condition is set.
//
// The same links carry the sockets of the gRPC transport. Sockets are subject to cuts and clogs, but never lose or
// reorder bytes.
import type { Random } from '@distrokv/base';
import type { MemoryNetwork } from '@distrokv/env';
import type { Message } from '@distrokv/raft';
import type { TimeSource } from './machine-time.ts';

/** The conditions that apply to all links. */
export interface NetworkConditions {
  readonly delayMs: readonly [low: number, high: number];
  /** The probability that a delivery is lost. */
  readonly loss: number;
  /** The probability that a delivery arrives twice. */
  readonly duplication: number;
  /** Whether each message is delayed independently, so that messages can be reordered. */
  readonly datagram: boolean;
}

/** A batch of messages that one machine sent to another. */
export interface Delivery {
  /** The sequence number, starting at 1, in the order of sending. */
  readonly number: number;
  readonly from: number;
  readonly to: number;
  readonly atMs: number;
  /** The arrival time, or undefined if the delivery is dropped. */
  readonly arrivesMs: number | undefined;
  /** The Raft messages. The list is empty for other traffic, such as a snapshot chunk or a bootstrap check. */
  readonly messages: readonly Message[];
}

/** Observes network traffic, for recordings. */
export interface NetworkObserver {
  sent(delivery: Delivery): void;
  /** Called when a delivery is dropped because its link was cut or reset while it was in flight. */
  lost(number: number, from: number, to: number): void;
  /** Called when an open link is cut, and when its last cut ends. */
  linkChanged(from: number, to: number, isCut: boolean): void;
  /** Called when the latency that a fault adds to a link changes. */
  delayChanged(from: number, to: number, byMs: number): void;
}

interface Link {
  readonly from: number;
  readonly to: number;
  /** The number of faults that currently cut the link. */
  cuts: number;
  /** Incremented by `heal`, which invalidates all earlier cuts. */
  healCount: number;
  /** The latency added by a `slow-link` fault. */
  extraDelayMs: number;
  /** No message arrives before this time. */
  cloggedUntilMs: number;
  lastArrivalMs: number;
  /** Incremented by `reset`, which drops all messages in flight. */
  epoch: number;
}

export const RELIABLE: NetworkConditions = { delayMs: [0.1, 1], loss: 0, duplication: 0, datagram: false };

export interface NetworkOptions {
  readonly time: TimeSource;
  readonly random: Random;
  readonly conditions: NetworkConditions;
  readonly sockets: MemoryNetwork;
  readonly hostOf: (machine: number) => string;
}

const keyOf = (from: number, to: number): number => from * 1000 + to;

export class Network {
  readonly sockets: MemoryNetwork;
  readonly #hostOf: (machine: number) => string;
  readonly #time: TimeSource;
  readonly #random: Random;
  readonly #links = new Map<number, Link>();
  conditions: NetworkConditions;
  /** Counters for the run's report. */
  sent = 0;
  lost = 0;
  duplicated = 0;
  observer: NetworkObserver | undefined;
  /** The sequence numbers of deliveries to drop. */
  readonly dropList: Set<number> = new Set();

  constructor({ time, random, conditions, sockets, hostOf }: NetworkOptions) {
    this.sockets = sockets;
    this.#hostOf = hostOf;
    this.#time = time;
    this.#random = random;
    this.conditions = conditions;
  }

  /**
   * Sends a delivery that departs after `departsInMs`, and calls `deliver` each time it arrives. Returns false if the
   * link is cut, which the sender can detect. Random loss is silent and returns true.
   */
  send(from: number, to: number, deliver: (isDuplicate: boolean) => void, departsInMs = 0, messages: readonly Message[] = []): boolean {
    const { loss, duplication, datagram, delayMs } = this.conditions;
    const link = this.#link(from, to);
    const number = ++this.sent;
    const now = this.#time.monotonicMs();
    if (link.cuts > 0 || this.#random.chance(loss) || this.dropList.has(number)) {
      this.lost++;
      this.observer?.sent({ number, from, to, atMs: now + departsInMs, arrivesMs: undefined, messages });
      return link.cuts === 0;
    }
    const delay = delayMs[0] + this.#random.float() * (delayMs[1] - delayMs[0]);
    let arrivalMs = Math.max(now + departsInMs + delay + link.extraDelayMs, link.cloggedUntilMs);
    if (!datagram) arrivalMs = link.lastArrivalMs = Math.max(arrivalMs, link.lastArrivalMs);
    this.observer?.sent({ number, from, to, atMs: now + departsInMs, arrivesMs: arrivalMs, messages });
    const { epoch } = link;
    const arrive = (isDuplicate: boolean) => (): void => {
      if (link.cuts === 0 && link.epoch === epoch) deliver(isDuplicate);
      else if (!isDuplicate) this.observer?.lost(number, from, to);
    };
    this.#time.timers.after(arrivalMs - now, arrive(false));
    if (!this.#random.chance(duplication)) return true;
    this.duplicated++;
    this.#time.timers.after(arrivalMs - now + this.#random.float() * 20, arrive(true));
    return true;
  }

  /** Cuts a link until the returned function is called. Messages that arrive while it is cut are lost. */
  cut(from: number, to: number): () => void {
    const link = this.#link(from, to);
    const { healCount } = link;
    this.#setCuts(link, link.cuts + 1);
    let isCut = true;
    return () => {
      this.#setCuts(link, isCut && link.healCount === healCount ? link.cuts - 1 : link.cuts);
      isCut = false;
    };
  }

  /** Removes all cuts, clogs and added latency from a link. */
  heal(from: number, to: number): void {
    const link = this.#link(from, to);
    link.cloggedUntilMs = 0;
    this.slow(from, to, 0);
    link.healCount++;
    this.#setCuts(link, 0);
  }

  isCut(from: number, to: number): boolean {
    return (this.#links.get(keyOf(from, to))?.cuts ?? 0) > 0;
  }

  slow(from: number, to: number, byMs: number): void {
    const link = this.#link(from, to);
    if (link.extraDelayMs !== byMs) this.observer?.delayChanged(from, to, byMs);
    link.extraDelayMs = byMs;
  }

  clog(from: number, to: number, forMs: number): void {
    const link = this.#link(from, to);
    link.cloggedUntilMs = this.#time.monotonicMs() + forMs;
    this.#updateSockets(link);
    this.#time.timers.after(forMs, () => this.#updateSockets(link));
  }

  /** Unclogs every link and drops all messages in flight. */
  reset(): void {
    for (const link of this.#links.values()) {
      link.cloggedUntilMs = link.lastArrivalMs = 0;
      link.epoch++;
      this.#updateSockets(link);
    }
  }

  #setCuts(link: Link, cuts: number): void {
    const [wasCut, isCut] = [link.cuts > 0, cuts > 0];
    link.cuts = cuts;
    if (isCut !== wasCut) this.observer?.linkChanged(link.from, link.to, isCut);
    this.#updateSockets(link);
  }

  #updateSockets(link: Link): void {
    const [from, to] = [this.#hostOf(link.from), this.#hostOf(link.to)];
    if (link.cuts > 0 || link.cloggedUntilMs > this.#time.monotonicMs()) this.sockets.cut(from, to);
    else if (this.sockets.isCut(from, to)) this.sockets.heal(from, to);
  }

  #link(from: number, to: number): Link {
    const key = keyOf(from, to);
    let link = this.#links.get(key);
    if (!link)
      this.#links.set(key, (link = { from, to, cuts: 0, healCount: 0, extraDelayMs: 0, cloggedUntilMs: 0, lastArrivalMs: 0, epoch: 0 }));
    return link;
  }
}
