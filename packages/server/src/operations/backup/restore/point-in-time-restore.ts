// Point-in-time restore: creates the data directory of a new member from a continuous backup.
//
// `restore-plan.ts` selects a base backup and the log segments after it. `rebuild.ts` downloads the base backup
// into the member's staging directory and replays the log up to the restore point. This file then turns that
// store into the initial state of a new cluster, with new membership, a new UUID and a new timeline, so that it is
// never confused with the original.
import { createHash } from 'node:crypto';
import { defined } from '@distrokv/base';
import { ReplicatedState, Store, StoreLoader } from '@distrokv/mvcc';
import { type InitialClusterState, type NewMemberOptions, type Restored, createMemberDirectory } from '../../../data-dir/new-member.ts';
import { ancestryOnLeaving } from '../runs/ancestry.ts';
import { type RebuildOptions, type RebuiltPoint, rebuildStore } from './rebuild.ts';
import { highestRevision, indexBeyondHead, isSuperseded, listTimelines } from '../target/timelines.ts';
import { ETCD_SOURCE } from '../../../data-dir/foreign-files.ts';
import type { Loss } from '../../../data-dir/losses.ts';
import { raiseOf, restoredTimeline } from '../../../data-dir/new-history.ts';
import { salvageStaged } from '../../../data-dir/rebuild.ts';
import { withEngine } from '../../../data-dir/offline-engine.ts';
import { stagedStore } from '../../../data-dir/staging.ts';

/** Options for {@link restoreBackup}. */
export type RestoreBackupOptions = NewMemberOptions & Pick<RebuildOptions, 'place' | 'plan' | 'onProgress' | 'logger'>;

/** The result of {@link restoreBackup}. */
export interface RestoredBackup extends Restored {
  /** The ID of the timeline that was restored. */
  readonly timeline: string;
  /** The point that was reached. */
  readonly point: Pick<RebuiltPoint, 'position' | 'revision' | 'timeMs' | 'shortfall'>;
  /** What a damaged store lacks. It is empty unless an incomplete result was allowed. */
  readonly losses: readonly Loss[];
}

/**
 * Performs a point-in-time restore into an empty data directory. Run it for each member of the new cluster, with the
 * same restore point and the same `initialCluster`.
 * @throws `ServerError` with code `foreign-data` if the directory is not empty, or `corrupt` or `invalid-config` if the
 * planned point cannot be reached. `FsError`, `LsmError`, and errors from the target and from `onProgress` propagate. A
 * failed restore removes what it wrote.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import * as server from 'distrokv/server';
 *
 * const env = createNodeEnv();
 * const place = new server.DirectoryBackupTarget(env, '/mnt/backups');
 * const plan = await server.planRestore(place, { revision: 1234 });
 * const member = {
 *   name: 'n1',
 *   dataDirectory: '/var/lib/distrokv',
 *   initialCluster: server.parseInitialCluster('n1=http://10.0.0.1:2380'),
 *   initialAdvertisePeerUrls: server.parseEndpointUrls('http://10.0.0.1:2380', 'peer URL'),
 *   initialClusterToken: 'restored',
 * };
 * await server.restoreBackup({ env, place, plan, member, onProgress: async () => {} });
 * ```
 */
export async function restoreBackup(options: RestoreBackupOptions): Promise<RestoredBackup> {
  const { cluster: timeline, moment } = options.plan;
  let result: Pick<RestoredBackup, 'point' | 'losses'> | undefined;
  const remedy = 'restore an earlier point, or pass --allow-incomplete to give up the damaged part';
  const restored = await createMemberDirectory(options, remedy, async (directory, initialState, verified) => {
    const salvages = moment.allowsIncomplete === true;
    // A salvage may write other files under the same names.
    const point = await rebuildStore({ ...options, directory, verified: salvages ? undefined : verified });
    const losses = salvages ? await salvageStaged(options.env, options.member.dataDirectory) : [];
    result = { point, losses };
    // The new cluster raises its revision above those that clients may have seen, so it records how far the target's timelines have
    // got. Another cluster's objects may be unreadable, which must not fail this restore.
    const timelines = await listTimelines(options.place).catch(() => []);
    const knownRevision = highestRevision(timelines);
    const latest = timelines.find((each) => each.head?.run !== undefined && !isSuperseded(each, timelines));
    const knownIndex = latest && indexBeyondHead(latest);
    return initializeCluster({ ...afterLosses(options, losses), knownRevision, knownIndex }, timeline, initialState);
  });
  return { ...restored, timeline, ...defined(result, 'the restored point') };
}

/** A store that has lost records must not pass for the state at any old revision, whatever the options say. */
export function afterLosses<T extends NewMemberOptions>(options: T, losses: readonly Loss[]): T {
  return losses.length === 0 ? options : { ...options, bumpRevision: options.bumpRevision || undefined, marksCompacted: true };
}

export interface NewClusterOptions extends NewMemberOptions {
  /**
   * For a copy of etcd, the checksum of its contents. etcd's members may disagree at one revision, and copies that do
   * must not get the same UUID.
   */
  readonly checksum?: number | undefined;
  /** See `RevisionRaise.knownRevision`. */
  readonly knownRevision?: number | undefined;
  /** See `RevisionRaise.knownIndex`. */
  readonly knownIndex?: number | undefined;
}

/**
 * Turns the staged store, rebuilt from the timeline `parent`, into the initial state of a new cluster. Returns its
 * revision.
 */
export function initializeCluster(
  { env, member, checksum, knownRevision, knownIndex, ...revisions }: NewClusterOptions,
  parent: string,
  initialState: (data: Uint8Array) => InitialClusterState,
): Promise<number> {
  return withEngine(env, stagedStore(member.dataDirectory), async (engine) => {
    const old = new ReplicatedState(engine);
    const { revision, compactRevision, appliedIndex } = old.keys.state;
    const timeline = restoredTimeline(
      parent.startsWith(ETCD_SOURCE)
        ? { origin: 'snapshot-restore' }
        : { origin: 'restore', parent: { id: parent, index: appliedIndex }, ...ancestryOnLeaving(new Store(engine)) },
      revision,
      raiseOf(revisions, knownRevision, knownIndex),
    );
    const state = initialState(uuidSeed(checksum === undefined ? parent : `${parent}/${checksum}`, old));
    await StoreLoader.adopt(engine, true).finish({ ...state, ...timeline, revision, compactRevision });
    return revision;
  });
}

/**
 * Returns the hash from which the UUID of the new cluster is derived. Its inputs are frozen, so that every release
 * derives the same UUID from one restore point. The digest that the loader records tells the remaining states apart.
 */
function uuidSeed(timeline: string, state: ReplicatedState): Uint8Array {
  const { revision, compactRevision } = state.keys.state;
  const leases = Array.from(state.leases.all(), ({ id, ttl }) => `${id}:${ttl}`);
  return createHash('sha256')
    .update([timeline, revision, compactRevision, state.auth.revision, state.auth.isOn, ...leases.sort()].join())
    .digest();
}
