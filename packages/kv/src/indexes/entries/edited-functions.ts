// Keeps a process from using an index that another function has built, even if it never calls `migrate`.
//
// Before its first use of a definition, a process looks for the text of its functions among those that are known to match
// (checked-functions.ts). Unknown text may be a bundler's work, so the index is compared with the records. Unlike `migrate`, this
// repairs nothing, because it can run inside a write, and a repair of the same key would queue behind that write. Nor does it store
// the text: an edited function may agree with today's records, and `migrate` must still compare those that exist when it is deployed.
import type { Call } from '../../api/call.ts';
import { readLatest } from '../../spaces/reads.ts';
import { Superseded } from './backfill.ts';
import { CheckedFunctions } from './checked-functions.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { Mismatches, blamesFunction, errorOf } from './mismatches.ts';
import type { Table, View } from '../definition/table.ts';

/** A mismatch that proves an edit, for as long as its record and its entry have these revisions. */
interface Evidence {
  readonly error: () => Error;
  readonly keys: readonly Uint8Array[];
  readonly revisions: string;
}

/**
 * The views whose complete indexes are known to match this process's functions. A view belongs to one handle, and so stands for its
 * functions together with one revision of the definition.
 */
const trusted = new WeakSet<object>();
/** All calls share the comparison, and later ones its result, so that a faulty release does not scan the space at each call. */
const comparisons = new WeakMap<object, Promise<Evidence | undefined>>();

/** Returns whether `checkFunctions` has nothing to do. */
export function isTrusted<V>(view: View<V>): boolean {
  return view.complete.length === 0 || trusted.has(view);
}

/** Records that the functions match the complete indexes of this definition. */
export function trust<V>(view: View<V>): void {
  trusted.add(view);
}

/** Like `Table.viewForWrite`, and checks the functions. */
export async function trustedViewForWrite<V, K>(table: Table<V, K>, call: Call): Promise<View<V>> {
  const view = await table.viewForWrite(call);
  if (!isTrusted(view)) await checkFunctions(table, view, call);
  return view;
}

/** Throws IndexError `incomplete` if a function gives a record other keys than its index has. */
export async function checkFunctions<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<void> {
  for (let current = view; !isTrusted(current);) {
    try {
      await checkOnce(table, current, call);
    } catch (error) {
      if (!(error instanceof Superseded)) throw error;
      current = await table.load(call);
    }
  }
  trust(view);
}

/**
 * Trusts the view, or throws if it finds a mismatch. If the keys of a remembered mismatch have changed since, it does neither, and
 * forgets the comparison, so that the caller's loop makes a new one.
 */
async function checkOnce<V, K>(table: Table<V, K>, view: View<V>, call: Call): Promise<void> {
  const checked = await CheckedFunctions.read(table, call);
  const suspects = view.complete.filter((index) => checked.hasOnlyOthers(index));
  if (suspects.length === 0) return trust(view);

  const comparison = comparisons.get(view) ?? compare(table, view, suspects);
  comparisons.set(view, comparison);
  const evidence = await table.session.awaitShared(comparison, call);
  if (evidence === undefined) return trust(view);
  if ((await revisionsOf(table, evidence.keys, call)) === evidence.revisions) throw evidence.error();
  if (comparisons.get(view) === comparison) comparisons.delete(view);
}

/** Returns the first mismatch that an edited function may have caused. It takes no signal, because several callers may wait for it. */
async function compare<V, K>(table: Table<V, K>, view: View<V>, suspects: readonly DeclaredIndex<V>[]): Promise<Evidence | undefined> {
  try {
    for await (const { mismatches } of new Mismatches(table, { ...view, complete: suspects }, {}).all()) {
      const mismatch = mismatches.find((each) => blamesFunction(each, false, true));
      if (mismatch === undefined) continue;
      const keys = [mismatch.recordKey, mismatch.entryKey];
      return { error: () => errorOf(mismatch), keys, revisions: await revisionsOf(table, keys, {}) };
    }
    return undefined;
  } catch (error) {
    comparisons.delete(view);
    throw error;
  }
}

async function revisionsOf<V, K>({ session }: Table<V, K>, keys: readonly Uint8Array[], call: Call): Promise<string> {
  return (await readLatest(session, keys, call)).map((pair) => pair?.modRevision ?? 0).join();
}
