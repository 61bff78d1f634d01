// Translates errors from node:fs into FsError. Callers branch on `code`, and the original error is kept as the cause.
import { codeOf, messageOf } from '@distrokv/base';
import { type FsError, type FsErrorCode, fsError } from '../errors.ts';

const codes: Readonly<Record<string, FsErrorCode>> = {
  ENOENT: 'not-found',
  EEXIST: 'exists',
  ENOSPC: 'no-space',
  EDQUOT: 'no-space',
  EIO: 'io',
  EMFILE: 'too-many-files',
  ENFILE: 'too-many-files',
  EACCES: 'permission',
  EPERM: 'permission',
  EROFS: 'permission',
  ENOTDIR: 'not-a-directory',
  ENOTEMPTY: 'not-empty',
  EXDEV: 'other-file-system',
  EBADF: 'closed',
};

/** Returns whether `thrown` is a system error with the given errno code. */
export function isErrno(thrown: unknown, errno: string): boolean {
  return codeOf(thrown) === errno;
}

/**
 * Returns whether a node:fs call failed because its path does not exist. A network file system may report `ESTALE` if
 * another machine removed the file.
 */
export function isMissing(thrown: unknown): boolean {
  return isErrno(thrown, 'ENOENT') || isErrno(thrown, 'ESTALE');
}

/** Converts an error from node:fs into an FsError. `verb` and `path` describe the failed operation. */
export function fromNode(thrown: unknown, verb: string, path: string): FsError {
  const code = codes[codeOf(thrown)] ?? 'os';
  if (isErrno(thrown, 'EROFS')) return fsError(code, verb, path, 'read-only file system: mount the volume read-write', thrown);
  // In a container or a service, the operator has not chosen the user, and cannot tell otherwise who needs the access.
  const user = isErrno(thrown, 'EACCES') ? process.geteuid?.() : undefined;
  if (user !== undefined) return fsError(code, verb, path, `permission denied for user ID ${user}`, thrown);
  return fsError(code, verb, path, code === 'os' ? messageOf(thrown) : undefined, thrown);
}

/** Awaits a node:fs call and converts its failure into an FsError. */
export async function withFsError<T>(call: Promise<T>, verb: string, path: string): Promise<T> {
  try {
    return await call;
  } catch (thrown) {
    throw fromNode(thrown, verb, path);
  }
}
