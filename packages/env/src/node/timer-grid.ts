// Runs the periodic timers of a process from one timer of Node, so that they share their wake-ups.
//
// An idle member has about twenty periodic timers, and waking the process costs more than most of their callbacks do. A timer
// whose period is a multiple of `STEP_MS` therefore fires only at the steps of one grid.
import { Heap, type HeapItem } from '@distrokv/base';
import type { Timer } from '../env.ts';
import { clearTimeout, monotonicMs, setTimeout } from './host-time.ts';

export const STEP_MS = 100;
/** The event loop counts whole milliseconds, so a timeout can fire this much early. */
const EARLY_MS = 1;
const MAX_SLEEP_MS = 3_600_000;

interface Periodic extends HeapItem {
  readonly periodSteps: number;
  readonly callback: () => void;
  dueStep: number;
}

export class TimerGrid {
  readonly #originMs: number;
  readonly #timers = new Heap<Periodic>((a, b) => a.dueStep - b.dueStep);
  /** The number of timers that keep the process alive. */
  #referenced = 0;
  #timeout: NodeJS.Timeout | undefined;
  #armedStep: number | undefined;

  /** `phase` is between 0 and 1. Members that tick in lockstep would split their votes, so each process draws its own. */
  constructor(phase: number) {
    this.#originMs = monotonicMs() - phase * STEP_MS;
  }

  /** The first call comes at the first step that is at least a period away. */
  every(periodSteps: number, keepsAlive: boolean, callback: () => void): Timer {
    const timer = { periodSteps, callback, dueStep: Math.ceil(this.#nowSteps) + periodSteps, heapIndex: 0 };
    this.#timers.add(timer);
    if (keepsAlive) this.#referenced++;
    this.#arm();

    let isCanceled = false;
    const cancel = (): void => {
      if (isCanceled) return;
      isCanceled = true;
      this.#timers.remove(timer);
      if (keepsAlive) this.#referenced--;
      this.#arm();
    };
    return { cancel };
  }

  get #nowSteps(): number {
    return (monotonicMs() + EARLY_MS - this.#originMs) / STEP_MS;
  }

  #arm(): void {
    const dueStep = this.#timers.first?.dueStep;
    if (dueStep !== this.#armedStep) {
      clearTimeout(this.#timeout);
      this.#armedStep = dueStep;
      this.#timeout = dueStep === undefined ? undefined : setTimeout(this.#fire, this.#msUntil(dueStep));
    }
    if (this.#referenced > 0) this.#timeout?.ref();
    else this.#timeout?.unref();
  }

  #msUntil(step: number): number {
    return Math.min(MAX_SLEEP_MS, Math.max(1, Math.ceil(this.#originMs + step * STEP_MS - monotonicMs())));
  }

  readonly #fire = (): void => {
    const nowSteps = this.#nowSteps;
    try {
      for (let timer = this.#timers.first; timer !== undefined && timer.dueStep <= nowSteps; timer = this.#timers.first) {
        // Missed calls are skipped. Rounding keeps a late call from being followed by the next one at once.
        timer.dueStep = Math.round(nowSteps) + timer.periodSteps;
        this.#timers.update(timer);
        timer.callback();
      }
    } finally {
      // NaN differs from every step, so `#arm` sets a new timeout even if the first due step is still the same.
      this.#armedStep = NaN;
      this.#arm();
    }
  };
}
