// Tracks whether this member's disk is full. The Raft log and the storage engine report failed writes, and free space
// is also polled twice a second, because other processes can fill the disk too. While the disk is full, requests that
// add data are rejected. The Raft log then continues in its preallocated reserve (`consensus/raft-log/preallocation.ts`), and the
// engine in its own, so that deletes and compactions can still free space.
import { Throttle } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { PROBLEM_TABLE } from '@distrokv/pictures';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import type { DiskStatus } from '../../consensus/replica/options.ts';

const POLL_MS = 500;
/**
 * An LSM compaction can use a lot of space briefly, so low free space is confirmed after this delay before the disk
 * counts as full.
 */
const RECHECK_MS = 200;
const LOG_INTERVAL_MS = 60_000;
/**
 * How long space must stay available before the disk stops counting as full. The period doubles each time the disk
 * fills again soon afterward, which keeps LSM compactions from making the status flap.
 */
const SETTLE_MS = 1000;
const MAX_SETTLE_MS = 60_000;
/** The disk is low on space if less than this multiple of the log's reserve is free. */
const LOW_SPACE_RESERVES = 32;
/** `availableBytes` looks back between one and two of these periods, which is longer than an LSM compaction takes. */
const PEAK_PERIOD_MS = 5 * 60_000;

export interface DiskSpaceOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly directory: string;
  /** The separate directory of the Raft log, if it has one. */
  readonly walDirectory?: string | undefined;
  /** Whether to poll the size of the volume too. */
  readonly tracksVolume?: boolean | undefined;
  readonly log: Pick<RaftLog, 'onFull' | 'reserve' | 'topUp'>;
  readonly engine: Pick<Engine, 'isDiskFull' | 'onDiskFull' | 'stats'>;
  /** Whether the cluster has no other members. */
  readonly isSingleMember: () => boolean;
  /**
   * Called at every poll while the memtables might soon not fit on the disk. The Raft log holds the same data, so it
   * should be truncated.
   */
  readonly onCritical: () => void;
  /** Called when the disk fails for a reason other than lack of space. */
  readonly onFatal: (error: unknown) => void;
}

export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #listeners: ((status: DiskStatus) => void)[] = [];
  #status: DiskStatus = 'ample';
  #freeBytes: number | undefined;
  #volumeBytes: number | undefined;
  /** The peaks of the available space in the current and the previous period. */
  #peaks = { sinceMs: -Infinity, current: 0, previous: 0 };
  #isCritical = false;
  /**
   * Whether the previous poll found too little space. It starts as true, so that the first poll needs no confirmation.
   */
  #wasLow = true;
  readonly #errors = new Throttle(LOG_INTERVAL_MS);
  /** The time since which space has been available again, while the status is still `full`. */
  #freeSinceMs: number | undefined;
  #lastFullMs = -Infinity;
  #settleMs = SETTLE_MS;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    const { log, engine } = options;
    log.onFull(() => this.#set('full'));
    engine.onDiskFull((isFull) => {
      if (isFull) this.#set('full');
    });
  }

  /** Starts polling. Resolves after the first poll. */
  async start(): Promise<void> {
    try {
      await this.#poll();
    } catch (error) {
      if (!this.#isStopped) this.#options.onFatal(error);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get isFull(): boolean {
    return this.#status === 'full';
  }

  /** Whether the disk is full, or so nearly full that the memtables might soon not fit. See `onCritical`. */
  get isCritical(): boolean {
    return this.#isCritical;
  }

  /** The free space at the last poll, or undefined if the platform does not report it. */
  get freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /**
   * The free space plus the store's files, at its highest in the last few minutes. Unlike `freeBytes`, it does not dip
   * while an LSM compaction or a snapshot writes temporary data. It is Infinity if the free space is unknown.
   */
  get availableBytes(): number {
    return (this.#freeBytes ?? Infinity) === Infinity ? Infinity : Math.max(this.#peaks.current, this.#peaks.previous);
  }

  /** The size of the data directory's file system, or undefined if it is not tracked or not reported. */
  get volumeBytes(): number | undefined {
    return this.#volumeBytes;
  }

  /** See `RaftLog.reserve`. */
  get reserve(): RaftLog['reserve'] {
    return this.#options.log.reserve;
  }

  /** A one-line description of the problem and its remedy, or undefined if the disk is not full. */
  get problem(): string | undefined {
    if (!this.isFull) return undefined;
    const { directory, isSingleMember } = this.#options;
    if (this.reserve.isUsedUp)
      return `the disk of ${directory} is full and the reserve is exhausted: this member rejects all writes until disk space is freed`;
    const others = isSingleMember() ? '' : '; "distrokv alarm disarm" lets the other members continue without this one';
    return `the disk of ${directory} is full: puts are rejected; ${PROBLEM_TABLE['disk-full'].remedy}${others}`;
  }

  /** Calls `listener` whenever the disk status changes. */
  onChange(listener: (status: DiskStatus) => void): void {
    this.#listeners.push(listener);
  }

  /** Measures the free space, updates the status, and schedules the next poll. */
  async #poll(): Promise<void> {
    const { env, directory, log, engine, onCritical, tracksVolume } = this.#options;
    // A volume can be resized while it is mounted. A failed call must not make the quota drop.
    if (tracksVolume) this.#volumeBytes = (await env.fs.volumeBytes(directory).catch(() => undefined)) ?? this.#volumeBytes;
    this.#freeBytes = await this.#minFreeBytes();
    if (this.#isStopped) return;
    const { wholeBytes: reserveBytes } = this.reserve;
    const free = this.#freeBytes ?? Infinity;
    const { memtableBytes, tableBytes } = engine.stats();
    if (free !== Infinity) this.#recordAvailable(free + tableBytes);
    // Do not refill the reserve at the first poll, because the first write would have to wait for it.
    const canWrite = (this.#timer === undefined || (await log.topUp())) && !engine.isDiskFull;
    if (this.#isStopped) return;
    // The disk becomes full below half the size of the log's reserve, and stays full until that whole size is free again.
    const isLow = free < (this.isFull ? reserveBytes : reserveBytes / 2);
    // A first low reading does not count until the next poll, after `RECHECK_MS`, confirms it.
    const isNewlyLow = isLow && !this.#wasLow && !this.isFull;
    this.#wasLow = isLow;
    if (!canWrite || (isLow && !isNewlyLow)) this.#set('full');
    else if (this.#hasSettled()) this.#set(free < LOW_SPACE_RESERVES * reserveBytes ? 'short' : 'ample');
    // Allow twice the size, because the memtable keeps growing during a flush.
    this.#isCritical = this.isFull || (this.#status === 'short' && free < 2 * (memtableBytes + reserveBytes));
    if (this.#isCritical) onCritical();
    this.#logIfFull();
    this.#timer = env.timers.after(isNewlyLow ? RECHECK_MS : POLL_MS, () => void this.start());
  }

  #recordAvailable(bytes: number): void {
    const nowMs = this.#options.env.clock.monotonicMs();
    if (nowMs - this.#peaks.sinceMs >= PEAK_PERIOD_MS) this.#peaks = { sinceMs: nowMs, current: 0, previous: this.#peaks.current };
    this.#peaks.current = Math.max(this.#peaks.current, bytes);
  }

  /** Returns the free space of the data directory or of the WAL directory, whichever is lower. */
  async #minFreeBytes(): Promise<number | undefined> {
    const { env, directory, walDirectory } = this.#options;
    const directories = walDirectory === undefined ? [directory] : [directory, walDirectory];
    const free = await Promise.all(directories.map(async (path) => env.fs.freeBytes(path).catch(() => undefined)));
    return free.reduce((min, bytes) => (min === undefined || bytes === undefined ? (min ?? bytes) : Math.min(min, bytes)), undefined);
  }

  /** Called while space is available. Returns whether it has been available long enough to rely on. */
  #hasSettled(): boolean {
    const nowMs = this.#options.env.clock.monotonicMs();
    this.#freeSinceMs ??= nowMs;
    return !this.isFull || nowMs - this.#freeSinceMs >= this.#settleMs;
  }

  #set(status: DiskStatus): void {
    if (status === 'full') this.#freeSinceMs = undefined;
    if (status === this.#status || this.#isStopped) return;
    const { env, logger } = this.#options;
    const nowMs = env.clock.monotonicMs();
    if (status === 'full')
      this.#settleMs = nowMs - this.#lastFullMs < MAX_SETTLE_MS ? Math.min(2 * this.#settleMs, MAX_SETTLE_MS) : SETTLE_MS;
    if (this.isFull) {
      this.#lastFullMs = nowMs;
      logger.info('disk space is available again', { freeBytes: this.#freeBytes });
    }
    this.#status = status;
    this.#logIfFull();
    for (const listener of this.#listeners) listener(status);
  }

  /** Logs an error once a minute while the disk is full. */
  #logIfFull(): void {
    const { env, logger } = this.#options;
    const { problem } = this;
    if (problem === undefined || !this.#errors.admit(env.clock.monotonicMs())) return;
    logger.error(problem, { freeBytes: this.#freeBytes, reserveBytes: this.reserve.bytes });
  }
}
