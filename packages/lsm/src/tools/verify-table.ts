// Checks an SSTable's internal consistency: the checksum of every block, the order of all entries, and whether the
// index, filter and properties agree with the entries. It bypasses the block cache, so as not to evict what readers
// use.
//
// A server's scrubber runs this check in the background, even when the process is otherwise idle. V8 returns its heap to the
// operating system only while little is allocated, so checking a block's checksum allocates neither a buffer nor a promise.
import { compareBytes, compareRanges, copyRange, ensureCapacity } from '@distrokv/base';
import { BlockCursor } from '../table/block-cursor.ts';
import type { Block } from '../table/block.ts';
import { hashKey } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import { corrupt } from '../errors.ts';
import type { Fault } from '../engine.ts';
import { faultOf } from './fault.ts';
import { FILTER_PAGE_LINES, checkBlock } from '../table/table-format.ts';
import type { TableIndex } from '../table/table-index.ts';
import { type FilterPage, mayContain } from '../table/filter-page.ts';
import type { Table } from '../table/table.ts';
import type { ValueRef } from '../table/value-refs.ts';
import { ValueHandle } from '../table/value-format.ts';

const CHUNK_BYTES = 256 << 10;

/**
 * Returns the faults of one SSTable. `step` receives the number of bytes read, and can abort the check by throwing. See
 * `VerifyOptions` for `checksumsOnly`.
 */
export async function checkTable(table: Table, step: (bytes: number) => Promise<void>, checksumsOnly: boolean): Promise<readonly Fault[]> {
  const checker = new TableChecker(table, checksumsOnly);
  await checker.filter(() => step(0));
  const memory = new Uint8Array(Math.min(CHUNK_BYTES, table.byteLength));
  let counted = 0;
  for (let number = 0; number < table.root.count; number++) {
    const page = await checker.page(number);
    for (let first = 0; page !== undefined && first < page.count;) {
      // The blocks `[first, end)` are read together: as many as fit in one chunk, and at least one.
      let end = first + 1;
      while (end < page.count && page.offset(end) + page.byteLength(end) - page.offset(first) <= CHUNK_BYTES) end++;
      const start = page.offset(first);
      const length = page.offset(end - 1) + page.byteLength(end - 1) - start;
      const bytes = await table.readData(start, length, memory).catch(() => undefined);
      for (let i = first; i < end; i++) {
        const offset = page.offset(i);
        const byteLength = page.byteLength(i);
        // If the whole chunk cannot be read, some of its blocks may still be readable.
        const block = bytes?.subarray(offset - start, offset - start + byteLength) ?? (await checker.read(offset, byteLength));
        if (block !== undefined) checker.block({ number, page, block: i }, offset, block);
      }
      counted += length;
      await step(length);
      first = end;
    }
  }
  await step(table.byteLength - counted);
  return checker.finish();
}

/** The position of a block in the two-level index. */
interface IndexedBlock {
  /** The number of the index page. */
  readonly number: number;
  readonly page: TableIndex;
  readonly block: number;
}

/** Collects the faults of one table. It must be given the filter first, and then the index pages and their blocks in order. */
class TableChecker {
  readonly #table: Table;
  readonly #checksumsOnly: boolean;
  /** The value files in the properties. Each handle that is seen is subtracted from `referencedBytes`. */
  readonly #valueRefs = new Map<number, Omit<ValueRef, 'isCompressible'>>();
  readonly #faults: Fault[] = [];
  readonly #cursor = new BlockCursor();
  /** The filter pages by number. A corrupt page is undefined. */
  readonly #filter: (FilterPage | undefined)[] = [];
  /** The offset at which the next index page's first block must start. */
  #nextOffset = 0;
  /** The last entry of the last intact block. */
  #key: Uint8Array = new Uint8Array(64);
  #keyLength = 0;
  #version = NEWEST;
  #blocks = 0;
  #entries = 0;
  #tombstones = 0;
  #keyBytes = 0;
  #valueBytes = 0;

  constructor(table: Table, checksumsOnly: boolean) {
    this.#table = table;
    this.#checksumsOnly = checksumsOnly;
    table.properties.valueRefs.forEach((number, byteLength, referencedBytes) =>
      this.#valueRefs.set(number, { byteLength, referencedBytes }),
    );
  }

  /** Reads all filter pages, and awaits `step` after each. */
  async filter(step: () => Promise<void>): Promise<void> {
    const { filterLines } = this.#table.properties;
    for (let line = 0; line < filterLines; line += FILTER_PAGE_LINES) {
      const page = await this.#attempt(this.#table.filterOffset(line), () => this.#table.readFilter(line));
      this.#filter.push(page);
      await step();
    }
  }

  /** Reads an index page. Returns undefined if it is corrupt. */
  async page(number: number): Promise<TableIndex | undefined> {
    const page = await this.#attempt(this.#table.root.offset(number), () => this.#table.readIndex(number));
    if (page !== undefined) {
      if (page.offset(0) !== this.#nextOffset)
        this.#addFault(
          corrupt(this.#table.path, this.#table.root.offset(number), 'index page does not start where the previous page ends'),
        );
      this.#nextOffset = page.offset(page.count - 1) + page.byteLength(page.count - 1);
    }
    return page;
  }

  /** Reads one block. Returns undefined if it is unreadable. */
  read(offset: number, byteLength: number): Promise<Uint8Array | undefined> {
    return this.#attempt(offset, () => this.#table.readData(offset, byteLength));
  }

  block(indexed: IndexedBlock, offset: number, bytes: Uint8Array): void {
    try {
      if (this.#checksumsOnly) checkBlock(bytes, this.#table.path, offset);
      else this.#checkEntries(indexed, offset, bytes);
    } catch (error) {
      this.#addFault(error, offset);
    }
  }

  /** Runs `work`, which reads the data at `offset`, and records its failure as a fault. */
  async #attempt<T>(offset: number, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.#addFault(error, offset);
      return undefined;
    }
  }

  #addFault(error: unknown, offset?: number): void {
    this.#faults.push(faultOf(error, this.#table.path, offset));
  }

  finish(): readonly Fault[] {
    if (this.#checksumsOnly) return this.#faults;
    const { properties, path, byteLength } = this.#table;
    const counted = [this.#blocks, this.#entries, this.#tombstones, this.#keyBytes, this.#valueBytes];
    const recorded = [properties.blocks, properties.entries, properties.tombstones, properties.keyBytes, properties.valueBytes];
    if (this.#faults.length === 0 && counted.join() !== recorded.join())
      this.#addFault(
        corrupt(
          path,
          byteLength,
          `the properties record ${recorded.join(', ')} (blocks, entries, tombstones, key bytes, value bytes), but the table holds ${counted.join(', ')}`,
        ),
      );
    if (this.#faults.length === 0 && [...this.#valueRefs.values()].some(({ referencedBytes }) => referencedBytes !== 0))
      this.#addFault(corrupt(path, byteLength, 'the value handles do not match the value files in the properties'));
    return this.#faults;
  }

  /**
   * Checks a block's entries and adds them to the totals. If it throws LsmError `corrupt`, the block is not counted.
   */
  #checkEntries(indexed: IndexedBlock, offset: number, bytes: Uint8Array): void {
    const table = this.#table;
    const cursor = this.#cursor;
    const block = table.decodeBlock(bytes, offset);
    let [entries, tombstones, keyBytes, valueBytes] = [0, 0, 0, 0];
    let key: Uint8Array = this.#key.slice(0, this.#keyLength);
    let [keyLength, version] = [this.#keyLength, this.#version];
    let isReachable = true;
    for (cursor.firstInBlock(block); cursor.valid; cursor.nextInBlock()) {
      const { keyBytes: bytesOfKey, keyEnd } = cursor;
      const c = compareRanges(bytesOfKey, 0, keyEnd, key, 0, keyLength);
      if (c < 0 || (c === 0 && cursor.version >= version)) throw block.corruptAt(cursor.valueEnd, 'entry is out of order');
      // An unreachable entry is still intact, and repair can recover it. One such fault per block is enough.
      if (isReachable) isReachable = this.#checkReachable(indexed, block, c === 0);
      key = ensureCapacity(key, 0, keyEnd);
      keyLength = copyRange(bytesOfKey, 0, keyEnd, key, 0);
      version = cursor.version;
      entries++;
      if (cursor.tombstone) tombstones++;
      keyBytes += keyEnd;
      valueBytes += cursor.separated ? this.#checkHandle() : cursor.valueEnd - cursor.valueStart;
      if (offset === 0 && entries === 1 && compareBytes(key.subarray(0, keyLength), table.properties.smallestKey) !== 0)
        throw block.corruptAt(0, 'first entry does not match the smallest key in the properties');
    }
    [this.#key, this.#keyLength, this.#version] = [key, keyLength, version];
    this.#blocks++;
    this.#entries += entries;
    this.#tombstones += tombstones;
    this.#keyBytes += keyBytes;
    this.#valueBytes += valueBytes;
  }

  /** Checks that the cursor's handle lies within a file that the table lists. Returns the length of its value. */
  #checkHandle(): number {
    const { valueBytes, valueStart, valueEnd } = this.#cursor;
    const { file, offset, recordBytes, valueBytes: length } = new ValueHandle().decode(valueBytes, valueStart, valueEnd);
    const ref = this.#valueRefs.get(file);
    if (ref === undefined || offset + recordBytes > ref.byteLength)
      throw corrupt(this.#table.path, 0, `a value handle points outside value file ${file}`);
    ref.referencedBytes -= recordBytes;
    return length;
  }

  /**
   * Returns whether a lookup through the index and filter would find the cursor's entry, and records a fault if not.
   */
  #checkReachable({ number, page, block: blockIndex }: IndexedBlock, block: Block, isRepeatedKey: boolean): boolean {
    const { keyBytes, keyEnd, version, valueEnd } = this.#cursor;
    const { root } = this.#table;
    if (root.find(keyBytes, keyEnd, version) !== number || page.find(keyBytes, keyEnd, version) !== blockIndex) {
      this.#addFault(block.corruptAt(valueEnd, 'index does not point to the block that holds the entry'));
      return false;
    }
    if (isRepeatedKey) return true;
    const hash = hashKey(keyBytes, 0, keyEnd);
    const line = this.#table.filterLine(hash);
    const filter = this.#filter[Math.floor(line / FILTER_PAGE_LINES)];
    if (filter === undefined || mayContain(filter, line, hash)) return true;
    this.#addFault(block.corruptAt(valueEnd, 'key is missing from the Bloom filter'));
    return false;
  }
}
