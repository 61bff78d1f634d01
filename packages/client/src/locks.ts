// Distributed locks and leader elections. They add leases, retries and loss detection to the wait queue of
// `proto/src/recipes/wait-queue.ts`. An election is a lock whose key has a value.
//
// A lease cannot stop a paused holder from acting after it has lost the lock. The key's create revision is therefore
// exposed as a fencing token.
import { checkArgument, is, quote } from '@distrokv/base';
import {
  type Contenders,
  type Place,
  contendersOf,
  enqueueWaiter,
  findContender,
  ifQueued,
  etcdserverpb as pb,
  type mvccpb,
  put,
  waiterKeyOf,
} from '@distrokv/proto';
import { allowManyListeners } from '@distrokv/env';
import { ClientError } from './errors.ts';
import type { KeyMonitor } from './key-monitor.ts';
import { type Lease, grantLease } from './lease.ts';
import { grantWithKey } from './lease-with-key.ts';
import { LinkedSignal } from './linked-signal.ts';
import { waitForTurn } from './local-waiters.ts';
import { cancelledError } from './outcome.ts';
import { retry } from './retry.ts';
import { isTemporaryFailure } from './retry-policy.ts';
import type { Pool } from './pool.ts';
import { type BytesLike, toBytes } from './key-range.ts';
import { type WatchOptions, watch } from './watch.ts';

/** Options for {@link Client.lock} and {@link Client.elect}. */
export interface HoldOptions {
  /**
   * The TTL of the lock's lease in seconds. If this process crashes, the lock is released after at most this long.
   *
   * @defaultValue `60`
   */
  readonly ttl?: number;
  /** Cancels the wait, and the call rejects with `cancelled`. It has no effect once the lock is held. */
  readonly signal?: AbortSignal;
  /** Called each time the caller finds another contender ahead of it in the queue. */
  readonly onWait?: () => void;
}

/**
 * A held lock or leadership. It lasts until it is released, its lease is lost or its key is deleted. Disposing of it
 * releases it.
 */
export interface Held extends AsyncDisposable {
  /** The holder's key in the wait queue: the name, a slash, and the lease ID in hex. */
  readonly key: Uint8Array;
  /** The ID of the lease that the key is attached to. */
  readonly lease: bigint;
  /**
   * The fencing token, which increases with each holder.
   *
   * A paused process can believe that it still holds a lock that has passed to another. Send the token with every
   * operation that the lock protects, and have the receiver reject any token lower than the highest it has seen.
   */
  readonly revision: number;
  /**
   * Aborts with a {@link ClientError} `lost` when the lock is no longer held. A deleted key is noticed within about a
   * second.
   */
  readonly signal: AbortSignal;
  /** Releases the lock, or resigns the leadership, by revoking its lease. */
  release(): Promise<void>;
}

/** The leadership of an election, as returned by {@link Client.elect}. */
export interface Leadership extends Held {
  /**
   * Changes the value that observers see, without a new election.
   *
   * @throws {@link ClientError} `lost` if this client is no longer the leader.
   */
  proclaim(value: BytesLike): Promise<void>;
}

/** Rejects with ClientError `lost` if the caller's key is deleted, or its lease ends, while it waits. */
export async function acquire(
  pool: Pool,
  monitor: KeyMonitor,
  name: BytesLike,
  value: BytesLike,
  options: HoldOptions,
): Promise<Leadership> {
  const { ttl, signal, onWait } = options;
  const queue = contendersOf(toBytes(name), { skipsData: true });
  const bytes = toBytes(value);
  const keyOf = (id: bigint): Uint8Array => waiterKeyOf(queue, id);
  // With a member in this process, the lease and the key can be created together. Otherwise they take one request each.
  const together = signal?.aborted === true ? undefined : await grantWithKey(pool, keyOf, bytes, ttl);
  const lease = together?.lease ?? (await grant(pool, options));
  try {
    const revision = together?.revision;
    const entry = revision === undefined ? await enqueue(pool, lease, queue, bytes, signal) : { key: keyOf(lease.id), revision };
    const lost = lossSignal(monitor, entry, lease);
    using done = new LinkedSignal(signal, lost);
    const waitForDelete = (key: Uint8Array, afterRevision: number): Promise<void> => {
      onWait?.();
      return waitForChange(pool, key, { afterRevision, only: 'delete', signal: done.signal });
    };
    const wait = { waiter: entry, left: lost, done: done.signal, txn: txnUntil(pool, done.signal), waitForDelete, onWait };
    const firstAt = await waitForTurn(pool, queue, wait);
    if (firstAt === undefined) throw keyDeleted(entry.key);
    lost.throwIfAborted();
    return createLeadership(pool, entry, lease, lost);
  } catch (error) {
    await lease.revoke().catch(() => undefined); // This also deletes the key.
    throw error;
  }
}

async function grant(pool: Pool, { ttl, signal }: HoldOptions): Promise<Lease> {
  using cancel = new LinkedSignal(signal);
  const send = (): Promise<Lease> => grantLease(pool, ttl === undefined ? {} : { ttl }, cancel.signal);
  return await retryUntilResponse(pool, cancel.signal, send, isTransientAndReachable);
}

/** The queue's transactions are idempotent, so they can be hedged like reads. */
function txnUntil(pool: Pool, done: AbortSignal): (request: pb.TxnRequest) => Promise<pb.TxnResponse> {
  return (request) => retryUntilResponse(pool, done, () => pool.call(pb.KV.methods.txn, request, 'read', { signal: done }));
}

async function enqueue(pool: Pool, lease: Lease, queue: Contenders, value: Uint8Array, signal: AbortSignal | undefined): Promise<Place> {
  using done = new LinkedSignal(signal, lease.signal);
  try {
    return await enqueueWaiter(txnUntil(pool, done.signal), queue, lease.id, value);
  } catch (error) {
    if (!(error instanceof ClientError && error.status === 'not-found')) throw error;
    throw new ClientError('lost', `the lease ended before its key under ${quote(queue.key)} was created`, { cause: error });
  }
}

/**
 * Aborts when the lease is lost or the key is deleted. A lease without its key is revoked, or it would be renewed
 * forever.
 */
function lossSignal(monitor: KeyMonitor, { key, revision }: Place, lease: Lease): AbortSignal {
  if (lease.signal.aborted) return lease.signal;
  const lost = new AbortController();
  const monitoring = monitor.add(key, revision, () => {
    lost.abort(keyDeleted(key));
    lease.revoke().catch(() => undefined); // If this fails, the lease expires.
  });
  lease.signal.addEventListener('abort', () => {
    monitoring[Symbol.dispose]();
    lost.abort(lease.signal.reason);
  });
  return allowManyListeners(lost.signal);
}

function createLeadership(pool: Pool, { key, revision }: Place, lease: Lease, signal: AbortSignal): Leadership {
  return {
    key,
    lease: lease.id,
    revision,
    signal,
    release: () => lease.revoke(),
    [Symbol.asyncDispose]: () => lease.revoke(),
    async proclaim(next) {
      checkArgument('proclaim', next, is.stringOrBytes);
      const request = ifQueued({ key, revision }, put(key, toBytes(next), lease.id));
      const { succeeded } = await pool.call(pb.KV.methods.txn, request, 'write');
      if (!succeeded) throw new ClientError('lost', 'cannot proclaim: this client is no longer the leader');
    },
  };
}

function keyDeleted(key: Uint8Array): ClientError {
  return new ClientError('lost', `the key ${quote(key)} was deleted, or its lease ended; acquire the lock again`);
}

/**
 * Resolves at the next event or when the signal aborts. Also resolves if the events have been compacted, because the
 * caller has to reread in that case too.
 */
async function waitForChange(pool: Pool, key: Uint8Array, options: WatchOptions): Promise<void> {
  try {
    for await (const { events } of watch(pool, key, options)) if (events.length > 0) return;
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'compacted')) throw error;
  }
}

/**
 * Retries `send` after transient failures. A position in the queue lasts as long as its lease, so a waiter can ride out
 * a Raft election that takes longer than one call. Throws ClientError `cancelled` or `lost` when `done` aborts.
 */
async function retryUntilResponse<A>(pool: Pool, done: AbortSignal, send: () => Promise<A>, shouldRetry = isTemporaryFailure): Promise<A> {
  try {
    return await retry(pool, send, { signal: done, shouldRetry });
  } catch (error) {
    if (!done.aborted || (error instanceof ClientError && error.code === 'closed')) throw error;
    throw done.reason instanceof ClientError ? done.reason : cancelledError(done);
  }
}

/** The retry rule for the first request. Retrying when no endpoint is reachable at all would hide a wrong address. */
function isTransientAndReachable(error: unknown): boolean {
  return isTemporaryFailure(error) && (error as ClientError).code !== 'unreachable';
}

/**
 * Yields the key and value of each leader, and each value that it proclaims. Intermediate values may be skipped, but
 * the latest never is.
 */
export async function* observe(
  pool: Pool,
  name: BytesLike,
  ...signals: readonly (AbortSignal | undefined)[]
): AsyncGenerator<mvccpb.KeyValue, void, undefined> {
  const queue = contendersOf(toBytes(name), { skipsData: true });
  using stop = new LinkedSignal(...signals);
  let shouldRetry = isTransientAndReachable;
  const read = (keys: pb.RangeRequest): Promise<pb.RangeResponse> =>
    retryUntilResponse(pool, stop.signal, () => pool.call(pb.KV.methods.range, keys, 'read', { signal: stop.signal }), shouldRetry);
  let lastRevision = 0;
  for (; !stop.signal.aborted; shouldRetry = isTemporaryFailure) {
    const found = await findContender(read, queue, 'oldest').catch((error: unknown) => {
      if (!stop.signal.aborted) throw error;
    });
    if (found === undefined) return;
    const { contender: leader, revision } = found;
    if (leader && leader.modRevision !== lastRevision) {
      lastRevision = leader.modRevision;
      yield leader;
    }
    await waitForChange(pool, queue.key, { afterRevision: revision, prefix: true, signal: stop.signal });
  }
}
