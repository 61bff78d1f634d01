// Creates etcd snapshots of a running member for the Maintenance.Snapshot RPC. A checkpoint captures the store at one
// revision by hard-linking its SSTables, so clients are not blocked. A worker thread converts the checkpoint to a
// snapshot file, which is removed after it has been sent.
import { Mutex, messageOf } from '@distrokv/base';
import { type Env, type File, type Logger, TimeSlice, withDiskRemedy } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import type { Store } from '@distrokv/mvcc';
import { discardCheckpoint, removeGradually } from '../../common/files/files.ts';
import { SLICE_MS } from '../../common/scheduling/time-slices.ts';
import { type SnapshotJob, writeOnThread } from './write-thread.ts';
import { createFreeSpaceGuard } from './free-space-guard.ts';
import { writeEtcdSnapshot } from './write.ts';

/** A smaller store is converted faster than a worker thread starts. */
const MIN_THREAD_BYTES = 256 << 10;

export interface EtcdSnapshotCreatorOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly store: Store;
  /**
   * The directory for temporary files, on the same file system as the storage engine. The member removes leftovers from
   * earlier runs at startup.
   */
  readonly directory: string;
  /** See `WriteEtcdSnapshotOptions.sortBytes`. */
  readonly sortBytes?: number;
}

export interface EtcdSnapshotFile {
  readonly file: File;
  /** Closes and removes the file. A failure is only logged, because the client may have the whole snapshot. */
  close(): Promise<void>;
}

export class EtcdSnapshotCreator {
  readonly #options: EtcdSnapshotCreatorOptions;
  #count = 0;
  /** Snapshots are created one at a time. */
  readonly #mutex = new Mutex();

  constructor(options: EtcdSnapshotCreatorOptions) {
    this.#options = options;
  }

  /**
   * Waits for earlier calls, and then creates a snapshot of the state applied at that time. Rejects with `GrpcError`,
   * or with the signal's reason if it aborts.
   */
  async create(signal: AbortSignal): Promise<EtcdSnapshotFile> {
    try {
      return await this.#mutex.run(() => this.#create(signal));
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      throw new GrpcError('unavailable', withDiskRemedy(`failed to create snapshot: ${messageOf(error)}`, error), { cause: error });
    }
  }

  async #create(signal: AbortSignal): Promise<EtcdSnapshotFile> {
    const { env, store, logger, sortBytes } = this.#options;
    const startMs = env.clock.monotonicMs();
    const directory = `${this.#options.directory}/copy-${++this.#count}`;
    const paths = { checkpoint: `${directory}/db`, path: `${directory}/copy`, sortBytes };
    const remove = (): Promise<void> => discardCheckpoint(env.fs, logger, directory);
    try {
      await env.fs.makeDirectory(directory);
      await store.checkpoint(paths.checkpoint);
      const useThread = env.fs.isHost && store.sizeBytes >= MIN_THREAD_BYTES;
      const bytes = await ((useThread ? writeOnThread(env.fs, paths, signal) : undefined) ?? writeInline(env, paths, signal));
      await discardCheckpoint(env.fs, logger, paths.checkpoint);
      const file = await env.fs.open(paths.path, 'read');
      logger.info('created etcd snapshot', { bytes, tookMs: Math.round(env.clock.monotonicMs() - startMs) });
      const close = async (): Promise<void> => {
        try {
          await file.close();
          await removeGradually(env.fs, paths.path);
        } catch (error) {
          logger.warn('failed to remove a temporary snapshot file', { reason: messageOf(error) });
        }
        await remove();
      };
      return { file, close };
    } catch (error) {
      await remove();
      throw error;
    }
  }
}

async function writeInline(env: Env, paths: SnapshotJob, signal: AbortSignal): Promise<number> {
  const checkFreeSpace = await createFreeSpaceGuard(env, paths.path);
  const slice = new TimeSlice(env, SLICE_MS);
  const pause = async (): Promise<void> => {
    await slice.next();
    signal.throwIfAborted();
    await checkFreeSpace();
    slice.begin();
  };
  return writeEtcdSnapshot({ env, ...paths, pause: () => (slice.isOver() ? pause() : undefined) });
}
