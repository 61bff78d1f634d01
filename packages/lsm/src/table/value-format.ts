// The format of value files, and of the handles that point into them. packages/lsm/FORMAT.md specifies the
// bytes.
//
// A leveled LSM tree rewrites each entry ten times or more on its way down, and a scan reads every value that shares a
// block with the keys it wants. Both costs are dominated by large values. As in WiscKey (Lu et al., FAST 2016), a large
// value is therefore *separated* from its key: it is written once to a value file, and the SSTable holds a *handle*.
// Compactions move only handles, and a scan that wants no values reads only keys.
//
//   value file  records
//   record      uint32 length of the contents | contents | codec byte | CRC-32
//   handle      file number | record offset | record length | value length (all varints) | first bytes of the value
//
// The first bytes are repeated in the handle so that an application can keep a header there and read it without
// touching the value file. The price of separation is garbage collection (compaction/value-gc.ts).
import { MAX_VARINT_BYTES, VarintReader, copyRange, readUint32, writeUint32, writeVarint } from '@distrokv/base';
import { corrupt } from '../errors.ts';
import { TRAILER_BYTES, checkBlock, sealBlock } from './table-format.ts';

/** How many leading bytes of any value can be read without a value file. See {@link Keyspace.prefixes}. */
export const VALUE_PREFIX_BYTES = 32;
export const MAX_HANDLE_BYTES: number = 4 * MAX_VARINT_BYTES + VALUE_PREFIX_BYTES;

/** The offset of a record's contents. */
export const RECORD_HEADER_BYTES = 4;
/** The size of a record beyond its contents. */
export const RECORD_OVERHEAD_BYTES: number = RECORD_HEADER_BYTES + TRAILER_BYTES;

/** A decoded handle. It is mutable so that scans can reuse one instance. */
export class ValueHandle {
  file = 0;
  offset = 0;
  recordBytes = 0;
  /** The length of the value before compression. */
  valueBytes = 0;
  /** Where the value's prefix starts in the bytes that were last decoded. */
  prefixStart = 0;

  /** Decodes `bytes[start, end)`. Throws LsmError `corrupt`. */
  decode(bytes: Uint8Array, start: number, end: number): this {
    const reader = new VarintReader(bytes, start, end);
    this.file = reader.varint();
    this.offset = reader.varint();
    this.recordBytes = reader.varint();
    this.valueBytes = reader.varint();
    this.prefixStart = reader.at;
    if (!reader.ok || end - reader.at !== Math.min(this.valueBytes, VALUE_PREFIX_BYTES))
      throw corrupt('an SSTable', 0, 'invalid value handle');
    return this;
  }

  /** Encodes the handle, with a prefix taken from `value` at `valueStart`, and returns its length. */
  encode(into: Uint8Array, value: Uint8Array, valueStart: number): number {
    let at = writeVarint(into, 0, this.file);
    at = writeVarint(into, at, this.offset);
    at = writeVarint(into, at, this.recordBytes);
    at = writeVarint(into, at, this.valueBytes);
    return copyRange(value, valueStart, valueStart + Math.min(this.valueBytes, VALUE_PREFIX_BYTES), into, at);
  }
}

/** Fills `record`, which will be written at `offset` of value file `file`. */
export function writeRecord(record: Uint8Array, contents: Uint8Array, codec: number, file: number, offset: number): void {
  writeUint32(record, 0, contents.length);
  copyRange(contents, 0, contents.length, record, RECORD_HEADER_BYTES);
  sealBlock(record, RECORD_HEADER_BYTES + contents.length, codec, checksumSeed(file, offset));
}

/** Verifies a record that was read from `offset` of value file `file`. Returns its codec byte. Throws `corrupt`. */
export function checkRecord(record: Uint8Array, path: string, file: number, offset: number): number {
  if (record.length < RECORD_OVERHEAD_BYTES || recordBytesAt(record, 0) !== record.length)
    throw corrupt(path, offset, 'value record has an invalid length');
  return checkBlock(record, path, offset, checksumSeed(file, offset));
}

/** Returns the length of the record that starts at `bytes[at]`, according to its unverified header. */
export function recordBytesAt(bytes: Uint8Array, at: number): number {
  return readUint32(bytes, at) + RECORD_OVERHEAD_BYTES;
}

/** The seed makes the checksum detect a record at the wrong offset, and a file with the wrong name. */
function checksumSeed(file: number, offset: number): number {
  return (Math.imul(file, 0x9e3779b1) + offset) >>> 0;
}
