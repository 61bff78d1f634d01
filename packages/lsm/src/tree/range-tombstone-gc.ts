// Garbage collection of range tombstones: decides which ones the store still needs. Range tombstones are not stored in
// SSTables. The manifest keeps one set for all levels, and each flush adds those of its memtable.
//
// A range tombstone is *applicable* once its version is at or below its keyspace's watermark. From then on, compactions
// drop the entries that it covers, and it can be removed when no such entry can be left. File numbers tell when that
// is. A compaction applies the tombstones that it *knows*, those that existed when it started, and its outputs get
// higher numbers than theirs. An applicable tombstone is therefore needed only while it overlaps a table with a lower
// number than its own.
//
// Two events break this ordering: a tombstone becomes applicable, or a compaction that did not know it finishes. In
// both cases the tombstone gets a new number, higher than that of every table.
//
// A tombstone never covers entries that are flushed after it, because versions never decrease.
import { compareBytes } from '@distrokv/base';
import { type KeyBounds, unionBounds } from '../keys/key-bounds.ts';
import type { FlushedRangeTombstone, FlushedRangeTombstones, RangeTombstone } from '../keys/range-tombstones.ts';
import { KEEP_ALL, KEEP_NOTHING, type Watermarks } from '../keys/retention.ts';
import { type Run, tablesWithin } from './sorted-run.ts';
import type { Table } from '../table/table.ts';

export interface RangeTombstoneChange {
  /** The store's range tombstones before the change. */
  readonly kept: FlushedRangeTombstones;
  /**
   * The range tombstones of the flushed memtable. Undefined unless the change is a flush, the only kind that raises
   * watermarks.
   */
  readonly flushed?: readonly RangeTombstone[] | undefined;
  /** The range tombstones known to the compaction that wrote `added`. */
  readonly known: FlushedRangeTombstones;
  readonly added: readonly Table[];
  readonly removed: readonly Table[];
  /** The runs after the change. */
  readonly runs: readonly Run[];
  /** The watermarks before and after the change. */
  readonly before: Watermarks;
  readonly after: Watermarks;
  readonly nextNumber: () => number;
}

export interface RangeTombstoneEdit {
  readonly rangesAdded: readonly FlushedRangeTombstone[];
  readonly rangesRemoved: readonly number[];
}

const NO_EDIT: RangeTombstoneEdit = { rangesAdded: [], rangesRemoved: [] };

export function isApplicable({ start, version }: RangeTombstone, watermarks: Watermarks): boolean {
  return version <= (watermarks.get(start[0] as number) ?? KEEP_ALL);
}

/** Returns the range tombstones to add to and remove from the manifest together with a change of tables. */
export function rangeTombstoneEdit(change: RangeTombstoneChange): RangeTombstoneEdit {
  const { kept, flushed, after, before, runs, nextNumber } = change;
  if (kept === undefined && (flushed === undefined || flushed.length === 0)) return NO_EDIT;
  const removed = new Set<FlushedRangeTombstone>();
  // These tombstones get a new number. They include the newly flushed ones, which have none yet.
  const renumbered = new Set<RangeTombstone>(unknownToCompaction(change));
  if (flushed !== undefined) {
    // A flush may raise watermarks. The tombstones of dropped keyspaces are removed, and those that become applicable are
    // renumbered.
    for (const range of kept?.ranges ?? []) {
      if (after.get(range.start[0] as number) === KEEP_NOTHING) removed.add(range);
      else if (isApplicable(range, after) && !isApplicable(range, before)) renumbered.add(range);
    }
    // The flushed tombstones are added. An applicable one replaces the older ones that it covers.
    for (const range of withoutRedundant(flushed, after)) {
      if (isApplicable(range, after)) for (const hidden of coveredBy(kept, range)) removed.add(hidden);
      renumbered.add(range);
    }
  }
  // An applicable tombstone is no longer needed once the last table with a lower number has left its range.
  for (const range of overlappingRemoved(change)) {
    if (!renumbered.has(range) && isApplicable(range, after) && !tablesIn(runs, range).some((table) => table.number < range.number))
      removed.add(range);
  }
  // In the manifest, renumbering is a removal and an addition.
  const rangesAdded: FlushedRangeTombstone[] = [];
  for (const range of renumbered) {
    const isKept = 'number' in range;
    if (isKept && removed.has(range as FlushedRangeTombstone)) continue;
    if (isKept) removed.add(range as FlushedRangeTombstone);
    // A tombstone that overlaps no table has nothing to cover.
    const { start, end, version } = range;
    if (tablesIn(runs, range).length > 0) rangesAdded.push({ number: nextNumber(), start, end, version });
  }
  return { rangesAdded, rangesRemoved: [...removed].map(({ number }) => number) };
}

/** Returns all tables that overlap the tombstone's range. */
export function tablesIn(runs: readonly Run[], { start, end }: RangeTombstone): Table[] {
  const bounds = { smallestKey: start, largestKey: end };
  // The range's end is exclusive, so leave out a table that starts exactly there.
  return tablesWithin(runs, bounds).flatMap((tables) =>
    tables.length > 0 && compareBytes((tables.at(-1) as Table).smallestKey, end) === 0 ? tables.slice(0, -1) : tables,
  );
}

/** Returns the tombstones that overlap the output of a compaction that did not know them. */
function unknownToCompaction({ kept, known, added }: RangeTombstoneChange): FlushedRangeTombstone[] {
  if (kept === undefined || kept === known || added.length === 0) return [];
  const numbers = new Set(known?.ranges.map(({ number }) => number));
  const { smallestKey, largestKey } = unionBounds(added);
  return kept.overlapping(smallestKey, largestKey).filter(({ number }) => !numbers.has(number));
}

/** Returns the tombstones that overlap the removed tables. */
function overlappingRemoved({ kept, removed }: RangeTombstoneChange): FlushedRangeTombstone[] {
  if (kept === undefined || removed.length === 0) return [];
  const { smallestKey, largestKey }: KeyBounds = unionBounds(removed);
  return kept.overlapping(smallestKey, largestKey);
}

/**
 * Only this many of the latest tombstones are checked for covering an earlier one. That catches a range that is cleared
 * repeatedly.
 */
const MAX_COVER_CANDIDATES = 32;

/**
 * Filters tombstones given in write order. Drops those that a later applicable one covers entirely, and those of
 * dropped keyspaces.
 */
function withoutRedundant(flushed: readonly RangeTombstone[], watermarks: Watermarks): RangeTombstone[] {
  const found: RangeTombstone[] = [];
  for (let i = flushed.length - 1; i >= 0; i--) {
    const range = flushed[i] as RangeTombstone;
    if (watermarks.get(range.start[0] as number) === KEEP_NOTHING) continue;
    if (!found.slice(0, MAX_COVER_CANDIDATES).some((later) => isApplicable(later, watermarks) && covers(later, range))) found.push(range);
  }
  return found.reverse();
}

/** Returns the kept tombstones that `range`, which is newer and applicable, covers entirely and so makes redundant. */
function coveredBy(kept: FlushedRangeTombstones, range: RangeTombstone): FlushedRangeTombstone[] {
  return kept?.overlapping(range.start, range.end).filter((before) => covers(range, before)) ?? [];
}

function covers(outer: RangeTombstone, inner: RangeTombstone): boolean {
  return outer.version >= inner.version && compareBytes(outer.start, inner.start) <= 0 && compareBytes(inner.end, outer.end) <= 0;
}
