// Generated from proto/usage.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Reports what uses the memory, the storage and the capacity of a cluster. This service is a DistroKV extension.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import type { ResponseHeader } from './rpc.ts';
import type { Quota } from './quota.ts';
import * as codec from './usage.codec.ts';

/** The request of `Usage.Backup`. */
export interface BackupRequest {
  /** Whether to respond only when the backup has every write so far, or has failed. */
  readonly flushes: boolean;
}
export const BackupRequest: GeneratedType<BackupRequest> = messageType(
  'distrokv.BackupRequest',
  codec.createBackupRequest,
  codec.readBackupRequest,
  codec.writeBackupRequest,
  { flushes: 1 },
);

/** The response of `Usage.Backup`. */
export interface BackupResponse {
  /** Empty if the member has no backup. */
  readonly target: string;
  readonly isEncrypted: boolean;
  /** After a flush, the reason why the backup lacks writes, if it does. */
  readonly shortfall: string;
  /** Whether the member restores itself, and whether its writes wait for the target. Earlier versions leave it empty. */
  readonly mode: string;
}
export const BackupResponse: GeneratedType<BackupResponse> = messageType(
  'distrokv.BackupResponse',
  codec.createBackupResponse,
  codec.readBackupResponse,
  codec.writeBackupResponse,
  { target: 1, isEncrypted: 2, shortfall: 3, mode: 4 },
);

/** The request of `Usage.Digest`. */
export interface DigestRequest {
  /** The ID of the backup timeline whose log `index` refers to. */
  readonly timeline: string;
  readonly index: number;
}
export const DigestRequest: GeneratedType<DigestRequest> = messageType(
  'distrokv.DigestRequest',
  codec.createDigestRequest,
  codec.readDigestRequest,
  codec.writeDigestRequest,
  { timeline: 1, index: 2 },
);

/** The response of `Usage.Digest`. */
export interface DigestResponse {
  readonly header: ResponseHeader | undefined;
  /** 0 if the member is on another timeline, has not applied the entry yet, or no longer knows the digest. */
  readonly digest: number;
}
export const DigestResponse: GeneratedType<DigestResponse> = messageType(
  'distrokv.DigestResponse',
  codec.createDigestResponse,
  codec.readDigestResponse,
  codec.writeDigestResponse,
  { header: 1, digest: 2 },
);

/** The request of `Usage.Memory`. */
export type MemoryRequest = Readonly<Record<string, never>>;
export const MemoryRequest: GeneratedType<MemoryRequest> = messageType(
  'distrokv.MemoryRequest',
  codec.createMemoryRequest,
  codec.readMemoryRequest,
  codec.writeMemoryRequest,
  {},
);

/** The response of `Usage.Memory`. */
export interface MemoryResponse {
  readonly header: ResponseHeader | undefined;
  readonly parts: readonly MemoryPart[];
}
export const MemoryResponse: GeneratedType<MemoryResponse> = messageType(
  'distrokv.MemoryResponse',
  codec.createMemoryResponse,
  codec.readMemoryResponse,
  codec.writeMemoryResponse,
  { header: 1, parts: 2 },
);

export interface MemoryPart {
  /** The component's name, such as "log". Names are hierarchical: "engine/rows" is included in "engine". */
  readonly name: string;
  readonly bytes: number;
  /** The component's memory limit, or 0 if it has no limit of its own. */
  readonly limitBytes: number;
}
export const MemoryPart: GeneratedType<MemoryPart> = messageType(
  'distrokv.MemoryPart',
  codec.createMemoryPart,
  codec.readMemoryPart,
  codec.writeMemoryPart,
  { name: 1, bytes: 2, limitBytes: 3 },
);

/** The request of `Usage.Storage`. */
export type StorageRequest = Readonly<Record<string, never>>;
export const StorageRequest: GeneratedType<StorageRequest> = messageType(
  'distrokv.StorageRequest',
  codec.createStorageRequest,
  codec.readStorageRequest,
  codec.writeStorageRequest,
  {},
);

/** The live data and the history add up to the size that the quota applies to. Each includes its share of the overhead. */
export interface StorageResponse {
  readonly header: ResponseHeader | undefined;
  /** The space that the current value of each key takes. */
  readonly liveBytes: number;
  /** The space that old versions take, including compacted ones that have not been reclaimed yet. */
  readonly historyBytes: number;
  /** The storage quota in effect, or 0 if there is none. */
  readonly quotaBytes: number;
  /** The member's release, such as "1.2.3", which `status` shows beside its storage. Older versions leave it empty. */
  readonly release?: string;
}
export const StorageResponse: GeneratedType<StorageResponse> = messageType(
  'distrokv.StorageResponse',
  codec.createStorageResponse,
  codec.readStorageResponse,
  codec.writeStorageResponse,
  { header: 1, liveBytes: 2, historyBytes: 3, quotaBytes: 4, release: 5 },
);

/** The request of `Usage.Prefixes`. */
export interface PrefixesRequest {
  /** Only keys with this prefix are considered. Empty means all keys. At most 1024 bytes. */
  readonly prefix: Uint8Array;
  /** The delimiter that ends a folder name, unless it starts the key. The default is a slash. */
  readonly delimiter: Uint8Array;
  /** The number of folders to return. The default (0) is 100, and the upper limit is 1000. */
  readonly limit: number;
}
export const PrefixesRequest: GeneratedType<PrefixesRequest> = messageType(
  'distrokv.PrefixesRequest',
  codec.createPrefixesRequest,
  codec.readPrefixesRequest,
  codec.writePrefixesRequest,
  { prefix: 1, delimiter: 2, limit: 3 },
);

/** Sizes are the lengths of keys and values, before compression. */
export interface PrefixUsage {
  readonly prefix: Uint8Array;
  readonly keys: number;
  /** The size of the keys and their current values. */
  readonly liveBytes: number;
  /** The size of the overwritten versions and deletions that have not been compacted. */
  readonly historyBytes: number;
  /** Whether `keys` and `live_bytes` are estimates. */
  readonly liveEstimated: boolean;
  readonly historyEstimated: boolean;
}
export const PrefixUsage: GeneratedType<PrefixUsage> = messageType(
  'distrokv.PrefixUsage',
  codec.createPrefixUsage,
  codec.readPrefixUsage,
  codec.writePrefixUsage,
  { prefix: 1, keys: 2, liveBytes: 3, historyBytes: 4, liveEstimated: 5, historyEstimated: 6 },
);

/** `folders`, `direct` and `other` add up to `total`. */
export interface PrefixesResponse {
  readonly header: ResponseHeader | undefined;
  /** The largest folders by live data plus history, largest first. Each includes the prefix and the trailing delimiter. */
  readonly folders: readonly PrefixUsage[];
  /** The keys that are not in any folder. */
  readonly direct: PrefixUsage | undefined;
  /** The folders that are not listed. If this is an estimate, there may be some even if it is zero. */
  readonly other: PrefixUsage | undefined;
  readonly total: PrefixUsage | undefined;
  /** The quotas that apply to any key with the prefix, of those that ListQuotas returns to the caller. */
  readonly quotas: readonly Quota[];
}
export const PrefixesResponse: GeneratedType<PrefixesResponse> = messageType(
  'distrokv.PrefixesResponse',
  codec.createPrefixesResponse,
  codec.readPrefixesResponse,
  codec.writePrefixesResponse,
  { header: 1, folders: 2, direct: 3, other: 4, total: 5, quotas: 6 },
);

/** The request of `Usage.Traffic`. */
export interface TrafficRequest {
  /** Only requests whose first key has this prefix are considered. Empty means all requests. At most 128 bytes. */
  readonly prefix: Uint8Array;
  /** The delimiter that ends a folder name, unless it starts the key. The default is a slash. */
  readonly delimiter: Uint8Array;
  /** The number of clients and of folders to return. The default (0) is 10, and the upper limit is 100. */
  readonly limit: number;
  /** Report each connection of a client without a user by itself, as "HOST:PORT". */
  readonly byConnection: boolean;
}
export const TrafficRequest: GeneratedType<TrafficRequest> = messageType(
  'distrokv.TrafficRequest',
  codec.createTrafficRequest,
  codec.readTrafficRequest,
  codec.writeTrafficRequest,
  { prefix: 1, delimiter: 2, limit: 3, byConnection: 4 },
);

/** Counts over `TrafficResponse.window_ms`. They include requests that failed. */
export interface TrafficCounts {
  readonly reads: number;
  readonly writes: number;
  /** The size of the responses to reads, and of watch events. */
  readonly readBytes: number;
  /** The size of the write requests. */
  readonly writeBytes: number;
}
export const TrafficCounts: GeneratedType<TrafficCounts> = messageType(
  'distrokv.TrafficCounts',
  codec.createTrafficCounts,
  codec.readTrafficCounts,
  codec.writeTrafficCounts,
  { reads: 1, writes: 2, readBytes: 3, writeBytes: 4 },
);

/** Exactly one of `user` and `address` is set. */
export interface ClientTraffic {
  readonly user: string;
  /** The client's host, if authentication is disabled or its requests had no valid credentials. */
  readonly address: string;
  readonly counts: TrafficCounts | undefined;
}
export const ClientTraffic: GeneratedType<ClientTraffic> = messageType(
  'distrokv.ClientTraffic',
  codec.createClientTraffic,
  codec.readClientTraffic,
  codec.writeClientTraffic,
  { user: 1, address: 2, counts: 3 },
);

export interface PrefixTraffic {
  /** A folder, or the prefix of the request for the keys that are not in any folder. */
  readonly prefix: Uint8Array;
  readonly counts: TrafficCounts | undefined;
}
export const PrefixTraffic: GeneratedType<PrefixTraffic> = messageType(
  'distrokv.PrefixTraffic',
  codec.createPrefixTraffic,
  codec.readPrefixTraffic,
  codec.writePrefixTraffic,
  { prefix: 1, counts: 2 },
);

/** The response of `Usage.Traffic`. */
export interface TrafficResponse {
  readonly header: ResponseHeader | undefined;
  readonly windowMs: number;
  /** Both lists start with the busiest, where 4 KiB count as much as one request. */
  readonly clients: readonly ClientTraffic[];
  readonly prefixes: readonly PrefixTraffic[];
  /** It includes the clients and folders that are not listed, and requests without a key. */
  readonly total: TrafficCounts | undefined;
  /** Whether a member was busy enough to count only a sample of the requests. */
  readonly estimated: boolean;
  /** The members whose traffic is not included. */
  readonly missing: readonly MissingMember[];
}
export const TrafficResponse: GeneratedType<TrafficResponse> = messageType(
  'distrokv.TrafficResponse',
  codec.createTrafficResponse,
  codec.readTrafficResponse,
  codec.writeTrafficResponse,
  { header: 1, windowMs: 2, clients: 3, prefixes: 4, total: 5, estimated: 6, missing: 7 },
);

export interface MissingMember {
  readonly name: string;
  /** Always false, because every release that can be a member reports its traffic. */
  readonly unsupported: boolean;
}
export const MissingMember: GeneratedType<MissingMember> = messageType(
  'distrokv.MissingMember',
  codec.createMissingMember,
  codec.readMissingMember,
  codec.writeMissingMember,
  { name: 1, unsupported: 2 },
);

/** What a member asks its peers, in `ObserveRequest.traffic`. */
export interface PeerTrafficRequest {
  readonly request: TrafficRequest | undefined;
  /** If it is not empty, only the requests of this user are considered. */
  readonly user: string;
}
export const PeerTrafficRequest: GeneratedType<PeerTrafficRequest> = messageType(
  'distrokv.PeerTrafficRequest',
  codec.createPeerTrafficRequest,
  codec.readPeerTrafficRequest,
  codec.writePeerTrafficRequest,
  { request: 1, user: 2 },
);

export const Usage: {
  readonly typeName: 'distrokv.Usage';
  readonly methods: {
    /** Returns the memory usage of the member that receives the request. It works without a leader. */
    readonly memory: Method<MemoryRequest, MemoryResponse, 'unary'>;
    /** Estimates how much of the member's store is live data and how much is history. It works without a leader. */
    readonly storage: Method<StorageRequest, StorageResponse, 'unary'>;
    /**
     * Measures the keys, live data and history of each folder under a prefix, in the member's own store. Small ranges are
     * exact, and large ones are estimated from a sample. Keys that the caller may not read are skipped. It works without
     * a leader.
     */
    readonly prefixes: Method<PrefixesRequest, PrefixesResponse, 'unary'>;
    /**
     * Returns the busiest clients and folders of the last few seconds, across all members. A user without the root role
     * gets only its own requests. It works without a leader.
     */
    readonly traffic: Method<TrafficRequest, TrafficResponse, 'unary'>;
    /**
     * Returns the digest of the member's replicated state after a recent log entry, for verifying a backup. It requires
     * the root role, and works without a leader.
     */
    readonly digest: Method<DigestRequest, DigestResponse, 'unary'>;
    /**
     * Describes the member's continuous backup, and on request brings it up to date. The processes of a shared store ask
     * its owner with this call. It requires the root role.
     */
    readonly backup: Method<BackupRequest, BackupResponse, 'unary'>;
  };
} = {
  typeName: 'distrokv.Usage',
  methods: {
    memory: { path: '/distrokv.Usage/Memory', kind: 'unary', request: MemoryRequest, response: MemoryResponse },
    storage: { path: '/distrokv.Usage/Storage', kind: 'unary', request: StorageRequest, response: StorageResponse },
    prefixes: { path: '/distrokv.Usage/Prefixes', kind: 'unary', request: PrefixesRequest, response: PrefixesResponse },
    traffic: { path: '/distrokv.Usage/Traffic', kind: 'unary', request: TrafficRequest, response: TrafficResponse },
    digest: { path: '/distrokv.Usage/Digest', kind: 'unary', request: DigestRequest, response: DigestResponse },
    backup: { path: '/distrokv.Usage/Backup', kind: 'unary', request: BackupRequest, response: BackupResponse },
  },
};
