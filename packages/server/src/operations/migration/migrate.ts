// Migration from a running etcd: a standby whose base is an etcd snapshot and whose log is a watch of all keys.
//
// The cutover must not take longer with more data, so the copy is proved by induction. While clients still write, every
// key is compared with etcd once. From then on, no revision may be missing, and each event must follow from the stored
// version of its key. The cutover then has only the revision, the leases and the auth revision left to check.
//
// A watch omits three things. Compactions and leases are polled, and a change to users or roles takes a new snapshot,
// because no other call returns password hashes.
//
// The cutover begins when the operator "fences" etcd with an alarm that makes it reject all writes (`cutover.ts`), or, with
// `cutsOverNow`, as soon as the copy is verified.
import { messageOf } from '@distrokv/base';
import type { Logger } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { FollowedStore } from '@distrokv/mvcc';
import { type FollowedSource, Follower } from '../backup/standby/follower.ts';
import { type StandbyDirectory, inspectStandby, withStandbyDirectory } from '../backup/standby/standby-directory.ts';
import { dataPath } from '../../common/files/data-files.ts';
import { append, removeTree } from '../../common/files/files.ts';
import { runInSlices } from '../../common/scheduling/time-slices.ts';
import { type NewMemberOptions, planMember } from '../../data-dir/new-member.ts';
import { EtcdSnapshotReader } from '../etcd-snapshot/reader.ts';
import { loadEtcdSnapshot } from '../etcd-snapshot/restore.ts';
import { ETCD_SOURCE } from '../../data-dir/foreign-files.ts';
import { ChangeFeed } from './change-feed.ts';
import { FIRST_KEY, comparePage, copyCompaction, isCompacted } from './compare.ts';
import { cutOverFenced, cutOverUnfenced, hasSameAuth } from './cutover.ts';
import { type EtcdSource, type EtcdStatus, MigrationError, differs } from './etcd-source.ts';
import { followLeases } from './leases.ts';

/** Writes pause from the moment of the fence, so it must be noticed soon. */
const POLL_MS = 200;
/** The cutover has to read the leases of this last interval one by one, but listing many leases is costly for etcd. */
const PREPARE_MS = 2000;
const SAVE_MS = 5000;
/** The pause between snapshots doubles from the first to the second of these for as long as each comes too late. */
const RELOAD_PAUSE_MS = { first: 1000, longest: 300_000 } as const;
/** The approximate share of the download in the time that a load takes. */
const DOWNLOAD_FRACTION = 0.3;
/** etcd sends a snapshot in chunks of 32 KiB. */
const CHUNKS_PER_WRITE = 32;

/** The progress of a migration. */
export interface MigrationStatus {
  readonly phase: 'catching up' | 'verifying' | 'ready';
  readonly revision: number;
  /** etcd's revision at the start of the last poll. */
  readonly sourceRevision: number;
  /** The copy has every write that was acknowledged before this time, or 0 if that is not known yet. */
  readonly timeMs: number;
  /** The reason why the last poll failed, if it did. */
  readonly error: string | undefined;
}

/** Options for {@link migrateFromEtcd}. */
export interface MigrateOptions extends Pick<NewMemberOptions, 'env' | 'member'> {
  readonly source: EtcdSource;
  /** Whether to cut over as soon as the copy is verified, without waiting for a fence. */
  readonly cutsOverNow: boolean;
  readonly signal: AbortSignal;
  /** Called with the fraction done while a snapshot is loaded. */
  readonly onProgress: (fraction: number) => void;
  readonly onStatus: (status: MigrationStatus) => void;
  readonly logger: Logger;
}

/** The state with which the new member starts. */
export interface Migrated {
  readonly revision: number;
  readonly leases: number;
  readonly users: number;
  readonly isFenced: boolean;
  /** Copies form a cluster only if this checksum of their contents is equal. A sole member has none. */
  readonly checksum: number | undefined;
}

/**
 * Follows an etcd until the cutover, and then makes the data directory ready for a server. It resumes in the directory
 * of an earlier call, unless a server has used it.
 * @throws `MigrationError`, the errors of `restoreEtcdSnapshot`, and permanent errors of the source.
 */
export async function migrateFromEtcd(options: MigrateOptions): Promise<Migrated> {
  const { env, member, source } = options;
  await planMember(options);
  // Reject a foreign directory before a lock is created in it.
  await inspectStandby(env.fs, member.dataDirectory);
  return withStandbyDirectory(env, member.dataDirectory, ETCD_SOURCE + source.clusterId.toString(16), async (directory) => {
    await directory.resume();
    const migrated = await new Migration(options, directory).follow();
    // The copy has every write that etcd has acknowledged, so its revisions simply go on.
    await directory.stop({ env, member, bumpRevision: 0, checksum: migrated.checksum }, undefined);
    return migrated;
  });
}

/**
 * etcd as the source of a `Follower`, which owns the store, calls `load` or `resume` once, and then calls `poll` and `report` in a
 * loop.
 */
class Migration implements FollowedSource<FollowedStore> {
  readonly #options: MigrateOptions;
  readonly #directory: StandbyDirectory;
  readonly #follower: Follower<FollowedStore>;
  readonly #feed: ChangeFeed;
  readonly #scratch: string;
  /** The first key that is still to be compared with etcd, if there is one. */
  #unverified: Uint8Array | undefined;
  #phase: MigrationStatus['phase'] = 'catching up';
  #sourceRevision = 0;
  #caughtUpToMs: number;
  #prepareAtMs = -Infinity;
  #reloadAtMs = -Infinity;
  #reloadPauseMs: number = RELOAD_PAUSE_MS.first;
  #result: Migrated | undefined;

  constructor(options: MigrateOptions, directory: StandbyDirectory) {
    this.#options = options;
    this.#directory = directory;
    this.#follower = new Follower(options.env, directory);
    this.#feed = new ChangeFeed(options.env, options.source);
    this.#scratch = dataPath(options.member.dataDirectory, 'download');
    this.#caughtUpToMs = directory.record.timeMs;
  }

  get pollMs(): number {
    return this.#phase === 'verifying' && this.#follower.error === undefined ? 0 : POLL_MS;
  }

  async follow(): Promise<Migrated> {
    const { env, signal, cutsOverNow } = this.#options;
    await removeTree(env.fs, this.#scratch);
    // etcd may have been restored since the last run, so its comparison is trusted only while clients are waiting.
    if (!cutsOverNow || this.#directory.record.isVerified !== true) await this.#verifyFrom(FIRST_KEY);
    try {
      await this.#follower.run(this, signal);
    } catch (error) {
      if (error instanceof MigrationError && error.code === 'differs') await this.#verifyFrom(FIRST_KEY);
      if (!signal.aborted) throw error;
    } finally {
      this.#feed.close();
    }
    if (this.#result && !signal.aborted) return this.#result;
    throw new MigrationError('interrupted', 'stopped before the cutover: run this command again to resume');
  }

  resume(engine: Engine): FollowedStore {
    return new FollowedStore(engine);
  }

  /** Waits out an outage of etcd, as a poll does. */
  async load(): Promise<void> {
    const { env, source, signal, logger } = this.#options;
    for (let logged: string | undefined; ; await env.timers.sleep(RELOAD_PAUSE_MS.first)) {
      signal.throwIfAborted();
      try {
        return await this.#loadOnce();
      } catch (error) {
        if (signal.aborted || !source.isTemporary(error)) throw error;
        const reason = messageOf(error);
        if (reason !== logged) logger.warn(`${reason}; loading the snapshot again`);
        logged = reason;
      }
    }
  }

  async #loadOnce(): Promise<void> {
    const { fs } = this.#options.env;
    this.#feed.close();
    await this.#verifyFrom(FIRST_KEY);
    await fs.makeDirectory(this.#scratch);
    try {
      await this.#follower.replaceStore(
        (directory) => loadSnapshot(this.#options, this.#scratch, directory),
        (engine) => this.resume(engine),
      );
    } finally {
      await removeTree(fs, this.#scratch);
    }
  }

  /** Takes the next step: catches up, compares one more page of keys, or tries the cutover. Resolves to true after the cutover. */
  async poll(isLast: boolean): Promise<boolean> {
    if (isLast) return false;
    const { env, source, member, cutsOverNow } = this.#options;
    const { store } = this.#follower;
    this.#phase = 'catching up';
    // A sole member has no other copy to agree with, and `--cutover` would keep its clients waiting for the scan.
    if (member.initialCluster.length > 1) await runInSlices(env, store.sumVersions(), this.#options);
    const status = await this.#catchUp(store);
    if (status === undefined) return false;
    if (!(await this.#verify(store))) return false;
    this.#reloadPauseMs = RELOAD_PAUSE_MS.first;
    const { isFenced } = status;
    if (!isFenced && !cutsOverNow) {
      await this.#prepare(store);
      return false;
    }
    this.#phase = 'ready';
    if (!(await (isFenced ? cutOverFenced(source, store) : cutOverUnfenced(env, source, this.#feed, store)))) return false;
    const { state, leases, auth, checksum } = store;
    this.#result = { revision: state.revision, leases: leases.size, users: auth.records().users.length, isFenced, checksum };
    return true;
  }

  canRetry(error: unknown): boolean {
    return this.#options.signal.aborted || this.#options.source.isTemporary(error);
  }

  async report(): Promise<void> {
    const { store, error, msSinceSave } = this.#follower;
    const { revision } = store.state;
    const timeMs = this.#caughtUpToMs;
    if (msSinceSave >= SAVE_MS) await this.#follower.save(revision, timeMs);
    if (!this.#options.signal.aborted)
      this.#options.onStatus({ phase: this.#phase, revision, sourceRevision: this.#sourceRevision, timeMs, error });
  }

  /** Returns the status of etcd that the store has reached, or undefined if it is still behind or has been replaced. */
  async #catchUp(store: FollowedStore): Promise<EtcdStatus | undefined> {
    const { env, source } = this.#options;
    const startMs = env.clock.wallMs();
    const from = store.state.revision;
    const status = await source.status();
    this.#sourceRevision = status.revision;
    if (status.revision < from) throw differs(`etcd is at revision ${status.revision}, but had reached ${from}`);
    if (!hasSameAuth(store, status)) return this.#reload('users or roles have changed in etcd');
    const outcome = await this.#feed.advance(store, status.revision);
    // If a compaction has removed the only event of the last revision, the watch stays silent instead of failing.
    if (outcome === 'compacted' || (outcome === 'behind' && store.state.revision === from && (await isCompacted(source, from))))
      return this.#reload(
        `etcd compacted revision ${store.state.revision + 1} before it was copied (if this repeats, let etcd keep more history)`,
      );
    await copyCompaction(store, source);
    // An old etcd may have left the deletions of the compaction revision out of the watch, so all keys are compared again.
    if (source.mayDropDeletions && store.state.compactRevision > from) await this.#verifyFrom(FIRST_KEY);
    if (outcome === 'behind') return undefined;
    this.#caughtUpToMs = startMs;
    return status;
  }

  /** Compares the next page with etcd, if one is left. Returns whether all have been compared. */
  async #verify(store: FollowedStore): Promise<boolean> {
    if (this.#unverified === undefined) return true;
    this.#phase = 'verifying';
    if (this.#unverified === FIRST_KEY) {
      // The leases of a snapshot or of an earlier run are trusted no more than its keys.
      await store.setLeases(new Map());
      this.#prepareAtMs = -Infinity;
    }
    await this.#verifyFrom(await comparePage(store, this.#options.source, this.#unverified));
    return this.#unverified === undefined;
  }

  /** Does ahead of the fence what would otherwise prolong the pause. */
  async #prepare(store: FollowedStore): Promise<void> {
    const { env, source } = this.#options;
    const isDue = env.clock.monotonicMs() >= this.#prepareAtMs;
    if (isDue) {
      await followLeases(store, source);
      this.#prepareAtMs = env.clock.monotonicMs() + PREPARE_MS;
    }
    this.#phase = 'ready';
    // A member that is out of reach is named in every report.
    if (isDue || this.#follower.error !== undefined) await source.reachMembers();
  }

  async #reload(cause: string): Promise<undefined> {
    const { env, logger } = this.#options;
    if (env.clock.monotonicMs() < this.#reloadAtMs) return;
    logger.warn(`${cause}; loading a new snapshot`);
    try {
      await this.#loadOnce();
    } finally {
      this.#reloadAtMs = env.clock.monotonicMs() + this.#reloadPauseMs;
      this.#reloadPauseMs = Math.min(2 * this.#reloadPauseMs, RELOAD_PAUSE_MS.longest);
    }
  }

  async #verifyFrom(key: Uint8Array | undefined): Promise<void> {
    this.#unverified = key;
    await this.#directory.update({ isVerified: key === undefined });
  }
}

/** Downloads a snapshot into `scratch`, and builds a store from it in `directory`. */
async function loadSnapshot(options: MigrateOptions, scratch: string, directory: string): Promise<void> {
  const { env, source, signal } = options;
  const file = await env.fs.open(`${scratch}/snapshot`, 'create');
  try {
    const chunks: Uint8Array[] = [];
    for await (const { blob, remainingBytes } of source.snapshot()) {
      if (chunks.push(Buffer.from(blob)) < CHUNKS_PER_WRITE) continue;
      await append(file, Buffer.concat(chunks.splice(0)));
      options.onProgress((DOWNLOAD_FRACTION * file.size()) / (file.size() + remainingBytes));
    }
    await append(file, Buffer.concat(chunks));
  } finally {
    await file.close();
  }
  const onProgress = async (fraction: number): Promise<void> => {
    options.onProgress(DOWNLOAD_FRACTION + (1 - DOWNLOAD_FRACTION) * fraction);
    await env.timers.yield();
    signal.throwIfAborted();
  };
  const { initialState } = await planMember(options);
  const snapshot = await EtcdSnapshotReader.open(env, file.path);
  try {
    await loadEtcdSnapshot(
      { env, directory, scratch: `${scratch}/tables`, keepsAllLeases: true, bumpRevision: 0, onProgress },
      snapshot,
      initialState,
    );
  } finally {
    await snapshot.close();
  }
}
