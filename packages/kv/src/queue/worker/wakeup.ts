// A condition variable for a single waiter.
import type { Timer, Timers } from '@distrokv/env';

/** Due times are on the wall clock, which can jump, so a waiter with a deadline looks at the clock this often. */
const RECHECK_MS = 60_000;

export class Wakeup {
  readonly #timers: Timers;
  #resolve: (() => void) | undefined;
  #armed: Timer[] = [];

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves at the next `notify`, or after at most `ms`. The caller must check its condition again. */
  wait(ms: number = Infinity): Promise<void> {
    if (ms < Infinity) this.#armed.push(this.#timers.after(Math.max(1, ms), () => this.notify()));
    // This timer is periodic, because a test clock that skips idle time stops for every other timer.
    if (ms < Infinity && ms > RECHECK_MS) this.#armed.push(this.#timers.every(RECHECK_MS, () => this.notify()));
    return new Promise((resolve) => (this.#resolve = resolve));
  }

  notify(): void {
    for (const timer of this.#armed.splice(0)) timer.cancel();
    this.#resolve?.();
    this.#resolve = undefined;
  }
}
