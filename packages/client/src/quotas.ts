// The calls of DistroKV's Quotas service: quotas per key prefix, and rate limits per user.
import { quotapb } from '@distrokv/proto';
import { type BytesLike, toBytes } from './key-range.ts';
import type { CallOptions, Pool } from './pool.ts';

/** Options of {@link QuotaCalls.setQuota}. */
export interface SetQuotaOptions extends CallOptions {
  /**
   * The limit on the bytes of the keys under the prefix and of their current values.
   *
   * @defaultValue 0, which means no limit
   */
  readonly maxBytes?: number;
  /**
   * The limit on the number of keys under the prefix.
   *
   * @defaultValue 0, which means no limit
   */
  readonly maxKeys?: number;
}

/** Options of {@link QuotaCalls.setRateLimit}. */
export interface SetRateLimitOptions extends CallOptions {
  /** The sustained rate that each member allows, an integer of at least 1. */
  readonly requestsPerSecond: number;
  /**
   * How many requests the user may send at once after a pause.
   *
   * @defaultValue `requestsPerSecond`
   */
  readonly burst?: number;
  /**
   * Replaces the user's other limits: `maxLeases`, `maxLeaseTtl` in seconds, and on each member `maxWatches` and
   * `maxWriteRate` in bytes per second. An omitted one means no limit. This needs feature level 6.
   *
   * @defaultValue the limits that the user has
   */
  readonly limits?: Partial<quotapb.UserLimits>;
}

/** Options of {@link QuotaCalls.listQuotas}. */
export interface ListQuotasOptions extends CallOptions {
  /**
   * Whether to report the leases, watches and history of each user that has a rate limit.
   *
   * @defaultValue false
   */
  readonly withUserUsage?: boolean;
}

/**
 * Calls for quotas and rate limits. A change requires the root role, and rejects with the same codes as
 * {@link Client.put}. They are DistroKV extensions: against etcd they reject with a {@link ClientError} whose code is
 * `refused` and whose status is `unimplemented`.
 */
export interface QuotaCalls {
  /**
   * Creates the quota of a prefix, or replaces both of its limits. A write that would exceed a limit is then refused
   * with the status `resource-exhausted`. Existing keys are kept.
   */
  setQuota(prefix: BytesLike, options: SetQuotaOptions): Promise<quotapb.SetQuotaResponse>;
  /** Removes the quota of exactly this prefix. It is refused with the status `not-found` if there is none. */
  removeQuota(prefix: BytesLike, options?: CallOptions): Promise<quotapb.QuotaChangeResponse>;
  /** Creates or replaces the rate limit of an existing user. */
  setRateLimit(user: string, options: SetRateLimitOptions): Promise<quotapb.QuotaChangeResponse>;
  /** Removes all limits of a user. It is refused with the status `not-found` if there are none. */
  removeRateLimit(user: string, options?: CallOptions): Promise<quotapb.QuotaChangeResponse>;
  /**
   * Returns the quotas with their current usage, and the rate limits. A user without the root role gets its own rate
   * limit, and the quotas of the prefixes that it may read in full.
   */
  listQuotas(options?: ListQuotasOptions): Promise<quotapb.ListQuotasResponse>;
}

export function createQuotaCalls(pool: Pool): QuotaCalls {
  const { setQuota, removeQuota, setRateLimit, removeRateLimit, listQuotas } = quotapb.Quotas.methods;
  return {
    setQuota: (prefix, { maxBytes = 0, maxKeys = 0, ...call }) =>
      pool.call(setQuota, { prefix: toBytes(prefix), maxBytes, maxKeys }, 'write', call),
    removeQuota: (prefix, call = {}) => pool.call(removeQuota, { prefix: toBytes(prefix) }, 'write', call),
    setRateLimit: (user, { requestsPerSecond, burst = 0, limits, ...call }) =>
      pool.call(setRateLimit, { user, requestsPerSecond, burst, limits: limits && quotapb.UserLimits.create(limits) }, 'write', call),
    removeRateLimit: (user, call = {}) => pool.call(removeRateLimit, { user }, 'write', call),
    listQuotas: ({ withUserUsage = false, ...call } = {}) => pool.call(listQuotas, { withUserUsage }, 'read', call),
  };
}
