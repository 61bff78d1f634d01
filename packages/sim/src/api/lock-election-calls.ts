// The KV calls that underlie the Lock and Election services, following etcd's clientv3/concurrency package.
//
// Each name has a wait queue of keys, `name/` followed by the lease ID in hexadecimal. The key with the lowest create
// revision owns the lock or leads the election. Calls that a service makes on a client's behalf are recognized by their
// shape.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Call, textOf } from './calls.ts';

/** These key prefixes, and the lease IDs from FIRST_LOCK_LEASE up, are reserved for lock and election clients. */
export const LOCK_NAMES = ['m', 'mm'] as const;
export const FIRST_LOCK_LEASE = 1000n;

export function waiterKey(name: string, lease: bigint): Uint8Array {
  return utf8(`${name}/${lease.toString(16)}`);
}

function ifCreatedAt(key: Uint8Array, createRevision: number): pb.Compare {
  const { EQUAL } = pb.CompareResult;
  const targetUnion = { case: 'createRevision', value: createRevision } as const;
  return pb.Compare.create({ key, result: EQUAL, target: pb.CompareTarget.CREATE, targetUnion });
}

export function enqueueCall(name: string, lease: bigint, value: Uint8Array): Call & { readonly kind: 'txn' } {
  const key = waiterKey(name, lease);
  const put = { case: 'requestPut', value: pb.PutRequest.create({ key, value, lease }) } as const;
  const get = { case: 'requestRange', value: pb.RangeRequest.create({ key }) } as const;
  return { kind: 'txn', request: { compare: [ifCreatedAt(key, 0)], success: [{ request: put }], failure: [{ request: get }] } };
}

/** Of the calls in this file, only that of `enqueueCall` has a failure branch. */
export function isEnqueueCall(call: Call): boolean {
  return call.kind === 'txn' && call.request.failure.length > 0;
}

export function proclaimCall(
  { key, rev, lease }: Pick<pb.PutRequest, 'key' | 'lease'> & { readonly rev: number },
  value: Uint8Array,
): Call {
  const put = { case: 'requestPut', value: pb.PutRequest.create({ key, value, lease }) } as const;
  return { kind: 'txn', request: { compare: [ifCreatedAt(key, rev)], success: [{ request: put }], failure: [] } };
}

export function resignCall(key: Uint8Array, createRevision: number): Call {
  const del = { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key }) } as const;
  return { kind: 'txn', request: { compare: [ifCreatedAt(key, createRevision)], success: [{ request: del }], failure: [] } };
}

/** Builds the range request that returns the first key of a wait queue. */
export function firstWaiterCall(name: string): Call & { readonly kind: 'range' } {
  const { CREATE } = pb.SortTarget;
  const range = { key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`), limit: 1, sortTarget: CREATE, sortOrder: pb.SortOrder.ASCEND };
  return { kind: 'range', request: pb.RangeRequest.create(range) };
}

/**
 * Returns whether a call could have been issued by the Lock or Election service, in which case no client request needs
 * to match it. The services renew their waiters' leases, and update or delete a waiter's key if its create revision is
 * unchanged.
 */
export function isIssuedByService(call: Call): boolean {
  if (call.kind === 'lease-keep-alive') return call.request.id >= FIRST_LOCK_LEASE;
  if (call.kind !== 'txn') return false;
  const { compare, success, failure } = call.request;
  const [only, ...others] = compare;
  const [op, ...ops] = success;
  if (!only || others.length + ops.length + failure.length > 0 || only.target !== pb.CompareTarget.CREATE) return false;
  const isWaiterKey = LOCK_NAMES.some((name) => textOf(only.key).startsWith(`${name}/`));
  const changed = op?.request?.case === 'requestDeleteRange' || op?.request?.case === 'requestPut' ? op.request.value : undefined;
  const isSingleKey = op?.request?.case !== 'requestDeleteRange' || op.request.value.rangeEnd.length === 0;
  return isWaiterKey && isSingleKey && changed !== undefined && textOf(changed.key) === textOf(only.key);
}
