// The `Job` object that a handler receives, for the duration of one attempt.
import type { QueueKeys } from '@distrokv/queue-store';
import { CancelScope } from '../../common/cancel-scope.ts';
import { registerClaim } from '../../requests/claims.ts';
import { json } from '../../codecs/json.ts';
import { isCreatedAt, put } from '../../requests/txn-builders.ts';
import { dateAt } from '../../arguments/date.ts';
import { KvError } from '../../errors/errors.ts';
import type { Session } from '../../session/session.ts';
import type { ClaimedJob } from './job-claims.ts';
import type { Job } from '../../api/queue.ts';

/** Every worker of the queue receives each progress report through its watch. */
const MAX_PROGRESS_BYTES = 4096;
const progressCodec = json();

export function timeoutError(limitMs: number): KvError {
  return new KvError('lost', `the attempt exceeded its timeout of ${limitMs} ms`);
}

/**
 * Owns the signal and the progress reports of one attempt. The signal aborts if the worker's lease or the job's claim (its `busy` key)
 * is lost, at the deadline of `close`, and when the attempt ends, which the worker reports by disposing of this object.
 */
export class RunningJob implements Disposable {
  readonly job: Required<Job>;
  readonly #session: Session;
  readonly #claimed: ClaimedJob;
  /** The scope of `job.signal`. It is created on first use, because an abort signal costs more than the rest of a short job. */
  #held: CancelScope | undefined;
  #monitoring: Disposable | undefined;
  #hasEnded = false;
  /** Defined while the job's group waits for the handler to stop. */
  #stopped: PromiseWithResolvers<void> | undefined;
  #timeoutError: KvError | undefined;
  /** The latest progress that has not been sent, and the loop that sends it. */
  #progress: Uint8Array | undefined;
  #reporting: Promise<void> | undefined;

  constructor({ session, keys }: { readonly session: Session; readonly keys: QueueKeys }, claimed: ClaimedJob, isLastAttempt: boolean) {
    const { todo, attempt, fence, busy } = claimed;
    const signal = (): AbortSignal => this.#signal();
    this.#session = session;
    this.#claimed = claimed;
    const job: Required<Job> = {
      id: todo.id,
      attempt,
      isLastAttempt,
      // In a group, `todo.dueMs` is the time at which the job became the first, so the due time is taken from its key instead.
      due: dateAt((todo.group ? (keys.readTodo(todo.key) ?? todo) : todo).dueMs),
      fence,
      get signal() {
        return signal();
      },
      progress: (value) => this.#report(value),
    };
    this.job = registerClaim(job, busy);
  }

  /** The job's signal, if the handler has used it, directly or through `holding`. */
  get usedSignal(): AbortSignal | undefined {
    return this.#held?.signal;
  }

  /** Settles like `work`, or rejects and aborts the job's signal after `limitMs`. */
  async within<A>(limitMs: number, work: A | Promise<A>): Promise<A> {
    using limit = new CancelScope(this.#session.env.timers);
    limit.abortAfter(limitMs);
    const timedOut = limit.whenAborted.then(() => {
      throw this.timeOut(limitMs);
    });
    return await Promise.race([work, timedOut]);
  }

  /** Returns the error with which the job's signal will abort when the attempt ends. */
  timeOut(limitMs: number): KvError {
    return (this.#timeoutError = timeoutError(limitMs));
  }

  /** Aborts the job's signal, and resolves when the attempt has ended. It returns undefined if that has ended already. */
  stop(): Promise<void> | undefined {
    if (this.#hasEnded) return undefined;
    this.#abortAsLost();
    return (this.#stopped ??= Promise.withResolvers<void>()).promise;
  }

  [Symbol.dispose](): void {
    this.#hasEnded = true;
    this.#stopped?.resolve();
    this.#monitoring?.[Symbol.dispose]();
    this.#held?.abortAfter(0, this.#timeoutError ?? new KvError('lost', 'the job has ended'));
    this.#held?.[Symbol.dispose]();
  }

  #signal(): AbortSignal {
    if (this.#held !== undefined) return this.#held.signal;
    const { todo, busy, fence, lease } = this.#claimed;
    const held = (this.#held = new CancelScope(this.#session.env.timers, lease.signal, this.#session.overdue));
    if (this.#hasEnded) this[Symbol.dispose]();
    else if (todo.isGone) this.#abortAsLost();
    else this.#monitoring = this.#session.client.monitorKey(busy, fence, () => this.#abortAsLost());
    return held.signal;
  }

  #abortAsLost(): void {
    const { id } = this.#claimed.todo;
    this.#held?.abortAfter(0, new KvError('lost', `job ${id} was cancelled, or its claim was lost and another worker may run it`));
  }

  #report(value: unknown): Promise<void> {
    const encoded = progressCodec.encode(value);
    if (encoded.length > MAX_PROGRESS_BYTES)
      throw new TypeError(`progress: the value has ${encoded.length} bytes, and the limit is ${MAX_PROGRESS_BYTES}`);
    if (this.#hasEnded) return Promise.resolve();
    this.#progress = encoded;
    return (this.#reporting ??= this.#sendProgress());
  }

  /** Sends one report at a time, so that reports stay in order and a fast loop skips the outdated ones. */
  async #sendProgress(): Promise<void> {
    const { busy, fence, lease } = this.#claimed;
    while (this.#progress !== undefined && !this.#hasEnded) {
      const txn = { compare: [isCreatedAt(busy, fence)], success: [put(busy, this.#progress, lease.id)] };
      this.#progress = undefined;
      await this.#session.client.txn(txn).catch(() => undefined);
    }
    this.#reporting = undefined;
  }
}
