// The run of a sole member that restores itself, which lasts from its start until it stops or a later start replaces it.
//
// Such a member cannot count on its disk. Before it serves anybody, its run fences the earlier ones (`run-claims.ts`) and has a
// base backup written, or linked (`base-link.ts`). From then on, the run uploads each write that waits at the gate
// (`apply-gate.ts`), and checks the fence. Base backups, heads and repairs remain the work of the backup's rounds
// (`continuous-backup.ts`).
import { messageOf } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import type { BackupSettings } from '../../../common/files/backup-target.ts';
import { hasMarker, removeMarkers, writeMarker } from '../../../common/files/data-files.ts';
import { messageIn } from '../../../common/errors.ts';
import type { Terms } from '../../../common/terms.ts';
import type { RaftLog } from '../../../consensus/raft-log/raft-log.ts';
import type { Replica } from '../../../consensus/replica/replica.ts';
import { type TimelineRecord, timelineOf } from '../../../data-dir/timeline-record.ts';
import { ancestryOf, ancestryOnLeaving } from './ancestry.ts';
import { ApplyGate } from './apply-gate.ts';
import type { Archive } from '../target/archive.ts';
import type { BaseLink } from '../target/base-link.ts';
import { StaleDirectoryError, checkDirectory, isUnused, ranElsewhere, seedOf } from './check-directory.ts';
import { RefusedTargetError } from '../shipping/check-target.ts';
import type { LogShipper, LogShipperOptions } from '../shipping/log-shipper.ts';
import { ReplacedError, claimRun, holdsClaim, isClaimGone, removeEarlierClaims, renewClaim, retryAfterClaim } from './run-claims.ts';
import type { Timeline } from '../target/timelines.ts';

/** The result of the restore at a start. */
export interface Restored {
  /** The timelines that the start listed after its claim. */
  readonly timelines: readonly Timeline[];
  /** Returns the link for the first base backup, if that may have one. Later calls return undefined. */
  takeLink(): BaseLink | undefined;
}

export interface RunOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly settings: BackupSettings;
  readonly dataDirectory: string;
  readonly restored?: Restored | undefined;
  readonly terms?: Terms | undefined;
  readonly store: Store;
  readonly log: RaftLog;
  readonly replica: Pick<Replica, 'linearize' | 'status'>;
}

/** What a run needs from the backup's rounds. */
export interface Rounds {
  /** Undefined until a round has read the state of the target. */
  shipper(): LogShipper | undefined;
  shipperOptions(): LogShipperOptions;
  isStopped(): boolean;
  /** Runs rounds until the target has every applied write. Resolves to the reason why it has not, if they fail. */
  catchUp(): Promise<Error | undefined>;
  beginTimeline(record: TimelineRecord): Promise<void>;
  /** Ends all calls to the target. */
  abort(reason: string): void;
  onFailure(error: unknown): void;
  /** Fails the caller, and makes the next round fill the target again. */
  onLoss(reason: string): never;
}

export class Run {
  readonly #options: RunOptions;
  readonly #rounds: Rounds;
  #name: string | undefined;
  /** Set once writes wait for the target. */
  #gate: ApplyGate | undefined;
  #replaced: ReplacedError | undefined;
  #replacementNoted: Promise<void> | undefined;
  #knownTimelines: readonly Timeline[] | undefined;
  #isServing = false;

  constructor(options: RunOptions, rounds: Rounds) {
    this.#options = options;
    this.#rounds = rounds;
    this.#knownTimelines = options.restored?.timelines;
  }

  /** Undefined until the run has its claim. No round may write to the target before that. */
  get name(): string | undefined {
    return this.#name;
  }

  /** Set once the run has learned of a successor. */
  get replaced(): ReplacedError | undefined {
    return this.#replaced;
  }

  /** See `LogShipperOptions.knownTimelines`. */
  get knownTimelines(): readonly Timeline[] | undefined {
    return this.#knownTimelines;
  }

  get isServing(): boolean {
    return this.#isServing;
  }

  /** Whether the gate vouches that a restore has every applied write, even if the head does not say so yet. */
  get hasEveryWrite(): boolean {
    const shipper = this.#rounds.shipper();
    if (this.#gate === undefined || this.#options.store.members.length > 1) return false;
    return shipper?.base !== undefined && shipper.end >= this.#gate.safeIndex;
  }

  /** Whether each upload of a write makes a segment of its own. */
  get isGated(): boolean {
    return this.#gate !== undefined;
  }

  /**
   * Fences the earlier runs, and makes all that the store has restorable. Throws `StaleDirectoryError`, `ReplacedError`, or
   * `RefusedTargetError`, which includes a target that fails.
   */
  async begin(): Promise<void> {
    const { env, logger, settings, store, log, replica, terms, dataDirectory } = this.#options;
    try {
      await replica.linearize(true);
      // The processes of a shared store have one log, so they share a run.
      const continued = settings.isRestored === true || settings.isTakeover === true ? timelineOf(store).run : undefined;
      const run = continued ?? (await this.#claimForDirectory());
      const hasClaimed = continued === undefined || settings.isRestored === true;
      if (hasClaimed && (await hasMarker(env.fs, dataDirectory, 'SUPERSEDED'))) await removeMarkers(env.fs, dataDirectory, 'SUPERSEDED');
      this.#name = run;
      logger.info('beginning a run: the store serves once its backup is complete', { to: settings.place.title, run });
      await (hasClaimed ? retryAfterClaim(env, () => this.#uploadStore(run)) : this.#uploadStore(run));
    } catch (cause) {
      if (cause instanceof RefusedTargetError || cause instanceof StaleDirectoryError || cause instanceof ReplacedError) throw cause;
      throw new RefusedTargetError(`no write could be kept, because ${settings.place.title} is failing: ${messageIn(terms, cause)}`);
    }
    this.#isServing = true;
    if (settings.waits !== false) this.#gate = new ApplyGate({ env, store, log, replica, upload: (index) => this.#upload(index) });
  }

  async #uploadStore(run: string): Promise<void> {
    const shortfall = await this.#rounds.catchUp();
    if (this.#replaced) await this.noteReplaced(this.#replaced);
    if (shortfall !== undefined) throw this.#replaced ?? (shortfall.cause instanceof RefusedTargetError ? shortfall.cause : shortfall);
    await removeEarlierClaims(this.#rounds.shipperOptions().archive, run);
  }

  /** Claims for a directory that has not just been restored. It needs a new timeline, because a copy may be using the old one. */
  async #claimForDirectory(): Promise<string> {
    const { env, store } = this.#options;
    const options = this.#rounds.shipperOptions();
    // The first check keeps a leftover from stopping the running store. The second sees what that has written meanwhile.
    const record = timelineOf(store);
    const knownTimelines = await checkDirectory(options);
    const hasMoved = await ranElsewhere(options, knownTimelines);
    const run = await claimRun(env, options.archive, knownTimelines, record.run);
    const timelines = (this.#knownTimelines = await retryAfterClaim(env, () => checkDirectory({ ...options, knownTimelines })));
    const seed = hasMoved || (record.run === undefined && !isUnused(store)) ? seedOf(store) : undefined;
    const ancestry = ancestryOf(timelines, hasMoved ? ancestryOnLeaving(store) : record, { seeds: seed === undefined ? [] : [seed] });
    const parent = { id: options.timeline, index: store.state.appliedIndex };
    if (hasMoved || timelines.some(({ id }) => id === record.id))
      await this.#rounds.beginTimeline({ origin: 'restart', parent, run, ...ancestry });
    else
      await this.#rounds.beginTimeline({
        ...(!isUnused(store) && record.origin === 'first-start' && { parent }),
        ...record,
        run,
        ...ancestry,
      });
    return run;
  }

  /** Precedes each attachment to the timeline. Resolves to a link if this is the first, and the target has not been emptied. */
  async renewClaim(archive: Archive): Promise<BaseLink | undefined> {
    const link = this.#options.restored?.takeLink();
    return this.#name === undefined || (await renewClaim(archive, this.#name)) ? undefined : link;
  }

  /** See `ReplicaOptions.beforeApply`. */
  beforeApply(entries: readonly Entry[]): Promise<void> | undefined {
    return this.#gate?.beforeApply(entries);
  }

  /** See `ApplyGateOptions.upload`. */
  async #upload(index: number): Promise<boolean> {
    const rounds = this.#rounds;
    if (rounds.shipper()?.base === undefined) await rounds.catchUp();
    const shipper = rounds.shipper();
    try {
      if (shipper?.base !== undefined) {
        await shipper.shipAhead(index);
        await this.checkFence(shipper.archive);
        // A round may have found meanwhile that the segment has nothing to follow.
        return rounds.shipper()?.base !== undefined;
      }
    } catch (error) {
      if (error instanceof ReplacedError) await this.noteReplaced(error);
      else rounds.onFailure(error);
    }
    if (this.#replaced) {
      await this.noteReplaced(this.#replaced);
      throw this.#replaced;
    }
    // The applier is about to be stopped, and the gate must not go on trying.
    return rounds.isStopped() ? new Promise<never>(() => {}) : false;
  }

  /** Throws `ReplacedError`. It also throws if the target has been emptied, and the next round then fills it again. */
  async checkFence(archive: Archive): Promise<void> {
    if (this.#name === undefined || (await holdsClaim(archive, this.#name))) return;
    this.#rounds.onLoss('the claim of this run is missing: the backup target was emptied or is not mounted');
  }

  /** A cheaper `checkFence`, which proves nothing. A run that only reads would otherwise never learn of its successor. */
  async lookForSuccessor(archive: Archive): Promise<void> {
    if (this.#name !== undefined && (await isClaimGone(archive, this.#name))) await this.checkFence(archive);
  }

  /**
   * Ends all calls to the target, and marks the directory, so that no process without the backup's settings goes on writing there.
   * Await it before telling anybody, because an application answers by exiting. It never rejects.
   */
  noteReplaced(error: ReplacedError): Promise<void> {
    return (this.#replacementNoted ??= this.#noteReplaced(error));
  }

  async #noteReplaced(error: ReplacedError): Promise<void> {
    const { env, logger, dataDirectory } = this.#options;
    this.#replaced = error;
    // The shipper stays, because it knows which writes are missing.
    this.#rounds.abort(error.message);
    await writeMarker(env.fs, dataDirectory, 'SUPERSEDED', '').catch((cause: unknown) =>
      logger.warn('failed to record that the store has been replaced', { reason: messageOf(cause) }),
    );
    // A start that is overtaken rejects instead.
    const { isTakeover = false, onNotice } = this.#options.settings;
    if (this.#isServing || isTakeover) onNotice?.({ kind: 'replaced', message: error.message });
  }
}
