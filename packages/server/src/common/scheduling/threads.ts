// Runs a request on a worker thread. Each worker has its own entry file, which uses `thread-entry.ts`.
import { type FileSystem, startThread } from '@distrokv/env';

/** The result of a request, or the message of the error that it failed with. */
export type Outcome<Result> = { readonly result: Result } | { readonly failure: string };

export const threadCrashed = (reason: string): Error => new Error(`worker thread terminated unexpectedly: ${reason}`);

/**
 * Runs one request on a new worker thread, and then stops the thread. Rejects if the request fails or `signal` aborts.
 * If `fs` is watched, its watch reports the thread's hangs.
 */
export async function runInThread<Request, Result>(fs: FileSystem, entry: URL, request: Request, signal: AbortSignal): Promise<Result> {
  signal.throwIfAborted();
  const done = Promise.withResolvers<Result>();
  const thread = startThread<Request, Outcome<Result>>(entry, {
    fs,
    onResponse: (outcome) => {
      void thread.stop();
      if ('result' in outcome) done.resolve(outcome.result);
      else done.reject(new Error(outcome.failure));
    },
    onCrash: (reason) => done.reject(threadCrashed(reason)),
  });
  const onAbort = (): void => void thread.stop().then(() => done.reject(signal.reason as Error));
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    thread.post(request, done.promise);
    return await done.promise;
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}
