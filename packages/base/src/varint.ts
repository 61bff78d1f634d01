// Unsigned LEB128 varints, as used by protobuf and LevelDB: seven bits per byte, least significant first, with the high
// bit set on every byte except the last.
//
// This codec handles safe integers (below 2^53, at most 8 bytes). The `proto` package has its own codec for 64-bit
// fields.
import { assert } from './assert.ts';

/** The maximum encoded length of a safe integer. */
export const MAX_VARINT_BYTES = 8;
/** A varint of up to this many bytes fits in 31 bits. */
const SHORT_BYTES = 4;

export function varintLength(n: number): number {
  let length = 1;
  while (n >= 0x80) {
    n = Math.floor(n / 0x80);
    length++;
  }
  return length;
}

/** Writes `n` at offset `at` and returns the offset after it. The caller must make sure that it fits. */
export function writeVarint(into: Uint8Array, at: number, n: number): number {
  // Fast path: most values fit in one byte, and this runs four times per SSTable entry.
  if ((n & 0x7f) === n) {
    into[at] = n;
    return at + 1;
  }
  assert(Number.isSafeInteger(n) && n >= 0, 'a varint must be a non-negative safe integer');
  while (n > 0x7fffffff) {
    into[at++] = (n % 0x80) | 0x80;
    n = Math.floor(n / 0x80);
  }
  while (n > 0x7f) {
    into[at++] = (n & 0x7f) | 0x80;
    n >>>= 7;
  }
  into[at++] = n;
  return at;
}

/** Encodes consecutive varints, which is the format of most small records. */
export function varints(...numbers: number[]): Uint8Array {
  const bytes = new Uint8Array(numbers.length * MAX_VARINT_BYTES);
  const end = numbers.reduce((at, n) => writeVarint(bytes, at, n), 0);
  return bytes.subarray(0, end);
}

/**
 * Reads consecutive varints from untrusted bytes, such as a file or a peer's message. A varint that is truncated or
 * exceeds a safe integer reads as 0 and sets `ok` to false, so the caller only needs to check `ok` once per record.
 */
export class VarintReader {
  readonly bytes: Uint8Array;
  at: number;
  readonly end: number;
  ok = true;

  constructor(bytes: Uint8Array, at = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.at = at;
    this.end = end;
  }

  varint(): number {
    // Fast path: nearly all values are short, and 31-bit arithmetic keeps V8 from allocating heap numbers.
    let value = 0;
    for (let i = 0, at = this.at; i < SHORT_BYTES && at < this.end; i++) {
      const byte = this.bytes[at++] as number;
      value |= (byte & 0x7f) << (7 * i);
      if (byte >= 0x80) continue;
      this.at = at;
      return value;
    }
    return this.#longVarint();
  }

  #longVarint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < MAX_VARINT_BYTES && this.at < this.end; i++) {
      const byte = this.bytes[this.at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 0x80;
    }
    this.ok = false;
    return 0;
  }

  /** Returns a view of the next `length` bytes. If fewer remain, returns an empty view and sets `ok` to false. */
  take(length: number): Uint8Array {
    if (length > this.end - this.at) {
      this.ok = false;
      return this.bytes.subarray(0, 0);
    }
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  /** Skips `length` bytes. If fewer remain, sets `ok` to false. */
  skip(length: number): void {
    if (length > this.end - this.at) this.ok = false;
    else this.at += length;
  }

  get done(): boolean {
    return this.at >= this.end || !this.ok;
  }
}
