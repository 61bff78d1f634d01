// Deletes, for a purge, the index entries whose records have just expired (packages/kv/FORMAT.md).
//
// An entry expires about a second after its record, so that no record is ever missing from its index. Its key holds a field of
// the record, such as an email address, which a purge in that second would keep.
import { concatBytes } from '@distrokv/base';
import { type ClockReadings, type Steps, msUntil } from '@distrokv/mvcc';
import { definitionKeyOf, type keyspb, nameInEntryKey, etcdserverpb as pb, recordsPrefixOf } from '@distrokv/proto';
import { type Cancellable, runInSlices } from '../../../common/scheduling/time-slices.ts';
import type { ServiceContext } from '../context.ts';

/**
 * Entries that are due within this time are examined. A second would not be enough: an entry that was added to an expiring
 * record is due later still, by the time that its write took.
 */
const HORIZON_MS = 30_000;

/**
 * Expires the entries whose records are gone, ahead of their deadlines. The caller must have waited for the deletion of the keys
 * that were due at `now`.
 */
export async function expireLeftoverEntries({ env, replica, store }: ServiceContext, now: ClockReadings, call: Cancellable): Promise<void> {
  /** Returns the keys that are index entries and have lost their record. The value of an entry is the ID of its record. */
  function* leftoversAmong(keys: readonly keyspb.DueKey[]): Steps<keyspb.DueKey[]> {
    const leftovers: keyspb.DueKey[] = [];
    for (const entry of keys) {
      const name = nameInEntryKey(entry.key);
      if (name === undefined) continue;
      const id = yield* valueOf(entry.key);
      if (id === undefined || (yield* valueOf(definitionKeyOf(name))) === undefined) continue;

      // The entry's own record would be due no later than the entry. If the key has no deadline or a later one, that record is
      // gone, even if another has taken its key.
      const recordKey = concatBytes([recordsPrefixOf(name), id]);
      yield store.expiries.prefetch(recordKey);
      const deadline = store.expiries.get(recordKey);
      if (deadline === undefined || msUntil(deadline, now) > msUntil(entry, now)) leftovers.push(entry);
    }
    return leftovers;
  }

  function* valueOf(key: Uint8Array): Steps<Uint8Array | undefined> {
    const success = [{ request: { case: 'requestRange' as const, value: pb.RangeRequest.create({ key }) } }];
    const response = (yield* store.reads.readOnlyTxn(pb.TxnRequest.create({ success }))).responses[0]?.response;
    return response?.case === 'responseRange' ? response.value.kvs[0]?.value : undefined;
  }

  // A deadline is on either the wall clock or the store's running clock, and each is searched separately.
  for (const wallClock of [true, false]) {
    const toMs = (wallClock ? now.wallMs : now.runningMs) + HORIZON_MS;
    let after: keyspb.DueKey | undefined;
    do {
      const batch = await runInSlices(env, store.expiries.dueBy(wallClock, toMs, after), call);
      const keys = await runInSlices(env, leftoversAmong(batch.keys), call);
      // The command ignores an entry that a write has given another deadline meanwhile.
      if (keys.length > 0) await replica.propose({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys } });
      after = batch.isComplete ? undefined : batch.keys.at(-1);
    } while (after !== undefined);
  }
}
