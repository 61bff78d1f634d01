// Builds a leaf page. Rows are buffered, because the element array precedes the keys and values and its length is
// unknown until the leaf is full.
import { ELEMENT_BYTES, PAGE_HEADER_BYTES, pageFlags } from './format.ts';

export class LeafBuilder {
  /** Three numbers per row: key size, value size and flags. */
  #rows: number[] = [];
  /** The concatenated keys and values. */
  #data: Buffer = Buffer.allocUnsafe(4096);
  #length = 0;

  get isEmpty(): boolean {
    return this.#rows.length === 0;
  }

  get firstKey(): Buffer {
    return Buffer.from(this.#data.subarray(0, this.#rows[0]));
  }

  /** The size of the page, excluding its header. */
  get byteLength(): number {
    return (this.#rows.length / 3) * ELEMENT_BYTES + this.#length;
  }

  /** Appends a row. The key and value are copied. */
  add(key: Uint8Array, value: Uint8Array, flags: number): void {
    const end = this.#length + key.length + value.length;
    if (end > this.#data.length) {
      const larger = Buffer.allocUnsafe(end);
      this.#data.copy(larger, 0, 0, this.#length);
      this.#data = larger;
    }
    this.#data.set(key, this.#length);
    this.#data.set(value, this.#length + key.length);
    this.#length = end;
    this.#rows.push(key.length, value.length, flags);
  }

  /**
   * Writes the leaf into the zero-filled `page` and resets the builder. `overflow` is the number of additional pages
   * that it occupies.
   */
  writeTo(page: Buffer, id: number, overflow: number): void {
    const count = this.#rows.length / 3;
    writePageHeader(page, { id, flags: pageFlags.leaf, count, overflow });
    let element = PAGE_HEADER_BYTES;
    let data = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
    this.#data.copy(page, data, 0, this.#length);
    for (let i = 0; i < this.#rows.length; i += 3) {
      const [keyBytes, valueBytes, flags] = [this.#rows[i] as number, this.#rows[i + 1] as number, this.#rows[i + 2] as number];
      page.writeUInt32LE(flags, element);
      page.writeUInt32LE(data - element, element + 4);
      page.writeUInt32LE(keyBytes, element + 8);
      page.writeUInt32LE(valueBytes, element + 12);
      element += ELEMENT_BYTES;
      data += keyBytes + valueBytes;
    }
    this.#rows = [];
    this.#length = 0;
  }
}

export interface PageHeader {
  readonly id: number;
  readonly flags: number;
  readonly count: number;
  readonly overflow: number;
}

export function writePageHeader(page: Buffer, { id, flags, count, overflow }: PageHeader): void {
  page.writeUInt32LE(id % 2 ** 32, 0);
  page.writeUInt32LE(Math.floor(id / 2 ** 32), 4);
  page.writeUInt16LE(flags, 8);
  page.writeUInt16LE(count, 10);
  page.writeUInt32LE(overflow, 12);
}
