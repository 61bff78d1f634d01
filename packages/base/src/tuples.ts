// The encoding of composite keys, which the `tuple` codec writes and the dashboard shows.
//
// This is FoundationDB's tuple encoding, which has libraries in other languages
// (https://github.com/apple/foundationdb/blob/main/design/tuple.md). A number is always encoded as a double and a
// bigint as an integer. If whole numbers were encoded as integers, 1.5 would sort after 2.
import { equalBytes, fromUtf8Strict, utf8 } from './bytes.ts';

type Part = string | number | bigint | boolean | Uint8Array;

const BYTES = 0x01;
const TEXT = 0x02;
/** The type code of zero. An integer of n bytes has the code ZERO + n, or ZERO - n if it is negative. */
const ZERO = 0x14;
const MAX_SHORT_INT_BYTES = 8;
/** Longer integers have these codes, followed by a length byte. */
const LONG_NEGATIVE = 0x0b;
const LONG_POSITIVE = 0x1d;
const MAX_INT_BYTES = 255;
const DOUBLE = 0x21;
const FALSE = 0x26;
const TRUE = 0x27;
/** Scratch space for the bits of a number. */
const double = new DataView(new ArrayBuffer(8));

/** A type of part. Its type codes are those from `firstCode` up to, but not including, `endCode`. */
export interface TupleType {
  /** The name in an error message. */
  readonly name: string;
  readonly firstCode: number;
  readonly endCode: number;
}

/** The types, in the order in which they sort. */
export const TUPLE_TYPES: Readonly<Record<'bytes' | 'string' | 'bigint' | 'number' | 'boolean', TupleType>> = {
  bytes: { name: 'a Uint8Array', firstCode: BYTES, endCode: BYTES + 1 },
  string: { name: 'a string', firstCode: TEXT, endCode: TEXT + 1 },
  bigint: { name: 'a bigint', firstCode: LONG_NEGATIVE, endCode: LONG_POSITIVE + 1 },
  number: { name: 'a number', firstCode: DOUBLE, endCode: DOUBLE + 1 },
  boolean: { name: 'a boolean', firstCode: FALSE, endCode: TRUE + 1 },
};

export function tupleTypeOf(part: Part): TupleType {
  return typeof part === 'object' ? TUPLE_TYPES.bytes : TUPLE_TYPES[typeof part as keyof typeof TUPLE_TYPES];
}

/** Returns the types of the parts that start at `offset`, up to the first byte that starts no valid part. */
export function tupleTypesIn(bytes: Uint8Array, offset: number): TupleType[] {
  const types: TupleType[] = [];
  try {
    // The key of an index entry continues after the tuple with a zero byte, which is no type code.
    for (let next = offset; (bytes[next] ?? 0) !== 0;) {
      const { part, end } = readPart(bytes, bytes[next] as number, next + 1);
      types.push(tupleTypeOf(part));
      next = end;
    }
  } catch {
    // The rest is not a tuple, so another program must have written this key.
  }
  return types;
}

/** Returns the bytes of a tuple in a plain array, for a caller that only compares or copies them. */
export function writeTuple(parts: readonly Part[]): number[] {
  const out: number[] = [];
  for (const part of parts) {
    if (typeof part === 'string') writeText(out, part);
    else if (typeof part === 'number') writeDouble(out, part);
    else if (typeof part === 'bigint') writeInteger(out, part);
    else if (typeof part === 'boolean') out.push(part ? TRUE : FALSE);
    else if ((part as unknown) instanceof Uint8Array) writeEscaped(out, BYTES, part);
    else throw new TypeError(`a tuple part must be a string, number, bigint, boolean or Uint8Array, got ${typeof part}`);
  }
  return out;
}

/** Copies ASCII directly. At the first zero or non-ASCII character, it starts over with UTF-8 encoding and escaping. */
function writeText(out: number[], part: string): void {
  const start = out.length;
  out.push(TEXT);
  for (let i = 0; i < part.length; i++) {
    const code = part.charCodeAt(i);
    if (code === 0 || code >= 0x80) {
      out.length = start;
      if (/\p{Surrogate}/u.test(part)) throw new TypeError('the string contains a lone surrogate, which UTF-8 cannot encode');
      return writeEscaped(out, TEXT, utf8(part));
    }
    out.push(code);
  }
  out.push(0);
}

/** Writes a zero-terminated byte string. A zero inside it is escaped as 0x00 0xff. */
function writeEscaped(out: number[], code: number, bytes: Uint8Array): void {
  out.push(code);
  for (const byte of bytes) {
    out.push(byte);
    if (byte === 0) out.push(0xff);
  }
  out.push(0);
}

/** Flips the sign bit of a positive number and all bits of a negative one, so that the bytes sort in numeric order. */
function writeDouble(out: number[], value: number): void {
  if (Number.isNaN(value)) throw new TypeError('a tuple part must not be NaN');
  double.setFloat64(0, value === 0 ? 0 : value); // -0 and 0 are the same key.
  out.push(DOUBLE);
  for (let i = 0; i < 8; i++) out.push(double.getUint8(i) ^ (value < 0 ? 0xff : i === 0 ? 0x80 : 0));
}

/** Writes the magnitude in big-endian order. The bytes of a negative integer are inverted, so that a larger magnitude sorts first. */
function writeInteger(out: number[], value: bigint): void {
  const digits = value === 0n ? '' : (value < 0n ? -value : value).toString(16);
  const length = Math.ceil(digits.length / 2);
  if (length > MAX_INT_BYTES) throw new RangeError(`a bigint tuple part must not exceed ${MAX_INT_BYTES} bytes`);
  const mask = value < 0n ? 0xff : 0;
  if (length <= MAX_SHORT_INT_BYTES) out.push(value < 0n ? ZERO - length : ZERO + length);
  else out.push(value < 0n ? LONG_NEGATIVE : LONG_POSITIVE, length ^ mask);
  const padded = digits.padStart(2 * length, '0');
  for (let i = 0; i < padded.length; i += 2) out.push(Number.parseInt(padded.slice(i, i + 2), 16) ^ mask);
}

/** Throws a `TypeError` unless the bytes are a tuple. */
export function readTuple(bytes: Uint8Array): Part[] {
  const parts: Part[] = [];
  for (let offset = 0; offset < bytes.length;) {
    const code = bytes[offset] as number;
    const { part, end } = readPart(bytes, code, offset + 1);
    parts.push(part);
    offset = end;
  }
  // A decoded key must encode to the same bytes, or using it would address another key. So non-canonical encodings are
  // rejected.
  if (!equalBytes(Uint8Array.from(writeTuple(parts)), bytes)) throw new TypeError('the key is not a canonically encoded tuple');
  return parts;
}

/** Returns the offset after the part at `offset`, without decoding a string or a number. */
export function skipTuplePart(bytes: Uint8Array, offset: number): number {
  const code = bytes[offset] as number;
  if (code === DOUBLE) return offset + 9; // The type code and eight bytes.
  if (code !== TEXT && code !== BYTES) return readPart(bytes, code, offset + 1).end;
  let end = offset + 1;
  while (end < bytes.length && (bytes[end] !== 0 || bytes[end + 1] === 0xff)) end++;
  return end + 1;
}

/** Decodes the part at `offset`. */
export function tuplePartAt(bytes: Uint8Array, offset: number): Part {
  return readPart(bytes, bytes[offset] as number, offset + 1).part;
}

interface DecodedPart {
  readonly part: Part;
  /** The offset of the next part. */
  readonly end: number;
}

function readPart(bytes: Uint8Array, code: number, offset: number): DecodedPart {
  if (code === BYTES || code === TEXT) return readEscaped(bytes, code, offset);
  if (code === FALSE || code === TRUE) return { part: code === TRUE, end: offset };
  if (code === DOUBLE) return readDouble(bytes, offset);
  if (code === LONG_POSITIVE) return readInteger(bytes, offset + 1, bytes[offset] ?? 0, false);
  if (code === LONG_NEGATIVE) return readInteger(bytes, offset + 1, (bytes[offset] ?? 0) ^ 0xff, true);
  if (Math.abs(code - ZERO) <= MAX_SHORT_INT_BYTES) return readInteger(bytes, offset, Math.abs(code - ZERO), code < ZERO);
  throw new TypeError(`a tuple part has the unknown type code ${code}`);
}

function readEscaped(bytes: Uint8Array, code: number, offset: number): DecodedPart {
  const content: number[] = [];
  let end = offset;
  for (; bytes[end] !== 0 || bytes[end + 1] === 0xff; end++) {
    if (end >= bytes.length) throw new TypeError('a tuple part is not terminated');
    content.push(bytes[end] as number);
    if (bytes[end] === 0) end++;
  }
  const part = Uint8Array.from(content);
  return { part: code === TEXT ? fromUtf8Strict(part) : part, end: end + 1 };
}

function readDouble(bytes: Uint8Array, offset: number): DecodedPart {
  if (offset + 8 > bytes.length) throw new TypeError('a number in the tuple is truncated');
  const isNegative = (bytes[offset] as number) < 0x80;
  for (let i = 0; i < 8; i++) double.setUint8(i, (bytes[offset + i] as number) ^ (isNegative ? 0xff : i === 0 ? 0x80 : 0));
  return { part: double.getFloat64(0), end: offset + 8 };
}

function readInteger(bytes: Uint8Array, offset: number, length: number, isNegative: boolean): DecodedPart {
  let value = 0n;
  for (const byte of bytes.subarray(offset, offset + length)) value = (value << 8n) | BigInt(isNegative ? byte ^ 0xff : byte);
  return { part: isNegative ? -value : value, end: offset + length };
}
