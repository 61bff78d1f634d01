// The operations on a job queue that both the SDK and the dashboard perform: counting its jobs, and retrying those that are *dead*,
// which have failed for good. They import no codec, because the dashboard's page bundles them and speaks JSON.
//
// queue-keys.ts has the layout. An unfinished job has a key in a *lane*, which is the part of `todo/` for one priority or for groups. A
// running job also has a *claim* in `busy/`. A dead job has a key in `dead/`, or in `dead-steps/` if it has steps, and the *reason* for
// its failure in `reason/`. The name of a *nested* queue lies in one of these folders, and its keys must not be taken for jobs.
import { EMPTY, compareBytes, successor, utf8 } from '@distrokv/base';
import {
  DEFAULT_LANE,
  type Folder,
  GROUP_LANE,
  type JobKey,
  type KeyRange,
  type QueueKeys,
  STEP_GROUP_LANE,
  isAtFirstKey,
  isStepLane,
} from './queue-keys.ts';
import { idsInFolder, isOfNestedQueue, nestedIds } from './queue-nesting.ts';
import { type QueuePair, type QueueReader, rangePages, readerAtOneRevision } from './queue-reading.ts';
import { readFailure } from './queue-records.ts';

/** How many dead jobs are read, and then retried, at once. */
const RETRY_BATCH_JOBS = 20;
/** The pages in which reasons are read with their values. They are small, because a reason includes a stack trace. */
export const REASON_PAGES = { mostKeys: 500, keysOnly: false } as const;
/** The generated ID of a grouped job: the time of its send, a counter, and random digits. */
const GROUPED_ID = /^([0-9a-f]{12})[0-9a-f]{20}$/;
/** The time in an ID is plausible from the start of 2020 until `MAX_CLOCK_SKEW_MS` after the failure of its job. */
const EARLIEST_SEND_MS = 1_577_836_800_000;
const MAX_CLOCK_SKEW_MS = 86_400_000;

/** A change without a value deletes its key, or its range. */
export interface QueueChange {
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
  readonly value?: Uint8Array;
  readonly lease?: bigint;
}

/** Changes that apply atomically, unless `expected` has changed, or `claim` has another create revision. */
export interface QueueSwap {
  readonly expected: QueuePair;
  readonly changes: readonly QueueChange[];
  readonly claim?: Pick<QueuePair, 'key' | 'createRevision'> | undefined;
}

export interface QueueWriter {
  /** Resolves to whether the changes were applied. */
  swap(swap: QueueSwap): Promise<boolean>;
}

interface DeadJob {
  readonly id: string;
  readonly dead: QueuePair;
  readonly reason: QueuePair | undefined;
  /** Defined if the job has steps: its last key. */
  readonly withSteps: JobKey | undefined;
}

export type JobCounts = Readonly<Record<'waiting' | 'delayed' | 'running' | 'dead', number> & { paused: boolean }>;

/** Returns the default lane and every other lane that has a job `within` a range. It reads one key of each lane. */
export async function findLanes(keys: QueueKeys, read: QueueReader, within: KeyRange = keys.namedLanes): Promise<string[]> {
  const lanes = [DEFAULT_LANE];
  for (let range = within; ;) {
    const [first] = (await read(range, { limit: 1, keysOnly: true })).kvs;
    if (first === undefined) return lanes;
    const lane = keys.readTodo(first.key)?.lane;
    if (lane !== undefined) lanes.push(lane);
    range = { ...range, key: lane === undefined ? afterForeignKey(keys, first.key) : keys.laneRange(lane).rangeEnd };
  }
}

/**
 * Returns where the search for lanes continues after a key that is not a job, such as one of a nested queue. If the key lies between
 * the ranges that can hold lanes, the search skips to the next of them.
 */
function afterForeignKey(keys: QueueKeys, key: Uint8Array): Uint8Array {
  // The lanes `k<priority>/`. A priority starts with a minus sign or a digit, and the colon follows the digits.
  const stepPriorities = { key: utf8(keys.lanePrefix('k-')), rangeEnd: utf8(keys.lanePrefix('k:')) };
  const ranges = [keys.laneRange(GROUP_LANE), stepPriorities, keys.laneRange(STEP_GROUP_LANE), keys.priorityLanes];
  const next = ranges.find(({ rangeEnd }) => compareBytes(key, rangeEnd) < 0)?.key;
  return next !== undefined && compareBytes(key, next) < 0 ? next : successor(key);
}

/** Counts at one revision, and so fails if that revision is compacted meanwhile. */
export async function readJobCounts(keys: QueueKeys, readLatest: QueueReader, nowMs: () => number): Promise<JobCounts> {
  const { read, paused } = await readerAtOneRevision(keys, readLatest);
  const count = async (range: KeyRange): Promise<number> => (await read(range, { countOnly: true })).count;
  // Waiting jobs are counted by subtraction. The server caches the count of a fixed range, whereas a range that ends
  // at the current time would be scanned on every call, past all finished jobs.
  const lanes = await findLanes(keys, read);
  const dueUntilMs = nowMs();
  const later = lanes.map((lane) => keys.laneRange(lane, dueUntilMs + 1));
  const total = async (ranges: KeyRange[]): Promise<number> => (await Promise.all(ranges.map(count))).reduce((sum, each) => sum + each, 0);
  const [unfinished, notDue, claims, deadKeys, reasons] = await Promise.all([
    total(lanes.map((lane) => keys.laneRange(lane))),
    total(later),
    count(keys.range('busy')),
    count(keys.range('dead')),
    count(keys.range('reason')),
  ]);
  const countNested = async (folder: 'busy' | 'dead'): Promise<number> => {
    let nested = 0;
    for await (const _ of nestedIds(keys, read, folder)) nested++;
    return nested;
  };
  const running = claims === 0 ? 0 : claims - (await countNested('busy'));
  // A client that uses no steps counts `dead-steps/` only if `dead/` does not account for all reasons.
  const withSteps = keys.hasSteps || reasons > deadKeys ? await count(keys.range('dead-steps')) : 0;
  // Dead jobs can be many, so their keys are read only if their number differs from that of the reasons. The count then leaves out the
  // keys of nested queues, and the keys in `dead-steps/` that have no reason.
  const dead =
    deadKeys + withSteps === reasons
      ? reasons
      : deadKeys - (await countNested('dead')) + (withSteps && (await countDeadWithSteps(keys, read)));
  // A follow-up is a job that was sent with the ID of a running one, and `next/` has its position. While it is delayed and the earlier
  // run goes on, the job counts only as running.
  const followUps = running === 0 ? [] : (await read(keys.range('next'))).kvs;
  const delayedIds = followUps.flatMap(({ key, value }) => {
    const job = keys.readPosition(keys.idIn('next', key) ?? '', value);
    return job !== undefined && job.dueMs > dueUntilMs ? [job.id] : [];
  });
  const alsoRunning = await Promise.all(delayedIds.map((id) => count({ key: keys.of('busy', id), rangeEnd: EMPTY })));
  const delayed = notDue - alsoRunning.filter((each) => each > 0).length;
  return { waiting: Math.max(0, unfinished - delayed - running), delayed, running, dead, paused };
}

/**
 * Counts the dead jobs with steps, and stops once it has found `enough`. Only those with a reason count, because a library that knows
 * no steps cancels such a job by deleting its reason and its key in `job/`, and leaves its key in `dead-steps/`.
 */
export async function countDeadWithSteps(
  keys: QueueKeys,
  read: QueueReader,
  range: KeyRange = keys.range('dead-steps'),
  enough: number = Infinity,
): Promise<number> {
  let count = 0;
  for await (const page of rangePages(read, range)) {
    const ids = page.map(({ key }) => keys.idIn('dead-steps', key) ?? '');
    count += (await idsInFolder(keys, read, 'reason', ids)).size;
    if (count >= enough) break;
  }
  return count;
}

/**
 * Makes a dead job due at `nowMs`, at the end of its group if it has one. Returns false if `dead`, which must not be read
 * after `reason`, has changed, or is not a job of this queue.
 */
export async function requeueDeadJob(keys: QueueKeys, writer: QueueWriter, found: DeadJob, nowMs: number): Promise<boolean> {
  const { id, dead, reason, withSteps } = found;
  if (withSteps === undefined && isOfNestedQueue(id, reason)) return false;
  const failure = withSteps ? undefined : readFailure(reason);
  const name = withSteps?.group?.name ?? failure?.group;
  const lane = withSteps?.lane ?? (name === undefined ? (failure?.lane ?? DEFAULT_LANE) : GROUP_LANE);
  const job = keys.keyOf({ id, lane, dueMs: nowMs, group: name === undefined ? undefined : { name, turn: '0' }, token: withSteps?.token });
  // A key in `job/` records where the job is, unless its ID already tells that.
  const position = isAtFirstKey(job) ? [] : [{ key: keys.of('job', id), value: keys.formatPosition(job) }];
  const changes = [{ key: dead.key }, { key: keys.of('reason', id) }, { key: job.key, value: dead.value }, ...position];
  return writer.swap({ expected: dead, changes });
}

/** Returns the key that `index`, the job's pair in `job/`, names, if that job has steps. */
export function stepPosition(keys: QueueKeys, id: string, index: QueuePair | undefined): JobKey | undefined {
  const job = index && keys.readPosition(id, index.value);
  return job !== undefined && isStepLane(job.lane) ? job : undefined;
}

/** Returns undefined if the job is not dead. */
export async function readDeadJob(keys: QueueKeys, read: QueueReader, id: string): Promise<DeadJob | undefined> {
  const get = async (folder: Folder): Promise<QueuePair | undefined> => (await read({ key: keys.of(folder, id), rangeEnd: EMPTY })).kvs[0];
  const plain = await get('dead');
  if (plain !== undefined) return { id, dead: plain, reason: await get('reason'), withSteps: undefined };
  const dead = await get('dead-steps');
  const withSteps = dead && stepPosition(keys, id, await get('job'));
  return dead && withSteps && { id, dead, reason: await get('reason'), withSteps };
}

/**
 * Calls `retry` once for each job that is dead now, and returns how often that succeeded. It stops early if `onProgress` returns
 * false. The jobs of a group are retried in the order of `sortBySends`, each after the one before has been committed.
 * A job that is too large holds up only the rest of its group, and its error is thrown when the other jobs have been retried.
 */
export async function requeueDeadJobs(
  keys: QueueKeys,
  read: QueueReader,
  retry: (job: DeadJob) => Promise<boolean>,
  onProgress: (retried: number) => boolean = () => true,
): Promise<number> {
  const ids = await deadIdsInOrder(keys, read, () => onProgress(0));
  const lastOfGroup = new Map<string, Promise<boolean>>();
  let retried = 0;
  let failure: PromiseRejectedResult | undefined;
  for (let start = 0; start < ids.length && onProgress(retried); start += RETRY_BATCH_JOBS) {
    const found = await Promise.all(ids.slice(start, start + RETRY_BATCH_JOBS).map((id) => readDeadJob(keys, read, id)));
    const jobs = found.filter((job) => job !== undefined);
    const retries = jobs.map((job) => {
      const requeue = (): Promise<boolean> => retry(job);
      const group = readFailure(job.reason)?.group;
      if (group === undefined) return requeue();
      const last = lastOfGroup.get(group)?.then(requeue) ?? requeue();
      lastOfGroup.set(group, last);
      return last;
    });
    for (const outcome of await Promise.allSettled(retries))
      if (outcome.status === 'fulfilled') retried += Number(outcome.value);
      else if ((outcome.reason as { readonly code?: unknown }).code === 'too-large') failure ??= outcome;
      else throw outcome.reason as Error;
  }
  if (failure !== undefined) throw failure.reason as Error;
  return retried;
}

/** Returns the IDs of all dead jobs in the order in which to retry them, or none once `shouldContinue` has returned false. */
async function deadIdsInOrder(keys: QueueKeys, read: QueueReader, shouldContinue: () => boolean): Promise<string[]> {
  const deaths: { readonly id: string; readonly revision: number }[] = [];
  const snapshot = await readerAtOneRevision(keys, read);
  for (const folder of keys.deadFolders)
    for await (const page of rangePages(snapshot.read, keys.range(folder))) {
      if (!shouldContinue()) return [];
      for (const { key, createRevision } of page) deaths.push({ id: keys.idIn(folder, key) ?? '', revision: createRevision });
    }
  const ids = deaths.sort((a, b) => a.revision - b.revision).map(({ id }) => id);
  if (!ids.some((id) => GROUPED_ID.test(id))) return ids;
  const grouped = new Map<string, GroupedDeath>();
  for await (const page of rangePages(read, keys.range('reason'), REASON_PAGES)) {
    if (!shouldContinue()) return [];
    for (const pair of page) {
      const { group, timeMs = 0 } = readFailure(pair) ?? {};
      if (group !== undefined) grouped.set(keys.idIn('reason', pair.key) ?? '', { group, timeMs });
    }
  }
  return sortBySends(ids, grouped);
}

interface GroupedDeath {
  readonly group: string;
  readonly timeMs: number;
}

/**
 * `ids` are in the order in which the jobs died. Within a group, that is the order in which they were sent, unless a job was retried
 * and has died again. So if all IDs of a group tell when they were sent, this sorts them by that time, within the positions that the
 * group has in `ids`.
 */
function sortBySends(ids: readonly string[], grouped: ReadonlyMap<string, GroupedDeath>): string[] {
  const groups = new Map<string, string[]>();
  for (const id of ids) {
    const group = grouped.get(id)?.group;
    if (group === undefined) continue;
    const members = groups.get(group) ?? [];
    members.push(id);
    groups.set(group, members);
  }
  // The random IDs of an earlier release have the same form, as do hashes. They very rarely start with a plausible time.
  const hasTime = (id: string): boolean => {
    const sentMs = Number.parseInt(GROUPED_ID.exec(id)?.[1] ?? '', 16);
    return sentMs >= EARLIEST_SEND_MS && sentMs <= (grouped.get(id)?.timeMs ?? 0) + MAX_CLOCK_SKEW_MS;
  };
  // Each list is reversed, so that `pop` takes its IDs from the first on.
  for (const members of groups.values()) (members.every(hasTime) ? members.sort() : members).reverse();
  return ids.map((id) => groups.get(grouped.get(id)?.group ?? '')?.pop() ?? id);
}
