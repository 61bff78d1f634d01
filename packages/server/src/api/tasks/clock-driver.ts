// This member's view of a replicated clock, and the ticks that advance it.
//
// The replicated value moves only with ticks. Between ticks, a member adds the monotonic time since the last one: since
// it measured the tick if it was the proposer, so that commit latency is not lost, and otherwise since it applied it.
//
// Of the time before a log entry, later ticks add at most `maxTickMs` in total. A TTL that starts that long after the
// replicated value therefore never ends early, but the clock loses most of the time of an election.
import type { Env } from '@distrokv/env';

interface Tick {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface ReplicatedClock<Result> {
  read(): { readonly valueMs: number; readonly isRunning: boolean };
  maxTickMs(): number;
  propose(tick: Tick): Promise<Result>;
}

export class ClockDriver<Result> {
  /** No time before this monotonic time is counted. */
  pausedUntilMs: number = -Infinity;
  readonly #local: Env['clock'];
  readonly #clock: ReplicatedClock<Result>;
  #state = { valueMs: 0, isRunning: false };
  /** The monotonic time at which the clock read `#state.valueMs`. */
  #sinceMs = 0;
  #inFlight: (Tick & { readonly applied: Promise<Result> }) | undefined;

  constructor(local: Env['clock'], clock: ReplicatedClock<Result>) {
    this.#local = local;
    this.#clock = clock;
    this.update();
  }

  get nowMs(): number {
    return this.#state.valueMs + this.elapsedMs;
  }

  /** The time that the next tick would add. */
  get elapsedMs(): number {
    const elapsedMs = Math.max(this.#local.monotonicMs(), this.pausedUntilMs) - this.#startMs;
    return this.#state.isRunning ? Math.min(this.#clock.maxTickMs(), Math.floor(elapsedMs)) : 0;
  }

  get #startMs(): number {
    return Math.max(this.#sinceMs, this.pausedUntilMs);
  }

  /** Follows the store. Call it after each log entry that may have changed the clock. */
  update(): void {
    const before = this.#state;
    this.#state = this.#clock.read();
    const isOwnTick = this.#inFlight?.fromMs === before.valueMs && this.#inFlight.toMs === this.#state.valueMs;
    const [addedMs, monotonicMs] = [this.#state.valueMs - before.valueMs, this.#local.monotonicMs()];
    // A TTL may have started while the tick was in flight, so its latency counts toward its limit.
    if (isOwnTick && before.isRunning)
      this.#sinceMs = Math.max(this.#startMs + addedMs, monotonicMs - Math.max(0, this.#clock.maxTickMs() - addedMs));
    else if (addedMs > 0 || !before.isRunning) this.#sinceMs = monotonicMs;
  }

  /** Proposes a tick, unless one is in flight, and resolves when it has been applied. */
  tick(): Promise<Result> {
    const tick = { fromMs: this.#state.valueMs, toMs: this.nowMs };
    this.#inFlight ??= { ...tick, applied: this.#clock.propose(tick).finally(() => (this.#inFlight = undefined)) };
    return this.#inFlight.applied;
  }
}
