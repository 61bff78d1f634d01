// The polling loop of the end-to-end tests, for conditions that no event announces.
import { setTimeout as sleep } from 'node:timers/promises';

/** Only a hang reaches this deadline, however slow the machine is. */
const DEADLINE_MS = 300_000;
const MIN_PAUSE_MS = 10;
const MAX_PAUSE_MS = 500;

type Falsy = false | undefined | null | 0 | '';

/**
 * Calls `condition` until its result is truthy, and returns that result. `what` completes the sentence "Timed out
 * waiting until …".
 *
 * An error ends the wait, unless it matches `retryOn`. The last error that matched becomes the cause of a timeout.
 */
export async function waitUntil<T>(
  what: string,
  condition: () => T | Falsy | Promise<T | Falsy>,
  { retryOn }: { readonly retryOn?: RegExp } = {},
): Promise<T> {
  const startMs = performance.now();
  let cause: unknown;
  for (;;) {
    try {
      const result = await condition();
      if (result) return result;
    } catch (error) {
      if (retryOn?.test(String(error)) !== true) throw error;
      cause = error;
    }
    const elapsedMs = performance.now() - startMs;
    if (elapsedMs > DEADLINE_MS) throw new Error(`Timed out waiting until ${what}`, { cause });
    // The pause grows with the wait, so that a short wait ends promptly and a long one costs little CPU time.
    await sleep(Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS + elapsedMs / 8));
  }
}
