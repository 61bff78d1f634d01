// Resolves the directory argument of the `lsm` commands.
import { type FileSystem, diskFailureOf } from '@distrokv/env';

/**
 * Returns the store inside `directory` if that is a member's data directory, the path that operators usually know.
 * Otherwise returns `directory` itself.
 */
export async function storeDirectory(fs: FileSystem, directory: string): Promise<string> {
  const names = await namesIn(fs, directory);
  // Any one of these may be what is lost.
  const isMember = ['VERSION', 'db', 'raft'].filter((name) => names.includes(name)).length >= 2;
  return isMember ? `${directory.replace(/\/+$/, '')}/db` : directory;
}

/** The command reports a missing directory when it opens the store. A failure of the disk must not pass for one. */
export function namesIn(fs: FileSystem, directory: string): Promise<string[]> {
  return fs.readDirectory(directory).catch((error: unknown) => {
    if (diskFailureOf(error) !== undefined) throw error;
    return [];
  });
}
