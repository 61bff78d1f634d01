// The SSTable reader: an open table whose reads go through the block cache. table-format.ts describes the file.
//
// A point lookup takes up to three reads. The filter page says whether the key may be present, the index page says
// which data block would hold it, and that block is searched. Only the index root and the properties stay in memory.
// Everything else is loaded on demand and may be evicted, so the metadata of a large store does not have to fit in RAM.
//
// Each read has a synchronous and an asynchronous form. A synchronous read is much cheaper when the data is in the OS
// page cache, but it blocks the event loop when it is not. read/disk-read-policy.ts chooses between them.
//
// The buffers come from a pool and are reused, so callers must follow the reference rules above `filterSync`.
import { type FileSystem, FsError } from '@distrokv/env';
import { LsmError } from '../errors.ts';
import { LINE_BYTES } from '../keys/bloom.ts';
import { BlockCache, type CacheEntry, type Slots, blockHash } from './block-cache.ts';
import { Block } from './block.ts';
import { CODEC_NONE, decompress } from './compression.ts';
import { FilePool } from './file-pool.ts';
import { type FilterPage, mayContain } from './filter-page.ts';
import { FILTER_PAGE_LINES, TRAILER_BYTES, checkBlock } from './table-format.ts';
import type { TableIndex } from './table-index.ts';
import { type TableParts, openTableParts } from './open-table.ts';
import { TableReader } from './table-reader.ts';

/**
 * The approximate overhead of a table's objects beyond its index root and keys, as seen in heaps with thousands of
 * tables.
 */
const TABLE_BYTES = 1536;
/** The memory that one element of `#indexSlots` or `#filterSlots` takes. */
const SLOT_BYTES = 8;
/** Shifting a line's number by this many bits divides it by `FILTER_PAGE_LINES`. */
const FILTER_PAGE_SHIFT = 6;
/** A table's index and filter are prefetched in one read if together they are at most this large. */
const MAX_PREFETCH_BYTES = 512 << 10;

/** An asynchronous read in flight. */
interface InFlightRead {
  /** The number of callers that are waiting for it. */
  waiters: number;
  entry: Promise<CacheEntry> | undefined;
}

export class Table extends TableReader {
  /** The number of tree versions that reference the table. The last one to release it closes it. */
  refCount = 0;
  /** Set when the table is removed from the manifest. Its file is deleted when the last reference is released. */
  obsolete = false;
  readonly #cache: BlockCache;
  readonly #indexSlots: Slots<TableIndex>;
  readonly #filterSlots: Slots<FilterPage>;
  /**
   * The reads in flight by file offset, or undefined if there are none. A long-lived Map would reallocate its storage
   * every few reads, and those allocations survive long enough to be costly to collect.
   */
  #inFlight: Map<number, InFlightRead> | undefined;
  /** The metadata prefetch, once it has started. */
  #prefetch: Promise<void> | undefined;
  #isPrefetched = false;

  /**
   * `byteLength` is the file size according to the manifest. Throws LsmError `corrupt` or `newer-format`, or FsError.
   */
  static async open(files: FilePool, directory: string, number: number, byteLength: number, cache: BlockCache): Promise<Table> {
    return new Table(await openTableParts(files, directory, number, byteLength), cache);
  }

  /** Like `open`, for use outside an engine. The table gets its own file descriptor and no cache. */
  static openStandalone(fs: FileSystem, directory: string, number: number, byteLength: number): Promise<Table> {
    return Table.open(new FilePool(fs, 1), directory, number, byteLength, new BlockCache(0));
  }

  private constructor(parts: TableParts, cache: BlockCache) {
    super(parts);
    const { root, properties } = parts;
    this.#cache = cache;
    this.#indexSlots = new Array<TableIndex | undefined>(root.count).fill(undefined);
    this.#filterSlots = new Array<FilterPage | undefined>(Math.ceil(properties.filterLines / FILTER_PAGE_LINES)).fill(undefined);
    cache.pin(this.#pinnedBytes);
  }

  /** Returns the filter page that contains `line`, if it is cached. */
  cachedFilter(line: number): FilterPage | undefined {
    return markUsed(this.#filterSlots[line >>> FILTER_PAGE_SHIFT]);
  }

  /** Returns false only if a cached filter page rules out this hash. Never reads from disk. */
  mayContainHash(hash: number): boolean {
    const line = this.filterLine(hash);
    const filter = this.cachedFilter(line);
    return filter === undefined || mayContain(filter, line, hash);
  }

  /** Returns an index page if it is cached. */
  cachedIndex(page: number): TableIndex | undefined {
    return markUsed(this.#indexSlots[page]);
  }

  /** Returns a data block of an index page if it is cached. */
  cachedBlock(page: TableIndex, block: number): Block | undefined {
    return markUsed(this.peekBlock(page, block));
  }

  /**
   * Like `cachedBlock`, but does not mark the block as used. The caller does that if the block turns out to be useful.
   */
  peekBlock(page: TableIndex, block: number): Block | undefined {
    return page.children?.get(block) as Block | undefined;
  }

  // Filter pages, index pages and blocks can each be obtained in three ways: from the cache only (above), with a
  // synchronous read that blocks the event loop, or with an asynchronous read that concurrent callers share.
  //
  // Reference rules: an asynchronous result comes with one reference per caller, which that caller must release. A
  // synchronous result is valid only until the next read, unless the caller asks for references with `refs`. They are
  // taken before anything can recycle the buffer.

  filterSync(line: number): FilterPage {
    const cached = this.cachedFilter(line);
    if (cached !== undefined) return cached;
    const length = this.filterBytes(line);
    const memory = this.#cache.memory.take(length);
    return this.#cacheFilter(memory, this.#readSync(memory, this.filterOffset(line), length), line, 0);
  }

  filter(line: number): Promise<FilterPage> {
    const length = this.filterBytes(line);
    const insert = (memory: Uint8Array, raw: Uint8Array, refs: number): FilterPage => this.#cacheFilter(memory, raw, line, refs);
    return this.#readShared(this.filterOffset(line), length, insert);
  }

  indexSync(page: number, refs: number): TableIndex {
    const cached = this.cachedIndex(page);
    if (cached !== undefined) {
      cached.hold(refs);
      return cached;
    }
    const length = this.root.byteLength(page);
    const memory = this.#cache.memory.take(length);
    return this.#cacheIndex(memory, this.#readSync(memory, this.root.offset(page), length), page, refs);
  }

  index(page: number): Promise<TableIndex> {
    const insert = (memory: Uint8Array, raw: Uint8Array, refs: number): TableIndex => this.#cacheIndex(memory, raw, page, refs);
    return this.#readShared(this.root.offset(page), this.root.byteLength(page), insert);
  }

  // `offset` and `length` are the block's location according to the index page. The caller need not hold the page: if
  // it has been evicted, the block bypasses the cache.

  blockSync(page: TableIndex, block: number, offset: number, length: number, refs: number): Block {
    const cached = this.cachedBlock(page, block);
    if (cached !== undefined) {
      cached.hold(refs);
      return cached;
    }
    const memory = this.#cache.memory.take(length);
    return this.#cacheBlock(memory, this.#readSync(memory, offset, length), offset, page, block, refs);
  }

  block(page: TableIndex, block: number, offset: number, length: number): Promise<Block> {
    const insert = (memory: Uint8Array, raw: Uint8Array, refs: number): Block => this.#cacheBlock(memory, raw, offset, page, block, refs);
    return this.#readShared(offset, length, insert);
  }

  /** Called when a scan steps from one block to the next, which is no reason for the cache to grow (cache-growth.ts). */
  discountLastMiss(): void {
    this.#cache.growth?.discountLastMiss();
  }

  /**
   * Prefetches the whole index and filter into the cache. Returns undefined if that is already done, or if they are too
   * large.
   *
   * The pages are contiguous, and a disk reads a hundred of them in about the time of one or two. Without the prefetch,
   * a newly opened store would pay a disk access for each page. Read errors are ignored here, and surface when a lookup
   * needs the page.
   */
  readMetadata(): Promise<void> | undefined {
    if (this.#isPrefetched) return undefined;
    const bytes = this.filterAt - this.dataBytes + this.#allFilterBytes;
    if (this.#prefetch === undefined && (bytes > MAX_PREFETCH_BYTES || !this.#cache.hasCapacityForMetadata(2 * bytes))) return undefined;
    this.#prefetch ??= this.#prefetchMetadata(bytes).finally(() => (this.#isPrefetched = true));
    return this.#prefetch;
  }

  async close(): Promise<void> {
    this.#cache.drop(this.#indexSlots);
    this.#cache.drop(this.#filterSlots);
    this.#cache.unpin(this.#pinnedBytes);
    await this.file.close();
  }

  /** The memory that the table uses for as long as it is open. */
  get #pinnedBytes(): number {
    const { smallestKey, largestKey, valueRefs } = this.properties;
    const slots = this.#indexSlots.length + this.#filterSlots.length;
    return TABLE_BYTES + this.root.memoryBytes + smallestKey.length + largestKey.length + valueRefs.encoded.length + slots * SLOT_BYTES;
  }

  async #prefetchMetadata(length: number): Promise<void> {
    const bytes = new Uint8Array(length);
    const { dataBytes, root } = this;
    try {
      if ((await this.file.read(bytes, dataBytes)) < length) return;
      for (let page = 0; page < root.count; page++) {
        const at = root.offset(page) - dataBytes;
        if (this.#indexSlots[page] === undefined) this.#addIndex(bytes.subarray(at, at + root.byteLength(page)), page, 0);
      }
      const { memory } = this.#cache;
      for (let page = 0; page < this.#filterSlots.length; page++) {
        if (this.#filterSlots[page] !== undefined) continue;
        const line = page * FILTER_PAGE_LINES;
        const [at, size] = [this.filterOffset(line) - dataBytes, this.filterBytes(line)];
        const copy = memory.take(size);
        copy.set(bytes.subarray(at, at + size));
        this.#cacheFilter(copy, prefixOf(copy, size), line, 0);
      }
    } catch (error) {
      if (!(error instanceof FsError || error instanceof LsmError)) throw error;
    }
  }

  get #allFilterBytes(): number {
    const { filterLines } = this.properties;
    return filterLines * LINE_BYTES + this.#filterSlots.length * TRAILER_BYTES;
  }

  /** Reads into a pooled buffer and returns the prefix that was filled. */
  #readSync(memory: Uint8Array, offset: number, length: number): Uint8Array {
    const raw = prefixOf(memory, length);
    this.checkFullRead(length, this.file.readSync(raw, offset), offset);
    return raw;
  }

  /** `raw` is the prefix of `memory` that was read from the file. */
  #cacheFilter(memory: Uint8Array, raw: Uint8Array, line: number, refs: number): FilterPage {
    const page = this.decodeFilter(memory, raw, line);
    page.attachBuffer(memory, this.#cache.memory);
    page.hold(refs);
    this.#cache.addMetadata(page, this.#filterSlots, Math.floor(line / FILTER_PAGE_LINES), memory.length);
    return page;
  }

  #cacheIndex(memory: Uint8Array, raw: Uint8Array, page: number, refs: number): TableIndex {
    const index = this.#addIndex(raw, page, refs);
    this.#cache.memory.release(memory);
    return index;
  }

  /** Caches a copy of `raw`, so the caller may reuse its buffer. */
  #addIndex(raw: Uint8Array, page: number, refs: number): TableIndex {
    const index = this.decodeIndex(raw, page, this.#cache.memory);
    index.hold(refs);
    this.#cache.addMetadata(index, this.#indexSlots, page, index.memoryBytes);
    return index;
  }

  #cacheBlock(memory: Uint8Array, raw: Uint8Array, offset: number, page: TableIndex, block: number, refs: number): Block {
    const decoded = this.#decodeInto(memory, raw, offset);
    decoded.hold(refs);
    this.#cache.addData(decoded, page, block, decoded.memoryBytes, blockHash(this.number, offset));
    return decoded;
  }

  /**
   * Decodes a block from `raw`, the prefix of `memory` that holds its bytes and trailer. The block takes ownership of
   * `memory` or, if it was compressed, of the buffer that it is decompressed into.
   */
  #decodeInto(memory: Uint8Array, raw: Uint8Array, offset: number): Block {
    const pool = this.#cache.memory;
    const codec = checkBlock(raw, this.path, offset);
    let payloadLength = raw.length - TRAILER_BYTES;
    if (codec !== CODEC_NONE) {
      const compressed = memory;
      const payload = decompress(codec, prefixOf(compressed, payloadLength), this.path, offset, (size) => (memory = pool.take(size)));
      payloadLength = payload.length;
      pool.release(compressed);
    }
    const block = ((pool.takeBlock() as Block | undefined) ?? new Block()).fill(memory, this.path, offset, payloadLength);
    block.attachBuffer(memory, pool);
    return block;
  }

  /** Reads a page or block into a pooled buffer, or joins a read of it that is already in flight. */
  #readShared<Entry extends CacheEntry>(
    offset: number,
    length: number,
    insert: (memory: Uint8Array, raw: Uint8Array, refs: number) => Entry,
  ): Promise<Entry> {
    let inFlight = this.#inFlight?.get(offset);
    if (inFlight === undefined) {
      inFlight = { waiters: 0, entry: undefined };
      this.#inFlight ??= new Map();
      this.#inFlight.set(offset, inFlight);
      inFlight.entry = this.#read(inFlight, offset, length, insert);
    }
    inFlight.waiters++;
    return inFlight.entry as Promise<Entry>;
  }

  async #read<Entry extends CacheEntry>(
    inFlight: InFlightRead,
    offset: number,
    length: number,
    insert: (memory: Uint8Array, raw: Uint8Array, refs: number) => Entry,
  ): Promise<Entry> {
    const { reads } = this.#cache;
    const admitted = reads.begin(length);
    if (admitted !== undefined) await admitted;
    try {
      const memory = this.#cache.memory.take(length);
      const raw = prefixOf(memory, length);
      this.checkFullRead(length, await this.file.read(raw, offset), offset);
      return insert(memory, raw, inFlight.waiters);
    } finally {
      reads.end(length);
      // This runs synchronously after `insert`, so no caller can join without having been given a reference.
      if (this.#inFlight?.size === 1) this.#inFlight = undefined;
      else this.#inFlight?.delete(offset);
    }
  }
}

/** Avoids `subarray`, which has to look up `Symbol.species`. */
function prefixOf(memory: Uint8Array, length: number): Uint8Array {
  return new Uint8Array(memory.buffer, memory.byteOffset, length);
}

function markUsed<Entry extends CacheEntry>(entry: Entry | undefined): Entry | undefined {
  // Even a store of the same value invalidates the CPU cache line for other cores.
  if (entry !== undefined && !entry.used) entry.used = true;
  return entry;
}
