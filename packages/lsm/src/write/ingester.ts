// Runs the engine's ingestions one at a time, from copying the files to installing the tables in their level. ingest.ts
// explains the procedure.
import { Mutex, defined } from '@distrokv/base';
import { isTransient } from '@distrokv/log-file';
import type { IngestReport, Keyspace } from '../engine.ts';
import type { VersionedEntry } from '../api/write.ts';
import { LsmError } from '../errors.ts';
import { type Health, resourceError } from '../fail-stop.ts';
import type { Flusher } from '../compaction/flusher.ts';
import type { Memtables } from '../memtable/memtable-list.ts';
import { type CopiedTables, copyFiles, deepestLevel, ingestionVersion } from './ingest.ts';
import { copyEntries } from './ingest-sorted.ts';
import { type KeyspaceState, stateOf } from '../keys/keyspace-state.ts';
import type { Compactor } from '../compaction/compactor.ts';
import { type Settings, encodingAt } from '../options.ts';
import type { TableWriteOptions } from '../compaction/background-work.ts';
import { type RunWriterOptions, removeTables } from '../table/run-writer.ts';
import { writtenBytesOf } from '../table/table-writer.ts';
import type { Tree } from '../tree/tree.ts';
import { LAST_LEVEL } from '../tree/version.ts';

export interface IngesterOptions {
  readonly owner: object;
  readonly settings: Settings;
  readonly health: Health;
  readonly memtables: Memtables;
  readonly tree: Tree;
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly writeOptions: TableWriteOptions;
  /** Freezes the memtable and calls `callback` synchronously at that point. */
  readonly freeze: (callback: () => void) => Promise<void>;
  /** Returns whether a write to the keyspace has been accepted but is not in the memtable yet. */
  readonly hasPendingWrites: (keyspace: KeyspaceState) => boolean;
}

/** Writes the entries of an ingestion to tables of the store. See `copyFiles`. */
type Copy = (keyspace: KeyspaceState, version: number | undefined, options: RunWriterOptions) => Promise<CopiedTables>;

export class Ingester {
  readonly #options: IngesterOptions;
  /** Serializes ingestions. */
  readonly #mutex = new Mutex();
  bytesWritten = 0;

  constructor(options: IngesterOptions) {
    this.#options = options;
  }

  ingest(keyspace: Keyspace, paths: readonly string[]): Promise<IngestReport> {
    return this.#enqueue(keyspace, (state, version, options) => copyFiles(options.env, paths, state, version, options));
  }

  ingestSorted(keyspace: Keyspace, entries: Iterable<VersionedEntry>, afterSlice: () => Promise<void>): Promise<IngestReport> {
    return this.#enqueue(keyspace, (state, _version, options) => copyEntries(entries, state, { ...options, afterSlice }));
  }

  #enqueue(keyspace: Keyspace, copy: Copy): Promise<IngestReport> {
    return this.#mutex.run(() => this.#ingest(stateOf(keyspace, this.#options.owner), copy));
  }

  /** Resolves when no ingestion is in progress or queued. */
  idle(): Promise<void> {
    return this.#mutex.idle();
  }

  async #ingest(keyspace: KeyspaceState, copy: Copy): Promise<IngestReport> {
    const { settings, health, memtables, writeOptions } = this.#options;
    const version = keyspace.versions === 'latest' ? ingestionVersion(memtables.sequence) : undefined;
    try {
      const copied = await copy(keyspace, version, { ...writeOptions, ...encodingAt(settings, LAST_LEVEL) });
      this.bytesWritten += writtenBytesOf(copied.tables);
      return await this.#install(keyspace, version, copied);
    } catch (error) {
      if (isTransient(error)) {
        health.noteTransient(error);
        throw resourceError(error, 'nothing was ingested');
      }
      // A failed sync is fatal to the engine, whichever file it was for.
      if (error instanceof LsmError && error.code === 'failed') health.fail(error);
      throw error;
    }
  }

  async #install(keyspace: KeyspaceState, version: number | undefined, copied: CopiedTables): Promise<IngestReport> {
    const { settings, health, freeze } = this.#options;
    const { tables, entries } = copied;
    try {
      let added: Promise<number> | undefined;
      await freeze(() => {
        added = this.#add(keyspace, version, copied);
      });
      const level = await defined(added, 'the installation started by the freeze callback');
      return { entries, tables: tables.length, bytes: writtenBytesOf(tables), level };
    } catch (error) {
      // After a fatal failure the manifest may list the tables, so they must stay.
      if (!health.hasFailed) await removeTables(tables, settings);
      throw error;
    }
  }

  /** Installs the tables and resolves with their final level. Must be called synchronously from the freeze callback. */
  async #add(keyspace: KeyspaceState, version: number | undefined, copied: CopiedTables): Promise<number> {
    const { tree, flusher, compactor } = this.#options;
    const rollBack = this.#reserveVersions(keyspace, version, copied);
    const { tables, highestVersion } = copied;
    const edit = version === undefined ? { lastVersions: new Map([[keyspace.id, highestVersion]]) } : { sequence: version };
    let level = Promise.resolve(0);
    try {
      await flusher.runInFlushOrder(() => {
        const installed = this.#changeOrFail(() => tree.change({ level: 0, added: tables, removed: [], addsData: true, edit }));
        // Queue the move now, so that no compaction picks the tables first. If it fails, they stay readable in level 0
        // until a compaction moves them.
        level = compactor.runExclusive(() => installed.then(() => this.#changeOrFail(() => this.#moveDown(copied)))).catch(() => 0);
        return installed;
      });
    } catch (error) {
      rollBack();
      throw error;
    }
    return level;
  }

  /** Moves the tables from level 0 to the deepest level that is above all older data that they overlap. */
  async #moveDown({ tables, bounds }: CopiedTables): Promise<number> {
    const { tree } = this.#options;
    const { runs } = tree.version;
    const index = runs.findIndex((run) => run.tables[0]?.number === tables[0]?.number);
    const { tables: moved } = defined(runs[index], 'the ingested run, not yet compacted');
    const level = deepestLevel(runs.slice(index + 1), bounds);
    if (level > 0) await tree.change({ level, added: [], removed: [], moved });
    return level;
  }

  /** Runs a tree change. Any failure that is not transient is fatal to the engine. */
  async #changeOrFail<T>(change: () => Promise<T>): Promise<T> {
    try {
      return await change();
    } catch (error) {
      if (!isTransient(error)) this.#options.health.fail(error);
      throw error;
    }
  }

  /**
   * Reserves the ingestion's versions at the freeze point, so that later writes are ordered after it. Throws LsmError
   * `invalid`. Returns a rollback function, which must be called before any later write is flushed.
   */
  #reserveVersions(keyspace: KeyspaceState, version: number | undefined, { lowestVersion, highestVersion }: CopiedTables): () => void {
    const { memtables, hasPendingWrites } = this.#options;
    keyspace.checkNotDropped();
    if (version !== undefined) {
      if (memtables.sequence >= version)
        throw new LsmError('invalid', 'too many concurrent writes while the files were being copied; retry the ingestion');
      memtables.sequence = version;
      return () => {};
    }
    if (hasPendingWrites(keyspace))
      throw new LsmError(
        'invalid',
        `cannot ingest into keyspace ${keyspace.name} while writes to it are in flight; wait for them and retry`,
      );
    keyspace.checkVersionOrder(lowestVersion);
    const { lastWritten } = keyspace;
    keyspace.recordWrite(highestVersion);
    const { writes } = keyspace;
    return () => {
      // Any write since then has a version at least as high, so there is nothing to roll back.
      if (keyspace.writes !== writes) return;
      keyspace.lastWritten = lastWritten;
      if (!hasPendingWrites(keyspace)) keyspace.lastAccepted = lastWritten;
      for (const { lastVersions } of memtables.frozen) lastVersions.set(keyspace.id, lastWritten);
    };
  }
}
