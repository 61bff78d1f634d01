// Helpers for commands that run until they are interrupted and then clean up.
import { exitIfHung } from '../command-env.ts';
import type { Host } from '../host.ts';

/** Returns a signal that aborts on the first stop request, such as SIGINT. */
export function stopSignal(host: Host): AbortSignal {
  const stop = new AbortController();
  host.onStopRequest(() => {
    stop.abort();
    void exitIfHung(host);
  });
  return stop.signal;
}

/** Resolves when the signal is aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve());
  });
}
