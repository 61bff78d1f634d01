// Runs the wait queue of `proto/src/recipes/wait-queue.ts` on a caller's behalf, for the Lock and Election services.
import { equalBytes } from '@distrokv/base';
import type { ServerCall } from '@distrokv/grpc';
import { ApiError, keyRange } from '@distrokv/mvcc';
import {
  type Contenders,
  type Waiter,
  contendersOf,
  enqueueWaiter,
  findContender,
  ifQueued,
  waitUntilFirst,
  etcdserverpb as pb,
  type mvccpb,
  remove,
} from '@distrokv/proto';
import { afterEffect } from '../../../consensus/replica/errors.ts';
import { type ServiceContext, header, isReplaced } from '../context.ts';
import { type AbortSignals, EventReader } from './event-reader.ts';
import type { InternalCalls } from '../../pipeline/chain.ts';
import { Progress } from '../../pipeline/handover.ts';

/** The TTL of the lease that is granted for a caller that provides none. */
const DEFAULT_TTL_SECONDS = 60;
const EMPTY_RANGE_END = new Uint8Array(0);
/** The value of `mvccpb.Event.type` for a delete. */
const DELETE = 1;

/** The first key of a queue at the header's revision. `kv` is undefined if the queue is empty. */
export interface QueueHead {
  readonly kv: mvccpb.KeyValue | undefined;
  readonly header: pb.ResponseHeader;
}

const interruptedWaiters = new Progress<Waiter>();

export class WaitQueue {
  readonly #context: ServiceContext;
  readonly #kv: InternalCalls;
  readonly #queue: Contenders;
  readonly #txn = async (request: pb.TxnRequest): Promise<pb.TxnResponse> => this.#kv.txn(request, this.#call);
  /** The call on whose behalf the queue reads and writes. */
  readonly #call: ServerCall;

  constructor(context: ServiceContext, kv: InternalCalls, name: Uint8Array, call: ServerCall) {
    this.#call = call;
    this.#context = context;
    this.#kv = kv;
    // As in etcd, a holder that rewrites its key without the lease must keep the lock.
    this.#queue = contendersOf(name, { skipsData: false });
  }

  /**
   * Adds a key for `lease` at the end of the queue, or returns the one that it already has. Grants a lease if `lease`
   * is 0.
   */
  async enqueue(lease: bigint, value: Uint8Array): Promise<Waiter> {
    const interrupted = interruptedWaiters.take(this.#call);
    if (interrupted !== undefined) return interrupted;
    const leaseId = lease !== 0n ? lease : (await this.#kv.grant(pb.LeaseGrantRequest.create({ ttl: DEFAULT_TTL_SECONDS }), this.#call)).id;
    return enqueueWaiter(this.#txn, this.#queue, leaseId, value);
  }

  /**
   * Resolves when the waiter is first in the queue, and renews its lease until then.
   *
   * @returns The header of a revision at which the waiter was first: the waiter's own header if it was first when it
   * was enqueued, and otherwise that of the final read. Returns undefined if the waiter's key has been deleted,
   * typically because its lease expired.
   */
  async wait(waiter: Waiter, signals: AbortSignals): Promise<pb.ResponseHeader | undefined> {
    const keepAlive = this.#keepAlive(waiter.lease);
    let hasWaited = false;
    const firstAt = await waitUntilFirst(this.#txn, this.#queue, waiter, (key, afterRevision) => {
      hasWaited = true;
      return this.#waitForDelete(key, afterRevision, signals);
    }).finally(() => keepAlive.cancel());
    if (firstAt === undefined) return undefined;
    return !hasWaited && (await this.#wasFirst(waiter)) ? waiter.header : header(this.#context, firstAt);
  }

  /**
   * Returns whether the waiter was first when it was enqueued. A predecessor may have left before `wait` first looked
   * for it. Returns false if that revision has been compacted.
   */
  async #wasFirst(waiter: Waiter): Promise<boolean> {
    try {
      return (await this.first(waiter.header.revision)).kv?.createRevision === waiter.revision;
    } catch (error) {
      if (isCompacted(error)) return false;
      throw error;
    }
  }

  /**
   * Runs the rest of a call that has enqueued `waiter`, and deletes its key if that fails. If the key may remain, the
   * error does not say that the call had no effect.
   */
  async leaveOnFailure<T>(waiter: Waiter, work: () => Promise<T>): Promise<T> {
    const { redirector } = this.#context;
    using _waiting = redirector.trackWait(this.#call);
    try {
      return await work();
    } catch (error) {
      const isAbandoned = redirector.hasAbandoned(this.#call);
      if (isReplaced(this.#context) && !isAbandoned) throw interruptedWaiters.save(this.#call, waiter);
      if (!isAbandoned) await this.leave(waiter).catch(afterEffect);
      throw error;
    }
  }

  /** Deletes the waiter's key if it still has the same create revision. Canceling the call does not interrupt this. */
  async leave({ key, revision }: Pick<Waiter, 'key' | 'revision'>): Promise<pb.ResponseHeader | undefined> {
    return (await this.#txn(ifQueued({ key, revision }, remove(key)))).header;
  }

  /**
   * Returns the head of the queue at revision `at`, which this member must have applied, or the current head if `at` is
   * 0.
   */
  async first(at = 0): Promise<QueueHead> {
    const read = (request: pb.RangeRequest): Promise<pb.RangeResponse> =>
      this.#kv.range({ ...request, revision: at, serializable: at !== 0 }, this.#call);
    const { contender, revision } = await findContender(read, this.#queue, 'oldest');
    return { kv: contender, header: header(this.#context, at !== 0 ? at : revision) };
  }

  /**
   * Yields the current leader, and then, in order, every new leader and every value that a leader writes. Skips changes
   * that are compacted before they are read. It continues after `last`, if that is given.
   */
  async *leaders(signals: AbortSignals, last?: QueueHead): AsyncGenerator<QueueHead & { readonly kv: mvccpb.KeyValue }, never, void> {
    let lastReported = last?.kv;
    for (let at = last?.header.revision ?? 0; ;) {
      try {
        const { kv: first, header: readHeader } = await this.first(at);
        if (first && !(lastReported?.modRevision === first.modRevision && equalBytes(lastReported.key, first.key)))
          yield { kv: first, header: readHeader };
        lastReported = first;
        // While the queue is empty, any event in it creates a leader.
        const range = first ? keyRange(first.key, EMPTY_RANGE_END) : keyRange(this.#queue.key, this.#queue.rangeEnd);
        using reader = new EventReader(this.#context.store, range, readHeader.revision + 1, signals);
        for (at = 0; at === 0;) {
          const { type, kv } = await reader.next();
          if (!kv) continue;
          if (!first || type === DELETE) at = kv.modRevision;
          else {
            lastReported = kv;
            yield { kv, header: header(this.#context, kv.modRevision) };
          }
        }
      } catch (error) {
        if (!isCompacted(error)) throw error;
        at = 0;
      }
    }
  }

  /** Resolves when the key has been deleted, or may have been. */
  async #waitForDelete(key: Uint8Array, readRevision: number, signals: AbortSignals): Promise<void> {
    using reader = new EventReader(this.#context.store, keyRange(key, EMPTY_RANGE_END), readRevision + 1, signals);
    try {
      while ((await reader.next()).type !== DELETE);
    } catch (error) {
      // The key's events have been compacted. The caller reads the current predecessor again.
      if (!isCompacted(error)) throw error;
    }
  }

  #keepAlive(id: bigint): { cancel(): void } {
    const { env, replica, store } = this.#context;
    const ttl = store.leases.get(id)?.ttl ?? DEFAULT_TTL_SECONDS;
    // A member that lags would keep the lease of a waiter that it can never wake.
    const renew = (): void => {
      if (replica.fitness.canServe) replica.propose({ kind: 'lease-renew', request: { id } }).catch(() => undefined);
    };
    return env.timers.every(Math.min((ttl * 1000) / 3, 60_000), renew);
  }
}

function isCompacted(error: unknown): boolean {
  return error instanceof ApiError && error.code === 'compacted';
}
