// The calls that read the state of a queue: `get`, `wait`, `counts`, `oldestWaitingMs` and `list`.
import { EMPTY, equalBytes, messageOf, quote } from '@distrokv/base';
import {
  type JobQuery,
  type JobReport,
  type LaneFinder,
  NO_RESULT,
  type QueueScan,
  findLanes,
  readGroupCounts,
  readJobCounts,
  readJobPage,
  readOldestWaitingMs,
  readTries,
  reportOf,
  scanJobs,
  triesOfNextStep,
} from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { CancelScope } from '../../common/cancel-scope.ts';
import { decodeBorrowed } from '../../codecs/codec.ts';
import { retryTransient } from '../../requests/retry.ts';
import { KvError } from '../../errors/errors.ts';
import type { Range } from '../../common/key-range.ts';
import { checkOptions } from '../../arguments/options.ts';
import { SHUTDOWN_GRACE_MS } from '../../session/session.ts';
import type { PagedListing } from '../../api/space.ts';
import { limitOf, listing, pagedListing } from '../../spaces/listing.ts';
import { type StoredJob, findJob, findTrail, readerOf, sourceOf, untilNotCompacted } from '../common/find-job.ts';
import type { JobCountOptions, JobListOptions } from '../../api/queue-listing.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { statusFrom } from './job-status.ts';
import { interestIn } from './job-watch.ts';
import { checkName } from '../calls/send.ts';
import { withMemory } from './source-in-memory.ts';
import type { JobResult, JobState, JobStatus, QueueCounts } from '../../api/queue.ts';

const STATES: readonly JobState[] = ['waiting', 'delayed', 'running', 'dead'];
/**
 * A listing sorts its jobs, and makes its cursors, by a byte string called a job's place. This range has all places, because they are
 * UTF-8, which has no byte 0xff.
 */
const ALL_PLACES: Range = { key: EMPTY, rangeEnd: Uint8Array.of(0xff) };

type Report<T, R> = JobStatus<T> | JobResult<R> | undefined;

export function getJob<T, R>(queue: QueueConfig<T, R>, id: string, options: Call): Promise<Report<T, R>> {
  return untilNotCompacted(async () => reportFrom(queue, await findJob(queue.session, queue.keys, id, options), options));
}

/**
 * Reads the job until it has no `todo` key, and so is done, dead or cancelled. Between two reads, it waits until a shared watch reports
 * that the key was deleted. The interest in that event is registered before each read, so that none is missed.
 */
export async function waitForJob<T, R>(queue: QueueConfig<T, R>, id: string, options: Call): Promise<Report<T, R>> {
  const { session, keys } = queue;
  using scope = new CancelScope(session.env.timers, session.closed, options.signal);
  // `close` waits for running jobs, and a job may be waiting here for one that no worker will start any more.
  const grace = session.env.timers.after(SHUTDOWN_GRACE_MS, () => scope.addParent(session.closing));
  const read = async (): Promise<{ readonly stored: StoredJob; readonly report: Report<T, R> }> => {
    const stored = await findJob(session, keys, id, options);
    return { stored, report: stored.todo === undefined ? await reportFrom(queue, stored, options) : undefined };
  };
  let interest = interestIn(session, keys, id);
  try {
    for (;;) {
      const { stored, report } = await retryTransient(session, scope.signal, () => untilNotCompacted(read));
      if (stored.todo === undefined) return report;
      await session.keepProcessAlive(() => Promise.race([interest.changedAfter(stored.revision), scope.whenAborted]));
      scope.signal.throwIfAborted();
      // The new interest comes first, so that the watch does not end in between.
      using _former = interest;
      interest = interestIn(session, keys, id);
    }
  } catch (error) {
    session.throwIfStopped(options.signal);
    throw error;
  } finally {
    interest[Symbol.dispose]();
    grace.cancel();
  }
}

export function countJobs<T, R>(queue: QueueConfig<T, R>, options: JobCountOptions): Promise<QueueCounts> {
  const { session, keys } = queue;
  const group = groupOf(checkOptions('counts', options, { group: true, signal: true }));
  const nowMs = (): number => dueUntilMs(queue);
  return untilNotCompacted(() =>
    group === undefined
      ? readJobCounts(keys, readerOf(session, options), nowMs)
      : readGroupCounts(keys, withMemory(session, sourceOf(session, options, true), options), group, nowMs),
  );
}

export function oldestWaitingMs<T, R>(queue: QueueConfig<T, R>, options: Call): Promise<number> {
  const { read } = sourceOf(queue.session, options, true);
  return untilNotCompacted(() => readOldestWaitingMs(queue.keys, read, () => dueUntilMs(queue), readableLanes(queue)));
}

/** Joins two listings. A loop follows the queue as it changes, and so survives history compaction. `page` reads at one revision. */
export function listJobs<T, R>(queue: QueueConfig<T, R>, state: JobState, options: JobListOptions): PagedListing<JobStatus<T>> {
  const { session, keys } = queue;
  const source = withMemory(session, sourceOf(session, options, true), options);
  const nowMs = (): number => dueUntilMs(queue);
  const check = (): JobQuery => {
    checkOptions('list', options, { group: true, limit: true, signal: true });
    if (!STATES.includes(state)) throw new TypeError(`list: the state must be one of ${STATES.join(', ')}, got ${JSON.stringify(state)}`);
    return { state, group: groupOf(options), limit: limitOf(options) };
  };
  const latest: QueueScan = {
    read: source.read,
    findLanes: readableLanes(queue),
    find: (candidates) => Promise.all(candidates.map(({ id, seenAt }) => findJob(session, keys, id, options, { seenAt }))),
    nowMs,
  };
  const loop = listing(session, async function* () {
    for await (const job of scanJobs(keys, latest, check())) yield statusFrom(queue, job);
  });
  const pages = pagedListing(session, options, {
    prefix: EMPTY,
    range: () => check() && ALL_PLACES,
    async *scan({ key: from, rangeEnd: to }, isDescending, scanLimit) {
      // One job more tells whether another page follows.
      const query = { ...check(), limit: Math.min(limitOf(options), scanLimit) + 1, from, to, isDescending };
      const { jobs, revision } = await untilNotCompacted(() => readJobPage(keys, source, query, nowMs, latest.findLanes));
      yield { pairs: jobs.map((job) => ({ key: job.place, job })), revision, more: false };
    },
    decode: ({ job }: { readonly key: Uint8Array; readonly job: JobReport }) => statusFrom(queue, job),
  });
  return { ...loop, page: (cursor, pageOptions) => pages.page(cursor, pageOptions) };
}

function groupOf({ group }: JobCountOptions): string | undefined {
  return group === undefined ? undefined : checkName('group', group);
}

/**
 * Finds the queue's lanes, which are its ranges of jobs under `todo/`. If the user may not read them all, it finds only the priority
 * lanes, so that a role which was granted those one by one can still list their jobs.
 */
function readableLanes<T, R>({ keys }: QueueConfig<T, R>): LaneFinder {
  return async (read) => {
    try {
      return await findLanes(keys, read);
    } catch (error) {
      if (!(error instanceof KvError && error.reason === 'permission-denied')) throw error;
      return findLanes(keys, read, keys.priorityLanes);
    }
  };
}

/** Due times are rounded up, so a job that was sent just now is waiting only if the current time is rounded up too. */
function dueUntilMs<T, R>({ session }: QueueConfig<T, R>): number {
  return Math.ceil(session.env.clock.wallMs());
}

/** Rejects if the revision of `stored` is compacted. */
async function reportFrom<T, R>(queue: QueueConfig<T, R>, stored: StoredJob, options: Call): Promise<Report<T, R>> {
  const job = reportOf(stored, dueUntilMs(queue));
  if (job === undefined) return resultOf(queue, stored);
  if (job.token === undefined) return statusFrom(queue, job);
  const trail = await findTrail(queue.session, queue.keys, job, stored.revision, options);
  const attempts = stored.todo && stored.tries ? triesOfNextStep(readTries(stored.tries), trail.steps.length).attempt : job.attempts;
  return statusFrom(queue, { ...job, attempts }, trail);
}

function resultOf<T, R>({ results }: QueueConfig<T, R>, { id, result }: StoredJob): JobResult<R> | undefined {
  if (result === undefined || results === undefined || equalBytes(result.value, NO_RESULT)) return undefined;
  const { key, value, modRevision: revision } = result;
  try {
    return { id, state: 'done', result: decodeBorrowed(results, value) };
  } catch (cause) {
    throw new KvError('unreadable', `cannot decode the result ${quote(key)}: ${messageOf(cause)}`, { key, revision, cause });
  }
}
