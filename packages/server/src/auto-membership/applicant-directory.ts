// The data directory of an applicant, a process that has no identity in any cluster.
//
// An applicant chooses its next member ID at random and records it in the file NEXT_ID before any peer learns of it.
// The ID therefore survives a crash, but not the loss of the disk. The file is removed before the member first takes
// part in Raft, so that no ID is ever used with two Raft logs.
//
// Data from an earlier identity stays untouched until a cluster has added the new one, or until the store that
// replaces it is complete.
import { type MemberId, assert, clusterId, fromUtf8, hex, hexId, memberId } from '@distrokv/base';
import { type Env, type Logger, silentLogger } from '@distrokv/env';
import { StoreLoader } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { isDirectory, linkTree, removeIfExists, removeTree, writeFileAtomically } from '../common/files.ts';
import type { ListenerOptions } from '../common/listeners.ts';
import { FIRST_INDEX, FIRST_TERM, createLog } from '../data-dir/new-member.ts';
import { RaftLog } from '../raft-log/raft-log.ts';
import { discardMemberData } from '../recovery/auto-recover.ts';
import { NOT_PRESERVED, preserveFiles } from '../recovery/offline-repair.ts';
import { type DataDirectory, openDataDirectory, versionText } from '../data-dir/data-directory.ts';
import { clusterIdOf } from '../data-dir/identity.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { FORMER_FILES, type Recovery, StagedStore, UUID_BYTES } from './staged-store.ts';
import type { Report } from './survey.ts';

const NEXT_ID = 'NEXT_ID';

/**
 * Whether the directory has the data of an earlier identity, and what to do with it. `keep` moves it to `damaged/`.
 * `discard` moves it to `replaced-by-ID/`, until the member with that ID has received its snapshot.
 */
export type FormerData = 'none' | 'keep' | 'discard';

/** Call this before a member starts on the directory. */
export async function forgetNextId({ fs }: Env, path: string): Promise<void> {
  if ((await fs.sizeOf(`${path}/${NEXT_ID}`)) === undefined) return;
  await fs.removeFile(`${path}/${NEXT_ID}`);
  await fs.syncDirectory(path);
}

const replacedBy = (path: string, id: MemberId): string => `${path}/replaced-by-${hexId(id)}`;

/** Call this once the member `id` has a store. */
export async function discardReplacedData({ fs }: Env, path: string, id: MemberId): Promise<void> {
  if (await isDirectory(fs, replacedBy(path, id))) await removeTree(fs, replacedBy(path, id));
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
    const { dataDirectory: path, walDirectory } = config;
    const directory = await openDataDirectory(env.fs, path, { walDirectory, onWait: (message) => logger.info(message) });
    const applicant = new ApplicantDirectory(options, directory, formerData);
    try {
      const file = `${path}/${NEXT_ID}`;
      const text = (await env.fs.sizeOf(file)) === undefined ? '' : fromUtf8(await env.fs.readFile(file, 100));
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
    await writeFileAtomically(env.fs, config.dataDirectory, NEXT_ID, hexId(id));
    this.#id = id;
  }

  /** Makes this the directory of a member of `cluster` that waits for its first snapshot. */
  async join(cluster: bigint): Promise<void> {
    const { env } = this.#options;
    await this.#clear();
    const identity = { clusterId: clusterId(cluster), memberId: this.#id };
    await (await RaftLog.open({ env, logger: silentLogger, directory: this.#directory.raft, identity, onFatal: () => {} })).close();
    await this.#commit(1);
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
    const level = await withEngine(env, this.#directory.db, (engine) =>
      new StoreLoader(engine).finish({ ...state, revision: 1, compactRevision: -1 }),
    );
    await createLog(env, config.dataDirectory, { clusterId: clusterIdOf(members.map(({ id }) => memberId(id))), memberId: this.#id });
    return () => this.#commit(level);
  }

  /** Stages the data of the former identity for `recover`. */
  stageFormerData(): Promise<Recovery['lineage']> {
    return new StagedStore(this.#options).copy(this.#directory);
  }

  /** Makes this the first member of a cluster that starts from the `StagedStore`. Former data moves to `damaged/`. */
  async recover(founders: readonly Founder[], recovery: Recovery): Promise<void> {
    const { env, config, logger } = this.#options;
    const [staged, members] = [new StagedStore(this.#options), membersOf(founders)];
    const level = await staged.initialize(members, recovery);
    if (this.hasFormerData) {
      await keepFormerData(env, logger, config.dataDirectory);
      await this.#directory.markLevel(level);
    } else await this.#clear();
    await staged.install(members, this.#id);
    await this.#commit(level);
  }

  async #clear(): Promise<void> {
    const { env, config, logger } = this.#options;
    const path = config.dataDirectory;
    const hasData = (await env.fs.sizeOf(`${path}/VERSION`)) !== undefined;
    if (hasData && this.#formerData === 'keep') await keepFormerData(env, logger, path);
    if (hasData && this.#formerData === 'discard') {
      const keptIn = replacedBy(path, this.#id);
      for (const part of ['db', 'raft']) await linkTree(env.fs, `${path}/${part}`, `${keptIn}/${part}`, NOT_PRESERVED);
      for (const directory of [keptIn, path]) await env.fs.syncDirectory(directory);
      logger.info("keeping the data of this member's former identity until it has received a snapshot", { keptIn });
    }
    await discardMemberData(env.fs, path);
    for (const name of FORMER_FILES) await removeIfExists(env.fs, `${path}/${name}`);
  }

  #commit(level: number): Promise<void> {
    const { env, config } = this.#options;
    return writeFileAtomically(env.fs, config.dataDirectory, 'VERSION', versionText(level));
  }

  release(): Promise<void> {
    return this.#directory.release();
  }
}

async function keepFormerData(env: Env, logger: Logger, path: string): Promise<void> {
  logger.warn("kept the data of this member's former identity; it may hold writes that the cluster lacks", {
    keptIn: await preserveFiles(env, path),
  });
}
