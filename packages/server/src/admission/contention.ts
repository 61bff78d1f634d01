// Detects whether a busy flow of this member shares the Raft log with a quieter one. The log is common to all members,
// so another member that proposes little counts as a quiet flow too.

const PERIOD_MS = 500;
/** A client that writes this often stays protected between its writes. */
const HOLD_MS = 10_000;
/** Flows are about equal unless one writes this many times as much as another. */
const IMBALANCE = 3;

export class Contention {
  /** The bytes written in this period, by local flow or by the ID of another member. */
  readonly #usage = new Map<string | bigint, number>();
  #periodEndMs = -Infinity;
  #contendedUntilMs = -Infinity;

  record(source: string | bigint, bytes: number, nowMs: number): void {
    if (nowMs >= this.#periodEndMs) this.#endPeriod(nowMs);
    this.#usage.set(source, (this.#usage.get(source) ?? 0) + bytes);
  }

  isContended(nowMs: number): boolean {
    return nowMs < this.#contendedUntilMs;
  }

  #endPeriod(nowMs: number): void {
    let [least, mostLocal] = [Infinity, 0];
    for (const [source, bytes] of this.#usage) {
      least = Math.min(least, bytes);
      if (typeof source === 'string') mostLocal = Math.max(mostLocal, bytes);
    }
    if (mostLocal > IMBALANCE * least) this.#contendedUntilMs = this.#periodEndMs + HOLD_MS;
    this.#usage.clear();
    this.#periodEndMs = nowMs + PERIOD_MS;
  }
}
