// A lease with automatic keep-alive. It is renewed through any available member each time a third of its TTL has
// elapsed. Its signal aborts when the lease has expired or may have expired, so the holder can stop relying on it.
import { messageOf } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { allowManyListeners } from '@distrokv/env';
import { ClientError } from './errors.ts';
import { LinkedSignal } from './linked-signal.ts';
import { afterEffect } from './outcome.ts';
import { retryAfter } from './retry.ts';
import { classifyFailure } from './retry-policy.ts';
import { sleep } from './sleep.ts';
import type { Pool } from './pool.ts';
import { renewInBatch } from './lease-renewals.ts';

/** Options for {@link Client.lease}. */
export interface LeaseOptions {
  /**
   * The TTL in seconds. The server may grant a longer one.
   *
   * @defaultValue `60`
   */
  readonly ttl?: number;
  /**
   * The ID to give the lease.
   *
   * @defaultValue an ID that the server picks, unless the client has a `leaseId` function
   */
  readonly id?: bigint;
  /**
   * Cancels the grant, or stops the renewals once the lease is granted. The lease then expires after its remaining TTL.
   */
  readonly signal?: AbortSignal;
}

/** A lease that the client keeps alive in the background. Disposing of it revokes it. */
export interface Lease extends AsyncDisposable {
  /** The lease ID, for the `lease` option of {@link Client.put}. */
  readonly id: bigint;
  /** The granted TTL in seconds. */
  readonly ttl: number;
  /**
   * Aborts when the lease expires, is revoked or cannot be renewed in time, and when the client is closed. The reason
   * is a {@link ClientError} with the code `lost`.
   */
  readonly signal: AbortSignal;
  /**
   * Revokes the lease and deletes the keys attached to it. A lease that has already expired is not an error. If an outage
   * makes it reject, the client keeps trying for the length of the TTL, unless the caller chose the lease's ID.
   */
  revoke(): Promise<void>;
}

export const DEFAULT_TTL_SECONDS = 60;
/** The delay after a failed renewal. */
const RETRY_MS = 200;

/** For each lease, by its signal, a function that returns whether its TTL has passed since its last renewal. */
const deadlineChecks = new WeakMap<AbortSignal, () => boolean>();

/** Whether the lease may have expired. Its signal tells that too, but only once the event loop has turned after a stall. */
export function isLeaseOverdue({ signal }: Lease): boolean {
  return deadlineChecks.get(signal)?.() ?? false;
}

/** `cancelGrant` cancels only the request, and not the renewals. */
export async function grantLease(
  pool: Pool,
  { ttl = DEFAULT_TTL_SECONDS, id, signal }: LeaseOptions,
  cancelGrant: AbortSignal | undefined = signal,
): Promise<Lease> {
  pool.leasesEnd?.throwIfAborted();
  const call = cancelGrant ? { signal: cancelGrant } : {};
  const hasNewId = id === undefined || id === 0n;
  const requestedMs = pool.clock.monotonicMs();
  // With a new ID for each attempt, the grant is safe to retry or hedge, because a duplicate lease just expires. With
  // the caller's ID, the second grant would fail.
  const granted = await pool.send(
    (channel, options) => channel.unary(pb.Lease.methods.leaseGrant, { id: id ?? pool.newLeaseId(), ttl }, options),
    hasNewId ? 'read' : 'write',
    call,
  );
  return keptAlive(pool, granted, requestedMs, hasNewId, signal);
}

/** Starts to renew a lease that has been granted. `hasNewId` is false if the caller has chosen its ID. */
export function keptAlive(pool: Pool, granted: pb.LeaseGrantResponse, requestedMs: number, hasNewId: boolean, signal?: AbortSignal): Lease {
  const lost = new AbortController();
  allowManyListeners(lost.signal);
  void keepAlive(pool, granted, requestedMs, lost, signal);
  const sendRevocation = revokerOf(pool, granted, hasNewId);
  const revoke = (): Promise<void> => {
    lost.abort(new ClientError('lost', 'the lease was revoked', { isAnswer: true }));
    return sendRevocation();
  };
  return { id: granted.id, ttl: granted.ttl, signal: lost.signal, revoke, [Symbol.asyncDispose]: revoke };
}

/** Returns a function like `Lease.revoke`, for a lease that nothing renews. */
export function revokerOf(pool: Pool, { id, ttl }: pb.LeaseGrantRequest, hasNewId: boolean): () => Promise<void> {
  // A revocation is idempotent, so it is sent as a 'read', which may be retried and hedged.
  const request = (): Promise<unknown> => pool.call(pb.Lease.methods.leaseRevoke, { id }, 'read');
  let retrying: Promise<unknown> | undefined;
  return async () => {
    try {
      await request();
    } catch (error) {
      // The lease is already gone: it expired, or an earlier attempt on another member revoked it.
      if (error instanceof ClientError && error.status === 'not-found') return;
      const limits = { signal: pool.closed, deadlineMs: pool.clock.monotonicMs() + ttl * 1000 };
      const shouldRetry = (failure: unknown): boolean => classifyFailure(failure) !== 'permanent';
      // Keep trying in the background, unless the caller chose the ID. Such an ID may be granted again, and a late request would then
      // revoke the new lease.
      if (hasNewId) retrying ??= retryAfter(error, pool, request, { ...limits, shouldRetry }).catch(() => undefined);
      // The renewals have stopped, so the lease ends in any case, and the error must say `maybeApplied`.
      throw error instanceof ClientError ? afterEffect(error) : error;
    }
  };
}

/** Renews the lease until `lost` or `stopSignal` aborts. */
async function keepAlive(
  pool: Pool,
  { id, ttl }: pb.LeaseGrantResponse,
  requestedMs: number,
  lost: AbortController,
  stopSignal: AbortSignal | undefined,
): Promise<void> {
  using linked = new LinkedSignal(lost.signal, stopSignal, pool.closed, pool.leasesEnd);
  const done = linked.signal;
  const nowMs = (): number => pool.clock.monotonicMs();
  const ttlMs = ttl * 1000;
  /** Measured from when the request was sent. That is conservative, because the server starts its countdown later. */
  let expiresMs = requestedMs + ttlMs;
  deadlineChecks.set(lost.signal, () => nowMs() >= expiresMs);
  let waitMs = ttlMs / 3;
  for (;;) {
    await sleep(pool.timers, Math.min(waitMs, Math.max(0, expiresMs - nowMs())), done);
    if (pool.isClosed) lost.abort(new ClientError('lost', 'the client was closed, so the lease is no longer renewed'));
    if (pool.leasesEnd?.aborted === true) lost.abort(new ClientError('lost', messageOf(pool.leasesEnd.reason)));
    if (done.aborted) return;
    const startedMs = nowMs();
    if (startedMs >= expiresMs) return lost.abort(new ClientError('lost', `no server renewed the lease within its TTL of ${ttl} s`));
    // Each attempt gets half of the remaining TTL, so a hung member leaves time to try another.
    const newTtl = await renewInBatch(pool, id, (expiresMs - startedMs) / 2).catch(() => undefined);
    if (newTtl === 0) return lost.abort(new ClientError('lost', 'the lease has expired or was revoked'));
    if (newTtl !== undefined) expiresMs = startedMs + newTtl * 1000;
    waitMs = newTtl === undefined ? RETRY_MS : (newTtl * 1000) / 3;
  }
}
