// An inter-process lock around installing and building, so that commands such as `npm start` and `npm test` can run
// concurrently. The lock is a directory that contains the pid of its holder.
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure, log } from './processes.mjs';

const POLL_MS = 100;
/** Removing a stale lock is quick. If a removal is older than this, the process that started it was killed. */
const REMOVAL_TIMEOUT_MS = 10_000;

export async function withSetupLock(root, work) {
  const lock = `${root}/.cache/setup.lock`;
  const candidate = `${root}/.cache/setup.${process.pid}`;
  try {
    rmSync(candidate, { recursive: true, force: true });
    mkdirSync(candidate, { recursive: true });
    writeFileSync(`${candidate}/pid`, String(process.pid));
  } catch (error) {
    const { code = '' } = /** @type {NodeJS.ErrnoException} */ (error);
    if (!['EACCES', 'EPERM', 'EROFS'].includes(code)) throw error;
    throw new Failure(
      `cannot write to ${root}/.cache (${code}). The clone must be writable, because every command installs and builds in it: run the command as the clone's owner, or make a clone of your own`,
    );
  }
  const release = () => {
    // Deleting it in place would empty it first, and a waiter could then rename its own directory onto it.
    if (holderPid(lock) === process.pid) renameSync(lock, candidate);
    rmSync(candidate, { recursive: true, force: true });
  };
  process.on('exit', release);
  try {
    for (let hasLogged = false; !tryAcquire(lock, candidate); await sleep(POLL_MS)) {
      if (!hasLogged) log('waiting for another command to finish installing or building');
      hasLogged = true;
    }
    await work();
  } finally {
    process.off('exit', release);
    release();
  }
}

/**
 * Returns whether the lock was acquired. Renaming a directory fails if the target exists and is not empty, so only one
 * process succeeds.
 */
function tryAcquire(lock, candidate) {
  if (isStale(lock)) removeStale(lock);
  try {
    renameSync(candidate, lock);
    return true;
  } catch (error) {
    if (['ENOTEMPTY', 'EEXIST', 'EPERM'].includes(error.code)) return false;
    throw error;
  }
}

/** Whether the holder of the lock exited without releasing it. */
function isStale(lock) {
  const holder = holderPid(lock);
  return holder !== undefined && !isAlive(holder);
}

/**
 * Removes a stale lock under a second lock. Without it, a slower process could remove the lock that a faster one has
 * acquired in the meantime.
 */
function removeStale(lock) {
  const removalLock = `${lock}.removal`;
  try {
    mkdirSync(removalLock);
  } catch {
    const { mtimeMs } = statSync(removalLock, { throwIfNoEntry: false }) ?? { mtimeMs: Infinity };
    if (Date.now() - mtimeMs > REMOVAL_TIMEOUT_MS) rmSync(removalLock, { recursive: true, force: true });
    return;
  }
  try {
    if (isStale(lock)) renameSync(lock, `${removalLock}/stale`);
  } finally {
    rmSync(removalLock, { recursive: true, force: true });
  }
}

function holderPid(lock) {
  try {
    return Number(readFileSync(`${lock}/pid`, 'utf8'));
  } catch {
    return undefined;
  }
}

function isAlive(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error.code !== 'ESRCH';
  }
}
