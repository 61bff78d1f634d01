// Support code for the entry files of worker threads. It is bundled separately from `threads.ts` and the rest of the
// server, so that a thread that only hashes passwords does not have to load all of that.
import { messageOf } from '@distrokv/base';
import { type FileWatch, serveThread, withBufferGc, withDiskRemedy } from '@distrokv/env';
import type { Outcome } from './threads.ts';

/**
 * The nice increment for background work. Under CPU contention, the event loop gets about nine times as much CPU time
 * as such a thread.
 */
export const NICE_INCREMENT = 10;

/** Serves requests from the parent thread with `handler`. A worker's entry file calls this once, with the watch over its files. */
export function serveRequests<Request, Result>(handler: (request: Request) => Result | Promise<Result>, watch?: FileWatch): void {
  const outcomeOf = async (request: Request): Promise<Outcome<Result>> => {
    try {
      return { result: await withBufferGc(() => handler(request)) };
    } catch (error) {
      return { failure: withDiskRemedy(messageOf(error), error) };
    }
  };
  serveThread<Request, Outcome<Result>>((request, respond) => void outcomeOf(request).then(respond), watch);
}
