// A bounded in-memory cache of the tail of the Raft log. It lets the member apply entries, and replicate them to
// up-to-date followers, without reading the disk.
import { type LogIndex, assert } from '@distrokv/base';
import type { Entry } from '@distrokv/raft';

/** The approximate memory overhead of an entry, in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 64;
/**
 * Every entry is read once to be applied, so entries that have not been read yet may take this multiple of the size
 * limit.
 */
const UNREAD_FACTOR = 4;
/** The array is compacted once more than this many of its slots, and more than half of them, are empty. */
const MAX_EMPTY_SLOTS = 1024;

export class EntryCache {
  readonly #maxBytes: number;
  /** Contiguous entries. The first `#dropped` slots are empty. */
  #entries: (Entry | undefined)[] = [];
  #dropped = 0;
  #bytes = 0;
  /**
   * The highest index read so far. Until the first read, all entries count as read, because most recovered entries were
   * applied before the restart.
   */
  #lastReadIndex = Infinity;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  get byteLength(): number {
    return this.#bytes;
  }

  /** The first cached index, or Infinity if the cache is empty. */
  get first(): number {
    return this.#entries[this.#dropped]?.index ?? Infinity;
  }

  /** Appends entries, replacing any cached entries at or after the index of the first one. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (!first) return;
    for (
      let last = this.#entries.at(-1);
      this.#entries.length > this.#dropped && last && last.index >= first.index;
      last = this.#entries.at(-1)
    ) {
      this.#bytes -= last.data.length + ENTRY_OVERHEAD_BYTES;
      this.#entries.pop();
    }
    if (this.#entries.length === this.#dropped) this.#clear();
    else assert(this.#entries.at(-1)?.index === first.index - 1, 'cached entries are contiguous');
    for (const entry of entries) {
      this.#entries.push(entry);
      this.#bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
    }
    this.#evict();
  }

  /** Returns entries from the range [from, to), up to `maxBytes` of data but at least one. `from` must be cached. */
  read(from: LogIndex, to: LogIndex, maxBytes: number): readonly Entry[] {
    const start = this.#dropped + from - this.first;
    let bytes = 0;
    let end = start;
    for (; end < this.#entries.length; end++) {
      const entry = this.#entries[end] as Entry;
      bytes += entry.data.length;
      if (entry.index >= to || (bytes > maxBytes && end > start)) break;
    }
    const read = this.#entries.slice(start, end) as Entry[];
    const last = from + read.length - 1;
    this.#lastReadIndex = this.#lastReadIndex === Infinity ? last : Math.max(this.#lastReadIndex, last);
    this.#evict();
    return read;
  }

  /**
   * Evicts the entries up to `index`, which are not expected to be read again. If they stayed until the cache was full,
   * they would reach V8's old generation, and would hold their memory several times as long while waiting for a full
   * GC.
   */
  release(index: LogIndex): void {
    this.#evict(index);
  }

  /** Evicts the oldest entries while they are released or the cache is over its limit. The newest entry always stays. */
  #evict(releasedIndex = 0): void {
    while (this.#dropped < this.#entries.length - 1) {
      const { index, data } = this.#entries[this.#dropped] as Entry;
      if (index > releasedIndex && this.#bytes <= (index > this.#lastReadIndex ? UNREAD_FACTOR : 1) * this.#maxBytes) break;
      this.#bytes -= data.length + ENTRY_OVERHEAD_BYTES;
      // Clear the slot now. The array is compacted only occasionally, and would retain up to a thousand entries until
      // then.
      this.#entries[this.#dropped++] = undefined;
    }
    if (this.#dropped > MAX_EMPTY_SLOTS && this.#dropped * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#dropped);
      this.#dropped = 0;
    }
  }

  #clear(): void {
    this.#entries = [];
    this.#dropped = 0;
    this.#bytes = 0;
  }
}
