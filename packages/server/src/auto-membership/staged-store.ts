// The store from which a recovered cluster starts. It comes from the backup or from a surviving member, and is built in
// `recovery.tmp/`, because a member that is still running may use the staging directory meanwhile.
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Archive } from '../operations/backup/target/archive.ts';
import type { Mark } from '../operations/backup/target/catalog.ts';
import { type RebuildOptions, rebuildStore, replayNewSegments } from '../operations/backup/restore/rebuild.ts';
import { dataPath } from '../common/files/data-files.ts';
import { ServerError } from '../common/errors.ts';
import { isDirectory, removeTree } from '../common/files/files.ts';
import type { ListenerOptions } from '../common/network/listeners.ts';
import { type CheckedStore, checkStore } from '../data-dir/check-store.ts';
import { finishInstall } from '../data-dir/install.ts';
import { type Lineage, beginNewHistory, leadOverClock } from '../data-dir/new-history.ts';
import { FIRST_INDEX, FIRST_TERM } from '../data-dir/new-member.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { rebuild } from '../data-dir/rebuild.ts';
import { cloneStore, discardStaging, stagedStore } from '../data-dir/staging.ts';

export interface Recovery {
  readonly lineage: Lineage;
  /** The last state that the backup knows of, whether or not it could be restored. */
  readonly backupEnd: Mark | undefined;
  /** Whether the store has passed `scan`. */
  readonly wasScanned?: boolean;
  /** See `NewHistory.clusterUuid`. */
  readonly clusterUuid?: Uint8Array;
}

export class StagedStore {
  readonly #options: ListenerOptions;
  readonly #path: string;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#path = dataPath(options.config.dataDirectory, 'recovery.tmp');
  }

  /** Stages a backup. A member may be running meanwhile. Throws the errors of `rebuildStore`. */
  async restore(backup: Pick<RebuildOptions, 'place' | 'plan' | 'onProgress'>): Promise<Lineage> {
    const { env, logger } = this.#options;
    try {
      const { position } = await rebuildStore({ ...backup, env, logger, directory: this.#path });
      return { origin: 'restore', parent: { id: backup.plan.cluster, index: position.index } };
    } catch (error) {
      await this.discard();
      throw error;
    }
  }

  /** Checks what `restore` has staged, so that `initialize` need not read all of it. */
  async scan(): Promise<void> {
    const { env, config } = this.#options;
    await checkStore(env, config.dataDirectory, { remedy: this.#remedy, directory: this.#path });
  }

  /** Adds what the timeline has gained since `restore`, as far as that has no gap. Returns the last entry that the store then has. */
  catchUp(archive: Archive, timeline: string): Promise<number> {
    const { env } = this.#options;
    return withEngine(env, this.#path, (engine) => replayNewSegments(archive, timeline, engine));
  }

  /**
   * Like `catchUp`, for a timeline that acknowledges no more writes. Its process may be merging its last segments, and one listing can
   * miss both the input and the output of that.
   */
  catchUpFully(archive: Archive, timeline: string): Promise<number> {
    return withEngine(this.#options.env, this.#path, async (engine) => {
      for (let previous = -1; ;) {
        const index = await replayNewSegments(archive, timeline, engine);
        if (index === previous) return index;
        previous = index;
      }
    });
  }

  /** Stages all that the stopped member has. Throws `ServerError` with code `corrupt` if some of it is damaged. */
  async copy(): Promise<Lineage> {
    const { env, config } = this.#options;
    const { dataDirectory } = config;
    const refusal = (problem: string): ServerError =>
      new ServerError(
        'corrupt',
        `cannot recover from ${dataDirectory}, which is corrupt (${problem}): nothing was changed; ${this.#remedy}`,
      );
    await finishInstall(env.fs, dataDirectory);
    const { parent } = await rebuild({ env, dataDirectory, to: this.#path, refusal });
    return { origin: 'forced-new-cluster', parent };
  }

  /** Turns the data into the initial state of a cluster of `members`, in the staging directory, and checks it. */
  async initialize(members: readonly pb.Member[], { lineage, backupEnd, wasScanned = false, ...uuid }: Recovery): Promise<CheckedStore> {
    const { env, config, logger } = this.#options;
    const { dataDirectory } = config;
    await finishInstall(env.fs, dataDirectory);
    await discardStaging(env.fs, dataDirectory);
    await cloneStore(env.fs, this.#path, stagedStore(dataDirectory));
    const history = { ...uuid, lineage, members, index: FIRST_INDEX, term: FIRST_TERM, knownRevision: backupEnd?.revision ?? 0 };
    const revision = await withEngine(env, stagedStore(dataDirectory), (engine) => beginNewHistory(env, engine, history));
    const lead = leadOverClock(env, revision);
    if (lead !== undefined) logger.warn(lead);
    return checkStore(env, dataDirectory, { remedy: this.#remedy, wasScanned });
  }

  get #remedy(): string {
    const path = this.#options.config.dataDirectory;
    return `move ${path} aside to recover from another survivor or the backup, or run "distrokv lsm repair ${path}" and start once with --force-new-cluster`;
  }

  async discard(): Promise<void> {
    const { fs } = this.#options.env;
    if (await isDirectory(fs, this.#path)) await removeTree(fs, this.#path);
  }
}
