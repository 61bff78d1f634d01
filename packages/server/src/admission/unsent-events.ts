// Charges senders for the events that their watch streams have produced and their clients have not read. Beyond its
// share, a sender's streams send one small batch at a time, and catch up from the history. They never wait for memory
// that other streams hold.
//
// The transport does not report when bytes leave. They are counted when they are sent, and measured again later.
import type { Timer, Timers } from '@distrokv/env';
import type { Account } from './budget.ts';

/**
 * Outputs are measured after the short interval when a sender has used its share or a stream waits for room. They are otherwise
 * measured after the long one, which also applies again once a measurement finds that no bytes have left.
 */
const MEASURE_MS = { waiting: 10, otherwise: 250 } as const;

/** A stream or a connection. */
export interface Output {
  readonly unsentBytes: number;
}

/** A stream that has no room to send. `resume` returns false if it must keep waiting. */
export interface Waiter {
  resume(): boolean;
}

export class UnsentEvents {
  readonly #timers: Pick<Timers, 'after'>;
  /** For each output with unsent events, the sender's account and the bytes that are currently charged to it. */
  readonly #backlogs = new Map<Output, { readonly account: Account; bytes: number }>();
  readonly #waiters = new Set<Waiter>();
  #timer: Timer | undefined;
  #isUrgent = false;

  constructor(timers: Pick<Timers, 'after'>) {
    this.#timers = timers;
  }

  /** Counts bytes that have been given to an output. */
  countSent(account: Account, output: Output, bytes: number): void {
    let backlog = this.#backlogs.get(output);
    if (backlog === undefined) this.#backlogs.set(output, (backlog = { account, bytes: 0 }));
    backlog.bytes += bytes;
    backlog.account.add(bytes);
    this.#schedule(account.roomBytes <= 0);
  }

  /** Calls `waiter.resume` after each measurement, until it returns true. */
  wait(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.#schedule(true);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Starts the timer. A running timer is replaced only to change from the long interval to the short one. */
  #schedule(isUrgent: boolean): void {
    if (this.#timer !== undefined && (this.#isUrgent || !isUrgent)) return;
    this.#timer?.cancel();
    this.#isUrgent = isUrgent;
    this.#timer = this.#timers.after(MEASURE_MS[isUrgent ? 'waiting' : 'otherwise'], () => this.#measure());
  }

  #measure(): void {
    let hasMoved = false;
    this.#timer = undefined;
    for (const [output, backlog] of this.#backlogs) {
      const { unsentBytes } = output;
      hasMoved ||= unsentBytes !== backlog.bytes;
      backlog.account.add(unsentBytes - backlog.bytes);
      backlog.bytes = unsentBytes;
      if (unsentBytes === 0) this.#backlogs.delete(output);
    }
    for (const waiter of [...this.#waiters]) if (waiter.resume()) this.#waiters.delete(waiter);
    if (this.#backlogs.size + this.#waiters.size > 0) this.#schedule(hasMoved && this.#waiters.size > 0);
  }
}
