// A command's access to the embedded store that `--data-dir` names. This is called a visit: the command connects to the application
// if that has the store open and shared, and otherwise runs the store's member itself until the application appears.
//
// `StoreVisit` (distrokv/src/embedded/visit/) does that. This wrapper words its errors and notices for the command line.
import { type ClientOptions, type LocalServer, createClient } from '@distrokv/client';
import { FsError, type Socket, createNodeEnv, nameLockHolder } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import { WAITING_NOTICE_MS, waitingNotice } from 'distrokv/internal/embedded/shared/election';
import { findObstacle } from 'distrokv/internal/embedded/host/check-directory';
import { StoreVisit } from 'distrokv/internal/embedded/visit/store-visit';
import type { StoreUse } from 'distrokv/internal/embedded/visit/visit-options';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';

export class CommandVisit implements LocalServer {
  readonly #host: Host;
  readonly #path: string;
  readonly #visit: StoreVisit;

  /**
   * Nothing is opened until the first connection. `command` is a name such as "distrokv snapshot save". Throws CommandError or
   * KvError if the directory is not fit.
   */
  static async begin(host: Host, path: string, use: StoreUse, command: string): Promise<CommandVisit> {
    const obstacle = await findObstacle(path, use, 'use --endpoints instead');
    if (obstacle) throw new CommandError(obstacle.isNoStore ? 'usage' : 'failed', `--data-dir: ${path} ${obstacle.reason}`);
    const warn = (message: string): void => host.stderr.write(`Warning: ${message}\n`);
    const visit = await StoreVisit.begin(createNodeEnv({ isQuiet: true }), { path, use, warn });
    // Another process that finds the store locked names this command in its error.
    nameLockHolder(command);
    // The timers and connections of a quiet environment do not keep the process alive, so this does until `end`.
    visit.env.stay?.begin();
    return new CommandVisit(host, path, visit);
  }

  private constructor(host: Host, path: string, visit: StoreVisit) {
    this.#host = host;
    this.#path = path;
    this.#visit = visit;
  }

  /**
   * Returns a client's options once the store responds. Throws CommandError or KvError if it cannot be opened, and
   * ClientError after `requestTimeoutMs`.
   */
  async open(requestTimeoutMs: number = Infinity): Promise<ClientOptions> {
    const { env } = this.#visit;
    const connection = { endpoints: [this.#path], env, localServer: this, requestTimeoutMs };
    const notice = env.timers.after(WAITING_NOTICE_MS, () => this.#host.stderr.write(`${waitingNotice(this.#path)}\n`));
    try {
      await using client = createClient(connection);
      await client.memberList({ serializable: true });
      return connection;
    } catch (error) {
      throw this.hasFailed ? inCommandTerms(this.#visit.failure) : error;
    } finally {
      notice.cancel();
    }
  }

  /** See `StoreVisit.connect`. */
  connect(): Promise<Socket> {
    return this.#visit.connect().catch((error: unknown) => {
      throw inCommandTerms(error);
    });
  }

  get ownChannel(): LocalServer['ownChannel'] {
    return this.#visit.ownChannel;
  }

  get hasFailed(): boolean {
    return this.#visit.hasFailed;
  }

  async end(): Promise<void> {
    try {
      await this.#visit.end();
    } finally {
      nameLockHolder(undefined);
      this.#visit.env.stay?.end();
    }
  }
}

/** Adds the remedies of the command line to the error for a locked store. Other errors are returned unchanged. */
function inCommandTerms(error: unknown): unknown {
  // The lock's own error names its holder.
  const locked = error instanceof KvError && error.cause instanceof Error ? error.cause.cause : undefined;
  if (!(locked instanceof FsError && locked.code === 'locked')) return error;
  const remedy = 'or let the application open the store with { shared: true }; for a running server, use --endpoints instead of --data-dir';
  return new CommandError('failed', `${locked.message}, ${remedy}`, { cause: error });
}
