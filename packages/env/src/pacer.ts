// A rate limiter for background work, measured in bytes per second. It leaves disk bandwidth and CPU time for
// foreground requests.
import type { Env } from './env.ts';
import { interruptibleSleep } from './sleep.ts';

/** Shorter waits accumulate until they reach this length, because a timer for each would cost too much. */
const MIN_WAIT_MS = 5;

export class Pacer {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  #bytesPerMs: number;
  /** The time at which the bytes spent so far are within the rate limit. */
  #readyAtMs = 0;
  #isStopped = false;
  #endWait: (() => void) | undefined;

  constructor(env: Pick<Env, 'clock' | 'timers'>, bytesPerSecond: number) {
    this.#env = env;
    this.#bytesPerMs = bytesPerSecond / 1000;
  }

  /**
   * Accounts for `bytes` and waits until the rate limit allows them. Idle time earns no credit. `stop` ends the most
   * recent wait early.
   */
  async spend(bytes: number): Promise<void> {
    const now = this.#env.clock.monotonicMs();
    this.#readyAtMs = Math.max(this.#readyAtMs, now) + bytes / this.#bytesPerMs;
    const waitMs = this.#readyAtMs - now;
    if (waitMs < MIN_WAIT_MS || this.#isStopped) return;
    await interruptibleSleep(this.#env.timers, Math.ceil(waitMs), (interrupt) => (this.#endWait = interrupt));
  }

  /** Changes the rate. The bytes that were spent so far are forgotten, so the current wait ends. */
  restart(bytesPerSecond: number): void {
    this.#bytesPerMs = bytesPerSecond / 1000;
    this.#readyAtMs = 0;
    this.#endWait?.();
  }

  /** Ends the current wait and disables further ones. Call it when the work is canceled. */
  stop(): void {
    this.#isStopped = true;
    this.#endWait?.();
  }
}
