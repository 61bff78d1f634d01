// Lists the timelines in a backup target, and decides which one a restore refers to.
//
// A timeline is the history of one incarnation of a cluster, as in PostgreSQL. A restore, `--force-new-cluster` or a
// cloned volume produces a cluster whose log shares a prefix with the original and then diverges. Each such cluster
// backs up to a timeline of its own, which records its parent.
//
// A timeline is superseded if a related timeline began and the older one has written nothing since. This is decided
// without clocks, by comparing its current end with the end that the newer timeline recorded. A cluster that was
// replaced by a restore is therefore superseded. A production cluster remains a candidate next to a clone from a
// restore drill, and so does a lost cluster next to an unrelated, empty successor. If several candidates remain, the
// operator must choose.
import { describeStandIn, standsFor } from '@distrokv/base';
import { ServerError } from '../../common/errors.ts';
import { Archive, KeyMismatchError } from './archive.ts';
import { type Mark, type ListedBaseBackup, listAllBaseBackups, scanLegacySegments, scanSegments } from './catalog.ts';
import { type Head, readHead } from './timeline-head.ts';
import type { BackupPlace } from '../../common/backup-target.ts';
import { describeMark } from './restore-point.ts';
import { SHARED_TIMELINE } from '../../data-dir/timeline-record.ts';

export const TIMELINE_ID: RegExp = /^[0-9a-f]{32}$/;

/** A summary of one timeline in a backup target. */
export interface Timeline {
  readonly id: string;
  /** Undefined in layout 1, and if the head cannot be read. */
  readonly head: Head | undefined;
  /** The reason why the head cannot be read. */
  readonly headError: string | undefined;
  /** The complete base backups. There is at least one. */
  readonly bases: readonly ListedBaseBackup[];
  readonly first: Mark;
  readonly end: Mark;
  /** The ranges of entries after the first base backup that no segment contains. */
  readonly gaps: readonly { readonly from: number; readonly to: number }[];
  readonly segments: number;
  readonly objects: number;
  readonly bytes: number;
}

/** Returns the location of a timeline's directory, which commands accept in place of the target. */
export function timelineDirectory(target: Pick<BackupPlace, 'title'>, timeline: string): string {
  return `${target.title.replace(/\/$/, '')}/${timeline}`;
}

export async function timelineIds(archive: Archive): Promise<string[]> {
  return (await archive.directories()).filter((name) => TIMELINE_ID.test(name));
}

/** Throws `invalid-config` if another program seems to have renamed the directory of a timeline, which may be the latest. */
export async function checkNoTimelineRenamed(archive: Archive): Promise<void> {
  const names = await archive.directories();
  for (const name of names) {
    const [id] = /[0-9a-f]{32}/.exec(name) ?? [];
    if (id === undefined || names.includes(id) || !standsFor(name, id)) continue;
    if ((await listAllBaseBackups(archive, name)).length > 0)
      throw new ServerError('invalid-config', `${archive.titleOf(id)}: ${describeStandIn(name)}, or pass --timeline to restore another`);
  }
}

/** Lists the timelines that have a complete base backup, oldest first. */
export async function listTimelines(target: BackupPlace): Promise<Timeline[]> {
  const archive = new Archive(target);
  const timelines: Timeline[] = [];
  for (const id of await timelineIds(archive)) {
    const timeline = await readTimeline(archive, id);
    if (timeline) timelines.push(timeline);
  }
  return timelines.sort((a, b) => a.first.timeMs - b.first.timeMs);
}

export function highestRevision(timelines: readonly Timeline[]): number {
  return timelines.reduce((highest, { end }) => Math.max(highest, end.revision), 0);
}

async function readTimeline(archive: Archive, id: string): Promise<Timeline | undefined> {
  let headError: string | undefined;
  const head = await readHead(archive, id).catch((error: unknown) => {
    if (!(error instanceof ServerError)) throw error;
    headError = error.message;
    return undefined;
  });
  const all = await listAllBaseBackups(archive, id);
  const bases = all.filter(({ isComplete }) => isComplete);
  const [first, last] = [bases[0], bases.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  let end: Mark = last;
  let [segments, bytes] = [0, all.reduce((sum, base) => sum + base.bytes, 0)];
  /**
   * The covered index ranges. Adjacent segments are coalesced during the scan, so memory does not grow with their
   * number.
   */
  const covered = [{ from: 0, to: first.index }];
  for (const scan of [scanLegacySegments(archive, id), scanSegments(archive, id, 0)])
    for await (const segment of scan) {
      segments++;
      bytes += segment.bytes;
      if (segment.index > end.index) end = segment;
      const range = covered.at(-1);
      if (range && segment.from >= range.from && segment.from <= range.to + 1) range.to = Math.max(range.to, segment.index);
      else covered.push({ from: segment.from, to: segment.index });
    }
  if (head && head.index >= end.index) end = head;
  const gaps = gapsBetween([...covered, { from: end.index + 1, to: end.index + 1 }]);
  const objects = all.reduce((sum, base) => sum + base.objects, segments + (head || headError ? 1 : 0));
  return {
    id,
    head,
    headError,
    bases,
    first,
    end: { index: end.index, revision: end.revision, timeMs: end.timeMs },
    gaps,
    segments,
    objects,
    bytes,
  };
}

function gapsBetween(ranges: Timeline['gaps']): Timeline['gaps'] {
  let end = 0;
  return ranges
    .toSorted((a, b) => a.from - b.from)
    .flatMap(({ from, to }) => {
      const gap = from > end + 1 ? [{ from: end + 1, to: from - 1 }] : [];
      end = Math.max(end, to);
      return gap;
    });
}

/** A token that changes whenever a leader of the timeline completes a shipping round, even if the cluster is idle. */
const endToken = ({ end, head }: Timeline): string => `${end.index}/${head?.clockMs ?? 0}`;

/** Computes `Head.follows` for a new timeline: the end tokens of its parent and of the parent's other descendants. */
export async function relatedTimelines(archive: Archive, id: string, parent: string): Promise<Record<string, string>> {
  const timelines = (await listTimelines(archive)).filter((timeline) => timeline.id !== id);
  const family = new Set([parent]);
  // Clusters that merely shared the legacy directory are not related.
  if (parent !== SHARED_TIMELINE)
    for (const ancestor of family) for (const each of timelines) if (each.head?.parent?.id === ancestor) family.add(each.id);
  return Object.fromEntries(timelines.filter((each) => family.has(each.id)).map((each) => [each.id, endToken(each)]));
}

/** Whether one of the timelines in `by` took over from `timeline`, which has written nothing since. */
export function isSuperseded(timeline: Timeline, by: readonly Timeline[]): boolean {
  return by.some(({ head }) => head?.follows[timeline.id] === endToken(timeline));
}

/**
 * Returns the ID of the timeline that was current at `timeMs`. Pass `Infinity` for the latest one.
 * @throws `ServerError` with code `invalid-config` if there is no candidate, or more than one.
 */
export async function chooseTimeline(target: BackupPlace, timeMs: number): Promise<string> {
  const archive = new Archive(target);
  const ids = await timelineIds(archive);
  if (ids.length === 1) return ids[0] as string;
  const timelines = await listTimelines(archive);
  if (timelines.length === 0) throw await noBackupError(archive);
  const started = timelines.filter(({ bases }) => bases.some((base) => base.timeMs <= timeMs));
  const current = started.length === 0 ? timelines.slice(0, 1) : started.filter((timeline) => !isSuperseded(timeline, started));
  const covering = current.filter(({ end }) => end.timeMs >= timeMs);
  const candidates = covering.length > 0 ? covering : current;
  if (candidates.length === 1) return (candidates[0] as Timeline).id;
  throw ambiguityError(archive, candidates, 'choose one', '--timeline');
}

/** Returns the error for a target with several candidates. It lists each after `setting`, which selects one. */
export function ambiguityError(archive: Archive, candidates: readonly Timeline[], advice: string, setting: string): ServerError {
  const unreadable = candidates.find(({ headError }) => headError !== undefined)?.headError;
  const lines = candidates.map((timeline) => `\n  ${setting} ${timeline.id}   ${describeTimeline(timeline)}`);
  const message = `${archive.title} contains backups of several clusters: ${advice}${lines.join('')}`;
  return unreadable === undefined ? new ServerError('invalid-config', message) : new KeyMismatchError(`${message}\n${unreadable}`);
}

/** Returns the timelines in which the history of the timeline `id` ends: itself, or those that have superseded it. */
export function continuationsOf(id: string, timelines: readonly Timeline[]): Timeline[] {
  const lineage = new Set(timelines.filter((timeline) => timeline.id === id));
  for (const earlier of lineage) for (const later of timelines) if (isSuperseded(earlier, [later])) lineage.add(later);
  return [...lineage].filter((timeline) => !isSuperseded(timeline, timelines));
}

function describeTimeline({ head, end }: Timeline): string {
  // A member that has not published its name has none here, as in an embedded store.
  const names = head?.members.filter((name) => name !== '') ?? [];
  const members = names.length === 0 ? '' : `members ${names.join(', ')}, `;
  const origin = head && `${head.origin}${head.parent ? ` of ${head.parent.id}` : ''}, ${members}`;
  return `${origin ?? ''}ends at ${describeMark(end)}`;
}

/** Returns the error for a target without a backup. If a subdirectory holds one, the message points to it. */
export async function noBackupError(archive: Archive): Promise<ServerError> {
  let hint = '';
  for await (const page of archive.scan('')) {
    const subdirectory = page
      .map(({ name }) => /^(.+)\/[0-9a-f]{32}\/copy\/[\d-]+\/files$/.exec(name)?.[1])
      .find((each) => each !== undefined);
    if (subdirectory === undefined) continue;
    hint = `, but ${archive.titleOf(subdirectory)} does`;
    break;
  }
  return new ServerError('invalid-config', `${archive.title} contains no complete DistroKV backup${hint}`);
}
