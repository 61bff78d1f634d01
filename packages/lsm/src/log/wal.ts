// The write-ahead log (WAL). The memtable is lost in a crash, so each write is first appended here, and recovery
// replays the log to rebuild it. Once a memtable has been flushed to SSTables, its part of the log can be deleted.
//
// The log is a series of consecutively numbered segments, one per memtable, in the format of the `log-file` package. A
// segment's *start record* holds the length of the previous segment, and its later records prove that the previous
// segment was fully synced (see `LogWriter.isAhead`). Recovery therefore always detects a missing, truncated or corrupt
// segment in the middle of the log. Every other record is one group of batches (write/batch.ts). The manifest names
// each new segment before it gets any write, so a missing last segment is detected too.
//
// The next segment is created, and its header and directory entry synced, while the memtable is still filling. Writers
// would otherwise wait for those syncs at rotation, and they can take 200 ms while tables are being written.
//
// In `nosync` mode, segments are not synced until the log is closed. A segment is usually deleted before the kernel has
// written any of it, so syncing would write every byte once more. It would also stall writers, because the file system
// allocates blocks under a lock that appends need. After a power failure, the log ends at the first torn record.
// Unsynced segments stay open, because the kernel may forget a writeback error on a file that no process has open.
//
// In `sync` mode, records overwrite existing bytes, so that a sync does not have to update the file size. A new file is
// preallocated with zeros slightly ahead of the records. Where possible, an obsolete segment is recycled instead: its
// new header is written and synced, and only then is it renamed. Until the rename, its old number marks it as obsolete.
import { type LogWriter, MAX_LOG_BYTES, RECORD_HEADER_BYTES, isTransient } from '@distrokv/log-file';
import { segmentName } from '../file-names.ts';
import type { LogEnd } from './version-edit.ts';
import { type SealedSegments, type Segment, type WalOptions, encodeStartRecord, createSegment, resumeSegment } from './wal-segments.ts';

/**
 * The WAL preallocates this much, or a quarter of the memtable size if that is less. The last part of the preallocated
 * space is reserved for deletes.
 */
const MAX_PREALLOCATE_BYTES = 256 << 10;
const DELETE_RESERVE_FRACTION = 1 / 4;
/**
 * The next segment is created once the current one reaches this fraction of the memtable size. On a disk that is busy
 * writing tables, creating it may take as long as filling the rest.
 */
const PREPARE_NEXT_FRACTION = 1 / 16;

export class Wal {
  readonly #options: WalOptions;
  readonly #sealed: SealedSegments;
  readonly #preallocateBytes: number;
  readonly #deleteReserveBytes: number;
  /** Whether the last attempt to append or preallocate ran out of disk space. */
  isFull = false;
  #number: number;
  #log: LogWriter;
  /** The next segment once it exists, and the task that creates it. */
  #next: LogWriter | undefined;
  #preparing: Promise<void> | undefined;
  /** Resolves when the files of earlier segments are closed. */
  #closingPrevious: Promise<void> | undefined;
  /** A fatal error from creating the next segment. */
  #failure: Error | undefined;

  /**
   * Starts segment `number` after the `sealed` ones. If the disk is full, it resumes the last sealed segment instead.
   */
  static async begin(options: WalOptions, sealed: SealedSegments, number: number): Promise<Wal> {
    let log: LogWriter | undefined;
    let wal: Wal;
    try {
      log = await createSegment(options, sealed, number);
      log.append(encodeStartRecord(sealed.last?.byteLength ?? 0));
      log.isAhead = false;
      wal = new Wal(options, sealed, number, log);
    } catch (error) {
      await log?.drop().catch(() => {});
      const last = isTransient(error) ? sealed.takeLast() : undefined;
      if (last === undefined) throw error;
      wal = new Wal(options, sealed, last.number, await resumeSegment(options, last));
      wal.isFull = true;
    }
    if (wal.#shouldPreallocate) wal.#tryPreallocate();
    return wal;
  }

  private constructor(options: WalOptions, sealed: SealedSegments, number: number, log: LogWriter) {
    this.#options = options;
    this.#sealed = sealed;
    const quarterMemtableBytes = options.memtableBytes >>> 2;
    this.#preallocateBytes = Math.min(MAX_PREALLOCATE_BYTES, quarterMemtableBytes);
    this.#deleteReserveBytes = Math.floor(this.#preallocateBytes * DELETE_RESERVE_FRACTION);
    this.#number = number;
    this.#log = log;
  }

  /** The number of the segment that receives appends. */
  get number(): number {
    return this.#number;
  }

  /** The length of the current segment. */
  get byteLength(): number {
    return this.#log.byteLength;
  }

  /** A description of the current segment at this moment. */
  get current(): Segment {
    return { number: this.#number, byteLength: this.#log.byteLength, salt: this.#log.salt };
  }

  /** The bytes that the current segment can still take, leaving space for the close marker. */
  get remainingBytes(): number {
    return MAX_LOG_BYTES - RECORD_HEADER_BYTES - this.#log.byteLength;
  }

  /**
   * Appends a record; `LogWriter.append` fills in its header. A record that only deletes may use the space that is
   * reserved for deletes. Throws FsError if the disk is full, after which the caller must call `rewind`.
   */
  append(record: Uint8Array, isDelete: boolean): void {
    this.#checkHealthy();
    const shouldPreallocate = this.#shouldPreallocate;
    if (shouldPreallocate && this.#log.roomBytes < record.length + this.#deleteReserveBytes) this.#preallocateFor(record.length, isDelete);
    try {
      this.#log.append(record);
    } catch (error) {
      if (isTransient(error)) this.#markFull();
      throw error;
    }
    // A large record bypasses preallocation and may have used up the delete reserve.
    if (shouldPreallocate && record.length >= this.#preallocateBytes) this.#reserveForDeletes();
    if (this.byteLength >= this.#options.memtableBytes * PREPARE_NEXT_FRACTION) this.#preparing ??= this.#prepareNext();
  }

  /**
   * Undoes a failed append. If the record contained only deletes, pass its size as `deleteRecordBytes`, and space for a
   * retry is taken from the disk reserve.
   */
  async rewind(deleteRecordBytes: number = 0): Promise<void> {
    await this.#log.rewind();
    if (!this.isFull) return;
    this.#tryPreallocate();
    if (this.isFull && deleteRecordBytes > 0) await this.#options.space.withReserve(async () => this.#reserveForDeletes(deleteRecordBytes));
  }

  sync(): Promise<void> {
    return this.#log.sync();
  }

  /** Switches to a new segment. Throws FsError if the disk is full, and the current segment then stays in use. */
  async rotate(): Promise<void> {
    await this.#preparing;
    this.#checkHealthy();
    const { isSynced } = this.#options;
    const previous = this.#log;
    // Write groups are already synced, but a segment without any still has an unsynced start record.
    if (isSynced && !previous.isSynced) await previous.sync();
    const next = this.#next ?? (await this.#createNext());
    // If this throws, the partial record proves nothing, and the next attempt overwrites it.
    next.append(encodeStartRecord(previous.byteLength));
    next.isAhead = !isSynced;
    this.#sealed.add({ ...this.current, unsynced: isSynced ? undefined : previous });
    this.#number++;
    this.#log = next;
    this.#next = undefined;
    this.#preparing = undefined;
    // In `sync` mode or on a full disk, the new segment is preallocated now. On a full disk, the sealed one first frees its space.
    if (!this.isFull && isSynced) this.#reserveForDeletes();
    if (this.isFull) {
      await previous.cutRoom(0);
      this.#tryPreallocate();
    } else if (!isSynced && previous.roomBytes > 0) await previous.cutRoom(0);
    if (isSynced) this.#closingPrevious = this.#closeSealed(previous, this.#closingPrevious);
  }

  /** Makes the log durable, and records in the manifest where it ends. */
  async recordEnd(): Promise<void> {
    await this.sync();
    await this.#record(this.current);
  }

  /**
   * Records the end of the log in the manifest. Returns false if the disk is full. The manifest then keeps its earlier record,
   * which is still true.
   */
  #record({ number, byteLength }: LogEnd): Promise<boolean> {
    return this.#options.manifest.append({ logEnd: { number, byteLength } }).then(
      () => true,
      (error: unknown) => (isTransient(error) ? false : Promise.reject(error as Error)),
    );
  }

  /** Creates the next segment, and names it in the manifest. */
  async #createNext(): Promise<LogWriter> {
    const number = this.#number + 1;
    const next = (this.#next = await createSegment(this.#options, this.#sealed, number));
    await this.#record({ number, byteLength: 0 });
    return next;
  }

  /**
   * Syncs and closes the log, and records its end in the manifest. Without that record, a WAL that later loses its tail would
   * look complete.
   */
  async close(): Promise<void> {
    const { env, directory } = this.#options;
    const end = this.current;
    await this.#dropNext();
    await this.#closingPrevious;
    try {
      this.#checkHealthy();
      await this.#sealed.sync();
      this.#log.isAhead = false;
    } catch (error) {
      await this.#log.drop();
      throw error;
    } finally {
      await this.#sealed.drop();
    }
    await this.#log.close(this.isFull ? this.#deleteReserveBytes : 0);
    await this.#sealed.removeSpare();
    // The manifest requires the unused next segment until this end is recorded, so only then may that segment be deleted. If it
    // is not deleted here, the next open does so.
    const isRecorded = await this.#record(end);
    if (isRecorded && this.#next !== undefined) await env.fs.removeFile(`${directory}/${segmentName(end.number + 1)}`).catch(() => {});
  }

  /** Closes the files without syncing them, after a fatal error. */
  async drop(): Promise<void> {
    await this.#dropNext();
    await this.#closingPrevious;
    await this.#sealed.drop();
    await this.#log.drop();
  }

  /**
   * Creates the next segment. Transient errors are ignored, because `rotate` tries again and the disk may have space by
   * then.
   */
  async #prepareNext(): Promise<void> {
    try {
      // A failed rotation may have left the segment already created.
      if (this.#next === undefined) await this.#createNext();
    } catch (error) {
      if (!isTransient(error)) this.#failure ??= error as Error;
    }
  }

  async #dropNext(): Promise<void> {
    await this.#preparing;
    // The segment has no records, so a failed close loses nothing.
    await this.#next?.drop().catch(() => {});
  }

  /** Closes a sealed, synced segment in the background. Writers need neither wait for the close nor see its errors. */
  async #closeSealed(segment: LogWriter, earlier: Promise<void> | undefined): Promise<void> {
    await Promise.all([earlier, segment.drop().catch(() => {})]);
  }

  #checkHealthy(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * Preallocation makes syncs faster. It also keeps space for deletes on a disk that is full, or recently was and may
   * soon be again.
   */
  get #shouldPreallocate(): boolean {
    return this.isFull || this.#options.isSynced || this.#log.roomBytes > 0;
  }

  /**
   * Preallocates before other work takes the remaining disk space. Any error marks the disk full; if it had another
   * cause, the next write reports it.
   */
  #tryPreallocate(): void {
    try {
      this.#log.makeRoom(this.#preallocateBytes);
      this.isFull = false;
    } catch {
      this.#markFull();
    }
  }

  /** Preallocates the space that is reserved for deletes. If that fails, the next write reports the cause. */
  #reserveForDeletes(minBytes: number = 0): void {
    try {
      this.#log.makeRoom(Math.max(minBytes, this.#deleteReserveBytes));
    } catch {
      this.#markFull();
    }
  }

  #markFull(): void {
    this.isFull = true;
    this.#options.space.markFull();
  }

  #preallocateFor(bytes: number, isDelete: boolean): void {
    // A large record needs no preallocation, because its one file extension is amortized over all of its contents.
    if (bytes >= this.#preallocateBytes) return;
    try {
      this.#log.makeRoom(bytes + this.#preallocateBytes);
      this.isFull = false;
    } catch (error) {
      if (!isTransient(error)) throw error;
      this.#markFull();
      // The record may still fit in the space that is already preallocated.
      if (this.#log.roomBytes < bytes + (isDelete ? 0 : this.#deleteReserveBytes)) throw error;
    }
  }
}
