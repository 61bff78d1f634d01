// Writes a bbolt file in one pass. Rows are added in key order, and pages are appended sequentially. Only the two meta
// pages at the start are written last, because they point to the root. Memory use is one page per tree level, plus the
// write buffer.
//
// A row that exceeds a page has a leaf to itself, and a branch may point anywhere in the file. Such a leaf can therefore
// be written ahead of its turn, which spares the caller from sorting large values.
import { EMPTY, assert, compareBytes, equalBytes, utf8 } from '@distrokv/base';
import type { File } from '@distrokv/env';
import { Appender } from '../appender.ts';
import { BranchBuilder } from './branches.ts';
import { BUCKET_BYTES, ELEMENT_BYTES, IS_BUCKET, PAGE_BYTES, PAGE_HEADER_BYTES, encodeMeta, pageFlags, writeId } from './format.ts';
import { LeafBuilder, writePageHeader } from './leaf.ts';

const META_PAGES = 2;
/** Each replaced key makes a page dirty again. This many amount to one chunk of the `Appender`. */
const REPLACEMENTS_PER_SYNC = 256;
/** The offset of the key in a leaf with one row. */
const ONLY_KEY_OFFSET = PAGE_HEADER_BYTES + ELEMENT_BYTES;

/** Returns whether a row is too large to share a leaf. */
export function needsOwnLeaf(keyBytes: number, valueBytes: number): boolean {
  return ONLY_KEY_OFFSET + keyBytes + valueBytes > PAGE_BYTES;
}

export class BoltWriter {
  readonly #file: File;
  readonly #appender: Appender;
  #nextPage = 0;
  readonly #buckets: { readonly name: Uint8Array; readonly value: Uint8Array }[] = [];
  readonly #leaf: LeafBuilder = new LeafBuilder();
  #branches: BranchBuilder = this.#newBranches();
  #lastKey: Uint8Array = EMPTY;
  #replacedKeys = 0;

  /** The file must be empty, and the writer has exclusive use of it until `finish` resolves. */
  constructor(file: File) {
    assert(file.size() === 0, 'a bbolt writer requires an empty file');
    this.#file = file;
    this.#appender = new Appender(file);
    this.#allocatePages(META_PAGES);
  }

  /**
   * Adds a row to the current bucket, which `endBucket` names later. Keys must be strictly ascending. The key and value
   * are copied. When the write buffer is full, returns a promise that the caller must await before the next row. That
   * promise can reject with `FsError`.
   */
  put(key: Uint8Array, value: Uint8Array): Promise<void> | undefined {
    this.#checkOrder(key);
    this.#add(key, value, 0);
    return this.#appender.flushIfFull();
  }

  /**
   * Writes a leaf with one row, and returns its page ID. The caller must await `flushIfFull` before the next row, and
   * pass the ID to `putLeaf` when it is the row's turn. The leaf that `put` fills must be empty.
   */
  writeLeaf(key: Uint8Array, value: Uint8Array): number {
    assert(this.#leaf.isEmpty, 'leaves are written ahead of the other rows of their bucket');
    this.#leaf.add(key, value, 0);
    return this.#writeLeaf();
  }

  flushIfFull(): Promise<void> | undefined {
    return this.#appender.flushIfFull();
  }

  /**
   * Like `put`, for the row that `writeLeaf` wrote under `writtenKey`. If `key` differs from that, it must have the same
   * length, and replaces it in the file.
   */
  putLeaf(key: Uint8Array, id: number, writtenKey: Uint8Array): Promise<void> | undefined {
    assert(key.length === writtenKey.length, 'the key of a written leaf must keep its length');
    this.#checkOrder(key);
    this.#endLeaf();
    this.#branches.add(Buffer.from(key), id);
    if (equalBytes(key, writtenKey)) return this.#appender.flushIfFull();
    return this.#replaceKey(id, key);
  }

  /** Ends the current bucket and gives it a name. Bucket names must be strictly ascending too. */
  endBucket(name: string): void {
    const bytes = utf8(name);
    const previous = this.#buckets.at(-1)?.name ?? EMPTY;
    assert(compareBytes(previous, bytes) < 0, 'bucket names must be strictly ascending');
    this.#buckets.push({ name: bytes, value: this.#lastKey.length === 0 ? emptyBucket() : bucketAt(this.#endTree()) });
    this.#lastKey = EMPTY;
  }

  /** Completes the file and returns its size in bytes. Does not sync it. */
  async finish(): Promise<number> {
    assert(this.#leaf.isEmpty && this.#buckets.length > 0, 'the last bucket must be ended before the file is finished');
    for (const { name, value } of this.#buckets) this.#add(name, value, IS_BUCKET);
    const root = this.#endTree();
    await this.#appender.flush();
    const meta = { pageSize: PAGE_BYTES, root, pages: this.#nextPage };
    // bbolt writes transaction n to meta page n % 2, so page 0 must be the newer one for its next write to replace the
    // older.
    for (const id of [0, 1]) await this.#file.write(encodeMeta(id, { ...meta, transaction: META_PAGES - id }), id * PAGE_BYTES);
    return this.#file.size();
  }

  #checkOrder(key: Uint8Array): void {
    assert(key.length > 0 && compareBytes(this.#lastKey, key) < 0, 'keys in a bucket must be non-empty and strictly ascending');
    this.#lastKey = Buffer.from(key);
  }

  async #replaceKey(id: number, key: Uint8Array): Promise<void> {
    const offset = id * PAGE_BYTES + ONLY_KEY_OFFSET;
    if (offset >= this.#file.size()) await this.#appender.flush();
    this.#file.writeSync(key, offset);
    if (++this.#replacedKeys % REPLACEMENTS_PER_SYNC === 0) await this.#file.sync();
    await this.#appender.flushIfFull();
  }

  #add(key: Uint8Array, value: Uint8Array, flags: number): void {
    const leaf = this.#leaf;
    const size = PAGE_HEADER_BYTES + leaf.byteLength + ELEMENT_BYTES + key.length + value.length;
    if (size > PAGE_BYTES) this.#endLeaf();
    leaf.add(key, value, flags);
  }

  #endLeaf(): void {
    if (this.#leaf.isEmpty) return;
    const { firstKey } = this.#leaf;
    this.#branches.add(firstKey, this.#writeLeaf());
  }

  #writeLeaf(): number {
    const pages = Math.ceil((PAGE_HEADER_BYTES + this.#leaf.byteLength) / PAGE_BYTES);
    const { page, id } = this.#allocatePages(pages);
    this.#leaf.writeTo(page, id, pages - 1);
    return id;
  }

  /** Completes the current tree and returns the page ID of its root. */
  #endTree(): number {
    this.#endLeaf();
    const root = this.#branches.root();
    this.#branches = this.#newBranches();
    return root;
  }

  #newBranches(): BranchBuilder {
    return new BranchBuilder(() => this.#allocatePages(1));
  }

  #allocatePages(count: number): { readonly page: Buffer; readonly id: number } {
    const id = this.#nextPage;
    this.#nextPage += count;
    return { page: this.#appender.reserve(count * PAGE_BYTES).fill(0), id };
  }
}

function bucketAt(root: number): Buffer {
  const value = Buffer.alloc(BUCKET_BYTES);
  writeId(value, root, 0);
  return value;
}

/** Encodes an empty bucket as an inline leaf without rows. */
function emptyBucket(): Buffer {
  const value = Buffer.alloc(BUCKET_BYTES + PAGE_HEADER_BYTES);
  writePageHeader(value.subarray(BUCKET_BYTES), { id: 0, flags: pageFlags.leaf, count: 0, overflow: 0 });
  return value;
}
