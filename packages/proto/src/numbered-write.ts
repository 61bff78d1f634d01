// A client numbers a write (`WriteId`) so that it is applied at most once, and so that it can ask for the outcome if the response is
// lost. The number names a write session, one of the session's slots, and a sequence number in that slot.
//
// A write carries its number as protobuf field 2047, in front of an otherwise ordinary request. The request thus keeps its method and
// its fast path. Metadata would do as well, but headers that differ in each call cannot be cached.
//
// A write that is sent without waiting for the one before it is *pipelined*, and has a place in their order. The place follows the
// number in the same field, so that a member which does not know places rejects the write, instead of ignoring its place.
import { VarintReader, varintLength, writeVarint } from '@distrokv/base';
import { ProtoError } from './errors.ts';
import type { WriteId } from './generated/keys.ts';
import type { TxnRequest } from './generated/rpc.ts';
import type { MessageType, Method } from './message.ts';
import { REFUSAL_MARKERS } from './refusals.ts';

/** The number of writes that a session can have in flight. */
export const SESSION_SLOTS = 4096;
/** The field starts with two bytes of tag, which are the varint for field 2047 with a length prefix, and one byte of length. */
const [TAG_LOW, TAG_HIGH, HEAD_BYTES] = [0xfa, 0x7f, 3];

/** Where a write stands among those that must be applied in order. */
export interface PipelinePlace {
  /** A random ID. */
  readonly pipeline: number;
  /** It counts from 0. */
  readonly position: number;
}

export class NumberedWrite<Request = unknown> {
  /** Its session is 0 if the write has only a place. */
  readonly id: WriteId;
  readonly request: Request;
  readonly place: PipelinePlace | undefined;

  constructor(id: WriteId, request: Request, place?: PipelinePlace) {
    this.id = id;
    this.request = request;
    this.place = place;
  }
}

/**
 * Tests whether the field reaches a member that knows it. It is an empty transaction whose field 2047 is empty. Such a member answers
 * that the transaction has failed, which an empty transaction otherwise never does.
 */
export const NUMBER_PROBE: NumberedWrite<TxnRequest> = new NumberedWrite(
  { session: 0, slot: 0, sequence: 0 },
  { compare: [], success: [], failure: [] },
);

export function writeIdLength({ session, slot, sequence }: WriteId): number {
  return varintLength(session) + varintLength(slot) + varintLength(sequence);
}

/** Returns the offset after the ID. */
export function encodeWriteId(into: Uint8Array, at: number, { session, slot, sequence }: WriteId): number {
  return writeVarint(into, writeVarint(into, writeVarint(into, at, session), slot), sequence);
}

export function decodeWriteId(reader: VarintReader): WriteId {
  return { session: reader.varint(), slot: reader.varint(), sequence: reader.varint() };
}

/** Extends a decoder to requests that may have a number. */
export function acceptingNumbers<Q>(decode: MessageType<Q>['decode']): MessageType<Q | NumberedWrite<Q>>['decode'] {
  return (bytes, ownsBytes) => {
    if (bytes[0] !== TAG_LOW || bytes[1] !== TAG_HIGH) return decode(bytes, ownsBytes);
    if (bytes[2] === 0 && bytes.length === HEAD_BYTES)
      return new NumberedWrite(NUMBER_PROBE.id, decode(bytes.subarray(HEAD_BYTES), ownsBytes));
    const reader = new VarintReader(bytes, HEAD_BYTES);
    const id = decodeWriteId(reader);
    // `bytes[2]` is the field's length. If the number has not used all of it, a place follows.
    const place = reader.at - HEAD_BYTES === bytes[2] ? undefined : { pipeline: reader.varint(), position: reader.varint() };
    if (!reader.ok || reader.at - HEAD_BYTES !== bytes[2]) throw new ProtoError('malformed', REFUSAL_MARKERS['malformed-number']);
    return new NumberedWrite(id, decode(bytes.subarray(reader.at), ownsBytes), place);
  };
}

/** Returns the same method, for requests that may have a number. */
export function withNumbers<Q, A>(method: Method<Q, A, 'unary'>): Method<Q | NumberedWrite<Q>, A, 'unary'> {
  const plain = method.request;
  const request: MessageType<Q | NumberedWrite<Q>> = {
    typeName: plain.typeName,
    create: (fields) => plain.create(fields as Partial<Q>),
    decode: acceptingNumbers((bytes, ownsBytes) => plain.decode(bytes, ownsBytes)),
    encode(write, headroom = 0, allocate, rest) {
      if (!(write instanceof NumberedWrite)) return plain.encode(write, headroom, allocate, rest);
      const { id, place } = write;
      const placeLength = place === undefined ? 0 : varintLength(place.pipeline) + varintLength(place.position);
      const length = id === NUMBER_PROBE.id ? 0 : writeIdLength(id) + placeLength;
      const bytes = plain.encode(write.request, headroom + HEAD_BYTES + length, allocate, rest);
      bytes[headroom] = TAG_LOW;
      bytes[headroom + 1] = TAG_HIGH;
      bytes[headroom + 2] = length;
      if (length === 0) return bytes;
      const at = encodeWriteId(bytes, headroom + HEAD_BYTES, id);
      if (place !== undefined) writeVarint(bytes, writeVarint(bytes, at, place.pipeline), place.position);
      return bytes;
    },
  };
  return { ...method, request };
}
