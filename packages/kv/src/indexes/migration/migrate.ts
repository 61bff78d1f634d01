// `IndexedSpace.migrate`. Each step is a function of the stored definition and commits only if that is unchanged, so any number
// of processes can run them, and any can crash:
//
// 1. Check the existing indexes (check.ts), and store the new definition together with the previous one. From then on, writers keep the
//    new indexes.
// 2. Backfill the records in key order, and save the position after each chunk. Then mark the indexes as complete, and forget the
//    previous definition.
// 3. Delete the entries of the indexes that only the previous definition had.
//
// Invariant: every write of a record keeps every index of the stored definition. A process that lacks an index never skips it.
// It must first remove the index from the definition, which discards all that was built, and it may do so only while step 2 is
// unfinished (`Table.loadWritable`). So an index cannot become complete with entries missing, and a library that knows nothing
// of undoing is still fenced by `indexes` and `minVersion`.
//
// A migrator undoes step 1 if a record or a quota makes it fail. The previous version undoes it once no migrator is alive
// (migrators.ts), and waits until then, so it cannot starve one.
import { quote } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { KvError, isPassing } from '../../errors/errors.ts';
import { prefixRange } from '../../common/key-range.ts';
import { checkOptions } from '../../arguments/options.ts';
import { warnIfRejected } from '../../common/promises.ts';
import { type Condition, type Write, commit } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { Backfill, Superseded, concernsRecord, ignoreSuperseded, inSteps } from '../entries/backfill.ts';
import { check, faultsOfIndexes } from './check.ts';
import { CheckedFunctions } from '../entries/checked-functions.ts';
import { dropEntries } from './drop.ts';
import { checkDeterministic, faultsOf } from './dry-run.ts';
import { trust } from '../entries/edited-functions.ts';
import { IndexError } from '../definition/index-error.ts';
import { Position } from '../entries/position.ts';
import { Progress } from '../entries/progress.ts';
import { type State, canWrite, finished, isInvalid, isUnfinished, started, undone, withoutRetiring } from '../definition/state.ts';
import type { Table, View } from '../definition/table.ts';
import type { DryRunResult, MigrateOptions } from '../../api/indexes.ts';

/** A crash repeats at most this many records. */
const CHUNK = { mostKeys: 2000, isLatest: true } as const;
/** A call gives up if it has to start the migration more often than this, because other processes keep undoing it. */
const MAX_STARTS = 3;

export async function migrate<V, K>(
  table: Table<V, K>,
  options: { readonly dryRun?: boolean } & MigrateOptions,
): Promise<DryRunResult | undefined> {
  checkOptions('migrate', options, { dryRun: true, onProgress: true, onUnreadable: true, signal: true });
  const { dryRun = false } = options;
  if (typeof dryRun !== 'boolean') throw new TypeError(`migrate: expected dryRun to be true or false, got ${typeof dryRun}`);
  return inSteps((onCommit) => new Migration(table, options, onCommit).run(dryRun));
}

class Migration<V, K> {
  readonly #table: Table<V, K>;
  readonly #options: MigrateOptions;
  readonly #call: Call;
  readonly #onCommit: () => void;
  readonly #progress: Progress;
  /** Set while this call counts as a live migrator. */
  #leave: (() => Promise<void>) | undefined;
  #starts = 0;

  constructor(table: Table<V, K>, options: MigrateOptions, onCommit: () => void) {
    this.#table = table;
    this.#options = options;
    this.#call = { signal: options.signal };
    this.#onCommit = onCommit;
    this.#progress = new Progress(table.session, options);
  }

  async run(isDry: boolean): Promise<DryRunResult | undefined> {
    try {
      for (;;) {
        const view = await this.#table.load(this.#call);
        const result = await (isDry ? this.#dryRun(view) : this.#step(view)).catch(ignoreSuperseded);
        if (typeof result === 'object') return result;
        if (result !== 'done') continue;
        this.#table.hasMigrated = true;
        return undefined;
      }
    } catch (error) {
      // An outage or a signal must not be followed by a wait for the server.
      if (isPassing(error) || this.#call.signal?.aborted === true) void this.#leaveNow();
      throw error;
    } finally {
      await this.#leaveNow();
    }
  }

  /**
   * Takes the next step that the stored definition calls for. An older stored version starts a migration. Otherwise, the order is:
   * delete the entries of dropped indexes, backfill the unfinished ones, and check the complete ones. A process whose version is lower
   * than the stored one normally only checks.
   */
  async #step(view: View<V>): Promise<'done' | 'more'> {
    const table = this.#table;
    const { state } = view;
    if (state === undefined || state.version < table.version) {
      await this.#start(view);
      return 'more';
    }
    if (state.version > table.version && view.isWritable) this.#checkEnforced(view, state);
    if (state.version === table.version) this.#checkDeclared(view, state);
    // If this undoes an abandoned migration, that may leave work for this version.
    else if (!view.isWritable) return table.loadWritable(this.#call).then(() => 'more');
    // An earlier version that has every stored index can build them again, but leaves a migration to its own version.
    else if (state.previous !== undefined || !state.indexes.some(isInvalid)) return this.#check(view).then(() => 'done');
    if (state.previous !== undefined) await this.#join();
    if (state.dropping.length > 0) await this.#drop(view, state);
    else if (isUnfinished(state)) await this.#backfill(view, state).catch((error: unknown) => this.#giveUp(view, state, error));
    else return this.#check(view).then(() => 'done');
    return 'more';
  }

  async #check(view: View<V>, isNewVersion = false): Promise<void> {
    await check(this.#table, view, { call: this.#call, progress: this.#progress, onCommit: this.#onCommit, isNewVersion });
    trust(view);
  }

  async #dryRun(view: View<V>): Promise<DryRunResult> {
    const table = this.#table;
    const { state } = view;
    const call = this.#call;
    const isNew = state === undefined || state.version < table.version;
    const next = isNew ? started(state, table) : state;
    if (isNew) await this.#checkNoneSkipped(view);
    else if (next.version > table.version) this.#checkEnforced(table.checkWritable(view), next);
    else this.#checkDeclared(view, next);
    const errors: KvError[] = [];
    for await (const error of faultsOfIndexes(table, view, next.rewriting, call, this.#progress)) errors.push(error);
    if (next.version > table.version) return { errors };
    await checkDeterministic(table, view, next.rewriting, call);
    for await (const error of faultsOf(table, view, next.rewriting, call, this.#progress)) if (!this.#skips(error)) errors.push(error);
    return { errors };
  }

  /**
   * Throws unless this process declares the same indexes and rewrite as the stored definition of its version. A rewrite may be removed
   * from the declaration once it has run.
   */
  #checkDeclared({ kept }: View<V>, state: State): void {
    const { indexes, rewrite, version, prefix } = this.#table;
    const own = withoutRetiring(state);
    const hasIndexes = canWrite(this.#table, own) && kept.length === indexes.length && own.indexes.length === indexes.length;
    if (!hasIndexes || (rewrite === undefined ? state.rewriting : state.minVersion !== version))
      throw new TypeError(`migrate: ${quote(prefix)} has another definition under version ${version}; raise the version`);
  }

  /**
   * A release that is deployed again after a later version has dropped its unique index would accept duplicates. The lack of any
   * other index makes its lookups reject, so that a process which no longer reads it may still start.
   */
  #checkEnforced({ kept }: View<V>, state: State): void {
    const { indexes, version, prefix } = this.#table;
    const index = indexes.find((each) => each.isUnique && !kept.includes(each))?.name;
    if (index === undefined) return;
    const problem = `${quote(prefix)} is at version ${state.version}, which has dropped the unique index ${index} of this process's version ${version}`;
    const remedy = `to build it again, raise the version to ${state.version + 1}; to run without it, remove it from the definition`;
    throw new IndexError('outdated', `${problem}; ${remedy}`, { index });
  }

  /**
   * Throws if the stored version is below `upgradesFrom`, unless the space is new and empty. The store cannot know whether a version
   * that it has never had came with a rewrite.
   */
  async #checkNoneSkipped(view: View<V>): Promise<void> {
    const table = this.#table;
    const { state } = view;
    const stored = (state?.rewriting === true ? state.previous?.version : undefined) ?? state?.version ?? 0;
    if (stored >= table.upgradesFrom) return;
    if (stored === 0) {
      const { value } = await scanRange(table.session, table.range({}), { limit: 1, ...this.#call }, { keysOnly: true }).next();
      if (value === undefined || value.pairs.length === 0) return;
      // Another process may have migrated the new space, and written the record.
      if ((await table.load(this.#call)).modRevision !== view.modRevision) throw new Superseded();
    }
    const from = stored === 0 ? 'has records but no version' : `is at version ${stored}`;
    throw new TypeError(
      `migrate: ${quote(table.prefix)} ${from}, and going to version ${table.version} could skip a rewrite; run the versions in between ` +
        `first, or add upgradesFrom: ${stored} to the definition if the records need no rewrite that it lacks`,
    );
  }

  /** Step 1: checks that the migration can succeed, and stores the new definition. */
  async #start(view: View<V>): Promise<void> {
    const table = this.#table;
    const state = started(view.state, table);
    await this.#checkNoneSkipped(view);
    if (!state.rewriting) await this.#check(view, true);
    else for await (const error of faultsOfIndexes(table, view, true, this.#call, this.#progress)) throw error;
    await checkDeterministic(table, view, state.rewriting, this.#call);
    // A dry run comes first in two cases: before a rewrite, because a rewritten record cannot be restored, and if the migration keeps
    // being undone, because a faulty record may have made it fail in other processes.
    const isStarved = ++this.#starts > MAX_STARTS;
    for await (const error of state.rewriting || isStarved ? faultsOf(table, view, state.rewriting, this.#call, this.#progress) : []) {
      if (this.#skips(error)) continue;
      // Another migrator may have rewritten the record meanwhile.
      throw (await table.load(this.#call)).modRevision === view.modRevision ? error : new Superseded();
    }
    if (isStarved) {
      const remedy = 'call migrate from a process that does not stall for seconds, or stop the processes of earlier versions';
      throw new KvError('conflict', `other processes keep undoing the migration of ${quote(table.prefix)} as abandoned; ${remedy}`);
    }
    if (state.previous !== undefined) await this.#join();
    // Entries without a definition are left from a space whose definition was deleted, or from an interrupted import.
    const leftovers = view.state === undefined ? [{ deleteRange: prefixRange(table.allEntries) }] : [];
    if (!(await this.#store(view, state, [await this.#noteFunctions(state), ...leftovers]))) this.#starts--;
  }

  async #drop(view: View<V>, state: State): Promise<void> {
    await dropEntries(this.#table, state, this.#call, this.#progress, (write) => this.#commit([view.condition], write));
    await this.#store(view, { ...state, dropping: [] }, [await this.#noteFunctions(state)]);
  }

  async #noteFunctions(state: State): Promise<Write> {
    return (await CheckedFunctions.read(this.#table, this.#call)).beforeBuilding(state);
  }

  async #backfill(view: View<V>, state: State): Promise<void> {
    const table = this.#table;
    const { onUnreadable } = this.#options;
    const position = await Position.read(table, this.#call);
    const backfill = new Backfill(table, view, {
      fill: view.kept.filter((index) => !view.complete.includes(index)),
      rewriteAt: state.rewriting ? position : undefined,
      call: this.#call,
      onCommit: this.#onCommit,
      onRejected: (error) => {
        if (!this.#skips(error)) throw error;
        warnIfRejected(table.session.env, 'onUnreadable', onUnreadable?.(error));
      },
    });
    const advance = await this.#progress.begin('backfill', [position.remaining], position.done);
    // The next chunk is not read ahead. On a slow link, the responses to the commits would wait behind it, and time out.
    for await (const { pairs, more } of scanRange(table.session, position.remaining, this.#call, CHUNK)) {
      await backfill.run(pairs);
      position.done += pairs.length;
      const last = pairs.at(-1);
      if (more && last !== undefined) {
        // Only a rewrite is harmed by a position that moves back.
        const { condition, write, onCommit } = position.moveAfter(last.key);
        onCommit(await this.#commit(state.rewriting ? [view.condition, condition] : [view.condition], write));
      }
      advance(pairs.length, !more);
    }
    await this.#store(view, finished(state));
  }

  /**
   * Undoes the migration if a record is at fault, or if its entries fill a quota that the previous version needs. After any other
   * error, a later call can resume it. So it can after a rewrite has met a quota, because undoing would forget its position.
   */
  async #giveUp(view: View<V>, state: State, error: unknown): Promise<never> {
    if (error instanceof KvError && (concernsRecord(error) || (error.reason === 'quota-exceeded' && !state.rewriting))) {
      // If this fails too, the migration is abandoned, and the first error is still the one to report.
      await this.#undo(view, state).catch(() => undefined);
    }
    throw error as Error;
  }

  async #undo(view: View<V>, state: State): Promise<void> {
    if (!(await this.#store(view, undone(state)))) return;
    const restored = await this.#table.load(this.#call);
    if (restored.state !== undefined) await this.#drop(restored, restored.state);
  }

  #skips(error: KvError): boolean {
    return error.code === 'unreadable' && this.#options.onUnreadable !== undefined;
  }

  async #join(): Promise<void> {
    this.#leave ??= await this.#table.migrators.join(this.#call);
  }

  async #leaveNow(): Promise<void> {
    const leave = this.#leave;
    this.#leave = undefined;
    // A signal ends only the wait. The key expires in any case.
    if (leave !== undefined) await this.#table.session.awaitShared(leave(), this.#call).catch(() => undefined);
  }

  /** Returns false if the definition has changed. `close` ends a migration here and in `#commit`, instead of waiting for it. */
  async #store(view: View<V>, state: State, more: readonly Write[] = []): Promise<boolean> {
    this.#table.session.throwIfNotAccepting();
    const isStored = await this.#table.store(view, state, this.#call, [], more);
    if (isStored) this.#onCommit();
    return isStored;
  }

  /** Returns the revision of the commit. */
  async #commit(conditions: readonly Condition[], write: Write): Promise<number> {
    const { session } = this.#table;
    session.throwIfNotAccepting();
    const outcome = await commit(session, conditions, [write], this.#call, 'always');
    if (outcome.error) throw new Superseded();
    this.#onCommit();
    return outcome.response.header?.revision ?? 0;
  }
}
