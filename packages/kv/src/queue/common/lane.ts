// A worker's in-memory window on the start of one lane of a queue. A lane is a range under `todo/` whose jobs have one priority, and
// whose keys sort by due time.
//
// Invariant: once the watch has caught up, the window holds exactly the lane's jobs that sort before `unread`. Pages
// extend the window, and watch events keep it current. A job that is put behind the worker's position, because its
// sender's clock lags or its write was slow, therefore needs no second scan.
import { compareBytes, defined, partitionPoint } from '@distrokv/base';
import type { etcdserverpb } from '@distrokv/client';
import { type JobKey, type KeyRange, type QueueKeys, priorityOf } from '@distrokv/queue-store';
import { successor } from '../../common/key-range.ts';

/** When watch events grow the window past this size, it drops its second half, which pages read again later. */
const MAX_WINDOW_JOBS = 20_000;

/**
 * One version of a job's `todo/` key. Putting the key again creates a new object. In a group, `dueMs` is when the job's turn
 * came, which can differ from the time in its key.
 */
export interface QueuedJob extends JobKey {
  readonly modRevision: number;
  /** Set once the worker has taken the job. It stays set if the key is gone, until the watch reports that. */
  isTaken: boolean;
  /** Set if the job is in a group, and the view has seen its key disappear while the worker had taken it. */
  isGone: boolean;
}

/** The jobs of one lane, as a worker chooses among them. */
export interface JobSource {
  readonly priority: number;
  /** Returns the first `count` known jobs that are due, are not taken, and that `isFree` accepts. */
  due(nowMs: number, count: number, isFree: (job: JobKey) => boolean): QueuedJob[];
  /** The earliest time after `nowMs` at which a job may become due. */
  nextDueMs(nowMs: number): number;
}

export class Lane implements JobSource {
  readonly priority: number;
  readonly #keys: QueueKeys;
  /** In key order. */
  readonly #jobs: QueuedJob[] = [];
  readonly #end: Uint8Array;
  /** Where the window ends, and a lower bound of the due times after it. Undefined if it covers the whole lane. */
  #unread: Pick<JobKey, 'key' | 'dueMs'> | undefined;

  /** With `isNew`, the lane is known to have had no jobs when the watch started. */
  constructor(keys: QueueKeys, name: string, isNew: boolean) {
    const { key, rangeEnd } = keys.laneRange(name);
    this.priority = priorityOf(name);
    this.#keys = keys;
    this.#end = rangeEnd;
    this.#unread = isNew ? undefined : { key, dueMs: 0 };
  }

  due(nowMs: number, count: number, isFree: (job: JobKey) => boolean): QueuedJob[] {
    const due: QueuedJob[] = [];
    for (const job of this.#jobs) {
      if (due.length === count || job.dueMs > nowMs) break;
      if (!job.isTaken && isFree(job)) due.push(job);
    }
    return due;
  }

  nextDueMs(nowMs: number): number {
    const index = partitionPoint(this.#jobs, ({ dueMs }) => dueMs <= nowMs);
    return this.#jobs[index]?.dueMs ?? this.#unread?.dueMs ?? Infinity;
  }

  /** Returns the range after the window, if it may contain a job that is due. */
  unreadRange(nowMs: number): KeyRange | undefined {
    return this.#unread !== undefined && this.#unread.dueMs <= nowMs ? { key: this.#unread.key, rangeEnd: this.#end } : undefined;
  }

  /** Appends a page of `unreadRange`. No event may be applied between the start of the read and this call. */
  addPage({ kvs, more }: etcdserverpb.RangeResponse): void {
    for (const { key, modRevision } of kvs) {
      const job = this.#keys.readTodo(key);
      if (job !== undefined) this.#jobs.push(queued(job, modRevision));
    }
    const last = kvs.at(-1);
    this.#unread = more && last !== undefined ? { key: successor(last.key), dueMs: this.#jobs.at(-1)?.dueMs ?? 0 } : undefined;
  }

  /** Applies a put. The event may be older than the page that the window was read from. */
  put(job: JobKey, modRevision: number): void {
    if (this.#unread !== undefined && compareBytes(job.key, this.#unread.key) >= 0) return;
    const { index, found } = this.#find(job);
    if (found !== undefined && found.modRevision >= modRevision) return;
    // The key is copied so that it does not retain the watch response, which contains the values of jobs.
    this.#jobs.splice(index, found === undefined ? 0 : 1, queued({ ...job, key: Uint8Array.from(job.key) }, modRevision));
    if (this.#jobs.length > MAX_WINDOW_JOBS) this.#unread = this.#jobs.splice(MAX_WINDOW_JOBS / 2)[0];
  }

  /** Applies a deletion at `revision`. */
  delete(job: JobKey, revision: number): void {
    const { index, found } = this.#find(job);
    if (found !== undefined && found.modRevision < revision) this.#jobs.splice(index, 1);
  }

  #find({ dueMs, key }: JobKey): { readonly index: number; readonly found: QueuedJob | undefined } {
    const order = (other: QueuedJob): number => other.dueMs - dueMs || compareBytes(other.key, key);
    const index = partitionPoint(this.#jobs, (other) => order(other) < 0);
    const next = this.#jobs[index];
    return { index, found: next !== undefined && order(next) === 0 ? next : undefined };
  }
}

/** The value of the job's index entry. It comes from the key, because in a group `dueMs` is the time of the job's turn. */
export function positionOf(keys: QueueKeys, { key }: QueuedJob): Uint8Array {
  return keys.formatPosition(defined(keys.readTodo(key), 'the key of a queued job'));
}

export function queued({ id, lane, dueMs, group, token, key }: JobKey, modRevision: number): QueuedJob {
  return { id, lane, dueMs, group, token, key, modRevision, isTaken: false, isGone: false };
}
