// An LRU pool that limits the number of open table and value files. The least recently read files are closed, and reopened on
// demand. This is transparent to readers, because table files are immutable and are not deleted before their final
// `close`. If the process runs out of file descriptors below the limit, the pool lowers the limit.
import { type File, type FileSystem, FsError } from '@distrokv/env';
import { LsmError } from '../errors.ts';

/** The fraction of its descriptors that the pool keeps when the process runs out. The rest are freed for other uses. */
const KEEP_FRACTION = 0.75;
/** `releaseHandles` does nothing at or below this count, because the pool is then not the cause of the shortage. */
const MIN_KEPT_OPEN = 16;

/** The most that `warm` reads in one call to the file system. */
const WARM_CHUNK_BYTES = 256 << 10;
/** The destination of `warm` reads. All tables share it, because its contents are never used. */
const WARM_SCRATCH = new Uint8Array(WARM_CHUNK_BYTES);

export class FilePool {
  readonly #fs: FileSystem;
  #maxOpen: number;
  /** Counts how often the limit was lowered because the process ran out of descriptors. */
  #limitReductions = 0;
  /**
   * The files that have an open descriptor, least recently used first. The order is maintained only while the pool is
   * full.
   */
  readonly #open = new Set<PooledFile>();
  /** Called when a synchronous read has returned, before its bytes are decoded. */
  onSyncRead: () => void = () => {};

  /** The pool exceeds `maxOpen` only while that many files have reads in flight. */
  constructor(fs: FileSystem, maxOpen: number) {
    this.#fs = fs;
    this.#maxOpen = maxOpen;
  }

  get openFiles(): number {
    return this.#open.size;
  }

  /** Throws FsError. */
  async open(path: string): Promise<PooledFile> {
    const file = await this.openHandle(path);
    const pooled = new PooledFile(this, path, file.size(), file);
    this.touch(pooled);
    return pooled;
  }

  /** Like `open`, but opens a descriptor only for the first read. The caller supplies the file's size. */
  openLazily(path: string, byteLength: number): PooledFile {
    return new PooledFile(this, path, byteLength);
  }

  /** Marks `file`, which has an open descriptor, as recently used. This may close other files. */
  touch(file: PooledFile): void {
    // Below the limit the LRU order does not matter, and maintaining it would slow every read.
    if (this.#open.size < this.#maxOpen && this.#open.has(file)) return;
    this.#open.delete(file);
    this.#open.add(file);
    this.#shrink(this.#maxOpen, file);
  }

  /** Opens a descriptor without adding it to the pool. This may close other files. Throws FsError. */
  async openHandle(path: string): Promise<File> {
    for (;;) {
      const before = this.#limitReductions;
      try {
        return await this.#fs.open(path, 'read');
      } catch (error) {
        // When several opens fail together, the first one frees descriptors for all of them.
        if (before === this.#limitReductions) this.#lowerLimit(error);
      }
    }
  }

  openHandleSync(path: string): File {
    for (;;) {
      try {
        return this.#fs.openSync(path);
      } catch (error) {
        this.#lowerLimit(error);
      }
    }
  }

  /**
   * Frees some descriptors after an open elsewhere in the engine ran out of them. The limit is unchanged, because the
   * shortage may be temporary.
   */
  releaseHandles(): void {
    if (this.#open.size > MIN_KEPT_OPEN) this.#shrink(this.#open.size * KEEP_FRACTION);
  }

  /**
   * Lowers the limit and closes files. Rethrows `error` unless it is `too-many-files` and at least one file was closed.
   */
  #lowerLimit(error: unknown): void {
    if (!(error instanceof FsError) || error.code !== 'too-many-files') throw error;
    const { size } = this.#open;
    this.#maxOpen = Math.min(this.#maxOpen, Math.floor(size * KEEP_FRACTION));
    this.#shrink(this.#maxOpen);
    if (this.#open.size === size) throw error;
    this.#limitReductions++;
  }

  /** Closes idle files other than `keep` until at most `limit` are open. */
  #shrink(limit: number, keep?: PooledFile): void {
    if (this.#open.size <= limit) return;
    for (const oldest of this.#open) {
      if (oldest === keep || !oldest.closeIfIdle()) continue;
      this.#open.delete(oldest);
      if (this.#open.size <= limit) return;
    }
  }

  forget(file: PooledFile): void {
    this.#open.delete(file);
  }
}

export class PooledFile {
  readonly path: string;
  readonly byteLength: number;
  readonly #pool: FilePool;
  #file: File | undefined;
  /** The number of reads in flight. */
  #reading = 0;
  #closing: Promise<void> | undefined;

  constructor(pool: FilePool, path: string, byteLength: number, file?: File) {
    this.#pool = pool;
    this.path = path;
    this.#file = file;
    this.byteLength = byteLength;
  }

  readSync(into: Uint8Array, position: number): number {
    this.#checkOpen();
    this.#file ??= this.#pool.openHandleSync(this.path);
    this.#pool.touch(this);
    const bytesRead = this.#file.readSync(into, position);
    this.#pool.onSyncRead();
    return bytesRead;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#checkOpen();
    this.#reading++;
    try {
      const file = this.#file ?? (await this.#reopen());
      this.#pool.touch(this);
      return await file.read(into, position);
    } finally {
      this.#reading--;
    }
  }

  /** Reads a range of the file only to bring it into the OS page cache. Errors are ignored. */
  async warm(offset: number, length: number): Promise<void> {
    const end = offset + length;
    try {
      for (; offset < end; offset += WARM_CHUNK_BYTES)
        await this.read(WARM_SCRATCH.subarray(0, Math.min(WARM_CHUNK_BYTES, end - offset)), offset);
    } catch {
      // The real read that follows will hit the same error and report it.
    }
  }

  /** Closes the descriptor unless a read is in flight, and returns whether it did. Only the pool calls this. */
  closeIfIdle(): boolean {
    if (this.#reading > 0) return false;
    try {
      this.#file?.closeSync();
    } catch {
      // The file is read-only, so a failed close loses nothing.
    }
    this.#file = undefined;
    return true;
  }

  /** Closes the file permanently. It is read-only, so a failure loses nothing, and must not keep other files open. */
  close(): Promise<void> {
    this.#pool.forget(this);
    const file = this.#file;
    this.#file = undefined;
    this.#closing ??= file === undefined ? Promise.resolve() : file.close().catch(() => {});
    return this.#closing;
  }

  async #reopen(): Promise<File> {
    const opened = await this.#pool.openHandle(this.path);
    // Another read may have reopened the file first, or it may have been closed permanently meanwhile.
    if (this.#file === undefined && this.#closing === undefined) this.#file = opened;
    else await opened.close();
    this.#checkOpen();
    return this.#file ?? opened;
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw new LsmError('closed', 'the engine is closed');
  }
}
