// Tracks whether the disk is full, and maintains a reserve for that case: a zero-filled file named `reserve`.
//
// Work that frees space needs some space first: a flush, a compaction, a manifest edit, or logging a delete. While the
// disk is full, such work borrows the reserve, which is refilled afterward. The reserve is best effort, and the engine
// runs without it if it cannot be created.
//
// The disk counts as full from the first out-of-space error until the reserve is refilled, the blocked work would fit
// in addition to it, and nothing is blocked any more. This is polled twice a second, so the engine recovers
// automatically.
import { Mutex } from '@distrokv/base';
import { type Env, FsError, type Logger, type Timer } from '@distrokv/env';
import { RESERVE } from '../file-names.ts';

const POLL_INTERVAL_MS = 500;
/** The source of every write. Its pages are never written to, so they take no memory. */
const ZEROS = new Uint8Array(1 << 20);
/**
 * The reserve is synced each time it has grown past a multiple of this. Otherwise the kernel would later write all of it
 * at once, and every other sync on the disk would wait. On a full disk it is not synced, because every borrower refills it.
 */
const SYNC_BYTES = 4 << 20;
/**
 * The reserve is at least this multiple of the peak total size of the memtables. That is enough to flush them all, with
 * a quarter left for a compaction.
 */
const RESERVE_FACTOR = 1.25;
/** The reserve grows by at least this factor, so that it rarely has to grow. */
const GROWTH = 1.25;
/** The reserve starts at this size, or at the fraction below of the memtable size if that is less. */
const INITIAL_RESERVE_BYTES = 64 << 10;
const INITIAL_RESERVE_FRACTION = 1 / 16;
/** A disk with this much free space is unlikely to fill up while the reserve is being written. */
const AMPLE_FREE_BYTES = 2 ** 30;

/** Work that is waiting for disk space. */
export interface BlockedWork {
  /** Returns the free space that the work needs in addition to the reserve. */
  readonly neededBytes: () => number;
  /**
   * Retries the work if that may help. `hasSpace` says whether the needed space is available. Returns false if nothing
   * is blocked.
   */
  readonly retry: (hasSpace: boolean) => boolean;
}

export interface DiskSpaceOptions {
  readonly env: Env;
  readonly directory: string;
  readonly memtableBytes: number;
  readonly logger: Logger;
}

export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #listeners: ((isFull: boolean) => void)[] = [];
  #blocked: BlockedWork | undefined;
  /** Serializes operations on the reserve file. */
  readonly #mutex = new Mutex();
  readonly #initialBytes: number;
  #reserveBytes: number;
  #borrowers = 0;
  #timer: Timer | undefined;
  #growthTimer: Timer | undefined;
  #isFull = false;
  #isClosed = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#initialBytes = Math.min(INITIAL_RESERVE_BYTES, Math.floor(options.memtableBytes * INITIAL_RESERVE_FRACTION));
    this.#reserveBytes = this.#initialBytes;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** The target size of the reserve. The file is smaller if the disk lacks the space. */
  get reserveBytes(): number {
    return this.#reserveBytes;
  }

  onChange(listener: (isFull: boolean) => void): void {
    this.#listeners.push(listener);
  }

  /** Registers the work to retry. It is called at startup, when the disk may already be full. */
  attach(blocked: BlockedWork): void {
    this.#blocked = blocked;
    if (this.#isFull) this.#schedulePoll();
  }

  /** Records that an operation ran out of disk space, and starts polling. */
  markFull(): void {
    if (this.#isFull || this.#isClosed) return;
    this.#setFull(true);
    this.#schedulePoll();
  }

  /**
   * Runs work that only deletes or that ultimately frees space. If the disk is full, the reserve is released for the
   * duration.
   */
  async withReserve<T>(work: () => Promise<T>): Promise<T> {
    if (!this.#isFull) return work();
    this.#borrowers++;
    await this.release();
    try {
      return await work();
    } finally {
      this.#borrowers--;
      await this.fillReserve();
    }
  }

  /** Truncates the reserve file to free its space. */
  async release(): Promise<void> {
    await this.#mutex.run(() => this.#resize(0));
  }

  /** Grows the reserve, if necessary, so that memtables of this total size can be flushed. */
  reserveFor(memoryBytes: number): void {
    const bytes = memoryBytes * RESERVE_FACTOR;
    if (bytes <= this.#reserveBytes) return;
    this.#reserveBytes = Math.ceil(bytes * GROWTH);
    void this.fillReserve();
  }

  /** Fills the reserve as far as free space allows. */
  async fillReserve(): Promise<void> {
    await this.#mutex.run(async () => {
      if (this.#borrowers > 0 || (await this.#resize(this.#reserveBytes))) return;
      this.markFull();
    });
  }

  /** Whether free space is so short that recovery should release the reserve first, and then refill it with `reserveNow`. */
  async isShort(): Promise<boolean> {
    return (await this.#freeBytes()) < AMPLE_FREE_BYTES;
  }

  /**
   * Fills the reserve at startup. Marks the disk full if the free space is then less than the size of the reserve, so
   * that polling starts before any write has failed.
   */
  async reserveNow(memoryBytes: number): Promise<void> {
    this.reserveFor(memoryBytes);
    await this.fillReserve();
    if ((await this.#freeBytes()) < this.#reserveBytes) this.markFull();
  }

  /**
   * Keeps the reserve of the previous run, and grows it in the background after `delayMs`. Writing it takes longer than
   * opening a store. Until then it grows with the memtables, so a flush always fits.
   */
  async reserveLater(memoryBytes: number, delayMs: number): Promise<void> {
    const { fs, timers } = this.#options.env;
    const keptBytes = (await fs.sizeOf(this.#path).catch(() => undefined)) ?? 0;
    if (keptBytes < this.#reserveBytes) await this.fillReserve();
    else this.#reserveBytes = keptBytes;
    if (delayMs === 0) this.reserveFor(memoryBytes);
    else this.#growthTimer = timers.after(delayMs, () => this.reserveFor(memoryBytes));
  }

  /**
   * Called after everything else is closed. A small reserve stays, because other programs may fill the disk before the
   * next start. If the disk is already full, the whole reserve stays.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#growthTimer?.cancel();
    this.#timer?.cancel();
    await this.#mutex.run(() => this.#resize(this.#isFull ? this.#reserveBytes : this.#initialBytes));
  }

  get #path(): string {
    return `${this.#options.directory}/${RESERVE}`;
  }

  /** Retries the blocked work, and ends the full state if nothing is blocked any more. Returns whether the disk has enough space. */
  async poll(): Promise<boolean> {
    const blocked = this.#blocked;
    if (blocked === undefined) return false;
    const hasSpace = await this.#mutex.run(() => this.#hasSpaceFor(blocked.neededBytes()));
    if (!this.#isFull || this.#isClosed) return hasSpace;
    if (!blocked.retry(hasSpace) && hasSpace) this.#setFull(false);
    return hasSpace;
  }

  #schedulePoll(): void {
    if (this.#isClosed || !this.#isFull) return;
    this.#timer?.cancel();
    this.#timer = this.#options.env.timers.after(POLL_INTERVAL_MS, () => void this.poll().then(() => this.#schedulePoll()));
  }

  /**
   * Refills the reserve and briefly extends it by `bytes` to verify that they fit. While the reserve is borrowed, it
   * relies on the free space that the file system reports.
   */
  async #hasSpaceFor(bytes: number): Promise<boolean> {
    const reserveFileBytes = (await this.#options.env.fs.sizeOf(this.#path).catch(() => undefined)) ?? 0;
    const isEnough = reserveFileBytes + (await this.#freeBytes()) >= this.#reserveBytes + bytes;
    if (!isEnough || this.#borrowers > 0) return isEnough;
    const isAllocated = await this.#resize(this.#reserveBytes + bytes);
    await this.#resize(this.#reserveBytes);
    return isAllocated;
  }

  async #freeBytes(): Promise<number> {
    const { env, directory } = this.#options;
    return (await env.fs.freeBytes(directory).catch(() => undefined)) ?? Infinity;
  }

  /**
   * Resizes the reserve file to `bytes`, or as close as free space allows. Returns false if the disk ran out of space.
   * Other I/O errors are ignored here, because real writes will report them.
   */
  async #resize(bytes: number): Promise<boolean> {
    try {
      const file = await this.#options.env.fs.open(this.#path, 'write');
      try {
        if (file.size() > bytes) await file.truncate(bytes);
        for (let size = file.size(); size < bytes; size = file.size()) {
          await file.write(ZEROS.subarray(0, bytes - size), size);
          if (this.#isFull || Math.floor(size / SYNC_BYTES) === Math.floor(file.size() / SYNC_BYTES)) continue;
          // `close` is about to truncate the file.
          if (this.#isClosed) break;
          await file.sync();
        }
      } finally {
        await file.close();
      }
      return true;
    } catch (error) {
      return !(error instanceof FsError) || error.code !== 'no-space';
    }
  }

  #setFull(isFull: boolean): void {
    this.#isFull = isFull;
    const { logger, directory } = this.#options;
    if (isFull) logger.warn('disk is full; deletes continue, and other work resumes when space is freed', { directory });
    else logger.info('disk space is available again', { directory });
    for (const listener of this.#listeners) {
      try {
        listener(isFull);
      } catch (error) {
        logger.error('disk-full listener threw an error', { error });
      }
    }
  }
}
