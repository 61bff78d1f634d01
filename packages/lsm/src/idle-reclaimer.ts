// Releases memory when the engine is idle.
//
// A burst of activity leaves a half-full memtable, the arenas of earlier memtables, cached rows and blocks, and the
// background thread. They would stay allocated for as long as the engine is open, although the host may need the
// memory. So while a significant amount is in use, the reclaimer periodically counts the reads and writes since its
// previous check. If there were few, it flushes the memtable and releases the rest. It never forces a garbage
// collection, which would pause the host's whole heap.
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

export interface IdleReclaimerOptions {
  readonly timers: Timers;
  readonly memtables: Memtables;
  readonly rows: RowCache;
  readonly cache: BlockCache;
  readonly reader: Pick<Reader, 'reads' | 'releaseIdleMemory'>;
  readonly flush: () => void;
  /** Stops the background thread unless it has work. Returns whether no thread is running now. */
  readonly stopThread: () => boolean;
}

export class IdleReclaimer {
  readonly #options: IdleReclaimerOptions;
  #timer: Timer | undefined;
  /** The total number of reads and writes at the previous check. */
  #lastOperations = 0;
  #threadTimer: Timer | undefined;

  constructor(options: IdleReclaimerOptions) {
    this.#options = options;
  }

  /** Called after a write or a cache fill. Starts the periodic check once enough memory is in use. */
  noteActivity(): void {
    const { memtables, cache } = this.#options;
    if (this.#timer === undefined && (memtables.activeBytes >= MIN_RECLAIM_BYTES || cache.dataBytes >= MIN_RECLAIM_BYTES))
      this.#scheduleCheck();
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
  }

  #scheduleCheck(): void {
    this.#timer = this.#options.timers.after(IDLE_CHECK_MS, () => {
      this.#timer = undefined;
      if (!this.#reclaimIfIdle()) this.#scheduleCheck();
    });
  }

  /** Releases memory if the engine was idle since the previous check. Returns true if nothing is left to release. */
  #reclaimIfIdle(): boolean {
    const { memtables, rows, cache, reader, flush, stopThread } = this.#options;
    const operations = memtables.sequence + reader.reads;
    const isBusy = operations - this.#lastOperations >= BUSY_OPERATIONS;
    this.#lastOperations = operations;
    if (isBusy) return false;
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
