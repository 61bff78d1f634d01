// How `migrate` makes sure that the existing indexes match its functions. It resolves only if it knows of no mismatch.
//
// It compares every record if the version is raised, or if it meets the text of a function for the first time. Otherwise it compares
// a sample, which can reveal an edited helper function, or a write that bypassed the indexes where no server refused it.
//
// A mismatch that another function may have caused is never repaired, because the running release may read and write with that one.
import type { Call } from '../../api/call.ts';
import { KvError } from '../../errors/errors.ts';
import { singleKeyRange } from '../../common/key-range.ts';
import { type Write, commit } from '../../spaces/commit.ts';
import { Superseded } from '../entries/backfill.ts';
import { CheckedFunctions } from '../entries/checked-functions.ts';
import type { IndexError } from '../definition/index-error.ts';
import { type Mismatch, Mismatches, blamesFunction, errorOf } from '../entries/mismatches.ts';
import type { Progress } from '../entries/progress.ts';
import type { Table, View } from '../definition/table.ts';
import { repairing } from './verify.ts';

export interface CheckOptions {
  readonly call: Call;
  readonly progress: Progress;
  readonly onCommit: () => void;
  readonly isNewVersion: boolean;
}

/**
 * Throws an IndexError if a mismatch may come from another key function, or cannot be repaired. It repairs any other, and then stores
 * the hashes of this process's functions under `checkedKey`, so that the next start needs only a sample.
 */
export async function check<V, K>(table: Table<V, K>, view: View<V>, options: CheckOptions): Promise<void> {
  const { call, progress, onCommit, isNewVersion } = options;
  if (view.complete.length === 0) return;
  const checked = await CheckedFunctions.read(table, call);
  const mismatches = new Mismatches(table, view, call);
  const isKnown = view.complete.every((index) => checked.has(index));
  if (isKnown && !isNewVersion && !(await mismatches.isAnyInSample())) return;

  let found: Mismatch<V> | undefined;
  for await (const batch of mismatches.all(progress))
    for (const mismatch of batch.mismatches) {
      if (blamesFunction(mismatch, isNewVersion, checked.hasOnlyOthers(mismatch.index))) throw errorOf(mismatch);
      found ??= mismatch;
    }
  if (found === undefined && isKnown) return;

  /** Commits one write. Returns false if the server refuses it, as for a process that may only read, or whose store is full. */
  const tryWrite = async (write: Write): Promise<boolean> => {
    try {
      if ((await commit(table.session, [view.condition], [write], call)).error) throw new Superseded();
      return true;
    } catch (error) {
      if (error instanceof KvError && error.code === 'refused' && !error.retryable) return false;
      throw error;
    }
  };
  if (found !== undefined) {
    // If the repair fails, the next start must compare everything again.
    if (!(await tryWrite({ deleteRange: singleKeyRange(table.checkedKey) }))) throw errorOf(found);
    const onRejected = (error: KvError): never => {
      throw error;
    };
    // Iterating makes the repairs. The batches that it yields are not needed.
    for await (const _ of repairing(table, view, { call, onRejected, onCommit }, progress));
  }
  await tryWrite(checked.adding(view.complete));
}

/** Yields the errors with which the existing indexes would stop a migration to a new version. */
export async function* faultsOfIndexes<V, K>(
  table: Table<V, K>,
  view: View<V>,
  rewrites: boolean,
  call: Call,
  progress: Progress,
): AsyncGenerator<IndexError> {
  if (view.complete.length === 0) return;
  const checked = await CheckedFunctions.read(table, call);
  for await (const { mismatches } of new Mismatches(table, view, call, rewrites).all(progress))
    yield* mismatches.filter((mismatch) => blamesFunction(mismatch, true, checked.hasOnlyOthers(mismatch.index))).map(errorOf);
}
