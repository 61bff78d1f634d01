// The Huffman code of HPACK (RFC 7541 §5.2 and Appendix B). The code is canonical, so the code length of each symbol is
// enough to reconstruct it. Codes of up to 10 bits, which cover nearly all text, decode with one table lookup.
import { ErrorCode } from './constants.ts';
import { Http2Error } from './errors.ts';

/** The code length of each symbol in bits (RFC 7541 Appendix B). The last symbol is EOS. */
// prettier-ignore
const lengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
  6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
  15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
  20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
  22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
  26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
  20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
  30,
];
const EOS = 256;
const MAX_BITS = 30;
const LOOKUP_BITS = 10;

const codes = new Uint32Array(EOS + 1);
const bits = Uint8Array.from(lengths);
/** Maps each 10-bit prefix to symbol × 16 + code length, or to 0 if the code is longer than 10 bits. */
const lookupTable = new Uint16Array(1 << LOOKUP_BITS);
/** For each code length: the first code, the number of codes, and the offset of their symbols in `symbols`. */
const firstCode = new Uint32Array(MAX_BITS + 1);
const count = new Uint16Array(MAX_BITS + 1);
const firstSymbol = new Uint16Array(MAX_BITS + 1);
/**
 * All symbols, sorted by code length. The tables are built in one pass over this array, because the work adds to the
 * startup time of every client.
 */
const symbols = Uint16Array.from(lengths.keys()).sort((a, b) => (bits[a] as number) - (bits[b] as number) || a - b);

for (let at = 0, length = 0, code = 0; at <= EOS; at++, code++) {
  const symbol = symbols[at] as number;
  while (length < (bits[symbol] as number)) {
    length++;
    code <<= 1;
    firstCode[length] = code;
    firstSymbol[length] = at;
  }
  codes[symbol] = code;
  count[length] = (count[length] as number) + 1;
  if (length > LOOKUP_BITS) continue;
  const shift = LOOKUP_BITS - length;
  lookupTable.fill(symbol * 16 + length, code << shift, (code + 1) << shift);
}

/** Returns the encoded size of `text` in bytes. Each character of `text` must represent one byte. */
export function huffmanLength(text: string): number {
  let n = 0;
  for (let i = 0; i < text.length; i++) n += bits[text.charCodeAt(i)] as number;
  return (n + 7) >> 3;
}

/**
 * Encodes `text` into `out` at offset `at` and returns the end offset. The last byte is padded with 1 bits, the prefix
 * of EOS.
 */
export function huffmanEncode(text: string, out: Uint8Array, at: number): number {
  let bitBuffer = 0; // At most 7 bits are pending, and a long code is added in two steps, so 31 bits always suffice.
  let bitCount = 0;
  for (let i = 0; i < text.length; i++) {
    const symbol = text.charCodeAt(i);
    let code = codes[symbol] as number;
    let n = bits[symbol] as number;
    if (n > 16) {
      bitBuffer = (bitBuffer << (n - 16)) | (code >>> 16);
      bitCount += n - 16;
      while (bitCount >= 8) out[at++] = bitBuffer >>> (bitCount -= 8);
      code &= 0xffff;
      n = 16;
    }
    bitBuffer = (bitBuffer << n) | code;
    bitCount += n;
    while (bitCount >= 8) out[at++] = bitBuffer >>> (bitCount -= 8);
  }
  if (bitCount > 0) out[at++] = (bitBuffer << (8 - bitCount)) | (0xff >>> bitCount);
  return at;
}

/**
 * Decodes the range [from, to) into `out`, which must hold (to - from) × 8 / 5 bytes, and returns the decoded length.
 * Throws COMPRESSION_ERROR for a truncated code, for an EOS symbol, and for padding that is longer than 7 bits or is
 * not a prefix of EOS (§5.2).
 */
export function huffmanDecode(bytes: Uint8Array, from: number, to: number, out: Uint8Array): number {
  let n = 0;
  let bitBuffer = 0; // Holds the last 32 bits read, of which the low `bitsLeft` are not decoded yet.
  let bitsLeft = 0;
  let at = from;
  for (;;) {
    while (bitsLeft <= 16 && at < to) {
      bitBuffer = (bitBuffer << 8) | (bytes[at++] as number);
      bitsLeft += 8;
    }
    if (bitsLeft < 5) break; // The shortest code has 5 bits.
    const prefix =
      bitsLeft >= LOOKUP_BITS
        ? bitBuffer >>> (bitsLeft - LOOKUP_BITS)
        : (bitBuffer << (LOOKUP_BITS - bitsLeft)) | ((1 << (LOOKUP_BITS - bitsLeft)) - 1);
    const entry = lookupTable[prefix & ((1 << LOOKUP_BITS) - 1)] as number;
    if (entry !== 0) {
      if ((entry & 15) > bitsLeft) break;
      bitsLeft -= entry & 15;
      out[n++] = entry >>> 4;
      continue;
    }
    // Slow path for a code of more than 10 bits: extend it one bit at a time, up to 30 bits.
    let code = bitsLeft >= LOOKUP_BITS ? (bitBuffer >>> (bitsLeft - LOOKUP_BITS)) & ((1 << LOOKUP_BITS) - 1) : -1;
    if (code < 0) break;
    let length = LOOKUP_BITS;
    bitsLeft -= LOOKUP_BITS;
    let symbol = -1;
    while (length < MAX_BITS) {
      if (bitsLeft === 0) {
        if (at === to) break;
        bitBuffer = bytes[at++] as number;
        bitsLeft = 8;
      }
      bitsLeft--;
      code = (code << 1) | ((bitBuffer >>> bitsLeft) & 1);
      length++;
      const offset = code - (firstCode[length] as number);
      if (offset < (count[length] as number) && offset >= 0) {
        symbol = symbols[(firstSymbol[length] as number) + offset] as number;
        break;
      }
    }
    if (symbol < 0) throw compressionError('truncated Huffman code');
    if (symbol === EOS) throw compressionError('EOS symbol in a Huffman-coded string');
    out[n++] = symbol;
  }
  if (at < to || bitsLeft > 7) throw compressionError('truncated Huffman code');
  if ((bitBuffer & ((1 << bitsLeft) - 1)) !== (1 << bitsLeft) - 1) throw compressionError('invalid Huffman padding: not a prefix of EOS');
  return n;
}

export function compressionError(message: string): Http2Error {
  return Http2Error.protocol(ErrorCode.compressionError, message);
}
