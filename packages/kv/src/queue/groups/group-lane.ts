// A worker's view of all grouped jobs. It knows the key of each, and proposes only the first job of each group for a claim.
//
// The problem: the jobs of a group must run one at a time and in order, on workers whose views lag by different amounts. A lock for
// each group would cost a write for each job, and be left behind by a crash. So a group has no lock. Instead:
//
// 1. Load. The worker reads the keys at one revision (group-reading.ts), and sorts each group (group-jobs.ts). With a large backlog,
//    it loads the oldest few groups first, so that their jobs can start while it reads the others.
// 2. Follow. It applies the events after that revision. Those that arrive before the load is complete wait for it.
// 3. Schedule. A group whose first job has changed goes to the end of `#ready`, so the groups take turns whatever their sizes. If that
//    job is in a backoff, the group waits in `#delayed` first.
// 4. Propose. `due` returns the first jobs of the groups in `#ready`. The worker claims each like any other job (job-claims.ts).
//
// Invariants:
//
// 1. Whenever `due` is called, each group that the lane has is as it was at one revision. A watch response holds whole revisions.
// 2. A job that is sent or retried joins the end of its group, and only the first job is ever requeued.
// 3. Each group has a job, and is in exactly one of `#ready` and `#delayed`.
//
// By 1 and 2, a job that the lane has as first is still first or is gone, however far the view lags, so its own claim is enough.
// Only a restore breaks this rule, which claim-confirmations.ts covers.
//
// A group can have jobs with and without steps, so both are in this lane. A key with steps is an orphan if `job/<id>` does not name
// it, as happens when a library that knows no steps cancels the job. A claim deletes an orphan, but a delayed one would hold up its
// group until it is due. So the lane has each delayed first job with steps checked, if it may be an orphan (orphan-checks.ts).
import { Heap, type HeapItem, assert, defined, equalBytes, fromUtf8, utf8 } from '@distrokv/base';
import { type mvccpb } from '@distrokv/proto';
import { type GroupPlace, type JobKey, type QueueKeys, isStepLane } from '@distrokv/queue-store';
import { GroupJobs, type Member, compareMembers, memberOf } from './group-jobs.ts';
import type { FoundGroups } from './group-reading.ts';
import { type JobSource, type QueuedJob, positionOf, queued } from '../common/lane.ts';
import { type Linked, LinkedList } from './linked-list.ts';

interface Group extends Linked<Group>, HeapItem {
  readonly jobs: GroupJobs;
  /** Whether the group is in `#delayed` or in `#ready`. */
  isDelayed: boolean;
  /** The end of the first job's backoff, or else when it became first. It ranks the job against those of other lanes. */
  dueMs: number;
  /** It is created on demand, because most groups of a large backlog are far from their turn. */
  firstJob: QueuedJob | undefined;
}

/** A watch event of a job's key. */
interface Change {
  readonly name: string;
  readonly member: Member;
  readonly kind: 'created' | 'updated' | 'deleted';
  readonly nowMs: number;
}

export class GroupLane implements JobSource {
  readonly priority: number = 0;
  readonly #keys: QueueKeys;
  readonly #checkForOrphan: (job: QueuedJob) => void;
  /** By name. */
  readonly #groups = new Map<string, Group>();
  /** The groups whose first job is due or running, in the order of their turns. */
  readonly #ready = new LinkedList<Group>();
  readonly #delayed = new Heap<Group>((a, b) => (a.dueMs === b.dueMs ? 0 : a.dueMs - b.dueMs));
  /** The delayed first jobs with steps that have other jobs behind them, by ID. Each is checked if its `job/<id>` changes. */
  readonly #monitored = new Map<string, QueuedJob>();
  /** The events that wait for the load. Undefined once that is complete. */
  #pending: Change[] | undefined = [];

  /** The lane is incomplete until `finishLoading`. */
  constructor(keys: QueueKeys, checkForOrphan: (job: QueuedJob) => void) {
    this.#keys = keys;
    this.#checkForOrphan = checkForOrphan;
  }

  /** Whether there may be groups that the lane lacks. */
  get isLoading(): boolean {
    return this.#pending !== undefined;
  }

  /** Adds the groups that the lane does not have yet. All calls must pass what was read at the revision after which the watch starts. */
  load(found: FoundGroups, nowMs: number): void {
    assert(this.isLoading, 'groups are loaded before any event is applied');
    for (const [name, members] of found) {
      if (this.#groups.has(name)) continue;
      const group = this.#create(name);
      for (const member of members.sort(compareMembers)) group.jobs.add(member);
      // The time in the key is that of the sender's clock, which may be ahead.
      this.#schedule(group, Math.min(dueMsOf(members[0] as Member), nowMs));
    }
  }

  /** Call it when all groups have been loaded. */
  finishLoading(): void {
    for (const change of this.#pending ?? []) this.#change(change);
    this.#pending = undefined;
    // The lane has not followed `job/` so far.
    for (const group of this.#groups.values()) this.#monitor(group, false);
  }

  /** Applies a watch event. Call `due` only after all events of its revision. */
  apply(place: GroupPlace, pair: mvccpb.KeyValue, isPut: boolean, nowMs: number): void {
    const member = memberOf(this.#keys, pair, place);
    const kind = !isPut ? 'deleted' : pair.createRevision === pair.modRevision ? 'created' : 'updated';
    const change: Change = { name: place.name, member, kind, nowMs };
    if (this.#pending !== undefined) return void this.#pending.push(change);
    const group = this.#change(change);
    this.#monitor(group, group.jobs.first === member);
  }

  /** Applies a watch event of `job/<id>`, whose value is empty if it was deleted. */
  applyIndex(id: string, position: Uint8Array): void {
    const job = this.#monitored.get(id);
    if (job !== undefined && !equalBytes(position, positionOf(this.#keys, job))) this.#checkForOrphan(job);
  }

  due(nowMs: number, count: number, isFree: (job: JobKey) => boolean): QueuedJob[] {
    this.#endDelays(nowMs);
    const due: QueuedJob[] = [];
    for (let group = this.#ready.first; group !== undefined && due.length < count; group = group.next) {
      const job = this.#firstJobOf(group);
      if (!job.isTaken && isFree(job)) due.push(job);
    }
    return due;
  }

  isFirst({ name }: GroupPlace, key: Uint8Array): boolean {
    return this.#groups.get(name)?.jobs.first?.suffix === fromUtf8(key.subarray(this.#keys.todoPrefixBytes));
  }

  nextDueMs(nowMs: number): number {
    this.#endDelays(nowMs);
    return this.#delayed.first?.dueMs ?? Infinity;
  }

  #create(name: string): Group {
    const group = {
      jobs: new GroupJobs(),
      isDelayed: false,
      dueMs: 0,
      firstJob: undefined,
      previous: undefined,
      next: undefined,
      heapIndex: 0,
    };
    this.#groups.set(name, group);
    return group;
  }

  #change({ name, member, kind, nowMs }: Change): Group {
    const group = this.#groups.get(name) ?? this.#create(name);
    const { jobs } = group;
    const firstBefore = jobs.first;
    // An update, such as that of an import, replaces the member, because a claim names the key's mod revision.
    if (kind !== 'created') jobs.remove(member.suffix);
    if (kind !== 'deleted') jobs.add(member);

    // A change behind the first job must not cost the group its turn.
    if (jobs.first !== firstBefore) {
      if (firstBefore !== undefined) this.#unschedule(group);
      if (jobs.first !== undefined) this.#schedule(group, nowMs);
    }
    if (jobs.first === undefined) this.#groups.delete(name);
    return group;
  }

  /** Puts a group in `#ready` or `#delayed`, for a job that has been its first since `sinceMs`. */
  #schedule(group: Group, sinceMs: number): void {
    const first = group.jobs.first as Member;
    // A worker without steps cannot run this job, so the group waits until another worker has.
    const needsOtherWorker = isStepLane(first.suffix) && !this.#keys.hasSteps;
    // Only the key of a requeued job holds the end of a backoff. Any other has the time of its send, which must not delay it.
    group.isDelayed = needsOtherWorker || first.isRequeued;
    group.dueMs = needsOtherWorker ? Infinity : first.isRequeued ? dueMsOf(first) : sinceMs;
    if (group.isDelayed) this.#delayed.add(group);
    else this.#ready.push(group);
  }

  #unschedule(group: Group): void {
    const { firstJob } = group;
    // The ID may be monitored for another key, which a later job with that ID has in another group.
    if (firstJob !== undefined && this.#monitored.get(firstJob.id) === firstJob) this.#monitored.delete(firstJob.id);
    group.firstJob = undefined;
    (group.isDelayed ? this.#delayed : this.#ready).remove(group);
  }

  /** Begins to monitor the group's first job, if it would do harm as an orphan. `isJustPut` means that the last event has put its key. */
  #monitor(group: Group, isJustPut: boolean): void {
    const { first } = group.jobs;
    // A job that is due gets a claim soon, which finds out.
    if (!group.isDelayed) return;
    // A job with nothing behind it holds nothing up.
    if (first?.next === undefined) return;
    // A key without steps is a job whatever `job/<id>` says.
    if (!isStepLane(first.suffix)) return;
    const job = this.#firstJobOf(group);
    // `applyIndex` has seen every change since this was last called.
    if (this.#monitored.get(job.id) === job) return;
    this.#monitored.set(job.id, job);

    // A put of the key normally writes `job/<id>` too. If the key is older, that entry may have changed unnoticed.
    const mayHaveChanged = !isJustPut;
    // A large job is copied to its new key before `job/<id>` names that. If the move is interrupted, a worker with steps finds out
    // when it claims the copy, but one without steps never does.
    const mayBeUnfinishedMove = first.isRequeued && !this.#keys.hasSteps;
    if (mayHaveChanged || mayBeUnfinishedMove) this.#checkForOrphan(job);
  }

  #endDelays(nowMs: number): void {
    for (let group = this.#delayed.first; group !== undefined && group.dueMs <= nowMs; group = this.#delayed.first) {
      this.#delayed.remove(group);
      group.isDelayed = false;
      this.#ready.push(group);
    }
  }

  #firstJobOf(group: Group): QueuedJob {
    if (group.firstJob !== undefined) return group.firstJob;
    const { suffix, modRevision } = group.jobs.first as Member;
    const key = defined(this.#keys.readTodo(utf8(this.#keys.lanePrefix('') + suffix)), 'the key of a grouped job');
    return (group.firstJob = queued({ ...key, dueMs: group.dueMs }, modRevision));
  }
}

function dueMsOf({ suffix }: Member): number {
  return Number.parseInt(suffix.slice(suffix.indexOf('/') + 1), 10);
}
