// Plans the writes that a transaction has buffered for indexed spaces. The plan has those writes, the changes of the index entries that
// go with them, and the conditions under which all of that is valid.
import { quote } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { KvError } from '../../errors/errors.ts';
import { isWithin, mapKeyOf, prefixRange } from '../../common/key-range.ts';
import type { Deletion, Put } from '../../spaces/commit.ts';
import { readLatest } from '../../spaces/reads.ts';
import { trustedViewForWrite } from '../entries/edited-functions.ts';
import { type Plan, planChanges } from '../entries/plan.ts';
import type { Table } from '../definition/table.ts';

export interface BufferedRecord {
  readonly table: Table<unknown, unknown>;
  readonly key: Uint8Array;
  readonly write: Put | Deletion;
}

/**
 * Throws if `key`, which the transaction writes through a plain space, is a record of this indexed space. The server would not refuse
 * that write, because the transaction already compares the space's definition for its indexed writes.
 */
export function checkOutside(table: Table<unknown, unknown>, key: Uint8Array): void {
  if (table.indexes.length === 0 || !isWithin(prefixRange(table.prefix), key)) return;
  const message = `${quote(key)} is in the indexed space ${quote(table.prefix)}; write it through the result of indexed()`;
  throw new KvError('refused', message, { reason: 'indexed', key });
}

/**
 * Returns one plan for all spaces. It reads the old records at the latest revision: the transaction's function never sees them, so they
 * need not come from its snapshot.
 */
export async function planBuffered(records: readonly BufferedRecord[], call: Call): Promise<Plan> {
  // Two handles of one space need one plan, or both could claim the same key of a unique index.
  const bySpace = new Map<string, BufferedRecord[]>();
  for (const record of records) {
    const space = mapKeyOf(record.table.prefix);
    if (bySpace.get(space)?.push(record) === undefined) bySpace.set(space, [record]);
  }
  const plans = await Promise.all(Array.from(bySpace.values(), (some) => planSpace(some, call)));
  const duplicate = plans.find((plan) => plan.duplicate !== undefined)?.duplicate;
  return {
    conditions: plans.flatMap(({ conditions }) => conditions),
    writes: plans.flatMap(({ writes }) => writes),
    ...(duplicate && { duplicate }),
  };
}

/** Plans the records of one space. Of several handles, it uses the one with the lowest version, which is the first to be outdated. */
async function planSpace(records: readonly BufferedRecord[], call: Call): Promise<Plan> {
  const { table } = records.reduce((a, b) => (b.table.version < a.table.version ? b : a));
  const stored = await readLatest(
    table.session,
    records.map(({ key }) => key),
    call,
  );
  const changes = records.map(({ key, write }, i) => ({ key, old: stored[i], write }));
  return planChanges(table, await trustedViewForWrite(table, call), changes, call);
}
