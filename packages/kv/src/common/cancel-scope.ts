// Cancellation by signal or timeout, similar to a Go context.
import { LinkedSignal } from '@distrokv/client';
import { type Timer, type Timers, allowManyListeners } from '@distrokv/env';

/**
 * An abort signal that fires when any parent signal aborts or a timeout elapses. Dispose of it to remove its listeners
 * and its timer.
 */
export class CancelScope implements Disposable {
  readonly #timers: Timers;
  readonly #linked = new LinkedSignal();
  #timer: Timer | undefined;

  constructor(timers: Timers, ...parents: readonly (AbortSignal | undefined)[]) {
    this.#timers = timers;
    allowManyListeners(this.signal);
    for (const parent of parents) if (parent !== undefined) this.addParent(parent);
  }

  /** Adds a signal that aborts this one. */
  addParent(parent: AbortSignal): void {
    this.#linked.add(allowManyListeners(parent));
  }

  get signal(): AbortSignal {
    return this.#linked.signal;
  }

  /** Resolves when the signal aborts. */
  get whenAborted(): Promise<void> {
    const { signal } = this;
    return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve(), { once: true })));
  }

  /**
   * Resolves to true when `work` has settled, or to false if it has not within `overtimeMs` after the signal aborted. It
   * handles a rejection of `work`, even a later one.
   */
  async waitFor(work: Promise<unknown>, overtimeMs: number): Promise<boolean> {
    const settled = Promise.allSettled([work]).then(() => true);
    if (await Promise.race([settled, this.whenAborted])) return true;
    using overtime = new CancelScope(this.#timers);
    overtime.abortAfter(overtimeMs);
    return (await Promise.race([settled, overtime.whenAborted])) === true;
  }

  /** Aborts the signal after `ms`, or at once if `ms` is not positive. It replaces any earlier timeout. */
  abortAfter(ms: number, reason?: unknown): void {
    this.#timer?.cancel();
    if (ms <= 0) this.#linked.abort(reason);
    else this.#timer = this.#timers.after(ms, () => this.#linked.abort(reason));
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
    this.#linked[Symbol.dispose]();
  }
}
