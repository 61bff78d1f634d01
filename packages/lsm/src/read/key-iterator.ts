// The iterator that `Keyspace.iterator` returns. It consumes merged entries, sorted by key and then by descending
// version, and yields each key once with its newest version ≤ `at`, skipping deleted keys. Its sources are fixed when
// it is created, so it sees a consistent view.
//
// A `patient` iterator is non-blocking: when a block would need a disk read, the step is aborted and later resumes with
// a seek (non-blocking-source.ts).
//
// The cursor moves on while the caller still uses an entry, so the iterator *saves* it: it copies the key, and holds the block
// that contains the value. A large value is stored as a *handle* into a value file, which is read once the key is found.
import { EMPTY, Slab, compareRanges, copyOut, copyRange, ensureCapacity, equalRanges, is, isYieldForced } from '@distrokv/base';
import { checkInput } from '../api/checks.ts';
import type { Entry, KeyIterator } from '../engine.ts';
import { type Cursor, type RefCounted, NEWEST } from '../keys/cursor.ts';
import { LsmError } from '../errors.ts';
import { type KeyRange, internalKey, keyAfter } from '../keys/key-range.ts';
import type { MergingCursor } from '../keys/merging-cursor.ts';
import { type RangeTombstoneSource, isRangeDeleted } from './range-tombstone-filter.ts';
import type { NonBlockingSource } from './non-blocking-source.ts';
import type { LoadedValue } from '../table/value-file.ts';
import { ValueHandle } from '../table/value-format.ts';

/** The data that an iterator reads. */
export interface IteratorSources {
  readonly entries: MergingCursor;
  readonly rangeTombstones: readonly RangeTombstoneSource[];
  /** Returns the value of a handle, which the caller must release. It may abort the step like any other read. */
  readonly loadValue: (handle: ValueHandle) => LoadedValue;
  /** Releases the memtables, the version and the blocks that the sources hold. */
  readonly close: () => void;
}

/** The maximum number of entries that one `advance` call skips. */
const MAX_SKIPS_PER_STEP = 512;
/** The initial size of the key buffer, which grows as needed. */
const INITIAL_KEY_BYTES = 64;
const keySlab = new Slab();
/**
 * This many versions of a key are stepped over before the iterator seeks past the others. A non-blocking iterator also
 * saves its position after this many versions newer than `at`, because each may be a large value that is read from disk.
 */
const MAX_SEQUENTIAL_VERSIONS = 16;

const scratchHandle = new ValueHandle();

export class RangeIterator implements KeyIterator {
  entriesPassed = 0;
  readonly #entries: MergingCursor;
  readonly #rangeTombstones: readonly RangeTombstoneSource[];
  readonly #range: KeyRange;
  readonly #checkEngineOpen: () => void;
  readonly #close: () => void;
  readonly #loadValue: IteratorSources['loadValue'];
  /** The block source of a non-blocking iterator; undefined for a blocking one. */
  readonly #nonBlocking: NonBlockingSource | undefined;
  /**
   * The state of the underlying cursor:
   * - `needs-seek`: it must first seek to `#seekTarget`.
   * - `positioned`: it is where the search for the next key continues.
   * - `needs-step`: it is still on the key that was returned last.
   * - `failed`: a read failed, and continuing without a seek could skip entries.
   */
  #state: 'needs-seek' | 'positioned' | 'needs-step' | 'failed' | 'ended' | 'closed' = 'needs-seek';
  /** Where the next seek goes. In reverse, the seek goes to the last entry before this key. */
  #seekTarget: Uint8Array;
  /**
   * Whether `#seekTarget` is already past the last returned key in the direction of iteration, with no visible key in
   * between.
   */
  #isTargetPastKey = false;
  /** Set in reverse when the current key has many versions and the seek to its visible one has not completed. */
  #isVersionSeekPending = false;
  /** The number of keys that the limit still allows. */
  #remaining: number;
  /** The internal key of the last entry that was saved. */
  #key: Uint8Array = keySlab.allocateOffHeap(INITIAL_KEY_BYTES);
  #keyLength = 0;
  /** The view of `#key` that `key` returned last. It is reused for keys of the same length. */
  #keyView: Uint8Array = EMPTY;
  #valueBytes: Uint8Array = EMPTY;
  /** The block that contains the value. The iterator holds it because the cursor may already have moved on. */
  #valueOwner: RefCounted | undefined;
  #valueBuffer: ArrayBufferLike = EMPTY.buffer;
  /** The offset of the value in `#valueBuffer`. */
  #valueStart = 0;
  #valueEnd = 0;
  #version = 0;
  /** Whether the saved value is still a handle. */
  #isHandle = false;
  /** Set when a key has been found but the read of its value was aborted. */
  #isValuePending = false;

  /**
   * `nonBlocking` is the iterator's block source if it is non-blocking. `checkEngineOpen` throws if the engine is
   * closed.
   */
  constructor(
    { entries, rangeTombstones, loadValue, close }: IteratorSources,
    range: KeyRange,
    nonBlocking: NonBlockingSource | undefined,
    checkEngineOpen: () => void,
  ) {
    this.#entries = entries;
    this.#rangeTombstones = rangeTombstones;
    this.#close = close;
    this.#loadValue = loadValue;
    this.#range = range;
    this.#nonBlocking = nonBlocking;
    this.#seekTarget = range.reverse ? range.end : range.start;
    this.#remaining = range.limit;
    this.#checkEngineOpen = checkEngineOpen;
  }

  get key(): Uint8Array {
    const length = Math.max(0, this.#keyLength - 1);
    if (this.#keyView.length !== length) this.#keyView = this.#key.subarray(1, 1 + length);
    return this.#keyView;
  }

  get value(): Uint8Array {
    return this.#range.keysOnly ? EMPTY : this.#valueFrom(this.#valueStart);
  }

  get valuePrefix(): Uint8Array {
    return this.#valueFrom(this.#isHandle ? this.#valueBytes.byteOffset + this.#decodeHandle().prefixStart : this.#valueStart);
  }

  get valueLength(): number {
    return this.#isHandle ? this.#decodeHandle().valueBytes : this.#valueEnd - this.#valueStart;
  }

  readValue(): Uint8Array | Promise<void> {
    this.#checkOpen();
    try {
      if (this.#isHandle) this.#resolveHandle();
    } catch (error) {
      if (this.#nonBlocking?.isWouldBlock(error) !== true) throw error;
      return this.#nonBlocking.whenReady();
    }
    return this.#valueFrom(this.#valueStart);
  }

  #valueFrom(start: number): Uint8Array {
    // This is faster than `subarray`, which looks up `Symbol.species` first.
    return new Uint8Array(this.#valueBuffer, start, this.#valueEnd - start);
  }

  #decodeHandle(): ValueHandle {
    const { byteOffset } = this.#valueBytes;
    return scratchHandle.decode(this.#valueBytes, this.#valueStart - byteOffset, this.#valueEnd - byteOffset);
  }

  /** Replaces the saved handle with its value. */
  #resolveHandle(): void {
    const value = this.#loadValue(this.#decodeHandle());
    const { bytes } = value;
    this.#valueOwner?.release();
    this.#valueOwner = value;
    this.#valueBytes = bytes;
    this.#valueBuffer = bytes.buffer;
    this.#valueStart = bytes.byteOffset + value.start;
    this.#valueEnd = bytes.byteOffset + value.end;
    this.#isHandle = false;
  }

  get version(): number {
    return this.#version;
  }

  next(): boolean {
    if (this.#nonBlocking !== undefined) throw new LsmError('invalid', 'next() is not supported on a patient iterator; use advance()');
    for (;;) {
      const found = this.#step();
      if (found !== undefined) return found;
    }
  }

  advance(): boolean | undefined | Promise<void> {
    const nonBlocking = this.#nonBlocking;
    if (nonBlocking === undefined) return this.#step();
    if (isYieldForced('disk-read')) return nonBlocking.yield();
    try {
      const found = this.#step();
      nonBlocking.recordProgress();
      return found;
    } catch (error) {
      if (!nonBlocking.isWouldBlock(error)) throw error;
      if (!this.#isValuePending) this.#prepareRetry();
      return nonBlocking.whenReady();
    }
  }

  /**
   * Moves to the next key and returns whether there is one. Returns undefined if it reached its limit of skipped
   * entries first.
   */
  #step(): boolean | undefined {
    this.#checkOpen();
    if (this.#state === 'ended' || this.#remaining === 0) return false;
    if (this.#state === 'failed') throw new LsmError('invalid', 'the iterator failed on an earlier read; call seek() to continue');
    const found = this.#isValuePending || this.#find();
    if (found === true && this.#isHandle && !this.#range.keysOnly) {
      this.#isValuePending = true;
      this.#resolveHandle();
      this.#isValuePending = false;
    }
    if (found === true) this.#remaining--;
    else if (found === false) this.#state = 'ended';
    return found;
  }

  #find(): boolean | undefined {
    const { reverse } = this.#range;
    try {
      if (this.#isVersionSeekPending) return this.#seekVisibleVersion();
      // Going forward, seek past the versions newer than `at`, which come first.
      if (this.#state === 'needs-seek') this.#entries.seek(this.#seekTarget, reverse ? NEWEST : this.#range.at);
      else if (this.#state === 'needs-step') this.entriesPassed += this.#entries.stepOverVersions();
      this.#state = 'positioned';
      return reverse ? this.#backward() : this.#forward();
    } catch (error) {
      this.#state = 'failed';
      throw error;
    }
  }

  /**
   * Saves the cursor's position, so that an aborted step does not rescan the entries skipped so far. If the cursor is
   * on another version of a finished key, or on one newer than `at`, the next step seeks past them, since there may be
   * any number.
   */
  #saveProgress(): void {
    const { top } = this.#entries;
    if (top === undefined) return;
    const { keyBytes, keyStart, keyEnd } = top;
    const isDone = equalRanges(keyBytes, keyStart, keyEnd, this.#key, 0, this.#keyLength);
    this.#seekTarget = isDone ? this.#successorKey() : keyBytes.slice(keyStart, keyEnd);
    this.#isTargetPastKey = true;
    if (isDone || top.version > this.#range.at) this.#state = 'needs-seek';
  }

  /**
   * Prepares to resume after an aborted step. Going forward, the last saved key is finished, so the iterator resumes
   * after it. In reverse, that key is never finished when a read fails, so it is read again.
   */
  #prepareRetry(): void {
    this.#state = 'needs-seek';
    if (this.#keyLength === 0 || this.#isTargetPastKey) return;
    const from = this.#successorKey();
    if (!equalRanges(from, 0, from.length, this.#seekTarget, 0, this.#seekTarget.length)) this.#nonBlocking?.recordProgress();
    this.#seekTarget = from;
  }

  /** Returns the smallest key that is greater than the last saved one. */
  #successorKey(): Uint8Array {
    const successor = new Uint8Array(this.#keyLength + 1);
    copyRange(this.#key, 0, this.#keyLength, successor, 0);
    return successor;
  }

  copy(): Entry {
    const key = copyOut(this.#key, 1, this.#keyLength);
    const { byteOffset } = this.#valueBytes;
    const value = this.#range.keysOnly ? EMPTY : copyOut(this.#valueBytes, this.#valueStart - byteOffset, this.#valueEnd - byteOffset);
    return { key, value, version: this.#version };
  }

  nextMany(count: number, bytes: number = Infinity): Entry[] {
    checkInput('nextMany: count', count, is.number);
    checkInput('nextMany: bytes', bytes, is.number);
    const entries: Entry[] = [];
    for (let remainingBytes = bytes; entries.length < count && remainingBytes > 0 && this.next();) {
      const entry = this.copy();
      entries.push(entry);
      remainingBytes -= entry.key.length + entry.value.length;
    }
    return entries;
  }

  seek(key: Uint8Array): void {
    this.#checkOpen();
    const { reverse, start, end } = this.#range;
    const id = start[0] as number;
    // A reverse seek positions the cursor before its argument, so pass the successor of the target.
    const target = reverse ? keyAfter(id, key) : internalKey(id, key);
    const bound = reverse ? end : start;
    // A target that lies before the range, in the direction of iteration, is replaced with the bound at which the range begins.
    const isWithin = compareRanges(target, 0, target.length, bound, 0, bound.length) < 0 === reverse;
    this.#seekTarget = isWithin ? target : bound;
    this.#isTargetPastKey = false;
    this.#isVersionSeekPending = false;
    this.#isValuePending = false;
    this.#keyLength = 0;
    this.#state = 'needs-seek';
  }

  close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#valueOwner?.release();
    this.#close();
  }

  #checkOpen(): void {
    this.#checkEngineOpen();
    if (this.#state === 'closed') throw new LsmError('closed', 'the iterator is closed');
  }

  /**
   * Moves forward to the next visible key. The result is that of `#step`.
   *
   * An entry is either too new for `at`, the newest remaining version of a new key, or an older version of the saved key. Only
   * the second kind is saved, and it is returned unless it is deleted. `skipsLeft` bounds the work of the step. The other two
   * counters limit how many newer and older versions are stepped over one by one before a seek takes over.
   */
  #forward(): boolean | undefined {
    const entries = this.#entries;
    const { end, at } = this.#range;
    let skipsLeft = MAX_SKIPS_PER_STEP;
    let newerSkipsLeft = this.#nonBlocking === undefined ? Infinity : MAX_SEQUENTIAL_VERSIONS;
    let olderSkipsLeft = MAX_SEQUENTIAL_VERSIONS;
    for (let top = entries.top; top !== undefined; top = entries.top) {
      const { keyBytes, keyStart, keyEnd } = top;
      const isTooNew = top.version > at;
      this.entriesPassed++;
      if (isTooNew || !equalRanges(keyBytes, keyStart, keyEnd, this.#key, 0, this.#keyLength)) {
        // Check the end bound for too-new versions as well: a long stretch of them may follow the range.
        if (compareRanges(keyBytes, keyStart, keyEnd, end, 0, end.length) >= 0) return false;
        if (!isTooNew) {
          this.#saveEntry(top);
          this.#isTargetPastKey = false;
          if (!top.tombstone && !this.#isRangeDeleted()) {
            this.#state = 'needs-step';
            return true;
          }
        }
        olderSkipsLeft = MAX_SEQUENTIAL_VERSIONS;
      } else if (--olderSkipsLeft <= 0) {
        this.#seekPastVersions();
        if ((skipsLeft -= MAX_SEQUENTIAL_VERSIONS) <= 0) return undefined;
        continue;
      }
      if (isTooNew) {
        newerSkipsLeft--;
        entries.step();
      } else {
        const skipped = entries.stepOverVersions();
        this.entriesPassed += skipped;
        olderSkipsLeft -= skipped;
        skipsLeft -= skipped;
      }
      if (--skipsLeft <= 0 || newerSkipsLeft === 0) {
        this.#saveProgress();
        return undefined;
      }
    }
    return false;
  }

  /** Moves to the key after the saved one. It does not end the step, because keys with many versions are common. */
  #seekPastVersions(): void {
    this.#saveProgress();
    this.#nonBlocking?.recordProgress();
    this.#entries.seek(this.#seekTarget, this.#range.at);
    this.#state = 'positioned';
  }

  /**
   * In reverse, the oldest version of a key comes first. The visible version is known only after all of them were read,
   * or after a seek.
   */
  #backward(): boolean | undefined {
    const entries = this.#entries;
    const { start, at } = this.#range;
    let skipsLeft = MAX_SKIPS_PER_STEP;
    for (;;) {
      let top = entries.top;
      if (top === undefined || compareRanges(top.keyBytes, top.keyStart, top.keyEnd, start, 0, start.length) < 0) return false;
      this.#saveEntry(top);
      this.#isTargetPastKey = false;
      let isLive = false;
      const seekThreshold = skipsLeft - MAX_SEQUENTIAL_VERSIONS;
      do {
        if (skipsLeft === seekThreshold) return this.#seekVisibleVersion();
        if (top.version <= at) {
          isLive = !top.tombstone;
          this.#saveValue(top);
        }
        entries.step();
        skipsLeft--;
        this.entriesPassed++;
        top = entries.top;
      } while (top !== undefined && equalRanges(top.keyBytes, top.keyStart, top.keyEnd, this.#key, 0, this.#keyLength));
      if (isLive && !this.#isRangeDeleted()) return true;
      if (skipsLeft <= 0) return undefined;
    }
  }

  /**
   * Seeks to the newest version ≤ `at` of the current key and skips the others. Returns true if that version is live.
   */
  #seekVisibleVersion(): true | undefined {
    // The flag stays set if the seek is aborted, so that a non-blocking iterator does not rescan the key.
    this.#isVersionSeekPending = true;
    const key = this.#key.slice(0, this.#keyLength);
    const newest = this.#entries.find(key, this.#range.at);
    this.#isVersionSeekPending = false;
    this.#seekTarget = key;
    this.#isTargetPastKey = true;
    this.#state = 'needs-seek';
    if (newest === undefined) return undefined;
    this.#saveValue(newest);
    return newest.tombstone || this.#isRangeDeleted() ? undefined : true;
  }

  /** Returns whether a range tombstone covers the saved entry. */
  #isRangeDeleted(): boolean {
    return isRangeDeleted(this.#rangeTombstones, this.#key, this.#keyLength, this.#version, this.#range.at);
  }

  #saveEntry(entry: Cursor): void {
    const { keyBytes, keyStart, keyEnd } = entry;
    if (keyEnd - keyStart > this.#key.length) {
      this.#key = ensureCapacity(this.#key, 0, keyEnd - keyStart);
      this.#keyView = EMPTY;
    }
    this.#keyLength = copyRange(keyBytes, keyStart, keyEnd, this.#key, 0);
    this.#saveValue(entry);
  }

  #saveValue(entry: Cursor): void {
    const { valueBytes } = entry;
    if (valueBytes !== this.#valueBytes) {
      this.#valueOwner?.release();
      this.#valueOwner = entry.owner;
      this.#valueOwner?.hold();
      this.#valueBytes = valueBytes;
      this.#valueBuffer = valueBytes.buffer;
    }
    this.#valueStart = valueBytes.byteOffset + entry.valueStart;
    this.#valueEnd = valueBytes.byteOffset + entry.valueEnd;
    this.#version = entry.version;
    this.#isHandle = entry.separated;
  }
}
