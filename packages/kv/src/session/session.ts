// The state that all parts of one store share: the client, the environment, the lease pool and the shutdown sequence.
import { type Client, type Pipeline, type keyspb, isThrottled, retry } from '@distrokv/client';
import { type Env, allowManyListeners } from '@distrokv/env';
import { KvError, asKvError, type LimitRemedies } from '../errors/errors.ts';
import { CancelScope } from '../common/cancel-scope.ts';
import { GetBatcher } from './get-batcher.ts';
import { KeysService } from './keys-service.ts';
import { LeasePool } from './lease-pool.ts';
import { KeyOrder } from '../order/key-order.ts';
import type { WriteCall } from '../order/pipeline.ts';
import { Shutdown } from './shutdown.ts';
import { type PeekRange, ShortRanges } from './short-ranges.ts';
import type { Call } from '../api/call.ts';
import { type Expiry, type Ttl, type TtlClock, toExpiry } from '../arguments/ttl.ts';

/** The longest period of a timer. A check that comes early does no harm. */
const MAX_IDLE_MS = 2 ** 31 - 1;

/** The part of a caller's options that is passed to the client. */
interface SignalOption {
  readonly signal?: AbortSignal;
  readonly isExactlyOnce?: boolean;
  readonly pipeline?: Pipeline | undefined;
  readonly position?: number | undefined;
  readonly timeoutMs?: number;
}

/** See `Session.mayPeek`. */
const READS_PER_REQUEST = 64;
const MIN_TIMEOUT_MS = 1000;
const NO_SIGNAL: SignalOption = {};
const EXACTLY_ONCE: SignalOption = { isExactlyOnce: true };

/**
 * `close` waits for running jobs, and jobs call the store. During shutdown, a call that retries or waits for a lock
 * therefore gives up once it has lasted this long. That is enough to ride out a leader election.
 */
export const SHUTDOWN_GRACE_MS = 5000;

/**
 * The fast path of an embedded store: synchronously looks up the latest value of `key[0, end)` in memory. Returns
 * undefined if the caller must make a regular request.
 */
export type Peek = (key: Uint8Array, end: number) => Peeked | 'absent' | undefined;

/** Like `Peek`, for the result of `Client.expiries`. */
export type PeekExpiry = (key: Uint8Array) => keyspb.KeyExpiry | undefined;

/** A borrowed result, valid until the next call to the store. The value is `bytes[start, end)`. */
export interface Peeked {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly modRevision: number;
  /** The current revision of the store. Without it, transactions make regular requests. */
  readonly revision?: number;
  /** The lease of the key, or 0. Without it and the next two, a call that needs more than the value makes a regular request. */
  readonly lease?: bigint;
  /** The revision at which the key was created. */
  readonly createRevision?: number;
  /** The number of writes to the key since then, from 1. */
  readonly version?: number;
}

interface SessionOptions {
  readonly batchGets?: boolean | undefined;
  readonly peek?: Peek | undefined;
  readonly peekRange?: PeekRange | undefined;
  readonly peekExpiry?: PeekExpiry | undefined;
  readonly probe?: (() => Promise<unknown>) | undefined;
  readonly sync?: (() => Promise<void>) | undefined;
  readonly rehearses?: boolean | undefined;
  readonly ttlClock?: TtlClock | undefined;
  readonly limitRemedies?: LimitRemedies | undefined;
}

/**
 * A call of a store normally passes through its session at two levels. The public call enters with `accept`, so that `close` can wait
 * for it. Its requests go through `read` or `write`, which convert errors and keep the process alive meanwhile. In an embedded store,
 * the `peek` methods read from memory without a request.
 */
export class Session {
  readonly client: Client;
  readonly env: Env;
  readonly keys: KeysService;
  readonly leases: LeasePool;
  /** The names of the rate limits that were used up at their last call, and are read before they are incremented. It is only a cache. */
  readonly fullRateLimits: Set<string> = new Set();
  readonly order: KeyOrder;
  readonly shutdown: Shutdown;
  /** See `Shutdown.workers`. */
  readonly workers: Shutdown['workers'];
  /** Aborts with a KvError `closed` as soon as `close` is called. Requests are still served until `closed` aborts. */
  readonly closing: AbortSignal;
  /** Aborts with a KvError `closed` at the deadline of `close`. Running work then has a second to stop. */
  readonly overdue: AbortSignal;
  /** Aborts with a KvError `closed` once `close` has finished the accepted calls. Requests fail from then on. */
  readonly closed: AbortSignal;
  /** For each contended key, in hex, the local queue of writers. See `ConflictRetries`. */
  readonly keyLocks: Map<string, { readonly tail: Promise<void>; readonly waiters: Set<() => void> }> = new Map();
  /** See `StoreParts.sync`. A fence must wait for it, because a power failure could otherwise issue the same one again. */
  readonly sync: SessionOptions['sync'];
  /** See `StoreParts.rehearses`. */
  readonly rehearses: boolean;
  /** See `StoreParts.limitRemedies`. */
  readonly limitRemedies: SessionOptions['limitRemedies'];
  /** Undefined unless the store is embedded. */
  readonly shortRanges: ShortRanges | undefined;
  /** Undefined without the option `batchGets`. */
  readonly gets: GetBatcher | undefined;
  readonly #peek: Peek;
  readonly #peekExpiry: PeekExpiry | undefined;
  readonly #ttlClock: TtlClock;
  /** Keeps the process alive between its `begin` and `end`. It is undefined after `close`, so that abandoned work cannot do that. */
  #stay: Env['stay'];
  /** The number of unsettled calls of `keepProcessAlive`. */
  #liveWork = 0;
  #reads = 0;

  constructor(
    client: Client,
    env: Env,
    {
      batchGets = false,
      peek = () => undefined,
      peekRange,
      peekExpiry,
      probe,
      sync,
      rehearses = false,
      ttlClock = 'wall',
      limitRemedies,
    }: SessionOptions = {},
  ) {
    this.client = client;
    this.env = env;
    this.#stay = env.stay;
    this.keys = new KeysService(this);
    this.#ttlClock = ttlClock;
    this.leases = new LeasePool(this);
    this.order = new KeyOrder(this);
    this.gets = batchGets ? new GetBatcher(this) : undefined;
    this.#peek = peek;
    this.#peekExpiry = peekExpiry;
    this.shortRanges = peekRange && new ShortRanges(peekRange, env.timers);
    this.sync = sync;
    this.rehearses = rehearses;
    this.limitRemedies = limitRemedies;
    this.shutdown = new Shutdown(env, probe);
    this.workers = this.shutdown.workers;
    this.closing = this.shutdown.closing;
    this.overdue = this.shutdown.overdue;
    this.closed = this.shutdown.closed;
  }

  /** See `Shutdown.run`. */
  async close(timeoutMs: number | undefined): Promise<void> {
    await this.keepProcessAlive(() => this.shutdown.run(timeoutMs));
    if (this.#liveWork > 0) this.#stay?.end();
    this.#stay = undefined;
  }

  /** The entry of a public call. It rejects with `closed`, or runs `call` and makes `close` wait for it. */
  accept<A>(call: () => Promise<A>): Promise<A> {
    return this.shutdown.isAccepting ? this.shutdown.calls.run(call) : Promise.reject(this.closing.reason as Error);
  }

  /** Like `accept`, for a call that makes further public calls, or runs a callback that may. */
  acceptWork<A>(call: () => Promise<A>): Promise<A> {
    // Overlapping calls that arrive during the shutdown must not keep the store open.
    return this.closing.aborted ? this.accept(call) : this.shutdown.callbacks.run(call);
  }

  /** The entry of a public call that `close` ends instead of waiting for it. */
  throwIfNotAccepting(signal?: AbortSignal): void {
    if (!this.shutdown.isAccepting) this.closing.throwIfAborted();
    this.throwIfCancelled(signal);
  }

  /** Makes `close` wait for `work` before it closes the client. `work` must end soon after `closed` aborts. */
  finishBeforeClose<A>(work: Promise<A>): Promise<A> {
    return this.shutdown.cleanups.run(() => this.keepProcessAlive(() => work));
  }

  /**
   * Throws the reason of `stopping` if that is aborted and a call that began at `startedMs` has used up its grace
   * period.
   */
  checkGrace(startedMs: number, stopping: AbortSignal = this.closing): void {
    if (this.env.clock.monotonicMs() - startedMs >= SHUTDOWN_GRACE_MS) stopping.throwIfAborted();
  }

  /** Validates a `ttl` option. Throws a TypeError if it is invalid. */
  expiryOf(ttl: Ttl | undefined, optionName?: string): Expiry | undefined {
    return ttl === undefined ? undefined : toExpiry(ttl, this.#ttlClock, optionName);
  }

  /** See `Peek`. Throws like `throwIfNotAccepting`. */
  peek(key: Uint8Array, end: number, signal?: AbortSignal): ReturnType<Peek> {
    this.throwIfNotAccepting(signal);
    return this.#peek(key, end);
  }

  /** Like `peek`, within a call that has been accepted. */
  peekAccepted(key: Uint8Array, signal?: AbortSignal): ReturnType<Peek> {
    this.throwIfStopped(signal);
    return this.#peek(key, key.length);
  }

  /** Like `peekAccepted`, for the key's own expiry. */
  peekExpiry(key: Uint8Array, signal?: AbortSignal): ReturnType<PeekExpiry> {
    this.throwIfStopped(signal);
    return this.#peekExpiry?.(key);
  }

  /**
   * Returns false for one read in `READS_PER_REQUEST`, which must then make a regular request. On a shared store, that request lets
   * timers run and the other processes be served, so that a loop which polls for a change can end.
   */
  mayPeek(): boolean {
    return ++this.#reads % READS_PER_REQUEST !== 0;
  }

  /** Runs a request that has no side effects. Like `write`, it converts client errors to KvErrors. */
  read<A>(options: Call, request: (signal: SignalOption) => Promise<A>): Promise<A> {
    return this.#call(options, false, request);
  }

  /** Like `read`, for one of the many requests of a bulk call. It waits out a rate limit, however long that takes. */
  readInBulk<A>(options: Call, request: (signal: SignalOption) => Promise<A>): Promise<A> {
    const onRetry = (): void => this.closed.throwIfAborted();
    return this.read(options, (call) => retry(this.env, () => request(call), { ...call, shouldRetry: isThrottled, onRetry }));
  }

  /** The write is applied exactly once if `request` passes its argument on. A branch that writes must not also read. */
  write<A>(options: WriteCall, request: (signal: SignalOption) => Promise<A>): Promise<A> {
    this.gets?.flush();
    return this.#call(options, true, request);
  }

  /** This is not an async function, which would allocate more than `then` with shared handlers does (see `WaitGroup.run`). */
  #call<A>(
    { signal, pipeline, position, deadlineMs }: WriteCall,
    isWrite: boolean,
    request: (signal: SignalOption) => Promise<A>,
  ): Promise<A> {
    this.env.stay?.begin();
    try {
      this.throwIfStopped(signal);
      let options = isWrite ? EXACTLY_ONCE : NO_SIGNAL;
      if (signal !== undefined || pipeline !== undefined || deadlineMs !== undefined) {
        const remaining = deadlineMs !== undefined && { timeoutMs: this.timeoutUntil(deadlineMs) };
        options = { ...(signal && { signal: allowManyListeners(signal) }), ...remaining, isExactlyOnce: isWrite, pipeline, position };
      }
      return request(options).then(this.#endCall, this.#failCall);
    } catch (error) {
      return Promise.reject(error as Error).catch(this.#failCall);
    }
  }

  readonly #endCall = <A>(result: A): A => {
    this.env.stay?.end();
    return result;
  };

  readonly #failCall = (error: unknown): never => {
    throw asKvError(this.#endCall(error), this.limitRemedies);
  };

  /** Returns the timeout of a further request of a call. It leaves a healthy cluster the time to respond. */
  timeoutUntil(deadlineMs: number): number {
    const leastMs = Math.min(MIN_TIMEOUT_MS, this.client.requestTimeoutMs ?? Infinity);
    return Math.max(leastMs, Math.ceil(deadlineMs - this.env.clock.monotonicMs()));
  }

  /** Keeps the process from exiting until `work` settles or `close` ends. */
  async keepProcessAlive<A>(work: () => Promise<A>): Promise<A> {
    if (this.#liveWork++ === 0) this.#stay?.begin();
    try {
      return await work();
    } finally {
      if (--this.#liveWork === 0) this.#stay?.end();
    }
  }

  /** Throws KvError `closed` if the store is closed, or `cancelled` if the signal has aborted. */
  throwIfStopped(signal?: AbortSignal): void {
    if (this.shutdown.isClosed) this.closed.throwIfAborted();
    this.throwIfCancelled(signal);
  }

  /**
   * Throws KvError `cancelled` if the signal has aborted. Change loops use this because they end quietly when the
   * application closes the store.
   */
  throwIfCancelled(signal?: AbortSignal): void {
    if (signal?.aborted === true) throw new KvError('cancelled', 'the call was cancelled', { cause: signal.reason });
  }

  /** Awaits a promise that other calls share. The signal cancels only this caller's wait. */
  async awaitShared<A>(shared: Promise<A>, { signal }: Call): Promise<A> {
    if (signal === undefined) return shared;
    using scope = new CancelScope(this.env.timers, this.closed, signal);
    await Promise.race([shared, scope.whenAborted]);
    this.throwIfStopped(signal);
    return await shared;
  }

  /** Resolves after `ms`, or as soon as the signal aborts or the store is closed. */
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    using scope = new CancelScope(this.env.timers, this.closed, signal);
    scope.abortAfter(ms);
    await scope.whenAborted;
  }

  /** Like `sleep`, between the rounds of a background check. Its periodic timer lets a test's clock skip idle time. */
  async idle(ms: number, signal: AbortSignal): Promise<void> {
    using scope = new CancelScope(this.env.timers, this.closed, signal);
    const timer = this.env.timers.every(Math.min(ms, MAX_IDLE_MS), () => scope.abortAfter(0));
    await scope.whenAborted;
    timer.cancel();
  }
}
