// Opens an embedded store on behalf of a command, so that its application notices as little as possible.
//
// The command joins the store as a process of a shared store does (embedded/shared/), with two differences:
//
// 1. It runs the member only while no application is present, and gives way to one that appears. An application is
//    therefore never served under the command's options, which lack its limits, its port and its backup.
// 2. Its member does no housekeeping that depends on the application's options, and frees nothing that dead processes held.
import { type ClientOptions, type LocalServer, createClient } from '@distrokv/client';
import { type Env, FsError, type Socket, type Timer, createNodeEnv, nameLockHolder, watchPresence } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import { type ServerConfig, hasStartedBefore } from '@distrokv/server';
import { memberConfig } from '../../embedded/member-config.ts';
import { Election } from '../../embedded/shared/election.ts';
import { toOpenError } from '../../embedded/start-member.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { checkDirectory } from './check-directory.ts';
import { type RootGuard, guardRootFiles } from './root-guard.ts';
import type { VisitOptions } from './visit-options.ts';

/** How often a command that runs the member looks for an application. Another user's cannot connect to announce itself. */
const POLL_MS = 200;
const WAITING_NOTICE_MS = 10_000;
/** The application's continuous backup resumes from the log. This is enough for the clock's ticks of many hours. */
const KEPT_LOG_ENTRIES = 100_000;

export class StoreVisit implements LocalServer {
  readonly #path: string;
  readonly #env: Env;
  readonly #root: RootGuard | undefined;
  readonly #election: Election;
  readonly #poll: Timer;
  #connecting: Promise<unknown> = Promise.resolve();
  #hasEnded = false;

  /** Nothing is opened until the first connection. Throws CommandError or KvError if the directory is not fit. */
  static async begin(host: Host, options: VisitOptions): Promise<StoreVisit> {
    await checkDirectory(options);
    const config = await configOf(options);
    const env = createNodeEnv({ isQuiet: true });
    const visit = new StoreVisit(host, env, config, options);
    try {
      await hasStartedBefore(env.fs, config.dataDirectory); // Rejects another program's directory before it is changed.
      await env.fs.makeDirectory(`${config.dataDirectory}/.shared`);
      return visit;
    } catch (error) {
      await visit.end();
      throw toOpenError(error);
    }
  }

  private constructor(host: Host, env: Env, config: ServerConfig, { path, command }: VisitOptions) {
    const directory = `${config.dataDirectory}/.shared`;
    this.#path = path;
    nameLockHolder(command);
    this.#root = guardRootFiles(host, env, config.dataDirectory);
    this.#env = this.#root?.env ?? env;
    const givesWay = watchPresence(`${directory}/processes`);
    // The owner sweeps when it has started, and then once a second.
    const presence = { sweep: async () => this.#root?.handBack() };
    this.#election = new Election({ env: this.#env, config, directory, presence, givesWay }, () => {});
    this.#poll = env.timers.every(POLL_MS, () => void this.#election.owner?.giveWay());
    env.stay?.begin();
  }

  /**
   * Returns a client's options once the store responds. Throws CommandError or KvError if it cannot be opened, and
   * ClientError after `requestTimeoutMs`.
   */
  async open(host: Host, requestTimeoutMs: number = Infinity): Promise<ClientOptions> {
    const connection = { endpoints: [this.#path], env: this.#env, localServer: this, requestTimeoutMs };
    const notice = this.#env.timers.after(WAITING_NOTICE_MS, () =>
      host.stderr.write(`still waiting for ${this.#path}: the store is recovering, or a process that has it open is paused or busy\n`),
    );
    try {
      await using client = createClient(connection);
      await client.memberList({ serializable: true });
      return connection;
    } catch (error) {
      throw this.hasFailed ? inCommandTerms(this.#election.failure) : error;
    } finally {
      notice.cancel();
    }
  }

  /** Connects to whichever process runs the store, which may make this one run it. Calls may overlap. */
  connect(): Promise<Socket> {
    const connecting = this.#connecting.then(() => this.#connect());
    this.#connecting = connecting.catch(() => undefined);
    return connecting;
  }

  async #connect(): Promise<Socket> {
    if (this.#hasEnded) throw new KvError('closed', 'the store was closed');
    return await this.#election.connect().catch((error: unknown) => {
      throw inCommandTerms(error);
    });
  }

  get hasFailed(): boolean {
    return this.#election.hasFailed;
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#poll.cancel();
    try {
      await this.#election.close();
    } finally {
      nameLockHolder(undefined);
      this.#root?.finish();
      this.#env.stay?.end();
    }
  }
}

async function configOf({ path, use }: VisitOptions): Promise<ServerConfig> {
  const { autoCompaction: _, ...config } = await memberConfig(path, {});
  if (use === 'may-create') return config;
  const level = { holdsFeatureLevel: use === 'keeps-level', keepsRestoredHistory: true };
  // A server's alarm may be about a quota that this member does not know.
  return { ...config, ...level, snapshotCatchUpEntries: KEPT_LOG_ENTRIES, autoDisarm: false };
}

function inCommandTerms(error: unknown): unknown {
  // The lock's own error names its holder.
  const locked = error instanceof KvError && error.cause instanceof Error ? error.cause.cause : undefined;
  if (!(locked instanceof FsError && locked.code === 'locked')) return error;
  const remedy = 'or let the application open the store with { shared: true }; for a running server, use --endpoints instead of --data-dir';
  return new CommandError('failed', `${locked.message}, ${remedy}`, { cause: error });
}
