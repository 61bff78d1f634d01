// The public types for configuring a store.
import type { Env, Logger } from '@distrokv/env';

/**
 * How a keyspace versions the writes to a key.
 * - `caller`: every write carries a version chosen by the caller. A key can have many versions, and a read with `at`
 *   sees the newest one that is less than or equal to `at`. The versions written to a keyspace must not decrease, and a
 *   key may be written at most once per version.
 * - `latest`: only the last write to a key is kept. The engine assigns versions internally.
 */
export type VersionMode = 'caller' | 'latest';

/** Describes a keyspace: an independent, sorted namespace of keys, like a column family in RocksDB. */
export interface KeyspaceOptions {
  /** A non-empty name that is unique within the store. */
  readonly name: string;
  /** The version mode. It cannot be changed after the keyspace has been created. */
  readonly versions: VersionMode;
}

/**
 * How writes become durable.
 * - `sync`: a write resolves after its WAL record has been synced to disk. Concurrent writes share one sync (group
 *   commit).
 * - `nosync`: a write resolves after its WAL record has been handed to the kernel. A process crash loses nothing. A
 *   power failure may lose the most recent writes, but none that were flushed.
 * - `none`: there is no WAL, and only a flush makes writes durable. This is for an application with its own log, such
 *   as a Raft log, from which it replays unflushed writes. Writes go through {@link Engine.unlogged}.
 */
export type WalMode = 'sync' | 'nosync' | 'none';

/** The compression of SSTable blocks and separated values. `zstd` is available only if the Node.js runtime provides it. */
export type Codec = 'none' | 'lz4' | 'deflate' | 'zstd';

/** Options of {@link openEngine}. {@link open} accepts the same options and has defaults for the required ones. */
export interface EngineOptions {
  /** The file system, clock and timers to use, normally `createNodeEnv()`. */
  readonly env: Env;
  /** The store's directory. It is created if it does not exist. */
  readonly directory: string;
  /**
   * Set this if the caller already holds a lock that covers the directory. Otherwise the engine holds the lock `LOCK`
   * in the directory until it is closed. Two engines that share a directory would corrupt the store.
   *
   * @defaultValue `false`
   */
  readonly directoryIsLocked?: boolean;
  /**
   * The keyspaces to create if they do not exist yet. Existing keyspaces are available whether or not they are listed.
   */
  readonly keyspaces: readonly KeyspaceOptions[];
  /** How writes become durable. The mode may differ each time the store is opened. */
  readonly wal: WalMode;
  /**
   * Receives the engine's log messages.
   *
   * @defaultValue A logger that discards them.
   */
  readonly logger?: Logger;
  /**
   * The memory budget in bytes for memtables and the block cache together, at least 1 MiB. `memtableBytes` and
   * `blockCacheBytes` divide the budget and are normally derived from it. Opening fails with `invalid` if they add up
   * to more than an explicit limit.
   *
   * @defaultValue 256 MiB, or what `memtableBytes` and `blockCacheBytes` require if that is more.
   */
  readonly memoryLimitBytes?: number;
  /**
   * The size in bytes at which a memtable is frozen and flushed, from 1 KiB to 1 GiB. Up to three memtables exist at a
   * time, and each may take 25% more memory than this.
   *
   * @defaultValue One eighth of `memoryLimitBytes`, at most 32 MiB, and less on a disk smaller than 2 GiB.
   */
  readonly memtableBytes?: number;
  /**
   * The memory in bytes for caching SSTable contents. Indexes and Bloom filters have priority, and data blocks use the
   * rest.
   *
   * @defaultValue The part of `memoryLimitBytes` that the memtables do not need.
   */
  readonly blockCacheBytes?: number;
  /**
   * The target size in bytes of an SSTable block, excluding its trailer, from 64 bytes to 1 MiB.
   *
   * @defaultValue 4 KiB
   */
  readonly blockBytes?: number;
  /**
   * The level 0 compaction trigger, from 1 to 64. Flushed runs are compacted into the lower levels when there are more
   * than this many. They are also compacted when reads have wasted enough time probing them, and when the store is
   * idle.
   *
   * @defaultValue `4`
   */
  readonly mergeFanIn?: number;
  /**
   * The maximum number of SSTables and value files that are kept open. Others are reopened on demand. A compaction opens
   * up to 64 more files.
   *
   * @defaultValue `2048`
   */
  readonly maxOpenFiles?: number;
  /**
   * The block compression for levels 0, 1 and so on. The last entry applies to all remaining levels. The list may
   * differ each time the store is opened. Separated values are written only once, so they use the last entry.
   *
   * @defaultValue `['none']`
   */
  readonly codecs?: readonly Codec[];
  /**
   * Where flushes and compactions run.
   * - `thread`: on a worker thread, which accesses the directory through the host's file system. If the application was
   *   bundled into one file without the worker's code, the engine emits a process warning and falls back to `inline`.
   * - `inline`: on the calling thread, in time slices of about a millisecond.
   *
   * @defaultValue `'thread'` if `env` uses the host's file system, otherwise `'inline'`.
   */
  readonly background?: 'inline' | 'thread';
  /**
   * Limits the average write rate of compactions, in bytes per second (at least 64 KiB). If the limit is too low for
   * the workload, writers are throttled.
   *
   * @defaultValue No limit.
   */
  readonly mergeBytesPerSecond?: number;
  /**
   * Called once, on the first unrecoverable failure of a flush, sync or compaction. The engine then rejects all writes
   * with `failed`, and the application should close it.
   */
  readonly onFatal?: (error: Error) => void;
}

/**
 * Additional options of {@link openEngine}. They are not part of {@link EngineOptions}, so that code that enumerates
 * every property of that type keeps compiling.
 */
export interface MemoryUse {
  /**
   * Whether to use only as much of `memoryLimitBytes` as the load requires. The block cache then grows beyond 5 MiB
   * only while blocks are read repeatedly, and the background thread exits while there are no writes.
   *
   * @defaultValue `false`
   */
  readonly sparesMemory?: boolean;
}

/** Further options of {@link openEngine}, which are separate from {@link EngineOptions} for the same reason. */
export interface ValueSeparation {
  /**
   * Values of at least this many bytes are stored apart from their keys, in value files. Compactions then do not
   * rewrite them, and reads that need only keys do not read them. `Infinity` separates no further values. A function is
   * called for each flush and compaction.
   *
   * Releases before 0.2 cannot open a store that has value files.
   *
   * @defaultValue 1 KiB
   */
  readonly separateValueBytes?: number | (() => number);
  /**
   * Whether to skip compression while the store is at most twice as large as `memoryLimitBytes`, and while more than
   * 8 MiB per second are written. Separated values are compressed in the background once neither holds.
   *
   * @defaultValue `false`
   */
  readonly defersCompression?: boolean;
}

/** The options of {@link openEngine} for an application that keeps a log of its own, with `wal: 'none'`. */
export interface ExternalLog {
  /**
   * Awaited after a flush has written its SSTables, and before they or a new watermark become part of the store. An application that
   * writes to the engine ahead of its log waits for the log here, so that no crash leaves the store ahead of it. A
   * rejection fails the flush as the same error from the disk would.
   */
  readonly beforeFlushCommit?: () => Promise<void> | undefined;
  /**
   * Whether a writer that has run out of memory on a full disk waits for space. If not, its stall rejects with `no-space`.
   *
   * @defaultValue `true`
   */
  readonly waitsForSpace?: boolean;
}
