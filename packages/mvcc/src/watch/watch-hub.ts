// Watch: delivers the store's changes to watchers. The difficulty is slow consumers. Buffering their events would take
// unbounded memory, and waiting for them would stall writes. MVCC avoids both, because any event since the last history
// compaction can be rebuilt from the store.
//
// As in etcd, each watcher is in one of two states. A synced watcher receives the changes of each log entry when the
// entry is committed. A watcher is behind (etcd's "unsynced") if it starts in the past, if its sink applies
// backpressure, or if an entry is too expensive to deliver at once or needs a read of a slow disk. Such a watcher keeps
// only its next revision, and `step` reads the history for it, one slice at a time, until it catches up. A slow watcher
// therefore needs no event buffer and never blocks a writer. The price is that it is canceled if a history compaction
// overtakes it, unless only the hub has held it back (deferred-watchers.ts). Flows (users or connections) catch up
// round-robin, so a client with many lagging watchers mostly delays itself.
//
// The hub provides these guarantees (see etcd's "API guarantees"):
// 1. Ordered and unique: a watcher's `next` revision only increases, and no event before it is delivered.
// 2. Reliable: every event from `next` on is delivered, unless the watcher is canceled through `compacted` or
//    `tooLarge`.
// 3. Atomic: the events of one revision are delivered in one batch, or as one stream if they are large (large-revisions.ts).
// 4. Bookmarkable: a synced watcher has been handed every event up to the hub's `revision`.
// 5. No event follows a batch whose header revision covers it. etcd's gRPC proxy drops such events as duplicates.
import { FairQueue, assert, isYieldForced } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import { type Changes, NO_CHANGES } from '../apply/command-writes.ts';
import type { Change, Scan } from '../storage/history.ts';
import { PREFETCHES_AT_ONCE, type Prefetch, allOf } from '../storage/prefetch.ts';
import type { SkippedRevisions } from '../storage/skipped-revisions.ts';
import type { KeyRange } from '../key-range.ts';
import type { Steps } from '../steps.ts';
import { DeferredWatchers } from './deferred-watchers.ts';
import type { EventBatch } from './event-batch.ts';
import { EventCollector } from './event-collector.ts';
import { WatchGroups } from './group-registry.ts';
import { type LargeRevision, LargeRevisions, type LargeRevisionsOptions } from './large-revisions.ts';
import { type WatchedRanges, watchedRanges } from './watched-ranges.ts';
import { type WatchGroup, type WatchOptions, type WatchSink, Watcher, overlapping } from './watcher.ts';

/**
 * The budget for delivering a log entry immediately. Each change costs one unit, plus one per KiB of its events.
 * Watchers read whatever exceeds the budget from the history.
 */
const ENTRY_COST = 4096;
/**
 * The budget, in the same units, for one slice of history. A slice ends at a revision boundary, so a large last
 * revision can exceed it and is then read in several steps.
 */
const SLICE_COST = 1000;
/** The maximum number of revisions in a slice. */
const SLICE_REVISIONS = 1000;
/** The maximum number of watchers that are served at once. The rest fall behind and are served by later steps. */
const MAX_DELIVERIES = 10_000;
/** A group's events of one revision are streamed above this size. */
const STREAMED_BYTES = 1 << 20;
/** For a sink that prefers small batches, a slice ends with the revision that takes it to the first size. */
const SMALL = { sliceBytes: 16 << 10, streamedBytes: 48 << 10 } as const;
/** Once a slice holds this much, the groups that have no event of its last revision yet are left to another slice. */
const MAX_SLICE_BYTES = 8 << 20;

export interface WatchHubOptions extends LargeRevisionsOptions {
  readonly revision: number;
  readonly skipped: SkippedRevisions;
  /** The ranges in which the events of a revision are not all in the history yet. Their watchers wait for `onComplete`. */
  readonly incomplete: () => readonly { readonly range: KeyRange }[];
}

export class WatchHub {
  readonly #options: WatchHubOptions;
  readonly #groups = new WatchGroups();
  /** The watchers that are behind and whose sinks can accept events. Their flows are served round-robin. */
  readonly #queue = new FairQueue<Watcher>();
  /** The watchers that are behind in a range that is incomplete. */
  #waiting: Watcher[] = [];
  readonly #large: LargeRevisions;
  readonly #deferred: DeferredWatchers;
  /** The queued watchers whose next revision is large. Each of their turns measures a part of it. */
  readonly #measuring = new Map<Watcher, LargeRevision>();
  /** The remaining steps of the slice of history that is being read. */
  #catchUpSteps: Steps<void> | undefined;
  #revision: number;
  #size = 0;
  #syncedCount = 0;
  #onWork: () => void = () => {};
  #onDelivered: () => void = () => {};

  constructor(options: WatchHubOptions) {
    this.#options = options;
    this.#revision = options.revision;
    this.#large = new LargeRevisions(options);
    this.#deferred = new DeferredWatchers(options.compactRevision(), options.retain);
  }

  /** The revision up to which all events have been delivered to the synced watchers. */
  get revision(): number {
    return this.#revision;
  }

  /** Whether there is any synced watcher. */
  get isWatched(): boolean {
    return this.#syncedCount > 0;
  }

  /** Whether any watcher wants the previous values of a key. */
  wantsPrevious(key: Uint8Array): boolean {
    let isWanted = false;
    if (this.#size > 0) this.#groups.find(key, (group) => void (isWanted ||= group.prevKv));
    return isWanted;
  }

  /** The number of watchers. */
  get size(): number {
    return this.#size;
  }

  /** The number of watchers that are behind. */
  get behind(): number {
    return this.#size - this.#syncedCount;
  }

  /** Summarizes up to `maxRanges` watched ranges, for monitoring. */
  list(maxRanges: number): WatchedRanges {
    return watchedRanges(this.#groups.all(), this.#revision, maxRanges);
  }

  /** Sets the listener that is called when `step` has work to do. */
  onWork(listener: () => void): void {
    this.#onWork = listener;
  }

  /** Sets the listener that is called at the end of a round of deliveries, when sinks can flush their output. */
  onDelivered(listener: () => void): void {
    this.#onDelivered = listener;
  }

  /** Creates a watcher. `tag` identifies it in calls to the sink. */
  create(options: WatchOptions, sink: WatchSink, tag = 0): Watcher {
    this.#size++;
    const watcher = new Watcher(options.startRevision, this.#groups.join(options), sink, tag, this.#revision);
    if (watcher.next > this.#revision) this.#sync(watcher);
    else {
      watcher.group.addBehind(watcher);
      this.#enqueue(watcher);
    }
    return watcher;
  }

  remove(watcher: Watcher): void {
    if (watcher.state === 'ended') return;
    if (watcher.state === 'synced') this.#unsync(watcher);
    else watcher.group.leaveBehind(watcher);
    watcher.state = 'ended';
    this.#measuring.get(watcher)?.release();
    this.#measuring.delete(watcher);
    this.#deferred.remove(watcher);
    this.#groups.leave(watcher.group);
    this.#size--;
  }

  /** Resumes parked watchers once their sink can accept events again. */
  resume(watchers: Iterable<Watcher>): void {
    for (const watcher of watchers) if (watcher.state === 'behind') this.#enqueue(watcher);
  }

  /** Must be called before a history compaction takes effect. Returns the oldest revision whose changes must be kept. */
  beforeCompaction(compactRevision: number): number {
    return Math.min(this.#large.beforeCompaction(compactRevision), this.#deferred.beforeCompaction(compactRevision, this.#revision));
  }

  onComplete(): void {
    this.resume(this.#waiting.splice(0));
  }

  /** Returns whether the watcher is synced and the store has reached its start revision. */
  isCurrent(watcher: Watcher): boolean {
    return watcher.state === 'synced' && watcher.startRevision <= this.#revision;
  }

  // --- Delivery to synced watchers. ---

  /** Delivers the changes of a committed log entry, which has advanced the store to `revision`. */
  publish(changes: Changes, revision: number): void {
    this.#revision = revision;
    if (changes === NO_CHANGES || !this.isWatched) return;
    const affected = this.#collect(changes);
    let delivered = 0;
    for (const group of affected) delivered = this.#deliver(group, delivered);
    if (delivered > 0) this.#onDelivered();
  }

  /** Collects the events of each matching group in its `gathered` field, and returns those groups. */
  #collect({ list, missedFrom, deletions = [] }: Changes): readonly WatchGroup[] {
    const affected: WatchGroup[] = [];
    const collectorOf = (group: WatchGroup): EventCollector => {
      if (group.gathered === undefined) {
        group.gathered = new EventCollector(this.#options.revisionBytes);
        affected.push(group);
      }
      return group.gathered;
    };
    for (const { revision, range } of deletions) {
      const overlaps = overlapping(range);
      for (const group of this.#groups.all()) if (group.hasSynced && overlaps(group)) collectorOf(group).miss(revision);
    }
    let cost = 0;
    const isDiskSlow = this.#options.isDiskSlow();
    for (const change of list) {
      if (cost >= ENTRY_COST || (isDiskSlow && this.#prefetchEvent(change, hasSynced) !== undefined)) {
        cost += ENTRY_COST / PREFETCHES_AT_ONCE;
        this.#groups.find(change.key, (group) => void (group.hasSynced && collectorOf(group).miss(change.revision)));
        continue;
      }
      const event = this.#eventOf(change, this.#options.compactRevision());
      let bytes = 0;
      this.#groups.find(change.key, (group) => {
        if (!group.hasSynced) return;
        const found = event(group.prevKv);
        if (group.wants(found)) bytes = Math.max(bytes, collectorOf(group).add(found));
      });
      cost += isYieldForced('backpressure') ? ENTRY_COST : 1 + (bytes >> 10);
    }
    if (missedFrom < Infinity) for (const group of this.#groups.all()) if (group.hasSynced) collectorOf(group).miss(missedFrom);
    return affected;
  }

  /**
   * Delivers a group's collected events. `delivered` counts the deliveries made so far for this entry, and the new
   * total is returned.
   */
  #deliver(group: WatchGroup, delivered: number): number {
    const collector = group.gathered as EventCollector;
    group.gathered = undefined;
    collector.end();
    const { batches, missedFrom } = collector;
    for (const sinkGroup of group.sinkGroups()) {
      for (const [i, batch] of batches.entries()) {
        if (sinkGroup.watchers.length === 0) break;
        sinkGroup.givenAt = this.#revision;
        const accepted = this.#send(
          sinkGroup.sink,
          sinkGroup.tags,
          batch,
          MAX_DELIVERIES - delivered,
          this.#headerRevision(batches, i, missedFrom),
        );
        delivered += accepted;
        if (accepted < sinkGroup.watchers.length)
          for (const watcher of sinkGroup.watchers.slice(accepted)) this.#fallBehind(watcher, batch.firstRevision);
      }
      if (missedFrom < Infinity) for (const watcher of [...sinkGroup.watchers]) this.#fallBehind(watcher, missedFrom);
    }
    if (group.early.size > 0) delivered += this.#deliverToFuture(group, collector, MAX_DELIVERIES - delivered);
    return delivered;
  }

  /** Returns the revision up to which a watcher has every event once it has received batch `i`. */
  #headerRevision(batches: readonly EventBatch[], i: number, missedFrom: number): number {
    return Math.min(this.#revision, (batches[i + 1]?.firstRevision ?? missedFrom) - 1);
  }

  /** Delivers to the watchers that were waiting for a future start revision. Returns the number of deliveries. */
  #deliverToFuture(group: WatchGroup, { batches, missedFrom }: EventCollector, maxWatchers: number): number {
    let delivered = 0;
    for (const watcher of [...group.early]) {
      let hasStarted = false;
      for (const [i, all] of batches.entries()) {
        const batch = watcher.state === 'synced' ? all.from(watcher.next) : undefined;
        if (!batch) continue;
        const accepted = this.#send(
          watcher.sink,
          [watcher.tag],
          batch,
          maxWatchers - delivered,
          this.#headerRevision(batches, i, missedFrom),
        );
        delivered += accepted;
        hasStarted = accepted > 0;
        if (accepted === 0 && !isEnded(watcher)) this.#fallBehind(watcher, batch.firstRevision);
      }
      if (watcher.state !== 'synced') continue;
      const next = Math.max(missedFrom, watcher.next);
      if (hasStarted) {
        watcher.givenAt = this.#revision;
        group.unsync(watcher);
        group.addStarted(watcher);
      }
      if (next <= this.#revision) this.#fallBehind(watcher, next);
    }
    return delivered;
  }

  /** Offers a batch to a sink and returns the number of watchers for which it was accepted. */
  #send(sink: WatchSink, tags: readonly number[], batch: EventBatch, maxWatchers: number, revision: number): number {
    return maxWatchers > 0 && sink.hasRoom ? sink.events(tags, maxWatchers, batch, revision) : 0;
  }

  /** Marks a watcher as behind, so that it reads the history starting at revision `next`. */
  #fallBehind(watcher: Watcher, next: number): void {
    if (watcher.state === 'synced') {
      this.#unsync(watcher);
      this.#deferred.add(watcher);
    }
    watcher.state = 'behind';
    watcher.group.addBehind(watcher);
    watcher.next = next;
    if (watcher.sink.hasRoom) this.#enqueue(watcher);
    else this.#park(watcher);
  }

  #park(watcher: Watcher): void {
    this.#deferred.remove(watcher);
    watcher.sink.park(watcher);
  }

  /** Returns the oldest revision that the watcher may read. */
  #compactRevisionOf(watcher: Watcher): number {
    const compactRevision = this.#deferred.compactRevisionOf(watcher) ?? this.#options.compactRevision();
    // A client may have seen the revision at which it starts, or only the one before. If that was skipped, another cluster made it.
    const seen = watcher.next === watcher.startRevision ? watcher.next : watcher.next - 1;
    const resumedAt = this.#options.skipped.resumedAt(seen);
    return resumedAt > seen ? Math.max(compactRevision, resumedAt) : compactRevision;
  }

  /** Returns a function that builds the event for a change on first use, so that all groups share it. */
  #eventOf(change: Change, compactRevision: number): (withPrevious: boolean) => mvccpb.Event {
    let withoutPrevKv: mvccpb.Event | undefined;
    let withPrevKv: mvccpb.Event | undefined;
    const { history } = this.#options;
    return (withPrevious) =>
      withPrevious
        ? (withPrevKv ??= history.event(change, true, compactRevision))
        : (withoutPrevKv ??= history.event(change, false, compactRevision));
  }

  /** Loads what it takes to build the event of a change for the groups that `isServed` selects. */
  #prefetchEvent(change: Change, isServed: (group: WatchGroup) => boolean): Prefetch {
    const groups: WatchGroup[] = [];
    this.#groups.find(change.key, (group) => void (isServed(group) && groups.push(group)));
    const withPrevious = groups.some(({ prevKv }) => prevKv);
    return groups.length === 0 ? undefined : this.#options.history.prefetchEvent(change, withPrevious);
  }

  // --- Catch-up from the history. ---

  /**
   * Runs one step of catch-up for the watchers that are behind. Returns false if there is nothing to do, and a
   * promise if the next step must wait for the disk. The promise never rejects.
   */
  step(): boolean | Promise<unknown> {
    if (this.#catchUpSteps === undefined) {
      const first = this.#queue.next();
      if (!first) return false;
      this.#catchUpSteps = this.#serve(first);
    }
    const step = this.#catchUpSteps.next();
    if (step.done !== true) return step.value ?? true;
    this.#catchUpSteps = undefined;
    return true;
  }

  /**
   * The compaction check and the first history read must happen in the same step. Otherwise a compaction in between
   * could delete the revisions that were just checked.
   */
  *#serve(first: Watcher): Steps<void> {
    first.isQueued = false;
    if (first.state !== 'behind') return;
    const large = this.#measuring.get(first);
    if (large !== undefined) return yield* this.#measure(first, large);
    const compacted = this.#compactRevisionOf(first);
    if (first.next < compacted) {
      this.remove(first);
      first.sink.compacted(first, compacted);
    } else if (this.#isIncomplete(first)) this.#waiting.push(first);
    else if (first.sink.hasRoom) yield* this.#readFor(this.#batchOf(first));
    else this.#park(first);
  }

  *#measure(watcher: Watcher, large: LargeRevision): Steps<void> {
    const loading = large.prefetchNext();
    if (loading !== undefined) yield loading;
    if (isEnded(watcher)) return;
    if (!large.measure()) return this.#enqueue(watcher);
    this.#measuring.delete(watcher);
    watcher.givenAt = this.#revision;
    watcher.sink.stream?.(watcher, large);
    if (!isEnded(watcher)) this.#advance(watcher, large.revision + 1);
    this.#onDelivered();
  }

  /**
   * Returns `first` together with the queued watchers that are only slightly ahead of it, so that they share one
   * history scan.
   */
  #batchOf(first: Watcher): Watcher[] {
    const isNear = (watcher: Watcher): boolean => {
      const { state, next, sink } = watcher;
      const isAlike = (sink.stream === undefined) === (first.sink.stream === undefined) && !this.#measuring.has(watcher);
      const isAhead = next >= Math.max(first.next, this.#compactRevisionOf(watcher)) && next < first.next + SLICE_REVISIONS;
      return state === 'behind' && isAhead && isAlike && sink.hasRoom && !this.#isIncomplete(watcher);
    };
    const batch = [first, ...this.#queue.extract(isNear, MAX_DELIVERIES - 1)];
    for (const watcher of batch) watcher.isQueued = false;
    return batch;
  }

  #isIncomplete({ group }: Watcher): boolean {
    return this.#options.incomplete().some(({ range }) => overlapping(range)(group));
  }

  *#readFor(watchers: readonly Watcher[]): Steps<void> {
    const { groups, endRevision } = yield* this.#readGroups(watchers);
    for (const watcher of watchers) {
      // The watcher may have been canceled meanwhile, even by an earlier delivery in this loop.
      if (watcher.state === 'behind') this.#catchUp(watcher, groups.get(watcher.group) as EventCollector, endRevision);
    }
    this.#onDelivered();
  }

  /**
   * Reads one slice of history and collects the events for the groups of these watchers. The slice ends before
   * `endRevision`.
   */
  *#readGroups(watchers: readonly Watcher[]): Steps<{ readonly groups: Groups; readonly endRevision: number }> {
    // No watcher is further behind than the first, so the history that it may read serves all of them.
    const first = watchers[0] as Watcher;
    const { next: from, sink } = first;
    const maxBytes = sink.prefersSmallBatches === true ? SMALL.sliceBytes : Infinity;
    const streamedBytes = streamedBytesOf(sink);
    const groups = new Map(watchers.map(({ group }) => [group, new EventCollector(this.#options.revisionBytes, streamedBytes)] as const));
    assert(from >= this.#compactRevisionOf(first), 'history must not be read before the compaction revision');
    // A slice never ends among skipped revisions, from which neither the watcher nor its client could go on.
    const to = Math.min(this.#revision, this.#options.skipped.resumedAt(from + SLICE_REVISIONS - 1));
    let revision = 0;
    let [cost, costOfStep, totalBytes] = [0, 0, 0];
    const isWanted = (): boolean => watchers.some(({ state, group }) => state === 'behind' && groups.get(group)?.missedFrom === Infinity);
    for (const change of this.#prefetched(from, to, (group) => groups.get(group)?.missedFrom === Infinity)) {
      if (change instanceof Promise) {
        yield change;
        if (!isWanted()) break;
        continue;
      }
      if (change.revision !== revision && (cost >= SLICE_COST || totalBytes >= maxBytes)) return endAll(groups, change.revision);
      revision = change.revision;
      if (costOfStep >= SLICE_COST) {
        yield;
        costOfStep = 0;
        if (!isWanted()) break;
      }
      // A revision that was compacted between steps cannot be read to its end.
      const compactRevision = this.#compactRevisionOf(first);
      if (revision < compactRevision) {
        for (const collector of groups.values()) collector.miss(revision);
        return endAll(groups, revision);
      }
      const event = this.#eventOf(change, compactRevision);
      let bytes = 0;
      this.#groups.find(change.key, (group) => {
        const collector = groups.get(group);
        if (collector === undefined || collector.missedFrom <= revision) return;
        if (totalBytes >= MAX_SLICE_BYTES && collector.revision < revision) return collector.miss(revision);
        const found = event(group.prevKv);
        if (group.wants(found)) bytes = Math.max(bytes, collector.add(found));
      });
      const costOfChange = isYieldForced('step') ? SLICE_COST : 1 + (bytes >> 10);
      totalBytes += bytes;
      cost += costOfChange;
      costOfStep += costOfChange;
    }
    return endAll(groups, to + 1);
  }

  /**
   * Like `History.between`. On a slow disk, it loads the events of a batch of changes before it yields them. The
   * batches grow, because large values end a slice after a few changes.
   */
  *#prefetched(from: number, to: number, isServed: (group: WatchGroup) => boolean): Scan<Change> {
    const { history, isDiskSlow } = this.#options;
    const batch: Change[] = [];
    let size = 4;
    for (const change of history.between(from, to, true)) {
      if (change instanceof Promise || (batch.length === 0 && !isDiskSlow())) yield change;
      else if (batch.push(change) === size) {
        yield* this.#whenLoaded(batch.splice(0), isServed);
        size = Math.min(2 * size, PREFETCHES_AT_ONCE);
      }
    }
    yield* this.#whenLoaded(batch, isServed);
  }

  *#whenLoaded(changes: readonly Change[], isServed: (group: WatchGroup) => boolean): Scan<Change> {
    const loading = allOf(changes.map((change) => this.#prefetchEvent(change, isServed)));
    if (loading !== undefined) yield loading;
    yield* changes;
  }

  /**
   * Delivers the collected batches to a watcher that is behind. They contain all of its events before `endRevision`.
   */
  #catchUp(watcher: Watcher, collector: EventCollector, endRevision: number): void {
    const { batches, tooLargeAt } = collector;
    const missedFrom = Math.min(endRevision, collector.missedFrom);
    for (const [i, all] of batches.entries()) {
      const batch = all.from(watcher.next);
      if (!batch) continue;
      const accepted = this.#send(watcher.sink, [watcher.tag], batch, 1, this.#headerRevision(batches, i, missedFrom));
      if (isEnded(watcher)) return;
      if (accepted === 0) return this.#fallBehind(watcher, batch.firstRevision);
      watcher.givenAt = this.#revision;
    }
    if (tooLargeAt < Infinity && watcher.next <= tooLargeAt) {
      if (watcher.sink.stream === undefined) {
        this.remove(watcher);
        return watcher.sink.tooLarge?.(watcher, tooLargeAt);
      }
      // If a compaction has passed the revision during the slice, the watcher's next turn cancels it.
      if (tooLargeAt >= this.#compactRevisionOf(watcher))
        this.#measuring.set(watcher, this.#large.acquire(watcher.group, tooLargeAt, this.#deferred.take(watcher)));
    }
    this.#advance(watcher, missedFrom);
  }

  /** Continues a watcher that is behind, and has every event before revision `next`. */
  #advance(watcher: Watcher, next: number): void {
    watcher.next = Math.max(watcher.next, next);
    this.#deferred.onAdvance(watcher);
    if (watcher.next > this.#revision) this.#sync(watcher);
    else this.#enqueue(watcher);
  }

  #enqueue(watcher: Watcher): void {
    if (watcher.isQueued) return;
    watcher.isQueued = true;
    this.#queue.push(watcher.sink.flow ?? '', watcher);
    if (this.#queue.size === 1) this.#onWork();
  }

  #sync(watcher: Watcher): void {
    this.#syncedCount++;
    assert(watcher.next > this.#revision, 'a synced watcher must have received every event');
    watcher.state = 'synced';
    this.#deferred.remove(watcher);
    const { group } = watcher;
    group.leaveBehind(watcher);
    if (watcher.next > this.#revision + 1) group.addEarly(watcher);
    else group.addStarted(watcher);
  }

  #unsync(watcher: Watcher): void {
    this.#syncedCount--;
    watcher.group.unsync(watcher);
  }
}

function streamedBytesOf(sink: WatchSink): number {
  if (sink.stream === undefined) return Infinity;
  if (isYieldForced('backpressure')) return 0;
  return sink.prefersSmallBatches === true ? SMALL.streamedBytes : STREAMED_BYTES;
}

function hasSynced(group: WatchGroup): boolean {
  return group.hasSynced;
}

function isEnded({ state }: Watcher): boolean {
  return state === 'ended';
}

type Groups = ReadonlyMap<WatchGroup, EventCollector>;

function endAll(groups: Groups, endRevision: number): { readonly groups: Groups; readonly endRevision: number } {
  for (const collector of groups.values()) collector.end();
  return { groups, endRevision };
}
