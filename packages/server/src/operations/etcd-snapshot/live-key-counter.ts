// Counts the live keys in an etcd snapshot without holding them all in memory. After the compaction revision, a row
// with version 1 creates a key and a tombstone removes one. Up to that revision, each live key has exactly one row. The
// exception is a snapshot taken during a compaction, for which a set of keys is needed.
import type { SnapshotMeta, SnapshotRow } from './reader.ts';

export class LiveKeyCounter {
  readonly #compactedTo: number;
  /** The keys that were live at the compaction revision. Used only if the compaction was unfinished. */
  readonly #keysAtCompaction: Set<string> | undefined;
  #count = 0;

  constructor({ scheduledCompaction, finishedCompaction }: SnapshotMeta) {
    this.#compactedTo = scheduledCompaction;
    if (finishedCompaction !== scheduledCompaction) this.#keysAtCompaction = new Set();
  }

  get count(): number {
    return this.#count + (this.#keysAtCompaction?.size ?? 0);
  }

  /** Rows must be added in revision order. */
  add({ revision, isDeletion, kv }: SnapshotRow): void {
    if (revision > this.#compactedTo) {
      if (isDeletion) this.#count--;
      else if (kv.version === 1) this.#count++;
    } else if (this.#keysAtCompaction === undefined) {
      if (!isDeletion) this.#count++;
    } else {
      const key = Buffer.from(kv.key).toString('latin1');
      if (isDeletion) this.#keysAtCompaction.delete(key);
      else this.#keysAtCompaction.add(key);
    }
  }
}
