// Compares and copies ranges of byte arrays by offset, without creating views. Keys live inside arenas and blocks, and
// a `subarray` call costs more than comparing a short key.
//
// V8 optimizes each function once, for all argument types that it has seen. Callers must therefore pass offsets that V8
// represents as integers: convert a value read from a `Float64Array` with `| 0`. Otherwise these loops use
// floating-point arithmetic for every caller.

/** Like `compareBytes`, for `a[aStart, aEnd)` and `b[bStart, bEnd)`. */
export function compareRanges(a: Uint8Array, aStart: number, aEnd: number, b: Uint8Array, bStart: number, bEnd: number): number {
  const aLength = aEnd - aStart;
  const bLength = bEnd - bStart;
  const n = aLength < bLength ? aLength : bLength;
  for (let i = 0; i < n; i++) {
    const d = (a[aStart + i] as number) - (b[bStart + i] as number);
    if (d !== 0) return d;
  }
  return aLength - bLength;
}

/**
 * Returns whether two ranges hold the same bytes. It compares backward, because adjacent sorted keys usually differ
 * near the end.
 */
export function equalRanges(a: Uint8Array, aStart: number, aEnd: number, b: Uint8Array, bStart: number, bEnd: number): boolean {
  if (aEnd - aStart !== bEnd - bStart) return false;
  for (let i = aEnd - 1, j = bEnd - 1; i >= aStart; i--, j--) if (a[i] !== b[j]) return false;
  return true;
}

/** Returns the length of the common prefix of two ranges. */
export function commonPrefix(a: Uint8Array, aStart: number, aEnd: number, b: Uint8Array, bStart: number, bEnd: number): number {
  const n = Math.min(aEnd - aStart, bEnd - bStart);
  let i = 0;
  while (i < n && a[aStart + i] === b[bStart + i]) i++;
  return i;
}

/** Up to this length, a loop copies faster than a native call. */
const LOOP_BYTES = 64;
type NativeCopy = (this: Uint8Array, into: Uint8Array, at: number, start: number, end: number) => number;
declare const Buffer: { readonly prototype: { readonly copy: NativeCopy } } | undefined;
/**
 * `Buffer.prototype.copy` accepts any `Uint8Array` and takes offsets. `set` needs a subarray, which costs twice as much
 * as the copy.
 */
const nativeCopy: NativeCopy = typeof Buffer === 'undefined' ? copyView : Buffer.prototype.copy;

/** The fallback for runtimes without `Buffer`. */
function copyView(this: Uint8Array, into: Uint8Array, at: number, start: number, end: number): number {
  into.set(this.subarray(start, end), at);
  return end - start;
}

/**
 * Copies `from[start, end)` into `into` at offset `at`, and returns the offset after the last byte written. The caller
 * must make sure that the range fits.
 *
 * @throws RangeError if a range longer than 64 bytes does not fit. Shorter ranges are not checked.
 */
export function copyRange(from: Uint8Array, start: number, end: number, into: Uint8Array, at: number): number {
  const next = at + end - start;
  if (end - start <= LOOP_BYTES) {
    for (let i = start, to = at; i < end; i++, to++) into[to] = from[i] as number;
    return next;
  }
  if (end > from.length || next > into.length) throw new RangeError('byte range is out of bounds');
  // Node passes a copy of a whole array to `set`, which moves unaligned shared memory one byte at a time, 20 times as
  // slowly. The block cache and the memtables are shared memory, so the last byte is copied separately.
  const last = from[end - 1] as number;
  nativeCopy.call(from, into, at, start, end - 1);
  into[next - 1] = last;
  return next;
}

/**
 * Returns `bytes` if it is at least `length` long. Otherwise returns a larger array that starts with the first `used`
 * bytes.
 */
export function ensureCapacity(bytes: Uint8Array, used: number, length: number): Uint8Array {
  if (bytes.length >= length) return bytes;
  const larger = new Uint8Array(Math.max(length, bytes.length * 2));
  larger.set(bytes.subarray(0, used));
  return larger;
}

export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) | ((bytes[at + 1] as number) << 8) | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24)) >>> 0
  );
}

/** Writes `n` in little-endian order and returns the offset after it. */
export function writeUint32(into: Uint8Array, at: number, n: number): number {
  into[at] = n;
  into[at + 1] = n >>> 8;
  into[at + 2] = n >>> 16;
  into[at + 3] = n >>> 24;
  return at + 4;
}

/**
 * Reads a little-endian 64-bit integer. Values of 2^53 and above are inexact, so the caller must check for a safe
 * integer.
 */
export function readUint64(bytes: Uint8Array, at: number): number {
  return readUint32(bytes, at) + readUint32(bytes, at + 4) * 0x1_0000_0000;
}

export function writeUint64(into: Uint8Array, at: number, n: number): number {
  writeUint32(into, at, n);
  return writeUint32(into, at + 4, Math.floor(n / 0x1_0000_0000));
}
