// Remembers which connections carry calls that this member answers from its own state, such as serializable reads.
//
// Those calls succeed even on a member that cannot serve, so the hold of their connection must leave them time. The member
// has to know that before it fails, because a call that expires during a hold never arrives.
import type { Clock } from '@distrokv/env';
import type { CallConnection } from '@distrokv/grpc';

/** A connection is forgotten this long after its last such call. */
const MEMORY_MS = 120_000;

export class LocalCalls {
  readonly #clock: Clock;
  readonly #recent = new WeakMap<CallConnection, { timeoutMs: number; untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(connection: CallConnection, timeoutMs: number): void {
    const untilMs = this.#clock.monotonicMs() + MEMORY_MS;
    this.#recent.set(connection, { timeoutMs: Math.min(timeoutMs, this.shortestTimeoutMs(connection)), untilMs });
  }

  /** Returns Infinity if the connection has had no such call recently. */
  shortestTimeoutMs(connection: CallConnection): number {
    const recent = this.#recent.get(connection);
    return recent !== undefined && this.#clock.monotonicMs() < recent.untilMs ? recent.timeoutMs : Infinity;
  }
}
