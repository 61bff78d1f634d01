// Reads a bbolt file by walking its tree from the root, and validates every page that it visits. Unreachable pages are
// stale or free, so the freelist is not needed. Rows are views into their page, and only one page per tree level is
// held in memory.
import { EMPTY, compareBytes, fromUtf8 } from '@distrokv/base';
import type { File } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import { BUCKET_BYTES, IS_BUCKET, META_BYTES, type Meta, PAGE_HEADER_BYTES, decodeMeta, readId } from './format.ts';
import { Page, type PageSource } from './page.ts';

const MIN_PAGE_BYTES = 1 << 10;
const MAX_PAGE_BYTES = 1 << 20;
/** No real file has a deeper tree. */
const MAX_DEPTH = 40;

export interface Bucket {
  readonly name: string;
  /** The page ID of the bucket's root, or the page itself for an inline bucket. */
  readonly root: number | Page;
}

/** The rows of a leaf page, in key order. The buffers that `key` and `value` return are valid until the next leaf. */
export type Leaf = Pick<Page, 'count' | 'key' | 'value'>;

export class BoltReader implements PageSource {
  readonly file: File;
  readonly #meta: Meta;
  /** A bitmap of the pages visited so far. */
  readonly #visited: Uint8Array;
  #pagesRead = 0;

  /**
   * `byteLength` is the size of the file without any trailer after the last page. Throws `ServerError` with code
   * `foreign-data` if the file is not a bbolt file, or `corrupt` if it is truncated. The methods that read buckets
   * throw `corrupt` for an invalid page.
   */
  constructor(file: File, byteLength: number) {
    this.file = file;
    this.#meta = readMeta(file, byteLength);
    const { pages, pageSize } = this.#meta;
    if (byteLength < pages * pageSize)
      throw new ServerError('corrupt', `${file.path}: file is truncated: it has ${byteLength} of ${pages * pageSize} bytes`);
    this.#visited = new Uint8Array(Math.ceil(pages / 8));
  }

  /** The total size of all pages. */
  get byteLength(): number {
    return this.#meta.pages * this.#meta.pageSize;
  }

  /** The fraction of pages visited so far. It stays below 1, because meta pages and free pages are never visited. */
  get fractionRead(): number {
    return this.#pagesRead / this.#meta.pages;
  }

  /** Returns the top-level buckets. Each can be read only once, because visiting a page twice counts as corruption. */
  buckets(): Bucket[] {
    const found: Bucket[] = [];
    for (const leaf of this.#leaves(this.#page(this.#meta.root), { depth: 0, from: EMPTY, to: undefined })) {
      for (let i = 0; i < leaf.count; i++) {
        const name = fromUtf8(leaf.key(i));
        const value = Buffer.from(leaf.value(i));
        if (leaf.flagsOf(i) !== IS_BUCKET || value.length < BUCKET_BYTES) this.fail(leaf.id, `${JSON.stringify(name)} is not a bucket`);
        const root = readId(value, 0);
        found.push({ name, root: root === 0 ? this.#inline(leaf.id, value.subarray(BUCKET_BYTES)) : root });
      }
    }
    return found;
  }

  /** Yields the leaves of a bucket in key order. Pages are read synchronously. */
  *leaves({ root }: Bucket): Generator<Leaf, void, undefined> {
    const page = typeof root === 'number' ? this.#page(root) : root;
    for (const leaf of this.#leaves(page, { depth: 0, from: EMPTY, to: undefined })) {
      for (let i = 0; i < leaf.count; i++)
        if (leaf.flagsOf(i) !== 0) this.fail(leaf.id, 'unexpected nested bucket, which etcd does not use');
      yield leaf;
    }
  }

  fail(page: number, reason: string): never {
    throw new ServerError('corrupt', `${this.file.path}: page ${page} is corrupt: ${reason}`);
  }

  #inline(id: number, bytes: Buffer): Page {
    if (bytes.length < PAGE_HEADER_BYTES) this.fail(id, 'an inline bucket is truncated');
    return new Page(this, id, bytes, { fileOffset: 0, byteLength: bytes.length });
  }

  #page(id: number): Page {
    const { pages, pageSize } = this.#meta;
    if (id < 2 || id >= pages) this.fail(id, `page ID is outside the range 2 to ${pages - 1}`);
    const head = Buffer.allocUnsafe(pageSize);
    const fileOffset = id * pageSize;
    if (this.file.readSync(head, fileOffset) < pageSize) this.fail(id, 'unexpected end of file');
    if (readId(head, 0) !== id) this.fail(id, 'the page header has a different page ID');
    // The header ends with the number of overflow pages. A page that is visited twice means that the tree has a cycle or a shared
    // page.
    const end = id + 1 + head.readUInt32LE(12);
    if (end > pages) this.fail(id, 'the page extends past the end of the file');
    for (let offset = id; offset < end; offset++) {
      const bit = 1 << (offset & 7);
      if (((this.#visited[offset >>> 3] as number) & bit) !== 0) this.fail(offset, 'the page is referenced more than once');
      this.#visited[offset >>> 3] = (this.#visited[offset >>> 3] as number) | bit;
    }
    this.#pagesRead += end - id;
    return new Page(this, id, head, { fileOffset, byteLength: (end - id) * pageSize });
  }

  /** Yields the leaves below a page, and checks that all keys satisfy `from` ≤ key < `to`. */
  *#leaves(page: Page, { depth, from, to }: { depth: number; from: Buffer | Uint8Array; to: Buffer | undefined }): Generator<Page> {
    let last: Uint8Array | undefined;
    for (let i = 0; i < page.count; i++) {
      const key = page.key(i);
      const isFirst = last === undefined;
      const order = compareBytes(last ?? from, key);
      if (order > 0 || (order === 0 && !isFirst)) this.fail(page.id, 'keys are out of order');
      if (to !== undefined && compareBytes(key, to) >= 0) this.fail(page.id, 'a key is outside the range of its parent');
      last = key;
    }
    if (page.isLeaf) return yield page;
    if (depth > MAX_DEPTH) this.fail(page.id, 'the tree is too deep');
    for (let i = 0; i < page.count; i++) {
      const next = i + 1 < page.count ? page.key(i + 1) : to;
      yield* this.#leaves(this.#page(page.child(i)), { depth: depth + 1, from: page.key(i), to: next });
    }
  }
}

/**
 * Returns the newer of the valid meta pages. The offset of the second one equals the page size. The first one may be
 * corrupt, so every possible size is tried.
 */
function readMeta(file: File, byteLength: number): Meta {
  const found: Meta[] = [];
  const first = metaAt(file, 0);
  if (typeof first !== 'string') found.push(first);
  for (let pageSize = MIN_PAGE_BYTES; pageSize <= MAX_PAGE_BYTES && pageSize < byteLength; pageSize *= 2) {
    const second = metaAt(file, pageSize);
    if (typeof second !== 'string' && second.pageSize === pageSize) found.push(second);
  }
  const [best] = found.sort((a, b) => b.transaction - a.transaction);
  const reason = typeof first === 'string' ? first : 'invalid page size';
  if (best !== undefined && best.pageSize >= MIN_PAGE_BYTES && best.pageSize <= MAX_PAGE_BYTES && Number.isSafeInteger(best.pages))
    return best;
  throw new ServerError('foreign-data', `${file.path}: not an etcd snapshot: ${reason}`);
}

function metaAt(file: File, offset: number): Meta | string {
  const page = Buffer.alloc(PAGE_HEADER_BYTES + META_BYTES);
  return decodeMeta(page.subarray(0, file.readSync(page, offset)));
}
