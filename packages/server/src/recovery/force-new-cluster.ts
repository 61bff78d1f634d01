// Implements `--force-new-cluster`: after a permanent loss of quorum, one surviving member continues as a single-member
// cluster.
//
// The store first applies every entry in the log, including those not known to be committed, because the lost members
// may have acknowledged them to clients. The member then gets a new cluster UUID, so that members of the old cluster
// are rejected if they return.
import { type LogIndex, hex, logIndex, memberId, term } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import { type Engine, verifyStore } from '@distrokv/lsm';
import { Store, openStoreEngine } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { configurationOf, encodeConfiguration } from '@distrokv/raft';
import { encodeTimeline, timelineOf } from '../data-dir/timeline-record.ts';
import type { ServerConfig } from '../common/config.ts';
import { type DataDirectory, asServerError, hasStartedBefore, openDataDirectory } from '../data-dir/data-directory.ts';
import { ServerError } from '../common/errors.ts';
import { removeTree, writeFileAtomically } from '../common/files.ts';
import { type LogSalvage, salvageRaftLog } from '../raft-log/salvage.ts';
import { type InstallOptions, beginInstall, finishInstall, incomingDb, incomingDirectory } from '../data-dir/install.ts';
import { cloneStore, contiguousEntries, preserveFiles } from './offline-repair.ts';
import { replay } from '../data-dir/replay.ts';

/**
 * A marker file that records an earlier use of the flag. If the flag is left in place by mistake, it must not remove
 * members that were added since.
 */
const FORCED_FILE = 'FORCED';
const UUID_BYTES = 16;

interface ForceOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
}

/**
 * Rewrites the data directory as a single-member cluster. Call it before the member starts. Throws `ServerError`, in
 * which case the existing data is unchanged.
 */
export async function forceNewCluster({ env, logger, config }: ForceOptions): Promise<void> {
  const { fs } = env;
  const path = config.dataDirectory;
  if (!(await hasStartedBefore(fs, path)))
    throw new ServerError('invalid-config', `force-new-cluster: ${path} has no data to create a cluster from: remove the flag`);
  const directory = await openDataDirectory(fs, path);
  try {
    await finishInstall(fs, path);
    const state = await buildSingleMemberStore({ env, logger, config }, directory);
    if (state === undefined) return logger.warn('force-new-cluster: this is already a single-member cluster: remove the flag');
    await verifyNewStore(env, path);
    const keptIn = await preserveFiles(env, path);
    await writeFileAtomically(fs, path, FORCED_FILE, 'once\n');
    await beginInstall({ env, logger, dataDirectory: path, ...state });
    await finishInstall(fs, path);
    logger.warn('forced a new single-member cluster; writes that only the other members had are lost', { entry: state.index - 1, keptIn });
  } catch (error) {
    throw asServerError(error, path);
  } finally {
    await directory.release();
  }
}

/** The operator is about to empty the other survivors, which may have the only intact copy. */
async function verifyNewStore(env: Env, path: string): Promise<void> {
  const [fault] = (await verifyStore(env, incomingDb(path), { checksumsOnly: true })).faults;
  if (fault === undefined) return;
  await removeTree(env.fs, incomingDirectory(path));
  throw new ServerError(
    'corrupt',
    `force-new-cluster: ${path}/db is corrupt (${fault.what}): nothing was changed; use another survivor or a backup, or run "distrokv lsm repair ${path}" first`,
  );
}

type SingleMemberState = Pick<InstallOptions, 'identity' | 'hardState' | 'index' | 'term'>;

/**
 * Builds the new store in the staging directory for incoming snapshots. Returns undefined if the cluster already has
 * only one member.
 */
async function buildSingleMemberStore({ env, config }: ForceOptions, { db, raft }: DataDirectory): Promise<SingleMemberState | undefined> {
  const path = config.dataDirectory;
  await cloneStore(env, db, incomingDb(path));
  const engine = await openStoreEngine({ env, directory: incomingDb(path), directoryIsLocked: true });
  let state: SingleMemberState | undefined;
  try {
    state = await removeOtherMembers({ env, config }, engine, (applied) => salvageRaftLog(env.fs, raft, applied));
    return state;
  } finally {
    await engine.close();
    if (state === undefined) await removeTree(env.fs, incomingDirectory(path));
  }
}

async function removeOtherMembers(
  { env, config }: Pick<ForceOptions, 'env' | 'config'>,
  engine: Engine,
  salvageAfter: (applied: LogIndex) => Promise<LogSalvage>,
): Promise<SingleMemberState | undefined> {
  const store = new Store(engine);
  const { identity, hardState, entries } = await salvageAfter(store.state.appliedIndex);
  await replay(env, store, contiguousEntries({ entries }, store.state.appliedIndex));
  const self = store.members.find(({ id }) => id === identity?.memberId);
  if (identity === undefined || self === undefined)
    throw new ServerError(
      'corrupt',
      `${config.dataDirectory}: cannot determine which member this data directory belongs to: restore the cluster from a snapshot or backup instead`,
    );
  if (store.members.length === 1) return undefined;
  if ((await env.fs.sizeOf(`${config.dataDirectory}/${FORCED_FILE}`)) !== undefined)
    throw new ServerError(
      'invalid-config',
      `force-new-cluster: already used on this data directory, and members have been added since: remove the flag; if quorum is lost again, remove ${config.dataDirectory}/${FORCED_FILE} first`,
    );
  const { appliedIndex, appliedTerm } = store.state;
  const index = logIndex(appliedIndex + 1);
  const newTerm = term(Math.max(hardState.term, appliedTerm) + 1);
  const id = memberId(self.id);
  const peerURLs = config.initialAdvertisePeerUrls.map(({ text }) => text);
  const configuration = encodeConfiguration(configurationOf([id], [], new Map([[id, peerURLs]])));
  const oldTimeline = timelineOf(store);
  // A cluster without a timeline ID has no backups of its own, so its parent is inherited.
  const parent = oldTimeline.id === undefined ? oldTimeline.parent : { id: oldTimeline.id, index: appliedIndex };
  const uuid = env.random.bytes(UUID_BYTES);
  store.cluster.setTimeline(encodeTimeline({ id: hex(uuid), origin: 'forced-new-cluster', parent }));
  store.cluster.setUuid(uuid);
  store.setMembership({ index, configuration }, [pb.Member.create({ id, peerURLs })]);
  await store.commit(index, newTerm);
  await engine.flush();
  return { identity, hardState: { term: newTerm, vote: undefined, commit: index }, index, term: newTerm };
}
