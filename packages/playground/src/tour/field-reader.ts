// Splits bytes into labeled fields for display. Every byte belongs to exactly one field, and a reader throws if the
// bytes do not have the expected shape, so a changed format fails the tests instead of being mislabeled.
import { VarintReader, assert, fromUtf8, readUint32 } from '@distrokv/base';

export interface Field {
  readonly bytes: Uint8Array;
  readonly label: string;
  /** Whether the bytes are the traced key or value. */
  readonly isTraced: boolean;
}

export class FieldReader {
  readonly #bytes: Uint8Array;
  readonly #fields: Field[] = [];
  /** The bytes between `#labeled` and `#at` have been read, and form the next field. */
  #labeled = 0;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  take(length: number): Uint8Array {
    assert(length <= this.remaining, 'a field must end within the bytes');
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  bigEndian(length: number): number {
    return this.take(length).reduce((number, byte) => number * 256 + byte, 0);
  }

  uint32(): number {
    return readUint32(this.take(4), 0);
  }

  varint(): number {
    const reader = new VarintReader(this.#bytes, this.#at);
    const number = reader.varint();
    assert(reader.ok, 'a varint must be well formed');
    this.#at = reader.at;
    return number;
  }

  /** Skips a varint that may not fit a number, such as an ID. */
  skipVarint(): void {
    while (this.bigEndian(1) >= 0x80);
  }

  expect(byte: number): void {
    assert(this.bigEndian(1) === byte, `the byte at offset ${this.#at - 1} must be ${byte}`);
  }

  /** Makes a field of everything that was read since the last one. */
  label(label: string, isTraced = false): void {
    this.#fields.push({ bytes: this.#bytes.subarray(this.#labeled, this.#at), label, isTraced });
    this.#labeled = this.#at;
  }

  /** Reads a field that holds the traced key or value. */
  text(length: number, what: string): void {
    this.label(`${what} “${fromUtf8(this.take(length))}”`, true);
  }

  finish(): Field[] {
    assert(this.#labeled === this.#bytes.length, 'every byte must have a label');
    return this.#fields;
  }
}
