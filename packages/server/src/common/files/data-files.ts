// The table of everything in a member's data directory. packages/server/FORMAT.md specifies the contents.
//
// Code names a file through `DataFile`, so a new one does not compile until it has a row here. The operations on the
// whole directory, and the damage sweep, iterate over the table and therefore cannot forget it.
import type { FileSystem } from '@distrokv/env';
import { ServerError } from '../errors.ts';
import { readUnlessBadSector, removeIfExists, textOf, writeFileAtomically } from './files.ts';

/** What an installation replaces: only the store, also the member's ID, or also the history of the cluster. */
export type Replacement = 'store' | 'member' | 'cluster';

export type DataFile =
  | 'LOCK'
  | 'VERSION'
  | 'db'
  | 'raft'
  | 'WITNESS'
  | 'STARTS'
  | 'PEERS'
  | 'REVISION_TIMES'
  | 'HISTORY'
  | 'BACKUP_KEEP'
  | 'ALARM_BY_HAND'
  | 'DAMAGED'
  | 'REBORN'
  | 'NEXT_ID'
  | 'FORCED'
  | 'INSTALL'
  | 'RESTORING'
  | 'STANDBY'
  | 'STANDBY.json'
  | 'snapshot.in'
  | 'snapshot.out'
  | 'recovery.tmp'
  | 'db.next'
  | 'tables'
  | 'download'
  | 'link.tmp'
  | 'damaged'
  | 'replaced-by-'
  | 'BACKED_UP'
  | 'SUPERSEDED'
  | 'fixtures'
  | '.shared';

interface Row {
  /** `data` is the store or the log, and a `marker` is a small text file. `scratch` holds nothing that a start needs. */
  readonly kind: 'data' | 'marker' | 'scratch' | 'set-aside' | 'other';
  /** The installations after which the marker would describe something that no longer exists. */
  readonly endsWith?: readonly Replacement[];
}

export const DATA_FILES: Readonly<Record<DataFile, Row>> = {
  LOCK: { kind: 'other' },
  VERSION: { kind: 'marker' },
  db: { kind: 'data' },
  raft: { kind: 'data' },
  WITNESS: { kind: 'marker', endsWith: ['store', 'member', 'cluster'] },
  STARTS: { kind: 'marker', endsWith: ['member'] },
  PEERS: { kind: 'marker', endsWith: ['cluster'] },
  REVISION_TIMES: { kind: 'marker', endsWith: ['member', 'cluster'] },
  HISTORY: { kind: 'marker' },
  BACKUP_KEEP: { kind: 'marker' },
  ALARM_BY_HAND: { kind: 'marker', endsWith: ['member', 'cluster'] },
  DAMAGED: { kind: 'marker', endsWith: ['store', 'member', 'cluster'] },
  REBORN: { kind: 'marker', endsWith: ['member', 'cluster'] },
  NEXT_ID: { kind: 'marker' },
  FORCED: { kind: 'marker' },
  INSTALL: { kind: 'marker' },
  RESTORING: { kind: 'marker' },
  STANDBY: { kind: 'marker' },
  'STANDBY.json': { kind: 'marker' },
  'snapshot.in': { kind: 'scratch' },
  'snapshot.out': { kind: 'scratch' },
  'recovery.tmp': { kind: 'scratch' },
  // A stopped standby resumes from it.
  'db.next': { kind: 'data' },
  tables: { kind: 'scratch' },
  download: { kind: 'scratch' },
  'link.tmp': { kind: 'scratch' },
  damaged: { kind: 'set-aside' },
  // A member ID completes the name.
  'replaced-by-': { kind: 'set-aside' },
  // Only its presence matters, and only to a purge.
  BACKED_UP: { kind: 'other' },
  // Only its presence matters. The next run removes it (`operations/backup/runs/run.ts`).
  SUPERSEDED: { kind: 'other' },
  fixtures: { kind: 'other' },
  '.shared': { kind: 'other' },
};

/**
 * The text of the marker DAMAGED begins with this if a member of a larger cluster was repaired without its peers. Its store then
 * already has all that its log can give.
 */
export const REPAIRED_PREFIX = 'repaired: ';

/** The text of the marker RESTORING if the member itself is restoring its backup. The marker is empty if a command is. */
export const OWN_RESTORE = 'at start';

const MAX_MARKER_BYTES = 1 << 20;
const UNREADABLE_TEXT = '(unreadable)';

export function dataFilesWhere(matches: (row: Row) => boolean): DataFile[] {
  return (Object.keys(DATA_FILES) as DataFile[]).filter((name) => matches(DATA_FILES[name]));
}

/** Whether a member may write to this name. Some file systems ignore case. */
export function isDataFile(name: string): boolean {
  const given = name.toLowerCase();
  const ownNames = Object.keys(DATA_FILES).map((own) => own.toLowerCase());
  return ownNames.some((own) => (own.endsWith('-') ? given.startsWith(own) : given === own || given === `${own}.tmp`));
}

export function dataPath(directory: string, name: DataFile): string {
  return `${directory}/${name}`;
}

export async function hasMarker(fs: FileSystem, directory: string, name: DataFile): Promise<boolean> {
  return (await fs.sizeOf(dataPath(directory, name))) !== undefined;
}

/** Returns undefined if the marker does not exist. One with a bad sector reads as garbage, like any corrupt one. */
export async function readMarker(fs: FileSystem, directory: string, name: DataFile): Promise<string | undefined> {
  if (!(await hasMarker(fs, directory, name))) return undefined;
  const bytes = await readUnlessBadSector(fs, dataPath(directory, name), MAX_MARKER_BYTES);
  return bytes === undefined ? UNREADABLE_TEXT : textOf(bytes);
}

/** Whether a member has begun to restore its backup into this directory (`restoring-start.ts`). */
export async function isRestoringItself(fs: FileSystem, directory: string): Promise<boolean> {
  return (await readMarker(fs, directory, 'RESTORING')) === OWN_RESTORE;
}

/** Returns the error for a marker whose `text` is not valid. A failed read says nothing about its contents. */
export function invalidMarker(path: string, text: string | undefined, remedy: string): ServerError {
  if (text !== UNREADABLE_TEXT) return new ServerError('corrupt', `${path} is corrupt or from a newer version: ${remedy}`);
  const advice = "check the disk and the kernel's log, and try again. If only this file keeps failing, it has a bad sector";
  return new ServerError('disk', `cannot read ${path}: input/output error; ${advice}: ${remedy}`);
}

/** The marker is replaced atomically, and is durable when the promise resolves. */
export function writeMarker(fs: FileSystem, directory: string, name: DataFile, text: string): Promise<void> {
  return writeFileAtomically(fs, directory, name, text);
}

/** Removes those of the markers that exist, durably. */
export async function removeMarkers(fs: FileSystem, directory: string, ...names: readonly DataFile[]): Promise<void> {
  for (const name of names) await removeIfExists(fs, dataPath(directory, name));
  await fs.syncDirectory(directory);
}
