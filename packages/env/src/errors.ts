// File system errors. Both implementations create them here, so that a failure has the same message on a real disk and
// in memory.
import { CodedError, type CodedErrorOptions, shareAcrossBundles } from '@distrokv/base';

/** The kind of failure. `os` covers every operating system error that has no code of its own. */
export type FsErrorCode =
  | 'not-found'
  | 'exists'
  | 'no-space'
  | 'io'
  | 'too-many-files'
  | 'permission'
  | 'not-a-directory'
  | 'not-empty'
  | 'other-file-system'
  | 'locked'
  | 'lock-lost'
  | 'closed'
  | 'unsupported'
  | 'os';

/** A failed file operation. Branch on `code`. `path` is the affected file, which the message also names. */
export class FsError extends CodedError<FsErrorCode> {
  static {
    shareAcrossBundles(this, 'FsError');
  }

  readonly path: string;

  constructor(code: FsErrorCode, path: string, message: string, options: CodedErrorOptions = {}) {
    super(code, message, options);
    this.path = path;
  }
}

/** The default reason for each code. For `os`, callers normally pass the operating system's own message instead. */
const reasons: Readonly<Record<FsErrorCode, string>> = {
  'not-found': 'no such file or directory',
  exists: 'file already exists',
  'no-space': 'no space left on device',
  io: 'input/output error',
  'too-many-files': 'too many open files',
  permission: 'permission denied',
  'not-a-directory': 'not a directory',
  'not-empty': 'directory not empty',
  'other-file-system': 'source and target are on different file systems',
  locked: 'already locked',
  'lock-lost': 'the directory lock was taken over by another process or removed',
  closed: 'file is closed',
  unsupported: 'operation not supported by the file system',
  os: 'operating system error',
};

/** Creates an FsError with the one-line message `cannot <verb> <path>: <reason>`. */
export function fsError(code: FsErrorCode, verb: string, path: string, reason: string = reasons[code], cause?: unknown): FsError {
  return new FsError(code, path, `cannot ${verb} ${path}: ${reason}`, { cause });
}

const remedies: Partial<Record<FsErrorCode, string>> = {
  'no-space': 'free space on that disk, and try again',
  io: "check the disk and the kernel's log, and try again",
  'too-many-files': 'raise the limit of open files ("ulimit -n"), and try again',
};

/** Returns the failure of the disk or the host that has caused `error`, if one has. It says nothing about the files. */
export function diskFailureOf(error: unknown): FsError | undefined {
  if (error instanceof FsError && error.code in remedies) return error;
  return error instanceof Error ? diskFailureOf(error.cause) : undefined;
}

/** Appends the operator's next step to the `message` of an error that a disk failure has caused, unless an inner layer has. */
export function withDiskRemedy(message: string, error: unknown): string {
  const failure = diskFailureOf(error);
  const remedy = failure && remedies[failure.code];
  return remedy === undefined || message.includes(remedy) ? message : `${message}; ${remedy}`;
}
