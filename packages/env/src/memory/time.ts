// A simulated clock that moves only when a test advances it. Several environments can share one, as the members of a
// simulated cluster do.
import { assert, partitionPoint } from '@distrokv/base';
import type { Clock, Timer, Timers } from '../env.ts';
import { defer, nextIteration, settled } from './event-loop.ts';

/** The simulated wall clock starts on January 1, 2026 (UTC). */
const WALL_START_MS = 1_767_225_600_000;

interface ScheduledTimer {
  dueMs: number;
  /** Breaks ties: timers with the same due time run in the order in which they were scheduled. */
  readonly order: number;
  readonly run: () => void;
}

export class SimulatedTime implements Clock {
  readonly timers: Timers;
  /**
   * Called after each timer, once all the work that it triggered has settled. The callback may inspect the simulation
   * but must not change it.
   */
  onQuiescent: (() => void) | undefined;
  #nowMs = 0;
  #order = 0;
  #advancing = false;
  // Sorted with the earliest timer last, so that removing it is cheap.
  readonly #queue: ScheduledTimer[] = [];

  constructor() {
    this.timers = {
      after: (delayMs, callback) => this.#schedule(delayMs, callback),
      every: (periodMs, callback) => this.#every(periodMs, callback),
      defer,
      sleep: (delayMs) => new Promise((resolve) => this.#schedule(delayMs, resolve)),
      yield: nextIteration,
    };
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return WALL_START_MS + this.#nowMs;
  }

  /**
   * Runs all work that can proceed without time passing. For a simulation that may never go idle, `maxIterations`
   * limits the number of event-loop iterations.
   */
  settle(maxIterations?: number): Promise<void> {
    return settled(maxIterations);
  }

  /**
   * Advances the clock by `ms` and runs the timers that become due, in order. All work that a timer triggers settles
   * before the clock moves again, so computation takes no simulated time.
   */
  async advance(ms: number): Promise<void> {
    assert(ms >= 0 && !this.#advancing, 'time must move forward, and calls to advance must not overlap');
    this.#advancing = true;
    const endMs = this.#nowMs + ms;
    await settled();
    for (let next = this.#queue.at(-1); next !== undefined && next.dueMs <= endMs; next = this.#queue.at(-1)) {
      this.#queue.pop();
      this.#nowMs = next.dueMs;
      next.run();
      await settled();
      this.onQuiescent?.();
    }
    this.#nowMs = endMs;
    this.#advancing = false;
  }

  #schedule(delayMs: number, run: () => void): Timer {
    assert(delayMs >= 0, `delay must be at least 0 ms, got ${delayMs}`);
    const entry = { dueMs: this.#nowMs + delayMs, order: this.#order++, run };
    this.#queue.splice(this.#indexOf(entry), 0, entry);
    return { cancel: () => this.#cancel(entry) };
  }

  #every(periodMs: number, callback: () => void): Timer {
    assert(periodMs > 0 && periodMs < 2 ** 31, `period must be positive and at most ${2 ** 31 - 1} ms, got ${periodMs}`);
    const tick = (): void => {
      timer = this.#schedule(periodMs, tick);
      callback();
    };
    let timer = this.#schedule(periodMs, tick);
    return { cancel: () => timer.cancel() };
  }

  #cancel(entry: ScheduledTimer): void {
    const at = this.#indexOf(entry);
    if (this.#queue[at] === entry) this.#queue.splice(at, 1);
  }

  /** Returns the index at which `entry` is, or would be inserted, in the queue. */
  #indexOf(entry: ScheduledTimer): number {
    const { dueMs, order } = entry;
    return partitionPoint(this.#queue, (other) => other.dueMs > dueMs || (other.dueMs === dueMs && other.order > order));
  }
}
