// Finds out at startup whether the file system has hard links. Without them a member serves, but cannot make a
// checkpoint, and nobody would notice until a snapshot is needed.
import { type FileSystem, FsError } from '@distrokv/env';
import { dataPath } from '../common/files/data-files.ts';
import { isLinkRefused, removeIfExists } from '../common/files/files.ts';
import { MANIFEST } from './staging.ts';

/** Returns the problem to report, if there is one. The directory must have a store. */
export async function probeHardLinks(fs: FileSystem, dataDirectory: string): Promise<string | undefined> {
  const probe = dataPath(dataDirectory, 'link.tmp');
  await removeIfExists(fs, probe);
  try {
    await fs.link(`${dataPath(dataDirectory, 'db')}/${MANIFEST}`, probe);
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    if (!isLinkRefused(error)) return undefined;
    return `the file system of ${dataDirectory} has no hard links (${error.message}), so snapshots, backups, repairs and catching up a peer will fail: move the data directory to one that has them`;
  }
  await fs.removeFile(probe);
  return undefined;
}
