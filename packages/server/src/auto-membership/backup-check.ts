// Consults the backup target before a cluster is created or recovered. It is the only witness of a cluster whose disks
// are all gone, and of one that is still running where this process cannot reach it.
//
// The target holds timelines. A timeline is the backup of one history of a cluster, and a restored cluster begins a new one, which
// supersedes the old. Its head is an object that the leader keeps updating.
import type { Env } from '@distrokv/env';
import { Archive, callTimeoutMs } from '../operations/backup/target/archive.ts';
import { type RestorePlan, planRestore } from '../operations/backup/restore/restore-plan.ts';
import { readHead } from '../operations/backup/target/timeline-head.ts';
import {
  type Timeline,
  AmbiguityError,
  checkIsLatest,
  continuationsOf,
  isSuperseded,
  listTimelines,
  noBackupError,
  timelineIds,
} from '../operations/backup/target/timelines.ts';
import type { BackupSettings } from '../common/files/backup-target.ts';
import { ServerError } from '../common/errors.ts';
import type { DesiredMembership } from './members-file.ts';

/** How often a waiting process reads the backup target, whose calls may be billed. */
export const BACKUP_POLL_MS = 5000;
/** A leader updates the head of its timeline every 5 seconds, unless that head announces a longer pause. */
const IDLE_MS = 15_000;

/** Whether an object is corrupt or missing. Unlike an outage or a missing key, waiting does not remedy that. */
export const isDamage = (error: unknown): boolean => error instanceof ServerError && error.code === 'corrupt';

/** All methods reject if the target cannot be read, and when `signal` aborts. */
export class BackupCheck {
  readonly archive: Archive;
  readonly #env: Env;
  /** What `isIdle` last saw of the target, and since when that has not changed. */
  #head = { text: '', sinceMs: 0 };

  constructor(env: Env, { place, keys }: BackupSettings, signal: AbortSignal) {
    this.#env = env;
    this.archive = new Archive(place, { env, keys, timeoutMs: callTimeoutMs(place), signal });
  }

  /** Whether any cluster has ever written to the target. */
  async isUsed(): Promise<boolean> {
    return (await timelineIds(this.archive)).length > 0;
  }

  /** Returns the current timeline of the listed members. Rejects if there is none, or several. */
  async timelineOf(desired: DesiredMembership): Promise<Timeline> {
    const all = await listTimelines(this.archive);
    if (all.length === 0) throw await noBackupError(this.archive);
    const current = all.filter((timeline) => !isSuperseded(timeline, all));
    return this.#checked(this.#choose(current, all, desired), desired);
  }

  /** Returns the timeline `id` or the one that has superseded it, or undefined if the target has no backup of `id`. */
  async continuationOf(id: string, desired: DesiredMembership): Promise<Timeline | undefined> {
    const all = await listTimelines(this.archive);
    const candidates = continuationsOf(id, all);
    const chosen = candidates.length > 1 ? this.#choose(candidates, all, desired) : candidates[0];
    return chosen && this.#checked(chosen, desired);
  }

  /** Rejects if the chosen timeline was followed by one that the target lacks, unless the members file names the chosen one. */
  async #checked(chosen: Timeline, { timeline }: DesiredMembership): Promise<Timeline> {
    if (timeline !== chosen.id) await checkIsLatest(this.archive, chosen.id, 'timeline:');
    return chosen;
  }

  /** Picks one of the `current` timelines. The `timeline` setting narrows the choice, and then the names of the listed members do. */
  #choose(current: readonly Timeline[], all: readonly Timeline[], { members, timeline }: DesiredMembership): Timeline {
    const candidates = timeline === undefined ? current : continuationsOf(timeline, all).filter((each) => current.includes(each));
    // A timeline whose head cannot be read may belong to any cluster.
    const matching = candidates.filter(({ head }) => head === undefined || members.some(({ name }) => head.members.includes(name)));
    const [chosen, rival] = matching.length > 0 ? matching : candidates;
    if (chosen === undefined) throw new Error(`${this.archive.title} has no usable timeline ${timeline}: correct the members file`);
    if (rival !== undefined) throw new AmbiguityError(this.archive, candidates, 'name one in the members file', 'timeline:');
    return chosen;
  }

  /** Whether the timeline's head has not changed and no timeline has begun for `IDLE_MS`, as seen by repeated calls. */
  async isIdle({ id, end }: Timeline): Promise<boolean> {
    const head = await readHead(this.archive, id).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      return undefined;
    });
    const text = JSON.stringify([await timelineIds(this.archive), id, end, head]);
    const nowMs = this.#env.clock.monotonicMs();
    if (text !== this.#head.text) this.#head = { text, sinceMs: nowMs };
    return nowMs - this.#head.sinceMs >= IDLE_MS + (head?.idleMs ?? 0);
  }

  /** Plans a restore to the entry `index`, or to the end of the timeline. Rejects if the log has a gap before it. */
  plan({ id }: Timeline, index?: number): Promise<RestorePlan> {
    return planRestore(this.archive, { cluster: id, ...(index !== undefined && { position: { index } }) });
  }

  /** Reads the log after the newest base backup, and returns the last entry before a missing or corrupt segment. */
  async lastIntactIndex({ id }: Timeline): Promise<number> {
    const { copy, pieces } = await planRestore(this.archive, { cluster: id, allowsIncomplete: true });
    let lastIndex = copy.index;
    try {
      for (const { name, index } of pieces) {
        await this.archive.read(name);
        lastIndex = index;
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
    }
    return lastIndex;
  }
}
