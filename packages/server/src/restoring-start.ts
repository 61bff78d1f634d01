// The start of a sole member that restores itself, because its host has no lasting disk.
//
// 1. It downloads and checks the latest state, if its directory is empty or behind the target. The process that it will replace still serves
//    meanwhile, so a download that fails stops nobody.
// 2. It claims the target, which fences that process (`operations/backup/runs/run-claims.ts`).
// 3. It replays what has been written since the download, and installs the store.
// 4. The member begins a base backup in the timeline of its run (`operations/backup/runs/run.ts`). It serves as soon as that can be
//    restored, which usually takes only a link to the state of step 3 (`operations/backup/target/base-link.ts`).
//
// From before the restore's first write until after VERSION, the file RESTORING marks an empty directory. A start that finds it
// without VERSION either restores again or is refused (`data-dir/storage/storage.ts`).
import { encodeRevisionTimes } from './api/tasks/revision-times.ts';
import { StagedStore } from './auto-membership/staged-store.ts';
import type { BackupSettings } from './common/files/backup-target.ts';
import { OWN_RESTORE, writeMarker } from './common/files/data-files.ts';
import { ServerError, messageIn } from './common/errors.ts';
import { asServerError, openDataDirectory } from './data-dir/data-directory.ts';
import { bootstrapOf } from './data-dir/identity.ts';
import { install } from './data-dir/install.ts';
import { type Lineage, UUID_BYTES } from './data-dir/new-history.ts';
import { nextKeptPath } from './data-dir/set-aside.ts';
import { beforeFirstStart } from './first-start.ts';
import { ancestryOf } from './operations/backup/runs/ancestry.ts';
import { Archive, callTimeoutMs } from './operations/backup/target/archive.ts';
import type { BaseLink } from './operations/backup/target/base-link.ts';
import { StaleDirectoryError } from './operations/backup/runs/check-directory.ts';
import { RefusedTargetError, checkNoBackupBelow, checkTarget, hasEarlierBackup } from './operations/backup/shipping/check-target.ts';
import { type RestorePlan, planRestore } from './operations/backup/restore/restore-plan.ts';
import { ReplacedError, claimRun, retryAfterClaim } from './operations/backup/runs/run-claims.ts';
import type { Restored, RunOptions } from './operations/backup/runs/run.ts';
import { type Timeline, checkIsLatest, chooseAmong, highestRevision, listTimelines } from './operations/backup/target/timelines.ts';
import type { OwnServer, StartOptions } from './running-server.ts';

const PROGRESS_MS = 10_000;

type RestoredOptions = StartOptions & Pick<RunOptions, 'restored'>;

interface Latest {
  readonly plan: RestorePlan;
  readonly timelines: readonly Timeline[];
}

/** Calls `start` once the data directory has the latest state. Throws `ServerError`. */
export async function startRestoring(
  options: StartOptions,
  backup: BackupSettings,
  isFirstStart: boolean,
  start: (options: RestoredOptions) => Promise<OwnServer>,
): Promise<OwnServer> {
  const restore = new Restore(options, backup);
  const restored = (): RestoredOptions => ({
    ...options,
    restored: restore,
    config: { ...options.config, backup: { ...backup, isRestored: true } },
  });
  const progress = options.env.timers.every(PROGRESS_MS, () => restore.reportProgress());
  try {
    if (isFirstStart && (await beforeFirstStart(options, () => restore.intoEmptyDirectory())) === true) return await start(restored());
    return await start(options).catch(async (error: unknown) => {
      if (!(error instanceof StaleDirectoryError)) throw error;
      await restore.overStaleDirectory();
      return start(restored());
    });
  } finally {
    progress.cancel();
  }
}

class Restore implements Restored {
  /** The latest listing of the target. */
  timelines: readonly Timeline[] = [];
  readonly #options: StartOptions;
  readonly #backup: BackupSettings;
  readonly #archive: Archive;
  readonly #staged: StagedStore;
  /** The part of the download that is done, while there is one. */
  #fraction: number | undefined;
  #link: BaseLink | undefined;

  constructor(options: StartOptions, backup: BackupSettings) {
    const { place, keys } = backup;
    this.#options = options;
    this.#backup = backup;
    this.#archive = new Archive(place, { env: options.env, keys, timeoutMs: callTimeoutMs(place) });
    this.#staged = new StagedStore(options);
  }

  takeLink(): BaseLink | undefined {
    const link = this.#link;
    this.#link = undefined;
    return link;
  }

  reportProgress(): void {
    const { title } = this.#archive;
    const message =
      this.#fraction === undefined
        ? `still starting: checking the store, and uploading it to ${title}`
        : `still starting: ${Math.floor(100 * this.#fraction)}% of the backup in ${title} has been restored`;
    this.#options.logger.info(message);
    this.#backup.onNotice?.({ kind: 'progress', message });
  }

  /** Returns false if there is no backup, or if another process has filled the directory meanwhile. */
  async intoEmptyDirectory(): Promise<boolean> {
    const { env, config, logger } = this.#options;
    if (!(await hasEarlierBackup(env, this.#backup, config.dataDirectory))) {
      await checkNoBackupBelow(this.#archive).catch(cannotRestore);
      return false;
    }
    return this.#withDirectory(async (latest, hasStore) => {
      if (hasStore) return false;
      logger.info('the data directory is empty: restoring the backup', { from: this.#archive.title, timeline: latest.plan.cluster });
      await writeMarker(env.fs, config.dataDirectory, 'RESTORING', OWN_RESTORE);
      await this.#restore(latest);
      return true;
    });
  }

  overStaleDirectory(): Promise<void> {
    const { env, config, logger } = this.#options;
    return this.#withDirectory(async (latest) => {
      const keptIn = await nextKeptPath(env.fs, config.dataDirectory);
      await this.#restore(latest);
      const message = `the store in ${config.dataDirectory} was behind its backup in ${this.#archive.title}, which has been restored in its place; the old files are in ${keptIn} until you delete them`;
      logger.warn(message);
      this.#backup.onNotice?.({ kind: 'set-aside', message });
    });
  }

  /** Plans first, so that a backup which cannot be restored leaves the directory as it is. */
  async #withDirectory<T>(work: (latest: Latest, hasStore: boolean) => Promise<T>): Promise<T> {
    const { env, config, logger } = this.#options;
    const { dataDirectory, walDirectory, configuredPaths } = config;
    const latest = await this.#planLatest().catch(cannotRestore);
    const onWait = (text: string): void => logger.info(text);
    const directory = await openDataDirectory(env.fs, dataDirectory, { walDirectory, configuredPaths, onWait });
    try {
      return await work(latest, directory.initialized);
    } catch (error) {
      throw asServerError(error, dataDirectory);
    } finally {
      await directory.release();
    }
  }

  async #restore(before: Latest): Promise<void> {
    const { env, config, logger } = this.#options;
    const { lineage, plan, timelines } = await this.#takeOver(before).catch(cannotRestore);
    const { identity, members } = bootstrapOf(config);
    const backupEnd = { ...plan.end, revision: highestRevision(timelines) };
    const clusterUuid = env.random.bytes(UUID_BYTES);
    const store = await this.#staged.initialize(members, { lineage, backupEnd, wasScanned: true, clusterUuid });
    // A predecessor without a run has not been fenced, and may go on to remove what a link would need.
    if (plan.copy.isLinked !== true && timelines.some(({ id, head }) => id === plan.cluster && head?.run !== undefined))
      this.#link = {
        lineage,
        members,
        clusterUuid,
        knownRevision: backupEnd.revision,
        index: store.index,
        term: store.term,
        level: store.level,
      };
    await this.#staged.discard();
    const markers = { REVISION_TIMES: revisionTimesOf(plan.cluster, timelines, env.clock.wallMs()) };
    const { dataDirectory } = config;
    await install({ env, dataDirectory, store, markers, replaces: 'cluster', log: { identity }, keepsOldDataFor: 'operator' });
    logger.info('restored the store from its backup', { timeline: plan.cluster, position: lineage.parent?.index });
  }

  /** Stages every write that an earlier run has acknowledged, and makes sure that none acknowledges another. */
  async #takeOver(before: Latest): Promise<Latest & { readonly lineage: Lineage }> {
    const archive = this.#archive;
    await checkTarget(archive, { origin: 'restore' });
    await this.#download(before.plan);
    // What this replays does not count toward the time without writes.
    await this.#staged.catchUp(archive, before.plan.cluster);
    const run = await claimRun(this.#options.env, archive, before.timelines);
    let staged: string | undefined = before.plan.cluster;
    return retryAfterClaim(this.#options.env, async () => {
      const { plan, timelines } = await this.#planLatest();
      let index = plan.cluster === staged ? await this.#staged.catchUpFully(archive, plan.cluster) : -1;
      // Another start has come in between, or the log has a gap.
      if (index < plan.end.index) {
        staged = undefined;
        await this.#download(plan);
        staged = plan.cluster;
        index = await this.#staged.catchUpFully(archive, plan.cluster);
      }
      return { plan, timelines, lineage: { origin: 'restore', parent: { id: plan.cluster, index }, run, ...ancestryOf(timelines) } };
    });
  }

  async #download(plan: RestorePlan): Promise<void> {
    this.#fraction = 0;
    await this.#staged.restore({ place: this.#archive, plan, onProgress: (done) => Promise.resolve(void (this.#fraction = done)) });
    this.#fraction = undefined;
    await this.#staged.scan();
  }

  async #planLatest(): Promise<Latest> {
    const archive = this.#archive;
    const timelines = (this.timelines = await listTimelines(archive, this.timelines));
    const cluster = await chooseAmong(archive, timelines, Infinity);
    await checkIsLatest(archive, cluster, 'distrokv restore --timeline');
    // A listing that overlaps a merge can show a gap, so a second one has to agree.
    const plan = await planRestore(archive, { cluster }).catch((error: unknown) =>
      error instanceof ServerError ? planRestore(archive, { cluster }) : Promise.reject(error),
    );
    const members = timelines.find(({ id }) => id === cluster)?.head?.members ?? [];
    // The others may still be running, and a restore would split the cluster.
    if (members.length > 1)
      throw new Error(`${archive.title} belongs to a cluster of ${members.length} members, which this one should rejoin`);
    return { plan, timelines };
  }
}

function cannotRestore(cause: unknown): never {
  if (cause instanceof ReplacedError || cause instanceof RefusedTargetError) throw cause;
  const advice = `if starting again does not help, use "distrokv restore", which has flags for that`;
  throw new ServerError('invalid-config', (terms) => `cannot restore the backup: ${messageIn(terms, cause)}; ${advice}`, { cause });
}

/**
 * Dates the restored history by the base backups that it has passed through. Otherwise a store whose runs are all shorter than
 * the retention of its history would never compact that.
 */
function revisionTimesOf(id: string, timelines: readonly Timeline[], wallMs: number): string {
  const lineage = new Map([[id, Infinity]]);
  const bases = [];
  for (const [ancestor, lastIndex] of lineage) {
    const timeline = timelines.find((each) => each.id === ancestor);
    bases.unshift(...(timeline?.bases.filter(({ index }) => index <= lastIndex) ?? []));
    if (timeline?.head?.parent) lineage.set(timeline.head.parent.id, timeline.head.parent.index);
  }
  return encodeRevisionTimes(
    wallMs,
    bases.map(({ timeMs, revision }) => ({ ageMs: Math.max(0, wallMs - timeMs), revision })),
  );
}
