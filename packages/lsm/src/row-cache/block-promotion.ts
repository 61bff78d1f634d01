// Promotes whole blocks to the row cache.
//
// A key that is read from a table becomes a cached row (row-cache.ts). Once several keys of a block have been read, the
// others are likely to follow, and each would go through the filters, the index and the block again. The lookup that
// crosses the threshold therefore caches all keys of the block, which costs about as much as the lookups that led to
// it.
//
// Creating a row costs about as much as it saves one get. Under concurrent writes, a flush may invalidate all rows
// before most are read again. In that case a cached block must serve enough gets before its keys are cached.
import { EMPTY, assert, copyRange, equalRanges, ensureCapacity } from '@distrokv/base';
import { BlockCursor } from '../table/block-cursor.ts';
import type { Block } from '../table/block.ts';
import { hashKey } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import { type FencePointers, tableOf } from '../tree/fence-pointers.ts';
import { LookupResult, type LookupKey } from '../keys/point-lookup.ts';
import type { RowCache } from './row-cache.ts';
import type { Table } from '../table/table.ts';
import type { Version } from '../tree/version.ts';

/**
 * A block has one restart point for every 16 entries. It is promoted once this many keys per restart point, a quarter of its
 * keys, were cached individually.
 */
const ROWS_PER_RESTART = 4;
/**
 * While rows are short-lived, a block must first serve this many gets per restart point, nearly one per key. By then
 * rows would have saved what they cost.
 */
const GETS_PER_RESTART = 12;

export class BlockPromoter {
  readonly #cursor = new BlockCursor();
  // Scratch objects that describe the cursor's current entry.
  readonly #lookup: LookupKey = { key: EMPTY, keyEnd: 0, hash: 0, at: NEWEST };
  readonly #entry = new LookupResult();
  /** The key of the previous entry. */
  #previousKey: Uint8Array = EMPTY;
  #previousKeyEnd = 0;

  /**
   * Counts a get served by the block and returns whether its key should be cached. `isShortLived` means that a flush
   * will soon invalidate all rows.
   */
  shouldCacheRow(block: Block, { epoch }: Pick<Version, 'epoch'>, isShortLived: boolean): boolean {
    // Reading a block from the file costs more than creating a row, so its first hit is always cached.
    const isNew = block.countedFor < 0;
    if (block.countedFor !== epoch) {
      block.countedFor = epoch;
      block.gets = block.rows = 0;
    }
    return ++block.gets > GETS_PER_RESTART * block.restartCount || isNew || !isShortLived;
  }

  /**
   * Records that a key of `block`, which belongs to `table`, was cached, and promotes the block at the threshold. The
   * caller must hold the block, because the new rows may evict it. `isTransient` means that the block had to be read a
   * second time and would be read again for each further key, so it is promoted at once.
   */
  onRowCached(block: Block, version: Version, table: Table, rowCache: RowCache, isTransient: boolean): void {
    assert(block.isHeld, 'a block is held while its rows are cached');
    const threshold = ROWS_PER_RESTART * block.restartCount;
    if (isTransient && block.rows === 0) block.rows = threshold - 1;
    if (++block.rows !== threshold || rowCache.isFull) return;
    this.#promote(block, version, table, rowCache);
  }

  /**
   * Caches the newest entry of each live key in the block. It skips:
   * - the first key, which may have a newer version in the previous block;
   * - separated values, which the block cache holds;
   * - keys that a newer run may contain;
   * - keys covered by a range tombstone, because compaction may remove the tombstone with the entries that it covers,
   *   and the row would outlive both.
   */
  #promote(block: Block, { epoch, fences, rangeTombstones }: Version, table: Table, rowCache: RowCache): void {
    const cursor = this.#cursor;
    cursor.firstInBlock(block);
    this.#saveKey();
    for (cursor.nextInBlock(); cursor.valid; cursor.nextInBlock()) {
      const { keyBytes: key, keyEnd, version, valueBytes, valueStart, valueEnd } = cursor;
      if (equalRanges(key, 0, keyEnd, this.#previousKey, 0, this.#previousKeyEnd)) continue;
      this.#saveKey();
      if (cursor.tombstone || cursor.separated) continue;
      if (rangeTombstones !== undefined && rangeTombstones.newestCovering(key, 0, keyEnd, NEWEST, version) > version) continue;
      const lookup = this.#lookup;
      lookup.key = key;
      lookup.keyEnd = keyEnd;
      lookup.hash = hashKey(key, 0, keyEnd);
      if (mayBeInNewerRun(fences, table, lookup)) continue;
      const entry = this.#entry;
      entry.bytes = valueBytes;
      entry.start = valueStart;
      entry.end = valueEnd;
      entry.version = version;
      if (!rowCache.add(epoch, lookup, entry)) return;
    }
  }

  #saveKey(): void {
    const { keyBytes, keyEnd } = this.#cursor;
    this.#previousKey = ensureCapacity(this.#previousKey, 0, keyEnd);
    this.#previousKeyEnd = copyRange(keyBytes, 0, keyEnd, this.#previousKey, 0);
  }
}

/** Returns whether a run newer than that of `table` may contain the key, judging only by filters that are in memory. */
function mayBeInNewerRun(fences: FencePointers, table: Table, { key, keyEnd, hash }: LookupKey): boolean {
  for (const candidate of fences.candidatesFor(key, keyEnd)) {
    const other = tableOf(candidate, key, keyEnd);
    if (other === table) return false;
    if (other?.mayContainHash(hash) === true) return true;
  }
  return false;
}
