// Grants a lease and creates its first key with one disk sync, for a lock or a semaphore slot.
//
// The key's request names the lease, so it normally waits for the grant. A client that picks its own lease IDs, and whose sole
// member is in this process, sends both at once. They are still two commands, and nothing relies on their order: the member
// refuses a key whose lease does not exist. If either fails, the other is taken back, and the caller goes the ordinary way,
// which retries or reports the failure.
//
// An ID is never used again, although that would leave fewer deleted keys for the next lock to step over. A late revocation,
// such as an operator's, would hit the next holder.
import { isCreatedAt, etcdserverpb as pb, put, remove } from '@distrokv/proto';
import { ClientError } from './errors.ts';
import { DEFAULT_TTL_SECONDS, type Lease, keptAlive, revokerOf } from './lease.ts';
import type { Pool } from './pool.ts';

/** @internal */
export interface LeaseWithKey {
  readonly lease: Lease;
  /** The create revision of the key, or undefined if the key existed and was left alone. */
  readonly revision: number | undefined;
}

/** Resolves to undefined if the caller must grant the lease by itself. It never rejects. */
export async function grantWithKey(
  pool: Pool,
  keyOf: (id: bigint) => Uint8Array,
  value: Uint8Array,
  ttl: number = DEFAULT_TTL_SECONDS,
): Promise<LeaseWithKey | undefined> {
  // `canLoseResponses` is false only for a sole member in this process. The new ID is 0 if the client leaves IDs to the server.
  const id = pool.canLoseResponses || pool.leasesEnd?.aborted === true ? 0n : pool.newLeaseId();
  if (id === 0n) return undefined;
  const key = keyOf(id);
  const ifCreatedAt = (revision: number, operation: pb.RequestOp): Promise<pb.TxnResponse> =>
    pool.call(pb.KV.methods.txn, { compare: [isCreatedAt(key, revision)], success: [operation], failure: [] }, 'write');

  const requestedMs = pool.clock.monotonicMs();
  const granting = pool.call(pb.Lease.methods.leaseGrant, { id, ttl }, 'write');
  const [grant, write] = await Promise.allSettled([granting, ifCreatedAt(0, put(key, value, id))]);
  const revision = write.status === 'fulfilled' && write.value.succeeded ? write.value.header?.revision : undefined;
  // Nothing has renewed the lease so far, so it may have expired behind a stalled disk.
  const isInTime = grant.status === 'fulfilled' && pool.clock.monotonicMs() < requestedMs + grant.value.ttl * 1000;
  if (isInTime && write.status === 'fulfilled') return { lease: keptAlive(pool, grant.value, requestedMs, true), revision };

  const isRefused = grant.status === 'rejected' && grant.reason instanceof ClientError && !grant.reason.maybeApplied;
  // If the lease may have been granted, revoking it also deletes the key. If the revocation fails, the lease expires.
  if (!isRefused) await revokerOf(pool, { id, ttl }, true)().catch(() => undefined);
  // The grant was refused but the key was created, so it is attached to another client's lease with this ID, and must be deleted.
  else if (revision !== undefined) await ifCreatedAt(revision, remove(key)).catch(() => undefined);
  return undefined;
}
