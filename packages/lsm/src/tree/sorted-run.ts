// A sorted run: a sequence of SSTables with disjoint key ranges. It is either the output of one flush in level 0, or a
// whole deeper level. Its cursor crosses block and table boundaries as if the run were one sorted array.
import { assert, compareBytes } from '@distrokv/base';
import { BlockCursor } from '../table/block-cursor.ts';
import type { Block } from '../table/block.ts';
import type { Cursor } from '../keys/cursor.ts';
import type { KeyBounds } from '../keys/key-bounds.ts';
import { SortedKeys } from '../keys/sorted-keys.ts';
import type { TableIndex } from '../table/table-index.ts';
import type { Table } from '../table/table.ts';
import type { LoadedValue, ValueFile } from '../table/value-file.ts';
import type { ValueHandle } from '../table/value-format.ts';

export class Run {
  readonly level: number;
  /** Orders the runs of level 0: a higher number holds newer writes. It is 0 in other levels. */
  readonly number: number;
  /** The tables in key order. There is at least one. */
  readonly tables: readonly Table[];
  readonly #largestKeys: SortedKeys;

  constructor(level: number, number: number, tables: readonly Table[]) {
    assert(tables.length > 0, 'a run has at least one table');
    this.level = level;
    this.number = number;
    this.tables = tables;
    this.#largestKeys = new SortedKeys(tables.map(({ largestKey }) => largestKey));
  }

  /** Returns the index range `[start, end)` of the tables that overlap `bounds`. */
  overlapping({ smallestKey, largestKey }: KeyBounds): { start: number; end: number } {
    const start = this.#largestKeys.find(smallestKey, smallestKey.length);
    const end = this.#largestKeys.find(largestKey, largestKey.length);
    const table = this.tables[end];
    return { start, end: table !== undefined && compareBytes(table.smallestKey, largestKey) <= 0 ? end + 1 : end };
  }

  /**
   * Returns the index of the table with the first entry at or after (key, version), or `tables.length` if there is
   * none.
   */
  find(key: Uint8Array, keyEnd: number, version: number): number {
    const keys = this.#largestKeys;
    const index = keys.find(key, keyEnd);
    return keys.isFound && (this.tables[index] as Table).properties.largestVersion > version ? index + 1 : index;
  }
}

/** Creates a run from tables in any order. */
export function makeRun(level: number, number: number, tables: readonly Table[]): Run {
  return new Run(
    level,
    number,
    tables.toSorted((a, b) => compareBytes(a.smallestKey, b.smallestKey)),
  );
}

/** Returns the tables that overlap `bounds`, one list per run. */
export function tablesWithin(runs: readonly Run[], bounds: KeyBounds): (readonly Table[])[] {
  return runs.map((run) => {
    const { start, end } = run.overlapping(bounds);
    return run.tables.slice(start, end);
  });
}

/** Returns whether the key ranges of these sorted tables are disjoint. */
export function areDisjoint(tables: readonly Table[]): boolean {
  return tables.every((table, i) => i === 0 || compareBytes((tables[i - 1] as Table).largestKey, table.smallestKey) < 0);
}

/** Supplies a cursor with index pages and data blocks. */
export interface BlockSource {
  /** Returns an index page, which the caller must release. */
  index(table: Table, page: number): TableIndex;
  /** Returns a block listed in `page`, which the caller must release. */
  block(table: Table, page: TableIndex, block: number): Block;
}

/** Supplies an iterator with separated values, too. */
export interface ValueSource {
  /** Returns a value, which the caller must release. */
  value(file: ValueFile, handle: ValueHandle): LoadedValue;
}

/** The block source of ordinary reads. It uses the block cache and blocks on the disk for a miss. */
export const cachedBlocks: BlockSource & ValueSource = {
  value: (file, handle) => file.cached(handle) ?? file.readSync(handle, true),
  index: (table, page) => table.indexSync(page, 1),
  block: (table, page, block) => {
    // Check the cache first, because locating the block in the file requires a scan of the index page.
    const cached = table.cachedBlock(page, block);
    if (cached === undefined) {
      page.locate(block);
      return table.blockSync(page, block, page.childOffset, page.childBytes, 1);
    }
    cached.hold();
    return cached;
  },
};

export class RunCursor extends BlockCursor implements Cursor {
  readonly #run: Run;
  readonly #source: BlockSource;
  // The position of the current block: its table, its index page, and its entry in that page.
  #table = 0;
  #page = 0;
  #block = 0;
  /** The current index page, which the cursor holds. */
  #index: TableIndex | undefined;
  /** The current block, which the cursor holds. */
  owner: Block | undefined;

  constructor(run: Run, source: BlockSource) {
    super();
    this.#run = run;
    this.#source = source;
  }

  seek(key: Uint8Array, version: number): void {
    this.#table = this.#run.find(key, key.length, version);
    const table = this.#run.tables[this.#table];
    if (table === undefined) {
      this.valid = false;
      return;
    }
    this.#enterPage(table, table.root.find(key, key.length, version));
    this.#block = (this.#index as TableIndex).find(key, key.length, version);
    this.seekInBlock(this.#blockOf(table), key, key.length, version);
    // The target falls between the last entry of this block and the first entry of the next.
    if (!this.valid) this.#nextBlock();
  }

  seekBefore(key: Uint8Array, version: number): void {
    this.seek(key, version);
    if (this.valid) {
      this.prev();
      return;
    }
    this.#table = this.#run.tables.length - 1;
    this.#lastBlockOf(this.#run.tables[this.#table] as Table);
  }

  next(): void {
    this.nextInBlock();
    if (!this.valid) this.#nextBlock();
  }

  prev(): void {
    this.prevInBlock();
    if (!this.valid) this.#prevBlock();
  }

  /** Releases the block and the index page. The cursor must not be used afterward. */
  close(): void {
    this.owner?.release();
    this.owner = undefined;
    this.#index?.release();
    this.#index = undefined;
  }

  #enterPage(table: Table, page: number): void {
    this.#page = page;
    const index = this.#source.index(table, page);
    this.#index?.release();
    this.#index = index;
  }

  #nextBlock(): void {
    let table = this.#run.tables[this.#table] as Table;
    this.#block++;
    if (this.#block >= (this.#index as TableIndex).count) {
      this.#block = 0;
      if (this.#page + 1 < table.root.count) this.#enterPage(table, this.#page + 1);
      else {
        const following = this.#run.tables[this.#table + 1];
        if (following === undefined) return;
        this.#table++;
        table = following;
        this.#enterPage(table, 0);
      }
    }
    this.firstInBlock(this.#blockOf(table));
    table.discountLastMiss();
  }

  #prevBlock(): void {
    const table = this.#run.tables[this.#table] as Table;
    if (this.#block > 0) this.#block--;
    else if (this.#page > 0) {
      this.#enterPage(table, this.#page - 1);
      this.#block = (this.#index as TableIndex).count - 1;
    } else {
      const preceding = this.#run.tables[this.#table - 1];
      if (preceding === undefined) return;
      this.#table--;
      this.#lastBlockOf(preceding);
      return;
    }
    this.lastInBlock(this.#blockOf(table));
    table.discountLastMiss();
  }

  #lastBlockOf(table: Table): void {
    this.#enterPage(table, table.root.count - 1);
    this.#block = (this.#index as TableIndex).count - 1;
    this.lastInBlock(this.#blockOf(table));
  }

  #blockOf(table: Table): Block {
    const block = this.#source.block(table, this.#index as TableIndex, this.#block);
    this.owner?.release();
    this.owner = block;
    return block;
  }
}
