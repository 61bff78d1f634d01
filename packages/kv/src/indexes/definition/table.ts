// The namespace of an indexed space. It adds this process's definition, and the stored one as it was last seen.
import { Backoff, concatBytes, equalBytes, equalRanges, fromUtf8, quote, utf8 } from '@distrokv/base';
import { MAX_INDEXED_PREFIX, isGuardable } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { singleKeyRange } from '../../common/key-range.ts';
import { findDifference } from '../../codecs/strict/plain-data.ts';
import { checkRewriteNamesFields, receive } from '../../codecs/unknown-fields/index.ts';
import { checkOptions } from '../../arguments/options.ts';
import { type Condition, type Write, commit, unchanged } from '../../spaces/commit.ts';
import { Namespace } from '../../spaces/namespace.ts';
import { type Stored, readLatest } from '../../spaces/reads.ts';
import { checkUpdateResult } from '../../spaces/update.ts';
import { DeclaredIndex } from './declared-index.ts';
import { IndexError } from './index-error.ts';
import { Migrators } from './migrators.ts';
import { type State, canWrite, declares, decodeState, encodeState, isInvalid, rolledBack, undone, withoutRetiring } from './state.ts';
import type { IndexDefinition, IndexedOptions } from '../../api/indexes.ts';
import { warn } from '../../errors/warnings.ts';

const SLASH = 0x2f;
/** How long an older process waits for a migration to fail. It is more than it takes to notice a crash. */
const MAX_WAIT_MS = 10_000;
const FIRST_POLL_MS = 10;
const MAX_POLL_MS = 250;

/** One revision of the stored definition, as this process understands it. */
export interface View<V> {
  readonly state: State | undefined;
  readonly modRevision: number;
  /** The stored indexes that this process declares, and whose entries its writes therefore update. */
  readonly kept: readonly DeclaredIndex<V>[];
  /** Those of `kept` that are fully built, and may be read. */
  readonly complete: readonly DeclaredIndex<V>[];
  /** Those of `kept` that have been complete, and must be built again. */
  readonly invalid: readonly DeclaredIndex<V>[];
  /** Whether this process can keep everything that the definition promises. */
  readonly isWritable: boolean;
  /** Requires the definition to be unchanged. Every write has it, which is what fences an outdated process. */
  readonly condition: Condition;
}

/**
 * The state behind one result of `indexed`: the version and the indexes that this process declares, the keys under `NAME.index/`, and a
 * cached `View` of the stored definition. Processes of different versions share a space, so the two definitions can differ. The cache
 * may be out of date, which is safe because each write has the view's `condition`, and a failure of that clears the cache.
 */
export class Table<V, K> extends Namespace<V, K> {
  readonly version: number;
  readonly upgradesFrom: number;
  readonly indexes: readonly DeclaredIndex<V>[];
  readonly rewrite: ((value: V) => V) | undefined;
  readonly stateKey: Uint8Array;
  readonly progressKey: Uint8Array;
  readonly checkedKey: Uint8Array;
  /** Earlier releases keep the key of a stale entry here. */
  readonly staleKey: Uint8Array;
  /** The prefix of the entries of all indexes. */
  readonly allEntries: Uint8Array;
  readonly migrators: Migrators;
  /** Once `migrate` has resolved, the application relies on this version. */
  hasMigrated = false;
  #view: View<V> | undefined;
  /** All calls share one deadline for each revision of the definition, so that they do not pile up behind a long migration. */
  #waiting = { modRevision: 0, sinceMs: 0 };

  constructor(
    { session, prefix, values, keys }: Namespace<V, K>,
    options: IndexedOptions<V, Readonly<Record<string, IndexDefinition<V>>>>,
  ) {
    super(session, prefix, values, keys);
    const { version, indexes, rewrite } = checkOptions('indexed', options, {
      version: true,
      indexes: true,
      rewrite: true,
      upgradesFrom: true,
    });
    if (prefix.at(-1) !== SLASH)
      throw new TypeError("indexed: expected a space whose prefix ends in a slash, such as kv.space('users/', json())");
    if (!isGuardable(prefix)) {
      const { bytes, separators } = MAX_INDEXED_PREFIX;
      throw new TypeError(`indexed: expected a space whose prefix has at most ${bytes} bytes, and ${separators} slashes and dots`);
    }
    if (!Number.isSafeInteger(version) || version < 1)
      throw new TypeError(`indexed: expected a version of 1 or more, got ${String(version)}`);
    const { upgradesFrom = version - 1 } = options;
    if (!Number.isSafeInteger(upgradesFrom) || upgradesFrom < 0 || upgradesFrom >= version)
      throw new TypeError(`indexed: expected upgradesFrom to be a version from 0 to ${version - 1}, got ${String(upgradesFrom)}`);
    if (typeof indexes !== 'object' || indexes === null || Array.isArray(indexes))
      throw new TypeError('indexed: expected indexes as an object, by name');
    if (rewrite !== undefined && typeof rewrite !== 'function')
      throw new TypeError(`indexed: expected rewrite to be a function, got ${typeof rewrite}`);
    const own = (name: string): Uint8Array => concatBytes([prefix.subarray(0, -1), utf8(`.index/${name}`)]);
    this.version = version;
    this.upgradesFrom = upgradesFrom;
    this.rewrite = rewrite;
    this.stateKey = own('state');
    this.progressKey = own('progress');
    this.checkedKey = own('checked');
    this.staleKey = own('stale');
    this.allEntries = own('by/');
    this.migrators = new Migrators(session, own('running/'));
    this.indexes = Object.entries(indexes).map(([name, definition]) => new DeclaredIndex(name, definition, this.allEntries));
  }

  /** The definition that was last seen. It may be out of date. */
  get view(): View<V> | undefined {
    return this.#view;
  }

  /** Converts between the full key of a record and its ID, which is the key without the prefix and the value of an entry. */
  idOf(key: Uint8Array): Uint8Array {
    return key.slice(this.prefix.length);
  }

  isIdOf(id: Uint8Array, key: Uint8Array): boolean {
    return equalRanges(id, 0, id.length, key, this.prefix.length, key.length);
  }

  keyOf(id: Uint8Array): Uint8Array {
    return concatBytes([this.prefix, id]);
  }

  /** Returns a stored value in the shape of this version. */
  rewritten(pair: Omit<Stored, 'lease'>): Uint8Array {
    if (this.rewrite === undefined) return pair.value;
    const old = this.decodeValue(pair);
    const received = receive(this.values, pair.value, old);
    const result = this.rewrite(old);
    checkUpdateResult(result, 'rewrite');
    const encoded = this.encodeValue(result);
    if (received !== undefined) checkRewriteNamesFields(this.values, pair, { given: result, encoded, received });
    return encoded;
  }

  /**
   * Throws a TypeError if the rewrite changes its own result. A rewrite that throws for its own result passes, because it damages
   * nothing.
   */
  checkIdempotent(key: Uint8Array, rewritten: Uint8Array): void {
    const once = { key, value: rewritten, modRevision: 0 };
    try {
      const value = this.rewritten(once);
      // A codec that encrypts gives other bytes each time.
      if (equalBytes(value, rewritten) || !findDifference(this.decodeValue(once), this.decodeValue({ ...once, value }))) return;
    } catch {
      return;
    }
    throw new TypeError(`rewrite: it changes ${quote(key)} again if it runs twice; let it return a record of the new form as it is`);
  }

  /** Reads the current definition. */
  async load(call: Call): Promise<View<V>> {
    return this.see((await readLatest(this.session, [this.stateKey], call))[0]);
  }

  /** Interprets and remembers the content of the state key. */
  see(pair: Stored | undefined): View<V> {
    const modRevision = pair?.modRevision ?? 0;
    if (this.#view?.modRevision === modRevision) return this.#view;
    const state = pair && decodeState(this.stateKey, pair.value);
    const known = (state?.indexes ?? []).filter((index) => declares(this, index));
    const isUnchanged = unchanged(this.stateKey, modRevision);
    this.#view = {
      state,
      modRevision,
      kept: this.indexes.filter(({ name }) => known.some((index) => index.name === name)),
      complete: this.indexes.filter(({ name }) => known.some((index) => index.name === name && index.complete)),
      invalid: this.indexes.filter(({ name }) => known.some((index) => index.name === name && isInvalid(index))),
      isWritable: state !== undefined && canWrite(this, state),
      condition: {
        ...isUnchanged,
        diagnose: (found) => {
          const error = isUnchanged.diagnose(found);
          if (error !== undefined) this.#view = undefined;
          return error;
        },
      },
    };
    return this.#view;
  }

  /**
   * Returns a definition to write under, which its condition will validate. Throws an IndexError if the current one forbids that.
   * One with an invalid index is read again, because it can make a write reject without a commit.
   */
  async viewForWrite(call: Call): Promise<View<V>> {
    let view = this.#view;
    if (view?.isWritable !== true || view.invalid.length > 0 || this.#hasGoneBack(view)) view = await this.loadWritable(call);
    if (this.#hasGoneBack(view)) {
      const problem = `${quote(this.prefix)} has gone back to version ${view.state?.version} since this process migrated it to ${this.version}`;
      throw new IndexError('incomplete', `${problem}, as after a restore or a rollback; call migrate again, or stop this build`);
    }
    return view;
  }

  #hasGoneBack({ state }: View<V>): boolean {
    return this.hasMigrated && state !== undefined && state.version < this.version;
  }

  /** Reads a definition to write under. If an unfinished migration is in the way, it waits for that or undoes it. */
  async loadWritable(call: Call): Promise<View<V>> {
    const polls = new Backoff({ firstMs: FIRST_POLL_MS, maxMs: MAX_POLL_MS });
    for (;;) {
      const view = await this.load(call);
      const { state } = view;
      if (view.isWritable || state?.previous === undefined) return this.checkWritable(view);
      // An unfinished migration is in the way, and there are four cases:
      // - This process lacks only indexes that the migration is about to drop, so it drops them now.
      // - It could not write under the previous definition either, so `checkWritable` throws.
      // - A migrator is alive, so it waits for the outcome.
      // - The migration was abandoned, so it undoes it.
      if (canWrite(this, withoutRetiring(state))) await this.store(view, withoutRetiring(state), call);
      else if (!canWrite(this, undone(state))) return this.checkWritable(view);
      else if (await this.migrators.isAnyAlive(call)) await this.#pause(view, polls.nextMs(), call);
      else if (await this.store(view, undone(state), call, [this.migrators.noneAlive]))
        warn(this.session.env, {
          code: 'migration-undone',
          message: `the migration of ${quote(this.prefix)} to version ${state.version} was abandoned, and has been undone`,
          fields: { space: fromUtf8(this.prefix), version: state.version },
        });
    }
  }

  async #pause(view: View<V>, ms: number, { signal }: Call): Promise<void> {
    const { session } = this;
    const nowMs = session.env.clock.monotonicMs();
    if (this.#waiting.modRevision !== view.modRevision) this.#waiting = { modRevision: view.modRevision, sinceMs: nowMs };
    if (nowMs - this.#waiting.sinceMs >= MAX_WAIT_MS) throw this.#outdated(view.state as State, 'is being migrated to');
    session.checkGrace(this.#waiting.sinceMs);
    await session.keepProcessAlive(() => session.sleep(ms, signal));
  }

  /** Replaces the definition, and forgets the position of its backfill. Returns false if it has changed, or a condition fails. */
  async store(
    view: View<V>,
    state: State,
    call: Call,
    conditions: readonly Condition[] = [],
    more: readonly Write[] = [],
  ): Promise<boolean> {
    const writes = [{ key: this.stateKey, value: encodeState(state) }, { deleteRange: singleKeyRange(this.progressKey) }, ...more];
    return (await commit(this.session, [view.condition, ...conditions], writes, call)).error === undefined;
  }

  checkWritable(view: View<V>): View<V> {
    const { state, isWritable } = view;
    if (isWritable) return view;
    if (state !== undefined) throw this.#outdated(state, 'is at');
    throw new IndexError('incomplete', `${quote(this.prefix)} has no stored definition of its indexes; call migrate first`);
  }

  /** Returns the error for an index that has been complete, and is not now. */
  invalidError({ name }: DeclaredIndex<V>): IndexError {
    const cause = 'after an import, a rollback or a write that bypassed it';
    const message = `the index ${name} of ${quote(this.prefix)} must be built again ${cause}; call migrate`;
    return new IndexError('incomplete', message, { index: name });
  }

  /** Returns what to do about a process whose version is lower than the stored one. */
  adviceIfOlder(state: State): string {
    const byMigration = `roll back by calling migrate with this definition as version ${state.version + 1}`;
    const rollback = rolledBack(state);
    const remedy =
      typeof rollback === 'object' && canWrite(this, rollback)
        ? `stop that build and run: distrokv index rollback ${quote(this.prefix, Infinity)}`
        : `${byMigration}${this.rewrite === undefined ? '' : ' and without its rewrite'}`;
    return `deploy version ${state.version}, or ${remedy}`;
  }

  #outdated(state: State, verb: string): IndexError {
    const index = state.indexes.find((each) => !declares(this, each))?.name;
    const lacks = index === undefined ? `the rewrite of version ${state.minVersion}` : `the index ${index} as it is stored`;
    const remedy =
      this.version < state.version
        ? this.adviceIfOlder(state)
        : this.version > state.version
          ? 'call migrate'
          : 'raise the version, and call migrate';
    const message = `${quote(this.prefix)} ${verb} version ${state.version}, and this process's version ${this.version} lacks ${lacks}; ${remedy}`;
    return new IndexError('outdated', message, index === undefined ? {} : { index });
  }
}

/** This is not `instanceof`, because a store that outlives a hot reload meets a new copy of the package. */
export function isTable<V, K>(ns: Namespace<V, K>): ns is Table<V, K> {
  return 'stateKey' in ns;
}

export function rejectIncrement(): never {
  throw new TypeError('increment: the server cannot keep the indexes of a record that it increments; call update or set instead');
}
