// File helpers on top of `FileSystem`: atomic writes, recursive links and removals, and large I/O that does not delay
// the syncs of the Raft log.
import { fromUtf8, messageOf, utf8 } from '@distrokv/base';
import { type File, type FileSystem, FsError, type Logger, type Timers, diskFailureOf } from '@distrokv/env';
import { copyFile } from '@distrokv/log-file';

const DISK_FULL_RETRY_MS = 500;
const READ_ATTEMPTS = 3;
/**
 * A growing file is synced each time it gains this many bytes, because a backlog of dirty pages slows down the next
 * sync of the Raft log.
 */
const SYNC_BYTES = 1 << 20;
const TRUNCATE_STEP_BYTES = 4 << 20;

/** Returns the names in a directory, or an empty list if it does not exist. */
export async function listDirectory(fs: FileSystem, directory: string): Promise<string[]> {
  try {
    return await fs.readDirectory(directory);
  } catch (error) {
    if (error instanceof FsError && error.code === 'not-found') return [];
    throw error;
  }
}

/** Selects the entries of a directory, but not those of its subdirectories. */
type NameFilter = (name: string) => boolean;

const everyName: NameFilter = () => true;

/** Recursively removes the contents of a directory, if it exists. */
export async function emptyDirectory(fs: FileSystem, directory: string, includes: NameFilter = everyName): Promise<void> {
  for (const name of (await listDirectory(fs, directory)).filter(includes)) {
    const path = `${directory}/${name}`;
    try {
      await fs.removeFile(path);
    } catch (error) {
      if ((await fs.sizeOf(path)) !== undefined && !(await isDirectory(fs, path))) throw error;
      await removeTree(fs, path);
    }
  }
}

/** Recursively removes a directory, if it exists. It stays if it has entries that `includes` rejects. */
export async function removeTree(fs: FileSystem, directory: string, includes: NameFilter = everyName): Promise<void> {
  await emptyDirectory(fs, directory, includes);
  try {
    await fs.removeDirectory(directory);
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    // The path is a symbolic link to a directory, so remove the link.
    if (error.code === 'not-a-directory') await fs.removeFile(directory);
    else if (error.code !== 'not-found' && (error.code !== 'not-empty' || includes === everyName)) throw error;
  }
}

/**
 * Removes a temporary checkpoint, and only logs a failure. On Windows a removed file can keep its name for as long as
 * it is open, for example in a virus scanner, and its directory cannot be removed until then.
 */
export async function discardCheckpoint(fs: FileSystem, logger: Logger, directory: string): Promise<void> {
  try {
    await removeTree(fs, directory);
  } catch (error) {
    logger.warn('failed to remove a temporary checkpoint; will retry on the next start', { reason: messageOf(error) });
  }
}

/** Whether a failed `link` means that the file system has no hard links. Each kind reports that in its own way. */
export function isLinkRefused({ code }: FsError): boolean {
  return code === 'unsupported' || code === 'permission' || code === 'os';
}

/** Creates a hard link. Where that is impossible it falls back to a copy, which appears atomically. */
export async function linkOrCopy(fs: FileSystem, existing: string, path: string): Promise<void> {
  try {
    await fs.link(existing, path);
  } catch (error) {
    if (!(error instanceof FsError) || (error.code !== 'other-file-system' && !isLinkRefused(error))) throw error;
    await copyFile(fs, existing, path);
  }
}

/** Recursively hard-links (or copies) the contents of `from` into `to`, which is created. */
export async function linkTree(fs: FileSystem, from: string, to: string, includes: NameFilter = everyName): Promise<void> {
  await fs.makeDirectory(to);
  for (const name of (await listDirectory(fs, from)).filter(includes)) {
    if (await isDirectory(fs, `${from}/${name}`)) await linkTree(fs, `${from}/${name}`, `${to}/${name}`);
    else await linkOrCopy(fs, `${from}/${name}`, `${to}/${name}`);
  }
  await fs.syncDirectory(to);
}

/** Also returns false for a directory that may not be read. A failure of the disk says nothing, and is thrown. */
export async function isDirectory(fs: FileSystem, path: string): Promise<boolean> {
  try {
    await fs.readDirectory(path);
    return true;
  } catch (error) {
    if (diskFailureOf(error)) throw error;
    return false;
  }
}

/** Reads a whole file, or returns undefined if it has a bad sector: its reads keep failing, while the disk responds. */
export async function readUnlessBadSector(fs: FileSystem, path: string, maxBytes: number): Promise<Uint8Array | undefined> {
  for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++)
    try {
      return await fs.readFile(path, maxBytes);
    } catch (error) {
      if (!(error instanceof FsError) || error.code !== 'io') throw error;
    }
  await fs.sizeOf(path);
  return undefined;
}

/** Decodes a text file of a data directory. Git converts its line endings to CRLF if it checks it out on Windows. */
export function textOf(bytes: Uint8Array): string {
  return fromUtf8(bytes).replaceAll('\r\n', '\n');
}

export async function removeIfExists(fs: FileSystem, path: string): Promise<void> {
  if ((await fs.sizeOf(path)) !== undefined) await fs.removeFile(path);
}

/**
 * Appends to a file that may grow large, and syncs every `SYNC_BYTES` to limit the impact on other users of the disk.
 */
export async function append(file: File, bytes: Uint8Array): Promise<void> {
  const size = file.size();
  await file.write(bytes, size);
  if (Math.floor(size / SYNC_BYTES) < Math.floor(file.size() / SYNC_BYTES)) await file.sync();
}

/**
 * Removes a file that may be large. It must have no other hard link, because it is first truncated in steps: freeing
 * gigabytes at once would delay the next sync of the Raft log.
 */
export async function removeGradually(fs: FileSystem, path: string): Promise<void> {
  const file = await fs.open(path, 'write');
  try {
    while (file.size() > 0) {
      await file.truncate(Math.max(0, file.size() - TRUNCATE_STEP_BYTES));
      await file.sync();
    }
  } finally {
    await file.close();
  }
  await fs.removeFile(path);
}

/** Writes a file atomically and durably, through a temporary file and a rename. */
export async function writeFileAtomically(
  fs: FileSystem,
  directory: string,
  name: string,
  contents: string | Uint8Array,
  temporaryName: string = `${name}.tmp`,
): Promise<void> {
  const temporary = `${directory}/${temporaryName}`;
  await removeIfExists(fs, temporary);
  const file = await fs.open(temporary, 'create');
  try {
    const bytes = typeof contents === 'string' ? utf8(contents) : contents;
    for (let offset = 0; offset < bytes.length; offset += SYNC_BYTES) await append(file, bytes.subarray(offset, offset + SYNC_BYTES));
    await file.sync();
  } finally {
    await file.close();
  }
  await fs.rename(temporary, `${directory}/${name}`);
  await fs.syncDirectory(directory);
}

/**
 * Retries `write` for as long as it fails because the disk is full. Rethrows any other error, and also the disk-full
 * error once `shouldStop` returns true.
 */
export async function retryWhileDiskFull(timers: Timers, shouldStop: () => boolean, write: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!(error instanceof FsError) || error.code !== 'no-space' || shouldStop()) throw error;
    }
    await timers.sleep(DISK_FULL_RETRY_MS);
  }
}
