// The public interface of a store: the root space, plus locks, elections, semaphores and queues. The implementations
// are in `coordination/` and `queue/`.
import type { Call, Claim } from './call.ts';
import type { Codec } from '../codecs/codec.ts';
import type { Duration } from '../arguments/duration.ts';
import type { RateLimit, RateLimitOptions } from './rate-limit.ts';
import type { StepQueue, StepQueueOptions } from './queue-steps.ts';
import type { QueueOptions } from './queue.ts';
import type { Queue, Space } from './space.ts';

/**
 * A key-value store, embedded (`open`) or remote ({@link connect}). It is the root {@link Space}, with string keys and
 * values, and adds the coordination primitives.
 *
 * Each primitive keeps its state in ordinary keys under `name/`, which are visible to listings. Keep these names apart
 * from your data, for example under `locks/`.
 */
export interface Store extends Space<string>, AsyncDisposable {
  /**
   * Acquires a distributed lock, waiting in FIFO order. It is not reentrant, and it is compatible with
   * `etcdctl lock NAME`. The names `a` and `a/b` are independent, although etcd's own clients wait for both.
   *
   * A process that pauses for longer than the TTL loses the lock, and `lock.signal` aborts. Use `holding` to fence the
   * writes that the lock protects.
   *
   * @throws {@link KvError} `busy` if `wait` elapses, or `lost` if the caller's key is deleted or its lease expires
   * while it waits.
   * @example
   * ```ts
   * const lock = await kv.lock('locks/report', { wait: '5s' });
   * try {
   *   await kv.set('report', 'done', { holding: lock });
   * } finally {
   *   await lock.release();
   * }
   * ```
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /**
   * Campaigns in a leader election and resolves when this caller is the leader. Observers see `value`. It is compatible
   * with `etcdctl elect NAME`.
   *
   * @throws {@link KvError} `busy` or `lost`, as for {@link Store.lock}.
   * @example
   * ```ts
   * const leadership = await kv.elect('elections/scheduler', 'host-7');
   * await kv.set('schedule', 'hourly', { holding: leadership });
   * await leadership.release(); // Resigns.
   * ```
   */
  elect(name: string, value: string, options?: LockOptions): Promise<Lead>;
  /**
   * Yields the value of an election's current leader, and again whenever the leader or its value changes. Intermediate
   * values may be skipped, but the latest never is. The loop ends when the store is closed.
   *
   * @example
   * ```ts
   * for await (const leader of kv.observe('elections/scheduler')) console.log(leader);
   * ```
   */
  observe(name: string, options?: Call): AsyncIterable<string>;
  /**
   * Acquires one of the `size` slots of a distributed semaphore. All callers should pass the same `size`.
   *
   * @throws {@link KvError} `busy` or `lost`, as for {@link Store.lock}.
   * @example
   * ```ts
   * const slot = await kv.semaphore('semaphores/uploads', 5);
   * try {
   *   console.log(`uploading in slot ${slot.slot}`);
   * } finally {
   *   await slot.release();
   * }
   * ```
   */
  semaphore(name: string, size: number, options?: LockOptions): Promise<Slot>;
  /**
   * Runs `job` under a lock, unless some process has already completed it. Completion is remembered for `keep`. If the
   * job throws or its process crashes, the next caller runs it again.
   *
   * @returns True if the job ran in this call, and false if it was already complete.
   * @throws The job's own error, or {@link KvError} `lost` if the lock was lost before completion was recorded.
   * @example
   * ```ts
   * const ran = await kv.once('reports/2026-01-05', async () => console.log('sending'), { keep: '7d' });
   * ```
   */
  once(name: string, job: (held: Claim) => Promise<void>, options: { readonly keep: Duration } & Call): Promise<boolean>;
  /**
   * Counts a call against a limit that all processes share, and returns whether it is allowed. The count is kept in the
   * key `name`, which expires at the end of the window. Calls that are not allowed do not extend the window.
   *
   * @throws {@link KvError} `unreadable` if the key holds something other than a counter.
   * @example
   * ```ts
   * const { allowed, retryAfterMs } = await kv.rateLimit('limits/login/ada', { limit: 5, window: '1m' });
   * if (!allowed) console.log(`try again in ${Math.ceil(retryAfterMs / 1000)} s`);
   * ```
   */
  rateLimit<Stub = false>(name: string, options: RateLimitOptions): Promise<RateLimitOf<Stub>>;
  /**
   * Lets a stub of this method leave out `resetAfterMs`. The compiler reads `Stub` as `any` when it assigns to an
   * overloaded method, and as `false` in a call.
   */
  rateLimit<Stub = false>(name: string, options: RateLimitOptions): Promise<RateLimitOf<Stub>>;
  /** Returns the job queue with this name, whose jobs continue where they stopped. This makes no request. */
  queue<T, R = unknown, M = Record<string, unknown>>(name: string, values: Codec<T>, options: StepQueueOptions<R, M>): StepQueue<T, R, M>;
  /**
   * Returns the job queue with this name. This makes no request.
   *
   * @example
   * ```ts
   * import { json } from 'distrokv';
   *
   * const emails = kv.queue('queues/emails', json<{ to: string }>());
   * await emails.send({ to: 'ada@example.com' });
   * emails.work(async ({ to }) => console.log('sending to', to));
   * ```
   */
  queue<T, R = unknown>(name: string, values: Codec<T>, options?: QueueOptions<R>): Queue<T, R>;
  /**
   * Saves a consistent snapshot of the whole store to a file on this machine, while other calls continue. It has every write
   * that was acknowledged before the call. `distrokv snapshot restore` turns the file into a data directory.
   *
   * An existing file is replaced only by a complete snapshot. The call has no timeout. On a cluster with authentication,
   * it needs the role `root`.
   *
   * @throws {@link KvError} `refused` if the file cannot be written (see `cause`).
   * @example
   * ```ts
   * await kv.saveSnapshot('./snapshot.db');
   * ```
   */
  saveSnapshot(path: string, options?: Call): Promise<void>;
  /**
   * Erases what has been deleted. It discards all history, and rewrites the files of every member, so that none holds a key or a
   * value that was deleted or overwritten before the call. Other calls continue. Earlier snapshots keep the data, and so does a
   * backup until its `keep` has passed.
   *
   * It takes time in proportion to the size of the store. On a cluster with authentication, it needs the role `root`.
   *
   * @throws {@link KvError} `refused` if a member cannot take part or cannot finish, and on etcd. With `maybeApplied`, the history
   * may be gone even so. It is always safe to call it again.
   * @example
   * ```ts
   * await kv.delete('customers/17');
   * await kv.purge();
   * ```
   */
  purge(options?: Call): Promise<void>;
  /**
   * Resolves once every write that resolved before the call would survive a power failure. Only a store that was opened with
   * `sync: 'periodic'` has to wait for that. On any other store, this makes no request.
   *
   * @throws {@link KvError} `unreachable` with the reason `stopped` if the disk has failed, so that writes may be lost.
   * @example
   * ```ts
   * await kv.set('orders/17', 'paid');
   * await kv.sync();
   * ```
   */
  sync(options?: Call): Promise<void>;
  /**
   * Lets `close` be passed as a callback, whose arguments it ignores. The compiler reads `Ignored` as `any` when it
   * assigns an overloaded function, and as `never` in a call.
   */
  close<Ignored extends never>(...ignored: Ignored[]): Promise<void>;
  /**
   * Waits for running queue jobs, `once` jobs and transactions, which can still use the store. Then it rejects new calls
   * with `closed`, finishes the accepted ones, releases the remaining locks, leaderships and slots, and closes the store.
   * Calling it again waits for the first call.
   *
   * From the moment it is called, a retry or a wait for a lock that has lasted 5 s rejects with `closed`, so a full or
   * unreachable store cannot block it.
   *
   * @example
   * ```ts
   * process.once('SIGTERM', () => void kv.close({ timeout: '20s' }));
   * ```
   */
  close<_Ignored extends never>(options?: CloseOptions): Promise<void>;
}

type RateLimitOf<Stub> = Stub extends false ? RateLimit : Omit<RateLimit, 'resetAfterMs'>;

/** Options for {@link Store.close}. */
export interface CloseOptions {
  /**
   * How long to wait for running work, which then includes the holders of locks and slots. At the deadline, the `signal`
   * of every job and lock aborts, and unfinished jobs return to their queues without using an attempt. `close` waits at
   * most 2 s more. If work is still running then, the locks stay held until their TTLs end. An embedded store then waits
   * for its disk, unless one file operation has taken 5 s, or 30 s without a timeout.
   *
   * @defaultValue no limit for queue jobs, and 30 s more for everything else
   */
  readonly timeout?: Duration | undefined;
}

/** Options for {@link Store.lock}, {@link Store.elect} and {@link Store.semaphore}. `signal` cancels only the wait. */
export interface LockOptions extends Call {
  /**
   * The TTL of the holder's lease, rounded up to whole seconds. The lease is renewed automatically. If the process
   * crashes, the lock is released after at most this long.
   *
   * @defaultValue `'60s'`
   */
  readonly ttl?: Duration | undefined;
  /**
   * How long to wait for other holders before rejecting with `busy`. `'0s'` tries once.
   *
   * @defaultValue no limit
   */
  readonly wait?: Duration | undefined;
}

/** A held lock. It lasts until it is released or lost. Disposing of it releases it, so it works with `await using`. */
export interface Lock extends Claim, AsyncDisposable {
  /** Releases the lock. It is safe to call this more than once. */
  release(): Promise<void>;
}

/** The leadership of an election, as returned by {@link Store.elect}. Release it to resign. */
export interface Lead extends Lock {
  /**
   * Changes the value that observers see, without a new election.
   *
   * @throws {@link KvError} `lost` if the caller is no longer the leader.
   */
  proclaim(value: string): Promise<void>;
}

/** A held semaphore slot, as returned by {@link Store.semaphore}. */
export interface Slot extends Lock {
  /** The index of the slot, from 0 to `size - 1`. Fencing tokens are comparable only within one slot. */
  readonly slot: number;
}
