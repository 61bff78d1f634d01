// The storage quota. A request that adds data is rejected on arrival, before it takes space in the Raft log, if this
// member's disk is full, if the store would exceed the quota, or if any member has a NOSPACE alarm.
import type { Store } from '@distrokv/mvcc';
import type { ServerConfig } from '../../common/config/config.ts';
import type { DiskSpace } from './disk-space.ts';

/**
 * An automatic quota is this fraction of the volume. The rest holds the Raft log, the output of LSM compactions, and the
 * second copy of the store that an incoming Raft snapshot needs.
 */
const VOLUME_FRACTION = 0.5;
/** The member warns from this fraction of its capacity, well before `AutoCompactor` discards history. */
const WARNING_FRACTION = 0.7;
/** A NOSPACE alarm is disarmed only below this fraction of the quota, so that it does not flap. */
const DISARM_FRACTION = 0.9;
/**
 * The most disk space that one LSM compaction needs with the largest default memtable: it rewrites level 0 together with
 * a base level of up to 40 memtables. In a smaller store, that is all of the data.
 */
const MAX_LSM_COMPACTION_BYTES = 1.5 * 2 ** 30;

export interface QuotaSources {
  readonly config: ServerConfig;
  readonly space: Pick<DiskSpace, 'availableBytes' | 'freeBytes' | 'isFull' | 'reserve' | 'volumeBytes'>;
  readonly store: Store;
}

/** Returns the quota in effect, in bytes, or `Infinity` if there is none. */
export function quotaOf({ config, space }: Pick<QuotaSources, 'config' | 'space'>): number {
  if (config.autoQuota !== true) return config.quotaBytes;
  return Math.max(config.quotaBytes, Math.floor((space.volumeBytes ?? 0) * VOLUME_FRACTION));
}

/** Returns whether the store is too close to its quota for a NOSPACE alarm to end. */
export function isAtQuota(sources: QuotaSources): boolean {
  return sources.store.sizeBytes >= DISARM_FRACTION * quotaOf(sources);
}

/**
 * Returns the store's size as a fraction of its capacity. The capacity is the quota, or less if the disk would have no
 * space left for LSM compaction, without which a history compaction frees nothing.
 */
export function usedFraction(sources: QuotaSources): number {
  const { space, store } = sources;
  const { sizeBytes } = store;
  const { availableBytes, freeBytes = Infinity, reserve } = space;
  const compactableBytes = Math.max(availableBytes / 2, availableBytes - MAX_LSM_COMPACTION_BYTES);
  const usableBytes = Math.max(0, Math.min(compactableBytes - sizeBytes, freeBytes - reserve.wholeBytes));
  return sizeBytes / Math.max(1, Math.min(quotaOf(sources), sizeBytes + usableBytes));
}

/** Returns a warning with its remedy if the store has a quota and is approaching its capacity. */
export function capacityWarning(sources: QuotaSources): string | undefined {
  const { config, space, store } = sources;
  const quotaBytes = quotaOf(sources);
  // A full disk is reported as an error.
  if (quotaBytes === Infinity || space.isFull) return undefined;
  const fraction = usedFraction(sources);
  if (fraction < WARNING_FRACTION) return undefined;
  const isQuota = fraction === store.sizeBytes / quotaBytes;
  const usage = `the store uses ${Math.floor(100 * fraction)}% of ${isQuota ? 'its quota' : 'the disk space available to it'}`;
  const outlook = config.autoCompaction?.mode === 'low-space' ? 'its oldest history is compacted from 80%, and' : 'and';
  const consequence = isQuota ? 'puts are rejected' : 'LSM compaction runs out of disk space';
  const remedy = isQuota ? 'raise --quota-backend-bytes' : 'free disk space';
  return `${usage}, ${outlook} ${consequence} at 100%: compact the history, delete keys, or ${remedy}`;
}

export class Quota {
  readonly #context: QuotaSources;
  #onFull: () => void = () => {};

  constructor(context: QuotaSources) {
    this.#context = context;
  }

  /** Sets the listener that is called for each write that does not fit. */
  onFull(listener: () => void): void {
    this.#onFull = listener;
  }

  /** The space that is left under the quota and on the disk, or `Infinity` if neither is known. */
  get freeBytes(): number {
    const { space, store } = this.#context;
    return Math.min(quotaOf(this.#context) - store.sizeBytes, space.freeBytes ?? Infinity);
  }

  /** Returns whether `bytes` more fit. */
  admits(bytes: number): boolean {
    const { space, store } = this.#context;
    if (!space.isFull && store.sizeBytes + bytes < quotaOf(this.#context)) return true;
    this.#onFull();
    return false;
  }
}
