// The file format of bbolt, the single-file B+ tree in which etcd stores its data. Sizes are in bytes, and all numbers
// are little-endian.
//
//   page    id 8 | flags 2 | count 2 | overflow 4 | elements | keys and values
//   leaf    flags 4 (1: the value is a bucket) | pos 4 | key size 4 | value size 4
//   branch  pos 4 | key size 4 | child 8
//   bucket  root page 8 (0: an inline leaf follows) | sequence 8
//   meta    magic 4 | version 4 | page size 4 | flags 4 | root bucket 16 | freelist 8 | page count 8 |
//           transaction 8 | checksum 8
//
// `pos` is relative to the start of its own element. A page with an overflow of n extends over the n pages that follow
// it. Pages 0 and 1 are meta pages, and the valid one with the higher transaction ID is current.

/** The page size of the files that this code writes. The reader takes the page size from the meta page. */
export const PAGE_BYTES = 4096;
export const PAGE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const BUCKET_BYTES = 16;
export const META_BYTES = 64;

export const pageFlags = { branch: 1, leaf: 2, meta: 4 } as const;
/** The flag of a leaf element whose value is a bucket. */
export const IS_BUCKET = 1;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** The freelist page ID of a file that stores no freelist. */
const NO_FREELIST = 0xffff_ffff_ffff_ffffn;
const CHECKSUM_OFFSET = META_BYTES - 8;

export interface Meta {
  readonly pageSize: number;
  /** The page ID of the root bucket. */
  readonly root: number;
  /** The number of pages in the file, including free ones. */
  readonly pages: number;
  readonly transaction: number;
}

/** Encodes a meta page up to and including its checksum, without padding. */
export function encodeMeta(id: number, { pageSize, root, pages, transaction }: Meta): Buffer {
  const page = Buffer.alloc(PAGE_HEADER_BYTES + META_BYTES);
  page.writeUInt32LE(id, 0);
  page.writeUInt16LE(pageFlags.meta, 8);
  const meta = page.subarray(PAGE_HEADER_BYTES);
  meta.writeUInt32LE(MAGIC, 0);
  meta.writeUInt32LE(VERSION, 4);
  meta.writeUInt32LE(pageSize, 8);
  writeId(meta, root, 16);
  meta.writeBigUInt64LE(NO_FREELIST, 32);
  writeId(meta, pages, 40);
  writeId(meta, transaction, 48);
  meta.writeBigUInt64LE(fnv1a(meta.subarray(0, CHECKSUM_OFFSET)), CHECKSUM_OFFSET);
  return page;
}

/** Decodes a meta page. If the page is invalid, returns the reason as a string. */
export function decodeMeta(page: Buffer): Meta | string {
  if (page.length < PAGE_HEADER_BYTES + META_BYTES) return 'the file is truncated';
  const meta = page.subarray(PAGE_HEADER_BYTES);
  if (meta.readUInt32BE(0) === MAGIC) return 'the file was written on a big-endian machine';
  if (meta.readUInt32LE(0) !== MAGIC) return 'invalid bbolt magic number';
  if (meta.readUInt32LE(4) !== VERSION) return `unsupported bbolt version ${meta.readUInt32LE(4)}, expected ${VERSION}`;
  if (meta.readBigUInt64LE(CHECKSUM_OFFSET) !== fnv1a(meta.subarray(0, CHECKSUM_OFFSET))) return 'meta page checksum mismatch';
  return { pageSize: meta.readUInt32LE(8), root: readId(meta, 16), pages: readId(meta, 40), transaction: readId(meta, 48) };
}

/** Computes the 64-bit FNV-1a hash. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

/** Reads a 64-bit page ID. An ID that is too large for any real file is returned as Infinity. */
export function readId(bytes: Buffer, offset: number): number {
  const high = bytes.readUInt32LE(offset + 4);
  return high < 1 << 20 ? high * 2 ** 32 + bytes.readUInt32LE(offset) : Infinity;
}

export function writeId(bytes: Buffer, id: number, offset: number): void {
  bytes.writeUInt32LE(id % 2 ** 32, offset);
  bytes.writeUInt32LE(Math.floor(id / 2 ** 32), offset + 4);
}
