// Checks that restoring any point of a backup either reproduces the cluster's exact state at that point or is rejected.
//
// Each restore is real: it builds a data directory, starts a server on it and queries that server. The expected keys
// come from the revision history of the source cluster.
import { type Env, createMemoryEnv } from '@distrokv/env';
import {
  Archive,
  type BackupPlace,
  type RestorePoint,
  type RestoreBackupOptions,
  ServerError,
  type StorageSizes,
  TIME_TOLERANCE_MS,
  planRestore,
  restoreBackup,
} from '@distrokv/server';
import { Violation } from '../violation.ts';
import { type AcknowledgedWrite, type State, stateOf } from '../workload/backup-writer.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import type { Machine } from '../world/machine.ts';

export const BACKUP_SIZES: StorageSizes = {
  memtableBytes: 16 << 10,
  separateValueBytes: 12,
  segmentBytes: 4 << 10,
  recentBytes: 16 << 10,
  keptEntries: 20,
};

export interface Target {
  readonly place: BackupPlace;
  readonly keys: readonly Uint8Array[] | undefined;
}

/**
 * Creates a machine with an empty disk in a new single-member cluster, and returns the options for restoring onto it.
 */
export function spareMachine(
  parent: World,
  { place, keys }: Target,
): { readonly cluster: World; readonly machine: Machine } & Pick<RestoreBackupOptions, 'env' | 'place' | 'member'> {
  const cluster = parent.sibling();
  const machine = cluster.addMachine(1, BACKUP_SIZES, {});
  const env: Env = createMemoryEnv({ seed: cluster.random.uint32(), fs: machine.disk.fs, time: cluster.time });
  return { cluster, machine, env, place: new Archive(place, { env, keys }), member: machine.config };
}

/** Resolves to the restored cluster, which is not started yet, or to the error with which the restore was rejected. */
export async function restore(parent: World, target: Target, point: RestorePoint): Promise<World | ServerError> {
  const { cluster, ...options } = spareMachine(parent, target);
  try {
    const plan = await planRestore(options.place, point);
    await restoreBackup({ ...options, plan, onProgress: () => Promise.resolve() });
    return cluster;
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    parent.trace.note('restore', `${JSON.stringify(point)} rejected: ${error.message}`);
    return error;
  }
}

/**
 * Starts a restored cluster, reads its state and closes it. Such a cluster must skip some revisions at its start, so that it
 * reuses none of the lost cluster's. The revision in the result does not count the skipped ones.
 */
export async function startAndRead(cluster: World): Promise<State> {
  const machine = cluster.machines[0] as Machine;
  machine.start();
  await untilHealthy(cluster);
  const state = await stateOf(cluster, machine);
  const skip = machine.store.skipped.after(0).at(-1);
  cluster.close();
  if (skip === undefined) throw new Violation('backup', `a restored cluster continues at revision ${state.revision}, without skipping any`);
  return { ...state, revision: state.revision - (skip.to - skip.from) };
}

export async function restoredState(parent: World, target: Target, point: RestorePoint): Promise<State | ServerError> {
  const restored = await restore(parent, target, point);
  return restored instanceof ServerError ? restored : startAndRead(restored);
}

/** Returns whether the cluster had exactly these keys at this revision. */
export async function isStateOf(cluster: World, { revision, keys }: State): Promise<boolean> {
  const leader = await untilLeader(cluster);
  // The cluster never had a revision that it has skipped.
  if (leader.store.skipped.resumedAt(revision) > revision) return false;
  return revision <= (await stateOf(cluster, leader)).revision && (await stateOf(cluster, leader, revision)).keys === keys;
}

/**
 * Throws a Violation if the restored state does not correspond to the requested point. Times are checked only if
 * `isClockAccurate`, which means that no member's wall clock has jumped.
 */
export function checkRestorePoint(
  point: RestorePoint,
  state: State,
  acknowledged: readonly AcknowledgedWrite[],
  isClockAccurate: boolean,
): void {
  const fail = (detail: string): never => {
    throw new Violation('backup', `restoring ${JSON.stringify(point)} produced revision ${state.revision}, ${detail}`);
  };
  if (point.revision !== undefined && state.revision !== point.revision) fail('which is not the requested revision');
  const timeMs = isClockAccurate ? point.timeMs : undefined;
  for (const { startMs, endMs, revision, role } of acknowledged) {
    const isIncluded = role === undefined ? revision <= state.revision : state.roles.includes(role);
    const description = role === undefined ? `the write of revision ${revision}` : `the role ${role}, added at revision ${revision}`;
    // Adding a role creates no revision. The state must have a role that was added at an earlier revision, and lack one from a
    // later revision. For a role that was added at the restored revision itself, both are correct.
    if (role !== undefined && revision !== state.revision && isIncluded !== revision < state.revision)
      fail(`${isIncluded ? 'with' : 'without'} ${description}`);
    if (timeMs === undefined) continue;
    if (!isIncluded && endMs < timeMs - TIME_TOLERANCE_MS) fail(`without ${description}, acknowledged ${timeMs - endMs} ms earlier`);
    if (isIncluded && startMs > timeMs) fail(`with ${description}, which started ${startMs - timeMs} ms later`);
  }
}
