// Creates the data directory of a restored member. Both etcd snapshot restore and point-in-time restore use it.
//
// All members of the new cluster are restored from the same data with the same cluster settings, so they start with
// identical stores. Their Raft log starts after entry 1, which the restored store stands in for. A member that joins
// without the data lacks that entry, so the leader sends it a Raft snapshot.
//
// While the restore runs, the directory contains a RESTORING file and no VERSION file, and a server refuses to start in
// it. VERSION is written last.
import { createHash } from 'node:crypto';
import { type LogIndex, type MemberId, type Term, logIndex, term } from '@distrokv/base';
import type { Env, FileSystem } from '@distrokv/env';
import type { LoadedState } from '@distrokv/mvcc';
import { checkFirstStart } from '../common/config/config-checks.ts';
import type { ServerConfig } from '../common/config/config.ts';
import { type DataFile, dataFilesWhere, dataPath, removeMarkers } from '../common/files/data-files.ts';
import { ServerError } from '../common/errors.ts';
import { isDirectory, removeIfExists, removeTree } from '../common/files/files.ts';
import { adoptListedUrls } from '../common/config/peer-urls.ts';
import type { LogIdentity } from '../consensus/raft-log/codec.ts';
import { type CheckedStore, checkStore } from './check-store.ts';
import { UNFINISHED_RESTORE_ADVICE, listContents } from './foreign-files.ts';
import { bootstrapOf } from './identity.ts';
import { install } from './install.ts';
import { type RevisionOptions, UUID_BYTES, raiseOf } from './new-history.ts';
import { stagedStore } from './staging.ts';
import { openWalDirectory } from './wal-directory.ts';

export const FIRST_INDEX: LogIndex = logIndex(1);
export const FIRST_TERM: Term = term(1);

/** The options that all kinds of restore share. */
export interface NewMemberOptions extends RevisionOptions {
  readonly env: Env;
  /** The settings with which the restored member will be started. */
  readonly member: Pick<
    ServerConfig,
    'name' | 'dataDirectory' | 'walDirectory' | 'initialCluster' | 'initialClusterToken' | 'initialAdvertisePeerUrls'
  >;
}

/** The ID of a restored member, and the revision of its data. */
export interface Restored {
  readonly memberId: MemberId;
  readonly revision: number;
}

/** The membership, UUID and log position that the store of a new cluster starts with. */
export type InitialClusterState = Pick<LoadedState, 'members' | 'clusterUuid' | 'index' | 'term'>;

/**
 * Creates a member's data directory. `populate` builds the store in the directory that it is given, and returns the
 * revision of the data. It gets the initial cluster state by calling `initialState` with a hash of the
 * data, from which the UUID is derived. If it has verified the checksums of files, it adds their names and sizes to
 * `verified`. `remedy` says what to do if the store then fails its check.
 *
 * Throws `ServerError` or `FsError`, and propagates errors from `populate`. A failure removes everything that was
 * written.
 */
export async function createMemberDirectory(
  options: NewMemberOptions,
  remedy: string,
  populate: (directory: string, initialState: (data: Uint8Array) => InitialClusterState, verified: Map<string, number>) => Promise<number>,
): Promise<Restored> {
  const { env, member } = options;
  const { fs } = env;
  const { dataDirectory } = member;
  const { identity, initialState } = await planMember(options);
  checkEmpty(dataDirectory, await listContents(fs, dataDirectory));
  const existed = await isDirectory(fs, dataDirectory);
  await fs.makeDirectory(dataDirectory);
  // If two restores race for one directory, the second fails here without changing anything.
  await (await fs.open(dataPath(dataDirectory, 'RESTORING'), 'create')).close();
  await fs.syncDirectory(dataDirectory);
  try {
    const stateOf = (data: Uint8Array): InitialClusterState => {
      const state = initialState(data);
      // A sole member need not agree with others, so a random UUID can tell two restores of one backup apart.
      return state.members.length === 1 ? { ...state, clusterUuid: env.random.bytes(UUID_BYTES) } : state;
    };
    const verified = new Map<string, number>();
    const revision = await populate(stagedStore(dataDirectory), stateOf, verified);
    await installNewMember(options, identity, await checkStore(env, dataDirectory, { remedy, verified }));
    await fs.removeFile(dataPath(dataDirectory, 'RESTORING'));
    return { revision, memberId: identity.memberId };
  } catch (error) {
    // If the cleanup fails, the RESTORING file remains and keeps a server from starting.
    await cleanUp(fs, dataDirectory, existed).catch(() => {});
    throw error;
  }
}

/** Validates the settings of a new member, and derives its identity. Throws `ServerError` with code `invalid-config`. */
export async function planMember({ env, member, ...revisions }: NewMemberOptions): Promise<{
  readonly identity: LogIdentity;
  readonly initialState: (data: Uint8Array) => InitialClusterState;
}> {
  checkFirstStart(await adoptListedUrls(env.net, member));
  const { identity, members } = bootstrapOf(member);
  return {
    identity,
    initialState: (data) => ({ members, clusterUuid: uuidOf(identity, data, revisions), index: FIRST_INDEX, term: FIRST_TERM }),
  };
}

/** Like `install`, in a directory that has no VERSION file. It honors the member's `walDirectory`. */
export async function installNewMember(
  { env, member: { dataDirectory, walDirectory } }: NewMemberOptions,
  identity: LogIdentity,
  store: CheckedStore,
  beforeVersion?: () => Promise<void>,
): Promise<void> {
  const wal = await openWalDirectory(env.fs, dataDirectory, walDirectory, {});
  try {
    await install({ env, dataDirectory, store, replaces: 'cluster', log: { identity }, keepsOldDataFor: 'operator' }, beforeVersion);
  } finally {
    await wal?.lock.release();
  }
}

/** Throws `ServerError` with code `foreign-data` unless `names`, which come from `listContents`, is empty. */
export function checkEmpty(directory: string, names: readonly string[]): void {
  const directoryError = (reason: string): ServerError => new ServerError('foreign-data', `data-dir: ${directory} ${reason}`);
  const has = (name: DataFile): boolean => names.includes(name);
  if (has('STANDBY') || has('STANDBY.json')) throw directoryError('is a standby: continue it with --follow, or choose a new directory');
  if (has('RESTORING')) throw directoryError(`contains an unfinished restore: ${UNFINISHED_RESTORE_ADVICE}`);
  if (names.length > 0) throw directoryError('is not empty; nothing was changed: choose a new directory');
}

/** Returns the directory to its previous state. The RESTORING file, which marks it as unusable, is removed last. */
async function cleanUp(fs: FileSystem, directory: string, existed: boolean): Promise<void> {
  const markers = dataFilesWhere(({ kind }) => kind === 'marker').filter((name) => name !== 'RESTORING');
  await removeMarkers(fs, directory, ...markers);
  for (const name of markers) await removeIfExists(fs, `${dataPath(directory, name)}.tmp`);
  // A restore writes nothing of the kind `other`, and an empty directory may hold some of it.
  for (const name of dataFilesWhere(({ kind }) => kind !== 'marker' && kind !== 'other')) await removeTree(fs, dataPath(directory, name));
  await fs.removeFile(dataPath(directory, 'RESTORING'));
  if (!existed) await removeTree(fs, directory, () => false);
}

/**
 * Derives the cluster UUID. It is equal on all members restored from the same data with the same settings, and
 * different for any other cluster.
 */
function uuidOf({ clusterId }: LogIdentity, data: Uint8Array, revisions: RevisionOptions): Uint8Array {
  const raise = raiseOf(revisions);
  const settings = raise === undefined ? '0' : `raised ${raise.bump} ${raise.compacts}`;
  return createHash('sha256').update(data).update(`${clusterId} ${settings}`).digest().subarray(0, UUID_BYTES);
}
