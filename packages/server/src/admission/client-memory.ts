// Accounts for the memory that clients make a member hold, other than for reads (read-queue.ts) and queued writes
// (write-queues.ts). Each of the two budgets here is shared by the same rule as those: a sender may hold as many bytes as
// are still free. One sender thus gets half, and always leaves room for the next.
//
// - Calls: the connections, calls in progress and requests of tenants. Beyond its share, a tenant is refused.
// - Unsent events: what watch streams have produced and clients have not read. Beyond its share, a sender's streams send
//   one small batch at a time, and catch up from the history. They never wait for memory that other streams hold.
//
// The transport does not report when bytes leave. They are counted when they are sent, and measured again later.
import type { Env, Timer } from '@distrokv/env';
import type { MemoryBudget } from '../common/memory-budget.ts';
import type { Sender } from './sender.ts';

/** Outputs are measured at the first interval while a stream waits for room, and otherwise at the second. */
const MEASURE_MS = { waiting: 10, otherwise: 250 } as const;

/** A stream or a connection. */
export interface Output {
  readonly unsentBytes: number;
}

interface Backlog {
  readonly sender: Sender;
  bytes: number;
}

/** A stream that cannot send. */
export interface Waiter {
  /** Returns false if it must wait on. */
  resume(): boolean;
}

export class ClientMemory {
  callBytes = 0;
  unsentBytes = 0;
  readonly #env: Pick<Env, 'timers'>;
  readonly #budget: Pick<MemoryBudget, 'callBytes' | 'eventBytes'>;
  readonly #backlogs = new Map<Output, Backlog>();
  readonly #waiters = new Set<Waiter>();
  #timer: Timer | undefined;
  #isUrgent = false;

  constructor(env: Pick<Env, 'timers'>, budget: Pick<MemoryBudget, 'callBytes' | 'eventBytes'>) {
    this.#env = env;
    this.#budget = budget;
  }

  /** The most that a tenant can hold for its calls, given what the others hold. */
  callShareOf(sender: Sender): number {
    return (this.#budget.callBytes - this.callBytes + sender.callBytes) / 2;
  }

  /** Returns whether a tenant may hold `bytes` more for its calls. One that holds little always may. */
  admitsCall(sender: Sender, bytes: number): boolean {
    return sender.callBytes <= bytes || sender.callBytes + bytes < this.#budget.callBytes - this.callBytes;
  }

  /** `bytes` is negative for a release. */
  countCall(sender: Sender, bytes: number): void {
    sender.callBytes += bytes;
    this.callBytes += bytes;
  }

  hasRoomForEvents(sender: Sender): boolean {
    return sender.unsentBytes < this.#budget.eventBytes - this.unsentBytes;
  }

  /** Counts bytes that have been given to an output. */
  countSent(sender: Sender, output: Output, bytes: number): void {
    let backlog = this.#backlogs.get(output);
    if (backlog === undefined) this.#backlogs.set(output, (backlog = { sender, bytes: 0 }));
    this.#resize(backlog, backlog.bytes + bytes);
    this.#schedule(!this.hasRoomForEvents(sender));
  }

  /** Calls `waiter.resume` after each measurement, until it returns true. */
  wait(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.#schedule(true);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #resize(backlog: Backlog, bytes: number): void {
    backlog.sender.unsentBytes += bytes - backlog.bytes;
    this.unsentBytes += bytes - backlog.bytes;
    backlog.bytes = bytes;
  }

  #schedule(isUrgent: boolean): void {
    if (this.#timer !== undefined && (this.#isUrgent || !isUrgent)) return;
    this.#timer?.cancel();
    this.#isUrgent = isUrgent;
    this.#timer = this.#env.timers.after(MEASURE_MS[isUrgent ? 'waiting' : 'otherwise'], () => this.#measure());
  }

  #measure(): void {
    let hasMoved = false;
    this.#timer = undefined;
    for (const [output, backlog] of this.#backlogs) {
      const { unsentBytes } = output;
      hasMoved ||= unsentBytes !== backlog.bytes;
      this.#resize(backlog, unsentBytes);
      if (unsentBytes === 0) this.#backlogs.delete(output);
    }
    for (const waiter of [...this.#waiters]) if (waiter.resume()) this.#waiters.delete(waiter);
    if (this.#backlogs.size + this.#waiters.size > 0) this.#schedule(hasMoved && this.#waiters.size > 0);
  }
}
