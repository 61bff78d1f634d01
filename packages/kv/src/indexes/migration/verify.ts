// `IndexedSpace.verify`: counts the mismatches between the indexes and the records, and repairs them.
import type { Call } from '../../api/call.ts';
import type { KvError } from '../../errors/errors.ts';
import { mapKeyOf, singleKeyRange } from '../../common/key-range.ts';
import { checkOptions } from '../../arguments/options.ts';
import { commit, unchanged } from '../../spaces/commit.ts';
import { type Stored, readLatest } from '../../spaces/reads.ts';
import { Backfill, type BackfillOptions, Superseded, ignoreSuperseded, inSteps } from '../entries/backfill.ts';
import { CheckedFunctions } from '../entries/checked-functions.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { type Batch, Mismatches } from '../entries/mismatches.ts';
import type { Progress } from '../entries/progress.ts';
import type { Table, View } from '../definition/table.ts';
import type { VerifyOptions, VerifyResult } from '../../api/indexes.ts';

const MAX_ERRORS = 100;
const CONCURRENT_DELETIONS = 32;

export async function verify<V, K>(table: Table<V, K>, options: VerifyOptions): Promise<VerifyResult> {
  const { repair = false, signal } = checkOptions('verify', options, { repair: true, signal: true });
  const call = { signal };
  const run = async (view: View<V>, onCommit: () => void): Promise<VerifyResult> => {
    const result = { records: 0, missing: 0, stale: 0, errors: [] as KvError[] };
    const onRejected = (error: KvError): void => void (result.errors.length < MAX_ERRORS && result.errors.push(error));
    const batches = repair ? repairing(table, view, { call, onRejected, onCommit }) : new Mismatches(table, view, call).all();
    for await (const { mismatches, records, errors } of batches) {
      const rebuilt = repair ? mismatches.filter(({ kind }) => kind === 'foreign').map(({ index }) => index) : [];
      if (rebuilt.length > 0) await distrustOthers(table, view, rebuilt, call);
      result.records += records;
      for (const mismatch of mismatches) result['entry' in mismatch ? 'stale' : 'missing']++;
      errors.forEach(onRejected);
    }
    return result;
  };
  return inSteps(async (onCommit) => {
    for (;;) {
      const result = await run(await load(table, call), onCommit).catch(ignoreSuperseded);
      if (result !== undefined) return result;
    }
  });
}

/** A repair changes no record, so a version that `migrate` has refused can make it without declaring every stored index. */
async function load<V, K>(table: Table<V, K>, call: Call): Promise<View<V>> {
  let view = await table.load(call);
  if (!view.isWritable && (view.state === undefined || view.state.version > table.version)) view = await table.loadWritable(call);
  if (view.invalid[0] !== undefined) throw table.invalidError(view.invalid[0]);
  return view;
}

/**
 * Precedes the repair of indexes that another function has built. Storing the definition again makes the processes with that
 * function compare them anew (edited-functions.ts). It then throws `Superseded`.
 */
async function distrustOthers<V, K>(table: Table<V, K>, view: View<V>, indexes: readonly DeclaredIndex<V>[], call: Call): Promise<void> {
  const checked = await CheckedFunctions.read(table, call);
  const shared = indexes.filter((index) => checked.trustsOthers(index));
  if (view.state === undefined || shared.length === 0) return;
  await table.store(view, view.state, call, [], [checked.distrusting(shared)]);
  throw new Superseded();
}

/** Yields each batch of a comparison, and then repairs it. */
export async function* repairing<V, K>(
  table: Table<V, K>,
  view: View<V>,
  options: Omit<BackfillOptions<V>, 'fill'>,
  progress?: Progress,
): AsyncGenerator<Batch<V>> {
  const { session, staleKey } = table;
  const { call, onCommit } = options;
  // This key may hold personal data.
  if ((await readLatest(session, [staleKey], call))[0]) await commit(session, [], [{ deleteRange: singleKeyRange(staleKey) }], call);
  // A write that makes an entry valid again also puts it, so only the entry needs a condition.
  const remove = async ({ key, modRevision }: Stored): Promise<void> => {
    const { error } = await commit(session, [unchanged(key, modRevision)], [{ deleteRange: singleKeyRange(key) }], call);
    if (error === undefined) onCommit();
  };
  const backfill = new Backfill(table, view, { ...options, fill: view.complete });
  for await (const batch of new Mismatches(table, view, call).all(progress)) {
    yield batch;
    const stale = batch.mismatches.flatMap((mismatch) => ('entry' in mismatch ? mismatch.entry : []));
    while (stale.length > 0) {
      const results = await Promise.allSettled(stale.splice(0, CONCURRENT_DELETIONS).map(remove));
      for (const result of results) if (result.status === 'rejected') throw result.reason as Error;
    }
    const lacking = new Map<string, Stored>();
    for (const mismatch of batch.mismatches) if (!('entry' in mismatch)) lacking.set(mapKeyOf(mismatch.recordKey), mismatch.record);
    await backfill.run([...lacking.values()]);
  }
}
