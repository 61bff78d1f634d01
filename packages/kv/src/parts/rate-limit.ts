// `Store.rateLimit`: a fixed-window rate limiter. The window is a counter that expires.
//
// A call is normally a single increment. One that is likely to be denied reads the counter first, so that a flood of
// denied calls writes nothing. The increment alone decides whether a call is allowed. Both happen in the store's queue of
// writes to the key (`order/key-order.ts`), so concurrent calls share them, and no later write can come between them.
import { KEY_EXPIRY_LEASE } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { isCreatedAt, remove } from '../requests/txn-builders.ts';
import { addToCounter } from '../codecs/counter.ts';
import { toMs } from '../arguments/duration.ts';
import { throwAfterEffect } from '../errors/errors.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session/session.ts';
import { type Counter, commit } from '../spaces/commit.ts';
import type { Namespace } from '../spaces/namespace.ts';
import { readExpiry, readKey } from '../spaces/reads.ts';
import { touchKey } from '../spaces/writes.ts';
import { type Expiry, toExpiry } from '../arguments/ttl.ts';
import type { RateLimit, RateLimitOptions } from '../api/rate-limit.ts';

interface Window {
  readonly used: number;
  readonly remainingMs: number;
}

interface Charge {
  readonly limit: number;
  readonly cost: number;
  readonly expiry: Expiry;
}

type ChargeCall = BatchedCall<Charge, RateLimit>;

const NO_WINDOW: Window = { used: 0, remainingMs: 0 };
/** A server reports the TTL of a lease in whole seconds, rounded down, and etcd expires leases every half second. */
const LEASE_ROUNDING_MS = 1500;
/** What a server reports for a key that is due, until its next sweep deletes the key. */
const DUE_MS = 1;
/** Bounds the memory of `Session.fullRateLimits`, the names whose limit was used up at their last call. */
const MAX_FULL_NAMES = 10_000;
const RATE_LIMIT_OPTIONS: OptionNames<RateLimitOptions> = {
  limit: true,
  window: true,
  cost: true,
  signal: true,
};

export async function rateLimit(root: Namespace<string, string>, name: string, options: RateLimitOptions): Promise<RateLimit> {
  const { limit, window, cost = 1, signal } = checkOptions('rateLimit', options, RATE_LIMIT_OPTIONS);
  checkCount('limit', limit);
  checkCount('cost', cost);
  // This throws unless `window` is a duration. `toExpiry` would also accept a point in time.
  toMs(window, 'window');
  const { session } = root;
  const key = root.encodeKey(name);
  const charge = { limit, cost, expiry: toExpiry(window, 'wall', 'window') };
  const run = (calls: readonly ChargeCall[], shared: Call): Promise<void> => chargeAll(session, name, key, calls, shared);
  return session.order.add(key, charge, { signal }, { kind: 'rateLimit', run });
}

/**
 * Settles a batch of calls with one increment, and gives each the result that it would have got alone, in its turn. It reads the
 * counter first if the limit was used up at the last call, or if some cost is not 1, and then counts only the calls that fit.
 */
async function chargeAll(session: Session, name: string, key: Uint8Array, calls: readonly ChargeCall[], options: Call): Promise<void> {
  const full = session.fullRateLimits;
  for (let readsFirst = full.has(name) || calls.some(({ input }) => input.cost !== 1); ; readsFirst = true) {
    const open = calls.filter(({ isSettled }) => !isSettled);
    if (open.length === 0) return;
    const expiry = open.find(({ input }) => input.cost > 0)?.input.expiry;
    let state = readsFirst ? await readWindow(session, key, expiry, options) : NO_WINDOW;
    const counted = new Set(readsFirst ? thoseThatFit(open, state.used) : open);
    // `state` is the window as the current call sees it, and `next` is the window before the next call that was counted.
    let next = counted.size === 0 ? state : await count(session, key, [...counted], options);
    for (const call of open) {
      const { limit, cost } = call.input;
      if (counted.has(call)) state = next = { used: next.used + cost, remainingMs: next.remainingMs };
      // The increment went to a window that has ended. The call stays unsettled, and the next round deletes that counter and counts it
      // again.
      if (!readsFirst && state.used > limit && state.remainingMs === DUE_MS) continue;
      if (full.size === MAX_FULL_NAMES) full.clear();
      if (state.used >= limit) full.add(name);
      else full.delete(name);
      call.resolve(report(call.input, counted.has(call) ? state.used <= limit : cost === 0, state));
    }
  }
}

function thoseThatFit(calls: readonly ChargeCall[], used: number): ChargeCall[] {
  return calls.filter(({ input: { limit, cost } }) => {
    const fits = cost > 0 && used + cost <= limit;
    if (fits) used += cost;
    return fits;
  });
}

/** Adds the costs to the counter. Returns the window that they went to, with what had been used before them. */
async function count(session: Session, key: Uint8Array, calls: readonly ChargeCall[], options: Call): Promise<Window> {
  const { expiry } = (calls[0] as ChargeCall).input;
  const by = calls.reduce((sum, { input }) => sum + input.cost, 0);
  const outcome = await commit(session, [], [{ key, by, expiry }], options);
  if (outcome.error) throw outcome.error;
  const { value, remainingMs } = outcome.counters[0] as Counter;
  if (remainingMs !== undefined) return { used: value - by, remainingMs };
  const window = await readWindow(session, key, expiry, options).catch(throwAfterEffect);
  return { used: value - by, remainingMs: window.remainingMs || DUE_MS };
}

function report({ limit, expiry }: Charge, allowed: boolean, { used, remainingMs }: Window): RateLimit {
  // A cost above the limit is denied without starting a window.
  const retryAfterMs = allowed ? 0 : remainingMs || expiry.ttlMs;
  return { allowed, remaining: Math.max(0, limit - used), retryAfterMs, resetAfterMs: remainingMs };
}

function checkCount(option: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) throw new TypeError(`${option}: expected a non-negative integer, got ${String(value)}`);
}

/** With `window`, it also gives that TTL to a counter without one, and deletes the counter of a window that has ended. */
async function readWindow(session: Session, key: Uint8Array, window: Expiry | undefined, call: Call): Promise<Window> {
  const pair = await readKey(session, key, call);
  if (pair === undefined) return NO_WINDOW;
  const used = addToCounter(key, pair.value, 0);
  if (pair.lease === 0n) {
    if (window === undefined) return { used, remainingMs: 0 };
    // A counter that never expires would block its caller for good.
    await touchKey(session, key, window, call);
    return { used, remainingMs: window.ttlMs };
  }
  const { remainingMs } = await readExpiry(session, pair, call);
  if (pair.lease !== KEY_EXPIRY_LEASE) return { used, remainingMs: remainingMs + LEASE_ROUNDING_MS };
  if (remainingMs > DUE_MS) return { used, remainingMs };
  const request = { compare: [isCreatedAt(key, pair.createRevision)], success: [remove(key)] };
  if (window !== undefined) await session.write(call, (signal) => session.client.txn(request, signal));
  return NO_WINDOW;
}
