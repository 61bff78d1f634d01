// Claims jobs, and decides which attempt each claim is.
//
// A claim creates the job's `busy` key on the worker's lease and records the attempt in its `tries` key. The first
// claim of a job takes one transaction, which expects `tries` to be absent. For a job that has run before, that
// transaction fails and returns `tries`, and a second one replaces it by compare-and-swap.
//
// A recorded failure moves the job's `todo` key. So if `tries` is newer than `todo`, the last run was interrupted: its
// process died or lost its lease. That counts as an attempt only if the job was running alone, because any of its
// neighbors may have been the cause.
import { EMPTY } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import { type QueueKeys, type Tries, encodeRecord, type etcdserverpb, type mvccpb, readTries } from '@distrokv/proto';
import { firstKeyValue, get, isAbsent, isCreatedAt, isPresent, put, remove } from '../coordination/txn-builders.ts';
import type { Session } from '../session.ts';
import type { QueuedJob } from './lane.ts';
import { isModifiedAt, retryOnLease } from './requests.ts';
import type { TxnBatcher } from './txn-batcher.ts';

export interface ClaimedJob {
  readonly todo: QueuedJob;
  readonly value: Uint8Array;
  readonly busy: Uint8Array;
  readonly fence: number;
  readonly attempt: number;
  readonly crashes: number;
  readonly lease: Lease;
}

/** The claim that a job needs next. */
export interface NextTry extends Pick<Tries, 'attempt' | 'crashes'> {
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
    const { attempt, crashes } = next;
    const isWaiting = next.takesAnyValue === true ? isPresent(todo.key) : isModifiedAt(todo.key, todo.modRevision);
    const { succeeded, responses, revision } = await this.#batcher.submit({
      compare: [isAbsent(busy), isAbsent(keys.paused), isWaiting, isModifiedAt(tries, next.revision)],
      success: [get(todo.key), put(busy, EMPTY, lease.id), put(tries, encodeRecord({ attempt, crashes, alone } satisfies Tries))],
      failure: [get(busy), get(tries)],
    });
    const [first, second] = responses.map(firstKeyValue);
    if (succeeded) return { kind: 'claimed', job: { todo, value: first?.value ?? EMPTY, busy, fence: revision, attempt, crashes, lease } };
    if (first?.lease === lease.id) return this.#adopt(todo, lease, first, second);
    if (second === undefined) return UNAVAILABLE;
    return first === undefined && second.modRevision !== next.revision ? { kind: 'has-run', next: nextTry(todo, second) } : UNAVAILABLE;
  }

  /** Takes over a claim that this worker made without receiving the response, or releases it if the job was replaced. */
  async #adopt(todo: QueuedJob, lease: Lease, claim: mvccpb.KeyValue, tries: mvccpb.KeyValue | undefined): Promise<ClaimResult> {
    if (tries?.modRevision !== claim.createRevision)
      return this.#batcher.submit(releaseClaim(this.#keys, todo.id, claim.createRevision)).then(() => UNAVAILABLE);
    const [pair] = (await this.#session.client.get(todo.key)).kvs;
    if (pair?.modRevision !== todo.modRevision) return UNAVAILABLE;
    const { attempt, crashes } = readTries(tries);
    return { kind: 'claimed', job: { todo, value: pair.value, busy: claim.key, fence: claim.createRevision, attempt, crashes, lease } };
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

function nextTry(todo: QueuedJob, pair: mvccpb.KeyValue): NextTry {
  const { attempt, crashes, alone, sinceMs } = readTries(pair);
  if (sinceMs !== undefined) return { ...FIRST_TRY, revision: pair.modRevision, takesAnyValue: true };
  const isExcused = pair.modRevision > todo.modRevision && !alone;
  return { attempt: isExcused ? attempt : attempt + 1, crashes: isExcused ? crashes + 1 : crashes, revision: pair.modRevision };
}
