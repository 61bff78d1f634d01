// Counts the keys of large ranges without scanning them.
//
// The first page of a list reports the number of keys up to the end of its range, which can be millions. A scan that
// counts them records its way as *segments* of about a thousand keys, or fewer if they have many old versions. Any later
// scan, of any range, adds up the segments that it crosses and reads only the keys at both ends. Segments are recorded as
// the scan goes, so concurrent scans share their work, and a scan that is canceled has not been in vain.
//
// Every creation and deletion updates its segment, so segments never become stale. A count at an earlier revision is
// corrected by the keys that were created and deleted since (turnover.ts).
//
// Invariant: the segments are sorted and disjoint, and each `count` includes every change that the turnover log has seen.
import { type Revision, assert, compareBytes, compareRanges, equalBytes, isYieldForced, partitionPoint } from '@distrokv/base';
import { StepWork, type Steps } from '../steps.ts';
import type { KeyScan } from './key-scan.ts';
import type { Turnover } from './turnover.ts';

const INITIAL_SEGMENT_KEYS = 1024;
/** Beyond this number, neighbors are merged, and new segments are as large as the merged ones. */
const MAX_SEGMENTS = 8192;
/** A segment that has grown by this factor is dropped, so that the next scan divides it. */
const MAX_GROWTH = 4;
/** Longer keys are not used as bounds. */
const MAX_BOUND_BYTES = 512;
/** If merging leaves more than this fraction of the maximum number of segments, all of them are dropped. */
const MAX_FILL_AFTER_MERGE = 0.75;

/** The live keys in `[from, to)`. */
interface Segment {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  count: number;
}

export class SegmentCounts {
  readonly #turnover: Turnover;
  readonly #maxSegments: number;
  #segments: Segment[] = [];
  #segmentKeys: number;
  /** A segment is also full when its scan has visited this many entries. */
  #segmentCost: number;

  constructor(turnover: Turnover, segmentKeys: number = INITIAL_SEGMENT_KEYS, maxSegments: number = MAX_SEGMENTS) {
    this.#turnover = turnover;
    this.#segmentKeys = segmentKeys;
    this.#segmentCost = 2 * segmentKeys;
    this.#maxSegments = maxSegments;
    turnover.onChange((sign, bytes, start, end) => this.#update(sign, bytes, start, end));
  }

  all(): Iterable<Readonly<Segment>> {
    return this.#segments;
  }

  /** Returns the number of keys after the current one of `keys`, a forward scan at revision `at` that ends at `end`. */
  *countRest(keys: KeyScan, end: Uint8Array | undefined, at: Revision): Steps<number> {
    let from: Uint8Array = Buffer.concat([keys.key, Uint8Array.of(0)]);
    let total = 0;
    const work = new StepWork();
    // Each round adds up the known segments that start at `from`, then scans one stretch after them, and records it as a new segment.
    // The scan need not seek in the first round, unless it has known segments to skip.
    for (let isPositioned = true; ; isPositioned = false) {
      const known = yield* this.#countKnown(from, end, at);
      total += known?.count ?? 0;
      from = known?.to ?? from;
      if (end !== undefined && compareBytes(from, end) >= 0) return total;
      if (!isPositioned || known !== undefined) keys.seek(from);
      const fullAtCost = keys.cost + this.#segmentCost;
      const { count, to } = yield* this.#scanSegment(keys, this.#boundAfter(from), fullAtCost, work);
      total += count;
      const upTo = to ?? end;
      // A short segment is kept only if it continues another, or every small range would leave one.
      const isUseful = count >= this.#segmentKeys || keys.cost >= fullAtCost || known !== undefined || isYieldForced('step');
      if (upTo !== undefined && isUseful) yield* this.#add({ from, to: upTo, count }, at);
      if (to === undefined) return total;
      from = to;
    }
  }

  /** Counts keys until `bound` or until a segment is full. `to` is undefined if the scan has ended. */
  *#scanSegment(
    keys: KeyScan,
    bound: Uint8Array | undefined,
    fullAtCost: number,
    work: StepWork,
  ): Steps<{ count: number; to: Uint8Array | undefined }> {
    let count = 0;
    for (let has = keys.advance(); has !== false; has = keys.advance()) {
      if (has !== true) {
        yield* has;
        continue;
      }
      if (bound !== undefined && compareBytes(keys.key, bound) >= 0) return { count, to: bound };
      const isFull = count >= this.#segmentKeys || (count > 0 && (keys.cost >= fullAtCost || isYieldForced('step')));
      if (isFull && keys.key.length <= MAX_BOUND_BYTES) return { count, to: new Uint8Array(keys.key) };
      count++;
      if (work.add(0)) yield;
    }
    return { count, to: undefined };
  }

  /** Adds up the adjacent segments from exactly `from` up to `end`, at revision `at`. */
  *#countKnown(from: Uint8Array, end: Uint8Array | undefined, at: Revision): Steps<Segment | undefined> {
    const now = this.#turnover.settledRevision;
    let [to, count] = [from, 0];
    for (let i = this.#firstEndingAfter(from, 0, from.length); i < this.#segments.length; i++) {
      const segment = this.#segments[i] as Segment;
      if ((segment.from !== to && !equalBytes(segment.from, to)) || (end !== undefined && compareBytes(segment.to, end) > 0)) break;
      to = segment.to;
      count += segment.count;
    }
    if (to === from || now === undefined) return undefined;
    const change = yield* this.#turnover.countChange({ from, to, single: false }, now, at);
    return change === undefined ? undefined : { from, to, count: count + change };
  }

  /** Returns the first bound of a segment that lies after `key`. */
  #boundAfter(key: Uint8Array): Uint8Array | undefined {
    const next = this.#segments[this.#firstEndingAfter(key, 0, key.length)];
    return next && (compareBytes(next.from, key) > 0 ? next.from : next.to);
  }

  /** Records a segment that was counted at revision `at`, unless it overlaps another. */
  *#add({ from, to, count }: Segment, at: Revision): Steps<void> {
    // A bound may be one byte longer than a key, because `countRest` starts at a key with a zero byte appended.
    if (Math.max(from.length, to.length) > MAX_BOUND_BYTES + 1 || !this.#turnover.isComplete(at)) return;
    // A segment holds the current count, so move this one to the current revision. That takes a loop, because more changes may be
    // applied between the steps of `countChange`.
    for (let now = this.#turnover.settledRevision; now !== at; now = this.#turnover.settledRevision) {
      const change = now === undefined ? undefined : yield* this.#turnover.countChange({ from, to, single: false }, at, now);
      if (now === undefined || change === undefined) return;
      [count, at] = [count + change, now];
    }
    const position = this.#firstEndingAfter(from, 0, from.length);
    const next = this.#segments[position];
    if (next !== undefined && compareBytes(next.from, to) < 0) return;
    const previous = this.#segments[position - 1];
    // Adjacent segments share their bound. The copies keep the cache from holding on to a request's buffer.
    const ownedFrom = previous !== undefined && equalBytes(previous.to, from) ? previous.to : new Uint8Array(from);
    this.#segments.splice(position, 0, { from: ownedFrom, to: new Uint8Array(to), count });
    if (this.#segments.length > this.#maxSegments) this.#coarsen();
  }

  /** Merges adjacent segments in pairs, or starts afresh if that frees little. */
  #coarsen(): void {
    const merged: Segment[] = [];
    for (let i = 0; i < this.#segments.length; i++) {
      const [first, second] = [this.#segments[i] as Segment, this.#segments[i + 1]];
      const isAdjacent = second !== undefined && equalBytes(first.to, second.from);
      merged.push(isAdjacent ? { from: first.from, to: second.to, count: first.count + second.count } : first);
      if (isAdjacent) i++;
    }
    this.#segments = merged.length > MAX_FILL_AFTER_MERGE * this.#maxSegments ? [] : merged;
    if (this.#segments === merged) this.#segmentCost *= 2;
    const total = this.#segments.reduce((sum, { count }) => sum + count, 0);
    this.#segmentKeys = Math.max(this.#segmentKeys, Math.ceil(total / Math.max(1, this.#segments.length)));
  }

  #update(sign: number, bytes: Uint8Array, start: number, end: number): void {
    const position = this.#firstEndingAfter(bytes, start, end);
    const segment = this.#segments[position];
    if (segment === undefined || compareRanges(bytes, start, end, segment.from, 0, segment.from.length) < 0) return;
    segment.count += sign;
    assert(segment.count >= 0, 'a segment must agree with the turnover log');
    if (segment.count > MAX_GROWTH * this.#segmentKeys) this.#segments.splice(position, 1);
  }

  /** Returns the position of the segment that contains the key `bytes[start, end)`, or else of the next one. */
  #firstEndingAfter(bytes: Uint8Array, start: number, end: number): number {
    return partitionPoint(this.#segments, ({ to }) => compareRanges(bytes, start, end, to, 0, to.length) >= 0);
  }
}
