// The HPACK encoder (RFC 7541). See hpack-decoder.ts for an introduction to the format.
//
// HPACK lets the encoder decide which fields to index. This one adds only the fields of a `HeaderBlock`, which is
// reused across many calls, and only while the dynamic table has free space. It never evicts an entry to insert
// another, so the table soon stops changing. From then on a `HeaderBlock` always encodes to the same few bytes, which
// are cached.
//
// Other fields, such as a per-call timeout, are sent as an index if a table already has them and as literals otherwise.
// The trade-off is that a `HeaderBlock` first used after the table is full is never indexed.
import { HeaderBlock } from './header-block.ts';
import { FIELD_OVERHEAD, INITIAL_TABLE_BYTES, STATIC_FIELDS, staticNames, staticValues } from './hpack-static-table.ts';
import { huffmanEncode, huffmanLength } from './huffman.ts';
import type { HeaderList } from './header-list.ts';

interface CachedEncoding {
  readonly version: number;
  readonly bytes: Uint8Array;
}

/**
 * Fields that carry credentials. They are sent as never-indexed literals, which intermediaries must not index either
 * (§7.1.3).
 */
const sensitiveNames = new Set(['authorization', 'proxy-authorization', 'cookie', 'set-cookie']);
const MAX_CACHED_BLOCKS = 256;
const EMPTY: HeaderList = [];
/** Enough room for two dynamic table size updates. */
const SIZE_UPDATES_BYTES = 12;
/** Enough room for the integers of one field: an index, and the lengths of the name and of the value. */
const FIELD_INTEGERS_BYTES = 24;

/**
 * The output buffer, which grows to fit the largest block. All encoders share it, because none uses it beyond a single
 * call.
 */
let out = new Uint8Array(1024);

/** Static table indexes by name and value, and by name alone. */
const staticFields = new Map<string, Map<string, number>>();
const staticByName = new Map<string, number>();
for (let index = STATIC_FIELDS; index > 0; index--) {
  const name = staticNames[index] as string;
  const values = staticFields.get(name) ?? new Map<string, number>();
  values.set(staticValues[index] as string, index);
  staticFields.set(name, values);
  staticByName.set(name, index);
}

export class HpackEncoder {
  /** The local upper bound on the table size, whatever the peer allows. */
  readonly #sizeCap: number;
  #maxSize: number;
  #size = 0;
  /** The dynamic table, oldest entry first. `#fields` and `#names` map to an entry's insertion sequence number. */
  #entries: { readonly name: string; readonly value: string }[] = [];
  #insertCount = 0;
  #fields = new Map<string, Map<string, number>>();
  #names = new Map<string, number>();
  /** The smallest table size since the last block, or undefined if no size update is pending. */
  #minPendingSize: number | undefined;
  /** Changes whenever the dynamic table does, which invalidates the cached encodings. */
  #version = 0;
  readonly #cache = new Map<HeaderBlock, CachedEncoding>();
  #at = 0;

  constructor(maxTableBytes: number) {
    this.#sizeCap = maxTableBytes;
    this.#maxSize = Math.min(INITIAL_TABLE_BYTES, maxTableBytes);
    if (this.#maxSize < INITIAL_TABLE_BYTES) this.#minPendingSize = this.#maxSize;
  }

  get tableBytes(): number {
    return this.#size;
  }

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. The next block signals the resulting table size (§4.2). */
  setLimit(bytes: number): void {
    const size = Math.min(bytes, this.#sizeCap);
    if (size === this.#maxSize) return;
    this.#maxSize = size;
    this.#minPendingSize = Math.min(this.#minPendingSize ?? size, size);
    this.#version++;
    while (this.#size > this.#minPendingSize) this.#evict();
  }

  /** Encodes `headers` followed by `extra`. The result is borrowed: it is valid until the next call on any encoder. */
  encode(headers: HeaderBlock | HeaderList, extra: HeaderList = EMPTY): Uint8Array {
    if (headers instanceof HeaderBlock && extra.length === 0 && this.#minPendingSize === undefined) {
      const cached = this.#cache.get(headers);
      if (cached !== undefined && cached.version === this.#version) return cached.bytes;
    }
    this.#at = 0;
    if (this.#minPendingSize !== undefined) this.#writeSizeUpdates(this.#minPendingSize);
    if (headers instanceof HeaderBlock) this.#writeBlock(headers);
    else this.#writeFields(headers, false);
    this.#writeFields(extra, false);
    return out.subarray(0, this.#at);
  }

  #writeBlock(block: HeaderBlock): void {
    const cached = this.#cache.get(block);
    if (cached !== undefined && cached.version === this.#version) {
      this.#reserve(cached.bytes.length);
      out.set(cached.bytes, this.#at);
      this.#at += cached.bytes.length;
      return;
    }
    const from = this.#at;
    const version = this.#version;
    this.#writeFields(block.list, true);
    if (this.#version !== version) return; // These bytes insert table entries, so they cannot be sent a second time.
    if (this.#cache.size >= MAX_CACHED_BLOCKS) this.#cache.clear();
    this.#cache.set(block, { version, bytes: out.slice(from, this.#at) });
  }

  #writeSizeUpdates(minSize: number): void {
    this.#reserve(SIZE_UPDATES_BYTES);
    if (minSize < this.#maxSize) this.#writeInteger(0x20, 0x1f, minSize);
    this.#writeInteger(0x20, 0x1f, this.#maxSize);
    this.#minPendingSize = undefined;
  }

  #writeFields(list: HeaderList, addToTable: boolean): void {
    for (let i = 0; i < list.length; i += 2) this.#writeField(list[i] as string, list[i + 1] as string, addToTable);
  }

  #writeField(name: string, value: string, addToTable: boolean): void {
    this.#reserve(name.length + value.length + FIELD_INTEGERS_BYTES);
    const index = staticFields.get(name)?.get(value) ?? this.#indexOf(this.#fields.get(name)?.get(value));
    if (index !== undefined) {
      this.#writeInteger(0x80, 0x7f, index);
      return;
    }
    const nameIndex = staticByName.get(name) ?? this.#indexOf(this.#names.get(name)) ?? 0;
    const size = name.length + value.length + FIELD_OVERHEAD;
    const isSensitive = sensitiveNames.has(name);
    const insert = addToTable && !isSensitive && this.#size + size <= this.#maxSize;
    if (insert) this.#writeInteger(0x40, 0x3f, nameIndex);
    else this.#writeInteger(isSensitive ? 0x10 : 0, 0x0f, nameIndex);
    if (nameIndex === 0) this.#writeString(name);
    this.#writeString(value);
    if (insert) this.#insert(name, value, size);
  }

  /** Converts an insertion sequence number to the entry's current HPACK index. */
  #indexOf(sequence: number | undefined): number | undefined {
    return sequence === undefined ? undefined : STATIC_FIELDS + this.#insertCount - sequence;
  }

  #insert(name: string, value: string, size: number): void {
    const sequence = this.#insertCount++;
    const values = this.#fields.get(name) ?? new Map<string, number>();
    values.set(value, sequence);
    this.#fields.set(name, values);
    this.#names.set(name, sequence);
    this.#entries.push({ name, value });
    this.#size += size;
    this.#version++;
  }

  /** Evicts the oldest entry. This happens only when the peer shrinks the table. */
  #evict(): void {
    const { name, value } = this.#entries.shift() as { readonly name: string; readonly value: string };
    const sequence = this.#insertCount - this.#entries.length - 1;
    this.#size -= name.length + value.length + FIELD_OVERHEAD;
    const values = this.#fields.get(name);
    if (values?.get(value) === sequence) values.delete(value);
    if (values?.size === 0) this.#fields.delete(name);
    if (this.#names.get(name) === sequence) this.#names.delete(name);
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= out.length) return;
    const larger = new Uint8Array(2 * (this.#at + bytes));
    larger.set(out.subarray(0, this.#at));
    out = larger;
  }

  /**
   * Writes a prefix-coded integer (§5.1), which starts in the bits `mask` of the first byte. `pattern` fills the higher bits. At the
   * start of a representation, it selects the form (§6): 0x80 is an indexed field, 0x40 a literal that is added to the table, 0x20 a
   * size update, 0x10 a literal that must never be indexed, and 0 any other literal.
   */
  #writeInteger(pattern: number, mask: number, value: number): void {
    if (value < mask) {
      out[this.#at++] = pattern | value;
      return;
    }
    out[this.#at++] = pattern | mask;
    value -= mask;
    for (; value >= 0x80; value >>>= 7) out[this.#at++] = (value & 0x7f) | 0x80;
    out[this.#at++] = value;
  }

  /** Writes a string literal (§5.2), Huffman-coded if that is shorter. */
  #writeString(text: string): void {
    const huffmanBytes = huffmanLength(text);
    if (huffmanBytes < text.length) {
      this.#writeInteger(0x80, 0x7f, huffmanBytes);
      this.#at = huffmanEncode(text, out, this.#at);
      return;
    }
    this.#writeInteger(0, 0x7f, text.length);
    for (let i = 0; i < text.length; i++) out[this.#at++] = text.charCodeAt(i);
  }
}
