// Decodes the blocks that block-builder.ts writes. A block has passed its checksum by now, but its bytes are still
// untrusted: every length is checked before use, and an inconsistency is reported as corruption.
//
// This is the innermost loop of every read. It works on plain integers, does not allocate while it moves between
// entries, and reconstructs only the key of the entry at which a seek ends.
import { commonPrefix, compareRanges, copyRange, ensureCapacity } from '@distrokv/base';
import { type Block, MAX_ABBREV_BLOCK_BYTES } from './block.ts';
import type { Cursor } from '../keys/cursor.ts';

type EntryFields = Omit<Cursor, 'seek' | 'seekBefore' | 'next' | 'prev'>;

/** The value of `#slot` when the cursor is not iterating backward. */
const FORWARD = -1;
/**
 * Stands in for the length of a key that was skipped by an abbreviated key search. It exceeds every real key length.
 */
const ANY_LENGTH = 0x3fff_ffff;
/**
 * How many numbers are stored per entry of a decoded restart interval. They are the key start, key end, version, value
 * start, and (value end × 2 + kind bit).
 */
const SLOT_NUMBERS = 5;

/** Iterates over one block. Table cursors build on it and reuse it from block to block. */
export class BlockCursor implements EntryFields {
  valid = false;
  keyBytes: Uint8Array = new Uint8Array(64);
  keyStart = 0;
  keyEnd = 0;
  version = 0;
  tombstone = false;
  separated = false;
  valueBytes: Uint8Array = this.keyBytes;
  valueStart = 0;
  valueEnd = 0;
  #block: Block | undefined;
  /** The offset of the current entry. */
  #entryAt = 0;
  /** Holds the key during forward iteration. Each entry overwrites the suffix. */
  #keyBuffer: Uint8Array = this.keyBytes;
  // Fields of the entry header that was decoded last.
  #shared = 0;
  #unshared = 0;
  #keyAt = 0;
  #varintEnd = 0;
  // Prefix-compressed entries can only be decoded forward from a restart point. Backward iteration therefore decodes a
  // whole *restart interval* at once and then steps through its slots. The interval's keys are concatenated in
  // `#intervalKeys`.
  #restart = 0;
  #slot = FORWARD;
  #interval: number[] | undefined;
  #intervalKeys: Uint8Array | undefined;

  /**
   * Moves to the first entry of `block` at or after (key, version), or becomes invalid if there is none. Returns
   * whether that entry has the same key.
   *
   * The scan avoids comparing bytes twice. If the previous key differs from the target after `matched` bytes, an entry
   * that shares more than `matched` bytes with it differs at the same position and can be skipped.
   */
  seekInBlock(block: Block, key: Uint8Array, keyEnd: number, version: number): boolean {
    this.#enter(block);
    const bytes = block.bytes;
    const end = block.restartsAt;
    let at = end;
    // `matched` is the length of the prefix that the previous key shares with the target, and `length` is that key's length.
    let matched = 0;
    let length = 0;
    if (!block.hasAbbrevs && block.isSearched) this.#buildAbbrevs(block);
    const index = block.searchAbbrevs(key, keyEnd);
    if (index < 0) {
      block.isSearched = true;
      at = this.#findRestart(block, key, keyEnd, version);
    } else if (index < block.entries) {
      at = block.entryOffset(index);
      // The previous entry sorts before the target, so the prefix that this entry shares with it is also a prefix of
      // the target.
      if (index > 0) matched = length = ANY_LENGTH;
    }
    while (at < end) {
      // Fast path: most entries are skipped, so decode only their lengths, inline, for varints of one or two bytes.
      let keyAt = at + 2;
      let shared = bytes[at] as number;
      let unshared = bytes[at + 1] as number;
      while ((bytes[keyAt++] as number) >= 0x80);
      let valueAndKind = bytes[keyAt++] as number;
      if (valueAndKind >= 0x80) valueAndKind = (valueAndKind & 0x7f) | ((bytes[keyAt++] as number) << 7);
      let next = keyAt + unshared + (valueAndKind >>> 1);
      // The full decoder takes over for longer varints, and for implausible lengths, which it reports as corruption.
      if ((shared | unshared) >= 0x80 || valueAndKind >= 0x4000 || shared > length || next > end || (shared | unshared) === 0) {
        this.#readHeader(block, at, length);
        shared = this.#shared;
        unshared = this.#unshared;
        keyAt = this.#keyAt;
        next = this.valueEnd;
      }
      const previousKeyLength = length;
      length = shared + unshared;
      if (shared <= matched) {
        const restAt = keyAt - shared;
        const common = length < keyEnd ? length : keyEnd;
        let i = shared;
        while (i < common && bytes[restAt + i] === key[i]) i++;
        matched = i;
        const c = i === common ? length - keyEnd : (bytes[restAt + i] as number) - (key[i] as number);
        if (c >= 0) {
          this.#readHeader(block, at, previousKeyLength);
          if (c > 0 || this.version <= version) {
            this.#stopAt(at, bytes, key);
            return c === 0;
          }
        }
      }
      at = next;
    }
    this.valid = false;
    return false;
  }

  firstInBlock(block: Block): void {
    this.#enter(block);
    this.#readAt(block, 0);
  }

  lastInBlock(block: Block): void {
    this.#enter(block);
    this.#decodeInterval(block, block.restartCount - 1, block.restartsAt);
  }

  nextInBlock(): void {
    if (this.#slot !== FORWARD) this.#leaveInterval();
    this.#readAt(this.#block as Block, this.valueEnd);
  }

  /** See `Cursor.skipVersions`. Between restart points, an entry with the same key shares all of it and adds nothing. */
  skipVersions(): number {
    const block = this.#block as Block;
    const { bytes, restartsAt } = block;
    const length = this.keyEnd;
    if (this.#slot !== FORWARD || length >= 0x80) return 0;
    let skipped = 0;
    for (let at = this.valueEnd; at < restartsAt && bytes[at] === length && bytes[at + 1] === 0; at = this.valueEnd, skipped++) {
      this.#readHeader(block, at, length);
      this.#entryAt = at;
    }
    return skipped;
  }

  prevInBlock(): void {
    const block = this.#block as Block;
    if (this.#slot > 0) this.#loadSlot(this.#slot - 1);
    else if (this.#slot === 0) {
      this.valid = this.#restart > 0;
      if (this.valid) this.#decodeInterval(block, this.#restart - 1, block.restart(this.#restart));
    } else {
      this.valid = this.#entryAt > 0;
      if (this.valid) this.#decodeInterval(block, block.restartBefore(this.#entryAt), this.#entryAt);
    }
  }

  #enter(block: Block): void {
    this.#block = block;
    this.valueBytes = block.bytes;
    this.keyBytes = this.#keyBuffer;
    this.keyStart = 0;
    this.keyEnd = 0;
    this.#slot = FORWARD;
  }

  /**
   * Returns the offset of the last restart point before the target. If the target is in this block, it is in that
   * restart interval or at the next restart point.
   */
  #findRestart(block: Block, key: Uint8Array, keyEnd: number, version: number): number {
    let low = 0;
    let high = block.restartCount - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      this.#readHeader(block, block.restart(middle), 0);
      const c = compareRanges(block.bytes, this.#keyAt, this.#keyAt + this.#unshared, key, 0, keyEnd);
      if (c < 0 || (c === 0 && this.version > version)) low = middle;
      else high = middle - 1;
    }
    return block.restart(low);
  }

  /** Scans the whole block to build its abbreviated keys. */
  #buildAbbrevs(block: Block): void {
    if (block.restartsAt > MAX_ABBREV_BLOCK_BYTES) return;
    this.firstInBlock(block);
    const first = this.keyBytes.slice(0, this.keyEnd);
    let entries = 1;
    let prefix = first.length;
    for (this.nextInBlock(); this.valid; this.nextInBlock()) {
      entries++;
      prefix = commonPrefix(first, 0, prefix, this.keyBytes, 0, this.keyEnd);
    }
    block.initAbbrevs(first, prefix, entries);
    this.firstInBlock(block);
    for (let i = 0; i < entries; i++) {
      block.setAbbrev(i, this.keyBytes, this.keyEnd, this.#entryAt);
      this.nextInBlock();
    }
    this.#enter(block);
  }

  /**
   * Positions the cursor on the entry whose header was just decoded. Its shared prefix is copied from the search key.
   */
  #stopAt(at: number, bytes: Uint8Array, key: Uint8Array): void {
    const shared = this.#shared;
    this.keyEnd = shared + this.#unshared;
    this.#keyBuffer = ensureCapacity(this.#keyBuffer, 0, this.keyEnd);
    this.keyBytes = this.#keyBuffer;
    copyRange(key, 0, shared, this.keyBytes, 0);
    copyRange(bytes, this.#keyAt, this.#keyAt + this.#unshared, this.keyBytes, shared);
    this.#entryAt = at;
    this.valid = true;
  }

  /** Decodes the entry at `at`, which must follow the current entry or be a restart point. */
  #readAt(block: Block, at: number): void {
    this.valid = at < block.restartsAt;
    if (!this.valid) return;
    this.#readHeader(block, at, this.keyEnd);
    this.#entryAt = at;
    const shared = this.#shared;
    this.keyEnd = shared + this.#unshared;
    this.#keyBuffer = ensureCapacity(this.#keyBuffer, shared, this.keyEnd);
    this.keyBytes = this.#keyBuffer;
    copyRange(block.bytes, this.#keyAt, this.#keyAt + this.#unshared, this.keyBytes, shared);
  }

  /**
   * Decodes the entries from a restart point up to `end`, an entry boundary, and positions the cursor on the last one.
   */
  #decodeInterval(block: Block, restart: number, end: number): void {
    this.#enter(block);
    const interval = (this.#interval ??= []);
    let keys = this.#intervalKeys ?? new Uint8Array(512);
    let used = 0;
    let slots = 0;
    for (let at = block.restart(restart); at < end; at = this.valueEnd) {
      this.#readAt(block, at);
      const keyEnd = used + this.keyEnd;
      keys = ensureCapacity(keys, used, keyEnd);
      copyRange(this.keyBytes, 0, this.keyEnd, keys, used);
      const first = slots * SLOT_NUMBERS;
      interval[first] = used;
      interval[first + 1] = keyEnd;
      interval[first + 2] = this.version;
      interval[first + 3] = this.valueStart;
      interval[first + 4] = this.valueEnd * 2 + (this.tombstone || this.separated ? 1 : 0);
      used = keyEnd;
      slots++;
    }
    this.#intervalKeys = keys;
    this.#restart = restart;
    this.#loadSlot(slots - 1);
  }

  #loadSlot(slot: number): void {
    const interval = this.#interval as number[];
    const first = slot * SLOT_NUMBERS;
    const valueAndKind = interval[first + 4] as number;
    this.#slot = slot;
    this.keyBytes = this.#intervalKeys as Uint8Array;
    this.keyStart = interval[first] as number;
    this.keyEnd = interval[first + 1] as number;
    this.version = interval[first + 2] as number;
    this.valueStart = interval[first + 3] as number;
    this.valueEnd = Math.floor(valueAndKind / 2);
    const isFlagged = valueAndKind % 2 === 1;
    this.tombstone = isFlagged && this.valueEnd === this.valueStart;
    this.separated = isFlagged && !this.tombstone;
  }

  /** Switches back to forward iteration, which needs the current key in `#keyBuffer` to decode the next one. */
  #leaveInterval(): void {
    const length = this.keyEnd - this.keyStart;
    this.#keyBuffer = ensureCapacity(this.#keyBuffer, 0, length);
    copyRange(this.keyBytes, this.keyStart, this.keyEnd, this.#keyBuffer, 0);
    this.keyStart = 0;
    this.keyEnd = length;
    this.#slot = FORWARD;
  }

  /**
   * Decodes everything in an entry except its key. `previousKeyLength` is 0 at a restart point. Most of the four
   * varints take one byte, so that case is inlined for each.
   */
  #readHeader(block: Block, entryAt: number, previousKeyLength: number): void {
    const bytes = block.bytes;
    let at = entryAt;
    let shared = bytes[at++] as number;
    // The tests are negated so that `undefined`, from a read past the end of the buffer, takes the slow path too.
    if (!(shared < 0x80)) {
      shared = this.#longVarint(block, at, shared);
      at = this.#varintEnd;
    }
    let unshared = bytes[at++] as number;
    if (!(unshared < 0x80)) {
      unshared = this.#longVarint(block, at, unshared);
      at = this.#varintEnd;
    }
    let version = bytes[at++] as number;
    if (!(version < 0x80)) {
      version = this.#longVarint(block, at, version);
      at = this.#varintEnd;
    }
    let valueAndKind = bytes[at++] as number;
    if (!(valueAndKind < 0x80)) {
      const second = bytes[at] as number;
      if (second < 0x80) {
        valueAndKind = (valueAndKind & 0x7f) | (second << 7);
        at++;
      } else {
        valueAndKind = this.#longVarint(block, at, valueAndKind);
        at = this.#varintEnd;
      }
    }
    const isFlagged = valueAndKind % 2 === 1;
    const valueLength = (valueAndKind - (isFlagged ? 1 : 0)) / 2;
    const available = block.restartsAt - at;
    if (shared > previousKeyLength || unshared > available || valueLength > available - unshared || shared + unshared === 0) {
      this.valid = false;
      throw block.corruptAt(entryAt, 'entry exceeds the bounds of its block');
    }
    this.#shared = shared;
    this.#unshared = unshared;
    this.#keyAt = at;
    this.version = version;
    this.tombstone = valueAndKind === 1;
    this.separated = isFlagged && valueAndKind !== 1;
    this.valueStart = at + unshared;
    this.valueEnd = this.valueStart + valueLength;
  }

  /**
   * Decodes a multi-byte varint that consists of `first` and the bytes from `at` on. Stores its end in `#varintEnd`.
   */
  #longVarint(block: Block, at: number, first: number): number {
    const bytes = block.bytes;
    let next = at;
    let value = first & 0x7f;
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = bytes[next++] as number;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.#varintEnd = next;
        return value;
      }
    }
    for (let scale = 2 ** 28, i = 4; i < 8; i++, scale *= 0x80) {
      const byte = bytes[next++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        this.#varintEnd = next;
        return value;
      }
    }
    this.valid = false;
    throw block.corruptAt(next, 'varint is unterminated or exceeds 2^53');
  }
}
