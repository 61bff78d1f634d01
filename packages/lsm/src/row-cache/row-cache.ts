// The row cache: individual key-value pairs read from SSTables, kept in front of the tables.
//
// A hit costs two memory accesses, one in a hash index and one in the row. A lookup through the filters, the index and
// a cached block costs a dozen, each a likely CPU cache miss. A row is also smaller: it takes its key, its value and
// about 20 bytes (row-store.ts), whereas a block that stays cached for one hot key takes 4 KiB. Decision 20 has the
// measured gain. Missing keys are not cached, because a row lookup would be no faster than the filters.
//
// Rows mirror only the tables, and memtables are checked first, so writes need not invalidate anything. A flush or an
// ingestion changes the contents of the tables and invalidates all rows; a compaction invalidates none. `Version.epoch`
// identifies the contents that the rows belong to.
//
// The cache starts in memory that it borrows from the budget for frozen memtables while none is frozen
// (memtable/memtable-list.ts), and returns that memory at the next freeze.
import type { BlockCache } from '../table/block-cache.ts';
import type { LookupResult, LookupKey } from '../keys/point-lookup.ts';
import type { MemtableMemory } from '../memtable/memtable.ts';
import { keyEndOf, valueEndOf, versionOf } from './row-page.ts';
import { RowStore } from './row-store.ts';

/** After this many consecutive misses, the cache costs more than it saves, and most reads bypass it. */
const MISSES_TO_BYPASS = 1024;
/**
 * While the cache is bypassed, one read in this many (a power of two) still uses it, to detect a change of workload.
 */
const BYPASS_SAMPLE_INTERVAL = 16;

/** After this many iterators without a row hit in between, the rows are marked idle. */
const SEEKS_TO_IDLE = 256;
/** Rows are short-lived if writers will fill the memtable within this many gets, since its flush invalidates them. */
const SHORT_LIVED_GETS = 16 << 20;
/** The write rate for that estimate is sampled once per this many gets. */
const GETS_PER_CHECK = 1024;

/**
 * An engine that was found idle turns this many rows away before it borrows memory again. A trickle of reads would otherwise
 * clear an index of several MiB after every idle check, only to discard it at the next.
 */
export const ROWS_TO_WAKE = 5000;

/** Lends out memtable memory that is currently unused. */
export interface MemoryLender {
  /** The size limit of a memtable. Rows use at most this much of each borrowed arena. */
  readonly limitBytes: number;
  lend(): MemtableMemory | undefined;
  takeBack(memory: MemtableMemory): void;
}

export class RowCache {
  readonly #cache: BlockCache;
  readonly #lender: MemoryLender;
  readonly #maxRows: () => number;
  #store: RowStore | undefined;
  #borrowed: readonly MemtableMemory[] = [];
  /** The `Version.epoch` that the rows belong to. */
  #epoch = 0;
  /** The number of lookups since the last hit. */
  #misses = 0;
  /** The number of iterators created since the last hit. */
  #seeks = 0;
  /** The number of gets served from blocks. */
  #gets = 0;
  /** The size of the memtable at the last sample. */
  #writtenBytes = 0;
  #isShortLived = false;
  #rowsUntilAwake = 0;

  /** `maxRows` returns a bound on the number of keys in the tables, which holds until the epoch ends. */
  constructor(cache: BlockCache, lender: MemoryLender, maxRows: () => number = () => Infinity) {
    this.#maxRows = maxRows;
    this.#cache = cache;
    this.#lender = lender;
  }

  /** Returns whether the key has a row for this epoch, and if so points `found` at it. */
  find(epoch: number, lookup: LookupKey, found: LookupResult): boolean {
    // Count the lookup even while the cache is empty. Otherwise the bypass would never sample again, and no row would
    // be added.
    this.#misses++;
    const store = this.#store;
    if (store === undefined || epoch !== this.#epoch || this.#isBypassed()) return false;
    const row = store.find(lookup);
    if (row < 0) return false;
    this.#misses = 0;
    if (this.#seeks >= SEEKS_TO_IDLE) store.setIdle(false);
    this.#seeks = 0;
    const { bytes } = store;
    found.bytes = bytes;
    found.start = keyEndOf(bytes, row);
    found.end = valueEndOf(bytes, row);
    found.version = versionOf(bytes, row);
    return true;
  }

  /**
   * Caches the newest value that the tables of this epoch hold for the key, and returns whether the key now has a row.
   * This may allocate from the block cache, so the value must be in a block that is held or cached.
   */
  add(epoch: number, lookup: LookupKey, found: LookupResult): boolean {
    if (this.#rowsUntilAwake > 0) {
      this.#rowsUntilAwake--;
      // These misses say nothing about the workload, and must not begin a bypass.
      this.#misses = 0;
      return false;
    }
    if (this.#isBypassed()) return false;
    if (epoch !== this.#epoch) {
      // Ignore a read of an older version.
      if (epoch < this.#epoch) return false;
      this.clear();
      this.#epoch = epoch;
    }
    this.#store ??= this.#createStore();
    if (this.#store?.add(lookup, found) !== true) return false;
    if (!this.#isShortLived) this.#cache.growth?.discountLastMiss();
    return true;
  }

  /**
   * Counts a get served from a block, given the current size of the memtable. Returns whether a flush will soon
   * invalidate all rows.
   */
  isShortLived(writtenBytes: number): boolean {
    if (++this.#gets % GETS_PER_CHECK === 0) {
      const growthBytes = writtenBytes - this.#writtenBytes;
      this.#isShortLived = growthBytes < 0 || growthBytes * (SHORT_LIVED_GETS / GETS_PER_CHECK) > this.#lender.limitBytes;
      this.#writtenBytes = writtenBytes;
    }
    return this.#isShortLived;
  }

  /** Drops all rows, and caches no more until reads are frequent again. */
  releaseIdleMemory(): void {
    this.clear();
    this.#rowsUntilAwake = ROWS_TO_WAKE;
  }

  /** Records the creation of an iterator. Iterators do not use rows. */
  recordSeek(): void {
    if (++this.#seeks === SEEKS_TO_IDLE) this.#store?.setIdle(true);
  }

  /**
   * Whether the last block read was a repeated miss while rows are long-lived. Such a block is unlikely to stay cached
   * until it reaches the promotion threshold.
   */
  get isBlockTransient(): boolean {
    return !this.#isShortLived && this.#cache.growth?.wasRepeatMiss === true;
  }

  /** Whether new rows would only evict other rows. */
  get isFull(): boolean {
    return this.#store?.isFull === true;
  }

  #isBypassed(): boolean {
    return this.#misses >= MISSES_TO_BYPASS && this.#misses % BYPASS_SAMPLE_INTERVAL !== 0;
  }

  #createStore(): RowStore | undefined {
    const [first, second] = [this.#lender.lend(), this.#lender.lend()];
    if (first !== undefined && second !== undefined) {
      this.#borrowed = [first, second];
      return new RowStore(this.#cache, [first, second], this.#lender.limitBytes, this.#maxRows());
    }
    if (first !== undefined) this.#lender.takeBack(first);
    return undefined;
  }

  /** The memtable memory that the cache is using. */
  get borrowedBytes(): number {
    return this.#store?.borrowedBytes ?? 0;
  }

  /** Drops all rows and returns the borrowed memory. */
  clear(): void {
    this.#store?.end();
    this.#store = undefined;
    for (const memory of this.#borrowed) this.#lender.takeBack(memory);
    this.#borrowed = [];
  }
}
