// The shutdown sequence of a store. `close` goes through three phases:
//
// 1. Finish the work. Workers stop claiming jobs, and the application's running callbacks end. Those call the store, and
//    cannot be told apart from other callers, so new calls are still accepted.
// 2. Drain. New calls are rejected, and the accepted ones finish, however many requests they need.
// 3. Clean up. Waits and watches end, waiters leave their queues, and the remaining locks are released.
//
// At the deadline, `overdue` tells the work to stop. The first two phases then get one more second, and so does the third.
// If any work or call has not ended by then, no lock is released, because it may depend on any of them.
import type { QueueKeys } from '@distrokv/queue-store';
import { type Env, type Timer, allowManyListeners } from '@distrokv/env';
import { CancelScope } from '../common/cancel-scope.ts';
import { KvError } from '../errors/errors.ts';
import { warn } from '../errors/warnings.ts';

/** Without a timeout, the deadline is this long after the last worker has stopped. */
const DEFAULT_TIMEOUT_MS = 30_000;
const OVERTIME_MS = 1000;
const PROBE_INTERVAL_MS = 1000;

/** Counts the operations in progress. */
class WaitGroup {
  #count = 0;
  #idle: PromiseWithResolvers<void> | undefined;

  get isIdle(): boolean {
    return this.#count === 0;
  }

  /** Every call passes through here. An async function would allocate four times as much as `then` with shared handlers. */
  run<A>(operation: () => Promise<A>): Promise<A> {
    this.#count++;
    try {
      return operation().then(this.#leave, this.#fail);
    } catch (error) {
      return Promise.reject(error as Error).catch(this.#fail);
    }
  }

  readonly #leave = <A>(result: A): A => {
    if (--this.#count === 0) {
      this.#idle?.resolve();
      this.#idle = undefined;
    }
    return result;
  };

  readonly #fail = (error: unknown): never => {
    throw this.#leave(error);
  };

  async whenIdle(): Promise<void> {
    if (!this.isIdle) await (this.#idle ??= Promise.withResolvers<void>()).promise;
  }
}

/** A lock, a leadership or a slot. */
interface HeldClaim {
  /** Controls the holder's `signal`. A listener on `overdue` for each claim would take quadratic time. */
  readonly stop: AbortController;
  readonly release: () => Promise<void>;
}

/** What a test must know of a queue worker to tell whether it is idle. */
export interface WorkerState {
  readonly keys: QueueKeys;
  /** Whether a call of `onFailure` is running or may be about to. */
  isReporting(): boolean;
  /** Whether it has no job, and may start none until the window of its rate limit ends. */
  isRateLimited(): boolean;
}

export class Shutdown {
  /** Each function stops a queue worker, and resolves when its handlers have returned. */
  readonly workers: Map<() => Promise<void>, WorkerState> = new Map();
  /** Calls that run a callback of the application. */
  readonly callbacks: WaitGroup = new WaitGroup();
  /** The held locks and slots. They count as work if `close` has a timeout. */
  readonly criticalSections: WaitGroup = new WaitGroup();
  readonly calls: WaitGroup = new WaitGroup();
  /** Requests that free something on the server. */
  readonly cleanups: WaitGroup = new WaitGroup();
  readonly claims: Set<HeldClaim> = new Set();
  readonly #env: Env;
  readonly #probe: (() => Promise<unknown>) | undefined;
  readonly #closing = new AbortController();
  readonly #overdue = new AbortController();
  readonly #closed = new AbortController();
  /** Reading a field is cheaper than checking a signal. */
  #phase: 'accepting' | 'draining' | 'closed' = 'accepting';
  #probeTimer: Timer | undefined;

  /** For `probe`, see `StoreParts.probe`. */
  constructor(env: Env, probe: (() => Promise<unknown>) | undefined) {
    this.#env = env;
    this.#probe = probe;
    for (const signal of [this.closing, this.overdue, this.closed]) allowManyListeners(signal);
  }

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get overdue(): AbortSignal {
    return this.#overdue.signal;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  get isAccepting(): boolean {
    return this.#phase === 'accepting';
  }

  get isClosed(): boolean {
    return this.#phase === 'closed';
  }

  /** Must be called at most once. It never rejects. */
  async run(timeoutMs: number | undefined): Promise<void> {
    const reason = new KvError('closed', 'the store was closed');
    this.#closing.abort(reason);
    using deadline = new CancelScope(this.#env.timers);
    void deadline.whenAborted.then(() => {
      this.#overdue.abort(reason);
      for (const { stop } of this.claims) stop.abort(reason);
    });
    if (timeoutMs !== undefined) deadline.abortAfter(timeoutMs);
    else if (this.#probe !== undefined)
      this.#probeTimer = this.#env.timers.every(PROBE_INTERVAL_MS, () => void this.#probe?.().catch(() => deadline.abortAfter(0)));

    const hasDrained = await this.#endsInTime(this.#drain(deadline, timeoutMs !== undefined));
    this.#phase = 'closed';
    this.#closed.abort(reason);
    if (hasDrained) for (const { release } of this.claims) release().catch(() => undefined); // If this fails, the lease expires.
    else
      warn(this.#env, {
        code: 'close-timed-out',
        message: 'close reached its deadline while calls or work were still running; any locks stay held until their TTLs end',
        fields: {},
      });
    await this.#endsInTime(this.cleanups.whenIdle());
    this.#probeTimer?.cancel();
  }

  /** Without running work, new calls are rejected before this first yields. */
  async #drain(deadline: CancelScope, hasTimeout: boolean): Promise<void> {
    if (this.workers.size > 0) await Promise.allSettled([...this.workers.keys()].map((end) => end()));
    if (!hasTimeout && !deadline.signal.aborted) deadline.abortAfter(DEFAULT_TIMEOUT_MS);
    const work = hasTimeout ? [this.callbacks, this.criticalSections] : [this.callbacks];
    while (work.some(({ isIdle }) => !isIdle)) await Promise.all(work.map((group) => group.whenIdle()));
    if (this.isAccepting) this.#phase = 'draining';
    await this.calls.whenIdle();
  }

  async #endsInTime(phase: Promise<void>): Promise<boolean> {
    using deadline = new CancelScope(this.#env.timers, this.overdue);
    return await deadline.waitFor(phase, OVERTIME_MS);
  }
}
