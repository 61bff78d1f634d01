// Encodes a range response straight into its final buffer. The generated encoder works back to front in a buffer of
// its own, so it would copy each value twice, and it cannot stop between steps.
import { copyRange, varintLength, writeVarint } from '@distrokv/base';
import { EncodedMessage, type MessageMemory } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';
import { etcdserverpb as pb, mvccpb } from '@distrokv/proto';

/** A step handles this many pairs or bytes, whichever comes first. */
const STEP = { items: 512, bytes: 1 << 20 } as const;

/** The tags of `RangeResponse.kvs` and of the fields of `KeyValue`. */
const [KVS, KEY, CREATE_REVISION, MOD_REVISION, VERSION, VALUE] = [0x12, 0x0a, 0x10, 0x18, 0x20, 0x2a];

/**
 * Returns the same bytes as the generated encoder. They come from `memory` if it is given and the message is large.
 * With `tag`, the response is encoded as that field of an enclosing message.
 */
export function* encodeRange({ header, kvs, more, count }: pb.RangeResponse, memory?: MessageMemory, tag?: number): Steps<EncodedMessage> {
  const front = pb.RangeResponse.encode({ header, kvs: [], more: false, count: 0 });
  const back = pb.RangeResponse.encode({ header: undefined, kvs: [], more, count });
  let byteLength = front.length + back.length;
  for (let i = 0; i < kvs.length; i++) {
    byteLength += fieldLength(lengthOf(kvs[i] as mvccpb.KeyValue));
    if ((i + 1) % STEP.items === 0) yield;
  }
  const encoded = new EncodedMessage(tag === undefined ? byteLength : fieldLength(byteLength), memory);
  const into = encoded.message;
  let at = copyRange(front, 0, front.length, into, tag === undefined ? 0 : writeNumber(into, 0, tag, byteLength));
  for (let i = 0, stepStart = 0; i < kvs.length; i++) {
    at = writeKeyValue(into, at, kvs[i] as mvccpb.KeyValue);
    if ((i + 1) % STEP.items !== 0 && at - stepStart < STEP.bytes) continue;
    stepStart = at;
    yield;
  }
  copyRange(back, 0, back.length, into, at);
  return encoded;
}

/** Returns the size of a response without encoding its pairs. */
export function encodedRangeLength({ header, kvs, more, count }: pb.RangeResponse): number {
  let byteLength = pb.RangeResponse.encode({ header, kvs: [], more, count }).length;
  for (const kv of kvs) byteLength += fieldLength(lengthOf(kv));
  return byteLength;
}

/** Returns the length of a response that has only a header. Encoding its two IDs would take as long as the rest of the reply. */
export function headerOnlyLength({ clusterId, memberId, revision, raftTerm }: pb.ResponseHeader): number {
  return fieldLength(idLength(clusterId) + idLength(memberId) + numberLength(revision) + numberLength(raftTerm));
}

/** Returns the size of an ID field: a tag byte and a varint of 7 bits per byte. A random ID nearly always has over 56 bits. */
function idLength(id: bigint): number {
  // From 2^56 the varint has 9 bytes, and from 2^63 it has 10.
  if (id >= 0x100_0000_0000_0000n) return id >= 0x8000_0000_0000_0000n ? 11 : 10;
  return id === 0n ? 0 : 1 + Math.ceil(id.toString(2).length / 7);
}

/** Returns the bytes that a pair adds to an encoded response, if its value has `valueBytes`. */
export function encodedLength(kv: mvccpb.KeyValue, valueBytes: number): number {
  return fieldLength(lengthOf(kv, valueBytes));
}

function lengthOf({ key, createRevision, modRevision, version, value, lease }: mvccpb.KeyValue, valueBytes = value.length): number {
  const numbers = numberLength(createRevision) + numberLength(modRevision) + numberLength(version);
  return fieldLength(key.length) + numbers + fieldLength(valueBytes) + (lease === 0n ? 0 : leaseField(lease).length);
}

function writeKeyValue(into: Uint8Array, at: number, kv: mvccpb.KeyValue): number {
  at = writeNumber(into, at, KVS, lengthOf(kv));
  at = writeBytes(into, at, KEY, kv.key);
  at = writeNumber(into, at, CREATE_REVISION, kv.createRevision);
  at = writeNumber(into, at, MOD_REVISION, kv.modRevision);
  at = writeNumber(into, at, VERSION, kv.version);
  at = writeBytes(into, at, VALUE, kv.value);
  if (kv.lease === 0n) return at;
  const lease = leaseField(kv.lease);
  return copyRange(lease, 0, lease.length, into, at);
}

/** Proto3 omits a field that is zero or empty. */
function numberLength(value: number): number {
  return value === 0 ? 0 : 1 + varintLength(value);
}

function fieldLength(bytes: number): number {
  return numberLength(bytes) + bytes;
}

function writeNumber(into: Uint8Array, at: number, tag: number, value: number): number {
  if (value === 0) return at;
  into[at] = tag;
  return writeVarint(into, at + 1, value);
}

function writeBytes(into: Uint8Array, at: number, tag: number, bytes: Uint8Array): number {
  return copyRange(bytes, 0, bytes.length, into, writeNumber(into, at, tag, bytes.length));
}

/** A lease ID has 64 bits, which is beyond `writeVarint`. */
function leaseField(lease: bigint): Uint8Array {
  return mvccpb.KeyValue.encode(mvccpb.KeyValue.create({ lease }));
}
