// The staging directory, `snapshot.in`, in which every new store is built or received, and checked, before it is
// installed. It is inside the data directory, so its files can be hard-linked to and from `db/`.
import type { FileSystem } from '@distrokv/env';
import { isStoreFile } from '@distrokv/lsm';
import { dataPath } from '../common/files/data-files.ts';
import { linkOrCopy, listDirectory, readUnlessBadSector, removeTree } from '../common/files/files.ts';

/** The file in the staging directory that identifies a Raft snapshot, so that its transfer can resume. */
export const ID_FILE = 'ID';
export const MANIFEST = 'manifest';
const MAX_MANIFEST_BYTES = 1 << 30;

export function stagingDirectory(dataDirectory: string): string {
  return dataPath(dataDirectory, 'snapshot.in');
}

export function stagedStore(dataDirectory: string): string {
  return dataPath(stagingDirectory(dataDirectory), 'db');
}

/** Removes whatever is staged, unless its installation has been committed. */
export async function discardStaging(fs: FileSystem, dataDirectory: string): Promise<void> {
  if ((await fs.sizeOf(dataPath(dataDirectory, 'INSTALL'))) === undefined) await removeTree(fs, stagingDirectory(dataDirectory));
}

/** Returns undefined if the store's manifest has a bad sector. */
export function readManifestFile(fs: FileSystem, store: string): Promise<Uint8Array | undefined> {
  return readUnlessBadSector(fs, `${store}/${MANIFEST}`, MAX_MANIFEST_BYTES);
}

/**
 * Clones a store. SSTables and value files are immutable, so they are hard-linked. The manifest is copied, unless it
 * cannot be read: the clone then lacks it, as the original effectively does.
 */
export async function cloneStore(fs: FileSystem, from: string, to: string): Promise<void> {
  await removeTree(fs, to);
  await fs.makeDirectory(to);
  for (const name of (await listDirectory(fs, from)).filter(isStoreFile)) {
    if (/\.(sst|val)$/.test(name)) await linkOrCopy(fs, `${from}/${name}`, `${to}/${name}`);
    if (name !== MANIFEST) continue;
    const bytes = await readManifestFile(fs, from);
    if (bytes === undefined) continue;
    const file = await fs.open(`${to}/${name}`, 'create');
    try {
      await file.write(bytes, 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}
