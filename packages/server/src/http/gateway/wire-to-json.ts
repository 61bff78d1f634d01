// Transcodes protobuf responses to JSON as etcd's gateway does: it uses the field names of the .proto files, writes
// 64-bit integers as strings and bytes as base64, and omits fields with default values.
//
// The input always comes from this server's own encoders, so fields are in order and the elements of a repeated field
// are contiguous.
import type { Steps } from '@distrokv/mvcc';
import { WireReader } from '@distrokv/proto';
import type { Field, MessageSchema } from './schema.ts';

/** A message up to this size is transcoded in one step. */
const PART_BYTES = 256 << 10;

/** A protobuf tag holds the wire type in its low bits, and the field number above them. */
const WIRE_TYPE_BITS = 3;
const WIRE_TYPE_MASK = 7;
const VARINT = 0;
const LENGTH_DELIMITED = 2;

/** A reader whose byte fields can be converted to text in place. */
class Cursor extends WireReader {
  readonly buffer: Buffer;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }
}

/** Returns the JSON form of an encoded message. */
export function jsonOf(schema: MessageSchema, bytes: Uint8Array): string {
  const cursor = new Cursor(bytes);
  return message(schema, cursor, bytes.length);
}

/** Like `jsonOf`, but emits the JSON in chunks and yields between them, for a message that may be large. */
export function* jsonParts(schema: MessageSchema, bytes: Uint8Array, emit: (part: string) => void): Steps<void> {
  yield* parts(schema, new Cursor(bytes), bytes.length, emit);
}

export function isLarge(bytes: Uint8Array): boolean {
  return bytes.length > PART_BYTES;
}

/** Transcodes the message from the cursor up to `end`. */
function message(schema: MessageSchema, cursor: Cursor, end: number): string {
  let json = '{';
  let last: Field | undefined;
  while (cursor.at < end) {
    const tag = cursor.tag();
    const field = schema.fields.get(tag >>> WIRE_TYPE_BITS);
    if (field === undefined) {
      cursor.unknown(tag, []);
      continue;
    }
    const value = valueOf(field, cursor, tag);
    if (value === '') continue;
    json += separator(field, last) + value;
    last = field;
  }
  return `${json}${last?.isRepeated === true ? ']' : ''}}`;
}

/** Like `message`, but emits its text and yields after about every `PART_BYTES` of input, also inside a large nested message. */
function* parts(schema: MessageSchema, cursor: Cursor, end: number, emit: (part: string) => void): Steps<void> {
  let last: Field | undefined;
  let json = '{';
  let from = cursor.at;
  while (cursor.at < end) {
    const tag = cursor.tag();
    const field = schema.fields.get(tag >>> WIRE_TYPE_BITS);
    if (field === undefined) {
      cursor.unknown(tag, []);
      continue;
    }
    if (field.message === undefined) {
      const value = valueOf(field, cursor, tag);
      if (value === '') continue;
      json += separator(field, last) + value;
    } else {
      const length = cursor.uint32();
      json += separator(field, last);
      if (length > PART_BYTES) {
        emit(json);
        json = '';
        yield* parts(field.message, cursor, cursor.at + length, emit);
      } else json += message(field.message, cursor, cursor.at + length);
    }
    last = field;
    if (cursor.at - from < PART_BYTES) continue;
    emit(json);
    json = '';
    from = cursor.at;
    yield;
  }
  emit(`${json}${last?.isRepeated === true ? ']' : ''}}`);
}

/** Returns the punctuation and field name that precede a value. */
function separator(field: Field, last: Field | undefined): string {
  if (field === last && field.isRepeated) return ',';
  const name = `"${field.name}":${field.isRepeated ? '[' : ''}`;
  if (last === undefined) return name;
  return last.isRepeated ? `],${name}` : `,${name}`;
}

/** Returns the JSON of a field's value, or an empty string if the field has its default value and is omitted. */
function valueOf(field: Field, cursor: Cursor, tag: number): string {
  if (isPacked(field, tag)) return packed(field, cursor);
  // A zero byte is the number 0 or the length of an empty value.
  if (cursor.buffer[cursor.at] === 0 && field.message === undefined && !field.isRepeated && field.oneof === undefined) {
    cursor.at++;
    return '';
  }
  if ((tag & WIRE_TYPE_MASK) === VARINT) return numberOf(field, cursor);
  const length = cursor.uint32();
  const start = cursor.at;
  const end = start + length;
  if (field.message !== undefined) return message(field.message, cursor, end);
  cursor.at = end;
  if (field.kind === 'bytes') return `"${cursor.buffer.toString('base64', start, end)}"`;
  return JSON.stringify(cursor.buffer.toString('utf8', start, end));
}

/** Reads a varint and formats it according to the field's type. */
function numberOf({ kind, values }: Field, cursor: Cursor): string {
  if (kind === 'bool') return String(cursor.bool());
  if (kind === 'uint32') return String(cursor.uint32());
  if (kind === 'int32' || kind === 'enum') {
    const number = cursor.int32();
    const name = values?.names.get(number);
    return name === undefined ? String(number) : `"${name}"`;
  }
  // A bigint is slow to format, so only a value that saturates a number is read again as one.
  const start = cursor.at;
  const number = cursor.uint64Number();
  if (number < Number.MAX_SAFE_INTEGER) return `"${number}"`;
  cursor.at = start;
  return `"${kind === 'int64' ? cursor.int64() : cursor.uint64()}"`;
}

function isPacked(field: Field, tag: number): boolean {
  return (
    (tag & WIRE_TYPE_MASK) === LENGTH_DELIMITED &&
    field.isRepeated &&
    field.kind !== 'message' &&
    field.kind !== 'bytes' &&
    field.kind !== 'string'
  );
}

function packed(field: Field, cursor: Cursor): string {
  const length = cursor.uint32();
  const end = cursor.at + length;
  const values: string[] = [];
  while (cursor.at < end) values.push(numberOf(field, cursor));
  return values.join();
}
