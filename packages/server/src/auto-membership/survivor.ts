// Recovers a cluster that has lost its quorum for good, on the surviving member with the longest log.
//
// The new cluster starts from the backup if that is newer than this member's data. The member keeps running while the
// backup is restored next to its store, so a backup that turns out to be damaged costs nothing: the recovery then uses
// its intact part, or the member's data. A target that is only unreachable, or lacks a key, is waited for.
import { defined, messageOf } from '@distrokv/base';
import type { Timeline } from '../operations/backup/target/timelines.ts';
import type { ListenerOptions } from '../common/network/listeners.ts';
import type { Lineage } from '../data-dir/new-history.ts';
import { ApplicantDirectory } from './applicant-directory.ts';
import { BACKUP_POLL_MS, BackupCheck, isDamage } from './backup-check.ts';
import { type RoleHost, restoreProgress } from './role.ts';
import { StagedStore } from './staged-store.ts';

export const RECOVERING = 'recovering from the newest remaining data';

/** How far the member's own data reaches. */
interface OwnData {
  readonly timeline: string;
  readonly lastIndex: number;
}

interface Choice {
  /** Identifies the state of the backup and of the member for which the choice was made. */
  readonly basis: string;
  readonly backupEnd: Timeline['end'] | undefined;
  /** Set if the backup has been staged. Otherwise the member's data is used. */
  readonly restored?: Lineage | undefined;
}

const isNewer = (timeline: string, index: number, own: OwnData): boolean => timeline !== own.timeline || index > own.lastIndex;

export class Survivor {
  readonly #options: ListenerOptions;
  readonly #host: RoleHost;
  readonly #backup: BackupCheck | undefined;
  readonly #staged: StagedStore;
  #choice: Choice | undefined;
  #failure = { reason: '', untilMs: -Infinity };

  constructor(options: ListenerOptions, host: RoleHost) {
    const { env, config } = options;
    this.#options = options;
    this.#host = host;
    this.#backup = config.backup && new BackupCheck(env, config.backup, host.stopping);
    this.#staged = new StagedStore(options);
  }

  /** Whether the backup shows that another cluster has taken over from `timeline`. False if it cannot be read. */
  async isSuperseded(timeline: string): Promise<boolean> {
    const current = await this.#backup?.continuationOf(timeline, this.#host.desired).catch(() => undefined);
    return current !== undefined && current.id !== timeline;
  }

  /**
   * Call it after each survey that entitles this member to recover. Returns what it is waiting for, or undefined if the
   * caller should now stop the member and call `recover`.
   */
  async prepare(own: OwnData, onProgress: (text: string) => void): Promise<string | undefined> {
    const { clock } = this.#options.env;
    if (clock.monotonicMs() < this.#failure.untilMs) return this.#failure.reason;
    try {
      return await this.#choose(own, onProgress);
    } catch (error) {
      const reason = `the backup target, which may have newer data, cannot be used: ${messageOf(error)}`;
      this.#failure = { reason, untilMs: clock.monotonicMs() + BACKUP_POLL_MS };
      return reason;
    }
  }

  async #choose(own: OwnData, onProgress: (text: string) => void): Promise<string | undefined> {
    const backup = this.#backup;
    const timeline = await backup?.continuationOf(own.timeline, this.#host.desired);
    const choice = { basis: JSON.stringify([own, timeline?.id, timeline?.end]), backupEnd: timeline?.end };
    if (choice.basis === this.#choice?.basis) return undefined;
    await this.cancel();
    if (backup === undefined || timeline === undefined || !isNewer(timeline.id, timeline.end.index, own)) {
      this.#choice = choice;
      return undefined;
    }
    if (!(await backup.isIdle(timeline))) return `restoring from ${backup.archive.title} once no cluster is writing to it`;
    this.#choice = { ...choice, restored: await this.#stage(backup, timeline, own, onProgress) };
    // A restore can take hours, so another survey has to confirm the decision.
    return RECOVERING;
  }

  /** Stages the intact part of the backup. Returns undefined if that is not newer than the member's data. */
  async #stage(backup: BackupCheck, timeline: Timeline, own: OwnData, report: (text: string) => void): Promise<Lineage | undefined> {
    const warn = (reason: string): void =>
      this.#options.logger.warn('the backup is damaged, so the recovery uses the newest intact data', { timeline: timeline.id, reason });
    const index = await backup.lastIntactIndex(timeline);
    if (index < timeline.end.index) warn(`its log is intact only up to entry ${index} of ${timeline.end.index}`);
    if (!isNewer(timeline.id, index, own)) return undefined;
    try {
      const plan = await backup.plan(timeline, index);
      return await this.#staged.restore({ place: backup.archive, plan, onProgress: restoreProgress(this.#host, report) });
    } catch (error) {
      if (!isDamage(error)) throw error;
      warn(messageOf(error));
      return undefined;
    }
  }

  /** Discards what `prepare` has staged. */
  async cancel(): Promise<void> {
    if (this.#choice === undefined) return;
    this.#choice = undefined;
    await this.#staged.discard();
  }

  /** Makes the stopped member the only member of a new cluster, which the others then join. */
  async recover(): Promise<void> {
    const { restored, backupEnd } = defined(this.#choice, 'the prepared recovery');
    const directory = await ApplicantDirectory.open(this.#options, 'keep');
    try {
      const lineage = restored ?? (await this.#staged.copy());
      await directory.recover([{ memberId: directory.id, peerUrls: this.#host.baseReport().peerUrls }], { lineage, backupEnd });
      const source = restored ? 'its backup' : "this member's data";
      this.#options.logger.warn(`restored the cluster from ${source}; later writes are lost`, { entry: lineage.parent?.index });
    } finally {
      await directory.release();
    }
  }
}
