// Makes a job dead in a transaction that also has the writes of the worker's `onDead`.
import { type etcdserverpb } from '@distrokv/proto';
import { priorityOf } from '@distrokv/queue-store';
import { CancelScope } from '../../common/cancel-scope.ts';
import { KvError } from '../../errors/errors.ts';
import type { Transaction } from '../../api/space.ts';
import { type Condition, createdAt, nothingNewer, unchanged } from '../../spaces/commit.ts';
import { findTrail } from '../common/find-job.ts';
import type { ClaimedJob } from './job-claims.ts';
import type { Reason } from './job-outcomes.ts';
import { type JobFacts, statusFrom } from '../inspect/job-status.ts';
import { warnOfJob } from './job-warnings.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import type { DeadJob } from '../../api/queue.ts';

export type OnDead<T> = (tx: Transaction<string>, job: DeadJob<T>) => unknown;

export class DeathHook<T, R> {
  readonly #queue: QueueConfig<T, R>;
  readonly #onDead: OnDead<T>;
  readonly #timeoutMs: number | undefined;

  constructor(queue: QueueConfig<T, R>, onDead: OnDead<T>, timeoutMs: number | undefined) {
    this.#queue = queue;
    this.#onDead = onDead;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Runs `onDead`, and commits its writes together with `changes`, which make the job dead. `succeeded` is false if the job's claim is
   * no longer the latest one. Rejects if `onDead` or its transaction fails.
   */
  async commit(job: ClaimedJob, reason: Reason, changes: readonly etcdserverpb.RequestOp[]): Promise<{ readonly succeeded: boolean }> {
    const { session, keys, transact } = this.#queue;
    const { id } = job.todo;
    const lost = new KvError('lost', `job ${id} was cancelled or replaced, or its claim was lost`);
    // A claim creates the job's `busy` key and writes its `tries` key, both at the revision `fence`. If either has changed, it is lost.
    const isCurrent = [createdAt(job.busy, job.fence), unchanged(keys.of('tries', id), job.fence)].map((condition): Condition => ({
      ...condition,
      diagnose: (found) => condition.diagnose(found) && lost,
    }));
    let conditions = isCurrent;
    // A send in `onDead` is refused if a dead job has its ID. Failing the transaction for that would keep this job from ever dying, and
    // would block the hook's other writes, such as a refund. So the send is left out, and becomes a warning.
    let refusals: Error[] = [];
    const onVoidSend = (refusal: Error): void => void refusals.push(refusal);
    const run = async (tx: Transaction<string>): Promise<void> => {
      refusals = [];
      // The trail has the job's stored steps. It is read again and must stay unchanged, because the commit of a step that has timed out
      // may still arrive, and `onDead` must not take that step for unfinished.
      const trail = job.trail && (await findTrail(session, keys, job.todo, 0, {}));
      if (trail !== undefined) conditions = [...isCurrent, nothingNewer(keys.trail(job.todo, 'step'), trail.revision)];
      await this.#call(tx, statusFrom(this.#queue, reportOfDeath(job, reason), trail) as DeadJob<T>);
    };
    try {
      await transact(run, {}, { indexKey: keys.of('job', id), plan: () => ({ conditions, changes }), onVoidSend });
      for (const refusal of refusals) {
        const text = `is dead, but its onDead could not send a job: ${refusal.message}`;
        warnOfJob(this.#queue, job, 'callback-failed', text, refusal, { callback: 'onDead' });
      }
      return { succeeded: true };
    } catch (error) {
      if (error !== lost) throw error;
      return { succeeded: false };
    }
  }

  async #call(tx: Transaction<string>, job: DeadJob<T>): Promise<void> {
    const onDead = this.#onDead;
    const work = Promise.resolve(onDead(tx, job));
    using limit = new CancelScope(this.#queue.session.env.timers);
    if (this.#timeoutMs !== undefined) limit.abortAfter(this.#timeoutMs);
    if (!(await limit.waitFor(work, 0))) throw new KvError('lost', `it exceeded the timeout of ${this.#timeoutMs} ms`);
    await work;
  }
}

function reportOfDeath({ todo: { id, lane, group }, value }: ClaimedJob, failure: Reason): JobFacts {
  const priority = priorityOf(lane);
  const { attempts } = failure;
  return { id, state: 'dead', group: group?.name, pair: { value }, priority, dueMs: undefined, attempts, progress: undefined, failure };
}
