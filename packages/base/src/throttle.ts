// Limits how often a recurring message is logged.

/** Admits each key at most once per interval. The caller passes the time, which must come from a monotonic clock. */
export class Throttle {
  readonly #intervalMs: number;
  readonly #maxKeys: number;
  /** When each key was last admitted, and how many of its messages were dropped since. The oldest admission comes first. */
  readonly #admitted = new Map<string, { readonly atMs: number; suppressed: number }>();

  /** At most `maxKeys` keys are remembered, and admitted per interval. Set it if a client can choose the keys. */
  constructor(intervalMs: number, maxKeys: number = Infinity) {
    this.#intervalMs = intervalMs;
    this.#maxKeys = maxKeys;
  }

  /** Returns undefined if the message must be dropped, and otherwise how many were dropped since the key's last one. */
  admit(nowMs: number, key: string = ''): { readonly suppressed: number } | undefined {
    const previous = this.#admitted.get(key);
    if (previous !== undefined && nowMs - previous.atMs < this.#intervalMs) {
      previous.suppressed++;
      return undefined;
    }
    this.#admitted.delete(key);
    // Make room by evicting keys whose interval has passed. If even the oldest key is still within its interval, drop the message.
    for (const [oldest, { atMs }] of this.#admitted) {
      if (this.#admitted.size < this.#maxKeys) break;
      if (nowMs - atMs < this.#intervalMs) return undefined;
      this.#admitted.delete(oldest);
    }
    this.#admitted.set(key, { atMs: nowMs, suppressed: 0 });
    return { suppressed: previous?.suppressed ?? 0 };
  }

  /** Forgets all other keys, so that a condition that has ended is logged at once if it returns. */
  keepOnly(keys: readonly string[]): void {
    for (const key of this.#admitted.keys()) if (!keys.includes(key)) this.#admitted.delete(key);
  }
}
