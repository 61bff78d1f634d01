// Reassembles a field block from a HEADERS frame and its CONTINUATION frames (RFC 9113 §4.3), limits its size, decodes
// it and validates the result.
//
// Most requests of a gRPC client have identical headers, so recently decoded blocks are cached. A block with the same
// bytes as a cached one skips decoding and validation, provided that the HPACK dynamic table has not changed since.
import { equalRanges } from '@distrokv/base';
import { ErrorCode } from './constants.ts';
import { Http2Error } from './errors.ts';
import { checkHeaderList, type HeaderCheck, type HeaderKind } from './header-validation.ts';
import { HpackDecoder } from './hpack-decoder.ts';
import type { Limits } from './options.ts';
import type { HeaderList } from './header-list.ts';

/** A decoded and validated field block. */
export interface FieldBlock {
  readonly list: HeaderList;
  /** Whether the block exceeded the size or field count limit, in which case `list` is truncated. */
  readonly tooLarge: boolean;
  readonly check: HeaderCheck;
}

interface CacheEntry {
  readonly version: number;
  readonly kind: HeaderKind;
  readonly bytes: Uint8Array;
  readonly block: FieldBlock;
}

const CACHE_ENTRIES = 8;
const MAX_CACHED_BLOCK_BYTES = 256;

export class FieldBlockReader {
  readonly decoder: HpackDecoder;
  readonly #maxBytes: number;
  /** The fragments received so far of a block that spans several frames. */
  #fragments: Uint8Array | undefined;
  #length = 0;
  readonly #cache: CacheEntry[] = [];
  #nextCacheSlot = 0;
  /**
   * Hashes of recently seen blocks. A block is cached only on its second occurrence, so one-off blocks evict nothing.
   */
  readonly #seenHashes: number[] = [];
  #nextHashSlot = 0;

  constructor(limits: Limits) {
    this.decoder = new HpackDecoder(limits.headerTableBytes, limits);
    this.#maxBytes = limits.maxHeaderListBytes * 4;
  }

  /**
   * Buffers a field block fragment. Throws ENHANCE_YOUR_CALM if the block grows beyond four times `maxHeaderListBytes`.
   */
  append(bytes: Uint8Array, from: number, to: number): void {
    const length = this.#length + to - from;
    if (length > this.#maxBytes) throw Http2Error.protocol(ErrorCode.enhanceYourCalm, `field block exceeds ${this.#maxBytes} bytes`);
    if (this.#fragments === undefined || this.#fragments.length < length) {
      const larger = new Uint8Array(Math.min(Math.max(length * 2, 512), this.#maxBytes));
      if (this.#fragments !== undefined) larger.set(this.#fragments.subarray(0, this.#length));
      this.#fragments = larger;
    }
    this.#fragments.set(bytes.subarray(from, to), this.#length);
    this.#length = length;
  }

  /**
   * Takes the last fragment and returns the decoded block. Throws COMPRESSION_ERROR for invalid HPACK, and
   * ENHANCE_YOUR_CALM if the block or the decoded list exceeds four times `maxHeaderListBytes`.
   */
  finish(bytes: Uint8Array, from: number, to: number, kind: HeaderKind): FieldBlock {
    if (this.#fragments === undefined) return this.#decode(bytes, from, to, kind);
    this.append(bytes, from, to);
    const assembled = this.#fragments;
    const length = this.#length;
    this.#fragments = undefined;
    this.#length = 0;
    return this.#decode(assembled, 0, length, kind);
  }

  #decode(bytes: Uint8Array, from: number, to: number, kind: HeaderKind): FieldBlock {
    const version = this.decoder.version;
    // `equalRanges` compares backward, and the fields that differ between requests usually come last.
    for (const cached of this.#cache) {
      if (cached.version === version && cached.kind === kind && equalRanges(cached.bytes, 0, cached.bytes.length, bytes, from, to))
        return cached.block;
    }
    const list = this.decoder.decode(bytes, from, to);
    const { tooLarge, listBytes } = this.decoder;
    if (listBytes > this.#maxBytes) throw Http2Error.protocol(ErrorCode.enhanceYourCalm, `header list too large: ${listBytes} bytes`);
    const block = { list, tooLarge, check: checkHeaderList(list, kind) };
    if (this.decoder.version === version && to - from <= MAX_CACHED_BLOCK_BYTES && this.#seenBefore(hashOf(bytes, from, to))) {
      this.#cache[this.#nextCacheSlot] = { version, kind, bytes: bytes.slice(from, to), block };
      this.#nextCacheSlot = (this.#nextCacheSlot + 1) % CACHE_ENTRIES;
    }
    return block;
  }

  #seenBefore(hash: number): boolean {
    if (this.#seenHashes.includes(hash)) return true;
    this.#seenHashes[this.#nextHashSlot] = hash;
    this.#nextHashSlot = (this.#nextHashSlot + 1) % CACHE_ENTRIES;
    return false;
  }
}

/** Computes the 32-bit FNV-1a hash. */
function hashOf(bytes: Uint8Array, from: number, to: number): number {
  let hash = 0x811c9dc5;
  for (let i = from; i < to; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  return hash;
}
