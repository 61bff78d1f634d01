// The trail of a claimed job: the steps and the messages that its claim has read, and the writes that add a step.
//
// Each write requires the claim. Only one run adds steps at a time, so a repeated write stores the same again.
import { EMPTY, parseJson } from '@distrokv/base';
import { type etcdserverpb } from '@distrokv/proto';
import { type StepRecord, type StoredStep, type Trail, encodeRecord, readTrail, trailBytes } from '@distrokv/queue-store';
import type { Claim } from '../call.ts';
import { registerClaim } from '../claims.ts';
import { retryTransient } from '../coordination/retry.ts';
import { firstKeyValue, get, isAbsent, isCreatedAt, put } from '../coordination/txn-builders.ts';
import { KvError } from '../errors.ts';
import type { ClaimedJob } from './job-claims.ts';
import type { QueueConfig } from './queue-config.ts';
import { MAX_TRAIL_BYTES, exactJson } from './trail-limits.ts';
import type { TxnBatcher, TxnResult } from './txn-batcher.ts';

export type StepFacts = Omit<StepRecord, 'index' | 'timeMs'>;

type Queue = Pick<QueueConfig<unknown, unknown>, 'session' | 'keys'>;

export class JobTrail {
  readonly #queue: Queue;
  readonly #job: ClaimedJob;
  readonly #batcher: TxnBatcher;
  readonly #claimed: Trail;
  #length: number;
  #bytes: number;

  constructor(queue: Queue, job: ClaimedJob, batcher: TxnBatcher) {
    this.#queue = queue;
    this.#job = job;
    this.#batcher = batcher;
    this.#claimed = readTrail(queue.keys, job.todo, job.trail ?? []);
    this.#length = this.#claimed.steps.length;
    this.#bytes = this.#claimed.stepBytes;
  }

  /** The number of steps, including those that this run has added. */
  get length(): number {
    return this.#length;
  }

  /** See `Trail.damaged`. */
  get damaged(): string | undefined {
    return this.#claimed.damaged;
  }

  /** Unlike the job itself, it fences a write without watching the claim's key. */
  get claim(): Claim {
    const { fence, lease, busy } = this.#job;
    return registerClaim({ fence, signal: lease.signal }, busy);
  }

  /** Returns a step of an earlier run. */
  stored(index: number): StoredStep | undefined {
    return this.#claimed.steps[index];
  }

  /** Returns a message that came before the claim. */
  message(name: string): Uint8Array | undefined {
    return this.#claimed.messages.get(name);
  }

  keyOf(name: string): Uint8Array {
    return this.#queue.keys.inTrail(this.#job.todo, 'step', name);
  }

  messageKeyOf(name: string): Uint8Array {
    return this.#queue.keys.inTrail(this.#job.todo, 'message', name);
  }

  /** Returns the record of the next step. Throws a TypeError if it cannot be stored. */
  encode(name: string, facts: StepFacts): Uint8Array {
    const timeMs = Math.floor(this.#queue.session.env.clock.wallMs());
    const record = exactJson.encode({ index: this.#length, timeMs, ...facts } satisfies StepRecord);
    const bytes = this.#bytes + trailBytes(name, record);
    if (bytes <= MAX_TRAIL_BYTES) return record;
    throw new TypeError(
      `the job's steps would store ${bytes} bytes, and the limit is ${MAX_TRAIL_BYTES}; store large data under a key, and return that key`,
    );
  }

  putOf(name: string, record: Uint8Array): etcdserverpb.RequestOp {
    return put(this.keyOf(name), record);
  }

  /** Stores the next step, and resolves like `added`. It retries through outages, and rejects with `lost` if the claim has ended. */
  async add(name: string, record: Uint8Array): Promise<unknown> {
    const { busy, fence } = this.#job;
    if (!(await this.#submit({ compare: [isCreatedAt(busy, fence)], success: [this.putOf(name, record)] })).succeeded) throw this.#lost();
    return this.added(name, record);
  }

  /** Notes that the next step has been committed. Resolves to its result as a later run will read it. */
  async added(name: string, record: Uint8Array): Promise<unknown> {
    this.#length++;
    this.#bytes += trailBytes(name, record);
    await this.#sync();
    return (parseJson(record) as StepRecord).result;
  }

  /** Stores that a `receive` has timed out, unless its message has come after all. Resolves to that message. */
  async timeOut({ name, index, kind, timeMs, untilMs = 0 }: StoredStep): Promise<Uint8Array | undefined> {
    const [{ busy, fence }, key] = [this.#job, this.messageKeyOf(name)];
    const { succeeded, responses } = await this.#submit({
      compare: [isCreatedAt(busy, fence), isAbsent(key)],
      success: [this.putOf(name, encodeRecord({ index, kind, timeMs, untilMs, isTimedOut: true } satisfies StepRecord))],
      failure: [get(busy), get(key)],
    });
    const [claim, message] = responses.map(firstKeyValue);
    if (!succeeded && claim?.createRevision !== fence) throw this.#lost();
    await this.#sync();
    return succeeded ? undefined : (message?.value ?? EMPTY);
  }

  /** A power failure must not take back a step on which the effect of the next one rests. */
  #sync(): Promise<void> | undefined {
    return this.#queue.session.sync?.();
  }

  #submit(txn: Partial<etcdserverpb.TxnRequest>): Promise<TxnResult> {
    return retryTransient(this.#queue.session, this.#job.lease.signal, () => this.#batcher.submit(txn));
  }

  #lost(): KvError {
    return new KvError('lost', `job ${this.#job.todo.id} was cancelled, or its claim was lost and another worker may run it`);
  }
}
