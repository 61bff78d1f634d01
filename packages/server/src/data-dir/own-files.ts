// Removes and links the files of a store or a Raft log, and leaves whatever other programs have put beside them.
import type { FileSystem } from '@distrokv/env';
import { isStoreFile } from '@distrokv/lsm';
import { dataPath } from '../common/files/data-files.ts';
import { emptyDirectory, linkTree, removeTree } from '../common/files/files.ts';
import { isLogFile } from '../consensus/raft-log/recovery.ts';

type Part = 'db' | 'raft';

/** A repair by the storage engine leaves the originals here. Its directory LOCK is no part of the store, and stays. */
const LOST_DIRECTORY = 'lost';

export const IS_OWN_FILE: Readonly<Record<Part, (name: string) => boolean>> = {
  db: (name) => isStoreFile(name) || name === LOST_DIRECTORY,
  raft: isLogFile,
};

export function clearPart(fs: FileSystem, dataDirectory: string, part: Part): Promise<void> {
  return emptyDirectory(fs, dataPath(dataDirectory, part), IS_OWN_FILE[part]);
}

/** Also removes the directory, unless other files remain in it. */
export function removePart(fs: FileSystem, dataDirectory: string, part: Part): Promise<void> {
  return removeTree(fs, dataPath(dataDirectory, part), IS_OWN_FILE[part]);
}

/** `from` and `to` both have the layout of a data directory. */
export function linkPart(fs: FileSystem, from: string, to: string, part: Part, except: readonly string[] = []): Promise<void> {
  return linkTree(fs, dataPath(from, part), dataPath(to, part), (name) => IS_OWN_FILE[part](name) && !except.includes(name));
}
