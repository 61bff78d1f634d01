// When a key expires: the `ttl` option, and its form in requests.
import type { keyspb } from '@distrokv/proto';
import { type Time, deadlineMsOf } from './date.ts';
import { type Duration, toMs, toPositiveMs } from './duration.ts';

/**
 * When a key expires: after a duration, or at a {@link Time}. Both keep running while the store is closed, unless
 * {@link TtlClock} says otherwise for a duration.
 */
export type Ttl = Duration | Time;

/**
 * The clock on which a {@link Ttl} that is a duration runs.
 *
 * - `wall`, the default: the system time of the store's machine, which also passes while the store is closed.
 * - `running`: the time during which the store is open. Changes of the system time do not affect it.
 */
export type TtlClock = 'running' | 'wall';

/** A validated {@link Ttl}. Exactly one of `ttlMs` and `expiresAtMs` is nonzero. */
export type Expiry = Pick<keyspb.KeyChange, 'ttlMs' | 'wallClock' | 'expiresAtMs'>;

/** The longest TTL of an etcd lease, about 285 years. */
export const MAX_TTL_MS = 9e12;
/** The start of the year 10000. */
const MAX_DATE_MS = 253_402_300_800_000;

/** Throws a TypeError that names `optionName` if the TTL is invalid. A date in the past is valid. */
export function toExpiry(ttl: Ttl, clock: TtlClock, optionName = 'ttl'): Expiry {
  const atMs = deadlineMsOf(ttl, optionName);
  if (atMs !== undefined) {
    if (!(atMs <= MAX_DATE_MS)) throw new TypeError(`${optionName}: expected a valid date before the year 10000, got ${String(ttl)}`);
    return { ttlMs: 0, wallClock: false, expiresAtMs: Math.max(1, atMs) };
  }
  const ttlMs = Math.ceil(toPositiveMs(ttl as Duration, optionName));
  if (ttlMs > MAX_TTL_MS)
    throw new TypeError(
      `${optionName}: must be at most 285 years, got ${String(ttl)}${optionName === 'ttl' ? '; omit it for a key that never expires' : ''}`,
    );
  return { ttlMs, wallClock: clock === 'wall', expiresAtMs: 0 };
}

/** Returns an expiry that is `ms` later, as far as the limits allow. */
export function extended({ ttlMs, wallClock, expiresAtMs }: Expiry, ms: number): Expiry {
  if (expiresAtMs > 0) return { ttlMs, wallClock, expiresAtMs: Math.min(MAX_DATE_MS, expiresAtMs + ms) };
  return { ttlMs: Math.min(MAX_TTL_MS, ttlMs + ms), wallClock, expiresAtMs };
}

/** Validates the `ttl` of a lock or a worker, and rounds it up to the whole seconds of a lease. */
export function leaseSeconds(ttl: Duration): number {
  const ms = toMs(ttl, 'ttl');
  if (ms > MAX_TTL_MS) throw new TypeError(`ttl: must be at most 285 years, got ${String(ttl)}`);
  return Math.max(1, Math.ceil(ms / 1000));
}
