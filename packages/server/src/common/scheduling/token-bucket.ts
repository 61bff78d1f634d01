// A token bucket. It starts full, and is refilled when it is read.

export class TokenBucket {
  readonly #perSecond: number;
  readonly #capacity: number;
  #tokens: number;
  /** The time as of which `#tokens` was computed. */
  #atMs: number;

  constructor(perSecond: number, capacity: number, nowMs: number) {
    this.#perSecond = perSecond;
    this.#capacity = this.#tokens = capacity;
    this.#atMs = nowMs;
  }

  /**
   * Takes `count` tokens and returns 0, or takes none and returns the milliseconds until it could. A count above the
   * capacity needs a full bucket, and leaves it in debt.
   */
  take(count: number, nowMs: number): number {
    this.#refill(nowMs);
    const missing = Math.min(count, this.#capacity) - this.#tokens;
    if (missing > 0) return (1000 * missing) / this.#perSecond;
    this.#tokens -= count;
    return 0;
  }

  /**
   * Takes `count` tokens even if they are missing, and returns the milliseconds until the bucket is out of debt. Debt
   * beyond `maxDebt` is forgiven, which bounds the wait.
   */
  charge(count: number, nowMs: number, maxDebt: number = this.#capacity): number {
    this.#refill(nowMs);
    this.#tokens = Math.max(-maxDebt, this.#tokens - count);
    return Math.max(0, (-1000 * this.#tokens) / this.#perSecond);
  }

  /** As of its last use. */
  get isInDebt(): boolean {
    return this.#tokens < 0;
  }

  #refill(nowMs: number): void {
    this.#tokens = Math.min(this.#capacity, this.#tokens + ((nowMs - this.#atMs) * this.#perSecond) / 1000);
    this.#atMs = nowMs;
  }
}
