// Group commit: the write path of an engine with a WAL.
//
// A sync takes far longer than encoding or applying a batch, and about as long for many batches as for one. All queued
// batches are therefore combined into a group (write-group.ts) that becomes one WAL record, with one checksum, one
// write and one sync. A single loop commits the groups in order:
//
// 1. It waits out any write stall or delay (compaction/write-stall.ts).
// 2. It appends the record to the WAL and starts the sync.
// 3. While the disk syncs, it applies the group to the memtable, and new batches gather in the next group.
// 4. When the sync is done, it publishes the entries to readers and resolves the writers. In `sync` mode, a read thus
//    never sees a write that a crash could lose.
//
// Groups grow with the load, so throughput rises with concurrency without a batching timer. Memtables are frozen only
// between groups, together with a switch to a new WAL segment.
//
// In `nosync` mode a lone writer has nothing to share, so a fast path writes its batch before the call returns. On a
// full disk, puts are rejected but batches that only delete are still committed, since they are how space is reclaimed.
import { assert, defined } from '@distrokv/base';
import { RECORD_HEADER_BYTES, isTransient } from '@distrokv/log-file';
import { SlicedApplier, ENTRIES_PER_CHECK } from './sliced-apply.ts';
import { type ApplyState, type Batch, applyEntries, beginApply } from './batch.ts';
import { type FreezeRequest, WriteGroup } from './write-group.ts';
import type { DiskSpace } from '../log/disk-space.ts';
import { LsmError } from '../errors.ts';
import { type Health, resourceError } from '../fail-stop.ts';
import type { Flusher } from '../compaction/flusher.ts';
import type { Memtables } from '../memtable/memtable-list.ts';
import type { KeyspaceState } from '../keys/keyspace-state.ts';
import type { Settings } from '../options.ts';
import type { Wal } from '../log/wal.ts';
import type { WriteController } from '../compaction/write-stall.ts';

/**
 * In `nosync` mode, groups are committed back to back within one event-loop iteration up to this many bytes, which
 * delays other events by about a millisecond.
 */
const ITERATION_BUDGET_BYTES = 64 << 10;
/**
 * The budget if there were reads since the last yield. It lasts some tens of microseconds, about half of what an
 * iteration's reads take.
 */
const SHARED_ITERATION_BUDGET_BYTES = 2 << 10;
/** The fixed cost of a group, charged to the budget in addition to its bytes. */
const GROUP_OVERHEAD_BYTES = 256;
const INITIAL_BUFFER_BYTES = 64 << 10;
/** A larger buffer is not reused for the next group. */
const MAX_SPARE_BYTES = 8 << 20;

export interface GroupCommitOptions {
  readonly settings: Settings;
  readonly health: Health;
  readonly wal: Wal;
  readonly memtables: Memtables;
  readonly flusher: Flusher;
  readonly writeController: WriteController;
  readonly space: DiskSpace;
  /** The keyspaces by id. */
  readonly keyspaces: readonly (KeyspaceState | undefined)[];
  /** Returns the number of reads so far. */
  readonly reads: () => number;
}

const ignore = (): void => {};
const GROUP_MUST_APPLY = 'a group encoded by this engine can be applied';
/** The promise returned to every writer on the fast path. */
const WRITTEN: Promise<void> = Promise.resolve();

export class GroupCommit {
  readonly #options: GroupCommitOptions;
  readonly #queue: WriteGroup[] = [];
  /** The group that is being written to the WAL and the memtable. */
  #inFlight: WriteGroup | undefined;
  #running: Promise<void> | undefined;
  #spare: Uint8Array | undefined;
  /**
   * The first group runs before the JIT has compiled anything, so building its batches, the WAL write and the memtable
   * insert each get their own event-loop iteration.
   */
  #isFirst = true;
  #iterationBytes = 0;
  /** The read count at the start of this iteration. */
  #reads = 0;
  /** Whether the last group had a single batch. */
  #isSingleWriter = true;
  /** Set from a fast-path write until its writer resumes. */
  #hasJustWritten = false;
  readonly #onWriterResumed = (): void => {
    this.#hasJustWritten = false;
  };
  /** The bytes of deletes accepted beyond the memory bound since the last freeze. */
  #overflowBytes = 0;
  bytesWritten = 0;

  constructor(options: GroupCommitOptions) {
    this.#options = options;
  }

  /** Resolves when the batch is visible and as durable as the WAL mode guarantees. Throws LsmError `invalid`. */
  write(batch: Batch): Promise<void> {
    if (batch.versions !== undefined) for (const [keyspace, { low }] of batch.versions) keyspace.checkVersionOrder(low);
    batch.checkUnwritten();
    if (batch.rangeDeleteCount > 0) this.#options.flusher.checkRangeTombstoneLimit();
    if (this.#canUseFastPath(batch)) return this.#writeFastPath(batch);
    let group = this.#queue.at(-1);
    // On a full disk, deletes can still succeed and must not share a group with puts that will fail.
    const { wal, flusher, space } = this.#options;
    const needsOwnGroup = (wal.isFull || space.isFull || flusher.isBlocked) && group?.hasPuts !== batch.hasPuts;
    if (group === undefined || needsOwnGroup || !group.canAdd(batch)) {
      group = this.#newGroup();
      this.#queue.push(group);
    }
    group.add(batch);
    group.markAccepted();
    this.#wake();
    return group.written;
  }

  /**
   * Freezes the memtable after the batches queued so far and before any later one, and calls `callback` synchronously
   * at that point. If `shouldFreeze` is false, only the callback runs.
   */
  freeze(callback: FreezeRequest['onFreeze'] = ignore, shouldFreeze: boolean = true): Promise<void> {
    const request = Promise.withResolvers<void>();
    let last = this.#queue.at(-1);
    if (last === undefined) {
      last = this.#newGroup();
      this.#queue.push(last);
    }
    last.freezeRequests ??= [];
    last.freezeRequests.push({ ...request, onFreeze: callback, shouldFreeze });
    this.#wake();
    return request.promise;
  }

  /** Returns whether a write to this `caller` keyspace has been accepted but is not in the memtable yet. */
  hasPendingWrites(keyspace: KeyspaceState): boolean {
    return this.#inFlight?.writesTo(keyspace) === true || this.#queue.some((group) => group.writesTo(keyspace));
  }

  /** Resolves when no group is queued or in flight. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  #newGroup(): WriteGroup {
    const buffer = this.#spare ?? new Uint8Array(INITIAL_BUFFER_BYTES);
    this.#spare = undefined;
    return new WriteGroup(buffer);
  }

  /** Returns whether the batch can be written without waiting for a sync, another batch, a flush or the event loop. */
  #canUseFastPath(batch: Batch): boolean {
    const { settings, health, memtables, flusher, writeController, space } = this.#options;
    if (settings.wal !== 'nosync' || this.#running !== undefined || !this.#isSingleWriter) return false;
    if (this.#hasJustWritten) {
      // A second writer arrived before the first one resumed, so batches are grouped from now on.
      this.#isSingleWriter = false;
      return false;
    }
    if (
      !health.isWritable ||
      memtables.isFull ||
      !flusher.hasCapacity ||
      (batch.hasPuts && space.isFull) ||
      batch.count > ENTRIES_PER_CHECK ||
      batch.count === 0 ||
      !this.#hasIterationBudget()
    )
      return false;
    // This check comes last, because it charges the write if it admits it.
    return writeController.tryAdmit(batch.byteLength);
  }

  /** Writes the batch synchronously as its own WAL record. Failures are reported in the same way as for a group. */
  #writeFastPath(batch: Batch): Promise<void> {
    const { memtables } = this.#options;
    const group = this.#newGroup();
    group.add(batch);
    group.markAccepted();
    const record = group.record(memtables.sequence);
    try {
      this.#append(group, record);
      const progress = this.#beginApply(record);
      assert(applyEntries(progress, this.#options.keyspaces, memtables.active, ENTRIES_PER_CHECK), GROUP_MUST_APPLY);
      assert(progress.ref === progress.end, 'a fast-path batch is applied in one step');
      memtables.sequence = progress.sequence;
      memtables.active.publish();
    } catch (error) {
      const { written } = group;
      this.#running = this.#recoverFastPath(group, error).then(() => this.#run());
      return written;
    }
    this.#recycleBuffer(group);
    this.#hasJustWritten = true;
    // This callback runs before the writer resumes, because the writer subscribes to the same promise later.
    void WRITTEN.then(this.#onWriterResumed);
    return WRITTEN;
  }

  async #recoverFastPath(group: WriteGroup, error: unknown): Promise<void> {
    let reason = error;
    this.#inFlight = group;
    try {
      await this.#options.wal.rewind(deleteOnlyBytes(group));
      if (canRetry(group, error)) return void this.#queue.unshift(group);
    } catch (failure) {
      reason = failure;
    } finally {
      this.#inFlight = undefined;
    }
    this.#reject(group, reason);
  }

  #recycleBuffer({ buffer }: WriteGroup): void {
    if (buffer.length <= MAX_SPARE_BYTES) this.#spare = buffer;
  }

  /** Returns whether more groups may be committed in this event-loop iteration. */
  #hasIterationBudget(): boolean {
    return (
      !this.#isFirst &&
      this.#iterationBytes < (this.#options.reads() === this.#reads ? ITERATION_BUDGET_BYTES : SHARED_ITERATION_BUDGET_BYTES)
    );
  }

  #wake(): void {
    this.#running ??= this.#gather().then(() => this.#run());
  }

  /**
   * Waits for more batches to join the group: until the next event-loop iteration if they can share a sync or the
   * budget is used up, and otherwise for one microtask.
   */
  #gather(): Promise<void> {
    const { settings, reads } = this.#options;
    if (settings.wal === 'nosync' && this.#hasIterationBudget()) return Promise.resolve();
    this.#iterationBytes = 0;
    this.#reads = reads();
    const { timers } = settings.env;
    if (!this.#isFirst) return timers.yield();
    // Yield twice: if this iteration began with an I/O event, due timers run only in the following one.
    return timers.yield().then(() => timers.yield());
  }

  async #run(): Promise<void> {
    const { settings, health, memtables, flusher } = this.#options;
    for (let group = this.#queue.shift(); group !== undefined; group = this.#queue.shift()) {
      if (group.batches > 0) {
        this.#isSingleWriter = group.batches === 1;
        this.#inFlight = group;
        try {
          health.checkWritable();
          if (!group.isEmpty) await this.#commit(group);
          group.resolve();
        } catch (error) {
          this.#reject(group, error);
        }
        this.#inFlight = undefined;
      }
      this.#recycleBuffer(group);
      const shouldFreeze = group.freezeRequests !== undefined || (memtables.isFull && flusher.hasCapacity);
      if (shouldFreeze) await this.#freeze(group.freezeRequests ?? []);
      // Yield if the budget requires it. Without syncs, nothing else would end this iteration while writers keep
      // arriving.
      if (this.#queue.length > 0 && (shouldFreeze || settings.wal === 'nosync')) await this.#gather();
    }
    // There is no await since the queue was found empty, so the next batch will start the loop again.
    this.#running = undefined;
  }

  async #commit(group: WriteGroup): Promise<void> {
    const { settings, wal, memtables, flusher, writeController, space } = this.#options;
    // The remaining disk space is reserved for work that frees space, so reject puts even if the WAL could hold them.
    if (group.hasPuts && space.isFull && !(await space.poll()))
      throw new LsmError('no-space', 'the disk is full; the batch was not written');
    const stall = this.#bypassesStall(group) ? undefined : flusher.stallIfFull('writer');
    if (stall !== undefined) {
      await stall.catch((error: unknown) => {
        // The awaited flush may have found the disk full, in which case deletes proceed.
        if (!this.#bypassesStall(group)) throw error;
      });
    }
    if (!memtables.canAcceptDeletes) await this.#boundMemory(group);
    const record = group.record(memtables.sequence);
    // Deletes that free space on a full disk are not delayed.
    const delay = group.hasPuts || !flusher.isBlocked ? writeController.admit(record.length) : undefined;
    if (delay !== undefined) await delay;
    try {
      this.#append(group, record);
    } catch (error) {
      await wal.rewind(deleteOnlyBytes(group));
      if (!canRetry(group, error)) throw error;
      await this.#retryAppend(group, record);
    }
    const synced = settings.wal === 'sync' ? wal.sync() : undefined;
    // The sync may fail while a large group is still being applied. It is awaited below.
    synced?.catch(ignore);
    try {
      if (this.#isFirst) await settings.env.timers.yield();
      this.#isFirst = false;
      memtables.sequence = await this.#apply(record);
    } finally {
      if (synced !== undefined) await synced;
    }
    memtables.active.publish();
  }

  /**
   * Called when the memtable has reached twice its limit because the WAL could not switch segments. Retries the switch.
   * If that fails, puts are rejected, and deletes get one more memtable's worth of memory.
   */
  async #boundMemory(group: WriteGroup): Promise<void> {
    try {
      await this.#rotate();
    } catch (error) {
      if (!canRetry(group, error) || this.#overflowBytes >= this.#options.settings.memtableBytes) throw error;
      this.#overflowBytes += group.byteLength;
    }
  }

  /** Returns whether the group is exempt from write stalls: it only deletes, and flushes are blocked. */
  #bypassesStall(group: WriteGroup): boolean {
    const { memtables, flusher } = this.#options;
    return !group.hasPuts && flusher.isBlocked && memtables.canAcceptDeletes;
  }

  /**
   * Appends the record to the WAL. Throws FsError or LsmError `no-space`, after which the caller must call
   * `wal.rewind`.
   */
  #append(group: WriteGroup, record: Uint8Array): void {
    const { wal, flusher } = this.#options;
    flusher.anticipateFlush();
    if (wal.remainingBytes < record.length) throw new LsmError('no-space', 'the WAL segment is full and a new segment cannot be created');
    wal.append(record, !group.hasPuts);
    this.bytesWritten += record.length;
    this.#iterationBytes += record.length + GROUP_OVERHEAD_BYTES;
  }

  async #retryAppend(group: WriteGroup, record: Uint8Array): Promise<void> {
    try {
      this.#append(group, record);
    } catch (error) {
      await this.#options.wal.rewind();
      throw error;
    }
  }

  async #apply(record: Uint8Array): Promise<number> {
    const { settings, memtables, keyspaces } = this.#options;
    const progress = this.#beginApply(record);
    assert(await new SlicedApplier(settings.env).apply(progress, keyspaces, memtables.active), GROUP_MUST_APPLY);
    return progress.sequence;
  }

  #beginApply(record: Uint8Array): ApplyState {
    return defined(beginApply(record, RECORD_HEADER_BYTES, this.#options.memtables.active), GROUP_MUST_APPLY);
  }

  /**
   * Rejects a group that was not written. A transient failure, such as a full disk, affects only this group; any other
   * is fatal to the engine.
   */
  #reject(group: WriteGroup, error: unknown): void {
    const { health } = this.#options;
    let reason = error;
    if (isTransient(error)) {
      health.noteTransient(error);
      if (!(error instanceof LsmError)) reason = resourceError(error, 'the batch was not written');
    } else if (health.isWritable) {
      health.fail(error);
      reason = health.notWritableError();
    }
    group.reject(reason);
    // Versions that were accepted but not written may be used again.
    for (const keyspace of this.#options.keyspaces) if (keyspace !== undefined) keyspace.lastAccepted = keyspace.lastWritten;
    for (const later of this.#queue) later.markAccepted();
  }

  /** Switches to a new memtable and a new WAL segment. Throws FsError or LsmError. */
  async #rotate(): Promise<void> {
    const { wal, memtables, flusher } = this.#options;
    await flusher.stallIfFull('writer');
    await wal.rotate();
    memtables.freeze(wal.number);
    this.#overflowBytes = 0;
    flusher.wake();
  }

  async #freeze(requests: readonly FreezeRequest[]): Promise<void> {
    const { health, memtables, settings, wal } = this.#options;
    const shouldFreeze = requests.length === 0 || requests.some((request) => request.shouldFreeze);
    try {
      health.checkWritable();
      if (shouldFreeze && memtables.active.entries > 0) await this.#rotate();
      // The caller flushes the active memtable, but its segment will still be replayed. If a power loss left only a part
      // of that segment, the replayed writes would hide the newer ones in the flushed tables.
      if (!shouldFreeze && settings.wal === 'nosync') await wal.sync();
      for (const request of requests) {
        request.onFreeze(wal.number);
        request.resolve();
      }
    } catch (error) {
      let reason = error;
      if (isTransient(error)) {
        health.noteTransient(error);
        settings.logger.warn('failed to freeze the memtable; will retry on the next write', { error });
        reason = resourceError(error, 'nothing was flushed');
      } else if (health.isWritable) {
        health.fail(error);
        reason = health.notWritableError();
      }
      for (const request of requests) request.reject(reason);
    }
  }
}

/**
 * A failed group of deletes is retried, because the WAL provides space for deletes once it knows that the disk is full.
 */
function canRetry(group: WriteGroup, error: unknown): boolean {
  return !group.hasPuts && isTransient(error);
}

/** Returns the group's size in the WAL if it only deletes, and otherwise 0. */
function deleteOnlyBytes({ hasPuts, byteLength }: WriteGroup): number {
  return hasPuts ? 0 : byteLength;
}
