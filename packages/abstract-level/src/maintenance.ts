// Destroying and repairing a closed database. Both operations hold the database's lock while they run.
import { type Env, FsError } from '@distrokv/env';
import { type RepairReport, destroyStore, repairStore } from '@distrokv/lsm';

/** Removes the database, and its directory if that holds nothing else. A missing database is not an error. */
export async function destroy(env: Env, location: string): Promise<void> {
  if (!(await exists(env, location))) return;
  await withLock(env, location, () => destroyStore(env, location));
  // Files that do not belong to the database stay. If another process has taken the lock in the meantime, `LOCK` is not
  // empty, and it stays as well.
  if ((await env.fs.readDirectory(location)).some((name) => name !== 'LOCK')) return;
  try {
    await env.fs.removeDirectory(`${location}/LOCK`);
    await env.fs.removeDirectory(location);
  } catch (error) {
    if (!(error instanceof FsError && error.code === 'not-empty')) throw error;
  }
}

export async function repair(env: Env, location: string): Promise<RepairReport> {
  return withLock(env, location, () => repairStore(env, location));
}

async function withLock<T>(env: Env, location: string, work: () => Promise<T>): Promise<T> {
  const lock = await env.fs.lock(`${location}/LOCK`).catch((error: unknown) => {
    throw asLevelError(error);
  });
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

async function exists({ fs }: Env, location: string): Promise<boolean> {
  try {
    await fs.readDirectory(location);
    return true;
  } catch (error) {
    if (error instanceof FsError && error.code === 'not-found') return false;
    throw error;
  }
}

/** Maps a lock conflict to the Level ecosystem's `LEVEL_LOCKED` code. Other errors are returned unchanged. */
export function asLevelError(error: unknown): unknown {
  if (!(error instanceof FsError) || error.code !== 'locked') return error;
  return Object.assign(new Error(error.message, { cause: error }), { code: 'LEVEL_LOCKED' });
}
