// Converts the store's contents to etcd's row order. etcd keys its rows by revision, whereas the storage engine orders
// them by user key. This file merges two inputs: the puts, already sorted by revision, and the store's change history,
// which supplies the deletions and the order of changes within a revision.
import { compareBytes, equalBytes, partitionPoint } from '@distrokv/base';
import type { ExportedState } from '@distrokv/mvcc';
import { mvccpb } from '@distrokv/proto';
import type { RowKey } from './schema.ts';
import type { SortedRow } from './external-sorter.ts';

export interface RevisionRow extends RowKey {
  readonly value: Uint8Array;
}

/**
 * Yields all rows in revision order. `puts` must be sorted by revision and then by key. Puts from before the compaction
 * revision have no history, so within a revision they stay in key order.
 */
export function* rowsInRevisionOrder(
  puts: Iterable<SortedRow>,
  changes: ExportedState['changes'],
): Generator<RevisionRow, void, undefined> {
  const revisions = byRevision(puts);
  let next = revisions.next();
  let revision = 0;
  let subRevision = 0;
  let currentPuts: readonly SortedRow[] = [];
  for (const change of changes) {
    subRevision++;
    if (change.revision > revision) {
      // A new revision begins. First yield the puts of earlier revisions that have no history, and then take those of this one.
      for (; next.done !== true && revisionOf(next.value) < change.revision; next = revisions.next()) yield* rowsWithoutHistory(next.value);
      revision = change.revision;
      subRevision = 0;
      currentPuts = [];
      if (next.done !== true && revisionOf(next.value) === revision) {
        currentPuts = next.value;
        next = revisions.next();
      }
    }
    // The history lists only keys. A changed key that the revision did not put was deleted.
    const value = valueOf(currentPuts, change.key);
    yield { revision, subRevision, isDeletion: value === undefined, value: value ?? tombstoneOf(change.key) };
  }
  for (; next.done !== true; next = revisions.next()) yield* rowsWithoutHistory(next.value);
}

function tombstoneOf(key: Uint8Array): Uint8Array {
  return mvccpb.KeyValue.encode(mvccpb.KeyValue.create({ key }));
}

/** Groups puts by revision. A group comes from a single request, so it fits in memory. */
function* byRevision(puts: Iterable<SortedRow>): Generator<readonly SortedRow[], void, undefined> {
  let rows: SortedRow[] = [];
  for (const row of puts) {
    if (rows.length > 0 && revisionOf(rows) !== row.order) {
      yield rows;
      rows = [];
    }
    rows.push(row);
  }
  if (rows.length > 0) yield rows;
}

function revisionOf(rows: readonly SortedRow[]): number {
  return (rows[0] as SortedRow).order;
}

function* rowsWithoutHistory(rows: readonly SortedRow[]): Generator<RevisionRow, void, undefined> {
  for (const [subRevision, { order, value }] of rows.entries()) yield { revision: order, subRevision, isDeletion: false, value };
}

/** Returns the value that this revision put under `key`, or undefined if it did not put that key. */
function valueOf(rows: readonly SortedRow[], key: Uint8Array): Uint8Array | undefined {
  const row = rows[partitionPoint(rows, (each) => compareBytes(each.key, key) < 0)];
  return row !== undefined && equalBytes(row.key, key) ? row.value : undefined;
}
