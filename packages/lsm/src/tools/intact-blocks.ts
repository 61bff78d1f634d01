// Finds the intact data blocks of an SSTable, even if its index is lost.
//
// Blocks are contiguous, and each ends with a CRC-32 that is seeded with the block's offset. The CRC of a block
// followed by its own checksum is a constant, the residue. So from the known start of a block, a scan can extend the
// CRC byte by byte until it reaches the residue, which is where the next block starts.
//
// Readable index pages make the scan unnecessary, and let the search resume after a corrupt block. Without them,
// everything after a corrupt block is lost.
import { EMPTY, compareRanges, copyRange, crc32Pure, ensureCapacity } from '@distrokv/base';
import { BlockCursor } from '../table/block-cursor.ts';
import { Block } from '../table/block.ts';
import { NEWEST } from '../keys/cursor.ts';
import { faultOf } from './fault.ts';
import type { Gap } from './lost-ranges.ts';
import type { PooledFile } from '../table/file-pool.ts';
import { CRC_RESIDUE, TRAILER_BYTES, openBlock } from '../table/table-format.ts';
import type { Table } from '../table/table.ts';

const CHUNK_BYTES = 256 << 10;

/** The location of a block in its file. */
export interface BlockHandle {
  readonly offset: number;
  readonly byteLength: number;
}

export class IntactBlocks {
  /** The blocks whose entries are intact and in order, sorted by offset. */
  readonly blocks: BlockHandle[] = [];
  /** The highest version among their entries, by keyspace ID. */
  readonly lastVersions: Map<number, number> = new Map();
  /** The number of corrupt regions, each of which is one or more blocks. */
  corruptRegions = 0;
  /** For each stretch of lost blocks, the intact keys before and after it. */
  readonly gaps: Gap[] = [];
  /** Set after a corrupt region, until the next intact block. */
  #openGap: Gap | undefined;
  /** Whether the last scan ended at something intact that is not a data block. */
  #hasReachedIndex = false;
  readonly #file: PooledFile;
  readonly #afterChunk: () => Promise<void>;
  readonly #cursor = new BlockCursor();
  /** The last entry that was accepted. */
  #key: Uint8Array = new Uint8Array(64);
  #keyLength = 0;
  #version = NEWEST;
  /** The most recently read chunk, which starts at `#bytesOffset`. */
  #bytes: Uint8Array = EMPTY;
  #bytesOffset = 0;

  /**
   * Searches `file`. `table` is the same file as an SSTable, if it still opens as one. `afterChunk` is awaited after
   * each chunk is read.
   */
  static async find(file: PooledFile, table: Table | undefined, afterChunk: () => Promise<void>): Promise<IntactBlocks> {
    const found = new IntactBlocks(file, afterChunk);
    let at = 0;
    // Each readable index page locates its blocks. The bytes that no such page covers are scanned.
    for (let number = 0; table !== undefined && number < table.root.count; number++) {
      const page = await found.#tryRead(() => table.readIndex(number));
      if (page === undefined) continue;
      await found.#scan(at, page.offset(0));
      for (let i = 0; i < page.count; i++) {
        const [offset, byteLength] = [page.offset(i), page.byteLength(i)];
        const isIntact = await found.#tryRead(async () =>
          found.#accept((await found.#read(offset, byteLength)).subarray(0, byteLength), offset),
        );
        if (isIntact !== true) found.#skipRegion();
        at = offset + byteLength;
      }
    }
    await found.#scan(at, table?.dataBytes ?? file.byteLength);
    // Without its footer, a table may have been cut off at the end of a block.
    if (table === undefined && !found.#hasReachedIndex) found.#openGap ??= found.#gapAfterLastKey();
    if (found.#openGap) found.gaps.push(found.#openGap);
    // A gap at either end of the table is bounded by the table's own key range, if that is known.
    const { smallestKey, largestKey } = table?.properties ?? {};
    for (const [i, { first = smallestKey, last = largestKey }] of found.gaps.entries()) found.gaps[i] = { first, last };
    return found;
  }

  private constructor(file: PooledFile, afterChunk: () => Promise<void>) {
    this.#file = file;
    this.#afterChunk = afterChunk;
  }

  /**
   * Accepts consecutive blocks from `start`, which must be a block boundary, up to `end` or the end of the data blocks.
   */
  async #scan(start: number, end: number): Promise<void> {
    for (let at = start; at < end;) {
      const length = await this.#tryRead(() => this.#acceptNext(at, end));
      if (length === undefined) this.#skipRegion();
      this.#hasReachedIndex = length === 0;
      if (length === undefined || length === 0) return;
      at += length;
    }
  }

  #skipRegion(): void {
    this.corruptRegions++;
    this.#openGap ??= this.#gapAfterLastKey();
  }

  #gapAfterLastKey(): Gap {
    return { first: this.blocks.length === 0 ? undefined : this.#key.slice(0, this.#keyLength) };
  }

  /**
   * Accepts the block that starts at `at` and returns its length. Returns 0 if something other than a data block has a
   * valid checksum there, and undefined if nothing has.
   */
  async #acceptNext(at: number, end: number): Promise<number | undefined> {
    let sawNonDataBlock = false;
    let crc = at;
    for (let length = 0; at + length < end;) {
      const bytes = await this.#read(at, length + 1);
      if (bytes.length <= length) return undefined;
      const limit = Math.min(bytes.length, end - at);
      while (length < limit) {
        crc = crc32Pure(bytes, crc, length, length + 1);
        length++;
        if (crc !== CRC_RESIDUE || length <= TRAILER_BYTES) continue;
        // Arbitrary bytes match the residue once in four billion times, so keep scanning if this is not a block.
        if ((await this.#tryRead(async () => this.#accept(bytes.subarray(0, length), at))) === true) return length;
        sawNonDataBlock = true;
      }
    }
    return sawNonDataBlock ? 0 : undefined;
  }

  /**
   * Accepts a block if its entries sort after all that were accepted before. Throws LsmError `corrupt` if it does not
   * decode.
   */
  #accept(bytes: Uint8Array, offset: number): boolean {
    const cursor = this.#cursor;
    const block = Block.of(openBlock(bytes, this.#file.path, offset), this.#file.path, offset);
    const versions = new Map<number, number>();
    let key: Uint8Array = this.#key.slice(0, this.#keyLength);
    let [keyLength, version] = [this.#keyLength, this.#version];
    let firstKey: Uint8Array | undefined;
    for (cursor.firstInBlock(block); cursor.valid; cursor.nextInBlock()) {
      const { keyBytes, keyEnd } = cursor;
      firstKey ??= new Uint8Array(keyBytes.subarray(0, keyEnd));
      const c = compareRanges(keyBytes, 0, keyEnd, key, 0, keyLength);
      if (c < 0 || (c === 0 && cursor.version >= version)) return false;
      key = ensureCapacity(key, 0, keyEnd);
      keyLength = copyRange(keyBytes, 0, keyEnd, key, 0);
      version = cursor.version;
      const id = key[0] as number;
      versions.set(id, Math.max(version, versions.get(id) ?? 0));
    }
    [this.#key, this.#keyLength, this.#version] = [key, keyLength, version];
    for (const [id, last] of versions) this.lastVersions.set(id, Math.max(last, this.lastVersions.get(id) ?? 0));
    if (this.#openGap) this.gaps.push({ ...this.#openGap, last: firstKey });
    this.#openGap = undefined;
    this.blocks.push({ offset, byteLength: bytes.length });
    return true;
  }

  /** Returns at least `length` bytes from `offset` on, unless the file ends first. */
  async #read(offset: number, length: number): Promise<Uint8Array> {
    const from = offset - this.#bytesOffset;
    if (from >= 0 && from + length <= this.#bytes.length) return this.#bytes.subarray(from);
    const limit = Math.min(Math.max(CHUNK_BYTES, 2 * length), this.#file.byteLength - offset);
    // If the whole chunk cannot be read, some of its blocks may still be readable.
    this.#bytes = (await this.#tryRead(() => this.#readFromFile(offset, limit))) ?? (await this.#readFromFile(offset, length));
    this.#bytesOffset = offset;
    await this.#afterChunk();
    return this.#bytes;
  }

  async #readFromFile(offset: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, await this.#file.read(bytes, offset));
  }

  /** Runs `work`, and returns undefined if the data is corrupt or unreadable. */
  async #tryRead<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      // `faultOf` rethrows an error that says nothing about the file.
      faultOf(error, this.#file.path);
      return undefined;
    }
  }
}
