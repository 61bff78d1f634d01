// Remembers for each index the functions that have built it, or that have been compared with all of it (../../../FORMAT.md).
//
// A function is identified by a hash of its source text. Other text proves no change, because bundlers rename variables. It is only
// the reason to compare every record once. Several hashes are kept, so that builds which run side by side do not displace each other.
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import type { Put } from '../../spaces/commit.ts';
import { readLatest } from '../../spaces/reads.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import type { State } from '../definition/state.ts';
import type { Table } from '../definition/table.ts';

const HASHES_PER_INDEX = 16;

export class CheckedFunctions<V, K> {
  readonly #table: Table<V, K>;
  /** By the name of the index, with the latest hash first. */
  readonly #hashes: ReadonlyMap<string, readonly string[]>;

  static async read<V, K>(table: Table<V, K>, call: Call): Promise<CheckedFunctions<V, K>> {
    const [pair] = await readLatest(table.session, [table.checkedKey], call);
    const lines = pair === undefined ? [] : fromUtf8(pair.value).split('\n');
    return new CheckedFunctions(table, new Map(lines.map((line) => line.split(' ')).map(([name = '', ...hashes]) => [name, hashes])));
  }

  constructor(table: Table<V, K>, hashes: ReadonlyMap<string, readonly string[]>) {
    this.#table = table;
    this.#hashes = hashes;
  }

  has(index: DeclaredIndex<V>): boolean {
    return this.#hashes.get(index.name)?.includes(String(index.sourceHash)) === true;
  }

  /** Returns whether the index is known to match only functions with another text. */
  hasOnlyOthers(index: DeclaredIndex<V>): boolean {
    return this.#hashes.has(index.name) && !this.has(index);
  }

  /** Returns the write that adds the functions of these indexes. */
  adding(indexes: readonly DeclaredIndex<V>[]): Put {
    const hashes = new Map(this.#hashes);
    for (const { name, sourceHash } of indexes) hashes.set(name, [...new Set([String(sourceHash), ...(hashes.get(name) ?? [])])]);
    return this.#put(hashes);
  }

  /** Returns the write after which no function is known to match these indexes. */
  distrusting(indexes: readonly DeclaredIndex<V>[]): Put {
    return this.#put(new Map([...this.#hashes, ...indexes.map(({ name }) => [name, []] as const)]));
  }

  /** Returns whether a process with another function would use the index without comparing it. */
  trustsOthers(index: DeclaredIndex<V>): boolean {
    return this.#hashes.get(index.name)?.some((hash) => hash !== String(index.sourceHash)) === true;
  }

  /** Returns the write after which the incomplete indexes of `state` have only this process's functions, and dropped ones none. */
  beforeBuilding(state: State): Put {
    const hashes = new Map<string, readonly string[]>();
    for (const { name, complete } of state.indexes) {
      const declared = this.#table.indexes.find((index) => index.name === name);
      const kept = complete ? this.#hashes.get(name) : declared && [String(declared.sourceHash)];
      if (kept !== undefined) hashes.set(name, kept);
    }
    return this.#put(hashes);
  }

  #put(hashes: ReadonlyMap<string, readonly string[]>): Put {
    const lines = Array.from(hashes, ([name, some]) => [name, ...some.slice(0, HASHES_PER_INDEX)].join(' '));
    return { key: this.#table.checkedKey, value: utf8(lines.filter((line) => line !== '').join('\n')) };
  }
}
