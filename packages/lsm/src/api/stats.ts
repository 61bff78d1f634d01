// The public types that describe the state of a store and the result of an ingestion.

/** The result of {@link Engine.ingest}. */
export interface IngestReport {
  /** The number of entries that were added. */
  readonly entries: number;
  /** The number of SSTables that were added. */
  readonly tables: number;
  /** The total size of those SSTables. */
  readonly bytes: number;
  /** The level in which the SSTables were placed. */
  readonly level: number;
}

/** The result of {@link Engine.stats}. Counters start at zero when the engine is opened. */
export interface EngineStats {
  /** The size of the active and frozen memtables. */
  readonly memtableBytes: number;
  /** The number of entries in the active and frozen memtables. */
  readonly memtableEntries: number;
  /** The number of memtables that are waiting to be flushed. */
  readonly frozenMemtables: number;
  /** The number of range tombstones in memtables, plus those that still hide data in SSTables. */
  readonly rangeDeletes: number;
  /** The number of live SSTables. */
  readonly tables: number;
  /** The total size of the live SSTables and their value files. */
  readonly tableBytes: number;
  /** The number of value files. */
  readonly valueFiles: number;
  /** The part of `tableBytes` that value files take. */
  readonly valueFileBytes: number;
  /** The part of `valueFileBytes` that no SSTable refers to any more, and that garbage collection will reclaim. */
  readonly valueGarbageBytes: number;
  /** The number of SSTables and value files that are currently open. */
  readonly openFiles: number;
  /** The size of the WAL segments that are still needed. */
  readonly walBytes: number;
  /** The memory used by cached blocks, including the part of the row cache that is charged to the block cache. */
  readonly blockCacheBytes: number;
  /** The memory used by SSTable indexes and Bloom filters, including those pinned only by snapshots or iterators. */
  readonly tableIndexBytes: number;
  /** The memory that the row cache has borrowed from unused memtables. */
  readonly rowCacheBytes: number;
  /** The memory of flushed memtables that snapshots or iterators still pin. */
  readonly heldMemtableBytes: number;
  /** The written part of all memtable buffers: those in use, those kept for reuse, and those lent to the row cache. */
  readonly residentMemtableBytes?: number;
  /** The memory of evicted blocks and indexes that iterators still pin, and of asynchronous reads in flight. */
  readonly heldBlockBytes: number;
  /**
   * The total memory of memtables, caches, indexes and pinned data. Apart from pinned data, it is bounded by
   * `memoryLimitBytes`.
   */
  readonly memoryBytes: number;
  /** The memory budget in effect. */
  readonly memoryLimitBytes: number;
  /** The number of flushes. */
  readonly flushes: number;
  /** The number of compactions. */
  readonly merges: number;
  /** The number of times that writers were throttled because flushes or compactions were falling behind. */
  readonly writeDelays: number;
  /** The total duration of those delays. */
  readonly writeDelayMs: number;
  /** The number of times that writers had to stop until a memtable was flushed. */
  readonly writeStalls: number;
  /** The bytes written by the WAL, flushes, compactions and ingestion. */
  readonly bytesWritten: number;
}

/** The properties of an SSTable and its position in the tree. */
export interface TableSummary {
  /** The file number: 7 for `000007.sst`. */
  readonly number: number;
  /** The level of the tree, where 0 holds the newest data. */
  readonly level: number;
  /** The sorted run that the table belongs to. Each level other than 0 is a single run, numbered 0. */
  readonly run: number;
  /** The size of the file. */
  readonly bytes: number;
  /** The number of data blocks. */
  readonly blocks: number;
  /** The number of entries, including tombstones. */
  readonly entries: number;
  /** The number of point tombstones. */
  readonly tombstones: number;
  /** The total size of the keys, before prefix compression. */
  readonly keyBytes: number;
  /** The total size of the values, before compression. */
  readonly valueBytes: number;
  /** The part of `valueBytes` that is in value files. It is absent if there is none. */
  readonly separatedBytes?: number;
  /** The smallest internal key, which is the keyspace's ID (one byte) followed by the user key. */
  readonly smallestKey: Uint8Array;
  /** The largest internal key. */
  readonly largestKey: Uint8Array;
}

/** The current shape of the LSM tree, as returned by {@link Engine.tree}. */
export interface TreeState {
  /**
   * The live SSTables from newest to oldest, the order in which reads consult them. `isMerging` marks the inputs of the
   * running compaction.
   */
  readonly tables: readonly (TableSummary & { readonly isMerging: boolean })[];
  /** The percentage of its input that the running compaction has read, or `undefined` if none is running. */
  readonly mergedPercent?: number;
  /** The bytes of SSTables and value files that flushes and ingestion have added to the store. */
  readonly arrivedBytes: number;
  /**
   * The bytes of all such files ever written, including compaction output. Dividing this by `arrivedBytes` gives the
   * write amplification.
   */
  readonly writtenBytes: number;
  /** The size at which the active memtable is flushed. */
  readonly memtableLimitBytes: number;
}
