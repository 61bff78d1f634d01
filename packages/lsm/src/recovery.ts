// Crash recovery, which runs every time a store is opened.
//
// The manifest says which SSTables are live and which WAL segment is the first that has not been flushed. Recovery
// opens those SSTables and replays the WAL from that segment into memtables. Any other SSTable, any value file that
// they do not refer to, and any temporary file or older segment is an orphan that a crash left behind, and is deleted.
//
// Recovery has two phases. The first only reads and validates, and the second starts to modify the directory only if
// the first succeeded. A corrupt store, or one in a newer format, is therefore left exactly as it was found.
import { unreachable } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { copyFile, isTransient, syncDirectoryOrFail } from '@distrokv/log-file';
import { SlicedApplier } from './write/sliced-apply.ts';
import { beginApply } from './write/batch.ts';
import type { BlockCache } from './table/block-cache.ts';
import { syncParents } from './log/sync-parents.ts';
import type { DiskSpace } from './log/disk-space.ts';
import { corrupt } from './errors.ts';
import type { FilePool } from './table/file-pool.ts';
import { Memtables } from './memtable/memtable-list.ts';
import { Keyspaces } from './read/keyspaces.ts';
import { Manifest, ManifestState, readManifest } from './log/manifest.ts';
import { MANIFEST, parseName, segmentNumbers, valueFileName } from './file-names.ts';
import type { Settings } from './options.ts';
import type { VersionEdit } from './log/version-edit.ts';
import { type Run, areDisjoint, makeRun } from './tree/sorted-run.ts';
import { type ReadSegment, SealedSegments, readSegments, sealSegments } from './log/wal-segments.ts';
import { Table } from './table/table.ts';
import { LAST_LEVEL } from './tree/version.ts';
import { Wal } from './log/wal.ts';
import { valueFilesOf } from './table/value-files.ts';
import { checkValueFileSize } from './tools/verify-value-file.ts';

/** Recovery checks this many files at a time. A large store has thousands, and each check waits for the disk. */
const CONCURRENT_FILES = 16;

/** The settings and shared resources that exist before the store is read. */
export interface Resources {
  readonly settings: Settings;
  readonly files: FilePool;
  readonly cache: BlockCache;
  readonly space: DiskSpace;
  /** An identity token by which the engine recognizes its own keyspaces and batches. */
  readonly owner: object;
}

/** The state that recovery hands to the engine. */
export interface Recovered {
  readonly manifest: Manifest;
  readonly runs: readonly Run[];
  readonly memtables: Memtables;
  readonly keyspaces: Keyspaces;
  readonly sealed: SealedSegments;
  /** Undefined in WAL mode `none`. */
  readonly wal: Wal | undefined;
  /** The number of the first WAL segment after those that were read. */
  readonly nextSegment: number;
}

/** Reads the store in the directory, or creates one, and prepares it for writes. */
export async function recover({ settings, files, cache, owner, space }: Resources): Promise<Recovered> {
  const { env, directory, logger } = settings;
  const names = await env.fs.readDirectory(directory);
  const stored = await readManifest(env, directory);
  if (stored === undefined) checkEmpty(settings, names);
  const state = stored?.state ?? new ManifestState();
  // The number of an orphan is not used again, because a former owner may still rename or delete a file of that name.
  for (const name of names) if (/^\d{6,12}\.(sst|val)/.test(name)) state.nextNumber = Math.max(state.nextNumber, Number.parseInt(name) + 1);
  const keyspaces = new Keyspaces(owner, state);
  const newKeyspaces = keyspaces.missing(settings.keyspaces);
  keyspaces.add(newKeyspaces);
  const tables: Table[] = [];
  let manifest: Manifest | undefined;
  let wal: Wal | undefined;
  try {
    const runs = await openRuns(settings, state, files, cache, tables);
    const valueFiles = valueFilesOf(tables);
    await checkFiles([...valueFiles], ([number, bytes]) => checkValueFileSize(env.fs, `${directory}/${valueFileName(number)}`, bytes));
    const numbers = segmentNumbers(names, state.walFrom);
    const log = await readSegments(env, directory, numbers, state);
    const tableBytes = [...tables.map(({ byteLength }) => byteLength), ...valueFiles.values()].reduce((sum, bytes) => sum + bytes, 0);
    const memtables = new Memtables(settings.memtableBytes, state.sequence, keyspaces.byId);
    await replay(settings, memtables, keyspaces, log.segments);
    // Validation succeeded. From here on the directory may be modified.
    const hasLog = settings.wal !== 'none';
    // The manifest may record that there is a WAL only after the first segment has been created, because a missing
    // segment is corruption from then on. So only a new store without a WAL can start with its complete first edit.
    const recordKeyspacesAtCreation = stored === undefined && !hasLog;
    // Nothing depends on a new store until it is open, so its parent directories can be synced concurrently.
    const parentsSynced = stored === undefined ? syncParents(env.fs, directory) : undefined;
    parentsSynced?.catch(() => {}); // Awaited below, unless something else fails first.
    manifest = await startManifest(settings, stored, recordKeyspacesAtCreation ? { keyspaces: newKeyspaces } : {});
    await removeOrphans(settings, manifest.state, valueFiles);
    // The following steps may need the space of the reserve.
    const isSpaceShort = await space.isShort();
    if (isSpaceShort) await space.release();
    const walOptions = { env, directory, memtableBytes: settings.memtableBytes, isSynced: settings.wal === 'sync', space, manifest };
    // Without a WAL, any segments past the end of the replayed log stay until the store is reopened after a flush.
    const nextSegment = Math.max(state.walFrom, ((hasLog ? log.segments.at(-1)?.number : numbers.at(-1)) ?? 0) + 1);
    const lastRequired = Math.max(state.walFrom, state.logEnd?.number ?? 0);
    const sealed = new SealedSegments(walOptions, await sealSegments(env, directory, hasLog ? log : { ...log, rest: [] }, lastRequired));
    wal = hasLog ? await Wal.begin(walOptions, sealed, nextSegment) : undefined;
    // The edit below records the first segment of a new store.
    if (stored !== undefined) await wal?.recordEnd();
    if (newKeyspaces.length > 0 && !recordKeyspacesAtCreation)
      await manifest.append({ keyspaces: newKeyspaces, ...(hasLog ? { walFrom: state.walFrom, hasLog } : {}) });
    // Size the reserve for one memtable, or for the store's contents if they are smaller.
    const memoryBytes = Math.min(memtables.limitBytes, tableBytes + sealed.byteLength);
    await parentsSynced;
    await (isSpaceShort ? space.reserveNow(memoryBytes) : space.reserveLater(memoryBytes, settings.reserveDelayMs));
    logger.info('opened the storage engine', { directory, tables: tables.length, replayed: memtables.active.entries });
    return { manifest, runs, memtables, keyspaces, sealed, wal, nextSegment };
  } catch (error) {
    for (const table of tables) await table.close().catch(() => {});
    await wal?.drop().catch(() => {});
    await manifest?.drop().catch(() => {});
    throw error;
  }
}

/** Replaces the files that a former owner may still write and that recovery keeps. See `LockOptions.onTakeover`. */
export async function fenceStore(fs: FileSystem, directory: string): Promise<void> {
  if ((await fs.sizeOf(`${directory}/${MANIFEST}`)) === undefined) return;
  for (const name of await fs.readDirectory(directory))
    if (name === MANIFEST || parseName(name)?.kind === 'segment') await copyFile(fs, `${directory}/${name}`, `${directory}/${name}`);
  await syncDirectoryOrFail(fs, directory);
}

/**
 * Throws `corrupt` if a directory without a manifest holds SSTables, value files or WAL segments. The manifest is
 * always created before them.
 */
function checkEmpty({ directory }: Settings, names: readonly string[]): void {
  const other = names.find((name) => ['table', 'values', 'segment'].includes(parseName(name)?.kind ?? ''));
  if (other !== undefined) throw corrupt(`${directory}/${MANIFEST}`, 0, `the manifest is missing, but ${other} exists`);
}

async function openRuns(
  { directory }: Settings,
  state: ManifestState,
  files: FilePool,
  cache: BlockCache,
  opened: Table[],
): Promise<Run[]> {
  const runs = new Map<string, { readonly level: number; readonly number: number; readonly tables: Table[] }>();
  await checkFiles([...state.tables.values()], async ({ number, level, run, byteLength }) => {
    const table = await Table.open(files, directory, number, byteLength, cache);
    opened.push(table);
    const known = runs.get(`${level}/${run}`);
    if (known === undefined) runs.set(`${level}/${run}`, { level, number: run, tables: [table] });
    else known.tables.push(table);
  });
  return [...runs.values()].map(({ level, number, tables }) => {
    const run = makeRun(level, number, tables);
    if (level > LAST_LEVEL || (level > 0 && number !== 0) || !areDisjoint(run.tables))
      throw corrupt(
        `${directory}/${MANIFEST}`,
        0,
        `level ${level} is invalid: its level or run number is out of range, or its tables overlap`,
      );
    return run;
  });
}

/** Throws the error of the first file in the list that fails its check. No check is in progress when it settles. */
async function checkFiles<File>(files: readonly File[], check: (file: File) => Promise<void>): Promise<void> {
  for (let start = 0; start < files.length; start += CONCURRENT_FILES) {
    const group = files.slice(start, start + CONCURRENT_FILES);
    const results = await Promise.allSettled(group.map(check));
    for (const [i, result] of results.entries()) {
      if (result.status === 'fulfilled') continue;
      if (!isTransient(result.reason)) throw result.reason;
      // The rest of the group may have held the last file descriptors, which the pool can now take back.
      await check(group[i] as File);
    }
  }
}

/** Replays the WAL into memtables. Replaying writes that were already flushed is harmless. */
async function replay({ env }: Settings, memtables: Memtables, { byId }: Keyspaces, segments: readonly ReadSegment[]): Promise<void> {
  const slices = new SlicedApplier(env);
  for (const { records, path, number } of segments) {
    // Freeze only before a segment, never after the last one, because the WAL may have to continue in that segment.
    if (memtables.isFull) memtables.freeze(number);
    for (const record of records) {
      const applying = beginApply(record, 0, memtables.active);
      if (applying === undefined || !(await slices.apply(applying, byId, memtables.active)))
        throw corrupt(path, record.byteOffset, 'malformed WAL record');
      memtables.sequence = Math.max(memtables.sequence, applying.sequence);
    }
    memtables.active.publish();
  }
}

/** Resumes the existing manifest, or creates one that starts with `initialEdit`. */
async function startManifest(
  { env, directory, logger }: Settings,
  stored: Awaited<ReturnType<typeof readManifest>>,
  initialEdit: VersionEdit,
): Promise<Manifest> {
  if (stored !== undefined) return Manifest.resume(env, directory, logger, stored.state, stored.contents);
  return Manifest.create(env, directory, logger, initialEdit);
}

/** Deletes the files that a crash left behind. */
async function removeOrphans(
  { env, directory, logger }: Settings,
  state: ManifestState,
  valueFiles: ReadonlyMap<number, number>,
): Promise<void> {
  const orphans = (await env.fs.readDirectory(directory)).filter((name) => isOrphan(name, state, valueFiles));
  for (const name of orphans) {
    logger.info('removed an orphaned file left by an interrupted flush or compaction', { directory, name });
    await env.fs.removeFile(`${directory}/${name}`);
  }
  if (orphans.length > 0) await syncDirectoryOrFail(env.fs, directory);
}

function isOrphan(name: string, state: ManifestState, valueFiles: ReadonlyMap<number, number>): boolean {
  const file = parseName(name);
  if (file === undefined) return false;
  switch (file.kind) {
    case 'manifest':
      return false;
    case 'temporary':
      return true;
    case 'table':
      return !state.tables.has(file.number);
    case 'values':
      return !valueFiles.has(file.number);
    case 'segment':
      return file.number < state.walFrom;
    default:
      return unreachable(file.kind, 'kind of file');
  }
}
