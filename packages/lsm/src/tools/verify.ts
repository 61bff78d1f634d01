// Verification reads every file of a store and checks its integrity without modifying anything. A closed store is
// checked from its directory. An open engine checks its live files while it continues to serve requests.
import { compareBytes } from '@distrokv/base';
import { type Env, Pacer } from '@distrokv/env';
import { VERIFY, checkInput } from '../api/checks.ts';
import { applyGroup } from '../write/batch.ts';
import { LsmError, corrupt } from '../errors.ts';
import type { Fault, VerifyOptions, VerifyReport } from '../engine.ts';
import { faultOf } from './fault.ts';
import { KeyspaceState } from '../keys/keyspace-state.ts';
import { type ManifestState, readManifest } from '../log/manifest.ts';
import { Memtable } from '../memtable/memtable.ts';
import { MANIFEST, parseName, segmentName, tableName, valueFileName } from '../file-names.ts';
import { Table } from '../table/table.ts';
import type { TableRecord } from '../log/version-edit.ts';
import type { Version } from '../tree/version.ts';
import type { WrittenTable } from '../table/table-writer.ts';
import { checkTable } from './verify-table.ts';
import { type Segment, checkSegment, readSegments } from '../log/wal-segments.ts';
import { BlockCache } from '../table/block-cache.ts';
import { FilePool } from '../table/file-pool.ts';
import { valueFilesOf } from '../table/value-files.ts';
import type { Tree } from '../tree/tree.ts';
import { checkValueFile } from './verify-value-file.ts';

const MAX_OPEN_FILES = 16;

/**
 * Checks the integrity of the closed store in `directory`, without modifying it. Corruption is returned in the report,
 * not thrown. For an open store, use {@link Engine.verify}.
 *
 * @throws {@link LsmError} `invalid` if the directory holds no store.
 * @throws {@link FsError} if a file is inaccessible for a reason other than corruption, such as missing permissions.
 * @example
 * ```ts
 * import { createNodeEnv, verifyStore } from 'distrokv/lsm';
 *
 * const { faults } = await verifyStore(createNodeEnv(), './data');
 * for (const { file, offset, what } of faults) console.error(`${file}:${offset}: ${what}`);
 * ```
 */
export async function verifyStore(env: Env, directory: string, options: VerifyOptions = {}): Promise<VerifyReport> {
  checkInput('verifyStore', options, VERIFY);
  const names = await env.fs.readDirectory(directory);
  const files = names.map((name) => parseName(name)).filter((file) => file !== undefined);
  if (!files.some(({ kind }) => kind !== 'temporary')) throw new LsmError('invalid', `${directory} does not contain a store`);
  const faults: Fault[] = [];
  const state = await collectFault(faults, `${directory}/${MANIFEST}`, async () => {
    const read = await readManifest(env, directory);
    if (read === undefined) throw corrupt(`${directory}/${MANIFEST}`, 0, 'the manifest is missing');
    return read.state;
  });
  const records = [...(state?.tables.values() ?? (await tablesIn(env, directory)))];
  // Open the tables first, because they list the value files. The pool limits how many stay open.
  const pool = new FilePool(env.fs, MAX_OPEN_FILES);
  const cache = new BlockCache(0);
  const runs = new Map<string, Table[]>();
  let tracker: ProgressTracker;
  try {
    for (const { number, byteLength, level, run } of records) {
      const table = await collectFault(faults, `${directory}/${tableName(number)}`, () =>
        Table.open(pool, directory, number, byteLength, cache),
      );
      if (table === undefined) continue;
      const tables = runs.get(`${level}/${run}`);
      if (tables === undefined) runs.set(`${level}/${run}`, [table]);
      else tables.push(table);
    }
    const valueFiles = Array.from(valueFilesOf([...runs.values()].flat()), ([number, byteLength]) => ({ number, byteLength }));
    tracker = new ProgressTracker(env, options, [...records, ...valueFiles]);
    const { checksumsOnly = false, verified } = options;
    for (const table of [...runs.values()].flat())
      if (verified?.get(tableName(table.number)) !== table.byteLength)
        faults.push(...(await checkTable(table, tracker.step, checksumsOnly)));
    for (const file of valueFiles)
      if (verified?.get(valueFileName(file.number)) !== file.byteLength)
        faults.push(...(await checkValueFile(env.fs, directory, file, tracker.step)));
  } finally {
    for (const table of [...runs.values()].flat()) await table.close();
  }
  for (const run of runs.values()) faults.push(...findOverlaps(run));
  const segments = files.filter(({ kind, number }) => kind === 'segment' && number >= (state?.walFrom ?? 0));
  if (state !== undefined)
    await checkSegments(
      env,
      directory,
      segments.map(({ number }) => number).sort((a, b) => a - b),
      state,
      faults,
    );
  return { faults, tables: records.length, tableBytes: tracker.totalBytes, segments: segments.length };
}

/** A disk that needs a repair may fail reads transiently, and giving up here would discard the whole repair. */
const READ_BACK_ATTEMPTS = 5;

/** Reads back SSTables that no manifest lists yet, and their value files. Returns the faults of the first bad table. */
export async function verifyWritten(env: Env, directory: string, written: readonly WrittenTable[]): Promise<Fault[]> {
  for (const table of written) {
    let faults = await readBack(env, directory, table);
    for (let attempt = 1; faults.length > 0 && attempt < READ_BACK_ATTEMPTS; attempt++) faults = await readBack(env, directory, table);
    if (faults.length > 0) return faults;
  }
  return [];
}

async function readBack(env: Env, directory: string, { number, byteLength, valueFiles }: WrittenTable): Promise<Fault[]> {
  const faults: Fault[] = [];
  const step = (): Promise<void> => env.timers.yield();
  await collectFault(faults, `${directory}/${tableName(number)}`, async () => {
    const table = await Table.open(new FilePool(env.fs, MAX_OPEN_FILES), directory, number, byteLength, new BlockCache(0));
    try {
      faults.push(...(await checkTable(table, step, true)));
    } finally {
      await table.close();
    }
  });
  for (const file of valueFiles) faults.push(...(await checkValueFile(env.fs, directory, file, step)));
  return faults;
}

/**
 * Checks the manifest, SSTables, value files and WAL segments of an open engine. `segments` returns the current
 * ones each time it is called.
 */
export async function verifyOpen(
  env: Env,
  directory: string,
  tree: Pick<Tree, 'version' | 'valueFiles'>,
  segments: () => readonly Segment[],
  options: VerifyOptions,
): Promise<VerifyReport> {
  const faults: Fault[] = [];
  const first = [...tree.version.tables()];
  const valueFiles = tree.valueFiles.current();
  const tracker = new ProgressTracker(env, options, [...first, ...valueFiles]);
  for await (const table of liveTables(() => tree.version, first))
    faults.push(...(await checkTable(table, tracker.step, options.checksumsOnly === true)));
  for (const file of valueFiles) {
    const found = await checkValueFile(env.fs, directory, file, tracker.step);
    // A file may have been deleted meanwhile, so a fault counts only if it still has live values.
    if (file.liveBytes > 0) faults.push(...found);
  }
  await collectFault(faults, `${directory}/${MANIFEST}`, () => readManifest(env, directory));
  const needed = segments();
  for (const segment of needed) {
    await collectFault(faults, `${directory}/${segmentName(segment.number)}`, async () => {
      try {
        await checkSegment(env, directory, segment);
      } catch (error) {
        // A segment is deleted or recycled once its memtable is flushed, so an error counts only if it is still live.
        if (segments().some(({ number }) => number === segment.number)) throw error;
      }
    });
  }
  return { faults, tables: first.length, tableBytes: tracker.totalBytes, segments: needed.length };
}

/**
 * Yields those of `tables` that are still live when they are reached. The version is pinned for one table at a time, so
 * that a slow check does not keep obsolete SSTables on disk.
 */
async function* liveTables(version: () => Version, tables: readonly Table[]): AsyncGenerator<Table> {
  let seen: Version | undefined;
  let live = new Set<Table>();
  for (const table of tables) {
    const pinned = version().hold();
    try {
      if (pinned !== seen) live = new Set(pinned.tables());
      seen = pinned;
      if (live.has(table)) yield table;
    } finally {
      pinned.release();
    }
  }
}

/** Lists the SSTables in a directory, treating each as its own run in level 0. */
export async function tablesIn(env: Env, directory: string): Promise<TableRecord[]> {
  const records: TableRecord[] = [];
  for (const name of await env.fs.readDirectory(directory)) {
    const file = parseName(name);
    if (file?.kind !== 'table') continue;
    const byteLength = (await env.fs.sizeOf(`${directory}/${name}`)) ?? 0;
    records.push({ number: file.number, level: 0, run: file.number, byteLength });
  }
  return records;
}

/** Runs `work`, and adds any corruption that it reports to `faults`. */
async function collectFault<T>(faults: Fault[], path: string, work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    faults.push(faultOf(error, path));
    return undefined;
  }
}

/** Reports progress, applies the rate limit, yields to the event loop and checks for cancellation. */
class ProgressTracker {
  readonly totalBytes: number;
  readonly #env: Env;
  readonly #options: VerifyOptions;
  readonly #pacer: Pick<Pacer, 'spend'>;
  #doneBytes = 0;

  constructor(env: Env, options: VerifyOptions, tables: readonly { readonly byteLength: number }[]) {
    this.#env = env;
    this.#options = options;
    this.#pacer = options.pacer ?? new Pacer(env, options.bytesPerSecond ?? Infinity);
    this.totalBytes = tables.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  readonly step = async (bytes: number): Promise<void> => {
    this.#doneBytes += bytes;
    const { onProgress, signal } = this.#options;
    onProgress?.({ doneBytes: this.#doneBytes, totalBytes: this.totalBytes });
    await this.#pacer.spend(bytes);
    await this.#env.timers.yield();
    signal?.throwIfAborted();
  };
}

/** Checks that the key ranges of a run's tables are disjoint, so that all versions of a key are in one table. */
function findOverlaps(run: readonly Table[]): Fault[] {
  const inOrder = run.toSorted((a, b) => compareBytes(a.smallestKey, b.smallestKey));
  return inOrder.flatMap((table, i) => {
    const previous = inOrder[i - 1];
    if (previous === undefined || compareBytes(previous.largestKey, table.smallestKey) < 0) return [];
    return [faultOf(corrupt(table.path, 0, `key range overlaps ${previous.path} in the same run`), table.path)];
  });
}

/** Reads the WAL in the same way as recovery does. */
async function checkSegments(
  env: Env,
  directory: string,
  numbers: readonly number[],
  state: ManifestState,
  faults: Fault[],
): Promise<void> {
  const path = `${directory}/${segmentName(numbers[0] ?? state.walFrom)}`;
  await collectFault(faults, path, async () => {
    const keyspaces = keyspaceStates(state);
    const { segments } = await readSegments(env, directory, numbers, state);
    for (const segment of segments) {
      for (const record of segment.records) {
        if (applyGroup(record, 0, keyspaces, new Memtable(record.length)) === undefined)
          throw corrupt(segment.path, record.byteOffset, 'malformed WAL record');
      }
    }
  });
}

/** Returns the manifest's keyspaces indexed by ID, as needed for decoding WAL records. */
export function keyspaceStates({ keyspaces, dropped, lastVersions, retentions }: ManifestState): KeyspaceState[] {
  const states: KeyspaceState[] = [];
  for (const { id, name, versions } of keyspaces.values()) {
    const state = new KeyspaceState(id, name, versions, lastVersions.get(id) ?? 0, retentions.get(id) ?? 0, {});
    state.isDropped = dropped.has(id);
    states[id] = state;
  }
  return states;
}
