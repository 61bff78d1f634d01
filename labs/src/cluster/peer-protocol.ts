// The gRPC service between the members. The reader designs the messages, so they have no protobuf schema, and travel in
// the format of `structuredClone`, which takes all data that chapter 14 allows.
import { Deserializer, Serializer } from 'node:v8';
import type { MessageType, Method } from '@distrokv/proto';
import type { Call } from '../service/interface.ts';

/** Unlike `v8.serialize`, this gives each typed array its own buffer back, as the checks do. */
export function serialize(value: unknown): Buffer {
  const serializer = new Serializer();
  serializer.writeHeader();
  serializer.writeValue(value);
  return serializer.releaseBuffer();
}

export function deserialize(bytes: Uint8Array): unknown {
  const deserializer = new Deserializer(bytes);
  deserializer.readHeader();
  return deserializer.readValue();
}

const cloned = <T>(): MessageType<T> => ({
  typeName: 'lab.Value',
  create: (fields) => fields as T,
  encode: (message, headroom = 0) => Buffer.concat([Buffer.alloc(headroom), serialize(message)]),
  decode: (bytes) => deserialize(bytes) as T,
});

interface PeerMethods {
  /** Delivers a message of Raft. */
  readonly send: Method<{ from: number; message: unknown }, object, 'unary'>;
  /** Gives a client's call to the service. It fails with `unavailable` on a member that does not lead. */
  readonly call: Method<Call, { result: string | null }, 'unary'>;
}

export const PEER: { readonly typeName: string; readonly methods: PeerMethods } = {
  typeName: 'lab.Peer',
  methods: {
    send: { path: '/lab.Peer/Send', kind: 'unary', request: cloned(), response: cloned() },
    call: { path: '/lab.Peer/Call', kind: 'unary', request: cloned(), response: cloned() },
  },
};
