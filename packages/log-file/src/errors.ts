// The error classes and codes that log files and the storage engine share.
import { CodedError, shareAcrossBundles } from '@distrokv/base';

/**
 * The `code` of an `LsmError`:
 * - `corrupt`: bytes on disk differ from what the engine wrote. A `CorruptError` gives the location and the remedy.
 * - `newer-format`: a file has a format that this release cannot read, because a later release wrote it or because it
 *   predates the first published release. Nothing was modified.
 * - `no-space`: the disk is full. The write was not applied and can be retried once space is free.
 * - `too-many-files`: the process or the host has run out of file descriptors. The write was not applied and can be
 *   retried later.
 * - `failed`: an earlier sync or background task failed. The engine rejects writes and should be closed.
 * - `closed`: the engine is closed.
 * - `compacted`: the read asked for a version below the keyspace's retention watermark.
 * - `invalid`: an argument or a call was invalid.
 */
export type LsmErrorCode = 'corrupt' | 'newer-format' | 'no-space' | 'too-many-files' | 'failed' | 'closed' | 'compacted' | 'invalid';

/**
 * An error from the storage engine or a log file. Branch on `code` (see `LsmErrorCode`), not on the message.
 *
 * @example
 * ```ts
 * import { LsmError, open } from 'distrokv/lsm';
 *
 * try {
 *   const engine = await open('./data');
 *   await engine.close();
 * } catch (error) {
 *   if (error instanceof LsmError && error.code === 'corrupt') console.error(error.message);
 *   else throw error;
 * }
 * ```
 */
export class LsmError extends CodedError<LsmErrorCode> {
  static {
    shareAcrossBundles(this, 'LsmError');
  }
}

/** The remedy that is shown to an operator who has corrupt files. */
export const REPAIR_ADVICE: string =
  'in a cluster, remove this member and add it again; otherwise restore a backup, or repair the store (distrokv lsm repair, repairStore), which keeps intact data and discards the rest';

/** An `LsmError` with code `corrupt` that identifies the file and the position of the corruption. */
export class CorruptError extends LsmError {
  static {
    shareAcrossBundles(this, 'CorruptError');
  }

  /** The path of the corrupt file. */
  readonly path: string;
  /** The byte offset in the file at which the corruption was detected. */
  readonly offset: number;
  /** Describes the check that failed, such as a checksum mismatch. */
  readonly what: string;
  /** Describes how an operator can recover. */
  readonly advice: string = REPAIR_ADVICE;

  constructor(path: string, offset: number, what: string) {
    super('corrupt', `${path} is corrupt at byte ${offset}: ${what}`);
    this.path = path;
    this.offset = offset;
    this.what = what;
  }
}

export function corrupt(path: string, offset: number, what: string): CorruptError {
  return new CorruptError(path, offset, what);
}
