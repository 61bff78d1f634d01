// A worker's view of its queue: the next jobs of each lane, the claims, the schedules, and whether the queue is paused.
//
// A "lane" is a key range of jobs with one priority, sorted by due time (lane.ts). A "claim" is the key by which a worker owns a job while
// it runs it. A "group" is a set of jobs that must run one at a time and in order. The view keeps all groups in one `GroupLane`, which
// offers only the first job of each. A "hold" blocks a group until the handler of its cancelled job has ended (group-holds.ts).
//
// A finished job stays in the store's history until that is compacted, and a range read steps over it. A worker that
// looked for jobs from the start of the queue would slow down with every job ever finished. So the view is read once,
// and one watch keeps it current. Further reads only continue where the last page of a lane ended.
//
// The view lags behind the store. It only proposes jobs, and the transaction that claims a job decides.
import { EMPTY, compareBytes, equalBytes } from '@distrokv/base';
import { ClientError } from '@distrokv/client';
import { mvccpb } from '@distrokv/proto';
import {
  GROUP_LANE,
  type GroupPlace,
  type JobKey,
  type KeyRange,
  type QueueKeys,
  findLanes,
  isGroupLane,
  isStepLane,
} from '@distrokv/queue-store';
import { CancelScope } from '../../common/cancel-scope.ts';
import { retryTransient } from '../../requests/retry.ts';
import { KvError, orRolledBack } from '../../errors/errors.ts';
import type { Session } from '../../session/session.ts';
import { ViewWatch } from '../../requests/view-watch.ts';
import { untilNotCompacted } from '../common/find-job.ts';
import type { GlobalSlots } from './global-slots.ts';
import type { GroupHolds } from '../groups/group-holds.ts';
import { GroupLane } from '../groups/group-lane.ts';
import { GroupReader } from '../groups/group-reading.ts';
import { type JobSource, Lane, type QueuedJob } from '../common/lane.ts';
import type { ReadRange } from '../common/requests.ts';
import type { Scheduler } from './scheduler.ts';
import { Wakeup } from './wakeup.ts';

/** The pages of a lane grow, so that the first job need not wait for a large one. */
const FIRST_PAGE_JOBS = 32;
const PAGE_JOBS = 2000;
/** The other groups are read once the worker has seen a change, which is normally its first claim, or else after this time. */
const HEAD_START_MS = 50;
/** After losing a claim, a worker picks among this many more jobs, so that it rarely collides again. */
const SPREAD_JOBS = 500;

export interface QueueViewOptions {
  readonly session: Session;
  readonly keys: QueueKeys;
  readonly scheduler: Scheduler;
  readonly globalSlots: GlobalSlots | undefined;
  readonly holds: GroupHolds;
  /** Ends the watch and all reads. */
  readonly signal: AbortSignal;
  /** Called whenever a job may have become available. */
  readonly onChange: () => void;
  /** Called when `isGone` is set. If it returns a promise, no job of that group is taken until that resolves. */
  readonly onGone: (job: QueuedJob) => Promise<void> | undefined;
  /** Called with a delayed key of a group that may no longer be a job. See group-lane.ts. */
  readonly checkForOrphan: (job: QueuedJob) => void;
}

export class QueueView {
  readonly #options: QueueViewOptions;
  readonly #read: ReadRange;
  readonly #source: ViewWatch;
  /** Ordered by descending priority. */
  #lanes = new Map<string, JobSource>();
  /** By job ID. */
  #claims = new Map<string, { readonly lease: bigint; readonly fence: number }>();
  /** The jobs that this worker has taken and not released, by ID. */
  readonly #taken = new Map<string, QueuedJob>();
  #pageJobs = FIRST_PAGE_JOBS;
  #isPaused = false;
  #isContended = false;
  /** A lane that must be extended before `take` can return more jobs. */
  #exhausted: { readonly lane: Lane; readonly range: KeyRange } | undefined;
  /** Set while a page is being read. Events wait for it, because they may concern keys of that page. */
  #reading: Promise<void> | undefined;

  constructor(options: QueueViewOptions) {
    const { session, keys, signal } = options;
    this.#options = options;
    this.#source = new ViewWatch(session, keys.watched, keys.range('todo'));
    const read = readerUntil(session, signal);
    this.#read = async (range, more) => {
      const response = await read(range, more);
      // If the store has no ID, as on etcd, the watch remembers a few of the pairs, to check after a reconnect that it is the same store.
      this.#source.sample(response.kvs, { hasValues: more?.keysOnly !== true });
      return response;
    };
  }

  /** Keeps the view current until the signal aborts. While the user is at its limit of watches, each retry reloads it. */
  async follow(): Promise<void> {
    const { session, signal } = this.#options;
    while (!signal.aborted) await retryTransient(session, signal, () => this.#loadAndWatch());
  }

  /** Resolves if the view must be loaded again. */
  async #loadAndWatch(): Promise<void> {
    const { session, signal, onChange } = this.#options;
    const loadOtherGroups = await untilNotCompacted(() => this.#load());
    onChange();
    using scope = new CancelScope(session.env.timers, signal);
    const firstChange = new Wakeup(session.env.timers);
    const finishLoad = async (): Promise<void> => {
      if (loadOtherGroups === undefined) return;
      await firstChange.wait(HEAD_START_MS);
      // The job whose claim has just been confirmed starts first.
      await session.env.timers.yield();
      await loadOtherGroups(readerUntil(session, scope.signal));
      onChange();
    };
    const watch = async (): Promise<void> => {
      for await (const { events } of this.#source.follow({ signal: scope.signal })) {
        while (this.#reading !== undefined) await this.#reading;
        for (const { type, kv } of events) if (kv !== undefined) this.#apply(kv, type === mvccpb.EventType.PUT);
        onChange();
        if (events.length > 0) firstChange.notify();
      }
    };

    const loading = finishLoad();
    const watching = watch();
    try {
      await Promise.race([watching, loading.then(() => watching)]);
    } catch (error) {
      if (!isHistoryGone(error)) throw error;
    } finally {
      // Neither may touch the view once the next load has begun.
      scope.abortAfter(0);
      firstChange.notify();
      await Promise.allSettled([loading, watching]);
    }
  }

  /**
   * Takes up to `count` jobs that are due and unclaimed, all of the highest priority among those. A claim on `ownLease`
   * does not block a job: it comes from a request that the worker had given up on.
   */
  take(count: number, ownLease: bigint | undefined): QueuedJob[] {
    const nowMs = this.#options.session.env.clock.wallMs();
    const isFree = ({ id, group }: JobKey): boolean =>
      !this.#taken.has(id) &&
      (this.#claims.get(id)?.lease ?? ownLease) === ownLease &&
      (group === undefined || !this.#options.holds.has(group.name));
    // After a lost claim, collect extra candidates, so that the last step can choose among them at random.
    const wanted = count + (this.#isContended ? SPREAD_JOBS : 0);
    this.#exhausted = undefined;
    if (this.#isPaused) return [];
    let jobs: QueuedJob[] = [];
    let priority = -Infinity;
    let mostJobs = Infinity;
    // Collect the due jobs of the lanes from the highest priority down, and stop below the first priority that has any.
    for (const lane of this.#lanes.values()) {
      if (jobs.length > 0 && lane.priority < priority) break;
      const due = lane.due(nowMs, wanted, isFree);
      // If the unread part of the lane may have more due jobs, take nothing yet. The caller then calls `readMore`, and tries again.
      if (due.length < wanted && lane instanceof Lane) {
        const range = lane.unreadRange(nowMs);
        this.#exhausted = range && { lane, range };
        if (range !== undefined) return [];
      }
      // The groups that are still being read come next, and no job may overtake them. So take no more jobs than the loaded groups offer.
      if (lane instanceof GroupLane && lane.isLoading) mostJobs = due.length;
      if (mostJobs === 0) return [];
      // Several lanes can have one priority. Their jobs are merged by due time.
      jobs = jobs.length === 0 ? due : [...jobs, ...due].sort((a, b) => a.dueMs - b.dueMs || compareBytes(a.key, b.key));
      ({ priority } = lane);
    }
    jobs = jobs.slice(0, mostJobs);
    // Take `count` consecutive candidates: the first ones or, after a lost claim, those from a random position.
    const from = this.#isContended && jobs.length > count ? this.#options.session.env.random.below(jobs.length - count + 1) : 0;
    this.#isContended = false;
    return jobs.slice(from, from + count).filter((job) => this.#markTaken(job));
  }

  /** Returns false for the second of two keys with one ID, which an interrupted move of a large job leaves. */
  #markTaken(job: QueuedJob): boolean {
    if (this.#taken.has(job.id)) return false;
    this.#taken.set(job.id, job);
    job.isTaken = true;
    return true;
  }

  /** Reads the page that the last `take` lacked. Returns undefined if it lacked none. */
  readMore(): Promise<void> | undefined {
    if (this.#exhausted === undefined) return undefined;
    const { lane, range } = this.#exhausted;
    const limit = this.#pageJobs;
    this.#pageJobs = Math.min(4 * limit, PAGE_JOBS);
    const read = async (): Promise<void> => lane.addPage(await this.#read(range, { keysOnly: true, skipCount: true, limit }));
    return (this.#reading = read().finally(() => (this.#reading = undefined)));
  }

  /** The first time after `sinceMs` at which a delayed job becomes due, or Infinity. */
  nextDueMs(sinceMs: number): number {
    return this.#isPaused ? Infinity : Math.min(...Array.from(this.#lanes.values(), (lane) => lane.nextDueMs(sinceMs)));
  }

  hasClaim(id: string, fence: number): boolean {
    return this.#claims.get(id)?.fence === fence;
  }

  /** Ends the worker's hold on a job's ID. The same version of its key is offered again only after `offerAgain`. */
  release(job: QueuedJob): void {
    this.#taken.delete(job.id);
  }

  offerAgain(job: QueuedJob): void {
    job.isTaken = false;
  }

  /** Records a lost claim. The winner will take the following jobs too, so the next `take` starts at a random job. */
  reportContention(): void {
    this.#isContended = true;
  }

  /**
   * Loads the view. The watch starts at the revision of the first read, and replaying the events since then makes the later reads
   * consistent with it. If some groups remain to be read, this returns the function that reads them.
   */
  async #load(): Promise<((read: ReadRange) => Promise<void>) | undefined> {
    const { session, keys, scheduler, globalSlots, holds } = this.#options;
    const busy = await this.#read(keys.range('busy'));
    const revision = busy.header?.revision ?? 0;
    this.#source.reset(revision);
    const [paused, schedules, stopping, allLanes] = await Promise.all([
      this.#read({ key: keys.paused, rangeEnd: EMPTY }),
      this.#read(keys.range('schedule')),
      this.#read(keys.range('stopping')),
      findLanes(keys, (range, options) => this.#read(range, { ...options, skipCount: true })),
    ]);
    const lanes = allLanes.filter((lane) => this.#follows(lane));
    const groups = new GroupLane(keys, this.#options.checkForOrphan);
    // `findLanes` reads later than `revision`, and omits a lane of groups that is empty by then, so the view may lack that lane's older
    // jobs. The replay can then make a job the first of its group too early. But every such job was gone when the lane was found empty, so
    // none can be claimed out of turn.
    const reader = new GroupReader(keys, lanes.filter(isGroupLane), revision);
    const loadAllGroups = async (read: ReadRange): Promise<void> => {
      groups.load(await reader.readAll(read), session.env.clock.wallMs());
      groups.finishLoading();
    };
    // The first load reads only the oldest groups, so that their jobs can start early. There are three cases:
    // 1. That read has found all groups, and the lane is complete.
    // 2. It has found some. The lane stays `isLoading`, and the caller reads the others later.
    // 3. It has found none, or this is a later load, which needs all groups to tell which of the worker's jobs are gone. All are read now.
    const first = this.#lanes.size === 0 ? await reader.readFirst(this.#read) : undefined;
    if (first !== undefined) groups.load(first.groups, session.env.clock.wallMs());
    if (first?.isAll === true) groups.finishLoading();
    else if (first === undefined || first.groups.size === 0) await loadAllGroups(this.#read);
    if (globalSlots !== undefined) globalSlots.reset((await this.#read(keys.range('slot'))).kvs);
    this.#claims = new Map(busy.kvs.map(({ key, lease, createRevision: fence }) => [keys.idIn('busy', key) as string, { lease, fence }]));
    this.#setLanes(lanes.map((name) => (isGroupLane(name) ? [GROUP_LANE, groups] : [name, new Lane(keys, name, false)])));
    this.#setPaused(paused.kvs.length > 0);
    scheduler.reset(schedules.kvs);
    holds.reset(stopping.kvs);
    for (const job of this.#taken.values()) if (job.group && !groups.isFirst(job.group, job.key)) this.#markGone(job, job.group);
    return groups.isLoading ? loadAllGroups : undefined;
  }

  /**
   * Passes a watch event to the part of the view that its key belongs to. `globalSlots`, `holds` and `scheduler` each ignore the keys of
   * the others.
   */
  #apply(pair: mvccpb.KeyValue, isPut: boolean): void {
    const { session, keys, scheduler, globalSlots, holds } = this.#options;
    globalSlots?.apply(pair, isPut);
    // `busy/<id>` is the claim on a job.
    const claimed = keys.idIn('busy', pair.key);
    if (claimed !== undefined)
      return void (isPut ? this.#claims.set(claimed, { lease: pair.lease, fence: pair.createRevision }) : this.#claims.delete(claimed));
    // `job/<id>` says where the job's key is. Only the lane of groups follows it, to notice keys that are no longer jobs.
    const indexed = keys.idIn('job', pair.key);
    if (indexed !== undefined) return (this.#lanes.get(GROUP_LANE) as GroupLane | undefined)?.applyIndex(indexed, pair.value);
    // A key under `todo/` is a job, and goes to its lane. Any other may be a hold, the flag that pauses the queue, or a schedule.
    const job = keys.readTodo(pair.key);
    if (job === undefined) holds.apply(pair, isPut);
    if (job === undefined) return equalBytes(pair.key, keys.paused) ? this.#setPaused(isPut) : scheduler.apply(pair, isPut);
    if (!this.#follows(job.lane)) return;
    const name = job.group ? GROUP_LANE : job.lane;
    if (!this.#lanes.has(name)) this.#setLanes([...this.#lanes, [name, this.#emptyLane(name)]]);
    if (job.group !== undefined) {
      const taken = isPut ? undefined : this.#taken.get(job.id);
      if (taken !== undefined && equalBytes(taken.key, job.key)) this.#markGone(taken, job.group);
      return (this.#lanes.get(GROUP_LANE) as GroupLane).apply(job.group, pair, isPut, session.env.clock.wallMs());
    }
    const lane = this.#lanes.get(job.lane) as Lane;
    if (isPut) lane.put(job, pair.modRevision);
    else lane.delete(job, pair.modRevision);
  }

  #emptyLane(name: string): JobSource {
    const { keys, checkForOrphan } = this.#options;
    if (name !== GROUP_LANE) return new Lane(keys, name, true);
    const groups = new GroupLane(keys, checkForOrphan);
    groups.finishLoading();
    return groups;
  }

  /** A worker without steps runs no job with steps, but must know which groups have to wait for one. */
  #follows(lane: string): boolean {
    return this.#options.keys.hasSteps || !isStepLane(lane) || isGroupLane(lane);
  }

  #markGone(job: QueuedJob, { name }: GroupPlace): void {
    if (job.isGone) return;
    job.isGone = true;
    const { holds, onGone, onChange } = this.#options;
    const stopped = onGone(job);
    if (stopped !== undefined) void holds.holdUntil(name, stopped).then(onChange);
  }

  #setLanes(lanes: [string, JobSource][]): void {
    this.#lanes = new Map(lanes.sort(([, a], [, b]) => b.priority - a.priority));
  }

  #setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#options.scheduler.setPaused(isPaused);
  }
}

function readerUntil(session: Session, signal: AbortSignal): ReadRange {
  return ({ key, rangeEnd }, more) => retryTransient(session, signal, () => session.client.get(key, { rangeEnd, ...more, signal }));
}

/** Whether the store no longer has the view's revision, because of a history compaction or a restore. */
function isHistoryGone(error: unknown): boolean {
  const failure = orRolledBack(error);
  return (failure instanceof ClientError || failure instanceof KvError) && failure.code === 'compacted';
}
