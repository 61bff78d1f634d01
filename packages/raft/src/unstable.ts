// The unstable tail of the log: the entries that are not known to be durable yet, and the in-flight writes that carry
// them.
//
// A new leader may replace the tail while several writes are in flight, so the same index can be written more than
// once. The completion of an old write must not be mistaken for that of the new one. etcd's raft library met this ABA
// problem in async_storage_writes_append_aba_race.
//
// Each write therefore records the index up to which the current log will be durable once it completes, and a
// truncation lowers that index to just before the first replaced entry. The remaining prefix stays valid, because
// writes complete in order and never touch indexes below their first entry.
import { assert } from '@distrokv/base';
import type { LogIndex } from '@distrokv/base';
import type { Entry } from './messages.ts';

interface Write {
  readonly id: number;
  /** When this write completes, the current log is durable up to this index. */
  lastIndex: LogIndex;
}

/**
 * Invariants:
 * 1. stableIndex ≤ writtenIndex ≤ lastIndex.
 * 2. The tail holds exactly the entries in (stableIndex, lastIndex], in order.
 * 3. In-flight writes have increasing ids and non-decreasing last indexes, none beyond `writtenIndex`.
 */
export class UnstableTail {
  readonly #entries: Entry[] = [];
  readonly #writes: Write[] = [];
  #stableIndex: LogIndex;
  #writtenIndex: LogIndex;
  #lastWriteId = 0;
  /** The id of the write that carries the latest truncation, until that write is durable. */
  #overwriteId: number | undefined;

  /** `lastIndex` is the last index in the storage, all of which must be durable. */
  constructor(lastIndex: LogIndex) {
    this.#stableIndex = lastIndex;
    this.#writtenIndex = lastIndex;
  }

  /** The last durable index. */
  get stableIndex(): LogIndex {
    return this.#stableIndex;
  }

  get lastIndex(): LogIndex {
    return (this.#stableIndex + this.#entries.length) as LogIndex;
  }

  /** Whether a write is in flight. */
  get writing(): boolean {
    return this.#writes.length > 0;
  }

  /** The id of the last write that is durable, or 0. */
  get durableWriteId(): number {
    return this.#lastWriteId - this.#writes.length;
  }

  /** Whether the storage holds, or may yet receive, entries that have been replaced. */
  get isOverwriting(): boolean {
    return this.#overwriteId !== undefined;
  }

  get hasUnwritten(): boolean {
    return this.#writtenIndex < this.lastIndex;
  }

  /** The unstable entries. `entries[0]` has the index `stableIndex + 1`. */
  get entries(): readonly Entry[] {
    return this.#entries;
  }

  /** Appends one or more contiguous entries, replacing the log from the first entry's index onward. */
  append(entries: readonly Entry[]): void {
    const prevIndex = ((entries[0] as Entry).index - 1) as LogIndex;
    assert(prevIndex <= this.lastIndex, 'an append must not leave a gap');
    if (prevIndex < this.lastIndex) this.#truncate(prevIndex);
    for (const entry of entries) this.#entries.push(entry);
  }

  #truncate(lastIndex: LogIndex): void {
    this.#overwriteId = this.#lastWriteId + 1;
    this.#entries.length = Math.max(0, lastIndex - this.#stableIndex);
    if (lastIndex < this.#stableIndex) this.#stableIndex = lastIndex;
    if (lastIndex < this.#writtenIndex) this.#writtenIndex = lastIndex;
    for (const write of this.#writes) if (lastIndex < write.lastIndex) write.lastIndex = lastIndex;
  }

  /** Starts a write of the entries that no earlier write includes, and returns them with the write's id. */
  beginWrite(): { readonly id: number; readonly entries: readonly Entry[] } {
    const entries = this.#entries.slice(this.#writtenIndex - this.#stableIndex);
    this.#writtenIndex = this.lastIndex;
    this.#writes.push({ id: ++this.#lastWriteId, lastIndex: this.#writtenIndex });
    return { id: this.#lastWriteId, entries };
  }

  /** Records that write `id` and all earlier writes are durable. Returns the last entry that became stable, if any. */
  persisted(id: number): Entry | undefined {
    const position = this.#writes.findIndex((write) => write.id === id);
    assert(position >= 0, `write ${id} must be in flight`);
    const { lastIndex } = this.#writes[position] as Write;
    this.#writes.splice(0, position + 1);
    if (this.#overwriteId !== undefined && id >= this.#overwriteId) this.#overwriteId = undefined;
    const durable = lastIndex > this.#stableIndex ? this.#entries.splice(0, lastIndex - this.#stableIndex) : [];
    this.#stableIndex = (this.#stableIndex + durable.length) as LogIndex;
    assert(
      this.#stableIndex <= this.#writtenIndex && this.#writtenIndex <= this.lastIndex,
      'unstable tail 1: stableIndex ≤ writtenIndex ≤ lastIndex',
    );
    assert(
      (this.#writes[0]?.lastIndex ?? this.#writtenIndex) >= lastIndex,
      'unstable tail 3: the last indexes of writes must not decrease',
    );
    return durable.at(-1);
  }
}
