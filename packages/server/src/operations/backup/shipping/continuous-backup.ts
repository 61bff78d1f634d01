// Continuous backup, the basis of point-in-time restore. This file schedules the work and reports its health.
//
// A periodic snapshot loses every write since it was taken, so the leader does with the Raft log what PostgreSQL does with its WAL. It
// occasionally uploads a base backup, which is a checkpoint of the storage engine (`base-backup.ts`), and every five seconds it ships the
// newly committed entries as a segment (`log-shipper.ts`). A restore loads a base backup and replays the log up to the requested point
// (`point-in-time-restore.ts`). Shipping is asynchronous, so a slow or failing target blocks no other member, but losing the whole cluster
// can lose the last few seconds of acknowledged writes. A graceful stop loses none, because each member then ships what it has applied.
//
// A log index identifies a state only within one history. After a restore, two clusters share a prefix of the log and then diverge, so each
// incarnation of a cluster writes to its own timeline, a separate directory in the backup target (`timelines.ts`).
//
// A store that restores itself at each start cannot count on its disk. Each start is a "run", which fences its predecessor, and whose
// writes wait for the target (`run.ts`). While its first base backup is being uploaded, a "link" may stand in for that: a small object that
// records how to repeat the restore (`base-link.ts`).
//
// In each "round", the leader inspects the target, ships the new entries, and rewrites the "head", the object that says how far the backup
// is complete. A target may bill each request, so while nothing is written, the leader only renews the head, once a minute.
//
// A new base backup is due when the last one uses a different key, is older than `everyMs`, or is followed by more log than half its own
// size, when an object that the latest state depends on is lost, and after a "purge", which erases deleted data from the members' files.
import { type LogIndex, Throttle, hex, logIndex, messageOf } from '@distrokv/base';
import { type Timer, allowManyListeners } from '@distrokv/env';
import type { Entry } from '@distrokv/raft';
import type { Replica } from '../../../consensus/replica/replica.ts';
import { Archive, SilentTargetError, callTimeoutMs } from '../target/archive.ts';
import type { Segment } from '../target/catalog.ts';
import { RefusedTargetError, checkTarget } from './check-target.ts';
import { ReplacedError } from '../runs/run-claims.ts';
import { type ConfirmedMark, TimeMarks } from './time-marks.ts';
import { mergeOldest } from './segment-merge.ts';
import { DamageError, messageIn } from '../../../common/errors.ts';
import { pruneReplacedTimelines } from './replaced-timelines.ts';
import { pruneTimeline, removeUnfinishedBases } from './retention.ts';
import { ForkDetectedError, LogShipper, type LogShipperOptions } from './log-shipper.ts';
import { takeBaseBackup } from './take-base-backup.ts';
import { type TimelineRecord, encodeTimeline, timelineIdOf, timelineOf } from '../../../data-dir/timeline-record.ts';
import { timelineDirectory } from '../target/timelines.ts';
import type { Position } from './unshipped-writes.ts';
import { type Rounds, Run, type RunOptions } from '../runs/run.ts';

const TICK_MS = 1000;
const TICKS_PER_ROUND = 5;
/** Even an idle leader runs a whole round this often, which finds the objects that the target has lost. */
const MAX_IDLE_MS = 3_600_000;
/** A round may find the target emptied, the next takes the base backup, and the last writes the head. */
const ROUNDS_TO_CATCH_UP = 3;
/** How long a start waits for a target to say whether it may be used. No write reaches it before it has. */
const START_CHECK_MS = 3000;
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
  prune: 'the expired parts of the backup could not be removed',
} as const;

type Task = keyof typeof FAILURE_MESSAGES;

export interface ContinuousBackupOptions extends RunOptions {
  readonly replica: Pick<Replica, 'id' | 'leader' | 'isCurrent' | 'canPropose' | 'linearize' | 'propose' | 'status'>;
  /** Holds temporary checkpoints. It must be on the storage engine's file system. The member removes leftovers at startup. */
  readonly directory: string;
  readonly isEmbedded: boolean;
  /** Called if the target is refused, if the store has been replaced, or if the Raft log is corrupt and there are peers to recover from. */
  readonly onFatal: (error: DamageError | RefusedTargetError | ReplacedError) => void;
}

/**
 * Runs the backup of one member. Only the leader runs rounds, but every member takes a "mark" each second: the time and its applied index.
 * Log entries have no timestamps, so the marks are what dates them (`time-marks.ts`).
 */
export class ContinuousBackup {
  failures = 0;
  /** How often an object that the latest state depends on was found to be missing or corrupt. */
  losses = 0;
  readonly #options: ContinuousBackupOptions;
  readonly #marks: TimeMarks;
  #timer: Timer | undefined;
  #isMarking = false;
  /** Once this is set, only the work that a restore needs is started. */
  #isStopping = false;
  #isStopped = false;
  /** Defined for a sole member that restores itself. */
  readonly #run: Run | undefined;
  /** Lifts the rate limit of the running base backup. */
  #hurry: PromiseWithResolvers<void> | undefined;
  #lastRoundAtMs = -Infinity;
  /** A purge waits for a base backup at this index or later, which no longer contains the erased data. */
  #wantedBaseIndex = 0;
  /** Undefined on a follower, and on the leader until it has read the state of the target. */
  #shipper: LogShipper | undefined;
  /** Aborts all calls of the current shipper. */
  #abort = new AbortController();
  /** Undefined unless this member is the leader. */
  #leaderState: { ticks: number; completeAtMs: number } | undefined;
  readonly #running = new Map<Task, Promise<void>>();
  readonly #failing = new Map<Task, { readonly error: unknown; readonly atMs: number }>();
  readonly #errors = new Throttle(LOG_INTERVAL_MS);

  constructor(options: ContinuousBackupOptions) {
    this.#options = options;
    this.#marks = new TimeMarks(options.env.clock, options.store, options.replica);
    if (options.settings.restores === true && options.store.members.length === 1) this.#run = new Run(options, this.#rounds());
  }

  /** Returns the operations of this class that a `Run` may use. */
  #rounds(): Rounds {
    return {
      shipper: () => this.#shipper,
      shipperOptions: () => this.#shipperOptions(),
      isStopped: () => this.#isStopped,
      catchUp: async () => {
        const position = this.#position;
        await this.#catchUp(position, false);
        const reason = this.#shortfall(position);
        return reason === undefined ? undefined : new Error(reason, { cause: this.#failing.get('ship')?.error });
      },
      beginTimeline: (record) => this.#beginTimeline(record),
      abort: (reason) => this.#abort.abort(new DetachedError(reason)),
      onFailure: (error) => this.#onFailure('ship', error),
      onLoss: (reason) => {
        this.losses++;
        return this.#restart(reason);
      },
    };
  }

  start(): void {
    this.#timer = this.#options.env.timers.every(TICK_MS, () => this.#tick());
  }

  /** A sole member that restores itself must await this before it serves anybody. See `Run.begin`. */
  async beginRun(): Promise<void> {
    await this.#run?.begin();
  }

  /** See `ReplicaOptions.beforeApply`. */
  beforeApply(entries: readonly Entry[]): Promise<void> | undefined {
    return this.#run?.beforeApply(entries);
  }

  /**
   * Called when a member is ready. A sole member takes a mark, without which a restore could not tell its first writes from
   * writes of the time when it was down. An embedded one also starts a round, because its process may exit before the first tick.
   */
  async onReady(): Promise<void> {
    const { replica, settings, isEmbedded, onFatal } = this.#options;
    if (replica.isCurrent) await this.#marks.take();
    const check = settings.isTakeover === true || this.#run ? Promise.resolve() : this.#checkTarget();
    const refusal = await this.#within(START_CHECK_MS, check).catch((error: unknown) => error);
    if (refusal instanceof RefusedTargetError) onFatal(refusal);
    else if (isEmbedded && replica.isCurrent && !this.#isStopped) this.#tick();
  }

  /**
   * On the leader, brings the backup up to date now, and waits up to `withinMs` for that and for a base backup that is due.
   * A member that runs only briefly would otherwise never complete one. Failures are reported like those of any round.
   *
   * @returns The reason why the backup lacks a write from before the call, if it does.
   */
  async complete(withinMs: number): Promise<string | undefined> {
    const { replica } = this.#options;
    if (replica.leader !== replica.id || this.#isStopped) return undefined;
    const position = this.#position;
    await this.#within(withinMs, this.#catchUp(position, true)).catch(() => {});
    return this.#shortfall(position);
  }

  /** Like `complete`, but it does nothing that a restore of the writes so far does not need. */
  async flush(): Promise<string | undefined> {
    const { replica } = this.#options;
    if (replica.leader !== replica.id) return 'this member is not the leader';
    const position = this.#position;
    if (this.#shortfall(position) !== undefined) await this.#catchUp(position, false);
    return this.#shortfall(position);
  }

  /**
   * Whether the shipped log, or the newest base backup, reaches `index`. If not, the leader starts the work, without a rate limit.
   * Throws if the last attempt at that has failed.
   */
  reaches(part: 'log' | 'base', index: number): boolean {
    const { env, replica } = this.#options;
    if (replica.leader !== replica.id) return false;
    this.#hurry?.resolve();
    const { end, base } = this.#shipper ?? {};
    // The shipped log reaches `end`. A base backup that is still only a link counts as none, because its files are not uploaded yet.
    if (((part === 'log' ? end : base?.isLinked === true ? 0 : base?.index) ?? 0) >= index) return true;
    if (part === 'base') this.#wantedBaseIndex = Math.max(this.#wantedBaseIndex, index);
    const failure = this.#failing.get('ship') ?? (part === 'base' ? this.#failing.get('base') : undefined);
    if (failure) throw new Error(`the backup is failing: ${messageOf(failure.error)}`, { cause: failure.error });
    this.#leaderState ??= { ticks: 0, completeAtMs: env.clock.monotonicMs() };
    if (part === 'log' || !this.#running.has('base')) this.#startTask('ship', () => this.#shipRound());
    return false;
  }

  /**
   * Runs rounds, without a rate limit, until the backup has `position`, or the target does not answer. It waits only for what a restore
   * needs: the log, and a first base backup or its link. With `isThorough`, it also waits for any running base backup, merge or pruning.
   */
  async #catchUp(position: Position, isThorough: boolean): Promise<void> {
    this.#leaderState ??= { ticks: 0, completeAtMs: this.#options.env.clock.monotonicMs() };
    this.#failing.delete('base');
    for (let round = 0; round < ROUNDS_TO_CATCH_UP; round++) {
      await this.#running.get('ship');
      // A stop has a deadline of its own, so it can afford to try again.
      if (this.#isStopped || (this.#failing.get('ship')?.error instanceof SilentTargetError && !this.#isStopping)) return;
      this.#startTask('ship', () => this.#shipRound());
      await this.#running.get('ship');
      const linking = isThorough ? undefined : this.#shipper?.linking;
      if (linking) await Promise.race([linking, this.#running.get('base')]);
      else if (isThorough || this.#shipper?.base === undefined) {
        this.#hurry?.resolve();
        await this.#running.get('base');
      }
      // The first base backup starts another round.
      for (const task of isThorough ? (['ship', 'merge', 'prune'] as const) : (['ship'] as const)) await this.#running.get(task);
      if (this.#shortfall(position) === undefined) return;
    }
  }

  get #position(): Position {
    const { state, watches } = this.#options.store;
    return { index: state.appliedIndex, revision: watches.revision };
  }

  /** Returns the reason why a restore may lack a write up to `position`, if there is one. */
  #shortfall(position: Position): string | undefined {
    if (this.#run?.hasEveryWrite === true) return undefined;
    try {
      if (this.#shipper?.hasWritesUpTo(position) === true) return undefined;
    } catch (error) {
      return messageIn(this.#options.terms, error); // The log cannot be read.
    }
    if (this.#run?.replaced) return this.#run.replaced.message;
    const failure = this.#failing.get('ship') ?? this.#failing.get('base');
    return failure ? messageOf(failure.error) : 'the backup is still being written';
  }

  /** Rejects if `work` has not settled in time, but does not end it. */
  async #within(limitMs: number, work: Promise<void>): Promise<void> {
    const deadline = Promise.withResolvers<void>();
    const onTimeout = (): void => deadline.reject(new Error(`timed out after ${limitMs / 1000} s`));
    const timer = limitMs === Infinity ? undefined : this.#options.env.timers.after(limitMs, onTimeout);
    await Promise.race([work, deadline.promise]).finally(() => timer?.cancel());
  }

  /** Stops scheduling work. A running base backup then survives the leadership transfer, so that `stop` can await it. */
  prepareStop(): void {
    this.#isStopping = true;
    this.#timer?.cancel();
  }

  /**
   * Stops the backup, after trying for up to `withinMs` to ship the tail of the log. The member must no longer be acknowledging writes. If
   * it `hasFailed`, its replica is not used. Returns the reason why the backup lacks writes, if that has been reported.
   */
  async stop(withinMs = 0, hasFailed = false): Promise<string | undefined> {
    const { logger, settings, terms } = this.#options;
    this.prepareStop();
    const position = this.#position;
    let reason: string | undefined;
    const report = (error: unknown): void => {
      if (this.#shortfall(position) === undefined) return;
      reason = messageOf(error);
      const outlook = this.#run ? '' : '; the next leader will ship them';
      logger.warn(`the last entries of the log are not in the backup${outlook}`, { reason });
      settings.onFailure?.({ message: messageIn(terms, error), error, isAtStop: true });
    };
    // If a later run has replaced this one, that must be on disk before it is reported, because the application may then exit.
    if (this.#run?.replaced) await this.#run.noteReplaced(this.#run.replaced);
    if (this.#run?.replaced && this.#run.isServing) report(this.#run.replaced);
    else if (withinMs > 0 && position.index > 0) await this.#within(withinMs, this.#shipTail(position, hasFailed)).catch(report);
    this.#leaderState = undefined;
    this.#isStopped = true;
    this.#detach('this member is shutting down');
    this.#hurry?.resolve();
    // The base backup is the only task that still uses this member's files after its calls are aborted.
    await this.#running.get('base');
    // The replacement may have been discovered only during the waits above. `noteReplaced` does its work only once.
    if (this.#run?.replaced) await this.#run.noteReplaced(this.#run.replaced);
    return reason;
  }

  /**
   * The index of the last shipped entry. Log truncation must keep later entries, because they are not in the backup yet. Until it has read
   * the target, a member that leads or may be about to keeps everything.
   */
  get neededAfter(): LogIndex | undefined {
    const { id, leader = id } = this.#options.replica;
    return this.#shipper || leader === id ? logIndex(this.#shipper?.end ?? 0) : undefined;
  }

  /**
   * Ages in seconds, or undefined unless this member is the leader. `age` is the time since the backup was last known to be complete, or
   * else since this member became leader. `baseBackupAge` is the age of the newest base backup, if there is one.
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
    const failing = [...this.#failing].map(([task, { error }]) => `${FAILURE_MESSAGES[task]}: ${messageOf(error)}`);
    const age = this.ages?.age ?? 0;
    if (age * 1000 < LAG_THRESHOLD_MS) return failing;
    const cause =
      this.#shipper && this.#shipper.base === undefined && this.#running.has('base') ? ': its base backup is still being written' : '';
    return [...failing, `the backup to ${this.#options.settings.place.title} is ${Math.floor(age)} s behind${cause}`];
  }

  #tick(): void {
    const { env, replica } = this.#options;
    if (this.#run && this.#run.name === undefined) return;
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
    if (this.#leaderState.ticks++ % TICKS_PER_ROUND === 0) this.#startTask('ship', () => this.#scheduledRound());
  }

  /** Does nothing if such a task is running. After a failure, every task but `ship` rests for `RETRY_MS`. */
  #startTask(task: Task, work: () => Promise<void>): void {
    const failedAtMs = task === 'ship' ? undefined : this.#failing.get(task)?.atMs;
    const isResting = this.#options.env.clock.monotonicMs() < (failedAtMs ?? -Infinity) + RETRY_MS;
    if (this.#isStopped || this.#run?.replaced || this.#running.has(task) || isResting) return;
    const done = work().then(
      () => void this.#failing.delete(task),
      (error: unknown) => this.#onFailure(task, error),
    );
    this.#running.set(
      task,
      done.finally(() => this.#running.delete(task)),
    );
  }

  #onFailure(task: Task, error: unknown): void {
    const { env, logger, settings, store, terms, onFatal } = this.#options;
    if (error instanceof DetachedError || this.#leaderState === undefined) return;
    if (error instanceof ReplacedError) {
      // A deployment that its host is ending anyway has not failed.
      return void this.#run?.noteReplaced(error).then(() => (this.#isStopping ? undefined : onFatal(error)));
    }
    if (error instanceof DamageError && error.part === 'raft' && store.members.length > 1) onFatal(error);
    // A store that restores itself cannot count on its disk, so without a target it would lose every further write.
    if (error instanceof RefusedTargetError && settings.restores === true) onFatal(error);
    const atMs = env.clock.monotonicMs();
    this.failures++;
    this.#failing.set(task, { error, atMs });
    // Wait a whole round before the next call. Calls keep a process alive, so without a pause it could never exit.
    if (error instanceof SilentTargetError) this.#leaderState.ticks = 1;
    if (!this.#errors.admit(atMs)) return;
    logger.error(FAILURE_MESSAGES[task], { to: settings.place.title, reason: messageOf(error) });
    settings.onFailure?.({ message: `${FAILURE_MESSAGES[task]}: ${messageIn(terms, error)}`, error, isAtStop: false });
  }

  /** Skips the round, or only renews the head, if the backup is healthy and nothing has been written. */
  async #scheduledRound(): Promise<void> {
    const shipper = this.#shipper;
    const isRoundDue = this.#options.env.clock.monotonicMs() - this.#lastRoundAtMs >= MAX_IDLE_MS;
    if (shipper === undefined || isRoundDue || this.#failing.size > 0) return this.#shipRound();
    if (this.#run) await this.#run.lookForSuccessor(shipper.archive);
    const now = await this.#marks.take();
    if (!shipper.hasWritesUpTo(now) || this.#isBaseBackupDue(shipper, now.index) || !(await shipper.renewHead(now)))
      return this.#shipRound();
    this.#onComplete(shipper, now);
  }

  #onComplete(shipper: LogShipper, now: ConfirmedMark): void {
    if (this.#leaderState) this.#leaderState.completeAtMs = now.confirmedAtMs;
    // The periods are counted on the backup clock, so that they also end for a store that only ever runs briefly.
    const periodMs = Math.min(this.#options.settings.everyMs, this.#options.settings.keepMs);
    const isDue = shipper.prunedAtMs < shipper.clockMs - (shipper.clockMs % periodMs);
    if (isDue && !this.#isStopping) this.#startTask('prune', () => this.#prune(shipper));
  }

  /** Runs one round: checks the target for losses, starts a base backup if one is due, ships the log, and starts a merge. */
  async #shipRound(): Promise<void> {
    this.#lastRoundAtMs = this.#options.env.clock.monotonicMs();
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
      if (this.#isBaseBackupDue(shipper, now.index)) this.#startTask('base', () => this.#takeBaseBackup(shipper));
      if (damage !== undefined) throw new Error(`${damage}, so a new base backup is being taken`);
      if (await shipper.ship(now)) this.#onComplete(shipper, now);
      // The purge's base backup must end a run of merged segments, so its index has to be known first.
      if (!this.#isStopping && (shipper.base?.index ?? 0) >= this.#wantedBaseIndex)
        this.#startTask('merge', () => this.#merge(shipper, recent));
    } catch (error) {
      if (!(error instanceof ForkDetectedError)) throw error;
      await this.#leaveTimeline(error);
    }
  }

  /** Ships the last entries, up to `position`, when the member stops. */
  async #shipTail(position: Position, hasFailed: boolean): Promise<void> {
    if (hasFailed) {
      if (this.#shipper?.base === undefined) throw new Error('the store has stopped after an error');
      if (this.#shipper.hasWritesUpTo(position)) return;
    } else if (this.#options.replica.isCurrent) {
      // A sole member knows that nothing else was acknowledged, so it can advance the head too. If the base backup is still only a link,
      // the member also waits for the upload, which makes the next start shorter.
      await this.#catchUp(position, this.#shipper?.base?.isLinked === true);
      const reason = this.#shortfall(position);
      if (reason === undefined) return;
      throw new Error(reason, { cause: this.#failing.get('ship')?.error });
    }
    // The running round is not awaited, because it may be waiting for a quorum that is gone.
    if (this.#shipper?.base === undefined) await this.#running.get('base');
    if (this.#isStopped) return;
    const shipper = this.#shipper;
    // Without a timeline ID, `timelineIdOf` names a directory that other clusters use. A cluster that was upgraded from the first release
    // already backs up there, and may go on. Any other, such as a restored one, must get its ID first.
    const { id, origin } = timelineOf(this.#options.store);
    if (shipper === undefined && id === undefined && origin !== 'upgrade') throw new Error('the cluster has no timeline yet');
    this.#detach('this member is shutting down');
    await LogShipper.shipTail(this.#shipperOptions());
  }

  #shipperOptions(): LogShipperOptions {
    const { env, settings, store, log } = this.#options;
    const signal = allowManyListeners(this.#abort.signal);
    // Unencrypted objects are safe to read here: the shipper only compares them with its own log and never re-encrypts them.
    const { place, keys, restores } = settings;
    const archive = new Archive(place, { env, keys, allowsUnencrypted: true, timeoutMs: callTimeoutMs(place), signal });
    const run = this.#run?.name === undefined ? undefined : { name: this.#run.name, checkFence: this.#run.checkFence.bind(this.#run) };
    return {
      env,
      archive,
      timeline: timelineIdOf(store),
      store,
      log,
      marks: this.#marks,
      restoresItself: restores === true,
      run,
      knownTimelines: this.#run?.knownTimelines,
    };
  }

  /** Returns the shipper of the current timeline. A new one first reads the target's state, which is called attaching. */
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
    const options = this.#shipperOptions();
    const link = await this.#run?.renewClaim(options.archive);
    if (link === undefined) await this.#checkTarget();
    const shipper = link ? LogShipper.begin(options, link) : await LogShipper.attach(options);
    signal.throwIfAborted();
    return (this.#shipper = shipper);
  }

  #checkTarget(): Promise<void> {
    return checkTarget(this.#shipperOptions().archive, timelineOf(this.#options.store));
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
    if (this.#run)
      throw new RefusedTargetError(`${fork.message}: stop the copy of this store that backs up there, and start this one again`);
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
    if (this.#isStopping) return base === undefined;
    if (base?.clockMs === undefined || base.keyId !== archive.keyId || base.isLinked === true) return true;
    if (base.index < this.#wantedBaseIndex && index >= this.#wantedBaseIndex) return true;
    return (
      index > base.index && (clockMs - base.clockMs >= this.#options.settings.everyMs || logBytes > Math.max(MIN_LOG_BYTES, base.bytes / 2))
    );
  }

  async #takeBaseBackup(shipper: LogShipper): Promise<void> {
    const { env, logger, store, log, directory, isEmbedded } = this.#options;
    const { archive, timeline, logBytes } = shipper;
    const { promise: hurried } = (this.#hurry = Promise.withResolvers<void>());
    const job = { env, logger, store, log, hurried, isEmbedded, directory: `${directory}/backup`, signal: this.#abort.signal };
    // Their room may be what this attempt or the log needs. A failure to remove them must not prevent a backup.
    const removeUnfinished = (): Promise<void> => removeUnfinishedBases(archive, timeline, store.members.length > 1).catch(() => {});
    if (shipper.linking === undefined) await removeUnfinished();
    const base = await takeBaseBackup(shipper, job).catch(async (error: unknown) => {
      if (!(error instanceof SilentTargetError)) await removeUnfinished();
      throw error;
    });
    const isFirst = shipper.base === undefined;
    shipper.base = base;
    // `logBytes` measures the log after the newest base backup, so keep only what was shipped since this one began.
    shipper.logBytes -= logBytes;
    logger.info('base backup complete: made a copy for the backup target', {
      to: timelineDirectory(archive, timeline),
      bytes: base.bytes,
      revision: base.revision,
    });
    // This makes pruning due, so `#onComplete` starts it if the lines below do not.
    shipper.prunedAtMs = -Infinity;
    if (isFirst) this.#startTask('ship', () => this.#shipRound());
    else if (!this.#isStopping) this.#startTask('prune', () => this.#prune(shipper));
  }

  async #prune(shipper: LogShipper): Promise<void> {
    const { env, logger, settings } = this.#options;
    const { timeline, clockMs, head, base } = shipper;
    const { keepMs } = settings;
    // An unencrypted manifest or head could be forged to look old, so pruning does not trust one.
    const archive = new Archive(shipper.archive, { allowsUnencrypted: false });
    if (base?.isLinked === true) return;
    // A successor's link needs a base backup that the successor has seen. If the fence holds, it will see `base`, so that one stays.
    await this.#run?.checkFence(archive);
    await pruneTimeline(archive, timeline, { keepMs, clockMs: Math.min(clockMs, (base?.clockMs ?? Infinity) + keepMs) });
    const own = { id: timeline, head: head && { ...head, clockMs } };
    for (const id of await pruneReplacedTimelines(archive, own, keepMs, env.clock.wallMs()))
      logger.info('removed a replaced timeline from the backup, because its retention period has passed', { timeline: id });
    if (shipper.base === base) shipper.prunedAtMs = clockMs;
  }

  async #merge(shipper: LogShipper, recent: readonly Segment[]): Promise<void> {
    const archive = new Archive(shipper.archive, { allowsUnencrypted: false });
    const onCorrupt = (segment: Segment): void => void (shipper.corruptSegment = segment);
    // If writes wait for the target (`isGated`), each upload of them is a segment, and one merge in each round would not keep up.
    do {
      const { timeline, writer, base } = shipper;
      const pending = recent.filter(({ index }) => index > shipper.mergedIndex);
      const mergedIndex = await mergeOldest({ archive, timeline, writer, baseIndex: base?.index, onCorrupt }, pending);
      if (mergedIndex === undefined) return;
      shipper.mergedIndex = mergedIndex;
    } while (this.#run?.isGated === true && !this.#isStopping && (shipper.base?.index ?? 0) >= this.#wantedBaseIndex);
  }
}

/** The abort reason for the calls of a detached shipper. It does not count as a backup failure. */
class DetachedError extends Error {}
