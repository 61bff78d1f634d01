// Time as one machine sees it: a monotonic clock that drifts, a wall clock that can jump, and timers that pause and die
// with their process.
import type { Random } from '@distrokv/base';
import type { Clock, Timer, Timers } from '@distrokv/env';
import type { EventGate } from './event-gate.ts';

/** The time that all machines of a cluster share. */
export interface TimeSource extends Clock {
  readonly timers: Timers;
}

export class MachineClock implements Clock {
  readonly #time: TimeSource;
  /** The clock's rate relative to simulated time; 1 means no drift. */
  readonly rate: number;
  /** The sum of all wall clock jumps, which may be negative. */
  wallOffsetMs = 0;
  readonly #startMs: number;

  constructor(time: TimeSource, rate: number, startMs: number) {
    this.#time = time;
    this.rate = rate;
    this.#startMs = startMs;
  }

  monotonicMs(): number {
    return this.#startMs + this.#time.monotonicMs() * this.rate;
  }

  wallMs(): number {
    return this.#time.wallMs() + this.wallOffsetMs;
  }
}

/** The longest time for which a process is preempted. */
const MAX_PREEMPTION_MS = 20;

/**
 * The clock of a process that competes for the CPU.
 *
 * Computation takes no simulated time, so a process would never find that its time slice has run out. This clock models
 * preemption: each reading may jump forward. The process's clock then runs ahead of the machine's by at most one such
 * jump, until the process yields.
 */
export class ProcessClock implements Clock {
  readonly #clock: MachineClock;
  readonly #random: Random;
  readonly #preemption: () => number;
  #untilMs = 0;

  /** `preemption` returns the probability of a jump at each reading. */
  constructor(clock: MachineClock, random: Random, preemption: () => number) {
    this.#clock = clock;
    this.#random = random;
    this.#preemption = preemption;
  }

  monotonicMs(): number {
    const now = this.#clock.monotonicMs();
    if (this.#untilMs > now) return this.#untilMs;
    const chance = this.#preemption();
    if (chance === 0 || !this.#random.chance(chance)) return now;
    this.#untilMs = now + MAX_PREEMPTION_MS * this.#random.float();
    return this.#untilMs;
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  /** Returns how far this clock is ahead of the machine's, which is how long the process waits when it yields. */
  leadMs(): number {
    return Math.max(0, this.#untilMs - this.#clock.monotonicMs());
  }
}

/**
 * Creates timers that run at the machine's clock rate. They fire through the process's gate, which queues them while the process
 * is paused and drops them once it is dead.
 *
 * `leadMs` returns how long the process has to wait when it yields (see `ProcessClock`). `iterationMs` draws the time until the
 * current event-loop iteration ends. If it returns 0, no timer or message can run in between.
 */
export function processTimers(
  time: TimeSource,
  clock: MachineClock,
  gate: EventGate,
  leadMs: () => number,
  iterationMs = (): number => 0,
): Timers {
  const after = (delayMs: number, callback: () => void): Timer => {
    // A timer that has fired may still wait in the gate of a paused process, and must be cancellable there.
    let isDone = false;
    const run = (): void => {
      if (isDone) return;
      isDone = true;
      callback();
    };
    const timer = time.timers.after(delayMs / clock.rate, () => gate.enter(run));
    return {
      cancel() {
        isDone = true;
        timer.cancel();
      },
    };
  };
  const every = (periodMs: number, callback: () => void): Timer => {
    const tick = (): void => {
      timer = after(periodMs, tick);
      callback();
    };
    let timer = after(periodMs, tick);
    return { cancel: () => timer.cancel() };
  };
  /** The callbacks that wait for the end of a slow iteration, in order. */
  const deferred: (() => void)[] = [];
  const atEndOfIteration = (callback: () => void): void => time.timers.defer(() => gate.enter(callback));
  const defer = (callback: () => void): void => {
    if (deferred.length === 0) {
      const delayMs = iterationMs();
      if (delayMs === 0) return atEndOfIteration(callback);
      after(delayMs, () => deferred.splice(0).forEach(atEndOfIteration));
    }
    deferred.push(callback);
  };
  return {
    after,
    every,
    defer,
    sleep: (delayMs) => new Promise((resolve) => after(delayMs, resolve)),
    yield: () => {
      const lead = leadMs();
      return new Promise((resolve) => (lead === 0 ? defer(resolve) : after(lead, resolve)));
    },
  };
}
