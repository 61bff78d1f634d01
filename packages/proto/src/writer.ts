// Encodes the protobuf wire format, back to front.
//
// An embedded message is prefixed with its length. Writing backward means that the length is known by the time it is
// needed, so encoding takes one pass and no size cache. One buffer is reused for all messages, and the copy that
// `finish` returns is normally the only allocation. If the caller accepts chunks, large byte fields are not copied at
// all.
import { Slab, assert, AssertionError, utf8 } from '@distrokv/base';
import { copyInto, copyOf } from './copy.ts';
import { MAX_MESSAGE_BYTES, ProtoError } from './errors.ts';
import type { Allocate } from './message.ts';

const slab = new Slab();

const TWO_32 = 0x1_0000_0000;

/** A buffer that has grown beyond this size is released when the next message starts. */
const MAX_RETAINED_BYTES = 4 << 20;
const INITIAL_BYTES = 1 << 16;

const SHORT_STRING_CHARS = 32;
/** In chunked encoding, a byte field of at least this length becomes a chunk of its own. */
const MIN_CHUNK_BYTES = 64 << 10;

/** The maximum size of a tag followed by a length or a 64-bit varint. */
const MAX_HEADER_BYTES = 15;

const int64Scratch = new DataView(new ArrayBuffer(8));

export class Writer {
  /** The offset of the first written byte. It decreases as the message grows. */
  #at = INITIAL_BYTES;
  #bytes: Uint8Array = new Uint8Array(INITIAL_BYTES);
  /** The chunks that follow the buffer's contents, or undefined if the caller does not accept chunks. */
  #rest: Uint8Array[] | undefined;
  #restBytes = 0;

  /** Starts a new message, discarding any state left by a failed one. */
  start(rest?: Uint8Array[]): void {
    if (this.#bytes.length > MAX_RETAINED_BYTES) this.#bytes = new Uint8Array(INITIAL_BYTES);
    this.#at = this.#bytes.length;
    this.#rest = rest;
    this.#restBytes = 0;
  }

  /**
   * Returns the buffer's contents, excluding the chunks in `rest`, preceded by `headroom` bytes for the caller to fill.
   */
  finish(headroom: number, allocate?: Allocate): Uint8Array {
    if (this.mark() > MAX_MESSAGE_BYTES) throw new ProtoError('too-large', `message is too large (${this.mark()} bytes)`);
    const length = this.#bytes.length - this.#at;
    this.#rest = undefined;
    this.#reserve(headroom);
    const target = allocate?.(headroom + length);
    if (target === undefined) return copyOf(this.#bytes, this.#at - headroom, this.#bytes.length, slab);
    assert(target.length === headroom + length, 'the allocated buffer must have the requested length');
    copyInto(target, headroom, this.#bytes, this.#at, length);
    return target;
  }

  /**
   * Returns the number of bytes written so far. Call it before writing an embedded message, and pass the result to
   * `close`.
   */
  mark(): number {
    return this.#bytes.length - this.#at + this.#restBytes;
  }

  /** Writes the length and tag of the embedded message that was written since the mark `end`. */
  close(tag: number, end: number): void {
    this.#reserve(MAX_HEADER_BYTES);
    this.#varint32(this.mark() - end);
    this.#varint32(tag);
  }

  bytes(tag: number, value: Uint8Array): void {
    const length = value.length;
    if (length >= MIN_CHUNK_BYTES && this.#rest !== undefined) {
      this.#prependChunk(this.#rest, value);
      this.#reserve(MAX_HEADER_BYTES);
    } else {
      this.#reserve(length + MAX_HEADER_BYTES);
      this.#at -= length;
      copyInto(this.#bytes, this.#at, value, 0, length);
    }
    this.#varint32(length);
    this.#varint32(tag);
  }

  /** Moves the buffer's contents to the front of `rest`, then prepends `chunk`. */
  #prependChunk(rest: Uint8Array[], chunk: Uint8Array): void {
    const end = this.#bytes.length;
    if (this.#at < end) rest.unshift(copyOf(this.#bytes, this.#at, end, slab));
    rest.unshift(chunk);
    this.#restBytes += end - this.#at + chunk.length;
    this.#at = end;
  }

  string(tag: number, value: string): void {
    if (!this.#ascii(tag, value)) this.bytes(tag, utf8(value));
  }

  /**
   * Fast path for short ASCII strings, for which a loop beats `TextEncoder`. Returns false, without advancing, for any
   * other string.
   */
  #ascii(tag: number, value: string): boolean {
    const { length } = value;
    if (length > SHORT_STRING_CHARS) return false;
    this.#reserve(length + MAX_HEADER_BYTES);
    const bytes = this.#bytes;
    const start = this.#at - length;
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i);
      if (code > 0x7f) return false;
      bytes[start + i] = code;
    }
    this.#at = start;
    this.#varint32(length);
    this.#varint32(tag);
    return true;
  }

  bool(tag: number, value: boolean): void {
    this.#reserve(MAX_HEADER_BYTES);
    this.#bytes[--this.#at] = value ? 1 : 0;
    this.#varint32(tag);
  }

  /** Writes an int32 or an enum value. A negative value takes ten bytes. */
  int32(tag: number, value: number): void {
    if ((value | 0) !== value) throw integerRangeError('32-bit', value);
    this.#reserve(MAX_HEADER_BYTES);
    this.#varint64(value, value >> 31);
    this.#varint32(tag);
  }

  uint32(tag: number, value: number): void {
    if (value >>> 0 !== value) throw integerRangeError('32-bit', value);
    this.#reserve(MAX_HEADER_BYTES);
    this.#varint32(value);
    this.#varint32(tag);
  }

  /** Writes an int64 or a uint64. */
  int64(tag: number, value: bigint): void {
    this.#reserve(MAX_HEADER_BYTES);
    int64Scratch.setBigInt64(0, value);
    this.#varint64(int64Scratch.getInt32(4), int64Scratch.getInt32(0));
    this.#varint32(tag);
  }

  /** Writes an int64 or a uint64 that is represented as a number. */
  int64Number(tag: number, value: number): void {
    if (!Number.isSafeInteger(value)) throw integerRangeError('safe', value);
    this.#reserve(MAX_HEADER_BYTES);
    this.#varint64(value | 0, Math.floor(value / TWO_32));
    this.#varint32(tag);
  }

  /** Writes a packed repeated field. */
  packedInt32(tag: number, values: readonly number[]): void {
    const end = this.mark();
    for (let i = values.length - 1; i >= 0; i--) {
      this.#reserve(MAX_HEADER_BYTES);
      const value = values[i] as number;
      this.#varint64(value, value >> 31);
    }
    this.close(tag, end);
  }

  #varint32(value: number): void {
    const bytes = this.#bytes;
    if (value < 0x80) {
      bytes[--this.#at] = value;
      return;
    }
    let at = this.#at - (value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : value < 0x1000_0000 ? 4 : 5);
    this.#at = at;
    while (value > 0x7f) {
      bytes[at++] = (value & 0x7f) | 0x80;
      value >>>= 7;
    }
    bytes[at] = value;
  }

  /** `low` and `high` are the halves of the value, as signed 32-bit integers. */
  #varint64(low: number, high: number): void {
    if (high === 0) return this.#varint32(low >>> 0);
    const bytes = this.#bytes;
    // The first five bytes hold the low half and three bits of the high half.
    const rest = high >>> 3;
    if (rest === 0) bytes[--this.#at] = (high << 4) | (low >>> 28);
    else {
      this.#varint32(rest);
      bytes[--this.#at] = ((high & 7) << 4) | (low >>> 28) | 0x80;
    }
    const at = this.#at - 4;
    this.#at = at;
    bytes[at] = (low & 0x7f) | 0x80;
    bytes[at + 1] = ((low >>> 7) & 0x7f) | 0x80;
    bytes[at + 2] = ((low >>> 14) & 0x7f) | 0x80;
    bytes[at + 3] = ((low >>> 21) & 0x7f) | 0x80;
  }

  /** Ensures that `length` bytes are free in front of the written data. */
  #reserve(length: number): void {
    if (length > this.#at) this.#grow(length);
  }

  #grow(length: number): void {
    const written = this.#bytes.length - this.#at;
    const larger = new Uint8Array(Math.max(2 * this.#bytes.length, written + length));
    larger.set(this.#bytes.subarray(this.#at), larger.length - written);
    this.#at = larger.length - written;
    this.#bytes = larger;
  }
}

function integerRangeError(kind: string, value: number): AssertionError {
  return new AssertionError(`assertion failed: ${value} is not a ${kind} integer`);
}
