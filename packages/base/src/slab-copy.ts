// Cheap short byte arrays. Allocating a typed array of more than 64 bytes takes V8 one to three microseconds, which is
// more than the rest of a read or of decoding a message. Short arrays are therefore carved from a shared slab, as Node
// does for small Buffers. The drawback is also the same: a long-lived one keeps its whole 8 KiB slab alive.
//
// Transferring a slab's buffer to another thread would empty every array in it, so the buffer is marked as untransferable, as
// Node's pool is. The typed API and the client never give an application an array from a slab. The storage engine does, because
// allocating a separate array would take almost as long as the read itself.
import { copyRange } from './byte-ranges.ts';
import { untransferable } from './untransferable.ts';

const SLAB_BYTES = 8 << 10;
/** An array that is larger than a quarter of a slab gets its own allocation. */
const LARGE_BYTES = SLAB_BYTES >>> 2;
/** V8 allocates typed arrays up to this length on its own heap. */
export const ON_HEAP_BYTES = 64;

/** Allocates zeroed arrays, and never reuses their memory. */
export class Slab {
  #bytes = new Uint8Array(0);
  #buffer = this.#bytes.buffer;
  #used = 0;

  /** Returns an array that shares the slab only if it is too long for V8's heap. */
  allocate(length: number): Uint8Array {
    return length <= ON_HEAP_BYTES ? new Uint8Array(length) : this.allocateOffHeap(length);
  }

  /**
   * Returns an array that shares the slab even if it is tiny. An array on V8's heap would be moved off it as soon as a
   * view of it is created, which costs a microsecond.
   */
  allocateOffHeap(length: number): Uint8Array {
    if (length > LARGE_BYTES) return new Uint8Array(length);
    if (this.#used + length >= this.#bytes.length) {
      this.#bytes = untransferable(new Uint8Array(SLAB_BYTES));
      this.#buffer = this.#bytes.buffer;
      this.#used = 0;
    }
    const at = this.#used;
    this.#used = at + length;
    return new Uint8Array(this.#buffer, at, length);
  }
}

const values = new Slab();

/**
 * Returns a copy of `bytes[start, end)` for a caller to keep. It avoids `subarray`, which has to look up `Symbol.species`.
 */
export function copyOut(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = values.allocateOffHeap(end - start);
  copyRange(bytes, start, end, copy, 0);
  return copy;
}
