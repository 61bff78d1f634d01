// A version of the LSM tree: an immutable list of the sorted runs that make up the store, as in LevelDB and Pebble. It
// is unrelated to the version number of an entry.
//
// Flushes and compactions replace tables while reads are in progress. Instead of locking, each change installs a new
// version, which shares the unchanged runs with its predecessor. A reader that spans event-loop iterations, such as an
// iterator or a snapshot, holds the version that it started with and so keeps a consistent set of tables. Versions and
// tables are reference counted. When the last version that refers to a table is released, the table is closed, and its
// file is deleted if the manifest no longer lists it. A long-lived reader therefore delays the reclamation of disk
// space.
//
// Runs are ordered as reads probe them, newest first. Level 0 has one run per flush, and those runs may overlap. Each
// deeper level is a single run. The invariant that reads rely on is that, for any key, every entry in an earlier run is
// newer than all entries in later runs.
import { assert } from '@distrokv/base';
import { FencePointers } from './fence-pointers.ts';
import type { KeyBounds } from '../keys/key-bounds.ts';
import type { FlushedRangeTombstones } from '../keys/range-tombstones.ts';
import { type Run, areDisjoint, makeRun } from './sorted-run.ts';
import type { Table } from '../table/table.ts';

/** The deepest level. Levels are filled from here upward. */
export const LAST_LEVEL = 6;

export interface TableChange {
  /** The level of the added tables. A table that only moves there is listed in both `added` and `removed`. */
  readonly level: number;
  readonly added: readonly Table[];
  readonly removed: readonly Table[];
  /** In level 0, the number of the run that the added tables form or join. */
  readonly run: number;
}

/** A compaction that reduces the number of runs that reads probe. */
export interface ReadCompaction {
  /** The level to empty. Level 0 is compacted as a whole, and a deeper level one table at a time. */
  readonly from: number;
  readonly to: number;
  /** The approximate size of its inputs. */
  readonly bytes: number;
}

/**
 * If the next level is more than this many times larger than level 0, a read compaction puts level 0 into a level of
 * its own above it.
 */
export const MAX_SIZE_RATIO = 8;

export class Version {
  readonly runs: readonly Run[];
  readonly fences: FencePointers;
  readonly rangeTombstones: FlushedRangeTombstones;
  /** The number of runs in level 0. It is precomputed because every write checks it. */
  readonly level0Runs: number;
  /** The total size of all tables. */
  readonly byteLength: number;
  /** The number of entries in all tables. */
  readonly entries: number;
  /**
   * The cheapest read compaction, or undefined if there is at most one run. It is precomputed because reads check it.
   */
  readonly readCompaction: ReadCompaction | undefined;
  /** Increases with each flush and ingestion. Versions with the same epoch have the same visible entries. */
  readonly epoch: number;
  readonly #onUnreferenced: (table: Table) => void;
  #refs = 1;

  /**
   * The creator holds the first reference. `onUnreferenced` is called with each table that no version refers to any
   * more.
   */
  constructor(runs: readonly Run[], rangeTombstones: FlushedRangeTombstones, epoch: number, onUnreferenced: (table: Table) => void) {
    this.rangeTombstones = rangeTombstones;
    this.epoch = epoch;
    this.runs = runs.toSorted((a, b) => a.level - b.level || b.number - a.number);
    this.fences = new FencePointers(this.runs);
    this.level0Runs = this.runsAt(0).length;
    this.readCompaction = this.#planReadCompaction();
    this.#onUnreferenced = onUnreferenced;
    let bytes = 0;
    let entries = 0;
    // Avoid the `tables()` generator: this loop covers thousands of tables on every flush and compaction.
    for (const { tables } of this.runs) {
      for (const table of tables) {
        table.refCount++;
        bytes += table.byteLength;
        entries += table.properties.entries;
      }
    }
    this.byteLength = bytes;
    this.entries = entries;
  }

  *tables(): Generator<Table> {
    for (const run of this.runs) yield* run.tables;
  }

  runsAt(level: number): Run[] {
    return this.runs.filter((run) => run.level === level);
  }

  /** Returns the tables of a level other than 0, in key order. */
  tablesAt(level: number): readonly Table[] {
    return this.#runAt(level)?.tables ?? [];
  }

  /** Returns the index range `[start, end)` in `tablesAt(level)` of the tables that overlap `bounds`. */
  overlapping(level: number, bounds: KeyBounds): { start: number; end: number } {
    return this.#runAt(level)?.overlapping(bounds) ?? { start: 0, end: 0 };
  }

  #runAt(level: number): Run | undefined {
    assert(level > 0, 'only levels deeper than 0 have a single run');
    return this.runs.find((run) => run.level === level);
  }

  bytesAt(level: number): number {
    let sum = 0;
    for (const run of this.runsAt(level)) for (const table of run.tables) sum += table.byteLength;
    return sum;
  }

  /**
   * Returns the runs that result from a change. Untouched runs are reused, because they may have thousands of tables.
   */
  runsAfter({ level, added, removed, run }: TableChange): Run[] {
    const removedSet = new Set(removed);
    const runs: Run[] = [];
    const make = (at: number, number: number, tables: readonly Table[]): void => {
      if (tables.length === 0) return;
      const newRun = makeRun(at, number, tables);
      assert(areDisjoint(newRun.tables), 'tables of a run do not overlap');
      runs.push(newRun);
    };
    let unplaced: readonly Table[] = added;
    for (const existing of this.runs) {
      const remaining = removedSet.size === 0 ? existing.tables : existing.tables.filter((table) => !removedSet.has(table));
      const joined = existing.level === level && (level > 0 || existing.number === run) ? unplaced : [];
      if (joined.length > 0) unplaced = [];
      if (joined.length === 0 && remaining.length === existing.tables.length) runs.push(existing);
      else make(existing.level, existing.number, [...remaining, ...joined]);
    }
    make(level, level === 0 ? run : 0, unplaced);
    return runs;
  }

  /**
   * Level 0 is compacted at once, into a level of its own or into the next run. A deeper level moves down one table at
   * a time.
   */
  #planReadCompaction(): ReadCompaction | undefined {
    const { runs, level0Runs } = this;
    if (runs.length < 2) return undefined;
    const below = runs[level0Runs];
    const level0Bytes = this.bytesAt(0);
    if (below === undefined) return { from: 0, to: LAST_LEVEL, bytes: level0Bytes };
    const bytes = this.bytesAt(below.level);
    if (level0Runs > 0) {
      if (below.level > 1 && bytes > MAX_SIZE_RATIO * level0Bytes) return { from: 0, to: below.level - 1, bytes: level0Bytes };
      return { from: 0, to: below.level, bytes: level0Bytes + bytes };
    }
    const { table, overlappedBytes } = leastOverlapping(this, below.level);
    return { from: below.level, to: below.level + 1, bytes: table.byteLength + overlappedBytes };
  }

  hold(): this {
    assert(this.#refs > 0, 'a version is not held again after its last release');
    this.#refs++;
    return this;
  }

  release(): void {
    this.#refs--;
    assert(this.#refs >= 0, 'a version is not released more often than it was held');
    if (this.#refs > 0) return;
    for (const { tables } of this.runs) for (const table of tables) if (--table.refCount === 0) this.#onUnreferenced(table);
  }
}

/**
 * Returns the table of `level` that overlaps the fewest bytes in the next level relative to `sizeOf`, and those bytes.
 */
export function leastOverlapping(
  version: Version,
  level: number,
  sizeOf: (table: Table) => number = ({ logicalBytes }) => logicalBytes,
): { table: Table; overlappedBytes: number } {
  let minRatio = Infinity;
  const tables = version.tablesAt(level);
  const below = version.tablesAt(level + 1);
  let found = { table: tables[0] as Table, overlappedBytes: 0 };
  for (const table of tables) {
    const { start, end } = version.overlapping(level + 1, table);
    const overlappedBytes = bytesOf(below.slice(start, end));
    const ratio = overlappedBytes / sizeOf(table);
    if (ratio >= minRatio) continue;
    minRatio = ratio;
    found = { table, overlappedBytes };
  }
  return found;
}

export function bytesOf(tables: readonly Table[]): number {
  let sum = 0;
  for (const table of tables) sum += table.byteLength;
  return sum;
}
