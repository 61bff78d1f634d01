// The storage of the row cache for one epoch: pages of rows, and a hash index over them.
//
// The index and the first pages use memory borrowed from memtables. Growth is decided in *trials*: whenever a set
// amount of pages has been filled, the hit rate is checked, and if it is too low, those pages are reused instead of
// allocating more. Once the borrowed memory is full, further pages come from the block cache. There they evict the
// least used blocks or pages, and are evicted in the same way.
import type { BlockCache } from '../table/block-cache.ts';
import type { LookupResult, LookupKey } from '../keys/point-lookup.ts';
import type { MemtableMemory } from '../memtable/memtable.ts';
import { type PageOwner, ROW_ALIGNMENT, RowPage, isRowOf, rowBytes } from './row-page.ts';
import { RowIndex } from './row-index.ts';

/**
 * The low bits of a row address are the row's offset in its page, in units of `ROW_ALIGNMENT`. The high bits are the
 * page number.
 */
const OFFSET_BITS = 14;
const MAX_PAGES = 1 << (32 - OFFSET_BITS);
/** The buffer size of most blocks, so that pages and blocks can reuse each other's buffers (table/buffer-pool.ts). */
const PAGE_BYTES = 4352;
/**
 * Pages in borrowed memory may be larger: an arena is divided into this many, up to the size that an address can span.
 */
const PAGES_PER_ARENA = 16;
const MAX_PAGE_BYTES = ROW_ALIGNMENT << OFFSET_BITS;
/** Larger rows are not worth their memory. */
const MAX_ROW_BYTES = 2048;
/** A trial lasts until one part in this many of the borrowed memory has been filled. */
const TRIAL_DIVISOR = 8;
/** A trial passes if at least one lookup in this many was a hit. */
const MAX_LOOKUPS_PER_HIT = 64;
/**
 * Only one hit in this many (a power of two) marks its page as used, because that costs a CPU cache miss. Useful pages
 * get many hits.
 */
const HITS_PER_MARK = 8;
/**
 * The block cache evicts its own pages. Borrowed pages are swept by a clock hand, which advances once per this many
 * page requests; those add up to about one borrowed page.
 */
const PAGES_PER_REUSE = 16;
/**
 * Once rows only evict each other, one new row in this many is admitted. A hot key still gets in soon, and a uniform
 * workload wastes little work.
 */
const ROWS_PER_ADMISSION = 8;

export class RowStore {
  readonly #cache: BlockCache;
  readonly #index: RowIndex;
  /** The pages by number, starting at 1. */
  readonly #pages: (RowPage | undefined)[] = [undefined];
  readonly #freeNumbers: number[] = [];
  /** The borrowed arenas. `[at, end)` is the part that has not been turned into pages yet. */
  readonly #arenas: { memory: SharedArrayBuffer; at: number; end: number }[];
  /** The pages in borrowed memory. */
  readonly #borrowedPages: RowPage[] = [];
  /** Selects the borrowed page that is next considered for reuse. */
  #clockHand = 0;
  /** The only reference that pages have to this store. */
  readonly #owner: PageOwner = { onEvict: (page) => this.#onEvict(page) };
  /** The page to which new rows are appended. */
  #page: RowPage | undefined;
  readonly #borrowedPageBytes: number;
  // The state of the current trial: its length, the bytes and pages filled so far, the pages of the previous trial if
  // that failed, and the lookup and hit counts.
  readonly #trialBytes: number;
  #filledBytes = 0;
  #trialPages: RowPage[] = [];
  #reusablePages: RowPage[] = [];
  #lookups = 0;
  #hits = 0;
  /** The number of pages evicted during this trial. */
  #evictions = 0;
  /** The number of pages in the block cache. */
  #cachedPages = 0;
  #isIdle = false;
  #isFull = false;
  #admissionAttempts = 0;
  #pageRequests = 0;
  /** The total size of the borrowed pages. */
  #borrowedBytes = 0;
  /** The page of the last row that was found. */
  #located: RowPage | undefined;
  /** The buffer of that page. The offset that `find` returns points into it. */
  bytes: Uint8Array = new Uint8Array(0);

  /**
   * Uses at most `maxBytes` of each arena. An arena can be larger than the memtable limit if its last write group made
   * it grow.
   */
  constructor(cache: BlockCache, borrowed: readonly [MemtableMemory, MemtableMemory], maxBytes: number, maxRows: number = Infinity) {
    this.#cache = cache;
    this.#arenas = borrowed.map(({ arena }) => ({ memory: arena, at: 0, end: Math.min(arena.byteLength, maxBytes) }));
    this.#trialBytes = (2 * maxBytes) / TRIAL_DIVISOR;
    this.#borrowedPageBytes = Math.min(MAX_PAGE_BYTES, Math.max(PAGE_BYTES, Math.floor(maxBytes / PAGES_PER_ARENA)));
    this.#index = new RowIndex(borrowed, maxRows);
  }

  /** The bytes of borrowed memory that have been touched. */
  get borrowedBytes(): number {
    return this.#index.byteLength + this.#borrowedBytes;
  }

  /** Whether new rows only evict other rows. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Returns the offset of the key's row in `bytes`, or −1 if it has none. */
  find(lookup: LookupKey): number {
    this.#lookups++;
    const row = this.#locate(lookup);
    if (row >= 0 && (++this.#hits & (HITS_PER_MARK - 1)) === 0) (this.#located as RowPage).used = true;
    return row;
  }

  /** Adds a row unless the key has one, and returns whether it has one now. */
  add(lookup: LookupKey, found: LookupResult): boolean {
    const bytes = rowBytes(lookup.keyEnd, found.end - found.start);
    if (bytes > MAX_ROW_BYTES || !this.#index.prepare()) return false;
    if (this.#locate(lookup) >= 0) return true;
    if (this.#isFull && ++this.#admissionAttempts % ROWS_PER_ADMISSION !== 0) return false;
    let page = this.#page;
    if (page === undefined || page.end + bytes > page.bytes.length) {
      page = this.#page = this.#nextPage();
      if (page === undefined || bytes > page.bytes.length) return false;
    }
    const row = page.append(lookup, found);
    this.#index.add(lookup.hash, addressOf(page, row));
    return true;
  }

  /** While the rows are idle, blocks may take over their memory in the block cache. */
  setIdle(isIdle: boolean): void {
    this.#isIdle = isIdle;
    this.#updateCacheUsage();
  }

  #updateCacheUsage(): void {
    this.#cache.rowPagesInUse = this.#isIdle ? 0 : this.#cachedPages;
  }

  /** Detaches the store, after which the borrowed memory may be returned. */
  end(): void {
    // Pages in the block cache stay there until their memory is needed.
    this.#owner.onEvict = undefined;
    this.#cache.rowPagesInUse = 0;
  }

  /** Like `find`, but without counting the lookup. Sets `#located` and `bytes`. */
  #locate({ key, keyEnd, hash }: LookupKey): number {
    if (this.#pages.length === 1) return -1;
    const index = this.#index;
    for (let slot = index.find(hash, 0); slot >= 0; slot = index.find(hash, slot + 1)) {
      const address = index.addressAt(hash, slot);
      const page = this.#pages[address >>> OFFSET_BITS] as RowPage;
      const row = (address & ((1 << OFFSET_BITS) - 1)) * ROW_ALIGNMENT;
      const { bytes } = page;
      if (!isRowOf(bytes, row, key, keyEnd)) continue;
      this.#located = page;
      this.bytes = bytes;
      return row;
    }
    return -1;
  }

  /** Removes the page's rows from the index and empties it. */
  #clearPage(page: RowPage): void {
    page.forEach((row, hash) => this.#index.remove(hash, addressOf(page, row)));
    page.end = 0;
  }

  /**
   * Returns an empty page, or undefined if no memory is available. In order of preference, it is a page of a failed trial, a new
   * one in borrowed memory, now and then a borrowed one without recent hits, a new one in the block cache, or any borrowed one.
   */
  #nextPage(): RowPage | undefined {
    if (this.#filledBytes >= this.#trialBytes) this.#endTrial();
    const shouldSweep = ++this.#pageRequests % PAGES_PER_REUSE === 0;
    const page =
      this.#reusablePage() ??
      this.#newBorrowedPage() ??
      (shouldSweep ? this.#recyclePage(false) : undefined) ??
      this.#newCachePage() ??
      this.#recyclePage(true);
    if (page === undefined) return undefined;
    this.#filledBytes += page.bytes.length;
    this.#trialPages.push(page);
    return page;
  }

  /** Ends the trial and starts the next, which reuses this trial's pages if the hit rate was too low. */
  #endTrial(): void {
    const hasPassed = this.#hits * MAX_LOOKUPS_PER_HIT >= this.#lookups;
    // The store counts as full if it has evicted more than one page for every two that the trial filled.
    this.#isFull = this.#evictions * 2 > this.#trialPages.length;
    this.#reusablePages = hasPassed ? [] : this.#trialPages;
    this.#trialPages = [];
    this.#filledBytes = this.#lookups = this.#hits = this.#evictions = 0;
  }

  #reusablePage(): RowPage | undefined {
    for (let page = this.#reusablePages.pop(); page !== undefined; page = this.#reusablePages.pop()) {
      // The page may have been evicted from the block cache.
      if (this.#pages[page.number] !== page) continue;
      this.#clearPage(page);
      return page;
    }
    return undefined;
  }

  /** Creates a page in borrowed memory that has not been used yet. */
  #newBorrowedPage(): RowPage | undefined {
    const arena = this.#arenas.find(({ at, end }) => at < end);
    if (arena === undefined) return undefined;
    const bytes = new Uint8Array(arena.memory, arena.at, Math.min(this.#borrowedPageBytes, arena.end - arena.at));
    arena.at += bytes.length;
    this.#borrowedBytes += bytes.length;
    const page = new RowPage(bytes, this.#pages.length, this.#owner);
    this.#borrowedPages.push(page);
    this.#pages.push(page);
    return page;
  }

  /** Advances the clock hand, and reuses its page if that was not hit since the last sweep or `isForced` is set. */
  #recyclePage(isForced: boolean): RowPage | undefined {
    const page = this.#borrowedPages[this.#clockHand++ % this.#borrowedPages.length] as RowPage;
    if (isForced) this.#evictions++;
    else if (page.used) {
      page.used = false;
      return undefined;
    }
    this.#clearPage(page);
    return page;
  }

  #newCachePage(): RowPage | undefined {
    const number = this.#freeNumbers.pop() ?? this.#pages.length;
    if (number === MAX_PAGES) return undefined;
    const { memory } = this.#cache;
    // Allocate before the cache evicts anything: it may evict the block that the row is copied from.
    const bytes = memory.take(PAGE_BYTES);
    const page = new RowPage(bytes, number, this.#owner);
    page.attachBuffer(bytes, memory);
    this.#pages[number] = page;
    this.#cachedPages++;
    this.#updateCacheUsage();
    this.#cache.addRows(page);
    return page.queue === undefined ? undefined : page;
  }

  /** Called when the block cache evicts a page. */
  #onEvict(page: RowPage): void {
    this.#clearPage(page);
    this.#evictions++;
    if (page === this.#page) this.#page = undefined;
    this.#cachedPages--;
    this.#updateCacheUsage();
    this.#pages[page.number] = undefined;
    this.#freeNumbers.push(page.number);
  }
}

function addressOf({ number }: RowPage, row: number): number {
  return (number << OFFSET_BITS) | (row / ROW_ALIGNMENT);
}
