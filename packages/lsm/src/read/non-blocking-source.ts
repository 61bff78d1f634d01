// The block source of non-blocking (`patient`) iterators, which must not block the event loop on a slow disk.
//
// A block that is not cached is read synchronously if it is likely to be in the OS page cache (disk-read-policy.ts).
// Otherwise the source aborts the iterator's step with an exception, the bytes are prefetched into the page cache in
// the background, and the iterator seeks back to its position. The cursors between the source and the iterator thus
// stay synchronous. An aborted step costs an extra seek, which is small compared to a disk read.
//
// Sequential scans get read-ahead, as in the kernel: each wait prefetches twice as much as the previous one, up to
// `MAX_READ_AHEAD_BYTES`.
import type { Block } from '../table/block.ts';
import type { DiskReadPolicy } from './disk-read-policy.ts';
import type { BlockSource, ValueSource } from '../tree/sorted-run.ts';
import type { TableIndex } from '../table/table-index.ts';
import type { Table } from '../table/table.ts';
import type { LoadedValue, ValueFile } from '../table/value-file.ts';
import type { ValueHandle } from '../table/value-format.ts';

/** Large enough for several large values, because each wait also rereads the current block of every other table. */
const MAX_READ_AHEAD_BYTES = 4 << 20;
/**
 * After this many consecutive waits without progress, the page cache evidently retains nothing, and the iterator falls
 * back to blocking reads.
 */
const MAX_WAITS_WITHOUT_PROGRESS = 64;
/**
 * A scan caches only this much of the values that it reads. A longer one would displace what other reads use, and
 * faulting in cache memory costs more than reading a value again from the page cache.
 */
const MAX_CACHED_VALUE_BYTES = 8 << 20;

/** Thrown to abort an iterator's step. A single instance is enough because its stack trace is never used. */
const WOULD_BLOCK = new Error('reading the block would block the event loop');

/** A byte range of a file that was prefetched into the page cache. */
interface WarmRange {
  start: number;
  end: number;
  /** The size of the most recent prefetch. */
  readAheadBytes: number;
}

/** A read in short steps. A step yields a promise if the next one must wait for it. */
export type ReadSteps<T> = Generator<Promise<void> | undefined, T, undefined>;

type Warmable = Table | ValueFile;

interface Prefetch {
  readonly file: Warmable;
  readonly offset: number;
  readonly length: number;
}

export class NonBlockingSource implements BlockSource, ValueSource {
  readonly #policy: DiskReadPolicy;
  /** Data and index ranges are tracked separately, because an iterator reads both parts of a table at the same time. */
  readonly #data = new Map<Warmable, WarmRange>();
  readonly #indexes = new Map<Warmable, WarmRange>();
  /**
   * The bytes to prefetch before retrying. Undefined if the retry only has to wait for the next event-loop iteration.
   */
  #prefetch: Prefetch | undefined;
  #waitsWithoutProgress = 0;
  /** The size of the values that were read from files. */
  #readValueBytes = 0;

  constructor(policy: DiskReadPolicy) {
    this.#policy = policy;
  }

  index(table: Table, page: number): TableIndex {
    const cached = table.cachedIndex(page);
    if (cached !== undefined) {
      cached.hold();
      return cached;
    }
    const isTimed = this.#beginRead(this.#indexes, table, table.root.offset(page), table.root.byteLength(page));
    const index = table.indexSync(page, 1);
    if (isTimed) this.#policy.end();
    return index;
  }

  block(table: Table, page: TableIndex, blockIndex: number): Block {
    const cached = table.cachedBlock(page, blockIndex);
    if (cached !== undefined) {
      cached.hold();
      return cached;
    }
    page.locate(blockIndex);
    const { childOffset: offset, childBytes: length } = page;
    const isTimed = this.#beginRead(this.#data, table, offset, length);
    const block = table.blockSync(page, blockIndex, offset, length, 1);
    if (isTimed) this.#policy.end();
    return block;
  }

  value(file: ValueFile, handle: ValueHandle): LoadedValue {
    const cached = file.cached(handle);
    if (cached !== undefined) return cached;
    const isTimed = this.#beginRead(this.#data, file, handle.offset, handle.recordBytes);
    const value = file.readSync(handle, this.#readValueBytes < MAX_CACHED_VALUE_BYTES);
    this.#readValueBytes += handle.valueBytes;
    if (isTimed) this.#policy.end(handle.valueBytes);
    return value;
  }

  /**
   * Returns whether `error` is this source's signal to abort the step. If so, the caller should wait for `whenReady`.
   */
  isWouldBlock(error: unknown): boolean {
    return error === WOULD_BLOCK;
  }

  /** Called when the iterator has moved forward. */
  recordProgress(): void {
    this.#waitsWithoutProgress = 0;
  }

  /** Resolves when the aborted step should be retried. A read error is left for the retry to report. */
  whenReady(): Promise<void> {
    this.#waitsWithoutProgress++;
    return this.#prefetch === undefined
      ? this.#policy.nextIteration()
      : this.#prefetch.file.warm(this.#prefetch.offset, this.#prefetch.length);
  }

  /** Calls `read`, which reads from this source, again and again until it is not aborted. */
  *retrying<T>(read: () => T): ReadSteps<T> {
    for (;;) {
      try {
        const result = read();
        this.recordProgress();
        return result;
      } catch (error) {
        if (!this.isWouldBlock(error)) throw error;
      }
      yield this.whenReady();
    }
  }

  /** Resolves in the next iteration of the event loop. */
  yield(): Promise<void> {
    return this.#policy.yield();
  }

  /**
   * Throws `WOULD_BLOCK` unless the bytes may be read synchronously. Returns whether the read is timed, in which case
   * the caller must call the policy's `end`.
   */
  #beginRead(warmed: Map<Warmable, WarmRange>, file: Warmable, offset: number, length: number): boolean {
    const warm = warmed.get(file);
    if (
      (warm !== undefined && offset >= warm.start && offset + length <= warm.end) ||
      this.#waitsWithoutProgress > MAX_WAITS_WITHOUT_PROGRESS
    )
      return false;
    const mode = this.#policy.begin();
    if (mode === 'now') return true;
    this.#prefetch = mode === 'next-iteration' ? undefined : planPrefetch(warmed, file, warm, offset, length);
    throw WOULD_BLOCK;
  }
}

/**
 * Returns the range to prefetch for `length` bytes at `offset`, with read-ahead in either direction, and records it as
 * warm.
 */
function planPrefetch(
  warmed: Map<Warmable, WarmRange>,
  file: Warmable,
  warm: WarmRange | undefined,
  offset: number,
  length: number,
): Prefetch {
  const end = offset + length;
  // A scan counts as sequential despite a small gap, because the blocks in between may have been cached.
  if (warm !== undefined && offset >= warm.start && offset <= warm.end + warm.readAheadBytes) {
    warm.readAheadBytes = Math.max(length, Math.min(2 * warm.readAheadBytes, MAX_READ_AHEAD_BYTES));
    warm.end = offset + warm.readAheadBytes;
    return { file, offset, length: warm.readAheadBytes };
  }
  if (warm !== undefined && end <= warm.end && end >= warm.start - warm.readAheadBytes) {
    warm.readAheadBytes = Math.min(end, Math.max(length, Math.min(2 * warm.readAheadBytes, MAX_READ_AHEAD_BYTES)));
    warm.start = end - warm.readAheadBytes;
    return { file, offset: warm.start, length: warm.readAheadBytes };
  }
  warmed.set(file, { start: offset, end, readAheadBytes: length });
  return { file, offset, length };
}
