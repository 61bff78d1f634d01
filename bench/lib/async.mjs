// Helpers for timing, polling and bounded concurrency.
import { setTimeout as sleep } from 'node:timers/promises';

export { sleep };

/** `startMs` is a value of `performance.now()`. */
export const secondsSince = (startMs) => (performance.now() - startMs) / 1000;

/** Runs `task(0)` to `task(count - 1)`, with at most `concurrency` of them in flight. */
export async function forEachConcurrently(count, concurrency, task) {
  let next = 0;
  const worker = async () => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

/** Runs `task(count, worker)` over and over in `concurrency` workers, until the signal aborts. */
export async function repeatUntil(signal, concurrency, task) {
  let count = 0;
  await forEachConcurrently(concurrency, concurrency, async (worker) => {
    while (!signal.aborted) await task(count++, worker);
  });
}

/** Polls until `condition` returns a truthy value, and returns that value. `what` names it in the timeout error. */
export async function waitFor(what, condition, { timeoutMs = 600_000, intervalMs = 10 } = {}) {
  for (const deadlineMs = performance.now() + timeoutMs; performance.now() < deadlineMs; await sleep(intervalMs)) {
    const value = await condition();
    if (value) return value;
  }
  throw new Error(`timed out after ${timeoutMs / 1000} s waiting for ${what}`);
}
