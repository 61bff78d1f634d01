// How much of its bound a cache that spares memory gives to blocks. The host's page cache has them, too, so one that is missed costs some microseconds, and a
// cache that kept all that was ever read would mostly hold what spares nobody anything. It begins small, and grows while it is paid for: while blocks that it
// had no room for are read again so often that it takes a fiftieth of a processor.
import type { Clock } from '@distrokv/env';

/** More than what wakes rest.ts: else the rows of a burst of reads would stay for good. */
export const FIRST_BYTES: number = 5 << 20;
/** If so much is read again within that time, */
const MISSED_BYTES = 16 << 20;
export const WITHIN_MS = 1000;
/** there is so much more room. */
const STEP_BYTES = 4 << 20;

export class CacheGrowth {
  /** What blocks and pages of rows may take. */
  roomBytes: number = FIRST_BYTES;
  readonly #clock: Clock;
  #missedBytes = 0;
  #sinceMs: number;
  /** Of the last miss, if it counted. */
  #lastBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
  }

  /** A block was read that there is no room for; `isAgain`: not for the first time of late. */
  noteMiss(bytes: number, isAgain: boolean): void {
    if (this.#missedBytes >= MISSED_BYTES) {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs - this.#sinceMs <= WITHIN_MS) this.roomBytes += STEP_BYTES;
      this.#sinceMs = nowMs;
      this.#missedBytes = 0;
    }
    this.#lastBytes = isAgain ? bytes : 0;
    this.#missedBytes += this.#lastBytes;
  }

  /** The block that was missed last was missed before, and is not excused. */
  get isMissedAgain(): boolean {
    return this.#lastBytes > 0;
  }

  /** What was wanted of the block that was missed last is a row now: it will not be missed for that again. */
  excuse(): void {
    this.#missedBytes -= this.#lastBytes;
    this.#lastBytes = 0;
  }

  /** Rows take so much of the cache. They have paid for it in a trial of their own (rows.ts). */
  noteRows(bytes: number): void {
    this.roomBytes = Math.max(this.roomBytes, FIRST_BYTES + bytes);
  }

  /** The cache was emptied. */
  beginAnew(): void {
    this.roomBytes = FIRST_BYTES;
  }
}
