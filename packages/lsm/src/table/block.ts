// A data block in memory: its bytes and, from its second search on, an index of abbreviated keys.
//
// Without that index, a search does a binary search of the restart points and then a linear scan, touching about a
// dozen scattered cache lines. The index is one contiguous array with a number per entry, which combines the first key
// bytes after the block's common prefix with the entry's offset. A search reads a few of these numbers and usually goes
// straight to the right entry. The index adds about a tenth to the size of the block, so it is not built for blocks
// that are searched only once.
import { EMPTY, readUint32 } from '@distrokv/base';
import { CacheEntry } from './block-cache.ts';
import type { BufferPool } from './buffer-pool.ts';
import { type LsmError, corrupt } from '../errors.ts';
import { abbrevLowerBound, abbreviateKey } from '../keys/abbreviated-keys.ts';

/**
 * An abbreviated key and its entry's offset are packed as abbreviation × 2²⁰ + offset, which sorts like the
 * abbreviation.
 */
const OFFSETS = 2 ** 20;
/** Larger blocks get no abbreviated keys, because their offsets would not fit. */
export const MAX_ABBREV_BLOCK_BYTES: number = OFFSETS;
/** The key bytes per abbreviation. Together with the offset, they still fit exactly in a double. */
const ABBREV_BYTES = 4;
/** The block's common key prefix is stored as numbers of this many bytes each. */
const PREFIX_CHUNK_BYTES = 6;
/** The approximate overhead of a typed array beyond its elements. */
const ARRAY_BYTES = 200;
/** If more entries than this share an abbreviated key, a search by restart points is faster. */
const MAX_EQUAL_ABBREVS = 16;

/** A data block in memory. It remembers its file and offset for error messages. */
export class Block extends CacheEntry {
  /** The payload, possibly followed by unrelated bytes. */
  bytes: Uint8Array = EMPTY;
  /** The offset at which the entries end and the restart array begins. */
  restartsAt = 0;
  restartCount = 0;
  /** Whether the block has been searched before. */
  isSearched = false;
  /**
   * Counters for row-cache/block-promotion.ts: the point lookups that the block served, and how many of its keys
   * entered the row cache individually. They apply to the row cache epoch `countedFor`.
   */
  gets = 0;
  rows = 0;
  countedFor = -1;
  /** The number of abbreviated keys. */
  entries = 0;
  /**
   * The chunks of the common prefix, followed by one number per entry. The array may be left over from a previous
   * block, and longer than needed.
   */
  #abbrevs: Float64Array = NO_ABBREVS;
  /** The used length of `#abbrevs`, or 0 if the abbreviated keys have not been built. */
  #abbrevsEnd = 0;
  #prefix = 0;
  #prefixChunks = 0;
  #path = '';
  #offset = 0;

  /** Creates a block from `bytes[0, length)`. Throws LsmError `corrupt` if the restart array is invalid. */
  static of(bytes: Uint8Array, path: string, offset: number, length: number = bytes.length): Block {
    return new Block().fill(bytes, path, offset, length);
  }

  /**
   * Reinitializes this object as the block `bytes[0, length)`. Throws LsmError `corrupt` if the restart array is
   * invalid.
   */
  fill(bytes: Uint8Array, path: string, offset: number, length: number): this {
    this.used = false;
    this.isSearched = false;
    this.countedFor = -1;
    this.entries = 0;
    this.#abbrevsEnd = 0;
    this.bytes = bytes;
    this.#path = path;
    this.#offset = offset;
    const count = length < 4 ? 0 : readUint32(bytes, length - 4);
    this.restartCount = count;
    this.restartsAt = length - 4 - count * 4;
    if (count === 0 || this.restartsAt <= 0) throw this.corruptAt(length, `invalid number of restart points in block: ${count}`);
    for (let i = 0, previous = -1; i < count; i++) {
      const restart = this.restart(i);
      if (restart <= previous || restart >= this.restartsAt || (i === 0 && restart !== 0))
        throw this.corruptAt(restart, 'block restart point is out of order');
      previous = restart;
    }
    return this;
  }

  protected override onRecycled(pool: BufferPool): void {
    pool.releaseBlock(this);
  }

  restart(index: number): number {
    return readUint32(this.bytes, this.restartsAt + index * 4);
  }

  /** Returns the index of the last restart point before offset `at`, which must be greater than 0. */
  restartBefore(at: number): number {
    let low = 0;
    let high = this.restartCount - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.restart(middle) < at) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  corruptAt(at: number, reason: string): LsmError {
    return corrupt(this.#path, this.#offset + at, reason);
  }

  get hasAbbrevs(): boolean {
    return this.#abbrevsEnd > 0;
  }

  override get memoryBytes(): number {
    return super.memoryBytes + bytesOf(this.#abbrevs);
  }

  /** Allocates the abbreviated keys. All keys in the block share the first `prefix` bytes of `first`. */
  initAbbrevs(first: Uint8Array, prefix: number, entries: number): void {
    const chunks = Math.ceil(prefix / PREFIX_CHUNK_BYTES);
    const end = chunks + entries;
    const previous = this.#abbrevs;
    const abbrevs = previous.length < end ? new Float64Array(end) : previous;
    for (let i = 0; i < chunks; i++) abbrevs[i] = prefixChunk(first, i, prefix);
    this.#abbrevs = abbrevs;
    this.#abbrevsEnd = end;
    this.#prefix = prefix;
    this.#prefixChunks = chunks;
    this.entries = entries;
    if (abbrevs !== previous) this.grow(bytesOf(abbrevs) - bytesOf(previous));
  }

  /** Stores the abbreviated key of the entry at `offset`. */
  setAbbrev(entry: number, key: Uint8Array, keyEnd: number, offset: number): void {
    this.#abbrevs[this.#prefixChunks + entry] = this.#abbreviate(key, keyEnd) + offset;
  }

  /**
   * Returns the index of the first entry that may be at or after the key; all earlier entries sort before it. Returns
   * −1 if there are no abbreviated keys or they cannot narrow the search.
   */
  searchAbbrevs(key: Uint8Array, keyEnd: number): number {
    const abbrevs = this.#abbrevs;
    const prefix = this.#prefix;
    const end = this.#abbrevsEnd;
    if (end === 0 || keyEnd < prefix) return -1;
    const chunks = this.#prefixChunks;
    for (let i = 0; i < chunks; i++) if (abbrevs[i] !== prefixChunk(key, i, prefix)) return -1;
    const abbrev = this.#abbreviate(key, keyEnd);
    const low = abbrevLowerBound(abbrevs, chunks, end, abbrev);
    // If the entry this far ahead still has the same abbreviation, too many entries tie.
    const many = low + MAX_EQUAL_ABBREVS;
    return many < end && (abbrevs[many] as number) < abbrev + OFFSETS ? -1 : low - chunks;
  }

  /**
   * Returns the offset of an entry. The result is coerced to int32, so that V8 does not treat offsets derived from it
   * as doubles.
   */
  entryOffset(entry: number): number {
    const number = this.#abbrevs[this.#prefixChunks + entry] as number;
    // `%` on doubles compiles to a function call.
    return (number - Math.floor(number / OFFSETS) * OFFSETS) | 0;
  }

  /** Abbreviates a key that has the block's common prefix, and packs it with offset 0. */
  #abbreviate(key: Uint8Array, keyEnd: number): number {
    const at = this.#prefix;
    // `abbreviateKey` pads a short key with zeros to six bytes, and the division drops the last two.
    if (at + ABBREV_BYTES > keyEnd) return Math.floor(abbreviateKey(key, at, keyEnd) / 2 ** 16) * OFFSETS;
    const low = ((key[at + 1] as number) << 16) | ((key[at + 2] as number) << 8) | (key[at + 3] as number);
    return ((key[at] as number) * 2 ** 24 + low) * OFFSETS;
  }
}

const NO_ABBREVS = new Float64Array(0);

/** Returns the approximate memory used by the abbreviated keys. */
function bytesOf(abbrevs: Float64Array): number {
  return abbrevs.length === 0 ? 0 : abbrevs.byteLength + ARRAY_BYTES;
}

/** Returns chunk `i` of the first `prefix` bytes of a key, which must be at least that long. */
function prefixChunk(key: Uint8Array, i: number, prefix: number): number {
  const at = i * PREFIX_CHUNK_BYTES;
  return abbreviateKey(key, at, at + PREFIX_CHUNK_BYTES < prefix ? at + PREFIX_CHUNK_BYTES : prefix);
}
