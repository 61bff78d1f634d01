// A PutRequest that is a view of its wire bytes. Almost all commands are puts of a key and a value, with or without a
// lease, and every member applies each of them. The parser only finds the offsets of the fields.
import { Slab, copyRange } from '@distrokv/base';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { FieldReader, NONE } from './field-reader.ts';

// The protobuf tags of the fields 1, 2 and 3 of PutRequest: 8 times the field number, plus the wire type (2 for bytes, 0 for a varint).
const [KEY, VALUE, LEASE] = [10, 18, 24];
/** Within these sizes a put is always valid, and the view does not keep a huge buffer alive. */
export const MAX_REQUEST_BYTES: number = 1 << 21;
const MAX_KEY_BYTES = 1 << 19;
const keySlab = new Slab();
const leaseBits = new DataView(new ArrayBuffer(8));

/** An instance is reused, and is valid until the next `read`. The offsets refer to `wire.bytes`. */
export class BorrowedPut implements pb.PutRequest {
  readonly wire: FieldReader = new FieldReader();
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  lease = 0n;
  readonly prevKv = false;
  readonly ignoreValue = false;
  readonly ignoreLease = false;
  #key: Uint8Array | undefined;

  /** Parses the request `bytes[start, end)`. Returns false if it must be decoded instead. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (end - start > MAX_REQUEST_BYTES) return false;
    const wire = this.wire.open(bytes, start, end);
    this.#key = undefined;
    this.keyEnd = wire.enter(KEY);
    this.keyStart = wire.at;
    if (this.keyEnd <= this.keyStart || this.keyEnd - this.keyStart > MAX_KEY_BYTES) return false;
    wire.at = this.keyEnd;
    // Protobuf omits an empty value.
    this.valueEnd = wire.at < end && bytes[wire.at] === VALUE ? wire.enter(VALUE) : wire.at;
    this.valueStart = wire.at;
    if (this.valueEnd === NONE) return false;
    wire.at = this.valueEnd;
    this.lease = 0n;
    return wire.at === end || (wire.skipTag(LEASE) && this.#readLease(bytes, wire.at, end));
  }

  /** Reads a varint that ends the request. It must have at most 63 bits, so a negative lease ID is never borrowed. */
  #readLease(bytes: Uint8Array, at: number, end: number): boolean {
    // Each byte adds seven bits to one of two 32-bit halves. The byte at bit 28 straddles them: four of its bits are low, and three
    // high.
    for (let low = 0, high = 0, shift = 0; at < end && shift < 63; shift += 7) {
      const byte = bytes[at++] as number;
      if (shift < 32) low |= (byte & 127) << shift;
      if (shift >= 28) high |= shift === 28 ? (byte & 127) >> 4 : (byte & 127) << (shift - 32);
      if (byte >= 128) continue;
      leaseBits.setInt32(0, high);
      leaseBits.setInt32(4, low);
      this.lease = leaseBits.getBigInt64(0);
      return at === end;
    }
    return false;
  }

  /** A copy, which is made on first use and is safe to keep. */
  get key(): Uint8Array {
    if (this.#key !== undefined) return this.#key;
    this.#key = keySlab.allocate(this.keyEnd - this.keyStart);
    copyRange(this.wire.bytes, this.keyStart, this.keyEnd, this.#key, 0);
    return this.#key;
  }

  /** A view into the parsed bytes. */
  get value(): Uint8Array {
    return this.wire.bytes.subarray(this.valueStart, this.valueEnd);
  }
}

/** Returns the combined length of the key and the value, without copying either. */
export function putBytes(put: pb.PutRequest): number {
  return put instanceof BorrowedPut ? put.keyEnd - put.keyStart + put.valueEnd - put.valueStart : put.key.length + put.value.length;
}
