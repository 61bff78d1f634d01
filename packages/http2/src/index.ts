// The entry point of `http2`, a sans-I/O HTTP/2 server and client. types.ts documents the API, and connection.ts
// introduces the design.
export type { ClientConnection, Connection, ConnectionHandler, PeerSettings, SharedAbuseLimiter, Stream, StreamReset } from './types.ts';
export type { HeaderList } from './header-list.ts';
export type { ConnectionOptions } from './options.ts';
export { ErrorCode, errorName, isOnlyHandshake, startsLikeHttp2 } from './constants.ts';
export { HeaderBlock } from './header-block.ts';
export { Http2Error, type Http2ErrorCode } from './errors.ts';
export { createClientConnection, createServerConnection } from './connection.ts';
export { framesLength, writeFrames } from './data-frames.ts';
