// A growable buffer for writing messages in the protobuf wire format. It is reused from one request to the next.
import { varintLength, writeVarint } from '@distrokv/base';

/** `clear` releases a buffer that has grown beyond this size. */
const RETAINED_BYTES = 64 << 10;
/** The compression flag and length that precede a message (gRPC's "Length-Prefixed-Message"). */
const PREFIX_BYTES = 5;
const MAX_VARINT_BYTES = 10;

export class WireBuffer {
  #bytes: Buffer = Buffer.allocUnsafeSlow(RETAINED_BYTES);
  #at = 0;

  clear(): void {
    this.#at = 0;
    if (this.#bytes.length > RETAINED_BYTES) this.#bytes = Buffer.allocUnsafeSlow(RETAINED_BYTES);
  }

  /** The bytes written so far. They are borrowed, and valid until `clear`. */
  get written(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  /** Reserves space for the gRPC message prefix. Returns the position to pass to `endFrame`. */
  beginFrame(): number {
    this.#reserve(PREFIX_BYTES);
    this.#at += PREFIX_BYTES;
    return this.#at;
  }

  endFrame(start: number): void {
    this.#bytes[start - PREFIX_BYTES] = 0;
    this.#bytes.writeUInt32BE(this.#at - start, start - PREFIX_BYTES + 1);
  }

  tag(field: number, wireType: number): void {
    this.varint((field << 3) | wireType);
  }

  /** `value` must be a non-negative integer. */
  varint(value: number): void {
    this.#reserve(MAX_VARINT_BYTES);
    this.#at = writeVarint(this.#bytes, this.#at, value);
  }

  /** Writes the low 64 bits of a signed or unsigned value. */
  varint64(value: bigint): void {
    this.#reserve(MAX_VARINT_BYTES);
    let rest = BigInt.asUintN(64, value);
    for (; rest > 127n; rest >>= 7n) this.#bytes[this.#at++] = Number(rest & 127n) | 128;
    this.#bytes[this.#at++] = Number(rest);
  }

  /** Decodes `text` and writes it with a length prefix. `length` is the decoded length. */
  bytes(text: string, encoding: 'base64' | 'latin1', length: number): void {
    this.varint(length);
    this.#reserve(length);
    this.#bytes.write(text, this.#at, length, encoding);
    this.#at += length;
  }

  /** Starts a nested message and reserves one byte for its length. Returns the position to pass to `end`. */
  begin(): number {
    this.#reserve(1);
    return ++this.#at;
  }

  /** Writes the nested message's length, and shifts the message if the length needs more than one byte. */
  end(start: number): void {
    const length = this.#at - start;
    this.#reserve(MAX_VARINT_BYTES);
    if (length > 127) this.#bytes.copyWithin(start + varintLength(length) - 1, start, this.#at);
    this.#at = start - 1;
    this.varint(length);
    this.#at += length;
  }

  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#bytes.length));
    this.#bytes.copy(larger, 0, 0, this.#at);
    this.#bytes = larger;
  }
}
