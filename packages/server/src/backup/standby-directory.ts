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
import { fromUtf8 } from '@distrokv/base';
import { type Env, type FileSystem, FsError } from '@distrokv/env';
import { readState } from '@distrokv/mvcc';
import { ServerError } from '../common/errors.ts';
import { linkTree, listDirectory, removeIfExists, removeTree, writeFileAtomically } from '../common/files.ts';
import { type NewMemberOptions, checkEmpty, createMemberLog, planMember } from '../data-dir/new-member.ts';
import { versionText } from '../data-dir/data-directory.ts';
import { RESTORING, STAGED_STORE, STANDBY, STANDBY_RECORD } from '../data-dir/foreign-files.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { type NewClusterOptions, type RestoredBackup, initializeCluster } from './point-in-time-restore.ts';

const MAX_FILE_BYTES = 1 << 20;
/** A new Raft log is much shorter than this, so the first record that a server appends lies within it. */
const HASHED_LOG_BYTES = 64 << 10;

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
  /** For a migration: whether all keys of the store have been compared with etcd's. */
  readonly isVerified?: boolean;
  /** The hash of the Raft log when the standby stopped. It reveals use by a server of an earlier release. */
  readonly logHash?: string;
}

interface Contents {
  readonly state: State;
  readonly record: StandbyRecord;
}

const newRecord = (timeline: string): StandbyRecord => ({ timeline, index: 0, knownIndex: 0, timeMs: 0 });

/**
 * Reads the state of a standby without modifying it. Returns undefined for a missing or empty directory, and throws
 * `ServerError` with code `foreign-data` for one that holds anything else.
 */
export async function inspectStandby(fs: FileSystem, path: string): Promise<Contents | undefined> {
  const names = (await listDirectory(fs, path)).filter((name) => !['LOCK', 'lost+found', `${STANDBY}.tmp`].includes(name));
  const read = async (name: string): Promise<string> =>
    names.includes(name) ? fromUtf8(await fs.readFile(`${path}/${name}`, MAX_FILE_BYTES)) : '';
  const record = parseRecord(await read(STANDBY_RECORD));
  if (names.includes(STANDBY) && !names.includes('VERSION')) {
    const [timeline = '', state] = (await read(STANDBY)).split('\n');
    if (state !== 'loading' && state !== 'loaded' && state !== 'staged')
      throw new ServerError(
        'corrupt',
        `${path}/${STANDBY} is corrupt or from a newer version; nothing was changed: choose a new directory`,
      );
    return { state, record: record ?? newRecord(timeline) };
  }
  if (record && names.includes(STAGED_STORE) && record.logHash === (await hashLog(fs, path))) return { state: 'stopped', record };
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

async function hashLog(fs: FileSystem, path: string): Promise<string> {
  const [hash, buffer] = [createHash('sha256'), new Uint8Array(HASHED_LOG_BYTES)];
  for (const name of await listDirectory(fs, `${path}/raft`)) {
    if (!name.endsWith('.raftlog')) continue;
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
  const lock = await env.fs.lock(`${path}/LOCK`).catch((error: unknown) => {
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

/** A locked standby directory. The store must be closed during every call except `update`. */
export class StandbyDirectory {
  readonly db: string;
  readonly staged: string;
  readonly #env: Env;
  readonly #path: string;
  #state: State;
  #record: StandbyRecord;

  constructor(env: Env, path: string, { state, record }: Contents) {
    this.db = `${path}/db`;
    this.staged = `${path}/${STAGED_STORE}`;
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
    if (text !== JSON.stringify(this.#record)) await writeFileAtomically(this.#env.fs, this.#path, STANDBY_RECORD, text);
    this.#record = record;
  }

  /** Keeps servers out of the directory, and moves the standby's store, if it has one, to `db`. */
  async resume(): Promise<void> {
    const { fs } = this.#env;
    if (this.#state === 'loading') await this.#enter('loading');
    await writeFileAtomically(fs, this.#path, RESTORING, '');
    await this.#remove('VERSION');
    if (this.#state === 'stopped' || this.#state === 'staged') await this.installStaged();
    else await removeTree(fs, this.staged);
  }

  /** Replaces `db` with the store in `staged`, which must be complete and durable. */
  async installStaged(): Promise<void> {
    const { fs } = this.#env;
    await this.#enter('staged');
    await removeTree(fs, `${this.#path}/raft`);
    await removeTree(fs, this.db);
    await linkTree(fs, this.staged, this.db);
    await this.#enter('loaded');
    await removeTree(fs, this.staged);
  }

  /** Makes a loaded directory ready for a server, and keeps a checkpoint from which `resume` can continue. */
  async stop(options: NewClusterOptions, shortfall: string | undefined): Promise<RestoredBackup> {
    const { fs } = this.#env;
    const { timeline, timeMs } = this.#record;
    const { identity, initialState } = await planMember(options);
    const reached = await withEngine(this.#env, this.db, async (engine) => {
      await engine.checkpoint(this.staged);
      return readState(engine);
    });
    await this.#enter('staged');
    const { revision, level } = await initializeCluster(options, timeline, initialState);
    await createMemberLog(options, identity);
    await this.update({ logHash: await hashLog(fs, this.#path) });
    await this.#remove(STANDBY);
    this.#state = 'stopped';
    await writeFileAtomically(fs, this.#path, 'VERSION', versionText(level));
    await this.#remove(RESTORING);
    const point = { position: { index: reached.appliedIndex }, revision: reached.revision, timeMs, shortfall };
    return { memberId: identity.memberId, revision, timeline, point };
  }

  async #enter(state: Exclude<State, 'stopped'>): Promise<void> {
    await this.#env.fs.syncDirectory(this.#path);
    await writeFileAtomically(this.#env.fs, this.#path, STANDBY, `${this.#record.timeline}\n${state}\n`);
    this.#state = state;
  }

  async #remove(name: string): Promise<void> {
    await removeIfExists(this.#env.fs, `${this.#path}/${name}`);
    await this.#env.fs.syncDirectory(this.#path);
  }
}
