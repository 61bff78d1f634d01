// Chooses the blocks that a sample of a key range reads (version-sample.ts), from the SSTable indexes alone.
//
// Each source of the range is divided into *stretches* of adjacent blocks. In a sorted run, a stretch is what one index
// page lists, and its size is estimated from the index root, so a page is loaded only if one of its blocks is chosen. A
// memtable has no blocks. One pass over its part of the range cuts it into groups of entries that stand in for them.
//
// The sample is stratified: the stretches are laid end to end, the line is cut into equal intervals, and one random
// point in each interval selects a block. A chosen block's weight is the inverse of the probability of choosing it, so
// weighted sums are unbiased (Horvitz and Thompson 1952). The line is shared out in equal parts by entries, by bytes
// and by separated bytes. The last part favors tables with separated values, because one of their blocks can stand for
// many megabytes, and the index does not say which.
//
// The first and the last block of each source are always read. They lie partly outside the range, so their size says
// nothing about it.
import { type Random, compareRanges, equalRanges } from '@distrokv/base';
import { NEWEST } from '../keys/cursor.ts';
import type { KeyRange } from '../keys/key-range.ts';
import type { MemtableCursor } from '../memtable/memtable-cursor.ts';
import type { TableIndex } from '../table/table-index.ts';
import type { Table } from '../table/table.ts';
import type { Run } from '../tree/sorted-run.ts';
import type { NonBlockingSource, ReadSteps } from './non-blocking-source.ts';

/** The number of memtable entries that stand in for one block. */
const ENTRIES_PER_GROUP = 64;
// Planning yields after this many groups or tables.
const GROUPS_PER_STEP = 16;
const TABLES_PER_STEP = 16;
/** A block with more bytes or entries than this counts as several, so that the budget bounds the time and memory. */
const NOMINAL_BLOCK = { bytes: 4096, entries: ENTRIES_PER_GROUP };

interface StretchSize {
  /** The number of blocks, which may be an estimate. */
  readonly blocks: number;
  readonly entriesPerBlock: number;
  /** The mean size of a block's keys and values. */
  readonly bytesPerBlock: number;
  /** The part of that size which reading the block has to process. */
  readonly readBytesPerBlock: number;
  /** The part of that size which is in value files. */
  readonly separatedBytesPerBlock: number;
  /** Whether this is the first or the last block of its source within the range. */
  readonly isEdge: boolean;
}

/** The blocks `[first, end)` of an index page. Without `end`, they extend to the end of the page. */
export interface TableStretch extends StretchSize {
  readonly table: Table;
  readonly page: number;
  readonly first: number;
  readonly end: number | undefined;
}

/** Consecutive entries of a memtable, starting at (key, version). They count as one block. */
export interface MemtableStretch extends StretchSize {
  readonly table: undefined;
  readonly key: Uint8Array;
  readonly version: number;
}

export type Stretch = TableStretch | MemtableStretch;

type Bounds = Pick<KeyRange, 'start' | 'end'>;

/** Divides a run's part of the range into stretches. Only the index pages at the two ends of the range are loaded. */
export function* runStretches(run: Run, { start, end }: Bounds, source: NonBlockingSource): ReadSteps<TableStretch[]> {
  const overlap = run.overlapping({ smallestKey: start, largestKey: end });
  const stretches: TableStretch[] = [];
  for (let t = overlap.start; t < overlap.end; t++) {
    const table = run.tables[t] as Table;
    const { root, properties } = table;
    const bytesPerBlock = (properties.keyBytes + properties.valueBytes) / properties.blocks;
    const separatedBytesPerBlock = properties.separatedBytes / properties.blocks;
    const readBytesPerBlock = bytesPerBlock - separatedBytesPerBlock;
    const size = { entriesPerBlock: properties.entries / properties.blocks, bytesPerBlock, readBytesPerBlock, separatedBytesPerBlock };
    const indexBytes = root.offset(root.count - 1) + root.byteLength(root.count - 1) - root.offset(0);
    const [firstPage, lastPage] = [childOf(root, start), childOf(root, end)];
    for (let page = firstPage; page <= lastPage; page++) {
      const add = (first: number, until: number | undefined, blocks: number, isEdge: boolean): void => {
        if (blocks > 0) stretches.push({ table, page, first, end: until, blocks, ...size, isEdge });
      };
      const [isFirstPage, isLastPage] = [t === overlap.start && page === firstPage, t === overlap.end - 1 && page === lastPage];
      // An inner page is one stretch. Its share of the table's blocks is estimated from its share of the index.
      if (!isFirstPage && !isLastPage) {
        add(0, undefined, (properties.blocks * root.byteLength(page)) / indexBytes, false);
        continue;
      }
      const index = yield* source.retrying(() => source.index(table, page));
      let [first, until] = [childOf(index, start), childOf(index, end) + 1];
      index.release();
      // The edge blocks become stretches of their own, and `[first, until)` shrinks to the blocks between them.
      if (isFirstPage) add(first, ++first, 1, true);
      const hasLast = isLastPage && until > first;
      if (hasLast) until--;
      add(first, until, until - first, false);
      if (hasLast) add(until, until + 1, 1, true);
    }
    if (t % TABLES_PER_STEP === 0) yield;
  }
  return stretches;
}

function childOf(index: TableIndex, key: Uint8Array): number {
  return index.find(key, key.length, NEWEST);
}

/** Divides a memtable's part of the range into groups of about `ENTRIES_PER_GROUP` entries. */
export function* memtableStretches(cursor: MemtableCursor, { start, end }: Bounds): ReadSteps<MemtableStretch[]> {
  const stretches: MemtableStretch[] = [];
  const isInRange = (): boolean => cursor.valid && compareRanges(cursor.keyBytes, cursor.keyStart, cursor.keyEnd, end, 0, end.length) < 0;
  for (cursor.seek(start, NEWEST); isInRange();) {
    const { keyBytes: arena, version } = cursor;
    const key = arena.subarray(cursor.keyStart, cursor.keyEnd);
    let [entries, keyBytes, valueBytes] = [0, 0, 0];
    for (let isCut = false; !isCut;) {
      const { keyStart, keyEnd, version: previous } = cursor;
      entries++;
      keyBytes += keyEnd - keyStart;
      valueBytes += cursor.valueEnd - cursor.valueStart;
      cursor.next();
      // A group is found again by a seek, so it must not start with the second of two entries that tie.
      const isTie = cursor.version === previous && equalRanges(arena, cursor.keyStart, cursor.keyEnd, arena, keyStart, keyEnd);
      isCut = !isInRange() || (entries >= ENTRIES_PER_GROUP && !isTie);
    }
    const size = {
      blocks: 1,
      entriesPerBlock: entries,
      bytesPerBlock: keyBytes + valueBytes,
      readBytesPerBlock: keyBytes,
      separatedBytesPerBlock: 0,
    };
    stretches.push({ table: undefined, key, version, ...size, isEdge: stretches.length === 0 || !isInRange() });
    if (stretches.length % GROUPS_PER_STEP === 0) yield;
  }
  return stretches;
}

const MEASURES = ['entriesPerBlock', 'bytesPerBlock', 'separatedBytesPerBlock'] as const;

/** The blocks to read from a stretch. */
export interface Choice {
  /** The positions of the chosen blocks, as fractions of the stretch. */
  readonly positions: readonly number[];
  /** The expected number of chosen blocks, from which their weight is derived. */
  readonly expected: number;
}

/** Chooses about `maxBlocks` blocks in addition to the edges, or all blocks if there are no more than that. */
export class BlockChooser {
  readonly #maxBlocks: number;
  readonly #random: Random;
  /** The sum of each of `MEASURES` over all blocks, or 1 if it is less. */
  readonly #totals: readonly number[];
  /** The cost of reading every block, and the same with each block counted by its `#importance`. */
  readonly #cost: number;
  readonly #weightedCost: number;
  /** The length of the line that the stretches so far take up. Each interval has length 1. */
  #length = 0;
  /** The next random point on the line. */
  #point: number;

  constructor(sources: readonly (readonly Stretch[])[], maxBlocks: number, random: Random) {
    this.#maxBlocks = maxBlocks;
    this.#random = random;
    this.#point = random.float();
    const inner = sources.flat().filter(({ isEdge }) => !isEdge);
    const sum = (each: (stretch: Stretch) => number): number => inner.reduce((total, stretch) => total + stretch.blocks * each(stretch), 0);
    const costOf = ({ readBytesPerBlock, entriesPerBlock }: Stretch): number =>
      Math.max(1, Math.floor(readBytesPerBlock / NOMINAL_BLOCK.bytes), entriesPerBlock / NOMINAL_BLOCK.entries);
    this.#totals = MEASURES.map((measure) =>
      Math.max(
        1,
        sum((stretch) => stretch[measure]),
      ),
    );
    this.#cost = sum(costOf);
    this.#weightedCost = sum((stretch) => costOf(stretch) * this.#importance(stretch));
  }

  get choosesAll(): boolean {
    return this.#cost <= this.#maxBlocks;
  }

  /** Appends the stretch to the line, and returns the blocks on which random points fall. Call it once for each stretch. */
  choose(stretch: Stretch): Choice | 'all' {
    if (stretch.isEdge || this.choosesAll) return 'all';
    const probability = (this.#maxBlocks * this.#importance(stretch)) / this.#weightedCost;
    if (probability >= 1) return 'all';
    const [from, expected] = [this.#length, probability * stretch.blocks];
    const positions: number[] = [];
    for (this.#length += expected; this.#point < this.#length; this.#point = Math.floor(this.#point) + 1 + this.#random.float())
      positions.push((this.#point - from) / expected);
    return { positions, expected };
  }

  /** The sum of one block's shares of all entries, all bytes and all separated bytes. Its probability is proportional to this. */
  #importance(stretch: Stretch): number {
    return MEASURES.reduce((total, measure, i) => total + stretch[measure] / (this.#totals[i] as number), 0);
  }
}
