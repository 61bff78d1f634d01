// The virtual clock of in-memory stores. It follows real time, and a test can also advance it by hours at once. It is
// driven by the host's real timers, so a test framework's fake timers do not affect it.
//
// Time normally passes in small steps, in which members exchange heartbeats and clients renew their leases. A long
// advance skips the stretches in which nothing else can happen, and stops for each timer of a store, such as a delayed
// job. To members and low-level clients, a skip is only a jump of the wall clock: keys expire, and leases do not.
import { type Clock, SimulatedTime, type Timer, type Timers } from '@distrokv/env';
import { type Duration, toMs } from '@distrokv/kv';

/** The clock of an in-memory store or cluster. It follows real time and ignores fake timers. */
export interface TestClock {
  /** Returns the clock's time in Unix milliseconds, like `Date.now()`. */
  now(): number;
  /**
   * Advances the clock and fires everything that falls due, such as key expiry, delayed jobs and election timeouts. Idle
   * time is skipped, so advancing by a month is about as fast as advancing by a minute.
   */
  advance(duration: Duration): Promise<void>;
}

/**
 * How often the clock follows real time. After a longer pause, such as a breakpoint, it advances by at most
 * `MAX_CATCH_UP_MS`.
 */
const TICK_MS = 10;
const MAX_CATCH_UP_MS = 50;
/**
 * Long durations pass in steps. Members must exchange heartbeats in between, and the lease clock does not advance
 * further than this at once.
 */
const STEP_MS = 500;
/**
 * The most event-loop iterations that members get to exchange messages in each step. An application can keep them busy
 * indefinitely, and time must still advance.
 */
const MAX_SETTLE_ITERATIONS = 50;
/** How long time passes in small steps before and after a skip. It is enough for an election. */
const SETTLE_MS = 10_000;

interface Scheduled {
  /** On the monotonic clock of members, which excludes skipped time. */
  dueMs: number;
  /** Whether skipped time counts toward this timer. */
  readonly countsSkips: boolean;
  readonly run: () => void;
}

export class VirtualClock implements Clock, TestClock {
  readonly timers: Timers;
  /** The clock and timers of a store, for which skipped time counts. Its periodic timers only poll, and stop no skip. */
  readonly store: { readonly clock: Clock; readonly timers: Timers };
  /** Lists the members' leases. Until this is set, no time is skipped. */
  leases: (() => Iterable<{ readonly id: bigint; readonly ttl: number }>) | undefined;
  /** Called after time has been skipped, during which nothing has happened. */
  onSkip: ((skippedMs: number) => void) | undefined;
  readonly #host: { readonly clock: Clock; readonly timers: Timers };
  /** Used to detect when all in-memory work has settled. */
  readonly #simulated = new SimulatedTime();
  readonly #startMs: number;
  readonly #ticker: Timer;
  #nowMs = 0;
  #skippedMs = 0;
  #lastTickMs: number;
  readonly #scheduled = new Set<Scheduled>();
  /** Serializes advances of the clock. */
  #advancing: Promise<void> = Promise.resolve();

  constructor(host: { readonly clock: Clock; readonly timers: Timers }) {
    this.#host = host;
    this.#startMs = host.clock.wallMs();
    this.#lastTickMs = host.clock.monotonicMs();
    const timers = (countsSkips: boolean): Timers => ({
      after: (delayMs, run) => this.#schedule(delayMs, run, countsSkips),
      every: (periodMs, run) => this.#every(periodMs, run),
      defer: (run) => this.#simulated.timers.defer(run),
      sleep: (delayMs) => new Promise((resolve) => this.#schedule(delayMs, resolve, countsSkips)),
      yield: () => this.#simulated.timers.yield(),
    });
    this.timers = timers(false);
    this.store = { clock: { monotonicMs: () => this.#nowMs + this.#skippedMs, wallMs: () => this.wallMs() }, timers: timers(true) };
    this.#ticker = host.timers.every(TICK_MS, () => this.#tick());
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#startMs + this.#nowMs + this.#skippedMs;
  }

  now(): number {
    return Math.floor(this.wallMs());
  }

  advance(duration: Duration): Promise<void> {
    return this.#advanceBy(toMs(duration, 'advance'));
  }

  /** Advances time, as fast as the members can follow, until `work` settles. */
  async until<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = (): void => void (isDone = true);
    work.then(done, done);
    for (;;) {
      await this.#simulated.settle(MAX_SETTLE_ITERATIONS);
      if (isDone) return work;
      const nextMs = Math.min(...Array.from(this.#scheduled, ({ dueMs }) => dueMs));
      await this.#advanceBy(Math.min(STEP_MS, Math.max(1, nextMs - this.#nowMs)));
    }
  }

  close(): void {
    this.#ticker.cancel();
    this.#scheduled.clear();
  }

  #tick(): void {
    const nowMs = this.#host.clock.monotonicMs();
    const elapsedMs = Math.min(nowMs - this.#lastTickMs, MAX_CATCH_UP_MS);
    this.#lastTickMs = nowMs;
    void this.#advanceBy(elapsedMs);
  }

  #advanceBy(ms: number): Promise<void> {
    this.#advancing = this.#advancing.then(() => this.#step(ms));
    return this.#advancing;
  }

  /**
   * Advances by `ms` in steps, and runs the timers that fall due. It skips ahead only after `SETTLE_MS` of steps, and leaves as much
   * for the end. `#nowMs` excludes skipped time, so a skip brings `endMs` closer instead.
   */
  async #step(ms: number): Promise<void> {
    let endMs = this.#nowMs + ms;
    let settledAtMs = this.#nowMs + SETTLE_MS;
    const leaseEnds = new Map<bigint, number>();
    do {
      const skippedMs = this.#nowMs >= settledAtMs && this.#areLeasesRenewed(leaseEnds) ? this.#skip(endMs - SETTLE_MS) : 0;
      if (skippedMs > 0) {
        endMs -= skippedMs;
        settledAtMs = this.#nowMs + SETTLE_MS;
      }
      this.#nowMs = Math.min(endMs, this.#nowMs + STEP_MS);
      const due = [...this.#scheduled].filter(({ dueMs }) => dueMs <= this.#nowMs).sort((a, b) => a.dueMs - b.dueMs);
      for (const entry of due) if (this.#scheduled.delete(entry)) entry.run();
      if (due.length > 0) await this.#simulated.settle(MAX_SETTLE_ITERATIONS);
    } while (this.#nowMs < endMs);
  }

  /**
   * Whether every lease has outlived its TTL during this advance, which shows that a client renews it. Any other lease
   * needs small steps to expire. `ends` records when each lease would have ended.
   */
  #areLeasesRenewed(ends: Map<bigint, number>): boolean {
    if (this.leases === undefined) return false;
    let latestMs = -Infinity;
    for (const { id, ttl } of this.leases()) {
      const endMs = ends.get(id) ?? this.#nowMs + ttl * 1000 + SETTLE_MS;
      ends.set(id, endMs);
      latestMs = Math.max(latestMs, endMs);
    }
    return latestMs <= this.#nowMs;
  }

  /** Skips the time until `limitMs`, or until one step before the next timer of a store. Returns how much that was. */
  #skip(limitMs: number): number {
    const counting = [...this.#scheduled].filter(({ countsSkips }) => countsSkips);
    const skipMs = counting.reduce((toMs, { dueMs }) => Math.min(toMs, dueMs - STEP_MS), limitMs) - this.#nowMs;
    if (skipMs < SETTLE_MS) return 0;
    for (const entry of counting) entry.dueMs -= skipMs;
    this.#skippedMs += skipMs;
    this.onSkip?.(skipMs);
    return skipMs;
  }

  #schedule(delayMs: number, run: () => void, countsSkips = false): Timer {
    const entry = { dueMs: this.#nowMs + delayMs, countsSkips, run };
    this.#scheduled.add(entry);
    return { cancel: () => void this.#scheduled.delete(entry) };
  }

  #every(periodMs: number, run: () => void): Timer {
    const tick = (): void => {
      timer = this.#schedule(periodMs, tick);
      run();
    };
    let timer = this.#schedule(periodMs, tick);
    return { cancel: () => timer.cancel() };
  }
}
