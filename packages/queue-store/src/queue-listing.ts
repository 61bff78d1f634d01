// Lists the jobs of a queue by state and by group, counts those of a group, and finds the one that has waited longest.
//
// A state is a few ranges of keys: a part of each lane, or one folder. A listing reads their keys in pages, and looks up each
// job that may belong to it. Groups have no index, so a search by group has the server pass over the keys of all grouped jobs, or
// reads the reasons of all dead jobs, and keeps only one page of them in memory.
import { EMPTY, compareBytes, concatBytes, utf8 } from '@distrokv/base';
import { type JobCounts, REASON_PAGES, findLanes } from './queue-control.ts';
import { type JobPairs, type JobReport, type QueueSource, type QueueState, readJob, reportOf, unfinishedState } from './queue-jobs.ts';
import { type DeadFolder, type JobKey, type KeyRange, type QueueKeys, groupInKey, priorityOf } from './queue-keys.ts';
import { idsInFolder } from './queue-nesting.ts';
import { type PageSizes, type QueuePair, type QueueReader, rangePages, readerAtOneRevision } from './queue-reading.ts';
import { readFailure } from './queue-records.ts';

/** A listing looks up this many jobs concurrently. */
const LOOKUP_BATCH = 32;
/** No text in UTF-8 has this byte. */
const AFTER_ALL_IDS = Uint8Array.of(0xfe);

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

/** What a listing reads through: either the current state for each request, or one revision. */
export interface QueueScan {
  readonly read: QueueReader;
  readonly findLanes: LaneFinder;
  find(id: string, seenAt: JobKey | undefined): Promise<JobPairs<QueuePair>>;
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
  candidate(pair: QueuePair): { readonly id: string; readonly seenAt?: JobKey } | undefined;
}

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
        // Only its lookup tells the group of a running job.
        const batch = candidates.splice(0, Math.min(state === 'running' && group !== undefined ? Infinity : remaining, LOOKUP_BATCH));
        for (const { key, pairs } of await Promise.all(
          batch.map(async (job) => ({ ...job, pairs: await scan.find(job.id, job.seenAt) })),
        )) {
          const job = reportOf(pairs, scan.nowMs());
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
      // A lane's priority has at most three digits, so the rank has four.
      rank: utf8(`${2000 - priorityOf(lane)}`),
      sizes: group === undefined ? sizes : { ...sizes, ...groupPages(group) },
      candidate({ key }) {
        const seenAt = keys.readTodo(key);
        return seenAt && (group === undefined || seenAt.group?.name === group) ? { id: seenAt.id, seenAt } : undefined;
      },
    }));
}

/** etcd returns the keys of all groups, and counts the rest of the range for each page, so a search takes large ones. */
function groupPages(group: string): PageSizes {
  return { mostKeys: 10_000, keyContains: groupInKey(group) };
}

function folderSection(keys: QueueKeys, folder: 'busy' | DeadFolder | 'reason'): Omit<Section, 'sizes'> {
  const range = keys.range(folder);
  const rank = folder === 'dead-steps' ? AFTER_ALL_IDS : EMPTY;
  return { range, prefix: range.key, rank, candidate: ({ key }) => ({ id: keys.idIn(folder, key) ?? '' }) };
}

/** Only its reason tells the group of a dead job. */
function reasonsOf(keys: QueueKeys, group: string): Section {
  const all = folderSection(keys, 'reason');
  return { ...all, sizes: REASON_PAGES, candidate: (pair) => (readFailure(pair)?.group === group ? all.candidate(pair) : undefined) };
}

/** Returns the keys of a section whose places are within the query's bounds, or undefined if there can be none. */
function rangeWithin({ range, prefix, rank }: Section, { from, to }: JobQuery): KeyRange | undefined {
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
  // A running job keeps its key at the start of its lane.
  const skipped = query.state === 'waiting' ? await runningIds(keys, read) : undefined;
  const scan: QueueScan = {
    read,
    findLanes: lanesOf,
    find: (id, seenAt) => readJob(keys, source, id, { seenAt, at: revision }),
    nowMs: () => nowMs,
    skipped,
  };
  const jobs: ListedJob[] = [];
  for await (const job of scanJobs(keys, scan, query)) jobs.push(job);
  return { jobs, revision };
}

/** Their number is bounded by the concurrency of the workers. */
async function runningIds(keys: QueueKeys, read: QueueReader): Promise<Set<string>> {
  const ids = new Set<string>();
  for await (const page of rangePages(read, keys.range('busy'))) for (const { key } of page) ids.add(keys.idIn('busy', key) ?? '');
  return ids;
}

/** Like `readJobCounts`, for the jobs of one group. */
export async function readGroupCounts(keys: QueueKeys, readLatest: QueueReader, group: string, clockMs: () => number): Promise<JobCounts> {
  const { read, paused } = await readerAtOneRevision(keys, readLatest);
  const nowMs = clockMs();
  const running = await runningIds(keys, read);
  const counts = { waiting: 0, delayed: 0, running: 0, dead: 0, paused };
  for (const lane of keys.groupLanes)
    for await (const page of rangePages(read, keys.laneRange(lane), groupPages(group)))
      for (const job of page.map(({ key }) => keys.readTodo(key)))
        if (job?.group?.name === group) counts[unfinishedState(job, running.has(job.id), nowMs)]++;
  const reasons = reasonsOf(keys, group);
  for await (const page of rangePages(read, reasons.range, reasons.sizes)) {
    // A reason outlives a dead job whose key was deleted by hand.
    const ids = page.flatMap((pair) => reasons.candidate(pair)?.id ?? []);
    for (const folder of keys.deadFolders) counts.dead += (await idsInFolder(keys, read, folder, ids)).size;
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
