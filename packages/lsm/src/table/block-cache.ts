// The block cache keeps recently read parts of SSTables within a byte budget: data blocks, separated values, index
// pages and filter pages. A hit avoids a system call, a checksum and decompression.
//
// Lookup. There is no global hash table. An index or filter page is found in a slot of its table, and a data block is
// found by number among the children of its index page. (A slot for every block would take more memory than the index
// itself when the data is much larger than RAM.) A hit is thus one lookup plus setting a reference bit, and the cache
// itself only decides what to evict.
//
// Eviction. The policy is second chance (CLOCK): the oldest entry is evicted unless it was used since it last reached
// the front of the queue. Data and metadata have separate queues. An index page leads to hundreds of blocks, and a
// filter page saves disk reads for thousands of keys, so data is evicted first unless metadata exceeds its share.
//
// Admission. A block that would evict another is admitted only on its second miss, like the doorkeeper of TinyLFU
// (Einziger, Friedman and Manes 2017). Most blocks read by a scan, or by a working set much larger than the cache,
// would be evicted before their next use, so caching them would only cost time and displace useful blocks. Recent
// misses are remembered in two bytes each, for about as many blocks as the cache holds. A block that is not admitted
// *bypasses* the cache: it is used once and its buffer is recycled.
//
// Pages of the row cache (row-cache/row-store.ts) share the data queue. While some of them are out of use, blocks are
// admitted on their first miss.
//
// The budget covers all memory for tables. Each open table pins a small amount, which takes priority. Data may be
// limited to less than the remainder (cache-growth.ts). An evicted entry's buffer is reused for a later read once no
// reader holds it, and the free buffers count against the budget too.
import { BufferPool } from './buffer-pool.ts';
import type { CacheGrowth } from './cache-growth.ts';
import { ReadLimiter } from './read-limiter.ts';

/** The approximate cost of an entry beyond its bytes: its objects and its slot. */
const OVERHEAD_BYTES = 320;
/** The fraction of the unpinned budget up to which metadata has priority over data. */
const METADATA_SHARE = 0.75;
/**
 * The pool of free buffers gets 1/16 of the budget, because entries come and go in bursts. A small cache gives it a
 * larger share, because dozens of reads can be in flight at once.
 */
const FREE_POOL_DIVISOR = 16;
const BURST_BYTES = 256 << 10;
const BURST_DIVISOR = 4;
const MAX_FREE_BYTES = 4 << 20;
/**
 * The doorkeeper has one slot per this many bytes of budget, rounded up to a power of two and indexed by at most 16
 * bits.
 */
const BYTES_PER_MISS = 4096;
const MAX_MISSES = 1 << 16;

/**
 * A block of this size or larger needs a second miss even when the cache has free capacity, because faulting in new
 * memory costs several times as much as the read.
 */
const LARGE_BYTES = 256 << 10;
/** Limits the second chances in one eviction pass, which bounds its latency. */
const MAX_SECOND_CHANCES = 4096;
/** Limits the evictions in one call of `releaseIdleMemory`, for the same reason. */
const MAX_IDLE_EVICTIONS = 16_384;

export type Slots<Entry> = (Entry | undefined)[];

/** The base class of everything that the cache holds. */
export class CacheEntry {
  used = false;
  /**
   * The entries that are looked up through this one, by number, and evicted together with it. Undefined if there are
   * none.
   */
  children: Map<number, CacheEntry> | undefined;
  // The remaining fields belong to the cache. An entry is reachable through either `slots` or `parent`.
  slots: Slots<CacheEntry> | undefined;
  parent: CacheEntry | undefined;
  slot = 0;
  cost = 0;
  queue: EvictionQueue | undefined;
  older: CacheEntry | undefined;
  newer: CacheEntry | undefined;
  #refCount = 0;
  #memory: Uint8Array | undefined;
  #pool: BufferPool | undefined;
  /** True while a reader holds the entry although it was evicted or never admitted. */
  #isHeldOutsideCache = false;

  /** The size of the entry's buffer. */
  get memoryBytes(): number {
    return this.#memory?.length ?? 0;
  }

  /** Takes ownership of `memory`, which returns to `pool` once the entry is out of the cache and has no references. */
  attachBuffer(memory: Uint8Array, pool: BufferPool): void {
    this.#memory = memory;
    this.#pool = pool;
  }

  /**
   * Takes references that keep the entry's bytes valid until the matching `release` calls. A caller that is done with the
   * entry before the next table read needs no reference, because buffers are not reused before then.
   */
  hold(refs = 1): void {
    this.#refCount += refs;
  }

  get isHeld(): boolean {
    return this.#refCount > 0;
  }

  release(): void {
    this.#refCount--;
    if (this.queue === undefined) this.recycleBuffer();
  }

  /** Returns the buffer to the pool unless the entry is held. The entry must not be in the cache. */
  recycleBuffer(): void {
    const memory = this.#memory;
    if (memory === undefined) return;
    const pool = this.#pool as BufferPool;
    const { isHeld } = this;
    if (isHeld !== this.#isHeldOutsideCache) {
      this.#isHeldOutsideCache = isHeld;
      pool.heldBytes += isHeld ? memory.length : -memory.length;
    }
    if (isHeld) return;
    this.#memory = undefined;
    pool.release(memory);
    this.onRecycled(pool);
  }

  /** Called after the buffer was returned to the pool, when the entry has no more users. */
  protected onRecycled(_pool: BufferPool): void {}

  /** Charges the cache for `bytes` more. This may evict other entries or this one. */
  protected grow(bytes: number): void {
    if (this.queue === undefined) return;
    this.cost += bytes;
    this.queue.grow(bytes);
  }
}

/** A doubly linked FIFO queue of cache entries. A second chance moves an entry to the back. */
class EvictionQueue {
  byteLength = 0;
  oldest: CacheEntry | undefined;
  #newest: CacheEntry | undefined;
  readonly #onGrow: () => void;

  constructor(onGrow: () => void) {
    this.#onGrow = onGrow;
  }

  /** Accounts for the growth of an entry in this queue. */
  grow(bytes: number): void {
    this.byteLength += bytes;
    this.#onGrow();
  }

  append(entry: CacheEntry): void {
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest === undefined) this.oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
  }

  unlink(entry: CacheEntry): void {
    if (entry.older === undefined) this.oldest = entry.newer;
    else entry.older.newer = entry.newer;
    if (entry.newer === undefined) this.#newest = entry.older;
    else entry.newer.older = entry.older;
    // Clear the links. Otherwise an evicted entry that is still referenced, or that only a major GC would collect,
    // would keep a whole chain of later entries alive.
    entry.older = entry.newer = undefined;
  }
}

/** Returns a 32-bit hash that identifies a block or value to the doorkeeper. */
export function blockHash(file: number, offset: number): number {
  const h = Math.imul(Math.imul(file, 0x9e3779b1) ^ offset, 0x85ebca6b);
  return h ^ (h >>> 15);
}

export class BlockCache {
  readonly #maxBytes: number;
  readonly #data: EvictionQueue = new EvictionQueue(() => this.#evict());
  readonly #metadata: EvictionQueue = new EvictionQueue(() => this.#evict());
  #pinnedBytes = 0;
  /** The high 16 bits of the hashes of recently missed blocks, indexed by the low bits. */
  readonly #doorkeeper: Uint16Array;
  /** The last block that bypassed the cache. */
  #lastUncached: CacheEntry | undefined;
  /** The number of row cache pages in the cache. */
  #rowPages = 0;
  /** How many of those pages the row cache is using. */
  rowPagesInUse = 0;
  /** Called after a data block is admitted. */
  onData: () => void = () => {};
  /** Provides the buffers for table reads. */
  readonly memory: BufferPool;
  /** Limits the memory of asynchronous reads in flight. */
  readonly reads: ReadLimiter;
  /** If undefined, data may use all of the remaining budget. */
  readonly growth: CacheGrowth | undefined;

  constructor(maxBytes: number, growth?: CacheGrowth) {
    this.growth = growth;
    const burstBytes = Math.min(BURST_BYTES, maxBytes / BURST_DIVISOR);
    const freeBytes = Math.min(MAX_FREE_BYTES, Math.floor(Math.max(maxBytes / FREE_POOL_DIVISOR, burstBytes)));
    this.memory = new BufferPool(freeBytes);
    this.reads = new ReadLimiter(Math.max(BURST_BYTES, freeBytes));
    const misses = Math.min(MAX_MISSES, 2 ** Math.ceil(Math.log2(Math.max(1, maxBytes / BYTES_PER_MISS))));
    this.#doorkeeper = new Uint16Array(misses);
    this.#maxBytes = Math.max(0, maxBytes - freeBytes - this.#doorkeeper.byteLength);
  }

  /** The memory used by data blocks and row cache pages. */
  get dataBytes(): number {
    return this.#data.byteLength;
  }

  /** The memory used by indexes and filters, including pinned memory. */
  get metadataBytes(): number {
    return this.#metadata.byteLength + this.#pinnedBytes;
  }

  /** Reserves part of the budget until `unpin`, evicting entries if necessary. */
  pin(bytes: number): void {
    this.#pinnedBytes += bytes;
    this.#evict();
  }

  unpin(bytes: number): void {
    this.#pinnedBytes -= bytes;
  }

  /** Returns whether `bytes` more of metadata would stay within the metadata share. */
  hasCapacityForMetadata(bytes: number): boolean {
    return this.#metadata.byteLength + bytes <= this.#capacity * METADATA_SHARE;
  }

  /**
   * Inserts an index or filter page of size `bytes` into its slot. This may evict other entries, and as a last resort
   * the page itself.
   */
  addMetadata(entry: CacheEntry, slots: Slots<CacheEntry>, slot: number, bytes: number): void {
    const previous = slots[slot];
    if (previous !== undefined) this.#remove(previous);
    slots[slot] = entry;
    entry.slots = slots;
    this.#add(this.#metadata, entry, slot, bytes);
  }

  /**
   * Inserts a data block as a child of its index page `parent`. The block bypasses the cache if the parent was evicted
   * or the admission policy rejects it. `blockHash` is a 32-bit hash that identifies the block with few collisions.
   */
  addData(entry: CacheEntry, parent: CacheEntry, slot: number, bytes: number, blockHash: number): void {
    if (parent.queue === undefined || !this.#shouldAdmit(bytes, blockHash)) {
      this.#bypass(entry);
      return;
    }
    const previous = parent.children?.get(slot);
    if (previous !== undefined) this.#remove(previous);
    parent.children ??= new Map();
    parent.children.set(slot, entry);
    entry.parent = parent;
    this.#add(this.#data, entry, slot, bytes);
    this.onData();
  }

  /** Inserts a row cache page into the data queue. The row cache keeps its own reference for lookups. */
  addRows(page: CacheEntry): void {
    this.#rowPages++;
    this.growth?.growForRows(this.rowPagesInUse * (page.memoryBytes + OVERHEAD_BYTES));
    // A new page has had no chance to be used yet, so start it with its reference bit set.
    page.used = true;
    this.#add(this.#data, page, 0, page.memoryBytes);
  }

  /**
   * Evicts all entries, or as many as fit in a short pause. The few hot ones are read again and then sit compactly in
   * fresh slabs.
   */
  releaseIdleMemory(): void {
    for (let remaining = MAX_IDLE_EVICTIONS; remaining > 0; remaining--) {
      const entry = this.#data.oldest ?? this.#metadata.oldest;
      if (entry === undefined) break;
      this.#remove(entry);
    }
    this.memory.drop();
    // Shrink the capacity only if no data is left, or all the rest would be evicted at once.
    if (this.#data.oldest === undefined) this.growth?.reset();
  }

  /** Evicts the pages of a table that is closing, along with their blocks. */
  drop(slots: Slots<CacheEntry>): void {
    for (const entry of slots) if (entry !== undefined) this.#remove(entry);
  }

  /** The budget that is not pinned. */
  get #capacity(): number {
    return this.#maxBytes - this.#pinnedBytes;
  }

  /** The limit for data. */
  get #dataCapacity(): number {
    return this.growth === undefined ? this.#maxBytes : this.growth.capacityBytes;
  }

  /**
   * Applies the admission policy. A block that is not large is admitted if it fits, or if unused row cache pages can make room
   * for it. Any other block is admitted only if the doorkeeper remembers its previous miss.
   */
  #shouldAdmit(bytes: number, blockHash: number): boolean {
    const dataBytes = this.#data.byteLength + bytes + OVERHEAD_BYTES;
    const fitsCapacity = dataBytes + this.#metadata.byteLength <= this.#capacity;
    const fitsDataCapacity = dataBytes <= this.#dataCapacity;
    if (bytes < LARGE_BYTES && ((fitsCapacity && fitsDataCapacity) || this.#rowPages > this.rowPagesInUse)) return true;
    const doorkeeper = this.#doorkeeper;
    const index = blockHash & (doorkeeper.length - 1);
    // A tag of 0 marks an empty slot.
    const tag = blockHash >>> 16 || 1;
    const isSecondMiss = doorkeeper[index] === tag;
    doorkeeper[index] = isSecondMiss ? 0 : tag;
    if (fitsCapacity && !fitsDataCapacity) this.growth?.recordMiss(bytes, isSecondMiss);
    return isSecondMiss;
  }

  /**
   * Handles a block that is not admitted. Its buffer is recycled when the next block bypasses the cache or, if it is
   * held, when the last reference is released.
   */
  #bypass(entry: CacheEntry): void {
    const previous = this.#lastUncached;
    this.#lastUncached = entry;
    // If the previous block was already recycled, its object may now represent another block that is in the cache.
    if (previous !== undefined && previous !== entry && previous.queue === undefined) previous.recycleBuffer();
  }

  #add(queue: EvictionQueue, entry: CacheEntry, slot: number, bytes: number): void {
    entry.slot = slot;
    entry.cost = bytes + OVERHEAD_BYTES;
    entry.queue = queue;
    queue.byteLength += entry.cost;
    queue.append(entry);
    this.#evict();
  }

  /** Evicts entries until both limits are met: the one for data, and the one for data and metadata together. */
  #evict(): void {
    const capacity = this.#capacity;
    const dataCapacity = this.#dataCapacity;
    let secondChances = 0;
    while (this.#data.byteLength > dataCapacity || this.#data.byteLength + this.#metadata.byteLength > capacity) {
      const fitsCapacity = this.#data.byteLength + this.#metadata.byteLength <= capacity;
      const isDataFirst = fitsCapacity || (this.#data.oldest !== undefined && this.#metadata.byteLength <= capacity * METADATA_SHARE);
      const queue = isDataFirst || this.#metadata.oldest === undefined ? this.#data : this.#metadata;
      const candidate = queue.oldest;
      if (candidate === undefined) return;
      // Row pages that are in use have their own share of the data capacity. Protect them, because the few blocks cycle
      // through the queue so fast that no page would be used between two visits.
      const isProtectedRowPage = fitsCapacity && candidate.parent === undefined && this.#rowPages === this.rowPagesInUse;
      if ((candidate.used || isProtectedRowPage) && secondChances++ < MAX_SECOND_CHANCES) {
        candidate.used = false;
        queue.unlink(candidate);
        queue.append(candidate);
      } else this.#remove(candidate);
    }
  }

  #remove(entry: CacheEntry): void {
    const queue = entry.queue as EvictionQueue;
    const { parent } = entry;
    // Metadata has a slot and a data block has a parent. An entry with neither is a row cache page.
    if (entry.slots !== undefined) entry.slots[entry.slot] = undefined;
    else if (parent === undefined) this.#rowPages--;
    entry.slots = undefined;
    if (parent?.children !== undefined) {
      parent.children.delete(entry.slot);
      if (parent.children.size === 0) parent.children = undefined;
    }
    entry.parent = undefined;
    entry.queue = undefined;
    queue.byteLength -= entry.cost;
    queue.unlink(entry);
    if (entry.children !== undefined) for (const child of entry.children.values()) this.#remove(child);
    entry.recycleBuffer();
  }
}
