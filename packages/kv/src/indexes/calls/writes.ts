// The writes of an indexed space outside transactions. Each is an optimistic loop: it reads its records and drafts their changes,
// `planChanges` adds the changes of the index entries, and the commit requires that nothing which was read has changed.
import type { Call, Guard } from '../../api/call.ts';
import { ConflictRetries, gaveUp } from '../../requests/conflict-retries.ts';
import { KvError } from '../../errors/errors.ts';
import { prefixRange, singleKeyRange } from '../../common/key-range.ts';
import type { Bounds, Pair, SetManyOptions, SetOptions } from '../../api/space.ts';
import { type Condition, claimConditions, commit, nothingNewer } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { type Stored, readLatest } from '../../spaces/reads.ts';
import {
  changing,
  checkClear,
  clearNothing,
  conditionsOfDelete,
  deleteRange,
  expiryOfTouch,
  putOfSet,
  putsOfSetMany,
} from '../../spaces/writes.ts';
import type { Ttl } from '../../arguments/ttl.ts';
import { trustedViewForWrite } from '../entries/edited-functions.ts';
import { type RecordChange, planChanges, throwCountingEntries } from '../entries/plan.ts';
import type { Table } from '../definition/table.ts';

/** The most records that `clear` reads. It is far more than a server accepts in one transaction, so a larger range must fail anyway. */
const MAX_CLEARED = 4096;

/** The changes that one attempt of a write wants to make, each with the old record that it has read. */
export interface Draft {
  readonly changes: readonly RecordChange[];
  /** Further conditions on what it has read. */
  readonly conditions?: readonly Condition[];
}

interface Intent {
  /** The caller's own conditions. If one fails, there is no further attempt. */
  readonly required?: readonly Condition[];
}

type Attempted = { readonly revision: number; readonly conflict?: undefined } | { readonly conflict: KvError };

/** Returns the revision of the commit, or the conflict with a concurrent write. */
export async function attempt<V, K>(table: Table<V, K>, draft: Draft, call: Call, { required = [] }: Intent): Promise<Attempted> {
  const plan = await planChanges(table, await trustedViewForWrite(table, call), draft.changes, call);
  const conditions = [...required, ...plan.conditions, ...(draft.conditions ?? [])];
  const outcome = await commit(table.session, conditions, plan.writes, call, true).catch(throwCountingEntries);
  if (outcome.error && required.includes(outcome.condition as Condition)) throw outcome.error;
  if (outcome.error) return { conflict: outcome.error };
  // A plan with a duplicate has no writes. Its commit has only confirmed that the reads which showed the duplicate are still valid.
  if (plan.duplicate !== undefined) throw plan.duplicate;
  return { revision: outcome.response.header?.revision ?? 0 };
}

/** Makes attempts until one is committed, and returns its revision. */
export async function persist<V, K>(table: Table<V, K>, read: () => Promise<Draft>, call: Call, intent: Intent): Promise<number> {
  using retries = new ConflictRetries(table.session);
  for (;;) {
    const result = await attempt(table, await read(), call, intent);
    if (result.conflict === undefined) return result.revision;
    if (!(await retries.next(call.signal))) throw gaveUp(result.conflict);
  }
}

/** Writes one record, after this store's earlier writes to its key. `decide` runs again after each conflict. */
export function writeRecord<V, K>(
  table: Table<V, K>,
  key: Uint8Array,
  decide: (old: Stored | undefined) => RecordChange['write'],
  options: Guard,
  intent: Intent = {},
): Promise<number> {
  return table.session.order.write(key, options, (call) => {
    const read = async (): Promise<Draft> => {
      const [old] = await readLatest(table.session, [key], call);
      return { changes: [{ key, old, write: decide(old) }] };
    };
    return persist(table, read, call, intent);
  });
}

export async function set<V, K>(table: Table<V, K>, key: K, value: V, options: SetOptions): Promise<number> {
  const { write, conditions } = putOfSet(table, key, value, options);
  const { ifRevision } = options;
  return writeRecord(table, write.key, (old) => changing(table, old, write, value, ifRevision), options, { required: conditions });
}

export async function setMany<V, K>(table: Table<V, K>, pairs: Iterable<Pair<K, V>>, options: SetManyOptions): Promise<number> {
  const { session } = table;
  const writes = putsOfSetMany(table, pairs, options);
  const required = claimConditions(options.holding);
  const keys = writes.map(({ key }) => key);
  const read = async (): Promise<Draft> => {
    const stored = await readLatest(session, keys, options);
    return { changes: writes.map((write, i) => ({ key: write.key, old: stored[i], write })) };
  };
  return session.order.writeAll(keys, options, () => persist(table, read, options, { required }));
}

export async function remove<V, K>(table: Table<V, K>, typedKey: K, options: { readonly ifRevision?: number } & Guard): Promise<boolean> {
  const key = table.encodeKey(typedKey);
  const required = conditionsOfDelete(key, options);
  let existed = false;
  await writeRecord(
    table,
    key,
    (old) => {
      existed = old !== undefined;
      return { deleteRange: singleKeyRange(key) };
    },
    options,
    { required },
  );
  return existed;
}

/** It writes the record again, so that a concurrent write which has read the old TTL meets a conflict. */
export async function touch<V, K>(table: Table<V, K>, typedKey: K, ttl: Ttl, options: Call): Promise<boolean> {
  const expiry = expiryOfTouch(table.session, ttl, options);
  const key = table.encodeKey(typedKey);
  let exists = false;
  await writeRecord(
    table,
    key,
    (old) => {
      exists = old !== undefined;
      return old && { key, value: old.value, expiry };
    },
    options,
  );
  return exists;
}

export async function clear<V, K>(table: Table<V, K>, bounds: Bounds<K>, options: Guard): Promise<number> {
  const { session } = table;
  checkClear(bounds, options);
  const range = table.range(bounds);
  if (range === undefined) return clearNothing(table, bounds, options);
  const required = claimConditions(options.holding);
  // Clearing the whole space deletes all entries too. That leaves every index correct, even one that this process does not know.
  if (Object.keys(bounds).length === 0)
    return session.order.deleteRanges([range], options, () =>
      deleteRange(session, required, range, prefixRange(table.allEntries), options),
    );
  let changes: RecordChange[] = [];
  const read = async (): Promise<Draft> => {
    changes = [];
    let readAt = 0;
    for await (const { pairs, revision } of scanRange(session, range, { limit: MAX_CLEARED + 1, signal: options.signal }, {})) {
      for (const old of pairs) changes.push({ key: old.key, old, write: { deleteRange: singleKeyRange(old.key) } });
      readAt = revision;
    }
    if (changes.length <= MAX_CLEARED) return { changes, conditions: [nothingNewer(range, readAt)] };
    const message = `clear: the bounds hold more than ${MAX_CLEARED} indexed records, which one transaction cannot delete; narrow them, or pass {} for all`;
    throw new KvError('too-large', message, { reason: 'operation-count' });
  };
  await session.order.deleteRanges([range], options, async () => {
    await table.boundTypes?.checkDeletion(session, bounds, options);
    return persist(table, read, options, { required });
  });
  return changes.length;
}
