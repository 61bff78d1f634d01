// The first start of a sole member that has a backup target. If the target holds a backup, the member's store was lost, or its
// volume is not mounted. The member then refuses to start, unless it was told to restore itself (`restoring-start.ts`).
import type { BackupSettings } from './common/files/backup-target.ts';
import { hasMarker } from './common/files/data-files.ts';
import { hasStartedBefore } from './data-dir/data-directory.ts';
import { checkNoEarlierBackup } from './operations/backup/shipping/check-target.ts';
import type { StartOptions } from './running-server.ts';
import type { Wording } from './common/terms.ts';

/** Resolves when the member may create its store. Throws `ServerError`. */
export async function checkFirstBackup(options: StartOptions, backup: BackupSettings): Promise<void> {
  const { dataDirectory } = options.config;
  const ways: Wording = (terms) =>
    `mount its volume, or restore it with ${terms.backupRestore} or with "distrokv restore ${backup.place.title} --data-dir ${dataDirectory}"`;
  await beforeFirstStart(options, () => checkNoEarlierBackup(options.env, backup, dataDirectory, ways));
}

/** Runs `prepare`, unless the directory is only seemingly new. */
export async function beforeFirstStart<T>({ env, config }: StartOptions, prepare: () => Promise<T>): Promise<T | undefined> {
  const { dataDirectory, configuredPaths } = config;
  // The member has given up its data in order to rejoin a cluster that it has since become part of.
  if (await hasMarker(env.fs, dataDirectory, 'REBORN')) return undefined;
  try {
    return await prepare();
  } catch (error) {
    // Another process may have created the store and its backup meanwhile.
    if (!(await hasStartedBefore(env.fs, dataDirectory, configuredPaths))) throw error;
    return undefined;
  }
}
