// Iterates over a snapshot of a memtable while writes continue. Entries written after the snapshot are *invisible* and
// are skipped. When the tree has changed, the cursor seeks to its current entry again.
import { equalRanges } from '@distrokv/base';
import { type Cursor, NEWEST } from '../keys/cursor.ts';
import type { MemtableView, TreePosition } from './memtable-view.ts';

/**
 * The number of invisible entries that are skipped one at a time. A hot key can have any number of them, so longer runs
 * are skipped with a search.
 */
const MAX_LINEAR_SKIPS = 16;

export class MemtableCursor implements Cursor {
  valid = false;
  keyBytes: Uint8Array;
  keyStart = 0;
  keyEnd = 0;
  version = 0;
  tombstone = false;
  readonly separated = false;
  valueBytes: Uint8Array;
  valueStart = 0;
  valueEnd = 0;
  readonly #memtable: MemtableView;
  /** Entries with this ref or a higher one are invisible. A ref is an entry's position in the arena, and grows with each write. */
  readonly #limit: number;
  readonly #position: TreePosition = { leaf: 0, slot: 0 };
  #ref = 0;
  /** The memtable's entry count when `#position` was last known to be valid. */
  #entriesAtSeek = 0;

  /** `limit` is the value of the memtable's `published` at the time of the snapshot. */
  constructor(memtable: MemtableView, limit: number = memtable.published) {
    this.#memtable = memtable;
    this.#limit = limit;
    this.keyBytes = memtable.bytes;
    this.valueBytes = memtable.bytes;
  }

  /** Moves to the first entry at or after (`key[0, keyEnd)`, version). Returns whether that entry has the same key. */
  find(key: Uint8Array, keyEnd: number, version: number): boolean {
    this.#memtable.seek(key, 0, keyEnd, version, this.#position);
    this.#skipForward();
    return this.valid && equalRanges(this.keyBytes, this.keyStart, this.keyEnd, key, 0, keyEnd);
  }

  seek(key: Uint8Array, version: number): void {
    this.#memtable.seek(key, 0, key.length, version, this.#position);
    this.#skipForward();
  }

  seekBefore(key: Uint8Array, version: number): void {
    this.#memtable.seek(key, 0, key.length, version, this.#position);
    this.#memtable.stepBack(this.#position);
    this.#skipBackward();
  }

  next(): void {
    this.#reseekIfChanged();
    this.#memtable.step(this.#position);
    this.#skipForward();
  }

  prev(): void {
    this.#reseekIfChanged();
    this.#memtable.stepBack(this.#position);
    this.#skipBackward();
  }

  #reseekIfChanged(): void {
    const memtable = this.#memtable;
    if (this.#entriesAtSeek === memtable.entries) return;
    memtable.seek(memtable.bytes, memtable.keyStart(this.#ref), memtable.keyEnd(this.#ref), this.version, this.#position);
    while (memtable.refAt(this.#position) !== this.#ref) memtable.step(this.#position);
  }

  /**
   * Moves forward to the next visible entry. Every `MAX_LINEAR_SKIPS` entries it checks whether it is still among the versions of
   * the same key, and if so skips the rest of the invisible ones with a search.
   */
  #skipForward(): void {
    const memtable = this.#memtable;
    let lastChecked = -1;
    for (let skipped = 1; this.#isOnInvisible(); skipped++) {
      if (skipped % MAX_LINEAR_SKIPS === 0) {
        if (lastChecked >= 0 && this.#isOlderOfKey(lastChecked)) this.#skipInvisibleVersions();
        lastChecked = memtable.refAt(this.#position);
      }
      memtable.step(this.#position);
    }
    this.#read();
  }

  #skipBackward(): void {
    const memtable = this.#memtable;
    for (let skipped = 1; this.#isOnInvisible(); skipped++) {
      // All entries of a key that sort before an invisible one were written even later, so jump to the key's first
      // entry.
      if (skipped % MAX_LINEAR_SKIPS === 0) {
        const ref = memtable.refAt(this.#position);
        memtable.seek(memtable.bytes, memtable.keyStart(ref), memtable.keyEnd(ref), NEWEST, this.#position);
      }
      memtable.stepBack(this.#position);
    }
    this.#read();
  }

  #isOnInvisible(): boolean {
    // Leaf 0 is the position past the end.
    return this.#position.leaf !== 0 && this.#memtable.refAt(this.#position) >= this.#limit;
  }

  /** Returns whether the current entry is an older version of the key of entry `newer`. */
  #isOlderOfKey(newer: number): boolean {
    const memtable = this.#memtable;
    const ref = memtable.refAt(this.#position);
    return memtable.version(ref) < memtable.version(newer) && this.#isOfKey(ref, newer);
  }

  #isOfKey(ref: number, other: number): boolean {
    const memtable = this.#memtable;
    const { bytes } = memtable;
    return equalRanges(bytes, memtable.keyStart(ref), memtable.keyEnd(ref), bytes, memtable.keyStart(other), memtable.keyEnd(other));
  }

  /**
   * Moves from an invisible entry to the lowest version of its key that has an invisible entry. Versions never decrease
   * over time, so a binary search on the version finds it.
   */
  #skipInvisibleVersions(): void {
    const memtable = this.#memtable;
    const ref = memtable.refAt(this.#position);
    const seek = (version: number): void =>
      memtable.seek(memtable.bytes, memtable.keyStart(ref), memtable.keyEnd(ref), version, this.#position);
    let invisible = memtable.version(ref);
    let visible = -1;
    while (invisible - visible > 1) {
      const middle = visible + Math.floor((invisible - visible) / 2);
      seek(middle);
      const isInvisible = this.#isOnInvisible() && this.#isOfKey(memtable.refAt(this.#position), ref);
      if (isInvisible) invisible = memtable.version(memtable.refAt(this.#position));
      else visible = middle;
    }
    seek(invisible);
  }

  #read(): void {
    const memtable = this.#memtable;
    this.#entriesAtSeek = memtable.entries;
    this.valid = this.#position.leaf !== 0;
    if (!this.valid) return;
    const ref = memtable.refAt(this.#position);
    this.#ref = ref;
    this.keyBytes = memtable.bytes;
    this.keyStart = memtable.keyStart(ref);
    this.keyEnd = memtable.keyEnd(ref);
    this.version = memtable.version(ref);
    this.tombstone = memtable.isTombstone(ref);
    this.valueBytes = memtable.bytes;
    this.valueStart = this.keyEnd;
    this.valueEnd = memtable.valueEnd(ref);
  }
}
