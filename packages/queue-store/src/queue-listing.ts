// Lists the jobs of a queue by state and by group, counts those of a group, and finds the one that has waited longest.
//
// The jobs of a state are in a few ranges of keys, called *sections*: the part of each lane (the unfinished jobs of one priority, or
// those of groups) that is or is not yet due, or the folder of running or dead jobs. A listing reads their keys in pages, and looks up
// each job that may belong to it. It gives each job a *place*, which is a byte string that orders the jobs across sections, and at
// which a later listing can continue.
//
// A search by group reads the same ranges, with a hint that lets a member answer from its index of groups. A server without one, such
// as etcd, returns the keys of all groups, so the search checks each.
import { EMPTY, compareBytes, concatBytes, utf8 } from '@distrokv/base';
import { type JobCounts, REASON_PAGES, findLanes } from './queue-control.ts';
import {
  type JobPairs,
  type JobReport,
  type QueueSource,
  type QueueState,
  readJob,
  readPairs,
  readUnclaimedJobs,
  reportOf,
  unfinishedState,
} from './queue-jobs.ts';
import { type DeadFolder, type JobKey, type KeyRange, type QueueKeys, priorityOf } from './queue-keys.ts';
import { type PageSizes, type QueuePair, type QueueReader, groupInLane, rangePages, readerAtOneRevision } from './queue-reading.ts';
import { readFailure } from './queue-records.ts';

/** A listing looks up this many jobs at once. At four keys each, they fit in a transaction of the default size. */
const LOOKUP_BATCH = 32;
/** The rank that puts the dead jobs with steps after all other dead jobs, whose places are their IDs. No text in UTF-8 has this byte. */
const AFTER_ALL_IDS = Uint8Array.of(0xfe);
/** A lane's rank is this minus its priority, so higher priorities come first. A priority has at most three digits, so a rank has four. */
const RANK_BASE = 2000;

export interface JobQuery {
  readonly state: QueueState;
  readonly group?: string | undefined;
  readonly limit: number;
  /** Lists only the jobs whose places are at least `from` and less than `to`. */
  readonly from?: Uint8Array | undefined;
  readonly to?: Uint8Array | undefined;
  readonly isDescending?: boolean;
}

export interface ListedJob extends JobReport {
  /** The jobs of a state are in the order of these bytes. */
  readonly place: Uint8Array;
}

/** Returns the lanes of the queue, as `findLanes` does. */
export type LaneFinder = (read: QueueReader) => Promise<string[]>;

/** A job that may belong to a listing. `seenAt` is its key, if it was found in a lane. */
interface Candidate {
  readonly id: string;
  readonly seenAt?: JobKey;
}

/** What a listing reads through: either the current state for each request, or one revision. */
export interface QueueScan {
  readonly read: QueueReader;
  readonly findLanes: LaneFinder;
  /** Looks up each of the candidates. */
  find(candidates: readonly Candidate[]): Promise<JobPairs<QueuePair>[]>;
  nowMs(): number;
  /** The IDs of jobs that are known to be in another state, and need no lookup. */
  readonly skipped?: ReadonlySet<string> | undefined;
}

/** One range of a listing. The place of a job is `rank`, followed by its key without `prefix`. */
interface Section {
  readonly range: KeyRange;
  readonly prefix: Uint8Array;
  readonly rank: Uint8Array;
  readonly sizes: PageSizes;
  /** Returns the job that a pair stands for, unless it is plain that the job does not belong to the listing. */
  candidate(pair: QueuePair): Candidate | undefined;
}

/** Yields up to `query.limit` jobs in the order of their places. */
export async function* scanJobs(keys: QueueKeys, scan: QueueScan, query: JobQuery): AsyncGenerator<ListedJob, void, undefined> {
  const { state, group, isDescending = false } = query;
  const sections = await sectionsOf(keys, scan, query);
  let remaining = query.limit;
  for (const section of isDescending ? sections.reverse() : sections) {
    const range = rangeWithin(section, query);
    if (range === undefined) continue;
    for await (const page of rangePages(scan.read, range, { ...section.sizes, isDescending })) {
      const candidates = page.flatMap((pair) => {
        const job = section.candidate(pair);
        return job === undefined || scan.skipped?.has(job.id) === true ? [] : [{ ...job, key: pair.key }];
      });
      while (candidates.length > 0 && remaining > 0) {
        // Look up no more jobs than are still wanted. A search for the running jobs of a group takes full batches, because only the
        // lookup tells the group of a running job.
        const batch = candidates.splice(0, Math.min(state === 'running' && group !== undefined ? Infinity : remaining, LOOKUP_BATCH));
        const found = await scan.find(batch);
        for (const [i, { key }] of batch.entries()) {
          const job = reportOf(found[i] as JobPairs<QueuePair>, scan.nowMs());
          if (job?.state !== state || (group !== undefined && job.group !== group)) continue;
          yield { ...job, place: concatBytes([section.rank, key.subarray(section.prefix.length)]) };
          if (--remaining === 0) return;
        }
      }
      if (remaining === 0) return;
    }
  }
}

async function sectionsOf(keys: QueueKeys, scan: QueueScan, { state, group, limit }: JobQuery): Promise<Section[]> {
  const sizes = { firstKeys: Math.max(1, limit) + (scan.skipped?.size ?? 0) };
  if (state === 'dead' && group !== undefined) return [reasonsOf(keys, group)];
  if (state === 'running') return [{ ...folderSection(keys, 'busy'), sizes }];
  if (state === 'dead') return keys.deadFolders.map((folder) => ({ ...folderSection(keys, folder), sizes }));
  const lanes = group === undefined ? await scan.findLanes(scan.read) : keys.groupLanes;
  const nowMs = scan.nowMs();
  return lanes
    .sort((a, b) => priorityOf(b) - priorityOf(a))
    .map((lane) => ({
      range: state === 'waiting' ? keys.laneRange(lane, 0, nowMs) : keys.laneRange(lane, nowMs + 1),
      prefix: keys.range('todo').key,
      rank: utf8(`${RANK_BASE - priorityOf(lane)}`),
      sizes: group === undefined ? sizes : { ...sizes, ...groupPages(keys, lane, group) },
      candidate({ key }) {
        const seenAt = keys.readTodo(key);
        return seenAt && (group === undefined || seenAt.group?.name === group) ? { id: seenAt.id, seenAt } : undefined;
      },
    }));
}

/** etcd returns the keys of all groups, and counts the rest of the range for each page, so a search takes large ones. */
function groupPages(keys: QueueKeys, lane: string, group: string): PageSizes {
  return { mostKeys: 10_000, ...groupInLane(keys, lane, group) };
}

function folderSection(keys: QueueKeys, folder: 'busy' | DeadFolder | 'reason'): Omit<Section, 'sizes'> {
  const range = keys.range(folder);
  const rank = folder === 'dead-steps' ? AFTER_ALL_IDS : EMPTY;
  return { range, prefix: range.key, rank, candidate: ({ key }) => ({ id: keys.idIn(folder, key) ?? '' }) };
}

/** Only its reason tells the group of a dead job. */
function reasonsOf(keys: QueueKeys, group: string): Section {
  const all = folderSection(keys, 'reason');
  const sizes = { ...REASON_PAGES, jobGroup: { folderBytes: all.prefix.length, name: group } };
  return { ...all, sizes, candidate: (pair) => (readFailure(pair)?.group === group ? all.candidate(pair) : undefined) };
}

/** Returns the keys of a section whose places are within the query's bounds, or undefined if there can be none. */
function rangeWithin({ range, prefix, rank }: Section, { from, to }: JobQuery): KeyRange | undefined {
  // Converts a place to a key, clamped to the range of the section. A place with another rank lies wholly before or after it.
  const keyAt = (place: Uint8Array): Uint8Array => {
    const order = compareBytes(place.subarray(0, rank.length), rank);
    const key = concatBytes([prefix, place.subarray(rank.length)]);
    if (order < 0 || (order === 0 && compareBytes(key, range.key) < 0)) return range.key;
    return order > 0 || compareBytes(key, range.rangeEnd) > 0 ? range.rangeEnd : key;
  };
  const [key, rangeEnd] = [from === undefined ? range.key : keyAt(from), to === undefined ? range.rangeEnd : keyAt(to)];
  return compareBytes(key, rangeEnd) < 0 ? { key, rangeEnd } : undefined;
}

/** Lists jobs at one revision, and so fails if that revision is compacted meanwhile. */
export async function readJobPage(
  keys: QueueKeys,
  source: QueueSource<QueuePair>,
  query: JobQuery,
  clockMs: () => number,
  lanesOf: LaneFinder = (read) => findLanes(keys, read),
): Promise<{ readonly jobs: ListedJob[]; readonly revision: number }> {
  const { read, revision } = await readerAtOneRevision(keys, source.read);
  const nowMs = clockMs();
  // A running job keeps its key in its lane. Once the running jobs are skipped, the others can be looked up together with fewer keys.
  const skipped = query.state === 'waiting' || query.state === 'delayed' ? await runningIds(keys, read) : undefined;
  const find: QueueScan['find'] = (candidates) =>
    skipped === undefined
      ? Promise.all(candidates.map(({ id }) => readJob(keys, source, id, { at: revision })))
      : readUnclaimedJobs(
          keys,
          source,
          candidates.map(({ seenAt }) => seenAt as JobKey),
          revision,
        );
  const scan: QueueScan = { read, findLanes: lanesOf, find, nowMs: () => nowMs, skipped };
  const jobs: ListedJob[] = [];
  for await (const job of scanJobs(keys, scan, query)) jobs.push(job);
  return { jobs, revision };
}

/** Reads all IDs in `busy/`. Their number is bounded by the concurrency of the workers. */
async function runningIds(keys: QueueKeys, read: QueueReader): Promise<Set<string>> {
  const ids = new Set<string>();
  for await (const page of rangePages(read, keys.range('busy'))) for (const { key } of page) ids.add(keys.idIn('busy', key) ?? '');
  return ids;
}

/** Like `readJobCounts`, for the jobs of one group. */
export async function readGroupCounts(
  keys: QueueKeys,
  source: QueueSource<QueuePair>,
  group: string,
  clockMs: () => number,
): Promise<JobCounts> {
  const { read, revision, paused } = await readerAtOneRevision(keys, source.read);
  const nowMs = clockMs();
  const running = await runningIds(keys, read);
  const counts = { waiting: 0, delayed: 0, running: 0, dead: 0, paused };
  for (const lane of keys.groupLanes)
    for await (const page of rangePages(read, keys.laneRange(lane), groupPages(keys, lane, group)))
      for (const job of page.map(({ key }) => keys.readTodo(key)))
        if (job?.group?.name === group) counts[unfinishedState(job, running.has(job.id), nowMs)]++;
  const reasons = reasonsOf(keys, group);
  for await (const page of rangePages(read, reasons.range, reasons.sizes)) {
    // A reason outlives a dead job whose key was deleted by hand.
    const ids = page.flatMap((pair) => reasons.candidate(pair)?.id ?? []);
    while (ids.length > 0) {
      const deadKeys = ids.splice(0, LOOKUP_BATCH).flatMap((id) => keys.deadFolders.map((folder) => keys.of(folder, id)));
      const pairs = await readPairs(source, deadKeys, revision, true);
      counts.dead += pairs.filter((pair) => pair !== undefined).length;
    }
  }
  return counts;
}

/** Returns the time since the oldest waiting job became due, or 0 if none is waiting. It reads at one revision. */
export async function readOldestWaitingMs(
  keys: QueueKeys,
  readLatest: QueueReader,
  clockMs: () => number,
  lanesOf: LaneFinder = (read) => findLanes(keys, read),
): Promise<number> {
  const { read } = await readerAtOneRevision(keys, readLatest);
  const nowMs = clockMs();
  const [running, lanes] = await Promise.all([runningIds(keys, read), lanesOf(read)]);
  const oldestIn = async (lane: string): Promise<number> => {
    for await (const page of rangePages(read, keys.laneRange(lane, 0, nowMs), { firstKeys: running.size + 1 })) {
      const oldest = page.map(({ key }) => keys.readTodo(key)).find((job) => job !== undefined && !running.has(job.id));
      if (oldest !== undefined) return oldest.dueMs;
    }
    return nowMs;
  };
  return nowMs - Math.min(...(await Promise.all(lanes.map(oldestIn))));
}
