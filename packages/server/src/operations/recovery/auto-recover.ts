// Automatic recovery from corruption. A member of a multi-member cluster that finds its files corrupt at startup
// fetches the data from its peers instead of refusing to start.
//
// Replication means that intact data exists elsewhere. The difficulty is to use it without violating Raft's assumption
// that a member never forgets a vote or an acknowledged entry. The remedy therefore depends on which part is corrupt:
// - The store (`db/`) is derived from the log, so it is replaced with a Raft snapshot from a peer. The Raft log is
//   kept, and with it the member's votes, acknowledged entries and ID.
// - A corrupt Raft log may have lost a vote or an acknowledged entry, so the member cannot safely keep its ID. It
//   replaces itself with a new member, as `--rejoin` does, which requires a majority without this member.
//
// Either way, the member's files stay until a peer's snapshot has passed its check (`replace-store.ts`), and are then
// set aside until the member serves again.
//
// A member that finds a corrupt store while running records that in the DAMAGED file and restarts, which leads here. If
// no peer can help, startup fails and the files are kept. A single-member cluster has no peers, and needs
// `offline-repair.ts` or a restore.
import { clusterId, hexId, logIndex, memberId, messageOf } from '@distrokv/base';
import type { Env, FileSystem } from '@distrokv/env';
import { verifyStore } from '@distrokv/lsm';
import type { ServerConfig } from '../../common/config/config.ts';
import { damagedPart, isUnreadableTable } from '../../common/files/corruption.ts';
import { REPAIRED_PREFIX, dataPath, hasMarker, readMarker, removeMarkers, writeMarker } from '../../common/files/data-files.ts';
import { DamageError, ServerError, messageIn } from '../../common/errors.ts';
import type { CheckedStore } from '../../data-dir/check-store.ts';
import { openDataDirectory } from '../../data-dir/data-directory.ts';
import { clearForNewMember, finishInstall } from '../../data-dir/install.ts';
import { readWitness } from '../../data-dir/witness.ts';
import { knownPeerUrls } from '../../consensus/membership/peers-file.ts';
import type { Borrow } from '../../consensus/peers/transport.ts';
import type { LogIdentity } from '../../consensus/raft-log/codec.ts';
import { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import { checkLogEnd, missingLog } from '../../data-dir/storage/missing-data.ts';
import { type Storage, type StorageOptions, openStorage } from '../../data-dir/storage/storage.ts';
import { type ReplaceOptions, replaceStoreFromPeer } from './replace-store.ts';
import { clearPart } from '../../data-dir/own-files.ts';
import type { Terms } from '../../common/terms.ts';

/** The prefix of the marker's text if an SSTable read failed with an I/O error, which may be transient. */
const READ_ERROR_PREFIX = 'unread: ';
const VERIFIED_AFTER_READ_ERROR = 'store passed checksum verification after an earlier read error';
/** Enough to repair the store, the log, and whatever a crash left of an earlier attempt. */
const MAX_REPAIRS = 3;
const MAX_REASON_CHARS = 1000;

/** Options for {@link openStorageWithRecovery}. */
export interface RecoveryOptions extends Omit<StorageOptions, 'join'> {
  /** Like `StorageOptions.join`, but takes the settings to join with. */
  readonly join: (config: ServerConfig) => Promise<LogIdentity>;
  /** Fetches a Raft snapshot from a peer. */
  readonly borrow: Borrow;
}

/**
 * Like `openStorage`, but recovers from corruption with the help of the member's peers.
 * @throws `ServerError`. If no peer can help, it has code `corrupt` and describes the original corruption.
 */
export async function openStorageWithRecovery(options: RecoveryOptions): Promise<Storage> {
  const { config, env, logger } = options;
  let corruption: DamageError | undefined;
  for (let repairs = 0; ; repairs++) {
    try {
      if (corruption !== undefined)
        await (corruption.part === 'db' ? replaceStore(options, corruption) : rejoinAsNewMember(options, corruption));
      await checkCorruptionMarker(options);
      return await openOrResumeRejoin(options);
    } catch (error) {
      if (!(error instanceof DamageError) || repairs === MAX_REPAIRS || !(await hasPeers(env, config))) throw error;
      const wasTransient = isUnreadableTable(error.cause) && (await isIntact(env, dataPath(config.dataDirectory, 'db')));
      corruption = wasTransient ? undefined : error;
      if (wasTransient) logger.warn(VERIFIED_AFTER_READ_ERROR, { reason: messageOf(error.cause) });
      else logger.error('data directory is corrupt; recovering from peers', { reason: error.message });
    }
  }
}

/**
 * Prepares the next start to recover from a runtime failure. If the store is corrupt, writes a marker that makes the
 * next start replace it. Returns false if the error is not corruption or the member has no peers.
 */
export async function recordCorruption(env: Env, config: ServerConfig, error: unknown): Promise<boolean> {
  const part = damagedPart(error);
  if (part === undefined || !(await hasPeers(env, config))) return false;
  const reason = `${isUnreadableTable(error) ? READ_ERROR_PREFIX : ''}${messageOf(error)}`;
  if (part === 'db') await writeMarker(env.fs, config.dataDirectory, 'DAMAGED', reason.slice(0, MAX_REASON_CHARS));
  return true;
}

/**
 * Throws `DamageError` if the DAMAGED file exists. If that only records a read error and the store now verifies, it is removed
 * instead.
 */
async function checkCorruptionMarker({ config, env, logger }: Pick<RecoveryOptions, 'config' | 'env' | 'logger'>): Promise<void> {
  const { fs } = env;
  const path = config.dataDirectory;
  // A committed installation replaces the store that the marker describes.
  if (await hasMarker(fs, path, 'INSTALL')) await withLock(env, path, () => Promise.resolve());
  const marker = await readMarker(fs, path, 'DAMAGED');
  if (marker === undefined) return;
  const db = dataPath(path, 'db');
  if (marker.startsWith(REPAIRED_PREFIX))
    throw new DamageError(
      'db',
      (terms) => `${db} was repaired without its peers, so it is served only after a start with ${terms.forceNewCluster}`,
    );
  const wasReadError = marker.startsWith(READ_ERROR_PREFIX);
  const reason = wasReadError ? marker.slice(READ_ERROR_PREFIX.length) : marker;
  if (!wasReadError || !(await isIntact(env, db)))
    throw new DamageError(
      'db',
      `${db} is corrupt, as detected earlier (${reason}); if this is the only member, run "distrokv repair ${path}"`,
    );
  await removeMarkers(fs, path, 'DAMAGED');
  logger.warn(VERIFIED_AFTER_READ_ERROR, { reason });
}

async function isIntact(env: Env, directory: string): Promise<boolean> {
  try {
    return (await verifyStore(env, directory, { checksumsOnly: true })).faults.length === 0;
  } catch {
    return false;
  }
}

/**
 * Whether there are peers to recover from. A member that is known to be alone has none, even if `--initial-cluster` lists some:
 * after `--force-new-cluster`, those are its former members, whose data it must not take.
 */
async function hasPeers(env: Env, config: ServerConfig): Promise<boolean> {
  const path = config.dataDirectory;
  if ((await readWitness(env.fs, path, undefined))?.members === 1 && !(await readMarker(env.fs, path, 'PEERS'))) return false;
  return (await knownPeerUrls(env, config)).length > 0;
}

/** Locks the data directory, finishes any installation, and runs `work`. */
async function withLock(env: Env, path: string, work: () => Promise<void>): Promise<void> {
  const directory = await openDataDirectory(env.fs, path);
  try {
    await finishInstall(env.fs, path);
    await work();
  } finally {
    await directory.release();
  }
}

/** Replaces the store with a peer's, and keeps the member's ID and votes. */
function replaceStore(options: RecoveryOptions, cause: DamageError): Promise<void> {
  const { config, env, logger } = options;
  const path = config.dataDirectory;
  return withLock(env, path, async () => {
    const log = await RaftLog.open({ env, logger, directory: dataPath(path, 'raft'), identity: missingLog(path), onFatal: () => {} });
    await log.close();
    const { identity, hardState } = log;
    checkLogEnd(log, (await readWitness(env.fs, path, identity))?.index ?? 0, path);
    const installationOf: ReplaceOptions['installationOf'] = ({ index, term }) => ({
      replaces: 'store',
      log: log.termAt(index) === term ? 'keep' : { identity, hardState },
    });
    const fetch = (hasOwnData: boolean): Promise<CheckedStore | 'no-room'> =>
      replaceStoreFromPeer({ ...options, cause, identity, minIndex: logIndex(log.firstIndex() - 1), installationOf, hasOwnData });
    if ((await fetch(true)) === 'no-room') {
      await writeMarker(env.fs, path, 'DAMAGED', 'it was deleted to make room for a snapshot');
      await clearPart(env.fs, path, 'db');
      await fetch(false);
    }
    logger.warn('replaced the corrupt store with a snapshot from a peer');
  });
}

/** Opens the storage. If a rejoin is in progress, initializes the directory with the new member's identity. */
async function openOrResumeRejoin({ join, ...options }: RecoveryOptions): Promise<Storage> {
  const { config, env } = options;
  const { fs } = env;
  const path = config.dataDirectory;
  const newIdentity = await readRejoinMarker(fs, path);
  if (newIdentity === undefined) return openStorage({ ...options, join: () => join(config) });
  // Without VERSION, the new member has not completed its first start. With it, the marker is a leftover.
  if (!(await hasMarker(fs, path, 'VERSION')))
    return openStorage({ ...options, config: withRejoin(config), join: () => Promise.resolve(newIdentity) });
  await removeMarkers(fs, path, 'REBORN');
  return openStorage({ ...options, join: () => join(config) });
}

const withRejoin = (config: ServerConfig): ServerConfig => ({ ...config, initialClusterState: 'existing', rejoin: true });

/**
 * Returns the new identity of a rejoin in progress, which the file REBORN holds as the cluster ID and the member ID in hexadecimal.
 * Without an intact file, there is nothing to resume.
 */
async function readRejoinMarker(fs: FileSystem, path: string): Promise<LogIdentity | undefined> {
  const [, cluster, member] = /^([0-9a-f]{1,16}) ([0-9a-f]{1,16})$/.exec((await readMarker(fs, path, 'REBORN')) ?? '') ?? [];
  return cluster === undefined ? undefined : { clusterId: clusterId(BigInt(`0x${cluster}`)), memberId: memberId(BigInt(`0x${member}`)) };
}

/** Asks the cluster to replace this member with a new one, which starts from a peer's snapshot. */
async function rejoinAsNewMember(options: RecoveryOptions, cause: DamageError): Promise<void> {
  const { config, env, join } = options;
  const path = config.dataDirectory;
  let identity: LogIdentity;
  try {
    identity = await join(withRejoin(config));
  } catch (error) {
    const remedy = (terms: Terms): string =>
      `start this member again when the others have a quorum; if they cannot form one, start a member with intact files with ${terms.forceNewCluster}; ` +
      `only if there is none, run "distrokv lsm repair ${path}" and force this one`;
    throw new ServerError(
      'corrupt',
      (terms) => `${messageIn(terms, cause)}; automatic rejoin as a new member failed: ${messageIn(terms, error)}; ${remedy(terms)}`,
      {
        cause,
      },
    );
  }
  await withLock(env, path, async () => {
    const installationOf: ReplaceOptions['installationOf'] = () => ({ replaces: 'member', log: { identity } });
    const result = await replaceStoreFromPeer({ ...options, cause, identity, minIndex: logIndex(0), installationOf, hasOwnData: true });
    if (result !== 'no-room') return;
    await writeMarker(env.fs, path, 'REBORN', `${hexId(identity.clusterId)} ${hexId(identity.memberId)}`);
    await clearForNewMember(env.fs, path, 'REBORN');
  });
}
