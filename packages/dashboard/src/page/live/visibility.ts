// Runs background work only while the tab is visible.
import { useEffect, useState } from 'preact/hooks';

export const POLL_INTERVAL_MS = 2_000;

/**
 * Starts `task` if the tab is visible, and again whenever it becomes visible. The task's signal aborts when the tab is
 * hidden. Returns a function that stops the task permanently.
 */
export function whileVisible(task: (signal: AbortSignal) => Promise<void>): () => void {
  let controller = new AbortController();
  const restart = (): void => {
    controller.abort();
    controller = new AbortController();
    if (!document.hidden) void task(controller.signal);
  };
  document.addEventListener('visibilitychange', restart);
  restart();
  return () => {
    document.removeEventListener('visibilitychange', restart);
    controller.abort();
  };
}

/**
 * Polls `load` while the tab is visible. Returns the latest result, or undefined before the first result or after an
 * error.
 */
export function usePolling<T>(load: () => Promise<T>, inputs: readonly unknown[], intervalMs: number = POLL_INTERVAL_MS): T | undefined {
  const [result, setResult] = useState<T>();
  useEffect(
    () =>
      whileVisible(async (signal) => {
        while (!signal.aborted) {
          const next = await load().catch(() => undefined);
          if (!signal.aborted) setResult(() => next);
          await new Promise((resolve) => setTimeout(resolve, intervalMs));
        }
      }),
    inputs,
  );
  return result;
}
