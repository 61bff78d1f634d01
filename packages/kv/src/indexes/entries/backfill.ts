// Adds the entries of existing records, and rewrites their values, beside other writers. `migrate` and `verify` use it.
//
// Records are committed in groups, on the condition that none has changed since it was read. A group that fails is split, down
// to single records, which queue and retry like any other write. So a busy record delays only itself.
//
// Each record has a compare of its own, because one over the group's range would not notice that a record has been deleted.
//
// A rewrite commits its groups in key order, each together with the new position. So no record is rewritten twice, even if
// migrators crash or run at the same time.
import { equalBytes, messageOf, quote } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { ConflictRetries, gaveUp } from '../../requests/conflict-retries.ts';
import { KvError, throwAfterEffect } from '../../errors/errors.ts';
import { commit } from '../../spaces/commit.ts';
import { MAX_TXN_OPS, type Stored, readLatest } from '../../spaces/reads.ts';
import { keptExpiry } from '../../spaces/update.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { IndexError } from '../definition/index-error.ts';
import { type Fill, type RecordChange, planChanges, throwCountingEntries } from './plan.ts';
import type { Position } from './position.ts';
import type { Table, View } from '../definition/table.ts';

/** Concurrent groups share a disk sync. */
const CONCURRENT_GROUPS = 16;
/** From this size on, a group uses the Keys service, which evaluates each compare only once and sends no response for each put. */
const BULK_GROUP_RECORDS = 16;

/** Another process has changed the definition, or the position of a rewrite. The caller must read them again. */
export class Superseded extends Error {}

/** A `catch` handler that turns `Superseded` into undefined, and rethrows any other error. */
export function ignoreSuperseded(error: unknown): undefined {
  if (error instanceof Superseded) return undefined;
  throw error as Error;
}

export interface BackfillOptions<V> {
  /** The indexes to which the records' entries are added. */
  readonly fill: readonly DeclaredIndex<V>[];
  /** If it is set, the records are rewritten, and must be those that follow this position. */
  readonly rewriteAt?: Position | undefined;
  readonly call: Call;
  /** Gets the error of a record that cannot be indexed, and throws unless the record is to be skipped. */
  readonly onRejected: (error: KvError) => void;
  /** Called after each commit. */
  readonly onCommit: () => void;
}

/**
 * Commits the index entries, and any rewritten values, of the records that are passed to `run`. An instance works under one revision of
 * the definition, and throws `Superseded` when that has changed.
 */
export class Backfill<V, K> {
  readonly #table: Table<V, K>;
  readonly #view: View<V>;
  readonly #options: BackfillOptions<V>;
  /** The number of records in one transaction. It shrinks to what the server accepts. */
  #groupSize: number;

  constructor(table: Table<V, K>, view: View<V>, options: BackfillOptions<V>) {
    this.#table = table;
    this.#view = view;
    this.#options = options;
    // A group has a condition for the definition, for the position, for each record, and for each entry of a unique index.
    this.#groupSize = Math.max(1, Math.floor((MAX_TXN_OPS - 2) / (1 + options.fill.filter(({ isUnique }) => isUnique).length)));
  }

  /**
   * Commits the records in concurrent groups, or one group at a time for a rewrite. If it rejects, none of its writes is still in
   * flight.
   */
  async run(records: readonly Stored[]): Promise<void> {
    let next = 0;
    const work = async (): Promise<void> => {
      try {
        while (next < records.length) await this.#commit(records.slice(next, (next += this.#groupSize)), true);
      } catch (error) {
        // This stops the other loops after their current groups.
        next = Infinity;
        throw error;
      }
    };
    const results = await Promise.allSettled(Array.from({ length: this.#options.rewriteAt === undefined ? CONCURRENT_GROUPS : 1 }, work));
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as Error] : []));
    if (errors.length > 0) throw errors.find((error) => error instanceof KvError && error.maybeApplied) ?? (errors[0] as Error);
  }

  /**
   * Commits a group, and after a conflict or a faulty record, each of its halves. Most entries do not exist yet, so the first attempt
   * (`assumesFree`) requires those of unique indexes to be absent. Only the later ones read them first.
   */
  async #commit(group: readonly Stored[], assumesFree = false): Promise<void> {
    const half = Math.ceil(group.length / 2);
    try {
      const changes = group.map((old) => this.#changeOf(old));
      if (this.#options.fill.length === 0 && changes.every(({ write }) => write === undefined)) return;
      if ((await this.#attempt(changes, { assumesFree }, this.#options.call)) === undefined) return;
    } catch (error) {
      if (error instanceof Superseded || (error instanceof KvError && !concernsRecord(error))) throw error;
      if (error instanceof KvError && error.code === 'too-large' && error.key === undefined)
        this.#groupSize = Math.min(this.#groupSize, half);
      // Report a duplicate now. `#commitAlone` queues behind this process's other writes to the key, and would deadlock
      // if one of them uses the previous definition and is waiting for this migration to end.
      if (error instanceof IndexError && group.length === 1) return this.#options.onRejected(error);
    }
    if (group.length === 1 && !assumesFree) return this.#commitAlone((group[0] as Stored).key);
    await this.#commit(group.slice(0, half));
    if (half < group.length) await this.#commit(group.slice(half));
  }

  /**
   * Reads one record again and commits it, with retries. If the record is skipped as unreadable, a second pass (`isPartial`) adds those
   * of its entries that can be computed, because later writes assume that they exist.
   */
  async #commitAlone(key: Uint8Array, isPartial = false): Promise<void> {
    const { session } = this.#table;
    try {
      await session.order.write(key, this.#options.call, async (call) => {
        using retries = new ConflictRetries(session);
        for (;;) {
          const [old] = await readLatest(session, [key], call);
          const change = old === undefined || isPartial ? { key, old, write: undefined } : this.#changeOf(old);
          const conflict = await this.#attempt([change], { isPartial }, call);
          if (conflict === undefined) return;
          if (!(await retries.next(call.signal))) throw gaveUp(conflict);
        }
      });
    } catch (thrown) {
      if (thrown instanceof Superseded) throw thrown;
      const error = thrown instanceof KvError ? thrown : unindexable(key, thrown);
      if (!concernsRecord(error)) throw error;
      this.#options.onRejected(error);
      if (!isPartial && error.code === 'unreadable') await this.#commitAlone(key, true);
    }
  }

  /** Returns the conflict with a concurrent write, if there is one. */
  async #attempt(changes: readonly RecordChange[], how: Omit<Fill<V>, 'indexes'>, call: Call): Promise<KvError | undefined> {
    const { fill, rewriteAt, onCommit } = this.#options;
    const { conditions, writes, duplicate } = await planChanges(this.#table, this.#view, changes, call, { indexes: fill, ...how });
    const move = duplicate === undefined ? rewriteAt?.moveAfter((changes.at(-1) as RecordChange).key) : undefined;
    const [allConditions, allWrites] =
      move === undefined
        ? [conditions, writes]
        : [
            [move.condition, ...conditions],
            [...writes, move.write],
          ];
    const isBulk = changes.length >= BULK_GROUP_RECORDS ? 'always' : true;
    const outcome = await commit(this.#table.session, allConditions, allWrites, call, isBulk).catch(throwCountingEntries);
    if (outcome.error) {
      if (outcome.condition === this.#view.condition || (move !== undefined && outcome.condition === move.condition))
        throw new Superseded();
      return outcome.error;
    }
    if (duplicate !== undefined) throw duplicate;
    move?.onCommit(outcome.response.header?.revision ?? 0);
    onCommit();
    return undefined;
  }

  #changeOf(old: Stored): RecordChange {
    const { key } = old;
    if (this.#options.rewriteAt === undefined) return { key, old, write: undefined };
    const value = this.#table.rewritten(old);
    return { key, old, write: equalBytes(value, old.value) ? undefined : { key, value, expiry: keptExpiry(old) } };
  }
}

/** Returns whether a record is at fault, so that trying again cannot help. */
export function concernsRecord(error: KvError): boolean {
  return error instanceof IndexError ? error.kind === 'duplicate' : error.code === 'unreadable' || error.code === 'too-large';
}

/** Names the record on which a function of the definition has failed. */
export function unindexable(key: Uint8Array, cause: unknown): KvError {
  return new KvError('unreadable', `cannot index ${quote(key)}: ${messageOf(cause)}; correct or delete the record`, { key, cause });
}

/**
 * Runs a call that makes many commits, and reports each to `onCommit`. An error after the first commit is rethrown with `maybeApplied`,
 * and an IndexError keeps its class.
 */
export async function inSteps<A>(run: (onCommit: () => void) => Promise<A>): Promise<A> {
  let hasCommitted = false;
  try {
    return await run(() => (hasCommitted = true));
  } catch (error) {
    if (!hasCommitted) throw error;
    if (!(error instanceof IndexError)) throwAfterEffect(error);
    throw new IndexError(error.kind, error.message, { index: error.index, key: error.key, maybeApplied: true });
  }
}
