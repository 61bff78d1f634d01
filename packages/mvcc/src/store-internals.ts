// Read access to the indexes and caches of a store, for the simulator, which compares them with the keys.
import { type Revision } from '@distrokv/base';
import type { KeyMetadataCache } from './apply/key-metadata-cache.ts';
import type { PrefixQuota } from './quotas/prefix-quota.ts';
import { readQuotas } from './quotas/records.ts';
import type { Turnover } from './read/turnover.ts';
import type { StoreKeyspaces } from './storage/keyspaces.ts';

export class StoreInternals {
  readonly spaces: StoreKeyspaces;
  readonly metadataCache: KeyMetadataCache;
  readonly turnover: Turnover;
  /** The revision at which the store was opened, and from which `StoreCounts` counts. */
  readonly openedAt: Revision;
  /** Whether a log entry is partly applied. Memory and the engine agree only between entries. */
  isEntryOpen = false;
  #entryEnd: PromiseWithResolvers<void> | undefined;

  constructor(spaces: StoreKeyspaces, metadataCache: KeyMetadataCache, turnover: Turnover, openedAt: Revision) {
    this.spaces = spaces;
    this.metadataCache = metadataCache;
    this.turnover = turnover;
    this.openedAt = openedAt;
  }

  /** Returns the quotas that a restart would load. */
  storedQuotas(): PrefixQuota[] {
    return readQuotas(this.spaces.meta);
  }

  /** Resolves at the next commit. Another entry may have begun by the time the caller resumes. */
  entryEnd(): Promise<void> {
    return (this.#entryEnd ??= Promise.withResolvers()).promise;
  }

  endEntry(): void {
    this.isEntryOpen = false;
    this.#entryEnd?.resolve();
    this.#entryEnd = undefined;
  }
}
