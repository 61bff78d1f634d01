// Writes one SSTable from entries in sorted order, together with the value files for its large values.
import { EMPTY, compareRanges } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { BlockBuilder } from './block-builder.ts';
import { LINE_BYTES, addToLine, hashKey, lineOf, filterLineCount } from '../keys/bloom.ts';
import { compress } from './compression.ts';
import type { CursorEntry } from '../keys/cursor.ts';
import type { Codec } from '../engine.ts';
import { tableName } from '../file-names.ts';
import {
  FILTER_PAGE_LINES,
  type KeyspaceUsage,
  TRAILER_BYTES,
  encodeFooter,
  encodeProperties,
  nominalBytes,
  sealBlock,
} from './table-format.ts';
import { TableIndexBuilder, separatorLength } from './table-index.ts';
import { SequentialFile } from './sequential-file.ts';
import { ValueWriter, type ValueWriterOptions, type WrittenFile } from './value-writer.ts';

/** An index page ends when it reaches the block size, or when the blocks that it points to total this size. */
const INDEX_PAGE_SPAN_BYTES = 64 << 20;

/** A finished index page and the separator of its first block. */
interface IndexPage {
  readonly payload: Uint8Array;
  readonly key: Uint8Array;
  readonly version: number | undefined;
}

export interface WrittenTable extends WrittenFile {
  readonly entries: number;
  /** The value files that were created with the table. */
  readonly valueFiles: readonly WrittenFile[];
}

/** Returns the total size of the tables and their new value files. */
export function writtenBytesOf(tables: readonly WrittenTable[]): number {
  return tables.flatMap((table) => [table, ...table.valueFiles]).reduce((sum, { byteLength }) => sum + byteLength, 0);
}

export interface BlockFormat {
  /** A block ends with the entry that brings its uncompressed size to at least this. */
  readonly blockBytes: number;
  /** The codec for data blocks. Metadata is never compressed. */
  readonly codec: Codec;
}

type MutableUsage = { -readonly [Field in keyof KeyspaceUsage]: KeyspaceUsage[Field] };

export class TableWriter {
  readonly number: number;
  readonly #file: SequentialFile;
  readonly #values: ValueWriter;
  readonly #blockBytes: number;
  readonly #codec: Codec;
  readonly #block: BlockBuilder;
  /** Builds the current index page. */
  readonly #index = new TableIndexBuilder();
  readonly #pages: IndexPage[] = [];
  /** The separator of the current block. */
  #separator: Uint8Array = EMPTY;
  #separatorVersion: number | undefined;
  /** The hashes of the distinct keys so far, for the Bloom filter. */
  #hashes: Int32Array = new Int32Array(1024);
  #hashed = 0;
  #dataBytes = 0;
  #blocks = 0;
  #entries = 0;
  #tombstones = 0;
  #keyBytes = 0;
  #valueBytes = 0;
  #smallestKey: Uint8Array = new Uint8Array(0);
  /** The statistics of each keyspace that has entries so far. */
  readonly #shares: MutableUsage[] = [];

  /** Without `values`, all values stay in the table. */
  static async create(
    fs: FileSystem,
    directory: string,
    number: number,
    format: BlockFormat,
    values?: ValueWriterOptions,
  ): Promise<TableWriter> {
    const file = new SequentialFile(fs, `${directory}/${tableName(number)}`);
    await file.create();
    return new TableWriter(number, format, file, new ValueWriter(fs, directory, values));
  }

  private constructor(number: number, { blockBytes, codec }: BlockFormat, file: SequentialFile, values: ValueWriter) {
    this.#values = values;
    this.number = number;
    this.#blockBytes = blockBytes;
    this.#codec = codec;
    this.#file = file;
    this.#block = new BlockBuilder(blockBytes);
  }

  get entries(): number {
    return this.#entries;
  }

  /** The size of the table's data section so far. */
  get byteLength(): number {
    return this.#dataBytes + this.#block.byteLength;
  }

  /** The size to compare with the target table size. */
  get nominalBytes(): number {
    return nominalBytes(this.byteLength, this.#values.separatedBytes);
  }

  /** The bytes that are buffered until the next `drain`. */
  get bufferedBytes(): number {
    return this.#file.bufferedBytes + this.#values.bufferedBytes;
  }

  /** Returns whether the last added entry has the same key as the cursor's entry. */
  endsWithKeyOf({ keyBytes, keyStart, keyEnd }: CursorEntry): boolean {
    const last = this.#block.lastKey;
    return compareRanges(keyBytes, keyStart, keyEnd, last, 0, last.length) === 0;
  }

  /** Adds the cursor's current entry, which must sort after all earlier ones. */
  add(cursor: CursorEntry): void {
    const { keyBytes, keyStart, keyEnd } = cursor;
    if (this.#entries === 0) this.#smallestKey = keyBytes.slice(keyStart, keyEnd);
    if (this.#block.entries === 0) this.#setSeparator(cursor);
    const newer = this.#block.lastVersion;
    const isNewKey = this.#block.add(cursor, this.#values.place(cursor));
    if (isNewKey) this.#addHash(hashKey(keyBytes, keyStart, keyEnd));
    this.#recordUsage(cursor, isNewKey, newer);
    this.#entries++;
    if (cursor.tombstone) this.#tombstones++;
    this.#keyBytes += keyEnd - keyStart;
    this.#valueBytes += this.#values.lastValueBytes;
    if (this.#block.byteLength >= this.#blockBytes) this.#finishBlock();
  }

  /** Starts writing the buffered bytes. See `SequentialFile.drain`. */
  async drain(): Promise<void> {
    await this.#values.drain();
    await this.#file.drain();
  }

  /**
   * Completes and syncs the files, and gives them their final names. At least one entry must have been added. The caller
   * syncs the directory.
   */
  async finish(): Promise<WrittenTable> {
    const valueRefs = await this.#values.finish();
    if (this.#block.entries > 0) this.#finishBlock();
    if (this.#index.children > 0) this.#finishIndexPage();
    const { indexBytes, root } = this.#appendIndex();
    const { filterBytes, filterLines } = this.#appendFilter();
    const rootBytes = this.#append(root);
    const propertiesBytes = this.#append(
      encodeProperties({
        number: this.number,
        entries: this.#entries,
        tombstones: this.#tombstones,
        keyBytes: this.#keyBytes,
        valueBytes: this.#valueBytes,
        separatedBytes: this.#values.separatedBytes,
        valueRefs,
        blocks: this.#blocks,
        filterLines,
        smallestKey: this.#smallestKey,
        largestKey: this.#block.lastKey,
        largestVersion: this.#block.lastVersion,
        shares: this.#shares,
      }),
    );
    const footer = encodeFooter({ dataBytes: this.#dataBytes, indexBytes, filterBytes, rootBytes, propertiesBytes }, !valueRefs.isEmpty);
    this.#file.append(footer.length).set(footer);
    await this.#file.finish();
    return { number: this.number, byteLength: this.#file.byteLength, entries: this.#entries, valueFiles: this.#values.files };
  }

  /** Deletes the files, ignoring errors. If any remain, the next open of the engine deletes them. */
  async abandon(): Promise<void> {
    await this.#file.abandon();
    await this.#values.abandon();
  }

  /**
   * Adds an entry to its keyspace's statistics. `newer` is the version of the previous entry, which shadows this one if
   * they have the same key.
   */
  #recordUsage({ keyBytes, keyStart, keyEnd, version, tombstone }: CursorEntry, isNewKey: boolean, newer: number): void {
    const keyspace = keyBytes[keyStart] as number;
    let usage = this.#shares.at(-1);
    if (usage?.keyspace !== keyspace) {
      usage = { keyspace, bytes: 0, lastVersion: 0, garbageBytes: 0, garbageVersion: 0, firstGarbageVersion: 0 };
      this.#shares.push(usage);
    }
    const bytes = keyEnd - keyStart + this.#values.lastValueBytes;
    usage.bytes += bytes;
    if (version > usage.lastVersion) usage.lastVersion = version;
    if (isNewKey && !tombstone) return;
    // The entry is garbage. A key's newest tombstone can be dropped at its own version, and a shadowed entry at that of the newer
    // one.
    const droppableAt = isNewKey ? version : newer;
    usage.firstGarbageVersion = usage.garbageBytes === 0 ? droppableAt : Math.min(usage.firstGarbageVersion, droppableAt);
    usage.garbageVersion = Math.max(usage.garbageVersion, droppableAt);
    usage.garbageBytes += bytes;
  }

  /**
   * Computes the separator for a block that starts with this entry: a prefix of its key, or the key and a version if
   * the previous block ends with the same key.
   */
  #setSeparator({ keyBytes, keyStart, keyEnd }: CursorEntry): void {
    if (this.#blocks === 0) return;
    const last = this.#block.lastKey;
    const length = separatorLength(last, keyBytes, keyStart, keyEnd);
    const isSameKey = length === keyEnd - keyStart && compareRanges(keyBytes, keyStart, keyEnd, last, 0, last.length) === 0;
    this.#separator = keyBytes.slice(keyStart, keyStart + length);
    // All versions below the previous block's last version belong to this block.
    this.#separatorVersion = isSameKey ? this.#block.lastVersion - 1 : undefined;
  }

  #addHash(hash: number): void {
    if (this.#hashed === this.#hashes.length) {
      const more = new Int32Array(this.#hashed * 2);
      more.set(this.#hashes);
      this.#hashes = more;
    }
    this.#hashes[this.#hashed++] = hash;
  }

  #finishBlock(): void {
    const blockBytes = this.#append(this.#block.finish(), this.#codec);
    this.#index.add(this.#dataBytes, blockBytes, this.#separator, this.#separatorVersion);
    this.#dataBytes += blockBytes;
    this.#blocks++;
    if (this.#index.byteLength >= this.#blockBytes || this.#index.span >= INDEX_PAGE_SPAN_BYTES) this.#finishIndexPage();
  }

  #finishIndexPage(): void {
    const { firstKey: key, firstVersion: version } = this.#index;
    this.#pages.push({ payload: this.#index.finish(), key, version });
  }

  /** Appends the index pages. Returns their total size and the payload of the root that points to them. */
  #appendIndex(): { indexBytes: number; root: Uint8Array } {
    const root = new TableIndexBuilder();
    let indexBytes = 0;
    for (const { payload, key, version } of this.#pages) {
      const bytes = this.#append(payload);
      root.add(this.#dataBytes + indexBytes, bytes, key, version);
      indexBytes += bytes;
    }
    return { indexBytes, root: root.finish() };
  }

  #appendFilter(): { filterBytes: number; filterLines: number } {
    const filterLines = filterLineCount(this.#hashed);
    const filter = new Uint8Array(filterLines * LINE_BYTES);
    for (let i = 0; i < this.#hashed; i++) {
      const hash = this.#hashes[i] as number;
      addToLine(filter, lineOf(hash, filterLines) * LINE_BYTES, hash);
    }
    let filterBytes = 0;
    const step = FILTER_PAGE_LINES * LINE_BYTES;
    for (let at = 0; at < filter.length; at += step) filterBytes += this.#append(filter.subarray(at, at + step));
    return { filterBytes, filterLines };
  }

  /** Appends a block and its trailer to the buffer, and returns their combined size. */
  #append(payload: Uint8Array, codec: Codec = 'none'): number {
    const offset = this.#file.byteLength;
    const compressed = compress(codec, payload);
    const block = this.#file.append(compressed.bytes.length + TRAILER_BYTES);
    block.set(compressed.bytes);
    return sealBlock(block, compressed.bytes.length, compressed.codec, offset);
  }
}
