// Encodes large responses in steps. Encoding a million keys takes 200 ms, which is too long to block the event loop.
import { type Encoded, EncodedMessage } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';
import { MessageParts, etcdserverpb as pb, type mvccpb } from '@distrokv/proto';

/** A response within these limits is encoded in one step, which takes a millisecond or two. */
const SMALL = { items: 4096, bytes: 4 << 20 } as const;
const PART = { items: 512, bytes: 1 << 20 } as const;

/** The results of a range or the previous values of a delete, which make up the bulk of a large response. */
type KeyValues = readonly mvccpb.KeyValue[];

export function* encodeDeleteRange(response: pb.DeleteRangeResponse): Steps<pb.DeleteRangeResponse | Encoded> {
  return isSmall(response.prevKvs) ? response : yield* concatParts(yield* partsOfDeleteRange(response));
}

/** Encodes a response for which `isLargeTxn` is true. */
export function* encodeTxn(response: pb.TxnResponse): Steps<Encoded> {
  return yield* concatParts(yield* partsOfTxn(response));
}

export function* encodeLeaseList(header: pb.ResponseHeader, ids: readonly bigint[]): Steps<pb.LeaseLeasesResponse | Encoded> {
  if (ids.length <= SMALL.items) return { header, leases: ids.map((id) => ({ id })) };
  const parts = new MessageParts(pb.LeaseLeasesResponse);
  parts.add({ header });
  for (let from = 0; from < ids.length; from += PART.items) {
    parts.add({ leases: ids.slice(from, from + PART.items).map((id) => ({ id })) });
    yield;
  }
  return yield* concatParts(parts);
}

function* partsOfRange({ header, kvs, more, count }: pb.RangeResponse): Steps<MessageParts<pb.RangeResponse>> {
  const parts = new MessageParts(pb.RangeResponse);
  parts.add({ header });
  yield* inChunks(kvs, (chunk) => parts.add({ kvs: chunk }));
  parts.add({ more, count });
  return parts;
}

function* partsOfDeleteRange({ header, deleted, prevKvs }: pb.DeleteRangeResponse): Steps<MessageParts<pb.DeleteRangeResponse>> {
  const parts = new MessageParts(pb.DeleteRangeResponse);
  parts.add({ header, deleted });
  yield* inChunks(prevKvs, (chunk) => parts.add({ prevKvs: chunk }));
  return parts;
}

function* partsOfTxn({ header, succeeded, responses }: pb.TxnResponse): Steps<MessageParts<pb.TxnResponse>> {
  const parts = new MessageParts(pb.TxnResponse);
  parts.add({ header, succeeded });
  for (const op of responses) {
    const { response } = op;
    const nested = new MessageParts(pb.ResponseOp);
    if (response?.case === 'responseRange') nested.addMessage(response.case, yield* partsOfRange(response.value));
    else if (response?.case === 'responseDeleteRange') nested.addMessage(response.case, yield* partsOfDeleteRange(response.value));
    else if (response?.case === 'responseTxn') nested.addMessage(response.case, yield* partsOfTxn(response.value));
    if (nested.byteLength > 0) parts.addMessage('responses', nested);
    else parts.add({ responses: [op] });
    yield;
  }
  return parts;
}

function* inChunks(kvs: KeyValues, add: (chunk: mvccpb.KeyValue[]) => void): Steps<void> {
  for (let from = 0; from < kvs.length;) {
    let to = from;
    for (let bytes = 0; to < kvs.length && to - from < PART.items && bytes < PART.bytes; to++) bytes += bytesOf(kvs[to]);
    add(kvs.slice(from, to));
    from = to;
    yield;
  }
}

function* concatParts({ chunks, byteLength }: Pick<MessageParts<unknown>, 'chunks' | 'byteLength'>): Steps<EncodedMessage> {
  const message = new EncodedMessage(byteLength);
  for (const chunk of chunks) {
    message.add(chunk);
    yield;
  }
  return message;
}

/**
 * Returns whether the responses in a transaction are large in total. A transaction can have a hundred that are each
 * just below the limit.
 */
export function isLargeTxn(response: pb.TxnResponse): boolean {
  return txnEncodingCost(response) > SMALL.bytes;
}

/** Returns the total `encodingCost` of a transaction, including nested ones. */
export function txnEncodingCost({ responses }: pb.TxnResponse): number {
  let cost = 0;
  for (const { response } of responses) {
    if (response?.case === 'responseRange') cost += encodingCost(response.value.kvs);
    else if (response?.case === 'responseDeleteRange') cost += encodingCost(response.value.prevKvs);
    else if (response?.case === 'responsePut') cost += bytesOf(response.value.prevKv);
    else if (response?.case === 'responseTxn') cost += txnEncodingCost(response.value);
  }
  return cost;
}

/** Returns whether the generated encoder can encode the pairs in one step. */
export function isSmall(kvs: KeyValues): boolean {
  return encodingCost(kvs) <= SMALL.bytes;
}

/**
 * Estimates the cost of encoding, in bytes. Pairs are charged at least 1 KiB each on average, for their fixed overhead.
 */
export function encodingCost(kvs: KeyValues): number {
  // Summing a million pairs would itself block the event loop.
  if (kvs.length > SMALL.items) return Infinity;
  let bytes = 0;
  for (const kv of kvs) bytes += bytesOf(kv);
  return Math.max((kvs.length * SMALL.bytes) / SMALL.items, bytes);
}

function bytesOf(kv: mvccpb.KeyValue | undefined): number {
  return kv === undefined ? 0 : kv.key.length + kv.value.length;
}
