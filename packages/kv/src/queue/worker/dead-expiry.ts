// The part of a worker that applies `keepDead`. It deletes each job in one transaction, as `cancel` does, because a TTL could
// not cover the job's stored steps. Each pass reads the `reason/` keys of all dead jobs, which have the times of their deaths. So
// passes are at least a tenth of `keepDead` apart.
import { type QueueKeys, REASON_PAGES, rangePages, readFailure, removalOf } from '@distrokv/queue-store';
import { retryTransient } from '../../requests/retry.ts';
import type { Session } from '../../session/session.ts';
import { DELETION_BATCH_JOBS } from '../calls/dead-letters.ts';
import { findJob, sourceOf } from '../common/find-job.ts';
import { applyPlan, planOf } from '../common/requests.ts';
import { Wakeup } from './wakeup.ts';

const MIN_INTERVAL_MS = 1000;

export class DeadExpiry {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #signal: AbortSignal;
  readonly #keepMs: number;

  constructor(session: Session, keys: QueueKeys, signal: AbortSignal, keepMs: number) {
    this.#session = session;
    this.#keys = keys;
    this.#signal = signal;
    this.#keepMs = keepMs;
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { clock, timers } = this.#session.env;
    const signal = this.#signal;
    const wakeup = new Wakeup(timers);
    signal.addEventListener('abort', () => wakeup.notify());
    while (!signal.aborted) {
      const oldestMs = await retryTransient(this.#session, signal, () => this.#pass());
      // The next pass is due when the oldest dead job expires, but not before the minimum interval has passed.
      const nextMs = Math.max(oldestMs + this.#keepMs, clock.wallMs() + Math.max(MIN_INTERVAL_MS, this.#keepMs / 10));
      while (!signal.aborted && clock.wallMs() < nextMs) await wakeup.wait(nextMs - clock.wallMs());
    }
  }

  /** Resolves to the earliest time at which a remaining or a future dead job has died. */
  async #pass(): Promise<number> {
    const session = this.#session;
    const keys = this.#keys;
    const nowMs = session.env.clock.wallMs();
    let oldestMs = nowMs;
    for await (const page of rangePages(sourceOf(session, { signal: this.#signal }, true).read, keys.range('reason'), REASON_PAGES)) {
      const expired = page.filter((pair) => {
        const diedMs = readFailure(pair)?.timeMs ?? nowMs;
        if (diedMs + this.#keepMs <= nowMs) return true;
        oldestMs = Math.min(oldestMs, diedMs);
        return false;
      });
      while (expired.length > 0)
        await Promise.all(
          expired.splice(0, DELETION_BATCH_JOBS).map(({ key, modRevision }) => this.#remove(keys.idIn('reason', key) ?? '', modRevision)),
        );
    }
    return oldestMs;
  }

  /** It spares a job that has been retried since its reason was read at `modRevision`. */
  async #remove(id: string, modRevision: number): Promise<void> {
    const call = { signal: this.#signal };
    const stored = await findJob(this.#session, this.#keys, id, call, { seenAt: undefined });
    const isExpired = stored.todo === undefined && stored.dead !== undefined && stored.reason?.modRevision === modRevision;
    const removal = isExpired ? removalOf(this.#keys, stored) : undefined;
    if (removal !== undefined) await applyPlan(this.#session, planOf(removal), call);
  }
}
