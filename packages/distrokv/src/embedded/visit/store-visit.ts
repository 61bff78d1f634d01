// Opens an embedded store for a visitor, which is a command or a read-only `open`, so that its application notices as little as
// possible.
//
// The visitor joins the store as a process of a shared store does (../shared/), with two differences:
//
// 1. It runs the member only while no application is present, and gives way to one that appears. An application is
//    therefore never served under the visitor's options, which lack its limits, its port and its backup.
// 2. Its member does no housekeeping that depends on the application's options, and frees nothing that dead processes held.
import type { LocalServer } from '@distrokv/client';
import { type Env, type Socket, type Timer, watchPresence } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import { type ServerConfig, checkNotSuperseded, hasStartedBefore } from '@distrokv/server';
import { memberConfig } from '../member-config.ts';
import { Election } from '../shared/election.ts';
import { toOpenError } from '../start-member.ts';
import { type RootGuard, guardRootFiles } from '../host/root-guard.ts';
import type { VisitOptions } from './visit-options.ts';
import { OPEN_TERMS } from '../option-names.ts';

/** How often a visitor that runs the member looks for an application. Another user's cannot connect to announce itself. */
const POLL_MS = 200;
/**
 * How much of the Raft log a visitor keeps, because the application's continuous backup resumes from the log. This is enough for the
 * clock's ticks of many hours.
 */
const KEPT_LOG_ENTRIES = 100_000;

export class StoreVisit implements LocalServer {
  /** The environment in which the visitor's member runs. */
  readonly env: Env;
  readonly #root: RootGuard | undefined;
  readonly #election: Election;
  readonly #hasApplication: () => Promise<boolean>;
  readonly #poll: Timer;
  #connecting: Promise<unknown> = Promise.resolve();
  #hasEnded = false;

  /** The caller must have checked the directory (check-directory.ts). Nothing is opened until the first connection. Throws KvError. */
  static async begin(env: Env, options: VisitOptions): Promise<StoreVisit> {
    const config = await configOf(options);
    const visit = new StoreVisit(env, config, options);
    try {
      await hasStartedBefore(env.fs, config.dataDirectory); // Rejects another program's directory before it is changed.
      await env.fs.makeDirectory(`${config.dataDirectory}/.shared`);
      // A visitor that only reads may be running the member, which would then accept this one's writes.
      if (!(await visit.#hasApplication())) await checkNotSuperseded({ env, config });
      return visit;
    } catch (error) {
      await visit.end();
      throw toOpenError(error);
    }
  }

  private constructor(env: Env, config: ServerConfig, { warn }: VisitOptions) {
    const directory = `${config.dataDirectory}/.shared`;
    this.#root = guardRootFiles(warn, env, config.dataDirectory);
    this.env = this.#root?.env ?? env;
    const givesWay = (this.#hasApplication = watchPresence(`${directory}/processes`));
    // The owner calls `sweep` when it has started, and then once a second. A visitor frees no leases there, and only hands the files
    // that root has created back to the store's user.
    const presence = { sweep: async () => this.#root?.handBack() };
    this.#election = new Election({ env: this.env, config, directory, presence, givesWay }, () => {});
    this.#poll = env.timers.every(POLL_MS, () => void this.#election.owner?.giveWay());
  }

  /** Connects to whichever process runs the store, which may make this one run it. Calls may overlap. */
  connect(): Promise<Socket> {
    const connecting = this.#connecting.then(() => {
      if (this.#hasEnded) throw new KvError('closed', 'the store was closed');
      return this.#election.connect();
    });
    this.#connecting = connecting.catch(() => undefined);
    return connecting;
  }

  get ownChannel(): LocalServer['ownChannel'] {
    return this.#election.owner?.channel;
  }

  get hasFailed(): boolean {
    return this.#election.hasFailed;
  }

  /** The error of the last `connect`, if it rejected. */
  get failure(): unknown {
    return this.#election.failure;
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#poll.cancel();
    try {
      await this.#election.close();
    } finally {
      this.#root?.finish();
    }
  }
}

/** Returns the configuration of `open` without history compaction, since the visitor does not know the application's retention. */
async function configOf({ path, use, limits = {} }: VisitOptions): Promise<ServerConfig> {
  const { autoCompaction: _, ...ofOpen } = await memberConfig(path, limits);
  const config = { ...ofOpen, terms: { ...OPEN_TERMS, needsPeerPort: ': start the cluster, and use --endpoints instead of --data-dir' } };
  if (use === 'may-create') return config;
  const level = { holdsFeatureLevel: use !== 'may-raise-level', keepsRestoredHistory: true };
  // Alarms stay armed, because a server's alarm may be about a quota that this member does not know.
  return { ...config, ...level, snapshotCatchUpEntries: KEPT_LOG_ENTRIES, autoDisarm: false, servesOnlyReads: use === 'only-reads' };
}
