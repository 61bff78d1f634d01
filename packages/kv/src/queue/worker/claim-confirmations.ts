// Keeps the job of a group from starting until the worker's view has seen its claim.
//
// A view that merely lags offers only jobs whose turn has come (`group-lane.ts`). A restore, however, brings back jobs that the
// view knows as done, and a claim can succeed in the restored store before the view has noticed that. A view that has seen the
// claim reflects the store that granted it, and so knows whether the job is the first of its group there.
import type { Timers } from '@distrokv/env';
import type { ClaimedJob } from '../attempts/job-claims.ts';
import type { QueueView } from './queue-view.ts';

export class ClaimConfirmations {
  readonly #timers: Timers;
  readonly #view: QueueView;
  readonly #stopping: AbortSignal;
  readonly #limitMs: number;
  readonly #waiting = new Map<ClaimedJob, PromiseWithResolvers<void>>();

  /** The view ends when `stopping` aborts. It never sees a claim that a restore has undone, so a wait ends after `limitMs`. */
  constructor(timers: Timers, view: QueueView, stopping: AbortSignal, limitMs: number) {
    this.#timers = timers;
    this.#view = view;
    this.#stopping = stopping;
    this.#limitMs = limitMs;
    stopping.addEventListener('abort', () => this.check());
  }

  /** Resolves to whether the view has seen the claim. */
  async confirm(job: ClaimedJob): Promise<boolean> {
    if (!this.#isDecided(job)) {
      const decided = Promise.withResolvers<void>();
      const timer = this.#timers.after(this.#limitMs, () => decided.resolve());
      this.#waiting.set(job, decided);
      await decided.promise;
      this.#waiting.delete(job);
      timer.cancel();
    }
    return this.#view.hasClaim(job.todo.id, job.fence);
  }

  /** Call it whenever the view has changed. */
  check(): void {
    for (const [job, decided] of this.#waiting) if (this.#isDecided(job)) decided.resolve();
  }

  #isDecided({ todo, fence, lease }: ClaimedJob): boolean {
    return this.#view.hasClaim(todo.id, fence) || todo.isGone || lease.signal.aborted || this.#stopping.aborted;
  }
}
