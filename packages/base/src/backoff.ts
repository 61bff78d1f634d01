// Exponential backoff: the delays between the attempts of something that keeps failing.

export interface BackoffOptions {
  readonly firstMs: number;
  readonly maxMs: number;
  /** By how much each delay exceeds the one before it. The default is 2. */
  readonly factor?: number;
  /** Turns a delay into a random one, so that those who have failed together do not return together. */
  readonly jitter?: (delayMs: number) => number;
}

export class Backoff {
  /** The calls of `nextMs` since the last reset. */
  failures = 0;
  readonly #options: BackoffOptions;
  #delayMs: number;

  constructor(options: BackoffOptions) {
    this.#options = options;
    this.#delayMs = options.firstMs;
  }

  /** Counts a failure, and returns how long to wait before the next attempt. */
  nextMs(): number {
    const { maxMs, factor = 2, jitter } = this.#options;
    const delayMs = Math.min(this.#delayMs, maxMs);
    this.#delayMs = delayMs * factor;
    this.failures++;
    return jitter?.(delayMs) ?? delayMs;
  }

  reset(firstMs: number = this.#options.firstMs): void {
    this.#delayMs = firstMs;
    this.failures = 0;
  }
}
