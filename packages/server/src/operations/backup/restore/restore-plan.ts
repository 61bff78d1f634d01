// Plans a point-in-time restore from object names: which base backup to start from, and which segments to replay. A
// plan reaches the requested point exactly. If that is impossible, planning fails with an error that says what the
// backup contains instead.
import { ServerError } from '../../../common/errors.ts';
import { Archive } from '../target/archive.ts';
import { readManifest } from '../target/base-backup.ts';
import {
  type SegmentRef,
  type Mark,
  type Segment,
  type BaseBackupRef,
  listBaseBackups,
  contiguousSegments,
  segmentsAfter,
  withoutRedundant,
} from '../target/catalog.ts';
import { type Head, endOf, readHead } from '../target/timeline-head.ts';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { type RestorePoint, describeMark, formatPosition, formatTime } from './restore-point.ts';
import { chooseTimeline, noBackupError, timelineIds } from '../target/timelines.ts';

/** The objects that a point-in-time restore has to read. Created by {@link planRestore}. */
export interface RestorePlan {
  /** The ID of the timeline. */
  readonly cluster: string;
  /** The base backup to start from. */
  readonly copy: BaseBackupRef;
  /** Whether there is an older base backup. */
  readonly hasEarlier: boolean;
  /** The log segments to replay, in order. */
  readonly pieces: readonly SegmentRef[];
  /** The point at which the restore stops. */
  readonly moment: RestorePoint;
  /** The last state that the log reaches from this base backup without a gap. */
  readonly end: Mark;
  /** The reason why the plan stops before the requested point. Set only with `allowsIncomplete`. */
  readonly shortfall?: string | undefined;
}

interface TimelineContents {
  readonly archive: Archive;
  readonly timeline: string;
  readonly head: Head | undefined;
  readonly bases: readonly BaseBackupRef[];
}

/**
 * Plans a point-in-time restore. Pass the result to `restoreBackup`.
 * @param target - The backup target, or an `Archive` if the backup is encrypted.
 * @param restorePoint - The state to restore. `{}` selects the end of the backup.
 * @param before - If given, only base backups older than this one are considered.
 * @throws `ServerError` with code `invalid-config` if the backup does not contain the point, the timeline is ambiguous
 * or a key is missing, `no-backup` if there is none, or `corrupt` if the end of the backup cannot be determined.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { DirectoryBackupTarget, planRestore } from 'distrokv/server';
 *
 * const target = new DirectoryBackupTarget(createNodeEnv(), '/mnt/backups');
 * const plan = await planRestore(target, { timeMs: Date.parse('2026-03-01T12:30:00Z') });
 * ```
 */
export async function planRestore(target: BackupPlace, restorePoint: RestorePoint, before?: BaseBackupRef): Promise<RestorePlan> {
  const archive = new Archive(target);
  const needsLatest = !isBounded(restorePoint) && restorePoint.allowsIncomplete !== true;
  const timeline = restorePoint.cluster ?? (await chooseTimeline(archive, restorePoint.timeMs ?? Infinity));
  // Read the head first, so that the listings below include everything that it claims.
  const head = await readHead(archive, timeline).catch((error: unknown) => {
    // Only the head records where the backup ends. A restore to an explicit point can do without it.
    if (error instanceof ServerError && (isBounded(restorePoint) || restorePoint.allowsIncomplete === true)) return undefined;
    if (error instanceof ServerError && error.code === 'corrupt')
      throw new ServerError(
        'corrupt',
        `${error.message}: pass --allow-incomplete to restore the remaining objects without verifying that they are complete`,
      );
    throw error;
  });
  const all = await listBaseBackups(archive, timeline);
  if (all.length === 0)
    throw restorePoint.cluster === undefined
      ? await noBackupError(archive)
      : restoreError(archive, `has no complete base backup of timeline ${timeline}: run "distrokv backup list" to see its contents`);
  const isOlder = ({ index, timeMs }: Mark): boolean => before === undefined || (index - before.index || timeMs - before.timeMs) < 0;
  const contents = { archive, timeline, head, bases: all.filter(isOlder) };
  const base = await chooseBaseBackup(contents, restorePoint);
  if (base === undefined) {
    const others = (await timelineIds(archive)).length > 1 ? '; "distrokv backup list" shows other timelines for --timeline' : '';
    throw restoreError(archive, `begins at ${describeMark(all[0] as Mark)}: no earlier state is available${others}`);
  }
  // Only layout 1 has no head.
  if (needsLatest && head === undefined && !(await readManifest(archive, base.name)).isLegacy)
    throw new ServerError(
      'corrupt',
      `${archive.titleOf(`${timeline}/head`)} is missing, so later writes may be missing too: complete the copy of the backup, or pass --allow-incomplete`,
    );
  const plan = await planFrom(contents, base, restorePoint);
  if (plan.shortfall === undefined) return plan;
  // A base backup that follows a gap may be at exactly the requested revision.
  const exact = contents.bases.find(({ index, revision }) => index > base.index && revision === restorePoint.revision);
  if (exact && restorePoint.timeMs === undefined && restorePoint.position === undefined) return planFrom(contents, exact, restorePoint);
  if (restorePoint.allowsIncomplete === true) return plan;
  throw restoreError(archive, `${plan.shortfall}: pass --allow-incomplete, or --position ${plan.end.index}, to restore that state instead`);
}

const isBounded = ({ timeMs, revision, position }: RestorePoint): boolean => (timeMs ?? revision ?? position) !== undefined;

function restoreError(archive: Archive, reason: string): ServerError {
  return new ServerError('invalid-config', `${archive.title} ${reason}`);
}

async function chooseBaseBackup(
  contents: TimelineContents,
  { timeMs, revision = Infinity, position }: RestorePoint,
): Promise<BaseBackupRef | undefined> {
  const lastIndex = position === undefined ? Infinity : position.index - (position.commands === undefined ? 0 : 1);
  const earlyEnough = timeMs === undefined ? contents.bases : await basesBefore(contents, timeMs);
  const usable = earlyEnough.filter(({ index }) => index <= lastIndex);
  // A base backup that is already at the revision may include later changes to users or leases, so it is the last
  // resort.
  return usable.findLast((base) => base.revision < revision) ?? usable.find((base) => base.revision === revision);
}

/**
 * Returns the base backups that precede the log position at which the clock passed `timeMs`. Throws if the clock passed
 * that time more than once because it was set back.
 */
async function basesBefore({ archive, timeline, head, bases }: TimelineContents, timeMs: number): Promise<readonly BaseBackupRef[]> {
  const earlier = bases.filter((base) => base.timeMs <= timeMs);
  const [first, last] = [bases[0], earlier.at(-1)];
  if (first === undefined) return [];
  const log = withoutRedundant(await segmentsAfter(archive, timeline, first.index, last?.index), first.index);
  const points = [
    first,
    ...log.flatMap((segment) => [{ ...segment, index: segment.from, timeMs: segment.firstMs }, segment]),
    ...(head && head.index >= (log.at(-1) ?? first).index ? [head] : []),
  ];
  const crossings = points.filter((point, i) => point.timeMs > timeMs && (points[i - 1]?.timeMs ?? Infinity) <= timeMs);
  if (crossings.length > 1)
    throw restoreError(
      archive,
      `contains the time ${formatTime(timeMs)} more than once, because a clock was set back; it occurs before positions ${crossings.map(({ index }) => index).join(' and ')}: choose a point with --position or --revision`,
    );
  const [crossing] = crossings;
  // Timestamps follow log order only after the last time that the clock was set back. Base backups before that step
  // qualify regardless of their timestamps.
  const before = bases.filter(({ index }) => index <= (crossing?.index ?? Infinity));
  const stepBack = points.findLast(
    (point, i) => point.index <= (crossing?.index ?? Infinity) && point.timeMs <= timeMs && (points[i - 1]?.timeMs ?? 0) > timeMs,
  );
  return before.filter((base) => base.timeMs <= timeMs || base.index < (stepBack?.index ?? 0));
}

async function planFrom(contents: TimelineContents, base: BaseBackupRef, restorePoint: RestorePoint): Promise<RestorePlan> {
  const { archive, timeline, head, bases } = contents;
  const { timeMs = Infinity, revision = Infinity, position } = restorePoint;
  const log = await segmentsAfter(archive, timeline, base.index);
  const chain = contiguousSegments(log, base.index);
  const last: Mark = chain.at(-1) ?? base;
  const end = head?.index === last.index ? head : last;
  const reaches = (mark: Mark): boolean => mark.revision >= revision || mark.index >= (position?.index ?? Infinity);
  const isBefore = (i: number): boolean => (chain[i - 1] ?? base).timeMs <= timeMs;
  const segmentCount = reaches(base)
    ? 0
    : chain.findIndex((each, i) => reaches(each) || (each.timeMs > timeMs && (isBefore(i) || each.firstMs <= timeMs))) + 1;
  const segments: readonly Segment[] = segmentCount > 0 || reaches(base) ? chain.slice(0, segmentCount) : chain;
  for (const { keyId, name } of segments) archive.keyFor(keyId, name);
  const plan = {
    cluster: timeline,
    copy: base,
    hasEarlier: bases.indexOf(base) > 0,
    pieces: segments,
    moment: restorePoint,
    end: { index: end.index, revision: end.revision, timeMs: end.timeMs },
  };
  const later = [...log, ...bases, ...(head ? [endOf(head)] : [])].filter(({ index }) => index > end.index);
  if (
    segmentCount > 0 ||
    reaches(end) ||
    (last.timeMs <= timeMs && end.timeMs >= timeMs) ||
    (!isBounded(restorePoint) && later.length === 0)
  )
    return plan;
  // Beyond the head, the names of a run's segments have lower bounds, so only the replay shows whether they reach a revision.
  const mayReach = head?.run !== undefined && last.index > head.index && restorePoint.timeMs === undefined && position === undefined;
  if (mayReach && later.length === 0 && restorePoint.allowsIncomplete !== true) return plan;
  const resumes = bases.find(({ index }) => index > end.index);
  const shortfall =
    later.length > 0
      ? `has a gap in its log after ${describeMark(end)}${resumes ? `, and resumes at ${describeMark(resumes)}` : ''}`
      : `ends at ${describeMark(end)}, before ${describeRestorePoint(restorePoint)}`;
  return {
    ...plan,
    shortfall,
    moment: {
      cluster: timeline,
      ...(mayReach && restorePoint.revision !== undefined && { revision }),
      position: { index: end.index },
      allowsIncomplete: true,
    },
  };
}

function describeRestorePoint({ timeMs, revision, position }: RestorePoint): string {
  if (position) return `position ${formatPosition(position)}`;
  return timeMs === undefined ? `revision ${revision}` : formatTime(timeMs);
}
