// The read path: point lookups, and the sources that iterators merge.
//
// A key may have entries in several places. A point lookup checks them from newest to oldest:
//
// 1. The active memtable, then the frozen memtables.
// 2. The row cache, which remembers the newest value that the tables hold for a key.
// 3. The sorted runs of the current version. For each candidate table it checks the Bloom filter, then the index, then
//    a data block (table-search.ts). If the entry holds a handle, one more read fetches the value from its value file.
//
// "Version" has two meanings here. A `Version` is an immutable set of SSTables, as in LevelDB. An entry's version is a
// number that orders the writes to its key, and a lookup's `at` is the highest such number that it may see.
//
// The first source with an entry of version ≤ `at` decides the result, because versions never decrease from an older
// source to a newer one. The key is absent if that entry is a tombstone or a newer range tombstone covers it. An
// iterator cannot stop at the first source: it opens a cursor on every memtable and overlapping run, merges them, and
// holds them until it is closed.
//
// When the data is in memory, a point lookup allocates nothing but its result and runs synchronously, even through the
// asynchronous API, because a round trip through Node's thread pool costs ten times as much as the read. The OS page
// cache counts as memory here (disk-read-policy.ts).
import { EMPTY, compareRanges, copyOut, isYieldForced } from '@distrokv/base';
import { approximateBytes } from './approximate-bytes.ts';
import { BlockCursor } from '../table/block-cursor.ts';
import { BlockPromoter } from '../row-cache/block-promotion.ts';
import type { Block } from '../table/block.ts';
import { type Cursor, NEWEST, type StoredValue } from '../keys/cursor.ts';
import type { SeekCompactionTrigger } from './seek-compaction.ts';
import type { DiskReadPolicy, ReadMode } from './disk-read-policy.ts';
import type { KeyIterator, KeyValue, Peek, Snapshot, VersionIterator } from '../engine.ts';
import { LsmError } from '../errors.ts';
import type { Health } from '../fail-stop.ts';
import type { Memtables } from '../memtable/memtable-list.ts';
import { NonBlockingSource, type ReadSteps } from './non-blocking-source.ts';
import { ReadAhead } from '../tree/read-ahead.ts';
import type { RowCache } from '../row-cache/row-cache.ts';
import type { RangeTombstoneSource } from './range-tombstone-filter.ts';
import { RangeIterator, type IteratorSources } from './key-iterator.ts';
import type { KeyRange } from '../keys/key-range.ts';
import { LookupResult, type LookupKey } from '../keys/point-lookup.ts';
import { MemtableCursor } from '../memtable/memtable-cursor.ts';
import type { Memtable } from '../memtable/memtable.ts';
import { MergingCursor } from '../keys/merging-cursor.ts';
import { NOT_DELETED } from '../keys/range-tombstones.ts';
import { type BlockSource, type Run, RunCursor, type ValueSource, cachedBlocks } from '../tree/sorted-run.ts';
import { EngineSnapshot, pinAgain, pinMemtables, unpinMemtables } from './snapshot.ts';
import { AllVersionsIterator } from './version-iterator.ts';
import { type SampleRequest, sampleSteps } from './version-sample.ts';
import { TableSearch } from './table-search.ts';
import type { Table } from '../table/table.ts';
import type { Tree } from '../tree/tree.ts';
import type { Version } from '../tree/version.ts';
import type { LoadedValue } from '../table/value-file.ts';
import { ValueHandle } from '../table/value-format.ts';

/** The key to read and the snapshot to read it from. The caller may reuse the object as soon as the call returns. */
export interface PointLookup extends LookupKey {
  snapshot: EngineSnapshot | undefined;
  /** Whether the prefix in a handle will do in place of a separated value. */
  isPrefixEnough: boolean;
}

/** A lookup that is used across awaits. */
type DetachedLookup = Omit<PointLookup, 'snapshot'>;

export class Reader {
  readonly #memtables: Memtables;
  readonly #rowCache: RowCache;
  readonly #tree: Tree;
  readonly #health: Health;
  readonly #seekCompaction: SeekCompactionTrigger;
  readonly #policy: DiskReadPolicy;
  /** The number of point lookups and iterators so far. */
  reads = 0;
  // Scratch objects shared by all reads. Their state must not be relied on across an await.
  readonly #cursor = new BlockCursor();
  readonly #search = new TableSearch();
  readonly #handle = new ValueHandle();
  readonly #promoter = new BlockPromoter();
  /** The result of the last lookup. It points into a memtable, a cached row, a block or a loaded value. */
  readonly #found = new LookupResult();
  /** These two functions copy `#found` for the caller. */
  readonly #copyValue = (): Uint8Array | undefined => {
    const { exists, bytes, start, end } = this.#found;
    return exists ? copyOut(bytes, start, end) : undefined;
  };
  readonly #copyEntry = (): KeyValue | undefined => {
    const value = this.#copyValue();
    return value === undefined ? undefined : { value, version: this.#found.version };
  };

  constructor(
    memtables: Memtables,
    rowCache: RowCache,
    tree: Tree,
    health: Health,
    seekCompaction: SeekCompactionTrigger,
    policy: DiskReadPolicy,
  ) {
    this.#memtables = memtables;
    this.#rowCache = rowCache;
    this.#tree = tree;
    this.#health = health;
    this.#seekCompaction = seekCompaction;
    this.#policy = policy;
  }

  async approximateBytes(range: KeyRange): Promise<number> {
    const version = this.#tree.version.hold();
    try {
      return await approximateBytes(version, range);
    } finally {
      version.release();
    }
  }

  getSync(lookup: PointLookup): Uint8Array | undefined {
    this.#find(lookup, true, false);
    return this.#copyValue();
  }

  getEntrySync(lookup: PointLookup): KeyValue | undefined {
    this.#find(lookup, true, false);
    return this.#copyEntry();
  }

  /** Does not fill the row cache, because the caller is about to overwrite the key. */
  peekSync(lookup: PointLookup): Peek | undefined {
    this.#find(lookup, false, false);
    return this.#found.exists ? this.#found : undefined;
  }

  /** Lets go of the buffer that the last result points into, which may be a whole memtable's. */
  releaseIdleMemory(): void {
    this.#found.bytes = EMPTY;
  }

  /** See `Keyspace.peek`. A lookup of a prefix does not fill the row cache, because a reader of headers has its own cache. */
  peek(lookup: PointLookup): Peek | 'unread' | undefined {
    if (this.#find(lookup, !lookup.isPrefixEnough, true) !== undefined) return 'unread';
    return this.#found.exists ? this.#found : undefined;
  }

  /** Returns the value, or a promise of it if it needs a read that is likely to go to the disk. */
  get(lookup: PointLookup): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    return this.#read(lookup, this.#copyValue);
  }

  /** Like `get`, but also returns the version. */
  getEntry(lookup: PointLookup): KeyValue | undefined | Promise<KeyValue | undefined> {
    return this.#read(lookup, this.#copyEntry);
  }

  /** Like `get`, but only leaves the result in the caches. */
  prefetch(lookup: PointLookup): Promise<undefined> | undefined {
    return this.#read<undefined>(lookup, () => undefined);
  }

  isDiskSlow(): boolean {
    return this.#policy.isDiskSlow();
  }

  /** `copy` builds the caller's result from `#found`. */
  #read<T>(lookup: PointLookup, copy: () => T | undefined): T | undefined | Promise<T | undefined> {
    const mode = this.#find(lookup, true, true);
    if (mode === undefined) return isYieldForced('disk-read') ? this.#afterYield(copy()) : copy();
    return this.#readTablesAsync(
      this.#versionOf(lookup),
      copyLookup(lookup),
      this.#newestMemtableRangeTombstone(lookup, NOT_DELETED),
      copy,
      mode,
    );
  }

  async #afterYield<T>(found: T): Promise<T> {
    await this.#policy.yield();
    return found;
  }

  /** Like `get`, but reads only the tables that are durable in the manifest. */
  async getFlushed(lookup: PointLookup): Promise<Uint8Array | undefined> {
    this.#health.checkOpen();
    return this.#readTablesAsync(this.#tree.durableVersion, copyLookup(lookup), NOT_DELETED, this.#copyValue, 'background');
  }

  iterator(range: KeyRange, snapshot: EngineSnapshot | undefined): KeyIterator {
    const nonBlocking = range.nonBlocking ? new NonBlockingSource(this.#policy) : undefined;
    return new RangeIterator(this.#openSources(range, snapshot, nonBlocking ?? cachedBlocks), range, nonBlocking, () =>
      this.#health.checkOpen(),
    );
  }

  /** See `Keyspace.allVersions`. `range.at` is the newest version to return. */
  allVersions(range: KeyRange, from: number): VersionIterator {
    const nonBlocking = range.nonBlocking ? new NonBlockingSource(this.#policy) : undefined;
    // A blocking full scan reads every block once, so it bypasses the block cache.
    const blocks = nonBlocking ?? new ReadAhead(true);
    return new AllVersionsIterator(this.#openSources(range, undefined, blocks), range, from, nonBlocking, () => this.#health.checkOpen());
  }

  /** See `Keyspace.sampleVersions`. */
  *sampleVersions(request: SampleRequest): ReadSteps<boolean> {
    const snapshot = this.snapshot();
    const steps = sampleSteps(request, snapshot, this.#policy);
    try {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done === true) return step.value;
        yield step.value;
        this.#health.checkOpen();
      }
    } finally {
      steps.return(false);
      snapshot.close();
    }
  }

  #openSources(range: KeyRange, snapshot: EngineSnapshot | undefined, blocks: BlockSource & ValueSource): IteratorSources {
    this.#health.checkOpen();
    this.reads++;
    const version = (snapshot?.version ?? this.#tree.version).hold();
    const memtables = snapshot === undefined ? pinMemtables(this.#memtables) : pinAgain(snapshot.memtables);
    const sources: Cursor[] = [];
    const runCursors: RunCursor[] = [];
    const rangeTombstones: RangeTombstoneSource[] =
      version.rangeTombstones === undefined ? [] : [{ ranges: version.rangeTombstones, limit: Infinity }];
    for (const { memtable, limit } of memtables) {
      if (memtable.entries === 0) continue;
      sources.push(new MemtableCursor(memtable, limit));
      if (memtable.rangeTombstones !== undefined) rangeTombstones.push({ ranges: memtable.rangeTombstones, limit });
    }
    this.#rowCache.recordSeek();
    for (const run of version.runs) {
      if (!mayOverlap(run, range)) continue;
      const cursor = new RunCursor(run, blocks);
      sources.push(cursor);
      runCursors.push(cursor);
    }
    if (version === this.#tree.version) this.#seekCompaction.recordSeek(version, runCursors.length);
    if (snapshot === undefined && this.#memtables.active.entries > 0) this.#seekCompaction.recordMemtableSeek(version, this.#memtables);
    const entries = new MergingCursor(sources, range.reverse);
    const close = (): void => {
      if (runCursors.length > 1 && version === this.#tree.version) this.#seekCompaction.recordScan(version, entries.switches);
      for (const cursor of runCursors) cursor.close();
      version.release();
      unpinMemtables(memtables);
    };
    const loadValue = (handle: ValueHandle): LoadedValue => blocks.value(this.#tree.valueFiles.get(handle.file), handle);
    return { entries, rangeTombstones, loadValue, close };
  }

  /** Yields to the event loop. */
  yield(): Promise<void> {
    return this.#policy.yield();
  }

  snapshot(): EngineSnapshot {
    this.#health.checkOpen();
    return new EngineSnapshot(this, this.#memtables, this.#tree.version);
  }

  /** Throws LsmError `invalid` if the snapshot belongs to another engine. */
  checkSnapshot(snapshot: Snapshot | undefined): EngineSnapshot | undefined {
    if (snapshot === undefined || (snapshot instanceof EngineSnapshot && snapshot.belongsTo(this))) return snapshot;
    throw new LsmError('invalid', 'the snapshot belongs to another engine');
  }

  #versionOf({ snapshot }: PointLookup): Version {
    return snapshot?.version ?? this.#tree.version;
  }

  /**
   * Looks the key up synchronously, leaves the result in `#found` and returns undefined. If `isNonBlocking` is set and
   * the policy refuses a synchronous read, it gives up and returns the mode in which the lookup must continue.
   * `fillRowCache` allows the result to enter the row cache.
   */
  #find(lookup: PointLookup, fillRowCache: boolean, isNonBlocking: boolean): ReadMode | undefined {
    this.#health.checkOpen();
    this.#found.omittedBytes = 0;
    const version = this.#versionOf(lookup);
    if (this.#findInMemtables(lookup) || this.#findInRowCache(version, lookup)) {
      this.#applyRangeTombstones(lookup, version);
      return undefined;
    }
    const search = this.#search;
    search.start(version.fences, lookup);
    while (!search.isDone) {
      let block = search.next();
      const needsLoad = block === undefined && !search.isDone;
      if (needsLoad) {
        const mode = isNonBlocking ? this.#policy.begin() : this.#policy.beginBlocking();
        if (mode !== 'now') return mode;
        block = search.loadSync(1);
        this.#policy.end();
      }
      if (block !== undefined && this.#resolveFromBlock(block, needsLoad, version, lookup, fillRowCache)) break;
    }
    this.#recordLookup(version, search);
    return this.#found.isHandle && this.#found.exists ? this.#resolveHandle(lookup, isNonBlocking) : undefined;
  }

  /** Replaces the handle in `#found` with its value. Returns a mode in the same cases as `#find`. */
  #resolveHandle({ isPrefixEnough }: DetachedLookup, isNonBlocking: boolean): ReadMode | undefined {
    const found = this.#found;
    const handle = this.#handle.decode(found.bytes, found.start, found.end);
    if (isPrefixEnough) {
      found.start = handle.prefixStart;
      found.omittedBytes = handle.valueBytes - (found.end - found.start);
      return undefined;
    }
    const file = this.#tree.valueFiles.get(handle.file);
    let value = file.cached(handle);
    if (value === undefined) {
      const mode = isNonBlocking ? this.#policy.begin() : this.#policy.beginBlocking();
      if (mode !== 'now') return mode;
      value = file.readSync(handle, true);
      this.#policy.end(handle.valueBytes);
    }
    this.#setFoundValue(value);
    return undefined;
  }

  /** Like `#resolveHandle`, after it has given up, and passes the result to `copy`. */
  async #resolveHandleAsync<T>(copy: () => T): Promise<T> {
    const found = this.#found;
    const { version } = found;
    const handle = new ValueHandle().decode(found.bytes, found.start, found.end);
    this.#setFoundValue(await this.#tree.valueFiles.get(handle.file).read(handle));
    found.exists = true;
    found.version = version;
    return copy();
  }

  /** Releases the value. Like a block, it stays valid until the next cache entry is loaded. */
  #setFoundValue(value: LoadedValue): void {
    const found = this.#found;
    found.bytes = value.bytes;
    found.start = value.start;
    found.end = value.end;
    value.release();
  }

  /**
   * Searches the tables of `version` asynchronously.
   *
   * @param lookup A private copy, since it is used across awaits.
   * @param deletedAt The version of the newest memtable range tombstone ≤ `at` that covers the key.
   * @param mode The mode of the first load.
   */
  async #readTablesAsync<T>(
    version: Version,
    lookup: DetachedLookup,
    deletedAt: number,
    copy: () => T | undefined,
    mode: ReadMode | undefined,
  ): Promise<T | undefined> {
    version.hold();
    let block: Block | undefined;
    try {
      const search = new TableSearch();
      search.start(version.fences, lookup);
      while (!search.isDone) {
        block?.release();
        block = undefined;
        const cached = search.next();
        cached?.hold();
        block = cached;
        if (cached === undefined && !search.isDone) {
          block = await this.#load(search, mode ?? this.#policy.begin());
          mode = undefined;
        }
        if (block === undefined || !this.#findInBlock(block, lookup)) continue;
        this.#recordLookup(version, search);
        const { key, keyEnd, at } = lookup;
        if (version.rangeTombstones !== undefined) deletedAt = version.rangeTombstones.newestCovering(key, 0, keyEnd, at, deletedAt);
        if (deletedAt > this.#found.version) return undefined;
        this.#cacheRow(version, search, block);
        const needsRead = this.#found.isHandle && this.#resolveHandle(lookup, true) !== undefined;
        return needsRead ? await this.#resolveHandleAsync(copy) : copy();
      }
      this.#recordLookup(version, search);
      return undefined;
    } finally {
      block?.release();
      version.release();
    }
  }

  /** Like `TableSearch.load`, but reads synchronously if the policy allows it. */
  async #load(search: TableSearch, mode: ReadMode): Promise<Block | undefined> {
    for (; mode === 'next-iteration'; mode = this.#policy.begin()) await this.#policy.nextIteration();
    if (mode === 'background') return search.load();
    const block = search.loadSync(1);
    this.#policy.end();
    return block;
  }

  #recordLookup(version: Version, search: TableSearch): void {
    // Compaction cannot speed up reads of an old version, so they are not counted.
    if (version === this.#tree.version) this.#seekCompaction.recordLookup(version, search.tablesProbed);
  }

  /** Marks the result as absent if a range tombstone covers it. */
  #applyRangeTombstones(lookup: PointLookup, { rangeTombstones }: Version): void {
    const found = this.#found;
    if (!found.exists) return;
    let newest = this.#newestMemtableRangeTombstone(lookup, found.version);
    if (rangeTombstones !== undefined) newest = rangeTombstones.newestCovering(lookup.key, 0, lookup.keyEnd, lookup.at, newest);
    if (newest > found.version) found.exists = false;
  }

  /** Returns the version of the newest memtable range tombstone that covers the key, or `best` if that is higher. */
  #newestMemtableRangeTombstone({ key, keyEnd, at, snapshot }: PointLookup, best: number): number {
    if (snapshot !== undefined) {
      for (const { memtable, limit } of snapshot.memtables)
        best = memtable.rangeTombstones?.newestCovering(key, 0, keyEnd, at, best, limit) ?? best;
      return best;
    }
    const { active, frozen } = this.#memtables;
    if (active.rangeTombstones !== undefined) best = active.rangeTombstones.newestCovering(key, 0, keyEnd, at, best, active.published);
    for (let i = 0; i < frozen.length; i++) {
      const { rangeTombstones } = (frozen[i] as { memtable: Memtable }).memtable;
      if (rangeTombstones !== undefined) best = rangeTombstones.newestCovering(key, 0, keyEnd, at, best, Infinity);
    }
    return best;
  }

  /** Returns whether a memtable has an entry for the key, which may be a tombstone. */
  #findInMemtables(lookup: PointLookup): boolean {
    this.reads++;
    this.#found.exists = false;
    const { snapshot } = lookup;
    if (snapshot !== undefined) {
      const cursor = snapshot.findInMemtables(lookup);
      if (cursor !== undefined) this.#setFound(cursor);
      return cursor !== undefined;
    }
    const { active, frozen } = this.#memtables;
    if (this.#findInMemtable(active, lookup)) return true;
    for (let i = frozen.length - 1; i >= 0; i--)
      if (this.#findInMemtable((frozen[i] as { memtable: Memtable }).memtable, lookup)) return true;
    return false;
  }

  #findInMemtable(memtable: Memtable, { key, keyEnd, at, hash }: LookupKey): boolean {
    const ref = memtable.findHashed(key, keyEnd, at, hash);
    if (ref < 0) return false;
    const found = this.#found;
    found.exists = !memtable.isTombstone(ref);
    found.bytes = memtable.bytes;
    found.start = memtable.keyEnd(ref);
    found.end = memtable.valueEnd(ref);
    found.version = memtable.version(ref);
    return true;
  }

  /**
   * Returns whether the row cache has the result. A cached row is the newest entry that the tables hold for its key,
   * and is valid only for the `Version.epoch` in which it was cached.
   */
  #findInRowCache({ epoch }: Version, lookup: LookupKey): boolean {
    const found = this.#found;
    if (!this.#rowCache.find(epoch, lookup, found) || found.version > lookup.at) return false;
    found.exists = true;
    return true;
  }

  /**
   * Returns whether the block has an entry for the key, and leaves it in `#found`. `isHeld` means that the caller
   * already holds the block. The block is released either way, but its memory stays valid until the next cache entry is
   * loaded.
   */
  #resolveFromBlock(block: Block, isHeld: boolean, version: Version, lookup: PointLookup, fillRowCache: boolean): boolean {
    // Hold the block: building its abbreviated keys or adding a row takes cache memory, which could evict this very
    // block.
    if (!isHeld) block.hold();
    const isFound = this.#findInBlock(block, lookup);
    if (isFound) {
      this.#applyRangeTombstones(lookup, version);
      if (fillRowCache) this.#cacheRow(version, this.#search, block);
      else block.used = true;
    }
    block.release();
    return isFound;
  }

  /** Adds the result to the row cache if it is the key's newest entry in the tables. */
  #cacheRow(version: Version, search: TableSearch, block: Block): void {
    const rowCache = this.#rowCache;
    const isTransient = rowCache.isBlockTransient;
    const isCached =
      this.#found.exists &&
      !this.#found.isHandle &&
      search.at === NEWEST &&
      this.#promoter.shouldCacheRow(block, version, rowCache.isShortLived(this.#memtables.active.byteLength)) &&
      rowCache.add(version.epoch, search, this.#found);
    // Once the key has a row, this hit is no reason to keep the block cached.
    if (isCached) this.#promoter.onRowCached(block, version, search.table as Table, rowCache, isTransient);
    else if (!block.used) block.used = true;
  }

  /** Returns whether the block has an entry for the key, and leaves it in `#found`. */
  #findInBlock(block: Block, { key, keyEnd, at }: LookupKey): boolean {
    this.#found.exists = false;
    const isMatch = this.#cursor.seekInBlock(block, key, keyEnd, at);
    if (isMatch) this.#setFound(this.#cursor);
    return isMatch;
  }

  #setFound(entry: Pick<Cursor, keyof StoredValue | 'version'>): void {
    const found = this.#found;
    found.exists = !entry.tombstone;
    found.isHandle = entry.separated;
    found.bytes = entry.valueBytes;
    found.start = entry.valueStart;
    found.end = entry.valueEnd;
    found.version = entry.version;
  }
}

/** Copies a lookup, because the caller may reuse the key's buffer. */
function copyLookup({ key, keyEnd, hash, at, isPrefixEnough }: PointLookup): DetachedLookup {
  return { key: key.slice(0, keyEnd), keyEnd, hash, at, isPrefixEnough };
}

function mayOverlap({ tables }: Run, { start, end }: KeyRange): boolean {
  const { smallestKey } = tables[0] as Table;
  const { largestKey } = tables.at(-1) as Table;
  return (
    compareRanges(smallestKey, 0, smallestKey.length, end, 0, end.length) < 0 &&
    compareRanges(largestKey, 0, largestKey.length, start, 0, start.length) >= 0
  );
}
