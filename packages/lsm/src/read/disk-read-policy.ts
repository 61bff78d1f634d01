// Decides whether an asynchronous read that misses the block cache blocks the event loop anyway, or goes to the thread
// pool.
//
// Most such blocks are in the OS page cache. Copying one from there takes about 3 µs, and a round trip through the
// thread pool takes ten times as long. A real disk read takes 100 µs, or 10 ms on a spinning disk, and must not block
// the event loop. The only way to learn where a block is, is to read it, so recent reads predict the next ones: after a
// slow synchronous read, a number of reads proportional to its duration go to the thread pool before another
// synchronous read is tried. Averaged over all reads, the event loop blocks on the disk for at most 2 µs per read. If
// reads are rare, that number would last for minutes, so it expires: the event loop then blocks for 1% of the time.
//
// A read is also slow if its thread was descheduled. On a busy machine that happens a hundred times per second and
// would send most cached reads to the thread pool, so the policy asks the OS whether a disk read really took place.
// Only the system call is judged. Decoding is slow until V8 has compiled it, and if that sent the first reads of a
// process to the thread pool, they would take several times as long as they do anyway.
//
// Synchronous reads may take at most 5 ms of one event-loop iteration. Further reads wait for the next iteration, so
// that other events are not starved.
//
// The synchronous API has no such choice, but its point reads are timed too. Its callers ask `isDiskSlow`, and prefetch
// what they are about to read.
import { isYieldForced } from '@distrokv/base';
import type { Clock, Timers } from '@distrokv/env';

/** A read that takes this long either went to the disk or was descheduled. */
const SLOW_READ_MS = 0.05;
/** Copying a large value into new memory takes up to this long per byte, even from the page cache. */
const COPY_MS_PER_BYTE = 4e-6;
/** The number of reads sent to the thread pool for each millisecond that a slow read blocked. */
const BACKGROUND_READS_PER_SLOW_MS = 500;
/** Caps that number, in case the disk or the process was paused. */
const MAX_BACKGROUND_READS = 4096;
/** That number expires after this many times the duration of the slow read. */
const EXPIRY_FACTOR = 100;
/**
 * After this many reads in a row that the OS did not count, and that took as long as a network's round trip, assume a
 * disk whose reads it never counts. A process that has just started needs up to half as long for the page cache.
 */
const MAX_UNEXPLAINED_SLOW_READS = 8;
const UNEXPLAINED_SLOW_READ_MS = 0.2;
/** The time that synchronous reads may take in one event-loop iteration. */
const ITERATION_BUDGET_MS = 5;
/**
 * A disk is slow after this many long reads in a row. On a busy machine, a fast SSD has shorter runs of them, because a
 * read also waits for a CPU. Prefetching would cost it a third of its throughput.
 */
const SLOW_DISK_READS = 32;
const LONG_READ_MS = 0.5;
/** A disk is also slow after `SLOW_DISK_VERY_LONG_READS` reads in a row of this duration. */
const VERY_LONG_READ_MS = 50;
const SLOW_DISK_VERY_LONG_READS = 4;
/** The disk counts as slow for at least this long after the last of those reads. */
const SLOW_DISK_MS = 10_000;

/**
 * How to do a read: synchronously `now`, by calling `begin` again in the `next-iteration`, or in the `background` on
 * the thread pool.
 */
export type ReadMode = 'now' | 'next-iteration' | 'background';

export class DiskReadPolicy {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #diskReads: () => number | undefined;
  #onFirstSlowDisk: (() => void) | undefined;
  /** The last value that `#diskReads` returned. */
  #lastDiskReads = 0;
  /** The number of reads that must still go to the thread pool. */
  #backgroundReadsLeft = 0;
  #backgroundUntilMs = 0;
  #slowUntilMs: number | undefined;
  #unexplainedSlowReads = 0;
  /** How many reads in a row took `LONG_READ_MS` or more, ignoring cache hits. It works without the OS's count. */
  #longReadsInARow = 0;
  /** The same, but only among reads that the OS confirms went to the disk, so a delayed cache hit cannot end the run. */
  #longDiskReadsInARow = 0;
  #startMs = 0;
  /** When the system call of the current read returned. */
  #returnedMs: number | undefined;
  #isReading = false;
  /** Whether the current read cannot wait, and so takes nothing from the budget of the iteration. */
  #isBlocking = false;
  /** The time spent in synchronous reads during this iteration, or undefined before the first one. */
  #blockedMs: number | undefined;
  #nextIteration: Promise<void> | undefined;

  /** `diskReads` returns the OS's count of disk reads, or undefined if it has none; see `FileSystem.diskReads`. */
  constructor(clock: Clock, timers: Timers, diskReads: () => number | undefined, onFirstSlowDisk?: () => void) {
    this.#onFirstSlowDisk = onFirstSlowDisk;
    this.#clock = clock;
    this.#timers = timers;
    this.#diskReads = diskReads;
  }

  /**
   * Chooses the mode of the next read. After `now`, the caller must read at once and call `end` unless the read fails.
   */
  begin(): ReadMode {
    if (isYieldForced('disk-read')) return 'background';
    if (this.#backgroundReadsLeft > 0 && this.#clock.monotonicMs() < this.#backgroundUntilMs) {
      this.#backgroundReadsLeft--;
      return 'background';
    }
    if (this.#enterIteration() >= ITERATION_BUDGET_MS) return 'next-iteration';
    return this.#start();
  }

  /** Like `begin`, for a read that cannot wait. It takes nothing from the budget of the iteration. */
  beginBlocking(): 'now' {
    this.#enterIteration();
    this.#isBlocking = true;
    return this.#start();
  }

  #start(): 'now' {
    this.#isReading = true;
    this.#returnedMs = undefined;
    this.#startMs = this.#clock.monotonicMs();
    return 'now';
  }

  /** Called when a synchronous read of a file has returned, whether or not it is one that `begin` has allowed. */
  onReturned(): void {
    if (this.#isReading) this.#returnedMs = this.#clock.monotonicMs();
  }

  /** Returns the time that reads have taken in this iteration of the event loop. The first read of an iteration starts the count. */
  #enterIteration(): number {
    this.#isBlocking = false;
    if (this.#blockedMs !== undefined) return this.#blockedMs;
    // The OS counts the disk reads of the whole process. With an older count, a compaction's reads would be blamed on this one.
    this.#lastDiskReads = this.#diskReads() ?? 0;
    this.#timers.defer(() => {
      this.#blockedMs = undefined;
      this.#nextIteration = undefined;
    });
    return (this.#blockedMs = 0);
  }

  /**
   * Ends a synchronous read, and judges from its duration whether it went to the disk. `bytes` is the size of what was read,
   * after decompression. It may be omitted for an ordinary block.
   */
  end(bytes = 0): void {
    const nowMs = this.#clock.monotonicMs();
    this.#isReading = false;
    if (!this.#isBlocking) this.#blockedMs = (this.#blockedMs ?? 0) + nowMs - this.#startMs;
    const elapsedMs = (this.#returnedMs ?? nowMs) - this.#startMs;
    const waitedMs = elapsedMs - bytes * COPY_MS_PER_BYTE;
    if (waitedMs < SLOW_READ_MS) {
      this.#unexplainedSlowReads = 0;
      return;
    }
    this.#longReadsInARow = extendRun(this.#longReadsInARow, waitedMs);
    // A slow read that the OS has not counted was probably descheduled. It is ignored unless many such reads come in a row.
    const wasCounted = this.#wasCountedAsDiskRead();
    if (wasCounted) this.#longDiskReadsInARow = extendRun(this.#longDiskReadsInARow, waitedMs);
    else {
      this.#unexplainedSlowReads = waitedMs < UNEXPLAINED_SLOW_READ_MS ? 0 : this.#unexplainedSlowReads + 1;
      if (this.#unexplainedSlowReads < MAX_UNEXPLAINED_SLOW_READS) return;
    }
    // The read went to the disk, so the next ones go to the thread pool. After a run of long reads, the disk also counts as slow.
    this.#backgroundReadsLeft = Math.min(MAX_BACKGROUND_READS, Math.ceil(elapsedMs * BACKGROUND_READS_PER_SLOW_MS));
    this.#backgroundUntilMs = this.#startMs + EXPIRY_FACTOR * elapsedMs;
    if (Math.max(this.#longReadsInARow, wasCounted ? this.#longDiskReadsInARow : 0) < SLOW_DISK_READS) return;
    this.#slowUntilMs = Math.max(this.#backgroundUntilMs, this.#startMs + SLOW_DISK_MS);
    this.#onFirstSlowDisk?.();
    this.#onFirstSlowDisk = undefined;
  }

  /** Whether a recent read was slow. Otherwise this call does not even read the clock. */
  isDiskSlow(): boolean {
    if (this.#slowUntilMs !== undefined && this.#clock.monotonicMs() >= this.#slowUntilMs) this.#slowUntilMs = undefined;
    return this.#slowUntilMs !== undefined || isYieldForced('disk-read');
  }

  /** Resolves when a read that got `next-iteration` should call `begin` again. All waiters share one promise. */
  nextIteration(): Promise<void> {
    return (this.#nextIteration ??= this.#timers.yield());
  }

  /** Yields to the event loop, for long-running work that never waits for I/O. */
  yield(): Promise<void> {
    return this.#timers.yield();
  }

  /** Without a count from the OS, every slow read counts. */
  #wasCountedAsDiskRead(): boolean {
    const reads = this.#diskReads();
    if (reads !== undefined && reads <= this.#lastDiskReads) return false;
    this.#lastDiskReads = reads ?? 0;
    return true;
  }
}

/** Returns the length of a run of long reads after one more read, which ends the run unless it is long. */
function extendRun(length: number, waitedMs: number): number {
  if (waitedMs < LONG_READ_MS) return 0;
  return length + (waitedMs < VERY_LONG_READ_MS ? 1 : SLOW_DISK_READS / SLOW_DISK_VERY_LONG_READS);
}
