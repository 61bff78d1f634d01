// Continuous backup, the basis of point-in-time restore.
//
// A periodic snapshot loses every write since it was taken. The Raft log already records every write in order, so the
// leader does what PostgreSQL does with its WAL. It occasionally uploads a base backup, which is a checkpoint of the
// storage engine (`base-backup.ts`), and every five seconds it ships the newly committed log entries as a segment
// (`log-shipper.ts`). A restore loads a base backup and replays the log up to the requested time, revision or position
// (`point-in-time-restore.ts`). Shipping is asynchronous, so losing the whole cluster can lose the last few seconds of
// acknowledged writes. A graceful stop loses none, because each member then ships what it has applied.
//
// A log index identifies a state only within one history. After a restore, two clusters share a prefix of the log and
// then diverge, so each incarnation of a cluster writes to its own timeline, a separate directory in the backup target
// (`timelines.ts`).
//
// This file schedules the work and reports its health. A slow or failing target never blocks the member. A new base
// backup is due when the last one uses a different key, is older than `everyMs`, or is followed by more log than half
// its own size, and when an object that the latest state depends on is lost.
import { type LogIndex, Throttle, deferred, hex, logIndex, messageOf } from '@distrokv/base';
import { type Env, type Logger, Pacer, type Timer, allowManyListeners } from '@distrokv/env';
import { type Store } from '@distrokv/mvcc';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import { Archive } from './archive.ts';
import { BACKUP_BYTES_PER_SECOND } from './base-backup.ts';
import type { Segment } from './catalog.ts';
import { TimeMarks } from './time-marks.ts';
import { mergeOldest } from './segment-merge.ts';
import type { BackupSettings } from '../../common/backup-target.ts';
import { DamageError } from '../../common/errors.ts';
import { pruneTimeline } from './retention.ts';
import { ForkDetectedError, LogShipper, type LogShipperOptions } from './log-shipper.ts';
import { takeBaseBackup } from './take-base-backup.ts';
import { type TimelineRecord, encodeTimeline, timelineIdOf, timelineOf } from '../../data-dir/timeline-record.ts';
import { timelineDirectory } from './timelines.ts';

const TICK_MS = 1000;
const TICKS_PER_ROUND = 5;
const CALL_TIMEOUT_MS = 30_000;
/** After three missed rounds, the lag is reported in the member's status. */
const LAG_THRESHOLD_MS = 15_000;
/** Log growth alone triggers a new base backup only above this size. */
const MIN_LOG_BYTES = 16 << 20;
const LOG_INTERVAL_MS = 60_000;
const RETRY_MS = 60_000;
const TIMELINE_ID_BYTES = 16;

/** The background tasks and their failure messages. At most one task of each kind runs at a time. */
const FAILURE_MESSAGES = {
  ship: 'the log could not be backed up',
  base: 'the base backup failed',
  merge: 'the log segments of the backup could not be merged',
} as const;

type Task = keyof typeof FAILURE_MESSAGES;

export interface ContinuousBackupOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly settings: BackupSettings;
  readonly store: Store;
  readonly log: RaftLog;
  readonly replica: Pick<Replica, 'id' | 'leader' | 'isCurrent' | 'canPropose' | 'linearize' | 'propose'>;
  /**
   * The directory for temporary checkpoints, on the same file system as the storage engine. The member removes
   * leftovers from earlier runs at startup.
   */
  readonly directory: string;
  /** Called if an entry cannot be shipped because the Raft log is corrupt, and there are peers to recover from. */
  readonly onCorruptLog: (error: DamageError) => void;
}

/** Runs the backup of one member. Every member takes time marks, but only the leader runs shipping rounds. */
export class ContinuousBackup {
  failures = 0;
  /** How often an object that the latest state depends on was found to be missing or corrupt. */
  losses = 0;
  readonly #options: ContinuousBackupOptions;
  readonly #marks: TimeMarks;
  readonly #pacer: Pacer;
  #timer: Timer | undefined;
  #isMarking = false;
  #isStopped = false;
  /** Undefined on a follower, and on the leader until it has read the state of the target. */
  #shipper: LogShipper | undefined;
  /** Aborts all calls of the current shipper. */
  #abort = new AbortController();
  /** Undefined unless this member is the leader. */
  #leaderState: { ticks: number; completeAtMs: number } | undefined;
  readonly #running = new Map<Task, Promise<void>>();
  readonly #failing = new Map<Task, { readonly reason: string; readonly atMs: number }>();
  readonly #errors = new Throttle(LOG_INTERVAL_MS);

  constructor(options: ContinuousBackupOptions) {
    this.#options = options;
    this.#marks = new TimeMarks(options.env.clock, options.store, options.replica);
    this.#pacer = new Pacer(options.env, BACKUP_BYTES_PER_SECOND);
  }

  start(): void {
    this.#timer = this.#options.env.timers.every(TICK_MS, () => this.#tick());
  }

  /**
   * Called when a member is ready. A sole member takes a mark, without which a restore could not tell its first writes from
   * writes of the time when it was down. An embedded one also starts a round, because its process may exit before the first tick.
   */
  async onReady(isEmbedded: boolean): Promise<void> {
    if (!this.#options.replica.isCurrent) return;
    await this.#marks.take();
    if (isEmbedded && !this.#isStopped) this.#tick();
  }

  /**
   * On the leader, brings the backup up to date now, and waits up to `withinMs` for that and for a base backup that is due.
   * A member that runs only briefly would otherwise never complete one. Failures are reported like those of any round.
   */
  async complete(withinMs: number): Promise<void> {
    const { env, replica } = this.#options;
    if (replica.leader !== replica.id || this.#isStopped) return;
    this.#leaderState ??= { ticks: 0, completeAtMs: env.clock.monotonicMs() };
    const deadline = deferred<void>();
    const timer = withinMs === Infinity ? undefined : env.timers.after(withinMs, () => deadline.resolve());
    await Promise.race([this.#runRoundsNow(), deadline.promise]);
    timer?.cancel();
  }

  /** A round that finds the target emptied, or written by another cluster, leaves the base backup to a second one. */
  async #runRoundsNow(): Promise<void> {
    const { clock } = this.#options.env;
    // A target that has let one call time out gets no further one.
    const giveUpMs = clock.monotonicMs() + CALL_TIMEOUT_MS / 2;
    await this.#running.get('ship');
    this.#failing.delete('base');
    for (let round = 0; round < 2 && !this.#isStopped && clock.monotonicMs() < giveUpMs; round++) {
      this.#run('ship', () => this.#shipRound());
      // The first base backup starts another round.
      for (const task of ['ship', 'base', 'ship', 'merge'] as const) await this.#running.get(task);
      if (this.#shipper?.base !== undefined) return;
    }
  }

  /** Stops scheduling work. A running base backup then survives the leadership transfer, so that `stop` can await it. */
  prepareStop(): void {
    this.#timer?.cancel();
  }

  /**
   * Stops the backup, after trying for up to `withinMs` to ship the tail of the log. The member must no longer be
   * acknowledging writes.
   */
  async stop(withinMs = 0): Promise<void> {
    const { env, logger, settings, store } = this.#options;
    this.prepareStop();
    if (withinMs > 0 && store.state.appliedIndex > 0) {
      const deadline = new Promise<never>((_, reject) => {
        this.#timer = env.timers.after(withinMs, () => reject(new Error(`timed out after ${withinMs / 1000} s`)));
      });
      await Promise.race([this.#shipTail(), deadline]).catch((error: unknown) => {
        const reason = messageOf(error);
        logger.warn('the last entries of the log are not in the backup; the next leader will ship them', { reason });
        settings.onFailure?.({ message: reason, error, isAtStop: true });
      });
      this.#timer?.cancel();
    }
    this.#leaderState = undefined;
    this.#isStopped = true;
    this.#detach('this member is shutting down');
    this.#pacer.stop();
    // The base backup is the only task that still uses this member's files after its calls are aborted.
    await this.#running.get('base');
  }

  /**
   * The index of the last shipped entry. Log truncation must keep later entries, because they are not in the backup
   * yet. Until it has read the target, a member that leads or may be about to keeps everything.
   */
  get neededAfter(): LogIndex | undefined {
    const { id, leader = id } = this.#options.replica;
    return this.#shipper || leader === id ? logIndex(this.#shipper?.end ?? 0) : undefined;
  }

  /**
   * Ages in seconds, or undefined unless this member is the leader. `age` is the time since the backup was last known
   * to be complete, or else since this member became leader. `baseBackupAge` is the age of the newest base backup, if
   * there is one.
   */
  get ages(): { readonly age: number; readonly baseBackupAge: number | undefined } | undefined {
    const { env, replica } = this.#options;
    if (replica.leader !== replica.id) return undefined;
    const nowMs = env.clock.monotonicMs();
    const shipper = this.#shipper;
    const baseBackupAge = shipper?.base?.clockMs === undefined ? undefined : (shipper.clockMs - shipper.base.clockMs) / 1000;
    return { age: (nowMs - (this.#leaderState?.completeAtMs ?? nowMs)) / 1000, baseBackupAge };
  }

  /** The problems to report in this member's status, one line each. */
  get problems(): readonly string[] {
    const failing = [...this.#failing].map(([task, { reason }]) => `${FAILURE_MESSAGES[task]}: ${reason}`);
    const age = this.ages?.age ?? 0;
    if (age * 1000 < LAG_THRESHOLD_MS) return failing;
    const cause =
      this.#shipper && this.#shipper.base === undefined && this.#running.has('base') ? ': its base backup is still being written' : '';
    return [...failing, `the backup to ${this.#options.settings.place.title} is ${Math.floor(age)} s behind${cause}`];
  }

  #tick(): void {
    const { env, replica } = this.#options;
    if (!this.#isMarking && replica.leader !== undefined) {
      this.#isMarking = true;
      // Taking a mark fails without a quorum. That is harmless, because nothing is committed either.
      void Promise.allSettled([this.#marks.take()]).then(() => (this.#isMarking = false));
    }
    if (replica.leader !== replica.id) {
      if (this.#leaderState) this.#detach('this member is no longer the leader');
      this.#leaderState = undefined;
      this.#failing.clear();
      return;
    }
    this.#leaderState ??= { ticks: 0, completeAtMs: env.clock.monotonicMs() };
    if (this.#leaderState.ticks++ % TICKS_PER_ROUND === 0) this.#run('ship', () => this.#shipRound());
  }

  #run(task: Task, work: () => Promise<void>): void {
    const { env, logger, settings, store, onCorruptLog } = this.#options;
    const failedAtMs = task === 'ship' ? undefined : this.#failing.get(task)?.atMs;
    if (this.#running.has(task) || env.clock.monotonicMs() < (failedAtMs ?? -Infinity) + RETRY_MS) return;
    const onFailure = (error: unknown): void => {
      if (error instanceof DetachedError || this.#leaderState === undefined) return;
      if (error instanceof DamageError && error.part === 'raft' && store.members.length > 1) onCorruptLog(error);
      const atMs = env.clock.monotonicMs();
      this.failures++;
      this.#failing.set(task, { reason: messageOf(error), atMs });
      if (!this.#errors.admit(atMs)) return;
      logger.error(FAILURE_MESSAGES[task], { to: settings.place.title, reason: messageOf(error) });
      settings.onFailure?.({ message: `${FAILURE_MESSAGES[task]}: ${messageOf(error)}`, error, isAtStop: false });
    };
    const done = work().then(() => void this.#failing.delete(task), onFailure);
    this.#running.set(
      task,
      done.finally(() => this.#running.delete(task)),
    );
  }

  async #shipRound(): Promise<void> {
    try {
      const shipper = await this.#ensureAttached();
      const { recent, now } = await shipper.inspect();
      if (await shipper.hasLostBase()) {
        this.losses++;
        this.#restart(`base backup ${shipper.base?.name} is missing: the backup target was emptied or is not mounted`);
      }
      if (!shipper.canContinue) this.#restart('the Raft log was truncated past the end of the backup, so the backup will have a gap');
      const damage = await shipper.findDamage(recent);
      shipper.archive.options.signal?.throwIfAborted();
      if (damage !== undefined) {
        this.losses++;
        // Without a base backup, the head stands still and the reported lag grows until a new one is complete.
        shipper.base = undefined;
      }
      if (this.#isBaseBackupDue(shipper, now.index)) this.#run('base', () => this.#takeBaseBackup(shipper));
      if (damage !== undefined) throw new Error(`${damage}, so a new base backup is being taken`);
      if ((await shipper.ship(now)) && this.#leaderState) this.#leaderState.completeAtMs = now.confirmedAtMs;
      this.#run('merge', () => this.#merge(shipper, recent));
    } catch (error) {
      if (!(error instanceof ForkDetectedError)) throw error;
      await this.#leaveTimeline(error);
    }
  }

  async #shipTail(): Promise<void> {
    const { isCurrent: isSoleMember } = this.#options.replica;
    // In a larger cluster, the running round may be waiting for a quorum that is gone.
    if (isSoleMember) await this.#running.get('ship');
    if (this.#shipper?.base === undefined) await this.#running.get('base');
    // The first base backup starts another round.
    if (isSoleMember) await this.#running.get('ship');
    if (this.#isStopped) return;
    const shipper = this.#shipper;
    if (isSoleMember && shipper?.base) {
      // A sole member knows that nothing else was acknowledged, so it can advance the head too.
      await shipper.ship((await shipper.inspect()).now);
      return;
    }
    // Until a restored cluster has a timeline ID, `timelineIdOf` names a directory that other clusters use.
    const { id, origin } = timelineOf(this.#options.store);
    if (shipper === undefined && id === undefined && origin !== 'upgrade') throw new Error('the cluster has no timeline yet');
    this.#detach('this member is shutting down');
    await LogShipper.shipTail(this.#shipperOptions());
  }

  #shipperOptions(): LogShipperOptions {
    const { env, settings, store, log } = this.#options;
    const signal = allowManyListeners(this.#abort.signal);
    // Unencrypted objects are safe to read here: the shipper only compares them with its own log and never re-encrypts
    // them.
    const archive = new Archive(settings.place, { env, keys: settings.keys, allowsUnencrypted: true, timeoutMs: CALL_TIMEOUT_MS, signal });
    return { env, archive, timeline: timelineIdOf(store), store, log, marks: this.#marks };
  }

  async #ensureAttached(): Promise<LogShipper> {
    const { store, replica } = this.#options;
    const { signal } = this.#abort;
    // The current timeline may depend on entries that a new leader has not applied yet.
    if (this.#shipper === undefined) await replica.linearize();
    const record = timelineOf(store);
    if (record.id === undefined && replica.canPropose('timeline')) await this.#beginTimeline(record);
    signal.throwIfAborted();
    const timeline = timelineIdOf(store);
    if (this.#shipper?.timeline === timeline) return this.#shipper;
    if (this.#shipper) {
      this.#detach('the cluster has a new timeline');
      return this.#ensureAttached();
    }
    const shipper = await LogShipper.attach(this.#shipperOptions());
    signal.throwIfAborted();
    return (this.#shipper = shipper);
  }

  async #beginTimeline(record: TimelineRecord): Promise<void> {
    const { env, logger, replica } = this.#options;
    const id = hex(env.random.bytes(TIMELINE_ID_BYTES));
    await replica.propose({ kind: 'timeline', request: encodeTimeline({ ...record, id }) });
    logger.info('the backup continues on a new timeline', { timeline: id, origin: record.origin, parent: record.parent?.id });
  }

  async #leaveTimeline(fork: ForkDetectedError): Promise<void> {
    const { logger, store, replica } = this.#options;
    this.#detach(fork.message);
    if (!replica.canPropose('timeline'))
      throw new Error(
        `${fork.message}; the backup will move to a new timeline once all members are upgraded, connected, and run without --hold-feature-level`,
      );
    logger.warn("another cluster with the same identity has written to this cluster's backup timeline", { reason: fork.message });
    await this.#beginTimeline({ origin: 'fork', parent: { id: timelineIdOf(store), index: store.state.appliedIndex } });
  }

  /** Detaches and fails this round. The next round rereads the target and takes a new base backup if necessary. */
  #restart(reason: string): never {
    this.#detach(reason);
    throw new Error(reason);
  }

  #detach(reason: string): void {
    this.#shipper = undefined;
    this.#abort.abort(new DetachedError(reason));
    this.#abort = new AbortController();
  }

  #isBaseBackupDue({ base, logBytes, clockMs, archive }: LogShipper, index: number): boolean {
    if (base?.clockMs === undefined || base.keyId !== archive.keyId) return true;
    return (
      index > base.index && (clockMs - base.clockMs >= this.#options.settings.everyMs || logBytes > Math.max(MIN_LOG_BYTES, base.bytes / 2))
    );
  }

  async #takeBaseBackup(shipper: LogShipper): Promise<void> {
    const { env, logger, settings, store, log, directory } = this.#options;
    const { archive, timeline, logBytes } = shipper;
    const base = await takeBaseBackup(shipper, {
      env,
      logger,
      store,
      log,
      pacer: this.#pacer,
      directory: `${directory}/backup`,
      signal: this.#abort.signal,
    });
    const isFirst = shipper.base === undefined;
    shipper.base = base;
    shipper.logBytes -= logBytes;
    logger.info('base backup complete: made a copy for the backup target', {
      to: timelineDirectory(archive, timeline),
      bytes: base.bytes,
      revision: base.revision,
    });
    if (isFirst) this.#run('ship', () => this.#shipRound());
    // An unencrypted manifest could be forged to look old, so pruning does not trust one.
    await pruneTimeline(new Archive(archive, { allowsUnencrypted: false }), timeline, {
      keepMs: settings.keepMs,
      clockMs: shipper.clockMs,
    });
  }

  async #merge(shipper: LogShipper, recent: readonly Segment[]): Promise<void> {
    const pending = recent.filter(({ index }) => index > shipper.mergedIndex);
    const archive = new Archive(shipper.archive, { allowsUnencrypted: false });
    const onCorrupt = (segment: Segment): void => void (shipper.corruptSegment = segment);
    shipper.mergedIndex =
      (await mergeOldest({ archive, timeline: shipper.timeline, writer: shipper.writer, onCorrupt }, pending)) ?? shipper.mergedIndex;
  }
}

/** The abort reason for the calls of a detached shipper. It does not count as a backup failure. */
class DetachedError extends Error {}
