// Writes a base backup to a directory on a low-priority worker thread, to protect the latency of client writes.
import { type FileSystem, resolveWorkerEntry } from '@distrokv/env';
import { runInThread } from '../../../common/scheduling/threads.ts';
import type { BaseBackupJob } from '../target/base-backup.ts';

export interface DirectoryBackupJob extends BaseBackupJob {
  readonly folder: string;
  readonly keys: readonly Uint8Array[] | undefined;
  /** Memory that both threads share. Once its only element is not 0, the rate limit is lifted. */
  readonly hurry: Int32Array;
}

/** Runs `writeBaseBackup` on a worker thread. Returns undefined if the worker's entry file is not available. */
export function writeOnThread(
  fs: FileSystem,
  job: Omit<DirectoryBackupJob, 'hurry'>,
  signal: AbortSignal,
  hurried: Promise<void>,
): Promise<number> | undefined {
  const entry = resolveWorkerEntry('backup-worker.js', import.meta.url);
  const hurry = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  void hurried.then(() => Atomics.store(hurry, 0, 1));
  return entry && runInThread(fs, entry, { ...job, hurry }, signal);
}
