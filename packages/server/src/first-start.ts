// The first start of a sole member that has a backup target. If the target holds a backup, the member's store was lost, or its
// host has no lasting disk. The member then restores that backup if it was told to, and otherwise refuses to start.
//
// From before the restore's first write until after VERSION, the file RESTORING marks the directory. A start that finds it
// without VERSION either restores again or is refused (`data-dir/storage/storage.ts`).
import { encodeRevisionTimes } from './api/tasks/revision-times.ts';
import { StagedStore } from './auto-membership/staged-store.ts';
import type { BackupSettings } from './common/backup-target.ts';
import { OWN_RESTORE, hasMarker, writeMarker } from './common/data-files.ts';
import { ServerError, messageIn } from './common/errors.ts';
import { asServerError, hasStartedBefore, openDataDirectory } from './data-dir/data-directory.ts';
import { bootstrapOf } from './data-dir/identity.ts';
import { install } from './data-dir/install.ts';
import { Archive, callTimeoutMs } from './operations/backup/archive.ts';
import { checkNoEarlierBackup, hasEarlierBackup } from './operations/backup/check-target.ts';
import { type RestorePlan, planRestore } from './operations/backup/restore-plan.ts';
import { type Timeline, highestRevision, listTimelines } from './operations/backup/timelines.ts';
import type { StartOptions } from './running-server.ts';
import type { Wording } from './common/terms.ts';

/** Resolves when the member may open its data directory. Throws `ServerError`. */
export async function prepareFirstStart(options: StartOptions, backup: BackupSettings): Promise<void> {
  const { env, config } = options;
  const { dataDirectory, configuredPaths } = config;
  // The member has given up its data in order to rejoin a cluster that it has since become part of.
  if (await hasMarker(env.fs, dataDirectory, 'REBORN')) return;
  try {
    if (backup.restores !== true) {
      const ways: Wording = (terms) =>
        `mount its volume, or restore it with ${terms.backupRestore} or with "distrokv restore ${backup.place.title} --data-dir ${dataDirectory}"`;
      await checkNoEarlierBackup(env, backup, dataDirectory, ways);
    } else if (await hasEarlierBackup(env, backup, dataDirectory)) await restore(options, backup);
  } catch (error) {
    // Another process may have created the store and its backup meanwhile.
    if (!(await hasStartedBefore(env.fs, dataDirectory, configuredPaths))) throw error;
  }
}

async function restore(options: StartOptions, { place, keys }: BackupSettings): Promise<void> {
  const { env, config, logger } = options;
  const { dataDirectory, walDirectory, configuredPaths } = config;
  const failure = (cause: unknown): never => {
    const advice = `if starting again does not help, use "distrokv restore", which has flags for that`;
    throw new ServerError('invalid-config', (terms) => `cannot restore the backup: ${messageIn(terms, cause)}; ${advice}`, { cause });
  };
  const archive = new Archive(place, { env, keys, timeoutMs: callTimeoutMs(place) });
  const { plan, timelines } = await planLatest(archive).catch(failure);
  const directory = await openDataDirectory(env.fs, dataDirectory, { walDirectory, configuredPaths, onWait: (text) => logger.info(text) });
  try {
    if (directory.initialized) return;
    logger.info('the data directory is empty: restoring the backup', { from: place.title, timeline: plan.cluster });
    await writeMarker(env.fs, dataDirectory, 'RESTORING', OWN_RESTORE);
    const staged = new StagedStore(options);
    const lineage = await staged.restore({ place: archive, plan, onProgress: () => Promise.resolve() }).catch(failure);
    const { identity, members } = bootstrapOf(config);
    const store = await staged.initialize(members, { lineage, backupEnd: { ...plan.end, revision: highestRevision(timelines) } });
    await staged.discard();
    const markers = { REVISION_TIMES: revisionTimesOf(plan.cluster, timelines, env.clock.wallMs()) };
    await install({ env, dataDirectory, store, markers, replaces: 'cluster', log: { identity }, keepsOldDataFor: 'operator' });
    logger.warn('restored the store from its backup; later writes are lost', { revision: plan.end.revision });
  } catch (error) {
    throw asServerError(error, dataDirectory);
  } finally {
    await directory.release();
  }
}

async function planLatest(archive: Archive): Promise<{ readonly plan: RestorePlan; readonly timelines: readonly Timeline[] }> {
  const plan = await planRestore(archive, {});
  const timelines = await listTimelines(archive);
  const members = timelines.find(({ id }) => id === plan.cluster)?.head?.members ?? [];
  // The others may still be running, and a restore would split the cluster.
  if (members.length > 1)
    throw new Error(`${archive.title} belongs to a cluster of ${members.length} members, which this one should rejoin`);
  return { plan, timelines };
}

/**
 * Dates the restored history by the base backups that it has passed through. Otherwise a store whose runs are all shorter than
 * the retention of its history would never compact that.
 */
function revisionTimesOf(id: string, timelines: readonly Timeline[], wallMs: number): string {
  const lineage = new Map([[id, Infinity]]);
  const bases = [];
  for (const [ancestor, lastIndex] of lineage) {
    const timeline = timelines.find((each) => each.id === ancestor);
    bases.unshift(...(timeline?.bases.filter(({ index }) => index <= lastIndex) ?? []));
    if (timeline?.head?.parent) lineage.set(timeline.head.parent.id, timeline.head.parent.index);
  }
  return encodeRevisionTimes(
    wallMs,
    bases.map(({ timeMs, revision }) => ({ ageMs: Math.max(0, wallMs - timeMs), revision })),
  );
}
