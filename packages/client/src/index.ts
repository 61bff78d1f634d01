// The low-level client: the etcd v3 API for DistroKV and etcd, and the legacy KVService API.
export { type Access, type AuthClient, createAuthClient } from './auth.ts';
export type { BrowseOptions, Browsing, LevelOptions, TextOptions } from './browse.ts';
export * from './client.ts';
export * from './errors.ts';
export { downgrade, type DowngradeOptions } from './downgrade.ts';
export { parseEndpoint } from './endpoints.ts';
export { interruptible } from './interruptible.ts';
export { createKvServiceClient, type KvServiceClient } from './kvservice.ts';
export type { Pipeline } from './hedged-call.ts';
export type { KeyChanges } from './keys.ts';
export { type Lease, type LeaseOptions, isLeaseOverdue } from './lease.ts';
export { LinkedSignal } from './linked-signal.ts';
export type { LocalServer } from './local-server.ts';
export type { Held, HoldOptions, Leadership } from './locks.ts';
export { raiseAlarm, raiseRevision } from './migration.ts';
export { moveLeader, type MoveLeaderOptions } from './move-leader.ts';
export type { CallOptions, PoolOptions, TlsOptions } from './pool.ts';
export type { ListQuotasOptions, QuotaCalls, SetQuotaOptions, SetRateLimitOptions } from './quotas.ts';
export { type RetryOptions, retry, retryBackoff } from './retry.ts';
export {
  type FailureClass,
  OVER_A_SIZE_LIMIT,
  OVER_THE_BYTE_LIMIT,
  classifyFailure,
  isTemporaryFailure,
  isThrottled,
} from './retry-policy.ts';
export { SeenHistory } from './seen-history.ts';
export type { WatchOptions } from './watch.ts';
export { type SnapshotOptions, snapshot } from './snapshot.ts';
export { type BytesLike, type KeySelection, keyRange } from './key-range.ts';
export { type PrefixUsageOptions, type TrafficOptions, type UsageReports, digestAt, memoryOf, storageOf } from './usage.ts';
export { KEY_EXPIRY_LEASE, authpb, browse, etcdserverpb, keyspb, mvccpb, quotapb, usage } from '@distrokv/proto';
