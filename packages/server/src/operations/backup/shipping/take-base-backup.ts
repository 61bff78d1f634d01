// Takes a base backup of a running member's store.
import { hex } from '@distrokv/base';
import { type Env, type Logger, Pacer } from '@distrokv/env';
import { type Store, type StoreState, openStoreEngine, readState } from '@distrokv/mvcc';
import { ServerError } from '../../../common/errors.ts';
import { discardCheckpoint, removeTree } from '../../../common/files/files.ts';
import type { RaftLog } from '../../../consensus/raft-log/raft-log.ts';
import type { Archive } from '../target/archive.ts';
import { BACKUP_BYTES_PER_SECOND, type BaseBackupJob, writeBaseBackup } from '../target/base-backup.ts';
import { baseBackupName } from '../target/catalog.ts';
import { writeOnThread } from './base-backup-thread.ts';
import { type CurrentBaseBackup, type LogShipper, digestAt } from './log-shipper.ts';
import { findCorruption } from '../restore/verify-base-backup.ts';

/** A small memory limit is enough, because only one record is read from the checkpoint. */
const ENGINE_BYTES = 16 << 20;
/** Verification shares the event loop with requests. At this rate it takes a quarter as long as the upload. */
const VERIFY_BYTES_PER_SECOND = 64 << 20;

export interface TakeBaseBackupOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly store: Store;
  readonly log: RaftLog;
  /** Resolves when somebody waits for the base backup, which lifts its rate limit. */
  readonly hurried: Promise<void>;
  readonly isEmbedded: boolean;
  /** The parent directory for temporary checkpoints. */
  readonly directory: string;
  readonly signal: AbortSignal;
}

/** Takes a checkpoint of the store, names the base backup after its log position, and verifies and uploads it. */
export async function takeBaseBackup(
  shipper: LogShipper,
  { env, logger, store, log, hurried, isEmbedded, directory: parent, signal }: TakeBaseBackupOptions,
): Promise<CurrentBaseBackup> {
  const { archive, timeline } = shipper;
  const directory = `${parent}/${hex(env.random.bytes(4))}`;
  try {
    // Retry earlier checkpoints whose removal failed. Those failures were already logged.
    await removeTree(env.fs, parent).catch(() => {});
    await shipper.ensureHead();
    await store.checkpoint(directory);
    const timeMs = Math.ceil(env.clock.wallMs());
    const { clockMs } = shipper;
    const { appliedIndex: index, revision } = await readCheckpointState(env, directory);
    const name = baseBackupName(timeline, { index, revision, timeMs });
    const job = { base: name, directory, metadata: { clockMs, digest: digestAt(log, index) } };
    const base = { name, index, revision, timeMs, keyId: archive.keyId, clockMs };
    // A store that has just been restored can record how, which stands in for the files until they are uploaded (`base-link.ts`).
    await shipper.linkBase(base);
    return { ...base, bytes: await uploadCheckpoint({ env, hurried, isEmbedded, signal }, archive, job) };
  } finally {
    await discardCheckpoint(env.fs, logger, directory);
  }
}

/** Verifies a checkpoint, uploads it, and returns its size in bytes. */
export async function uploadCheckpoint(
  { env, hurried, isEmbedded, signal }: Pick<TakeBaseBackupOptions, 'env' | 'hurried' | 'isEmbedded' | 'signal'>,
  archive: Archive,
  job: BaseBackupJob,
): Promise<number> {
  const pacer = new Pacer(env, VERIFY_BYTES_PER_SECOND);
  let isHurried = false;
  void hurried.then(() => {
    isHurried = true;
    pacer.stop();
  });
  const corruption = await findCorruption(env, job.directory, { signal, pacer });
  if (corruption !== undefined)
    throw new ServerError(
      'corrupt',
      `this member's store is corrupt (${corruption}): transfer leadership to another member, or restore or repair a single member`,
    );
  pacer.restart(BACKUP_BYTES_PER_SECOND);
  const { folder, options } = archive;
  // A directory target is written from a low-priority thread, unless somebody is waiting for an embedded store: they would also
  // wait for the thread to load its code, and for all work that has a higher priority. A server uses the thread even then, because
  // its memory limit relies on `withBufferGc`.
  const usesThread = folder !== undefined && env.fs.isHost && !(isHurried && isEmbedded);
  const onThread = usesThread ? writeOnThread(env.fs, { ...job, folder, keys: options.keys }, signal, hurried) : undefined;
  return onThread ?? writeBaseBackup(env, archive, pacer, job);
}

/**
 * Reads the exact position of a checkpoint. The live store cannot supply it, because it keeps applying entries while
 * the checkpoint is taken.
 */
async function readCheckpointState(env: Env, directory: string): Promise<StoreState> {
  const engine = await openStoreEngine({
    env,
    directory,
    directoryIsLocked: true,
    memoryLimitBytes: ENGINE_BYTES,
  });
  try {
    return readState(engine);
  } finally {
    await engine.close();
  }
}
