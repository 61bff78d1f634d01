// Lists the timelines in a backup target, and decides which one a restore refers to.
//
// A timeline is the history of one incarnation of a cluster, as in PostgreSQL. A restore, `--force-new-cluster` or a
// cloned volume produces a cluster whose log shares a prefix with the original and then diverges. Each such cluster
// backs up to a timeline of its own, which records its parent.
//
// A timeline is superseded if a related timeline began and the older one has changed no key since. This is decided
// without clocks, by comparing its current end with the end that the newer timeline recorded. A cluster that was
// replaced by a restore is therefore superseded, even if it ran on idly for a while. A production cluster that takes writes
// remains a candidate next to a clone from a restore drill, and so does a lost cluster next to an unrelated, empty
// successor. If several candidates remain, the operator must choose.
//
// The runs of a store that restores itself fence each other (`run-claims.ts`), so among those the highest one supersedes the rest.
//
// If the newest timeline were missing, the one before it would pass for the latest. So a new timeline leaves a marker in each
// candidate that it finds, which counts for as long as that one changes no key.
import { EMPTY } from '@distrokv/base';
import { FsError } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import { Archive } from './archive.ts';
import {
  type Mark,
  type ListedBaseBackup,
  listAllBaseBackups,
  listBaseBackups,
  listSuccessors,
  scanLegacySegments,
  scanSegments,
  successorMarkerName,
} from './catalog.ts';
import { type Head, endOf, readHead } from './timeline-head.ts';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { prefetch } from './prefetch.ts';
import { describeMark } from '../restore/restore-point.ts';
import { SHARED_TIMELINE, TIMELINE_ID } from '../../../data-dir/timeline-record.ts';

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

/**
 * Lists the timelines that have a complete base backup, oldest first. `known` is an earlier result. The runs that it shows to be
 * replaced can have acknowledged nothing since, so their timelines are not read again.
 */
export async function listTimelines(target: BackupPlace, known: readonly Timeline[] = []): Promise<Timeline[]> {
  const archive = new Archive(target);
  const ids = new Set(await timelineIds(archive));
  const runs = known.flatMap(({ id, head }) => (ids.has(id) && head?.run) || []);
  return readTimelines(archive, ids, known, runs.sort().at(-1));
}

/** A timeline that is being begun. If it belongs to a `run`, that has listed the `known` timelines after its claim. */
export interface NewTimeline {
  readonly id: string;
  readonly run: string | undefined;
  readonly known: readonly Timeline[] | undefined;
}

async function listOtherTimelines(archive: Archive, { id, run, known = [] }: NewTimeline): Promise<Timeline[]> {
  return readTimelines(archive, new Set(await timelineIds(archive)).difference(new Set([id])), known, run);
}

/** The timelines of the runs below `fence` are taken from `known`. */
async function readTimelines(archive: Archive, ids: ReadonlySet<string>, known: readonly Timeline[], fence = ''): Promise<Timeline[]> {
  const timelines = known.filter(({ id, head }) => ids.has(id) && head?.run !== undefined && head.run < fence);
  const unknown = ids.difference(new Set(timelines.map(({ id }) => id)));
  for await (const timeline of prefetch(unknown, { count: archive.concurrency }, (id) => readTimeline(archive, id)))
    if (timeline) timelines.push(timeline);
  return timelines.sort((a, b) => a.first.timeMs - b.first.timeMs);
}

export function highestRevision(timelines: readonly Timeline[]): number {
  return timelines.reduce((highest, { end }) => Math.max(highest, end.revision), 0);
}

/** Returns the end of a run's log if that lies beyond its head. The revision there may be higher than `end.revision`. */
export function indexBeyondHead({ head, end }: Timeline): number | undefined {
  return head?.run !== undefined && end.index > endOf(head).index ? end.index : undefined;
}

/** Resolves to undefined if the timeline has no complete base backup. */
export async function readTimeline(archive: Archive, id: string): Promise<Timeline | undefined> {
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
  let segments = 0;
  let bytes = all.reduce((sum, base) => sum + base.bytes, 0);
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
  if (head && endOf(head).index >= end.index) end = endOf(head);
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

/** Returns what the head of a new timeline records of its parent, and of the parent's other descendants. */
export async function relatedTimelines(
  archive: Archive,
  own: NewTimeline,
  parent: string | undefined,
  restoresItself = false,
): Promise<Pick<Head, 'follows' | 'followsRevision'>> {
  if (parent === undefined || parent === own.id) return { follows: {} };
  const timelines = await listOtherTimelines(archive, own);
  // Both sets grow while they are iterated, until they hold all descendants and all ancestors of the parent.
  const family = new Set([parent]);
  // Clusters that merely shared the legacy directory are not related.
  if (parent !== SHARED_TIMELINE)
    for (const ancestor of family) for (const each of timelines) if (each.head?.parent?.id === ancestor) family.add(each.id);
  const ancestors = new Set<string | undefined>([parent]);
  for (const ancestor of ancestors) ancestors.add(timelines.find((each) => each.id === ancestor)?.head?.parent?.id);
  // A store that restores itself has no operator to choose at its next start, so its timeline also takes over from the candidates
  // that it does not descend from.
  const isPassedOver = (each: Timeline): boolean =>
    restoresItself && (each.head?.restoresItself === true || ancestors.has(each.id)) && !isSuperseded(each, timelines);
  const related = timelines.filter((each) => family.has(each.id) || isPassedOver(each));
  return {
    follows: Object.fromEntries(related.map((each) => [each.id, `${each.end.index}/${each.head?.clockMs ?? 0}`])),
    followsRevision: Object.fromEntries(related.map((each) => [each.id, each.end.revision])),
  };
}

/** Whether one of the timelines in `by` took over from `timeline`, which has acknowledged no change of a key since. */
export function isSuperseded(
  { id, end, head: own }: { readonly id: string; readonly end: Pick<Mark, 'index' | 'revision'>; readonly head?: Head | undefined },
  by: readonly Pick<Timeline, 'head'>[],
): boolean {
  return by.some(({ head }) => {
    // `follows` holds "INDEX/CLOCK", and `followsRevision` the revision, at which each related timeline ended when `head` began.
    if (head === undefined) return false;
    if (head.run !== undefined && own?.run !== undefined) return head.run > own.run;
    // A version that reads no claims goes on writing until its host stops it.
    if (head.run !== undefined && own?.restoresItself === true) return head.follows[id] !== undefined;
    // A run uploads a write before it knows the revision, so only the position shows its last one.
    if (own?.run === undefined && head.followsRevision?.[id] === end.revision) return true;
    return head.follows[id]?.startsWith(`${end.index}/`) === true;
  });
}

/** Leaves the markers of the timeline `own`, which must have a complete base backup. */
export async function markPredecessors(archive: Archive, own: NewTimeline): Promise<void> {
  try {
    const others = await listOtherTimelines(archive, own);
    for (const other of others)
      if (!isSuperseded(other, others)) await archive.write(successorMarkerName(other.id, own.id, other.end.revision), EMPTY);
  } catch (error) {
    // A timeline that belongs to another user, or has been made read-only, must not stop this one.
    if (!(error instanceof FsError) || error.code !== 'permission') throw error;
  }
}

/**
 * Throws `corrupt` if the timeline `id` was followed by one that the target lacks, so that it is not the latest.
 * `setting` is how the user selects a timeline.
 */
export async function checkIsLatest(archive: Archive, id: string, setting: string): Promise<void> {
  for (const { successor, revision } of await listSuccessors(archive, id)) {
    if ((await listBaseBackups(archive, successor)).length > 0) continue;
    if ((await readTimeline(archive, id))?.end.revision !== revision) continue;
    throw new ServerError(
      'corrupt',
      `${archive.titleOf(successor)} has the latest writes, but is missing or incomplete: put it back, or give them up with "${setting} ${id}"`,
    );
  }
}

/**
 * Returns the ID of the timeline that was current at `timeMs`. Pass `Infinity` for the latest one.
 * @throws `ServerError` with code `no-backup`, `invalid-config` if there are several candidates, or `corrupt` if the latest
 * timeline is missing.
 */
export async function chooseTimeline(target: BackupPlace, timeMs: number): Promise<string> {
  const archive = new Archive(target);
  const ids = await timelineIds(archive);
  const id = ids.length === 1 ? (ids[0] as string) : await chooseAmong(archive, await listTimelines(archive), timeMs);
  // A moment that the timeline covers needs no successor, and a later one is refused for its own reason.
  if (timeMs === Infinity) await checkIsLatest(archive, id, '--timeline');
  return id;
}

/** Like `chooseTimeline`, for a caller that has listed the timelines. It does not check that the latest one is there. */
export async function chooseAmong(archive: Archive, timelines: readonly Timeline[], timeMs: number): Promise<string> {
  if (timelines.length === 0) throw await noBackupError(archive);
  // Of the timelines that had begun by `timeMs`, those that nothing superseded are current. If some of these reach `timeMs`, they
  // are the candidates. Otherwise all current ones are, along with any superseded one that ran on for longer than they did.
  const started = timelines.filter(({ bases }) => bases.some((base) => base.timeMs <= timeMs));
  const current = started.length === 0 ? timelines.slice(0, 1) : started.filter((timeline) => !isSuperseded(timeline, started));
  const covering = current.filter(({ end }) => end.timeMs >= timeMs);
  const outlasting = started.filter((timeline) => !current.includes(timeline) && current.every((each) => hasOutlasted(timeline, each)));
  const candidates = covering.length > 0 ? covering : [...current, ...outlasting];
  if (candidates.length === 1) return (candidates[0] as Timeline).id;
  // Several timelines of a store that restores itself are left only by a version that reads no claims. That version would take the
  // one that ended last, and a start has no operator to choose.
  if (covering.length === 0 && candidates.length > 0 && candidates.every(({ head }) => head?.restoresItself === true))
    return candidates.reduce((latest, each) => (each.end.timeMs > latest.end.timeMs ? each : latest)).id;
  throw new AmbiguityError(archive, candidates, 'choose one', '--timeline');
}

/**
 * Whether `timeline` went on running after its successor began, and even after the successor had ended. The successor may then have
 * been a restore drill. That does not apply to a successor that restores itself, which was a deployment.
 */
function hasOutlasted({ id, end, head }: Timeline, successor: Timeline): boolean {
  const recorded = successor.head?.follows[id];
  if (recorded === undefined || successor.head?.restoresItself === true) return false;
  return recorded !== `${end.index}/${head?.clockMs ?? 0}` && end.timeMs > successor.end.timeMs;
}

/** The error for a target with several candidates. Its message is the `summary`, followed by a line for each of the `choices`. */
export class AmbiguityError extends ServerError {
  readonly summary: string;
  readonly choices: readonly string[];

  /** `setting` is how the user selects a timeline. */
  constructor(archive: Archive, candidates: readonly Timeline[], advice: string, setting: string) {
    const unreadable = candidates.find(({ headError }) => headError !== undefined)?.headError;
    const summary = `${archive.title} contains backups of several clusters${unreadable === undefined ? '' : ` (${unreadable})`}: ${advice}`;
    const choices = candidates.map((timeline) => `${setting} ${timeline.id}   ${describeTimeline(timeline)}`);
    super('invalid-config', [summary, ...choices].join('\n  '));
    this.summary = summary;
    this.choices = choices;
  }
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

/**
 * Returns the error for a target in which no timeline has a complete base backup. Its code is `no-backup` only if nothing
 * shows that there has been one.
 */
export async function noBackupError(archive: Archive): Promise<ServerError> {
  const none = `${archive.title} contains no complete DistroKV backup`;
  for (const id of await timelineIds(archive))
    if (((await readHead(archive, id))?.index ?? 0) > 0)
      return new ServerError(
        'corrupt',
        `${none}, because the base backups of timeline ${id} are missing: put ${archive.titleOf(`${id}/copy`)} back`,
      );
  // Look for a base backup's manifest elsewhere: the target may be one level too high, or a timeline may have been renamed.
  for await (const page of archive.scan(''))
    for (const { name } of page) {
      const [, parent, folder] = /^(?:(.+)\/)?([^/]+)\/copy\/[\d-]+\/files$/.exec(name) ?? [];
      if (folder === undefined) continue;
      if (parent !== undefined) return new ServerError('invalid-config', `${none}, but ${archive.titleOf(parent)} does`);
      return new ServerError(
        'corrupt',
        `${none}, but ${archive.titleOf(folder)} is a timeline: name it after its ID again, or move it away`,
      );
    }
  return new ServerError('no-backup', none);
}
