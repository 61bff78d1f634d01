// Repairs a corrupt store. All intact data in the directory is merged into new SSTables, and a new manifest lists them.
// Every entry carries its version, so the order in which the old tables were written need not be known. Nothing is
// deleted: the original files move to `lost/1`, `lost/2` and so on.
//
// The store is unchanged until the new manifest replaces the old one, so a repair that fails or is interrupted can be
// run again. The steps are:
// 1. Write and sync the new SSTables next to the old files, and verify their checksums.
// 2. Hard-link the old files into lost/, and sync that directory.
// 3. Rename the new manifest over the old one, if there is one.
// 4. Unlink the other old files. If a crash leaves any, opening the store removes them.
import { EMPTY, is } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { type LogWriter, syncDirectoryOrFail } from '@distrokv/log-file';
import { KEYSPACE, checkInput } from '../api/checks.ts';
import { NEWEST } from '../keys/cursor.ts';
import type { Fault, KeyspaceOptions, VersionMode } from '../engine.ts';
import { LsmError } from '../errors.ts';
import { LowerLevels } from '../keys/key-bounds.ts';
import { ManifestState, replaceManifest } from '../log/manifest.ts';
import { MemtableCursor } from '../memtable/memtable-cursor.ts';
import { MergingCursor } from '../keys/merging-cursor.ts';
import { MANIFEST, parseName } from '../file-names.ts';
import { isApplicable } from '../tree/range-tombstone-gc.ts';
import { Retention, watermarksOf } from '../keys/retention.ts';
import { removeTables, writeRun } from '../table/run-writer.ts';
import type { WrittenTable } from '../table/table-writer.ts';
import { MAX_KEYSPACE_ID } from '../keys/keyspace-state.ts';
import type { VersionEdit } from '../log/version-edit.ts';
import { type SalvagedLog, SalvagedTables, salvageManifest, salvageSegments } from './salvage.ts';
import type { LostKey } from './lost-keys.ts';
import { type LostRange, lostRangesOf } from './lost-ranges.ts';
import { verifyStore, verifyWritten } from './verify.ts';
import { DEFAULT_SEPARATE_VALUE_BYTES } from '../options.ts';

/** Options of {@link repairStore}. */
export interface RepairOptions {
  /**
   * All keyspaces in the order of their creation, including dropped ones. This is needed only if the manifest no longer
   * lists all of them.
   *
   * @defaultValue The keyspaces that can still be read from the manifest.
   */
  readonly keyspaces?: readonly KeyspaceOptions[];
}

/** The result of {@link repairStore}. */
export interface RepairReport {
  /** The problems that were found. If this is empty, the store was intact and has not been modified. */
  readonly faults: readonly Fault[];
  /** The directory that now holds the original files, or `undefined` if no repair was needed. */
  readonly lostDirectory: string | undefined;
  /** The number of new SSTables. */
  readonly tables: number;
  /** The number of entries in the new SSTables. */
  readonly entries: number;
  /** The number of SSTables from which nothing could be recovered. */
  readonly lostTables: number;
  /**
   * The number of blocks lost from the other SSTables. If a table's index is lost as well, a corrupt block and all
   * blocks after it count as one.
   */
  readonly lostBlocks: number;
  /** The number of entries that were lost because their value file is corrupt or missing. It is absent if there are none. */
  readonly lostValues?: number;
  /**
   * The keys whose newest value is among `lostValues`. It is absent if there are none. The keys in lost WAL bytes are
   * unknown.
   */
  readonly lostKeys?: readonly LostKey[];
  /** The ranges of keys that the lost tables and blocks may have held. It is absent if there are none. */
  readonly lostRanges?: readonly LostRange[];
  /** Set if the manifest was incomplete. A missing SSTable then goes unnoticed, and deleted keys may reappear. */
  readonly lostManifest?: true;
  /** The number of WAL bytes that could not be replayed. */
  readonly lostLogBytes: number;
}

/** The subdirectory to which a repair moves the original files. */
const LOST_DIRECTORY = 'lost';
const TABLE_BYTES = 64 << 20;
const BLOCK_BYTES = 4096;

/**
 * Rebuilds the closed store in `directory` from its intact data. The caller must hold the store's lock. The original
 * files are moved to the `lost` subdirectory. An intact store is left unchanged.
 *
 * Entries in corrupt blocks or with corrupt values are lost, so older values of their keys may reappear. Range deletes
 * that were recorded only in a lost part of the manifest are undone.
 *
 * @throws {@link LsmError} `newer-format` if this release cannot read a file's format. Nothing is modified.
 * @throws {@link LsmError} `invalid` if there is no store, or if its keyspaces are unknown or contradict
 * `options.keyspaces`.
 * @throws {@link LsmError} `corrupt` if the new files do not read back intact, or if another program seems to have
 * renamed a missing file. Nothing is modified.
 * @throws {@link FsError} if the file system fails.
 * @example
 * ```ts
 * import { createNodeEnv, repairStore } from 'distrokv/lsm';
 *
 * const env = createNodeEnv();
 * const lock = await env.fs.lock('./data/LOCK');
 * const report = await repairStore(env, './data').finally(() => lock.release());
 * console.log(`${report.entries} entries recovered, ${report.lostBlocks} blocks lost`);
 * ```
 */
export async function repairStore(env: Env, directory: string, options: RepairOptions = {}): Promise<RepairReport> {
  checkInput('repairStore', options, is.options({ keyspaces: is.optional(is.arrayOf(KEYSPACE)) }));
  const { keyspaces = [] } = options;
  const { faults } = await verifyStore(env, directory);
  if (faults.length === 0)
    return { faults, lostDirectory: undefined, tables: 0, entries: 0, lostTables: 0, lostBlocks: 0, lostLogBytes: 0 };
  const newer = faults.find(({ kind }) => kind === 'newer-format');
  if (newer !== undefined) throw new LsmError('newer-format', newer.what);
  const listed = await env.fs.readDirectory(directory);
  const { state, tables: records, isComplete } = await salvageManifest(env, directory, keyspaces);
  const tables = new SalvagedTables(env);
  try {
    // Open the tables from newest to oldest, because the first of several entries with the same key and version wins.
    // For tables that no manifest lists, the file number approximates the age, although compaction output gets new
    // numbers too.
    for (const { number, byteLength } of [...records].sort((a, b) => a.level - b.level || b.run - a.run))
      await tables.open(directory, number, byteLength);
    const log = await salvageSegments(env, directory, state, isComplete);
    const lostDirectory = `${directory}/${LOST_DIRECTORY}/${(await lastRepairNumber(env, directory)) + 1}`;
    const found = listed.filter((name) => parseName(name) !== undefined);
    await tables.addValueFiles(directory, found);
    const rebuilt = rebuildManifestState(state, tables, log, found);
    const watermarks = watermarksOf(keyspacesForRetention(rebuilt), rebuilt.retentions);
    const rangeDeletes = [...state.ranges.values(), ...log.memtable.ranges];
    const entries = new MergingCursor([new MemtableCursor(log.memtable), ...tables.cursors()], false);
    entries.seek(EMPTY, NEWEST);
    const written = await writeRun(entries, new Retention(watermarks, new LowerLevels([]), rangeDeletes), {
      env,
      directory,
      blockBytes: BLOCK_BYTES,
      // The old tables may have been compressed, so uncompressed output might not fit on the disk. Every runtime can
      // read LZ4.
      codec: 'lz4',
      valueCodec: 'lz4',
      // A store without value files stays readable by the releases that lack them.
      separateValueBytes: tables.hasValueFiles ? DEFAULT_SEPARATE_VALUE_BYTES : Infinity,
      tableBytes: TABLE_BYTES,
      nextNumber: () => rebuilt.nextNumber++,
      beforeSlice: async () => {},
    });
    const run = rebuilt.nextNumber++;
    for (const { number, byteLength } of written) rebuilt.tables.set(number, { number, level: 0, run, byteLength });
    for (const { start, end, version } of rangeDeletes) {
      const number = rebuilt.nextNumber++;
      // The other range tombstones can be dropped, because the data that they hid was not copied.
      if (!isApplicable({ start, end, version }, watermarks)) rebuilt.ranges.set(number, { number, start, end, version });
    }
    await tables.lostKeys.dropSuperseded([new MemtableCursor(log.memtable), ...tables.keyCursors()], () => env.timers.yield());
    const lostKeys = tables.lostKeys.list(rebuilt, rangeDeletes);
    // Temporary files are not part of the store, and the new manifest overwrites any temporary one.
    const names = found.filter((name) => parseName(name)?.kind !== 'temporary');
    // Windows cannot remove the old tables while they are open.
    await tables.close();
    await replaceStore(env, directory, names, lostDirectory, rebuilt.toSnapshotEdit(), written);
    return {
      faults,
      lostDirectory,
      tables: written.length,
      entries: written.reduce((sum, table) => sum + table.entries, 0),
      lostTables: tables.lostTables,
      lostBlocks: tables.lostBlocks,
      ...(tables.lostValues > 0 && { lostValues: tables.lostValues }),
      ...(lostKeys.length > 0 && { lostKeys }),
      ...(tables.gaps.length > 0 && { lostRanges: lostRangesOf(tables.gaps, rebuilt) }),
      ...(!isComplete && { lostManifest: true }),
      lostLogBytes: log.lostBytes,
    };
  } finally {
    await tables.close();
  }
}

/**
 * Builds the new manifest's state, except for its tables and range tombstones, from the remains of the old one
 * (`before`) and the salvaged data.
 */
function rebuildManifestState(before: ManifestState, tables: SalvagedTables, log: SalvagedLog, found: readonly string[]): ManifestState {
  const rebuilt = new ManifestState();
  for (const [id, keyspace] of before.keyspaces) rebuilt.keyspaces.set(id, keyspace);
  for (const id of before.dropped) rebuilt.dropped.add(id);
  for (const [id, version] of before.retentions) rebuilt.retentions.set(id, version);
  // The numbers of temporary files must not be reused either.
  const numbers = found.map((name) => Number(/^\d+/.exec(name)?.[0] ?? 0));
  rebuilt.walFrom = Math.max(before.walFrom, log.nextSegment);
  rebuilt.nextNumber = Math.max(before.nextNumber, ...numbers) + 1;
  adoptUnknownKeyspaces(rebuilt, tables);
  restoreVersions(rebuilt, before, tables, log);
  return rebuilt;
}

/**
 * Lists every possible keyspace ID. An unknown keyspace is treated as `caller`, so that all of its versions are kept.
 */
function keyspacesForRetention({ keyspaces, dropped }: ManifestState): { id: number; versions: VersionMode; isDropped: boolean }[] {
  const ids = Array.from({ length: MAX_KEYSPACE_ID }, (_, i) => i + 1);
  return ids.map((id) => ({ id, versions: keyspaces.get(id)?.versions ?? 'caller', isDropped: dropped.has(id) }));
}

/**
 * Creates a keyspace named `lost-ID` for each unknown ID that has entries in the tables. Its data can then be inspected
 * and dropped, and cannot resurface in a later keyspace that would otherwise reuse the ID.
 */
function adoptUnknownKeyspaces({ keyspaces }: ManifestState, tables: SalvagedTables): void {
  const names = new Set([...keyspaces.values()].map(({ name }) => name));
  for (const id of [...tables.lastVersions.keys()].sort((a, b) => a - b)) {
    if (keyspaces.has(id) || id < 1 || id > MAX_KEYSPACE_ID) continue;
    let name = `lost-${id}`;
    while (names.has(name)) name += '-';
    names.add(name);
    keyspaces.set(id, { id, name, versions: 'caller' });
  }
}

/** Continues the sequence number and each keyspace's version from the highest value found anywhere. */
function restoreVersions(rebuilt: ManifestState, before: ManifestState, tables: SalvagedTables, log: SalvagedLog): void {
  rebuilt.sequence = Math.max(before.sequence, log.sequence);
  for (const [id, { versions }] of rebuilt.keyspaces) {
    const last = Math.max(before.lastVersions.get(id) ?? 0, tables.lastVersions.get(id) ?? 0, log.lastVersions.get(id) ?? 0);
    if (versions === 'caller') rebuilt.lastVersions.set(id, last);
    else rebuilt.sequence = Math.max(rebuilt.sequence, last);
  }
}

/**
 * Installs a manifest that starts with `initialEdit` and lists the `written` tables, and moves the old files `names` to
 * `target`.
 */
async function replaceStore(
  env: Env,
  directory: string,
  names: readonly string[],
  target: string,
  initialEdit: VersionEdit,
  written: readonly WrittenTable[],
): Promise<void> {
  const { fs } = env;
  let manifest: LogWriter;
  try {
    const [fault] = await verifyWritten(env, directory, written);
    if (fault)
      throw new LsmError(
        'corrupt',
        `${fault.file} does not read back as written (${fault.what}): nothing was changed; copy the store to another disk and repair it there`,
      );
    await fs.makeDirectory(target);
    for (const name of names) await fs.link(`${directory}/${name}`, `${target}/${name}`);
    await syncDirectoryOrFail(fs, target);
    manifest = await replaceManifest(env, directory, initialEdit);
  } catch (error) {
    await removeTables(written, { env, directory });
    for (const name of names) await fs.removeFile(`${target}/${name}`).catch(() => {});
    await fs.removeDirectory(target).catch(() => {});
    throw error;
  }
  await manifest.close();
  // Until this sync succeeds, both sets of files exist, so whichever manifest survives a crash finds its tables.
  await syncDirectoryOrFail(fs, directory);
  for (const name of names) if (name !== MANIFEST) await fs.removeFile(`${directory}/${name}`);
  await syncDirectoryOrFail(fs, directory);
}

/** Returns the number of the previous repair, or 0 if there was none. */
async function lastRepairNumber({ fs }: Env, directory: string): Promise<number> {
  if (!(await fs.readDirectory(directory)).includes(LOST_DIRECTORY)) return 0;
  return Math.max(0, ...(await fs.readDirectory(`${directory}/${LOST_DIRECTORY}`)).map(Number).filter(Number.isSafeInteger));
}
