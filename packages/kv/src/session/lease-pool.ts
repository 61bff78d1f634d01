// Implements per-key TTLs with shared leases, for servers that have no per-key expiry, such as etcd.
//
// In the etcd API, a key expires when its lease does. A lease per key would double the number of writes and burden the
// server with many leases. So a key joins any lease of this process that ends no earlier than the key should, and at
// most a second later.
//
// Shared leases are never renewed or revoked.
import type { Client } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { KvError, isLeaseGone } from '../errors/errors.ts';
import type { Call } from '../api/call.ts';
import { type Expiry, MAX_TTL_MS } from '../arguments/ttl.ts';

/** The part of the session that the pool uses. */
interface LeaseSession {
  readonly client: Client;
  readonly env: Env;
  read<A>(options: Call, request: () => Promise<A>): Promise<A>;
  timeoutUntil(deadlineMs: number): number;
  awaitShared<A>(shared: Promise<A>, options: Call): Promise<A>;
}

interface SharedLease {
  readonly id: Promise<bigint>;
  /** The second of the monotonic clock in which the lease ends. */
  readonly slot: number;
  /** The lease ends no earlier than this. The wall clock is kept too, because it runs while the machine sleeps. */
  readonly ends: Timestamp;
  /** How many more keys the lease accepts. */
  remainingKeys: number;
}

interface Timestamp {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** An expiring lease deletes all its keys in one revision, which blocks other writes. */
const MAX_KEYS_PER_LEASE = 1000;
/** The TTL of a lease is a whole number of seconds. */
const SECOND_MS = 1000;
/** The pool forgets its leases when it has this many, which bounds its memory. */
const MAX_LEASES = 10_000;
/** The number of attempts for a write whose lease turns out to be gone. */
const MAX_ATTEMPTS = 5;

export class LeasePool {
  readonly #session: LeaseSession;
  readonly #bySlot = new Map<number, SharedLease>();
  /** The leases of earlier slots have been forgotten. */
  #firstSlot = 0;

  constructor(session: LeaseSession) {
    this.#session = session;
  }

  get size(): number {
    return this.#bySlot.size;
  }

  /**
   * Calls `write` with one lease ID for each expiry. If the server reports that a lease is gone, nothing was written, so
   * `write` is retried with new leases.
   */
  async withLeases<A>(expiries: readonly Expiry[], options: Call, write: (leases: readonly bigint[]) => Promise<A>): Promise<A> {
    for (let attempt = 1; ; attempt++) {
      const taken = expiries.map((expiry) => this.#take(expiry));
      try {
        const ids = Promise.all(taken.map(({ id }) => id));
        return await write(taken.length === 0 ? [] : await this.#session.awaitShared(ids, options));
      } catch (error) {
        if (attempt === MAX_ATTEMPTS || taken.length === 0 || !isLeaseGone(error)) throw error;
        for (const lease of taken) this.#forget(lease);
      }
    }
  }

  /**
   * Returns a lease for one key. Leases are indexed by the second in which they end, so only the second of the key's deadline and the
   * next one can have a lease that fits.
   */
  #take({ ttlMs: relativeMs, expiresAtMs }: Expiry): SharedLease {
    const { clock } = this.#session.env;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    const ttlMs = expiresAtMs === 0 ? relativeMs : Math.max(1, expiresAtMs - now.wallMs);
    const fits = (lease: SharedLease | undefined): boolean => {
      if (lease === undefined || lease.remainingKeys === 0) return false;
      const leftMs = Math.min(lease.ends.monotonicMs - now.monotonicMs, lease.ends.wallMs - now.wallMs);
      return leftMs >= ttlMs && Math.floor(leftMs) <= ttlMs + SECOND_MS;
    };
    const slot = Math.floor((now.monotonicMs + ttlMs) / SECOND_MS);
    const lease = [this.#bySlot.get(slot), this.#bySlot.get(slot + 1)].find(fits) ?? this.#grant(ttlMs, now);
    lease.remainingKeys--;
    return lease;
  }

  #grant(ttlMs: number, now: Timestamp): SharedLease {
    // The TTL is rounded up to the next whole second, even if it is whole already, so that later keys with the same TTL still fit.
    const lifeMs = Math.min(MAX_TTL_MS, (Math.floor(ttlMs / SECOND_MS) + 1) * SECOND_MS);
    const ends = { monotonicMs: now.monotonicMs + lifeMs, wallMs: now.wallMs + lifeMs };
    const slot = Math.floor(ends.monotonicMs / SECOND_MS);
    const lease = { id: this.#requestLease(lifeMs / SECOND_MS), slot, ends, remainingKeys: MAX_KEYS_PER_LEASE };
    this.#forgetEnded(Math.floor(now.monotonicMs / SECOND_MS));
    if (this.#bySlot.size === MAX_LEASES) this.#bySlot.clear();
    this.#bySlot.set(slot, lease);
    lease.id.catch(() => this.#forget(lease));
    return lease;
  }

  #forgetEnded(currentSlot: number): void {
    if (currentSlot === this.#firstSlot) return;
    this.#firstSlot = currentSlot;
    for (const slot of this.#bySlot.keys()) if (slot < currentSlot) this.#bySlot.delete(slot);
  }

  #forget(lease: SharedLease): void {
    if (this.#bySlot.get(lease.slot) === lease) this.#bySlot.delete(lease.slot);
  }

  /** Retries once if the outcome is unknown. A duplicate lease is harmless. */
  async #requestLease(seconds: number): Promise<bigint> {
    const session = this.#session;
    const deadlineMs = session.env.clock.monotonicMs() + (session.client.requestTimeoutMs ?? Infinity);
    const request = async (): Promise<bigint> =>
      (await session.read({}, () => session.client.leaseGrant(seconds, { timeoutMs: session.timeoutUntil(deadlineMs) }))).id;
    try {
      return await request();
    } catch (error) {
      if (error instanceof KvError && error.maybeApplied) return request().catch(throwNotGranted);
      throw error;
    }
  }
}

/**
 * Only the grant has an unknown outcome. The caller's write was never sent, so it must not be marked `maybeApplied`.
 */
function throwNotGranted(error: unknown): never {
  if (!(error instanceof KvError && error.maybeApplied)) throw error;
  throw new KvError('no-answer', 'no server granted a lease for the TTL; nothing was written', { cause: error });
}
