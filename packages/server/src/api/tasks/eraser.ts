// One member's part of a purge (handlers/purge.ts): it removes the compacted history from all of this member's files.
//
// Deleted data can be in three places, which are cleared in this order. The Raft log holds the commands that wrote and deleted it.
// SSTables and value files hold its old versions. Checkpoints, such as that of a base backup, link to those files. Finally, the leader
// takes a base backup of the clean files, so that the earlier ones expire.
//
// Nothing of this is recorded. A member that restarts does it again if the purge still asks for it.
import { type MemberId, defined, messageOf } from '@distrokv/base';
import type { peer } from '@distrokv/proto';
import { type DataFile, dataFilesWhere, dataPath, hasMarker } from '../../common/files/data-files.ts';
import { isDirectory, listDirectory } from '../../common/files/files.ts';
import type { Until } from '../../data-dir/storage/log-truncator.ts';
import { Principal, ROOT } from '../auth/principal.ts';
import type { ServiceContext } from '../handlers/context.ts';
import type { Compactor } from './compactor.ts';

const POLL_MS = 50;
/** Longer than a checkpoint for another member is kept after its last use. */
const MAX_WAIT_MS = 90_000;
/** Whole copies of the data that the member does not use, and that only an operator may delete. */
const COPIES: readonly DataFile[] = [...dataFilesWhere(({ kind }) => kind === 'set-aside'), 'db.next'];
const SCRATCH = dataFilesWhere(({ kind }) => kind === 'scratch');

export class Eraser {
  readonly #context: ServiceContext;
  readonly #compactor: Pick<Compactor, 'withoutBudget'>;
  readonly #stopping: AbortSignal;
  /** The history before `revision` is erased, and a checkpoint at `cleanIndex` or later has none of it. */
  #erased = { revision: 0, cleanIndex: 0 };
  /** The last failure. Each purge has a higher revision than those before it, and so gets a new attempt. */
  #failed = { revision: 0, obstacle: '' };
  /** One run serves all the purges that were waiting when it began. */
  #wantedRevision = 0;
  #isRunning = false;

  constructor(context: ServiceContext, compactor: Pick<Compactor, 'withoutBudget'>, stopping: AbortSignal) {
    this.#context = context;
    this.#compactor = compactor;
    this.#stopping = stopping;
  }

  /** Calls `step` on a member, which may be this one. Rejects with GrpcError if it does not respond. */
  ask(member: MemberId, request: peer.EraseRequest): Promise<peer.EraseResponse> {
    return member === this.#context.memberId ? this.step(request) : this.#context.peers.erase(member, request);
  }

  /**
   * Starts the work that the request names unless it is under way, and says whether it is done. It does not wait for it.
   *
   * A `backupIndex` asks the leader to ship its log up to that index. A `revision` asks this member to erase the history before it.
   * A request with neither only checks for obstacles.
   */
  async step({ revision, backupIndex }: peer.EraseRequest): Promise<peer.EraseResponse> {
    try {
      if (backupIndex > 0) return { done: this.#isBackedUp('log', backupIndex), obstacle: '' };
      if (revision > 0) return { done: this.#isErased(revision), obstacle: '' };
      await this.#checkDirectory();
      return { done: true, obstacle: '' };
    } catch (error) {
      return { done: false, obstacle: messageOf(error) };
    }
  }

  #isErased(revision: number): boolean {
    const { replica } = this.#context;
    if (revision <= this.#erased.revision) {
      // Any member may be the next leader, and would then owe the base backup.
      if (replica.leader === undefined) return false;
      return replica.leader !== replica.id || this.#isBackedUp('base', this.#erased.cleanIndex);
    }
    if (revision <= this.#failed.revision) throw new Error(this.#failed.obstacle);
    this.#wantedRevision = Math.max(this.#wantedRevision, revision);
    if (!this.#isRunning) void this.#run(this.#wantedRevision);
    return false;
  }

  #isBackedUp(part: 'log' | 'base', index: number): boolean {
    const { backups, config } = this.#context;
    return config.backup === undefined || backups()?.reaches(part, index) === true;
  }

  async #run(revision: number): Promise<void> {
    this.#isRunning = true;
    try {
      await this.#erase(revision);
      this.#erased = { revision, cleanIndex: await this.#nextIndex() };
    } catch (error) {
      // The member that follows this one starts over.
      if (!this.#stopping.aborted) this.#failed = { revision, obstacle: messageOf(error) };
    } finally {
      this.#isRunning = false;
    }
  }

  async #erase(revision: number): Promise<void> {
    const { config, engine, env, logTruncator, store } = this.#context;
    await this.#until('it has not caught up with the leader', () => store.state.compactRevision >= revision);
    await this.#until('a read or a watch still needs the history', () => store.releaseHistory(revision));
    await defined(logTruncator, 'the log')().erase(this.#until, (index) => this.#backUp(index));
    await this.#compactor.withoutBudget(async () => {
      if (!(await store.reclaimer.erase()))
        throw new Error('it has too little disk space, or too few file descriptors, to rewrite its files');
      await this.#outlast(() => engine.unusedFiles(), 'is still being read, or cannot be removed');
    });
    await env.fs.syncDirectory(dataPath(config.dataDirectory, 'db'));
    await this.#outlast(() => this.#scratchInUse(), 'holds a snapshot or a base backup that is still being made or sent');
    await this.#checkDirectory();
  }

  /** Resolves when the leader has shipped the log up to `backupIndex`. */
  async #backUp(backupIndex: number): Promise<void> {
    const { config, replica } = this.#context;
    if (config.backup === undefined) return;
    await this.#until('the backup has not caught up', async () => {
      if (replica.leader === undefined) return false;
      const response = await this.ask(replica.leader, { revision: 0, backupIndex }).catch(() => undefined);
      if (response?.obstacle) throw new Error(response.obstacle);
      return response?.done === true;
    });
  }

  /** Returns an index that no checkpoint has reached yet. A base backup is named by its index, so it needs a new entry. */
  async #nextIndex(): Promise<number> {
    const { config, replica, store } = this.#context;
    const index = store.state.appliedIndex + 1;
    if (config.backup !== undefined)
      await replica.propose({ kind: 'raise-revision', request: { revision: 0, physical: false } }, new Principal(store.auth, ROOT));
    return index;
  }

  /** Throws if something would keep the purge from its promise that only an operator can put right. */
  async #checkDirectory(): Promise<void> {
    const { config, env } = this.#context;
    const { dataDirectory } = config;
    for (const entry of await env.fs.readDirectory(dataDirectory))
      if (COPIES.some((name) => entry.startsWith(name)) && (await this.#holdsFiles(`${dataDirectory}/${entry}`)))
        throw new Error(`${dataDirectory}/${entry} holds an old copy of the data: delete it when you no longer need it`);
    if (config.backup === undefined && (await hasMarker(env.fs, dataDirectory, 'BACKED_UP')))
      throw new Error(
        'it would leave a gap in the backup: purge the store while it runs with its backup, ' +
          `or delete ${dataPath(dataDirectory, 'BACKED_UP')} if it no longer has one`,
      );
  }

  /** Returns the entries of the scratch directories that hold files. Each belongs to one job, which removes it as a whole. */
  async #scratchInUse(): Promise<string[]> {
    const { config, env } = this.#context;
    const inUse: string[] = [];
    for (const path of SCRATCH.map((name) => dataPath(config.dataDirectory, name))) {
      const entries = (await isDirectory(env.fs, path)) ? (await listDirectory(env.fs, path)).map((name) => `${path}/${name}`) : [path];
      for (const entry of entries) if (await this.#holdsFiles(entry)) inUse.push(entry);
    }
    return inUse;
  }

  async #holdsFiles(path: string): Promise<boolean> {
    const { fs } = this.#context.env;
    if (!(await isDirectory(fs, path))) return (await fs.sizeOf(path)) !== undefined;
    for (const name of await listDirectory(fs, path)) if (await this.#holdsFiles(`${path}/${name}`)) return true;
    return false;
  }

  /** Waits until each of the paths that `list` returns now has left that list. Later ones were made from clean files. */
  async #outlast(list: () => Promise<string[]>, obstacle: string): Promise<void> {
    for (const path of await list()) await this.#until(`${path} ${obstacle}`, async () => !(await list()).includes(path));
  }

  /** Polls `isDone`. Throws `obstacle` after `MAX_WAIT_MS`, and also throws if the member stops. */
  readonly #until: Until = async (obstacle, isDone) => {
    const { clock, timers } = this.#context.env;
    const deadlineMs = clock.monotonicMs() + MAX_WAIT_MS;
    for (this.#stopping.throwIfAborted(); !(await isDone()); this.#stopping.throwIfAborted()) {
      if (clock.monotonicMs() >= deadlineMs) throw new Error(obstacle);
      await timers.sleep(POLL_MS);
    }
  };
}
