// Claims jobs, and decides which attempt each claim is.
//
// A claim creates the job's `busy` key on the worker's lease and records the attempt in its `tries` key. The first
// claim of a job takes one transaction, which expects `tries` to be absent. For a job that has run before, that
// transaction fails and returns `tries`, and a second one replaces it by compare-and-swap.
//
// A recorded failure moves the job's `todo` key. So if `tries` is newer than `todo`, the last run was interrupted: its
// process died or lost its lease. That counts as an attempt only if the job was running alone, because any of its
// neighbors may have been the cause.
//
// The claim of a job with steps also reads its trail. It requires the index entry of the ID to name the job's key. Any other
// key was cancelled or replaced by a library that knows no steps, or by an import, and is deleted.
import { EMPTY, equalBytes } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import { isModifiedAt, type etcdserverpb, type mvccpb } from '@distrokv/proto';
import { type QueueKeys, type Tries, encodeRecord, isStepLane, readTries, triesOfNextStep } from '@distrokv/queue-store';
import {
  firstKeyValue,
  get,
  getRange,
  hasValue,
  isAbsent,
  isCreatedAt,
  isPresent,
  put,
  rangeIn,
  remove,
  removeRange,
} from '../../requests/txn-builders.ts';
import type { Session } from '../../session/session.ts';
import { type QueuedJob, positionOf } from '../common/lane.ts';
import { retryOnLease } from '../common/requests.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';

/** What a claim takes over from the job's `tries`, and writes there. */
export type Try = Omit<Tries, 'alone' | 'sinceMs'>;

export function tryOf({ attempt, crashes, steps, step, stepAttempts, ending, cause, isDying }: Try): Try {
  return { attempt, crashes, steps, step, stepAttempts, ending, cause, isDying };
}

export interface ClaimedJob extends Try {
  readonly todo: QueuedJob;
  readonly value: Uint8Array;
  readonly busy: Uint8Array;
  readonly fence: number;
  readonly lease: Lease;
  /** Defined if the job has steps. */
  readonly trail: readonly mvccpb.KeyValue[] | undefined;
}

/** The claim that a job needs next. */
export interface NextTry extends Try {
  /** The mod revision of the `tries` key that this was derived from. */
  readonly revision: number;
  /** Whether the job has a `maxDelay`. Steady replacements then keep its key, and must not keep its claim from succeeding. */
  readonly takesAnyValue?: boolean;
}

export const FIRST_TRY: NextTry = { attempt: 1, crashes: 0, revision: 0 };

export type ClaimResult =
  | { readonly kind: 'claimed'; readonly job: ClaimedJob }
  /** The job is free, but `tries` is not as expected. */
  | { readonly kind: 'has-run'; readonly next: NextTry }
  /** The job is claimed, finished or paused, or the lease has ended. */
  | { readonly kind: 'unavailable' };

const UNAVAILABLE: ClaimResult = { kind: 'unavailable' };

export class JobClaims {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #stopping: AbortSignal;
  readonly #batcher: TxnBatcher;

  /** Once `stopping` aborts, a claim rejects instead of being retried. */
  constructor(session: Session, keys: QueueKeys, batcher: TxnBatcher, stopping: AbortSignal) {
    this.#session = session;
    this.#keys = keys;
    this.#stopping = stopping;
    this.#batcher = batcher;
  }

  /** Retries through outages and while the store is full. */
  async claim(todo: QueuedJob, lease: Lease, next: NextTry, alone: boolean): Promise<ClaimResult> {
    const result = (await retryOnLease(this.#session, lease, this.#stopping, () => this.#send(todo, lease, next, alone))) ?? UNAVAILABLE;
    // The fence must be durable.
    if (result.kind === 'claimed' && this.#session.sync !== undefined) await this.#session.sync();
    return result;
  }

  async #send(todo: QueuedJob, lease: Lease, next: NextTry, alone: boolean): Promise<ClaimResult> {
    this.#stopping.throwIfAborted();
    const keys = this.#keys;
    const [busy, tries] = [keys.of('busy', todo.id), keys.of('tries', todo.id)];
    const isWaiting = next.takesAnyValue === true ? isPresent(todo.key) : isModifiedAt(todo.key, todo.modRevision);
    const record: Tries = { ...tryOf(next), alone };
    const txn = {
      compare: [isAbsent(busy), isAbsent(keys.paused), isWaiting, isModifiedAt(tries, next.revision)],
      success: [get(todo.key), put(busy, EMPTY, lease.id), put(tries, encodeRecord(record))],
      failure: [get(busy), get(tries)],
    };
    const hasSteps = isStepLane(todo.lane);
    const position = hasSteps ? positionOf(keys, todo) : EMPTY;
    if (hasSteps) {
      const index = keys.of('job', todo.id);
      txn.compare.push(hasValue(index, position));
      txn.success.push(getRange(keys.trail(todo)));
      txn.failure.push(get(index), getRange({ key: todo.key, keysOnly: true }), getRange({ ...keys.trail(todo, 'step'), countOnly: true }));
    }
    const { succeeded, responses, revision: fence } = await this.#batcher.submit(txn);
    const [first, second, index, key] = responses.map(firstKeyValue);
    if (succeeded) {
      const trail = hasSteps ? rangeIn(responses.at(-1)).kvs : undefined;
      return { kind: 'claimed', job: { todo, value: first?.value ?? EMPTY, busy, fence, lease, trail, ...tryOf(next) } };
    }
    if (first?.lease === lease.id) return this.#adopt(todo, lease, first, second);
    if (first !== undefined) return UNAVAILABLE;
    if (key !== undefined && !equalBytes(index?.value ?? EMPTY, position)) return this.#discard(todo, index).then(() => UNAVAILABLE);
    if (second === undefined || second.modRevision === next.revision) return UNAVAILABLE;
    return { kind: 'has-run', next: nextTry(todo, second, hasSteps ? rangeIn(responses.at(-1)).count : undefined) };
  }

  /** Deletes the key of a job with steps unless the index names it. Resolves to false if that must be tried again. */
  async discardIfOrphan(todo: QueuedJob): Promise<boolean> {
    const indexKey = this.#keys.of('job', todo.id);
    const { responses } = await this.#batcher.submit({
      compare: [hasValue(indexKey, positionOf(this.#keys, todo))],
      failure: [get(indexKey), getRange({ key: todo.key, keysOnly: true })],
    });
    const [index, key] = responses.map(firstKeyValue);
    return key === undefined || this.#discard(todo, index);
  }

  /** It spares a claimed ID, because a worker that moves a large job puts the new key before it changes the index. */
  async #discard({ id, key }: QueuedJob, index: mvccpb.KeyValue | undefined): Promise<boolean> {
    const keys = this.#keys;
    const { succeeded } = await this.#batcher.submit({
      compare: [isAbsent(keys.of('busy', id)), isModifiedAt(keys.of('job', id), index?.modRevision ?? 0)],
      success: [remove(key), ...(index === undefined ? [removeRange(keys.trail({ id }))] : [])],
    });
    return succeeded;
  }

  /** Takes over a claim that this worker made without receiving the response, or releases it if the job was replaced. */
  async #adopt(todo: QueuedJob, lease: Lease, claim: mvccpb.KeyValue, tries: mvccpb.KeyValue | undefined): Promise<ClaimResult> {
    if (tries?.modRevision !== claim.createRevision)
      return this.#batcher.submit(releaseClaim(this.#keys, todo.id, claim.createRevision)).then(() => UNAVAILABLE);
    const [pair] = (await this.#session.client.get(todo.key)).kvs;
    if (pair?.modRevision !== todo.modRevision) return UNAVAILABLE;
    const { key, rangeEnd } = this.#keys.trail(todo);
    const trail = isStepLane(todo.lane) ? (await this.#session.client.get(key, { rangeEnd })).kvs : undefined;
    const [busy, fence] = [claim.key, claim.createRevision];
    return { kind: 'claimed', job: { todo, value: pair.value, busy, fence, lease, trail, ...tryOf(readTries(tries)) } };
  }
}

/** Ends a claim whose job has been replaced by a follow-up, which can then start. */
export function releaseClaim(
  keys: QueueKeys,
  id: string,
  fence: number,
  changes: readonly etcdserverpb.RequestOp[] = [],
): Partial<etcdserverpb.TxnRequest> {
  const busy = keys.of('busy', id);
  return { compare: [isCreatedAt(busy, fence)], success: [remove(busy), remove(keys.of('next', id)), ...changes] };
}

/** `steps` is the number of steps that the job has stored, if it has steps. */
function nextTry(todo: QueuedJob, pair: mvccpb.KeyValue, steps: number | undefined): NextTry {
  const { attempt, crashes, alone, sinceMs, step, stepAttempts, ending, cause, isDying } = triesOfNextStep(readTries(pair), steps ?? 0);
  const revision = pair.modRevision;
  if (sinceMs !== undefined) return { ...FIRST_TRY, revision, takesAnyValue: true };
  if (isDying === true) return { attempt, crashes, isDying, revision };
  const isInterrupted = pair.modRevision > todo.modRevision;
  if (isInterrupted && !alone) return { attempt, crashes: crashes + 1, steps, step, stepAttempts, revision };
  return { attempt: attempt + 1, crashes, steps, step, stepAttempts, ...(!isInterrupted && { ending, cause }), revision };
}
