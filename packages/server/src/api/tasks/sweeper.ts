// Schedules one kind of timed work, such as the expiry of leases or keys. A `Sweep` says when work is due and does one batch of it.
// The `Sweeper` sets the timer and runs the batches, one at a time. On the leader, it goes on until no due work is left.
import type { Timer } from '@distrokv/env';
import type { ServiceContext } from '../handlers/context.ts';

/** Longer delays are split, because Node's timers cannot wait for years. */
const MAX_TIMER_MS = 3_600_000;
/** Callers stop waiting for a batch that takes longer, so that a full or stalled disk does not block calls for long. */
const MAX_BATCH_WAIT_MS = 5000;

export type SweepContext = Pick<ServiceContext, 'env' | 'logger' | 'replica' | 'store'>;

export interface Sweep {
  /** The time until the next sweep, or Infinity if none is needed. */
  delayMs(): number;
  /** Called on every member when the delay has passed, even during a batch. Returns whether to sweep. */
  wake(isLeader: boolean): boolean;
  /** Resolves to whether the batch contained everything that was due. */
  batch(): Promise<boolean>;
}

export function isLeading({ replica }: SweepContext): boolean {
  return replica.leader === replica.id;
}

export class Sweeper {
  readonly #context: SweepContext;
  readonly #sweep: Sweep;
  #batch: Promise<boolean> | undefined;
  #timer: Timer | undefined;
  #wakeAtMs = Infinity;
  #isStarted = false;

  constructor(context: SweepContext, sweep: Sweep) {
    this.#context = context;
    this.#sweep = sweep;
  }

  start(): void {
    this.#isStarted = true;
    this.schedule();
  }

  stop(): void {
    this.#isStarted = false;
    this.#timer?.cancel();
  }

  /** Call it when the delay may have become shorter. It never postpones a sweep. */
  schedule(): void {
    const { clock, timers } = this.#context.env;
    const delayMs = Math.max(0, this.#sweep.delayMs());
    const atMs = clock.monotonicMs() + delayMs;
    // During a batch, a timer for overdue work would spin. The end of the batch schedules that work.
    if (!this.#isStarted || atMs >= this.#wakeAtMs || (delayMs === 0 && this.#batch !== undefined)) return;
    this.#timer?.cancel();
    this.#wakeAtMs = atMs;
    this.#timer = timers.after(Math.min(delayMs, MAX_TIMER_MS), () => {
      this.#wakeAtMs = Infinity;
      if (this.#sweep.wake(isLeading(this.#context))) void this.nextBatch();
      this.schedule();
    });
  }

  /** Starts a batch, unless one is in flight. Resolves to false if the batch fails or is stuck. */
  nextBatch(): Promise<boolean> {
    const { env, logger } = this.#context;
    return (this.#batch ??= new Promise((resolve) => {
      const timer = env.timers.after(MAX_BATCH_WAIT_MS, () => resolve(false));
      const batch = this.#sweep.batch().catch((error: unknown) => logger.debug('failed to propose an expiry', { error }));
      // `isComplete` is undefined if the batch has failed.
      void batch.then((isComplete) => {
        timer.cancel();
        this.#batch = undefined;
        resolve(isComplete !== undefined);
        if (isComplete === false && this.#isStarted && isLeading(this.#context)) void this.nextBatch();
        this.schedule();
      });
    }));
  }
}
