// Keeps a process from using an index that another function has built, even if it never calls `migrate`.
//
// Before its first use of a definition, a process looks for the text of its functions among those that are known to match
// (checked-functions.ts). Unknown text may be a bundler's work, so the index is compared with the records, and the text is then
// stored. Unlike `migrate`, this repairs nothing, because it runs in the turn of a write that a repair might have to wait for.
import type { Call } from '../call.ts';
import { commit } from '../spaces/commit.ts';
import { readLatest } from '../spaces/reads.ts';
import { Superseded } from './backfill.ts';
import { CheckedFunctions } from './checked-functions.ts';
import type { DeclaredIndex } from './declared-index.ts';
import { type Mismatch, Mismatches, blamesFunction, errorOf } from './mismatches.ts';
import type { Table, View } from './table.ts';

/** A mismatch that proves an edit, for as long as its record and its entry have these revisions. */
interface Evidence<V> {
  readonly mismatch: Mismatch<V>;
  readonly revisions: string;
}

export class EditedFunctions<V, K> {
  readonly #table: Table<V, K>;
  readonly #trusted = new WeakSet<View<V>>();
  /** All calls share the comparison, and later ones its result, so that a faulty release does not scan the space at each call. */
  readonly #comparisons = new WeakMap<View<V>, Promise<Evidence<V> | undefined>>();

  constructor(table: Table<V, K>) {
    this.#table = table;
  }

  /** Returns whether `check` has nothing to do. */
  isTrusted(view: View<V>): boolean {
    return view.complete.length === 0 || this.#trusted.has(view);
  }

  /** Records that the functions match the complete indexes of this definition. */
  trust(view: View<V>): void {
    this.#trusted.add(view);
  }

  /** Throws IndexError `incomplete` if a function gives a record other keys than its index has. */
  async check(view: View<V>, call: Call): Promise<void> {
    for (let current = view; !this.isTrusted(current);) {
      try {
        await this.#checkAt(current, call);
      } catch (error) {
        if (!(error instanceof Superseded)) throw error;
        current = await this.#table.load(call);
      }
    }
    this.trust(view);
  }

  async #checkAt(view: View<V>, call: Call): Promise<void> {
    const checked = await CheckedFunctions.read(this.#table, call);
    const suspects = view.complete.filter((index) => checked.hasOnlyOthers(index));
    if (suspects.length === 0) return this.trust(view);

    const comparison = this.#comparisons.get(view) ?? this.#compare(view, suspects);
    this.#comparisons.set(view, comparison);
    const evidence = await this.#table.session.awaitShared(comparison, call);
    if (evidence === undefined) return this.trust(view);
    if ((await this.#revisionsOf(evidence.mismatch, call)) === evidence.revisions) throw errorOf(evidence.mismatch);
    if (this.#comparisons.get(view) === comparison) this.#comparisons.delete(view);
  }

  /** No caller's signal ends it, because others may be waiting too. */
  async #compare(view: View<V>, suspects: readonly DeclaredIndex<V>[]): Promise<Evidence<V> | undefined> {
    try {
      let isClean = true;
      for await (const { mismatches } of new Mismatches(this.#table, { ...view, complete: suspects }, {}).all()) {
        const mismatch = mismatches.find((each) => blamesFunction(each, false, true));
        if (mismatch !== undefined) return { mismatch, revisions: await this.#revisionsOf(mismatch, {}) };
        isClean &&= mismatches.length === 0;
      }
      // Storing the text only spares other processes the comparison. If it is missing, `migrate` makes one, and repairs the rest.
      if (isClean) await this.#store(view, suspects).catch(() => undefined);
      return undefined;
    } catch (error) {
      this.#comparisons.delete(view);
      throw error;
    }
  }

  async #store(view: View<V>, indexes: readonly DeclaredIndex<V>[]): Promise<void> {
    const checked = await CheckedFunctions.read(this.#table, {});
    await commit(this.#table.session, [view.condition], [checked.adding(indexes)], {});
  }

  async #revisionsOf({ recordKey, entryKey }: Mismatch<V>, call: Call): Promise<string> {
    const pairs = await readLatest(this.#table.session, [recordKey, entryKey], call);
    return pairs.map((pair) => pair?.modRevision ?? 0).join();
  }
}
