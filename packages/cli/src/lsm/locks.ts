// The locks that keep the `lsm` commands and a running process out of each other's way.
import { dirname, join, resolve } from 'node:path';
import { type FileSystem, FsError } from '@distrokv/env';

/** Returns whether another process holds one of the store's locks. */
export async function isInUse(fs: FileSystem, directory: string): Promise<boolean> {
  for (const path of await lockPaths(fs, directory)) {
    // Probing a lock that does not exist would create it.
    if (!(await lockExists(fs, path))) continue;
    try {
      await (await fs.lock(path)).release();
    } catch (error) {
      if (error instanceof FsError && error.code === 'locked') return true;
    }
  }
  return false;
}

/**
 * Returns the paths of the store's lock and, if the store is inside a member's data directory, of that directory's
 * lock.
 */
export async function lockPaths(fs: FileSystem, directory: string): Promise<string[]> {
  const storePath = resolve(directory);
  const parentLock = join(dirname(storePath), 'LOCK');
  return [...((await lockExists(fs, parentLock)) ? [parentLock] : []), join(storePath, 'LOCK')];
}

/**
 * Returns whether the lock exists, whether or not it is held. The path is probed directly, because its parent may be
 * traversable but not listable. A lock that this user may not read belongs to another user's store, and is ignored.
 */
async function lockExists(fs: FileSystem, lock: string): Promise<boolean> {
  try {
    await fs.readDirectory(lock);
    return true;
  } catch (error) {
    return !(error instanceof FsError && (error.code === 'not-found' || error.code === 'permission'));
  }
}
