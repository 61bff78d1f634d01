// `Index.count`. It counts entries, and reads only the records of those that expire, because such an entry outlives its record.
import type { Call } from '../call.ts';
import { decodeBorrowed } from '../codecs/codec.ts';
import { checkOptions } from '../options.ts';
import { scanRange } from '../spaces/listing.ts';
import type { Stored } from '../spaces/reads.ts';
import { INDEX_BOUND_OPTIONS, type IndexBounds, type DeclaredIndex } from './declared-index.ts';
import { RecordReader } from './reads.ts';
import type { Table } from './table.ts';

type CountOptions = IndexBounds & { readonly at?: number | undefined } & Call;

export async function count<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: CountOptions): Promise<number> {
  const { at, signal } = checkOptions('count', options, { ...INDEX_BOUND_OPTIONS, at: true, signal: true });
  const reader = new RecordReader(table, index, options);
  let total = 0;
  for await (const { pairs, revision } of scanRange(table.session, index.range(options), { at, signal }, {})) {
    const expiring = pairs.filter(({ lease }) => lease !== 0n);
    const records = await reader.read(
      expiring.map(({ value: id }) => id),
      revision,
    );
    total += pairs.length - expiring.filter((entry, i) => isStale(table, index, entry, records[i])).length;
  }
  return total;
}

/** An unreadable record counts, as it does in a plain space. */
function isStale<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, { key, value: id }: Stored, record: Stored | undefined): boolean {
  try {
    return record === undefined || !index.has(decodeBorrowed(table.values, record.value), id, key);
  } catch {
    return false;
  }
}
