// Automatic recovery from corruption. A member of a multi-member cluster that finds its files corrupt at startup
// fetches the data from its peers instead of refusing to start.
//
// Replication means that intact data exists elsewhere. The difficulty is to use it without violating Raft's assumption
// that a member never forgets a vote or an acknowledged entry. The remedy therefore depends on which part is corrupt:
// - The store (`db/`) is derived from the log, so it is replaced with a Raft snapshot from a peer. The Raft log is
//   kept, and with it the member's votes, acknowledged entries and ID.
// - A corrupt Raft log may have lost a vote or an acknowledged entry, so the member cannot safely keep its ID. It
//   replaces itself with a new member, as `--rejoin` does. Nothing is removed locally until the cluster has committed
//   that change, which requires a majority without this member.
//
// A member that finds a corrupt store while running records that in the DAMAGED file and restarts, which leads here. If
// no peer can help, startup fails and the files are kept. A single-member cluster has no peers, and needs
// `offline-repair.ts` or a restore.
import { clusterId, fromUtf8, hexId, logIndex, memberId, messageOf } from '@distrokv/base';
import type { Env, FileSystem } from '@distrokv/env';
import { verifyStore } from '@distrokv/lsm';
import type { ServerConfig } from '../common/config.ts';
import { openDataDirectory } from '../data-dir/data-directory.ts';
import { DamageError, ServerError } from '../common/errors.ts';
import { emptyDirectory, removeIfExists, removeTree, writeFileAtomically } from '../common/files.ts';
import { targetsOf } from '../peers/address.ts';
import type { LogIdentity } from '../raft-log/codec.ts';
import { RaftLog } from '../raft-log/raft-log.ts';
import { beginInstall, finishInstall } from '../data-dir/install.ts';
import { type ReceivedSnapshot, SnapshotReceiver } from '../snapshot/receiver.ts';
import { type Storage, type StorageOptions, openStorage } from '../storage/storage.ts';
import type { Borrow } from '../peers/transport.ts';
import { damagedPart, isUnreadableTable } from '../common/corruption.ts';
import { knownPeerUrls } from '../membership/peers-file.ts';

export const CORRUPTION_MARKER = 'DAMAGED';
/** The prefix of the marker's text if an SSTable read failed with an I/O error, which may be transient. */
const READ_ERROR_PREFIX = 'unread: ';
/**
 * A file that holds the cluster ID and the new member ID during a rejoin. It exists from the time the old identity is
 * abandoned until the new member has started, so that a crash in between can be resumed.
 */
export const REJOIN_MARKER = 'REBORN';
const ROUNDS = 10;
const RETRY_DELAY_MS = 1000;
/** Enough to repair the store, the log, and whatever a crash left of an earlier attempt. */
const MAX_REPAIRS = 3;

/**
 * Options for {@link openStorageWithRecovery}.
 * @internal
 */
export interface RecoveryOptions extends Omit<StorageOptions, 'join'> {
  /** Like `StorageOptions.join`, but takes the settings to join with. */
  readonly join: (config: ServerConfig) => Promise<LogIdentity>;
  /** Fetches a Raft snapshot from a peer. */
  readonly borrow: Borrow;
}

/**
 * Like `openStorage`, but recovers from corruption with the help of the member's peers.
 * @throws `ServerError`. If no peer can help, it has code `corrupt` and describes the original corruption.
 * @internal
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
      corruption = error;
      logger.error('data directory is corrupt; recovering from peers', { reason: error.message });
    }
  }
}

/**
 * Prepares the next start to recover from a runtime failure. If the store is corrupt, writes a marker that makes the
 * next start replace it. Returns false if the error is not corruption or the member has no peers.
 * @internal
 */
export async function recordCorruption(env: Env, config: ServerConfig, error: unknown): Promise<boolean> {
  const part = damagedPart(error);
  if (part === undefined || !(await hasPeers(env, config))) return false;
  const reason = `${isUnreadableTable(error) ? READ_ERROR_PREFIX : ''}${messageOf(error)}`;
  if (part === 'db') await writeFileAtomically(env.fs, config.dataDirectory, CORRUPTION_MARKER, reason.slice(0, 1000));
  return true;
}

async function checkCorruptionMarker({ config, env, logger }: Pick<RecoveryOptions, 'config' | 'env' | 'logger'>): Promise<void> {
  const { fs } = env;
  const path = config.dataDirectory;
  if ((await fs.sizeOf(`${path}/${CORRUPTION_MARKER}`)) === undefined) return;
  const marker = fromUtf8(await fs.readFile(`${path}/${CORRUPTION_MARKER}`, 1 << 16));
  const wasReadError = marker.startsWith(READ_ERROR_PREFIX);
  const reason = wasReadError ? marker.slice(READ_ERROR_PREFIX.length) : marker;
  if (!wasReadError || !(await isIntact(env, `${path}/db`)))
    throw new DamageError('db', `${path}/db is corrupt, as detected during the previous run (${reason})`);
  await removeIfExists(fs, `${path}/${CORRUPTION_MARKER}`);
  logger.warn('store passed checksum verification after an earlier read error', { reason });
}

async function isIntact(env: Env, directory: string): Promise<boolean> {
  try {
    return (await verifyStore(env, directory, { checksumsOnly: true })).faults.length === 0;
  } catch {
    return false;
  }
}

async function hasPeers(env: Env, config: ServerConfig): Promise<boolean> {
  return (await knownPeerUrls(env, config)).length > 0;
}

/** Fetches a snapshot from a peer, verifies it, and installs it in place of the local store. */
async function replaceStore({ config, env, logger, borrow }: RecoveryOptions, cause: DamageError): Promise<void> {
  const { fs } = env;
  const { dataDirectory } = config;
  const directory = await openDataDirectory(fs, dataDirectory);
  try {
    await finishInstall(fs, dataDirectory);
    const identity = (): Promise<LogIdentity> => Promise.reject(cause);
    const log = await RaftLog.open({ env, logger, directory: directory.raft, identity, onFatal: () => {} });
    const minIndex = logIndex(log.firstIndex() - 1);
    const fetchSnapshot = (target: string): ReturnType<Borrow> => borrow([target], log.identity, minIndex);
    let snapshot: ReceivedSnapshot;
    try {
      const others = targetsOf(await knownPeerUrls(env, config));
      snapshot = await fetchFromAnyPeer({ env, logger, dataDirectory, fetchSnapshot, others, cause, minIndex });
    } finally {
      await log.close();
    }
    await directory.markLevel(snapshot.level);
    const keepsLog = log.termAt(snapshot.index) === snapshot.term;
    await beginInstall({ env, logger, dataDirectory, identity: log.identity, hardState: log.hardState, ...snapshot, keepsLog });
    await finishInstall(fs, dataDirectory);
    await removeIfExists(fs, `${dataDirectory}/${CORRUPTION_MARKER}`);
    logger.warn('replaced the corrupt store with a snapshot from a peer', { index: snapshot.index });
  } finally {
    await directory.release();
  }
}

interface FetchOptions extends Pick<RecoveryOptions, 'env' | 'logger'> {
  readonly dataDirectory: string;
  readonly fetchSnapshot: (target: string) => ReturnType<Borrow>;
  readonly others: readonly string[];
  readonly cause: DamageError;
  /** The snapshot must include at least this entry, because the log starts after it. */
  readonly minIndex: number;
}

/**
 * Tries each peer in turn, for several rounds. Throws `ServerError` with code `corrupt` if none supplies a usable
 * snapshot.
 */
async function fetchFromAnyPeer({
  env,
  logger,
  dataDirectory,
  fetchSnapshot,
  others,
  cause,
  minIndex,
}: FetchOptions): Promise<ReceivedSnapshot> {
  let received: ReceivedSnapshot | undefined;
  const onReceived = (snapshot: ReceivedSnapshot): void => void (received = snapshot);
  let reason = '';
  for (let round = 0; round < ROUNDS; round++) {
    if (round > 0) await env.timers.sleep(RETRY_DELAY_MS);
    for (const target of others) {
      try {
        const remote = await fetchSnapshot(target);
        try {
          await new SnapshotReceiver({ env, logger, dataDirectory, isNeeded: (index) => index >= minIndex, onReceived }).receive(remote);
        } finally {
          await remote.close();
        }
        if (received !== undefined) return received;
      } catch (error) {
        reason = `${target}: ${messageOf(error)}`;
        logger.warn('failed to fetch a snapshot from a peer', { at: target, reason: messageOf(error) });
      }
    }
  }
  throw new ServerError('corrupt', `${cause.message}; automatic recovery failed because no peer supplied a snapshot (${reason})`, {
    cause,
  });
}

/** Opens the storage. If a rejoin is in progress, initializes the directory with the new member's identity. */
async function openOrResumeRejoin({ join, ...options }: RecoveryOptions): Promise<Storage> {
  const { config, env } = options;
  const { fs } = env;
  const path = config.dataDirectory;
  const newIdentity = await readRejoinMarker(fs, path);
  if (newIdentity === undefined) return openStorage({ ...options, join: () => join(config) });
  if ((await fs.sizeOf(`${path}/VERSION`)) === undefined)
    return openStorage({ ...options, config: withRejoin(config), join: () => Promise.resolve(newIdentity) });
  await fs.removeFile(`${path}/${REJOIN_MARKER}`);
  return openStorage({ ...options, join: () => join(config) });
}

const withRejoin = (config: ServerConfig): ServerConfig => ({ ...config, initialClusterState: 'existing', rejoin: true });

async function readRejoinMarker(fs: FileSystem, path: string): Promise<LogIdentity | undefined> {
  if ((await fs.sizeOf(`${path}/${REJOIN_MARKER}`)) === undefined) return undefined;
  const [cluster = '', member = ''] = fromUtf8(await fs.readFile(`${path}/${REJOIN_MARKER}`, 100)).split(' ');
  return { clusterId: clusterId(BigInt(`0x${cluster}`)), memberId: memberId(BigInt(`0x${member}`)) };
}

/** Asks the cluster to replace this member with a new one, and then discards the local data. */
async function rejoinAsNewMember({ config, env, join }: RecoveryOptions, cause: DamageError): Promise<void> {
  const { fs } = env;
  const path = config.dataDirectory;
  let identity: LogIdentity;
  try {
    identity = await join(withRejoin(config));
  } catch (error) {
    throw new ServerError('corrupt', `${cause.message}; automatic rejoin as a new member failed: ${messageOf(error)}`, { cause });
  }
  const directory = await openDataDirectory(fs, path);
  try {
    await writeFileAtomically(fs, path, REJOIN_MARKER, `${hexId(identity.clusterId)} ${hexId(identity.memberId)}`);
    await discardMemberData(fs, path);
  } finally {
    await directory.release();
  }
}

/**
 * Removes a member's state from its locked data directory. VERSION goes first, so that a crash leaves a directory that
 * counts as empty.
 * @internal
 */
export async function discardMemberData(fs: FileSystem, path: string): Promise<void> {
  await removeIfExists(fs, `${path}/VERSION`);
  await fs.syncDirectory(path);
  for (const name of ['INSTALL', 'STARTS', CORRUPTION_MARKER]) await removeIfExists(fs, `${path}/${name}`);
  // Empty the directories rather than removing them, because `raft` may be a link to `--wal-dir`.
  for (const name of ['raft', 'db']) await emptyDirectory(fs, `${path}/${name}`);
  await removeTree(fs, `${path}/snapshot.in`);
}
