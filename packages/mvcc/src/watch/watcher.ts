// Watchers and the groups that they belong to. A `Watcher` is in one `WatchGroup` for its range and options, and while
// it is synced, in that group's `SinkGroup` for its sink. These classes refer to each other, so they share a file.
//
// A member may have a million idle watchers, each in groups of its own, so these objects are kept small.
import { assert } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import { type KeyRange, latin1 } from '../key-range.ts';
import type { Prefetch } from '../storage/prefetch.ts';
import type { EventBatch } from './event-batch.ts';
import type { EventCollector } from './event-collector.ts';
import { UNBOUNDED } from './range-index.ts';

export interface WatchOptions {
  readonly range: KeyRange;
  /** The first revision to deliver, which may be in the past or the future. 0 means the next revision. */
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** The events among a revision's changes from position `from` up to `to`. There is at least one. */
export interface RevisionPart {
  readonly from: number;
  readonly to: number;
  /** Their size as the `events` field of a WatchResponse. */
  readonly byteLength: number;
}

/** A watcher's events of one revision, which are read from the history a part at a time (large-revisions.ts). */
export interface StreamableRevision {
  readonly revision: number;
  readonly parts: readonly RevisionPart[];
  readonly byteLength: number;
  readonly eventCount: number;
  /** Whether the events exceed the size limit of a response that is held in memory as a whole. */
  readonly isOverSizeLimit: boolean;
  /** Whether the history has been compacted up to this revision, so that it keeps space from being reclaimed. */
  readonly delaysCompaction: boolean;
  /** Loads what `read` reads, if the disk is slow. The revision may be released during the wait. */
  prefetch(part: RevisionPart): Prefetch;
  /** Returns the encoded events of a part, which must not be modified. */
  read(part: RevisionPart): Uint8Array;
  release(): void;
}

/** Receives the events of one or more watchers. The hub never calls it from within `create`. */
export interface WatchSink {
  /** Sinks of the same flow share one turn when lagging watchers catch up. */
  readonly flow?: string;
  /** Whether the sink can accept more events now. False applies backpressure. */
  readonly hasRoom: boolean;
  /** Whether the sink is short of memory, so that its watchers should catch up in batches of at most 64 KiB. */
  readonly prefersSmallBatches?: boolean;
  /**
   * Called when backpressure has blocked a watcher. Pass the watcher to `WatchHub.resume` once the sink can accept
   * events again.
   */
  park(watcher: Watcher): void;
  /**
   * Delivers a batch of whole revisions to the watchers identified by the first `maxWatchers` of `tags`. `revision` is
   * the revision for the response header. `tags` is never modified, so the sink may keep it. During the call, the sink
   * may cancel either all of its watchers or none.
   *
   * @returns The number of watchers for which the batch was accepted. The sink may accept fewer than offered only if it
   * has run out of capacity.
   */
  events(tags: readonly number[], maxWatchers: number, batch: EventBatch, revision: number): number;
  /**
   * Delivers one revision that is too large for a batch, even under backpressure. The sink must send it after the
   * watcher's earlier events and before its later ones, and then release it. A sink without this method gets every
   * revision as a batch, up to the size limit.
   */
  stream?(watcher: Watcher, revision: StreamableRevision): void;
  /** Called when a watcher is canceled because its next revision has been compacted. */
  compacted(watcher: Watcher, compactRevision: number): void;
  /** Called when a watcher is canceled because its events at `revision` exceed the size limit, unless the sink has `stream`. */
  tooLarge?(watcher: Watcher, revision: number): void;
}

/**
 * - `synced`: the watcher receives events as they are committed.
 * - `behind`: the watcher reads the history until it has caught up.
 * - `ended`: the watcher has been removed or canceled.
 */
export type WatcherState = 'synced' | 'behind' | 'ended';

export class Watcher {
  /** See `WatchOptions`. */
  readonly startRevision: number;
  /** The hub's revision when the watcher was created. */
  readonly createdAt: number;
  readonly group: WatchGroup;
  readonly sink: WatchSink;
  /** Identifies the watcher to its sink. */
  readonly tag: number;
  state: WatcherState = 'behind';
  /**
   * The next revision to deliver. It is not updated while the watcher is in a sink group, because the watcher is then
   * fully caught up.
   */
  next: number;
  /** The watcher's sink group while it is synced and has started, and its index in that group. */
  sinkGroup: SinkGroup | undefined;
  place = 0;
  /** Whether the watcher is in the hub's catch-up queue. */
  isQueued = false;
  #deliveredAt = 0;

  constructor(startRevision: number, group: WatchGroup, sink: WatchSink, tag: number, createdAt: number) {
    this.startRevision = startRevision;
    this.createdAt = createdAt;
    this.group = group;
    this.sink = sink;
    this.tag = tag;
    this.next = startRevision > 0 ? startRevision : createdAt + 1;
  }

  get options(): WatchOptions {
    return { ...this.group.filter, startRevision: this.startRevision };
  }

  /** The store's revision at the last delivery to this watcher or its sink group, or 0 if there has been none. */
  get givenAt(): number {
    return Math.max(this.#deliveredAt, this.sinkGroup?.givenAt ?? 0);
  }

  set givenAt(revision: number) {
    this.#deliveredAt = revision;
  }
}

export type WatchFilter = Pick<WatchOptions, 'range' | 'prevKv' | 'noPut' | 'noDelete'>;

const [PREV_KV, NO_PUT, NO_DELETE] = [1, 2, 4];

/**
 * The watchers with the same range and options. They receive the same events, so matching, filtering and encoding
 * happen once per group.
 */
export class WatchGroup {
  /** The keys, in the notation of range-index.ts. `to` is undefined for a single key. */
  readonly from: string;
  readonly to: string | undefined;
  readonly flags: number;
  /** The next group with the same keys. */
  sibling: WatchGroup | undefined;
  /** The number of watchers in the group, in any state but `ended`. */
  size = 0;
  /** The synced watchers that have reached their start revision, and so receive every new event. */
  #sinkGroups: SinkGroup | Map<WatchSink, SinkGroup> | undefined;
  /** The synced watchers whose start revision is in the future. */
  #future: Set<Watcher> | undefined;
  #behind: Set<Watcher> | undefined;
  /** The events collected for this group while a log entry is being published. */
  gathered: EventCollector | undefined;

  constructor({ range, prevKv, noPut, noDelete }: WatchFilter) {
    this.from = latin1(range.from);
    this.to = range.single ? undefined : range.to === undefined ? UNBOUNDED : latin1(range.to);
    this.flags = (prevKv ? PREV_KV : 0) | (noPut ? NO_PUT : 0) | (noDelete ? NO_DELETE : 0);
  }

  get prevKv(): boolean {
    return (this.flags & PREV_KV) !== 0;
  }

  get range(): KeyRange {
    const to = this.to === undefined || this.to === UNBOUNDED ? undefined : Buffer.from(this.to, 'latin1');
    return { single: this.to === undefined, from: Buffer.from(this.from, 'latin1'), to };
  }

  get filter(): WatchFilter {
    return { range: this.range, prevKv: this.prevKv, noPut: (this.flags & NO_PUT) !== 0, noDelete: (this.flags & NO_DELETE) !== 0 };
  }

  /** Returns a copy of the sink groups, because sinks may cancel watchers while the caller iterates. */
  sinkGroups(): readonly SinkGroup[] {
    return this.#sinkGroups instanceof Map ? [...this.#sinkGroups.values()] : this.#sinkGroups === undefined ? [] : [this.#sinkGroups];
  }

  /** Adds a synced watcher that has reached its start revision. */
  addStarted(watcher: Watcher): void {
    const sinkGroups = this.#sinkGroups;
    const known = sinkGroups instanceof Map ? sinkGroups.get(watcher.sink) : sinkGroups;
    if (known?.sink === watcher.sink) return known.add(watcher);
    const sinkGroup = new SinkGroup(watcher);
    if (sinkGroups === undefined) this.#sinkGroups = sinkGroup;
    else
      this.#sinkGroups = (sinkGroups instanceof Map ? sinkGroups : new Map([[sinkGroups.sink, sinkGroups]])).set(sinkGroup.sink, sinkGroup);
  }

  get hasSynced(): boolean {
    return this.#sinkGroups !== undefined || this.early.size > 0;
  }

  get early(): ReadonlySet<Watcher> {
    return this.#future ?? NONE;
  }

  /** The unsynced watchers, which are catching up from the history or are blocked by backpressure. */
  get behind(): ReadonlySet<Watcher> {
    return this.#behind ?? NONE;
  }

  addBehind(watcher: Watcher): void {
    (this.#behind ??= new Set()).add(watcher);
  }

  leaveBehind(watcher: Watcher): void {
    if (this.#behind?.delete(watcher) === true && this.#behind.size === 0) this.#behind = undefined;
  }

  /** Adds a synced watcher whose start revision lies beyond the next revision. */
  addEarly(watcher: Watcher): void {
    (this.#future ??= new Set()).add(watcher);
  }

  unsync(watcher: Watcher): void {
    const { sinkGroup } = watcher;
    if (sinkGroup === undefined) return void this.#future?.delete(watcher);
    sinkGroup.remove(watcher);
    if (sinkGroup.watchers.length > 0) return;
    if (this.#sinkGroups instanceof Map && this.#sinkGroups.size > 1) this.#sinkGroups.delete(sinkGroup.sink);
    else this.#sinkGroups = undefined;
  }

  wants(event: mvccpb.Event): boolean {
    return (this.flags & (event.type === 1 ? NO_DELETE : NO_PUT)) === 0;
  }
}

/** Returns a test of whether a group watches any key of `range`, which must not be a single key. */
export function overlapping(range: KeyRange): (group: WatchGroup) => boolean {
  const [start, end] = [latin1(range.from), range.to === undefined ? UNBOUNDED : latin1(range.to)];
  return ({ from, to }) => from < end && (to === undefined ? start <= from : start < to);
}

const NONE: ReadonlySet<Watcher> = new Set();

/**
 * The synced watchers of a watch group that share a sink. A sink receives a batch once for all of its watchers, so the
 * cost of an event grows with the number of sinks and barely with the number of watchers.
 */
export class SinkGroup {
  readonly sink: WatchSink;
  /** The watchers, in no particular order. A sink group is removed when it becomes empty. */
  readonly watchers: Watcher[];
  #tags: readonly number[] | undefined;
  /** The store's revision at the last delivery, or 0 if there has been none. */
  givenAt = 0;

  constructor(first: Watcher) {
    this.sink = first.sink;
    this.watchers = [first];
    first.sinkGroup = this;
    first.place = 0;
  }

  /**
   * The tags of `watchers`, in the same order. The array is immutable and is reused until a watcher joins or leaves.
   */
  get tags(): readonly number[] {
    return (this.#tags ??= this.watchers.map(({ tag }) => tag));
  }

  add(watcher: Watcher): void {
    watcher.place = this.watchers.push(watcher) - 1;
    watcher.sinkGroup = this;
    this.#tags = undefined;
  }

  /** Removes a watcher in constant time by moving the last watcher into its slot. */
  remove(watcher: Watcher): void {
    const { place } = watcher;
    assert(this.watchers[place] === watcher, 'a watcher must be at its recorded index in its sink group');
    const last = this.watchers.pop() as Watcher;
    if (last !== watcher) {
      this.watchers[place] = last;
      last.place = place;
    }
    this.#tags = undefined;
    watcher.givenAt = this.givenAt;
    watcher.sinkGroup = undefined;
  }
}
