// Sizes the data part of the block cache adaptively in low-memory mode (`sparesMemory`).
//
// The OS page cache holds the blocks too, so a miss costs only a few microseconds, and a cache that kept everything
// would mostly hold blocks that save no work. The capacity therefore starts small. It grows while rereading the blocks
// that did not fit costs about 2% of a CPU core or more.
//
// Blocks that a scan steps into do not count. It takes many entries from each, so caching them would speed it up by only
// a few percent, at the price of keeping the whole range in memory.
import type { Clock } from '@distrokv/env';

/**
 * This must exceed the threshold that activates idle-reclaimer.ts, or the rows cached during a burst of reads would
 * never be freed.
 */
export const INITIAL_CAPACITY_BYTES: number = 5 << 20;
/** The capacity grows when this many bytes are reread within `MISS_WINDOW_MS`. */
const MISS_THRESHOLD_BYTES = 16 << 20;
export const MISS_WINDOW_MS = 1000;
/** The amount by which the capacity grows each time. */
const STEP_BYTES = 4 << 20;

export class CacheGrowth {
  /** The current limit for data blocks and row cache pages. */
  capacityBytes: number = INITIAL_CAPACITY_BYTES;
  readonly #clock: Clock;
  #missedBytes = 0;
  #windowStartMs: number;
  /** The size of the last miss if it was counted, and otherwise 0. */
  #lastMissBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#windowStartMs = clock.monotonicMs();
  }

  /** Records the read of a block that does not fit. `isRepeat` is true if the block was also missed recently. */
  recordMiss(bytes: number, isRepeat: boolean): void {
    if (this.#missedBytes >= MISS_THRESHOLD_BYTES) {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs - this.#windowStartMs <= MISS_WINDOW_MS) this.capacityBytes += STEP_BYTES;
      this.#windowStartMs = nowMs;
      this.#missedBytes = 0;
    }
    this.#lastMissBytes = isRepeat ? bytes : 0;
    this.#missedBytes += this.#lastMissBytes;
  }

  /** Whether the last miss was a repeat and has not been discounted. */
  get wasRepeatMiss(): boolean {
    return this.#lastMissBytes > 0;
  }

  /** Discounts the last miss, because a scan caused it, or its key is now in the row cache and will not cause another. */
  discountLastMiss(): void {
    this.#missedBytes -= this.#lastMissBytes;
    this.#lastMissBytes = 0;
  }

  /**
   * Raises the capacity to make space for `bytes` of rows. The row cache has already verified that they pay off
   * (row-cache/row-store.ts).
   */
  growForRows(bytes: number): void {
    this.capacityBytes = Math.max(this.capacityBytes, INITIAL_CAPACITY_BYTES + bytes);
  }

  /** Restores the initial capacity after the cache was emptied. */
  reset(): void {
    this.capacityBytes = INITIAL_CAPACITY_BYTES;
  }
}
