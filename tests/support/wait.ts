// The polling loop of the end-to-end tests, for conditions that no event announces.
import { setTimeout as sleep } from 'node:timers/promises';

/** Only a hang reaches this deadline, however slow the machine is. */
export const HANG_MS = 300_000;
const MIN_PAUSE_MS = 10;
const MAX_PAUSE_MS = 1000;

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
    const attemptStartMs = performance.now();
    try {
      const result = await condition();
      if (result) return result;
    } catch (error) {
      if (retryOn?.test(String(error)) !== true) throw error;
      cause = error;
    }
    const [attemptMs, elapsedMs] = [performance.now() - attemptStartMs, performance.now() - startMs];
    if (elapsedMs > HANG_MS) throw new Error(`Timed out waiting until ${what}`, { cause });
    // A short wait ends promptly, while a long wait or an expensive condition leaves the CPU to the servers.
    await sleep(Math.min(MAX_PAUSE_MS, MIN_PAUSE_MS + elapsedMs / 16 + 2 * attemptMs));
  }
}
