// The SSTable file format, shared by the writer and the reader. packages/lsm/FORMAT.md specifies it byte by
// byte.
//
// An SSTable (sorted string table; Chang et al., "Bigtable", 2006, section 4) is an immutable file of sorted entries.
// Because it never changes, it is written sequentially, cached without invalidation and read from any thread without
// locks.
//
//   data blocks | index pages | filter pages | index root | properties | footer
//
// Entries are stored in data blocks (block-builder.ts), which are the unit of I/O, compression and caching. A two-level
// index (table-index.ts) maps a key to its block, and a Bloom filter (keys/bloom.ts) rules out most absent keys. Both
// are split into pages, so they need not fit in memory. A reader starts at the fixed-size footer, which holds the
// lengths of the five sections. The sections are contiguous, so those lengths and the footer must add up to the file
// size.
//
// Every block and page, the root and the properties end in a five-byte trailer: a codec byte, and a CRC-32 of the
// payload and that byte. The checksum is seeded with the block's file offset, so it also detects a block that the disk
// wrote to the wrong offset.
import { VarintReader, compareRanges, concatBytes, crc32Pure, readUint32, varints, writeUint32 } from '@distrokv/base';
import { crc32 } from '@distrokv/env';
import { CODEC_NONE, decompress } from './compression.ts';
import type { TableSummary } from '../engine.ts';
import { LsmError, corrupt } from '../errors.ts';
import { ValueRefs } from './value-refs.ts';

/** A table has `VALUE_REFS_FORMAT` only if it refers to value files, so releases without value files can read all other tables. */
const PLAIN_FORMAT = 3;
const VALUE_REFS_FORMAT = 4;
const FORMATS: readonly number[] = [PLAIN_FORMAT, VALUE_REFS_FORMAT];
/** A format number this large indicates corruption, not a future release. */
const MAX_PLAUSIBLE_FORMAT = 1000;
export const FOOTER_BYTES = 40;
export const TRAILER_BYTES = 5;
/** The number of Bloom filter lines per page. The last page may have fewer. */
export const FILTER_PAGE_LINES = 64;
/** The last eight bytes of a table of any format version. The format number precedes them. */
const MAGIC: Uint8Array = Uint8Array.from('DKVTABLE', (c) => c.charCodeAt(0));

/**
 * Appends the trailer to `bytes[0, length)`, a block that will be written at file offset `offset`. `bytes` must have
 * space for it. Returns the length including the trailer.
 */
export function sealBlock(bytes: Uint8Array, length: number, codec: number, offset: number): number {
  bytes[length] = codec;
  return writeUint32(bytes, length + 1, crc32(bytes, offset, 0, length + 1));
}

/**
 * Verifies and decompresses a block that was read from `offset` of `path`. Throws LsmError `corrupt` or `newer-format`.
 */
export function openBlock(bytes: Uint8Array, path: string, offset: number): Uint8Array {
  const codec = checkBlock(bytes, path, offset);
  const payload = bytes.subarray(0, bytes.length - TRAILER_BYTES);
  return codec === CODEC_NONE ? payload : decompress(codec, payload, path, offset);
}

/**
 * The CRC-32 of any data followed by its own little-endian CRC-32, for any seed. Comparing against it verifies a block
 * without creating a second view that excludes the checksum.
 */
export const CRC_RESIDUE = 0x2144df1c;

/**
 * Verifies the checksum of a block, including its trailer, that was read from `offset` of `path`. Returns its codec
 * byte. Throws LsmError `corrupt`.
 */
export function checkBlock(bytes: Uint8Array, path: string, offset: number, seed: number = offset): number {
  const length = bytes.length - TRAILER_BYTES;
  if (length < 0) throw corrupt(path, offset, `block is too short: ${bytes.length} bytes`);
  if (crc32(bytes, seed) !== CRC_RESIDUE) throw corrupt(path, offset, 'block checksum mismatch');
  return bytes[length] as number;
}

/** The lengths of a table's sections in bytes, including trailers. */
export interface Footer {
  readonly dataBytes: number;
  readonly indexBytes: number;
  readonly filterBytes: number;
  readonly rootBytes: number;
  readonly propertiesBytes: number;
}

// Offsets within the footer, whose layout is: section lengths | checksum | format number | magic.
const CHECKSUM_AT = 24;
const FORMAT_AT = 28;

export function encodeFooter(footer: Footer, hasValueRefs: boolean = false): Uint8Array {
  const format = hasValueRefs ? VALUE_REFS_FORMAT : PLAIN_FORMAT;
  const out = new Uint8Array(FOOTER_BYTES);
  let at = writeUint32(out, 0, footer.dataBytes % 0x1_0000_0000);
  at = writeUint32(out, at, Math.floor(footer.dataBytes / 0x1_0000_0000));
  at = writeUint32(out, at, footer.indexBytes);
  at = writeUint32(out, at, footer.filterBytes);
  at = writeUint32(out, at, footer.rootBytes);
  at = writeUint32(out, at, footer.propertiesBytes);
  at = writeUint32(out, at, checksumOf(out, format));
  at = writeUint32(out, at, format);
  out.set(MAGIC, at);
  return out;
}

/** Computes the checksum over the section lengths and the given format number, not the stored one. */
function checksumOf(footer: Uint8Array, format: number): number {
  const covered = new Uint8Array(CHECKSUM_AT + 4);
  covered.set(footer.subarray(0, CHECKSUM_AT));
  writeUint32(covered, CHECKSUM_AT, format);
  return crc32Pure(covered, 0, 0, covered.length);
}

export function decodeFooter(bytes: Uint8Array, path: string, fileBytes: number): Footer {
  const offset = fileBytes - FOOTER_BYTES;
  const magicAt = FOOTER_BYTES - MAGIC.length;
  if (bytes.length !== FOOTER_BYTES || compareRanges(bytes, magicAt, FOOTER_BYTES, MAGIC, 0, MAGIC.length) !== 0) {
    throw corrupt(path, Math.max(0, offset), 'bad table magic number');
  }
  const format = readUint32(bytes, FORMAT_AT);
  const verifiedFormat = FORMATS.find((known) => checksumOf(bytes, known) === readUint32(bytes, CHECKSUM_AT));
  // If the checksum verifies but the format number differs, only that number is corrupt. A lost sector usually reads as
  // all zeros or all ones, which must not be mistaken for another format either.
  if (!FORMATS.includes(format) && format > 0 && format < MAX_PLAUSIBLE_FORMAT && verifiedFormat === undefined)
    throw new LsmError(
      'newer-format',
      `${path} has unsupported table format version ${format}; this release reads only versions ${FORMATS.join(' and ')}`,
    );
  if (format !== verifiedFormat) throw corrupt(path, offset, 'footer checksum mismatch');
  const footer = {
    dataBytes: readUint32(bytes, 0) + readUint32(bytes, 4) * 0x1_0000_0000,
    indexBytes: readUint32(bytes, 8),
    filterBytes: readUint32(bytes, 12),
    rootBytes: readUint32(bytes, 16),
    propertiesBytes: readUint32(bytes, 20),
  };
  const { dataBytes, indexBytes, filterBytes, rootBytes, propertiesBytes } = footer;
  if (dataBytes + indexBytes + filterBytes + rootBytes + propertiesBytes + FOOTER_BYTES !== fileBytes)
    throw corrupt(path, offset, `section lengths do not add up to the file size of ${fileBytes} bytes`);
  return footer;
}

/** Statistics on one keyspace's entries in a table. */
export interface KeyspaceUsage {
  /** The keyspace id. */
  readonly keyspace: number;
  /** The total size of the keys and values, including separated ones. */
  readonly bytes: number;
  /** The highest version of any entry. */
  readonly lastVersion: number;
  /**
   * The size of the tombstones and of the entries that newer ones in this table shadow. Compacting this table by itself
   * could drop them.
   */
  readonly garbageBytes: number;
  /** The watermark that the keyspace must reach before all of that garbage can be dropped. */
  readonly garbageVersion: number;
  /**
   * The watermark at which the first of that garbage can be dropped. A table without value files does not store it, and reports
   * `garbageVersion` instead.
   */
  readonly firstGarbageVersion: number;
}

/** The metadata in a table's properties block. */
export interface TableProperties {
  /** The table's number. It is also in the file name, so a misnamed file is detected. */
  readonly number: number;
  readonly entries: number;
  readonly tombstones: number;
  readonly keyBytes: number;
  /** The size of all values before compression, and the part of that which is in value files. */
  readonly valueBytes: number;
  readonly separatedBytes: number;
  readonly valueRefs: ValueRefs;
  /** The number of data blocks. */
  readonly blocks: number;
  /** The number of Bloom filter lines. All filter pages but the last are full. */
  readonly filterLines: number;
  /** The internal key of the first entry. */
  readonly smallestKey: Uint8Array;
  /** The internal key of the last entry, and its version. */
  readonly largestKey: Uint8Array;
  readonly largestVersion: number;
  /** One element per keyspace that has entries in the table, in ascending id order. */
  readonly shares: readonly KeyspaceUsage[];
}

/** Returns the summary that inspection tools show. */
export function summaryOf(properties: TableProperties, location: Pick<TableSummary, 'bytes' | 'level' | 'number' | 'run'>): TableSummary {
  const { blocks, entries, tombstones, keyBytes, valueBytes, separatedBytes, smallestKey, largestKey } = properties;
  return {
    ...location,
    blocks,
    entries,
    tombstones,
    keyBytes,
    valueBytes,
    ...(separatedBytes > 0 && { separatedBytes }),
    smallestKey,
    largestKey,
  };
}

export function encodeProperties(p: TableProperties): Uint8Array {
  const numbers = [p.number, p.entries, p.tombstones, p.keyBytes, p.valueBytes, p.blocks, p.filterLines, p.shares.length];
  for (const { keyspace, bytes, lastVersion, garbageBytes, garbageVersion } of p.shares)
    numbers.push(keyspace, bytes, lastVersion, garbageBytes, garbageVersion);
  numbers.push(p.largestVersion, p.smallestKey.length, p.largestKey.length);
  const parts = [varints(...numbers), p.smallestKey, p.largestKey];
  if (!p.valueRefs.isEmpty)
    parts.push(varints(p.separatedBytes, ...p.shares.map(({ firstGarbageVersion }) => firstGarbageVersion)), p.valueRefs.encoded);
  return concatBytes(parts);
}

export function decodeProperties(payload: Uint8Array, path: string, offset: number): TableProperties {
  const reader = new VarintReader(payload);
  const number = reader.varint();
  const entries = reader.varint();
  const tombstones = reader.varint();
  const keyBytes = reader.varint();
  const valueBytes = reader.varint();
  const blocks = reader.varint();
  const filterLines = reader.varint();
  const usages: Omit<KeyspaceUsage, 'firstGarbageVersion'>[] = [];
  for (let left = reader.varint(); left > 0 && reader.ok; left--) {
    usages.push({
      keyspace: reader.varint(),
      bytes: reader.varint(),
      lastVersion: reader.varint(),
      garbageBytes: reader.varint(),
      garbageVersion: reader.varint(),
    });
  }
  const largestVersion = reader.varint();
  const smallestLength = reader.varint();
  const largestLength = reader.varint();
  const smallestKey = reader.take(smallestLength).slice();
  const largestKey = reader.take(largestLength).slice();
  // Only a table that refers to value files has further fields.
  const hasValueRefs = !reader.done;
  const separatedBytes = hasValueRefs ? reader.varint() : 0;
  const shares = usages.map((usage) => ({ ...usage, firstGarbageVersion: hasValueRefs ? reader.varint() : usage.garbageVersion }));
  const valueRefs = hasValueRefs ? ValueRefs.decode(payload.subarray(reader.at)) : ValueRefs.NONE;
  if (!reader.ok || valueRefs === undefined || valueRefs.isEmpty === hasValueRefs) throw corrupt(path, offset, 'invalid table properties');
  const counts = { entries, tombstones, keyBytes, valueBytes, blocks, filterLines };
  return { number, ...counts, shares, smallestKey, largestKey, largestVersion, separatedBytes, valueRefs };
}

/**
 * Separated values count toward the size of their table with this weight. Tables of handles are then small enough to
 * compact in steps, and still so few that their lists of value files fit in memory.
 */
const SEPARATED_WEIGHT = 1 / 32;

/** Returns the size that is compared with the target table size, for a table with this much of both kinds of data. */
export function nominalBytes(tableBytes: number, separatedBytes: number): number {
  return tableBytes + separatedBytes * SEPARATED_WEIGHT;
}
