// Reads an index in a transaction: at its revision, with its buffered writes, and with the conditions that make that serializable.
//
// A record joins the result only through a write that puts an entry into the range, even if a stale one is already there. It
// leaves the result, or changes, only through a write to the record. Both hold for as long as the definition is unchanged,
// because writers stop keeping an index that is dropped. So there is a condition on the range, on each record, and on the definition.
import { compareBytes } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { type Range, isWithin, mapKeyOf, narrow, successor } from '../../common/key-range.ts';
import { type Condition, nothingNewer, unchanged } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import type { Stored } from '../../spaces/reads.ts';
import type { BufferedRecord } from './buffered.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { RecordReader, chunkSizes, hasEntry } from './reads.ts';
import type { Table } from '../definition/table.ts';

export interface IndexQuery extends Call {
  readonly range: Range;
  readonly limit: number;
  readonly reverse: boolean;
  /** The revision of the transaction, unless this is its first read. */
  readonly at: number | undefined;
}

export interface IndexSnapshot<V> {
  readonly rows: readonly Row<V>[];
  readonly revision: number;
  /** The stored records that it has found. */
  readonly pairs: readonly mvccpb.KeyValue[];
  /** The conditions on single keys. */
  readonly keysRead: readonly Condition[];
  readonly rangeRead: Condition;
}

interface Row<V> {
  readonly entry: Uint8Array;
  readonly record: Pick<Stored, 'key' | 'value' | 'modRevision'>;
  readonly value: V;
  readonly isBuffered: boolean;
}

/** `buffered` has the transaction's writes to the records of this space. */
export async function readSnapshot<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  { range, limit, reverse, at, signal }: IndexQuery,
  buffered: readonly BufferedRecord[],
): Promise<IndexSnapshot<V>> {
  const reader = new RecordReader(table, index, { at, signal });
  const replaced = new Set(buffered.map(({ key }) => mapKeyOf(table.idOf(key))));
  const stored: (Row<V> & { readonly record: mvccpb.KeyValue })[] = [];
  let revision = 0;
  for await (const chunk of scanRange(table.session, range, { reverse, at, signal }, chunkSizes(limit))) {
    ({ revision } = chunk);
    const entries = chunk.pairs.filter(({ value: id }) => !replaced.has(mapKeyOf(id)));
    const records = await reader.read(
      entries.map(({ value: id }) => id),
      revision,
    );
    for (const [i, { key: entry, value: id }] of entries.entries()) {
      const record = records[i];
      if (record === undefined || stored.length === limit) continue;
      const value = table.decodeValue(record);
      if (hasEntry(index, record, value, id, entry)) stored.push({ entry, record, value, isBuffered: false });
    }
    if (stored.length === limit) break;
  }
  const rows = [...stored, ...buffered.flatMap((record) => bufferedRows(table, index, range, record))]
    .sort((a, b) => (reverse ? -1 : 1) * compareBytes(a.entry, b.entry))
    .slice(0, limit);
  const last = rows.length === limit ? rows.at(-1)?.entry : undefined;
  const seen = last && (reverse ? narrow(range, last) : narrow(range, undefined, successor(last)));
  const recordsRead = rows.filter(({ isBuffered }) => !isBuffered).map(({ record }) => unchanged(record.key, record.modRevision));
  return {
    rows,
    revision,
    pairs: stored.map(({ record }) => record),
    keysRead: [reader.condition, ...recordsRead],
    rangeRead: nothingNewer(seen ?? range, revision),
  };
}

function bufferedRows<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, range: Range, { key, write }: BufferedRecord): Row<V>[] {
  if ('deleteRange' in write) return [];
  const record = { key, value: write.value, modRevision: 0 };
  const value = table.decodeValue(record);
  const entries = index.entriesOf(value, table.idOf(key));
  return entries.filter((entry) => isWithin(range, entry)).map((entry) => ({ entry, record, value, isBuffered: true }));
}
