// The public types of a queue whose jobs have steps.
import type { Call } from './call.ts';
import type { Json } from '../codecs/json.ts';
import type { Time } from '../arguments/date.ts';
import type { Duration } from '../arguments/duration.ts';
import type { Queue, Transaction, WorkOptions } from './space.ts';
import type { TemporalValue } from '../arguments/temporal.ts';
import type { Job, MessageCodecs, MessageOptions, MessageTarget, QueueOptions, Worker } from './queue.ts';

/** Options for {@link Store.queue} that give its jobs steps. Pass the same ones in every process that uses the queue. */
export interface StepQueueOptions<R, M> extends QueueOptions<R> {
  /** Makes each job a {@link StepJob}. A worker without this option never runs such a job. */
  readonly steps: true;
  /**
   * The names of the messages that a job can receive, each with its codec.
   *
   * @defaultValue any name, with any JSON value
   */
  readonly messages?: MessageCodecs<M> | undefined;
}

/** Options for {@link StepJob.step} and {@link StepJob.transaction}. Each replaces the worker's option of its name for that step. */
export interface StepOptions {
  /** The number of attempts before the step rejects with a {@link StepError}. */
  readonly attempts?: number | undefined;
  /** Returns the delay before the next attempt, given the number and the error of the attempt that failed. */
  readonly backoff?: ((attempt: number, error: unknown) => Duration) | undefined;
  /**
   * The time limit of one attempt. When it elapses, `job.signal` aborts and the attempt fails. After the last attempt, the step
   * rejects with a {@link StepError} whose `code` is `lost`.
   */
  readonly timeout?: Duration | undefined;
}

/** What {@link StepJob.waitFor} returns: one of the messages `N`, whose `name` tells the type of its `value`. */
export type ReceivedMessage<M, N extends keyof M = keyof M> = { [K in N]: { readonly name: K; readonly value: M[K] } }[N];

/**
 * A job that continues after its last finished step. The handler runs from the top each time, and must reach the same steps in
 * the same order. Await one of these methods at a time, each with a name of its own. Otherwise the job is dead at once.
 *
 * The worker's `attempts` and `timeout`, and the job's `attempt`, apply to each step. A method rejects only with a {@link StepError},
 * if its step has failed for good. Before a retry, a sleep or a wait, its promise stays pending and `signal` aborts. So neither
 * `catch` nor `finally` runs then.
 *
 * @typeParam M - The type of each message, by name.
 */
export interface StepJob<M = Record<string, unknown>> extends Required<Job> {
  /**
   * Calls `run` and stores its result, which later runs of the handler get instead. Every run gets a copy, without any methods,
   * except that Temporal values keep their type.
   * A crash before the result is stored repeats `run`. If the job's results would exceed 256 KiB, the job is dead, and nothing rejects.
   */
  step<A extends Json<A, TemporalValue>>(name: string, run: () => A | PromiseLike<A>, options?: StepOptions): Promise<A>;
  /** Like `step`, but the writes and the result are committed together, and so take effect exactly once. */
  transaction<A extends Json<A, TemporalValue>>(
    name: string,
    run: (tx: Transaction<string>) => A | PromiseLike<A>,
    options?: StepOptions,
  ): Promise<A>;
  /** Frees the worker, and continues after the duration or at the date. */
  sleep(name: string, delay: Duration | Time): Promise<void>;
  /** Returns the message of this name, which may have come earlier. It frees the worker until then, or returns undefined at the timeout. */
  receive<N extends keyof M & string>(name: N, options: { readonly timeout: Duration | Time }): Promise<M[N] | undefined>;
  /**
   * Like `receive`, for a wait with a name of its own. It takes the oldest of these `messages` that no earlier wait has taken, so a
   * loop can wait for the same message in each round.
   *
   * @param messages - One name, or up to 20.
   */
  waitFor<N extends keyof M & string>(
    name: string,
    messages: N | readonly N[],
    options: { readonly timeout: Duration | Time },
  ): Promise<ReceivedMessage<M, N> | undefined>;
}

/**
 * A queue whose jobs have steps. Its `send` does not accept `onDuplicate: 'replace'`.
 *
 * @example
 * ```ts
 * import { json, text } from 'distrokv';
 *
 * const trials = kv.queue('queues/trials', text, { steps: true, messages: { seats: json<number>() } });
 * trials.work(async (user, job) => {
 *   await job.step('welcome', () => console.log('welcome', user));
 *   const seats = await job.receive('seats', { timeout: '30d' });
 *   await job.transaction('upgrade', (tx) => tx.increment(`seats/${user}`, seats ?? 0));
 * });
 * await trials.notify(await trials.send('ada'), 'seats', 5);
 * ```
 */
export interface StepQueue<T, R = unknown, M = Record<string, unknown>> extends Queue<T, R>, MessageTarget<M> {
  /** Like {@link Queue.work}. */
  work(handler: (value: T, job: StepJob<M>) => R | Promise<R>, options?: WorkOptions<T>): Worker;
  /**
   * Gives a job a message for its `receive` or `waitFor`. A job keeps a message that comes early, or while it is dead.
   *
   * @returns Whether the job now has this message, so the call can be repeated. It is false if the job is done or does not exist,
   * or has another value for this `messageId`. It is also false once the `receive` of this name has timed out, unless there is a
   * `messageId` and a `waitFor` of the job has listed the name. Without a `messageId`, it is false if the job has another message of
   * this name.
   * @throws {@link KvError} `too-large` if the job's messages would exceed 1,000 or 256 KiB, and `conflict` if the job was sent
   * without the option `steps` and has not started, or if there is no `messageId` and a `waitFor` has taken an equal message.
   */
  notify<N extends keyof M & string>(id: string, name: N, value: M[N], options?: MessageOptions & Call): Promise<boolean>;
}
