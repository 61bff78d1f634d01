// The data directory of a warm standby. Once it has a complete store, it has one after every crash or failure, because
// that store may be the last copy of the data. The directory is in one of these states:
//
//   loading   There is no store yet.
//   loaded    The store is in `db`.
//   staged    The store is in `db.next`, while `db` is being replaced or turned into the store of a new cluster.
//   stopped   Like `staged`, but `db` and `raft` are ready for a server, and the STANDBY file is gone.
//
// SIGTERM can mean a reboot or a failover, so a stopped standby is ready for both. Whichever of the standby and a server
// opens the directory next discards the store that was meant for the other.
import { createHash } from 'node:crypto';
import { messageOf } from '@distrokv/base';
import { type Env, type FileSystem, FsError } from '@distrokv/env';
import { isStoreFile } from '@distrokv/lsm';
import { type StoreState, readState } from '@distrokv/mvcc';
import { damagedPart } from '../../../common/files/corruption.ts';
import { dataPath, invalidMarker, readMarker, removeMarkers, writeMarker } from '../../../common/files/data-files.ts';
import { ServerError } from '../../../common/errors.ts';
import { linkTree, listDirectory, removeTree } from '../../../common/files/files.ts';
import { type CheckedStore, RejectedStoreError, checkStore } from '../../../data-dir/check-store.ts';
import { lockDataDirectory } from '../../../data-dir/data-directory.ts';
import { ETCD_SOURCE, listContents } from '../../../data-dir/foreign-files.ts';
import type { Loss } from '../../../data-dir/losses.ts';
import { type NewMemberOptions, checkEmpty, installNewMember, planMember } from '../../../data-dir/new-member.ts';
import { withEngine } from '../../../data-dir/offline-engine.ts';
import { salvageStaged } from '../../../data-dir/rebuild.ts';
import { keepForOperator } from '../../../data-dir/set-aside.ts';
import { cloneStore, discardStaging, stagedStore } from '../../../data-dir/staging.ts';
import { type NewClusterOptions, type RestoredBackup, afterLosses, initializeCluster } from '../restore/point-in-time-restore.ts';
import { removePart } from '../../../data-dir/own-files.ts';
import { isLogFile } from '../../../consensus/raft-log/recovery.ts';

/** A new Raft log is much shorter than this, so the first record that a server appends lies within it. */
const HASHED_LOG_BYTES = 64 << 10;

const DAMAGE_REMEDY = 'restore from the backup, or run "distrokv backup promote --allow-incomplete" to give up the damaged part';

type State = 'loading' | 'loaded' | 'staged' | 'stopped';

/** The contents of STANDBY.json. */
interface StandbyRecord {
  readonly timeline: string;
  /** The member that the standby becomes. Earlier releases did not record it. */
  readonly settings?: Omit<NewMemberOptions, 'env'>;
  /** The store durably holds the log at least up to this entry. */
  readonly index: number;
  /** The last entry that the backup has been seen to hold. */
  readonly knownIndex: number;
  /** The store has every write that was acknowledged before this time, or 0 if that is not known. */
  readonly timeMs: number;
  /** The timeline on which the cluster has been seen to continue. */
  readonly successor?: string | undefined;
  /** The highest revision that a target with several timelines had when the standby last looked. */
  readonly knownRevision?: number;
  /** For a migration: whether all keys of the store have been compared with etcd's. */
  readonly isVerified?: boolean;
  /** The hash of the Raft log when the standby stopped. It reveals use by a server of an earlier release. */
  readonly logHash?: string;
}

interface Contents {
  readonly state: State;
  readonly record: StandbyRecord;
}

interface NewCluster {
  readonly store: CheckedStore;
  /** The state of the standby. */
  readonly reached: StoreState;
  readonly losses: readonly Loss[];
}

const newRecord = (timeline: string): StandbyRecord => ({ timeline, index: 0, knownIndex: 0, timeMs: 0 });

/**
 * Reads the state of a standby without modifying it. Returns undefined for a missing or empty directory, and throws
 * `ServerError` with code `foreign-data` for one that holds anything else.
 */
export async function inspectStandby(fs: FileSystem, path: string): Promise<Contents | undefined> {
  const names = (await listContents(fs, path)).filter((name) => !['LOCK', 'STANDBY.tmp'].includes(name));
  const record = parseRecord((await readMarker(fs, path, 'STANDBY.json')) ?? '');
  if (names.includes('STANDBY') && !names.includes('VERSION')) {
    const text = await readMarker(fs, path, 'STANDBY');
    const [timeline = '', state] = (text ?? '').split('\n');
    if (state !== 'loading' && state !== 'loaded' && state !== 'staged')
      throw invalidMarker(dataPath(path, 'STANDBY'), text, 'nothing was changed; choose a new directory');
    return { state, record: record ?? newRecord(timeline) };
  }
  if (record && names.includes('db.next') && record.logHash === (await hashLog(fs, path))) return { state: 'stopped', record };
  if (names.includes('VERSION'))
    throw new ServerError(
      'foreign-data',
      `data-dir: ${path} belongs to a member, not to a standby; nothing was changed: start a server in it, or choose a new directory`,
    );
  checkEmpty(path, names);
  return undefined;
}

/** Describes the writes that the standby has seen in the backup but has not applied, if there are any. */
export function knownShortfall({ index, knownIndex, successor }: StandbyRecord): string | undefined {
  if (index < knownIndex) return `reached position ${knownIndex}, but the standby is at position ${index}`;
  return successor && `continues on timeline ${successor}`;
}

/** A malformed record counts as missing, so that it cannot stand in the way of a failover. */
function parseRecord(text: string): StandbyRecord | undefined {
  try {
    const record = JSON.parse(text) as StandbyRecord;
    return typeof record.timeline === 'string' && [record.index, record.knownIndex, record.timeMs].every(Number.isFinite)
      ? record
      : undefined;
  } catch {
    return undefined;
  }
}

/** Hashes the beginning of each file of the Raft log. The hash changes as soon as a server has appended to the log. */
async function hashLog(fs: FileSystem, path: string): Promise<string> {
  const hash = createHash('sha256');
  const buffer = new Uint8Array(HASHED_LOG_BYTES);
  for (const name of await listDirectory(fs, `${path}/raft`)) {
    if (!isLogFile(name) || !name.endsWith('.raftlog')) continue;
    const file = await fs.open(`${path}/raft/${name}`, 'read');
    try {
      hash.update(name).update(buffer.subarray(0, await file.read(buffer, 0)));
    } finally {
      await file.close();
    }
  }
  return hash.digest('hex');
}

/** Locks the directory, which is created if it is missing, for the duration of `use`. */
export async function withStandbyDirectory<T>(
  env: Env,
  path: string,
  timeline: string,
  use: (directory: StandbyDirectory) => Promise<T>,
): Promise<T> {
  await env.fs.makeDirectory(path);
  const lock = await lockDataDirectory(env.fs, path).catch((error: unknown) => {
    if (!(error instanceof FsError) || error.code !== 'locked') throw error;
    throw new ServerError('data-locked', error.message, { cause: error });
  });
  try {
    const contents = (await inspectStandby(env.fs, path)) ?? { state: 'loading', record: newRecord(timeline) };
    if (contents.record.timeline !== timeline)
      throw new ServerError('invalid-config', `${path} follows ${contents.record.timeline}: choose a new directory to follow ${timeline}`);
    return await use(new StandbyDirectory(env, path, contents));
  } finally {
    await lock.release();
  }
}

/** A locked standby directory. The store must be closed during every call except `update` and `checkStaged`. */
export class StandbyDirectory {
  readonly db: string;
  readonly staged: string;
  readonly #env: Env;
  readonly #path: string;
  #state: State;
  #record: StandbyRecord;

  constructor(env: Env, path: string, { state, record }: Contents) {
    this.db = dataPath(path, 'db');
    this.staged = dataPath(path, 'db.next');
    this.#env = env;
    this.#path = path;
    this.#state = state;
    this.#record = record;
  }

  get hasStore(): boolean {
    return this.#state !== 'loading';
  }

  get record(): StandbyRecord {
    return this.#record;
  }

  async update(changes: Partial<StandbyRecord>): Promise<void> {
    const record = { ...this.#record, ...changes };
    const text = JSON.stringify(record);
    if (text !== JSON.stringify(this.#record)) await writeMarker(this.#env.fs, this.#path, 'STANDBY.json', text);
    this.#record = record;
  }

  /** Keeps servers out of the directory, and moves the standby's store, if it has one, to `db`. */
  async resume(): Promise<void> {
    const { fs } = this.#env;
    if (this.#state === 'loading') await this.#enter('loading');
    await this.#keepServersOut();
    await discardStaging(fs, this.#path);
    if (this.#state === 'stopped' || this.#state === 'staged') await this.installStaged();
    else await removeTree(fs, this.staged);
  }

  /** Throws `RejectedStoreError` if the store in `staged` is unusable. */
  async checkStaged(): Promise<void> {
    const options = { directory: this.staged, remedy: 'check its source and this disk, and try again' };
    try {
      await checkStore(this.#env, this.#path, options);
    } finally {
      await discardStaging(this.#env.fs, this.#path);
    }
  }

  /** Replaces `db` with the store in `staged`, which must be durable and have passed `checkStaged`. */
  async installStaged(): Promise<void> {
    const { fs } = this.#env;
    await this.#enter('staged');
    await removePart(fs, this.#path, 'raft');
    await removePart(fs, this.#path, 'db');
    await linkTree(fs, this.staged, this.db, isStoreFile);
    await this.#enter('loaded');
    await removeTree(fs, this.staged);
  }

  /**
   * Makes a directory that has a store ready for a server, and keeps a clone from which `resume` can continue. Throws
   * `RejectedStoreError`, having changed nothing, if the store is damaged and `salvages` is not set.
   */
  async stop(options: NewClusterOptions, shortfall: string | undefined, salvages = false): Promise<RestoredBackup> {
    const { fs } = this.#env;
    const { timeline, timeMs } = this.#record;
    const { identity } = await planMember(options);
    const { store, reached, losses } = await this.#stageNewCluster(options, salvages).catch(async (error: unknown) => {
      await discardStaging(fs, this.#path);
      throw damagedPart(error) === undefined ? error : new RejectedStoreError(this.#path, messageOf(error), DAMAGE_REMEDY, error);
    });
    if (losses.length > 0) await keepForOperator(fs, this.#path);
    await this.#keepServersOut();
    if (this.#state === 'loaded') {
      await cloneStore(fs, this.db, this.staged);
      await fs.syncDirectory(this.staged);
    }
    await this.#enter('staged');
    await removePart(fs, this.#path, 'raft');
    // A link to the WAL directory takes the place of this one, even if other programs have left files in it.
    if (options.member.walDirectory !== undefined) await removeTree(fs, dataPath(this.#path, 'raft'));
    await installNewMember(options, identity, store, async () => {
      await this.update({ logHash: await hashLog(fs, this.#path) });
      await removeMarkers(fs, this.#path, 'STANDBY');
      this.#state = 'stopped';
    });
    await removeMarkers(fs, this.#path, 'RESTORING');
    const point = { position: { index: reached.appliedIndex }, revision: reached.revision, timeMs, shortfall };
    return { memberId: identity.memberId, revision: reached.revision, timeline, point, losses };
  }

  /** Clones the standby's store into the staging directory, turns the clone into the first state of a new cluster, and checks it. */
  async #stageNewCluster(options: NewClusterOptions, salvages: boolean): Promise<NewCluster> {
    const env = this.#env;
    const path = this.#path;
    const { timeline, index, knownRevision } = this.#record;
    const isMigration = timeline.startsWith(ETCD_SOURCE);
    await discardStaging(env.fs, path);
    await cloneStore(env.fs, this.#state === 'loaded' ? this.db : this.staged, stagedStore(path));
    const losses = salvages ? await salvageStaged(env, path, index) : [];
    const reached = await withEngine(env, stagedStore(path), readState);
    // A manifest that has lost its last edits describes an earlier state. A migration counts revisions, not entries.
    if (!salvages && !isMigration && reached.appliedIndex < index)
      throw new RejectedStoreError(path, `it ends at position ${reached.appliedIndex}, but had reached ${index}`, DAMAGE_REMEDY);
    const cluster = { ...afterLosses(options, losses), knownRevision };
    await initializeCluster(cluster, timeline, (await planMember(cluster)).initialState);
    // Clients are waiting for a cutover, whose store was checked when it was loaded and has been compared with etcd since.
    const store = await checkStore(env, path, { remedy: DAMAGE_REMEDY, wasScanned: isMigration });
    return { store, reached, losses };
  }

  async #keepServersOut(): Promise<void> {
    await writeMarker(this.#env.fs, this.#path, 'RESTORING', '');
    // A standby commits with its own marker. A stray INSTALL would keep the promoted member from starting.
    await removeMarkers(this.#env.fs, this.#path, 'VERSION', 'INSTALL');
  }

  async #enter(state: Exclude<State, 'stopped'>): Promise<void> {
    await this.#env.fs.syncDirectory(this.#path);
    await writeMarker(this.#env.fs, this.#path, 'STANDBY', `${this.#record.timeline}\n${state}\n`);
    this.#state = state;
  }
}
