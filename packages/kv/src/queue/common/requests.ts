// Requests that the worker and the other parts of a queue share.
import { EMPTY } from '@distrokv/base';
import type { Client, Lease, etcdserverpb } from '@distrokv/client';
import { type KeyRange, type QueueSwap } from '@distrokv/queue-store';
import { retryTransient } from '../../requests/retry.ts';
import { put, removeRange } from '../../requests/txn-builders.ts';
import { KvError, isLeaseGone } from '../../errors/errors.ts';
import type { Call } from '../../api/call.ts';
import type { Session } from '../../session/session.ts';
import { type Condition, createdAt, unchanged } from '../../spaces/commit.ts';

type RangeOptions = NonNullable<Parameters<Client['get']>[1]>;

/** Reads a range with the caller's policy for retries and cancellation. */
export type ReadRange = (range: KeyRange, options?: RangeOptions) => Promise<etcdserverpb.RangeResponse>;

/** A change of a job, which is valid while its conditions hold. It is committed alone or as part of a transaction. */
export interface Plan {
  readonly conditions: readonly Condition[];
  readonly changes: readonly etcdserverpb.RequestOp[];
}

export function planOf({ expected, changes, claim }: QueueSwap): Plan {
  return {
    conditions: [unchanged(expected.key, expected.modRevision), ...(claim ? [createdAt(claim.key, claim.createRevision)] : [])],
    changes: changes.map(({ key, rangeEnd = EMPTY, value, lease }) => (value ? put(key, value, lease) : removeRange({ key, rangeEnd }))),
  };
}

/** Resolves to whether the conditions held. */
export async function applyPlan(session: Session, { conditions, changes }: Plan, options: Call): Promise<boolean> {
  const txn = { compare: conditions.map(({ compare }) => compare), success: [...changes] };
  return (await session.write(options, (call) => session.client.txn(txn, call))).succeeded;
}

/** Like `retryTransient`, for a request that is pointless without `lease`. Resolves to undefined once that has ended. */
export async function retryOnLease<A>(
  session: Session,
  lease: Lease,
  stopping: AbortSignal,
  request: () => Promise<A>,
): Promise<A | undefined> {
  try {
    return await retryTransient(session, lease.signal, request, stopping);
  } catch (error) {
    // The server may know that the lease has ended before a renewal reveals it.
    if (isLeaseGone(error)) await lease.revoke().catch(() => undefined);
    if (!lease.signal.aborted) throw error;
    return undefined;
  }
}

export function isTooLargeError(error: unknown): boolean {
  return error instanceof KvError && error.code === 'too-large';
}

/** Handlers often wrap errors. The depth is limited because causes can form a cycle. */
export function isCausedByClose(session: Session, error: unknown, depth = 8): boolean {
  if (!session.closing.aborted) return false;
  if (error instanceof KvError && error.code === 'closed') return true;
  return depth > 0 && error instanceof Error && isCausedByClose(session, error.cause, depth - 1);
}
