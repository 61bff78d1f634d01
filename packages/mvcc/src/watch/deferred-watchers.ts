// The watchers that are behind only because the watch hub, which delivers all events, has deferred theirs, as it does for a large
// delete. etcd would have delivered those events with the write, so a history compaction must not cancel such a watcher. The history is
// kept for it instead.
//
// Invariant: history is kept only for the hub's own work. A watcher leaves this set as soon as it waits for its client.
import type { Watcher } from './watcher.ts';

/** The history that a compaction would have removed. */
export interface KeptHistory {
  /** The compaction revision before that compaction. */
  readonly compactRevision: number;
  readonly retention: Disposable;
}

interface Kept extends KeptHistory {
  /** The store's revision at that compaction. A watcher that is still behind after it is an ordinary lagging one. */
  readonly untilRevision: number;
}

export class DeferredWatchers {
  /** The value is undefined until a history compaction reaches the revision that the watcher needs next, which is `watcher.next`. */
  readonly #watchers = new Map<Watcher, Kept | undefined>();
  readonly #retain: () => Disposable;
  #compactRevision: number;

  /** `retain` keeps the versions that are readable now, until its result is disposed of. */
  constructor(compactRevision: number, retain: () => Disposable) {
    this.#compactRevision = compactRevision;
    this.#retain = retain;
  }

  add(watcher: Watcher): void {
    this.#watchers.set(watcher, undefined);
  }

  /** Returns the compaction revision that holds for a watcher, or undefined if it is not deferred. */
  compactRevisionOf(watcher: Watcher): number | undefined {
    if (!this.#watchers.has(watcher)) return undefined;
    return this.#watchers.get(watcher)?.compactRevision ?? this.#compactRevision;
  }

  /** Removes a watcher. The caller must dispose of the result's `retention`. */
  take(watcher: Watcher): KeptHistory | undefined {
    const kept = this.#watchers.get(watcher);
    this.#watchers.delete(watcher);
    return kept;
  }

  remove(watcher: Watcher): void {
    this.take(watcher)?.retention[Symbol.dispose]();
  }

  /** Call it when a watcher has moved on. It releases the history that was kept, once the watcher is past `untilRevision`. */
  onAdvance(watcher: Watcher): void {
    if (watcher.next > (this.#watchers.get(watcher)?.untilRevision ?? Infinity)) this.remove(watcher);
  }

  /** Must be called before a history compaction takes effect. Returns the oldest revision whose changes must be kept. */
  beforeCompaction(compactRevision: number, untilRevision: number): number {
    let oldest = compactRevision;
    for (const [watcher, kept] of this.#watchers) {
      if (watcher.next > compactRevision) continue;
      this.#watchers.set(watcher, kept ?? { compactRevision: this.#compactRevision, retention: this.#retain(), untilRevision });
      oldest = Math.min(oldest, watcher.next);
    }
    this.#compactRevision = compactRevision;
    return oldest;
  }
}
