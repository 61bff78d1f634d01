// Finds the records on which a backfill would fail, without writing. It keeps the keys of unique indexes in memory.
import type { Call } from '../call.ts';
import { KvError } from '../errors.ts';
import { mapKeyOf } from '../key-range.ts';
import { scanRange } from '../spaces/listing.ts';
import { type Stored, readKeys } from '../spaces/reads.ts';
import { unindexable } from './backfill.ts';
import { type Entry, duplicateOf, entriesOf } from './plan.ts';
import type { Table, View } from './table.ts';

const CHUNK = { mostKeys: 1000, isLatest: true } as const;

export async function* faultsOf<V, K>(table: Table<V, K>, view: View<V>, rewrites: boolean, call: Call): AsyncGenerator<KvError> {
  const { session, indexes } = table;
  const changing = indexes.filter((index) => rewrites || !view.complete.includes(index));
  if (changing.length === 0 && !rewrites) return;
  const entriesOrError = (old: Stored): Map<string, Entry<V>> | KvError => {
    try {
      const value = table.decodeValue(rewrites ? { ...old, value: table.rewritten(old) } : old);
      return entriesOf(table, indexes, { key: old.key, old, write: undefined }, value);
    } catch (error) {
      return error instanceof KvError ? error : unindexable(old.key, error);
    }
  };
  const has = (record: Stored | undefined, name: string): boolean => {
    const entries = record && entriesOrError(record);
    return entries instanceof Map && entries.has(name);
  };
  /** The ID of the first record with each entry, both as `mapKeyOf` returns them. */
  const owners = new Map<string, string>();
  for await (const { pairs } of scanRange(session, table.range({}), call, CHUNK)) {
    session.throwIfNotAccepting();
    for (const record of pairs) {
      const entries = entriesOrError(record);
      if (entries instanceof KvError) {
        yield entries;
        continue;
      }
      for (const [name, entry] of entries) {
        if (!entry.index.isUnique || !changing.includes(entry.index)) continue;
        const owner = owners.get(name);
        const ownerKey = owner === undefined ? undefined : table.keyOf(Buffer.from(owner, 'latin1'));
        // The two were read at different revisions, and one may have passed the key to the other.
        const [first, second] = ownerKey === undefined ? [] : await readKeys(session, [ownerKey, record.key], 0, call);
        if (ownerKey === undefined || !has(first, name)) owners.set(name, mapKeyOf(entry.id));
        else if (has(second, name)) yield duplicateOf(entry, ownerKey);
      }
    }
  }
}
