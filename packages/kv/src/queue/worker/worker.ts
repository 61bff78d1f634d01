// A queue worker. One loop takes jobs from the worker's view of the queue (`queue-view.ts`) whenever one of its `concurrency`
// slots is free. Each job is then claimed (`job-claims.ts`), run (`job-runner.ts`) and acknowledged (`job-outcomes.ts`) on its own.
// The claims and acknowledgements of concurrent jobs are batched into shared requests (`txn-batcher.ts`).
//
// Claims are attached to the worker's lease. If the process crashes or is partitioned for longer than the TTL, the
// lease expires and other workers take its jobs. Delivery is therefore at least once.
//
// A slot is free as soon as its handler ends, so the next claim shares a request with the acknowledgement, and each job
// costs one round trip. The next handler waits for both, so that it cannot crash the process and repeat a finished job.
//
// With one request for all slots, the worker and the server would wait for each other in turn. A worker with many slots
// therefore claims half of them at a time, so that the server applies one batch while the worker runs the other.
import { messageOf } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import { CancelScope } from '../../common/cancel-scope.ts';
import { retryTransient } from '../../requests/retry.ts';
import { toPositiveMs } from '../../arguments/duration.ts';
import { KvError } from '../../errors/errors.ts';
import { type OptionNames, checkOptions } from '../../arguments/options.ts';
import type { Session } from '../../session/session.ts';
import type { WorkOptions } from '../../api/space.ts';
import { leaseSeconds } from '../../arguments/ttl.ts';
import { ClaimConfirmations } from './claim-confirmations.ts';
import { DeadExpiry } from './dead-expiry.ts';
import { DeathHook } from '../attempts/death-hook.ts';
import { FailureReports } from '../attempts/failure-reports.ts';
import { GlobalSlots, MAX_GLOBAL_CONCURRENCY } from './global-slots.ts';
import { GroupHolds } from '../groups/group-holds.ts';
import { Isolation } from './isolation.ts';
import { type ClaimedJob, FIRST_TRY, JobClaims } from '../attempts/job-claims.ts';
import { JobOutcomes } from '../attempts/job-outcomes.ts';
import { type Acknowledge, JobRunner, type RunPolicy } from './job-runner.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { warnOfJob } from '../attempts/job-warnings.ts';
import type { QueuedJob } from '../common/lane.ts';
import { OrphanChecks } from './orphan-checks.ts';
import { QueueView } from './queue-view.ts';
import { isTooLargeError } from '../common/requests.ts';
import { toRetryPolicy } from '../attempts/retry-policy.ts';
import { Scheduler } from './scheduler.ts';
import { type Permits, StartLimiter, toRate } from './start-limiter.ts';
import { TxnBatcher } from '../common/txn-batcher.ts';
import type { Worker } from '../../api/queue.ts';
import { Wakeup } from './wakeup.ts';

const WORK_OPTIONS: OptionNames<WorkOptions> = {
  concurrency: true,
  globalConcurrency: true,
  rateLimit: true,
  attempts: true,
  backoff: true,
  timeout: true,
  onFailure: true,
  onDead: true,
  keepDead: true,
  ttl: true,
  signal: true,
};
const DEFAULT_TTL = '30s';
/** A job runs alone after this many crashes beside other jobs. Fewer are not suspicious, because deploys cause them too. */
const CRASHES_BEFORE_ISOLATION = 3;
/** A job that could not be claimed or acknowledged is skipped for this long, so that the view can catch up. */
const COOLDOWN_MS = 250;
/** A job with a step that the handler lacks is skipped for this long, and twice as long each time, so that other jobs get their turn. */
const LEFT_COOLDOWN_MS = 30_000;
const MAX_LEFT_COOLDOWN_MS = 3_600_000;
/** Smaller batches would cost more in requests than they gain by overlapping. */
const MIN_CLAIM_BATCH = 16;

export class QueueWorker<T, R> implements Worker {
  readonly ended: Promise<void>;
  readonly #queue: QueueConfig<T, R>;
  readonly #session: Session;
  readonly #concurrency: number;
  readonly #ttl: number;
  readonly #view: QueueView;
  readonly #claims: JobClaims;
  readonly #confirmations: ClaimConfirmations;
  readonly #runner: JobRunner<T, R>;
  readonly #reports: FailureReports<T, R> | undefined;
  readonly #globalSlots: GlobalSlots | undefined;
  readonly #holds: GroupHolds;
  readonly #limiter: StartLimiter | undefined;
  readonly #isolation: Isolation;
  /** Aborts when the worker should stop claiming jobs. */
  readonly #accepting: CancelScope;
  readonly #wakeup: Wakeup;
  readonly #wake = (): void => this.#wakeup.notify();
  /** The next cooldown of each job that was left to another worker. */
  readonly #leftCooldowns = new WeakMap<QueuedJob, number>();
  #lease: Lease | undefined;
  #usedSlots = 0;
  /** The jobs that have been taken and not yet acknowledged. */
  #unfinished = 0;
  /** Resolves when all acknowledgements that have been started so far have ended. */
  #acknowledged: Promise<unknown> = Promise.resolve();
  /** The first failure that retrying cannot fix, such as a denied permission. */
  #fatal: { readonly error: unknown } | undefined;

  constructor(queue: QueueConfig<T, R>, handler: RunPolicy<T, R>['handler'], options: WorkOptions<T>) {
    const {
      concurrency = 1,
      ttl = DEFAULT_TTL,
      globalConcurrency,
      rateLimit,
      onFailure,
      onDead,
      keepDead,
    } = checkOptions('work', options, WORK_OPTIONS);
    if (typeof handler !== 'function') throw new TypeError('work: the handler must be a function');
    const retries = toRetryPolicy('work', options);
    if (onFailure !== undefined && typeof onFailure !== 'function') throw new TypeError('work: onFailure must be a function');
    if (onDead !== undefined && typeof onDead !== 'function') throw new TypeError('work: onDead must be a function');
    const keepDeadMs = keepDead === undefined ? undefined : toPositiveMs(keepDead, 'work: keepDead');
    for (const [name, number] of Object.entries({
      concurrency,
      globalConcurrency: globalConcurrency === undefined ? 1 : globalConcurrency,
    }))
      if (!Number.isSafeInteger(number) || number < 1) throw new TypeError(`work: ${name} must be a positive integer, got ${number}`);
    if (globalConcurrency !== undefined && globalConcurrency > MAX_GLOBAL_CONCURRENCY)
      throw new TypeError(`work: globalConcurrency must be at most ${MAX_GLOBAL_CONCURRENCY}, got ${globalConcurrency}`);
    const rate = rateLimit === undefined ? undefined : toRate(rateLimit);
    const { session, keys } = queue;
    this.#queue = queue;
    this.#session = session;
    this.#concurrency = concurrency;
    this.#ttl = leaseSeconds(ttl);
    this.#accepting = new CancelScope(session.env.timers, options.signal, session.closing);
    const { signal } = this.#accepting;
    const scheduler = new Scheduler(session, keys, signal);
    this.#wakeup = new Wakeup(session.env.timers);
    const batcher = new TxnBatcher(session);
    this.#globalSlots = globalConcurrency === undefined ? undefined : new GlobalSlots(session, keys, batcher, signal, globalConcurrency);
    this.#limiter = rate && new StartLimiter(session, keys, batcher, signal, rate);
    const onGone = (job: QueuedJob): Promise<void> | undefined => this.#runner.stop(job);
    const holds = (this.#holds = new GroupHolds(session, keys, batcher, signal));
    const onChange = (): void => this.#onViewChange();
    this.#claims = new JobClaims(session, keys, batcher, signal);
    const orphans = new OrphanChecks(session, this.#claims, signal);
    const checkForOrphan = (job: QueuedJob): void => orphans.add(job);
    this.#view = new QueueView({
      session,
      keys,
      scheduler,
      globalSlots: this.#globalSlots,
      holds,
      signal,
      onChange,
      onGone,
      checkForOrphan,
    });
    this.#confirmations = new ClaimConfirmations(session.env.timers, this.#view, signal, this.#ttl * 1000);
    this.#reports = onFailure && new FailureReports(queue, onFailure, signal, this.#wake);
    const policy = {
      handler,
      ...retries,
      reports: this.#reports,
      deathHook: onDead && new DeathHook(queue, onDead, retries.timeoutMs),
    };
    this.#runner = new JobRunner(queue, policy, new JobOutcomes(session, keys, batcher, signal), batcher);
    const expiry = keepDeadMs === undefined ? undefined : new DeadExpiry(session, keys, signal, keepDeadMs);
    this.#isolation = Isolation.of(session);
    const end = (): Promise<void> => this[Symbol.asyncDispose]();
    session.workers.set(end, {
      keys,
      isReporting: () => this.#reports !== undefined && (this.#reports.isBusy || this.#unfinished > this.#usedSlots),
      isRateLimited: () => this.#unfinished === 0 && this.#limiter?.isUsedUp(session.env.clock.wallMs()) === true,
    });
    this.ended = session.keepProcessAlive(() => this.#run(scheduler, [expiry, orphans])).finally(() => session.workers.delete(end));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#accepting.abortAfter(0);
    await this.ended;
  }

  /** Runs the worker's loops until it stops accepting jobs. It then waits for the jobs that it has taken, and revokes its lease. */
  async #run(scheduler: Scheduler, chores: readonly (DeadExpiry | OrphanChecks | undefined)[]): Promise<void> {
    this.#accepting.signal.addEventListener('abort', this.#wake);
    this.#isolation.listeners.add(this.#wake);
    const { env, overdue, closed } = this.#session;
    using deadline = new CancelScope(env.timers, overdue);
    void deadline.whenAborted.then(() => this.#runner.handBackAll());
    // A handler that never returns must not keep the process alive after the store has closed.
    using abandoned = new CancelScope(env.timers, closed);
    void abandoned.whenAborted.then(this.#wake);
    const loops = [this.#view.follow(), scheduler.run(), this.#dispatch(), ...chores.flatMap((chore) => chore?.run() ?? [])];
    await Promise.all(loops.map((loop) => loop.catch((error: unknown) => this.#stop(error))));
    while ((this.#unfinished > 0 || this.#reports?.isBusy === true) && !closed.aborted) await this.#wakeup.wait();
    this.#isolation.listeners.delete(this.#wake);
    this.#accepting[Symbol.dispose]();
    await this.#lease?.revoke().catch(() => undefined);
    if (this.#fatal !== undefined) throw this.#fatal.error;
  }

  #onViewChange(): void {
    this.#confirmations.check();
    if (this.#lease !== undefined)
      for (const each of this.#holds.releaseIdle(this.#lease)) each.catch((error: unknown) => this.#stop(error));
    this.#wake();
  }

  /** Stops the worker. Errors after it has begun to stop are expected, because its requests are then abandoned. */
  #stop(error: unknown): void {
    if (!this.#accepting.signal.aborted && !(error instanceof KvError && error.code === 'closed')) this.#fatal = { error };
    this.#accepting.abortAfter(0);
  }

  /**
   * The main loop. Each round does the first of these that applies: get a lease, yield so that a full batch of claims is sent, wait for
   * a free slot or for the end of an isolated job, reserve permits of the rate limit, or take due jobs and start them.
   */
  async #dispatch(): Promise<void> {
    const { env, client } = this.#session;
    const { signal } = this.#accepting;
    const batchJobs = Math.max(MIN_CLAIM_BATCH, Math.ceil(this.#concurrency / 2));
    let batchLeft = batchJobs;
    while (!signal.aborted) {
      const nowMs = env.clock.wallMs();
      const permits = this.#limiter?.permits(nowMs);
      const lease = this.#lease;
      const globalSlots = lease && this.#globalSlots?.free(lease);
      const freeSlots = Math.min(this.#concurrency - this.#usedSlots, globalSlots?.length ?? Infinity);
      if (lease === undefined || lease.signal.aborted) {
        this.#lease = await retryTransient(this.#session, signal, () => client.lease({ ttl: this.#ttl }));
      } else if (batchLeft === 0) {
        batchLeft = batchJobs;
        await env.timers.yield();
      } else if (freeSlots === 0 || this.#isolation.isActive) await this.#wakeup.wait();
      else if (this.#limiter !== undefined && permits === undefined)
        await this.#reserve(this.#limiter, Math.min(freeSlots, batchLeft), lease, nowMs);
      else {
        const jobs = this.#view.take(Math.min(freeSlots, batchLeft, permits?.left ?? Infinity), lease.id);
        batchLeft -= jobs.length;
        for (const job of jobs) this.#process(job, lease, globalSlots?.pop(), permits).catch((error: unknown) => this.#stop(error));
        if (jobs.length === 0) await this.#waitForJobs(nowMs);
      }
    }
  }

  /** Follows a `take` that returned nothing. */
  #waitForJobs(nowMs: number): Promise<void> {
    return this.#view.readMore() ?? this.#wakeup.wait(this.#view.nextDueMs(nowMs) - nowMs);
  }

  /** Reserves permits for up to `count` jobs that are due, or waits. It keeps no job, because a more urgent one may arrive. */
  #reserve(limiter: StartLimiter, count: number, lease: Lease, nowMs: number): Promise<void> {
    const waitMs = limiter.waitMs(nowMs);
    if (waitMs > 0) return this.#wakeup.wait(waitMs);
    const jobs = this.#view.take(count, lease.id);
    for (const job of jobs) {
      this.#view.release(job);
      this.#view.offerAgain(job);
    }
    return jobs.length === 0 ? this.#waitForJobs(nowMs) : limiter.reserve(jobs.length, lease, nowMs);
  }

  /** Takes a job from its claim to its acknowledgement. It occupies a slot until the handler has ended. */
  async #process(todo: QueuedJob, lease: Lease, globalSlot: string | undefined, permits: Permits | undefined): Promise<void> {
    const earlierAcknowledged = this.#acknowledged;
    let isolated: Disposable | undefined;
    let releaseGlobalSlot: (() => Promise<void>) | undefined;
    let hasSlot = true;
    let isOnlyMoved = false;
    let isLeft = false;
    if (permits !== undefined) permits.left--;
    this.#usedSlots++;
    this.#unfinished++;
    this.#isolation.enter();
    try {
      if (globalSlot !== undefined) {
        releaseGlobalSlot = await this.#globalSlots?.acquire(globalSlot, lease);
        if (releaseGlobalSlot === undefined) return this.#release(todo, false);
      }
      const isAlone = this.#concurrency === 1 && this.#session.workers.size === 1;
      // The first claim assumes that the job has never run. Otherwise it returns the job's attempts and crashes for a second claim.
      let result = await this.#claims.claim(todo, lease, FIRST_TRY, isAlone);
      if (result.kind === 'has-run') {
        const { next } = result;
        if (!isAlone && next.crashes >= CRASHES_BEFORE_ISOLATION && this.#runner.mayRun(todo, next))
          isolated = await this.#isolation.isolate(this.#ttl * 1000, this.#accepting.signal);
        result = await this.#claims.claim(todo, lease, next, isAlone || isolated !== undefined);
      }
      if (result.kind !== 'claimed') {
        // Under a rate limit, a job that is passed over would wait for a later window.
        if (permits === undefined) this.#view.reportContention();
        return this.#release(todo, false);
      }
      isOnlyMoved = this.#runner.mustGetSteps(result.job);
      await earlierAcknowledged;
      const isInTurn = todo.group === undefined || (await this.#confirmations.confirm(result.job));
      const acknowledged = this.#acknowledge(result.job, await this.#runner.run(result.job, isInTurn));
      this.#acknowledged = this.#acknowledged.then(() => acknowledged);
      hasSlot = false;
      this.#usedSlots--;
      this.#wake();
      isLeft = await acknowledged;
    } finally {
      if (releaseGlobalSlot !== undefined) await releaseGlobalSlot().catch((error: unknown) => this.#stop(error));
      // A job that still has its slot has not run, and neither has one that has only got its steps or was left to another worker.
      if ((hasSlot || isOnlyMoved || isLeft) && permits !== undefined) permits.left++;
      if (hasSlot) this.#usedSlots--;
      this.#unfinished--;
      this.#isolation.leave();
      isolated?.[Symbol.dispose]();
      this.#wake();
    }
  }

  /** Resolves to whether the job was left to another worker, and never rejects. */
  async #acknowledge(job: ClaimedJob, acknowledge: Acknowledge): Promise<boolean> {
    try {
      const { todo, fence, lease } = job;
      const outcome = await acknowledge();
      const isApplied = outcome === true;
      // The job may have been cancelled. The view does not report that once the worker is stopping.
      if (!isApplied && todo.group !== undefined) await this.#holds.release(todo.group.name, fence, lease);
      this.#release(todo, isApplied, outcome === 'left' ? this.#nextLeftCooldownMs(todo) : COOLDOWN_MS);
      return outcome === 'left';
    } catch (error) {
      // The server's limit was lowered after the job was sent. The worker keeps the claim, or the job would run in a loop.
      if (isTooLargeError(error))
        warnOfJob(this.#queue, job, 'job-stuck', `cannot be moved, and stays claimed until this worker stops: ${messageOf(error)}`, error);
      else if (job.lease.signal.aborted) this.#release(job.todo, false);
      else this.#stop(error);
      return false;
    }
  }

  #nextLeftCooldownMs(todo: QueuedJob): number {
    const cooldownMs = this.#leftCooldowns.get(todo) ?? LEFT_COOLDOWN_MS;
    this.#leftCooldowns.set(todo, Math.min(2 * cooldownMs, MAX_LEFT_COOLDOWN_MS));
    return cooldownMs;
  }

  /** Returns a job to the view. Unless its key is known to be gone, it is offered again after the cooldown. */
  #release(todo: QueuedJob, isKeyGone: boolean, cooldownMs = COOLDOWN_MS): void {
    this.#view.release(todo);
    if (isKeyGone) return;
    this.#session.env.timers.after(cooldownMs, () => {
      this.#view.offerAgain(todo);
      this.#wake();
    });
  }
}
