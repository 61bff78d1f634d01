// Holds the large values of one range response from the scan until they have been encoded.
//
// A buffer for each value would cost an allocation, page faults and its share of a full garbage collection, which
// together exceed the cost of reading the value. The arena copies values into slabs that the next response reuses.
import { copyRange } from '@distrokv/base';

const SLAB_BYTES = 256 << 10;
/** At most this many slabs are kept between responses, and only until the next full garbage collection. */
const MAX_FREE_SLABS = 64;

let freeSlabs: WeakRef<Uint8Array[]> | undefined;

export class ValueArena {
  readonly #slabs: Uint8Array[] = [];
  #used = SLAB_BYTES;

  get isEmpty(): boolean {
    return this.#slabs.length === 0;
  }

  /** Returns a copy of `bytes[start, end)` that is valid until `release`, or undefined if it is too large. */
  copy(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
    const length = end - start;
    if (length > SLAB_BYTES) return undefined;
    if (this.#used + length > SLAB_BYTES) {
      this.#slabs.push(freeSlabs?.deref()?.pop() ?? new Uint8Array(SLAB_BYTES));
      this.#used = 0;
    }
    const slab = this.#slabs.at(-1) as Uint8Array;
    const at = this.#used;
    this.#used = copyRange(bytes, start, end, slab, at);
    return new Uint8Array(slab.buffer, at, length);
  }

  /** Ends the life of every copy. The arena can be used again. */
  release(): void {
    this.#used = SLAB_BYTES;
    let free = freeSlabs?.deref();
    if (free === undefined) freeSlabs = new WeakRef((free = []));
    for (const slab of this.#slabs.splice(0)) if (free.length < MAX_FREE_SLABS) free.push(slab);
  }
}
