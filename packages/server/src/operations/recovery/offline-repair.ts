// Offline repair of a member's data directory (`distrokv repair` and `distrokv lsm repair`).
//
// The result is built next to the old files (`data-dir/rebuild.ts`), so that the operator can review the losses before
// anything is replaced. What it becomes depends on the cluster:
//
// - A single member that lost nothing continues as it was.
// - A single member that may have lost something begins a new history (`data-dir/new-history.ts`).
// - A member of a larger cluster must not serve a store that differs from its peers', nor forget a vote. It keeps its
//   log, and its store is marked so that the next start replaces it with a peer's. Only `--force-new-cluster` uses it.
import { type LogIndex, logIndex } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { RepairReport } from '@distrokv/lsm';
import { rebuildState } from '@distrokv/mvcc';
import { REPAIRED_PREFIX, dataPath, hasMarker } from '../../common/files/data-files.ts';
import { ServerError } from '../../common/errors.ts';
import { isDirectory } from '../../common/files/files.ts';
import { checkStore } from '../../data-dir/check-store.ts';
import { asServerError, hasStartedBefore, openDataDirectory } from '../../data-dir/data-directory.ts';
import { type Installation, finishInstall, install } from '../../data-dir/install.ts';
import type { Loss } from '../../data-dir/losses.ts';
import { beginNewHistory, leadOverClock } from '../../data-dir/new-history.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import { type RebuiltMember, type RepairPosition, rebuild } from '../../data-dir/rebuild.ts';
import { nextKeptPath } from '../../data-dir/set-aside.ts';
import { cloneStore, discardStaging, stagedStore } from '../../data-dir/staging.ts';
import { FLAG_TERMS } from '../../common/terms.ts';

/** The losses that wrong indexes reveal. The others arise only if the log is applied. */
const INDEX_LOSSES: readonly Loss['kind'][] = ['key', 'part'];

/** Describes what a repair would recover and what it would lose. */
export interface RepairPlan {
  /** One line per fault in the store or the log. If it is empty, both are intact and there is nothing to repair. */
  readonly faults: readonly string[];
  /** Whether some of the faults are in the store. */
  readonly isStoreDamaged: boolean;
  /** The report of the storage engine, if its files have to be rebuilt. */
  readonly report: RepairReport | undefined;
  /** The state parts whose indexes or counters are wrong. */
  readonly corrected: readonly string[];
  readonly losses: readonly Loss[];
  /** The state that is taken from `db/`. */
  readonly flushed: RepairPosition;
  /** The state after the repair, once the usable log entries are applied. */
  readonly repaired: RepairPosition;
  /** The last entry that the log is known to have held. Entries after `repaired.entry` up to this one are lost. */
  readonly lastEntry: LogIndex;
  /** The revision at which a new history begins, if one does. */
  readonly raisedRevision: number | undefined;
  /** Set if a later recovery could use revisions up to `raisedRevision` again. */
  readonly revisionWarning?: string | undefined;
  /** Whether the repaired store is served only after `--force-new-cluster`, because the member has peers. */
  readonly needsNewCluster: boolean;
  /** The directory in which the replaced files will be preserved. */
  readonly keptIn: string;
}

/** A prepared repair, returned by {@link prepareRepair}. It holds the lock on the data directory until `close`. */
export interface Repair {
  readonly plan: RepairPlan;
  /** Replaces the files. Call it at most once, and before `close`. */
  carryOut(): Promise<void>;
  /** Releases the data directory. It is unchanged unless `carryOut` was called. */
  close(): Promise<void>;
}

/**
 * Locks the data directory of a stopped member, and determines what can be recovered from its store and its Raft log.
 * Existing files are not modified until `carryOut` is called. The caller must call `close`. A member of a multi-member
 * cluster is rejected unless `allowsPeers` is set.
 * @throws `ServerError` with code `invalid-config` if `path` is not a data directory, `data-locked` if it is in use, or
 * `corrupt` if it cannot be repaired this way. No temporary files are left behind.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { prepareRepair } from 'distrokv/server';
 *
 * const repair = await prepareRepair(createNodeEnv(), '/var/lib/distrokv');
 * try {
 *   if (repair.plan.faults.length > 0) await repair.carryOut();
 * } finally {
 *   await repair.close();
 * }
 * ```
 */
export async function prepareRepair(
  env: Env,
  path: string,
  { allowsPeers = false }: { readonly allowsPeers?: boolean } = {},
): Promise<Repair> {
  const { fs } = env;
  if (!((await isDirectory(fs, dataPath(path, 'db'))) || (await hasMarker(fs, path, 'VERSION'))) || !(await hasStartedBefore(fs, path)))
    throw new ServerError('invalid-config', `${path}: not a member's data directory`);
  // Opening the directory would end the standby.
  if (await isDirectory(fs, dataPath(path, 'db.next')))
    throw new ServerError(
      'foreign-data',
      `${path} is a stopped standby: nothing was changed; run "distrokv backup promote --data-dir ${path}", which checks its store`,
    );
  const directory = await openDataDirectory(fs, path);
  const close = async (): Promise<void> => {
    try {
      await discardStaging(fs, path);
    } finally {
      await directory.release();
    }
  };
  try {
    await finishInstall(fs, path);
    await discardStaging(fs, path);
    const rebuilt = await rebuild({ env, dataDirectory: path, to: stagedStore(path) });
    if (rebuilt.hasPeers && !allowsPeers)
      throw new ServerError(
        'corrupt',
        `${path} belongs to a multi-member cluster, and a repaired log could lose a vote: nothing was changed; move ${path} aside and start this member with ${FLAG_TERMS.rejoin}; ` +
          `if no member is intact, run "distrokv lsm repair ${path}" and start with --force-new-cluster`,
      );
    const { outcome, ...changes } = await stage(env, path, rebuilt);
    const store = await checkStore(env, path, { remedy: 'restore from a backup or a snapshot' });
    const { storeFaults, logFaults, corrected, report, flushed, reached: repaired, lastEntry } = rebuilt;
    const ofStore = [...storeFaults, ...(await otherFaults(env, path, rebuilt))];
    const plan = {
      faults: [...ofStore, ...logFaults],
      isStoreDamaged: ofStore.length > 0,
      report,
      corrected,
      flushed,
      repaired,
      lastEntry,
    };
    return {
      plan: { ...plan, ...outcome, keptIn: await nextKeptPath(fs, path) },
      carryOut: () => install({ env, dataDirectory: path, store, keepsOldDataFor: 'operator', ...changes }),
      close,
    };
  } catch (error) {
    await close().catch(() => {});
    throw asServerError(error, path);
  }
}

/** The faults of a store whose files are intact. */
async function otherFaults({ fs }: Env, path: string, { storeFaults, corrected, hasPeers }: RebuiltMember): Promise<string[]> {
  const db = dataPath(path, 'db');
  if (storeFaults.length > 0) return [];
  if (corrected.length > 0) return [`${db}: its indexes or counters disagree with its data: ${corrected.join(', ')}`];
  // A single member would otherwise never start again.
  return !hasPeers && (await hasMarker(fs, path, 'DAMAGED')) ? [`${db}: it is marked as corrupt, but no corruption was found`] : [];
}

type Staged = Pick<Installation, 'replaces' | 'log' | 'markers'> & {
  readonly outcome: Pick<RepairPlan, 'losses' | 'raisedRevision' | 'revisionWarning' | 'needsNewCluster'>;
};

/** Turns the rebuilt store into the one to install. See the top of this file. */
async function stage(env: Env, path: string, rebuilt: RebuiltMember): Promise<Staged> {
  const { identity, hardState, hasPeers, storeFaults, logFaults, losses, self, parent, lastEntry, lastTerm, knownRevision } = rebuilt;
  const unchanged = { replaces: 'store', outcome: { losses: [], raisedRevision: undefined, needsNewCluster: false } } as const;
  if (hasPeers && storeFaults.length + logFaults.length === 0) {
    // Only indexes can be wrong, and the peers may well have the same ones. Uncommitted entries must stay unapplied.
    await cloneStore(env.fs, dataPath(path, 'db'), stagedStore(path));
    await withEngine(env, stagedStore(path), rebuildState);
    return {
      replaces: 'store',
      log: 'keep',
      outcome: { ...unchanged.outcome, losses: losses.filter(({ kind }) => INDEX_LOSSES.includes(kind)) },
    };
  }
  if (!hasPeers && losses.length === 0) return { ...unchanged, log: { identity, hardState } };
  const history = {
    lineage: { origin: 'repair', parent },
    members: [self],
    index: logIndex(lastEntry + 1),
    term: lastTerm,
    knownRevision,
  } as const;
  const raisedRevision = await withEngine(env, stagedStore(path), (engine) => beginNewHistory(env, engine, history));
  const outcome = { losses, raisedRevision, revisionWarning: leadOverClock(env, raisedRevision), needsNewCluster: hasPeers };
  if (!hasPeers) return { replaces: 'cluster', log: { identity, hardState }, outcome };
  return { replaces: 'store', log: 'keep', markers: { DAMAGED: `${REPAIRED_PREFIX}it was rebuilt without its peers` }, outcome };
}
