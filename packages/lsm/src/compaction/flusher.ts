// Flushes frozen memtables to level 0, oldest first, and stalls writers that outrun the disk.
//
// A full memtable is frozen and queued here. The flusher writes it as a sorted run, records the run in the manifest,
// and removes the WAL segments that held its writes. At most `MAX_FROZEN` memtables may be queued. Beyond that,
// `stallIfFull` blocks writers until a flush completes. This is the hard write stall; write-stall.ts slows writers down
// earlier so that they rarely reach it.
//
// On a full disk, flushing in order could never make progress: the oldest memtable needs space even if later writes
// have deleted all of its keys. An *emergency flush* (`#emergencyFlush`) therefore merges all memtables, including the
// current contents of the active one, and writes only the entries that survive, using the reserved disk space. Deletes
// are still accepted meanwhile.
import { assert, defined, messageOf } from '@distrokv/base';
import type { FsError } from '@distrokv/env';
import { isTransient } from '@distrokv/log-file';
import { LsmError } from '../errors.ts';
import { type Health, resourceError } from '../fail-stop.ts';
import type { TableWriteOptions } from './background-work.ts';
import type { DiskSpace } from '../log/disk-space.ts';
import { type FlushWork, planFlush, writeCombinedFlush } from './flush-work.ts';
import type { FrozenMemtable, Memtables, FlushPoint } from '../memtable/memtable-list.ts';
import type { Keyspaces } from '../read/keyspaces.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { Compactor } from './compactor.ts';
import type { CompressionSchedule } from './compression-schedule.ts';
import type { RangeTombstone } from '../keys/range-tombstones.ts';
import { removeTables } from '../table/run-writer.ts';
import { MAX_FROZEN, type Settings, encodingAt } from '../options.ts';
import { type WrittenTable, writtenBytesOf } from '../table/table-writer.ts';
import type { Tree } from '../tree/tree.ts';
import type { SealedSegments } from '../log/wal-segments.ts';
import { WorkLoop } from './work-loop.ts';
import type { WriteController } from './write-stall.ts';

export interface FlusherOptions {
  readonly settings: Settings;
  readonly health: Health;
  readonly memtables: Memtables;
  readonly tree: Tree;
  readonly compactor: Compactor;
  readonly compression: CompressionSchedule;
  readonly sealed: SealedSegments;
  readonly keyspaces: Keyspaces;
  /** Writes the tables of a flush, inline or on the background thread. */
  readonly write: (work: FlushWork) => Promise<readonly WrittenTable[]>;
  /**
   * Called some time before a flush, possibly many times, to start the thread early. Starting it takes as long as a
   * flush.
   */
  readonly prepare: () => void;
  /** Called for each write. */
  readonly onWrite: () => void;
  readonly writeController: WriteController;
  readonly space: DiskSpace;
  /** Options for tables that are written inline. */
  readonly writeOptions: TableWriteOptions;
  /**
   * Freezes the active memtable at the next boundary between atomic writes and calls `callback` synchronously at that
   * point. If `shouldFreeze` is false, only the callback runs.
   */
  readonly freeze: (callback?: (walFrom: number) => void, shouldFreeze?: boolean) => Promise<void>;
}

/** The limit on flushed range tombstones. Each one costs memory and adds to the search that every read does. */
const MAX_FLUSHED_RANGE_TOMBSTONES = 16_384;
/** The limit on the total size of their bounds, which are all kept in memory and in the manifest's first record. */
const MAX_FLUSHED_RANGE_TOMBSTONE_BYTES = 16 << 20;

/**
 * The kind of caller that waits for a memtable generation to be flushed. It decides what happens to the caller when a
 * flush fails, usually because the disk is full:
 * - `writer` is rejected at once.
 * - `unlogged`, the unlogged writer, has a log of its own and continues as long as there is memory.
 * - `spill`, a unit that waits to spill, continues in memory however large it grows.
 * - `flush`, an explicit flush request, is rejected only when a final attempt fails, such as one that had the disk
 *   reserve.
 */
type WaiterKind = 'writer' | 'unlogged' | 'spill' | 'flush';

interface Waiter {
  readonly generation: number;
  readonly kind: WaiterKind;
  readonly resolve: () => void;
  readonly reject: (error: LsmError) => void;
}

/**
 * On a full disk, another emergency flush is attempted once the active memtable has changed by this fraction of its
 * limit. A smaller change waits for a range delete, or for the interval below.
 */
const EMERGENCY_FLUSH_FRACTION = 1 / 16;
const EMERGENCY_FLUSH_INTERVAL_MS = 10_000;

const ignore = (): void => {};

export class Flusher {
  readonly #options: FlusherOptions;
  readonly #loop: WorkLoop;
  readonly #listeners: (() => void)[] = [];
  #waiters: Waiter[] = [];
  #flushedGeneration = 0;
  /**
   * The latest change queued by `runInFlushOrder`, which runs right after `generation` is flushed. `done` never
   * rejects.
   */
  #barrier = { generation: 0, done: Promise.resolve() };
  /** The number of such changes that have not finished. */
  #pendingBarriers = 0;
  /** The error of the most recent failed attempt. */
  #lastError: FsError | LsmError | undefined;
  /** The number of attempts since the last successful flush that failed for lack of file handles. */
  #fileHandleFailures = 0;
  /** `flushAll` calls made on a full disk. The next attempt settles them. */
  #flushRequests: PromiseWithResolvers<void>[] = [];
  /** Set when another emergency flush is worth attempting. */
  #isEmergencyFlushDue = false;
  /** An emergency flush waits for writers to reach a boundary, so writers must not wait for it. */
  #isEmergencyFlushing = false;
  /** The state of the memtables when the last emergency flush started. */
  #lastEmergencyFlush = { atMs: -Infinity, sequence: 0, bytes: 0, ranges: 0 };
  flushes = 0;
  /** The number of write stalls: how often a writer had to wait for a flush. */
  stalls = 0;
  bytesWritten = 0;

  constructor(options: FlusherOptions) {
    this.#options = options;
    const { settings, health } = options;
    this.#loop = new WorkLoop({
      name: 'memtable flush',
      step: () => this.#step(),
      // The first failure is not final: the engine then closes some of its own files, so the next attempt may succeed.
      onBackoff: (error) => this.#onAttemptFailed(error, this.#fileHandleFailures++ > 0),
      env: settings.env,
      logger: settings.logger,
      health,
    });
    health.onStop(() => this.#rejectAll());
    options.space.attach({
      // Space for the frozen memtables, plus as much again as the reserve so that resumed writes do not fill the disk
      // at once.
      neededBytes: () => options.memtables.frozen.reduce((sum, { memtable }) => sum + memtable.byteLength, options.space.reserveBytes),
      retry: (hasFreeSpace) => this.#retryOnFullDisk(hasFreeSpace),
    });
  }

  wake(): void {
    this.#loop.wake();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Called for each write. Grows the disk reserve to cover the eventual flush, and starts the background thread once
   * the memtable is half full.
   */
  anticipateFlush(): void {
    const { memtables, prepare, onWrite, space } = this.#options;
    let memoryBytes = memtables.active.byteLength;
    for (const { memtable } of memtables.frozen) memoryBytes += memtable.byteLength;
    // Little is written while the disk is full, and the reserve could not grow anyway.
    if (!space.isFull) space.reserveFor(memoryBytes);
    if (memtables.active.byteLength >= memtables.limitBytes / 2) prepare();
    onWrite();
  }

  onFlush(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Whether flushes cannot proceed: the disk has no space for the frozen memtables, or the loop is backing off after
   * running out of file handles.
   */
  get isBlocked(): boolean {
    return (
      this.#loop.isBackingOff || this.#isEmergencyFlushing || (this.#options.space.isFull && this.#options.memtables.frozen.length > 0)
    );
  }

  /** Retries a flush on a full disk, since the entries of a dropped keyspace need not be written. */
  onKeyspaceDropped(): void {
    if (!this.#options.space.isFull) return;
    this.#isEmergencyFlushDue = true;
    this.wake();
  }

  /**
   * Resolves when everything written so far is in tables. Throws LsmError `no-space` or `too-many-files` if an attempt
   * fails.
   */
  async flushAll(): Promise<void> {
    const { space, freeze, memtables, health } = this.#options;
    if (!space.isFull) {
      await freeze();
      return this.#waitForGeneration(memtables.generation, 'flush');
    }
    health.checkWritable();
    const request = Promise.withResolvers<void>();
    this.#flushRequests.push(request);
    this.wake();
    return request.promise;
  }

  /**
   * Runs a tree change other than a flush at its position in the write order: after every memtable that is frozen now
   * has been flushed, and before any later one is. The order matters because a flush drops tombstones that have nothing
   * below them, so all older data must already be in the tree.
   */
  runInFlushOrder<T>(change: () => Promise<T>): Promise<T> {
    const { generation } = this.#options.memtables;
    const changed = this.#waitForGeneration(generation, 'flush').then(change);
    this.#pendingBarriers++;
    const done = changed.then(ignore, ignore).then(() => void this.#pendingBarriers--);
    this.#barrier = { generation, done };
    return changed;
  }

  /**
   * Persists retention watermarks that were raised without any write. Other watermarks become durable with the flush of
   * the writes.
   */
  async persistRetentions(retentions: ReadonlyMap<number, number>): Promise<void> {
    const { tree, compactor, health, settings } = this.#options;
    const raised = [...retentions].filter(([id, version]) => version > (tree.retentions.get(id) ?? 0));
    if (raised.length === 0) return;
    health.checkWritable();
    try {
      await settings.beforeFlushCommit();
      await tree.change({ level: 0, added: [], removed: [], rangeTombstones: [], edit: { retentions: new Map(raised) } });
    } catch (error) {
      if (isTransient(error)) throw resourceError(error, 'the retention watermarks are not durable yet');
      health.fail(error);
      throw health.notWritableError();
    }
    compactor.wake();
  }

  get hasCapacity(): boolean {
    return this.#options.memtables.frozen.length < MAX_FROZEN;
  }

  /** Whether a memtable frozen now would be flushed normally. */
  get canFlush(): boolean {
    return !this.isBlocked && !this.#options.space.isFull;
  }

  /**
   * The hard write stall. Returns undefined if the caller may write, or else a promise that resolves when it may. For a
   * `writer`, the promise rejects if the disk is full or flushes fail for lack of file handles.
   */
  stallIfFull(kind: Exclude<WaiterKind, 'flush'>): Promise<void> | undefined {
    const { frozen } = this.#options.memtables;
    if (this.hasCapacity || (kind === 'unlogged' && this.#canBypassStall)) return undefined;
    this.stalls++;
    const { generation } = frozen[frozen.length - MAX_FROZEN] as FrozenMemtable;
    return this.#waitForGeneration(generation, kind === 'unlogged' && !this.#options.settings.waitsForSpace ? 'flush' : kind);
  }

  get #canBypassStall(): boolean {
    return this.isBlocked && this.#options.memtables.canAcceptDeletes;
  }

  /**
   * Throws LsmError `no-space` while the store is at its limit of range tombstones. Compaction removes them once
   * retention allows it.
   */
  checkRangeTombstoneLimit(): void {
    const { rangeTombstones } = this.#options.tree.version;
    if (rangeTombstones === undefined) return;
    const { ranges, byteLength } = rangeTombstones;
    if (ranges.length < MAX_FLUSHED_RANGE_TOMBSTONES && byteLength < MAX_FLUSHED_RANGE_TOMBSTONE_BYTES) return;
    throw new LsmError(
      'no-space',
      `too many range tombstones (${ranges.length}, totaling ${byteLength} bytes); retry after compaction has removed the keys they cover`,
    );
  }

  #waitForGeneration(generation: number, kind: WaiterKind): Promise<void> {
    const { health } = this.#options;
    if (generation <= this.#flushedGeneration) return Promise.resolve();
    if (!health.isWritable) return Promise.reject(health.notWritableError());
    if (kind === 'writer' && this.isBlocked) return Promise.reject(this.#stallError());
    if (kind === 'flush' && this.#options.space.isFull) {
      this.#isEmergencyFlushDue = true;
      this.wake();
    }
    const waiting = new Promise<void>((resolve, reject) => this.#waiters.push({ generation, kind, resolve, reject }));
    // The caller may ignore the promise, which must not cause an unhandled rejection.
    waiting.catch(() => {});
    return waiting;
  }

  #stallError(): LsmError {
    const { waitsForSpace, directory } = this.#options.settings;
    const outcome = waitsForSpace
      ? 'writes are stalled until a memtable flush succeeds'
      : `cannot write ${directory}: fix that, and try again`;
    return this.#lastError ? resourceError(this.#lastError, outcome) : new LsmError('no-space', `the disk is full; ${outcome}`);
  }

  /** Records a failed attempt, which will be retried. `isFinal` means that the retry is not immediate. */
  #onAttemptFailed(error: FsError | LsmError, isFinal: boolean): void {
    this.#lastError = error;
    this.#releaseWaiters(isFinal);
  }

  #releaseWaiters(isFinal: boolean): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      if (waiter.kind === 'unlogged' ? !this.#canBypassStall : waiter.kind === 'flush' && !isFinal) this.#waiters.push(waiter);
      else if (waiter.kind === 'unlogged' || waiter.kind === 'spill') waiter.resolve();
      else waiter.reject(this.#stallError());
    }
  }

  #rejectAll(): void {
    const { health } = this.#options;
    for (const request of [...this.#waiters.splice(0), ...this.#flushRequests.splice(0)]) request.reject(health.notWritableError());
  }

  async #step(): Promise<boolean> {
    const { memtables, space, health, compactor } = this.#options;
    if (space.isFull && (this.#isEmergencyFlushDue || this.#flushRequests.length > 0)) return this.#emergencyFlush();
    // The disk has space again, so these requests take the normal path.
    for (const request of this.#flushRequests.splice(0))
      void this.flushAll().then(
        () => request.resolve(),
        (error: unknown) => request.reject(error),
      );
    if (space.isFull || memtables.frozen.length === 0) return false;
    if (this.#isNextBehindBarrier) await this.#barrier.done;
    await compactor.stallIfBehind();
    try {
      await this.#flushOldest();
    } catch (error) {
      if (!health.isWritable || !isDiskFullError(error)) throw error;
      space.markFull();
      this.#isEmergencyFlushDue = true;
      this.#onAttemptFailed(error, false);
    }
    return true;
  }

  /** Whether the oldest frozen memtable must wait for a change queued by `runInFlushOrder`. */
  get #isNextBehindBarrier(): boolean {
    const next = this.#options.memtables.frozen[0];
    return next !== undefined && next.generation > this.#barrier.generation;
  }

  async #flushOldest(): Promise<void> {
    const { memtables, tree, keyspaces, write, writeController, settings, compression } = this.#options;
    const next = defined(memtables.frozen[0], 'a frozen memtable');
    const startMs = settings.env.clock.monotonicMs();
    const { memtable, retentions } = next;
    const rangeTombstones = rangeTombstonesOf(memtable);
    compression.recordFlush(memtable.byteLength);
    const added = await write(
      planFlush(memtable, tree.version, keyspaces.watermarks(retentions), rangeTombstones, compression.encodingAt(0)),
    );
    await this.#install(added, rangeTombstones, next);
    this.#complete([next]);
    writeController.recordFlush(memtable.byteLength, settings.env.clock.monotonicMs() - startMs);
    await this.#cleanUp(next.walFrom);
  }

  /** Makes one attempt to flush all memtables on a full disk, using the disk reserve. */
  async #emergencyFlush(): Promise<boolean> {
    const { memtables, space, settings, health } = this.#options;
    const requests = this.#flushRequests;
    this.#flushRequests = [];
    this.#isEmergencyFlushDue = false;
    const { sequence, active } = memtables;
    this.#lastEmergencyFlush = {
      atMs: settings.env.clock.monotonicMs(),
      sequence,
      bytes: active.byteLength,
      ranges: active.ranges.length,
    };
    this.#isEmergencyFlushing = true;
    this.#releaseWaiters(false);
    try {
      if (await space.withReserve(() => this.#flushWhatFits())) for (const request of requests) request.resolve();
      else {
        // If the engine stopped meanwhile, `#rejectAll` has already run and would not see requeued requests.
        health.checkWritable();
        this.#flushRequests.unshift(...requests);
        this.#isEmergencyFlushDue = true;
      }
    } catch (error) {
      const reason = isTransient(error)
        ? resourceError(error, 'nothing was flushed')
        : health.isWritable
          ? error
          : health.notWritableError();
      for (const request of requests) request.reject(reason);
      if (!health.isWritable || !isDiskFullError(error)) throw error;
      space.markFull();
      this.#onAttemptFailed(error, true);
      return false;
    } finally {
      this.#isEmergencyFlushing = false;
    }
    return true;
  }

  /**
   * Flushes everything, or failing that the oldest memtable, whose WAL segment then frees space for the next. Returns
   * whether everything was flushed.
   */
  async #flushWhatFits(): Promise<boolean> {
    const { memtables, freeze } = this.#options;
    if (this.#isNextBehindBarrier) await this.#barrier.done;
    if (memtables.frozen.length === 0) await freeze();
    if (memtables.frozen.length === 0) return true;
    const isOnlyMemtable = memtables.frozen.length === 1 && memtables.active.entries === 0;
    if (!isOnlyMemtable) {
      try {
        return await this.#flushCombined();
      } catch (error) {
        if (!this.#options.health.isWritable || !isDiskFullError(error)) throw error;
      }
    }
    await this.#flushOldest();
    return isOnlyMemtable;
  }

  /** Flushes several memtables into one run. Returns false if some had to be left out. */
  async #flushCombined(): Promise<boolean> {
    const { memtables, freeze, tree, keyspaces, settings, writeOptions } = this.#options;
    // With a barrier pending, only the memtables that precede it may be flushed.
    const includesAll = this.#pendingBarriers === 0;
    let taken: FrozenMemtable[] = [];
    let last: FlushPoint | undefined;
    let rangeTombstones: RangeTombstone[] = [];
    let pendingTables: Promise<readonly WrittenTable[]> | undefined;
    const startFlush = (walFrom: number): void => {
      taken = memtables.frozen.filter(({ generation }) => includesAll || generation <= this.#barrier.generation);
      const points: FlushPoint[] = includesAll ? [...taken, memtables.flushPoint(walFrom)] : taken;
      last = defined(points.at(-1), 'a memtable to flush');
      rangeTombstones = points.flatMap(({ memtable }) => rangeTombstonesOf(memtable));
      const newestFirst = points.map(({ memtable }) => memtable).reverse();
      const watermarks = keyspaces.watermarks(last.retentions);
      pendingTables = writeCombinedFlush(newestFirst, tree.version, watermarks, rangeTombstones, {
        ...writeOptions,
        ...encodingAt(settings, 0),
      });
      // The result is awaited below, after the freeze callback has returned.
      pendingTables.catch(ignore);
    };
    await freeze(startFlush, false);
    const added = await defined(pendingTables, 'the flush started by the freeze callback');
    const point = defined(last, 'the flush point');
    await this.#install(added, rangeTombstones, point);
    this.#complete(taken);
    await this.#cleanUp(point.walFrom);
    return includesAll;
  }

  async #install(
    added: readonly WrittenTable[],
    rangeTombstones: readonly RangeTombstone[],
    { walFrom, sequence, lastVersions, retentions, isMidUnit }: FlushPoint,
  ): Promise<void> {
    const { tree, settings } = this.#options;
    try {
      await settings.beforeFlushCommit();
      const edit = { walFrom, hasLog: settings.wal !== 'none', sequence, lastVersions, retentions };
      await tree.change({ added, level: 0, removed: [], rangeTombstones, addsData: true, isMidUnit, edit });
    } catch (error) {
      if (isTransient(error)) await removeTables(added, settings);
      throw error;
    }
    this.bytesWritten += writtenBytesOf(added);
  }

  async #cleanUp(walFrom: number): Promise<void> {
    const { compactor, space, sealed } = this.#options;
    await this.#removeSegments(walFrom);
    if (space.isFull) await sealed.removeSpare();
    if (space.isFull) compactor.retry();
    else compactor.wake();
    // Removing WAL segments may have freed the space that the reserve lacks.
    if (space.isFull) await space.fillReserve();
  }

  /**
   * Polled while the disk is full. Schedules an emergency flush if there may be enough space now, or if enough was
   * deleted that the flush may need less. Returns false if nothing is waiting to be flushed.
   */
  #retryOnFullDisk(hasFreeSpace: boolean): boolean {
    const { memtables, settings } = this.#options;
    const { active, sequence } = memtables;
    const { atMs, bytes, ranges } = this.#lastEmergencyFlush;
    const isWorthRetrying =
      active.ranges.length !== ranges ||
      Math.abs(active.byteLength - bytes) >= memtables.limitBytes * EMERGENCY_FLUSH_FRACTION ||
      settings.env.clock.monotonicMs() - atMs >= EMERGENCY_FLUSH_INTERVAL_MS;
    this.#isEmergencyFlushDue =
      (hasFreeSpace && memtables.frozen.length > 0) || (sequence !== this.#lastEmergencyFlush.sequence && isWorthRetrying);
    if (this.#isEmergencyFlushDue) this.wake();
    return this.#isEmergencyFlushDue || this.#isEmergencyFlushing || memtables.frozen.length > 0;
  }

  #complete(flushed: readonly FrozenMemtable[]): void {
    for (const { generation } of flushed) {
      const first = this.#options.memtables.removeFlushed();
      assert(first.generation === generation, 'memtables are flushed in generation order');
      this.#flushedGeneration = generation;
    }
    this.flushes++;
    this.#fileHandleFailures = 0;
    const done = this.#waiters.filter((waiter) => waiter.generation <= this.#flushedGeneration);
    this.#waiters = this.#waiters.filter((waiter) => waiter.generation > this.#flushedGeneration);
    for (const waiter of done) waiter.resolve();
    const { tree } = this.#options;
    // Listeners are notified only of durable flushes, not of staged ones.
    if (tree.durableVersion !== tree.version) return;
    for (const listener of this.#listeners) {
      try {
        listener();
      } catch (error) {
        // A listener's error does not undo the flush.
        this.#options.settings.logger.error('flush listener threw an exception', { error });
      }
    }
  }

  async #removeSegments(before: number): Promise<void> {
    try {
      await this.#options.sealed.removeBefore(before);
    } catch (error) {
      this.#options.settings.logger.warn('failed to remove an obsolete WAL segment; will retry after the next flush', {
        error: messageOf(error),
      });
    }
  }
}

function isDiskFullError(error: unknown): error is FsError | LsmError {
  return isTransient(error) && error.code === 'no-space';
}

function rangeTombstonesOf({ ranges }: Memtable): RangeTombstone[] {
  return ranges.map(({ start, end, version }) => ({ start, end, version }));
}
