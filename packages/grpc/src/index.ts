// A gRPC client and server, built on the `http2` package.
//
// gRPC is a thin layer over HTTP/2 (see the "gRPC over HTTP/2" specification). Each call is one stream, so a connection
// carries many calls at once:
//
//   client: HEADERS  :method POST, :path /etcdserverpb.KV/Put, content-type, grpc-timeout, metadata
//           DATA     request messages, then END_STREAM (the half-close)
//   server: HEADERS  :status 200, content-type, metadata
//           DATA     response messages
//           HEADERS  the trailers: grpc-status, grpc-message, END_STREAM
//
// Each message is a protobuf with a five-byte prefix, and message boundaries are independent of DATA frames
// (wire/framing.ts). The four kinds of call differ only in how many messages each side may send. The HTTP status is 200
// even for a failed call: the outcome is in the trailers, because a stream can fail after it has sent responses
// (wire/trailers.ts). A call that fails before any response gets a single header block, called Trailers-Only.
//
// Everything else is borrowed from HTTP/2. Cancellation is RST_STREAM, backpressure is flow control, keepalive is PING,
// and graceful shutdown is GOAWAY. A deadline is sent as a relative timeout, so that clocks need not agree, and both
// sides enforce it.
//
// Start reading at server/server.ts and client/channel.ts.
export type * from './types/channel.ts';
export type * from './types/handler.ts';
export type * from './types/server.ts';
export type { MessageMemory } from './wire/buffer-pool.ts';
export type { Metadata, MetadataInit } from './wire/metadata.ts';
export { type ConnectionFailure, GrpcError, StatusCode, type StatusName } from './status.ts';
export { Encoded, EncodedMessage } from './encoded.ts';
export { type ChunkWriter, ChunkedResponse } from './server/chunked-response.ts';
export { createChannel } from './client/channel.ts';
export type { CallSequence } from './client/unary-call.ts';
export type { ClientCounts, EndedCall, MessageObserver, MethodCounts, ObservedCall, ServerCounts } from './server/counts.ts';
export { createServer } from './server/server.ts';
export { addReflection } from './server/reflection.ts';
export { SharedCopies } from './fan-out/shared-copies.ts';
export { FanOut, type FanOutHost } from './fan-out/fan-out.ts';
export { frame as framed } from './wire/framing.ts';
