// Deletes a store's files, and leaves unrelated files in its directory alone.
import type { Env } from '@distrokv/env';
import { rejectForeignDirectory } from '../log/foreign-directory.ts';
import { MANIFEST, isStoreFile } from '../file-names.ts';

/**
 * Deletes the files of the closed store in `directory`. The caller must hold the store's lock. The directory itself,
 * the lock and unrelated files are kept. The manifest is deleted last, so an interrupted call can be repeated.
 *
 * @throws {@link LsmError} `invalid` if the directory holds a different kind of database.
 * @throws {@link FsError} if the file system fails.
 * @example
 * ```ts
 * import { createNodeEnv, destroyStore } from 'distrokv/lsm';
 *
 * const env = createNodeEnv();
 * const lock = await env.fs.lock('./data/LOCK');
 * await destroyStore(env, './data').finally(() => lock.release());
 * ```
 */
export async function destroyStore(env: Env, directory: string): Promise<void> {
  await rejectForeignDirectory(env.fs, directory);
  const storeFiles = (await env.fs.readDirectory(directory)).filter(isStoreFile);
  for (const name of [...storeFiles.filter((each) => each !== MANIFEST), ...storeFiles.filter((each) => each === MANIFEST)])
    await env.fs.removeFile(`${directory}/${name}`);
  await env.fs.syncDirectory(directory);
}
