// Remembers which connections carry calls that this member answers from its own state, such as serializable reads.
//
// An unfit member steers clients away by holding their new connections, which delays the handshake (`redirector.ts`). Local calls
// succeed even on such a member, so a hold must be shorter than their timeouts. The member has to learn those timeouts while it is
// still fit, because a call that expires during a hold never arrives.
import type { Clock } from '@distrokv/env';
import type { CallConnection } from '@distrokv/grpc';

/** A timeout is remembered for the rest of its period, and for the next one. */
const PERIOD_MS = 60_000;

/** The shortest timeouts of a period, and of the one before it. */
interface Timeouts {
  readonly period: number;
  readonly currentMs: number;
  readonly earlierMs: number;
}

export class LocalCalls {
  readonly #clock: Clock;
  readonly #timeouts = new WeakMap<CallConnection, Timeouts>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(connection: CallConnection, timeoutMs: number): void {
    const timeouts = this.#timeoutsOf(connection);
    if (timeoutMs < timeouts.currentMs) this.#timeouts.set(connection, { ...timeouts, currentMs: timeoutMs });
  }

  /** Returns Infinity if the connection has had no such call recently. */
  shortestTimeoutMs(connection: CallConnection): number {
    const { currentMs, earlierMs } = this.#timeoutsOf(connection);
    return Math.min(currentMs, earlierMs);
  }

  #timeoutsOf(connection: CallConnection): Timeouts {
    const period = Math.floor(this.#clock.monotonicMs() / PERIOD_MS);
    const known = this.#timeouts.get(connection);
    if (known?.period === period) return known;
    return { period, currentMs: Infinity, earlierMs: known?.period === period - 1 ? known.currentMs : Infinity };
  }
}
