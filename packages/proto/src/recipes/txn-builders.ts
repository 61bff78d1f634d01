// Builders for the comparisons and operations of etcd transactions.
import * as pb from '../generated/rpc.ts';

export function isCreatedAt(key: Uint8Array, revision: number): pb.Compare {
  return pb.Compare.create({
    key,
    result: pb.CompareResult.EQUAL,
    target: pb.CompareTarget.CREATE,
    targetUnion: { case: 'createRevision', value: revision },
  });
}

/** A revision of 0 requires that the key does not exist. */
export function isModifiedAt(key: Uint8Array, revision: number): pb.Compare {
  return pb.Compare.create({
    key,
    result: pb.CompareResult.EQUAL,
    target: pb.CompareTarget.MOD,
    targetUnion: { case: 'modRevision', value: revision },
  });
}

export function put(key: Uint8Array, value: Uint8Array, lease = 0n): pb.RequestOp {
  return { request: { case: 'requestPut', value: pb.PutRequest.create({ key, value, lease }) } };
}

export function get(key: Uint8Array): pb.RequestOp {
  return { request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } };
}

export function remove(key: Uint8Array): pb.RequestOp {
  return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key }) } };
}

/** Returns the key-value pair that a `get` operation found, if any. */
export function firstKeyValue(response: pb.ResponseOp | undefined): pb.RangeResponse['kvs'][number] | undefined {
  return response?.response?.case === 'responseRange' ? response.response.value.kvs[0] : undefined;
}
