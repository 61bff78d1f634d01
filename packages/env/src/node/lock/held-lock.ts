// A directory lock that this process holds. It renews its heartbeat periodically and detects when another machine has
// taken the lock over.
import { dirname, join, sep } from 'node:path';
import { promisify } from 'node:util';
import type { FileLock } from '../../env.ts';
import { FsError, fsError } from '../../errors.ts';
import { isMissing } from '../errors.ts';
import { clearInterval, setInterval, wallMs } from '../host-time.ts';
import { PoolBypass } from '../pool-bypass.ts';
import type { OwnClaim } from './claim.ts';
import { addGitIgnore, removeGitIgnore } from './git-ignore.ts';
import { Stopwatch } from './stopwatch.ts';

const RENEW_MS = 2_000;
/**
 * How long the lock is assumed to be held after a renewal, without checking the disk. Contenders wait for 10 s without
 * a heartbeat before they take it over (contenders.ts).
 */
const VALIDITY_MS = 8_000;

export class HeldLock implements FileLock {
  /** The processes that this lock was taken from. See `Contenders.evicted`. */
  readonly evicted: ReadonlySet<string>;
  /** Makes the renewals, and the changes to the locked directory. */
  readonly bypass: PoolBypass;
  readonly #path: string;
  readonly #claim: OwnClaim;
  readonly #onLost: ((error: FsError) => void) | undefined;
  readonly #timer: NodeJS.Timeout;
  /** Measures the time since the last successful renewal started. */
  #sinceRenewal: Stopwatch;
  #renewal: Promise<void> | undefined;
  #loss: FsError | undefined;
  #isReleased = false;

  /** Starts to renew `claim`, which is in the directory `path`. That path must be absolute. */
  static async start(path: string, claim: OwnClaim, evicted: ReadonlySet<string>, onLost?: (error: FsError) => void): Promise<HeldLock> {
    const lock = new HeldLock(path, claim, evicted, onLost);
    await addGitIgnore(path);
    return lock;
  }

  private constructor(path: string, claim: OwnClaim, evicted: ReadonlySet<string>, onLost: ((error: FsError) => void) | undefined) {
    this.evicted = evicted;
    this.bypass = new PoolBypass(dirname(path));
    this.#path = path;
    this.#claim = claim;
    this.#onLost = onLost;
    this.#sinceRenewal = claim.age;
    this.#timer = setInterval(() => void this.#renew(), RENEW_MS).unref();
  }

  /** Returns whether the absolute path `path` is the locked directory or lies inside it. */
  covers(path: string): boolean {
    const directory = dirname(this.#path);
    return path === directory || path.startsWith(join(directory, sep));
  }

  /**
   * Fails with FsError `lock-lost` if the lock has been lost. `verb` and `path` describe the operation for the message.
   * Returns a promise only if the lock is in doubt, because the process was paused or its disk has stalled.
   */
  confirm(verb: string, path: string): Promise<void> | undefined {
    if (this.isInDoubt) return this.#resolveDoubt().then(() => this.check(verb, path));
    this.check(verb, path);
    return undefined;
  }

  /** Like `confirm`, but goes by what is known so far. */
  check(verb: string, path: string): void {
    if (this.#loss !== undefined && !this.#isReleased) throw fsError('lock-lost', verb, path, undefined, this.#loss);
  }

  /** Whether the last renewal is too old to rely on. */
  get isInDoubt(): boolean {
    return !this.#isReleased && this.#loss === undefined && this.#sinceRenewal.elapsedMs() > VALIDITY_MS;
  }

  /** One renewal that starts after the call is enough. Waiting for a quick one would never end behind a busy thread pool. */
  async #resolveDoubt(): Promise<void> {
    await this.#renewal;
    if (this.isInDoubt) await this.#renew();
  }

  async release(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    clearInterval(this.#timer);
    this.bypass.close();
    await this.#claim.withdraw();
    await removeGitIgnore(this.#path);
  }

  /** Joins the renewal in flight, if there is one. */
  #renew(): Promise<void> {
    return (this.#renewal ??= this.#renewOnce().finally(() => (this.#renewal = undefined)));
  }

  async #renewOnce(): Promise<void> {
    const sinceAttempt = new Stopwatch();
    const now = wallMs() / 1000;
    const calls = this.bypass.calls();
    // The two calls share one wait for the thread pool, which the application may keep busy for seconds.
    const results = await Promise.allSettled([promisify(calls.utimes)(this.#claim.file, now, now), this.#claim.heartbeat.renew(calls)]);
    const failures = results.filter((result) => result.status === 'rejected');
    if (failures.length === 0) this.#sinceRenewal = sinceAttempt;
    for (const { reason } of failures) this.#onRenewalError(reason);
  }

  /**
   * Marks the lock as lost if its files are missing. After any other error, such as a full disk, the claim still
   * exists, and the renewal is retried later.
   */
  #onRenewalError(thrown: unknown): void {
    if (!isMissing(thrown) || this.#isReleased || this.#loss !== undefined) return;
    clearInterval(this.#timer);
    const reason = 'another process took it over while this one was paused, or it was removed';
    this.#loss = new FsError('lock-lost', this.#path, `lost the lock ${this.#path}: ${reason}`, { cause: thrown });
    this.#onLost?.(this.#loss);
  }
}
