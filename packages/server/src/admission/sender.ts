// Everything that one sender may use of a member. A sender is a user, or a connection while authentication is disabled.
//
// The limits of a user are replicated, but each member has its own buckets: sharing them would take a round trip per
// request. A refused request has no effect, and takes nothing from a bucket.
import { assert, quote, utf8 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { CallConnection, ServerCall } from '@distrokv/grpc';
import { ApiError, type Store } from '@distrokv/mvcc';
import type { quotapb } from '@distrokv/proto';
import { TokenBucket } from '../common/scheduling/token-bucket.ts';
import { tooManyRequests } from '../consensus/replica/errors.ts';
import { Account, type Budget } from './budget.ts';

/** The share of the log's time that a user with a rate limit gets, and what it may take at once. */
const APPLY_MS = { perSecond: 250, burst: 30 } as const;
/** Further debt is forgiven, so a write is throttled for at most 2 s, well within the usual timeouts. */
const MAX_DEBT_MS = 500;
/** The rate is more than a client causes that backs off, and the burst is more than it usually has in flight. */
const PROMPT_REFUSALS = { perSecond: 200, burst: 1000 } as const;
/** A random duration keeps the client's retries from arriving in waves. */
const REFUSAL_DELAY_MS = [600, 1400] as const;
/** A refusal that arrived after the call's deadline would leave its client with an unknown outcome. */
const DEADLINE_MARGIN_MS = 500;
/** etcd's Go client repeats a renewal no sooner than this. */
const RENEWAL_PERIOD_MS = 400;

export interface SenderHost {
  readonly env: Pick<Env, 'clock' | 'random' | 'timers'>;
  readonly store: Pick<Store, 'auth' | 'counts' | 'leases' | 'rateLimits'>;
}

export type SenderBudgets = Readonly<Record<'calls' | 'events', Budget>>;
type Timed = Pick<ServerCall, 'deadlineMs'> | undefined;

interface Buckets {
  /** A limit that is set again is a new object, and so starts with full buckets. */
  readonly limit: quotapb.RateLimit | undefined;
  readonly applyMs: TokenBucket | undefined;
  readonly refusals: TokenBucket;
  readonly requests: TokenBucket | undefined;
  readonly writtenBytes: TokenBucket | undefined;
}

export class Sender {
  /** Identifies it in queues that take turns. */
  readonly flow: string;
  /** Empty for a connection. */
  readonly user: string;
  watches = 0;
  /** The bytes of writes that have been admitted and not answered (history-shares.ts). */
  pendingWriteBytes = 0;
  /** The memory of a tenant's connections, calls and requests. */
  readonly calls: Account;
  /** The memory of events that its clients have not read (unsent-events.ts). */
  readonly events: Account;
  /** The oldest first (connections.ts). */
  readonly connections: Set<CallConnection> = new Set();
  readonly #host: SenderHost;
  #cachedBuckets: Buckets | undefined;
  readonly #renewed = new Set<bigint>();
  #renewedSinceMs = -Infinity;

  constructor(host: SenderHost, budgets: SenderBudgets, flow: string, user: string) {
    this.calls = new Account(budgets.calls);
    this.events = new Account(budgets.events);
    this.#host = host;
    this.flow = flow;
    this.user = user;
  }

  get limit(): quotapb.RateLimit | undefined {
    const { auth, rateLimits } = this.#host.store;
    return this.user === '' || !auth.isOn ? undefined : rateLimits.of(this.user);
  }

  /** A tenant is a user that has a rate limit, but not the root role. */
  get isTenant(): boolean {
    return this.limit !== undefined && this.#host.store.auth.rightsOf(this.user)?.isRoot !== true;
  }

  /** Whether forgetting it would lose nothing that matters. */
  get isIdle(): boolean {
    const held = this.watches + this.pendingWriteBytes + this.calls.bytes + this.events.bytes + this.connections.size;
    return held === 0 && this.limit === undefined;
  }

  get #nowMs(): number {
    return this.#host.env.clock.monotonicMs();
  }

  get #buckets(): Buckets {
    const { limit } = this;
    if (this.#cachedBuckets !== undefined && this.#cachedBuckets.limit === limit) return this.#cachedBuckets;
    const [nowMs, writeRate] = [this.#nowMs, limit?.limits?.maxWriteRate ?? 0];
    return (this.#cachedBuckets = {
      limit,
      applyMs: limit && new TokenBucket(APPLY_MS.perSecond, APPLY_MS.burst, nowMs),
      refusals: new TokenBucket(PROMPT_REFUSALS.perSecond, PROMPT_REFUSALS.burst, nowMs),
      requests: limit && new TokenBucket(limit.requestsPerSecond, limit.burst, nowMs),
      writtenBytes: writeRate === 0 ? undefined : new TokenBucket(writeRate, writeRate, nowMs),
    });
  }

  // --- Time. ---

  /** Records the time for which one of its commands has held up the log. Only a user with a rate limit is charged. */
  charge(ms: number): void {
    this.#buckets.applyMs?.charge(ms, this.#nowMs, MAX_DEBT_MS);
  }

  /** How long its next write must wait before it is proposed. */
  get throttleMs(): number {
    return this.#cachedBuckets?.applyMs?.isInDebt === true ? (this.#buckets.applyMs?.charge(0, this.#nowMs, MAX_DEBT_MS) ?? 0) : 0;
  }

  // --- Rates. ---

  /** Takes a token, and returns false if there is none. */
  takeRequest(): boolean {
    if (this.limit === undefined || this.#buckets.requests?.take(1, this.#nowMs) === 0) return true;
    this.countRejection('requests');
    return false;
  }

  /**
   * Admits a renewal and returns 0, or returns how long it must wait before it asks again. Refusing it would end the lease,
   * so renewals are free as long as they are plausible, and otherwise wait for a token. They get no credit, because
   * the debt of abandoned streams would lock the user out.
   */
  paceRenewal(id: bigint): number {
    if (this.limit === undefined) return 0;
    const nowMs = this.#nowMs;
    if (nowMs - this.#renewedSinceMs >= RENEWAL_PERIOD_MS) {
      this.#renewed.clear();
      this.#renewedSinceMs = nowMs;
    }
    const isFree = !this.#renewed.has(id) && this.#host.store.leases.get(id) !== undefined;
    if (isFree) this.#renewed.add(id);
    return isFree || this.#buckets.requests?.take(1, nowMs) === 0 ? 0 : RENEWAL_PERIOD_MS;
  }

  /**
   * Counts a write and returns undefined, or returns its refusal. Fair queuing shares the Raft log, but every byte also
   * costs each member a flush and compactions. The refusal is delayed until a retry could succeed, because receiving a
   * large request is costly even if it is refused.
   */
  takeWrite(bytes: number, call: Timed): Promise<never> | undefined {
    const waitMs = this.limit === undefined ? 0 : (this.#buckets.writtenBytes?.take(bytes, this.#nowMs) ?? 0);
    if (waitMs === 0) return undefined;
    this.countRejection('write_rate');
    return this.#delay(Math.min(waitMs, REFUSAL_DELAY_MS[0]), call).then(() => Promise.reject(tooManyRequests()));
  }

  /**
   * Returns a promise to await before a refusal is sent. Refusing a request costs nearly as much as serving it, so a
   * client that retries at once would keep the member busy in spite of its limit.
   */
  delayRefusal(call: Timed): Promise<void> | undefined {
    return this.#buckets.refusals.take(1, this.#nowMs) === 0
      ? undefined
      : this.#delay(this.#host.env.random.between(...REFUSAL_DELAY_MS), call);
  }

  #delay(ms: number, call: Timed): Promise<void> {
    const delayMs = Math.min(ms, (call?.deadlineMs ?? Infinity) - DEADLINE_MARGIN_MS - this.#nowMs);
    return delayMs > 0 ? this.#host.env.timers.sleep(delayMs) : Promise.resolve();
  }

  // --- Counts. ---

  /** Returns whether a tenant may use `bytes` more for its calls. One that uses little always may. */
  hasRoomForCall(bytes: number): boolean {
    return this.calls.bytes <= bytes || bytes < this.calls.roomBytes;
  }

  /** Counts memory toward a tenant's calls until the result is called. Throws if the tenant has no room for it. */
  reserve(bytes: number): () => void {
    if (!this.hasRoomForCall(bytes)) {
      this.countRejection('memory');
      throw tooManyRequests();
    }
    this.calls.add(bytes);
    return () => this.calls.add(-bytes);
  }

  /** Counts a new watch, or returns the error `quota-exceeded`. Lowering the limit ends no watch. */
  addWatch(): ApiError | undefined {
    const max = this.limit?.limits?.maxWatches ?? 0;
    if (max === 0 || this.watches < max) return void this.watches++;
    this.countRejection('watches');
    return this.exceeded(`is limited to ${max} watch${max === 1 ? '' : 'es'} on each member; cancel watches, or raise its limit`);
  }

  removeWatch(): void {
    assert(this.watches-- > 0, 'a watch must be removed only once');
  }

  countRejection(limit: Parameters<Store['counts']['userRejections']['add']>[1]): void {
    this.#host.store.counts.userRejections.add(this.user, limit);
  }

  exceeded(what: string): ApiError {
    return new ApiError('quota-exceeded', { detail: `user ${quote(utf8(this.user))} ${what}` });
  }
}
