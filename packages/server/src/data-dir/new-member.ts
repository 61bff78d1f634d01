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
import { type Env, type FileSystem, silentLogger } from '@distrokv/env';
import type { LoadedState } from '@distrokv/mvcc';
import { type ServerConfig, checkFirstStart } from '../common/config.ts';
import { versionText } from './data-directory.ts';
import { ServerError } from '../common/errors.ts';
import { adoptListedUrls } from '../common/peer-urls.ts';
import { isDirectory, listDirectory, removeIfExists, removeTree, writeFileAtomically } from '../common/files.ts';
import { RESTORING, STANDBY, STANDBY_RECORD } from './foreign-files.ts';
import { bootstrapOf } from './identity.ts';
import type { LogIdentity } from '../raft-log/codec.ts';
import { RaftLog } from '../raft-log/raft-log.ts';
import { openWalDirectory } from './wal-directory.ts';

export const FIRST_INDEX: LogIndex = logIndex(1);
export const FIRST_TERM: Term = term(1);
const UUID_BYTES = 16;

/** The options that all kinds of restore share. */
export interface NewMemberOptions {
  readonly env: Env;
  /** The settings with which the restored member will be started. */
  readonly member: Pick<
    ServerConfig,
    'name' | 'dataDirectory' | 'walDirectory' | 'initialCluster' | 'initialClusterToken' | 'initialAdvertisePeerUrls'
  >;
  /**
   * Advances the revision by this amount and marks all earlier history as compacted. Use it so that clients that saw
   * revisions newer than the restored data never see those revisions again with different contents.
   * @defaultValue 0
   */
  readonly bumpRevision?: number;
}

/**
 * The ID of a restored member, and the revision at which its cluster starts.
 *
 * @internal
 */
export interface Restored {
  readonly memberId: MemberId;
  readonly revision: number;
}

/** The membership, UUID and log position that the store of a new cluster starts with. */
export type InitialClusterState = Pick<LoadedState, 'members' | 'clusterUuid' | 'index' | 'term'>;

export interface PopulatedStore {
  /** The revision at which the new cluster starts. */
  readonly revision: number;
  /** The feature level that is required to read the store. */
  readonly level: number;
}

/**
 * Creates a member's data directory. `populate` builds the store in `db`. It gets the initial cluster state by calling
 * its argument with a hash of the data, from which the UUID is derived.
 *
 * Throws `ServerError` or `FsError`, and propagates errors from `populate`. A failure removes everything that was
 * written.
 */
export async function createMemberDirectory<T extends PopulatedStore>(
  options: NewMemberOptions,
  populate: (initialState: (data: Uint8Array) => InitialClusterState) => Promise<T>,
): Promise<Restored & Omit<T, 'level'>> {
  const { env, member } = options;
  const { fs } = env;
  const { dataDirectory } = member;
  const { identity, initialState } = await planMember(options);
  checkEmpty(dataDirectory, await listDirectory(fs, dataDirectory));
  const existed = await isDirectory(fs, dataDirectory);
  await fs.makeDirectory(dataDirectory);
  // If two restores race for one directory, the second fails here without changing anything.
  await (await fs.open(`${dataDirectory}/${RESTORING}`, 'create')).close();
  await fs.syncDirectory(dataDirectory);
  try {
    const { level, ...populated } = await populate(initialState);
    await createMemberLog(options, identity);
    await writeFileAtomically(fs, dataDirectory, 'VERSION', versionText(level));
    await fs.removeFile(`${dataDirectory}/${RESTORING}`);
    return { ...populated, memberId: identity.memberId };
  } catch (error) {
    // If the cleanup fails, the RESTORING file remains and keeps a server from starting.
    await cleanUp(fs, dataDirectory, existed).catch(() => {});
    throw error;
  }
}

/** Validates the settings of a new member, and derives its identity. Throws `ServerError` with code `invalid-config`. */
export async function planMember({ env, member, bumpRevision }: NewMemberOptions): Promise<{
  readonly identity: LogIdentity;
  readonly initialState: (data: Uint8Array) => InitialClusterState;
}> {
  checkFirstStart(await adoptListedUrls(env.net, member));
  const { identity, members } = bootstrapOf(member);
  return {
    identity,
    initialState: (data) => ({ members, clusterUuid: uuidOf(identity, data, bumpRevision), index: FIRST_INDEX, term: FIRST_TERM }),
  };
}

/** Like `createLog`, but honors the member's `walDirectory`. */
export async function createMemberLog({ env, member }: NewMemberOptions, identity: LogIdentity): Promise<void> {
  const wal = await openWalDirectory(env.fs, member.dataDirectory, member.walDirectory, {});
  try {
    await createLog(env, member.dataDirectory, identity);
  } finally {
    await wal?.lock.release();
  }
}

/** Throws `ServerError` with code `foreign-data` unless `names`, the contents of the directory, is empty. */
export function checkEmpty(directory: string, names: readonly string[]): void {
  const directoryError = (reason: string): ServerError => new ServerError('foreign-data', `data-dir: ${directory} ${reason}`);
  if (names.includes(STANDBY) || names.includes(STANDBY_RECORD))
    throw directoryError('is a standby: continue it with --follow, or choose a new directory');
  if (names.includes(RESTORING)) throw directoryError('contains an unfinished restore: if no restore is running, remove the directory');
  if (names.length > 0) throw directoryError('is not empty; nothing was changed: choose a new directory');
}

/** Returns the directory to its previous state. The RESTORING file, which marks it as unusable, is removed last. */
async function cleanUp(fs: FileSystem, directory: string, existed: boolean): Promise<void> {
  for (const name of ['VERSION', 'VERSION.tmp']) await removeIfExists(fs, `${directory}/${name}`);
  for (const name of ['db', 'raft', 'tables', 'LOCK']) await removeTree(fs, `${directory}/${name}`);
  await fs.removeFile(`${directory}/${RESTORING}`);
  if (!existed) await fs.removeDirectory(directory);
}

/**
 * Derives the cluster UUID. It is equal on all members restored from the same data with the same settings, and
 * different for any other cluster.
 */
function uuidOf({ clusterId }: LogIdentity, data: Uint8Array, bumpRevision = 0): Uint8Array {
  return createHash('sha256').update(data).update(`${clusterId} ${bumpRevision}`).digest().subarray(0, UUID_BYTES);
}

/** Creates the empty Raft log of a store whose applied index is `FIRST_INDEX`. */
export async function createLog(env: Env, dataDirectory: string, identity: LogIdentity): Promise<void> {
  const hardState = { term: FIRST_TERM, vote: undefined, commit: FIRST_INDEX };
  const start = { previousIndex: FIRST_INDEX, previousTerm: FIRST_TERM, hardState };
  const log = await RaftLog.open({ env, logger: silentLogger, directory: `${dataDirectory}/raft`, identity, start, onFatal: () => {} });
  await log.close();
}
