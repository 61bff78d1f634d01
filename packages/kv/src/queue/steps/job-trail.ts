// The trail of a claimed job: the steps and the messages that its claim has read, and the writes that add a step.
//
// Each write requires the claim. Only one run adds steps at a time, so a repeated write stores the same again.
import { parseJson } from '@distrokv/base';
import { type etcdserverpb } from '@distrokv/proto';
import {
  type MessagePlace,
  type StepRecord,
  type StoredStep,
  type Trail,
  encodeRecord,
  firstArrived,
  nextPlaces,
  readTrail,
  trailBytes,
} from '@distrokv/queue-store';
import type { Claim } from '../../api/call.ts';
import { registerClaim } from '../../requests/claims.ts';
import { somePart } from '../../codecs/strict/plain-data.ts';
import { retryTransient } from '../../requests/retry.ts';
import { firstKeyValue, get, getRange, isAbsent, isCreatedAt, put, rangeIn } from '../../requests/txn-builders.ts';
import { KvError } from '../../errors/errors.ts';
import type { ClaimedJob } from '../attempts/job-claims.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { hasMoreThanItems, largestPart, resultOf, withTypes } from '../common/step-result.ts';
import { MAX_TRAIL_BYTES, exactJson } from '../common/trail-limits.ts';
import type { TxnBatcher, TxnResult } from '../common/txn-batcher.ts';

export type StepFacts = Omit<StepRecord, 'index' | 'timeMs'>;

type Queue = Pick<QueueConfig<unknown, unknown>, 'session' | 'keys'>;

export class JobTrail {
  readonly #queue: Queue;
  readonly #job: ClaimedJob;
  readonly #batcher: TxnBatcher;
  readonly #claimed: Trail;
  /** The messages that this run has taken so far. */
  readonly #taken: MessagePlace[] = [];
  #messages: Trail['messages'];
  #length: number;
  #bytes: number;

  constructor(queue: Queue, job: ClaimedJob, batcher: TxnBatcher) {
    this.#queue = queue;
    this.#job = job;
    this.#batcher = batcher;
    this.#claimed = readTrail(queue.keys, job.todo, job.trail ?? []);
    this.#messages = this.#claimed.messages;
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

  /** Returns a message that came before the claim, or before the last `amend`. */
  message({ name, number }: MessagePlace): Uint8Array | undefined {
    return this.#messages.get(name)?.get(number)?.value;
  }

  /** Like `message`, and makes `nextMessage` pass over it. */
  take(place: MessagePlace): Uint8Array | undefined {
    this.#taken.push(place);
    return this.message(place);
  }

  /** Finds the oldest message with one of these names that has not been taken. */
  nextMessage(names: readonly string[]): MessagePlace | undefined {
    return firstArrived({ messages: this.#messages }, nextPlaces(names, this.#taken));
  }

  /** The keys at which `nextMessage` looks. */
  nextMessageKeys(names: readonly string[]): Uint8Array[] {
    return nextPlaces(names, this.#taken).map((place) => this.messageKeyOf(place));
  }

  keyOf(name: string): Uint8Array {
    return this.#queue.keys.inTrail(this.#job.todo, 'step', name);
  }

  messageKeyOf(place: MessagePlace): Uint8Array {
    return this.#queue.keys.message(this.#job.todo, place);
  }

  /** Returns the record of the next step. Throws `too-large`, or a TypeError if it cannot be stored for another reason. */
  encode(name: string, facts: StepFacts): Uint8Array {
    const timeMs = Math.floor(this.#queue.session.env.clock.wallMs());
    const record = encodeStep({ index: this.#length, timeMs, ...facts });
    const bytes = this.#bytes + trailBytes(name, record);
    if (bytes <= MAX_TRAIL_BYTES) return record;
    const part = largestPart((parseJson(record) as StepRecord).result);
    const hint = part === undefined ? '' : `the largest part of this step is ${part.path}, with ${part.bytes} bytes; `;
    throw new KvError(
      'too-large',
      `the job's steps would store ${bytes} bytes, and the limit is ${MAX_TRAIL_BYTES}; ${hint}store large data under a key, and return that key`,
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
    return resultOf(parseJson(record) as StepRecord);
  }

  /** Stores that a wait has timed out. Resolves to false if one of its messages has come after all. */
  timeOut(step: StoredStep, messageKeys: readonly Uint8Array[]): Promise<boolean> {
    return this.amend(step, { isTimedOut: true }, messageKeys);
  }

  /** Stores how a wait has ended. If one of the keys `absent` exists, it reads the messages again instead, and resolves to false. */
  async amend(step: StoredStep, ending: Pick<StepRecord, 'isTimedOut' | 'taken'>, absent: readonly Uint8Array[]): Promise<boolean> {
    const { name, modRevision: _, ...record } = step;
    const { busy, fence, todo } = this.#job;
    const { keys } = this.#queue;
    const { succeeded, responses } = await this.#submit({
      compare: [isCreatedAt(busy, fence), ...absent.map((key) => isAbsent(key))],
      success: [this.putOf(name, encodeRecord({ ...record, ...ending } satisfies StepRecord))],
      failure: [get(busy), getRange(keys.messages(todo))],
    });
    if (!succeeded) {
      if (responses.map(firstKeyValue)[0]?.createRevision !== fence) throw this.#lost();
      this.#messages = readTrail(keys, todo, rangeIn(responses[1]).kvs).messages;
    }
    await this.#sync();
    return succeeded;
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

function encodeStep(record: StepRecord): Uint8Array {
  try {
    const plain = exactJson.encode(record);
    if (!somePart(record.result, hasMoreThanItems)) return plain;
  } catch {
    // The result is not plain JSON.
  }
  return encodeRecord({ ...record, ...withTypes(record.result) } satisfies StepRecord);
}
