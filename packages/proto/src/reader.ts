// Decodes the primitives of the protobuf wire format (protobuf "Encoding"). Generated code calls one method per field.
//
// The input is untrusted, so every length is validated before use. Any input produces either a value or a `ProtoError`,
// in time and memory proportional to its size.
import { EMPTY, Slab, fromUtf8Strict } from '@distrokv/base';
import { copyOf } from './copy.ts';
import { MAX_DEPTH, MAX_MESSAGE_BYTES, ProtoError } from './errors.ts';

/** Applications receive these copies. */
const slab = new Slab();

const TWO_32 = 0x1_0000_0000;

// The wire types. A tag has the wire type in its low three bits (`tag & 7`), and the field number above them (`tag >>> 3`).
const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const START_GROUP = 3;
const END_GROUP = 4;
const FIXED_32 = 5;

/** Scratch space for combining two 32-bit halves into a bigint without allocating intermediate bigints. */
const int64Scratch = new DataView(new ArrayBuffer(8));

export class Reader {
  /** The offset of the next byte. */
  at = 0;
  readonly #bytes: Uint8Array;
  /** Byte fields longer than this are returned as views of the input instead of copies. */
  readonly #viewThreshold: number;
  /** The nesting depth, counting the outermost message. */
  #depth = 1;
  /** The halves of the last varint read, as signed 32-bit integers. */
  #low = 0;
  #high = 0;

  /** If `ownsBytes` is true, the decoded message may keep a reference to `bytes`. */
  constructor(bytes: Uint8Array, ownsBytes = false) {
    this.#viewThreshold = ownsBytes ? bytes.length >>> 1 : Infinity;
    if (bytes.length > MAX_MESSAGE_BYTES) throw new ProtoError('too-large', `message is too large (${bytes.length} bytes)`);
    this.#bytes = bytes;
  }

  /** Reads a tag, which holds a field number and a wire type. */
  tag(): number {
    return this.#varint32('tag');
  }

  /** Enters an embedded message and returns its end offset, which must be passed to `leave`. */
  enter(): number {
    if (++this.#depth > MAX_DEPTH) throw new ProtoError('too-deep', `messages are nested more than ${MAX_DEPTH} deep`);
    const length = this.#length();
    return this.at + length;
  }

  /**
   * Leaves a message. Lengths are only checked against the whole input, so this is where a field that overran `end` is
   * detected.
   */
  leave(end: number): void {
    if (this.at !== end) malformed(this.at, 'a field extends beyond the end of its message');
    this.#depth--;
  }

  bool(): boolean {
    this.#varint();
    return (this.#low | this.#high) !== 0;
  }

  /** Reads an int32 or an enum value. */
  int32(): number {
    this.#varint();
    return this.#low;
  }

  uint32(): number {
    this.#varint();
    return this.#low >>> 0;
  }

  int64(): bigint {
    this.#varint();
    if (this.#high === 0 && this.#low >= 0) return BigInt(this.#low);
    int64Scratch.setInt32(0, this.#high);
    int64Scratch.setInt32(4, this.#low);
    return int64Scratch.getBigInt64(0);
  }

  uint64(): bigint {
    this.#varint();
    if (this.#high === 0 && this.#low >= 0) return BigInt(this.#low);
    int64Scratch.setInt32(0, this.#high);
    int64Scratch.setInt32(4, this.#low);
    return int64Scratch.getBigUint64(0);
  }

  /** Reads an int64 as a number, saturating at ±(2^53 - 1). */
  int64Number(): number {
    this.#varint();
    const value = this.#high * TWO_32 + (this.#low >>> 0);
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));
  }

  /** Reads a uint64 as a number, saturating at 2^53 - 1. */
  uint64Number(): number {
    this.#varint();
    return Math.min(Number.MAX_SAFE_INTEGER, (this.#high >>> 0) * TWO_32 + (this.#low >>> 0));
  }

  /**
   * Reads a byte field. The result is a copy that neither retains nor aliases the input, unless the reader owns the
   * input and the field is more than half of it.
   */
  bytes(): Uint8Array {
    const length = this.#length();
    if (length === 0) return EMPTY;
    this.at += length;
    if (length > this.#viewThreshold) return this.#bytes.subarray(this.at - length, this.at);
    return copyOf(this.#bytes, this.at - length, this.at, slab);
  }

  string(): string {
    const length = this.#length();
    if (length === 0) return '';
    const start = this.at;
    this.at += length;
    if (length <= SHORT_STRING_BYTES) {
      const text = decodeAscii(this.#bytes, start, this.at);
      if (text !== undefined) return text;
    }
    try {
      return fromUtf8Strict(this.#bytes.subarray(start, this.at));
    } catch (cause) {
      throw new ProtoError('malformed', `at byte ${start}: string field contains invalid UTF-8`, { cause });
    }
  }

  /** Reads a packed repeated field and appends its values to `list`. */
  packedInt32(list: readonly number[]): readonly number[] {
    const end = this.enter();
    while (this.at < end) list = append(list, this.int32());
    this.leave(end);
    return list;
  }

  /**
   * Skips an unknown field. `known` lists the message's field numbers: if the tag has one of them, its wire type is
   * wrong, which is an error.
   */
  unknown(tag: number, known: readonly number[]): void {
    if (known.includes(tag >>> 3)) malformed(this.at, `field ${tag >>> 3} has wire type ${tag & 7}, which does not match its type`);
    this.#skip(tag);
  }

  #skip(tag: number): void {
    if (tag >>> 3 === 0) malformed(this.at, 'invalid field number 0');
    switch (tag & 7) {
      case VARINT:
        return this.#varint();
      case FIXED_64:
        return this.#advance(8);
      case LENGTH_DELIMITED:
        return this.#advance(this.#length());
      case START_GROUP:
        return this.#skipGroup(tag >>> 3);
      case FIXED_32:
        return this.#advance(4);
      default:
        malformed(this.at, `unexpected wire type ${tag & 7}`);
    }
  }

  #skipGroup(field: number): void {
    if (++this.#depth > MAX_DEPTH) throw new ProtoError('too-deep', `groups are nested more than ${MAX_DEPTH} deep`);
    for (;;) {
      const tag = this.tag();
      if ((tag & 7) === END_GROUP) {
        if (tag >>> 3 !== field) malformed(this.at, `group ${field} is closed by the end tag of group ${tag >>> 3}`);
        this.#depth--;
        return;
      }
      this.#skip(tag);
    }
  }

  #advance(length: number): void {
    if (length > this.#bytes.length - this.at) malformed(this.at, 'message is truncated');
    this.at += length;
  }

  /** Reads a length prefix and checks that the input has that many bytes left. */
  #length(): number {
    const length = this.#varint32('length');
    if (length > this.#bytes.length - this.at) malformed(this.at, 'message is truncated');
    return length;
  }

  /** Reads a tag or a length. Most are a single byte. */
  #varint32(what: string): number {
    if (this.at < this.#bytes.length) {
      const byte = this.#bytes[this.at] as number;
      if (byte < 0x80) {
        this.at++;
        return byte;
      }
    }
    this.#varint();
    if (this.#high !== 0) malformed(this.at, `a ${what} is larger than 32 bits`);
    return this.#low >>> 0;
  }

  /**
   * Reads a varint of up to ten bytes into `#low` and `#high`. Each byte has seven bits of it. The fifth byte straddles the two halves,
   * and the tenth may hold only bit 63.
   */
  #varint(): void {
    const bytes = this.#bytes;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.at >= bytes.length) malformed(this.at, 'message is truncated');
      const byte = bytes[this.at++] as number;
      if (shift < 28) low |= (byte & 0x7f) << shift;
      else if (shift === 28) {
        low |= byte << 28;
        high = (byte & 0x7f) >>> 4;
      } else high |= (byte & 0x7f) << (shift - 32);
      if (byte < 0x80) {
        if (shift === 63 && byte > 1) break;
        this.#low = low;
        this.#high = high;
        return;
      }
    }
    malformed(this.at, 'a varint is larger than 64 bits');
  }
}

/** Short strings are usually ASCII, and a loop decodes those faster than `TextDecoder`. */
const SHORT_STRING_BYTES = 24;

/** Returns undefined if the range contains a non-ASCII byte. */
function decodeAscii(bytes: Uint8Array, start: number, end: number): string | undefined {
  let text = '';
  for (let i = start; i < end; i++) {
    const byte = bytes[i] as number;
    if (byte > 0x7f) return undefined;
    text += String.fromCharCode(byte);
  }
  return text;
}

/**
 * Appends to a list that the decoder owns. An empty list is the shared default, so it is replaced rather than modified.
 */
export function append<T>(list: readonly T[], item: T): readonly T[] {
  if (list.length === 0) return [item];
  (list as T[]).push(item);
  return list;
}

/**
 * Inserts into a map that the decoder owns. An empty map is the shared default, so it is replaced rather than modified.
 */
export function insert<K, V>(map: ReadonlyMap<K, V>, key: K, value: V): ReadonlyMap<K, V> {
  if (map.size === 0) return new Map([[key, value]]);
  (map as Map<K, V>).set(key, value);
  return map;
}

function malformed(at: number, reason: string): never {
  throw new ProtoError('malformed', `at byte ${at}: ${reason}`);
}
