// Checks the job queue against the store's revision history:
//
// - Every job whose enqueue was acknowledged reaches the store, and no job is removed unless its owner has finished it
//   or a caller has cancelled it.
// - An ID names at most one unfinished or dead job, and each time of a schedule results in at most one job.
// - No job is claimed while the queue is paused.
// - A dead job has a reason, and has either failed permanently or used up its attempts.
// - A run that was interrupted beside other jobs does not use up an attempt.
// - A stored result is the one that the job's owner returned.
//
// It parses the stored keys itself, so it also holds the queue to its documented format (packages/kv/FORMAT.md). A job has
// keys in several folders: `todo` while it is unfinished, `busy` while a worker has claimed it, `tries` from its first claim,
// `error` after a failed attempt, `dead` and `reason` once it has failed for good, and `result` when it is done.
import type { mvccpb } from '@distrokv/proto';
import { textOf } from '../api/calls.ts';
import { ATTEMPTS, type CoordinationLog, PERMANENT_FAILURE, QUEUE, SCHEDULE, grantId } from '../api/coordination-log.ts';
import { Violation } from '../violation.ts';

export interface KeyChange {
  readonly isPut: boolean;
  readonly key: string;
  readonly kv: mvccpb.KeyValue;
}

/** A change of `QUEUE/<folder>/…/<id>`. */
interface JobChange extends KeyChange {
  readonly folder: string;
  readonly id: string;
}

/** The value of a `tries` key: the number of the latest attempt, and whether the job ran without other jobs. */
interface Tries {
  readonly attempt: number;
  readonly alone: boolean;
}

/** Follows the queue's keys through the revisions, and compares them with what the applications have reported in `log`. */
export class QueueChecker {
  readonly #log: CoordinationLog;
  /** The existing keys by "folder id", as of the end of the previous revision. */
  readonly #live = new Map<string, mvccpb.KeyValue>();
  /** The IDs of all jobs that have ever had a `todo` key. */
  readonly #seen = new Set<string>();
  #isPaused = false;

  constructor(log: CoordinationLog) {
    this.#log = log;
  }

  /** Checks the changes of one revision. Call it in revision order. */
  apply(all: readonly KeyChange[], revision: number): void {
    const changes = all.flatMap((change): JobChange[] => {
      const [folder = '', ...rest] = change.key.slice(QUEUE.length + 1).split('/');
      return change.key.startsWith(`${QUEUE}/`) ? [{ ...change, folder, id: rest.at(-1) ?? '' }] : [];
    });
    for (const change of changes) {
      const ofJob = (folder: string, isPut: boolean): JobChange | undefined =>
        changes.find((other) => other.id === change.id && other.folder === folder && other.isPut === isPut);
      const problem = change.isPut ? this.#checkPut(change, ofJob) : this.#checkDelete(change, ofJob);
      if (problem !== undefined) throw new Violation('held', `job ${change.id} ${problem} at revision ${revision}`);
    }
    for (const { isPut, folder, id } of changes) if (!isPut) this.#live.delete(`${folder} ${id}`);
    for (const { isPut, folder, id, kv } of changes) {
      if (isPut) this.#live.set(`${folder} ${id}`, kv);
      if (isPut && folder === 'todo') this.#seen.add(id);
      if (folder === 'paused') this.#isPaused = isPut;
    }
  }

  end(): void {
    for (const id of this.#log.sent)
      if (!this.#seen.has(id)) throw new Violation('held', `job ${id} was acknowledged but never appeared in the store`);
  }

  /** Returns what is wrong with a put, if anything. `ofJob` finds another change of the same job in this revision. */
  #checkPut({ folder, id, kv }: JobChange, ofJob: (folder: string, isPut: boolean) => JobChange | undefined): string | undefined {
    const before = (name: string): mvccpb.KeyValue | undefined => this.#live.get(`${name} ${id}`);
    switch (folder) {
      case 'todo':
        // The job was only requeued, or retried after its death.
        if (ofJob('todo', false) || ofJob('dead', false)) return undefined;
        if (before('todo') || before('dead')) return 'was enqueued while a job with its ID existed';
        return id.startsWith(`${SCHEDULE}@`) && this.#seen.has(id) ? 'was sent twice by its schedule' : undefined;
      case 'busy':
        return kv.version === 1 && this.#isPaused ? 'was claimed in a paused queue' : undefined;
      case 'tries': {
        // A second claim without a requeue in between means that the previous run was interrupted.
        const previous = before('tries');
        const todo = before('todo');
        if (previous === undefined || todo === undefined || previous.modRevision < todo.modRevision) return undefined;
        const { attempt, alone } = parse<Tries>(previous);
        return !alone && parse<Tries>(kv).attempt > attempt ? 'lost an attempt to a crash beside other jobs' : undefined;
      }
      case 'dead': {
        const reason = ofJob('reason', true);
        if (reason === undefined) return 'died without a reason';
        const { message, attempts } = parse<{ message: string; attempts: number }>(reason.kv);
        return message !== PERMANENT_FAILURE && attempts < ATTEMPTS ? `died after only ${attempts} attempts` : undefined;
      }
      case 'error':
        return parse<{ message: string }>(kv).message === PERMANENT_FAILURE ? 'was retried after a permanent error' : undefined;
      case 'result':
        return textOf(kv.value) === grantId(id, this.#latestFence(id)) ? undefined : 'got a result from a former owner';
      default:
        return undefined;
    }
  }

  #checkDelete({ folder, id, key }: JobChange, ofJob: (folder: string, isPut: boolean) => JobChange | undefined): string | undefined {
    const { deleted, cancelled, done } = this.#log;
    if ((folder !== 'todo' && folder !== 'dead') || deleted.has(key) || cancelled.has(id)) return undefined;
    if (ofJob('todo', true) || ofJob('dead', true)) return undefined;
    return done.has(grantId(id, this.#latestFence(id))) ? undefined : 'was removed without being finished by its owner';
  }

  /** A job's owner is whoever claimed it last, even if that claim has expired. Each claim writes `tries`. */
  #latestFence(id: string): number {
    return this.#live.get(`busy ${id}`)?.createRevision ?? this.#live.get(`tries ${id}`)?.modRevision ?? 0;
  }
}

function parse<A>({ value }: mvccpb.KeyValue): A {
  return JSON.parse(textOf(value)) as A;
}
