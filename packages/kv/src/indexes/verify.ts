// `IndexedSpace.verify`. One pass finds the entries without a record, and another the records without their entries. Each
// chunk is compared at a revision of its own, so that neither concurrent writes nor history compaction disturb a long run.
import { equalBytes } from '@distrokv/base';
import { KEY_EXPIRY_LEASE } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { KvError, orRolledBack } from '../errors.ts';
import { narrow, prefixRange, singleKeyRange, successor } from '../key-range.ts';
import { checkOptions } from '../options.ts';
import { commit, unchanged } from '../spaces/commit.ts';
import { type Chunk, scanRange } from '../spaces/listing.ts';
import { type Stored, readExpiries, readKeys, readLatest } from '../spaces/reads.ts';
import { Backfill, ignoreSuperseded, inSteps, unindexable } from './backfill.ts';
import type { DeclaredIndex } from './declared-index.ts';
import { entriesOf } from './plan.ts';
import type { Table, View } from './table.ts';
import type { VerifyOptions, VerifyResult } from './types.ts';

const MAX_ERRORS = 100;
const CHUNK = { mostKeys: 1000, isLatest: true } as const;
const CONCURRENT_DELETIONS = 32;
/** Each takes two keys of the 4096 in a request for expiries. */
const MAX_COMPARED_EXPIRIES = 2048;

export async function verify<V, K>(table: Table<V, K>, options: VerifyOptions): Promise<VerifyResult> {
  const { repair = false, signal } = checkOptions('verify', options, { repair: true, signal: true });
  return inSteps(async (onCommit) => {
    for (let view = await load(table, { signal }); ;) {
      const result = await new Verification(table, view, { signal }, repair ? onCommit : undefined).run().catch(ignoreSuperseded);
      // The entries of an index that was dropped meanwhile have been counted as missing.
      const latest = await load(table, { signal });
      if (result !== undefined && view.complete.every((index) => latest.complete.includes(index))) return result;
      view = latest;
    }
  });
}

/** Returns the key of the first stale entry, or only checks the entry `only`. */
export function findStale<V, K>(table: Table<V, K>, view: View<V>, call: Call, only?: Uint8Array): Promise<Uint8Array | undefined> {
  return new Verification(table, view, call, undefined).findStale(only);
}

/** A repair changes no record, so a version that `migrate` has refused can make it without declaring every stored index. */
async function load<V, K>(table: Table<V, K>, call: Call): Promise<View<V>> {
  const view = await table.load(call);
  return view.isWritable || (view.state !== undefined && view.state.version <= table.version) ? view : table.loadWritable(call);
}

/** An entry that a record should have, and has. */
interface Match {
  readonly record: Stored;
  readonly entry: Uint8Array;
}

class Verification<V, K> {
  readonly #table: Table<V, K>;
  readonly #view: View<V>;
  readonly #indexes: readonly DeclaredIndex<V>[];
  readonly #call: Call;
  /** Undefined unless it repairs. */
  readonly #onCommit: (() => void) | undefined;
  readonly #result = { records: 0, missing: 0, stale: 0, errors: [] as KvError[] };

  constructor(table: Table<V, K>, view: View<V>, call: Call, onCommit: (() => void) | undefined) {
    this.#table = table;
    this.#view = view;
    this.#indexes = view.complete;
    this.#call = call;
    this.#onCommit = onCommit;
  }

  async run(): Promise<VerifyResult> {
    const [table, call, onCommit] = [this.#table, this.#call, this.#onCommit];
    for (const index of this.#indexes)
      for await (const chunk of scanRange(table.session, prefixRange(index.prefix), call, CHUNK)) await this.#checkEntries(index, chunk);
    // The hint for starts holds the key of a stale entry, which may be personal data.
    const [hint] = onCommit ? await readLatest(table.session, [table.staleKey], call) : [];
    if (hint !== undefined) await commit(table.session, [], [{ deleteRange: singleKeyRange(table.staleKey) }], call);
    const onRejected = (error: KvError): void => this.#report(error);
    const backfill = onCommit && new Backfill(table, this.#view, { fill: this.#indexes, call, onRejected, onCommit });
    for await (const chunk of scanRange(table.session, table.range({}), call, CHUNK)) {
      const lacking = await this.#checkRecords(chunk);
      await backfill?.run(lacking);
    }
    return this.#result;
  }

  async findStale(only: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    for (const index of this.#indexes) {
      const range = narrow(prefixRange(index.prefix), only, only && successor(only));
      for await (const chunk of scanRange(this.#table.session, range, this.#call, CHUNK)) {
        const [entry] = await this.#staleOf(index, chunk);
        if (entry !== undefined) return entry.key;
      }
    }
    return undefined;
  }

  async #staleOf(index: DeclaredIndex<V>, { pairs, revision }: Chunk): Promise<Stored[]> {
    const records = await this.#readAt(
      pairs.map(({ value }) => this.#table.keyOf(value)),
      revision,
    );
    return pairs.filter((entry, i) => {
      // The entry's own record has expired, and another has taken its key.
      const isReused = entry.lease === KEY_EXPIRY_LEASE && (records[i]?.createRevision ?? 0) > entry.modRevision;
      return !isReused && this.#isStale(index, entry, records[i]);
    });
  }

  async #checkEntries(index: DeclaredIndex<V>, chunk: Chunk): Promise<void> {
    const stale = await this.#staleOf(index, chunk);
    this.#result.stale += stale.length;
    while (this.#onCommit !== undefined && stale.length > 0) {
      const results = await Promise.allSettled(stale.splice(0, CONCURRENT_DELETIONS).map(({ key }) => this.#deleteIfStale(index, key)));
      for (const result of results) if (result.status === 'rejected') throw result.reason as Error;
    }
  }

  /** An entry outlives a record that has expired by design, and the other pass reports a record that cannot be read. */
  #isStale(index: DeclaredIndex<V>, entry: Stored, record: Stored | undefined): boolean {
    if (record === undefined) return entry.lease !== KEY_EXPIRY_LEASE;
    try {
      return !index.has(this.#table.decodeValue(record), entry.value, entry.key);
    } catch {
      return false;
    }
  }

  /** A write that makes the entry valid again also puts it, so only the entry needs a condition. */
  async #deleteIfStale(index: DeclaredIndex<V>, key: Uint8Array): Promise<void> {
    const { session } = this.#table;
    const [entry] = await readLatest(session, [key], this.#call);
    if (entry === undefined) return;
    const [record] = await readLatest(session, [this.#table.keyOf(entry.value)], this.#call);
    if (!this.#isStale(index, entry, record)) return;
    const { error } = await commit(session, [unchanged(key, entry.modRevision)], [{ deleteRange: singleKeyRange(key) }], this.#call);
    if (error === undefined) this.#onCommit?.();
  }

  /** Returns the records that lack an entry. */
  async #checkRecords({ pairs, revision }: Chunk): Promise<Stored[]> {
    this.#result.records += pairs.length;
    const wanted = pairs.flatMap((record) => this.#entriesOf(record).map((entry) => ({ record, entry })));
    const stored = await this.#readAt(
      wanted.map(({ entry }) => entry),
      revision,
    );
    const missing: Match[] = [];
    const expiring: Match[] = [];
    for (const [i, match] of wanted.entries()) {
      const [entry, { key, lease }] = [stored[i], match.record];
      if (entry?.lease !== lease || !equalBytes(entry.value, this.#table.idOf(key))) missing.push(match);
      else if (lease === KEY_EXPIRY_LEASE) expiring.push(match);
    }
    while (expiring.length > 0) missing.push(...(await this.#expiringEarly(expiring.splice(0, MAX_COMPARED_EXPIRIES))));
    this.#result.missing += missing.length;
    return [...new Set(missing.map(({ record }) => record))];
  }

  /** A `touch` that bypasses the library changes nothing but the record's deadline. An entry without one has just been deleted. */
  async #expiringEarly(matches: readonly Match[]): Promise<Match[]> {
    const expiries = await readExpiries(
      this.#table.session,
      matches.flatMap(({ record, entry }) => [record.key, entry]),
      this.#call,
    );
    return matches.filter((_, i) => {
      const [recordMs = 0, entryMs = 0] = [expiries[2 * i]?.remainingMs, expiries[2 * i + 1]?.remainingMs];
      return entryMs > 0 && entryMs < recordMs;
    });
  }

  #entriesOf(record: Stored): Uint8Array[] {
    try {
      const entries = entriesOf(
        this.#table,
        this.#indexes,
        { key: record.key, old: record, write: undefined },
        this.#table.decodeValue(record),
      );
      return Array.from(entries.values(), ({ key }) => key);
    } catch (error) {
      this.#report(error instanceof KvError ? error : unindexable(record.key, error));
      return [];
    }
  }

  #report(error: KvError): void {
    if (this.#result.errors.length < MAX_ERRORS) this.#result.errors.push(error);
  }

  /** `close` ends a verification here instead of waiting for it. */
  async #readAt(keys: readonly Uint8Array[], revision: number): ReturnType<typeof readKeys> {
    this.#table.session.throwIfNotAccepting();
    return readKeys(this.#table.session, keys, revision, this.#call).catch((error: unknown) => {
      throw orRolledBack(error);
    });
  }
}
