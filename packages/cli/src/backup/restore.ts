// Implements `restore`: a point-in-time restore of a backup into the data directory of a new member.
import {
  type RestorePoint,
  type RestorePlan,
  type RestoredBackup,
  describeMark,
  describeLoss,
  findLastChange,
  formatPosition,
  formatTime,
  restoreBackup,
  baseBackupSize,
} from '@distrokv/server';
import { access, constants } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { textToBytes } from '../byte-text.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { formatSize } from '../output/format.ts';
import { withProgress } from '../snapshot/progress.ts';
import { type NewMember, type RestoreFlags, newMember, soleMemberAdvice } from '../snapshot/restore.ts';
import { follow } from './follow.ts';
import {
  type PointFlags,
  type Source,
  withTargetErrors,
  describePoint,
  parseRestorePoint,
  openSource,
  planFor,
  warnOfShortfall,
  warningLogger,
  withRebuiltStore,
} from './source.ts';

export interface BackupRestoreFlags extends PointFlags, RestoreFlags {
  readonly beforeKeyChange?: string;
  readonly dryRun?: true;
  readonly follow?: true;
  readonly listenMetricsUrls?: string;
  readonly writeOut?: string;
}

export async function runBackupRestore(host: Host, url: string, flags: BackupRestoreFlags): Promise<void> {
  const target = newMember(flags);
  const source = openSource(host, url, flags);
  const { at, revision, position, beforeKeyChange, dryRun } = flags;
  const isJson = flags.writeOut === 'json';
  const hasPoint = (at ?? revision ?? position) !== undefined;
  if (beforeKeyChange !== undefined && hasPoint) throw usage('--before-key-change cannot be combined with --at, --revision or --position');
  if (flags.follow) {
    if (hasPoint || beforeKeyChange !== undefined || dryRun)
      throw usage('--follow always tracks the end of the backup; it cannot be combined with a restore point or --dry-run');
    return runStandby(host, source, target, flags);
  }
  if (flags.listenMetricsUrls !== undefined) throw usage('--listen-metrics-urls requires --follow');
  const { dataDirectory } = target.member;
  const moment = parseRestorePoint(source, flags);
  const plan = await planFor(
    source,
    beforeKeyChange === undefined ? moment : await beforeChange(host, source, moment, { key: beforeKeyChange, dataDirectory }),
  );
  const { env, archive: place } = source;
  if (dryRun) return describePlan(host, source, plan);
  const restored = await withProgress(host, env.timers, `no data was left in ${dataDirectory}`, (onProgress) =>
    withTargetErrors(source, restoreBackup({ env, place, plan, ...target, onProgress, logger: warningLogger(host) })),
  );
  warnOfShortfall(host, source, restored.point.shortfall);
  reportRestored(host, { target, restored, isJson });
}

async function runStandby(host: Host, source: Source, target: NewMember, flags: BackupRestoreFlags): Promise<void> {
  const isJson = flags.writeOut === 'json';
  const restored = await follow(host, source, target, { isJson, metricsUrls: flags.listenMetricsUrls });
  warnOfShortfall(host, source, restored.point.shortfall);
  reportRestored(host, { target, restored, isJson });
  // An unreachable target alone is not an error, because that is the usual reason for a failover.
  if (restored.lacksWrites && !flags.allowIncomplete)
    throw new CommandError(
      'failed',
      'the standby lacks writes that are in the backup: fix the cause and run this command again, or start the server to give them up',
    );
}

/**
 * Finds the log position just before the last change to `key`, by replaying the backup into a temporary directory. That directory is
 * created beside the data directory, so that the leftovers of a crash do not block a later restore. If the user may not write to the
 * parent directory, it is created inside the data directory instead.
 */
async function beforeChange(
  host: Host,
  source: Source,
  upTo: RestorePoint,
  { key, dataDirectory }: { readonly key: string; readonly dataDirectory: string },
): Promise<RestorePoint> {
  const parent = dirname(dataDirectory);
  await source.env.fs.makeDirectory(parent);
  const prefix = await access(parent, constants.W_OK).then(
    () => `${dataDirectory}.search-`,
    () => source.env.fs.makeDirectory(dataDirectory).then(() => join(dataDirectory, 'search-')),
  );
  const search = { watched: textToBytes(key), prefix };
  const found = findLastChange(source.archive, upTo, (plan) =>
    withRebuiltStore(host, source, { plan, ...search }, (point) => Promise.resolve(point)),
  );
  const { cluster, beforeChange: position } = await withTargetErrors(source, found);
  return { cluster, position };
}

interface Outcome {
  readonly target: NewMember;
  readonly restored: RestoredBackup;
  readonly isJson: boolean;
}

/** Prints the state that a new member has, and how to start it. */
export function reportRestored(host: Host, { target: { member }, restored, isJson }: Outcome): void {
  const { point, timeline, revision } = restored;
  const { name, dataDirectory, initialCluster } = member;
  const losses = restored.losses.map((loss) => describeLoss(loss, goQuote));
  if (isJson) {
    const fields = { timeline, position: formatPosition(point.position), revision, time: formatTime(point.timeMs), dataDir: dataDirectory };
    return host.stdout.write(`${JSON.stringify({ ...fields, incomplete: point.shortfall, ...(losses.length > 0 && { losses }) })}\n`);
  }
  const others = initialCluster.map((each) => each.name).filter((each) => each !== name);
  const lines = [
    `restored revision ${revision} to ${dataDirectory}`,
    `from timeline ${timeline} at ${describePoint(point)}`,
    ...losses,
    others.length === 0
      ? soleMemberAdvice(member)
      : `start this member with the same --name and --data-dir; then start ${others.join(' and ')} on empty data directories with --initial-cluster-state existing, unless you restore the same state there too`,
  ];
  host.stdout.write(`${lines.join('\n')}\n`);
}

async function describePlan(host: Host, source: Source, plan: RestorePlan): Promise<void> {
  const { cluster, copy: baseBackup, pieces: segments, end, moment, shortfall } = plan;
  // The plan's end comes from the names of the log segments, and those of the last ones can understate their revisions. Only a replay
  // shows whether the backup reaches a later revision.
  if (shortfall === undefined && moment.revision !== undefined && moment.revision > end.revision)
    await withRebuiltStore(host, source, { plan }, () => Promise.resolve());
  const baseBytes = await withTargetErrors(source, baseBackupSize(source.archive, baseBackup.name));
  const logBytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  warnOfShortfall(host, source, shortfall);
  host.stdout.write(`would restore ${describeRequestedPoint(moment)} of timeline ${cluster}
from the base backup at ${describeMark(baseBackup)}, ${formatSize(baseBytes)}, and ${segments.length} log segments, ${formatSize(logBytes)}
the log continues from there to ${describeMark(end)}
`);
}

function describeRequestedPoint({ timeMs, revision, position }: RestorePoint): string {
  if (position) return `position ${formatPosition(position)}`;
  if (timeMs !== undefined) return `the state at ${formatTime(timeMs)}`;
  return revision === undefined ? 'the latest state' : `revision ${revision}`;
}
