// Copies of byte strings, for the reader and the writer.
import { type Slab, copyRange } from '@distrokv/base';

/** Up to this length, a loop copies faster than `set`. */
const LOOP_BYTES = 32;

/** Returns a copy of `bytes[start, end)`. */
export function copyOf(bytes: Uint8Array, start: number, end: number, slab: Slab): Uint8Array {
  const length = end - start;
  const out = slab.allocate(length);
  copyInto(out, 0, bytes, start, length);
  return out;
}

export function copyInto(into: Uint8Array, at: number, bytes: Uint8Array, start: number, length: number): void {
  if (length > LOOP_BYTES && length === bytes.length) into.set(bytes, at);
  else copyRange(bytes, start, start + length, into, at);
}
