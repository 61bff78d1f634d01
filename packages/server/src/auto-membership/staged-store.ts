// The store from which a recovered cluster starts. It comes from the backup or from a surviving member, and is built
// and verified in `recovery.tmp/`, next to whatever data the process has. That data is replaced in the same way as by a
// Raft snapshot (`data-dir/install.ts`), so a crash leaves either the old member or the new one.
//
// Clients may have seen revisions that the store lacks. The new cluster therefore starts far beyond them, with its
// history compacted: fencing tokens keep growing, and a watcher that resumes is told to start over.
import { type MemberId, hex, memberId } from '@distrokv/base';
import { verifyStore } from '@distrokv/lsm';
import { Store, StoreLoader, readState } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Mark } from '../backup/catalog.ts';
import { type RebuildOptions, rebuildStore } from '../backup/rebuild.ts';
import { ServerError } from '../common/errors.ts';
import { isDirectory, removeIfExists, removeTree } from '../common/files.ts';
import type { ListenerOptions } from '../common/listeners.ts';
import { FIRST_INDEX, FIRST_TERM } from '../data-dir/new-member.ts';
import { salvageRaftLog } from '../raft-log/salvage.ts';
import { CORRUPTION_MARKER, REJOIN_MARKER } from '../recovery/auto-recover.ts';
import { cloneStore, contiguousEntries } from '../recovery/offline-repair.ts';
import { replay } from '../data-dir/replay.ts';
import { beginInstall, finishInstall, incomingDb, incomingDirectory } from '../data-dir/install.ts';
import type { DataDirectory } from '../data-dir/data-directory.ts';
import { clusterIdOf } from '../data-dir/identity.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { type TimelineRecord, encodeTimeline, timelineOf } from '../data-dir/timeline-record.ts';

export const UUID_BYTES = 16;
/** Files that describe a member's former identity or cluster, and must not be applied to the next one. */
export const FORMER_FILES: readonly string[] = [REJOIN_MARKER, CORRUPTION_MARKER, 'REVISION_TIMES', 'ALARM_BY_HAND'];
const REVISION_BUMP = 1_000_000_000;
/**
 * A recovered cluster can be lost before anything else has its data. The next recovery then starts from the same state,
 * and only the clock can tell it to go further. So the revision is at least the time since this epoch, at this rate.
 */
const CLOCK_EPOCH_MS = 1_577_836_800_000; // January 1, 2020
const REVISIONS_PER_MS = 100;
/** Keeps a clock that is far ahead from exhausting the revisions. */
const MAX_CLOCK_REVISION = 2 ** 47;

/** Where the staged data comes from. */
export type Lineage = Omit<TimelineRecord, 'id'>;

export interface Recovery {
  readonly lineage: Lineage;
  /** The last state that the backup knows of, whether or not it could be restored. */
  readonly backupEnd: Mark | undefined;
}

export class StagedStore {
  readonly #options: ListenerOptions;
  readonly #path: string;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#path = `${options.config.dataDirectory}/recovery.tmp`;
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

  /**
   * Stages the store of the stopped member, and applies its whole log, because the lost members may have acknowledged
   * entries that it does not know to be committed. Throws `ServerError` with code `corrupt` if a checksum is wrong.
   */
  async copy({ db, raft }: DataDirectory): Promise<Lineage> {
    const { env, config } = this.#options;
    await finishInstall(env.fs, config.dataDirectory);
    await cloneStore(env, db, this.#path);
    if ((await verifyStore(env, this.#path, { checksumsOnly: true })).faults.length > 0)
      throw new ServerError(
        'corrupt',
        `cannot recover from ${db}, which is corrupt: nothing was changed; move ${config.dataDirectory} aside to recover from another survivor or the backup, or run "distrokv lsm repair ${config.dataDirectory}"`,
      );
    return await withEngine(env, this.#path, async (engine) => {
      const store = new Store(engine);
      const { appliedIndex } = store.state;
      await replay(env, store, contiguousEntries(await salvageRaftLog(env.fs, raft, appliedIndex), appliedIndex));
      await engine.flush();
      // A cluster without a timeline ID has no backups of its own, so its parent is inherited.
      const { id, parent } = timelineOf(store);
      return { origin: 'forced-new-cluster', parent: id === undefined ? parent : { id, index: store.state.appliedIndex } };
    });
  }

  /** Turns the staged data into the initial state of a cluster of `members`, and returns its feature level. */
  initialize(members: readonly pb.Member[], { lineage, backupEnd }: Recovery): Promise<number> {
    const { env } = this.#options;
    return withEngine(env, this.#path, (engine) => {
      const known = Math.max(readState(engine).revision, backupEnd?.revision ?? 0);
      const byClock = Math.min(Math.floor(env.clock.wallMs() - CLOCK_EPOCH_MS) * REVISIONS_PER_MS, MAX_CLOCK_REVISION);
      const revision = Math.max(known + REVISION_BUMP, byClock);
      const clusterUuid = env.random.bytes(UUID_BYTES);
      const timeline = encodeTimeline({ ...lineage, id: hex(clusterUuid) });
      const state = { members, clusterUuid, timeline, index: FIRST_INDEX, term: FIRST_TERM };
      return StoreLoader.adopt(engine, false).finish({ ...state, revision, compactRevision: revision });
    });
  }

  /** Atomically replaces the store and the Raft log with those of the member `id` of the initialized cluster. */
  async install(members: readonly pb.Member[], id: MemberId): Promise<void> {
    const { env, config, logger } = this.#options;
    const { dataDirectory } = config;
    await finishInstall(env.fs, dataDirectory);
    await removeTree(env.fs, incomingDirectory(dataDirectory));
    await cloneStore(env, this.#path, incomingDb(dataDirectory));
    for (const name of FORMER_FILES) await removeIfExists(env.fs, `${dataDirectory}/${name}`);
    await env.fs.syncDirectory(dataDirectory);
    const identity = { clusterId: clusterIdOf(members.map((member) => memberId(member.id))), memberId: id };
    const hardState = { term: FIRST_TERM, vote: undefined, commit: FIRST_INDEX };
    await beginInstall({ env, logger, dataDirectory, identity, hardState, index: FIRST_INDEX, term: FIRST_TERM });
    await finishInstall(env.fs, dataDirectory);
  }

  async discard(): Promise<void> {
    const { fs } = this.#options.env;
    if (await isDirectory(fs, this.#path)) await removeTree(fs, this.#path);
  }
}
