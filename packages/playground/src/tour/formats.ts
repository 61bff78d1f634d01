// Labels the bytes of a put in each format that it passes through. The FORMAT.md files beside the Raft log, `mvcc`
// and `lsm` specify them. Each function handles only what a plain put without a lease produces.
//
// A `FieldReader` gives each label to all bytes that have been read since the previous label. So a read inside the text of a label
// consumes the bytes that this label describes.
import { defined, readUint32 } from '@distrokv/base';
import type { TableContents, TableEntry } from '@distrokv/sim';
import { type Field, FieldReader } from './field-reader.ts';

// --- gRPC ---

// Two frame types and a flag of HTTP/2.
const DATA = 0;
const HEADERS = 1;
const END_STREAM = 1;

export const requestFields = (bytes: Uint8Array): Field[] => callFields(bytes, ['the headers, with the method’s path'], readPutRequest);

export const responseFields = (bytes: Uint8Array): Field[] =>
  callFields(bytes, ['the headers, with the HTTP status', 'the trailers, with the gRPC status'], readPutResponse);

/** Labels one direction of a unary call. `headerBlocks` describes its HEADERS frames. */
function callFields(bytes: Uint8Array, headerBlocks: string[], readMessage: (reader: FieldReader) => void): Field[] {
  const reader = new FieldReader(bytes);
  while (reader.remaining > 0) {
    // The nine bytes of a frame header.
    const [length, type, flags, stream] = [reader.bigEndian(3), reader.bigEndian(1), reader.bigEndian(1), reader.bigEndian(4)];
    const frame = `of ${length} bytes on stream ${stream}${flags & END_STREAM ? ' (the last)' : ''}`;
    if (type === DATA) {
      reader.label(`HTTP/2 DATA frame ${frame}`);
      reader.expect(0);
      reader.label(`gRPC prefix: an uncompressed message of ${reader.bigEndian(4)} bytes`);
      readMessage(reader);
    } else if (type === HEADERS) {
      reader.label(`HTTP/2 HEADERS frame ${frame}`);
      reader.take(length);
      reader.label(`HPACK: ${defined(headerBlocks.shift(), 'the description of a header block')}`);
    } else {
      reader.take(length);
      reader.label(`HTTP/2 control frame of type ${type}`);
    }
  }
  return reader.finish();
}

/** A protobuf tag is the field number, followed by three bits for the wire type. */
const varintTag = (field: number): number => field << 3;
const bytesTag = (field: number): number => (field << 3) | 2;

function readPutRequest(reader: FieldReader): void {
  for (const [i, name] of ['key', 'value'].entries()) {
    reader.expect(bytesTag(i + 1));
    const length = reader.varint();
    reader.label(`protobuf field ${i + 1} of PutRequest, ${length} bytes`);
    reader.text(length, name);
  }
}

function readPutResponse(reader: FieldReader): void {
  reader.expect(bytesTag(1));
  reader.label(`protobuf field 1 of PutResponse: the header, ${reader.varint()} bytes`);
  for (const [i, name] of ['cluster ID', 'member ID'].entries()) {
    reader.expect(varintTag(i + 1));
    reader.skipVarint();
    reader.label(name);
  }
  reader.expect(varintTag(3));
  reader.label(`revision ${reader.varint()}`, true);
  reader.expect(varintTag(4));
  reader.label(`Raft term ${reader.varint()}`);
}

// --- The Raft log ---

const PUT_COMMAND = 1;
const BATCH_RECORD = 2;
const COMMAND_ENTRY = 1;
const FILE_HEADER_BYTES = 28;
const RECORD_HEADER_BYTES = 20;
const RECORD_LENGTH_OFFSET = 8;

export function entryFields(data: Uint8Array): Field[] {
  const reader = new FieldReader(data);
  reader.take(8);
  reader.label('the ID of the member that proposed it');
  reader.take(4);
  reader.label(`that member’s session, and its proposal number ${reader.varint()}`);
  reader.label(`a command of ${reader.varint()} bytes`);
  reader.expect(PUT_COMMAND);
  reader.label('its kind: put');
  readPutRequest(reader);
  return reader.finish();
}

/** Labels the last record of a log segment, which must be a batch with one entry. */
export function lastRecordFields(segment: Uint8Array): Field[] {
  const endOf = (offset: number): number => offset + RECORD_HEADER_BYTES + readUint32(segment, offset + RECORD_LENGTH_OFFSET);
  let offset = FILE_HEADER_BYTES;
  while (endOf(offset) < segment.length) offset = endOf(offset);
  const reader = new FieldReader(segment.subarray(offset));
  reader.take(4);
  reader.label('checksum of the record header');
  reader.label(`the record is at offset ${reader.uint32()}, and has a payload of ${reader.uint32()} bytes`);
  reader.label(`the file was synced up to offset ${reader.uint32()}`);
  reader.take(4);
  reader.label('checksum of the payload');
  reader.expect(BATCH_RECORD);
  reader.label('a batch of entries');
  readHardState(reader);
  reader.expect(1);
  reader.label(`one entry, with index ${reader.varint()} and term ${reader.varint()}`);
  reader.expect(COMMAND_ENTRY);
  const length = reader.varint();
  reader.label(`it is a command of ${length} bytes`);
  reader.take(length);
  reader.label('the entry’s data, with the key and the value', true);
  return reader.finish();
}

function readHardState(reader: FieldReader): void {
  if (reader.varint() === 0) return reader.label('the term and the vote have not changed');
  const term = reader.varint();
  // A vote is a flag and, if that is set, a member ID.
  if (reader.varint() === 1) reader.take(8);
  reader.label(`hard state: term ${term}, the vote, and commit index ${reader.varint()}`);
}

// --- The storage engine ---

const FOOTER_BYTES = 40;

export function keyRecordFields(record: Uint8Array): Field[] {
  const reader = new FieldReader(record);
  readKeyRecord(reader);
  return reader.finish();
}

/** Reads to the end of the bytes. */
function readKeyRecord(reader: FieldReader): void {
  reader.expect(0);
  reader.label('flags: no lease');
  reader.label(`created at revision ${reader.varint()}`);
  reader.label(`put number ${reader.varint()} of this key`);
  reader.text(reader.remaining, 'value');
}

/** Labels an entry of an uncompressed data block. */
export function blockEntryFields({ bytes }: TableContents, { key, blockOffset, position }: TableEntry): Field[] {
  const block = new FieldReader(bytes.subarray(blockOffset));
  /** Returns the offset of the next entry. */
  const skipEntry = (): number => {
    // An entry starts with four varints: the key bytes that it shares with the previous entry, those that follow, the revision, and
    // twice the value's length with the entry's kind in the lowest bit.
    const [, keyBytes, , lengthAndKind] = [block.varint(), block.varint(), block.varint(), block.varint()];
    block.take(keyBytes + (lengthAndKind >> 1));
    return bytes.length - block.remaining;
  };
  let start = blockOffset;
  for (let i = 0; i < position; i++) start = skipEntry();
  const reader = new FieldReader(bytes.subarray(start, skipEntry()));

  const shared = reader.varint();
  // The first byte of an internal key is its keyspace. An entry at a restart point shares nothing.
  reader.label(`${shared} bytes are shared with the previous key${shared > 0 ? `: the keyspace and “${key.slice(0, shared - 1)}”` : ''}`);
  const unshared = reader.varint();
  reader.label(`${unshared} more bytes of the key follow`);
  reader.label(`revision ${reader.varint()}`);
  reader.label(`twice the length of the record, which has ${reader.varint() >> 1} bytes`);
  reader.text(unshared, 'the rest of the key:');
  readKeyRecord(reader);
  return reader.finish();
}

/** Returns the name and size of each section of an SSTable, in file order. */
export function tableSections({ bytes }: TableContents): [name: string, bytes: number][] {
  const footer = new FieldReader(bytes.subarray(-FOOTER_BYTES));
  // The size of the data blocks has 64 bits, the low half first.
  const dataBytes = footer.uint32() + footer.uint32() * 2 ** 32;
  const rest = ['Index', 'Bloom filter', 'Index root', 'Properties'].map((name): [string, number] => [name, footer.uint32()]);
  return [['Data blocks', dataBytes], ...rest, ['Footer', FOOTER_BYTES]];
}
