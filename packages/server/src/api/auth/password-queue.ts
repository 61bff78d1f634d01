// Decides whose password is hashed next. One bcrypt hash takes tens of milliseconds, and a thousand clients may log in
// at once after a restart, or keep retrying an outdated password.
//
// - Users take turns, and each uses at most one of the two threads.
// - Users whose last password was wrong share a single thread, which rests between wrong passwords. Wrong passwords
//   therefore cost at most a quarter of a core, and leave a thread free for everyone else.
// - Among the logins of one user, the oldest and the newest alternate. In a long queue the oldest is about to time
//   out, so serving only that end could waste all the work, while serving only the other end could starve it.
// - A login that its client has canceled leaves the queue. If the queue is full, the user who has most of it loses one.
// - A password is not hashed again for as long as clients keep sending it, whether it is right or wrong. Only a digest
//   under a random key is kept, and only in memory.
//
// Invariant: a remembered result is used only when a login's turn has come, at the moment when its hash would start.
// A guess thus cannot learn whether it is remembered without paying for a hash if it is not.
import { createHash } from 'node:crypto';
import type { Env, Timer } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { tooManyRequests } from '../../consensus/replica/errors.ts';
import type { PasswordWork } from './bcrypt.ts';

const MAX_RUNNING = 2;
/** After a wrong password, the users with wrong passwords wait for this many times as long as its hash took. */
const REST_FACTOR = 3;
/** An estimate of the memory that a waiting call takes, besides its password. */
const CALL_BYTES = 2000;
/** Enough for 10,000 ordinary logins. */
const MAX_WAITING_BYTES = 20 << 20;
/** A result is forgotten one to two periods after its password was last sent. A period is the default life of a token. */
const FORGET_MS = 300_000;
const MAX_RESULTS = 10_000;
/** bcrypt reads 72 bytes, which lie within this many UTF-16 code units. */
const SIGNIFICANT_UNITS = 73;

interface Job {
  readonly work: PasswordWork;
  readonly bytes: number;
  readonly result: PromiseWithResolvers<string>;
}

/** The work of one user. It exists while any of it is waiting or running. */
interface Flow {
  readonly waiting: Job[];
  waitingBytes: number;
  isRunning: boolean;
  isNewestNext: boolean;
}

export class PasswordQueue {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #run: (work: PasswordWork) => Promise<string>;
  readonly #key: Uint8Array;
  /** By user, in the order of their turns. */
  readonly #flows = new Map<string, Flow>();
  #waitingBytes = 0;
  #running = 0;
  /** The users whose last hash was of a wrong password. */
  readonly #failing = new Set<string>();
  #isFailingUserRunning = false;
  /** Set while the failing users must wait. */
  #restTimer: Timer | undefined;
  /** The remembered results: whether a password matched, by its digest. `recent` is for this period, and `older` for the one before. */
  #results = { recent: new Map<string, boolean>(), older: new Map<string, boolean>() };
  #forgetTimer: Timer | undefined;

  /** `run` is `doPasswordWork` on another thread. It is called for at most two jobs at a time. */
  constructor(env: Pick<Env, 'clock' | 'random' | 'timers'>, run: (work: PasswordWork) => Promise<string>) {
    this.#env = env;
    this.#run = run;
    this.#key = env.random.bytes(32);
  }

  /**
   * `user` must exist, so that callers cannot invent names to get more turns.
   *
   * @throws GrpcError `cancelled` if `signal` aborts before the work has begun, or "too many requests".
   */
  async submit(user: string, work: PasswordWork, signal?: AbortSignal): Promise<string> {
    if (signal?.aborted === true) throw cancelled();
    const flow = this.#flows.get(user) ?? { waiting: [], waitingBytes: 0, isRunning: false, isNewestNext: false };
    const job: Job = { work, bytes: CALL_BYTES + work.password.length, result: Promise.withResolvers() };
    this.#flows.set(user, flow);
    flow.waiting.push(job);
    this.#count(flow, job.bytes);
    this.#dispatch();
    while (this.#waitingBytes > MAX_WAITING_BYTES) {
      const largest = [...this.#flows.values()].reduce((a, b) => (b.waitingBytes > a.waitingBytes ? b : a));
      this.#take(largest, largest.waiting.length - 1).result.reject(tooManyRequests());
    }
    const cancel = (): void => {
      const index = flow.waiting.indexOf(job);
      if (index >= 0) this.#take(flow, index).result.reject(cancelled());
    };
    signal?.addEventListener('abort', cancel);
    try {
      return await job.result.promise;
    } finally {
      signal?.removeEventListener('abort', cancel);
    }
  }

  /** Rejects the waiting jobs. The running ones must be made to fail by their threads. */
  stop(error: Error): void {
    this.#restTimer?.cancel();
    this.#forgetTimer?.cancel();
    for (const flow of this.#flows.values()) while (flow.waiting.length > 0) this.#take(flow, flow.waiting.length - 1).result.reject(error);
  }

  #dispatch(): void {
    for (const [user, flow] of this.#flows) {
      if (this.#running === MAX_RUNNING) return;
      const mustRest = this.#failing.has(user) && (this.#isFailingUserRunning || this.#restTimer !== undefined);
      while (!mustRest && !flow.isRunning && flow.waiting.length > 0) {
        flow.isNewestNext = !flow.isNewestNext;
        this.#serve(user, flow, this.#take(flow, flow.isNewestNext ? flow.waiting.length - 1 : 0));
      }
      if (!flow.isRunning && flow.waiting.length === 0) this.#flows.delete(user);
    }
  }

  #serve(user: string, flow: Flow, job: Job): void {
    const { work, result } = job;
    if (work.kind === 'hash') return void this.#hash(user, flow, job, undefined);
    const digest = createHash('sha256')
      .update(this.#key)
      .update(`${work.hash.length}:${work.hash}${work.password.slice(0, SIGNIFICANT_UNITS)}`, 'utf16le')
      .digest('base64');
    const isMatch = this.#results.recent.get(digest) ?? this.#results.older.get(digest);
    if (isMatch === undefined) return void this.#hash(user, flow, job, digest);
    this.#remember(digest, isMatch);
    result.resolve(isMatch ? work.hash : '');
  }

  /** Runs a job on a thread. Its result is remembered under `digest`, which is undefined if the job hashes a new password. */
  async #hash(user: string, flow: Flow, { work, result }: Job, digest: string | undefined): Promise<void> {
    const isFailing = this.#failing.has(user);
    const startedMs = this.#env.clock.monotonicMs();
    flow.isRunning = true;
    this.#running++;
    if (isFailing) this.#isFailingUserRunning = true;
    try {
      const hash = await this.#run(work);
      if (digest !== undefined) this.#remember(digest, hash !== '');
      if (hash === '') {
        this.#failing.add(user);
        this.#rest(REST_FACTOR * (this.#env.clock.monotonicMs() - startedMs));
      } else this.#failing.delete(user);
      result.resolve(hash);
    } catch (error) {
      result.reject(error);
    }
    flow.isRunning = false;
    this.#running--;
    if (isFailing) this.#isFailingUserRunning = false;
    // Inserting the user again moves it to the end of the order of turns.
    this.#flows.delete(user);
    if (flow.waiting.length > 0) this.#flows.set(user, flow);
    this.#dispatch();
  }

  #rest(ms: number): void {
    this.#restTimer ??= this.#env.timers.after(ms, () => {
      this.#restTimer = undefined;
      this.#dispatch();
    });
  }

  #remember(digest: string, isMatch: boolean): void {
    if (this.#results.recent.size < MAX_RESULTS) this.#results.recent.set(digest, isMatch);
    this.#forgetTimer ??= this.#env.timers.every(FORGET_MS, () => {
      const { recent } = this.#results;
      this.#results = { recent: new Map(), older: recent };
      // After a whole period without a wrong password, no user counts as failing any more.
      if (![...recent.values()].includes(false)) this.#failing.clear();
      if (recent.size > 0) return;
      this.#forgetTimer?.cancel();
      this.#forgetTimer = undefined;
    });
  }

  #take(flow: Flow, index: number): Job {
    const [job] = flow.waiting.splice(index, 1) as [Job];
    this.#count(flow, -job.bytes);
    return job;
  }

  #count(flow: Flow, bytes: number): void {
    flow.waitingBytes += bytes;
    this.#waitingBytes += bytes;
  }
}

function cancelled(): GrpcError {
  return new GrpcError('cancelled', 'context canceled', { isAnswer: true });
}
