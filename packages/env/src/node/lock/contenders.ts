// Finds the other processes that claim a lock and decides whether they are alive. There are three sources of evidence,
// from most to least reliable:
//
// 1. The heartbeat socket, which either accepts a connection or has no listener on this kernel.
// 2. The process table, if the heartbeat is inconclusive and the claim comes from this kernel and pid namespace.
// 3. A timeout, for all other claims, mainly those from other machines. A holder renews its heartbeat every 2 s
//    (held-lock.ts), and loses the lock if a contender observes no renewal for 10 s. The contender measures this on its
//    own clock, so clock skew does not matter.
import { rename, stat } from 'node:fs/promises';
import { defined } from '@distrokv/base';
import { isMissing } from '../errors.ts';
import { monotonicMs, wallMs } from '../host-time.ts';
import { wantsAbstractSocket } from './abstract-socket.ts';
import { probe, isBound, removeIfExists } from './heartbeat.ts';
import { type Claim, EVICTED, type OwnClaim, isOurs, readClaimInfo, readClaims, removeClaim } from './claim.ts';
import { type ProcessIdentity, isRunning } from './process-identity.ts';

const HEARTBEAT_TIMEOUT_MS = 10_000;
/** The timeout for claims written by the first release, which renews them every 5 s. */
export const LEGACY_HEARTBEAT_TIMEOUT_MS = 20_000;

/**
 * `silent` means that there is no evidence either way yet. An `unreachable` holder runs or ran on this kernel, which this
 * process cannot ask, so it keeps its lock.
 */
type Liveness = 'alive' | 'unreachable' | 'silent' | 'dead';

export interface Contender {
  readonly claim: Claim;
  readonly liveness: Exclude<Liveness, 'dead'>;
  /**
   * Whether the contender shares this kernel and pid namespace, so that its pid can be looked up in the process table.
   */
  readonly isVisible: boolean;
}

interface Observation {
  readonly fingerprint: string;
  readonly sinceMs: number;
  /** Whether the fingerprint has changed since the claim was first observed. */
  readonly hasChanged: boolean;
}

export class Contenders {
  readonly #lock: string;
  readonly #self: ProcessIdentity;
  readonly #isLocal: boolean;
  /** Processes that have lost a lock on an enclosing directory, and therefore cannot write here either. */
  readonly #fenced: ReadonlySet<string>;
  /** The processes whose claims this instance removed because they had stopped renewing them. */
  readonly evicted: Set<string> = new Set();
  /** The latest observation of each claim, by token. */
  readonly #observations = new Map<string, Observation>();

  readonly #now: () => number;

  /** `isLocal` means that no other machine can access the directory `lock`. */
  constructor(
    lock: string,
    self: ProcessIdentity,
    isLocal: boolean,
    fenced: ReadonlySet<string> = new Set(),
    now: () => number = monotonicMs,
  ) {
    this.#now = now;
    this.#fenced = fenced;
    this.#lock = lock;
    this.#self = self;
    this.#isLocal = isLocal;
  }

  /**
   * Removes the claims of dead processes, and returns a remaining contender other than `mine`, preferring one that is
   * known to be alive. Throws errors from node:fs.
   */
  async find(mine?: OwnClaim): Promise<Contender | undefined> {
    const { claims, orphanHeartbeats } = await readClaims(this.#lock);
    // The first release removes a dead holder's claim file but leaves its heartbeat behind.
    if (this.#isLocal)
      for (const heartbeat of orphanHeartbeats) if ((await probe(heartbeat)) === 'refused') await removeIfExists(heartbeat);
    let silent: Contender | undefined;
    for (const claim of claims) {
      if (claim.token === mine?.token) continue;
      const liveness = await this.#livenessOf(claim);
      if (liveness === 'dead') {
        // This process may not be the next holder, or may crash before it has fenced the files, so the eviction is recorded.
        if (this.evicted.has(processKey(claim))) await rename(claim.file, `${this.#lock}/${EVICTED}`).catch(ignoreMissing);
        await removeClaim(claim);
        continue;
      }
      const contender = { claim, liveness, isVisible: this.#isVisible(claim) };
      if (liveness !== 'silent') return contender;
      silent = contender;
    }
    return silent;
  }

  /** Returns the claims of dead processes without removing them. Throws errors from node:fs. */
  async dead(mine?: OwnClaim): Promise<Claim[]> {
    const dead: Claim[] = [];
    for (const claim of (await readClaims(this.#lock)).claims)
      if (claim.token !== mine?.token && (await this.#livenessOf(claim)) === 'dead') dead.push(claim);
    return dead;
  }

  /** Goes through the sources of evidence in the order in which the top of this file lists them. */
  async #livenessOf(claim: Claim): Promise<Liveness> {
    const result = claim.heartbeat === undefined ? 'unknown' : await probe(claim.heartbeat);
    if (result === 'alive' || result === 'moved') return 'alive';
    if (result === 'unreachable') {
      if (this.#isVisible(claim)) return (await this.#isRunning(claim)) ? 'alive' : 'dead';
      // A kubelet starts a member only after its predecessor has ended. If the node is itself a container, as with kind,
      // a restart gives it a new network namespace on the same kernel.
      return wantsAbstractSocket() ? await this.#livenessByTimeout(claim) : 'unreachable';
    }
    // The heartbeat has no listener on this kernel. That is evidence only if the holder cannot be on another machine.
    if (result !== 'unknown' && (this.#isLocal || this.#isSameKernel(claim)))
      return result === 'refused' && (await this.#mayStillListen(claim)) ? 'alive' : 'dead';
    // The heartbeat is inconclusive, so the process table decides if it can.
    if (result === 'unknown' && this.#isVisible(claim) && (claim.heartbeat !== undefined || (await isLegacyClaim(claim))))
      return (await this.#isRunning(claim)) ? 'alive' : 'dead';
    return await this.#livenessByTimeout(claim);
  }

  /** Whether a refused connection may be due to the full backlog of a paused holder. */
  async #mayStillListen(claim: Claim): Promise<boolean> {
    return (
      (await isBound(defined(claim.heartbeat, 'the heartbeat that refused the connection'))) ??
      (this.#isVisible(claim) && (await this.#isRunning(claim)))
    );
  }

  #isSameKernel({ boot }: Claim): boolean {
    // Only Linux has a boot ID. On other systems, the directory is assumed to be used by a single machine.
    return boot === this.#self.boot && (boot !== '' || process.platform !== 'linux');
  }

  #isVisible(claim: Claim): boolean {
    return this.#isSameKernel(claim) && claim.namespace === this.#self.namespace;
  }

  async #isRunning(claim: Claim): Promise<boolean> {
    // Without process start times, a claim with this process's pid may come from an earlier process that had the same
    // pid.
    if (claim.start === '' && claim.pid === this.#self.pid) return isOurs(claim);
    return await isRunning(claim, Date.parse((await readClaimInfo(claim))?.since ?? ''));
  }

  /**
   * Judges a claim by its renewals, each of which changes the name of its heartbeat or the time of its file. After the timeout, it
   * evicts the holder by removing the heartbeat.
   */
  async #livenessByTimeout(claim: Claim): Promise<Liveness> {
    const stats = await stat(claim.file).catch(() => undefined);
    if (stats === undefined) return 'alive'; // The claim was just released, and the next scan will not find it.
    const nowMs = this.#now();
    const fingerprint = `${claim.heartbeat} ${stats.mtimeMs}`;
    const before = this.#observations.get(claim.token);
    const observation = before?.fingerprint === fingerprint ? before : { fingerprint, sinceMs: nowMs, hasChanged: before !== undefined };
    this.#observations.set(claim.token, observation);
    // On a local file system, the modification time comes from this machine's clock and can be trusted.
    const untouchedMs = this.#isLocal ? wallMs() - stats.mtimeMs : 0;
    const timeoutMs = claim.heartbeat === undefined ? LEGACY_HEARTBEAT_TIMEOUT_MS : HEARTBEAT_TIMEOUT_MS;
    const isFenced = this.#fenced.has(processKey(claim));
    if (!isFenced && Math.max(nowMs - observation.sinceMs, untouchedMs) < timeoutMs) return observation.hasChanged ? 'alive' : 'silent';
    // If the heartbeat has been renamed since the scan, the holder is alive. Otherwise its next renewal will fail.
    if (claim.heartbeat !== undefined && !(await removeIfExists(claim.heartbeat))) return 'alive';
    this.evicted.add(processKey(claim));
    return 'dead';
  }
}

function ignoreMissing(thrown: unknown): void {
  if (!isMissing(thrown)) throw thrown;
}

function processKey({ pid, start, boot, namespace }: ProcessIdentity): string {
  return `${pid}.${start}.${boot}.${namespace}`;
}

/**
 * The first release writes empty claim files. Other claims without a heartbeat, such as those in a copied directory,
 * cannot be checked against the process table.
 */
async function isLegacyClaim({ file }: Claim): Promise<boolean> {
  return (await stat(file).catch(() => undefined))?.size === 0;
}
