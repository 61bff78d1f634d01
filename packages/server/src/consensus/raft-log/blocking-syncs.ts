// Decides when a sync of the Raft log runs on the event loop instead of the thread pool.
//
// The hop to the pool and back takes eight system calls and two wake-ups, which is as much as a fast disk needs for the
// sync. It buys nothing while the event loop would only wait for the result. So a sync blocks once a series of them has
// been quick, and the event loop has been idle during them. Every so often one still goes to the pool, to see whether
// other work has appeared. A slow sync ends the series, so a disk that hangs blocks the event loop once.
import type { Clock } from '@distrokv/env';

/** The length of a series from which on the event loop is watched, and from which on syncs block. */
const [WATCHED_FROM, BLOCKING_FROM] = [4, 16];
const SYNCS_PER_PROBE = 32;
const MAX_SYNC_MS = 2;
/** The result of a sync takes one iteration, whose events are counted only at its end. */
const OWN_EVENTS = 1;

export class BlockingSyncs {
  readonly #clock: Clock;
  #series = 0;
  /** `Clock.loopEvents` when the current sync began, if that sync is being watched. */
  #events: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns whether the next sync should block. One that is not `allowed` to ends the series. */
  begin(allowed: boolean): boolean {
    if (!allowed || this.#clock.loopEvents === undefined) this.#series = 0;
    const blocks = this.#series >= BLOCKING_FROM && this.#series % SYNCS_PER_PROBE !== 0;
    this.#events = blocks || this.#series < WATCHED_FROM ? undefined : this.#clock.loopEvents?.();
    return blocks;
  }

  end(tookMs: number): void {
    const wasIdle = this.#events === undefined || (this.#clock.loopEvents?.() ?? NaN) - this.#events <= OWN_EVENTS;
    this.#series = wasIdle && tookMs <= MAX_SYNC_MS ? this.#series + 1 : 0;
  }
}
