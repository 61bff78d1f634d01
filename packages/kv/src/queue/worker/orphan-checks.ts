// The part of a worker that frees a group from an orphan. That is the `todo/` key of a job with steps which no longer exists, so that
// the index entry `job/<id>` does not name the key.
//
// A claim deletes an orphan (see `job-claims.ts`). But a delayed key is not claimed until it is due, and would hold up its group until
// then. So `GroupLane` passes each delayed key that may be an orphan to `add`, and this loop checks them in the background.
import { retryTransient } from '../../requests/retry.ts';
import type { Session } from '../../session/session.ts';
import type { JobClaims } from '../attempts/job-claims.ts';
import type { QueuedJob } from '../common/lane.ts';
import { Wakeup } from './wakeup.ts';

const BATCH_JOBS = 100;
/** A key that could not be deleted, because its ID is claimed, is checked again this much later. */
const RECHECK_MS = 1000;

export class OrphanChecks {
  readonly #session: Session;
  readonly #claims: JobClaims;
  readonly #signal: AbortSignal;
  readonly #wakeup: Wakeup;
  readonly #unchecked: QueuedJob[] = [];

  constructor(session: Session, claims: JobClaims, signal: AbortSignal) {
    this.#session = session;
    this.#claims = claims;
    this.#signal = signal;
    this.#wakeup = new Wakeup(session.env.timers);
  }

  add(job: QueuedJob): void {
    this.#unchecked.push(job);
    this.#wakeup.notify();
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    this.#signal.addEventListener('abort', () => this.#wakeup.notify());
    while (!this.#signal.aborted) {
      const jobs = this.#unchecked.splice(-BATCH_JOBS);
      await (jobs.length === 0 ? this.#wakeup.wait() : Promise.all(jobs.map((job) => this.#check(job))));
    }
  }

  async #check(job: QueuedJob): Promise<void> {
    if (!(await retryTransient(this.#session, this.#signal, () => this.#claims.discardIfOrphan(job))))
      this.#session.env.timers.after(RECHECK_MS, () => this.add(job));
  }
}
