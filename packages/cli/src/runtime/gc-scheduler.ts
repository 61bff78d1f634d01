// Triggers garbage collections that V8 would not run on its own, to keep a server's resident memory low.
//
// V8 collects only in response to allocation, so the garbage from a burst of requests stays resident for as long as the
// server is idle. Most of that garbage is buffers, which a collection frees entirely. `idleCollector` detects this case
// and collects.
//
// V8 also lets garbage grow in proportion to the live heap. That saves a busy server CPU time, but a quiet one would keep
// its garbage for many minutes, and neither heeds --memory-limit. `growthTuner` therefore has V8 start its own collections
// sooner unless the server is busy and has memory to spare. Those are incremental, and pause for a quarter as long as the
// ones that `limitCollector` forces just below the limit.
//
// A forced collection blocks the event loop, so no policy runs one when the heap is large.

import { runInNewContext } from 'node:vm';
import { createNodeEnv } from '@distrokv/env';
import { heapGrowthFlags } from './gc-flags.ts';
import { LOW_MEMORY_BYTES } from './runtime-flags.ts';

/** Only a server needs `node:v8`, which is slow to load. */
export function setV8Flag(flag: string): void {
  process.getBuiltinModule('node:v8').setFlagsFromString(flag);
}

const IDLE_CHECK_PERIOD_MS = 10_000;
const MAX_LIMIT_PERIOD_MS = 300;
const LIMIT_PERIOD_MS_PER_MIB = 1.5;
/** With a limit up to this size, a member has only about 30 MiB of headroom, which a fast machine fills in 100 ms. */
const TIGHT_MIB = 128;
const TIGHT_PERIOD_MS = 30;
/**
 * The CPU utilization between two checks below which the process counts as idle. A busier process has clients, which
 * would notice a forced collection, and it triggers incremental ones by itself.
 */
const IDLE_CPU_SHARE = 0.02;
/**
 * After a few idle checks, the storage engine has released memory, which is now garbage. There is no notification of
 * that, so the process collects after 3 idle checks, then after 6, 12, 24 and so on. The backoff keeps collections rare
 * when there is nothing to free.
 */
const IDLE_CHECKS = 3;
/** Less growth than this does not justify a GC pause. */
const MIN_GROWTH_BYTES = 32 << 20;
/** Collecting a larger heap could take longer than a heartbeat interval. */
const MAX_HEAP_BYTES = 128 << 20;
/**
 * For a heap below this size, an idle process also returns free pages to the operating system. That takes three times as
 * long as a normal collection.
 */
const SMALL_HEAP_BYTES = 40 << 20;

const GROWTH_PERIOD_MS = 500;
/**
 * A server counts as busy until this many checks have passed without a full collection. So each early collection turns early
 * collections off for ten seconds, which bounds their cost under any load. The event loop's utilization would be a poor measure,
 * because it is also high on a quiet server that waits for a CPU. So would CPU time, which stays low on a busy server that is at its
 * CPU limit.
 */
const BUSY_CHECKS = 20;
/** The fraction of the memory limit above which V8 lets less garbage accumulate. */
const NEAR_LIMIT_SHARE = 0.7;
/** The fraction of the memory limit above which collections are forced. The rest must last until the next check. */
const forcedShare = (limitBytes: number): number => (limitBytes < LOW_MEMORY_BYTES ? 0.8 : 0.9);
/** The minimum amount of possible garbage that justifies a collection, as a fraction of the memory limit. */
const MIN_GARBAGE_SHARE = 1 / 32;
/** The minimum growth of the RSS that justifies a collection, as a fraction of the memory limit. */
const MIN_RSS_GROWTH_SHARE = 1 / 128;

export interface MemoryHost {
  /** The CPU time that the process has used so far, in microseconds. */
  cpuMicros(): number;
  memory(): { readonly rss: number; readonly heapUsed: number; readonly external: number };
  /**
   * Runs a full collection. With `shrinkHeap`, it also returns unused heap pages to the operating system (see
   * SMALL_HEAP_BYTES).
   */
  collect(shrinkHeap: boolean): void;
  /** Collects only the young generation, which takes a twentieth of the time of a full collection. */
  collectYoung(): void;
}

/** Returns a check that collects when the process is idle after a burst. Call it about every `periodMs`. */
export function idleCollector(host: MemoryHost, periodMs: number): () => void {
  const initialRss = host.memory().rss;
  let cpu = host.cpuMicros();
  /** The lowest RSS since the last collection. */
  let lowestRss = initialRss;
  /** The number of consecutive idle checks, and the number at which the next collection is due. */
  let idleChecks = 0;
  let checksUntilCollection = IDLE_CHECKS;
  return () => {
    const cpuShare = (host.cpuMicros() - cpu) / (periodMs * 1000);
    const { rss, heapUsed } = host.memory();
    lowestRss = Math.min(lowestRss, rss);
    idleChecks = cpuShare < IDLE_CPU_SHARE ? idleChecks + 1 : 0;
    if (idleChecks === 0) checksUntilCollection = IDLE_CHECKS;
    const isDue = idleChecks === checksUntilCollection;
    if (isDue) checksUntilCollection *= 2;
    // Collect after a recent burst, or, when a collection is due, if the process is still much larger than at its start.
    const hasGrown = rss - lowestRss >= MIN_GROWTH_BYTES || (isDue && rss - initialRss >= MIN_GROWTH_BYTES);
    if (idleChecks > 0 && hasGrown && heapUsed <= MAX_HEAP_BYTES) {
      host.collect(heapUsed < SMALL_HEAP_BYTES);
      // The remaining memory is live, so it is the baseline for the next burst.
      lowestRss = host.memory().rss;
    }
    cpu = host.cpuMicros();
  };
}

export interface GrowthHost {
  /** The number of full collections so far. */
  collections(): number;
  rss(): number;
  setFlag(flag: string): void;
}

/** Returns a check that tells V8 how far the heap may grow before it collects. */
export function growthTuner(host: GrowthHost, limitBytes: number): () => void {
  let quietChecks = 0;
  let collections = host.collections();
  let flags = heapGrowthFlags(limitBytes, { isBusy: true, isNearLimit: false });
  return () => {
    quietChecks = host.collections() === collections ? quietChecks + 1 : 0;
    collections = host.collections();
    const isNearLimit = host.rss() >= limitBytes * NEAR_LIMIT_SHARE;
    const wanted = heapGrowthFlags(limitBytes, { isBusy: quietChecks < BUSY_CHECKS, isNearLimit });
    for (const flag of wanted) if (!flags.includes(flag)) host.setFlag(flag);
    flags = wanted;
  };
}

/**
 * Returns a check that keeps garbage from pushing the process past `limitBytes`. Call it frequently. Live data alone
 * may exceed the limit, so the check collects only if enough has been allocated since the last collection. With a high
 * limit, malloc keeps what a burst has freed, so the RSS must also have grown: garbage that fits there costs nothing.
 */
export function limitCollector(host: MemoryHost, limitBytes: number): () => void {
  let liveBytes = 0;
  let lowestRss = 0;
  const shouldCollect = (): boolean => {
    const { rss, heapUsed, external } = host.memory();
    // Dead buffers are counted until they are swept, some time after the collection that found them.
    liveBytes = Math.min(liveBytes, heapUsed + external);
    lowestRss = Math.min(lowestRss, rss);
    // The process must be near its limit, have grown, hold enough possible garbage, and have a heap that is quick to collect.
    return (
      rss >= limitBytes * forcedShare(limitBytes) &&
      (limitBytes < LOW_MEMORY_BYTES || rss - lowestRss >= limitBytes * MIN_RSS_GROWTH_SHARE) &&
      heapUsed + external - liveBytes >= limitBytes * MIN_GARBAGE_SHARE &&
      heapUsed <= MAX_HEAP_BYTES
    );
  };
  return () => {
    if (!shouldCollect()) return;
    // Most of the garbage comes from recent requests, so try the young generation first.
    host.collectYoung();
    if (!shouldCollect()) return;
    host.collect(false);
    const after = host.memory();
    liveBytes = after.heapUsed + after.external;
    lowestRss = after.rss;
  };
}

/** Runs `idleCollector` for the lifetime of the process. */
export function collectWhenIdle(): void {
  schedule(IDLE_CHECK_PERIOD_MS, (host) => idleCollector(host, IDLE_CHECK_PERIOD_MS));
}

/** Runs `growthTuner` for the lifetime of the process. */
export function tuneHeapGrowth(limitBytes: number): void {
  const collections = countFullCollections();
  const check = growthTuner({ collections, rss: () => process.memoryUsage.rss(), setFlag: setV8Flag }, limitBytes);
  repeat(GROWTH_PERIOD_MS, check);
}

/** Returns a function that tells how many full collections V8 has run since this call. */
export function countFullCollections(): () => number {
  let count = 0;
  // V8 allocates a symbol in the old generation, so only a full collection frees it. Unlike a `PerformanceObserver`, this costs
  // nothing in the other collections.
  const registry: FinalizationRegistry<undefined> = new FinalizationRegistry(() => {
    count++;
    registry.register(Symbol(), undefined);
  });
  registry.register(Symbol(), undefined);
  // The returned function shares this scope, and so keeps the registry alive.
  return () => count;
}

/** Runs `limitCollector` for the lifetime of the process. */
export function collectAbove(limitBytes: number): void {
  // In one second, a busy server can allocate buffers that add up to the whole limit of a small member, so smaller
  // limits are checked more often.
  const mib = limitBytes / 2 ** 20;
  const periodMs = mib <= TIGHT_MIB ? TIGHT_PERIOD_MS : Math.min(MAX_LIMIT_PERIOD_MS, mib * LIMIT_PERIOD_MS_PER_MIB);
  schedule(periodMs, (host) => limitCollector(host, limitBytes));
}

function schedule(periodMs: number, createCheck: (host: MemoryHost) => () => void): void {
  const cpuMicros = (): number => {
    const { user, system } = process.cpuUsage();
    return user + system;
  };
  let gc: typeof globalThis.gc;
  const collect = (shrinkHeap: boolean): void => {
    gc ??= exposeGc();
    gc();
    if (shrinkHeap) gc({ type: 'major', execution: 'sync', flavor: 'last-resort' });
  };
  const collectYoung = (): void => {
    gc ??= exposeGc();
    // The second collection waits until the buffers that the first one found have been swept.
    for (let i = 0; i < 2; i++) gc({ type: 'minor' });
  };
  const memory = (): ReturnType<MemoryHost['memory']> => {
    const { rss, heapUsed, external, arrayBuffers } = process.memoryUsage();
    // Only `arrayBuffers` includes shared memory, such as a buffer that a memtable has outgrown.
    return { rss, heapUsed, external: Math.max(external, arrayBuffers) };
  };
  const check = createCheck({ cpuMicros, memory, collect, collectYoung });
  repeat(periodMs, check);
}

/** Unlike `setInterval`, these timers share their wake-ups with those of the member. */
function repeat(periodMs: number, check: () => void): void {
  createNodeEnv({ isQuiet: true }).timers.every(periodMs, () => ignoreFdExhaustion(check));
}

/**
 * Runs `check`, and skips it if the process has run out of file descriptors. Reading the memory usage opens a file,
 * which fails while client connections hold all descriptors. The next check may succeed.
 */
export function ignoreFdExhaustion(check: () => void): void {
  try {
    check();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EMFILE' && code !== 'ENFILE') throw error;
  }
}

/**
 * Returns the `gc` function. V8 exposes it only in contexts created after the flag is set. In a runtime that ignores the
 * flag, such as Bun, the function does nothing.
 */
function exposeGc(): NonNullable<typeof globalThis.gc> {
  setV8Flag('--expose-gc');
  return runInNewContext('globalThis.gc ?? (() => {})') as NonNullable<typeof globalThis.gc>;
}
