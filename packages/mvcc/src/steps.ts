// Cooperative scheduling for long operations. An operation is a generator that yields after each short step, and its
// caller decides how many steps make a time slice before it yields to the event loop. A step that needs disk I/O may
// yield a promise, and the caller must wait for it to settle before running the next step.
import { assert, isYieldForced } from '@distrokv/base';

export type Steps<T> = Generator<Promise<unknown> | undefined, T, undefined>;

/**
 * Either an immediate result or the steps that produce it. Generators have a cost, so the common cheap cases return
 * their result directly.
 */
export type Work<T> = T | Steps<T>;

/** Distinguishes steps from an immediate result. This relies on no result type having a `next` property. */
export function isSteps<T>(work: Work<T>): work is Steps<T> {
  return typeof work === 'object' && work !== null && 'next' in work;
}

/** Chains `next` onto `work`, like `Promise.then`. If the result is already available, `next` runs immediately. */
export function after<T, U>(work: Work<T>, next: (result: T) => Work<U>): Work<U> {
  return isSteps(work) ? afterSteps(work, next) : next(work);
}

function* afterSteps<T, U>(steps: Steps<T>, next: (result: T) => Work<U>): Steps<U> {
  const work = next(yield* steps);
  return isSteps(work) ? yield* work : work;
}

/** Runs `next`, after a step that waits for `wait` if it is defined. */
export function afterWait<T>(wait: Promise<unknown> | undefined, next: () => Work<T>): Work<T> {
  return wait === undefined ? next() : afterSteps(waitFor(wait), next);
}

function* waitFor(wait: Promise<unknown>): Steps<void> {
  yield wait;
}

/** The approximate work budget of a step. A key costs one unit, and so does every 4 KiB of its value. */
const WORK_PER_STEP = 256;

/** Meters the work of the current step. */
export class StepWork {
  readonly #perKey: number;
  #done = 0;

  /** `perKey` is the cost of one key. Use more than 1 if the operation does more than read each key. */
  constructor(perKey = 1) {
    this.#perKey = perKey;
  }

  /** Charges one key with a value of this size. Returns true if the step has used up its budget and should yield. */
  add(valueBytes: number): boolean {
    this.#done += this.#perKey + (valueBytes >>> 12);
    if (this.#done < WORK_PER_STEP && !isYieldForced('step')) return false;
    this.#done = 0;
    return true;
  }
}

/** Runs all steps synchronously. No step may yield a promise. */
export function runSteps<T>(work: Work<T>): T {
  if (!isSteps(work)) return work;
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
    assert(step.value === undefined, 'a step that is run synchronously must not yield a promise');
  }
}
