// Entry point of the worker thread that writes a base backup to a directory.
import { FileWatch, Pacer, createNodeEnv, lowerThreadPriority } from '@distrokv/env';
import { NICE_INCREMENT, serveRequests } from '../../../common/scheduling/thread-entry.ts';
import { Archive } from '../target/archive.ts';
import { BACKUP_BYTES_PER_SECOND, writeBaseBackup } from '../target/base-backup.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';
import type { DirectoryBackupJob } from './base-backup-thread.ts';

lowerThreadPriority(NICE_INCREMENT);
const watch = FileWatch.of(createNodeEnv());
const { env } = watch;

serveRequests(({ folder, keys, hurry, ...job }: DirectoryBackupJob) => {
  const pacer = new Pacer(env, BACKUP_BYTES_PER_SECOND);
  const spend = (bytes: number): Promise<void> => (Atomics.load(hurry, 0) === 0 ? pacer.spend(bytes) : Promise.resolve());
  return writeBaseBackup(env, new Archive(new DirectoryBackupTarget(env, folder), { env, keys }), { spend }, job);
}, watch);
