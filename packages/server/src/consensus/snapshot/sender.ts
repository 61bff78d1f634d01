// The sending side of a Raft snapshot transfer.
//
// The Raft log is truncated regularly, so a follower that falls far behind, or a new member, may need entries that the
// leader has deleted. The leader then sends its state instead (Raft paper §7).
//
// The state is never serialized. A snapshot is a checkpoint of the storage engine: a directory of hard links to its
// immutable SSTables, which copies no table data and does not block writes. A transfer has three stages:
//
// 1. The sender offers the checkpoint's file list, and serves the chunks that the receiver requests
//    (`consensus/peers/snapshot-stream.ts`, `read-ahead.ts`).
// 2. The receiver stages and verifies the files (`receiver.ts`).
// 3. The follower stops, replaces its store and log, and restarts (`data-dir/install.ts`). Replication then resumes
//    after the snapshot's last entry.
//
// Followers that need a snapshot at about the same time share one checkpoint. It is kept for a while after use, so that
// an interrupted transfer can resume. The log must retain the entries after the checkpoint (`neededAfter`), or the
// follower would need another snapshot at once. Transfers are throttled to protect foreground writes, unless the log
// has grown so much that those entries are at risk.
import { type LogIndex, type MemberId, Mutex, defined, hexId, messageOf } from '@distrokv/base';
import { type Env, type File, type Logger, Pacer, type Timer } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { type Engine, isStoreFile } from '@distrokv/lsm';
import type { Store } from '@distrokv/mvcc';
import { isUnreadableTable } from '../../common/files/corruption.ts';
import type { LentSnapshot, SnapshotFile, SnapshotSource } from '../peers/transport.ts';
import { discardCheckpoint } from '../../common/files/files.ts';
import type { RaftLog } from '../raft-log/raft-log.ts';

/** How long a checkpoint is kept after its last use, so that an interrupted transfer can resume. */
const CHECKPOINT_TTL_MS = 60_000;
/** The delay before a failure is reported to the Raft core, which would otherwise retry in a tight loop. */
const RETRY_DELAY_MS = 1000;
/** The delay before success is reported. The peer accepts no entries while it restarts on the snapshot. */
const INSTALL_DELAY_MS = 300;
/** Shared by all transfers, so that a fast network leaves disk bandwidth and CPU time for writes. */
const BYTES_PER_SECOND = 256 << 20;
/**
 * Throttling stops once the log has grown by this much since the checkpoint. Otherwise the entries that follow the
 * snapshot could be truncated before it arrives.
 */
const MAX_THROTTLED_LOG_BYTES = 256 << 20;
/** The maximum size of a chunk. */
const MAX_READ_BYTES = 1 << 20;

export interface SnapshotSenderOptions {
  readonly env: Env;
  readonly logger: Logger;
  /** The directory for checkpoints. It must be on the same file system as the storage engine. */
  readonly directory: string;
  readonly engine: Engine;
  readonly store: Store;
  readonly log: Pick<RaftLog, 'firstIndex' | 'indexBeforeLast'>;
  readonly send: (to: MemberId, source: SnapshotSource) => Promise<LogIndex>;
  readonly onSent: (to: MemberId, index: LogIndex | undefined) => void;
}

interface Checkpoint {
  readonly id: bigint;
  readonly directory: string;
  readonly files: readonly SnapshotFile[];
  /** The checkpoint covers at least the entries up to this index. */
  readonly index: LogIndex;
  refCount: number;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  /** Shared by all transfers. */
  readonly #pacer: Pacer;
  readonly #inFlight = new Map<MemberId, Promise<void>>();
  #current: Promise<Checkpoint> | undefined;
  /** The index of the current checkpoint. A follower that installs it continues with the next entry. */
  #neededAfter: LogIndex | undefined;
  #count = 0;
  #expiry: Timer | undefined;
  #stopped = false;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    this.#pacer = new Pacer(options.env, BYTES_PER_SECOND);
  }

  /** The log should retain the entries after this index. Undefined if there is no checkpoint. */
  get neededAfter(): LogIndex | undefined {
    return this.#neededAfter;
  }

  /** Removes the checkpoints that an earlier run left behind. */
  async start(): Promise<void> {
    await discardCheckpoint(this.#options.env.fs, this.#options.logger, this.#options.directory);
  }

  /** Starts sending a snapshot to a member, unless a transfer to it is already in flight. */
  send(to: MemberId): void {
    if (this.#stopped || this.#inFlight.has(to)) return;
    const sending = this.#send(to).then((index) => {
      // Delete first. The core may request the next snapshot from within `onSent`, and would wait forever if that
      // request were ignored.
      this.#inFlight.delete(to);
      if (!this.#stopped) this.#options.onSent(to, index);
    });
    this.#inFlight.set(to, sending);
  }

  /**
   * Provides a snapshot that covers at least `index` to a member whose store is corrupt, and whose log continues after
   * `index`. Rejects with GrpcError.
   */
  async lend(index: LogIndex): Promise<LentSnapshot> {
    if (this.#stopped) throw new GrpcError('unavailable', 'this member is shutting down');
    // The recipient of a transfer in flight borrows its checkpoint too (`peers/striped-snapshot.ts`).
    if (index > 0 || this.#inFlight.size === 0) await this.#options.engine.flush();
    const checkpoint = await this.#checkpoint(index);
    if (checkpoint.index < index) {
      this.#scheduleExpiry();
      throw new GrpcError(
        'unavailable',
        `this member's snapshot ends at index ${checkpoint.index}, but the requester needs one that reaches index ${index}`,
      );
    }
    checkpoint.refCount++;
    const reader = this.#reader(checkpoint);
    const close = async (): Promise<void> => {
      await reader.close();
      checkpoint.refCount--;
      this.#scheduleExpiry();
    };
    const read = (file: number, offset: number, length: number): Promise<Uint8Array> => reader.read(file, offset, length);
    return { id: reader.id, files: reader.files, read, close };
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#expiry?.cancel();
    await Promise.all(this.#inFlight.values());
    await this.#drop();
  }

  /** Resolves with the last index that the peer now has, or with undefined after a failure. */
  async #send(to: MemberId): Promise<LogIndex | undefined> {
    const { env, logger } = this.#options;
    try {
      const checkpoint = await this.#checkpoint();
      checkpoint.refCount++;
      const reader = this.#reader(checkpoint);
      try {
        const bytes = checkpoint.files.reduce((sum, file) => sum + file.bytes, 0);
        logger.info('sending a snapshot', { peer: hexId(to), bytes, files: checkpoint.files.length });
        const index = await this.#options.send(to, reader);
        logger.info('sent a snapshot', { peer: hexId(to), index });
        await env.timers.sleep(INSTALL_DELAY_MS);
        return index;
      } finally {
        await reader.close();
        checkpoint.refCount--;
        this.#scheduleExpiry();
      }
    } catch (error) {
      if (this.#stopped) return undefined;
      const remedy = isUnreadableTable(error) && {
        remedy: 'if this member does not recover by itself, stop it and run "distrokv lsm repair" on its data directory',
      };
      logger.warn('failed to send a snapshot', { peer: hexId(to), reason: messageOf(error), ...remedy });
      await env.timers.sleep(RETRY_DELAY_MS);
      return undefined;
    }
  }

  #reader(checkpoint: Checkpoint): CheckpointReader {
    const { env, log } = this.#options;
    const isFallingBehind = (): boolean => log.indexBeforeLast(MAX_THROTTLED_LOG_BYTES) > checkpoint.index;
    const pace = async (bytes: number): Promise<void> => (isFallingBehind() ? undefined : await this.#pacer.spend(bytes));
    return new CheckpointReader(env, checkpoint, pace);
  }

  /**
   * Returns the current checkpoint if it covers `minIndex` and the log still continues from it, or if it is in use.
   * Otherwise creates a new one.
   */
  async #checkpoint(minIndex = 0): Promise<Checkpoint> {
    this.#expiry?.cancel();
    const current = await this.#current;
    if (current && current.index >= Math.max(this.#options.log.firstIndex() - 1, minIndex)) return current;
    if (!current || current.refCount === 0) await this.#drop();
    this.#current ??= this.#createCheckpoint();
    try {
      return await this.#current;
    } catch (error) {
      this.#current = undefined;
      this.#neededAfter = undefined;
      throw error;
    }
  }

  async #createCheckpoint(): Promise<Checkpoint> {
    const { env, store } = this.#options;
    const { fs, random } = env;
    const index = await store.durableIndex();
    this.#neededAfter = index;
    const directory = `${this.#options.directory}/${++this.#count}`;
    await store.checkpoint(directory);
    const files: SnapshotFile[] = [];
    for (const name of (await fs.readDirectory(directory)).filter(isStoreFile))
      files.push({ name, bytes: (await fs.sizeOf(`${directory}/${name}`)) ?? 0 });
    const id = (BigInt(random.uint32()) << 32n) | BigInt(random.uint32());
    return { id, directory, files, index, refCount: 0 };
  }

  #scheduleExpiry(): void {
    if (this.#stopped) return;
    this.#expiry?.cancel();
    this.#expiry = this.#options.env.timers.after(CHECKPOINT_TTL_MS, () => void this.#dropIfUnused());
  }

  async #dropIfUnused(): Promise<void> {
    const current = await this.#current;
    if (current?.refCount === 0) await this.#drop();
  }

  async #drop(): Promise<void> {
    const dropped = this.#current;
    this.#current = undefined;
    this.#neededAfter = undefined;
    const { directory } = (await dropped?.catch(() => undefined)) ?? {};
    if (directory === undefined) return;
    const { env, logger } = this.#options;
    await discardCheckpoint(env.fs, logger, directory);
  }
}

/** Reads chunks of a checkpoint, and keeps the most recently read file open. */
class CheckpointReader implements SnapshotSource {
  readonly id: bigint;
  readonly files: readonly SnapshotFile[];
  readonly #env: Env;
  readonly #directory: string;
  readonly #pace: (bytes: number) => Promise<void>;
  /** Resolves when the rate limit allows the next chunk. The delay for a chunk runs concurrently with reading it. */
  #throttle: Promise<void> = Promise.resolve();
  #open: { readonly fileIndex: number; readonly file: File } | undefined;
  /** Reads and the close run one at a time, because they share `#open`. */
  readonly #mutex = new Mutex();

  constructor(env: Env, checkpoint: Checkpoint, pace: (bytes: number) => Promise<void>) {
    this.#env = env;
    this.#pace = pace;
    this.id = checkpoint.id;
    this.files = checkpoint.files;
    this.#directory = checkpoint.directory;
  }

  read(file: number, offset: number, length: number): Promise<Uint8Array> {
    return this.#mutex.run(() => this.#read(file, offset, length));
  }

  close(): Promise<void> {
    return this.#mutex.run(() => this.#closeFile());
  }

  async #read(file: number, offset: number, length: number): Promise<Uint8Array> {
    const requested = this.files[file];
    if (!requested || offset > requested.bytes) throw new GrpcError('invalid-argument', 'the requested snapshot chunk does not exist');
    if (this.#open?.fileIndex !== file) {
      await this.#closeFile();
      this.#open = { fileIndex: file, file: await this.#env.fs.open(`${this.#directory}/${requested.name}`, 'read') };
    }
    const buffer = Buffer.allocUnsafe(Math.min(length, MAX_READ_BYTES, requested.bytes - offset));
    await this.#throttle;
    this.#throttle = this.#pace(buffer.length);
    const count = await defined(this.#open, 'an open file').file.read(buffer, offset);
    return buffer.subarray(0, count);
  }

  async #closeFile(): Promise<void> {
    await this.#open?.file.close();
    this.#open = undefined;
  }
}
