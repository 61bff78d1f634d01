// This member's view of a replicated clock, and the ticks that advance it.
//
// Leases and key TTLs each count on such a clock. Its replicated value moves only with ticks, which are log commands. Between ticks,
// a member adds the monotonic time since the last one. The proposer counts from when it measured that tick, so that commit latency
// is not lost. The other members count from when they applied it.
//
// When any log entry is applied, the replicated value lags behind real time. Later ticks make up for at most `maxTickMs` of that lag.
// A TTL that starts at the replicated value plus `maxTickMs` therefore never ends early. The price is that the clock loses most of
// the time that an election takes.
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
    const addedMs = this.#state.valueMs - before.valueMs;
    const monotonicMs = this.#local.monotonicMs();
    // The proposer goes on counting from where its tick ended. But a TTL may have started while the tick was in flight, so the tick
    // and the latency that is carried over must not exceed `maxTickMs` together.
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
