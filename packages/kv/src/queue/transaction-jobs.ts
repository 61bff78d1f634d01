// The calls on jobs that one attempt of a transaction has made: `send`, `cancel` and `notify`.
//
// A request may not both put and delete a key. So the calls on one job are merged where that has an obvious meaning, and are
// refused otherwise. A job is identified by its index key, `job/<id>`, which is also the key that detects a duplicate ID.
import { defined, equalBytes, fromUtf8 } from '@distrokv/base';
import { removalOf } from '@distrokv/queue-store';
import type { Call } from '../api/call.ts';
import { remove } from '../requests/txn-builders.ts';
import { mapKeyOf } from '../common/key-range.ts';
import { checkOptions } from '../arguments/options.ts';
import type { Session } from '../session/session.ts';
import type { Queue } from '../api/space.ts';
import { unchanged } from '../spaces/commit.ts';
import type { CommitPart, JoinedAttempt, Participant } from '../transactions/participant.ts';
import { asOneOperation, deadError, deadKeysOf, findDead, mergeSends, planSend } from './calls/enqueue.ts';
import { findJobAt } from './common/find-job.ts';
import { type Decision, absenceOf, newMessage, planMessage } from './calls/messages.ts';
import type { OwnJob } from './common/queue-config.ts';
import { newJobFor, partsOf } from './queue.ts';
import { type Plan, planOf } from './common/requests.ts';
import { type NewJob, putJob, removeLeftovers } from './calls/send.ts';
import type { MessageOptions, SendOptions } from '../api/queue.ts';

/** A transaction with more keys than this may have no room for further comparisons. */
const SMALL_TRANSACTION_KEYS = 16;

interface Calls {
  readonly indexKey: Uint8Array;
  send?: NewJob;
  cancel?: Promise<Decision>;
  /** By name. */
  messages?: Map<string, Promise<Decision>>;
}

/**
 * Collects the calls on jobs while the transaction's function runs, and turns them into parts of its commit in `plan`. `cancel` and
 * `notify` read the job at once, at the transaction's revision, because they return a result. `own` is set if a worker runs the
 * transaction for one of its jobs, as `job.transaction` or `onDead`.
 */
export class TransactionJobs implements Participant {
  readonly #attempt: JoinedAttempt;
  readonly #session: Session;
  readonly #options: Call;
  readonly #own: OwnJob | undefined;
  /** By index key. */
  readonly #jobs = new Map<string, Calls>();
  /** The sends that are a plain put, which the transaction buffers itself. */
  readonly #puts: NewJob[] = [];
  #hasCalls = false;

  constructor(attempt: JoinedAttempt, own?: OwnJob) {
    this.#attempt = attempt;
    this.#session = attempt.session;
    this.#options = attempt.options;
    this.#own = own;
  }

  get isActive(): boolean {
    return this.#hasCalls || this.#own?.plan !== undefined;
  }

  get keys(): Uint8Array[] {
    return Array.from(this.#jobs.values(), ({ indexKey }) => indexKey);
  }

  send<T, R>(queue: Queue<T, R>, value: NoInfer<T>, options?: SendOptions): string {
    const job = newJobFor(this.#session, queue, value, options);
    this.#countCall();
    if (job.unlessDuplicate === undefined) {
      this.#puts.push(job);
      this.#attempt.write({ key: job.key, value: job.value });
      return job.id;
    }
    this.#checkNotOwn('send', job.unlessDuplicate.indexKey, job.id);
    const calls = this.#callsOn(job.unlessDuplicate.indexKey);
    if (calls.messages !== undefined) throw secondCall('send', calls);
    calls.send = calls.send === undefined ? job : mergeSends(calls.send, job);
    return job.id;
  }

  cancel(queue: object, id: string): Promise<boolean> {
    this.#countCall();
    const { keys } = partsOf('cancel', this.#session, queue).config;
    this.#checkNotOwn('cancel', keys.of('job', id), id);
    const calls = this.#callsOnStored('cancel', keys.of('job', id), id);
    if (calls.messages !== undefined) throw secondCall('cancel', calls);
    calls.cancel = this.#attempt.read(async (at = 0): Promise<Decision> => {
      const stored = await findJobAt(this.#session, keys, id, at, this.#options);
      const removal = removalOf(keys, stored);
      // Removing only an index key that was left behind does not count as cancelling a job.
      const result = removal !== undefined && removal.expected !== stored.job;
      return { ...(removal ? planOf(removal) : absenceOf(keys, stored)), result, revision: stored.revision };
    });
    return resultOf(calls.cancel);
  }

  notify(queue: object, id: string, name: string, value: unknown, options: MessageOptions = {}): Promise<boolean> {
    this.#countCall();
    const { config } = partsOf('notify', this.#session, queue);
    if (!config.keys.hasSteps) throw new TypeError('notify: the queue needs the option steps: true');
    const message = newMessage(config, id, name, value, checkOptions('notify', options, { messageId: true }));
    const calls = this.#callsOnStored('notify', config.keys.of('job', id), id);
    if (calls.messages?.has(name) === true) throw secondCall('notify', calls);
    const decision = this.#attempt.read((at = 0) => planMessage(config, message, at, this.#options));
    (calls.messages ??= new Map()).set(name, decision);
    return resultOf(decision);
  }

  async finish(): Promise<void> {
    for (const { cancel, messages = [] } of this.#jobs.values()) {
      await cancel;
      for (const [, decision] of messages) await decision;
    }
  }

  async plan(otherKeys: number, isRetry: boolean): Promise<CommitPart[]> {
    const parts = this.#hasCalls ? await this.#planCalls(otherKeys, isRetry) : [];
    return this.#own?.plan === undefined ? parts : [asOneOperation(this.#own.plan()), ...parts];
  }

  #countCall(): void {
    this.#attempt.countCall();
    this.#hasCalls = true;
  }

  /** Plans the calls of all jobs. It reads duplicates at the latest revision, because the transaction's function never sees them. */
  async #planCalls(otherKeys: number, isRetry: boolean): Promise<CommitPart[]> {
    const all = [...this.#jobs.values()];
    // A send that ignores a duplicate must still fail if that duplicate is dead, because no job would run.
    const ignoring = all.flatMap(({ send, cancel }) => (send?.isNamed && send.onDuplicate === 'ignore' && !cancel ? [send] : []));
    // A small transaction saves the read of the dead jobs: it requires that none has such an ID, and reads only if it has to run again.
    // With `onVoidSend`, it always reads, because such a send must be left out without failing the rest.
    const onVoidSend = this.#own?.onVoidSend;
    const compares = !isRetry && onVoidSend === undefined && otherKeys + all.length <= SMALL_TRANSACTION_KEYS;
    const dead = compares ? [] : await findDead(this.#session, ignoring, this.#options);
    for (const job of dead) {
      if (onVoidSend === undefined) throw deadError(job);
      onVoidSend(deadError(job));
    }
    const kept = all.filter(({ send }) => send === undefined || !dead.includes(send));
    const planned = (await Promise.all(kept.map((calls) => this.#planOne(calls)))).flat();
    const [first, ...rest] = planned;
    if (!compares || first === undefined) return planned;
    return [{ ...first, conditions: [...first.conditions, ...ignoring.flatMap(deadKeysOf).map((key) => unchanged(key, 0))] }, ...rest];
  }

  async #planOne({ send, cancel, messages = new Map<string, Promise<Decision>>() }: Calls): Promise<CommitPart[]> {
    const removal = await cancel;
    // A cancel followed by a send becomes one operation. That holds even if there is nothing to cancel, because a kept result would
    // otherwise make the send an ignored duplicate.
    if (send !== undefined && removal !== undefined && (removal.changes.length > 0 || send.onDuplicate === 'ignore'))
      return [asOneOperation(succession(removal, send))];
    const decisions = [...(removal ? [removal] : []), ...(await Promise.all(messages.values()))];
    return [...decisions.map(asOneOperation), ...(send ? [await planSend(this.#session, send, this.#options)] : [])];
  }

  #checkNotOwn(method: 'send' | 'cancel', indexKey: Uint8Array, id: string): void {
    if (this.#own === undefined || !equalBytes(indexKey, this.#own.indexKey)) return;
    const remedy =
      method === 'send' ? 'give the new job another ID' : 'return from the handler to end a job, or let keepDead delete a dead one';
    throw new TypeError(`${method}: job.transaction and onDead cannot ${method} their own job ${id}; ${remedy}`);
  }

  #callsOn(indexKey: Uint8Array): Calls {
    const identity = mapKeyOf(indexKey);
    const calls = this.#jobs.get(identity) ?? { indexKey };
    this.#jobs.set(identity, calls);
    return calls;
  }

  /** For a call that decides by the stored job, and so would miss what this transaction has done to it. */
  #callsOnStored(method: string, indexKey: Uint8Array, id: string): Calls {
    const calls = this.#callsOn(indexKey);
    if (calls.send !== undefined || calls.cancel !== undefined || this.#puts.some((job) => job.id === id)) throw secondCall(method, calls);
    return calls;
  }
}

/** If the function does not await the result, `finish` reports its failure. */
function resultOf(decision: Promise<Decision>): Promise<boolean> {
  const result = decision.then((each) => each.result);
  result.catch(() => undefined);
  return result;
}

/** Removes a job or its result, and sends another with its ID. It leaves out the deletion of any key that it also puts. */
function succession({ conditions, changes }: Plan, { queue, key, value, id }: NewJob): Plan {
  const puts = putJob(queue, defined(queue.readTodo(key), 'the key of a new job'), value);
  const written = [key, queue.of('job', id)];
  const kept = changes.filter(
    ({ request }) => request?.case !== 'requestDeleteRange' || !written.some((each) => equalBytes(each, request.value.key)),
  );
  return { conditions, changes: [...kept, ...puts, remove(queue.of('result', id)), ...(queue.hasSteps ? removeLeftovers(queue, id) : [])] };
}

function secondCall(method: string, { indexKey }: Calls): TypeError {
  return new TypeError(`${method}: the transaction has already sent, cancelled or notified ${fromUtf8(indexKey)}; use another transaction`);
}
