// A warm standby: continuously replays a backup into a data directory, from which a new cluster can start.
// standby-directory.ts keeps that directory usable across stops and crashes.
import { messageOf } from '@distrokv/base';
import { type Env, type Logger, type Timer, silentLogger } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { type NewMemberOptions, planMember } from '../../../data-dir/new-member.ts';
import { ServerError } from '../../../common/errors.ts';
import { checkNotMigration } from '../../../data-dir/foreign-files.ts';
import { Archive, KeyMismatchError, MissingObjectError } from '../target/archive.ts';
import { stageBaseBackup } from '../restore/rebuild.ts';
import { type Segment, listBaseBackups, listSuccessors, contiguousSegments, segmentsAfter } from '../target/catalog.ts';
import { unlessUnreadable } from '../shipping/log-shipper.ts';
import { type Head, endOf, readHead } from '../target/timeline-head.ts';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { planRestore } from '../restore/restore-plan.ts';
import { type FollowedSource, Follower } from './follower.ts';
import { LogReplayer } from '../restore/log-replayer.ts';
import type { RestoredBackup } from '../restore/point-in-time-restore.ts';
import { readSegment } from '../target/segment.ts';
import { type StandbyDirectory, inspectStandby, knownShortfall, withStandbyDirectory } from './standby-directory.ts';
import { isSuperseded, timelineIds } from '../target/timelines.ts';

const POLL_MS = 1000;
/** While no key changes, the standby asks this often whether the cluster has gone on in another timeline. */
const IDLE_POLLS = 10;
const CALL_TIMEOUT_MS = 60_000;
/** The time allowed for the final poll after a stop is requested. */
const LAST_POLL_MS = 5000;
/** The interval at which a long replay is made durable and reported. */
const SAVE_MS = 5000;
/** The time after which a base backup that was corrupt is downloaded again. */
const CORRUPT_BASE_RETRY_MS = 600_000;

/** The progress of a warm standby. It is durable by the time that it is reported. */
export interface StandbyStatus {
  readonly timeline: string;
  readonly position: number;
  readonly revision: number;
  /** The standby has every write that was acknowledged before this time, or 0 if that is not known yet. */
  readonly timeMs: number;
  /** The reason why the last attempt to catch up failed, if it did. */
  readonly error: string | undefined;
}

/** Options for {@link followBackup}. */
export interface FollowOptions extends NewMemberOptions {
  /** The backup target, or an `Archive` if the backup is encrypted. */
  readonly place: BackupPlace;
  /** The ID of the timeline. Required if the target has several candidates. */
  readonly timeline?: string | undefined;
  /** Returns the current encryption keys. It is called when an object needs a key that the standby lacks. */
  readonly reloadKeys?: (() => readonly Uint8Array[]) | undefined;
  /** Abort it to stop following and finalize the data directory. */
  readonly signal: AbortSignal;
  /** Called with the fraction done while a base backup is downloaded. */
  readonly onProgress: (fraction: number) => void;
  /** Called about once a second. */
  readonly onStatus: (status: StandbyStatus) => void;
  readonly logger?: Logger | undefined;
}

/**
 * Runs a warm standby: follows a backup until the signal aborts, and then finalizes the data directory so that a server
 * can start from it. It resumes in the directory of a standby that was stopped or killed, unless a server has used it.
 * Once the first base backup is loaded, failures of the target are reported through `onStatus` and retried.
 * @returns The state that was reached. `point.shortfall` is set unless that is known to be the end of the backup, and
 * `lacksWrites` is true if it is known not to be.
 * @throws The same errors as `restoreBackup`. A failure leaves the standby's store in place.
 */
export async function followBackup(options: FollowOptions): Promise<RestoredBackup & { readonly lacksWrites: boolean }> {
  const { env, place, member, signal, bumpRevision, marksCompacted = false } = options;
  await planMember(options);
  const found = await inspectStandby(env.fs, member.dataDirectory);
  if (found) checkNotMigration(member.dataDirectory, found.record.timeline);
  // Only a new standby needs the target in order to start.
  const timeline = found
    ? (options.timeline ?? found.record.timeline)
    : (await planRestore(new Archive(place, { env, signal }), { cluster: options.timeline, allowsIncomplete: true })).cluster;
  return withStandbyDirectory(env, member.dataDirectory, timeline, async (directory) => {
    await directory.resume();
    await directory.update({ settings: { member: identityOf(member), bumpRevision, marksCompacted } });
    const error = await new Standby(options, directory).follow();
    const restored = await directory.stop(options, error && `could not be read to its end: ${error}`);
    return { ...restored, lacksWrites: knownShortfall(directory.record) !== undefined };
  });
}

/** The caller may pass a whole server configuration, whose secrets must not be recorded. */
function identityOf(member: FollowOptions['member']): FollowOptions['member'] {
  const { name, dataDirectory, walDirectory, initialCluster, initialClusterToken, initialAdvertisePeerUrls } = member;
  return { name, dataDirectory, walDirectory, initialCluster, initialClusterToken, initialAdvertisePeerUrls };
}

const isCorruption = (error: unknown): boolean => error instanceof ServerError && error.code === 'corrupt';

/**
 * The backup as the source of a `Follower`, which owns the store, calls `load` or `resume` once, and then calls `poll` and `report`
 * in a loop.
 */
class Standby implements FollowedSource<LogReplayer> {
  readonly pollMs = POLL_MS;
  readonly #options: FollowOptions;
  readonly #env: Env;
  readonly #timeline: string;
  readonly #directory: StandbyDirectory;
  /** Aborted `LAST_POLL_MS` after a stop is requested. */
  readonly #deadline = new AbortController();
  /** The archive shares this array, so that reloaded keys take effect in the replayer too. */
  readonly #keys: Uint8Array[];
  readonly #archive: Archive;
  /** Maps each corrupt base backup to the monotonic time at which to try it again. */
  readonly #retryAtMs = new Map<string, number>();
  readonly #follower: Follower<LogReplayer>;
  #caughtUpToMs: number;
  #idlePolls = 0;
  /** The index at which the listing of layout 1 segments resumes. */
  #legacyFirst = 0;

  constructor(options: FollowOptions, directory: StandbyDirectory) {
    const { env, place } = options;
    this.#options = options;
    this.#env = env;
    this.#timeline = directory.record.timeline;
    this.#directory = directory;
    this.#caughtUpToMs = directory.record.timeMs;
    this.#follower = new Follower(env, directory);
    this.#keys = [...(new Archive(place).options.keys ?? [])];
    this.#archive = new Archive(place, { env, keys: this.#keys, timeoutMs: CALL_TIMEOUT_MS, signal: this.#deadline.signal });
  }

  /** Follows the timeline until the signal aborts. Returns the reason why the last poll failed, if it did. */
  async follow(): Promise<string | undefined> {
    const { signal } = this.#options;
    const { timers } = this.#env;
    let timer: Timer | undefined;
    const onStop = (): void => {
      timer = timers.after(LAST_POLL_MS, () => this.#deadline.abort(new Error('stopped before the standby had caught up')));
    };
    if (signal.aborted) onStop();
    else signal.addEventListener('abort', onStop);
    try {
      await this.#follower.run(this, signal);
      return this.#follower.error;
    } finally {
      signal.removeEventListener('abort', onStop);
      timer?.cancel();
    }
  }

  resume(engine: Engine, digest?: string, timeMs = 0): LogReplayer {
    return new LogReplayer({ archive: this.#archive, engine, restorePoint: {}, digest, timeMs });
  }

  async load(): Promise<void> {
    if (await this.#loadBaseAfter(-1)) return;
    throw new ServerError(
      'corrupt',
      `${this.#archive.title} has no intact base backup of timeline ${this.#timeline}: run "distrokv backup list" to see its contents`,
    );
  }

  async poll(isLast: boolean): Promise<boolean> {
    const before = this.#follower.store.revision;
    await this.#catchUp().catch((error: unknown) => {
      const { reloadKeys } = this.#options;
      if (!(error instanceof KeyMismatchError) || reloadKeys === undefined) throw error;
      this.#keys.splice(0, Infinity, ...reloadKeys());
      return this.#catchUp();
    });
    const isIdle = this.#follower.store.revision === before;
    if (!isIdle) await this.#directory.update({ successor: undefined });
    if (isLast || (isIdle && this.#idlePolls++ % IDLE_POLLS === 0)) await this.#lookForSuccessor();
    const { successor } = this.#directory.record;
    if (successor !== undefined) throw new Error(`it continues on timeline ${successor}, which this standby does not follow`);
    return false;
  }

  canRetry(): boolean {
    return !this.#follower.store.isBroken;
  }

  async report(): Promise<void> {
    const { store: replayer, error } = this.#follower;
    const { index } = replayer.position;
    const timeMs = Math.max(replayer.timeMs, this.#caughtUpToMs);
    await this.#follower.save(index, timeMs);
    this.#options.onStatus({ timeline: this.#timeline, position: index, revision: replayer.revision, timeMs, error });
  }

  /**
   * Replays the new segments. If the backup is known to reach further than they do, it loads a newer base backup and goes on from
   * there.
   */
  async #catchUp(): Promise<void> {
    const archive = this.#archive;
    const timeline = this.#timeline;
    const directory = this.#directory;
    const replayer = this.#follower.store;
    // Object names show how far the backup reaches even if the head cannot be decrypted.
    const headOrError = await readHead(archive, timeline).catch((error: unknown) => {
      if (error instanceof ServerError) return error;
      throw error;
    });
    const head = headOrError instanceof ServerError ? undefined : headOrError;
    const log = await segmentsAfter(archive, timeline, replayer.position.index, this.#legacyFirst);
    const marks = [...log, ...(head && head.index > 0 ? [endOf(head)] : await listBaseBackups(archive, timeline))];
    if (marks.length === 0) throw new Error(`timeline ${timeline} is missing from the target`);
    const knownIndex = marks.reduce((last, { index }) => Math.max(last, index), directory.record.knownIndex);
    await directory.update({ knownIndex });
    const unreadable = await this.#replay(log);
    if (headOrError instanceof ServerError) throw headOrError;
    const { index } = replayer.position;
    if (head && head.index <= index) this.#caughtUpToMs = head.timeMs;
    if (knownIndex <= index) return;
    if (!(await this.#loadBaseAfter(index)))
      throw unreadable ?? new Error(`the log has a gap after position ${index}; waiting for the next base backup`);
    this.#options.logger?.warn('the log has a gap; loaded a newer base backup', { after: index });
    await this.#catchUp();
  }

  /** Replays the log up to its first gap. A segment that cannot be decoded is a gap too, and its error is returned. */
  async #replay(log: readonly Segment[]): Promise<ServerError | undefined> {
    const replayer = this.#follower.store;
    try {
      await replayer.replay(contiguousSegments(log, replayer.position.index), async ({ from }) => {
        this.#legacyFirst = from;
        if (this.#follower.msSinceSave >= SAVE_MS) await this.report();
        await this.#env.timers.yield();
        this.#deadline.signal.throwIfAborted();
      });
      return undefined;
    } catch (error) {
      const [next] = contiguousSegments(log, replayer.position.index);
      // A missing segment has probably been merged into one that the next poll lists.
      if (replayer.isBroken || next === undefined || !(error instanceof ServerError) || error instanceof MissingObjectError) throw error;
      // An intact segment that does not fit is another cluster's, whose base backups must not replace the store.
      const isUnreadable = await readSegment(this.#archive, next).then(
        () => false,
        (cause: unknown) => isCorruption(cause) || cause instanceof KeyMismatchError,
      );
      if (!isUnreadable) throw error;
      return error;
    }
  }

  /** Records whether the cluster was restored or recovered, and has since written to another timeline instead. */
  async #lookForSuccessor(): Promise<void> {
    const archive = this.#archive;
    const id = this.#timeline;
    const { position, revision } = this.#follower.store;
    const others: { readonly id: string; readonly head: Head }[] = [];
    for (const other of await timelineIds(archive)) {
      const head = other === id ? undefined : await unlessUnreadable(readHead(archive, other));
      if (head !== undefined && head.index > 0) others.push({ id: other, head });
    }
    const own = { id, end: { index: position.index, revision }, head: await unlessUnreadable(readHead(archive, id)) };
    // A marker also reveals a successor that came from a snapshot, or whose key this standby lacks.
    const successor =
      others.find((other) => isSuperseded(own, [other]))?.id ??
      (await listSuccessors(archive, id)).find((marker) => marker.revision === revision)?.successor;
    await this.#directory.update({ successor, knownRevision: Math.max(0, ...others.map(({ head }) => endOf(head).revision)) });
  }

  /**
   * Replaces the store with the newest intact base backup after the entry `index`, and returns whether there is one.
   * The old store stays usable until the download is complete.
   */
  async #loadBaseAfter(index: number): Promise<boolean> {
    const { logger = silentLogger, onProgress } = this.#options;
    const { clock } = this.#env;
    for (const base of (await listBaseBackups(this.#archive, this.#timeline)).reverse()) {
      if (base.index <= index || clock.monotonicMs() < (this.#retryAtMs.get(base.name) ?? -Infinity)) continue;
      try {
        await this.#follower.replaceStore(
          (directory) =>
            stageBaseBackup(
              { env: this.#env, directory, onProgress: async (done) => onProgress(done) },
              this.#archive,
              this.#timeline,
              base,
            ),
          (engine, { digest }) => this.resume(engine, digest, base.timeMs),
        );
        return true;
      } catch (error) {
        if (!isCorruption(error)) throw error;
        logger.warn('skipping an unusable base backup', { reason: messageOf(error) });
        this.#retryAtMs.set(base.name, clock.monotonicMs() + CORRUPT_BASE_RETRY_MS);
        await this.#directory.update({ knownIndex: Math.max(base.index, this.#directory.record.knownIndex) });
      }
    }
    return false;
  }
}
