// Runs the handler on a claimed job and applies the worker's retry policy to the outcome.
//
// Running and recording are separate: `run` calls the handler, and returns an `Acknowledge`, with which the worker stores the outcome.
// So the worker can reuse the job's concurrency slot while that request is under way. A job with steps also has a trail, which is the
// list of its stored steps (steps.ts).
import { messageOf } from '@distrokv/base';
import { type JobKey, NO_RESULT, describeError, isStepLane, readFailure } from '@distrokv/queue-store';
import { decodeBorrowed, encodeWith } from '../../codecs/codec.ts';
import { retryTransient } from '../../requests/retry.ts';
import { toMs } from '../../arguments/duration.ts';
import { KvError } from '../../errors/errors.ts';
import { synchronous } from '../../common/promises.ts';
import type { DeathHook } from '../attempts/death-hook.ts';
import type { AcknowledgedFailure, FailureReports } from '../attempts/failure-reports.ts';
import { NoAttemptsLeft, Restart, Suspension, UnknownStep } from '../steps/interruptions.ts';
import type { ClaimedJob, Try } from '../attempts/job-claims.ts';
import type { FinishedJob, JobOutcomes, Reason, Recorded } from '../attempts/job-outcomes.ts';
import { warnOfJob } from '../attempts/job-warnings.ts';
import type { QueuedJob } from '../common/lane.ts';
import { PermanentError } from '../common/permanent-error.ts';
import { PostponeError } from '../attempts/postpone-error.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { isCausedByClose, isTooLargeError } from '../common/requests.ts';
import { type RetryPolicy, attemptsOf } from '../attempts/retry-policy.ts';
import { RunningJob } from '../attempts/running-job.ts';
import { dueTimeMs, hasGeneratedId } from '../calls/send.ts';
import { Steps } from '../steps/steps.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';
import type { Job } from '../../api/queue.ts';

/** The default delay after each failed attempt. The last entry applies to all further attempts. */
const RETRY_DELAYS_MS = [100, 1000, 5000, 30_000, 60_000] as const;
/** The delay before `onDead` runs again after it has failed. */
const DEATH_DELAY_MS = 30_000;
const MAX_REMEMBERED_TRAILS = 10_000;
const STUCK_TEXT =
  'has been outside of any step for a long time; if it waits for a lock or a connection, take that inside a step, because a retry or a sleep runs neither finally nor using';

export interface RunPolicy<T, R> extends RetryPolicy {
  readonly handler: (value: T, job: Required<Job>) => R | Promise<R>;
  readonly reports: FailureReports<T, R> | undefined;
  readonly deathHook: DeathHook<T, R> | undefined;
}

/**
 * Records the outcome of an attempt. Resolves to whether that is known to have been applied, or to `left` if this worker cannot run the
 * job and has left it to another.
 */
export type Acknowledge = () => Promise<boolean | 'left'>;

interface Ending {
  readonly acknowledge: Acknowledge;
  readonly isFailure?: true;
}

interface Run<T, R> {
  readonly claimed: ClaimedJob;
  readonly running: RunningJob;
  steps?: Steps<T, R> | undefined;
  /** The job's acknowledgement, if it has been handed back. */
  handedBack: Acknowledge | undefined;
}

export class JobRunner<T, R> {
  readonly #queue: QueueConfig<T, R>;
  readonly #policy: RunPolicy<T, R>;
  readonly #outcomes: JobOutcomes;
  readonly #batcher: TxnBatcher;
  /** The jobs whose handlers are running. */
  readonly #runs = new Map<QueuedJob, Run<T, R>>();
  /**
   * The latest trails at whose end this handler has thrown (see `trailIdOf`). If the handler later reaches other steps than such a
   * trail has, that is its own fault, and not a sign that another release has stored them.
   */
  readonly #thrownAfter = new Set<string>();
  #hasAbandonedRun = false;
  #hasWarnedOfStuck = false;

  constructor(queue: QueueConfig<T, R>, policy: RunPolicy<T, R>, outcomes: JobOutcomes, batcher: TxnBatcher) {
    this.#queue = queue;
    this.#policy = policy;
    this.#outcomes = outcomes;
    this.#batcher = batcher;
  }

  /**
   * Resolves when the handler has ended, and never rejects. `isInTurn` is false for a job that is not known to be the first of its
   * group, which is handed back instead.
   */
  async run(claimed: ClaimedJob, isInTurn: boolean): Promise<Acknowledge> {
    // Another job of its group may be running. The job's key may remain, so it must be offered again.
    if (!isInTurn || claimed.todo.isGone) return () => this.#outcomes.handBack(claimed).then(() => false);
    if (this.mustGetSteps(claimed)) return () => this.#outcomes.giveSteps(claimed);
    if (claimed.isDying === true) return this.#withinSlot(() => this.#resumeDeath(claimed));
    if (!this.mayRun(claimed.todo, claimed)) return this.#withinSlot(() => this.#giveUp(claimed));
    if (this.#queue.session.overdue.aborted) return () => this.#outcomes.handBack(claimed);
    const running = new RunningJob(this.#queue, claimed, claimed.attempt === this.#attemptsOf(claimed));
    const run: Run<T, R> = { claimed, running, handedBack: undefined };
    this.#runs.set(claimed.todo, run);
    const { acknowledge, isFailure } = await this.#attempt(run);
    this.#runs.delete(claimed.todo);
    return run.handedBack ?? (isFailure ? this.#withinSlot(acknowledge) : acknowledge);
  }

  /**
   * Whether the job has an attempt left. A job with steps gets one run beyond the worker's limit, because its next step may allow more
   * attempts, and only running the handler up to that step can tell.
   */
  mayRun(todo: JobKey, { attempt, stepAttempts, cause }: Try): boolean {
    // A step's failure is the handler's to catch, even if the limit has been lowered since.
    return cause !== undefined || attempt <= (stepAttempts ?? attemptsOf(this.#policy, todo) + Number(isStepLane(todo.lane)));
  }

  #attemptsOf({ todo, stepAttempts }: ClaimedJob): number {
    return stepAttempts ?? attemptsOf(this.#policy, todo);
  }

  /** Whether `run` only moves the job to a lane of steps, where it is claimed again. */
  mustGetSteps({ trail }: ClaimedJob): boolean {
    return this.#queue.keys.hasSteps && trail === undefined;
  }

  /**
   * With `onDead`, makes the acknowledgement now, while the job still has its slot. Every later handler waits for the acknowledgements
   * that `run` has returned, so a slow `onDead` would otherwise hold up the whole worker.
   */
  async #withinSlot(acknowledge: Acknowledge): Promise<Acknowledge> {
    if (this.#policy.deathHook === undefined) return acknowledge;
    const acknowledged = acknowledge();
    await acknowledged.catch(() => undefined);
    return () => acknowledged;
  }

  /** See `RunningJob.stop`. */
  stop(todo: QueuedJob): Promise<void> | undefined {
    return this.#runs.get(todo)?.running.stop();
  }

  /** Hands back the running jobs. Their outcomes are ignored, because a handler may return early when its signal aborts. */
  handBackAll(): void {
    for (const run of this.#runs.values()) {
      run.steps?.end(this.#queue.session.overdue.reason);
      // If this fails, the claim ends with the lease.
      const handedBack = this.#outcomes.handBack(run.steps?.claimed ?? run.claimed).catch(() => false);
      run.handedBack = () => handedBack;
    }
  }

  /** Calls the handler, and chooses the acknowledgement by its result or its error. */
  async #attempt(run: Run<T, R>): Promise<Ending> {
    const { claimed, running } = run;
    const { session, values } = this.#queue;
    const { handler, timeoutMs } = this.#policy;
    using _running = running;
    const steps = (run.steps = claimed.trail && new Steps(this.#queue, claimed, running, this.#policy, this.#batcher));
    // A run that ends at a retry or a sleep skips its `finally` blocks, so it may still hold a lock that this run needs. The handler is
    // watched for that if this worker has ended such a run, or if the job has stored or failed a step before.
    if (steps !== undefined && (this.#hasAbandonedRun || steps.claimed.steps !== 0 || claimed.cause !== undefined))
      steps.watch(() => this.#warnOfStuck(claimed), 0);
    try {
      const value = decodeBorrowed(values, claimed.value);
      const work = steps ? steps.run((job) => handler(value, job)) : handler(value, running.job);
      const result = await (steps || timeoutMs === undefined ? work : running.within(timeoutMs, work));
      const { usedSignal } = running;
      // A handler that was told to stop may have returned early, so the job must run again.
      if (usedSignal?.aborted === true) return { acknowledge: async () => false };
      return { acknowledge: () => this.#complete({ ...(steps?.claimed ?? claimed), needsClaim: usedSignal !== undefined }, result) };
    } catch (thrown) {
      const [error, job] = steps ? [steps.end(thrown), steps.claimed] : [thrown, claimed];
      this.#hasAbandonedRun ||= steps?.isAbandoned === true;
      if (steps?.hasThrownAtEnd === true) this.#rememberThrow(job);
      if (error instanceof Suspension)
        return { acknowledge: () => this.#outcomes.suspend(job, error.dueMs, error.changes, error.messageKeys) };
      if (error instanceof Restart) return { acknowledge: () => this.#outcomes.postpone(job, session.env.clock.wallMs()) };
      if (error instanceof UnknownStep) return this.#endingOfDifference(job, error);
      if (error instanceof NoAttemptsLeft) return { acknowledge: () => this.#giveUp(job), isFailure: true };
      if (isCausedByClose(session, error)) return { acknowledge: () => this.#outcomes.handBack(job) };
      if (error instanceof PostponeError && steps?.hasFailed !== true)
        return { acknowledge: () => this.#outcomes.postpone(job, dueTimeMs(error.delay, session.env.clock.wallMs())) };
      const failure = steps?.failureOf(error);
      return { acknowledge: () => this.#fail(failure?.job ?? job, error, failure), isFailure: true };
    }
  }

  /** A handler that is merely slow looks the same, so each worker warns only once. */
  #warnOfStuck(job: ClaimedJob): void {
    if (this.#hasWarnedOfStuck) return;
    this.#hasWarnedOfStuck = true;
    warnOfJob(this.#queue, job, 'job-stuck', STUCK_TEXT, undefined);
  }

  #rememberThrow(job: ClaimedJob): void {
    const trails = this.#thrownAfter.add(trailIdOf(job));
    if (trails.size > MAX_REMEMBERED_TRAILS) trails.delete(trails.values().next().value as string);
  }

  /** Handles a handler that has not reached the stored steps. The job is left to another worker, unless this handler is to blame. */
  #endingOfDifference(job: ClaimedJob, difference: UnknownStep): Ending {
    if (!this.#thrownAfter.has(trailIdOf(job))) return { acknowledge: () => this.#leave(job, difference) };
    const error = new PermanentError(
      `the job cannot continue: ${difference.message}, because an earlier run has thrown outside of any step; put the code that can fail in a step`,
    );
    return { acknowledge: () => this.#fail(job, error), isFailure: true };
  }

  /** The job keeps its place, so a worker that has the step takes it at once. Nothing has failed, so `onDead` must not run. */
  async #leave(claimed: ClaimedJob, difference: UnknownStep): Promise<'left'> {
    const text = `waits for a worker with other steps: ${difference.message}; deploy the release that has this step, or cancel the job if none has, as when code outside of any step has thrown or has chosen other steps`;
    warnOfJob(this.#queue, claimed, 'unknown-step', text, difference.cause);
    await this.#outcomes.handBack(claimed, this.#reasonOf({ message: `the job ${text}`, stack: '' }, claimed.attempt - 1));
    return 'left';
  }

  async #complete(claimed: FinishedJob, result: R): Promise<boolean> {
    const { results, keep } = this.#queue;
    if (results === undefined) {
      // A job with steps stores a placeholder result, which keeps its ID taken. A generated ID needs none, because nobody sends it
      // again.
      const keepsId = claimed.trail !== undefined && !hasGeneratedId(claimed.todo);
      return keepsId ? this.#outcomes.completeWithResult(claimed, NO_RESULT, keep) : this.#outcomes.complete(claimed);
    }
    let encoded: Uint8Array | undefined;
    try {
      encoded = encodeWith(results, result);
      return await this.#outcomes.completeWithResult(claimed, encoded, keep);
    } catch (cause) {
      if (encoded !== undefined && !isTooLargeError(cause)) throw cause;
      return this.#fail(claimed, new PermanentError(`the handler's result cannot be stored: ${messageOf(cause)}`, { cause }));
    }
  }

  /** Requeues the job after its backoff, or makes it dead if the failure is final. It then warns, and reports to `onFailure`. */
  async #fail(claimed: ClaimedJob, error: unknown, step?: Pick<RetryPolicy, 'backoff'> & { readonly isFinal: boolean }): Promise<boolean> {
    const { attempt } = claimed;
    const { backoff } = step ?? this.#policy;
    const attempts = this.#attemptsOf(claimed);
    const reason = this.#reasonOf(describeError(error), attempt);
    const isFinal = attempt >= attempts || error instanceof PermanentError || step?.isFinal === true;
    const recorded = isFinal
      ? this.#kill(claimed, reason)
      : this.#outcomes.requeue(claimed, reason, this.#delayMs(claimed, error, backoff));
    // A job that no longer has its claim, for example because it was cancelled, is expected to throw.
    const outcome = await recorded.catch(() => undefined);
    const sequel = outcome === 'superseded' ? ' and has a follow-up' : isFinal ? ' and is not retried' : '';
    const limit = attempts < Infinity ? ` of ${attempts}` : isFinal ? '' : ', and holds up its group';
    const text = `failed${sequel}, attempt ${attempt}${limit}: ${reason.message}`;
    if (outcome !== 'lost' && claimed.isDying !== true) warnOfJob(this.#queue, claimed, 'job-failed', text, error, { attempt, attempts });
    return this.#report({ claimed, error, reason, isFinal }, recorded);
  }

  /** Ends a job whose last attempt was interrupted, or was made by a worker that allows more attempts. */
  #giveUp(claimed: ClaimedJob): Promise<boolean> {
    const attempt = claimed.attempt - 1;
    const attempts = this.#attemptsOf(claimed);
    const message = `no attempts are left after attempt ${attempt}: its worker crashed or lost its lease, or allowed more attempts`;
    warnOfJob(this.#queue, claimed, 'job-failed', `is not retried, because ${message}`, undefined, { attempt, attempts });
    const error = new KvError('lost', message);
    const reason = this.#reasonOf({ message, stack: '' }, attempt);
    return this.#report({ claimed, error, reason, isFinal: true }, this.#kill(claimed, reason));
  }

  /** Ends a job whose `onDead` has failed, with the error that was stored then. */
  async #resumeDeath(claimed: ClaimedJob): Promise<boolean> {
    const { session, keys } = this.#queue;
    const { kvs } = await retryTransient(session, claimed.lease.signal, () => session.client.get(keys.of('error', claimed.todo.id)));
    const { message = 'the job has failed for good', stack = '' } = readFailure(kvs[0]) ?? {};
    return this.#fail(claimed, Object.assign(new PermanentError(message), { stack }));
  }

  /** Resolves to `delayed` if `onDead` has failed, so that the job is not dead yet. */
  async #kill(claimed: ClaimedJob, reason: Reason): Promise<Recorded | 'delayed'> {
    const { deathHook } = this.#policy;
    if (deathHook === undefined) return this.#outcomes.deadLetter(claimed, reason);
    try {
      return await this.#outcomes.deadLetter(claimed, reason, ({ success = [] }) => deathHook.commit(claimed, reason, success));
    } catch (error) {
      const recorded = await this.#outcomes.delayDeath(claimed, reason, DEATH_DELAY_MS);
      if (recorded !== 'applied') return recorded;
      const text = `is not dead yet, because onDead has failed and must run again: ${messageOf(error)}`;
      warnOfJob(this.#queue, claimed, 'callback-failed', text, error, { callback: 'onDead' });
      return 'delayed';
    }
  }

  #reasonOf(description: Pick<Reason, 'message' | 'stack'>, attempts: number): Reason {
    return { ...description, attempts, timeMs: Math.floor(this.#queue.session.env.clock.wallMs()) };
  }

  /** Settles like an `Acknowledge`, without waiting for the report. */
  async #report(failure: Omit<AcknowledgedFailure, 'recorded'>, recording: Promise<Recorded | 'delayed'>): Promise<boolean> {
    const recorded = await recording.catch((): Recorded => 'lost');
    // It is reported when the job is dead.
    if (recorded === 'delayed') return true;
    const isInDoubt = recorded === 'lost' && this.#outcomes.hasLostResponse(failure.claimed);
    this.#policy.reports?.add({ ...failure, recorded: isInDoubt ? 'in-doubt' : recorded });
    return (await recording) === 'applied';
  }

  #delayMs(claimed: ClaimedJob, error: unknown, backoff: RetryPolicy['backoff']): number {
    try {
      if (backoff !== undefined) return toMs(synchronous(backoff(claimed.attempt, error)), 'backoff');
    } catch (invalid) {
      const text = `is retried after the default delay, because the backoff function failed: ${messageOf(invalid)}`;
      warnOfJob(this.#queue, claimed, 'callback-failed', text, invalid, { callback: 'backoff' });
    }
    return RETRY_DELAYS_MS[Math.min(claimed.attempt, RETRY_DELAYS_MS.length) - 1] ?? 0;
  }
}

/** A trail only grows, so its token and its length identify its steps. */
function trailIdOf({ todo, steps }: ClaimedJob): string {
  return `${todo.token}/${steps}`;
}
