// Finds out whether a backfill would fail, without writing. It keeps the keys of unique indexes in memory.
import { equalBytes, quote } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { UnnamedFieldError } from '../../codecs/unknown-fields/index.ts';
import { KvError } from '../../errors/errors.ts';
import { mapKeyOf } from '../../common/key-range.ts';
import { scanRange } from '../../spaces/listing.ts';
import { type Stored, readKeys } from '../../spaces/reads.ts';
import { unindexable } from '../entries/backfill.ts';
import { readEnds } from '../entries/ends.ts';
import { entriesOrNone, rewrittenOrSame } from '../entries/mismatches.ts';
import { type Entries, duplicateOf, entriesOf, hasEntry } from '../entries/plan.ts';
import type { Progress } from '../entries/progress.ts';
import type { Table, View } from '../definition/table.ts';

const CHUNK = { mostKeys: 1000, isLatest: true } as const;
/** Long enough for `Date.now()` to change. */
const TICK_MS = 2;

/**
 * Scans all records, and yields an error for each one that cannot be rewritten or indexed, or that duplicates a unique key. Throws a
 * TypeError if the rewrite function itself is at fault.
 */
export async function* faultsOf<V, K>(
  table: Table<V, K>,
  view: View<V>,
  rewrites: boolean,
  call: Call,
  progress: Progress,
): AsyncGenerator<KvError> {
  const { session, indexes } = table;
  const changing = indexes.filter((index) => rewrites || !view.complete.includes(index));
  if (changing.length === 0 && !rewrites) return;
  const entriesOrError = (old: Stored): Entries<V> | KvError => {
    let value = old.value;
    let entries: Entries<V>;
    try {
      if (rewrites) value = table.rewritten(old);
      entries = entriesOf(table, indexes, { key: old.key, old, write: undefined }, table.decodeValue({ ...old, value }));
    } catch (error) {
      if (error instanceof UnnamedFieldError) throw error;
      return error instanceof KvError ? error : unindexable(old.key, error);
    }
    if (!equalBytes(value, old.value)) table.checkIdempotent(old.key, value);
    return entries;
  };
  const has = (record: Stored | undefined, key: Uint8Array): boolean => {
    const entries = record && entriesOrError(record);
    return entries !== undefined && !(entries instanceof KvError) && hasEntry(entries, key);
  };
  /** The ID of the first record with each entry, both as `mapKeyOf` returns them. */
  const owners = new Map<string, string>();
  const advance = await progress.begin('dry-run', [table.range({})]);
  for await (const { pairs } of scanRange(session, table.range({}), call, CHUNK)) {
    session.throwIfNotAccepting();
    for (const record of pairs) {
      const entries = entriesOrError(record);
      if (entries instanceof KvError) {
        yield entries;
        continue;
      }
      for (const entry of entries) {
        if (!entry.index.isUnique || !changing.includes(entry.index)) continue;
        const name = mapKeyOf(entry.key);
        const owner = owners.get(name);
        const ownerKey = owner === undefined ? undefined : table.keyOf(Buffer.from(owner, 'latin1'));
        // An earlier record had the same unique key. But the scan has read the two at different revisions, and one may have passed the
        // key to the other. So they are read again together, and are duplicates only if both still have it.
        const [first, second] = ownerKey === undefined ? [] : await readKeys(session, [ownerKey, record.key], 0, call);
        if (ownerKey === undefined || !has(first, entry.key)) owners.set(name, mapKeyOf(entry.id));
        else if (has(second, entry.key)) yield duplicateOf(entry, ownerKey);
      }
    }
    advance(pairs.length);
  }
}

/** Throws a TypeError if an index that is to be built gives a sampled record other keys a moment later. */
export async function checkDeterministic<V, K>(table: Table<V, K>, view: View<V>, rewrites: boolean, call: Call): Promise<void> {
  const { session, indexes } = table;
  const building = indexes.filter((index) => !view.complete.includes(index));
  const [ends = []] = building.length === 0 ? [] : await readEnds(session, [table.range({})], call);
  if (ends.length === 0) return;
  const records = ends.map((record) => (rewrites ? rewrittenOrSame(table, record) : record));
  const first = records.map((record) => entriesOrNone(table, building, record));
  await session.keepProcessAlive(() => session.sleep(TICK_MS, call.signal));
  for (const [i, record] of records.entries()) {
    const entry = entriesOrNone(table, building, record).find(({ key }) => !hasEntry(first[i] ?? [], key));
    if (entry === undefined) continue;
    throw new TypeError(
      `migrate: the index ${entry.index.name} gives ${quote(record.key)} another key each time; make its function depend only on ` +
        'what is stored, or store a default that the schema computes with `rewrite: (value) => value`',
    );
  }
}
