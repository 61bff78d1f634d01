// Calls a worker's `onFailure` once for each failure that the worker has stored.
//
// The response to an acknowledgement normally tells whether it was stored. If that response is lost, the repeated request finds
// the claim gone, just as after a cancellation, and another worker may already have finished the job. etcd remembers no
// outcomes, so the answer comes from the history: a stored failure is in the revision that ended the claim.
import { messageOf } from '@distrokv/base';
import { type etcdserverpb } from '@distrokv/proto';
import { readFailure } from '@distrokv/queue-store';
import { decodeBorrowed } from '../../codecs/codec.ts';
import { retryTransient } from '../../requests/retry.ts';
import { KvError } from '../../errors/errors.ts';
import type { ClaimedJob } from './job-claims.ts';
import type { Reason, Recorded } from './job-outcomes.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { warnOfJob } from './job-warnings.ts';
import type { FailedAttempt } from '../../api/queue.ts';

const CLAIM_POLL_MS = 500;

/** A failure whose acknowledgement has ended. */
export interface AcknowledgedFailure {
  readonly claimed: ClaimedJob;
  readonly error: unknown;
  readonly reason: Reason;
  /** Whether the acknowledgement was to make the job dead. */
  readonly isFinal: boolean;
  readonly recorded: Recorded | 'in-doubt';
}

/** The folder of the queue in which a failure was stored: `reason` if it has made the job dead, and otherwise `error`. */
type Stored = 'error' | 'reason' | 'nowhere';

export class FailureReports<T, R> {
  readonly #queue: QueueConfig<T, R>;
  readonly #onFailure: (failure: FailedAttempt<T>) => unknown;
  readonly #stopping: AbortSignal;
  readonly #onIdle: () => void;
  #pending = 0;

  constructor(queue: QueueConfig<T, R>, onFailure: (failure: FailedAttempt<T>) => unknown, stopping: AbortSignal, onIdle: () => void) {
    this.#queue = queue;
    this.#onFailure = onFailure;
    this.#stopping = stopping;
    this.#onIdle = onIdle;
  }

  get isBusy(): boolean {
    return this.#pending > 0;
  }

  /** Reports the failure in the background, if it was stored. */
  add(failure: AcknowledgedFailure): void {
    this.#pending++;
    void this.#report(failure).finally(() => --this.#pending === 0 && this.#onIdle());
  }

  async #report(failure: AcknowledgedFailure): Promise<void> {
    const { claimed, error, reason } = failure;
    const stored = await this.#whereStored(failure).catch((cause: unknown): Stored => {
      const text = `failed, but onFailure is not called, because it is unknown whether the failure was stored: ${messageOf(cause)}`;
      warnOfJob(this.#queue, claimed, 'job-unreported', text, error, { attempt: reason.attempts });
      return 'nowhere';
    });
    if (stored === 'nowhere') return;
    const onFailure = this.#onFailure;
    const job = { id: claimed.todo.id, attempt: reason.attempts };
    try {
      await onFailure({ value: this.#valueOf(claimed), job, error, isDead: stored === 'reason' });
    } catch (thrown) {
      const text = `failed, and so did onFailure: ${messageOf(thrown)}`;
      warnOfJob(this.#queue, claimed, 'callback-failed', text, thrown, { callback: 'onFailure' });
    }
  }

  /** Decodes the job's value anew, because the handler may have changed its copy. */
  #valueOf({ value }: ClaimedJob): T | undefined {
    try {
      return decodeBorrowed(this.#queue.values, value);
    } catch {
      return undefined;
    }
  }

  async #whereStored(failure: AcknowledgedFailure): Promise<Stored> {
    const { isFinal, recorded } = failure;
    if (recorded === 'in-doubt') return this.#search(failure);
    return ({ applied: isFinal ? 'reason' : 'error', superseded: 'error', lost: 'nowhere' } as const)[recorded];
  }

  /**
   * Finds out whether a failure was stored although the response was lost. It looks at the current revision first. Failing that, it
   * bisects the history between `held`, where the claim exists, and `ended`, where it does not, and looks at the revision that ended
   * the claim. Rejects with `compacted` if the history no longer has the answer.
   */
  async #search(failure: AcknowledgedFailure): Promise<Stored> {
    const { claimed } = failure;
    let held = claimed.fence;
    let ended = await this.#revisionAfterClaim(claimed);
    const latest = await this.#storedAt(failure, 0);
    if (latest !== 'nowhere') return latest;
    // The start of a long claim may be compacted although its end is not, so a compacted revision counts as `held`. This is set while
    // `held` is such a guess, in which case finding no failure proves nothing.
    let compaction: unknown;
    while (ended - held > 1) {
      const middle = Math.floor((held + ended) / 2);
      try {
        if (hasClaim(await this.#read(claimed.busy, middle), claimed)) [held, compaction] = [middle, undefined];
        else ended = middle;
      } catch (error) {
        if (!isCompacted(error)) throw error;
        [held, compaction] = [middle, error];
      }
    }
    const stored = await this.#storedAt(failure, ended);
    if (stored === 'nowhere' && compaction !== undefined) throw compaction as Error;
    return stored;
  }

  /**
   * Waits until the claim has ended, and returns a revision at which it is gone. Until then, an acknowledgement that is still on its
   * way could be applied. The claim ends at the latest when its lease is lost.
   */
  async #revisionAfterClaim(claimed: ClaimedJob): Promise<number> {
    const { session } = this.#queue;
    for (const startedMs = session.env.clock.monotonicMs(); ; await session.sleep(CLAIM_POLL_MS)) {
      const response = await this.#read(claimed.busy, 0);
      if (!hasClaim(response, claimed)) return response.header?.revision ?? 0;
      session.checkGrace(startedMs, this.#stopping);
    }
  }

  async #storedAt({ claimed: { todo, fence }, reason }: AcknowledgedFailure, revision: number): Promise<Stored> {
    for (const folder of ['reason', 'error'] as const) {
      const [pair] = (await this.#read(this.#queue.keys.of(folder, todo.id), revision)).kvs;
      const record = pair !== undefined && pair.modRevision > fence ? readFailure(pair) : undefined;
      if (record?.timeMs === reason.timeMs && record.attempts === reason.attempts) return folder;
    }
    return 'nowhere';
  }

  #read(key: Uint8Array, revision: number): Promise<etcdserverpb.RangeResponse> {
    const { session } = this.#queue;
    return retryTransient(session, session.closed, () => session.client.get(key, { revision }), this.#stopping);
  }
}

function hasClaim({ kvs }: etcdserverpb.RangeResponse, { fence }: ClaimedJob): boolean {
  return kvs[0]?.createRevision === fence;
}

function isCompacted(error: unknown): boolean {
  return error instanceof KvError && error.code === 'compacted';
}
