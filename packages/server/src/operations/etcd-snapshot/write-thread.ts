// Writes an etcd snapshot on a dedicated worker thread, which exits afterward.
import { type FileSystem, resolveWorkerEntry } from '@distrokv/env';
import { runInThread } from '../../common/scheduling/threads.ts';
import type { WriteEtcdSnapshotOptions } from './write.ts';

export type SnapshotJob = Pick<WriteEtcdSnapshotOptions, 'checkpoint' | 'path' | 'sortBytes'>;

/**
 * Resolves to the size of the snapshot in bytes. If `signal` aborts, the thread is stopped and the caller must remove
 * the partial files. Returns undefined if the worker's entry file is not available.
 */
export function writeOnThread(fs: FileSystem, paths: SnapshotJob, signal: AbortSignal): Promise<number> | undefined {
  const entry = resolveWorkerEntry('write-worker.js', import.meta.url);
  return entry && runInThread(fs, entry, paths, signal);
}
