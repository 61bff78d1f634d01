// A sleep that its owner can cut short.
import type { Timers } from './env.ts';

/** Resolves after `delayMs`, or earlier if the function that `onStart` receives is called. */
export function interruptibleSleep(
  timers: Pick<Timers, 'after'>,
  delayMs: number,
  onStart: (interrupt: () => void) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const timer = timers.after(delayMs, resolve);
    onStart(() => {
      timer.cancel();
      resolve();
    });
  });
}
