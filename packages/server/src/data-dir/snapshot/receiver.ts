// The receiving side of a Raft snapshot transfer. See `sender.ts` for an overview.
//
// The files are downloaded into a staging directory, synced, and checked (`data-dir/check-store.ts`) before any of the
// member's own data is touched. The checksums of a file are verified while the next ones arrive. The files of an
// interrupted transfer are kept, so that the next attempt can resume.
import { type LogIndex, type Term, fromUtf8, hexId } from '@distrokv/base';
import type { Env, File, Logger } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { isStoreFile, verifyFile } from '@distrokv/lsm';
import type { SnapshotFile, SnapshotSource } from '../../consensus/peers/transport.ts';
import { logProgress } from '../../common/files/file-reports.ts';
import { emptyDirectory, removeTree, writeFileAtomically } from '../../common/files/files.ts';
import { type CheckedStore, RejectedStoreError, checkStore } from '../check-store.ts';
import { ID_FILE, stagedStore, stagingDirectory } from '../staging.ts';
import { ReadAhead } from './read-ahead.ts';

/**
 * A large file is synced after each this many bytes. Otherwise its final sync would occupy the disk for a long time,
 * and delay the Raft log of a member that is still serving.
 */
const BYTES_PER_SYNC = 8 << 20;
const SENDER_REMEDY = 'if the sender does not recover by itself, stop it and run "distrokv lsm repair" on its data directory';
const VALID_FILE_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/;

/** A Raft snapshot that has been completely received, and has passed its check. */
export type ReceivedSnapshot = CheckedStore;

export interface SnapshotReceiverOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly dataDirectory: string;
  readonly isNeeded: (index: LogIndex, term: Term) => boolean;
  /** Called with a snapshot to install. The member must stop, and restart on the snapshot. */
  readonly onReceived: (snapshot: ReceivedSnapshot) => void;
  /** For tests, whose files are smaller than the default chunk size. */
  readonly maxChunkBytes?: number;
}

export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #busy = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /**
   * Downloads and verifies a snapshot, and resolves with the last index that it covers. Rejects with GrpcError, FsError
   * or LsmError.
   */
  async receive(source: SnapshotSource, isNeeded: SnapshotReceiverOptions['isNeeded'] = this.#options.isNeeded): Promise<LogIndex> {
    if (this.#busy) throw new GrpcError('unavailable', 'another snapshot transfer is in progress');
    this.#busy = true;
    let received = false;
    try {
      const { env, logger, onReceived } = this.#options;
      await this.#prepareDirectory(source);
      const verified = await this.#download(source);
      await env.fs.syncDirectory(this.#db);
      const snapshot = await this.#verify(verified);
      logger.info('received a snapshot', { index: snapshot.index, files: source.files.length });
      received = isNeeded(snapshot.index, snapshot.term);
      if (received) onReceived(snapshot);
      else await removeTree(env.fs, stagingDirectory(this.#options.dataDirectory));
      return snapshot.index;
    } finally {
      this.#busy = received; // Stay busy to protect the files that are about to be installed.
    }
  }

  /** Verifies the checksums of a snapshot on a disk that has room for only one of its files. Rejects like `receive`. */
  async verifyWithoutKeeping(source: SnapshotSource): Promise<void> {
    const { env, dataDirectory } = this.#options;
    try {
      await this.#prepareDirectory(source);
      for (const [i, file] of source.files.entries()) {
        const verified = await this.#download({
          id: source.id,
          files: [file],
          read: (_, offset, length) => source.read(i, offset, length),
        });
        const [fault] = verified.has(file.name) ? [] : await verifyFile(env, `${this.#db}/${file.name}`);
        if (fault) throw corruptSnapshot(`${file.name}: ${fault.what}`);
        await env.fs.removeFile(`${this.#db}/${file.name}`);
      }
    } finally {
      await removeTree(env.fs, stagingDirectory(dataDirectory));
    }
  }

  get #db(): string {
    return stagedStore(this.#options.dataDirectory);
  }

  /** Prepares the staging directory. Keeps only the files from an earlier transfer of the same checkpoint. */
  async #prepareDirectory({ id, files }: SnapshotSource): Promise<void> {
    const { env, dataDirectory } = this.#options;
    const { fs } = env;
    const names = new Set(files.map(({ name }) => name));
    if (names.size !== files.length || ![...names].every((name) => VALID_FILE_NAME.test(name)))
      throw new GrpcError('invalid-argument', 'the snapshot has invalid or duplicate file names');
    const directory = stagingDirectory(dataDirectory);
    const idFile = `${directory}/${ID_FILE}`;
    const isSame = (await fs.sizeOf(idFile)) !== undefined && fromUtf8(await fs.readFile(idFile, 100)) === hexId(id);
    if (!isSame) await removeTree(fs, directory);
    await fs.makeDirectory(this.#db);
    if (!isSame) await writeFileAtomically(fs, directory, ID_FILE, hexId(id));
    await emptyDirectory(fs, this.#db, (name) => isStoreFile(name) && !names.has(name));
  }

  /**
   * Each file is written from front to back, so its size is the offset at which an interrupted transfer resumes. Returns
   * the size of each file whose checksums are intact. The caller must verify the others again, to learn their faults.
   */
  async #download(source: SnapshotSource): Promise<Map<string, number>> {
    const { env, maxChunkBytes } = this.#options;
    const offsets: number[] = [];
    for (const { name } of source.files) offsets.push((await env.fs.sizeOf(`${this.#db}/${name}`)) ?? 0);
    const chunks = new ReadAhead(source, { clock: env.clock, offsets, maxChunkBytes });
    const syncs = new BackgroundSync();
    const verified = new Map<string, number>();
    let verifying = Promise.resolve();
    const verify = async ({ name, bytes }: SnapshotFile): Promise<void> => {
      const faults = await verifyFile(env, `${this.#db}/${name}`).catch(() => undefined);
      if (faults?.length === 0) verified.set(name, bytes);
    };
    try {
      for (const file of source.files) {
        await this.#write(file, chunks, syncs);
        await verifying;
        verifying = verify(file);
      }
    } finally {
      chunks.stop();
      await verifying;
      await syncs.finish();
    }
    return verified;
  }

  async #write({ name, bytes }: SnapshotFile, chunks: ReadAhead, syncs: BackgroundSync): Promise<void> {
    const file = await this.#options.env.fs.open(`${this.#db}/${name}`, 'write');
    try {
      if (file.size() > bytes) await file.truncate(bytes);
      for (let offset = file.size(), syncedOffset = offset; offset < bytes;) {
        const chunk = await chunks.next();
        await file.write(chunk, offset);
        offset += chunk.length;
        if (offset - syncedOffset < BYTES_PER_SYNC) continue;
        await syncs.sync(file);
        syncedOffset = offset;
      }
    } finally {
      await syncs.syncAndClose(file);
    }
  }

  /** A snapshot that fails its check is deleted, so that the next attempt does not resume from it. */
  async #verify(verified: ReadonlyMap<string, number>): Promise<ReceivedSnapshot> {
    const { env, logger, dataDirectory } = this.#options;
    try {
      return await logProgress(
        env,
        logger,
        'still checking the snapshot',
        checkStore(env, dataDirectory, { remedy: SENDER_REMEDY, verified }),
      );
    } catch (error) {
      await removeTree(env.fs, stagingDirectory(dataDirectory));
      throw error instanceof RejectedStoreError ? corruptSnapshot(error.reason) : error;
    }
  }
}

function corruptSnapshot(reason: string): GrpcError {
  return new GrpcError('data-loss', `the snapshot is corrupt: ${reason}; ${SENDER_REMEDY}`);
}

/** Runs one sync at a time beside the transfer, so that the link does not idle while the disk works. */
class BackgroundSync {
  #pending: Promise<void> = Promise.resolve();

  /** Resolves when the previous sync has ended and this one has started. Rejects if an earlier one failed. */
  sync(file: File): Promise<void> {
    return this.#replace(this.#pending.then(() => file.sync()));
  }

  /** Like `sync`. The file is closed afterwards, also after a failure. */
  syncAndClose(file: File): Promise<void> {
    const run = async (previous: Promise<void>): Promise<void> => {
      try {
        await previous;
        await file.sync();
      } finally {
        await file.close();
      }
    };
    return this.#replace(run(this.#pending));
  }

  /** Resolves when everything is durable and closed. */
  finish(): Promise<void> {
    return this.#pending;
  }

  #replace(next: Promise<void>): Promise<void> {
    const previous = this.#pending;
    this.#pending = next;
    next.catch(() => {}); // The next call reports it.
    return previous;
  }
}
