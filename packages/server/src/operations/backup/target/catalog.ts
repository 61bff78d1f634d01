// Object names in a backup target, and listings that parse them (FORMAT.md in this folder). Each timeline has
// its own directory:
//
//   TIMELINE/head                                 how far the backup is complete, and the timeline's origin
//   TIMELINE/copy/INDEX-REVISION-TIME/FILE.PART   a base backup: the files of a checkpoint
//   TIMELINE/copy/INDEX-REVISION-TIME/files       its manifest, written last
//   TIMELINE/copy/INDEX-REVISION-TIME/link        stands in for the files until then (`base-link.ts`)
//   TIMELINE/copy/0-REVISION-TIME/files           the guard, without which a link does not count
//   TIMELINE/segments/TO-FROM-REVISION-FIRST-LAST-BYTES-KEY-WRITER
//                                                 a segment: committed entries of the Raft log
//   TIMELINE/log/FROM-TO-REVISION-TIME            a segment in layout 1, which this version only reads
//
// Layout 2 is the current backup format. Layout 1 is the format of the previous version.
//
// Numbers are padded to 16 digits, so names sort by log position. Segments may overlap, because two leaders can ship
// the same committed entries.
import { isStoreFile } from '@distrokv/lsm';
import { httpDate } from '../../../common/dates.ts';
import type { Archive } from './archive.ts';
import { NO_KEY } from './encryption-keys.ts';

/** Identifies a state of the store by log index, revision and time. */
export interface Mark {
  /** The index of the last log entry that the state includes. */
  readonly index: number;
  readonly revision: number;
  /** The wall-clock time on the member that recorded the mark, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
}

/**
 * A base backup, as described by its name. In layout 1, `index` may be slightly lower than the true value, and
 * `revision` slightly higher.
 */
export interface BaseBackupRef extends Mark {
  readonly name: string;
  /** Set if it has no manifest yet, and a reader must follow its link to the parent timeline. */
  readonly isLinked?: boolean;
}

/**
 * A log segment that holds the entries `from` through `index`. Its `revision` may be lower than the revision that those
 * entries produce.
 */
export interface SegmentRef extends Mark {
  readonly name: string;
  readonly from: number;
  readonly bytes: number;
}

export interface Segment extends SegmentRef {
  /** The time of its first entry. Times never decrease within a segment. */
  readonly firstMs: number;
  /** Its size before compression. */
  readonly plainBytes: number;
  readonly keyId: string;
  /**
   * The leader writes `shipped` segments and later combines them into `merged` ones. `legacy` segments use layout 1.
   */
  readonly kind: 'shipped' | 'merged' | 'legacy';
}

const BASE_BACKUP_NAME = /^(.*\/copy\/(\d{16})-(\d{16})-(\d{16}))\/([^/]+)$/;
const SEGMENT_NAME = /\/segments\/((?:\d{16}-){6})([0-9a-f]{8})-([sm])[0-9a-f]{8}$/;
const LEGACY_SEGMENT_NAME = /\/log\/(\d{16})-(\d{16})-(\d{16})-(\d{16})$/;

const padded = (...numbers: readonly number[]): string => numbers.map((each) => String(each).padStart(16, '0')).join('-');

const SUCCESSOR_NAME = /^[^/]+\/next\/([0-9a-f]{32})-(\d{16})$/;

/** Whether a backup writes an object of this name. Other programs may leave files in a backup's directories. */
export function isBackupObject(listedName: string): boolean {
  // A directory target lists what is left of an interrupted write.
  const name = listedName.replace(/((?<=\/head)\.[0-9a-f]{8})?\.tmp$/, '');
  const file = BASE_BACKUP_NAME.exec(name)?.[5];
  if (file !== undefined) return file === 'files' || file === 'link' || isStoreFile(/^(.+)\.\d{6}$/.exec(file)?.[1] ?? '');
  return /^[^/]+\/head$/.test(name) || SUCCESSOR_NAME.test(name) || SEGMENT_NAME.test(name) || LEGACY_SEGMENT_NAME.test(name);
}

export function baseBackupName(timeline: string, { index, revision, timeMs }: Mark): string {
  return `${timeline}/copy/${padded(index, revision, timeMs)}`;
}

/** No base backup has this index, because a leader has applied at least one entry. */
export const GUARD_INDEX = 0;

export function guardName(timeline: string, base: Mark): string {
  return `${baseBackupName(timeline, { ...base, index: GUARD_INDEX })}/files`;
}

/** Returns the object name of a segment. `writer` is random, so that two writers never use the same name. */
export function segmentName(timeline: string, segment: Omit<Segment, 'name' | 'bytes'>, writer: string): string {
  const { index, from, revision, firstMs, timeMs, plainBytes, keyId, kind } = segment;
  return `${timeline}/segments/${padded(index, from, revision, firstMs, timeMs, plainBytes)}-${keyId}-${kind === 'merged' ? 'm' : 's'}${writer}`;
}

/** Formats the revision and time of a mark for display. */
export function describeRevision({ revision, timeMs }: Mark): string {
  return `revision ${revision} of ${httpDate(Math.floor(timeMs / 1000))}`;
}

export interface ListedBaseBackup extends BaseBackupRef {
  /** Whether the manifest exists, or a link and its guard. */
  readonly isComplete: boolean;
  readonly objects: number;
  readonly bytes: number;
}

const LINKED = { isComplete: true, isLinked: true } as const;

/** Lists all base backups of a timeline in log order, including incomplete ones. A guard is listed as one of those. */
export async function listAllBaseBackups(archive: Archive, timeline: string): Promise<ListedBaseBackup[]> {
  const bases = new Map<string, ListedBaseBackup>();
  let hasGuard = false;
  for await (const page of archive.scan(`${timeline}/copy/`))
    for (const object of page) {
      const [, name, index, revision, timeMs, file] = BASE_BACKUP_NAME.exec(object.name) ?? [];
      if (name === undefined || !isBackupObject(object.name)) continue;
      const { isComplete = false, isLinked = false, objects = 0, bytes = 0 } = bases.get(name) ?? {};
      const mark = { index: Number(index), revision: Number(revision), timeMs: Number(timeMs) };
      // It comes first in the listing.
      if (mark.index === GUARD_INDEX) hasGuard ||= file === 'files';
      const [isManifest, isLink] = [file === 'files' && mark.index !== GUARD_INDEX, file === 'link' && hasGuard];
      const state = isManifest ? { isComplete: true } : isLinked || (isLink && !isComplete) ? LINKED : { isComplete };
      bases.set(name, { name, ...mark, ...state, objects: objects + 1, bytes: bytes + object.bytes });
    }
  return [...bases.values()].sort((a, b) => a.index - b.index || a.timeMs - b.timeMs);
}

/** Lists the complete base backups of a timeline in log order. */
export async function listBaseBackups(archive: Archive, timeline: string): Promise<ListedBaseBackup[]> {
  return (await listAllBaseBackups(archive, timeline)).filter(({ isComplete }) => isComplete);
}

/** Yields the layout 2 segments that end after the entry `index`, ordered by last entry. */
export async function* scanSegments(archive: Archive, timeline: string, index: number): AsyncGenerator<Segment> {
  for await (const page of archive.scan(`${timeline}/segments/`, { after: `${timeline}/segments/${padded(index + 1)}` }))
    for (const { name, bytes } of page) {
      const [, numbers, keyId = '', kind] = SEGMENT_NAME.exec(name) ?? [];
      if (numbers === undefined) continue;
      const [to = 0, from = 0, revision = 0, firstMs = 0, timeMs = 0, plainBytes = 0] = numbers.split('-').map(Number);
      yield { name, bytes, from, index: to, revision, firstMs, timeMs, plainBytes, keyId, kind: kind === 'm' ? 'merged' : 'shipped' };
    }
}

/** Says that the timeline `successor` began while the marker's own timeline ended at `revision`. */
export interface SuccessorMarker {
  readonly name: string;
  readonly successor: string;
  readonly revision: number;
}

export function successorMarkerName(timeline: string, successor: string, revision: number): string {
  return `${timeline}/next/${successor}-${padded(revision)}`;
}

export async function listSuccessors(archive: Archive, timeline: string): Promise<SuccessorMarker[]> {
  return (await archive.list(`${timeline}/next/`)).flatMap(({ name }) => {
    const [, successor, revision] = SUCCESSOR_NAME.exec(name) ?? [];
    return successor === undefined ? [] : { name, successor, revision: Number(revision) };
  });
}

/** Yields the layout 1 segments that start at or after the entry `first`. There may be over a hundred thousand. */
export async function* scanLegacySegments(archive: Archive, timeline: string, first = 0): AsyncGenerator<Segment> {
  for await (const page of archive.scan(`${timeline}/log/`, { after: `${timeline}/log/${padded(first)}` }))
    for (const { name, bytes } of page) {
      const [from, to = 0, revision = 0, timeMs = 0] = LEGACY_SEGMENT_NAME.exec(name)?.slice(1).map(Number) ?? [];
      if (from !== undefined)
        yield { name, bytes, from, index: to, revision, firstMs: timeMs, timeMs, plainBytes: bytes, keyId: NO_KEY, kind: 'legacy' };
    }
}

/**
 * Lists the segments of both layouts that end after the entry `index`, ordered by first entry. Layout 1 segments that
 * start before `legacyFirst` are skipped.
 */
export async function segmentsAfter(archive: Archive, timeline: string, index: number, legacyFirst = 0): Promise<Segment[]> {
  const found: Segment[] = [];
  for await (const segment of scanLegacySegments(archive, timeline, legacyFirst)) if (segment.index > index) found.push(segment);
  for await (const segment of scanSegments(archive, timeline, index)) found.push(segment);
  return found.sort(byFirstEntry);
}

const byFirstEntry = (a: Segment, b: Segment): number => a.from - b.from || b.index - a.index;

/** Returns the last entry that the segments, in any order, reach from the entry `index` without a gap. */
export function contiguousEnd(segments: readonly Segment[], index: number): number {
  return contiguousSegments(segments.toSorted(byFirstEntry), index).at(-1)?.index ?? index;
}

/**
 * Returns the segments that add new entries after `index`. The input must be sorted as `segmentsAfter` sorts it. The
 * result may have gaps.
 */
export function withoutRedundant(segments: readonly Segment[], index: number): Segment[] {
  let end = index;
  return segments.filter((segment) => {
    if (segment.index <= end) return false;
    end = segment.index;
    return true;
  });
}

/** Like `withoutRedundant`, but stops at the first gap. */
export function contiguousSegments(segments: readonly Segment[], index: number): Segment[] {
  const all = withoutRedundant(segments, index);
  const gap = all.findIndex(({ from }, i) => from > (all[i - 1]?.index ?? index) + 1);
  return gap < 0 ? all : all.slice(0, gap);
}
