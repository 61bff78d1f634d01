// Installs a store in a data directory. Raft snapshots, rejoins, repairs, forced clusters, restores and migrations all
// end here, and nothing else replaces `db/` or `raft/`.
//
// Invariants:
//
// 1. Only a store that has passed `checkStore` is installed.
// 2. The old data is set aside first (`set-aside.ts`).
// 3. A crash at any point leaves either the old state intact, or an installation that the next start finishes.
//
// Two directories cannot be replaced atomically, so a marker file commits the member to the change:
//
// 1. `snapshot.in/db` and `snapshot.in/raft` are made complete and durable, and the old data is set aside.
// 2. The file INSTALL is written. This is the commit point.
// 3. `db/` and `raft/` are emptied, and the staged files are hard-linked into them. This step can be repeated.
// 4. The ID file is removed, so that no transfer resumes on files that now belong to the engine. Then INSTALL is
//    removed, and then `snapshot.in`.
//
// A directory without VERSION is not a member's yet, and has nothing to lose. There, writing VERSION is the commit point.
import { type MemberId, term } from '@distrokv/base';
import { type Env, type FileSystem, silentLogger } from '@distrokv/env';
import type { HardState } from '@distrokv/raft';
import {
  type DataFile,
  type Replacement,
  dataFilesWhere,
  dataPath,
  hasMarker,
  removeMarkers,
  writeMarker,
} from '../common/files/data-files.ts';
import { ServerError } from '../common/errors.ts';
import { isDirectory, linkOrCopy, listDirectory, removeTree } from '../common/files/files.ts';
import type { LogIdentity } from '../consensus/raft-log/codec.ts';
import { RaftLog } from '../consensus/raft-log/raft-log.ts';
import type { CheckedStore } from './check-store.ts';
import { raiseVersion } from './data-directory.ts';
import { keepForOperator, keepUntilServing } from './set-aside.ts';
import { ID_FILE, MANIFEST, stagedStore, stagingDirectory } from './staging.ts';
import { clearPart, linkPart } from './own-files.ts';

const DIRECTORIES = ['db', 'raft'] as const;
/** These describe the store, so they change at the same moment as it does. Other markers are removed beforehand. */
const MARKERS_OF_STORE = dataFilesWhere(({ endsWith }) => endsWith?.includes('store') === true);

export interface Installation {
  readonly env: Env;
  /** The caller must have it to itself, with the store and the log closed. */
  readonly dataDirectory: string;
  /** The result of checking the staged store. */
  readonly store: CheckedStore;
  readonly replaces: Replacement;
  /**
   * The new log, which starts after the store's last entry. A member that keeps its ID must pass its hard state, because
   * its term and vote have to survive. `keep` keeps the existing log.
   */
  readonly log: { readonly identity: LogIdentity; readonly hardState?: HardState } | 'keep';
  /** The old data is kept until that member serves, or until an operator deletes it. */
  readonly keepsOldDataFor: MemberId | 'operator';
  /** Markers that appear together with the store. */
  readonly markers?: Readonly<Partial<Record<DataFile, string>>>;
}

/** Installs the staged store. In a new directory, `beforeVersion` runs when everything but VERSION is in place. */
export async function install(installation: Installation, beforeVersion?: () => Promise<void>): Promise<void> {
  const { env, dataDirectory, store } = installation;
  if (await hasMarker(env.fs, dataDirectory, 'VERSION')) {
    await commitInstall(installation);
    return finishInstall(env.fs, dataDirectory);
  }
  await completeStaging(installation);
  await moveIntoPlace(env.fs, dataDirectory);
  await removeTree(env.fs, stagingDirectory(dataDirectory));
  await beforeVersion?.();
  await raiseVersion(env.fs, dataDirectory, store.level);
}

/** Performs steps 1 and 2 in a member's directory. Opening the directory's storage performs the rest. */
export async function commitInstall(installation: Installation): Promise<void> {
  const { env, dataDirectory, store, replaces, keepsOldDataFor } = installation;
  const { fs } = env;
  await completeStaging(installation);
  if (keepsOldDataFor === 'operator') await keepForOperator(fs, dataDirectory);
  else await keepUntilServing(fs, dataDirectory, keepsOldDataFor, replaces !== 'store');
  await raiseVersion(fs, dataDirectory, store.level);
  // Earlier releases continue with step 3 when they read this word.
  await writeMarker(fs, dataDirectory, 'INSTALL', 'clear');
}

async function completeStaging({ env, dataDirectory, store, replaces, log, markers = {} }: Installation): Promise<void> {
  const { fs } = env;
  const staging = stagingDirectory(dataDirectory);
  const directory = dataPath(staging, 'raft');
  await removeTree(fs, directory);
  if (log === 'keep') await linkPart(fs, dataDirectory, staging, 'raft');
  else {
    const { identity, hardState: old = { term: term(0), vote: undefined } } = log;
    const hardState = { ...(old.term < store.term ? { term: store.term, vote: undefined } : old), commit: store.index };
    const start = { previousIndex: store.index, previousTerm: store.term, hardState };
    await (await RaftLog.open({ env, logger: silentLogger, directory, identity, start, onFatal: () => {} })).close();
  }
  for (const [name, text] of Object.entries(markers)) await writeMarker(fs, staging, name as DataFile, text);
  await fs.syncDirectory(stagedStore(dataDirectory));
  await fs.syncDirectory(staging);
  const ended = markersEndedBy(replaces).filter((name) => !MARKERS_OF_STORE.includes(name));
  if (ended.length > 0) await removeMarkers(fs, dataDirectory, ...ended);
}

function markersEndedBy(replacement: Replacement): DataFile[] {
  return dataFilesWhere(({ endsWith }) => endsWith?.includes(replacement) === true);
}

/** Performs steps 3 and 4 if an installation has been committed. Throws `ServerError` if its files are gone. */
export async function finishInstall(fs: FileSystem, dataDirectory: string): Promise<void> {
  if (!(await hasMarker(fs, dataDirectory, 'INSTALL'))) return;
  const staging = stagingDirectory(dataDirectory);
  if ((await fs.sizeOf(`${stagedStore(dataDirectory)}/${MANIFEST}`)) === undefined || !(await isDirectory(fs, dataPath(staging, 'raft'))))
    throw new ServerError(
      'corrupt',
      `${staging} is incomplete, so the store that it holds cannot be installed: nothing was changed; remove ${dataPath(dataDirectory, 'INSTALL')} and try again`,
    );
  await moveIntoPlace(fs, dataDirectory);
  await removeMarkers(fs, dataDirectory, 'INSTALL');
  await removeTree(fs, staging);
}

async function moveIntoPlace(fs: FileSystem, dataDirectory: string): Promise<void> {
  const staging = stagingDirectory(dataDirectory);
  // The directories are emptied rather than removed, because `raft` may be a link to `--wal-dir`.
  for (const name of DIRECTORIES) {
    await clearPart(fs, dataDirectory, name);
    await linkPart(fs, staging, dataDirectory, name);
  }
  const staged = await listDirectory(fs, staging);
  const markers = dataFilesWhere(({ kind }) => kind === 'marker').filter((name) => staged.includes(name));
  await removeMarkers(fs, dataDirectory, ...MARKERS_OF_STORE, ...markers);
  for (const name of markers) await linkOrCopy(fs, dataPath(staging, name), dataPath(dataDirectory, name));
  if (markers.length > 0) await fs.syncDirectory(dataDirectory);
  if (!staged.includes(ID_FILE)) return;
  await fs.removeFile(`${staging}/${ID_FILE}`);
  await fs.syncDirectory(staging);
}

/**
 * Empties a directory for a new member that has no store yet. The caller must have set the old data aside, or have seen
 * a peer's verified store. `successor` is the marker that names the new member. It stays, and shows the next start that
 * whatever a crash leaves here is obsolete.
 */
export async function clearForNewMember(fs: FileSystem, dataDirectory: string, successor: 'REBORN' | 'NEXT_ID'): Promise<void> {
  await removeMarkers(fs, dataDirectory, 'VERSION');
  await removeMarkers(fs, dataDirectory, 'INSTALL', ...markersEndedBy('member').filter((name) => name !== successor));
  for (const name of DIRECTORIES) await clearPart(fs, dataDirectory, name);
}
