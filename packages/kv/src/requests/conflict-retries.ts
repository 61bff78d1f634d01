// Retry policy for optimistic concurrency, used by `update` and `transaction`.
//
// Writers in the same process that contend for a key queue up locally, because running them concurrently would only
// cause conflicts. Conflicts with other processes are retried with jittered exponential backoff, until a time budget is
// used up.
import { Backoff, hex } from '@distrokv/base';
import { KvError, isPassing } from '../errors/errors.ts';
import type { Session } from '../session/session.ts';

const RETRY_BUDGET_MS = 10_000;
const INITIAL_BACKOFF_MS = 4;
/** One contender succeeds in every round, so a longer backoff would not help. */
const MAX_BACKOFF_MS = 64;
/**
 * The local lock is only an optimization. It is released after this long, because its holder may be waiting for a
 * writer queued behind it.
 */
const MAX_KEY_HOLD_MS = 5000;

/** Turns the last conflict of a call whose time for retries has ended into its error. The call has had no effect, and can be repeated. */
export function gaveUp({ code, message, key, revision }: KvError): KvError {
  return new KvError(code, message, { reason: 'contended', key, revision });
}

/** The retry state of one call, which calls `next` after each conflict. It holds at most one local lock, until it is disposed of. */
export class ConflictRetries implements Disposable {
  /** Whether `next` has been called. */
  hasRetried = false;
  readonly #session: Session;
  #startMs: number;
  /** The first retry has no delay, and creates this. */
  #backoff: Backoff | undefined;
  /** The key that is locked locally, in hex. */
  #key: string | undefined;
  #unlock: () => void = () => undefined;

  constructor(session: Session) {
    this.#session = session;
    this.#startMs = session.env.clock.monotonicMs();
  }

  /**
   * Waits before the next attempt. `key` is the conflicting key, if it is known. Returns false when the budget is used
   * up.
   */
  async next(signal: AbortSignal | undefined, key?: Uint8Array): Promise<boolean> {
    const { clock, random } = this.#session.env;
    this.hasRetried = true;
    if (clock.monotonicMs() - this.#startMs >= RETRY_BUDGET_MS) return false;
    if (key !== undefined && hex(key) !== this.#key) {
      await this.lockKey(key, signal);
      return true;
    }
    // Without jitter, the same contenders would collide again.
    const delayMs = (this.#backoff?.nextMs() ?? 0) * random.float();
    if (delayMs > 0) await this.#session.keepProcessAlive(() => this.#session.sleep(delayMs, signal));
    this.#backoff ??= new Backoff({ firstMs: INITIAL_BACKOFF_MS, maxMs: MAX_BACKOFF_MS });
    return true;
  }

  /**
   * Resolves when the caller is first among this process's writers of `key`. It releases the previous key first, which
   * rules out deadlock. Time spent queueing does not count against the budget.
   */
  async lockKey(key: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const { env, keyLocks: turns } = this.#session;
    this.#unlock();
    const id = hex(key);
    // The lock is a chain of promises: `tail` resolves when every writer that has queued so far has released it. `waiters` lets `fail`
    // wake them all without waiting for the chain.
    const { tail: predecessor, waiters = new Set<() => void>() } = turns.get(id) ?? {};
    const released = Promise.withResolvers<void>();
    const tail = predecessor === undefined ? released.promise : predecessor.then(() => released.promise);
    turns.set(id, { tail, waiters });
    this.#key = id;
    this.#unlock = () => {
      released.resolve();
      if (turns.get(id)?.tail === tail) turns.delete(id);
    };
    if (predecessor !== undefined) {
      const waitStartMs = env.clock.monotonicMs();
      const turn = new Promise<void>((begin) => {
        waiters.add(begin);
        void predecessor.then(() => {
          waiters.delete(begin);
          return begin();
        });
      });
      await this.#session.keepProcessAlive(() => this.#session.awaitShared(turn, { signal }));
      this.#startMs += env.clock.monotonicMs() - waitStartMs;
    }
    const timer = env.timers.after(MAX_KEY_HOLD_MS, () => released.resolve());
    const unlock = this.#unlock;
    this.#unlock = () => {
      timer.cancel();
      unlock();
    };
  }

  /** Lets this process's other writers of the key go ahead. Call it before waiting for one of them. */
  release(): void {
    this.#unlock();
    this.#key = undefined;
  }

  /** Reports the caller's error. In an outage, all waiters go ahead at once, instead of each taking a timeout in turn. */
  fail(error: unknown): void {
    if (this.#key !== undefined && isPassing(error)) for (const begin of this.#session.keyLocks.get(this.#key)?.waiters ?? []) begin();
  }

  [Symbol.dispose](): void {
    this.#unlock();
  }
}
