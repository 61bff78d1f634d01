// Reads an open SSTable without the block cache, for callers that read each block only once, such as compaction and
// verification. `Table` (table.ts) adds the cached reads.
import { corrupt } from '../errors.ts';
import { LINE_BYTES, lineOf } from '../keys/bloom.ts';
import type { BufferPool } from './buffer-pool.ts';
import { Block } from './block.ts';
import { CODEC_NONE } from './compression.ts';
import type { PooledFile } from './file-pool.ts';
import { FilterPage } from './filter-page.ts';
import { FILTER_PAGE_LINES, TRAILER_BYTES, type TableProperties, checkBlock, nominalBytes, openBlock } from './table-format.ts';
import { TableIndex } from './table-index.ts';
import { type TableParts, readExactly } from './open-table.ts';

/** The size of a full filter page, including its trailer. */
const FILTER_PAGE_BYTES = FILTER_PAGE_LINES * LINE_BYTES + TRAILER_BYTES;

export class TableReader {
  readonly number: number;
  readonly byteLength: number;
  /** The root of the index, which points to the index pages. */
  readonly root: TableIndex;
  /** The length of the data section, which starts at offset 0. */
  readonly dataBytes: number;
  readonly properties: TableProperties;
  protected readonly file: PooledFile;
  protected readonly filterAt: number;

  protected constructor({ file, byteLength, dataBytes, filterAt, root, properties }: TableParts) {
    this.number = properties.number;
    this.byteLength = byteLength;
    this.root = root;
    this.dataBytes = dataBytes;
    this.properties = properties;
    this.file = file;
    this.filterAt = filterAt;
  }

  get path(): string {
    return this.file.path;
  }

  /** The size to compare with the target table size. */
  get nominalBytes(): number {
    return nominalBytes(this.byteLength, this.properties.separatedBytes);
  }

  /** The size that the table would have if its values were not separated. Levels are sized by this measure. */
  get logicalBytes(): number {
    return this.byteLength + this.properties.separatedBytes;
  }

  /** The internal key of the first entry. */
  get smallestKey(): Uint8Array {
    return this.properties.smallestKey;
  }

  /** The internal key of the last entry. */
  get largestKey(): Uint8Array {
    return this.properties.largestKey;
  }

  /** Returns the Bloom filter line for keys with this hash. */
  filterLine(hash: number): number {
    return lineOf(hash, this.properties.filterLines);
  }

  /** Reads a range of the file only to bring it into the OS page cache. */
  warm(offset: number, length: number): Promise<void> {
    return this.file.warm(offset, length);
  }

  /** Reads raw bytes from the file, bypassing the cache. Reuses `memory` if it is large enough. */
  readData(offset: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    return readExactly(this.file, offset, length, memory);
  }

  /** Like `readData`, but blocks the thread. */
  readDataSync(offset: number, length: number, memory?: Uint8Array): Uint8Array {
    const bytes = memory !== undefined && memory.length >= length ? memory.subarray(0, length) : new Uint8Array(length);
    this.checkFullRead(length, this.file.readSync(bytes, offset), offset);
    return bytes;
  }

  /** Reads an index page, bypassing the cache like the methods below. The caller owns one reference to it. */
  readIndexSync(page: number): TableIndex {
    const index = this.decodeIndex(this.readDataSync(this.root.offset(page), this.root.byteLength(page)), page);
    index.hold();
    return index;
  }

  async readIndex(page: number): Promise<TableIndex> {
    return this.decodeIndex(await this.readData(this.root.offset(page), this.root.byteLength(page)), page);
  }

  async readFilter(line: number): Promise<FilterPage> {
    const bytes = await this.readData(this.filterOffset(line), this.filterBytes(line));
    return this.decodeFilter(bytes, bytes, line);
  }

  readBlockSync(offset: number, length: number): Block {
    return this.decodeBlock(this.readDataSync(offset, length), offset);
  }

  /**
   * Decodes a block from its raw bytes, including the trailer, which were read from `offset`. The caller owns one
   * reference to it, as with `readBlockSync`.
   */
  decodeBlock(bytes: Uint8Array, offset: number): Block {
    const block = Block.of(openBlock(bytes, this.path, offset), this.path, offset);
    block.hold();
    return block;
  }

  /** Returns the file offset of the filter page that contains `line`. */
  filterOffset(line: number): number {
    return this.filterAt + Math.floor(line / FILTER_PAGE_LINES) * FILTER_PAGE_BYTES;
  }

  /** Returns the size of the filter page that contains `line`, including its trailer. */
  protected filterBytes(line: number): number {
    const first = line - (line % FILTER_PAGE_LINES);
    return Math.min(FILTER_PAGE_LINES, this.properties.filterLines - first) * LINE_BYTES + TRAILER_BYTES;
  }

  /** `raw` is the prefix of `memory` that was read from the file. */
  protected decodeFilter(memory: Uint8Array, raw: Uint8Array, line: number): FilterPage {
    const offset = this.filterOffset(line);
    if (checkBlock(raw, this.path, offset) !== CODEC_NONE) throw corrupt(this.path, offset, 'filter page is unexpectedly compressed');
    return new FilterPage(memory);
  }

  protected decodeIndex(bytes: Uint8Array, page: number, pool?: BufferPool): TableIndex {
    const offset = this.root.offset(page);
    return new TableIndex(openBlock(bytes, this.path, offset), 0, this.dataBytes, true, this.path, offset, pool);
  }

  /** Throws LsmError `corrupt` on a short read. */
  protected checkFullRead(length: number, bytesRead: number, offset: number): void {
    if (bytesRead < length) throw corrupt(this.path, offset + bytesRead, 'unexpected end of file');
  }
}
