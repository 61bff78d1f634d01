// Divides a member's memory limit among the components whose memory use grows with load. The command line configures
// the garbage collector to keep the rest in check.
//
// The shares are upper bounds, not allocations. The storage engine uses only as much as the data and the load require,
// and the queues are empty except during bursts or while a consumer is slow.
import type { EngineStats } from '@distrokv/lsm';
import { MAX_RANGE_BYTES } from '@distrokv/mvcc';

/** The fixed overhead of Node.js, the server's code and its threads. */
const RUNTIME_BYTES = 96 << 20;
/**
 * The minimum for `ServerConfig.memoryLimitBytes` (128 MiB). With less, a member could not hold even a few requests.
 */
export const LEAST_MEMORY_BYTES: number = 128 << 20;
/** With these caps, a limit of `DEFAULT_MEMORY_BYTES` gives each component its own default size. */
const MAX_METADATA_CACHE_BYTES = 8 << 20;
const MAX_ENTRY_CACHE_BYTES = 8 << 20;
const MAX_PROPOSAL_QUEUE_BYTES = 64 << 20;
/** Less than a flow's share of the proposals, so that large writes do not get their connection paused. */
const MAX_UPLOAD_BYTES = 48 << 20;
/** The responses of writes may exceed the memory limit, as on etcd. This only stops a client that keeps sending and never reads. */
const RESPONSE_QUEUE_BYTES = 2 ** 31;
const MAX_PEER_QUEUE_BYTES = 32 << 20;
const MAX_SNAPSHOT_SORT_BYTES = 32 << 20;
/** The memory limit (608 MiB) that the budgets are derived from if `ServerConfig.memoryLimitBytes` is not set. */
export const DEFAULT_MEMORY_BYTES: number = RUNTIME_BYTES + 2 * (256 << 20);

export interface MemoryBudget {
  /** The storage engine: memtables, block cache, SSTable indexes and row cache. */
  readonly engineBytes: number;
  /** The cache of metadata for recently written keys. A power of two. Its hash table takes another 25%. */
  readonly metadataCacheBytes: number;
  /** The cache of the newest Raft log entries, which serves followers that are nearly up to date. */
  readonly entryCacheBytes: number;
  /** Commands that wait to be proposed. The connections that send more are paused. */
  readonly proposalQueueBytes: number;
  /**
   * The hard limit on commands that wait to be proposed. Further ones are rejected. It is above `proposalQueueBytes`,
   * because a connection can be paused only after its write has arrived, and many connections may send one each.
   */
  readonly maxQueuedWriteBytes: number;
  /**
   * The entries in flight to one follower, and separately this member's proposals in flight to the log. Further ones
   * wait.
   */
  readonly inFlightBytes: number;
  /** Large requests that have been partly received. Further ones are rejected. */
  readonly partialRequestBytes: number;
  /** Large requests that are being received or handled. Flow control holds back further ones. */
  readonly uploadBytes: number;
  /** Messages queued for one slow peer. Further messages are dropped. */
  readonly peerQueueBytes: number;
  /** Responses queued on one connection. Beyond this, its new calls are rejected. */
  readonly responseQueueBytes: number;
  /** A single response that cannot be streamed. A larger one is rejected. */
  readonly maxResponseBytes: number;
  /** Reads in progress and their unsent responses, of which one flow gets at most half. Further reads wait or are streamed. */
  readonly readBytes: number;
  /** The connections, calls and requests of tenants, of which one gets at most half. Further calls are refused. */
  readonly callBytes: number;
  /** Watch events that clients have not read, of which one flow gets at most half. Further events are read from the history later. */
  readonly eventBytes: number;
  /** The rows that are sorted in memory at a time while an etcd snapshot is written. */
  readonly snapshotSortBytes: number;
}

export function budgetOf(limitBytes: number = DEFAULT_MEMORY_BYTES): MemoryBudget {
  const available = Math.max(limitBytes, LEAST_MEMORY_BYTES) - RUNTIME_BYTES;
  // Unless the limit was lowered, the budget must not reject anything that a member without a limit accepts.
  const isLowered = limitBytes < DEFAULT_MEMORY_BYTES;
  const proposalQueueBytes = Math.min(MAX_PROPOSAL_QUEUE_BYTES, Math.floor(available / 2));
  return {
    engineBytes: Math.floor(available / 2),
    metadataCacheBytes: Math.min(MAX_METADATA_CACHE_BYTES, 2 ** Math.floor(Math.log2(available / 16))),
    entryCacheBytes: Math.min(MAX_ENTRY_CACHE_BYTES, Math.floor(available / 16)),
    proposalQueueBytes,
    maxQueuedWriteBytes: isLowered ? proposalQueueBytes : Math.floor(available / 2),
    inFlightBytes: Math.floor(available / 8),
    partialRequestBytes: isLowered ? Math.floor(available / 4) : Infinity,
    uploadBytes: Math.min(MAX_UPLOAD_BYTES, Math.floor(available / 8)),
    peerQueueBytes: Math.min(MAX_PEER_QUEUE_BYTES, proposalQueueBytes),
    responseQueueBytes: RESPONSE_QUEUE_BYTES,
    maxResponseBytes: isLowered ? Math.floor(available / 3) : MAX_RANGE_BYTES,
    readBytes: Math.floor(available / 4),
    callBytes: Math.floor(available / 4),
    eventBytes: Math.floor(available / 8),
    snapshotSortBytes: Math.min(MAX_SNAPSHOT_SORT_BYTES, Math.floor(available / 8)),
  };
}

/** Returns the storage engine's memory use in bytes, keyed by the names under which it is reported. */
export function engineMemoryUsage(stats: EngineStats): Readonly<Record<string, number>> {
  return {
    memtables: stats.memtableBytes,
    blocks: stats.blockCacheBytes,
    indexes: stats.tableIndexBytes,
    rows: stats.rowCacheBytes,
    held_by_readers: stats.heldMemtableBytes + stats.heldBlockBytes,
  };
}
