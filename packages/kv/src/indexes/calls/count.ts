// `Index.count`. It counts entries, and reads only the records of those that expire, because such an entry outlives its record.
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { decodeBorrowed } from '../../codecs/codec.ts';
import { KvError } from '../../errors/errors.ts';
import type { Range } from '../../common/key-range.ts';
import { checkOptions } from '../../arguments/options.ts';
import type { Session } from '../../session/session.ts';
import { scanRange } from '../../spaces/listing.ts';
import type { Stored } from '../../spaces/reads.ts';
import { INDEX_BOUND_OPTIONS, type IndexBounds, type DeclaredIndex } from '../definition/declared-index.ts';
import { RecordReader } from './reads.ts';
import type { Table } from '../definition/table.ts';

type CountOptions = IndexBounds & { readonly at?: number | undefined } & Call;

/**
 * Scans the entries within the bounds, and subtracts the stale ones. If the range is longer than a page and none of its entries
 * expires, the server counts it instead.
 */
export async function count<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: CountOptions): Promise<number> {
  const { at, signal } = checkOptions('count', options, { ...INDEX_BOUND_OPTIONS, at: true, signal: true });
  const reader = new RecordReader(table, index, options);
  const range = index.range(options);
  if (range === undefined) await index.boundTypes.checkRead(table.session, options, options);
  let total = 0;
  let mayAskServer = at === undefined;
  for await (const { pairs, revision, more, counted = 0 } of scanRange(table.session, range, { at, signal }, {})) {
    await index.boundTypes.checkRead(table.session, options, options, pairs[0]?.key);
    const expiring = pairs.filter(({ lease }) => lease !== 0n);
    // Asking the server is worthwhile if more pages follow, and can succeed only if no entry expires. A server that has counted past
    // the page is etcd, which is not asked, because it would load the whole range into memory to compare it.
    if (mayAskServer && more && expiring.length === 0 && counted <= pairs.length + 1) {
      const response = await countIfNoneExpires(table.session, range as Range, { signal });
      // A read of no records checks that the index was complete at the revision of the count.
      if (response !== undefined) return reader.read([], response.header?.revision ?? 0).then(() => response.count);
    }
    mayAskServer = false;
    const records = await reader.read(
      expiring.map(({ value: id }) => id),
      revision,
    );
    total += pairs.length - expiring.filter((entry, i) => isStale(table, index, entry, records[i])).length;
  }
  return total;
}

/**
 * Counts the range in a transaction that requires all its keys to have no lease. Returns undefined if one has, or after a timeout. A
 * member remembers both the outcome of the compare and the count, and keeps them up to date, so a repeated call is fast.
 */
async function countIfNoneExpires(session: Session, range: Range, call: Call): Promise<pb.RangeResponse | undefined> {
  const compare = [pb.Compare.create({ ...range, target: pb.CompareTarget.LEASE, targetUnion: { case: 'lease', value: 0n } })];
  const success = [{ request: { case: 'requestRange' as const, value: pb.RangeRequest.create({ ...range, countOnly: true }) } }];
  try {
    const { responses } = await session.readInBulk(call, (signal) =>
      session.client.txn({ compare, success }, { ...signal, isReadOnly: true }),
    );
    return responses[0]?.response?.case === 'responseRange' ? responses[0].response.value : undefined;
  } catch (error) {
    // The range may be too long for one request.
    if (error instanceof KvError && error.code === 'no-answer') return undefined;
    throw error;
  }
}

/** Whether an entry's record is gone, or no longer has that index key. An unreadable record is counted, as it is in a plain space. */
export function isStale<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  { key, value: id }: Stored,
  record: Stored | undefined,
): boolean {
  try {
    return record === undefined || !index.has(decodeBorrowed(table.values, record.value), id, key);
  } catch {
    return false;
  }
}
