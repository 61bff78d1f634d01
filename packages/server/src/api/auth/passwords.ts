// Hashes and checks passwords on worker threads, so the event loop never waits for bcrypt. `password-queue.ts` shares
// the threads among users. Without threads, as in the simulator, the work runs inline.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Env, type Thread, type Timer, resolveWorkerEntry, startThread } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { serverStopped } from '../../consensus/replica/errors.ts';
import { type Outcome, threadCrashed } from '../../common/scheduling/threads.ts';
import type { PasswordWork } from './bcrypt.ts';
import type { PasswordQueue } from './password-queue.ts';

/** bcrypt ignores any bytes beyond this length. */
export const MAX_PASSWORD_BYTES = 72;
const SALT_BYTES = 16;
/** A worker thread is stopped after it has been idle for this long. */
const IDLE_MS = 60_000;
/** Enough rounds for V8 to optimize bcrypt, and a sixteenth of the default. */
const WARM_UP_COST = 6;
/** New passwords, and the member's own checks, take their turns under a name that no user can have. */
const ADMINISTRATION = '';

/** Whose password a client has sent, and whether the client is still waiting. */
export interface Login {
  readonly user: string;
  readonly signal: AbortSignal;
}

interface Worker {
  readonly thread: Thread<PasswordWork>;
  /** Undefined while the worker is idle. */
  job: PromiseWithResolvers<string> | undefined;
  idleTimer: Timer | undefined;
}

export class Passwords {
  readonly #env: Env;
  readonly #cost: number;
  readonly #workers = new Set<Worker>();
  #queue: PasswordQueue | undefined;
  #warmingUp: Promise<unknown> | undefined;
  #isStopped = false;

  constructor(env: Env, cost: number) {
    this.#env = env;
    this.#cost = cost;
  }

  /** Starts a thread and has it compile bcrypt, which together take three times as long as a login. Never rejects. */
  async warmUp(): Promise<void> {
    if (!this.#env.fs.isHost) return;
    const work = { kind: 'hash', password: '', salt: new Uint8Array(SALT_BYTES), cost: WARM_UP_COST } as const;
    this.#warmingUp = this.#submit(work).catch(() => {});
    await this.#warmingUp;
  }

  /** Returns the bcrypt hash in the format that etcd stores. */
  async hash(password: string): Promise<Uint8Array> {
    if (utf8(password).length > MAX_PASSWORD_BYTES) throw new GrpcError('unknown', 'bcrypt: password length exceeds 72 bytes');
    const salt = this.#env.random.bytes(SALT_BYTES);
    return utf8(await this.#submit({ kind: 'hash', password, salt, cost: this.#cost }));
  }

  /** Rejects as `PasswordQueue.submit` does. */
  async matches(password: string, hash: Uint8Array, login?: Login): Promise<boolean> {
    return hash.length > 0 && (await this.#submit({ kind: 'match', password, hash: fromUtf8(hash) }, login)) !== '';
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#queue?.stop(serverStopped());
    await Promise.all([...this.#workers].map((worker) => this.#retire(worker, serverStopped())));
  }

  async #submit(work: PasswordWork, login?: Login): Promise<string> {
    if (!this.#env.fs.isHost) return runInline(work);
    // A job that arrived earlier would start a second thread.
    await this.#warmingUp;
    // Most members never hash a password, and need not load `node:crypto`.
    const { PasswordQueue } = await import('./password-queue.ts');
    if (this.#isStopped) throw serverStopped();
    this.#queue ??= new PasswordQueue(this.#env, (next) => this.#run(next));
    return this.#queue.submit(login?.user ?? ADMINISTRATION, work, login?.signal);
  }

  #run(work: PasswordWork): Promise<string> {
    const worker = [...this.#workers].find(({ job }) => job === undefined) ?? this.#startWorker();
    if (worker === undefined) return runInline(work);
    worker.idleTimer?.cancel();
    worker.job = Promise.withResolvers();
    worker.thread.post(work, worker.job.promise);
    return worker.job.promise;
  }

  #startWorker(): Worker | undefined {
    const entry = resolveWorkerEntry('password-worker.js', import.meta.url);
    const thread: Thread<PasswordWork> | undefined =
      entry &&
      startThread(entry, {
        fs: this.#env.fs,
        onResponse: (outcome: Outcome<string>) => this.#settle(worker, outcome),
        onCrash: (reason) => void this.#retire(worker, threadCrashed(reason)),
      });
    if (thread === undefined) return undefined;
    const worker: Worker = { thread, job: undefined, idleTimer: undefined };
    this.#workers.add(worker);
    return worker;
  }

  #settle(worker: Worker, outcome: Outcome<string>): void {
    if (!this.#workers.has(worker)) return;
    if ('failure' in outcome) worker.job?.reject(new Error(outcome.failure));
    else worker.job?.resolve(outcome.result);
    worker.job = undefined;
    worker.idleTimer = this.#env.timers.after(IDLE_MS, () => void this.#retire(worker, serverStopped()));
  }

  /** Stops a worker, and fails its job with `error`. */
  async #retire(worker: Worker, error: Error): Promise<void> {
    if (!this.#workers.delete(worker)) return;
    worker.idleTimer?.cancel();
    worker.job?.reject(error);
    await worker.thread.stop();
  }
}

async function runInline(work: PasswordWork): Promise<string> {
  return (await import('./bcrypt.ts')).doPasswordWork(work);
}
