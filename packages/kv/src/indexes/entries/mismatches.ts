// Compares the complete indexes with the records. `verify` and `migrate` use it, beside other writers.
//
// The only evidence is a record and an entry that disagree when both are read at one revision. That cannot happen in a healthy
// index, whatever is written or expires meanwhile, because a record has all its entries and none expires before it (plan.ts). So the
// scans read the latest state, and only the pairs that seem to disagree, called suspects, are read again together.
//
// Looking up the record of each entry is the larger part of the work, and counting can replace it. An entry names one record, so
// if the records of one revision have found as many entries as an index has at that revision, then it has no others.
import { equalBytes, quote } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, type mvccpb } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { KvError, orRolledBack } from '../../errors/errors.ts';
import { type Range, narrow, prefixRange, successor } from '../../common/key-range.ts';
import { scanRange } from '../../spaces/listing.ts';
import { type Stored, readAt, readExpiries, readKeys, readLatest } from '../../spaces/reads.ts';
import { Superseded, unindexable } from './backfill.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { readEnds } from './ends.ts';
import { IndexError } from '../definition/index-error.ts';
import { type Entries, entriesOf, hasEntry } from './plan.ts';
import { type Advance, type Progress, countKeys } from './progress.ts';
import type { Table, View } from '../definition/table.ts';

const CHUNK = { mostKeys: 1000, isLatest: true } as const;
/** The suspects that are read again in one request. */
const SUSPECTS_PER_READ = 32;
/** Each takes two keys of the 4096 in a request for expiries. */
const MAX_COMPARED_EXPIRIES = 2048;

interface Suspect<V> {
  readonly index: DeclaredIndex<V>;
  readonly entryKey: Uint8Array;
  readonly recordKey: Uint8Array;
}

export type Mismatch<V> = Suspect<V> &
  /** The record lacks the entry, or has one that would not expire with it. */
  (
    | { readonly kind: 'missing' | 'expiry'; readonly record: Stored }
    /** The entry's record is gone, or does not have its key. It is `foreign` if another function has indexed the present value. */
    | { readonly kind: 'orphan' | 'stale' | 'foreign'; readonly entry: Stored }
  );

export interface Batch<V> {
  readonly mismatches: readonly Mismatch<V>[];
  /** The number of records that were compared, and the errors of those that cannot be indexed, which are no evidence. */
  readonly records: number;
  readonly errors: readonly KvError[];
}

/** What a comparison of the records at one revision leaves to be done. */
interface Unproven<V> {
  /** The indexes that may have entries which no record has found. */
  readonly indexes: readonly DeclaredIndex<V>[];
  readonly records: Range | undefined;
}

type Pair = mvccpb.KeyValue | undefined;

/**
 * Finds the entries that are missing or stale, under one revision of the definition. It writes nothing. Its methods throw `Superseded`
 * if a change of the definition could explain what they have found.
 */
export class Mismatches<V, K> {
  readonly #table: Table<V, K>;
  readonly #view: View<V>;
  readonly #call: Call;
  readonly #rewrites: boolean;

  /** If a rewrite is pending, only those entries are compared that a record has both before and after it. */
  constructor(table: Table<V, K>, view: View<V>, call: Call, rewrites = false) {
    this.#table = table;
    this.#view = view;
    this.#call = call;
    this.#rewrites = rewrites;
  }

  /** Compares everything. It yields the mismatches of all entries before those of any record. */
  async *all(progress?: Progress): AsyncGenerator<Batch<V>> {
    const { session } = this.#table;
    const records = this.#table.range({});
    const indexes = this.#rewrites ? [] : this.#view.complete;
    const advance = await progress?.begin('check', [...indexes.map(({ prefix }) => prefixRange(prefix)), records]);
    const unproven = this.#rewrites ? { indexes, records } : yield* this.#whileHealthy(advance);
    // Scan whatever the counting has not proved. The last round, without an index, scans the records.
    for (const index of [...unproven.indexes, undefined]) {
      for await (const { pairs } of scanRange(session, index ? prefixRange(index.prefix) : unproven.records, this.#call, CHUNK)) {
        // `close` ends a comparison here instead of waiting for it.
        session.throwIfNotAccepting();
        yield await (index ? this.#compareEntries(index, pairs) : this.#compareRecords(pairs));
        advance?.(pairs.length);
      }
    }
  }

  /**
   * The fast pass. It compares the records of one revision, and then counts the entries of each index. It stops early if it meets a
   * mismatch or that revision is compacted, and returns what is left to scan.
   */
  async *#whileHealthy(advance: Advance | undefined): AsyncGenerator<Batch<V>, Unproven<V>> {
    const { session } = this.#table;
    const { complete } = this.#view;
    const found = new Map(complete.map((index) => [index, 0]));
    let records = this.#table.range({});
    let at = 0;
    try {
      for await (const { pairs, revision } of scanRange(session, records, this.#call, { mostKeys: CHUNK.mostKeys })) {
        session.throwIfNotAccepting();
        const batch = await this.#compareRecords(pairs, (at = revision), found);
        if (batch.mismatches.length > 0) return { indexes: complete, records };
        yield batch;
        advance?.(pairs.length);
        const last = pairs.at(-1);
        records = narrow(records, last && successor(last.key));
      }
      records = undefined;
      for (const [index, count] of found) {
        if (count !== (await countKeys(session, prefixRange(index.prefix), this.#call, at))) continue;
        found.delete(index);
        advance?.(count);
      }
    } catch (error) {
      const { code } = orRolledBack(error) as Partial<KvError>;
      // After a compaction, the caller's scans do the rest. So they do after the timeout of a count, which may be too long for one
      // request.
      if (code !== 'compacted' && (code !== 'no-answer' || records !== undefined)) throw error;
    }
    return { indexes: [...found.keys()], records };
  }

  /** Compares both ends of the space and of each index. */
  async isAnyInSample(): Promise<boolean> {
    const table = this.#table;
    const { complete } = this.#view;
    const ranges = [table.range({}), ...complete.map(({ prefix }) => prefixRange(prefix))];
    const [records = [], ...entries] = await readEnds(table.session, ranges, this.#call);
    const batches = await Promise.all([
      this.#compareRecords(records),
      ...complete.map((index, i) => this.#compareEntries(index, entries[i] ?? [])),
    ]);
    return batches.some(({ mismatches }) => mismatches.length > 0);
  }

  async #compareEntries(index: DeclaredIndex<V>, entries: readonly Stored[]): Promise<Batch<V>> {
    const table = this.#table;
    const all = entries.map(({ key, value: id }) => ({ index, entryKey: key, recordKey: table.keyOf(id) }));
    const records = await this.#readLatest(all.map(({ recordKey }) => recordKey));
    const suspects = all.filter((_, i) => this.#isStale(index, entries[i] as Stored, records[i]));
    const mismatches = await this.#confirmed(suspects, (suspect, entry, record, definedAt) => {
      if (entry === undefined || !equalBytes(table.keyOf(entry.value), suspect.recordKey) || !this.#isStale(index, entry, record))
        return undefined;
      if (record === undefined) return { ...suspect, kind: 'orphan', entry };
      // The entry's own record has expired, and another has taken its key.
      if (entry.lease === KEY_EXPIRY_LEASE && record.createRevision > entry.modRevision) return undefined;
      // An entry that is not older than its record was computed from the record's present value, unless it was copied here. A
      // copy in the order of the keys writes the entries no later than the definition.
      const isForeign = entry.modRevision >= record.modRevision && entry.modRevision > definedAt;
      return { ...suspect, kind: isForeign ? 'foreign' : 'stale', entry };
    });
    return { mismatches, records: 0, errors: [] };
  }

  /** Whether an entry should not exist. One with a TTL is meant to outlive its expired record, and an unreadable record proves nothing. */
  #isStale(index: DeclaredIndex<V>, entry: Stored, record: Stored | undefined): boolean {
    if (record === undefined) return entry.lease !== KEY_EXPIRY_LEASE;
    try {
      return !index.has(this.#table.decodeValue(record), entry.value, entry.key);
    } catch {
      return false;
    }
  }

  /**
   * Finds the entries that these records lack, or that would not expire with them. It reads the entries at the revision `at`, or the
   * latest ones for 0, and counts in `found` those that name their records.
   */
  async #compareRecords(records: readonly Stored[], at = 0, found?: Map<DeclaredIndex<V>, number>): Promise<Batch<V>> {
    const errors: KvError[] = [];
    const wanted: (Suspect<V> & { readonly record: Stored })[] = [];
    for (const record of records)
      for (const { index, key } of this.#wantedBy(record, errors)) wanted.push({ index, entryKey: key, recordKey: record.key, record });
    const entryKeys = wanted.map(({ entryKey }) => entryKey);
    const entries = await (at === 0 ? this.#readLatest(entryKeys) : readAt(this.#table.session, entryKeys, at, this.#call));
    const kinds = wanted.map(({ record }, i) => this.#lackOf(record, entries[i]));
    for (const [i, { index }] of wanted.entries()) if (kinds[i] !== 'missing') found?.set(index, (found.get(index) ?? 0) + 1);
    const mismatches = await this.#confirmed(
      wanted.filter((_, i) => kinds[i] !== undefined),
      (suspect, entry, record) => {
        const kind = record && hasEntry(this.#wantedBy(record, []), suspect.entryKey) ? this.#lackOf(record, entry) : undefined;
        return record && kind && { ...suspect, kind, record };
      },
    );
    const expiring = wanted.filter(({ record }, i) => kinds[i] === undefined && record.lease === KEY_EXPIRY_LEASE);
    while (expiring.length > 0) {
      const some = expiring.splice(0, MAX_COMPARED_EXPIRIES);
      const keys = some.flatMap(({ recordKey, entryKey }) => [recordKey, entryKey]);
      const expiries = await readExpiries(this.#table.session, keys, this.#call);
      for (const [i, match] of some.entries()) {
        // An entry without a deadline has just been deleted.
        const [recordMs = 0, entryMs = 0] = [expiries[2 * i]?.remainingMs, expiries[2 * i + 1]?.remainingMs];
        if (entryMs > 0 && entryMs < recordMs) mismatches.push({ ...match, kind: 'expiry' });
      }
    }
    return { mismatches, records: records.length, errors };
  }

  #lackOf(record: Stored, entry: Stored | undefined): 'missing' | 'expiry' | undefined {
    if (entry === undefined || !this.#table.isIdOf(entry.value, record.key)) return 'missing';
    return entry.lease === record.lease ? undefined : 'expiry';
  }

  #wantedBy(record: Stored, errors: KvError[]): Entries<V> {
    const table = this.#table;
    const { complete } = this.#view;
    const entries = entriesOrNone(table, complete, record, errors);
    if (!this.#rewrites) return entries;
    const later = entriesOrNone(table, complete, rewrittenOrSame(table, record));
    return entries.filter(({ key }) => hasEntry(later, key));
  }

  /**
   * Reads the entry and the record of each suspect at one revision, and returns the mismatches that `judge` still finds. `definedAt` is
   * the revision at which this store first had a definition.
   */
  async #confirmed(
    suspects: Suspect<V>[],
    judge: (suspect: Suspect<V>, entry: Pair, record: Pair, definedAt: number) => Mismatch<V> | undefined,
  ): Promise<Mismatch<V>[]> {
    const { session, stateKey } = this.#table;
    const mismatches: Mismatch<V>[] = [];
    while (suspects.length > 0) {
      const some = suspects.splice(0, SUSPECTS_PER_READ);
      const keys = [stateKey, ...some.flatMap(({ entryKey, recordKey }) => [entryKey, recordKey])];
      const [state, ...pairs] = await readKeys(session, keys, 0, this.#call);
      if (state?.modRevision !== this.#view.modRevision) throw new Superseded();
      mismatches.push(...some.flatMap((suspect, i) => judge(suspect, pairs[2 * i], pairs[2 * i + 1], state.createRevision) ?? []));
    }
    return mismatches;
  }

  #readLatest(keys: readonly Uint8Array[]): Promise<(Stored | undefined)[]> {
    return readLatest(this.#table.session, keys, this.#call);
  }
}

/** Returns no entries for a record that cannot be read or indexed, and adds its error to `errors`. */
export function entriesOrNone<V, K>(
  table: Table<V, K>,
  indexes: readonly DeclaredIndex<V>[],
  record: Stored,
  errors?: KvError[],
): Entries<V> {
  try {
    return entriesOf(table, indexes, { key: record.key, old: record, write: undefined }, table.decodeValue(record));
  } catch (error) {
    errors?.push(error instanceof KvError ? error : unindexable(record.key, error));
    return [];
  }
}

/** Returns the record after the rewrite, or unchanged if the rewrite fails on it. The dry run reports such a record. */
export function rewrittenOrSame<V, K>(table: Table<V, K>, record: Stored): Stored {
  try {
    return { ...record, value: table.rewritten(record) };
  } catch {
    return record;
  }
}

/**
 * Returns whether another key function may have caused the mismatch. `isNewVersion` means that the version is being raised, and
 * `isNewText` that the index is only known to match functions with another source text.
 */
export function blamesFunction<V>({ kind }: Mismatch<V>, isNewVersion: boolean, isNewText: boolean): boolean {
  return kind === 'foreign' || (kind === 'stale' && isNewText) || (kind === 'missing' && (isNewText || isNewVersion));
}

export function errorOf<V>(mismatch: Mismatch<V>): IndexError {
  const { index, recordKey: key } = mismatch;
  const finding = 'entry' in mismatch ? 'has a key that its function does not give' : 'lacks the key that its function gives';
  const message =
    `the index ${index.name} ${finding} ${quote(key)}; if the function has changed, give the index a new name and raise the version; ` +
    'otherwise call verify({ repair: true })';
  return new IndexError('incomplete', message, { index: index.name, key });
}
