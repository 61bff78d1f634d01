// Implements `--wal-dir`, which puts the Raft log in a separate directory, typically on another disk. `raft` in the
// data directory becomes a link to `raft` in that directory, so other code finds the log at its usual path and later
// starts do not need the flag.
import type { FileLock, FileSystem, LockOptions } from '@distrokv/env';
import { dataPath } from '../common/files/data-files.ts';
import { ServerError } from '../common/errors.ts';
import { isDirectory, listDirectory } from '../common/files/files.ts';
import { fenceSegments, isLogFile } from '../consensus/raft-log/recovery.ts';
import { listContents, withoutConfigured } from './foreign-files.ts';

export interface WalDirectory {
  readonly path: string;
  readonly lock: FileLock;
}

/**
 * Locks the separate log directory, if there is one. `requested` takes effect only if no log exists yet. Throws
 * `ServerError` with code `foreign-data` if the requested directory is not empty, or `corrupt` if the linked log is
 * missing.
 */
export async function openWalDirectory(
  fs: FileSystem,
  dataDirectory: string,
  requested: string | undefined,
  options: LockOptions,
  configuredPaths?: readonly string[],
): Promise<WalDirectory | undefined> {
  const raft = dataPath(dataDirectory, 'raft');
  const linkTarget = await fs.linkedDirectory?.(raft);
  if (linkTarget !== undefined && !(await isDirectory(fs, linkTarget)))
    throw new ServerError('corrupt', `${linkTarget}: the Raft log of ${dataDirectory} is missing: mount its disk; nothing was changed`);
  // An existing link overrides the flag. It points to `raft` inside the WAL directory.
  const path = linkTarget === undefined ? requested : linkTarget.replace(/[/\\]raft$/, '');
  // A log that already exists in the data directory stays there.
  if (path === undefined || (linkTarget === undefined && (await isDirectory(fs, raft)))) return undefined;
  await fs.makeDirectory(path);
  const lock = await fs.lock(`${path}/LOCK`, { ...options, onTakeover: () => fenceSegments(fs, raft) });
  try {
    if (linkTarget === undefined) await linkLogDirectory(fs, path, raft, configuredPaths);
    return { path, lock };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function linkLogDirectory(fs: FileSystem, path: string, raft: string, configuredPaths?: readonly string[]): Promise<void> {
  if (fs.linkDirectory === undefined)
    throw new ServerError('invalid-config', 'wal-dir: this file system does not support links to directories');
  const log = `${path}/raft`;
  const others = (await withoutConfigured(fs, path, await listContents(fs, path), configuredPaths)).filter(
    (name) => !['LOCK', 'raft'].includes(name),
  );
  if (others.length > 0 || (await listDirectory(fs, log)).some(isLogFile))
    throw new ServerError('foreign-data', `wal-dir: ${path} is not empty; nothing was changed: choose an empty directory`);
  await fs.makeDirectory(log);
  await fs.linkDirectory(log, raft);
  await fs.syncDirectory(raft.replace(/\/raft$/, ''));
}
