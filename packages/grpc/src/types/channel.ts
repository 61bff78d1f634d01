// The interfaces and options of a client's channels and calls, independent of the transport.
import type { ClientTls, Env } from '@distrokv/env';
import type { ConnectionOptions } from '@distrokv/http2';
import type { Method } from '@distrokv/proto';
import type { Metadata, MetadataInit } from '../wire/metadata.ts';

export interface CallOptions {
  readonly signal?: AbortSignal;
  /**
   * The call fails with `deadline-exceeded` after this time.
   *
   * @defaultValue No deadline.
   */
  readonly timeoutMs?: number;
  readonly metadata?: MetadataInit;
  /**
   * Whether to wait for a connection instead of failing with `unavailable` when no endpoint is reachable.
   *
   * @defaultValue false
   */
  readonly waitForReady?: boolean;
  /**
   * Whether a call that the server has refused fails with `unavailable` and `wasRefused`, instead of being sent again on
   * this channel. It suits a caller that has another server to try.
   *
   * @defaultValue false
   */
  readonly failsIfRefused?: boolean;
  /**
   * Whether a burst of such unary calls may be written in several batches, so that the server starts before the last call
   * is made. It suits reads. Writes that arrive together share a sync, and so cost less in one batch.
   *
   * @defaultValue false
   */
  readonly splitsBurst?: boolean;
  /**
   * Enables zero-copy sends on a stream. Large byte fields are not copied, so the caller must not modify them until
   * they have been written.
   *
   * @defaultValue false
   */
  readonly sendsLasting?: boolean;
  /** Called with the metadata of the response headers. */
  readonly onMetadata?: (metadata: Metadata) => void;
  /** Called with the metadata of the trailers. */
  readonly onTrailers?: (metadata: Metadata) => void;
}

/** The client's handle of a streaming call. */
export interface ClientStream<Request, Response> {
  /** See {@link ServerStream.send}. */
  send(request: Request): boolean;
  /** Like {@link ServerStream.writable}, but rejects with the call's status if it has failed. */
  writable(): Promise<void>;
  /** Half-closes the call, which tells the server that no more requests will follow. */
  finish(): void;
  /** The server's messages. Iteration ends on status OK, and throws GrpcError on any other status. */
  readonly responses: AsyncIterable<Response>;
  cancel(): void;
}

/** A client's handle to a server. It manages the connection and makes calls. */
export interface Channel {
  /** The address as "host:port", or several addresses separated by commas. */
  readonly target: string;
  /**
   * Makes a unary call.
   *
   * @throws GrpcError with the call's status if that is not OK.
   */
  unary<Request, Response>(method: Method<Request, Response, 'unary'>, request: Request, options?: CallOptions): Promise<Response>;
  stream<Request, Response>(
    method: Method<Request, Response, 'bidi-stream' | 'client-stream' | 'server-stream'>,
    options?: CallOptions,
  ): ClientStream<Request, Response>;
  /**
   * Whether a call would be sent immediately: there is a connection with stream capacity, and no liveness probe is
   * pending (see `doubt`).
   */
  readonly isReady: boolean;
  /**
   * Changes whenever new calls stop using a connection, so that what a caller has learned about the server can expire. It
   * is absent if the channel has no connections.
   */
  readonly generation?: number | undefined;
  /** Whether the attempt to connect is waiting for the lookup of a host name. */
  readonly isLookingUp?: boolean;
  /** When the server last returned flow-control credit, on the monotonic clock. It does so while it reads a long request. */
  readonly creditedMs?: number;
  /**
   * Connects if necessary, and resolves once `isReady` is true.
   *
   * @throws GrpcError `unavailable`, with `neverSent` set, if no endpoint is reachable.
   */
  ready(): Promise<void>;
  /**
   * Probes the server with a PING, typically after a call got no response. `isReady` is false until the server
   * acknowledges it or a new connection is made. Calls made in the meantime are still sent. If the PING is
   * overdue while a caller waits for `ready`, the channel makes a new connection.
   */
  doubt(): void;
  /** Closes the channel. Calls in flight fail with `cancelled`, and later calls with `unavailable`. */
  close(): void;
}

export interface ChannelOptions {
  /**
   * The source of sockets, time and randomness.
   *
   * @defaultValue The Node.js environment.
   */
  readonly env?: Env;
  /**
   * The size limit of a response message. A larger one fails with `resource-exhausted`.
   *
   * @defaultValue 2^31 - 1
   */
  readonly maxReceiveBytes?: number;
  /**
   * The maximum backoff between connection attempts, before jitter.
   *
   * @defaultValue 1000
   */
  readonly maxReconnectMs?: number;
  /**
   * The timeout of one connection attempt, including the TLS and HTTP/2 handshakes.
   *
   * @defaultValue 5000
   */
  readonly connectTimeoutMs?: number;
  readonly tls?: Omit<ClientTls, 'protocols'>;
  /**
   * The value of the `:authority` header.
   *
   * @defaultValue The target, or "localhost" for a Unix socket.
   */
  readonly authority?: string;
  /**
   * The `user-agent` header, for tests that stand in for another client.
   *
   * @internal
   */
  readonly userAgent?: string;
  readonly http2?: ConnectionOptions;
}
