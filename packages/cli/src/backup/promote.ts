// Implements `backup promote`, which turns a warm standby into a member without reading the backup target.
import { type PromoteOptions, formatTime, promoteStandby } from '@distrokv/server';
import { commandEnv, withActivityReports } from '../command-env.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { checkOwner } from '../repair/owner.ts';
import { type RestoreFlags, newMember } from '../snapshot/restore.ts';
import { type BackupRestoreFlags, reportRestored } from './restore.ts';
import { warningLogger } from './source.ts';

export async function runBackupPromote(host: Host, flags: BackupRestoreFlags): Promise<void> {
  // This first result only locates the data directory. `settingsOf` replaces it once the standby's recorded flags have been read.
  let target = newMember(flags);
  await checkOwner(host, target.member.dataDirectory);
  const logger = warningLogger(host);
  const promoting = promoteStandby({
    env: commandEnv(host),
    dataDirectory: target.member.dataDirectory,
    settingsOf: (recorded) => (target = newMember({ ...withRecorded(flags, recorded), dataDir: target.member.dataDirectory })),
    allowsIncomplete: flags.allowIncomplete,
  });
  const restored = await withActivityReports(host, promoting);
  const { shortfall, timeMs, revision } = restored.point;
  if (shortfall !== undefined) logger.warn(`the backup ${shortfall}`);
  logger.warn(
    `the backup target was not read, so writes after ${timeMs === 0 ? `revision ${revision}` : formatTime(timeMs)} may be missing`,
  );
  reportRestored(host, { target, restored, isJson: flags.writeOut === 'json' });
}

/**
 * Takes the flags with which the standby last ran as defaults for `flags`. The recorded member list is used only if the name and the
 * peer URLs are unchanged.
 */
function withRecorded(flags: RestoreFlags, recorded: Parameters<PromoteOptions['settingsOf']>[0]): RestoreFlags {
  if (recorded === undefined) {
    if (flags.name !== undefined) return flags;
    throw usage('this standby has not recorded its flags: pass --name and the other member flags of "distrokv restore --follow"');
  }
  const { member, marksCompacted } = recorded;
  // Earlier releases did not record `marksCompacted`. For them, every revision bump also marked the history as compacted, and a bump of
  // 0 was the default.
  const bumpRevision = marksCompacted === undefined && recorded.bumpRevision === 0 ? undefined : recorded.bumpRevision;
  const revisionFlags = {
    ...(bumpRevision !== undefined && { bumpRevision: String(bumpRevision) }),
    ...((marksCompacted ?? bumpRevision !== undefined) && { markCompacted: true as const }),
  };
  const urls = member.initialAdvertisePeerUrls.map(({ text }) => text).join();
  const isSameMember = (flags.name ?? member.name) === member.name && (flags.initialAdvertisePeerUrls ?? urls) === urls;
  const initialCluster = member.initialCluster.flatMap(({ name, peerUrls }) => peerUrls.map(({ text }) => `${name}=${text}`)).join();
  return {
    name: member.name,
    walDir: member.walDirectory ?? '',
    initialClusterToken: member.initialClusterToken,
    initialAdvertisePeerUrls: urls,
    ...(isSameMember && { initialCluster }),
    ...(flags.bumpRevision === undefined && flags.markCompacted === undefined && revisionFlags),
    ...flags,
  };
}
