// What `traceWrite` observed on the way of one write. It is plain data, so that it can be posted to another thread.
// Members are zero-based machine indexes, and every `atMs` is simulated time.
import type { TableSummary } from '@distrokv/lsm';
import type { AppendEntries, AppendEntriesResponse, Entry } from '@distrokv/raft';

export interface WriteTrace {
  readonly key: string;
  readonly value: string;
  readonly leader: number;
  /** The follower that completes the majority. */
  readonly nearFollower: number;
  /** The follower behind a slow link. */
  readonly farFollower: number;
  /** Everything that the client wrote to its socket for the call. */
  readonly request: Moment<{ readonly bytes: Uint8Array }>;
  readonly append: Moment<{ readonly entry: Entry; readonly message: AppendEntries }>;
  readonly leaderSync: Moment<{ readonly segment: FileContents }>;
  readonly followerSync: Moment<{ readonly message: AppendEntriesResponse }>;
  readonly commit: Moment;
  /** `record` is the value that the storage engine holds for the key. */
  readonly apply: Moment<{
    readonly revision: number;
    readonly record: Uint8Array;
    readonly before: EngineState;
    readonly after: EngineState;
  }>;
  /** Everything that the client read from its socket for the call. */
  readonly response: Moment<{ readonly bytes: Uint8Array }>;
  readonly allApplied: Moment;
  /** The first SSTable that holds the write, and the number of later puts that filled the memtable. */
  readonly flush: Moment<{ readonly table: TableContents; readonly puts: number; readonly limitBytes: number }>;
  /** A newer version of the key has reached an SSTable too. `tables` are all of the leader's, newest first. */
  readonly overwrite: Moment<{ readonly revision: number; readonly tables: readonly TableContents[]; readonly reads: readonly Read[] }>;
  /** The first LSM compaction that rewrites the write. */
  readonly merge: Moment<TreeChange>;
  /** The LSM compaction that drops the write, after a history compaction at `revision`. */
  readonly drop: Moment<TreeChange & { readonly revision: number; readonly reads: readonly Read[] }>;
}

/** Something that was observed at one time, with the position of each member's log at that time. */
export type Moment<T = unknown> = T & { readonly atMs: number; readonly logs: readonly LogState[] };

export interface LogState {
  readonly last: number;
  readonly durable: number;
  /** How far the leader knows this log to be durable. */
  readonly match: number;
  readonly commit: number;
  readonly applied: number;
}

export interface EngineState {
  readonly revision: number;
  readonly memtableEntries: number;
  readonly memtableBytes: number;
  readonly tables: number;
}

export interface FileContents {
  readonly path: string;
  readonly bytes: Uint8Array;
}

export interface TableContents extends FileContents {
  readonly summary: TableSummary;
  /** The entries of the `kv` keyspace, in file order. */
  readonly entries: readonly TableEntry[];
}

export interface TableEntry {
  readonly key: string;
  readonly revision: number;
  readonly blockOffset: number;
  /** The number of entries before this one in its block. */
  readonly position: number;
}

/** One change to the set of live SSTables. A flush has no inputs. */
export interface TreeChange {
  readonly inputs: readonly TableContents[];
  readonly outputs: readonly TableContents[];
}

/** A read of the key at a revision, where 0 is the latest. `result` is the value or the error message. */
export interface Read {
  readonly revision: number;
  readonly result: string;
}
