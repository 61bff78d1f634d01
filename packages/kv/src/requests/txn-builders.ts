// Builders for the comparisons and operations of etcd transactions, and a helper that waits for keys to change.
import { type Client, ClientError, type WatchOptions, type etcdserverpb } from '@distrokv/client';
import { etcdserverpb as pb, isCreatedAt } from '@distrokv/proto';
import { type KeyRange } from '@distrokv/queue-store';
import { asKvError } from '../errors/errors.ts';

export { firstKeyValue, get, isCreatedAt, put, remove } from '@distrokv/proto';

export function isAbsent(key: Uint8Array): etcdserverpb.Compare {
  return isCreatedAt(key, 0);
}

export function isPresent(key: Uint8Array): etcdserverpb.Compare {
  return pb.Compare.create({ ...isCreatedAt(key, 0), result: pb.CompareResult.GREATER });
}

/** It is false for a key that is absent. */
export function hasValue(key: Uint8Array, value: Uint8Array): etcdserverpb.Compare {
  return pb.Compare.create({ key, result: pb.CompareResult.EQUAL, target: pb.CompareTarget.VALUE, targetUnion: { case: 'value', value } });
}

export function getRange(request: Partial<etcdserverpb.RangeRequest>): etcdserverpb.RequestOp {
  return { request: { case: 'requestRange', value: pb.RangeRequest.create(request) } };
}

/** Returns what a `get` or `getRange` operation found. */
export function rangeIn({ response }: Partial<etcdserverpb.ResponseOp> = {}): etcdserverpb.RangeResponse {
  return response?.case === 'responseRange' ? response.value : pb.RangeResponse.create({});
}

export function removeRange({ key, rangeEnd }: KeyRange): etcdserverpb.RequestOp {
  return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key, rangeEnd }) } };
}

/** Returns a nested transaction, which has its own comparisons. */
export function nestedTxn(request: Partial<etcdserverpb.TxnRequest>): etcdserverpb.RequestOp {
  return { request: { case: 'requestTxn', value: pb.TxnRequest.create(request) } };
}

/**
 * Resolves at the first batch of events that `isRelevant` accepts. Also resolves when the signal aborts, or when unseen
 * events have been compacted, so the caller must reread the state.
 */
export async function waitForChange(
  client: Client,
  key: string,
  options: WatchOptions,
  isRelevant: (events: etcdserverpb.WatchResponse['events']) => boolean = () => true,
): Promise<void> {
  try {
    for await (const { events } of client.watch(key, options)) if (events.length > 0 && isRelevant(events)) return;
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'compacted')) throw asKvError(error);
  }
}
