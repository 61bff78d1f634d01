// The steps of one run of a handler.
//
// A handler cannot be resumed, so it runs from the top, and the steps of its trail return what they returned before, whatever their
// arguments are now. They must come in the stored order, and a new step starts only after all of them. A handler that differs
// therefore has no effect, and its worker leaves the job to another.
//
// A step that cannot finish in this run interrupts it. The run then ends without the handler: the step's promise stays pending, as
// does that of every later step, and the garbage collector takes the handler. A rejection would be the obvious way to stop it, and
// would run its `finally` blocks. But it would also run every `catch` at each sleep, and a loop with a `catch` would never end.
// So the only rejection is a `StepError`.
import { fromUtf8, messageOf, withNestedErrors } from '@distrokv/base';
import { isLeaseOverdue, isTemporaryFailure } from '@distrokv/client';
import type { Timer } from '@distrokv/env';
import { FIRST_ATTEMPT, type StoredStep, describeError } from '@distrokv/queue-store';
import { decodeBorrowed } from '../../codecs/codec.ts';
import type { Time } from '../../arguments/date.ts';
import type { Duration } from '../../arguments/duration.ts';
import { KvError } from '../../errors/errors.ts';
import type { Transaction } from '../../api/space.ts';
import { NoAttemptsLeft, Restart, Suspension, UnknownStep } from './interruptions.ts';
import type { ClaimedJob } from '../attempts/job-claims.ts';
import { JobTrail, type StepFacts } from './job-trail.ts';
import { codecOfMessage } from '../calls/messages.ts';
import { PermanentError } from '../common/permanent-error.ts';
import { PostponeError } from '../attempts/postpone-error.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { isCausedByClose } from '../common/requests.ts';
import { type RetryPolicy, attemptsOf } from '../attempts/retry-policy.ts';
import { type RunningJob, timeoutError } from '../attempts/running-job.ts';
import { checkName, dueTimeMs } from '../calls/send.ts';
import { checkAwaitedMessages, checkStepOptions, checkWaitTimeout } from './step-arguments.ts';
import { StepError, identityOf } from './step-error.ts';
import { resultOf } from '../common/step-result.ts';
import type { StepJob, StepOptions } from '../../api/queue-steps.ts';
import { MAX_TRAIL_KEYS } from '../common/trail-limits.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';
import type { Job } from '../../api/queue.ts';

/** After a transaction has met an outage, the job continues this much later. */
const OUTAGE_DELAY_MS = 250;
/** A handler that stays outside of any step for this long probably waits for something that an abandoned run holds. */
const STUCK_MS = 10_000;

type Method = 'step' | 'sleep' | 'receive' | 'waitFor';
type WaitOptions = Parameters<StepJob['receive']>[1];

interface FinalFailure {
  readonly error: StepError;
  readonly cause: unknown;
  /** It is stored only if the handler goes on, so that the retry of a dead job repeats the step that killed it. */
  unstored: StepFacts | undefined;
}

export class Steps<T, R> {
  readonly #queue: QueueConfig<T, R>;
  readonly #running: RunningJob;
  readonly #worker: RetryPolicy;
  readonly #trail: JobTrail;
  /** The names of the steps that this run has reached. */
  readonly #names = new Set<string>();
  /** Rejects when the run ends without its handler. */
  readonly #abandoned = Promise.withResolvers<never>();
  #claimed: ClaimedJob;
  /** The step that has started and not ended. */
  #active: string | undefined;
  /** The options of the step whose function has started, until that step is stored. */
  #unfinished: RetryPolicy | undefined;
  #timer: Timer | undefined;
  #stuckTimer: Timer | undefined;
  #interruption: { readonly error: unknown } | undefined;
  #failure: FinalFailure | undefined;
  /** The number of the last step that has rejected in this run, which a replayed one does too. */
  #lastRejected: number | undefined;
  /** Set if the handler itself has ended the run with an error. */
  #hasThrown = false;

  constructor(queue: QueueConfig<T, R>, claimed: ClaimedJob, running: RunningJob, worker: RetryPolicy, batcher: TxnBatcher) {
    this.#queue = queue;
    this.#running = running;
    this.#worker = worker;
    this.#trail = new JobTrail(queue, claimed, batcher);
    this.#claimed = { ...claimed, steps: this.#trail.length };
  }

  /** The claim, with the attempt of the unfinished step. */
  get claimed(): ClaimedJob {
    return this.#claimed;
  }

  /**
   * Whether the handler has thrown after a step has failed for good. Any error may wrap that failure, and another run would repeat it.
   * But if a stored step lies ahead, an earlier run has got past this point.
   */
  get hasFailed(): boolean {
    return this.#hasThrown && this.#lastRejected !== undefined && this.#names.size >= this.#trail.length;
  }

  /** Whether the handler has reached every stored step, and has then thrown. */
  get hasThrownAtEnd(): boolean {
    return this.#hasThrown && this.#names.size === this.#trail.length;
  }

  /** Whether the run has ended without its handler, which may therefore still hold something. */
  get isAbandoned(): boolean {
    return this.#interruption !== undefined && !this.#hasThrown;
  }

  /** Calls `onStuck` once if the handler stays between the same two steps for long. */
  watch(onStuck: () => void, reached: number | undefined): void {
    if (this.#interruption !== undefined) return;
    this.#stuckTimer = this.#queue.session.env.timers.after(STUCK_MS, () => {
      const now = this.#active === undefined ? this.#names.size : undefined;
      if (now !== undefined && now === reached) onStuck();
      else this.watch(onStuck, now);
    });
  }

  /** Describes the error with which `run` has rejected, unless that is one of `interruptions.ts`. */
  failureOf(error: unknown): { readonly job: ClaimedJob; readonly backoff: RetryPolicy['backoff']; readonly isFinal: boolean } {
    const isInStep = this.#unfinished !== undefined;
    return {
      job: { ...this.#claimed, ending: isInStep ? undefined : 'between-steps', cause: isInStep ? identityOf(error) : undefined },
      backoff: this.#unfinished?.backoff ?? this.#worker.backoff,
      isFinal: this.hasFailed || this.#failure?.unstored !== undefined || hasStepError(error),
    };
  }

  /** Settles like the handler, unless the run is interrupted. */
  async run(handler: (job: StepJob) => R | Promise<R>): Promise<R> {
    this.#limitTime();
    try {
      const result = await Promise.race([this.#abandoned.promise, this.#call(handler)]);
      this.end(new TypeError('the handler has returned'));
      return result;
    } catch (error) {
      if (this.#failure !== undefined) this.#failure.error.cause = this.#failure.cause;
      return this.#interrupt(error);
    }
  }

  /** Keeps the handler, which may still be running, from storing or starting a step. Returns the run's first interruption. */
  end(error: unknown): unknown {
    this.#timer?.cancel();
    this.#stuckTimer?.cancel();
    return (this.#interruption ??= { error }).error;
  }

  async #call(handler: (job: StepJob) => R | Promise<R>): Promise<R> {
    let result: R;
    try {
      result = await handler(this.#stepJob());
    } catch (error) {
      this.#throwIfInterrupted();
      // Another release may have caught the step's failure, and gone on.
      if (this.#lastRejected === this.#names.size || hasStepError(error))
        this.#checkNoneSkipped(`this handler has thrown before it (${describeError(error).message})`, error);
      this.#hasThrown = true;
      throw error;
    }
    if (this.#active !== undefined) this.#misuse(this.#active, 'the handler has returned without awaiting it');
    this.#throwIfInterrupted();
    this.#checkNoneSkipped('this handler has ended before it');
    return result;
  }

  #checkNoneSkipped(difference: string, cause?: unknown): void {
    const skipped = this.#trail.stored(this.#names.size);
    if (skipped !== undefined) this.#unknown(skipped, difference, cause);
  }

  #stepJob(): StepJob {
    const methods: Omit<StepJob, keyof Job> = {
      step: (name, run, options) => this.#enter(name, () => this.#step(name, run, options)) as never,
      transaction: (name, run, options) => this.#enter(name, () => this.#transaction(name, run, options)) as never,
      sleep: (name, delay) => this.#enter(name, () => this.#sleep(name, delay)),
      receive: (name, options) => this.#enter(name, () => this.#receive(name, options)),
      waitFor: (name, messages, options) => this.#enter(name, () => this.#waitFor(name, messages, options)) as never,
    };
    return Object.defineProperties(Object.assign(this.#running.job, methods), {
      attempt: { get: () => this.#claimed.attempt },
      isLastAttempt: { get: () => this.#isLastAttempt() },
    });
  }

  #enter<A>(name: string, body: () => Promise<A>): Promise<A> {
    const enter = async (): Promise<A> => {
      try {
        this.#throwIfInterrupted();
        this.#checked(name, () => checkName('its name', name));
        if (this.#active !== undefined) this.#misuse(name, `it has started during the step "${this.#active}"; await one step at a time`);
        if (this.#names.has(name)) this.#misuse(name, 'an earlier step has the same name; in a loop, add the index to it');
        this.#names.add(name);
        this.#active = name;
        // Of several steps in a `Promise.all`, none starts.
        await Promise.resolve();
        this.#throwIfInterrupted();
        return await body();
      } catch (error) {
        if (error instanceof StepError && this.#interruption === undefined) {
          this.#lastRejected = this.#names.size;
          throw error;
        }
        this.#abandon(error);
        // A promise that was shared between runs would keep all of their handlers alive.
        return await new Promise<never>(() => undefined);
      } finally {
        this.#active = undefined;
      }
    };
    const entered = enter();
    // A step that is not awaited makes the job dead, and must not end the process.
    entered.catch(() => undefined);
    return entered;
  }

  async #step(name: string, run: () => unknown, options: StepOptions | undefined): Promise<unknown> {
    const stored = this.#replay(name, 'step');
    if (stored !== undefined) return resultOf(stored);
    if (typeof run !== 'function') this.#misuse(name, 'expected a function, such as () => charge(order)');
    const own = this.#checked(name, () => checkStepOptions(options));
    await this.#storeFailure();
    this.#start(name, own);
    let result: unknown;
    try {
      result = await run();
    } catch (error) {
      this.#fail(name, error);
    }
    this.#throwIfStopped();
    if (own.timeoutMs !== undefined) this.#limitTime();
    return this.#store(name, { kind: 'step', result });
  }

  async #transaction(name: string, run: (tx: Transaction<string>) => unknown, options: StepOptions | undefined): Promise<unknown> {
    const stored = this.#replay(name, 'step');
    if (stored !== undefined) return resultOf(stored);
    if (typeof run !== 'function') this.#misuse(name, 'expected a function, such as (tx) => tx.set(key, value)');
    const policy = this.#checked(name, () => checkStepOptions(options));
    await this.#storeFailure();
    this.#start(name, policy);
    let thrown: unknown;
    const attempt = async (tx: Transaction<string>): Promise<Uint8Array> => {
      const work = (async () => run(tx))().catch((error: unknown) => Promise.reject((thrown = error) as Error));
      // A function that awaits a nested step never ends, and `close` would wait for its transaction.
      const result = await Promise.race([work, this.#abandoned.promise]);
      this.#throwIfStopped();
      const record = this.#encode(name, { kind: 'step', result });
      tx.set(fromUtf8(this.#trail.keyOf(name)), fromUtf8(record));
      return record;
    };
    const own = { indexKey: this.#queue.keys.of('job', this.#claimed.todo.id) };
    const record = await this.#queue.transact(attempt, { holding: this.#trail.claim }, own).catch((error: unknown) => {
      this.#throwIfInterrupted();
      if (error === thrown) return this.#fail(name, error);
      // The commit may have been applied, so no `catch` may compensate for it. The next claim fences it, and reads whether it was.
      if ((error instanceof KvError && error.maybeApplied) || isTemporaryFailure(error))
        throw new Suspension(this.#nowMs() + OUTAGE_DELAY_MS, []);
      if (error instanceof KvError && error.code === 'lost') throw error;
      return this.#fail(name, error);
    });
    return this.#advance(await this.#trail.added(name, record));
  }

  /** The job is stored as asleep in the transaction that delays it. */
  async #sleep(name: string, delay: Duration | Time): Promise<void> {
    const stored = this.#replay(name, 'sleep');
    if (stored !== undefined) return this.#waitOut(stored);
    const untilMs = this.#timeAfter(name, () => delay);
    await this.#storeFailure();
    throw this.#suspension(name, { kind: 'sleep', untilMs });
  }

  /** Takes the first message of its own name, which needs no record of what it has taken. */
  async #receive(name: string, options: WaitOptions): Promise<unknown> {
    const stored = this.#replay(name, 'receive');
    const key = this.#trail.messageKeyOf({ name, number: 0 });
    const find = (): Uint8Array | undefined => this.#trail.message({ name, number: 0 });
    if (stored === undefined) {
      this.#checked(name, () => codecOfMessage(this.#queue, name));
      const untilMs = this.#timeAfter(name, () => checkWaitTimeout('receive', options));
      await this.#storeFailure();
      if (find() === undefined) throw this.#suspension(name, { kind: 'receive', untilMs }, [key]);
      await this.#store(name, { kind: 'receive', untilMs });
    } else if (stored.isTimedOut === true) return undefined;
    else if (find() === undefined) {
      this.#waitOut(stored, [key]);
      if (await this.#trail.timeOut(stored, [key])) return undefined;
    }
    return this.#take(name, { name, number: 0 });
  }

  /** Takes the oldest message that no earlier wait has taken, and records which one that is. */
  async #waitFor(name: string, wanted: string | readonly string[], options: WaitOptions): Promise<unknown> {
    const stored = this.#replay(name, 'waitFor');
    if (stored?.isTimedOut === true) return undefined;
    let taken = stored?.taken;
    if (stored === undefined) {
      const messages = this.#checked(name, () => checkAwaitedMessages(this.#queue, wanted));
      const facts = { kind: 'receive', untilMs: this.#timeAfter(name, () => checkWaitTimeout('waitFor', options)), messages } as const;
      await this.#storeFailure();
      taken = this.#trail.nextMessage(messages);
      if (taken === undefined) throw this.#suspension(name, facts, this.#trail.nextMessageKeys(messages));
      await this.#store(name, { ...facts, taken });
    }
    while (taken === undefined) {
      const { messages = [] } = stored as StoredStep;
      taken = this.#trail.nextMessage(messages);
      if (taken !== undefined) await this.#trail.amend(stored as StoredStep, { taken }, []);
      else {
        const keys = this.#trail.nextMessageKeys(messages);
        this.#waitOut(stored as StoredStep, keys);
        if (await this.#trail.timeOut(stored as StoredStep, keys)) return undefined;
      }
    }
    return { name: taken.name, value: this.#take(name, taken) };
  }

  #take(step: string, place: NonNullable<StoredStep['taken']>): unknown {
    this.#throwIfInterrupted();
    const { messages } = this.#queue;
    if (messages !== undefined && !Object.hasOwn(messages, place.name))
      this.#unknown({ name: step }, `this queue's option messages has no codec for "${place.name}"`);
    const message = this.#trail.take(place) ?? this.#misuse(step, 'the key of its message was deleted by hand');
    return this.#checked(step, () => decodeBorrowed(codecOfMessage(this.#queue, place.name), message));
  }

  #suspension(name: string, facts: StepFacts & { readonly untilMs: number }, messageKeys?: readonly Uint8Array[]): Suspension {
    this.#throwIfStopped();
    return new Suspension(facts.untilMs, [this.#trail.putOf(name, this.#encode(name, facts))], messageKeys);
  }

  /** Suspends a job that was claimed before the end of its last step, as after an import of its former key. */
  #waitOut({ index, untilMs = 0 }: StoredStep, messageKeys?: readonly Uint8Array[]): void {
    if (index === this.#trail.length - 1 && this.#nowMs() < untilMs) throw new Suspension(untilMs, [], messageKeys);
  }

  /** Returns the stored step, or undefined if the step is new. */
  #replay(name: string, method: Method): StoredStep | undefined {
    const { damaged } = this.#trail;
    if (damaged !== undefined) this.#misuse(damaged, 'its key, or that of the step before it, was changed or deleted by hand');
    const stored = this.#trail.stored(this.#names.size - 1);
    if (stored === undefined) {
      if (this.#names.size <= MAX_TRAIL_KEYS) return undefined;
      this.#misuse(name, `a job can have at most ${MAX_TRAIL_KEYS} steps; let a step send the next job`);
    }
    if (stored.name !== name || (stored.messages === undefined ? stored.kind : 'waitFor') !== method)
      this.#unknown(stored, `this handler has the ${method} "${name}" in its place`);
    if (stored.failure !== undefined) throw new StepError(name, stored.failure, stored.cause);
    return stored;
  }

  /** Precedes each new step, because that shows that the handler has gone on. */
  async #storeFailure(): Promise<void> {
    const failure = this.#failure;
    if (failure?.unstored === undefined) return;
    await this.#store(failure.error.step, failure.unstored);
    failure.unstored = undefined;
  }

  /** Returns if the step's function may be called now. */
  #start(name: string, own: RetryPolicy): void {
    this.#throwIfLost();
    const isReplacing = this.#claimed.step !== undefined && this.#claimed.step !== name;
    if (isReplacing) {
      // The count goes on, because the name may differ in each run. An attempt that has timed out has not been counted yet.
      const { attempt, ending } = this.#claimed;
      this.#claimed = { ...this.#claimed, attempt: ending === 'timed-out' ? attempt + 1 : attempt, ending: undefined, cause: undefined };
    }
    const { attempt, stepAttempts, ending, cause } = this.#claimed;
    const workerAttempts = attemptsOf(this.#worker, this.#claimed.todo);
    this.#unfinished = own;
    // A step runs once even if the code before it, or a step in its place, has failed more often than the step may.
    const isOwedRun = ending === 'between-steps' || (isReplacing && attempt <= workerAttempts);
    const attempts = own.attempts && Math.max(own.attempts, isOwedRun ? attempt : 1);
    this.#claimed = { ...this.#claimed, step: name, stepAttempts: attempts, ending: undefined, cause: undefined };
    if (ending === 'timed-out' && own.timeoutMs !== undefined && this.#isLastAttempt()) this.#fail(name, timeoutError(own.timeoutMs));
    if (attempt > (attempts ?? workerAttempts)) {
      if (cause === undefined) this.#interrupt(new NoAttemptsLeft());
      // The last attempt has failed under a higher limit.
      this.#fail(name, Object.assign(new Error(`no attempts are left after attempt ${attempt - 1}`), cause));
    }
    // The claim after another crash would end the job, unless it can read that this step has more attempts than the worker.
    if (attempt > workerAttempts && stepAttempts === undefined) this.#interrupt(new Restart());
    if (own.timeoutMs !== undefined) this.#limitTime(own.timeoutMs);
  }

  async #store(name: string, facts: StepFacts): Promise<unknown> {
    return this.#advance(await this.#trail.add(name, this.#encode(name, facts)));
  }

  #encode(name: string, facts: StepFacts): Uint8Array {
    return this.#checked(name, () => this.#trail.encode(name, facts));
  }

  /** The next step gets all attempts and the whole timeout. */
  #advance(result: unknown): unknown {
    this.#throwIfInterrupted();
    this.#claimed = { ...this.#claimed, ...FIRST_ATTEMPT, steps: this.#trail.length };
    this.#unfinished = undefined;
    this.#limitTime();
    return result;
  }

  /** Replaces the present limit with a step's own, or else with the worker's. */
  #limitTime(ownMs?: number): void {
    const limitMs = ownMs ?? this.#worker.timeoutMs;
    this.#timer?.cancel();
    if (limitMs === undefined) return;
    this.#timer = this.#queue.session.env.timers.after(limitMs, () => {
      const error = this.#running.timeOut(limitMs);
      if (ownMs === undefined || !this.#isLastAttempt()) return this.#abandon(error);
      // The handler may catch this failure, but only under a new claim, which fences the function that is still running.
      this.#claimed = { ...this.#claimed, ending: 'timed-out' };
      this.#abandon(new Restart());
    });
  }

  #isLastAttempt(): boolean {
    const { attempt, stepAttempts, todo } = this.#claimed;
    return attempt >= (stepAttempts ?? attemptsOf(this.#worker, todo));
  }

  /** Only a failure that will not be retried lets the handler go on. */
  #fail(name: string, cause: unknown): never {
    this.#throwIfLost();
    const isFinal = cause instanceof PermanentError || this.#isLastAttempt();
    if (!isFinal || cause instanceof PostponeError || isCausedByClose(this.#queue.session, cause)) this.#interrupt(cause);
    const unstored = { kind: 'step', failure: `step "${name}" failed: ${describeError(cause).message}`, cause: identityOf(cause) } as const;
    this.#failure = { error: new StepError(name, unstored.failure, unstored.cause), cause, unstored };
    if (this.#unfinished?.timeoutMs !== undefined) this.#limitTime();
    throw this.#failure.error;
  }

  #timeAfter(name: string, delay: () => Duration | Time): number {
    return this.#checked(name, () => Math.ceil(dueTimeMs(delay(), this.#nowMs())));
  }

  /** A failure of `check` is a mistake that another attempt would repeat. */
  #checked<A>(name: string, check: () => A): A {
    try {
      return check();
    } catch (cause) {
      return this.#misuse(name, messageOf(cause), cause);
    }
  }

  #misuse(name: unknown, problem: string, cause?: unknown): never {
    this.#interrupt(
      new PermanentError(`step "${typeof name === 'string' ? name : typeof name}": ${problem}`, cause === undefined ? {} : { cause }),
    );
  }

  #unknown({ name }: Pick<StoredStep, 'name'>, difference: string, cause?: unknown): never {
    this.#interrupt(new UnknownStep(`it has stored the step "${name}", but ${difference}`, { cause }));
  }

  /** After a stall, the lease's deadline can have passed although its timer has not yet fired. Another worker may have the job. */
  #throwIfLost(): void {
    this.#throwIfStopped();
    const { lease } = this.#claimed;
    lease.signal.throwIfAborted();
    if (isLeaseOverdue(lease)) this.#interrupt(new Restart());
  }

  /** A step that was told to stop may have returned or failed early, so its outcome must not count. */
  #throwIfStopped(): void {
    this.#throwIfInterrupted();
    const { usedSignal } = this.#running;
    if (usedSignal?.aborted === true) this.#interrupt(usedSignal.reason);
  }

  #throwIfInterrupted(): void {
    if (this.#interruption !== undefined) throw this.#interruption.error;
  }

  #interrupt(error: unknown): never {
    throw this.end(error);
  }

  #abandon(error: unknown): void {
    this.#abandoned.reject(this.end(error));
  }

  #nowMs(): number {
    return this.#queue.session.env.clock.wallMs();
  }
}

function hasStepError(error: unknown): boolean {
  return withNestedErrors(error).some((each) => each instanceof StepError);
}
