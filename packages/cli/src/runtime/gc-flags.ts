// V8 garbage collector flags that are set once the server has started. They could be passed at process startup (see
// runtime-flags.ts), but any of them makes V8 reject the code cache for Node's built-in modules.

import { LOW_MEMORY_BYTES } from './runtime-flags.ts';

const COMMON_FLAGS = [
  // A burst of queued requests would otherwise teach V8 to allocate requests in the old generation, where they remain
  // as garbage until a full collection.
  '--no-allocation-site-pretenuring',
  // Lets worker threads collect the buffers that they discard (see `withBufferGc`).
  '--expose-gc',
];

/** Only the V8 of Node 26 is known to have `BUFFER_FLAGS`, and another may print an error to standard error. */
const BUFFER_FLAGS_VERSION = '14.6.';
const BUFFER_FLAGS = [
  // Makes buffers count toward the heap limit. Otherwise 64 MiB of dead buffers accumulate before V8 collects, and glibc
  // never returns that memory.
  '--external-memory-accounted-in-global-limit',
  // V8 would let buffers grow by at most 30%. This bound is above every growth that `heapGrowthFlags` allows.
  '--external-memory-max-growing-factor=4',
];

/** Returns the flags for a V8 version such as "14.6.202.34-node.59", and a member's memory limit. */
export function gcFlags(version: string, limitBytes: number = Infinity): readonly string[] {
  const supported = version.startsWith(BUFFER_FLAGS_VERSION) ? BUFFER_FLAGS : [];
  return [...COMMON_FLAGS, ...heapGrowthFlags(limitBytes, { isBusy: true, isNearLimit: false }), ...supported];
}

/** The growth of the heap at which a server that is short of memory, or has CPU time to spare, collects. */
const EARLY_PERCENT = 30;

/** How far the heap may grow beyond its size after a full collection, before the next one starts. */
const growthPercent = (limitBytes: number, isNearLimit: boolean): number =>
  limitBytes < LOW_MEMORY_BYTES ? 50 : isNearLimit ? EARLY_PERCENT : 150;

/**
 * Returns the flags that decide when a full collection starts.
 *
 * The first sets how far the heap may grow beyond its size after one. V8 would choose up to 300%, depending on how fast the
 * last collection was. Collecting at 30% costs a fifth of the throughput.
 *
 * V8 reads that flag only at the end of a collection, which may be many minutes ago, so it cannot follow the load. The second
 * takes effect at once. It starts the collection when that percentage of the allowed growth is used up, and 0 turns it off.
 */
export function heapGrowthFlags(
  limitBytes: number,
  { isBusy, isNearLimit }: { readonly isBusy: boolean; readonly isNearLimit: boolean },
): readonly string[] {
  const percent = growthPercent(limitBytes, isNearLimit);
  // A quiet server starts to collect at a growth of `EARLY_PERCENT`, which the flag expresses as a share of the allowed growth.
  const trigger = isBusy || percent === EARLY_PERCENT ? 0 : (100 * EARLY_PERCENT) / percent;
  return [`--heap-growing-percent=${percent}`, `--incremental-marking-soft-trigger=${trigger}`];
}
