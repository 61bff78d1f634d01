// The HPACK decoder (RFC 7541), which turns a field block into a header list.
//
// Requests on one connection repeat most of their headers, and HPACK replaces the repetitions with indexes. Indexes 1
// to 61 refer to a static table of common fields (Appendix A). Higher indexes refer to a dynamic table of fields sent
// earlier on the connection, newest first, which evicts its oldest entries to stay within a size limit (§2.3, §4). The
// first byte of each representation selects its form (§6):
//
//   1xxxxxxx  indexed field
//   01xxxxxx  literal field that is added to the dynamic table
//   001xxxxx  dynamic table size update
//   0001xxxx  literal field that must never be indexed
//   0000xxxx  literal field that is not indexed
//
// A literal's name is an index or a string, and strings may be Huffman-coded (§5.2). This decoder creates each string
// once, when it enters the dynamic table, and shares it among all lists that refer to the entry.
//
// Each direction of a connection has its own dynamic table, and the encoder and decoder must keep their copies
// identical. Every block must therefore be decoded in order and in full, even if its stream is refused or closed, and a
// decoding error is fatal to the connection. Because a one-byte index can stand for a 4 KB entry, a small block can
// also expand enormously (an "HPACK bomb"). Once a list exceeds its limits, the decoder keeps updating the table but
// stops collecting fields.
import { assert } from '@distrokv/base';
import { FIELD_OVERHEAD, INITIAL_TABLE_BYTES, STATIC_FIELDS, staticNames, staticValues } from './hpack-static-table.ts';
import { compressionError, huffmanDecode } from './huffman.ts';
import type { HeaderList } from './header-list.ts';

/** An upper bound for any valid integer: the block size bounds lengths, and the table bounds indexes and sizes. */
const MAX_INTEGER = 0x0fff_ffff;

/** Output buffer for Huffman decoding. All decoders share it, because none uses it beyond a single call. */
const scratch = new Uint8Array(4096);

const characters: readonly string[] = Array.from({ length: 256 }, (_, c) => String.fromCharCode(c));

export interface DecoderLimits {
  readonly maxHeaderListBytes: number;
  readonly maxHeaderFields: number;
}

/**
 * Decodes the field blocks of one connection.
 *
 * Invariants:
 * 1. The entry sizes add up to `#size`, and `#size` <= `#maxSize`. `#maxSize` <= `#limit` unless a size update is
 *    pending.
 * 2. The newest entry, which has HPACK index 62, is at position `#newest` of the ring buffers.
 */
export class HpackDecoder {
  readonly #limits: DecoderLimits;
  /** The maximum table size that this endpoint's SETTINGS allow. */
  #limit: number;
  /** The maximum table size that the peer's encoder has chosen. */
  #maxSize: number;
  #size = 0;
  /** The dynamic table, as two ring buffers whose capacity is a power of two. */
  #names: string[] = new Array<string>(16).fill('');
  #values: string[] = new Array<string>(16).fill('');
  #newest = 0;
  #count = 0;
  /** Set when `#limit` drops below `#maxSize`. The next block must then start with a dynamic table size update. */
  #sizeUpdateRequired = false;
  #version = 0;
  /** Whether the last list exceeded the size or field count limit and was truncated. */
  #tooLarge = false;
  #listBytes = 0;

  // The block being decoded and the read position in it.
  #bytes: Uint8Array = scratch;
  #at = 0;
  #end = 0;

  /**
   * `tableBytes` limits the dynamic table until `setLimit` is called. The initial limit is at least 4096 bytes, because
   * the peer's encoder starts with that size whatever this endpoint advertises (RFC 9113 §4.3.1).
   */
  constructor(tableBytes: number, limits: DecoderLimits) {
    this.#limit = Math.max(tableBytes, INITIAL_TABLE_BYTES);
    this.#maxSize = INITIAL_TABLE_BYTES;
    this.#limits = limits;
  }

  /** Changes whenever the dynamic table does. At the same version, identical bytes decode to identical lists. */
  get version(): number {
    return this.#version;
  }

  get tooLarge(): boolean {
    return this.#tooLarge;
  }

  /**
   * Size of the last list before truncation: the bytes of all names and values, plus 32 per field (RFC 9113 §6.5.2).
   */
  get listBytes(): number {
    return this.#listBytes;
  }

  get tableBytes(): number {
    return this.#size;
  }

  /** Applies SETTINGS_HEADER_TABLE_SIZE once the peer has acknowledged it. The limit holds from the next block on. */
  setLimit(bytes: number): void {
    this.#limit = bytes;
    if (this.#maxSize <= bytes) return;
    this.#sizeUpdateRequired = true;
    this.#version++;
  }

  /**
   * Decodes the block in the range [from, to). Throws Http2Error with COMPRESSION_ERROR for invalid input, after which
   * the decoder is unusable (RFC 7541 §2.3.3).
   */
  decode(bytes: Uint8Array, from: number, to: number): HeaderList {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = to;
    this.#listBytes = 0;
    this.#tooLarge = false;
    const list: string[] = [];
    this.#readSizeUpdates();
    while (this.#at < to) {
      const first = bytes[this.#at] as number;
      if (first >= 0x80) this.#readIndexed(list);
      else if (first >= 0x40) this.#readLiteral(list, 0x3f, true);
      else if (first >= 0x20) throw compressionError('dynamic table size update after a field');
      else this.#readLiteral(list, 0x0f, false);
    }
    this.#bytes = scratch; // Do not retain the caller's buffer.
    return list;
  }

  /** Reads dynamic table size updates. At most two are allowed, and only at the start of a block (§4.2). */
  #readSizeUpdates(): void {
    for (let updates = 0; this.#at < this.#end && ((this.#bytes[this.#at] as number) & 0xe0) === 0x20; updates++) {
      const size = this.#readInteger(0x1f);
      if (size > this.#limit) throw compressionError(`dynamic table size ${size} exceeds the limit of ${this.#limit}`);
      if (updates === 2) throw compressionError('more than two dynamic table size updates in a field block');
      this.#sizeUpdateRequired = false;
      this.#maxSize = size;
      this.#evict();
      this.#version++;
    }
    if (this.#sizeUpdateRequired) throw compressionError('missing dynamic table size update after SETTINGS_HEADER_TABLE_SIZE was reduced');
  }

  #readIndexed(list: string[]): void {
    const index = this.#readInteger(0x7f);
    if (index === 0) throw compressionError('invalid index 0');
    if (index <= STATIC_FIELDS) this.#emit(list, staticNames[index] as string, staticValues[index] as string);
    else {
      const slot = this.#slot(index);
      this.#emit(list, this.#names[slot] as string, this.#values[slot] as string);
    }
  }

  #readLiteral(list: string[], mask: number, addToTable: boolean): void {
    const index = this.#readInteger(mask);
    const name =
      index === 0
        ? this.#readString()
        : index <= STATIC_FIELDS
          ? (staticNames[index] as string)
          : (this.#names[this.#slot(index)] as string);
    const value = this.#readString();
    if (addToTable) this.#insert(name, value);
    this.#emit(list, name, value);
  }

  #emit(list: string[], name: string, value: string): void {
    this.#listBytes += name.length + value.length + FIELD_OVERHEAD;
    if (this.#listBytes > this.#limits.maxHeaderListBytes || list.length >= 2 * this.#limits.maxHeaderFields) this.#tooLarge = true;
    else list.push(name, value);
  }

  #slot(index: number): number {
    const age = index - STATIC_FIELDS - 1;
    if (age >= this.#count) throw compressionError(`invalid index ${index}: the dynamic table has ${this.#count} entries`);
    return (this.#newest - age) & (this.#names.length - 1);
  }

  /** Evicts entries as needed and inserts the field. An entry larger than the table only empties it (§4.4). */
  #insert(name: string, value: string): void {
    this.#version++;
    const size = name.length + value.length + FIELD_OVERHEAD;
    this.#size += size;
    this.#evict(size);
    if (size > this.#maxSize) {
      this.#size -= size;
      return;
    }
    if (this.#count === this.#names.length) this.#grow();
    this.#newest = (this.#newest + 1) & (this.#names.length - 1);
    this.#names[this.#newest] = name;
    this.#values[this.#newest] = value;
    this.#count++;
  }

  /** Evicts the oldest entries until the table fits. `incoming` is the size of an entry that `#size` counts but that is not stored yet. */
  #evict(incoming = 0): void {
    while (this.#size > this.#maxSize && this.#count > 0) {
      const oldest = (this.#newest - this.#count + 1) & (this.#names.length - 1);
      this.#size -= (this.#names[oldest] as string).length + (this.#values[oldest] as string).length + FIELD_OVERHEAD;
      this.#names[oldest] = '';
      this.#values[oldest] = '';
      this.#count--;
    }
    assert(this.#count > 0 || this.#size === incoming, 'dynamic table size must equal the sum of its entry sizes');
  }

  #grow(): void {
    const names = new Array<string>(this.#count * 2).fill('');
    const values = [...names];
    for (let i = 0; i < this.#count; i++) {
      const from = (this.#newest - this.#count + 1 + i) & (this.#count - 1);
      names[i] = this.#names[from] as string;
      values[i] = this.#values[from] as string;
    }
    this.#names = names;
    this.#values = values;
    this.#newest = this.#count - 1;
  }

  /** Reads a prefix-coded integer (§5.1). `mask` selects the prefix bits of the first byte. */
  #readInteger(mask: number): number {
    let value = (this.#bytes[this.#at++] as number) & mask;
    if (value < mask) return value;
    for (let shift = 0; ; shift += 7) {
      if (this.#at >= this.#end) throw compressionError('truncated integer');
      const byte = this.#bytes[this.#at++] as number;
      value += (byte & 0x7f) * 2 ** shift;
      if (value > MAX_INTEGER || shift > 28) throw compressionError('integer too large');
      if (byte < 0x80) return value;
    }
  }

  #readString(): string {
    if (this.#at >= this.#end) throw compressionError('missing string literal');
    const isHuffman = (this.#bytes[this.#at] as number) >= 0x80;
    const length = this.#readInteger(0x7f);
    const from = this.#at;
    if (length > this.#end - from) throw compressionError('string literal is longer than its field block');
    this.#at += length;
    if (!isHuffman) return latin1(this.#bytes, from, from + length);
    // The shortest Huffman code has 5 bits, which bounds the decoded length.
    const maxLength = ((length * 8) / 5) | 0;
    const out = maxLength <= scratch.length ? scratch : new Uint8Array(maxLength);
    return latin1(out, 0, huffmanDecode(this.#bytes, from, from + length, out));
  }
}

/**
 * Decodes Latin-1. Most strings are short, and building them eight characters at a time is the fastest method that
 * needs no host API.
 */
function latin1(bytes: Uint8Array, from: number, to: number): string {
  let text = '';
  for (; to - from > 256; from += 256) text += String.fromCharCode.apply(null, bytes.subarray(from, from + 256) as unknown as number[]);
  const char = (i: number): number => bytes[from + i] as number;
  for (; to - from >= 8; from += 8) text += String.fromCharCode(char(0), char(1), char(2), char(3), char(4), char(5), char(6), char(7));
  for (; from < to; from++) text += characters[bytes[from] as number];
  return text;
}
