// A cursor over protobuf fields, for parsers that accept only the usual encoding of a message and leave any other to the
// generated decoder.
import { EMPTY } from '@distrokv/base';

/** Signals a missing or malformed field. */
export const NONE = -1;
/** Varints are limited to seven bytes. */
const MAX_NUMBER = 2 ** 49;

export class FieldReader {
  bytes: Uint8Array = EMPTY;
  start = 0;
  end = 0;
  at = 0;

  /** Starts reading the message `bytes[start, end)`. */
  open(bytes: Uint8Array, start: number, end: number): this {
    this.bytes = bytes;
    this.start = this.at = start;
    this.end = end;
    return this;
  }

  /** Consumes the next byte if it is this tag, and returns whether it was. */
  skipTag(tag: number): boolean {
    if (this.at === this.end || this.bytes[this.at] !== tag) return false;
    this.at++;
    return true;
  }

  /** Consumes the tag and length of a length-delimited field. Returns the offset of the field's end, or `NONE`. */
  enter(tag: number): number {
    const length = this.skipTag(tag) ? this.varint() : NONE;
    return length === NONE || this.at + length > this.end ? NONE : this.at + length;
  }

  /** Returns `NONE` for a varint that is truncated, has more than seven bytes, or is padded with a needless zero byte. */
  varint(): number {
    let value = 0;
    for (let unit = 1; unit < MAX_NUMBER && this.at < this.end; unit *= 128) {
      const byte = this.bytes[this.at++] as number;
      value += (byte & 127) * unit;
      if (byte < 128) return byte === 0 && unit > 1 ? NONE : value;
    }
    return NONE;
  }
}
