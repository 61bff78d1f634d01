// The list of value files that an SSTable refers to, which is part of its properties. A table in a large store refers
// to a thousand files or more, and the list stays in memory, so it is kept in its encoded form.
import { EMPTY, MAX_VARINT_BYTES, VarintReader, writeVarint } from '@distrokv/base';

export interface ValueRef {
  /** The size of the value file. */
  byteLength: number;
  /** Whether the file's compression was deferred although a sample of its values did compress. */
  isCompressible: boolean;
  /** The size of the file's records that the table has handles for. */
  referencedBytes: number;
}

export class ValueRefs {
  static readonly NONE: ValueRefs = new ValueRefs(EMPTY);

  /**
   * For each file in ascending order, three varints: its number minus that of the previous file, its size × 2 plus 1 if
   * `isCompressible`, and `referencedBytes`.
   */
  readonly encoded: Uint8Array;

  /** `refs` is keyed by file number. */
  static of(refs: ReadonlyMap<number, ValueRef>): ValueRefs {
    const bytes = new Uint8Array(3 * MAX_VARINT_BYTES * refs.size);
    let [at, previous] = [0, 0];
    for (const [number, { byteLength, isCompressible, referencedBytes }] of [...refs].sort(([a], [b]) => a - b)) {
      at = writeVarint(
        bytes,
        writeVarint(bytes, writeVarint(bytes, at, number - previous), byteLength * 2 + Number(isCompressible)),
        referencedBytes,
      );
      previous = number;
    }
    return new ValueRefs(bytes.slice(0, at));
  }

  /** Returns undefined if the bytes are not a valid list. */
  static decode(encoded: Uint8Array): ValueRefs | undefined {
    const reader = new VarintReader(encoded);
    while (!reader.done) {
      const [step, sizeAndFlag, referencedBytes] = [reader.varint(), reader.varint(), reader.varint()];
      // File numbers must ascend, and a table refers to at least one byte of each file and at most to all of it.
      if (!reader.ok || step === 0 || referencedBytes === 0 || referencedBytes * 2 > sizeAndFlag) return undefined;
    }
    return new ValueRefs(encoded.slice());
  }

  private constructor(encoded: Uint8Array) {
    this.encoded = encoded;
  }

  get isEmpty(): boolean {
    return this.encoded.length === 0;
  }

  forEach(visit: (number: number, byteLength: number, referencedBytes: number, isCompressible: boolean) => void): void {
    const reader = new VarintReader(this.encoded);
    for (let number = 0; !reader.done;) {
      number += reader.varint();
      const sizeAndFlag = reader.varint();
      visit(number, Math.floor(sizeAndFlag / 2), reader.varint(), sizeAndFlag % 2 === 1);
    }
  }
}
