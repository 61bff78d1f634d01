// Records how an attempt ended: the job is done, is due again later, is dead, or is handed back. Each acknowledgement
// is conditional on being from the latest claim, so a late or repeated one has no effect. It also requires the job to be
// the one that was claimed. If a follow-up has replaced it, the claim is released, and of the outcome only the
// job's last error is recorded.
import { concatBytes } from '@distrokv/base';
import { ClientError, type etcdserverpb } from '@distrokv/client';
import { isModifiedAt, keyspb, etcdserverpb as pb } from '@distrokv/proto';
import {
  type Failure,
  type JobKey,
  type QueueKeys,
  type Tries,
  encodeRecord,
  isAtFirstKey,
  isStepLane,
  priorityLane,
  priorityOf,
} from '@distrokv/queue-store';
import { isTransient, retryTransient } from '../../requests/retry.ts';
import { get, isAbsent, isCreatedAt, isPresent, put, remove } from '../../requests/txn-builders.ts';
import { type Duration, toMs } from '../../arguments/duration.ts';
import type { Expiry } from '../../arguments/ttl.ts';
import { KvError } from '../../errors/errors.ts';
import type { Session } from '../../session/session.ts';
import { keyChange } from '../../spaces/commit.ts';
import { type ClaimedJob, releaseClaim, tryOf } from './job-claims.ts';
import { isTooLargeError } from '../common/requests.ts';
import { keyToSend, removeLeftovers } from '../calls/send.ts';
import type { TxnBatcher, TxnResult } from '../common/txn-batcher.ts';

type Changes = readonly etcdserverpb.RequestOp[];
export type Reason = Pick<Failure, 'message' | 'stack' | 'attempts' | 'timeMs'>;

/** Commits an acknowledgement. */
export type Submit = (txn: Partial<pb.TxnRequest>) => Promise<Pick<TxnResult, 'succeeded'>>;

/** `superseded` means that a follow-up had replaced the job, and `lost` that the claim had ended. */
export type Recorded = 'applied' | 'superseded' | 'lost';

export interface FinishedJob extends ClaimedJob {
  /** Whether the handler relied on its claim, so that losing the claim may have cut its work short. */
  readonly needsClaim: boolean;
}

/**
 * The methods resolve to whether, or how, the acknowledgement is known to have been applied. They retry until the lease is
 * lost or, once the worker is stopping, for the shutdown grace period, and then reject. The job then runs again.
 *
 * A completion is retried even after the lease appears lost. A server that was stalled or down may still hold the claim.
 */
export class JobOutcomes {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #stopping: AbortSignal;
  readonly #batcher: TxnBatcher;
  readonly #unanswered = new WeakSet<ClaimedJob>();
  readonly #submit: Submit = (txn) => this.#batcher.submit(txn);

  constructor(session: Session, keys: QueueKeys, batcher: TxnBatcher, stopping: AbortSignal) {
    this.#session = session;
    this.#keys = keys;
    this.#stopping = stopping;
    this.#batcher = batcher;
  }

  complete(job: FinishedJob): Promise<boolean> {
    return this.#finish(job, this.#submit);
  }

  /** The result expires like any key with a TTL, and so needs a lease on a server without per-key expiry. */
  completeWithResult(job: FinishedJob, value: Uint8Array, keep: Duration): Promise<boolean> {
    const session = this.#session;
    const key = this.#keys.of('result', job.todo.id);
    const changes = [keyChange(keyspb.KeyChangeKind.PUT, { key, value }, session.expiryOf(keep))];
    const write = async (txn: pb.TxnRequest): Promise<Pick<TxnResult, 'succeeded'>> => {
      const writeOnLease = ([lease]: readonly bigint[]): Promise<TxnResult> =>
        this.#retryingCompletion(() => this.#batcher.submit({ ...txn, success: [...txn.success, put(key, value, lease)] }));
      return (await session.keys.write({ txn, changes }, {})) ?? session.leases.withLeases([this.#leaseExpiry(keep)], {}, writeOnLease);
    };
    return this.#finish(job, (txn) => write(pb.TxnRequest.create(txn)).catch(throwTransientCause));
  }

  async #finish(job: FinishedJob, write: Submit): Promise<boolean> {
    const { id, lane } = job.todo;
    // An import can have put the job over a dead one.
    const ofSteps = isStepLane(lane) ? [...removeLeftovers(this.#keys, id), remove(this.#keys.of('reason', id))] : [];
    const txn = acknowledgement(this.#keys, job, [...this.#removals(job), ...ofSteps]);
    const { succeeded } = await this.#retryingCompletion(() => write(txn));
    if (succeeded) return true;
    const release = releaseClaim(this.#keys, job.todo.id, job.fence, [remove(this.#keys.of('error', job.todo.id))]);
    if ((await this.#retryingCompletion(() => this.#batcher.submit(release))).succeeded || job.needsClaim) return false;
    // The claim has ended, but the work is done.
    const compare = [isAbsent(job.busy), isLatestClaim(this.#keys, job)];
    return (await this.#retryingCompletion(() => write({ ...txn, compare }))).succeeded;
  }

  /** Gives up the claim. The job keeps its place, and the run counts as neither an attempt nor a crash. */
  async handBack(job: ClaimedJob, reason?: Reason): Promise<boolean> {
    const error = reason === undefined ? [] : [this.#putFailure('error', job, reason)];
    const txn = { compare: isCurrent(this.#keys, job), success: [remove(job.busy), this.#undoAttempt(job), ...error] };
    return (await this.#settle(job, await this.#apply(job, txn), [])) === 'applied';
  }

  /** Makes the job due at `dueMs`. The run counts as neither an attempt nor a failure. */
  async postpone(job: ClaimedJob, dueMs: number): Promise<boolean> {
    return (await this.#reschedule(job, laterKey(this.#keys, job.todo, dueMs), [this.#undoAttempt(job)], [])) === 'applied';
  }

  /**
   * Like `postpone`, for a job that goes on with a new step. `changes` store the step at which it stands. If one of the keys
   * `messages` exists, the job is due at once.
   */
  async suspend(job: ClaimedJob, dueMs: number, changes: Changes, messages: readonly Uint8Array[]): Promise<boolean> {
    const [keys, { id }] = [this.#keys, job.todo];
    const all = [...changes, remove(keys.of('tries', id)), remove(keys.of('error', id))];
    const later = laterKey(keys, job.todo, dueMs);
    if (messages.length === 0) return (await this.#reschedule(job, later, all, [])) === 'applied';
    const absent = messages.map((key) => isAbsent(key));
    const unlessNotified: Submit = ({ compare = [], ...txn }) => this.#submit({ ...txn, compare: [...compare, ...absent] });
    if (await this.#move(job, later.key, [this.#putIndex(later), ...all], unlessNotified)) return true;
    // A large job has been copied already.
    const now = laterKey(keys, job.todo, Math.min(this.#session.env.clock.wallMs(), dueMs));
    const copy = now.dueMs === later.dueMs ? [] : [remove(later.key)];
    return (await this.#reschedule(job, now, [...all, ...copy], [])) === 'applied';
  }

  /** Moves a job that was sent without steps to where only workers with steps see it. It keeps its place. */
  async giveSteps(job: ClaimedJob): Promise<boolean> {
    const { todo } = job;
    const moved = keyToSend(this.#session.env, this.#keys, this.#keys.moved(todo, todo.dueMs));
    return (await this.#reschedule(job, moved, [this.#undoAttempt(job), ...removeLeftovers(this.#keys, todo.id)], [])) === 'applied';
  }

  #undoAttempt(job: ClaimedJob): etcdserverpb.RequestOp {
    const { todo, attempt, crashes, ending, isDying } = job;
    if (isDying === true) return this.#putTries(job);
    const isFirst = attempt === 1 && crashes === 0 && ending === undefined;
    return isFirst ? remove(this.#keys.of('tries', todo.id)) : this.#putTries({ ...job, attempt: attempt - 1 });
  }

  /** After a run that was alone, the next claim adds one attempt and no crash. */
  #putTries(job: ClaimedJob): etcdserverpb.RequestOp {
    return put(this.#keys.of('tries', job.todo.id), encodeRecord({ ...tryOf(job), alone: true } satisfies Tries));
  }

  /** Rounds up to a multiple of a tenth of `keep`, so that many results share a lease. */
  #leaseExpiry(keep: Duration): Expiry {
    const keepMs = toMs(keep, 'keep');
    const stepMs = Math.ceil(keepMs / 10);
    return { ttlMs: 0, wallClock: false, expiresAtMs: Math.ceil((this.#session.env.clock.wallMs() + keepMs) / stepMs) * stepMs };
  }

  requeue(job: ClaimedJob, reason: Reason, delayMs: number): Promise<Recorded> {
    const error = this.#putFailure('error', job, reason);
    // The claim of a job with steps has counted the attempts of an earlier step.
    const changes = job.trail === undefined ? [error] : [error, this.#putTries(job)];
    return this.#reschedule(job, this.#keyAfter(job, delayMs), changes, [error]);
  }

  /** Follows a `deadLetter` that has rejected. The next claim does not run the handler, but makes the job dead. */
  delayDeath(job: ClaimedJob, reason: Reason, delayMs: number): Promise<Recorded> {
    const error = this.#putFailure('error', job, reason);
    // A large job has been copied already.
    const changes = [error, this.#putTries({ ...job, isDying: true }), remove(this.#deadKey(job))];
    return this.#reschedule(job, this.#keyAfter(job, delayMs), changes, [error]);
  }

  #keyAfter({ todo }: ClaimedJob, delayMs: number): JobKey {
    return laterKey(this.#keys, todo, this.#session.env.clock.wallMs() + delayMs);
  }

  async #reschedule(job: ClaimedJob, to: JobKey, changes: Changes, ifSuperseded: Changes): Promise<Recorded> {
    return this.#settle(job, await this.#move(job, to.key, [this.#putIndex(to), ...changes]), ifSuperseded);
  }

  #putIndex(job: JobKey): etcdserverpb.RequestOp {
    return put(this.#keys.of('job', job.id), this.#keys.formatPosition(job));
  }

  /** A job with steps keeps its index entry, which ties it to its trail. */
  async deadLetter(job: ClaimedJob, reason: Reason, withHook?: Submit): Promise<Recorded> {
    const changes = [...this.#removals(job, isStepLane(job.todo.lane)), this.#putFailure('reason', job, reason)];
    const isJobToBlame = withHook && ((): Promise<boolean> => this.#fillsHalfARequest(job, changes));
    const isApplied = await this.#move(job, this.#deadKey(job), changes, withHook, isJobToBlame);
    return this.#settle(job, isApplied, [this.#putFailure('error', job, reason)]);
  }

  /** Only the server knows its limit, so this sends it twice the job's value, under conditions that cannot hold. */
  async #fillsHalfARequest(job: ClaimedJob, changes: Changes): Promise<boolean> {
    const success = [put(this.#deadKey(job), concatBytes([job.value, job.value])), ...changes];
    try {
      return await this.#apply(job, { compare: [isAbsent(job.busy), isPresent(job.busy)], success });
    } catch (error) {
      if (!isTooLargeError(error)) throw error;
      return true;
    }
  }

  #deadKey({ todo }: ClaimedJob): Uint8Array {
    return this.#keys.of(isStepLane(todo.lane) ? 'dead-steps' : 'dead', todo.id);
  }

  /** Whether `requeue` or `deadLetter` may have been applied although it has rejected, or has found the claim `lost`. */
  hasLostResponse(job: ClaimedJob): boolean {
    return this.#unanswered.has(job);
  }

  #removals({ todo }: ClaimedJob, keepsIndex = false): Changes {
    const folders = isAtFirstKey(todo) ? (['tries'] as const) : (['tries', 'job', 'error', 'next'] as const);
    return folders.filter((folder) => !keepsIndex || folder !== 'job').map((folder) => remove(this.#keys.of(folder, todo.id)));
  }

  #putFailure(folder: 'error' | 'reason', { todo: { id, lane, group } }: ClaimedJob, reason: Reason): etcdserverpb.RequestOp {
    const place =
      group === undefined
        ? { lane: isStepLane(lane) ? priorityLane(priorityOf(lane)) : lane }
        : { lane: priorityLane(0), group: group.name };
    const failure: Failure = { ...reason, ...place };
    return put(this.#keys.of(folder, id), encodeRecord(failure));
  }

  /**
   * Moves the job's value to another key. A value near the server's request limit does not fit in a transaction. It is
   * copied first, by a request that is no larger than the one that sent it, so a crash duplicates the job instead of
   * losing it. If `submit` adds writes of its own, `isJobToBlame` tells whether it is the value that does not fit.
   */
  async #move(
    job: ClaimedJob,
    to: Uint8Array,
    changes: Changes,
    submit = this.#submit,
    isJobToBlame?: () => Promise<boolean>,
  ): Promise<boolean> {
    try {
      return await this.#apply(job, acknowledgement(this.#keys, job, [put(to, job.value), ...changes]), submit);
    } catch (error) {
      if (!isTooLargeError(error) || (await isJobToBlame?.()) === false) throw error;
    }
    return (await this.#copy(job, to)) && this.#apply(job, acknowledgement(this.#keys, job, changes), submit);
  }

  /** Resolves to false if the claim has ended or was superseded. */
  async #copy(job: ClaimedJob, to: Uint8Array): Promise<boolean> {
    const { client } = this.#session;
    const compare = isCurrent(this.#keys, job);
    // A plain put could arrive late, and place the job ahead of a successor that already runs. The conditions fit,
    // because a grouped job was sent with more of them.
    if (job.todo.group !== undefined)
      return (await this.#retrying(job, () => client.txn({ compare, success: [put(to, job.value)] }))).succeeded;
    if (!(await this.#retrying(job, () => client.txn({ compare, success: [get(job.busy)] }, { isReadOnly: true }))).succeeded) return false;
    await this.#retrying(job, () => client.put(to, job.value));
    return true;
  }

  async #apply(job: ClaimedJob, txn: Partial<pb.TxnRequest>, submit = this.#submit): Promise<boolean> {
    return (await this.#retrying(job, () => submit(txn))).succeeded;
  }

  /** After an acknowledgement that was not applied, the worker may still have the claim, which would block the follow-up. */
  async #settle(job: ClaimedJob, isApplied: boolean, changes: Changes): Promise<Recorded> {
    if (isApplied) return 'applied';
    const release = releaseClaim(this.#keys, job.todo.id, job.fence, changes);
    return (await this.#retrying(job, () => this.#batcher.submit(release))).succeeded ? 'superseded' : 'lost';
  }

  #retrying<A>(job: ClaimedJob, request: () => Promise<A>): Promise<A> {
    const noteLoss = (error: unknown): never => {
      if ((error instanceof ClientError || error instanceof KvError) && error.maybeApplied) this.#unanswered.add(job);
      throw error;
    };
    return retryTransient(this.#session, job.lease.signal, () => request().catch(noteLoss), this.#stopping);
  }

  #retryingCompletion<A>(request: () => Promise<A>): Promise<A> {
    return retryTransient(this.#session, this.#session.closed, request, this.#stopping);
  }
}

/** Returns a key that differs from the job's present one. */
function laterKey(keys: QueueKeys, todo: JobKey, atMs: number): JobKey {
  return keys.moved(todo, Math.max(atMs, todo.dueMs + 1));
}

/** A claim writes `tries`, and any later claim, cancellation or replacement changes it. */
function isLatestClaim(keys: QueueKeys, { todo, fence }: ClaimedJob): etcdserverpb.Compare {
  return isModifiedAt(keys.of('tries', todo.id), fence);
}

function isCurrent(keys: QueueKeys, job: ClaimedJob): etcdserverpb.Compare[] {
  return [isCreatedAt(job.busy, job.fence), isLatestClaim(keys, job)];
}

function acknowledgement(keys: QueueKeys, job: ClaimedJob, changes: Changes): Partial<etcdserverpb.TxnRequest> {
  return { compare: isCurrent(keys, job), success: [remove(job.todo.key), remove(job.busy), ...changes] };
}

/** The lease pool wraps the client's errors, and `retryTransient` needs the original to recognize an outage. */
function throwTransientCause(error: unknown): never {
  let cause = error;
  while (cause instanceof KvError) ({ cause } = cause);
  throw isTransient(cause) ? cause : error;
}
