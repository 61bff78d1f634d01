// The `Clock` and `Timers` implementations for Node.js.
import { assert } from '@distrokv/base';
import type { Clock, KeepAlive, Timer, Timers } from '../env.ts';
import { clearInterval, clearTimeout, cpuMs, monotonicMs, setInterval, setTimeout, wallMs } from './host-time.ts';
import { atEndOfIteration } from './event-loop.ts';
import { STEP_MS, TimerGrid } from './timer-grid.ts';

/** The longest delay of Node's timers. */
const MAX_DELAY_MS = 2 ** 31 - 1;

const grid = new TimerGrid(Math.random());

export const nodeClock: Clock = { monotonicMs, wallMs, cpuMs };

export const nodeTimers: Timers = createTimers(true);
/** Timers that do not keep the process alive. */
export const unrefTimers: Timers = createTimers(false);

function createTimers(keepsAlive: boolean): Timers {
  const configure = (handle: NodeJS.Timeout): NodeJS.Timeout => (keepsAlive ? handle : handle.unref());
  const after = (delayMs: number, callback: () => void): Timer => {
    assert(delayMs >= 0, `delay must be at least 0 ms, got ${delayMs}`);
    const dueMs = monotonicMs() + delayMs;
    // The event loop counts whole milliseconds, so setTimeout can fire a fraction of a millisecond early. A long delay
    // takes several timeouts.
    const fire = (): void => {
      const remainingMs = dueMs - monotonicMs();
      if (remainingMs > 0) handle = configure(setTimeout(fire, Math.min(remainingMs, MAX_DELAY_MS)));
      else callback();
    };
    let handle = configure(setTimeout(fire, Math.min(delayMs, MAX_DELAY_MS)));
    return { cancel: () => clearTimeout(handle) };
  };
  return {
    after,
    every(periodMs: number, callback: () => void): Timer {
      assert(periodMs > 0 && periodMs <= MAX_DELAY_MS, `period must be positive and at most ${MAX_DELAY_MS} ms, got ${periodMs}`);
      if (periodMs % STEP_MS === 0) return grid.every(periodMs / STEP_MS, keepsAlive, callback);
      const handle = configure(setInterval(callback, periodMs));
      return { cancel: () => clearInterval(handle) };
    },
    defer: atEndOfIteration,
    sleep: (delayMs) => new Promise((resolve) => after(delayMs, resolve)),
    yield: () => new Promise(atEndOfIteration),
  };
}

export function createKeepAlive(): KeepAlive {
  let count = 0;
  /** A no-op timer whose only purpose is to keep the event loop alive. */
  let handle: NodeJS.Timeout | undefined;
  return {
    begin() {
      if (count++ > 0) return;
      if (handle === undefined) handle = setInterval(() => undefined, MAX_DELAY_MS);
      else handle.ref();
    },
    end() {
      if (--count === 0) handle?.unref();
    },
  };
}
