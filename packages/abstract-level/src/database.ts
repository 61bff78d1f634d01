// An abstract-level database backed by the LSM storage engine. The `AbstractLevel` base class provides what all Level
// databases share: encodings, sublevels, hooks, events and deferred open. This class implements the underscore-prefixed
// methods that the base class calls, whose keys and values are already encoded as bytes.
import { checkArgument, compareBytes, is } from '@distrokv/base';
import { type Env, createNodeEnv } from '@distrokv/env';
import { type Engine, type EngineOptions, type Keyspace, LsmError, type RepairReport, openEngine } from '@distrokv/lsm';
import { type AbstractDatabaseOptions, AbstractLevel } from 'abstract-level';
import { MAINTENANCE_OPTIONS, checkConstructorOptions, checkRanges } from './checks.ts';
import { asLevelError, destroy, repair } from './maintenance.ts';
import { DistroIterator, type IteratorOptions } from './iterator.ts';
import { type Range, boundsOf, rangeOf } from './range.ts';
import { DistroSnapshot, type SnapshotOptions } from './snapshot.ts';

/** Options of the {@link DistroLevel} constructor, in addition to those of abstract-level. */
export interface DistroLevelOptions<K, V> extends AbstractDatabaseOptions<K, V> {
  /**
   * Whether a write resolves only after it has been synced to disk. Concurrent writes share one sync. If `false`, the
   * operating system decides when to write the data back: a process crash loses nothing, but a power failure may lose
   * the most recent writes.
   *
   * @defaultValue `true`
   */
  readonly sync?: boolean;
  /**
   * The memory budget of the whole database, in bytes.
   *
   * @defaultValue 256 MiB
   */
  readonly memoryLimitBytes?: number;
  /**
   * The size in bytes at which the memtable (the write buffer) is flushed to disk.
   *
   * @defaultValue One eighth of `memoryLimitBytes`, at most 32 MiB, and less on a disk smaller than 2 GiB.
   */
  readonly memtableBytes?: number;
  /**
   * The file system, clock and timers to use. Tests can substitute simulated ones.
   *
   * @defaultValue The Node.js environment.
   */
  readonly env?: Env;
}

interface OpenOptions {
  readonly createIfMissing: boolean;
  readonly errorIfExists: boolean;
}

interface ReadOptions {
  readonly snapshot?: DistroSnapshot;
}

type Operation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

interface ClearOptions extends Range {
  readonly limit: number;
}

/** When `clear` cannot use a range tombstone, it deletes this many keys per batch and yields between batches. */
const CLEAR_BATCH_KEYS = 1000;

/** The features that the database advertises in `db.supports`. */
const MANIFEST = {
  encodings: { view: true },
  implicitSnapshots: true,
  explicitSnapshots: true,
  has: true,
  getSync: true,
  seek: true,
  permanence: true,
  createIfMissing: true,
  errorIfExists: true,
  additionalMethods: { approximateSize: true, compactRange: true },
};

/** The state that exists only while the database is open. */
interface OpenState {
  readonly engine: Engine;
  readonly keyspace: Keyspace;
}

/**
 * An [abstract-level](https://github.com/Level/abstract-level) database backed by DistroKV's LSM storage engine. It has
 * the API of `level` and `classic-level` and needs no native code. The `abstract-level` package must be installed.
 *
 * Only one instance can have a directory open at a time. Otherwise `open()` rejects with an error whose `cause` has the
 * code `LEVEL_LOCKED`. Storage errors are passed through as `LsmError`.
 *
 * @example
 * ```ts
 * import { DistroLevel } from 'distrokv/level';
 *
 * const db = new DistroLevel<string, object>('./data', { valueEncoding: 'json' });
 * await db.put('a', { n: 1 });
 * console.log(await db.get('a')); // { n: 1 }
 * await db.close();
 * ```
 */
export class DistroLevel<K = string, V = string> extends AbstractLevel<Uint8Array, K, V> {
  /** The directory that was passed to the constructor. */
  readonly location: string;
  readonly #env: Env;
  readonly #settings: Pick<EngineOptions, 'wal' | 'memoryLimitBytes' | 'memtableBytes'>;
  #opened: OpenState | undefined;
  /** The number of reads and clears in flight, which `_close` waits for. The engine itself waits for writes. */
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  /**
   * Creates the database object and starts opening it. Operations are queued until it is open.
   *
   * @param location - A directory dedicated to this database. It is created unless `createIfMissing` is `false`.
   */
  constructor(location: string, options: DistroLevelOptions<K, V> = {}) {
    checkArgument('DistroLevel: the location', location, is.string);
    checkConstructorOptions(options);
    // The base class passes its options on to hooks, so the engine's options are left out.
    const { env = createNodeEnv(), sync = true, memoryLimitBytes, memtableBytes, ...baseOptions } = options;
    super(MANIFEST, baseOptions);
    checkRanges(this);
    this.location = location;
    this.#env = env;
    this.#settings = {
      wal: sync ? 'sync' : 'nosync',
      ...(memoryLimitBytes === undefined ? {} : { memoryLimitBytes }),
      ...(memtableBytes === undefined ? {} : { memtableBytes }),
    };
  }

  /**
   * Deletes the closed database at `location`. Unrelated files in the directory are kept. Does nothing if the directory
   * does not exist.
   *
   * @throws An error with the code `LEVEL_LOCKED` if the database is open.
   * @throws `LsmError` `invalid` if the directory holds a different kind of database.
   */
  static async destroy(location: string, options: { readonly env?: Env } = {}): Promise<void> {
    checkArgument('destroy', options, MAINTENANCE_OPTIONS);
    await destroy(options.env ?? createNodeEnv(), location);
  }

  /**
   * Rebuilds the closed database at `location` from the data that is still intact. The original files are moved to the
   * `lost` subdirectory. A database without corruption is left unchanged.
   *
   * @throws An error with the code `LEVEL_LOCKED` if the database is open.
   * @throws `LsmError` `invalid` if there is no database or its manifest is lost entirely, and `newer-format` if a
   * later release wrote it.
   * @example
   * ```ts
   * import { DistroLevel } from 'distrokv/level';
   *
   * const { faults, lostBlocks } = await DistroLevel.repair('./data');
   * console.log(`${faults.length} faults, ${lostBlocks} blocks lost`);
   * ```
   */
  static async repair(location: string, options: { readonly env?: Env } = {}): Promise<RepairReport> {
    checkArgument('repair', options, MAINTENANCE_OPTIONS);
    return repair(options.env ?? createNodeEnv(), location);
  }

  /**
   * Estimates the disk space in bytes used by the keys from `start` (inclusive) to `end` (exclusive). Recent writes
   * that have not been flushed are not counted.
   */
  async approximateSize(start: K, end: K): Promise<number> {
    if (this.status === 'opening') return this.deferAsync(() => this.approximateSize(start, end));
    const keys = this.keyEncoding();
    return this.#track(this.#open.keyspace.approximateBytes({ gte: keys.encode(start), lt: keys.encode(end) }));
  }

  /**
   * Flushes the memtable and runs all pending compactions. The range is accepted for compatibility with classic-level
   * and is ignored: the engine picks compactions by their benefit.
   */
  async compactRange(_start?: K, _end?: K): Promise<void> {
    if (this.status === 'opening') return this.deferAsync(() => this.compactRange());
    const { engine } = this.#open;
    await engine.flush();
    await this.#track(engine.settle());
  }

  /** @internal */
  async _open({ createIfMissing, errorIfExists }: OpenOptions): Promise<void> {
    const { fs } = this.#env;
    const exists = (await fs.sizeOf(`${this.location}/manifest`)) !== undefined;
    // A LevelDB directory is passed on to the engine, which rejects it with an error that names the remedy.
    const isLevelDb = !exists && (await fs.sizeOf(`${this.location}/CURRENT`)) !== undefined;
    if (!exists && !isLevelDb && !createIfMissing)
      throw new LsmError('invalid', `database ${this.location} does not exist (createIfMissing is false)`);
    if (exists && errorIfExists) throw new LsmError('invalid', `database ${this.location} already exists (errorIfExists is true)`);
    const keyspaces = [{ name: 'level', versions: 'latest' }] as const;
    const engine = await openEngine({ env: this.#env, directory: this.location, keyspaces, ...this.#settings }).catch((error: unknown) => {
      throw asLevelError(error);
    });
    this.#opened = { engine, keyspace: engine.keyspace('level') };
  }

  /** @internal */
  async _close(): Promise<void> {
    const { engine } = this.#open;
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.#opened = undefined;
    await engine.close();
  }

  /** @internal */
  async _put(key: Uint8Array, value: Uint8Array): Promise<void> {
    await this._batch([{ type: 'put', key, value }]);
  }

  /** @internal */
  async _del(key: Uint8Array): Promise<void> {
    await this._batch([{ type: 'del', key }]);
  }

  /** @internal */
  async _batch(operations: readonly Operation[]): Promise<void> {
    const { engine, keyspace } = this.#open;
    const batch = engine.batch();
    for (const operation of operations) {
      if (operation.type === 'put') batch.put(keyspace, operation.key, operation.value);
      else batch.delete(keyspace, operation.key);
    }
    await engine.write(batch);
  }

  /** @internal */
  async _get(key: Uint8Array, { snapshot }: ReadOptions): Promise<Uint8Array | undefined> {
    return this.#track(this.#open.keyspace.get(key, undefined, snapshot?.snapshot));
  }

  /** @internal */
  _getSync(key: Uint8Array, { snapshot }: ReadOptions): Uint8Array | undefined {
    return this.#open.keyspace.getSync(key, undefined, snapshot?.snapshot);
  }

  /** @internal */
  async _getMany(keys: readonly Uint8Array[], { snapshot }: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.#track(this.#open.keyspace.getMany(keys, undefined, snapshot?.snapshot));
  }

  /** @internal */
  async _has(key: Uint8Array, options: ReadOptions): Promise<boolean> {
    return (await this._get(key, options)) !== undefined;
  }

  /** @internal */
  async _hasMany(keys: readonly Uint8Array[], options: ReadOptions): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map((value) => value !== undefined);
  }

  /** @internal */
  async _clear(options: ClearOptions): Promise<void> {
    const canUseRangeDelete = options.limit < 0 && options.snapshot === undefined;
    await this.#track(canUseRangeDelete ? this.#clearWithRangeDelete(options) : this.#clearKeyByKey(options));
  }

  async #clearWithRangeDelete(options: ClearOptions): Promise<void> {
    const { engine, keyspace } = this.#open;
    const { from, to } = boundsOf(options);
    if (to !== undefined && compareBytes(from, to) >= 0) return;
    const batch = engine.batch();
    batch.deleteRange(keyspace, from, to);
    try {
      await engine.write(batch);
    } catch (error) {
      // The engine limits the number of live range tombstones, and rejects more until compaction has removed some.
      if (!(error instanceof LsmError) || error.code !== 'no-space') throw error;
      await this.#clearKeyByKey(options);
    }
  }

  async #clearKeyByKey(options: ClearOptions): Promise<void> {
    const { engine, keyspace } = this.#open;
    const limit = options.limit < 0 ? Infinity : options.limit;
    const iterator = keyspace.iterator({ ...rangeOf(options), limit, keysOnly: true, patient: true });
    try {
      for (let step; step !== false;) {
        const batch = engine.batch();
        // A step is true at a key and false at the end. It is a promise while the iterator waits for the disk, and undefined after it
        // has skipped many invisible entries.
        while (batch.count < CLEAR_BATCH_KEYS && (step = iterator.advance()) !== false) {
          if (step === true) batch.delete(keyspace, iterator.key);
          else await (step ?? this.#env.timers.yield());
        }
        await engine.write(batch);
      }
    } finally {
      iterator.close();
    }
  }

  /** @internal */
  _iterator(options: IteratorOptions): DistroIterator<this, K, V> {
    return new DistroIterator(this, options, this.#open.keyspace, this.#env);
  }

  /** @internal */
  _snapshot(options: SnapshotOptions): DistroSnapshot {
    return new DistroSnapshot(this.#open.engine.snapshot(), options);
  }

  async #track<T>(work: Promise<T>): Promise<T> {
    this.#inFlight++;
    try {
      return await work;
    } finally {
      if (--this.#inFlight === 0) this.#onIdle?.();
    }
  }

  get #open(): OpenState {
    if (this.#opened === undefined) throw new LsmError('closed', `database ${this.location} is not open`);
    return this.#opened;
  }
}
