// The data directory of an applicant, a process that has no identity in any cluster.
//
// An applicant chooses its next member ID at random and records it in the file NEXT_ID before any peer learns of it.
// The ID therefore survives a crash, but not the loss of the disk. The file is removed before the member first takes
// part in Raft, so that no ID is ever used with two Raft logs.
//
// Data from an earlier identity stays untouched until a cluster has added the new one, or until the store that
// replaces it is complete.
import { type MemberId, assert, clusterId, hex, hexId, memberId } from '@distrokv/base';
import { type Env, silentLogger } from '@distrokv/env';
import { StoreLoader } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hasMarker, readMarker, removeMarkers, writeMarker } from '../common/files/data-files.ts';
import type { ListenerOptions } from '../common/network/listeners.ts';
import { type CheckedStore, checkStore } from '../data-dir/check-store.ts';
import { type DataDirectory, openDataDirectory, raiseVersion } from '../data-dir/data-directory.ts';
import { clusterIdOf } from '../data-dir/identity.ts';
import { clearForNewMember, install } from '../data-dir/install.ts';
import { UUID_BYTES } from '../data-dir/new-history.ts';
import { FIRST_INDEX, FIRST_TERM } from '../data-dir/new-member.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { keepForOperator, keepUntilServing, nextKeptPath, replacedPath } from '../data-dir/set-aside.ts';
import { discardStaging, stagedStore } from '../data-dir/staging.ts';
import { RaftLog } from '../consensus/raft-log/raft-log.ts';
import { type Recovery, StagedStore } from './staged-store.ts';
import type { Report } from './survey.ts';

const KEPT_MESSAGE = "kept the data of this member's former identity; it may hold writes that the cluster lacks";

/**
 * Whether the directory has the data of an earlier identity, and what to do with it. `keep` moves it to `damaged/`.
 * `discard` moves it to `replaced-by-ID/`, until the member with that ID serves.
 */
export type FormerData = 'none' | 'keep' | 'discard';

/** Call this before a member starts on the directory. */
export async function forgetNextId({ fs }: Env, path: string): Promise<void> {
  if (await hasMarker(fs, path, 'NEXT_ID')) await removeMarkers(fs, path, 'NEXT_ID');
}

type Founder = Pick<Report, 'memberId' | 'peerUrls'>;

const membersOf = (founders: readonly Founder[]): pb.Member[] =>
  founders.map(({ memberId: id, peerUrls }) => pb.Member.create({ id, peerURLs: peerUrls }));

export class ApplicantDirectory {
  readonly #options: ListenerOptions;
  readonly #directory: DataDirectory;
  readonly #formerData: FormerData;
  #id = memberId(0n);

  /** Locks the directory, and reads or chooses the next member ID. */
  static async open(options: ListenerOptions, formerData: FormerData): Promise<ApplicantDirectory> {
    const { env, config, logger } = options;
    const { dataDirectory: path, walDirectory, configuredPaths } = config;
    const directory = await openDataDirectory(env.fs, path, { walDirectory, configuredPaths, onWait: (message) => logger.info(message) });
    const applicant = new ApplicantDirectory(options, directory, formerData);
    try {
      const text = (await readMarker(env.fs, path, 'NEXT_ID')) ?? '';
      if (/^[0-9a-f]{1,16}$/.test(text)) applicant.#id = memberId(BigInt(`0x${text}`));
      else await applicant.renewId();
      return applicant;
    } catch (error) {
      await directory.release();
      throw error;
    }
  }

  private constructor(options: ListenerOptions, directory: DataDirectory, formerData: FormerData) {
    this.#options = options;
    this.#directory = directory;
    this.#formerData = formerData;
  }

  get id(): MemberId {
    return this.#id;
  }

  /** Whether the directory held the data of an earlier identity when it was opened. */
  get hasFormerData(): boolean {
    return this.#formerData !== 'none';
  }

  async renewId(): Promise<void> {
    const { env, config } = this.#options;
    const id = memberId(BigInt(`0x${hex(env.random.bytes(8))}`) || 1n);
    await writeMarker(env.fs, config.dataDirectory, 'NEXT_ID', hexId(id));
    this.#id = id;
  }

  /** Makes this the directory of a member of `cluster` that waits for its first snapshot. */
  async join(cluster: bigint): Promise<void> {
    const { env, config } = this.#options;
    await this.#clear();
    const identity = { clusterId: clusterId(cluster), memberId: this.#id };
    await (await RaftLog.open({ env, logger: silentLogger, directory: this.#directory.raft, identity, onFatal: () => {} })).close();
    await raiseVersion(env.fs, config.dataDirectory, 1);
  }

  /**
   * Builds the first member of an empty cluster whose voters are `founders`. The others join it and receive a snapshot.
   *
   * @returns A function that commits the result. Until it is called, the directory is still that of an applicant.
   */
  async prepareCluster(founders: readonly Founder[]): Promise<() => Promise<void>> {
    const { env, config } = this.#options;
    assert(!this.hasFormerData, 'an empty cluster never replaces data');
    await this.#clear();
    const members = membersOf(founders);
    const state = { members, clusterUuid: env.random.bytes(UUID_BYTES), index: FIRST_INDEX, term: FIRST_TERM };
    await discardStaging(env.fs, config.dataDirectory);
    await withEngine(env, stagedStore(config.dataDirectory), (engine) =>
      new StoreLoader(engine).finish({ ...state, revision: 1, compactRevision: -1 }),
    );
    const store = await checkStore(env, config.dataDirectory, { remedy: 'check the disk' });
    return () => this.#install(store, members);
  }

  /** Makes this the first member of a cluster that starts from the `StagedStore`. Former data moves to `damaged/`. */
  async recover(founders: readonly Founder[], recovery: Recovery): Promise<void> {
    const { env, config, logger } = this.#options;
    const members = membersOf(founders);
    const store = await new StagedStore(this.#options).initialize(members, recovery);
    if (this.hasFormerData) logger.warn(KEPT_MESSAGE, { keptIn: await nextKeptPath(env.fs, config.dataDirectory) });
    else await this.#clear();
    await this.#install(store, members);
  }

  #install(store: CheckedStore, members: readonly pb.Member[]): Promise<void> {
    const { env, config } = this.#options;
    const identity = { clusterId: clusterIdOf(members.map(({ id }) => memberId(id))), memberId: this.#id };
    return install({
      env,
      dataDirectory: config.dataDirectory,
      store,
      replaces: 'cluster',
      log: { identity },
      keepsOldDataFor: 'operator',
    });
  }

  async #clear(): Promise<void> {
    const { env, config, logger } = this.#options;
    const path = config.dataDirectory;
    const hasData = await hasMarker(env.fs, path, 'VERSION');
    if (hasData && this.#formerData === 'keep') logger.warn(KEPT_MESSAGE, { keptIn: await keepForOperator(env.fs, path) });
    if (hasData && this.#formerData === 'discard') {
      await keepUntilServing(env.fs, path, this.#id, true);
      logger.info("keeping the data of this member's former identity until it serves again", { keptIn: replacedPath(path, this.#id) });
    }
    await clearForNewMember(env.fs, path, 'NEXT_ID');
  }

  release(): Promise<void> {
    return this.#directory.release();
  }
}
