// Log shipping: uploads the Raft log to one timeline for as long as this member is the leader. The shipper recovers all
// of its state from the target when it attaches. Any member also ships the tail of its log when it stops (`shipTail`).
//
// Invariants:
// 1. Only committed entries are shipped, so the segments of two members agree wherever they overlap.
// 2. Apart from the first, a head is written only when a base backup and contiguous segments reach its position.
// 3. For a store that restores itself, a head is written only if the fence has held after the upload of those segments.
// 4. Nothing more is written to a timeline once entries of another cluster were seen in it (`ForkDetectedError`).
import { defined, hex, logIndex } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import { ServerError } from '../../../common/errors.ts';
import type { RaftLog } from '../../../consensus/raft-log/raft-log.ts';
import { type Archive, MissingObjectError } from '../target/archive.ts';
import { type Manifest, findMissingPart, readManifest } from '../target/base-backup.ts';
import { type BaseLink, writeLink } from '../target/base-link.ts';
import {
  type Mark,
  type Segment,
  type BaseBackupRef,
  listBaseBackups,
  contiguousEnd,
  scanSegments,
  segmentName,
  segmentsAfter,
} from '../target/catalog.ts';
import { type Head, endOf, readHead, writeHead } from '../target/timeline-head.ts';
import type { ConfirmedMark, TimeMarks } from './time-marks.ts';
import { digestOf, encodeGroup, readSegment } from '../target/segment.ts';
import { timelineOf } from '../../../data-dir/timeline-record.ts';
import { type NewTimeline, type Timeline, isSuperseded, listTimelines, markPredecessors, relatedTimelines } from '../target/timelines.ts';
import { type Position, hasWritesBetween } from './unshipped-writes.ts';

/** The approximate size limit of a segment. */
const SEGMENT_BYTES = 4 << 20;
/** The amount of log to read and encode per event-loop iteration. It takes about a millisecond. */
const GROUP_BYTES = 256 << 10;
/** The interval between listings of everything that a restore of the latest state needs. */
const FULL_CHECK_MS = 300_000;
/** The interval at which the head is renewed while nothing is written. */
const IDLE_HEAD_MS = 60_000;
/** Rounds are five seconds apart, and their timers are not exact. */
const IDLE_HEAD_SLACK_MS = 2500;
const TAIL_POLL_MS = 200;
/** After this long without a quorum, the cluster may have been replaced by a restored one. */
const ISOLATED_MS = 15_000;

/** The timeline has entries that this cluster never committed. */
export class ForkDetectedError extends Error {}

export interface LogShipperOptions {
  readonly env: Env;
  readonly archive: Archive;
  readonly timeline: string;
  readonly store: Store;
  readonly log: RaftLog;
  readonly marks: TimeMarks;
  /** See `Head.restoresItself`. */
  readonly restoresItself: boolean;
  /** Set once such a store has begun its run. `checkFence` rejects unless that still has the highest claim. */
  readonly run?: { readonly name: string; readonly checkFence: (archive: Archive) => Promise<void> } | undefined;
  /** What the start of the run has listed after its claim. */
  readonly knownTimelines?: readonly Timeline[] | undefined;
}

/** The newest base backup, from which the log continues without a gap. */
export interface CurrentBaseBackup extends BaseBackupRef, Pick<Manifest, 'bytes' | 'keyId' | 'clockMs'> {}

type SegmentMark = Omit<ConfirmedMark, 'confirmedAtMs'>;

export class LogShipper {
  readonly timeline: string;
  readonly archive: Archive;
  /** A random ID that makes the names of this shipper's segments unique. */
  readonly writer: string;
  /** Undefined until the timeline has a usable base backup. */
  base: CurrentBaseBackup | undefined;
  /** The size of the log after the base backup. */
  logBytes = 0;
  /** Segments that end at or before this index are already merged, and are not listed again. */
  mergedIndex = 0;
  /** The last segment that was found to be corrupt. */
  corruptSegment: Segment | undefined;
  /** The backup clock when the timeline was last pruned, or when this shipper attached. */
  prunedAtMs = 0;
  readonly #options: LogShipperOptions;
  #end = 0;
  /** The last entry in a segment of layout 1. `inspect` does not list those. */
  #legacyEnd = 0;
  #fullyCheckedAtMs = -Infinity;
  #head: Head | undefined;
  /** The last head with a base backup that this shipper has succeeded in writing. */
  #written: Head | undefined;
  /** The backup clock minus the monotonic clock. */
  #clockOffsetMs = 0;
  /** The names of listed segments that are known to belong to this cluster. */
  #verifiedSegments = new Set<string>();
  /** Settles when no segment is being written. */
  #shipping: Promise<unknown> = Promise.resolve();
  /** The end of the shipped log when `inspect` last began to list it. */
  #inspectedEnd = 0;
  /** Set until the first base backup has been linked. */
  #pending: { readonly link: BaseLink; readonly written: PromiseWithResolvers<void> } | undefined;

  /**
   * Creates a shipper that resumes where the previous leader stopped, if this member's log reaches back that far.
   * Throws `ForkDetectedError`, and propagates errors from the target.
   */
  static async attach(options: LogShipperOptions): Promise<LogShipper> {
    const shipper = new LogShipper(options);
    await shipper.#attach();
    return shipper;
  }

  /** Creates the shipper of a timeline to which nothing has been written, and whose first base backup gets this link. */
  static begin(options: LogShipperOptions, link: BaseLink): LogShipper {
    const shipper = new LogShipper(options);
    shipper.#pending = { link, written: Promise.withResolvers() };
    shipper.#end = link.index;
    shipper.#clockOffsetMs = -options.env.clock.monotonicMs();
    return shipper;
  }

  /**
   * Ships the entries that this member has applied and the timeline lacks. It needs neither leadership nor a quorum. A
   * member applies a write before it acknowledges it, so once all members have done this, the backup has every
   * acknowledged write. The head only gets a `tail`, because this member cannot know what the others have acknowledged.
   *
   * Abort the archive's signal to give up.
   */
  static async shipTail(options: LogShipperOptions): Promise<void> {
    const { env, archive, timeline, marks } = options;
    const shipper = new LogShipper(options);
    const now = marks.takeLocal();
    // Only the leader retains its log for the backup, so a follower may have to wait for the leader's segments.
    while (!(await shipper.#findEnd(now))) await env.timers.sleep(TAIL_POLL_MS);
    if (shipper.#end < now.index && env.clock.monotonicMs() - now.confirmedAtMs > ISOLATED_MS) {
      // One more segment would make a superseded timeline a candidate for restores again.
      const all = await listTimelines(archive);
      if (all.some((each) => each.id === timeline && isSuperseded(each, all))) throw new Error('another cluster has replaced this one');
    }
    while (shipper.#end < now.index) await shipper.#shipSegment();
    await options.run?.checkFence(archive);
    // The writes are safe by now, so a failure here is not worth a report.
    await shipper.#recordTail(now).catch(() => {});
  }

  /** Lets a restore notice if the last segments are missing. Another member may have replaced the head since it was read. */
  async #recordTail({ index, revision, timeMs }: Mark): Promise<void> {
    const head = await readHead(this.archive, this.timeline);
    if (head !== undefined && endOf(head).index < index)
      await writeHead(this.archive, this.timeline, { ...head, tail: { index, revision, timeMs } });
  }

  private constructor(options: LogShipperOptions) {
    this.#options = options;
    this.timeline = options.timeline;
    this.archive = options.archive;
    this.writer = hex(options.env.random.bytes(4));
  }

  /** Every entry up to this index has been shipped or will be in the next base backup. */
  get end(): number {
    return this.#end;
  }

  get head(): Head | undefined {
    return this.#written;
  }

  /** Defined while the first base backup is yet to be linked, and resolves when it has been. */
  get linking(): Promise<void> | undefined {
    return this.#pending?.written.promise;
  }

  /** Makes a base backup that is about to be uploaded the current one at once, if `begin` has supplied a link for it. */
  async linkBase(base: Omit<CurrentBaseBackup, 'bytes'>): Promise<void> {
    if (this.#pending === undefined) return;
    const { link, written } = this.#pending;
    await this.shipAhead(base.index);
    await writeLink(this.archive, this.timeline, base, link, digestAt(this.#options.log, base.index));
    this.base = { ...base, bytes: 0, isLinked: true };
    this.#pending = undefined;
    written.resolve();
  }

  /** Whether a restore is known to have every write up to `position`. */
  hasWritesUpTo(position: Position): boolean {
    const { base, corruptSegment, head } = this;
    if (base === undefined || head === undefined || (corruptSegment?.index ?? 0) > base.index) return false;
    return !hasWritesBetween(this.#options.log, head, position);
  }

  /** The current backup clock. See `Head.clockMs`. */
  get clockMs(): number {
    return Math.round(this.#options.env.clock.monotonicMs() + this.#clockOffsetMs);
  }

  async #attach(): Promise<void> {
    const { env, archive, timeline, store, log, marks } = this.#options;
    const head = (this.#head = await unlessUnreadable(readHead(archive, timeline)));
    const base = (await listBaseBackups(archive, timeline)).at(-1);
    const manifest = base && (await unlessUnreadable(readManifest(archive, base.name)));
    const segments = await segmentsAfter(archive, timeline, Math.max(0, (base?.index ?? 0) - 1));
    // Take the mark after listing, so that everything this cluster has ever shipped is already applied locally.
    const now = await marks.take();
    if (Math.max(base?.index ?? 0, head?.index ?? 0) > now.index) throw this.#forkError();
    await log.whenDurable(logIndex(now.index));
    if (base && manifest?.digest !== undefined && manifest.digest !== (digestAt(log, base.index) ?? manifest.digest))
      throw this.#forkError();
    const last = segments.toSorted((a, b) => a.index - b.index).at(-1);
    if (last) await this.#verifySegment(last, now);
    const end = base && contiguousEnd(segments, base.index);
    const continues = end !== undefined && end >= log.firstIndex() - 1;
    // The previous version may have written this directory for another cluster with the same UUID, and no entries are
    // left to compare. Assume a fork. A newer base backup without a head only means that its leader failed in between.
    const mayBeLegacy = base && head === undefined && manifest?.isLegacy !== false;
    if (mayBeLegacy && !continues && store.cluster.timeline === undefined) throw this.#forkError();
    this.#clockOffsetMs = Math.max(head?.clockMs ?? 0, manifest?.clockMs ?? 0) - env.clock.monotonicMs();
    this.prunedAtMs = this.clockMs;
    this.#end = continues ? end : now.index;
    // A base backup may have been completed before the log that leads up to it was shipped.
    if (continues && base && head && head.index > 0 && head.index < base.index) {
      const shipped = contiguousEnd(await segmentsAfter(archive, timeline, head.index), head.index);
      if (shipped < base.index && shipped >= log.firstIndex() - 1) this.#end = shipped;
    }
    this.base = continues && base && manifest ? { ...base, ...manifest } : undefined;
    this.#legacyEnd = segments.findLast(({ kind }) => kind === 'legacy')?.index ?? 0;
    this.logBytes = segments.reduce((sum, { plainBytes }) => sum + plainBytes, 0);
    for await (const { index, kind } of scanSegments(archive, timeline, 0)) if (kind === 'merged') this.mergedIndex = index;
    this.#verifiedSegments = new Set(segments.map(({ name }) => name));
  }

  /**
   * Finds the end of the backup, and returns whether this member's log reaches back to it. It starts from the head if it
   * can, because listing the base backups of a large store is slow.
   */
  async #findEnd(now: ConfirmedMark): Promise<boolean> {
    const { archive, timeline, log } = this.#options;
    this.#head = await readHead(archive, timeline);
    if (this.#head && this.#head.index > 0 && (await this.#findEndAfter(this.#head.index, now))) return true;
    const base = (await listBaseBackups(archive, timeline)).at(-1);
    if (base === undefined) throw new Error('no base backup exists yet');
    const { digest, isLegacy } = await readManifest(archive, base.name);
    // Layout 1 has no digest, so this could be the base backup of another cluster.
    if (isLegacy) throw new Error('no base backup of the current layout exists yet');
    if (base.index <= now.index && digest !== undefined && digest !== (digestAt(log, base.index) ?? digest)) throw this.#forkError();
    return this.#findEndAfter(base.index, now);
  }

  async #findEndAfter(index: number, now: ConfirmedMark): Promise<boolean> {
    const segments = await segmentsAfter(this.archive, this.timeline, Math.max(0, index - 1));
    this.#end = contiguousEnd(segments, index);
    const last = segments.find((segment) => segment.index === this.#end);
    if (last && this.#end < now.index) await this.#verifySegment(last, now);
    return this.canContinue;
  }

  /**
   * Lists the recent segments, verifies that they belong to this cluster, and takes a mark. Throws `ForkDetectedError`.
   */
  async inspect(): Promise<{ readonly recent: readonly Segment[]; readonly now: ConfirmedMark }> {
    const { archive, timeline, marks } = this.#options;
    const recent: Segment[] = [];
    this.#inspectedEnd = this.#end;
    for await (const segment of scanSegments(archive, timeline, this.mergedIndex)) recent.push(segment);
    const now = await marks.take();
    for (const segment of recent) {
      const isKnown = segment.name.endsWith(this.writer) || this.#verifiedSegments.has(segment.name);
      if (!isKnown) await this.#verifySegment(segment, now);
    }
    this.#verifiedSegments = new Set(recent.map(({ name }) => name));
    return { recent, now };
  }

  /**
   * Whether the current base backup has disappeared. A directory that was emptied or unmounted still accepts segments,
   * but they are useless without their base backup.
   */
  async hasLostBase(): Promise<boolean> {
    const { archive, timeline, base } = this;
    if (base === undefined) return false;
    // A link counts only beside its guard, and one listing shows both.
    if (base.isLinked === true) return (await listBaseBackups(archive, timeline)).every(({ name }) => name !== base.name);
    try {
      await archive.get(`${base.name}/files`);
      return false;
    } catch (error) {
      if (error instanceof MissingObjectError) return true;
      throw error;
    }
  }

  /**
   * Returns the reason why the current base backup and its segments no longer restore the shipped log, if they do not.
   * Every call checks `recent`, the result of `inspect`. The other objects are listed every `FULL_CHECK_MS`.
   */
  async findDamage(recent: readonly Segment[]): Promise<string | undefined> {
    const { archive, base, corruptSegment } = this;
    if (base === undefined) return undefined;
    if (corruptSegment && corruptSegment.index > base.index) return `${archive.titleOf(corruptSegment.name)} is corrupt`;
    const nowMs = this.#options.env.clock.monotonicMs();
    const isContiguous = contiguousEnd(recent, Math.max(base.index, this.mergedIndex, this.#legacyEnd)) >= this.#inspectedEnd;
    if (isContiguous && (base.isLinked === true || nowMs - this.#fullyCheckedAtMs < FULL_CHECK_MS)) return undefined;
    // A listing that overlaps a merge can miss both an input and the output, so a second one has to agree.
    const damage = (await this.#findMissing(base)) && (await this.#findMissing(base));
    this.#fullyCheckedAtMs = damage === undefined ? nowMs : -Infinity;
    // If a newer base backup has completed meanwhile, retention may have removed the objects.
    return this.base === base ? damage : undefined;
  }

  async #findMissing(base: BaseBackupRef): Promise<string | undefined> {
    const { archive, timeline } = this;
    const end = contiguousEnd(await segmentsAfter(archive, timeline, base.index), base.index);
    if (end < this.#inspectedEnd) return `${archive.titleOf(timeline)} has a gap in its log after position ${end}`;
    if (base.isLinked === true) return undefined;
    const manifest = await unlessUnreadable(readManifest(archive, base.name));
    if (manifest === undefined) return `the manifest of ${archive.titleOf(base.name)} is corrupt`;
    const part = await findMissingPart(archive, base.name, manifest);
    return part && `${archive.titleOf(part)} is missing`;
  }

  async #verifySegment(segment: Segment, now: ConfirmedMark): Promise<void> {
    const { env, archive, log, run } = this.#options;
    // A run ships its writes before it applies them.
    if (segment.index > Math.max(now.index, run ? log.lastIndex() : 0)) throw this.#forkError();
    if (segment.index < log.firstIndex()) return;
    await log.whenDurable(logIndex(segment.index));
    for (const { entries } of (await unlessUnreadable(readSegment(archive, segment))) ?? []) {
      for (const entry of entries) if (digestOf(entry) !== (digestAt(log, entry.index) ?? digestOf(entry))) throw this.#forkError();
      await env.timers.yield();
    }
  }

  #forkError(): ForkDetectedError {
    return new ForkDetectedError(`${this.archive.titleOf(this.timeline)} contains a log that this cluster did not write`);
  }

  /**
   * Ships the log up to the mark and then writes the head. Returns false, without writing the head, if there is no base
   * backup yet.
   */
  async ship(now: ConfirmedMark): Promise<boolean> {
    const { archive, timeline, marks, run } = this.#options;
    await this.#shipUpTo(now.index);
    marks.dropShipped(this.#end);
    if (this.base === undefined) return false;
    await run?.checkFence(archive);
    const previous = this.#head?.index === 0 ? undefined : this.#head;
    const head = await this.#headAt({ index: now.index, revision: now.revision, timeMs: now.confirmedMs }, previous);
    if (this.#head?.index === 0) await markPredecessors(archive, this.#asNew);
    this.#head = head;
    await writeHead(archive, timeline, head);
    this.#written = head;
    return true;
  }

  /** Ships committed entries that have not been applied yet. Their revision is unknown, so the segment's name has a lower one. */
  shipAhead(index: number): Promise<void> {
    const { env, store } = this.#options;
    const timeMs = Math.ceil(env.clock.wallMs());
    return this.#shipUpTo(index, { index, revision: store.watches.revision, timeMs, confirmedMs: timeMs });
  }

  /** Writes one segment at a time, because a round and a waiting write may both call it. */
  #shipUpTo(index: number, ahead?: SegmentMark): Promise<void> {
    if (this.#end >= index) return Promise.resolve();
    const shipped = this.#shipping.then(async () => {
      while (this.#end < index) await this.#shipSegment(ahead);
    });
    this.#shipping = shipped.catch(() => {});
    return shipped;
  }

  /**
   * Takes the place of a round if `hasWritesUpTo(now)`. Returns false, without writing, if somebody else has replaced or removed
   * the head, which a round must look into.
   */
  async renewHead({ confirmedMs: timeMs }: ConfirmedMark): Promise<boolean> {
    const { archive, timeline, clockMs } = this;
    const last = defined(this.#written, 'the head');
    if (clockMs - last.clockMs < (last.idleMs ?? 0) - IDLE_HEAD_SLACK_MS) return true;
    if (JSON.stringify(await unlessUnreadable(readHead(archive, timeline))) !== JSON.stringify(last)) return false;
    const head = { ...last, timeMs, clockMs, idleMs: IDLE_HEAD_MS };
    await writeHead(archive, timeline, head);
    this.#head = this.#written = head;
    return true;
  }

  /** Must precede a base backup. A restore can then take a missing head as proof that the backup is incomplete. */
  async ensureHead(): Promise<void> {
    if (this.#head !== undefined || this.base !== undefined) return;
    const head = await this.#headAt({ index: 0, revision: 0, timeMs: 0 }, undefined);
    await writeHead(this.archive, this.timeline, head);
    this.#head = head;
  }

  get #asNew(): NewTimeline {
    const { timeline, run, knownTimelines } = this.#options;
    return { id: timeline, run: run?.name, known: knownTimelines };
  }

  async #headAt(end: Mark, previous: Head | undefined): Promise<Head> {
    const { archive, store } = this.#options;
    const { origin, parent, seeds, sources } = timelineOf(store);
    const restoresItself = this.#options.restoresItself || undefined;
    const { follows, followsRevision } = previous ?? (await relatedTimelines(archive, this.#asNew, parent?.id, restoresItself));
    return {
      ...end,
      clockMs: this.clockMs,
      origin,
      parent,
      run: this.#options.run?.name,
      seeds,
      sources,
      follows,
      followsRevision,
      restoresItself,
      members: store.members.map(({ name }) => name),
    };
  }

  /** Whether the log still has the entries that follow the backup. */
  get canContinue(): boolean {
    return this.#end >= this.#options.log.firstIndex() - 1;
  }

  async #shipSegment(ahead?: SegmentMark): Promise<void> {
    const { env, archive, timeline, log, marks } = this.#options;
    const { before, after: applied } = marks.around(this.#end);
    const after = ahead ? [...applied, ahead] : applied;
    const head = this.#head && this.#head.index <= this.#end ? this.#head : undefined;
    const from = this.#end + 1;
    const chunks: Uint8Array[] = [];
    let [next, plainBytes, revision, timeMs] = [from, 0, before?.revision ?? 0, 0];
    let earliestMs = Math.max(before?.confirmedMs ?? 0, head?.timeMs ?? 0);
    for (const mark of after) {
      // Start a new segment where the clock was set back.
      if (mark.timeMs < timeMs) break;
      await log.whenDurable(logIndex(mark.index));
      while (next <= mark.index && plainBytes < SEGMENT_BYTES) {
        if (next < log.firstIndex()) throw new Error('the Raft log was truncated while it was being shipped');
        const entries = log.entries(logIndex(next), logIndex(mark.index + 1), GROUP_BYTES);
        timeMs = mark.timeMs;
        for (const chunk of encodeGroup({ timeMs, earliestMs, previous: digestAt(log, next - 1), entries })) {
          chunks.push(chunk);
          plainBytes += chunk.length;
        }
        next += entries.length;
        await env.timers.yield();
      }
      if (next <= mark.index) break;
      [revision, earliestMs] = [mark.revision, mark.confirmedMs];
    }
    const firstMs = after[0]?.timeMs ?? 0;
    const segment = { from, index: next - 1, revision, firstMs, timeMs, plainBytes, keyId: archive.keyId, kind: 'shipped' } as const;
    await archive.write(segmentName(timeline, segment, this.writer), Buffer.concat(chunks));
    this.logBytes += plainBytes;
    this.#end = segment.index;
  }
}

/** Returns the digest of the entry `index`, or undefined if the log does not contain it. */
export function digestAt(log: RaftLog, index: number): string | undefined {
  if (index < log.firstIndex() || index > log.lastIndex()) return undefined;
  const [entry] = log.entries(logIndex(index), logIndex(index + 1), Infinity);
  return entry && digestOf(entry);
}

/**
 * Resolves to undefined if the object is missing or corrupt, or its key is missing. Such an object must not stop new
 * backups.
 */
export function unlessUnreadable<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (error instanceof ServerError) return undefined;
    throw error;
  });
}
