// Prefetching, which keeps synchronous reads from blocking the event loop on a slow disk.
//
// Applying a command and building a watch event read the engine synchronously, because the data is nearly always in
// memory. While the engine reports a slow disk, their callers first load the same data on the thread pool. A prefetch
// has no result and reports no error, so it cannot change an outcome. Its caller must only allow for the wait.
import type { Keyspace, RangeOptions } from '@distrokv/lsm';
import type { Steps } from '../steps.ts';

/** A read that is under way, or undefined if the data is in memory. The promise never rejects. */
export type Prefetch = Promise<unknown> | undefined;

/** The number of prefetches that one operation starts before it waits for them. */
export const PREFETCHES_AT_ONCE = 64;

/** Returns a prefetch that ends when all of these have ended. */
export function allOf(prefetches: readonly Prefetch[]): Prefetch {
  const pending = prefetches.filter((prefetch) => prefetch !== undefined);
  return pending.length > 1 ? Promise.all(pending) : pending[0];
}

/** Waits for prefetches that start as they are iterated over, so that only some are under way at a time. */
export function* inBatches(prefetches: Iterable<Prefetch>): Steps<void> {
  const batch: Prefetch[] = [];
  for (const prefetch of prefetches) if (batch.push(prefetch) === PREFETCHES_AT_ONCE) yield allOf(batch.splice(0));
  const last = allOf(batch);
  if (last !== undefined) yield last;
}

/** Loads what an iterator reads to find the first entry of a range. */
export async function prefetchFirst(keyspace: Keyspace, range: RangeOptions): Promise<void> {
  try {
    const entries = keyspace.iterator({ ...range, patient: true });
    try {
      for (let has = entries.advance(); typeof has !== 'boolean'; has = entries.advance()) await has;
    } finally {
      entries.close();
    }
  } catch {
    // The read that follows meets the same error, and reports it.
  }
}
