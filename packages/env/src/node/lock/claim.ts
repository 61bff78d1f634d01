// The files in a lock directory. Each process that holds or is acquiring the lock has a claim file and a heartbeat
// (heartbeat.ts):
//
//   1234.88121.0f3c….4026531836.5d2e9a0b    claim: pid, process start time, boot ID, pid namespace, token
//   5d2e9a0b.17                             heartbeat: token, counter
//   evicted                                 the claim of a holder that timed out, until its files have been fenced
//   .gitignore                              hides the files from development servers (git-ignore.ts)
//
// The claim file contains the host name, the time of the claim, and the name that the process has given itself, if any.
//
// The first release writes only empty claim files, without heartbeats. It considers a holder in another container alive
// if the claim file was touched in the last 20 s.
import { open, readFile, readdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { performance } from 'node:perf_hooks';
import { hex } from '@distrokv/base';
import { Heartbeat, removeIfExists } from './heartbeat.ts';
import { Stopwatch } from './stopwatch.ts';
import type { ProcessIdentity } from './process-identity.ts';
import { createNodeRandom } from '../random.ts';

export const EVICTED = 'evicted';

export interface Claim extends ProcessIdentity {
  /** The path of the claim file. */
  readonly file: string;
  readonly token: string;
  /**
   * The path of the heartbeat. Undefined if the claim was written by the first release, is part of a copied directory,
   * or is being removed.
   */
  readonly heartbeat: string | undefined;
}

/** The contents of a claim file. */
export interface ClaimInfo {
  readonly host: string;
  /** When the claim was created, in ISO 8601 format. */
  readonly since: string;
  /** See `nameLockHolder`. */
  readonly name?: string | undefined;
}

let ownName: string | undefined;

/**
 * Sets what another process's error calls this one if it holds a lock. Without a name, the error quotes the command line, which
 * it can read only on Linux, and only within one container.
 */
export function nameLockHolder(name: string | undefined): void {
  ownName = name;
}

const random = createNodeRandom();
/**
 * The first half of this process's tokens: the low 32 bits of its start time in microseconds. All its threads compute
 * the same value, and an earlier process with the same pid had another.
 */
const TOKEN_PREFIX = (Math.round(performance.timeOrigin * 1000) >>> 0).toString(16).padStart(8, '0');

/** Returns whether a claim that carries this process's pid was created by one of its threads. */
export function isOurs({ token }: Claim): boolean {
  return token.startsWith(TOKEN_PREFIX);
}

export class OwnClaim {
  /** Measures the time since this claim was created. */
  readonly age: Stopwatch = new Stopwatch();
  readonly token: string;
  readonly file: string;
  readonly heartbeat: Heartbeat;

  /**
   * Creates the heartbeat first and then the claim file, because contenders cannot probe a claim without a heartbeat.
   * Throws errors from node:fs.
   */
  static async create(lock: string, self: ProcessIdentity): Promise<OwnClaim> {
    const token = TOKEN_PREFIX + hex(random.bytes(4));
    const heartbeat = await Heartbeat.start(`${lock}/${token}`);
    const claim = new OwnClaim(token, `${lock}/${self.pid}.${self.start}.${self.boot}.${self.namespace}.${token}`, heartbeat);
    try {
      const file = await open(claim.file, 'wx', 0o600);
      const info: ClaimInfo = { host: hostname(), since: new Date().toISOString(), name: ownName };
      // On a full disk the file stays empty.
      await file.write(`${JSON.stringify(info)}\n`).catch(() => {});
      await file.close().catch(() => {});
    } catch (thrown) {
      await claim.withdraw();
      throw thrown;
    }
    return claim;
  }

  private constructor(token: string, file: string, heartbeat: Heartbeat) {
    this.token = token;
    this.file = file;
    this.heartbeat = heartbeat;
  }

  async withdraw(): Promise<void> {
    await removeIfExists(this.file);
    await this.heartbeat.stop();
  }
}

/**
 * Lists all claims, and the heartbeats that belong to no claim. Other files are ignored. Throws errors from node:fs.
 */
export async function readClaims(
  lock: string,
): Promise<{ readonly claims: readonly Claim[]; readonly orphanHeartbeats: Iterable<string> }> {
  const names = await readdir(lock);
  const heartbeats = new Map<string, string>();
  for (const name of names) {
    const [, token] = /^([0-9a-f]+)\.[1-9]\d*$/.exec(name) ?? [];
    if (token !== undefined) heartbeats.set(token, `${lock}/${name}`);
  }
  const claims = names.flatMap((name) => {
    const match = /^(\d+)\.(\d*)\.([\w-]*)\.(\d*)\.([0-9a-f]+)$/.exec(name);
    if (match === null) return [];
    const [, pid, start, boot, namespace, token] = match as unknown as readonly [string, string, string, string, string, string];
    return [{ file: `${lock}/${name}`, pid: Number(pid), start, boot, namespace, token, heartbeat: heartbeats.get(token) }];
  });
  for (const { token } of claims) heartbeats.delete(token);
  return { claims, orphanHeartbeats: heartbeats.values() };
}

/** Returns undefined if the claim file is empty, unreadable or malformed. */
export async function readClaimInfo({ file }: Claim): Promise<ClaimInfo | undefined> {
  try {
    const { host, since, name } = JSON.parse(await readFile(file, 'utf8')) as Partial<Record<keyof ClaimInfo, unknown>>;
    if (typeof host !== 'string' || typeof since !== 'string') return undefined;
    return { host, since, ...(typeof name === 'string' && /^[\w -]{1,100}$/.test(name) && { name }) };
  } catch {
    return undefined;
  }
}

/**
 * Removes the claim of a dead holder. Any process can do this safely, because claim names are never reused. Throws
 * errors from node:fs.
 */
export async function removeClaim({ file, heartbeat }: Claim): Promise<void> {
  await removeIfExists(file);
  if (heartbeat !== undefined) await removeIfExists(heartbeat);
}
