// Copies values for callers. Allocating a typed array of more than 64 bytes takes V8 one to three microseconds, which
// is more than the rest of a read. Small values are therefore carved from a shared slab, as Node does for small
// Buffers. The drawback is also the same: a long-lived small value keeps its whole 8 KiB slab alive.
import { copyRange } from './byte-ranges.ts';

const SLAB_BYTES = 8 << 10;
/** Larger values get their own allocation. */
const LARGE_BYTES = SLAB_BYTES >>> 2;

let slab: Uint8Array = new Uint8Array(SLAB_BYTES);
let buffer = slab.buffer;
let used = 0;

/**
 * Returns a copy of `bytes[start, end)`. The slab path avoids `subarray`, which has to look up `Symbol.species`.
 * @internal
 */
export function copyOut(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length > LARGE_BYTES) {
    const large = new Uint8Array(length);
    copyRange(bytes, start, end, large, 0);
    return large;
  }
  const at = allocateFromSlab(length);
  copyRange(bytes, start, end, slab, at);
  return new Uint8Array(buffer, at, length);
}

/**
 * Allocates a few dozen bytes from the slab. A small standalone array would be moved off the V8 heap as soon as a view
 * of it is created, which costs a microsecond.
 * @internal
 */
export function allocateSmall(length: number): Uint8Array {
  const at = allocateFromSlab(length);
  return new Uint8Array(buffer, at, length);
}

/** Reserves `length` bytes of the slab and returns their offset. It may replace `slab` and `buffer`. */
function allocateFromSlab(length: number): number {
  // The length is 0 if a caller has transferred the buffer of a value.
  if (used + length >= slab.length) {
    slab = new Uint8Array(SLAB_BYTES);
    buffer = slab.buffer;
    used = 0;
  }
  const at = used;
  used = at + length;
  return at;
}
