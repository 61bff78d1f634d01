// The key metadata cache holds the record header (create revision, version and lease; see record.ts), the mod revision
// and the value length of recently written or compared keys. A put needs no more of the previous record, and neither do
// most compares, but fetching it from the engine may take an SSTable block read. Hits are exact: the full key is
// compared, and every change of a key updates the cache.
//
// The cache consists of two off-heap buffers, however many keys it holds. The first is a ring buffer. Entries are
// appended and wrap around at its end, so eviction is first in, first out. An existing entry is updated in place. Its
// layout is:
//
//   create_revision float64 | version float64 (0: no such key) | lease 8 bytes |
//   key length uint32 | value length uint32 | mod_revision float64 | key | padding to 8
//
// The second is a hash table whose buckets have four slots and fit in one CPU cache line. A slot holds the key's hash
// and the entry's position. Positions count all words ever appended, so a position also shows whether the ring has
// since overwritten the entry. Inserting into a full bucket replaces its oldest slot. The cache is cleared before
// positions outgrow 30 bits.
//
// Both buffers start small and double when the ring is full, up to the configured size, so a small or short-lived store
// uses little memory.
import { assert, copyRange, revision } from '@distrokv/base';
import { RecordHead } from '../storage/record.ts';

const WORD_BYTES = 8;
/** A right shift by this many bits divides by `WORD_BYTES`. */
const WORD_SHIFT = 3;
const SLOTS_PER_BUCKET = 4;
// The offsets of an entry's fields, in words. The create revision is at offset 0. `LENGTHS` has the key's and the value's length.
const VERSION = 1;
const LEASE = 2;
const LENGTHS = 3;
const MOD_REVISION = 4;
const HEADER_BYTES = 5 * WORD_BYTES;
/** Longer keys are not cached. */
const MAX_KEY_BYTES = 1024;
/**
 * The largest ring holds about 150,000 keys of 16 bytes, or 80,000 of 60 bytes. With a larger one, positions would not
 * fit V8's small integers.
 */
const MAX_RING_BYTES = 8 << 20;
const INITIAL_RING_BYTES = 64 << 10;
/** The ring bytes per hash table slot, which is about the size of an entry with a short key. */
const RING_BYTES_PER_SLOT = 32;
/** The cache is cleared after the ring has wrapped around this many times. */
const MAX_WRAPS = 1024;
/** A slot consists of a hash and a position. Position 0 marks an unused slot. */
const INTS_PER_SLOT = 2;
/** The result of `find` on a cache miss. */
export const NOT_CACHED = -1;

export class KeyMetadataCache {
  readonly #maxBytes: number;
  readonly #initialBytes: number;
  /** The size of the ring, in words. */
  #words = 0;
  // These four are views of the same ring. `#halves` addresses it in halves of a word, so its indexes are twice the word offsets.
  #numbers = new Float64Array(0);
  #leases = new BigInt64Array(0);
  #halves = new Int32Array(0);
  #bytes = new Uint8Array(0);
  /** The hash table. */
  #slots = new Int32Array(0);
  #bucketMask = 0;
  /** The position of the next entry. */
  #end = 1;

  /** `maxBytes` and `initialBytes` are the final and initial sizes of the ring. Both must be powers of two. */
  constructor(maxBytes: number = MAX_RING_BYTES, initialBytes: number = Math.min(maxBytes, INITIAL_RING_BYTES)) {
    assert(isPowerOfTwo(maxBytes) && isPowerOfTwo(initialBytes), 'ring sizes must be powers of two');
    assert(
      initialBytes >= 2 * MAX_KEY_BYTES && initialBytes <= maxBytes && maxBytes <= MAX_RING_BYTES,
      'ring sizes must be within the supported range',
    );
    this.#maxBytes = maxBytes;
    this.#initialBytes = initialBytes;
    this.#reset(initialBytes);
  }

  /** The current size of the ring. */
  get byteLength(): number {
    return this.#bytes.length;
  }

  /** Evicts all entries and returns to the initial size. Like `add`, it invalidates the offsets from `find`. */
  shrink(): void {
    if (this.byteLength > this.#initialBytes) this.#reset(this.#initialBytes);
  }

  /** Allocates an empty ring of the given size and its hash table. */
  #reset(bytes: number): void {
    const ring = new ArrayBuffer(bytes);
    this.#words = bytes / WORD_BYTES;
    this.#numbers = new Float64Array(ring);
    this.#leases = new BigInt64Array(ring);
    this.#halves = new Int32Array(ring);
    this.#bytes = new Uint8Array(ring);
    this.#slots = new Int32Array((bytes / RING_BYTES_PER_SLOT) * INTS_PER_SLOT);
    this.#bucketMask = bytes / RING_BYTES_PER_SLOT / SLOTS_PER_BUCKET - 1;
    this.#end = 1;
  }

  /**
   * Doubles the ring. It has not wrapped yet, so entries keep their positions. The largest resize takes about a
   * millisecond.
   */
  #grow(): void {
    const [bytes, slots, end] = [this.#bytes, this.#slots, this.#end];
    this.#reset(2 * bytes.length);
    this.#bytes.set(bytes);
    this.#end = end;
    for (let at = 0; at < slots.length; at += INTS_PER_SLOT)
      if (slots[at + 1] !== 0) this.#index(slots[at] as number, slots[at + 1] as number);
  }

  #index(hash: number, position: number): void {
    const at = this.#oldestSlot(this.#bucketOf(hash));
    this.#slots[at] = hash;
    this.#slots[at + 1] = position;
  }

  /**
   * Returns the word offset of the entry for the key `bytes[start, end)`, or `NOT_CACHED`. The offset is valid until
   * the next `add`.
   */
  find(bytes: Uint8Array, start: number, end: number): number {
    if (end - start > MAX_KEY_BYTES) return NOT_CACHED;
    const hash = loadKey(bytes, start, end);
    const slots = this.#slots;
    const oldest = this.#end - this.#words;
    let at = this.#bucketOf(hash);
    for (let slot = 0; slot < SLOTS_PER_BUCKET; slot++, at += INTS_PER_SLOT) {
      const position = slots[at + 1] as number;
      if (slots[at] !== hash || position < oldest || position === 0) continue;
      const word = position & (this.#words - 1);
      if (this.#hasLoadedKey(word, end - start)) return word;
    }
    return NOT_CACHED;
  }

  /** Yields a copy of every entry that has not been evicted. */
  *all(): Iterable<{ readonly key: Uint8Array; readonly head: RecordHead }> {
    for (let at = 0; at < this.#slots.length; at += INTS_PER_SLOT) {
      const position = this.#slots[at + 1] as number;
      if (position === 0 || position < this.#end - this.#words) continue;
      const word = position & (this.#words - 1);
      const keyAt = word * WORD_BYTES + HEADER_BYTES;
      const head = new RecordHead();
      this.read(word, head);
      yield { key: this.#bytes.slice(keyAt, keyAt + (this.#halves[(word + LENGTHS) * 2] as number)), head };
    }
  }

  /** Copies the entry at an offset from `find` into `head`. Version 0 means that the key does not exist. */
  read(word: number, head: RecordHead): void {
    head.createRevision = revision(toSmi(this.#numbers[word] as number));
    head.version = toSmi(this.#numbers[word + VERSION] as number);
    head.modRevision = toSmi(this.#numbers[word + MOD_REVISION] as number);
    const half = (word + LEASE) * 2;
    // Most keys have no lease, and reading a bigint allocates.
    const isLeased = this.#halves[half] !== 0 || this.#halves[half + 1] !== 0;
    head.lease = isLeased ? (this.#leases[word + LEASE] as bigint) : 0n;
    head.valueBytes = this.#halves[(word + LENGTHS) * 2 + 1] as number;
  }

  /** Overwrites the entry at an offset from `find`. */
  write(word: number, { createRevision, modRevision, version, lease, valueBytes }: RecordHead): void {
    this.#numbers[word] = createRevision;
    this.#numbers[word + VERSION] = version;
    this.#numbers[word + MOD_REVISION] = modRevision;
    this.#halves[(word + LENGTHS) * 2 + 1] = valueBytes;
    if (lease === 0n) {
      this.#halves[(word + LEASE) * 2] = 0;
      this.#halves[(word + LEASE) * 2 + 1] = 0;
    } else this.#leases[word + LEASE] = lease;
  }

  /** Adds an entry for a key that `find` did not find. */
  add(bytes: Uint8Array, start: number, end: number, head: RecordHead): void {
    const length = end - start;
    if (length > MAX_KEY_BYTES) return;
    // The size of the entry is rounded up to whole words.
    const position = this.#allocate((HEADER_BYTES + length + WORD_BYTES - 1) >>> WORD_SHIFT);
    const word = position & (this.#words - 1);
    this.write(word, head);
    this.#halves[(word + LENGTHS) * 2] = length;
    this.#index(loadKey(bytes, start, end), position);
    const keyAt = word * 2 + HEADER_BYTES / 4;
    for (let i = 0; 4 * i < length; i++) this.#halves[keyAt + i] = keyInts[i] as number;
  }

  /** Marks the key as deleted, if it is cached. */
  clear(key: Uint8Array): void {
    const word = this.find(key, 0, key.length);
    if (word !== NOT_CACHED) this.#numbers[word + VERSION] = 0;
  }

  /** Allocates contiguous words in the ring and returns their position. Any entries there are evicted. */
  #allocate(words: number): number {
    const left = this.#words - (this.#end & (this.#words - 1));
    // Grow on an exact fit too, because a ring that is filled to its last word would wrap without being noticed.
    if (left <= words && this.#bytes.length < this.#maxBytes) this.#grow();
    else if (left < words) this.#end += left;
    if (this.#end + words > MAX_WRAPS * this.#words) {
      this.#slots.fill(0);
      this.#end = 1;
    }
    const position = this.#end;
    this.#end += words;
    return position;
  }

  #bucketOf(hash: number): number {
    return (hash & this.#bucketMask) * (SLOTS_PER_BUCKET * INTS_PER_SLOT);
  }

  /** Returns the slot of a bucket that has the oldest entry. */
  #oldestSlot(bucket: number): number {
    const slots = this.#slots;
    let oldest = bucket;
    for (let at = bucket + INTS_PER_SLOT; at < bucket + SLOTS_PER_BUCKET * INTS_PER_SLOT; at += INTS_PER_SLOT)
      if ((slots[at + 1] as number) < (slots[oldest + 1] as number)) oldest = at;
    return oldest;
  }

  /** Returns whether the entry has the key that `loadKey` has last copied to `keyInts`. */
  #hasLoadedKey(word: number, length: number): boolean {
    const halves = this.#halves;
    if (halves[(word + LENGTHS) * 2] !== length) return false;
    const keyAt = word * 2 + HEADER_BYTES / 4;
    for (let i = 0; 4 * i < length; i++) if (halves[keyAt + i] !== keyInts[i]) return false;
    return true;
  }
}

/**
 * A number read from a Float64Array is boxed when it is stored in a field, unless V8 can see that it is a small integer
 * (Smi).
 */
function toSmi(n: number): number {
  const small = n | 0;
  return small === n ? small : n;
}

function isPowerOfTwo(n: number): boolean {
  return n > 0 && (n & (n - 1)) === 0;
}

/** The key of the current call, aligned and padded with zeros, so that it is hashed and compared four bytes at a time. */
const keyInts = new Int32Array(MAX_KEY_BYTES / 4 + 1);
const keyBytes = new Uint8Array(keyInts.buffer);

/** Copies a key to `keyInts`, and returns its hash. */
function loadKey(bytes: Uint8Array, start: number, end: number): number {
  const length = end - start;
  // Clear the integer in which the key ends, so that the bytes after the key are zeros.
  keyInts[length >>> 2] = 0;
  if (length === bytes.length) keyBytes.set(bytes);
  else copyRange(bytes, start, end, keyBytes, 0);
  let hash = length;
  for (let i = 0; 4 * i < length; i++) hash = mix(hash ^ (keyInts[i] as number));
  return mix(hash);
}

/** A multiplicative hash step. The factor is a prime close to 2^32 divided by the golden ratio. */
function mix(bits: number): number {
  const product = Math.imul(bits, 0x9e3779b1);
  return product ^ (product >>> 15);
}
