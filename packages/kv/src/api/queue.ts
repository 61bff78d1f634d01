// The public types of job queues. `Queue` itself is in `./space.ts`, because it and `Space` refer to each other.
import type { Call, Claim } from './call.ts';
import type { Codec } from '../codecs/codec.ts';
import type { Time } from '../arguments/date.ts';
import type { Duration } from '../arguments/duration.ts';
import type { JobCountOptions } from './queue-listing.ts';

/** Options for {@link Store.queue}. Pass the same ones in every process that uses the queue. */
export interface QueueOptions<R> {
  /**
   * The codec for the values that handlers return. With it, {@link Queue.get} and {@link Queue.wait} report the result
   * of a finished job.
   *
   * @defaultValue results are ignored
   */
  readonly results?: Codec<R> | undefined;
  /**
   * How long a result is kept. Against etcd, it can be a tenth longer. It requires `results` or `steps`. With `steps`, it is also
   * how long the `id` of a finished job stays taken, so that a repeated `send` does not repeat the steps.
   *
   * @defaultValue `'1h'`, or `'1d'` with `steps`
   */
  readonly keep?: Duration | undefined;
}

/** Options for {@link Queue.send} and {@link Transaction.send}. */
export interface SendOptions {
  /** The job does not start before this time has passed, or before this date. */
  readonly delay?: Duration | Time | undefined;
  /**
   * An integer from -100 to 100. Among the jobs that are due, those with a higher priority start first.
   *
   * @defaultValue `0`
   */
  readonly priority?: number | undefined;
  /**
   * The name of a group, 1 to 256 bytes long. The jobs of a group run one at a time, in the order in which their sends were
   * committed, while other groups run beside them. A job that fails keeps its place until it is done or dead.
   *
   * It cannot be combined with `delay`, a `priority` other than 0, or `onDuplicate: 'replace'`.
   *
   * @defaultValue no group
   */
  readonly group?: string | undefined;
  /**
   * The ID of the job, at most 256 bytes long. By default, nothing is sent if the queue already has a job with this ID,
   * whether that job is unfinished, or is done and still {@link QueueOptions.keep | kept}. If it is dead, the call rejects.
   *
   * @defaultValue a unique ID
   */
  readonly id?: string | undefined;
  /**
   * What happens if the queue already has a job with this `id`.
   *
   * - `ignore`: nothing is sent. If that job is dead, the call rejects with {@link KvError} `conflict`, because no job would run.
   * - `throw`: nothing is sent, and the call rejects with {@link KvError} `conflict`.
   * - `replace`: the new job takes its place, with a full set of attempts. If it is running, this acts like `throw`,
   *   unless `followUp` is set. An unfinished job of a group is never replaced.
   *
   * @defaultValue `'ignore'`
   */
  readonly onDuplicate?: 'ignore' | 'throw' | 'replace' | undefined;
  /**
   * With `onDuplicate: 'replace'`, also replaces a job that is running. That run goes on, but its result is discarded. The
   * job then runs once more, with the last value that was sent and not before its `delay`. A failure of the replaced run is
   * not retried, but causes a warning and is the job's `error` until a run succeeds.
   *
   * @defaultValue `false`
   */
  readonly followUp?: boolean | undefined;
  /**
   * With `onDuplicate: 'replace'`, the longest time for which replacements put the job off. It counts from the first send since
   * the job last started. Pass it with every send, because one without it starts over.
   *
   * @defaultValue no limit
   */
  readonly maxDelay?: Duration | undefined;
}

/** Options for {@link Queue.send}. */
export interface QueueSendOptions extends SendOptions, Call {}

/** A running job. It is a {@link Claim} until its handler ends, so writes can be fenced with `holding: job`. */
export interface Job extends Claim {
  /** The ID that {@link Queue.send} returned. It is the same in every attempt. */
  readonly id: string;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /**
   * Whether the job will be dead if this attempt fails. A worker always sets it. It is optional so that a test can build a
   * job without it.
   */
  readonly isLastAttempt?: boolean;
  /**
   * When this run became due: at the send, at the time of its `delay` or its schedule, or at the end of a backoff or a sleep. A
   * worker always sets it too.
   */
  readonly due?: Date;
  /**
   * Publishes a JSON value, such as a percentage, that {@link Queue.get} reports until this attempt ends. Progress is
   * advisory: the promise also resolves if the write fails, so it need not be awaited.
   *
   * @throws `TypeError` if `value` is not JSON or is larger than 4 KiB.
   */
  progress(value: unknown): Promise<void>;
}

/** A failure of a job, as {@link WorkOptions.onFailure} receives it. */
export interface FailedAttempt<T> {
  /** The value that was sent, or undefined if the queue's codec cannot decode it. */
  readonly value: T | undefined;
  /** The job's ID, and the number of the attempt that failed. It is not a claim, because that has ended. */
  readonly job: { readonly id: string; readonly attempt: number };
  /**
   * What the handler or the codec has thrown. After a timeout or a crash it is a {@link KvError} `lost`, and for a result that
   * cannot be stored it is a {@link PermanentError}.
   */
  readonly error: unknown;
  /** True if the job is now dead. False if it will be retried, or if a follow-up has replaced it. */
  readonly isDead: boolean;
}

// `onFailure` has the type of a method, whose parameter is bivariant, so that `WorkOptions<T>` and a plain `WorkOptions` are
// assignable to each other.

/** The {@link WorkOptions} apart from `onDead`. `signal` stops the worker gracefully. */
export interface WorkerSettings<T = unknown> extends Call {
  /**
   * The maximum number of jobs that the worker runs at once.
   *
   * @defaultValue `1`
   */
  readonly concurrency?: number | undefined;
  /**
   * The maximum number of jobs that all workers of the queue run at once, up to 1,000. Pass the same number to every
   * worker. The jobs of a worker without this option are not counted.
   *
   * @defaultValue no limit
   */
  readonly globalConcurrency?: number | undefined;
  /**
   * The maximum number of attempts that all workers of the queue start in one window. The other jobs keep waiting in their
   * order. Pass the same limit to every worker. The jobs of a worker without this option are not counted.
   *
   * A window begins with its first job and runs on the workers' clocks. Windows are fixed, so twice the limit can start around
   * the end of one.
   *
   * @defaultValue no limit
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * kv.queue('queues/emails', text).work(console.log, { rateLimit: { limit: 100, window: '1m' } });
   * ```
   */
  readonly rateLimit?: { readonly limit: number; readonly window: Duration } | undefined;
  /**
   * The number of attempts before a job moves to {@link Queue.dead}. An attempt whose worker crashed counts only if the
   * job was running alone, so a job that kills its process does not use up the attempts of other jobs.
   *
   * @defaultValue `5`, and no limit for the job of a group
   */
  readonly attempts?: number | undefined;
  /**
   * Returns the delay before the next attempt, given the number and the error of the attempt that failed.
   *
   * @defaultValue 100 ms, 1 s, 5 s, 30 s, and then one minute
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * kv.queue('queues/emails', text).work(console.log, { backoff: (attempt) => `${2 ** attempt}s` });
   * ```
   */
  readonly backoff?: ((attempt: number, error: unknown) => Duration) | undefined;
  /**
   * The time limit of one attempt. When it elapses, `job.signal` aborts and the attempt fails. The worker does not wait
   * for a handler that ignores the signal.
   *
   * @defaultValue no limit
   */
  readonly timeout?: Duration | undefined;
  /**
   * Called once for each failure that this worker has stored, including the death of a job whose attempts were used up by
   * crashes. It may use the store, also during `close`, which waits for it. No job waits for it, and if it throws, that is
   * only a warning.
   *
   * A crash can skip the call. To act on every dead job, use {@link WorkOptions.onDead}.
   *
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * kv.queue('queues/emails', text).work(console.log, {
   *   onFailure: ({ job, error, isDead }) => console.error(job.id, isDead ? 'is dead' : 'will be retried', error),
   * });
   * ```
   */
  readonly onFailure?: { method(failure: FailedAttempt<T>): unknown }['method'] | undefined;
  /**
   * Makes the worker delete the queue's jobs that have been dead for this long, including those that died before the option was
   * set. A job can stay a tenth longer, or a second if that is more.
   *
   * @defaultValue dead jobs stay
   */
  readonly keepDead?: Duration | undefined;
  /**
   * The TTL of the worker's lease. If the worker crashes, others take over its jobs after at most this long. It does
   * not limit how long a job may run.
   *
   * @defaultValue `'30s'`
   */
  readonly ttl?: Duration | undefined;
}

/** A running queue worker. Disposing of it stops it from claiming jobs and waits for the running ones. */
export interface Worker extends AsyncDisposable {
  /**
   * Resolves when the worker has stopped. It rejects only after a failure that retrying cannot fix, such as a denied
   * permission. Like any unhandled rejection, that ends the process.
   */
  readonly ended: Promise<void>;
}

/**
 * The state of a job that is not done.
 *
 * - `waiting`: the job is due, and no worker has claimed it. That includes a job behind others of its group.
 * - `delayed`: the job is not due yet, because of its `delay`, the backoff after a failure, or a step that waits.
 * - `running`: a worker has claimed the job.
 * - `dead`: the job has used up its attempts, or failed with a {@link PermanentError}.
 */
export type JobState = 'waiting' | 'delayed' | 'running' | 'dead';

/** A job that is not done, as {@link Queue.get} and {@link Queue.list} report it. */
export interface JobStatus<T> {
  readonly id: string;
  readonly state: JobState;
  /** It is present if the job was sent with a `group`. */
  readonly group?: string;
  /** The value that was sent, or undefined if the queue's codec cannot decode it. */
  readonly value: T | undefined;
  readonly priority: number;
  /** When the job becomes or became due. It is undefined for a dead job. */
  readonly due: Date | undefined;
  /** The number of attempts so far, including a running one. */
  readonly attempts: number;
  /** The last value that the running attempt passed to {@link Job.progress}. */
  readonly progress: unknown;
  /** Why the job last failed, or undefined if it has not failed. */
  readonly error: JobFailure | undefined;
  /** The finished steps, in their order. It is present if the job has steps, except in a listing. */
  readonly steps?: readonly FinishedStep[];
  /** Like `steps`, and present only while the job sleeps or lacks a message. */
  readonly waitingFor?: PendingStep;
  readonly result?: undefined;
}

/** A job as {@link WorkOptions.onDead} receives it: what {@link Queue.get} returns once the transaction has committed. */
export interface DeadJob<T> extends JobStatus<T> {
  readonly state: 'dead';
  readonly error: JobFailure;
}

/** A step that a job will not run again. */
export interface FinishedStep {
  readonly name: string;
  /** The method of {@link StepJob}. A transaction is a `step`, and a `waitFor` is a `receive`. */
  readonly kind: 'step' | 'sleep' | 'receive';
  /** When it was stored: at the end of a `step`, and at the start of the other kinds. */
  readonly time: Date;
  /** What it has returned. It is also undefined for a message that the queue's codec cannot decode. */
  readonly result: unknown;
  /** The message of its {@link StepError}, if the handler has gone on after that. */
  readonly error?: string;
  /** Present for a wait that has timed out. */
  readonly timedOut?: true;
}

/** The sleep or the wait at which a job stands. */
export interface PendingStep {
  readonly name: string;
  readonly kind: 'sleep' | 'receive';
  /** When the sleep ends, or the wait times out. */
  readonly until: Date;
  /** Present for a `waitFor`: the names of the messages that end it. */
  readonly messages?: readonly string[];
}

/** Options for {@link StepQueue.notify} and {@link Transaction.notify}. */
export interface MessageOptions {
  /**
   * Tells this message from others of its name, in 1 to 256 bytes. A job takes each ID once, so the call is safe to repeat.
   * Pass it if the job waits for one name several times.
   */
  readonly messageId?: string | undefined;
}

/** What {@link Transaction.notify} needs of a {@link StepQueue}. */
export interface MessageTarget<M> {
  /** The queue's option `messages`. */
  readonly messages: MessageCodecs<M> | undefined;
}

/** A codec for each name of a message. */
export type MessageCodecs<M> = { readonly [N in keyof M]: Codec<M[N]> };

/** A job that is done and whose result is still kept. The store retains nothing else about it. */
export interface JobResult<R> {
  readonly id: string;
  readonly state: 'done';
  /** The value that the handler returned. */
  readonly result: R;
  readonly group?: undefined;
  readonly value?: undefined;
  readonly priority?: undefined;
  readonly due?: undefined;
  readonly attempts?: undefined;
  readonly progress?: undefined;
  readonly error?: undefined;
  readonly steps?: undefined;
  readonly waitingFor?: undefined;
}

/** The recorded reason of a failed attempt. */
export interface JobFailure {
  /** The error's message, truncated to 1,000 characters. */
  readonly message: string;
  /** The error's stack trace and those of its causes, truncated to 4,000 characters. It is empty if there is none. */
  readonly stack: string;
  readonly time: Date;
}

/** The number of jobs in each {@link JobState}, at one revision. */
export interface QueueCounts extends Readonly<Record<JobState, number>> {
  /** See {@link Queue.pause}. */
  readonly paused: boolean;
}

/** Options for {@link Queue.schedule}. */
export interface ScheduleOptions {
  /** A cron expression with five fields, or six if the first is for seconds, or a nickname such as `@daily`. */
  readonly cron: string;
  /**
   * The IANA time zone of the expression, such as `Europe/Paris`.
   *
   * @defaultValue `'UTC'`
   */
  readonly timeZone?: string | undefined;
  /** The priority of each job. See {@link SendOptions.priority}. */
  readonly priority?: number | undefined;
}

/** A repeating job, as {@link Queue.schedules} reports it. */
export interface Schedule {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly priority: number;
  /** When the next job is due. */
  readonly next: Date;
}

/** The methods of a {@link Queue}, apart from its listings. */
export interface QueueMethods<T, R> {
  /**
   * Enqueues a job. To enqueue a job atomically with other writes, use {@link Transaction.send}.
   *
   * @returns The ID of the job.
   */
  send(value: T, options?: QueueSendOptions): Promise<string>;
  /** See {@link Queue.work}. */
  work(handler: (value: T, job: Required<Job>) => R | Promise<R>, options?: WorkerSettings<T>): Worker;
  /**
   * Returns the state of a job. It is undefined if the job was never sent, was cancelled, or is done and has no result
   * that is still kept.
   *
   * @throws {@link KvError} `unreadable` if the result cannot be decoded.
   */
  get(id: string, options?: Call): Promise<JobStatus<T> | JobResult<R> | undefined>;
  /**
   * Waits until a job is done, dead or cancelled, and then returns what {@link Queue.get} returns.
   *
   * @example
   * ```ts
   * import { json } from 'distrokv';
   *
   * const doubles = kv.queue('queues/doubles', json<number>(), { results: json<number>() });
   * doubles.work(async (value) => value * 2);
   * const job = await doubles.wait(await doubles.send(21));
   * console.log(job?.result); // 42
   * ```
   */
  wait(id: string, options?: Call): Promise<JobStatus<T> | JobResult<R> | undefined>;
  /** Counts the jobs in each state: those of the whole queue, or those of one `group`. */
  counts(options?: JobCountOptions): Promise<QueueCounts>;
  /**
   * Returns how long the oldest `waiting` job has been due, in milliseconds by the caller's clock, or 0 if no job is waiting.
   * A delay or a backoff does not count. The time behind other jobs of a group does, and so does a pause.
   */
  oldestWaitingMs(options?: Call): Promise<number>;
  /**
   * Removes a waiting, delayed, running or dead job. For a running job, `job.signal` aborts within about a second, and
   * writes with `holding: job` fail at once. If the job is in a group, no worker starts the next job of that group until the
   * handler has ended or timed out, or its worker has lost its lease.
   *
   * @returns Whether there was such a job.
   */
  cancel(id: string, options?: Call): Promise<boolean>;
  /**
   * Enqueues a dead job again, with the same ID and priority and a full set of attempts. A job of a group joins the end of
   * that group.
   *
   * @returns Whether there was such a dead job.
   * @throws {@link KvError} `too-large` if the job and its keys exceed the limit on a request. The job then stays dead.
   */
  retry(id: string, options?: Call): Promise<boolean>;
  /**
   * Makes a delayed job due at once. A job that sleeps wakes, and one that waits for a message times out.
   *
   * @returns Whether the job was delayed.
   * @throws {@link KvError} `too-large`, as `retry` does.
   */
  runNow(id: string, options?: Call): Promise<boolean>;
  /** Stops all workers from claiming jobs until {@link Queue.resume}. Running jobs finish, and `send` still works. */
  pause(options?: Call): Promise<void>;
  /** Lets the workers of a paused queue claim jobs again. */
  resume(options?: Call): Promise<void>;
  /**
   * Creates or replaces a repeating job. The queue's workers send `value` once for each time that matches the cron
   * expression. Times that pass while no worker runs, or while the queue is paused, result in a single job.
   *
   * It is safe to call this at every start of every process: an unchanged expression keeps its next time.
   *
   * @throws `TypeError` if the expression or the time zone is invalid, or if the expression matches no future time.
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const reports = kv.queue('queues/reports', text);
   * await reports.schedule('weekly', 'sales', { cron: '0 8 * * MON', timeZone: 'Europe/Paris' });
   * ```
   */
  schedule(name: string, value: T, options: ScheduleOptions & Call): Promise<void>;
  /**
   * Deletes a schedule. The jobs that it has already sent remain.
   *
   * @returns Whether the schedule existed.
   */
  unschedule(name: string, options?: Call): Promise<boolean>;
  /** Returns the schedules of the queue, ordered by name. */
  schedules(options?: Call): Promise<Schedule[]>;
}
