// The state machine of a point lookup in SSTables. For each candidate table, newest run first, it checks the Bloom
// filter, then the index page, then the data block. The key is hashed once for all filters.
//
// `next` proceeds as far as cached data allows. When something is missing, the caller loads it with `loadSync` or
// `load`, so blocking and asynchronous reads share one search.
import type { Block } from '../table/block.ts';
import type { LookupKey } from '../keys/point-lookup.ts';
import { type FencePointers, type Candidate, tableOf } from '../tree/fence-pointers.ts';
import type { TableIndex } from '../table/table-index.ts';
import { type FilterPage, mayContain } from '../table/filter-page.ts';
import type { Table } from '../table/table.ts';

/** The next thing that the search examines. */
type Step = 'table' | 'filter' | 'index' | 'block' | 'end';

export class TableSearch implements LookupKey {
  key: Uint8Array = new Uint8Array(0);
  keyEnd = 0;
  at = 0;
  hash = 0;
  /** The tables or runs that may contain the key. `#next` is the index of the next one to probe. */
  #candidates: readonly Candidate[] = [];
  #next = 0;
  #step: Step = 'end';
  /** The table that is being probed. */
  table: Table | undefined;
  // The key's position in that table: its Bloom filter line, the number of its index page, that page, and its block in the page.
  #line = 0;
  #page = 0;
  #index: TableIndex | undefined;
  #block = 0;
  /**
   * The block's location in the file, saved because the index page may be evicted before the block is read. A length of
   * 0 means that it is not known yet.
   */
  #offset = 0;
  #length = 0;

  /** Starts a search. The key's buffer must not change until the search ends. */
  start(fences: FencePointers, { key, keyEnd, at, hash }: LookupKey): void {
    this.#candidates = fences.candidatesFor(key, keyEnd);
    this.#next = 0;
    this.key = key;
    this.keyEnd = keyEnd;
    this.at = at;
    this.hash = hash;
    this.#step = 'table';
  }

  /** Whether no candidate block is left. */
  get isDone(): boolean {
    return this.#step === 'end';
  }

  /** The number of candidates probed so far. */
  get tablesProbed(): number {
    return this.#next;
  }

  /**
   * Returns the next block that may contain the key. Returns undefined if the search is done or something must be
   * loaded first.
   */
  next(): Block | undefined {
    for (;;) {
      switch (this.#step) {
        case 'table': {
          const candidate = this.#candidates[this.#next];
          if (candidate === undefined) {
            this.#step = 'end';
            return undefined;
          }
          this.#next++;
          const table = tableOf(candidate, this.key, this.keyEnd);
          if (table === undefined) break;
          const line = table.filterLine(this.hash);
          const filter = table.cachedFilter(line);
          // The common case: a cached filter rules the table out.
          if (filter !== undefined && !mayContain(filter, line, this.hash)) break;
          this.table = table;
          this.#line = line;
          if (filter === undefined) this.#step = 'filter';
          else this.#toIndex(table);
          break;
        }
        case 'filter': {
          const table = this.table as Table;
          const filter = table.cachedFilter(this.#line);
          if (filter === undefined) return undefined;
          this.#checkFilter(table, filter);
          break;
        }
        case 'index': {
          const index = (this.table as Table).cachedIndex(this.#page);
          if (index === undefined) return undefined;
          this.#toBlock(index);
          break;
        }
        case 'block': {
          const block = (this.table as Table).peekBlock(this.#index as TableIndex, this.#block);
          if (block !== undefined) this.#step = 'table';
          // The index page is still valid here if it came from the cache just now. A loaded page was located right
          // away.
          else if (this.#length === 0) this.#locate(this.#index as TableIndex);
          return block;
        }
        default:
          return undefined;
      }
    }
  }

  /**
   * Loads what `next` lacked, blocking on the disk. If that is the data block, returns it with `refs` references held.
   */
  loadSync(refs: number): Block | undefined {
    const table = this.table as Table;
    if (this.#step === 'filter') this.#checkFilter(table, table.filterSync(this.#line));
    else if (this.#step === 'index') {
      const index = table.indexSync(this.#page, 0);
      this.#toBlock(index);
      this.#locate(index);
    } else {
      this.#step = 'table';
      return table.blockSync(this.#index as TableIndex, this.#block, this.#offset, this.#length, refs);
    }
    return undefined;
  }

  /** Like `loadSync`, but asynchronous. A returned block is held, and the caller must release it. */
  load(): Promise<Block | undefined> {
    const table = this.table as Table;
    if (this.#step !== 'block') return this.#loadMetadata(table);
    this.#step = 'table';
    return table.block(this.#index as TableIndex, this.#block, this.#offset, this.#length);
  }

  /** Loads the filter page or index page that the search needs. */
  async #loadMetadata(table: Table): Promise<undefined> {
    const prefetch = table.readMetadata();
    if (prefetch !== undefined) await prefetch;
    else if (this.#step === 'index') {
      const index = await table.index(this.#page);
      this.#toBlock(index);
      this.#locate(index);
      index.release();
    } else {
      const filter = await table.filter(this.#line);
      this.#checkFilter(table, filter);
      filter.release();
    }
  }

  #checkFilter(table: Table, filter: FilterPage): void {
    if (mayContain(filter, this.#line, this.hash)) this.#toIndex(table);
    else this.#step = 'table';
  }

  #toIndex({ root }: Table): void {
    this.#page = root.find(this.key, this.keyEnd, this.at);
    this.#step = 'index';
  }

  #toBlock(index: TableIndex): void {
    this.#index = index;
    this.#block = index.find(this.key, this.keyEnd, this.at);
    this.#length = 0;
    this.#step = 'block';
  }

  #locate(index: TableIndex): void {
    index.locate(this.#block);
    this.#offset = index.childOffset;
    this.#length = index.childBytes;
  }
}
