// Offline repair of a single-member cluster with a corrupt Raft log (`distrokv repair`).
//
// The repair recovers the contents of `db/` plus the contiguous log entries that follow it. The result is built next to
// the old files, so that the operator can review the outcome before anything is replaced. It is then installed like a
// Raft snapshot (`data-dir/install.ts`), and the old files are preserved.
//
// A member of a multi-member cluster is rejected. Its log may have lost a vote or an acknowledged entry, and its peers
// have its data anyway.
import { type LogIndex, type Revision, logIndex, memberId } from '@distrokv/base';
import { type Env, silentLogger } from '@distrokv/env';
import { type LostKey, LsmError, verifyStore } from '@distrokv/lsm';
import { Store, StoreError, type StoreState, checkState, lostKeysInHistory, rebuildState } from '@distrokv/mvcc';
import { type Entry, decodeConfiguration } from '@distrokv/raft';
import { type DataDirectory, asServerError, openDataDirectory } from '../data-dir/data-directory.ts';
import { REJOIN_FLAGS, ServerError } from '../common/errors.ts';
import { linkTree, listDirectory, removeTree } from '../common/files.ts';
import { clusterIdOf } from '../data-dir/identity.ts';
import { type LogSalvage, salvageRaftLog } from '../raft-log/salvage.ts';
import { beginInstall, finishInstall, incomingDb, incomingDirectory, isInstalling } from '../data-dir/install.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { replay } from '../data-dir/replay.ts';

/**
 * A revision and log index up to which the data is complete.
 *
 * @internal
 */
export interface RepairPosition {
  readonly revision: Revision;
  readonly entry: LogIndex;
}

/**
 * Describes what a repair would recover and what it would lose.
 *
 * @internal
 */
export interface RepairPlan {
  /** One line per fault in the log. If it is empty, the log is intact and there is nothing to repair. */
  readonly faults: readonly string[];
  /** The state that `db/` holds. */
  readonly flushed: RepairPosition;
  /** The state after the repair, once the usable log entries are applied. */
  readonly repaired: RepairPosition;
  /** The last entry that the log is known to have held. Entries after `repaired.entry` up to this one are lost. */
  readonly lastEntry: LogIndex;
  /** The directory in which the replaced files will be preserved. */
  readonly keptIn: string;
}

/**
 * A prepared repair, returned by {@link prepareRepair}. It holds the lock on the data directory until `close`.
 *
 * @internal
 */
export interface Repair {
  readonly plan: RepairPlan;
  /** Replaces the files. Call it at most once, and before `close`. */
  carryOut(): Promise<void>;
  /** Releases the data directory. It is unchanged unless `carryOut` was called. */
  close(): Promise<void>;
}

const PRESERVED_DIRECTORY = 'damaged';
/** These files hold no data, and the new files need the space of the reserve. */
export const NOT_PRESERVED: readonly string[] = ['LOCK', 'reserve'];

/**
 * Locks the data directory of a stopped single-member cluster, and determines what can be recovered from its Raft log.
 * Existing files are not modified until `carryOut` is called. The caller must call `close`.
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
 *
 * @internal
 */
export async function prepareRepair(env: Env, path: string): Promise<Repair> {
  const { fs } = env;
  if ((await fs.sizeOf(`${path}/VERSION`)) === undefined) throw new ServerError('invalid-config', `${path}: not a member's data directory`);
  const directory = await openDataDirectory(fs, path);
  try {
    if (await isInstalling(fs, path))
      throw new ServerError('corrupt', `${path}: a snapshot installation is in progress: start the member to complete it`);
    const { plan, salvage, state, level } = await rebuild(env, path, directory);
    const [fault] = (await verifyStore(env, incomingDb(path), { checksumsOnly: true })).faults;
    if (fault) throw new LsmError('corrupt', `${fault.file}: ${fault.what}`);
    const carryOut = async (): Promise<void> => {
      await preserveFiles(env, path);
      await directory.markLevel(level);
      const { hardState } = salvage;
      const identity = salvage.identity ?? identityOf(state.member);
      await beginInstall({
        env,
        logger: silentLogger,
        dataDirectory: path,
        identity,
        hardState,
        index: state.appliedIndex,
        term: state.appliedTerm,
      });
      await finishInstall(fs, path);
    };
    return { plan, carryOut, close: () => cleanUp(env, path, directory) };
  } catch (error) {
    await cleanUp(env, path, directory).catch(() => {});
    throw asServerError(withRemedy(error, path), path);
  }
}

/**
 * Makes the indexes and counters of the closed store in `directory` agree with its keys, and returns the parts of the
 * state that did not, and the lost keys that the history still named. The caller must hold the store's lock.
 * @internal
 */
export async function rebuildIndexes(env: Env, directory: string): Promise<{ parts: readonly string[]; lostKeys: readonly LostKey[] }> {
  // Opening a store changes its files, so a clone is checked.
  const clone = `${directory}.check`;
  try {
    await cloneStore(env, directory, clone);
    const parts = await withEngine(env, clone, checkState);
    const lostKeys = parts.includes('keys') ? await withEngine(env, clone, lostKeysInHistory) : [];
    if (parts.length > 0) await withEngine(env, directory, rebuildState);
    return { parts, lostKeys };
  } finally {
    await removeTree(env.fs, clone);
  }
}

const nextPreservedPath = async ({ fs }: Env, path: string): Promise<string> =>
  `${path}/${PRESERVED_DIRECTORY}/${(await listDirectory(fs, `${path}/${PRESERVED_DIRECTORY}`)).length + 1}`;

/** Hard-links the files that are about to be replaced into a new directory, and returns its path. */
export async function preserveFiles(env: Env, path: string): Promise<string> {
  const { fs } = env;
  const keptIn = await nextPreservedPath(env, path);
  for (const part of ['db', 'raft']) await linkTree(fs, `${path}/${part}`, `${keptIn}/${part}`, NOT_PRESERVED);
  await fs.syncDirectory(`${path}/${PRESERVED_DIRECTORY}`);
  return keptIn;
}

async function cleanUp({ fs }: Env, path: string, directory: DataDirectory): Promise<void> {
  try {
    if (!(await isInstalling(fs, path))) await removeTree(fs, incomingDirectory(path));
  } finally {
    await directory.release();
  }
}

/** Derives the identity of a single-member cluster, for when no log segment records it. */
function identityOf(member: bigint): NonNullable<LogSalvage['identity']> {
  const id = memberId(member);
  return { clusterId: clusterIdOf([id]), memberId: id };
}

interface Rebuilt {
  readonly plan: RepairPlan;
  readonly salvage: LogSalvage;
  readonly state: Pick<StoreState, 'appliedIndex' | 'appliedTerm'> & { readonly member: bigint };
  readonly level: number;
}

/** Builds the repaired store in the staging directory for incoming snapshots. */
async function rebuild(env: Env, path: string, { db, raft }: DataDirectory): Promise<Rebuilt> {
  await cloneStore(env, db, incomingDb(path));
  return withEngine(env, incomingDb(path), async (engine) => {
    const store = new Store(engine);
    checkSingleMember(store.members.length, path);
    const flushed = positionOf(store.state);
    const salvage = await salvageRaftLog(env.fs, raft, flushed.entry);
    for (const { kind, data } of salvage.entries.values())
      if (kind === 'config') checkSingleMember(decodeConfiguration(data)?.addresses.size ?? 0, path);
    const entries = contiguousEntries(salvage, flushed.entry);
    await replay(env, store, entries);
    await engine.flush();
    const { appliedIndex, appliedTerm } = store.state;
    const faults = [...salvage.faults];
    if (faults.length === 0 && salvage.lastIndex < appliedIndex)
      faults.push(`${raft}: the log ends at entry ${salvage.lastIndex}, but the store has applied up to entry ${appliedIndex}`);
    const plan = {
      faults,
      flushed,
      repaired: positionOf(store.state),
      lastEntry: logIndex(Math.max(salvage.lastIndex, appliedIndex)),
      keptIn: await nextPreservedPath(env, path),
    };
    return { plan, salvage, state: { appliedIndex, appliedTerm, member: store.members[0]?.id ?? 0n }, level: store.level };
  });
}

function positionOf({ revision, appliedIndex }: StoreState): RepairPosition {
  return { revision, entry: appliedIndex };
}

/** Returns the entries after `applied`, up to the first gap. */
export function contiguousEntries({ entries }: Pick<LogSalvage, 'entries'>, applied: LogIndex): Entry[] {
  const found: Entry[] = [];
  for (let entry = entries.get(applied + 1); entry !== undefined; entry = entries.get(entry.index + 1)) found.push(entry);
  return found;
}

/** Clones a store. SSTables and value files are immutable, so they are hard-linked. The manifest is copied. */
export async function cloneStore({ fs }: Env, from: string, to: string): Promise<void> {
  await removeTree(fs, to);
  await fs.makeDirectory(to);
  for (const name of await listDirectory(fs, from)) {
    if (/\.(sst|val)$/.test(name)) await fs.link(`${from}/${name}`, `${to}/${name}`);
    if (name !== 'manifest') continue;
    const file = await fs.open(`${to}/${name}`, 'create');
    try {
      await file.write(await fs.readFile(`${from}/${name}`, MAX_MANIFEST_BYTES), 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}

const MAX_MANIFEST_BYTES = 1 << 30;

/**
 * Replaces a store corruption error with one that names the right command. The original message would name a file in
 * the temporary clone.
 */
function withRemedy(error: unknown, path: string): unknown {
  const isCorrupt = (error instanceof LsmError || error instanceof StoreError) && error.code === 'corrupt';
  if (!isCorrupt) return error;
  return new ServerError(
    'corrupt',
    `${path}/db is corrupt: nothing was changed; run "distrokv lsm repair ${path}" first, then run this command again`,
    {
      cause: error,
    },
  );
}

function checkSingleMember(members: number, path: string): void {
  if (members === 1) return;
  const remedy = `move ${path} aside and start this member with ${REJOIN_FLAGS}`;
  throw new ServerError(
    'corrupt',
    members === 0
      ? `${path}/db contains no membership: nothing was changed; restore the data directory from a backup`
      : `${path} belongs to a multi-member cluster, and a repaired log could lose a vote: nothing was changed; ${remedy}`,
  );
}
