// Classifies disk failures as transient or fatal. Running out of disk space or file descriptors is transient, and the
// operation can be retried. Everything else is fatal, above all a failed fsync: the kernel may have dropped the dirty
// pages and cleared the error, so a later successful fsync proves nothing (Rebello et al., ATC 2020).
import { messageOf } from '@distrokv/base';
import { type File, type FileSystem, FsError } from '@distrokv/env';
import { LsmError } from './errors.ts';

/** Syncs the file. Any failure is rethrown as LsmError `failed`. */
export async function syncOrFail(file: File): Promise<void> {
  try {
    await file.sync();
  } catch (error) {
    throw syncFailed(file, error);
  }
}

export function syncFailed({ path }: File, cause: unknown): LsmError {
  return new LsmError('failed', `fsync of ${path} failed, so its contents are unknown: ${messageOf(cause)}`, { cause });
}

/**
 * Like `syncOrFail`, for a directory. FsError `too-many-files` passes through as transient, because the directory could
 * not be opened and no sync was attempted.
 */
export async function syncDirectoryOrFail(fs: FileSystem, directory: string): Promise<void> {
  try {
    await fs.syncDirectory(directory);
  } catch (error) {
    if (error instanceof FsError && error.code === 'too-many-files') throw error;
    throw new LsmError('failed', `fsync of directory ${directory} failed, so its entries are unknown: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** Returns whether a retry of the failed operation may succeed. */
export function isTransient(error: unknown): error is FsError | LsmError {
  return (error instanceof FsError || error instanceof LsmError) && (error.code === 'no-space' || error.code === 'too-many-files');
}
