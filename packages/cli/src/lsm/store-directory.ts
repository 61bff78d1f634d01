// Resolves the directory argument of the `lsm` commands.
import { type FileSystem, diskFailureOf } from '@distrokv/env';

/**
 * Returns the store inside `directory` if that is a member's data directory, the path that operators usually know.
 * Otherwise returns `directory` itself.
 */
export async function storeDirectory(fs: FileSystem, directory: string): Promise<string> {
  const names = await namesIn(fs, directory);
  // A member's data directory has all three entries. Two are enough, because these commands also run on one that has lost an entry.
  const isMember = ['VERSION', 'db', 'raft'].filter((name) => names.includes(name)).length >= 2;
  return isMember ? `${directory.replace(/\/+$/, '')}/db` : directory;
}

/**
 * Lists a directory. A missing directory counts as empty, because the command reports that later, when it opens the store. A disk
 * failure is thrown, so that it is not mistaken for a missing directory.
 */
export function namesIn(fs: FileSystem, directory: string): Promise<string[]> {
  return fs.readDirectory(directory).catch((error: unknown) => {
    if (diskFailureOf(error) !== undefined) throw error;
    return [];
  });
}
