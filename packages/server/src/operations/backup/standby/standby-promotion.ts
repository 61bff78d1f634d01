// Promotes a warm standby to a member of a new cluster, using only its data directory.
import type { Env } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import type { NewMemberOptions } from '../../../data-dir/new-member.ts';
import { endStandby } from '../../../data-dir/data-directory.ts';
import { checkNotMigration } from '../../../data-dir/foreign-files.ts';
import type { RestoredBackup } from '../restore/point-in-time-restore.ts';
import { inspectStandby, knownShortfall, withStandbyDirectory } from './standby-directory.ts';

/** Options for {@link promoteStandby}. */
export interface PromoteOptions {
  readonly env: Env;
  readonly dataDirectory: string;
  /** Returns the settings of the new member, given those with which the standby last ran, if it recorded them. */
  readonly settingsOf: (recorded: Omit<NewMemberOptions, 'env'> | undefined) => Omit<NewMemberOptions, 'env'>;
  /** Whether to promote a standby that has seen writes in the backup that it has not applied, or whose store is damaged. */
  readonly allowsIncomplete?: boolean | undefined;
}

/**
 * Turns a standby that was stopped or killed into a member's data directory, which can no longer follow the backup.
 * @throws `ServerError` with code `data-locked` if the standby is running, `foreign-data` if the directory holds other
 * data, or `invalid-config` if it has no store or is known to lack writes.
 */
export async function promoteStandby({ env, dataDirectory, settingsOf, allowsIncomplete }: PromoteOptions): Promise<RestoredBackup> {
  const found = await inspectStandby(env.fs, dataDirectory);
  if (found) checkNotMigration(dataDirectory, found.record.timeline);
  if (found === undefined || found.state === 'loading')
    throw new ServerError(
      'invalid-config',
      `data-dir: ${dataDirectory} is not a standby that has loaded a base backup: check the path, or run "distrokv restore"`,
    );
  return withStandbyDirectory(env, dataDirectory, found.record.timeline, async (directory) => {
    const shortfall = knownShortfall(directory.record);
    if (shortfall !== undefined && allowsIncomplete !== true)
      throw new ServerError(
        'invalid-config',
        `the backup ${shortfall}; nothing was changed: get the later writes with "distrokv restore", or pass --allow-incomplete to give them up`,
      );
    const settings = settingsOf(directory.record.settings);
    const options = { ...settings, env, member: { ...settings.member, dataDirectory } };
    const restored = await directory.stop(options, shortfall, allowsIncomplete);
    await endStandby(env.fs, dataDirectory);
    return restored;
  });
}
