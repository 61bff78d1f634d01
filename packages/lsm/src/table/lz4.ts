// The LZ4 block format (Collet, "LZ4 Block Format Description", 2022), without the frame format. It implements the
// `lz4` codec for SSTable blocks. A block is a series of sequences, each a run of literal bytes followed by a match
// that copies earlier output:
//
//   token     high 4 bits: literal count; low 4 bits: match length minus 4. A value of 15 is extended by
//             further bytes that are added to it, up to and including the first that is not 255.
//   literals
//   offset    16 bits, little-endian, at least 1: the distance back to the match, which may overlap its own output
//
// The token is followed by the literal count extension, the literals, the offset and the match length extension, in
// that order. The last sequence ends after its literals. The last five bytes of a block are always literals, and no
// match starts within the last twelve.
//
// Both directions copy in plain loops, because most copies are so short that a call to a native copy costs more than the
// copy itself. The loops move and compare words through a DataView, which V8 compiles to single loads and stores. A copy
// may run past its end where that stays within bounds, because the next sequence overwrites those bytes.
import { assert } from '@distrokv/base';
import { LsmError } from '../errors.ts';

/** The largest input. Positions in the hash table are 32-bit, and the reference implementation has the same limit. */
const MAX_INPUT_BYTES = 0x7e00_0000;
const MIN_MATCH = 4;
const MAX_OFFSET = 0xffff;
/** The format's two end-of-block conditions. */
const LAST_LITERALS = 5;
const LAST_MATCH_START = 12;
/** A longer match is copied with `copyWithin`, unless it overlaps its own output. */
const LONG_MATCH = 64;
/** `copyWords` copies in steps of this many bytes, and at least one step. */
const STEP_BYTES = 8;

const HASH_BITS = 13;
/** The search step grows by one after every 2^6 consecutive misses, so incompressible data is skipped quickly. */
const SKIP_BITS = 6;

/**
 * Maps the hash of four bytes to the position where they were last seen, plus `base`. Each call raises `base` above all
 * earlier entries, and an entry below `base` counts as empty, so calls share the table without clearing it.
 */
const hashTable = new Int32Array(1 << HASH_BITS);
let base = 1;

/** Returns the worst-case compressed size for `inputLength` bytes. */
export function lz4Bound(inputLength: number): number {
  return inputLength + Math.floor(inputLength / 255) + 16;
}

/**
 * Compresses `input`. The result is a view of `output` (at least `lz4Bound(input.length)` bytes), or of a fresh array.
 */
export function lz4Compress(input: Uint8Array, output: Uint8Array = new Uint8Array(lz4Bound(input.length))): Uint8Array {
  const length = input.length;
  assert(length <= MAX_INPUT_BYTES, `LZ4 input is too large: ${length} bytes, the limit is ${MAX_INPUT_BYTES}`);
  assert(output.length >= lz4Bound(length), 'the output buffer must fit the worst case');
  if (base + length > 0x7fff_ffff) {
    hashTable.fill(0);
    base = 1;
  }
  // The search is greedy. At each position `at`, the hash table proposes an earlier position `from` with the same four bytes. A
  // match is extended in both directions, and written with the pending literals, which start at `literals`.
  const words = new DataView(input.buffer, input.byteOffset, length);
  let at = 0;
  let literals = 0;
  let out = 0;
  let misses = 1 << SKIP_BITS;
  while (at <= length - LAST_MATCH_START) {
    const word = words.getInt32(at, true);
    const slot = hash(word);
    let from = (hashTable[slot] as number) - base;
    hashTable[slot] = at + base;
    if (from < 0 || at - from > MAX_OFFSET || words.getInt32(from, true) !== word) {
      at += misses++ >>> SKIP_BITS;
      continue;
    }
    const end = matchEnd(words, at + MIN_MATCH, from + MIN_MATCH, length - LAST_LITERALS);
    while (at > literals && from > 0 && input[at - 1] === input[from - 1]) {
      at--;
      from--;
    }
    out = writeSequence(input, literals, at, output, out, at - from, end - at);
    // The next match often starts slightly before the end of this one.
    hashTable[hash(words.getInt32(end - 2, true))] = end - 2 + base;
    literals = at = end;
    misses = 1 << SKIP_BITS;
  }
  base += length;
  return output.subarray(0, writeSequence(input, literals, length, output, out, 0, 0));
}

/** Returns whether `inputLength` bytes can decompress to `outputLength` bytes. One input byte yields at most 255. */
export function isLz4Length(outputLength: number, inputLength: number): boolean {
  return outputLength <= 255 * inputLength;
}

/**
 * Decompresses a block to exactly `outputLength` bytes, into `output` (which must be at least that long) or a new
 * array. For any input, it reads and writes within bounds and never allocates more than the input could fill. Throws
 * LsmError `corrupt` unless the input is a valid block of that length.
 */
export function lz4Decompress(input: Uint8Array, outputLength: number, output?: Uint8Array): Uint8Array {
  if (!isLz4Length(outputLength, input.length)) throw corruptBlock(0, `${input.length} bytes cannot decompress to ${outputLength}`);
  const target = output ?? new Uint8Array(outputLength);
  assert(target.length >= outputLength, 'the output buffer must fit the result');
  const end = input.length;
  const inputWords = new DataView(input.buffer, input.byteOffset, end);
  const targetWords = new DataView(target.buffer, target.byteOffset, outputLength);
  let at = 0;
  let out = 0;
  for (;;) {
    if (at === end) throw corruptBlock(at, 'missing final sequence');
    const token = input[at++] as number;
    let count = token >>> 4;
    if (count === 15) {
      for (let more = 255; more === 255; count += more) {
        if (at === end) throw corruptBlock(at, 'truncated literal count');
        more = input[at++] as number;
      }
    }
    if (count > end - at || count > outputLength - out) throw corruptBlock(at, `${count} literals exceed the input or output size`);
    if (at + count + STEP_BYTES <= end && out + count + STEP_BYTES <= outputLength) copyWords(inputWords, at, targetWords, out, count);
    else for (let i = 0; i < count; i++) target[out + i] = input[at + i] as number;
    at += count;
    out += count;
    if (at === end) break;

    if (end - at < 2) throw corruptBlock(at, 'truncated match offset');
    const offset = (input[at] as number) | ((input[at + 1] as number) << 8);
    if (offset === 0 || offset > out) throw corruptBlock(at, `invalid match offset ${offset} after ${out} bytes of output`);
    at += 2;
    let length = (token & 15) + MIN_MATCH;
    if (length === 15 + MIN_MATCH) {
      for (let more = 255; more === 255; length += more) {
        if (at === end) throw corruptBlock(at, 'truncated match length');
        more = input[at++] as number;
      }
    }
    if (length > outputLength - LAST_LITERALS - out) throw corruptBlock(at, `match of ${length} bytes exceeds the output size`);
    if (length > LONG_MATCH && offset >= length) target.copyWithin(out, out - offset, out - offset + length);
    else if (offset >= 4 && out + length + STEP_BYTES <= outputLength) copyWords(targetWords, out - offset, targetWords, out, length);
    else for (let i = out; i < out + length; i++) target[i] = target[i - offset] as number;
    out += length;
  }
  if (out !== outputLength) throw corruptBlock(at, `decompressed to ${out} bytes, expected ${outputLength}`);
  return target.length === outputLength ? target : target.subarray(0, outputLength);
}

/** Copies `count` bytes and up to `STEP_BYTES` more. The target may overlap the source if it is at least a word ahead. */
function copyWords(source: DataView, from: number, target: DataView, to: number, count: number): void {
  const stop = to + count;
  do {
    target.setInt32(to, source.getInt32(from, true), true);
    target.setInt32(to + 4, source.getInt32(from + 4, true), true);
    from += STEP_BYTES;
    to += STEP_BYTES;
  } while (to < stop);
}

/** Writes the literals `input[start, end)` and, unless `offset` is 0, a match. Returns the next output position. */
function writeSequence(
  input: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  out: number,
  offset: number,
  matchLength: number,
): number {
  const count = end - start;
  const token = out++;
  let low = 0;
  if (count >= 15) out = writeLengthExtension(output, out, count - 15);
  while (start < end) output[out++] = input[start++] as number;
  if (offset !== 0) {
    output[out++] = offset & 0xff;
    output[out++] = offset >>> 8;
    const length = matchLength - MIN_MATCH;
    if (length >= 15) out = writeLengthExtension(output, out, length - 15);
    low = length < 15 ? length : 15;
  }
  output[token] = ((count < 15 ? count : 15) << 4) | low;
  return out;
}

/** Writes the part of a length that exceeds its four bits in the token. */
function writeLengthExtension(output: Uint8Array, out: number, rest: number): number {
  for (; rest >= 255; rest -= 255) output[out++] = 255;
  output[out++] = rest;
  return out;
}

/**
 * Returns the first position from `at` on whose byte differs from the corresponding byte from `from` on, or `limit` if
 * there is none before it.
 */
function matchEnd(words: DataView, at: number, from: number, limit: number): number {
  for (; at + 4 <= limit; at += 4, from += 4) {
    const difference = words.getInt32(at, true) ^ words.getInt32(from, true);
    // Little-endian, so the lowest bit that differs is in the first byte that does.
    if (difference !== 0) return at + ((31 - Math.clz32(difference & -difference)) >>> 3);
  }
  while (at < limit && words.getUint8(at) === words.getUint8(from)) {
    at++;
    from++;
  }
  return at;
}

/** Fibonacci hashing: the high bits of the product with 2^32 divided by the golden ratio. */
function hash(word: number): number {
  return Math.imul(word, 0x9e37_79b1) >>> (32 - HASH_BITS);
}

function corruptBlock(offset: number, reason: string): LsmError {
  return new LsmError('corrupt', `LZ4 block is corrupt at offset ${offset}: ${reason}`);
}
