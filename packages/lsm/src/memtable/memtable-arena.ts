// The arena that stores a memtable's entries. Entries are appended to one SharedArrayBuffer and are immutable once
// published. The garbage collector sees a single object however many entries there are, and a worker thread can read
// them in place.
//
// An entry is identified by its *ref*, the index of its first 32-bit word. Refs increase with every write, so a reader
// gets a snapshot by remembering the end of the arena and ignoring refs from there on.
//
//   word 0      key length
//   word 1      value length, or −1 for a tombstone
//   words 2, 3  version, low and high half
//   then        key bytes | value bytes | zero padding to a word boundary
//
// WAL records (write/batch.ts) hold entries in the same little-endian layout, so they are copied in without conversion.
import { assert, compareRanges, copyRange, writeUint32, writeUint64 } from '@distrokv/base';
import { allocatePages } from '../pages.ts';
import type { PendingEntry } from './pending-entry.ts';

const ENTRY_WORDS = 4;
/** The size of the header that precedes an entry's key. */
export const ENTRY_BYTES: number = ENTRY_WORDS * 4;
/**
 * A reserved keyspace id that marks a range tombstone. The rest of the entry's key is the start of the range, and its
 * value is the end. Both are internal keys.
 */
export const RANGE_DELETE_ID = 0;
/** Keeps word indexes within V8's small integer (Smi) range. */
const MAX_WORDS = 0x3fff_ffff;

assert(new Uint8Array(Uint16Array.of(1).buffer)[0] === 1, 'the storage engine requires a little-endian CPU');

/** Returns the end offset of an entry that starts at byte `at`. */
export function entryEnd(at: number, keyLength: number, valueLength: number): number {
  return at + ENTRY_BYTES + ((keyLength + valueLength + 3) & ~3);
}

export function writeEntryHeader(into: Uint8Array, at: number, keyLength: number, valueLength: number, version: number): void {
  writeUint32(into, at, keyLength);
  writeUint32(into, at + 4, valueLength);
  writeUint64(into, at + 8, version);
}

export class Arena {
  /**
   * The arena as bytes. `keyStart`, `keyEnd` and `valueEnd` return offsets into it. It is replaced when the arena
   * grows.
   */
  bytes: Uint8Array;
  #words: Int32Array;
  /** The number of words in use, which is also the ref of the next entry. */
  end = 0;

  /** Wraps a buffer whose first `end` words hold entries. `end` is 0 for a new arena. */
  constructor(buffer: SharedArrayBuffer, end: number) {
    this.#words = new Int32Array(buffer, 0, buffer.byteLength / 4);
    this.bytes = new Uint8Array(buffer, 0, buffer.byteLength);
    this.end = end;
  }

  get buffer(): SharedArrayBuffer {
    return this.#words.buffer as SharedArrayBuffer;
  }

  append(entry: PendingEntry): number {
    const { keyLength: userKeyLength, valueLength } = entry;
    const keyLength = 1 + userKeyLength;
    const ref = this.end;
    const end = ref + ENTRY_WORDS + ((keyLength + valueLength + 3) >>> 2);
    if (end > this.#words.length) this.#grow(end);
    this.end = end;
    const words = this.#words;
    words[ref] = keyLength;
    words[ref + 1] = entry.isTombstone ? -1 : valueLength;
    this.setVersion(ref, entry.version);
    let at = (ref + ENTRY_WORDS) * 4;
    this.bytes[at++] = entry.id;
    at = copyRange(entry.key, entry.keyStart, entry.keyEnd, this.bytes, at);
    at = copyRange(entry.head, 0, entry.headEnd, this.bytes, at);
    copyRange(entry.rest, entry.restStart, entry.restEnd, this.bytes, at);
    return ref;
  }

  /**
   * Appends the encoded entries in `bytes` from `start` on, without validation. Use `endOf` to validate each of them.
   */
  appendAll(bytes: Uint8Array, start: number): void {
    const end = this.end + ((bytes.length - start + 3) >>> 2);
    if (end > this.#words.length) this.#grow(end);
    copyRange(bytes, start, bytes.length, this.bytes, this.end * 4);
    this.end = end;
  }

  /** Returns the ref that follows the entry at `ref`, or undefined if the entry's lengths are invalid. */
  endOf(ref: number): number | undefined {
    if (ref + ENTRY_WORDS > this.end) return undefined;
    const keyLength = this.#words[ref] as number;
    const valueLength = this.#words[ref + 1] as number;
    const available = (this.end - ref - ENTRY_WORDS) * 4;
    if (keyLength < 1 || keyLength > available || valueLength < -1 || valueLength > available - keyLength) return undefined;
    return ref + ENTRY_WORDS + ((keyLength + Math.max(0, valueLength) + 3) >>> 2);
  }

  setVersion(ref: number, version: number): void {
    this.#words[ref + 2] = version;
    this.#words[ref + 3] = Math.floor(version / 0x1_0000_0000);
  }

  keyStart(ref: number): number {
    return (ref + ENTRY_WORDS) * 4;
  }

  keyEnd(ref: number): number {
    return (ref + ENTRY_WORDS) * 4 + (this.#words[ref] as number);
  }

  valueEnd(ref: number): number {
    return this.keyEnd(ref) + Math.max(0, this.#words[ref + 1] as number);
  }

  isTombstone(ref: number): boolean {
    return (this.#words[ref + 1] as number) < 0;
  }

  version(ref: number): number {
    return ((this.#words[ref + 3] as number) >>> 0) * 0x1_0000_0000 + ((this.#words[ref + 2] as number) >>> 0);
  }

  /** Compares the entry's key with another key, like `compareRanges`. The first `skip` bytes of both must be equal. */
  compareKey(ref: number, skip: number, key: Uint8Array, keyStart: number, keyEnd: number): number {
    return compareRanges(this.bytes, this.keyStart(ref) + skip, this.keyEnd(ref), key, keyStart + skip, keyEnd);
  }

  #grow(words: number): void {
    assert(words <= MAX_WORDS, 'a memtable must be smaller than 4 GiB');
    // Grow by half instead of doubling. Usually only the last write group overflows, and an arena that stays near its
    // nominal size can be recycled for the next memtable.
    const length = Math.max(words, Math.min(Math.ceil(this.#words.length * 1.5), MAX_WORDS));
    const larger = new Int32Array(allocatePages(length * 4), 0, length);
    larger.set(this.#words);
    this.#words = larger;
    this.bytes = new Uint8Array(larger.buffer, 0, larger.byteLength);
  }
}
