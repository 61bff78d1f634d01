// Builds an SSTable data block with prefix compression, as in LevelDB. Adjacent keys usually share a prefix, so each
// entry stores only the suffix that differs from the previous key. Every 16th entry is a *restart point* that stores
// its key in full, and the list of restart points at the end of the block allows a binary search.
//
//   entry  shared varint | unshared varint | version varint | (value length × 2 + kind) varint
//          | key suffix | value
//   block  entries | uint32 offset of each restart point | uint32 number of restart points
//
// Kind 1 marks a tombstone if the length is 0, and otherwise a handle in place of the value (value-format.ts).
// packages/lsm/FORMAT.md specifies the format in full.
import { MAX_VARINT_BYTES, assert, commonPrefix, copyRange, ensureCapacity, writeUint32, writeVarint } from '@distrokv/base';
import type { CursorEntry, StoredValue } from '../keys/cursor.ts';

const RESTART_INTERVAL = 16;

export class BlockBuilder {
  #bytes: Uint8Array;
  #length = 0;
  #sinceRestart = 0;
  readonly #restarts: number[] = [];
  #lastKey: Uint8Array = new Uint8Array(64);
  #lastKeyLength = 0;
  #lastVersion = 0;
  entries = 0;

  constructor(bytes: number) {
    this.#bytes = new Uint8Array(bytes + 1024);
  }

  /** The current size of the block, including the restart array. */
  get byteLength(): number {
    return this.#length + this.#restarts.length * 4 + 4;
  }

  /** The last key added, and its version. */
  get lastKey(): Uint8Array {
    return this.#lastKey.subarray(0, this.#lastKeyLength);
  }

  get lastVersion(): number {
    return this.#lastVersion;
  }

  /**
   * Adds the cursor's current key and version, which must sort after all earlier ones, with `value`. Returns whether
   * the key differs from the previous entry's.
   */
  add(cursor: CursorEntry, value: StoredValue = cursor): boolean {
    const { keyBytes, keyStart, keyEnd } = cursor;
    const { valueStart, valueEnd } = value;
    const keyLength = keyEnd - keyStart;
    const common = commonPrefix(keyBytes, keyStart, keyEnd, this.#lastKey, 0, this.#lastKeyLength);
    const isNewKey = common < keyLength || keyLength !== this.#lastKeyLength;
    assert(this.#isAfterLast(cursor, common), 'table entries must be added in ascending order');
    let shared = common;
    if (this.entries === 0 || this.#sinceRestart === RESTART_INTERVAL) {
      this.#restarts.push(this.#length);
      this.#sinceRestart = 0;
      shared = 0;
    }
    this.#bytes = ensureCapacity(
      this.#bytes,
      this.#length,
      this.#length + 4 * MAX_VARINT_BYTES + keyLength - shared + valueEnd - valueStart,
    );
    const bytes = this.#bytes;
    let at = writeVarint(bytes, this.#length, shared);
    at = writeVarint(bytes, at, keyLength - shared);
    at = writeVarint(bytes, at, cursor.version);
    at = writeVarint(bytes, at, (valueEnd - valueStart) * 2 + (value.tombstone || value.separated ? 1 : 0));
    at = copyRange(keyBytes, keyStart + shared, keyEnd, bytes, at);
    this.#length = copyRange(value.valueBytes, valueStart, valueEnd, bytes, at);
    this.#lastKey = ensureCapacity(this.#lastKey, common, keyLength);
    copyRange(keyBytes, keyStart + common, keyEnd, this.#lastKey, common);
    this.#lastKeyLength = keyLength;
    this.#lastVersion = cursor.version;
    this.#sinceRestart++;
    this.entries++;
    return isNewKey;
  }

  /** Returns whether the entry sorts after the previous one, given that their keys share `common` bytes. */
  #isAfterLast({ keyBytes, keyStart, keyEnd, version }: CursorEntry, common: number): boolean {
    const isAtEnd = keyStart + common === keyEnd;
    if (common === this.#lastKeyLength) return !isAtEnd || this.#lastKeyLength === 0 || version < this.#lastVersion;
    return !isAtEnd && (keyBytes[keyStart + common] as number) > (this.#lastKey[common] as number);
  }

  /**
   * Returns the finished block, which is valid until the next `add`. The builder starts a new block but remembers the
   * last key.
   */
  finish(): Uint8Array {
    this.#bytes = ensureCapacity(this.#bytes, this.#length, this.byteLength);
    let at = this.#length;
    for (const restart of this.#restarts) at = writeUint32(this.#bytes, at, restart);
    at = writeUint32(this.#bytes, at, this.#restarts.length);
    this.#length = 0;
    this.#restarts.length = 0;
    this.#sinceRestart = 0;
    this.entries = 0;
    return this.#bytes.subarray(0, at);
  }
}
