// Revisions whose events are too many to hold at once, such as a delete of a large prefix with its previous values.
//
// Such a revision is read twice, a part at a time. The first pass measures it, because a gRPC message starts with its
// length. The second reads each part when a client has room for it. The watchers of a group share the first pass, and a
// cache of encoded parts saves the second for a revision of moderate size, or for clients that read at the same pace.
//
// A response that has begun cannot be taken back, so a revision stays readable until it is released, even if the history
// is compacted meanwhile.
import { assert, defined, isYieldForced, revision as asRevision } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import { isInRange } from '../key-range.ts';
import { ResponseSizeLimit } from '../response-size-limit.ts';
import type { History } from '../storage/history.ts';
import { PREFETCHES_AT_ONCE, type Prefetch, allOf } from '../storage/prefetch.ts';
import type { KeptHistory } from './deferred-watchers.ts';
import { EventBatch, eventBytes } from './event-batch.ts';
import type { RevisionPart, StreamableRevision, WatchGroup } from './watcher.ts';

/** A part ends with the event that takes it to this size, or after this many changes of any key. */
const PART = { bytes: 64 << 10, changes: 1000 } as const;
/** The cache takes this fraction of the size limit of a response, up to a maximum. */
const CACHE = { fraction: 1 / 4, maxBytes: 16 << 20 } as const;

export interface LargeRevisionsOptions {
  readonly history: History;
  readonly compactRevision: () => number;
  /** The size limit for the events of one revision, where they are held in memory as a whole. */
  readonly revisionBytes: number;
  /** Keeps the versions that are readable now, until the result is disposed of. */
  readonly retain: () => Disposable;
  readonly isDiskSlow: () => boolean;
}

/** The events of one revision for one watch group. */
export class LargeRevision implements StreamableRevision {
  readonly group: WatchGroup;
  readonly revision: number;
  /** The parts and the sizes are complete once `measure` has returned true. */
  readonly parts: RevisionPart[] = [];
  byteLength = 0;
  /** The watchers and responses that have yet to release it. */
  references = 0;
  retention: Disposable | undefined;
  readonly #sizeLimit: ResponseSizeLimit;
  readonly #owner: LargeRevisions;
  /** Both passes must agree on whether previous values have been compacted. */
  readonly #compactRevision: number;
  #measuredTo = 0;
  /** The changes before this position have been prefetched for `measure`. */
  #prefetchedTo = 0;

  constructor(owner: LargeRevisions, group: WatchGroup, revision: number, kept: KeptHistory | undefined) {
    this.#owner = owner;
    this.group = group;
    this.revision = revision;
    this.#sizeLimit = new ResponseSizeLimit(owner.options.revisionBytes);
    this.#compactRevision = kept?.compactRevision ?? owner.options.compactRevision();
    this.retention = kept?.retention;
  }

  get eventCount(): number {
    return this.#sizeLimit.count;
  }

  get isOverSizeLimit(): boolean {
    return this.#sizeLimit.isOver;
  }

  get delaysCompaction(): boolean {
    return this.retention !== undefined;
  }

  /** Loads what the next call of `measure` reads, if the disk is slow. */
  prefetchNext(): Prefetch {
    const from = this.#measuredTo;
    if (from === Infinity || from < this.#prefetchedTo || !this.#owner.options.isDiskSlow()) return undefined;
    this.#prefetchedTo = from + PART.changes;
    return this.#prefetch(from, this.#prefetchedTo);
  }

  prefetch(part: RevisionPart): Prefetch {
    return this.#owner.cache.has(part) || !this.#owner.options.isDiskSlow() ? undefined : this.#prefetch(part.from, part.to);
  }

  async #prefetch(from: number, to: number): Promise<void> {
    const { history } = this.#owner.options;
    const { range, prevKv } = this.group;
    const batch: Prefetch[] = [];
    try {
      for (const change of history.changesFrom(this.revision, from, true)) {
        if (change instanceof Promise) await change;
        else if (change.position >= to || this.references === 0) break;
        else if (isInRange(range, change.key))
          batch.push(history.prefetchEvent({ revision: asRevision(this.revision), key: change.key }, prevKv));
        if (batch.length === PREFETCHES_AT_ONCE) await allOf(batch.splice(0));
      }
    } catch {
      // The read that follows meets the same error, and reports it.
    }
    await allOf(batch);
  }

  /** Measures one more part, and returns whether all have been measured. */
  measure(): boolean {
    const from = this.#measuredTo;
    if (from === Infinity) return true;
    let bytes = 0;
    const events: mvccpb.Event[] = [];
    const end = from < this.#prefetchedTo ? this.#prefetchedTo : from + PART.changes;
    const isFull = (position: number): boolean => bytes >= PART.bytes || position >= end || isYieldForced('step');
    const to = this.#scan(from, isFull, (event) => {
      events.push(event);
      bytes += eventBytes(event);
      this.#sizeLimit.add(eventBytes(event));
    });
    this.#measuredTo = to;
    if (events.length > 0) {
      const { encoded } = new EventBatch(events);
      const part = { from, to, byteLength: encoded.length };
      this.parts.push(part);
      this.byteLength += encoded.length;
      // The end of a longer revision would evict its beginning, which is needed first.
      if (this.byteLength <= this.#owner.cache.capacityBytes) this.#owner.cache.add(part, encoded);
    }
    return to === Infinity;
  }

  read(part: RevisionPart): Uint8Array {
    assert(this.references > 0, 'a large revision must not be read after its release');
    const { cache } = this.#owner;
    const encoded = cache.take(part) ?? this.#encode(part);
    cache.add(part, encoded);
    return encoded;
  }

  release(): void {
    assert(this.references > 0, 'a large revision must be released once for each reference');
    if (--this.references === 0) this.#owner.forget(this);
  }

  #encode({ from, to, byteLength }: RevisionPart): Uint8Array {
    const events: mvccpb.Event[] = [];
    this.#scan(
      from,
      (position) => position >= to,
      (event) => events.push(event),
    );
    const { encoded } = new EventBatch(events);
    assert(encoded.length === byteLength, 'a part of a large revision must keep its size');
    return encoded;
  }

  /** Visits the group's events among at least one change. Returns the position of the next change, or Infinity. */
  #scan(from: number, endsBefore: (position: number) => boolean, visit: (event: mvccpb.Event) => void): number {
    const { history } = this.#owner.options;
    const { range, prevKv } = this.group;
    for (const { position, key } of history.changesFrom(this.revision, from)) {
      if (position > from && endsBefore(position)) return position;
      if (!isInRange(range, key)) continue;
      const event = history.event({ revision: asRevision(this.revision), key }, prevKv, this.#compactRevision);
      if (this.group.wants(event)) visit(event);
    }
    return Infinity;
  }
}

/** The large revisions that are being measured or sent. */
export class LargeRevisions {
  readonly options: LargeRevisionsOptions;
  readonly cache: PartCache;
  readonly #byGroup = new Map<WatchGroup, Map<number, LargeRevision>>();

  constructor(options: LargeRevisionsOptions) {
    this.options = options;
    this.cache = new PartCache(Math.min(CACHE.maxBytes, CACHE.fraction * options.revisionBytes));
  }

  /** `revision` must be complete, and either not compacted or in `kept`, which this takes over. The caller must release the result. */
  acquire(group: WatchGroup, revision: number, kept: KeptHistory | undefined): LargeRevision {
    const revisions = this.#byGroup.get(group) ?? new Map<number, LargeRevision>();
    const large = revisions.get(revision) ?? new LargeRevision(this, group, revision, kept);
    if (large.retention !== kept?.retention) kept?.retention[Symbol.dispose]();
    this.#byGroup.set(group, revisions.set(revision, large));
    large.references++;
    return large;
  }

  forget(large: LargeRevision): void {
    const revisions = defined(this.#byGroup.get(large.group), "the group's large revisions");
    revisions.delete(large.revision);
    if (revisions.size === 0) this.#byGroup.delete(large.group);
    for (const part of large.parts) this.cache.take(part);
    large.retention?.[Symbol.dispose]();
  }

  /** Must be called before a history compaction takes effect. Returns the oldest revision whose changes must be kept. */
  beforeCompaction(compactRevision: number): number {
    let oldest = compactRevision;
    for (const revisions of this.#byGroup.values())
      for (const large of revisions.values()) {
        if (large.revision <= compactRevision) large.retention ??= this.options.retain();
        oldest = Math.min(oldest, large.revision);
      }
    return oldest;
  }
}

/** Evicts the part that was added first, but always keeps the last. */
class PartCache {
  readonly capacityBytes: number;
  readonly #parts = new Map<RevisionPart, Uint8Array>();
  #bytes = 0;

  constructor(capacityBytes: number) {
    this.capacityBytes = capacityBytes;
  }

  add(part: RevisionPart, encoded: Uint8Array): void {
    this.#parts.set(part, encoded);
    this.#bytes += part.byteLength;
    for (const oldest of this.#parts.keys()) {
      if (this.#bytes <= this.capacityBytes || oldest === part) return;
      this.take(oldest);
    }
  }

  has(part: RevisionPart): boolean {
    return this.#parts.has(part);
  }

  take(part: RevisionPart): Uint8Array | undefined {
    const encoded = this.#parts.get(part);
    if (this.#parts.delete(part)) this.#bytes -= part.byteLength;
    return encoded;
  }
}
