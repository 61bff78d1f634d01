// The compaction picker: chooses the next compaction. The strategy is *leveled compaction* as in LevelDB, with the
// level sizing of RocksDB's "dynamic level bytes".
//
// Level 0 has one sorted run per flush, and these runs overlap. Each deeper level is a single sorted run, ten times as
// large as the level above. Target sizes are derived from the bottom up: the last level is unbounded, the level above
// may hold a tenth of the last level's actual size, and so on up to the *base level*, into which level 0 is compacted.
// A level comes into use only when its target reaches `baseBytes`, so a small store has only the last level. Because
// nearly all data is in the last level, where each key occurs once, space amplification is low:
//
//   table bytes ≤ live bytes × (1 + 1/10 + 1/100 + …) × 4/3
//                 + the base level's minimum size + level 0 + one table per level
//
// The factor 4/3 accounts for garbage that appears when the retention watermark rises: a last-level table is rewritten
// once a quarter of it is garbage.
//
// Each level has a *score*, its size divided by its target; level 0 is also scored by its number of runs. The level
// with the highest score above 1 is compacted next. Below level 0, the picker takes the table that overlaps the fewest
// bytes in the next level relative to its own size, since rewriting those bytes is the cost of the compaction.
//
// A tombstone is small, but the value that it deletes may be large. By file size alone, deletes would never fill a
// level and their space would never be reclaimed. Scores therefore use a *compensated size*: the table's own size or
// the bytes that its tombstones delete in the last level, whichever is greater. Deleting a value then causes as much
// compaction as writing it.
//
// Sizes include the separated values that a table refers to. The tree then has the same shape and the same bound on
// overwritten data as without separation, although its compactions rewrite only keys. value-gc.ts bounds the garbage in
// value files, which comes on top.
//
// In order of priority, the picker returns: tables that can be dropped without I/O, the level with the highest score, a
// compaction requested for reads, a last-level table with much garbage, adjacent small tables, and a table that keeps
// many range tombstones alive.
import { compareBytes } from '@distrokv/base';
import { maxEncodedBytes } from './background-work.ts';
import { unionBounds, overlap } from '../keys/key-bounds.ts';
import type { RangeTombstone } from '../keys/range-tombstones.ts';
import { isApplicable, tablesIn } from '../tree/range-tombstone-gc.ts';
import { KEEP_ALL, KEEP_NOTHING, type Watermarks } from '../keys/retention.ts';
import { type Run, makeRun } from '../tree/sorted-run.ts';
import { bytesBetween } from '../table/range-size.ts';
import type { Table } from '../table/table.ts';
import { LAST_LEVEL, type ReadCompaction, type Version, leastOverlapping } from '../tree/version.ts';
import type { KeyspaceUsage } from '../table/table-format.ts';

const LEVEL_MULTIPLIER = 10;
/** A last-level table is rewritten on its own once this fraction of it is garbage. */
const REWRITE_GARBAGE_RATIO = 1 / 4;
/**
 * `SMALL_TABLES` adjacent small tables in a level are merged, unless one of them is larger than the others together: it
 * would be rewritten for every few new tables, so the picker then waits for `MANY_SMALL_TABLES`. Each table costs 2 kB
 * of memory, which is negligible for tables above `SMALL_TABLE_BYTES`.
 */
const SMALL_TABLES = 8;
const MANY_SMALL_TABLES = 64;
const SMALL_TABLE_BYTES = 512 << 10;
/** The number of last-level tables that are sampled to estimate the average entry size. */
const MAX_SAMPLED_TABLES = 64;

export interface PickerOptions {
  /** Level 0 is compacted when it has more runs than this. */
  readonly fanIn: number;
  /** The minimum target size of a level. */
  readonly baseBytes: number;
  /** The target size of an output table. */
  readonly tableBytes: number;
  /**
   * While the applicable range tombstones exceed this count, or their bounds exceed `maxRangeTombstoneBytes`, tables
   * are rewritten just to get rid of them.
   */
  readonly maxRangeTombstones: number;
  readonly maxRangeTombstoneBytes: number;
  /** Leaves out the rewrites of last-level tables that only free space. */
  readonly leavesGarbage?: boolean;
}

export interface Compaction {
  /** The input runs, newest first. */
  readonly inputs: readonly Run[];
  /** Newer runs that shadow part of the inputs but are not rewritten. */
  readonly above?: readonly Run[];
  /** The output level. */
  readonly level: number;
  /**
   * What happens to the input tables:
   * - `merge`: they are merged and rewritten.
   * - `move`: they overlap nothing in the output level, so they change level without being rewritten (a trivial move).
   * - `drop`: none of their entries is visible, so they are removed.
   */
  readonly kind: 'merge' | 'move' | 'drop';
  /** Set if the compaction is due only to reduce read amplification. */
  readonly isReadTriggered?: true;
  /** The numbers of the value files whose values move to new files (value-gc.ts). */
  readonly relocate?: ReadonlySet<number>;
}

export function tablesOf(inputs: readonly Run[]): Table[] {
  return inputs.flatMap((run) => run.tables);
}

/**
 * Returns the next compaction, or undefined if none is due.
 *
 * @param checkedUpTo Range tombstones up to this number are known not to cover a whole table.
 * @param isReadCompactionDue Whether `version.readCompaction` is due. Size-triggered compactions take precedence.
 */
export function pickCompaction(
  version: Version,
  watermarks: Watermarks,
  options: PickerOptions,
  checkedUpTo: number = 0,
  isReadCompactionDue: boolean = false,
): Compaction | undefined {
  const dead = pickDroppedKeyspaces(version, watermarks) ?? pickRangeDeleted(version, watermarks, checkedUpTo);
  if (dead !== undefined) return dead;
  const { base, targets } = levelTargets(version, options.baseBytes);
  const hidden = (table: Table): number => hiddenByTombstones(table, version, watermarks);
  const compensatedSize = (table: Table): number => Math.max(table.logicalBytes, hidden(table));
  const level = pickLevel(version, base, targets, options, hidden, compensatedSize);
  if (level !== undefined)
    return level === 0 ? pickFromLevel0(version, base, options) : pickFromLevel(version, level, options, compensatedSize);
  if (isReadCompactionDue && version.readCompaction !== undefined)
    return { ...pickReadCompaction(version, version.readCompaction, base, options), isReadTriggered: true };
  return (
    (options.leavesGarbage === true ? undefined : pickGarbageRewrite(version, watermarks)) ??
    pickSmallTables(version, options) ??
    pickRangeTombstonePurge(version, base, watermarks, options)
  );
}

/** Returns the level that most needs a compaction, if any does. */
function pickLevel(
  version: Version,
  base: number,
  targets: readonly number[],
  options: PickerOptions,
  hidden: (table: Table) => number,
  compensatedSize: (table: Table) => number,
): number | undefined {
  const level0Runs = version.runsAt(0);
  let level = 0;
  let bestScore = Math.max(level0Runs.length / options.fanIn, sumOf(tablesOf(level0Runs), hidden) / options.baseBytes);
  for (let i = base; i < LAST_LEVEL; i++) {
    const score = sumOf(version.tablesAt(i), compensatedSize) / (targets[i] as number);
    if (score <= Math.max(1, bestScore)) continue;
    level = i;
    bestScore = score;
  }
  return bestScore > 1 ? level : undefined;
}

function sumOf(tables: readonly Table[], measure: (table: Table) => number): number {
  return tables.reduce((sum, table) => sum + measure(table), 0);
}

/**
 * Estimates how many bytes of the last level the table's tombstones delete, counting only tombstones that retention
 * allows compaction to apply. Each is assumed to delete one entry of the average size in the key range where the table
 * and its keyspace overlap.
 */
function hiddenByTombstones({ smallestKey, largestKey, properties }: Table, version: Version, watermarks: Watermarks): number {
  const { entries, keyBytes, shares } = properties;
  // Discount one tombstone per put: those may belong to short-lived keys and delete nothing below. RocksDB does the
  // same.
  const tombstones = 2 * properties.tombstones - entries;
  if (tombstones <= 0) return 0;
  const last = version.tablesAt(LAST_LEVEL);
  let hidden = 0;
  for (const { keyspace, garbageBytes, garbageVersion } of shares) {
    if (garbageBytes === 0 || garbageVersion > (watermarks.get(keyspace) ?? KEEP_ALL)) continue;
    const [first, next] = [Uint8Array.of(keyspace), Uint8Array.of(keyspace + 1)];
    const { start, end } = version.overlapping(LAST_LEVEL, {
      smallestKey: compareBytes(smallestKey, first) < 0 ? first : smallestKey,
      largestKey: compareBytes(largestKey, next) < 0 ? largestKey : next,
    });
    if (start === end) continue;
    const step = Math.ceil((end - start) / MAX_SAMPLED_TABLES);
    let [lastBytes, lastEntries] = [0, 0];
    for (let i = start; i < end; i += step) {
      const table = last[i] as Table;
      lastBytes += table.logicalBytes;
      lastEntries += table.properties.entries;
    }
    // Estimate this keyspace's tombstones from its garbage bytes: other garbage was dropped before the table was
    // written, and a tombstone's size is that of its key.
    const keyspaceTombstones = Math.min(tombstones, (garbageBytes * entries) / keyBytes);
    hidden += Math.min(lastBytes * step, (keyspaceTombstones * lastBytes) / lastEntries);
  }
  return hidden;
}

/** Returns the base level, which is the first level in use below level 0, and the target size of each level. */
function levelTargets(version: Version, baseBytes: number): { base: number; targets: readonly number[] } {
  const targets: number[] = [];
  let first = LAST_LEVEL;
  for (const { level } of version.runs) if (level > 0 && level < first) first = level;
  let base = LAST_LEVEL;
  let target = sumOf(version.tablesAt(LAST_LEVEL), ({ logicalBytes }) => logicalBytes);
  targets[LAST_LEVEL] = Infinity;
  // A non-empty level stays in use, because newer data must not be placed below it.
  while (base > 1 && (base > first || target / LEVEL_MULTIPLIER >= baseBytes)) {
    base--;
    target = Math.max(target / LEVEL_MULTIPLIER, baseBytes);
    targets[base] = target;
  }
  return { base, targets };
}

function pickReadCompaction(version: Version, { from, to }: ReadCompaction, base: number, options: PickerOptions): Compaction {
  return from === 0 ? pickFromLevel0(version, Math.min(to, base), options) : pickFromLevel(version, from, options);
}

function pickFromLevel0(version: Version, base: number, options: PickerOptions): Compaction {
  const runs = version.runsAt(0);
  // Ascending keys produce disjoint runs, and the oldest of those can be moved down without rewriting.
  const oldest = runs.at(-1) as Run;
  const isDisjoint = runs.every((run) => run === oldest || !overlap(unionBounds(run.tables), unionBounds(oldest.tables)));
  if (isDisjoint && isTrivialMove(version, oldest.tables, base, options)) return { inputs: [oldest], level: base, kind: 'move' };
  return { inputs: expandInputs(version, runs, base, options), level: base, kind: 'merge' };
}

function pickFromLevel(version: Version, level: number, options: PickerOptions, compensatedSize?: (table: Table) => number): Compaction {
  const { table } = leastOverlapping(version, level, compensatedSize);
  const inputs = [makeRun(level, 0, [table])];
  if (isTrivialMove(version, [table], level + 1, options)) return { inputs, level: level + 1, kind: 'move' };
  return { inputs: expandInputs(version, inputs, level + 1, options), level: level + 1, kind: 'merge' };
}

/** Returns a merge of `inputs`, which are all of level 0 or tables of a deeper level, into the next level in use. */
export function mergeDown(version: Version, inputs: readonly Run[], options: PickerOptions): Compaction {
  const from = (inputs[0] as Run).level;
  const level = from === 0 ? levelTargets(version, options.baseBytes).base : from + 1;
  return { inputs: expandInputs(version, inputs, level, options), level, kind: 'merge' };
}

/**
 * Whether the tables can move to `level` without being rewritten. Small tables are merged with their neighbors instead,
 * or they would accumulate.
 */
function isTrivialMove(version: Version, tables: readonly Table[], level: number, { tableBytes }: PickerOptions): boolean {
  if (sumOf(tables, ({ nominalBytes }) => nominalBytes) < (tables.length * tableBytes) / 2) return false;
  const { start, end } = version.overlapping(level, unionBounds(tables));
  return start === end;
}

/**
 * Adds the tables of `level` that the inputs overlap, plus a small neighbor on either side so that it does not stay
 * small.
 */
function expandInputs(version: Version, inputs: readonly Run[], level: number, { tableBytes }: PickerOptions): Run[] {
  const tables = version.tablesAt(level);
  let { start, end } = version.overlapping(level, unionBounds(tablesOf(inputs)));
  const isSmall = (table: Table | undefined): boolean => table !== undefined && table.nominalBytes < tableBytes / 2;
  if (isSmall(tables[start - 1])) start--;
  if (isSmall(tables[end])) end++;
  return start === end ? [...inputs] : [...inputs, makeRun(level, 0, tables.slice(start, end))];
}

/** Picks tables that contain only dropped keyspaces. */
function pickDroppedKeyspaces(version: Version, watermarks: Watermarks): Compaction | undefined {
  if (![...watermarks.values()].includes(KEEP_NOTHING)) return undefined;
  for (const run of version.runs) {
    const dead = run.tables.filter(({ properties: { shares } }) =>
      shares.every(({ keyspace }) => watermarks.get(keyspace) === KEEP_NOTHING),
    );
    if (dead.length > 0) return { inputs: [makeRun(run.level, run.number, dead)], level: run.level, kind: 'drop' };
  }
  return undefined;
}

/** Picks tables that a single range tombstone covers entirely. */
function pickRangeDeleted(version: Version, watermarks: Watermarks, checkedUpTo: number): Compaction | undefined {
  const { rangeTombstones, runs } = version;
  const dead = new Set<Table>();
  for (const range of rangeTombstones?.ranges ?? []) {
    if (range.number <= checkedUpTo || !isApplicable(range, watermarks)) continue;
    for (const table of tablesIn(runs, range)) if (isHiddenBy(range, table)) dead.add(table);
  }
  if (dead.size === 0) return undefined;
  const inputs = runs.flatMap(({ level, number, tables }) => {
    const deadTables = tables.filter((table) => dead.has(table));
    return deadTables.length === 0 ? [] : [makeRun(level, number, deadTables)];
  });
  return { inputs, level: LAST_LEVEL, kind: 'drop' };
}

function isHiddenBy({ start, end, version }: RangeTombstone, { smallestKey, largestKey, properties: { shares } }: Table): boolean {
  return (
    shares.every(({ lastVersion }) => lastVersion < version) && compareBytes(start, smallestKey) <= 0 && compareBytes(largestKey, end) < 0
  );
}

/** Picks a last-level table with enough garbage to be worth rewriting on its own. */
export function pickGarbageRewrite(version: Version, watermarks: Watermarks): Compaction | undefined {
  const last = version.runs.filter(({ level }) => level === LAST_LEVEL);
  const hidden = sumOverRangeTombstones(version, last, watermarks, (table, { start, end }) => bytesBetween(table, start, end));
  for (const table of version.tablesAt(LAST_LEVEL)) {
    let garbage = hidden.get(table) ?? 0;
    for (const usage of table.properties.shares) garbage += droppableBytes(usage, watermarks.get(usage.keyspace) ?? KEEP_ALL);
    if (garbage > 0 && garbage >= table.logicalBytes * REWRITE_GARBAGE_RATIO)
      return { inputs: [makeRun(LAST_LEVEL, 0, [table])], level: LAST_LEVEL, kind: 'merge' };
  }
  return undefined;
}

/** Whether the statistics of a last-level table, or a range tombstone over it, promise any gain from a rewrite. */
export function hasKnownGarbage(table: Table, version: Version, watermarks: Watermarks): boolean {
  if (table.properties.shares.some((usage) => droppableBytes(usage, watermarks.get(usage.keyspace) ?? KEEP_ALL) > 0)) return true;
  return sumOverRangeTombstones(version, [makeRun(LAST_LEVEL, 0, [table])], watermarks, () => 1).size > 0;
}

/** Estimates what rewriting a last-level table would drop. Its garbage is assumed to have arisen at a steady rate. */
function droppableBytes({ bytes, garbageBytes, garbageVersion, firstGarbageVersion }: KeyspaceUsage, watermark: number): number {
  if (watermark === KEEP_NOTHING) return bytes;
  if (watermark >= garbageVersion) return garbageBytes;
  return watermark < firstGarbageVersion ? 0 : (garbageBytes * (watermark - firstGarbageVersion)) / (garbageVersion - firstGarbageVersion);
}

/** For each table, sums `measure` over the applicable range tombstones that may still cover some of its entries. */
function sumOverRangeTombstones(
  { rangeTombstones }: Version,
  runs: readonly Run[],
  watermarks: Watermarks,
  measure: (table: Table, range: RangeTombstone) => number,
): ReadonlyMap<Table, number> {
  const sums = new Map<Table, number>();
  for (const range of rangeTombstones?.ranges ?? []) {
    if (!isApplicable(range, watermarks)) continue;
    // A table with a higher number was written with this tombstone applied.
    for (const table of tablesIn(runs, range))
      if (table.number < range.number) sums.set(table, (sums.get(table) ?? 0) + measure(table, range));
  }
  return sums;
}

/**
 * Picks adjacent small tables, such as the remains of rewritten tables or small ingested files. Size is measured before
 * compression, because a full table may compress to a small file. All outputs but the last are then full, so every such
 * compaction reduces the number of tables.
 */
function pickSmallTables({ runs }: Version, { tableBytes }: PickerOptions): Compaction | undefined {
  const smallBytes = Math.min(tableBytes / 2, SMALL_TABLE_BYTES);
  for (const { level, tables } of runs) {
    if (level === 0) continue;
    let small: Table[] = [];
    for (const table of tables) {
      if (uncompressedSize(table) < smallBytes) small.push(table);
      else small = [];
      const last = small.slice(-SMALL_TABLES);
      const isDue = last.length === SMALL_TABLES && 2 * Math.max(...last.map(uncompressedSize)) <= sumOf(last, uncompressedSize);
      if (isDue || small.length === MANY_SMALL_TABLES) return { inputs: [makeRun(level, 0, isDue ? last : small)], level, kind: 'merge' };
    }
  }
  return undefined;
}

/** Returns an upper bound on the table's nominal size without compression. */
function uncompressedSize({ nominalBytes, properties: { entries, keyBytes, valueBytes, separatedBytes } }: Table): number {
  return Math.max(nominalBytes, maxEncodedBytes(entries, keyBytes + valueBytes - separatedBytes));
}

/** While there are too many range tombstones, picks the table that keeps the most of them alive. */
function pickRangeTombstonePurge(version: Version, base: number, watermarks: Watermarks, options: PickerOptions): Compaction | undefined {
  const applicable = version.rangeTombstones?.ranges.filter((range) => isApplicable(range, watermarks)) ?? [];
  const bytes = applicable.reduce((sum, { start, end }) => sum + start.length + end.length, 0);
  if (applicable.length <= options.maxRangeTombstones && bytes <= options.maxRangeTombstoneBytes) return undefined;
  let maxPinned = 0;
  let found: Table | undefined;
  for (const [table, ranges] of sumOverRangeTombstones(version, version.runs, watermarks, () => 1)) {
    if (ranges <= maxPinned) continue;
    maxPinned = ranges;
    found = table;
  }
  if (found === undefined) return undefined;
  const { level } = version.runs.find(({ tables }) => tables.includes(found)) as Run;
  if (level === 0) return pickFromLevel0(version, base, options);
  return { inputs: [makeRun(level, 0, [found])], level, kind: 'merge' };
}
