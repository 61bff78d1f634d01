// The usage of the whole store, for reports that are polled: the metrics, and the split of the store's size into live
// data and history.
//
// An exact counter would make every put read the size of the value that it replaces, so the store is measured on
// request instead (mvcc's prefix-usage.ts), and a measurement is shared for a while.
import { EMPTY } from '@distrokv/base';
import type { UsageByFolder } from '@distrokv/mvcc';
import { runInSlices } from '../../../common/scheduling/time-slices.ts';
import type { ServiceContext } from '../context.ts';

/** The number of top-level folders that are reported by name. */
const MAX_FOLDERS = 20;
/** A measurement is reused for this multiple of its duration, which limits the CPU time that polling can cause. */
const REUSE_FACTOR = 100;
/**
 * A generous bound on what the store keeps for each key besides its name and value: the record's header, its place in a
 * memtable, and its entries in the index of changes and in those of leases or TTLs.
 */
const MAX_KEY_OVERHEAD_BYTES = 256;

/** The two parts add up to the size that the quota applies to, so each includes its share of the overhead. */
export interface StorageUsage {
  readonly liveBytes: number;
  /** Old versions, and compacted versions whose space has not been reclaimed yet. */
  readonly historyBytes: number;
}

interface Measurement {
  readonly result: Promise<UsageByFolder>;
  reuseUntilMs: number;
}

type Sources = Pick<ServiceContext, 'engine' | 'env' | 'store'>;

const measurements = new WeakMap<object, Measurement>();

/** Divides the size of the store in the ratio of live data to history that a measurement finds. Rejects if the store cannot be read. */
export async function storageUsage(sources: Sources): Promise<StorageUsage> {
  const { engine, store } = sources;
  const { total } = await recentUsage(sources);
  const liveShare = total.historyBytes === 0 ? 1 : total.liveBytes / (total.liveBytes + total.historyBytes);
  // The keys and values in the SSTables and the memtables, including compacted versions.
  const rawBytes = engine.tree().tables.reduce((sum, table) => sum + table.keyBytes + table.valueBytes, engine.stats().memtableBytes);
  // The measurement skips compacted versions, so `liveShare` can be too high. It is capped by the most that the live keys could take.
  const maxLiveBytes = store.state.compactRevision > 0 ? total.liveBytes + total.keys * MAX_KEY_OVERHEAD_BYTES : Infinity;
  const { sizeBytes } = store;
  const liveBytes = Math.round(sizeBytes * Math.min(liveShare, maxLiveBytes / Math.max(1, rawBytes)));
  return { liveBytes, historyBytes: sizeBytes - liveBytes };
}

/** Returns the usage of the top-level folders. Rejects if the store cannot be read. */
export function recentUsage({ env, store }: Pick<Sources, 'env' | 'store'>): Promise<UsageByFolder> {
  const startedMs = env.clock.monotonicMs();
  const recent = measurements.get(store);
  if (recent !== undefined && startedMs < recent.reuseUntilMs) return recent.result;
  const steps = store.reads.usage({ prefix: EMPTY, delimiter: EMPTY, spans: [{ from: EMPTY, to: undefined }], limit: MAX_FOLDERS });
  const result = runInSlices(env, steps, undefined).finally(() => {
    measurement.reuseUntilMs = startedMs + REUSE_FACTOR * (env.clock.monotonicMs() - startedMs);
  });
  const measurement: Measurement = { result, reuseUntilMs: Infinity };
  measurements.set(store, measurement);
  return result;
}
