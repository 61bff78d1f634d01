// Releases memory when the engine is idle.
//
// A burst of activity leaves a half-full memtable, the arenas of earlier memtables, cached rows and blocks, and the
// background thread. They would stay allocated for as long as the engine is open, although the host may need the
// memory. So while a significant amount is in use, the reclaimer periodically counts the reads and writes since its
// previous check. If there were few, it flushes the memtable and releases the rest. It never forces a garbage
// collection, which would pause the host's whole heap.
//
// Released buffers are therefore freed only by the host's next full collection. V8 runs two of those when a process has
// become quiet, the first after eight seconds or more, and then none until it is busy again. With `afterBurst`, a second
// and shorter check releases a large amount before those collections. It would otherwise stay for as long as the host is idle.
import type { Timer, Timers } from '@distrokv/env';
import type { Memtables } from './memtable/memtable-list.ts';
import type { Reader } from './read/reader.ts';
import type { RowCache } from './row-cache/row-cache.ts';
import type { BlockCache } from './table/block-cache.ts';

export const IDLE_CHECK_MS = 10_000;
/**
 * With `sparesMemory`, the background thread exits after this long without writes. It takes about 15 MiB, and a
 * read-only workload does not need it.
 */
export const THREAD_IDLE_MS = 4000;
/** The engine counts as idle if fewer keys than this were read or written between two checks. */
const BUSY_OPERATIONS = 5000;
/** Less memory than this is not worth a flush or a periodic check. */
const MIN_RECLAIM_BYTES = 4 << 20;
/**
 * A *burst* is activity that has left this much memory in use. It is over once a period of `BURST_CHECK_MS` has had fewer than
 * `BURST_OPERATIONS` reads and writes.
 */
const BURST_BYTES = 16 << 20;
export const BURST_CHECK_MS = 3000;
const BURST_OPERATIONS = 30;

export interface IdleReclaimerOptions {
  readonly timers: Timers;
  readonly memtables: Memtables;
  readonly rows: RowCache;
  readonly cache: BlockCache;
  readonly reader: Pick<Reader, 'reads' | 'releaseIdleMemory'>;
  readonly flush: () => void;
  /** Stops the background thread unless it has work. Returns whether no thread is running now. */
  readonly stopThread: () => boolean;
  /** Enables the shorter check, and is called when the memory of a burst is released, so that the owner can release its own. */
  readonly afterBurst: (() => void) | undefined;
}

export class IdleReclaimer {
  readonly #options: IdleReclaimerOptions;
  #timer: Timer | undefined;
  /** The total number of reads and writes at the previous check. */
  #lastOperations = 0;
  #threadTimer: Timer | undefined;
  #burstTimer: Timer | undefined;

  constructor(options: IdleReclaimerOptions) {
    this.#options = options;
  }

  /** Called after a write or a cache fill. Starts the periodic check once enough memory is in use. */
  noteActivity(): void {
    const { memtables, rows, cache, afterBurst } = this.#options;
    if (this.#timer === undefined && (memtables.activeBytes >= MIN_RECLAIM_BYTES || cache.dataBytes >= MIN_RECLAIM_BYTES))
      this.#scheduleCheck();
    if (afterBurst === undefined || this.#burstTimer !== undefined) return;
    if (memtables.activeBytes + rows.borrowedBytes + cache.dataBytes >= BURST_BYTES) this.#watchBurst();
  }

  /** Called when the background thread starts. Stops the thread after `THREAD_IDLE_MS` without writes. */
  watchThread(): void {
    const { timers, memtables, stopThread } = this.#options;
    const { sequence } = memtables;
    this.#threadTimer ??= timers.after(THREAD_IDLE_MS, () => {
      this.#threadTimer = undefined;
      if (memtables.sequence !== sequence || !stopThread()) this.watchThread();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#threadTimer?.cancel();
    this.#burstTimer?.cancel();
  }

  /** The total number of reads and writes so far. */
  get #operations(): number {
    return this.#options.memtables.sequence + this.#options.reader.reads;
  }

  /** Checks every `BURST_CHECK_MS` whether the burst is over, and then releases its memory. */
  #watchBurst(): void {
    const before = this.#operations;
    this.#burstTimer = this.#options.timers.after(BURST_CHECK_MS, () => {
      if (this.#operations - before >= BURST_OPERATIONS) this.#watchBurst();
      // A large cache takes several checks to release.
      else if (!this.#release()) this.noteActivity();
    });
  }

  #scheduleCheck(): void {
    this.#timer = this.#options.timers.after(IDLE_CHECK_MS, () => {
      this.#timer = undefined;
      if (!this.#reclaimIfIdle()) this.#scheduleCheck();
    });
  }

  /** Releases memory if the engine was idle since the previous check. Returns true if nothing is left to release. */
  #reclaimIfIdle(): boolean {
    const operations = this.#operations;
    const isBusy = operations - this.#lastOperations >= BUSY_OPERATIONS;
    this.#lastOperations = operations;
    return !isBusy && this.#release();
  }

  /** Returns true if nothing is left to release. */
  #release(): boolean {
    const { memtables, rows, cache, reader, flush, stopThread, afterBurst } = this.#options;
    if (this.#burstTimer !== undefined) afterBurst?.();
    this.#burstTimer?.cancel();
    this.#burstTimer = undefined;
    rows.releaseIdleMemory();
    reader.releaseIdleMemory();
    cache.releaseIdleMemory();
    memtables.releaseIdleMemory();
    if (memtables.activeBytes >= MIN_RECLAIM_BYTES) {
      flush();
      return false;
    }
    return stopThread() && cache.dataBytes < MIN_RECLAIM_BYTES;
  }
}
