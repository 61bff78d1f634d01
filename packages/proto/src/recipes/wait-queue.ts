// The wait queue behind locks and elections, for both the client and the server's Lock and Election services.
//
// Each waiter creates the key `NAME/<lease ID>` and attaches it to its lease. Create revisions order the queue, and the
// oldest key holds the lock or is the leader. If a waiter dies, its lease expires, and its key leaves the queue.
//
// A waiter watches only its immediate predecessor, so a release wakes one waiter instead of all of them. The
// predecessor may have given up without ever being first, so the waiter then looks for its predecessor again.
//
// This is the recipe of etcd's `clientv3/concurrency` package, so etcd's clients share the same queue.
import { concatBytes, utf8 } from '@distrokv/base';
import type { KeyValue } from '../generated/kv.ts';
import * as pb from '../generated/rpc.ts';
import { type Contenders, findContender } from './contenders.ts';
import { firstKeyValue, get, isCreatedAt, put } from './txn-builders.ts';

type Txn = (request: pb.TxnRequest) => Promise<pb.TxnResponse>;

export interface Waiter {
  readonly key: Uint8Array;
  readonly lease: bigint;
  /** The create revision of the key. It orders the queue and serves as the fencing token. */
  readonly revision: number;
  /** The header of the transaction that created or found the key. */
  readonly header: pb.ResponseHeader;
  /** The existing key-value pair, if the lease was already in the queue. */
  readonly existing: KeyValue | undefined;
}

/** A waiter's place in the queue. */
export type Place = Pick<Waiter, 'key' | 'revision'>;

/** Returns a transaction that runs `operation` only if the waiter is still in the queue. */
export function ifQueued({ key, revision }: Place, operation: pb.RequestOp): pb.TxnRequest {
  return { compare: [isCreatedAt(key, revision)], success: [operation], failure: [] };
}

export function waiterKeyOf(queue: Contenders, lease: bigint): Uint8Array {
  return concatBytes([queue.key, utf8(lease.toString(16))]);
}

/** Adds a key for `lease` at the end of the queue, or returns the one that it already has. It is idempotent. */
export async function enqueueWaiter(txn: Txn, queue: Contenders, lease: bigint, value: Uint8Array): Promise<Waiter> {
  const key = waiterKeyOf(queue, lease);
  const request = { compare: [isCreatedAt(key, 0)], success: [put(key, value, lease)], failure: [get(key)] };
  const { header = pb.ResponseHeader.create(), responses } = await txn(request);
  const existing = firstKeyValue(responses[0]);
  return { key, lease, revision: existing?.createRevision ?? header.revision, header, existing };
}

/**
 * Resolves to a revision at which the waiter was first, or to undefined if its key has been deleted. `waitForDelete`
 * may resolve early, as it must if the key's events have been compacted.
 */
export async function waitUntilFirst(
  txn: Txn,
  queue: Contenders,
  waiter: Place,
  waitForDelete: (key: Uint8Array, afterRevision: number) => Promise<void>,
): Promise<number | undefined> {
  // After the whole prefix is deleted, no waiter has a predecessor. Each read therefore checks the waiter's own key.
  let queuedAt: number | undefined;
  const read = async (value: pb.RangeRequest): Promise<pb.RangeResponse> => {
    const { header, succeeded, responses } = await txn(ifQueued(waiter, { request: { case: 'requestRange', value } }));
    const range = responses[0]?.response;
    queuedAt = succeeded ? (header?.revision ?? 0) : undefined;
    return pb.RangeResponse.create({ ...(range?.case === 'responseRange' && range.value), header });
  };
  for (;;) {
    const { contender, revision } = await findContender(read, queue, 'newest', waiter.revision - 1);
    if (contender === undefined || queuedAt === undefined) return queuedAt;
    await waitForDelete(contender.key, revision);
  }
}
