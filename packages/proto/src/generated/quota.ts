// Generated from proto/quota.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Quotas on the live data under a key prefix, and limits for users. This service is a DistroKV extension.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import type { ResponseHeader } from './rpc.ts';
import * as codec from './quota.codec.ts';

/** The limits of a prefix, and what its keys use. A key uses the length of its name plus that of its current value. */
export interface Quota {
  readonly prefix: Uint8Array;
  /** 0 means no limit. */
  readonly maxBytes: number;
  /** 0 means no limit. */
  readonly maxKeys: number;
  readonly usedBytes: number;
  readonly usedKeys: number;
  /** The keys that existed when the quota was set are still being counted, so the usage is a lower bound. */
  readonly counting: boolean;
}
export const Quota: GeneratedType<Quota> = messageType('distrokv.Quota', codec.createQuota, codec.readQuota, codec.writeQuota, {
  prefix: 1,
  maxBytes: 2,
  maxKeys: 3,
  usedBytes: 4,
  usedKeys: 5,
  counting: 6,
});

/** A token bucket that each member keeps for the user. */
export interface RateLimit {
  readonly user: string;
  /** At least 1. */
  readonly requestsPerSecond: number;
  /** How many requests the user may send at once after a pause. In a request, 0 means `requests_per_second`. */
  readonly burst: number;
  /** A request replaces all of these, or without this field, keeps them. A response omits the field if none is set. */
  readonly limits: UserLimits | undefined;
}
export const RateLimit: GeneratedType<RateLimit> = messageType(
  'distrokv.RateLimit',
  codec.createRateLimit,
  codec.readRateLimit,
  codec.writeRateLimit,
  { user: 1, requestsPerSecond: 2, burst: 3, limits: 4 },
);

/** Limits on what a user may hold and write. 0 means no limit. */
export interface UserLimits {
  /** The number of leases that the user has been granted while it had this limit, and that still exist. */
  readonly maxLeases: number;
  /** The TTL of a new lease, in seconds. */
  readonly maxLeaseTtl: number;
  /** The number of watches on each member. */
  readonly maxWatches: number;
  /** The bytes per second of keys and values that the user writes through each member. */
  readonly maxWriteRate: number;
}
export const UserLimits: GeneratedType<UserLimits> = messageType(
  'distrokv.UserLimits',
  codec.createUserLimits,
  codec.readUserLimits,
  codec.writeUserLimits,
  { maxLeases: 1, maxLeaseTtl: 2, maxWatches: 3, maxWriteRate: 4 },
);

/** What a user with a rate limit holds, as the responding member sees it. */
export interface UserUsage {
  readonly user: string;
  /** The leases that count toward `max_leases`. */
  readonly leases: number;
  /** The watches on this member. */
  readonly watches: number;
  /** The bytes that the user has written at revisions that are not compacted yet. */
  readonly historyBytes: number;
  /** An estimate of the `history_bytes` from which its writes are refused, or 0 if there is no such limit. */
  readonly maxHistoryBytes: number;
}
export const UserUsage: GeneratedType<UserUsage> = messageType(
  'distrokv.UserUsage',
  codec.createUserUsage,
  codec.readUserUsage,
  codec.writeUserUsage,
  { user: 1, leases: 2, watches: 3, historyBytes: 4, maxHistoryBytes: 5 },
);

/** The request of `Quotas.SetQuota`. */
export interface SetQuotaRequest {
  /** At most 1024 bytes. The empty prefix covers all keys. */
  readonly prefix: Uint8Array;
  /** 0 means no limit. */
  readonly maxBytes: number;
  /** 0 means no limit. */
  readonly maxKeys: number;
}
export const SetQuotaRequest: GeneratedType<SetQuotaRequest> = messageType(
  'distrokv.SetQuotaRequest',
  codec.createSetQuotaRequest,
  codec.readSetQuotaRequest,
  codec.writeSetQuotaRequest,
  { prefix: 1, maxBytes: 2, maxKeys: 3 },
);

/** The response of `Quotas.SetQuota`. */
export interface SetQuotaResponse {
  readonly header: ResponseHeader | undefined;
  readonly quota: Quota | undefined;
}
export const SetQuotaResponse: GeneratedType<SetQuotaResponse> = messageType(
  'distrokv.SetQuotaResponse',
  codec.createSetQuotaResponse,
  codec.readSetQuotaResponse,
  codec.writeSetQuotaResponse,
  { header: 1, quota: 2 },
);

/** The request of `Quotas.RemoveQuota`. */
export interface RemoveQuotaRequest {
  readonly prefix: Uint8Array;
}
export const RemoveQuotaRequest: GeneratedType<RemoveQuotaRequest> = messageType(
  'distrokv.RemoveQuotaRequest',
  codec.createRemoveQuotaRequest,
  codec.readRemoveQuotaRequest,
  codec.writeRemoveQuotaRequest,
  { prefix: 1 },
);

/** The request of `Quotas.RemoveRateLimit`. */
export interface RemoveRateLimitRequest {
  readonly user: string;
}
export const RemoveRateLimitRequest: GeneratedType<RemoveRateLimitRequest> = messageType(
  'distrokv.RemoveRateLimitRequest',
  codec.createRemoveRateLimitRequest,
  codec.readRemoveRateLimitRequest,
  codec.writeRemoveRateLimitRequest,
  { user: 1 },
);

/** The response of `Quotas.RemoveQuota`. */
export interface QuotaChangeResponse {
  readonly header: ResponseHeader | undefined;
}
export const QuotaChangeResponse: GeneratedType<QuotaChangeResponse> = messageType(
  'distrokv.QuotaChangeResponse',
  codec.createQuotaChangeResponse,
  codec.readQuotaChangeResponse,
  codec.writeQuotaChangeResponse,
  { header: 1 },
);

/** The request of `Quotas.ListQuotas`. */
export interface ListQuotasRequest {
  /** Whether to fill in `user_usage`. */
  readonly withUserUsage: boolean;
}
export const ListQuotasRequest: GeneratedType<ListQuotasRequest> = messageType(
  'distrokv.ListQuotasRequest',
  codec.createListQuotasRequest,
  codec.readListQuotasRequest,
  codec.writeListQuotasRequest,
  { withUserUsage: 1 },
);

/** The response of `Quotas.ListQuotas`. */
export interface ListQuotasResponse {
  readonly header: ResponseHeader | undefined;
  /** Sorted by prefix. */
  readonly quotas: readonly Quota[];
  /** Sorted by user. */
  readonly rateLimits: readonly RateLimit[];
  /** One for each of `rate_limits`, if requested. */
  readonly userUsage: readonly UserUsage[];
}
export const ListQuotasResponse: GeneratedType<ListQuotasResponse> = messageType(
  'distrokv.ListQuotasResponse',
  codec.createListQuotasResponse,
  codec.readListQuotasResponse,
  codec.writeListQuotasResponse,
  { header: 1, quotas: 2, rateLimits: 3, userUsage: 4 },
);

/** The log command for a change. Without a change, it only counts. */
export interface QuotaCommand {
  readonly change:
    | { readonly case: 'setQuota'; readonly value: SetQuotaRequest }
    | { readonly case: 'removeQuota'; readonly value: RemoveQuotaRequest }
    | { readonly case: 'setRateLimit'; readonly value: RateLimit }
    | { readonly case: 'removeRateLimit'; readonly value: RemoveRateLimitRequest }
    | undefined;
  /** How many uncounted keys to count: those of `set_quota`, or without a change, those of the first quota that has any. */
  readonly countKeys: number;
}
export const QuotaCommand: GeneratedType<QuotaCommand> = messageType(
  'distrokv.QuotaCommand',
  codec.createQuotaCommand,
  codec.readQuotaCommand,
  codec.writeQuotaCommand,
  { setQuota: 1, removeQuota: 2, setRateLimit: 3, removeRateLimit: 4, countKeys: 5 },
);

/** All limits of a cluster, as an etcd snapshot holds them. */
export interface QuotaSettings {
  readonly quotas: readonly SetQuotaRequest[];
  readonly rateLimits: readonly RateLimit[];
  readonly leaseOwners: readonly LeaseOwner[];
}
export const QuotaSettings: GeneratedType<QuotaSettings> = messageType(
  'distrokv.QuotaSettings',
  codec.createQuotaSettings,
  codec.readQuotaSettings,
  codec.writeQuotaSettings,
  { quotas: 1, rateLimits: 2, leaseOwners: 3 },
);

/** A lease that counts toward the `max_leases` of a user. */
export interface LeaseOwner {
  readonly lease: bigint;
  readonly user: string;
}
export const LeaseOwner: GeneratedType<LeaseOwner> = messageType(
  'distrokv.LeaseOwner',
  codec.createLeaseOwner,
  codec.readLeaseOwner,
  codec.writeLeaseOwner,
  { lease: 1, user: 2 },
);

/** A change requires the root role, and fails with FAILED_PRECONDITION until every member supports feature level 4. */
export const Quotas: {
  readonly typeName: 'distrokv.Quotas';
  readonly methods: {
    /** Creates the quota of a prefix, or replaces both of its limits. Existing keys are kept even if they exceed them. */
    readonly setQuota: Method<SetQuotaRequest, SetQuotaResponse, 'unary'>;
    /** Fails with NOT_FOUND if the prefix has no quota. */
    readonly removeQuota: Method<RemoveQuotaRequest, QuotaChangeResponse, 'unary'>;
    /**
     * Creates or replaces the rate limit of an existing user. Deleting the user removes it. With `limits`, it needs feature
     * level 6.
     */
    readonly setRateLimit: Method<RateLimit, QuotaChangeResponse, 'unary'>;
    /** Removes the user's other limits too. Fails with NOT_FOUND if the user has no rate limit. */
    readonly removeRateLimit: Method<RemoveRateLimitRequest, QuotaChangeResponse, 'unary'>;
    /** A user without the root role gets its own rate limit, and the quotas of the prefixes that it may read in full. */
    readonly listQuotas: Method<ListQuotasRequest, ListQuotasResponse, 'unary'>;
  };
} = {
  typeName: 'distrokv.Quotas',
  methods: {
    setQuota: { path: '/distrokv.Quotas/SetQuota', kind: 'unary', request: SetQuotaRequest, response: SetQuotaResponse },
    removeQuota: { path: '/distrokv.Quotas/RemoveQuota', kind: 'unary', request: RemoveQuotaRequest, response: QuotaChangeResponse },
    setRateLimit: { path: '/distrokv.Quotas/SetRateLimit', kind: 'unary', request: RateLimit, response: QuotaChangeResponse },
    removeRateLimit: {
      path: '/distrokv.Quotas/RemoveRateLimit',
      kind: 'unary',
      request: RemoveRateLimitRequest,
      response: QuotaChangeResponse,
    },
    listQuotas: { path: '/distrokv.Quotas/ListQuotas', kind: 'unary', request: ListQuotasRequest, response: ListQuotasResponse },
  },
};
