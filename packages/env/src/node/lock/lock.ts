// The directory lock, which keeps two processes from using the same data directory.
//
// Other databases use flock(2) or fcntl(2), which Node does not expose. A plain lock file is no substitute. It outlives
// a crashed holder, and taking over a stale file needs two steps, remove and create, between which a second process can
// remove the first one's new file.
//
// Here the lock is a directory. A process first adds a uniquely named claim to it (claim.ts) and only then reads the
// other claims. Because every process writes before it reads, at least one of two concurrent processes sees the other's
// claim, so they never both proceed. Both may withdraw, in which case each retries after a random delay. Any process
// may remove the claim of a dead holder, which is safe because claim names are never reused.
//
// The hard part is deciding that a holder is dead and not merely paused (contenders.ts). On one machine the kernel
// knows. Across machines that share a network file system only a timeout is available, so the lock acts as a lease: the
// holder renews it, and checks that it still holds it before changing a file (held-lock.ts). A change that has passed
// that check can still wait for any length of time, so the next holder also fences the files (`LockOptions.onTakeover`).
import { mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { FileSystem, LockOptions } from '../../env.ts';
import { FsError } from '../../errors.ts';
import { nodeCrypto } from '../builtin.ts';
import { isErrno, withFsError } from '../errors.ts';
import { HeldLock } from './held-lock.ts';
import { monotonicMs } from '../host-time.ts';
import { isLocal } from '../local-file-system.ts';
import { EVICTED, OwnClaim, readClaimInfo } from './claim.ts';
import { type Contender, Contenders, LEGACY_HEARTBEAT_TIMEOUT_MS } from './contenders.ts';
import { type ProcessIdentity, commandOf, ownIdentity } from './process-identity.ts';
import { nodeTimers } from '../time.ts';

/**
 * How long to wait for a holder that may be exiting. A killed process closes its files only after its memory has been
 * released.
 */
const GRACE_PERIOD_MS = 1_000;
const RETRY_MS = { min: 5, max: 60 };

/** Implements `FileSystem.lock`. `enclosing` lists the locks of this process that also cover this lock's directory. */
export async function acquireLock(
  path: string,
  { graceMs = GRACE_PERIOD_MS, onWait, onLost }: LockOptions = {},
  enclosing: readonly HeldLock[] = [],
): Promise<HeldLock> {
  const lock = resolve(path);
  await withFsError(makeLockDirectory(lock), 'lock', path);
  const self = ownIdentity();
  const contenders = new Contenders(lock, self, await isLocal(lock), new Set(enclosing.flatMap(({ evicted }) => [...evicted])));
  const startMs = monotonicMs();
  let isWaiting = false;
  for (;;) {
    const hasWaited = monotonicMs() - startMs >= graceMs;
    const found = await withFsError(tryClaim(lock, self, contenders), 'lock', path);
    if (found instanceof OwnClaim) return await HeldLock.start(lock, found, contenders.evicted, onLost);
    if (hasWaited && found.liveness === 'alive')
      throw new FsError(
        'locked',
        path,
        `${await describeHolder(path, found, self)}: ${isThisProcess(found, self) ? 'close' : 'stop'} it first`,
      );
    if (hasWaited && found.liveness === 'unreachable')
      throw new FsError(
        'locked',
        path,
        `${await describeHolder(path, found, self)}, in another network namespace: stop it first; if it has crashed, run this on its node, or remove ${found.claim.file}`,
      );
    if (hasWaited && !isWaiting) {
      isWaiting = true;
      onWait?.(
        `${await describeHolder(path, found, self)}, which may have exited: waiting up to ${LEGACY_HEARTBEAT_TIMEOUT_MS / 1000} s for its heartbeat`,
      );
    }
    await nodeTimers.sleep(nodeCrypto().randomInt(RETRY_MS.min, RETRY_MS.max));
  }
}

/** Calls `onTakeover` if an eviction is on record in the lock `path`, which the caller holds, and then clears the record. */
export async function completeTakeover(fs: FileSystem, path: string, onTakeover: () => Promise<void>): Promise<void> {
  const record = `${path}/${EVICTED}`;
  if ((await fs.sizeOf(record)) === undefined) return;
  await onTakeover().catch((cause: unknown) => {
    if (!(cause instanceof FsError)) throw cause;
    const remedy = `if that process has ended, remove ${record} to skip this step`;
    throw new FsError(cause.code, path, `cannot protect the files from their former owner: ${cause.message}; ${remedy}`, { cause });
  });
  await fs.removeFile(record);
}

async function makeLockDirectory(path: string): Promise<void> {
  try {
    await mkdir(path, { mode: 0o700 });
  } catch (thrown) {
    if (!isErrno(thrown, 'EEXIST')) throw thrown;
  }
}

/** Tries once to acquire the lock. Returns this process's claim on success, and otherwise a contender. */
async function tryClaim(lock: string, self: ProcessIdentity, contenders: Contenders): Promise<OwnClaim | Contender> {
  const before = await contenders.find();
  if (before !== undefined) return before;
  const mine = await OwnClaim.create(lock, self);
  try {
    const contender = await contenders.find(mine);
    if (contender === undefined) return mine;
    await mine.withdraw();
    return contender;
  } catch (thrown) {
    await mine.withdraw();
    throw thrown;
  }
}

function isThisProcess({ claim, isVisible }: Contender, self: ProcessIdentity): boolean {
  return isVisible && claim.pid === self.pid;
}

/** Describes the lock's holder for a message, in as much detail as is available. */
async function describeHolder(path: string, contender: Contender, self: ProcessIdentity): Promise<string> {
  const { claim, isVisible } = contender;
  const info = await readClaimInfo(claim);
  const since = info === undefined ? '' : ` since ${info.since.slice(0, 19).replace('T', ' ')} UTC`;
  const host = info === undefined ? '' : `, host ${info.host}`;
  const command = info?.name ?? (isVisible ? await commandOf(claim.pid) : '');
  const description = isVisible ? command : `${command} in another container or on another machine${host}`.trimStart();
  return `${path} is locked by process ${claim.pid}${isThisProcess(contender, self) ? ' (this one)' : description === '' ? '' : ` (${description})`}${since}`;
}
