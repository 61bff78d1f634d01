// Generated from proto/rpc.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// The etcd v3 API. Packages, services, methods, field numbers and types are wire-compatible with etcd 3.7.
// Fields marked jstype = JS_NUMBER are counters that stay far below 2^53. Ids use all 64 bits.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import type { KeyValue, Event } from './kv.ts';
import type { UserAddOptions, Permission } from './auth.ts';
import * as codec from './rpc.codec.ts';

/** This enum is open: a newer version may send values that are not listed here. */
export type SortOrder = number;
export const SortOrder: { readonly NONE: 0; readonly ASCEND: 1; readonly DESCEND: 2 } = {
  /** Ascending by key, unless another `sort_target` is given. */
  NONE: 0,
  ASCEND: 1,
  DESCEND: 2,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type SortTarget = number;
export const SortTarget: { readonly KEY: 0; readonly VERSION: 1; readonly CREATE: 2; readonly MOD: 3; readonly VALUE: 4 } = {
  KEY: 0,
  VERSION: 1,
  CREATE: 2,
  MOD: 3,
  VALUE: 4,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type CompareResult = number;
export const CompareResult: { readonly EQUAL: 0; readonly GREATER: 1; readonly LESS: 2; readonly NOT_EQUAL: 3 } = {
  EQUAL: 0,
  GREATER: 1,
  LESS: 2,
  NOT_EQUAL: 3,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type CompareTarget = number;
export const CompareTarget: { readonly VERSION: 0; readonly CREATE: 1; readonly MOD: 2; readonly VALUE: 3; readonly LEASE: 4 } = {
  VERSION: 0,
  CREATE: 1,
  MOD: 2,
  VALUE: 3,
  LEASE: 4,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type FilterType = number;
export const FilterType: { readonly NOPUT: 0; readonly NODELETE: 1 } = {
  /** Filter out put events. */
  NOPUT: 0,
  /** Filter out delete events. */
  NODELETE: 1,
};

/**
 * The condition that an alarm reports.
 * This enum is open: a newer version may send values that are not listed here.
 */
export type AlarmType = number;
export const AlarmType: { readonly NONE: 0; readonly NOSPACE: 1; readonly CORRUPT: 2 } = {
  /** In a request, matches any alarm. */
  NONE: 0,
  /** The store has reached its quota, so puts are rejected. */
  NOSPACE: 1,
  /** The members' stores have diverged, so writes are rejected. */
  CORRUPT: 2,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type AlarmAction = number;
export const AlarmAction: { readonly GET: 0; readonly ACTIVATE: 1; readonly DEACTIVATE: 2 } = {
  GET: 0,
  ACTIVATE: 1,
  DEACTIVATE: 2,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type DowngradeAction = number;
export const DowngradeAction: { readonly VALIDATE: 0; readonly ENABLE: 1; readonly CANCEL: 2 } = {
  VALIDATE: 0,
  ENABLE: 1,
  CANCEL: 2,
};

/** Identifies the member that responded and the state of its store. */
export interface ResponseHeader {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The store's revision when the request was applied, or 0 if the request does not access the store. */
  readonly revision: number;
  readonly raftTerm: number;
}
export const ResponseHeader: GeneratedType<ResponseHeader> = messageType(
  'etcdserverpb.ResponseHeader',
  codec.createResponseHeader,
  codec.readResponseHeader,
  codec.writeResponseHeader,
  { clusterId: 1, memberId: 2, revision: 3, raftTerm: 4 },
);

/** The request of `KV.Range`. */
export interface RangeRequest {
  /** The key to read, or the first key of the range. */
  readonly key: Uint8Array;
  /**
   * The exclusive end of the range. If empty, only `key` is read. A single zero byte means all keys from `key`
   * onward.
   */
  readonly rangeEnd: Uint8Array;
  /** The maximum number of keys to return, or 0 for no limit. */
  readonly limit: number;
  /** The revision to read at. 0 or less means the latest. */
  readonly revision: number;
  readonly sortOrder: SortOrder;
  readonly sortTarget: SortTarget;
  /** Read this member's local state, which may be stale, without contacting the leader. */
  readonly serializable: boolean;
  /** Omit the values. */
  readonly keysOnly: boolean;
  /** Return only `count`. */
  readonly countOnly: boolean;
  /** Inclusive bounds on the revisions of the returned keys. 0 means no bound. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
}
export const RangeRequest: GeneratedType<RangeRequest> = messageType(
  'etcdserverpb.RangeRequest',
  codec.createRangeRequest,
  codec.readRangeRequest,
  codec.writeRangeRequest,
  {
    key: 1,
    rangeEnd: 2,
    limit: 3,
    revision: 4,
    sortOrder: 5,
    sortTarget: 6,
    serializable: 7,
    keysOnly: 8,
    countOnly: 9,
    minModRevision: 10,
    maxModRevision: 11,
    minCreateRevision: 12,
    maxCreateRevision: 13,
  },
);

/** The response of `KV.Range`. */
export interface RangeResponse {
  readonly header: ResponseHeader | undefined;
  readonly kvs: readonly KeyValue[];
  /** Whether more keys matched than `limit` allowed. */
  readonly more: boolean;
  /** The number of keys in the range, regardless of `limit` and the revision bounds. */
  readonly count: number;
}
export const RangeResponse: GeneratedType<RangeResponse> = messageType(
  'etcdserverpb.RangeResponse',
  codec.createRangeResponse,
  codec.readRangeResponse,
  codec.writeRangeResponse,
  { header: 1, kvs: 2, more: 3, count: 4 },
);

/** The response of `KV.RangeStream`. */
export interface RangeStreamResponse {
  /** The next key-value pairs, in order. `header`, `more` and `count` are set in the last chunk. */
  readonly rangeResponse: RangeResponse | undefined;
}
export const RangeStreamResponse: GeneratedType<RangeStreamResponse> = messageType(
  'etcdserverpb.RangeStreamResponse',
  codec.createRangeStreamResponse,
  codec.readRangeStreamResponse,
  codec.writeRangeStreamResponse,
  { rangeResponse: 1 },
);

/** The request of `KV.Put`. */
export interface PutRequest {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The id of the lease to attach the key to, or 0 for none. */
  readonly lease: bigint;
  /** Return the previous key-value pair. */
  readonly prevKv: boolean;
  /** Keep the key's current value. The request fails if the key does not exist. */
  readonly ignoreValue: boolean;
  /** Keep the key's current lease. The request fails if the key does not exist. */
  readonly ignoreLease: boolean;
}
export const PutRequest: GeneratedType<PutRequest> = messageType(
  'etcdserverpb.PutRequest',
  codec.createPutRequest,
  codec.readPutRequest,
  codec.writePutRequest,
  { key: 1, value: 2, lease: 3, prevKv: 4, ignoreValue: 5, ignoreLease: 6 },
);

/** The response of `KV.Put`. */
export interface PutResponse {
  readonly header: ResponseHeader | undefined;
  readonly prevKv: KeyValue | undefined;
}
export const PutResponse: GeneratedType<PutResponse> = messageType(
  'etcdserverpb.PutResponse',
  codec.createPutResponse,
  codec.readPutResponse,
  codec.writePutResponse,
  { header: 1, prevKv: 2 },
);

/** The request of `KV.DeleteRange`. */
export interface DeleteRangeRequest {
  readonly key: Uint8Array;
  /** Has the same meaning as in RangeRequest. */
  readonly rangeEnd: Uint8Array;
  /** Return the deleted key-value pairs. */
  readonly prevKv: boolean;
}
export const DeleteRangeRequest: GeneratedType<DeleteRangeRequest> = messageType(
  'etcdserverpb.DeleteRangeRequest',
  codec.createDeleteRangeRequest,
  codec.readDeleteRangeRequest,
  codec.writeDeleteRangeRequest,
  { key: 1, rangeEnd: 2, prevKv: 3 },
);

/** The response of `KV.DeleteRange`. */
export interface DeleteRangeResponse {
  readonly header: ResponseHeader | undefined;
  /** The number of keys deleted. */
  readonly deleted: number;
  readonly prevKvs: readonly KeyValue[];
}
export const DeleteRangeResponse: GeneratedType<DeleteRangeResponse> = messageType(
  'etcdserverpb.DeleteRangeResponse',
  codec.createDeleteRangeResponse,
  codec.readDeleteRangeResponse,
  codec.writeDeleteRangeResponse,
  { header: 1, deleted: 2, prevKvs: 3 },
);

/** One operation of a transaction. */
export interface RequestOp {
  readonly request:
    | { readonly case: 'requestRange'; readonly value: RangeRequest }
    | { readonly case: 'requestPut'; readonly value: PutRequest }
    | { readonly case: 'requestDeleteRange'; readonly value: DeleteRangeRequest }
    | { readonly case: 'requestTxn'; readonly value: TxnRequest }
    | undefined;
}
export const RequestOp: GeneratedType<RequestOp> = messageType(
  'etcdserverpb.RequestOp',
  codec.createRequestOp,
  codec.readRequestOp,
  codec.writeRequestOp,
  { requestRange: 1, requestPut: 2, requestDeleteRange: 3, requestTxn: 4 },
);

/** The result of one operation of a transaction. */
export interface ResponseOp {
  readonly response:
    | { readonly case: 'responseRange'; readonly value: RangeResponse }
    | { readonly case: 'responsePut'; readonly value: PutResponse }
    | { readonly case: 'responseDeleteRange'; readonly value: DeleteRangeResponse }
    | { readonly case: 'responseTxn'; readonly value: TxnResponse }
    | undefined;
}
export const ResponseOp: GeneratedType<ResponseOp> = messageType(
  'etcdserverpb.ResponseOp',
  codec.createResponseOp,
  codec.readResponseOp,
  codec.writeResponseOp,
  { responseRange: 1, responsePut: 2, responseDeleteRange: 3, responseTxn: 4 },
);

/**
 * A transaction condition. It compares the `target` field of `key` with the given value, using the operator
 * `result`.
 */
export interface Compare {
  readonly result: CompareResult;
  readonly target: CompareTarget;
  readonly key: Uint8Array;
  /** The value to compare with, in the case that matches `target`. If unset, it is 0 or empty. */
  readonly targetUnion:
    | { readonly case: 'version'; readonly value: number }
    | { readonly case: 'createRevision'; readonly value: number }
    | { readonly case: 'modRevision'; readonly value: number }
    | { readonly case: 'value'; readonly value: Uint8Array }
    | { readonly case: 'lease'; readonly value: bigint }
    | undefined;
  /** If set, the condition must hold for every key in [key, range_end). */
  readonly rangeEnd: Uint8Array;
}
export const Compare: GeneratedType<Compare> = messageType(
  'etcdserverpb.Compare',
  codec.createCompare,
  codec.readCompare,
  codec.writeCompare,
  { result: 1, target: 2, key: 3, version: 4, createRevision: 5, modRevision: 6, value: 7, lease: 8, rangeEnd: 64 },
);

/**
 * Atomically runs `success` if every `compare` condition holds, and `failure` otherwise. All changes share one
 * revision.
 */
export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}
export const TxnRequest: GeneratedType<TxnRequest> = messageType(
  'etcdserverpb.TxnRequest',
  codec.createTxnRequest,
  codec.readTxnRequest,
  codec.writeTxnRequest,
  { compare: 1, success: 2, failure: 3 },
);

/** The response of `KV.Txn`. */
export interface TxnResponse {
  readonly header: ResponseHeader | undefined;
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** The result of each operation, in order. */
  readonly responses: readonly ResponseOp[];
}
export const TxnResponse: GeneratedType<TxnResponse> = messageType(
  'etcdserverpb.TxnResponse',
  codec.createTxnResponse,
  codec.readTxnResponse,
  codec.writeTxnResponse,
  { header: 1, succeeded: 2, responses: 3 },
);

/** Discards the versions that were overwritten or deleted before a revision (history compaction). */
export interface CompactionRequest {
  readonly revision: number;
  /** Respond only after the discarded versions have been removed from disk. */
  readonly physical: boolean;
}
export const CompactionRequest: GeneratedType<CompactionRequest> = messageType(
  'etcdserverpb.CompactionRequest',
  codec.createCompactionRequest,
  codec.readCompactionRequest,
  codec.writeCompactionRequest,
  { revision: 1, physical: 2 },
);

/** The response of `KV.Compact`. */
export interface CompactionResponse {
  readonly header: ResponseHeader | undefined;
}
export const CompactionResponse: GeneratedType<CompactionResponse> = messageType(
  'etcdserverpb.CompactionResponse',
  codec.createCompactionResponse,
  codec.readCompactionResponse,
  codec.writeCompactionResponse,
  { header: 1 },
);

/** The request of `Maintenance.Hash`. */
export type HashRequest = Readonly<Record<string, never>>;
export const HashRequest: GeneratedType<HashRequest> = messageType(
  'etcdserverpb.HashRequest',
  codec.createHashRequest,
  codec.readHashRequest,
  codec.writeHashRequest,
  {},
);

/** The request of `Maintenance.HashKV`. */
export interface HashKVRequest {
  /** The revision to hash up to, or 0 for the latest. */
  readonly revision: number;
}
export const HashKVRequest: GeneratedType<HashKVRequest> = messageType(
  'etcdserverpb.HashKVRequest',
  codec.createHashKVRequest,
  codec.readHashKVRequest,
  codec.writeHashKVRequest,
  { revision: 1 },
);

/** The response of `Maintenance.HashKV`. */
export interface HashKVResponse {
  readonly header: ResponseHeader | undefined;
  readonly hash: number;
  /** The revision up to which the history has been compacted. */
  readonly compactRevision: number;
  /** The revision up to which the hash was computed. */
  readonly hashRevision: number;
}
export const HashKVResponse: GeneratedType<HashKVResponse> = messageType(
  'etcdserverpb.HashKVResponse',
  codec.createHashKVResponse,
  codec.readHashKVResponse,
  codec.writeHashKVResponse,
  { header: 1, hash: 2, compactRevision: 3, hashRevision: 4 },
);

/** The response of `Maintenance.Hash`. */
export interface HashResponse {
  readonly header: ResponseHeader | undefined;
  readonly hash: number;
}
export const HashResponse: GeneratedType<HashResponse> = messageType(
  'etcdserverpb.HashResponse',
  codec.createHashResponse,
  codec.readHashResponse,
  codec.writeHashResponse,
  { header: 1, hash: 2 },
);

/** The request of `Maintenance.Snapshot`. */
export type SnapshotRequest = Readonly<Record<string, never>>;
export const SnapshotRequest: GeneratedType<SnapshotRequest> = messageType(
  'etcdserverpb.SnapshotRequest',
  codec.createSnapshotRequest,
  codec.readSnapshotRequest,
  codec.writeSnapshotRequest,
  {},
);

/** The response of `Maintenance.Snapshot`. */
export interface SnapshotResponse {
  readonly header: ResponseHeader | undefined;
  /** The number of bytes that follow this message. */
  readonly remainingBytes: number;
  readonly blob: Uint8Array;
  /** The version of the server that created the snapshot. */
  readonly version: string;
}
export const SnapshotResponse: GeneratedType<SnapshotResponse> = messageType(
  'etcdserverpb.SnapshotResponse',
  codec.createSnapshotResponse,
  codec.readSnapshotResponse,
  codec.writeSnapshotResponse,
  { header: 1, remainingBytes: 2, blob: 3, version: 4 },
);

/** The request of `Watch.Watch`. */
export interface WatchRequest {
  readonly requestUnion:
    | { readonly case: 'createRequest'; readonly value: WatchCreateRequest }
    | { readonly case: 'cancelRequest'; readonly value: WatchCancelRequest }
    | { readonly case: 'progressRequest'; readonly value: WatchProgressRequest }
    | undefined;
}
export const WatchRequest: GeneratedType<WatchRequest> = messageType(
  'etcdserverpb.WatchRequest',
  codec.createWatchRequest,
  codec.readWatchRequest,
  codec.writeWatchRequest,
  { createRequest: 1, cancelRequest: 2, progressRequest: 3 },
);

/** Creates a watcher for a key or range. */
export interface WatchCreateRequest {
  readonly key: Uint8Array;
  /** Has the same meaning as in RangeRequest. */
  readonly rangeEnd: Uint8Array;
  /** The first revision to watch, inclusive. 0 means only future changes. */
  readonly startRevision: number;
  /** Send periodic progress notifications with the current revision, even if there are no events. */
  readonly progressNotify: boolean;
  readonly filters: readonly FilterType[];
  /** Include the previous key-value pair in each event. */
  readonly prevKv: boolean;
  /** The id to assign to the watcher, or 0 to let the server choose. */
  readonly watchId: number;
  /** Allow the events of one revision to be split across several responses. */
  readonly fragment: boolean;
}
export const WatchCreateRequest: GeneratedType<WatchCreateRequest> = messageType(
  'etcdserverpb.WatchCreateRequest',
  codec.createWatchCreateRequest,
  codec.readWatchCreateRequest,
  codec.writeWatchCreateRequest,
  { key: 1, rangeEnd: 2, startRevision: 3, progressNotify: 4, filters: 5, prevKv: 6, watchId: 7, fragment: 8 },
);

/** Cancels a watcher. */
export interface WatchCancelRequest {
  readonly watchId: number;
}
export const WatchCancelRequest: GeneratedType<WatchCancelRequest> = messageType(
  'etcdserverpb.WatchCancelRequest',
  codec.createWatchCancelRequest,
  codec.readWatchCancelRequest,
  codec.writeWatchCancelRequest,
  { watchId: 1 },
);

/** Requests a progress notification for the watchers of this stream. */
export type WatchProgressRequest = Readonly<Record<string, never>>;
export const WatchProgressRequest: GeneratedType<WatchProgressRequest> = messageType(
  'etcdserverpb.WatchProgressRequest',
  codec.createWatchProgressRequest,
  codec.readWatchProgressRequest,
  codec.writeWatchProgressRequest,
  {},
);

/** The response of `Watch.Watch`. */
export interface WatchResponse {
  readonly header: ResponseHeader | undefined;
  /** The watcher's id, or -1 if the response applies to all watchers of the stream or to none. */
  readonly watchId: number;
  /** The watcher was created, and its events follow. */
  readonly created: boolean;
  /** The watcher was canceled and receives no more events. */
  readonly canceled: boolean;
  /**
   * If the watcher was canceled because its revisions were compacted, the first revision that can still be
   * watched.
   */
  readonly compactRevision: number;
  readonly cancelReason: string;
  /** More events of the same revision follow. */
  readonly fragment: boolean;
  readonly events: readonly Event[];
  /**
   * A DistroKV extension: the UUID of the store, which differs between stores whose revisions cannot be compared. It is set
   * in a response with `created`, if the stream has the metadata `distrokv-store-id: true`.
   */
  readonly storeId: Uint8Array;
  /**
   * A DistroKV extension for a stream that has the metadata `distrokv-epochs: true`. It is set in a response with `created`.
   * When it changes, it comes in a response of its own, with the watch ID -1, whose revision is no progress notification.
   */
  readonly epochs: EpochList | undefined;
}
export const WatchResponse: GeneratedType<WatchResponse> = messageType(
  'etcdserverpb.WatchResponse',
  codec.createWatchResponse,
  codec.readWatchResponse,
  codec.writeWatchResponse,
  {
    header: 1,
    watchId: 2,
    created: 3,
    canceled: 4,
    compactRevision: 5,
    cancelReason: 6,
    fragment: 7,
    events: 11,
    storeId: 1000,
    epochs: 1001,
  },
);

/**
 * The latest epochs of a store's history, in ascending order. The last one reaches up to the revision of every response,
 * until the next list is sent.
 */
export interface EpochList {
  readonly list: readonly Epoch[];
}
export const EpochList: GeneratedType<EpochList> = messageType(
  'etcdserverpb.EpochList',
  codec.createEpochList,
  codec.readEpochList,
  codec.writeEpochList,
  { list: 1 },
);

/** A run of revisions that one Raft term has created. */
export interface Epoch {
  readonly firstRevision: number;
  /** 0 stands for all epochs that are no longer listed. */
  readonly term: number;
  /** Tells the epoch from one that a copy of the store has begun in the same term. */
  readonly id: number;
}
export const Epoch: GeneratedType<Epoch> = messageType('etcdserverpb.Epoch', codec.createEpoch, codec.readEpoch, codec.writeEpoch, {
  firstRevision: 1,
  term: 2,
  id: 3,
});

/** The request of `Lease.LeaseGrant`. */
export interface LeaseGrantRequest {
  /** The TTL in seconds. */
  readonly ttl: number;
  /** The id to assign to the lease, or 0 to let the server choose. */
  readonly id: bigint;
}
export const LeaseGrantRequest: GeneratedType<LeaseGrantRequest> = messageType(
  'etcdserverpb.LeaseGrantRequest',
  codec.createLeaseGrantRequest,
  codec.readLeaseGrantRequest,
  codec.writeLeaseGrantRequest,
  { ttl: 1, id: 2 },
);

/** The response of `Lease.LeaseGrant`. */
export interface LeaseGrantResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  /** The granted TTL in seconds. */
  readonly ttl: number;
  readonly error: string;
}
export const LeaseGrantResponse: GeneratedType<LeaseGrantResponse> = messageType(
  'etcdserverpb.LeaseGrantResponse',
  codec.createLeaseGrantResponse,
  codec.readLeaseGrantResponse,
  codec.writeLeaseGrantResponse,
  { header: 1, id: 2, ttl: 3, error: 4 },
);

/** The request of `Lease.LeaseRevoke`. */
export interface LeaseRevokeRequest {
  readonly id: bigint;
}
export const LeaseRevokeRequest: GeneratedType<LeaseRevokeRequest> = messageType(
  'etcdserverpb.LeaseRevokeRequest',
  codec.createLeaseRevokeRequest,
  codec.readLeaseRevokeRequest,
  codec.writeLeaseRevokeRequest,
  { id: 1 },
);

/** The response of `Lease.LeaseRevoke`. */
export interface LeaseRevokeResponse {
  readonly header: ResponseHeader | undefined;
}
export const LeaseRevokeResponse: GeneratedType<LeaseRevokeResponse> = messageType(
  'etcdserverpb.LeaseRevokeResponse',
  codec.createLeaseRevokeResponse,
  codec.readLeaseRevokeResponse,
  codec.writeLeaseRevokeResponse,
  { header: 1 },
);

/** The remaining TTL of a lease. */
export interface LeaseCheckpoint {
  readonly id: bigint;
  /** The TTL in seconds. */
  readonly remainingTTL: number;
}
export const LeaseCheckpoint: GeneratedType<LeaseCheckpoint> = messageType(
  'etcdserverpb.LeaseCheckpoint',
  codec.createLeaseCheckpoint,
  codec.readLeaseCheckpoint,
  codec.writeLeaseCheckpoint,
  { id: 1, remainingTTL: 2 },
);

export interface LeaseCheckpointRequest {
  readonly checkpoints: readonly LeaseCheckpoint[];
}
export const LeaseCheckpointRequest: GeneratedType<LeaseCheckpointRequest> = messageType(
  'etcdserverpb.LeaseCheckpointRequest',
  codec.createLeaseCheckpointRequest,
  codec.readLeaseCheckpointRequest,
  codec.writeLeaseCheckpointRequest,
  { checkpoints: 1 },
);

export interface LeaseCheckpointResponse {
  readonly header: ResponseHeader | undefined;
}
export const LeaseCheckpointResponse: GeneratedType<LeaseCheckpointResponse> = messageType(
  'etcdserverpb.LeaseCheckpointResponse',
  codec.createLeaseCheckpointResponse,
  codec.readLeaseCheckpointResponse,
  codec.writeLeaseCheckpointResponse,
  { header: 1 },
);

/** The request of `Lease.LeaseKeepAlive`. */
export interface LeaseKeepAliveRequest {
  readonly id: bigint;
}
export const LeaseKeepAliveRequest: GeneratedType<LeaseKeepAliveRequest> = messageType(
  'etcdserverpb.LeaseKeepAliveRequest',
  codec.createLeaseKeepAliveRequest,
  codec.readLeaseKeepAliveRequest,
  codec.writeLeaseKeepAliveRequest,
  { id: 1 },
);

/** The response of `Lease.LeaseKeepAlive`. */
export interface LeaseKeepAliveResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  /** The new TTL in seconds, or 0 if the lease does not exist. */
  readonly ttl: number;
}
export const LeaseKeepAliveResponse: GeneratedType<LeaseKeepAliveResponse> = messageType(
  'etcdserverpb.LeaseKeepAliveResponse',
  codec.createLeaseKeepAliveResponse,
  codec.readLeaseKeepAliveResponse,
  codec.writeLeaseKeepAliveResponse,
  { header: 1, id: 2, ttl: 3 },
);

/** The request of `Lease.LeaseTimeToLive`. */
export interface LeaseTimeToLiveRequest {
  readonly id: bigint;
  /** Also return the keys attached to the lease. */
  readonly keys: boolean;
}
export const LeaseTimeToLiveRequest: GeneratedType<LeaseTimeToLiveRequest> = messageType(
  'etcdserverpb.LeaseTimeToLiveRequest',
  codec.createLeaseTimeToLiveRequest,
  codec.readLeaseTimeToLiveRequest,
  codec.writeLeaseTimeToLiveRequest,
  { id: 1, keys: 2 },
);

/** The response of `Lease.LeaseTimeToLive`. */
export interface LeaseTimeToLiveResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  /** The remaining TTL in seconds, or -1 if the lease does not exist. */
  readonly ttl: number;
  /** The granted TTL in seconds. */
  readonly grantedTTL: number;
  readonly keys: readonly Uint8Array[];
}
export const LeaseTimeToLiveResponse: GeneratedType<LeaseTimeToLiveResponse> = messageType(
  'etcdserverpb.LeaseTimeToLiveResponse',
  codec.createLeaseTimeToLiveResponse,
  codec.readLeaseTimeToLiveResponse,
  codec.writeLeaseTimeToLiveResponse,
  { header: 1, id: 2, ttl: 3, grantedTTL: 4, keys: 5 },
);

/** The request of `Lease.LeaseLeases`. */
export type LeaseLeasesRequest = Readonly<Record<string, never>>;
export const LeaseLeasesRequest: GeneratedType<LeaseLeasesRequest> = messageType(
  'etcdserverpb.LeaseLeasesRequest',
  codec.createLeaseLeasesRequest,
  codec.readLeaseLeasesRequest,
  codec.writeLeaseLeasesRequest,
  {},
);

/** A lease, as listed by LeaseLeases. */
export interface LeaseStatus {
  readonly id: bigint;
}
export const LeaseStatus: GeneratedType<LeaseStatus> = messageType(
  'etcdserverpb.LeaseStatus',
  codec.createLeaseStatus,
  codec.readLeaseStatus,
  codec.writeLeaseStatus,
  { id: 1 },
);

/** The response of `Lease.LeaseLeases`. */
export interface LeaseLeasesResponse {
  readonly header: ResponseHeader | undefined;
  readonly leases: readonly LeaseStatus[];
}
export const LeaseLeasesResponse: GeneratedType<LeaseLeasesResponse> = messageType(
  'etcdserverpb.LeaseLeasesResponse',
  codec.createLeaseLeasesResponse,
  codec.readLeaseLeasesResponse,
  codec.writeLeaseLeasesResponse,
  { header: 1, leases: 2 },
);

/** A member of the cluster. */
export interface Member {
  readonly id: bigint;
  /** Empty until the member has started for the first time. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  /** Empty until the member has started for the first time. */
  readonly clientURLs: readonly string[];
  /** Whether the member is a learner, which replicates the log but does not vote. */
  readonly isLearner: boolean;
}
export const Member: GeneratedType<Member> = messageType('etcdserverpb.Member', codec.createMember, codec.readMember, codec.writeMember, {
  id: 1,
  name: 2,
  peerURLs: 3,
  clientURLs: 4,
  isLearner: 5,
});

/** The request of `Cluster.MemberAdd`. */
export interface MemberAddRequest {
  readonly peerURLs: readonly string[];
  readonly isLearner: boolean;
}
export const MemberAddRequest: GeneratedType<MemberAddRequest> = messageType(
  'etcdserverpb.MemberAddRequest',
  codec.createMemberAddRequest,
  codec.readMemberAddRequest,
  codec.writeMemberAddRequest,
  { peerURLs: 1, isLearner: 2 },
);

/** The response of `Cluster.MemberAdd`. */
export interface MemberAddResponse {
  readonly header: ResponseHeader | undefined;
  /** The member that was added. */
  readonly member: Member | undefined;
  /** All members after the addition. */
  readonly members: readonly Member[];
}
export const MemberAddResponse: GeneratedType<MemberAddResponse> = messageType(
  'etcdserverpb.MemberAddResponse',
  codec.createMemberAddResponse,
  codec.readMemberAddResponse,
  codec.writeMemberAddResponse,
  { header: 1, member: 2, members: 3 },
);

/** The request of `Cluster.MemberRemove`. */
export interface MemberRemoveRequest {
  readonly id: bigint;
}
export const MemberRemoveRequest: GeneratedType<MemberRemoveRequest> = messageType(
  'etcdserverpb.MemberRemoveRequest',
  codec.createMemberRemoveRequest,
  codec.readMemberRemoveRequest,
  codec.writeMemberRemoveRequest,
  { id: 1 },
);

/** The response of `Cluster.MemberRemove`. */
export interface MemberRemoveResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}
export const MemberRemoveResponse: GeneratedType<MemberRemoveResponse> = messageType(
  'etcdserverpb.MemberRemoveResponse',
  codec.createMemberRemoveResponse,
  codec.readMemberRemoveResponse,
  codec.writeMemberRemoveResponse,
  { header: 1, members: 2 },
);

/** The request of `Cluster.MemberUpdate`. */
export interface MemberUpdateRequest {
  readonly id: bigint;
  readonly peerURLs: readonly string[];
}
export const MemberUpdateRequest: GeneratedType<MemberUpdateRequest> = messageType(
  'etcdserverpb.MemberUpdateRequest',
  codec.createMemberUpdateRequest,
  codec.readMemberUpdateRequest,
  codec.writeMemberUpdateRequest,
  { id: 1, peerURLs: 2 },
);

/** The response of `Cluster.MemberUpdate`. */
export interface MemberUpdateResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}
export const MemberUpdateResponse: GeneratedType<MemberUpdateResponse> = messageType(
  'etcdserverpb.MemberUpdateResponse',
  codec.createMemberUpdateResponse,
  codec.readMemberUpdateResponse,
  codec.writeMemberUpdateResponse,
  { header: 1, members: 2 },
);

/** The request of `Cluster.MemberList`. */
export interface MemberListRequest {
  /** If false, read this member's local state, which may be stale. */
  readonly linearizable: boolean;
}
export const MemberListRequest: GeneratedType<MemberListRequest> = messageType(
  'etcdserverpb.MemberListRequest',
  codec.createMemberListRequest,
  codec.readMemberListRequest,
  codec.writeMemberListRequest,
  { linearizable: 1 },
);

/** The response of `Cluster.MemberList`. */
export interface MemberListResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}
export const MemberListResponse: GeneratedType<MemberListResponse> = messageType(
  'etcdserverpb.MemberListResponse',
  codec.createMemberListResponse,
  codec.readMemberListResponse,
  codec.writeMemberListResponse,
  { header: 1, members: 2 },
);

/** The request of `Cluster.MemberPromote`. */
export interface MemberPromoteRequest {
  readonly id: bigint;
}
export const MemberPromoteRequest: GeneratedType<MemberPromoteRequest> = messageType(
  'etcdserverpb.MemberPromoteRequest',
  codec.createMemberPromoteRequest,
  codec.readMemberPromoteRequest,
  codec.writeMemberPromoteRequest,
  { id: 1 },
);

/** The response of `Cluster.MemberPromote`. */
export interface MemberPromoteResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}
export const MemberPromoteResponse: GeneratedType<MemberPromoteResponse> = messageType(
  'etcdserverpb.MemberPromoteResponse',
  codec.createMemberPromoteResponse,
  codec.readMemberPromoteResponse,
  codec.writeMemberPromoteResponse,
  { header: 1, members: 2 },
);

/** The request of `Maintenance.Defragment`. */
export type DefragmentRequest = Readonly<Record<string, never>>;
export const DefragmentRequest: GeneratedType<DefragmentRequest> = messageType(
  'etcdserverpb.DefragmentRequest',
  codec.createDefragmentRequest,
  codec.readDefragmentRequest,
  codec.writeDefragmentRequest,
  {},
);

/** The response of `Maintenance.Defragment`. */
export interface DefragmentResponse {
  readonly header: ResponseHeader | undefined;
}
export const DefragmentResponse: GeneratedType<DefragmentResponse> = messageType(
  'etcdserverpb.DefragmentResponse',
  codec.createDefragmentResponse,
  codec.readDefragmentResponse,
  codec.writeDefragmentResponse,
  { header: 1 },
);

/** The request of `Maintenance.MoveLeader`. */
export interface MoveLeaderRequest {
  /** The id of the member to transfer leadership to. */
  readonly targetID: bigint;
}
export const MoveLeaderRequest: GeneratedType<MoveLeaderRequest> = messageType(
  'etcdserverpb.MoveLeaderRequest',
  codec.createMoveLeaderRequest,
  codec.readMoveLeaderRequest,
  codec.writeMoveLeaderRequest,
  { targetID: 1 },
);

/** The response of `Maintenance.MoveLeader`. */
export interface MoveLeaderResponse {
  readonly header: ResponseHeader | undefined;
}
export const MoveLeaderResponse: GeneratedType<MoveLeaderResponse> = messageType(
  'etcdserverpb.MoveLeaderResponse',
  codec.createMoveLeaderResponse,
  codec.readMoveLeaderResponse,
  codec.writeMoveLeaderResponse,
  { header: 1 },
);

/** The request of `Maintenance.Alarm`. */
export interface AlarmRequest {
  readonly action: AlarmAction;
  /** The member that the alarm applies to, or 0 for all members. */
  readonly memberID: bigint;
  readonly alarm: AlarmType;
}
export const AlarmRequest: GeneratedType<AlarmRequest> = messageType(
  'etcdserverpb.AlarmRequest',
  codec.createAlarmRequest,
  codec.readAlarmRequest,
  codec.writeAlarmRequest,
  { action: 1, memberID: 2, alarm: 3 },
);

/** An active alarm and the member that it applies to. */
export interface AlarmMember {
  readonly memberID: bigint;
  readonly alarm: AlarmType;
}
export const AlarmMember: GeneratedType<AlarmMember> = messageType(
  'etcdserverpb.AlarmMember',
  codec.createAlarmMember,
  codec.readAlarmMember,
  codec.writeAlarmMember,
  { memberID: 1, alarm: 2 },
);

/** The response of `Maintenance.Alarm`. */
export interface AlarmResponse {
  readonly header: ResponseHeader | undefined;
  readonly alarms: readonly AlarmMember[];
}
export const AlarmResponse: GeneratedType<AlarmResponse> = messageType(
  'etcdserverpb.AlarmResponse',
  codec.createAlarmResponse,
  codec.readAlarmResponse,
  codec.writeAlarmResponse,
  { header: 1, alarms: 2 },
);

/** The request of `Maintenance.Downgrade`. */
export interface DowngradeRequest {
  readonly action: DowngradeAction;
  /** The version to downgrade to. */
  readonly version: string;
}
export const DowngradeRequest: GeneratedType<DowngradeRequest> = messageType(
  'etcdserverpb.DowngradeRequest',
  codec.createDowngradeRequest,
  codec.readDowngradeRequest,
  codec.writeDowngradeRequest,
  { action: 1, version: 2 },
);

/** The response of `Maintenance.Downgrade`. */
export interface DowngradeResponse {
  readonly header: ResponseHeader | undefined;
  /** The current cluster version. */
  readonly version: string;
}
export const DowngradeResponse: GeneratedType<DowngradeResponse> = messageType(
  'etcdserverpb.DowngradeResponse',
  codec.createDowngradeResponse,
  codec.readDowngradeResponse,
  codec.writeDowngradeResponse,
  { header: 1, version: 2 },
);

export interface DowngradeVersionTestRequest {
  readonly ver: string;
}
export const DowngradeVersionTestRequest: GeneratedType<DowngradeVersionTestRequest> = messageType(
  'etcdserverpb.DowngradeVersionTestRequest',
  codec.createDowngradeVersionTestRequest,
  codec.readDowngradeVersionTestRequest,
  codec.writeDowngradeVersionTestRequest,
  { ver: 1 },
);

/** The request of `Maintenance.Status`. */
export type StatusRequest = Readonly<Record<string, never>>;
export const StatusRequest: GeneratedType<StatusRequest> = messageType(
  'etcdserverpb.StatusRequest',
  codec.createStatusRequest,
  codec.readStatusRequest,
  codec.writeStatusRequest,
  {},
);

/** The response of `Maintenance.Status`. */
export interface StatusResponse {
  readonly header: ResponseHeader | undefined;
  /** The version of the responding member. */
  readonly version: string;
  /** The size of the store on disk, in bytes. */
  readonly dbSize: number;
  /** The id of the leader according to this member, or 0 if there is none. */
  readonly leader: bigint;
  /** The member's commit index. */
  readonly raftIndex: number;
  readonly raftTerm: number;
  readonly raftAppliedIndex: number;
  /** The member's health problems, including active alarms. */
  readonly errors: readonly string[];
  /** The number of bytes of `dbSize` that are in use. */
  readonly dbSizeInUse: number;
  readonly isLearner: boolean;
  /** The version of the storage format. */
  readonly storageVersion: string;
  /** The storage quota in bytes, or 0 for no limit. */
  readonly dbSizeQuota: number;
  readonly downgradeInfo: DowngradeInfo | undefined;
  /**
   * A DistroKV extension: the names of members that run an older version than the responding member. An upgrade
   * is complete when this list is empty on every member.
   */
  readonly olderMembers: readonly string[];
  /**
   * A DistroKV extension: unsafe settings of the responding member. Unlike errors, they do not mean that it is
   * unhealthy.
   */
  readonly warnings: readonly string[];
  /** A DistroKV extension: the changes that automatic membership is making or waiting for, one line each. */
  readonly membershipProgress: readonly string[];
  /**
   * A DistroKV extension: the feature level that the member's store has reached. It is 0 from servers that report
   * neither this field nor the next.
   */
  readonly featureLevel?: number;
  /** A DistroKV extension: the names of the members to which the responding member has no connection. */
  readonly unreachablePeers?: readonly string[];
}
export const StatusResponse: GeneratedType<StatusResponse> = messageType(
  'etcdserverpb.StatusResponse',
  codec.createStatusResponse,
  codec.readStatusResponse,
  codec.writeStatusResponse,
  {
    header: 1,
    version: 2,
    dbSize: 3,
    leader: 4,
    raftIndex: 5,
    raftTerm: 6,
    raftAppliedIndex: 7,
    errors: 8,
    dbSizeInUse: 9,
    isLearner: 10,
    storageVersion: 11,
    dbSizeQuota: 12,
    downgradeInfo: 13,
    olderMembers: 1000,
    warnings: 1001,
    membershipProgress: 1010,
    featureLevel: 1020,
    unreachablePeers: 1021,
  },
);

/** The state of a cluster downgrade. */
export interface DowngradeInfo {
  /** Whether a downgrade is in progress. */
  readonly enabled: boolean;
  readonly targetVersion: string;
}
export const DowngradeInfo: GeneratedType<DowngradeInfo> = messageType(
  'etcdserverpb.DowngradeInfo',
  codec.createDowngradeInfo,
  codec.readDowngradeInfo,
  codec.writeDowngradeInfo,
  { enabled: 1, targetVersion: 2 },
);

/** The request of `Auth.AuthEnable`. */
export type AuthEnableRequest = Readonly<Record<string, never>>;
export const AuthEnableRequest: GeneratedType<AuthEnableRequest> = messageType(
  'etcdserverpb.AuthEnableRequest',
  codec.createAuthEnableRequest,
  codec.readAuthEnableRequest,
  codec.writeAuthEnableRequest,
  {},
);

/** The request of `Auth.AuthDisable`. */
export type AuthDisableRequest = Readonly<Record<string, never>>;
export const AuthDisableRequest: GeneratedType<AuthDisableRequest> = messageType(
  'etcdserverpb.AuthDisableRequest',
  codec.createAuthDisableRequest,
  codec.readAuthDisableRequest,
  codec.writeAuthDisableRequest,
  {},
);

/** The request of `Auth.AuthStatus`. */
export type AuthStatusRequest = Readonly<Record<string, never>>;
export const AuthStatusRequest: GeneratedType<AuthStatusRequest> = messageType(
  'etcdserverpb.AuthStatusRequest',
  codec.createAuthStatusRequest,
  codec.readAuthStatusRequest,
  codec.writeAuthStatusRequest,
  {},
);

/** The request of `Auth.Authenticate`. */
export interface AuthenticateRequest {
  readonly name: string;
  readonly password: string;
}
export const AuthenticateRequest: GeneratedType<AuthenticateRequest> = messageType(
  'etcdserverpb.AuthenticateRequest',
  codec.createAuthenticateRequest,
  codec.readAuthenticateRequest,
  codec.writeAuthenticateRequest,
  { name: 1, password: 2 },
);

/** The request of `Auth.UserAdd`. */
export interface AuthUserAddRequest {
  readonly name: string;
  readonly password: string;
  readonly options: UserAddOptions | undefined;
  /** Set by the server before the request is written to the log. */
  readonly hashedPassword: string;
}
export const AuthUserAddRequest: GeneratedType<AuthUserAddRequest> = messageType(
  'etcdserverpb.AuthUserAddRequest',
  codec.createAuthUserAddRequest,
  codec.readAuthUserAddRequest,
  codec.writeAuthUserAddRequest,
  { name: 1, password: 2, options: 3, hashedPassword: 4 },
);

/** The request of `Auth.UserGet`. */
export interface AuthUserGetRequest {
  readonly name: string;
}
export const AuthUserGetRequest: GeneratedType<AuthUserGetRequest> = messageType(
  'etcdserverpb.AuthUserGetRequest',
  codec.createAuthUserGetRequest,
  codec.readAuthUserGetRequest,
  codec.writeAuthUserGetRequest,
  { name: 1 },
);

/** The request of `Auth.UserDelete`. */
export interface AuthUserDeleteRequest {
  readonly name: string;
}
export const AuthUserDeleteRequest: GeneratedType<AuthUserDeleteRequest> = messageType(
  'etcdserverpb.AuthUserDeleteRequest',
  codec.createAuthUserDeleteRequest,
  codec.readAuthUserDeleteRequest,
  codec.writeAuthUserDeleteRequest,
  { name: 1 },
);

/** The request of `Auth.UserChangePassword`. */
export interface AuthUserChangePasswordRequest {
  readonly name: string;
  readonly password: string;
  /** Set by the server before the request is written to the log. */
  readonly hashedPassword: string;
}
export const AuthUserChangePasswordRequest: GeneratedType<AuthUserChangePasswordRequest> = messageType(
  'etcdserverpb.AuthUserChangePasswordRequest',
  codec.createAuthUserChangePasswordRequest,
  codec.readAuthUserChangePasswordRequest,
  codec.writeAuthUserChangePasswordRequest,
  { name: 1, password: 2, hashedPassword: 3 },
);

/** The request of `Auth.UserGrantRole`. */
export interface AuthUserGrantRoleRequest {
  readonly user: string;
  readonly role: string;
}
export const AuthUserGrantRoleRequest: GeneratedType<AuthUserGrantRoleRequest> = messageType(
  'etcdserverpb.AuthUserGrantRoleRequest',
  codec.createAuthUserGrantRoleRequest,
  codec.readAuthUserGrantRoleRequest,
  codec.writeAuthUserGrantRoleRequest,
  { user: 1, role: 2 },
);

/** The request of `Auth.UserRevokeRole`. */
export interface AuthUserRevokeRoleRequest {
  readonly name: string;
  readonly role: string;
}
export const AuthUserRevokeRoleRequest: GeneratedType<AuthUserRevokeRoleRequest> = messageType(
  'etcdserverpb.AuthUserRevokeRoleRequest',
  codec.createAuthUserRevokeRoleRequest,
  codec.readAuthUserRevokeRoleRequest,
  codec.writeAuthUserRevokeRoleRequest,
  { name: 1, role: 2 },
);

/** The request of `Auth.RoleAdd`. */
export interface AuthRoleAddRequest {
  readonly name: string;
}
export const AuthRoleAddRequest: GeneratedType<AuthRoleAddRequest> = messageType(
  'etcdserverpb.AuthRoleAddRequest',
  codec.createAuthRoleAddRequest,
  codec.readAuthRoleAddRequest,
  codec.writeAuthRoleAddRequest,
  { name: 1 },
);

/** The request of `Auth.RoleGet`. */
export interface AuthRoleGetRequest {
  readonly role: string;
}
export const AuthRoleGetRequest: GeneratedType<AuthRoleGetRequest> = messageType(
  'etcdserverpb.AuthRoleGetRequest',
  codec.createAuthRoleGetRequest,
  codec.readAuthRoleGetRequest,
  codec.writeAuthRoleGetRequest,
  { role: 1 },
);

/** The request of `Auth.UserList`. */
export type AuthUserListRequest = Readonly<Record<string, never>>;
export const AuthUserListRequest: GeneratedType<AuthUserListRequest> = messageType(
  'etcdserverpb.AuthUserListRequest',
  codec.createAuthUserListRequest,
  codec.readAuthUserListRequest,
  codec.writeAuthUserListRequest,
  {},
);

/** The request of `Auth.RoleList`. */
export type AuthRoleListRequest = Readonly<Record<string, never>>;
export const AuthRoleListRequest: GeneratedType<AuthRoleListRequest> = messageType(
  'etcdserverpb.AuthRoleListRequest',
  codec.createAuthRoleListRequest,
  codec.readAuthRoleListRequest,
  codec.writeAuthRoleListRequest,
  {},
);

/** The request of `Auth.RoleDelete`. */
export interface AuthRoleDeleteRequest {
  readonly role: string;
}
export const AuthRoleDeleteRequest: GeneratedType<AuthRoleDeleteRequest> = messageType(
  'etcdserverpb.AuthRoleDeleteRequest',
  codec.createAuthRoleDeleteRequest,
  codec.readAuthRoleDeleteRequest,
  codec.writeAuthRoleDeleteRequest,
  { role: 1 },
);

/** The request of `Auth.RoleGrantPermission`. */
export interface AuthRoleGrantPermissionRequest {
  /** The name of the role. */
  readonly name: string;
  readonly perm: Permission | undefined;
}
export const AuthRoleGrantPermissionRequest: GeneratedType<AuthRoleGrantPermissionRequest> = messageType(
  'etcdserverpb.AuthRoleGrantPermissionRequest',
  codec.createAuthRoleGrantPermissionRequest,
  codec.readAuthRoleGrantPermissionRequest,
  codec.writeAuthRoleGrantPermissionRequest,
  { name: 1, perm: 2 },
);

/** The request of `Auth.RoleRevokePermission`. */
export interface AuthRoleRevokePermissionRequest {
  readonly role: string;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}
export const AuthRoleRevokePermissionRequest: GeneratedType<AuthRoleRevokePermissionRequest> = messageType(
  'etcdserverpb.AuthRoleRevokePermissionRequest',
  codec.createAuthRoleRevokePermissionRequest,
  codec.readAuthRoleRevokePermissionRequest,
  codec.writeAuthRoleRevokePermissionRequest,
  { role: 1, key: 2, rangeEnd: 3 },
);

/** The response of `Auth.AuthEnable`. */
export interface AuthEnableResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthEnableResponse: GeneratedType<AuthEnableResponse> = messageType(
  'etcdserverpb.AuthEnableResponse',
  codec.createAuthEnableResponse,
  codec.readAuthEnableResponse,
  codec.writeAuthEnableResponse,
  { header: 1 },
);

/** The response of `Auth.AuthDisable`. */
export interface AuthDisableResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthDisableResponse: GeneratedType<AuthDisableResponse> = messageType(
  'etcdserverpb.AuthDisableResponse',
  codec.createAuthDisableResponse,
  codec.readAuthDisableResponse,
  codec.writeAuthDisableResponse,
  { header: 1 },
);

/** The response of `Auth.AuthStatus`. */
export interface AuthStatusResponse {
  readonly header: ResponseHeader | undefined;
  readonly enabled: boolean;
  /** The revision of the auth store, which increases with every change. */
  readonly authRevision: number;
}
export const AuthStatusResponse: GeneratedType<AuthStatusResponse> = messageType(
  'etcdserverpb.AuthStatusResponse',
  codec.createAuthStatusResponse,
  codec.readAuthStatusResponse,
  codec.writeAuthStatusResponse,
  { header: 1, enabled: 2, authRevision: 3 },
);

/** The response of `Auth.Authenticate`. */
export interface AuthenticateResponse {
  readonly header: ResponseHeader | undefined;
  /** The token to send as `token` metadata in later calls. */
  readonly token: string;
}
export const AuthenticateResponse: GeneratedType<AuthenticateResponse> = messageType(
  'etcdserverpb.AuthenticateResponse',
  codec.createAuthenticateResponse,
  codec.readAuthenticateResponse,
  codec.writeAuthenticateResponse,
  { header: 1, token: 2 },
);

/** The response of `Auth.UserAdd`. */
export interface AuthUserAddResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthUserAddResponse: GeneratedType<AuthUserAddResponse> = messageType(
  'etcdserverpb.AuthUserAddResponse',
  codec.createAuthUserAddResponse,
  codec.readAuthUserAddResponse,
  codec.writeAuthUserAddResponse,
  { header: 1 },
);

/** The response of `Auth.UserGet`. */
export interface AuthUserGetResponse {
  readonly header: ResponseHeader | undefined;
  readonly roles: readonly string[];
}
export const AuthUserGetResponse: GeneratedType<AuthUserGetResponse> = messageType(
  'etcdserverpb.AuthUserGetResponse',
  codec.createAuthUserGetResponse,
  codec.readAuthUserGetResponse,
  codec.writeAuthUserGetResponse,
  { header: 1, roles: 2 },
);

/** The response of `Auth.UserDelete`. */
export interface AuthUserDeleteResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthUserDeleteResponse: GeneratedType<AuthUserDeleteResponse> = messageType(
  'etcdserverpb.AuthUserDeleteResponse',
  codec.createAuthUserDeleteResponse,
  codec.readAuthUserDeleteResponse,
  codec.writeAuthUserDeleteResponse,
  { header: 1 },
);

/** The response of `Auth.UserChangePassword`. */
export interface AuthUserChangePasswordResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthUserChangePasswordResponse: GeneratedType<AuthUserChangePasswordResponse> = messageType(
  'etcdserverpb.AuthUserChangePasswordResponse',
  codec.createAuthUserChangePasswordResponse,
  codec.readAuthUserChangePasswordResponse,
  codec.writeAuthUserChangePasswordResponse,
  { header: 1 },
);

/** The response of `Auth.UserGrantRole`. */
export interface AuthUserGrantRoleResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthUserGrantRoleResponse: GeneratedType<AuthUserGrantRoleResponse> = messageType(
  'etcdserverpb.AuthUserGrantRoleResponse',
  codec.createAuthUserGrantRoleResponse,
  codec.readAuthUserGrantRoleResponse,
  codec.writeAuthUserGrantRoleResponse,
  { header: 1 },
);

/** The response of `Auth.UserRevokeRole`. */
export interface AuthUserRevokeRoleResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthUserRevokeRoleResponse: GeneratedType<AuthUserRevokeRoleResponse> = messageType(
  'etcdserverpb.AuthUserRevokeRoleResponse',
  codec.createAuthUserRevokeRoleResponse,
  codec.readAuthUserRevokeRoleResponse,
  codec.writeAuthUserRevokeRoleResponse,
  { header: 1 },
);

/** The response of `Auth.RoleAdd`. */
export interface AuthRoleAddResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthRoleAddResponse: GeneratedType<AuthRoleAddResponse> = messageType(
  'etcdserverpb.AuthRoleAddResponse',
  codec.createAuthRoleAddResponse,
  codec.readAuthRoleAddResponse,
  codec.writeAuthRoleAddResponse,
  { header: 1 },
);

/** The response of `Auth.RoleGet`. */
export interface AuthRoleGetResponse {
  readonly header: ResponseHeader | undefined;
  readonly perm: readonly Permission[];
}
export const AuthRoleGetResponse: GeneratedType<AuthRoleGetResponse> = messageType(
  'etcdserverpb.AuthRoleGetResponse',
  codec.createAuthRoleGetResponse,
  codec.readAuthRoleGetResponse,
  codec.writeAuthRoleGetResponse,
  { header: 1, perm: 2 },
);

/** The response of `Auth.RoleList`. */
export interface AuthRoleListResponse {
  readonly header: ResponseHeader | undefined;
  readonly roles: readonly string[];
}
export const AuthRoleListResponse: GeneratedType<AuthRoleListResponse> = messageType(
  'etcdserverpb.AuthRoleListResponse',
  codec.createAuthRoleListResponse,
  codec.readAuthRoleListResponse,
  codec.writeAuthRoleListResponse,
  { header: 1, roles: 2 },
);

/** The response of `Auth.UserList`. */
export interface AuthUserListResponse {
  readonly header: ResponseHeader | undefined;
  readonly users: readonly string[];
}
export const AuthUserListResponse: GeneratedType<AuthUserListResponse> = messageType(
  'etcdserverpb.AuthUserListResponse',
  codec.createAuthUserListResponse,
  codec.readAuthUserListResponse,
  codec.writeAuthUserListResponse,
  { header: 1, users: 2 },
);

/** The response of `Auth.RoleDelete`. */
export interface AuthRoleDeleteResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthRoleDeleteResponse: GeneratedType<AuthRoleDeleteResponse> = messageType(
  'etcdserverpb.AuthRoleDeleteResponse',
  codec.createAuthRoleDeleteResponse,
  codec.readAuthRoleDeleteResponse,
  codec.writeAuthRoleDeleteResponse,
  { header: 1 },
);

/** The response of `Auth.RoleGrantPermission`. */
export interface AuthRoleGrantPermissionResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthRoleGrantPermissionResponse: GeneratedType<AuthRoleGrantPermissionResponse> = messageType(
  'etcdserverpb.AuthRoleGrantPermissionResponse',
  codec.createAuthRoleGrantPermissionResponse,
  codec.readAuthRoleGrantPermissionResponse,
  codec.writeAuthRoleGrantPermissionResponse,
  { header: 1 },
);

/** The response of `Auth.RoleRevokePermission`. */
export interface AuthRoleRevokePermissionResponse {
  readonly header: ResponseHeader | undefined;
}
export const AuthRoleRevokePermissionResponse: GeneratedType<AuthRoleRevokePermissionResponse> = messageType(
  'etcdserverpb.AuthRoleRevokePermissionResponse',
  codec.createAuthRoleRevokePermissionResponse,
  codec.readAuthRoleRevokePermissionResponse,
  codec.writeAuthRoleRevokePermissionResponse,
  { header: 1 },
);

/**
 * Reads and writes keys. A request that modifies keys increments the revision once, however many keys it
 * changes.
 */
export const KV: {
  readonly typeName: 'etcdserverpb.KV';
  readonly methods: {
    /** Returns the keys in a range. */
    readonly range: Method<RangeRequest, RangeResponse, 'unary'>;
    /** Like Range, but streams the result in chunks. Merging them gives the response of Range. Added in etcd 3.7. */
    readonly rangeStream: Method<RangeRequest, RangeStreamResponse, 'server-stream'>;
    /** Creates or updates a key. */
    readonly put: Method<PutRequest, PutResponse, 'unary'>;
    /** Deletes the keys in a range. */
    readonly deleteRange: Method<DeleteRangeRequest, DeleteRangeResponse, 'unary'>;
    /** Evaluates conditions and runs one of two lists of operations, atomically. */
    readonly txn: Method<TxnRequest, TxnResponse, 'unary'>;
    /** Discards the history before a revision. */
    readonly compact: Method<CompactionRequest, CompactionResponse, 'unary'>;
  };
} = {
  typeName: 'etcdserverpb.KV',
  methods: {
    range: { path: '/etcdserverpb.KV/Range', kind: 'unary', request: RangeRequest, response: RangeResponse },
    rangeStream: { path: '/etcdserverpb.KV/RangeStream', kind: 'server-stream', request: RangeRequest, response: RangeStreamResponse },
    put: { path: '/etcdserverpb.KV/Put', kind: 'unary', request: PutRequest, response: PutResponse },
    deleteRange: { path: '/etcdserverpb.KV/DeleteRange', kind: 'unary', request: DeleteRangeRequest, response: DeleteRangeResponse },
    txn: { path: '/etcdserverpb.KV/Txn', kind: 'unary', request: TxnRequest, response: TxnResponse },
    compact: { path: '/etcdserverpb.KV/Compact', kind: 'unary', request: CompactionRequest, response: CompactionResponse },
  },
};

/** Notifies clients of changes to keys. */
export const Watch: {
  readonly typeName: 'etcdserverpb.Watch';
  readonly methods: {
    /** Streams changes to keys. Many watchers can share one stream, distinguished by `watch_id`. */
    readonly watch: Method<WatchRequest, WatchResponse, 'bidi-stream'>;
  };
} = {
  typeName: 'etcdserverpb.Watch',
  methods: {
    watch: { path: '/etcdserverpb.Watch/Watch', kind: 'bidi-stream', request: WatchRequest, response: WatchResponse },
  },
};

/** Manages leases. A lease has a time to live (TTL), and its keys are deleted when it expires. */
export const Lease: {
  readonly typeName: 'etcdserverpb.Lease';
  readonly methods: {
    /** Creates a lease. */
    readonly leaseGrant: Method<LeaseGrantRequest, LeaseGrantResponse, 'unary'>;
    /** Revokes a lease and deletes its keys. */
    readonly leaseRevoke: Method<LeaseRevokeRequest, LeaseRevokeResponse, 'unary'>;
    /** Renews the lease named in each request. */
    readonly leaseKeepAlive: Method<LeaseKeepAliveRequest, LeaseKeepAliveResponse, 'bidi-stream'>;
    /** Returns a lease's remaining TTL and, optionally, its keys. */
    readonly leaseTimeToLive: Method<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, 'unary'>;
    /** Lists all leases. */
    readonly leaseLeases: Method<LeaseLeasesRequest, LeaseLeasesResponse, 'unary'>;
  };
} = {
  typeName: 'etcdserverpb.Lease',
  methods: {
    leaseGrant: { path: '/etcdserverpb.Lease/LeaseGrant', kind: 'unary', request: LeaseGrantRequest, response: LeaseGrantResponse },
    leaseRevoke: { path: '/etcdserverpb.Lease/LeaseRevoke', kind: 'unary', request: LeaseRevokeRequest, response: LeaseRevokeResponse },
    leaseKeepAlive: {
      path: '/etcdserverpb.Lease/LeaseKeepAlive',
      kind: 'bidi-stream',
      request: LeaseKeepAliveRequest,
      response: LeaseKeepAliveResponse,
    },
    leaseTimeToLive: {
      path: '/etcdserverpb.Lease/LeaseTimeToLive',
      kind: 'unary',
      request: LeaseTimeToLiveRequest,
      response: LeaseTimeToLiveResponse,
    },
    leaseLeases: { path: '/etcdserverpb.Lease/LeaseLeases', kind: 'unary', request: LeaseLeasesRequest, response: LeaseLeasesResponse },
  },
};

/** Manages cluster membership. */
export const Cluster: {
  readonly typeName: 'etcdserverpb.Cluster';
  readonly methods: {
    /** Adds a voting member or a learner. */
    readonly memberAdd: Method<MemberAddRequest, MemberAddResponse, 'unary'>;
    /** Removes a member. */
    readonly memberRemove: Method<MemberRemoveRequest, MemberRemoveResponse, 'unary'>;
    /** Changes a member's peer URLs. */
    readonly memberUpdate: Method<MemberUpdateRequest, MemberUpdateResponse, 'unary'>;
    /** Lists the members. */
    readonly memberList: Method<MemberListRequest, MemberListResponse, 'unary'>;
    /** Promotes a learner to a voting member. */
    readonly memberPromote: Method<MemberPromoteRequest, MemberPromoteResponse, 'unary'>;
  };
} = {
  typeName: 'etcdserverpb.Cluster',
  methods: {
    memberAdd: { path: '/etcdserverpb.Cluster/MemberAdd', kind: 'unary', request: MemberAddRequest, response: MemberAddResponse },
    memberRemove: {
      path: '/etcdserverpb.Cluster/MemberRemove',
      kind: 'unary',
      request: MemberRemoveRequest,
      response: MemberRemoveResponse,
    },
    memberUpdate: {
      path: '/etcdserverpb.Cluster/MemberUpdate',
      kind: 'unary',
      request: MemberUpdateRequest,
      response: MemberUpdateResponse,
    },
    memberList: { path: '/etcdserverpb.Cluster/MemberList', kind: 'unary', request: MemberListRequest, response: MemberListResponse },
    memberPromote: {
      path: '/etcdserverpb.Cluster/MemberPromote',
      kind: 'unary',
      request: MemberPromoteRequest,
      response: MemberPromoteResponse,
    },
  },
};

/** Operations for administrators. Most apply to the member that receives the request rather than to the cluster. */
export const Maintenance: {
  readonly typeName: 'etcdserverpb.Maintenance';
  readonly methods: {
    /** Lists, activates or deactivates alarms. */
    readonly alarm: Method<AlarmRequest, AlarmResponse, 'unary'>;
    /** Returns the member's version, store size and Raft state. */
    readonly status: Method<StatusRequest, StatusResponse, 'unary'>;
    /** Reclaims unused disk space. */
    readonly defragment: Method<DefragmentRequest, DefragmentResponse, 'unary'>;
    /** Returns a hash of the member's store. */
    readonly hash: Method<HashRequest, HashResponse, 'unary'>;
    /** Returns a hash of all keys at a revision. It differs between members only if a store is corrupt. */
    readonly hashKV: Method<HashKVRequest, HashKVResponse, 'unary'>;
    /** Streams a snapshot of the store in etcd's file format. */
    readonly snapshot: Method<SnapshotRequest, SnapshotResponse, 'server-stream'>;
    /** Transfers leadership to another member. */
    readonly moveLeader: Method<MoveLeaderRequest, MoveLeaderResponse, 'unary'>;
    /** Validates, enables or cancels a downgrade of the cluster version. */
    readonly downgrade: Method<DowngradeRequest, DowngradeResponse, 'unary'>;
  };
} = {
  typeName: 'etcdserverpb.Maintenance',
  methods: {
    alarm: { path: '/etcdserverpb.Maintenance/Alarm', kind: 'unary', request: AlarmRequest, response: AlarmResponse },
    status: { path: '/etcdserverpb.Maintenance/Status', kind: 'unary', request: StatusRequest, response: StatusResponse },
    defragment: { path: '/etcdserverpb.Maintenance/Defragment', kind: 'unary', request: DefragmentRequest, response: DefragmentResponse },
    hash: { path: '/etcdserverpb.Maintenance/Hash', kind: 'unary', request: HashRequest, response: HashResponse },
    hashKV: { path: '/etcdserverpb.Maintenance/HashKV', kind: 'unary', request: HashKVRequest, response: HashKVResponse },
    snapshot: { path: '/etcdserverpb.Maintenance/Snapshot', kind: 'server-stream', request: SnapshotRequest, response: SnapshotResponse },
    moveLeader: { path: '/etcdserverpb.Maintenance/MoveLeader', kind: 'unary', request: MoveLeaderRequest, response: MoveLeaderResponse },
    downgrade: { path: '/etcdserverpb.Maintenance/Downgrade', kind: 'unary', request: DowngradeRequest, response: DowngradeResponse },
  },
};

/** Authentication and role-based access control (RBAC). */
export const Auth: {
  readonly typeName: 'etcdserverpb.Auth';
  readonly methods: {
    /** Enables authentication. */
    readonly authEnable: Method<AuthEnableRequest, AuthEnableResponse, 'unary'>;
    /** Disables authentication. */
    readonly authDisable: Method<AuthDisableRequest, AuthDisableResponse, 'unary'>;
    /** Returns whether authentication is enabled. */
    readonly authStatus: Method<AuthStatusRequest, AuthStatusResponse, 'unary'>;
    /** Exchanges a user name and password for a token. */
    readonly authenticate: Method<AuthenticateRequest, AuthenticateResponse, 'unary'>;
    /** Creates a user. */
    readonly userAdd: Method<AuthUserAddRequest, AuthUserAddResponse, 'unary'>;
    /** Returns a user's roles. */
    readonly userGet: Method<AuthUserGetRequest, AuthUserGetResponse, 'unary'>;
    /** Lists all users. */
    readonly userList: Method<AuthUserListRequest, AuthUserListResponse, 'unary'>;
    /** Deletes a user. */
    readonly userDelete: Method<AuthUserDeleteRequest, AuthUserDeleteResponse, 'unary'>;
    /** Changes a user's password. */
    readonly userChangePassword: Method<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse, 'unary'>;
    /** Grants a role to a user. */
    readonly userGrantRole: Method<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, 'unary'>;
    /** Revokes a role from a user. */
    readonly userRevokeRole: Method<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, 'unary'>;
    /** Creates a role. */
    readonly roleAdd: Method<AuthRoleAddRequest, AuthRoleAddResponse, 'unary'>;
    /** Returns a role's permissions. */
    readonly roleGet: Method<AuthRoleGetRequest, AuthRoleGetResponse, 'unary'>;
    /** Lists all roles. */
    readonly roleList: Method<AuthRoleListRequest, AuthRoleListResponse, 'unary'>;
    /** Deletes a role. */
    readonly roleDelete: Method<AuthRoleDeleteRequest, AuthRoleDeleteResponse, 'unary'>;
    /** Grants a role access to a key or range. */
    readonly roleGrantPermission: Method<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, 'unary'>;
    /** Revokes a role's access to a key or range. */
    readonly roleRevokePermission: Method<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, 'unary'>;
  };
} = {
  typeName: 'etcdserverpb.Auth',
  methods: {
    authEnable: { path: '/etcdserverpb.Auth/AuthEnable', kind: 'unary', request: AuthEnableRequest, response: AuthEnableResponse },
    authDisable: { path: '/etcdserverpb.Auth/AuthDisable', kind: 'unary', request: AuthDisableRequest, response: AuthDisableResponse },
    authStatus: { path: '/etcdserverpb.Auth/AuthStatus', kind: 'unary', request: AuthStatusRequest, response: AuthStatusResponse },
    authenticate: { path: '/etcdserverpb.Auth/Authenticate', kind: 'unary', request: AuthenticateRequest, response: AuthenticateResponse },
    userAdd: { path: '/etcdserverpb.Auth/UserAdd', kind: 'unary', request: AuthUserAddRequest, response: AuthUserAddResponse },
    userGet: { path: '/etcdserverpb.Auth/UserGet', kind: 'unary', request: AuthUserGetRequest, response: AuthUserGetResponse },
    userList: { path: '/etcdserverpb.Auth/UserList', kind: 'unary', request: AuthUserListRequest, response: AuthUserListResponse },
    userDelete: { path: '/etcdserverpb.Auth/UserDelete', kind: 'unary', request: AuthUserDeleteRequest, response: AuthUserDeleteResponse },
    userChangePassword: {
      path: '/etcdserverpb.Auth/UserChangePassword',
      kind: 'unary',
      request: AuthUserChangePasswordRequest,
      response: AuthUserChangePasswordResponse,
    },
    userGrantRole: {
      path: '/etcdserverpb.Auth/UserGrantRole',
      kind: 'unary',
      request: AuthUserGrantRoleRequest,
      response: AuthUserGrantRoleResponse,
    },
    userRevokeRole: {
      path: '/etcdserverpb.Auth/UserRevokeRole',
      kind: 'unary',
      request: AuthUserRevokeRoleRequest,
      response: AuthUserRevokeRoleResponse,
    },
    roleAdd: { path: '/etcdserverpb.Auth/RoleAdd', kind: 'unary', request: AuthRoleAddRequest, response: AuthRoleAddResponse },
    roleGet: { path: '/etcdserverpb.Auth/RoleGet', kind: 'unary', request: AuthRoleGetRequest, response: AuthRoleGetResponse },
    roleList: { path: '/etcdserverpb.Auth/RoleList', kind: 'unary', request: AuthRoleListRequest, response: AuthRoleListResponse },
    roleDelete: { path: '/etcdserverpb.Auth/RoleDelete', kind: 'unary', request: AuthRoleDeleteRequest, response: AuthRoleDeleteResponse },
    roleGrantPermission: {
      path: '/etcdserverpb.Auth/RoleGrantPermission',
      kind: 'unary',
      request: AuthRoleGrantPermissionRequest,
      response: AuthRoleGrantPermissionResponse,
    },
    roleRevokePermission: {
      path: '/etcdserverpb.Auth/RoleRevokePermission',
      kind: 'unary',
      request: AuthRoleRevokePermissionRequest,
      response: AuthRoleRevokePermissionResponse,
    },
  },
};
