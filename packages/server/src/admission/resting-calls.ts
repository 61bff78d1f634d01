// The calls of one sender that wait for its debt, in the order of their arrival. Each is charged as it starts, so that
// they do not all start at once.
import type { Env } from '@distrokv/env';
import { tooManyRequests } from '../consensus/replica/errors.ts';

/** What follows a call's first wait is charged later, if at all. */
const MAX_STARTS_PER_ITERATION = 32;
const MAX_WAIT_MS = 5000;
/** A call is refused after this part of its time, so that its client learns that it had no effect. */
const DEADLINE_FRACTION = 0.8;

/** Returns when a call that begins to wait now is refused. */
export function expiryOf(nowMs: number, deadlineMs: number | undefined): number {
  return nowMs + Math.min(MAX_WAIT_MS, DEADLINE_FRACTION * ((deadlineMs ?? Infinity) - nowMs));
}

interface Debtor {
  readonly restMs: number;
  charge(ms: number): void;
}

interface RestingCall {
  readonly expiresMs: number;
  readonly start: () => void;
  readonly refuse: (error: Error) => void;
}

export class RestingCalls {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #sender: Debtor;
  readonly #calls = new Set<RestingCall>();

  constructor(env: Pick<Env, 'clock' | 'timers'>, sender: Debtor) {
    this.#env = env;
    this.#sender = sender;
  }

  get mustWait(): boolean {
    return this.#calls.size > 0 || this.#sender.restMs > 0;
  }

  /** `start` must not throw. */
  add<T>(deadlineMs: number | undefined, start: () => Promise<T>): Promise<T> {
    const expiresMs = expiryOf(this.#env.clock.monotonicMs(), deadlineMs);
    return new Promise((resolve, refuse) => {
      if (this.#calls.add({ expiresMs, start: () => resolve(start()), refuse }).size === 1) void this.#run();
    });
  }

  async #run(): Promise<void> {
    const { clock, timers } = this.#env;
    let started = 0;
    // The iterator also visits the calls that are added meanwhile.
    for (const call of this.#calls) {
      const waitMs = (): number => Math.min(this.#sender.restMs, call.expiresMs - clock.monotonicMs());
      for (let ms = waitMs(); ms > 0; ms = waitMs()) await timers.sleep(ms);
      if (started++ % MAX_STARTS_PER_ITERATION === 0) await timers.yield();
      const startMs = clock.monotonicMs();
      if (startMs >= call.expiresMs) call.refuse(tooManyRequests());
      else call.start();
      this.#sender.charge(clock.monotonicMs() - startMs);
      this.#calls.delete(call);
    }
  }
}
