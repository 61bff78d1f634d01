// Notices an index that does not match its function, because that has changed or is not deterministic, or because records were
// written past the index. It compares results and never source text, which bundlers change.
//
// The only evidence is a record and an entry that disagree when both are read at one revision. Invariants 1 and 2 of plan.ts rule
// that out for a healthy index, whatever is written or expires meanwhile. An entry without its record is no evidence.
import { equalBytes, quote } from '@distrokv/base';
import type { Call } from '../call.ts';
import { mapKeyOf, prefixRange } from '../key-range.ts';
import { nextPageSize, scanRange } from '../spaces/listing.ts';
import { type Stored, readKeys, readLatest } from '../spaces/reads.ts';
import { Superseded } from './backfill.ts';
import type { DeclaredIndex } from './declared-index.ts';
import { readHead, withTail } from './ends.ts';
import { IndexError } from './index-error.ts';
import { type Entry, entriesOf } from './plan.ts';
import type { Table, View } from './table.ts';

/** A sample has this many keys from each end of a range, or as many as make a page if the records are large. */
const SAMPLE_KEYS = 32;
const CHUNK = { mostKeys: 1000, isLatest: true } as const;
/** Long enough for `Date.now()` to change. */
const TICK_MS = 2;
const LACKS = 'lacks the key that its function gives';

interface Mismatch {
  readonly error: IndexError;
  /** Whether another function has indexed the record's current value, so that a repair would not last. */
  readonly isChanged: boolean;
}

/** The gravest mismatch of each kind. */
export interface Sample {
  readonly missing?: Mismatch | undefined;
  /** An entry that its record does not have. Reads skip it, but it is counted. */
  readonly surplus?: Mismatch | undefined;
}

interface Surplus<V> {
  readonly index: DeclaredIndex<V>;
  readonly entry: Stored;
  readonly record: Stored;
  readonly isChanged: boolean;
}

export class Mismatches<V, K> {
  readonly #table: Table<V, K>;
  readonly #view: View<V>;
  readonly #call: Call;

  /** Its methods throw `Superseded` if a change of the definition could explain what they have found. */
  constructor(table: Table<V, K>, view: View<V>, call: Call) {
    this.#table = table;
    this.#view = view;
    this.#call = call;
  }

  /** Compares every record with the complete indexes, and leaves out the entries that a pending rewrite replaces. */
  async *all(rewrites: boolean): AsyncGenerator<IndexError> {
    const table = this.#table;
    if (this.#view.complete.length === 0) return;
    let isUneven = false;
    for await (const { pairs } of scanRange(table.session, table.range({}), this.#call, CHUNK)) {
      table.session.throwIfNotAccepting();
      const wanted = pairs.flatMap((record) => {
        const entries = this.#entriesOf(record, this.#view.complete);
        isUneven ||= entries.size !== this.#view.complete.length;
        const rewritten = rewrites ? this.#rewritten(record) : record;
        if (rewritten === record) return [...entries.values()];
        return [...this.#entriesOf(rewritten, this.#view.complete)].flatMap(([name]) => entries.get(name) ?? []);
      });
      for await (const { entry } of this.#lacking(wanted)) yield errorOf(entry.index, entry.change.key, LACKS);
    }
    // A function that only takes keys away leaves every record with all its entries.
    const { missing, surplus }: Sample = rewrites ? {} : await this.sample(isUneven);
    if (surplus?.isChanged === true && missing === undefined) yield surplus.error;
  }

  /** Compares the records at both ends of the space and of each complete index. `isUneven` says that not all have one entry in each. */
  async sample(isUneven = false): Promise<Sample> {
    const [table, { complete }] = [this.#table, this.#view];
    const size = complete.length === 0 ? 0 : await this.#sampleSize();
    if (size === 0) return {};
    const [ends = [], ...entries] = await this.#ends(complete, size, isUneven);
    const records = new Map(ends.map((record) => [mapKeyOf(record.key), record]));
    const named = new Map(entries.flat().map(({ value }) => [mapKeyOf(table.keyOf(value)), table.keyOf(value)]));
    const unread = [...named].flatMap(([name, key]) => (records.has(name) ? [] : [key]));
    for (const record of await readLatest(table.session, unread, this.#call)) if (record) records.set(mapKeyOf(record.key), record);
    const surplusesAfter = (revision: number): Surplus<V>[] =>
      complete.flatMap((index, i) =>
        (entries[i] ?? []).flatMap(
          (entry) => this.#surplusOf(index, entry, records.get(mapKeyOf(table.keyOf(entry.value))), revision) ?? [],
        ),
      );
    let surpluses = surplusesAfter(0);
    if (surpluses.some(({ isChanged }) => isChanged)) surpluses = surplusesAfter(await this.#definedAt());
    const wanted = [...records.values()].flatMap((record) => [...this.#entriesOf(record, complete).values()]);
    let missing: Mismatch | undefined;
    for await (const { entry, isTaken } of this.#lacking(wanted)) {
      const isChanged = surpluses.some((each) => each.isChanged && each.index === entry.index && each.record === entry.change.old);
      // No repair can help a duplicate, so it must not cause one at each start.
      if (isChanged || (!isTaken && missing === undefined)) missing = { error: errorOf(entry.index, entry.change.key, LACKS), isChanged };
      if (isChanged) break;
    }
    return { missing, surplus: await this.#confirmed(surpluses.find(({ isChanged }) => isChanged) ?? surpluses[0]) };
  }

  #surplusOf(index: DeclaredIndex<V>, entry: Stored, record: Stored | undefined, definedAt: number): Surplus<V> | undefined {
    if (record === undefined) return undefined;
    // An entry that is not older than its record was computed from the record's current value, unless it was copied here. A
    // copy in the order of the keys, such as an import, writes the entries no later than the definition.
    const isChanged = entry.modRevision >= record.modRevision && entry.modRevision > definedAt;
    // Any other entry that expires may have outlived an earlier record under the same key.
    if (!isChanged && entry.lease !== 0n) return undefined;
    try {
      return index.has(this.#table.decodeValue(record), entry.value, entry.key) ? undefined : { index, entry, record, isChanged };
    } catch {
      return undefined;
    }
  }

  /** The revision at which this store first had a definition of the indexes. */
  async #definedAt(): Promise<number> {
    const { session, stateKey } = this.#table;
    const { kvs } = await session.read(this.#call, (call) => session.client.get(stateKey, call));
    return kvs[0]?.createRevision ?? 0;
  }

  /** The entry and the record were read at different revisions. */
  async #confirmed(surplus: Surplus<V> | undefined): Promise<Mismatch | undefined> {
    if (surplus === undefined) return undefined;
    const { index, entry, record, isChanged } = surplus;
    const [entryNow, recordNow] = await readKeys(this.#table.session, [entry.key, record.key], 0, this.#call);
    if (entryNow?.modRevision !== entry.modRevision || recordNow?.modRevision !== record.modRevision) return undefined;
    return { error: errorOf(index, record.key, 'has a key that its function does not give'), isChanged };
  }

  /** Throws a TypeError if an index that is to be built gives a sampled record other keys a moment later. */
  async checkDeterministic(rewrites: boolean): Promise<void> {
    const { session, indexes } = this.#table;
    const building = indexes.filter((index) => !this.#view.complete.includes(index));
    const [ends = []] = building.length === 0 ? [] : await this.#ends([], SAMPLE_KEYS, true);
    if (ends.length === 0) return;
    const records = ends.map((record) => (rewrites ? this.#rewritten(record) : record));
    const first = records.map((record) => this.#entriesOf(record, building));
    await session.keepProcessAlive(() => session.sleep(TICK_MS, this.#call.signal));
    for (const [i, record] of records.entries()) {
      const [, entry] = [...this.#entriesOf(record, building)].find(([name]) => first[i]?.has(name) === false) ?? [];
      if (entry === undefined) continue;
      throw new TypeError(
        `migrate: the index ${entry.index.name} gives ${quote(record.key)} another key each time; make its function depend only on ` +
          'what is stored, or store a default that the schema computes with `rewrite: (value) => value`',
      );
    }
  }

  /** Yields those entries that their unchanged record lacks. `isTaken` means that the entry names another record. */
  async *#lacking(wanted: readonly Entry<V>[]): AsyncGenerator<{ readonly entry: Entry<V>; readonly isTaken: boolean }> {
    const { session, stateKey } = this.#table;
    const isIn = ({ id }: Entry<V>, pair: Stored | undefined): boolean => pair !== undefined && equalBytes(pair.value, id);
    const stored = await readLatest(
      session,
      wanted.map(({ key }) => key),
      this.#call,
    );
    const suspects = wanted.filter((entry, i) => !isIn(entry, stored[i]));
    while (suspects.length > 0) {
      const some = suspects.splice(0, SAMPLE_KEYS);
      const [state, ...pairs] = await readKeys(session, [stateKey, ...some.flatMap(({ key, change }) => [key, change.key])], 0, this.#call);
      if (state?.modRevision !== this.#view.modRevision) throw new Superseded();
      for (const [i, entry] of some.entries()) {
        const [pair, record] = [pairs[2 * i], pairs[2 * i + 1]];
        if (record?.modRevision === entry.change.old?.modRevision && !isIn(entry, pair)) yield { entry, isTaken: pair !== undefined };
      }
    }
  }

  /** Judges by the first record. Returns 0 if there is none. */
  async #sampleSize(): Promise<number> {
    const { value } = await scanRange(this.#table.session, this.#table.range({}), { limit: 1, ...this.#call }, CHUNK).next();
    return value === undefined || value.pairs.length === 0 ? 0 : Math.min(SAMPLE_KEYS, nextPageSize(value.pairs));
  }

  /** Returns the ends of the space, and then those of each index. */
  async #ends(indexes: readonly DeclaredIndex<V>[], limit: number, alwaysSearches: boolean): Promise<Stored[][]> {
    const { session } = this.#table;
    const ranges = [this.#table.range({}), ...indexes.map(({ prefix }) => prefixRange(prefix))];
    const heads = await Promise.all(ranges.map((range) => readHead(session, range, limit, this.#call)));
    // If each record should have one entry in each index, equal counts show that none was left out, which saves the search.
    const searches = alwaysSearches || heads.some(({ count }) => count !== heads[0]?.count);
    return Promise.all(heads.map((head) => withTail(session, head, searches, this.#call)));
  }

  /** A record that cannot be read or indexed is no evidence. */
  #entriesOf(record: Stored, indexes: readonly DeclaredIndex<V>[]): Map<string, Entry<V>> {
    try {
      return entriesOf(this.#table, indexes, { key: record.key, old: record, write: undefined }, this.#table.decodeValue(record));
    } catch {
      return new Map();
    }
  }

  /** The backfill reports a record on which the rewrite fails. */
  #rewritten(record: Stored): Stored {
    try {
      return { ...record, value: this.#table.rewritten(record) };
    } catch {
      return record;
    }
  }
}

function errorOf<V>({ name }: DeclaredIndex<V>, key: Uint8Array, finding: string): IndexError {
  const message =
    `the index ${name} ${finding} ${quote(key)}; if the function has changed, give the index a new name and raise the version; ` +
    'if the record was written past the index, call verify({ repair: true })';
  return new IndexError('incomplete', message, { index: name, key });
}
