// The interface and options of a server, and of the calls that reach it without a connection.
import type { Env, ServerTls, Socket } from '@distrokv/env';
import type { ConnectionOptions, HeaderList } from '@distrokv/http2';
import type { EndedCall, ServerCounts } from '../server/counts.ts';
import type { GrpcError } from '../status.ts';
import type { Channel } from './channel.ts';
import type { CallConnection, Handlers, MessageParts, ServerCall } from './handler.ts';

export interface ServerOptions {
  /**
   * The source of sockets, time and randomness.
   *
   * @defaultValue The Node.js environment.
   */
  readonly env?: Env;
  /**
   * The size limit of a request message. A larger one fails with `resource-exhausted`.
   *
   * @defaultValue 4 MiB
   */
  readonly maxReceiveBytes?: number;
  /**
   * The memory budget for partially received unary requests, across all connections. While it is exceeded, large
   * requests fail with `resource-exhausted`.
   *
   * @defaultValue No limit.
   */
  readonly maxArrivingBytes?: number;
  /**
   * The total size of the unary requests over 256 KiB that are received and handled at a time. Flow control makes further
   * ones wait. Requests that have an `ArrivingBudget` are exempt.
   *
   * @defaultValue No limit.
   */
  readonly maxUploadBytes?: number;
  /**
   * Called when a handler throws anything other than a GrpcError, which the client sees as `unknown` with the error's
   * message. Also called with Http2Error `bad-headers`, once per connection, if the response headers exceed the
   * client's size limit.
   */
  readonly onUnexpectedError?: (error: unknown, path: string) => void;
  /**
   * Whether to record call latency in `MethodCounts.handling`.
   *
   * @defaultValue false
   */
  readonly timeCalls?: boolean;
  /** Called when a unary call ends. */
  readonly onUnaryEnd?: (call: EndedCall) => void;
  /**
   * Whether its connections may use the file descriptors that other servers of the process must leave free.
   *
   * @defaultValue false
   */
  readonly usesReserve?: boolean;
  /** Overrides for the HTTP/2 settings and limits. */
  readonly http2?: ConnectionOptions;
  /** Abuse limits that all connections from one address share. */
  readonly perAddress?: AddressLimits;
  /**
   * Takes over a connection that turns out to be HTTP/1, with the bytes received so far. The callback owns the socket,
   * and must `open` it and eventually close it. Without this option, such connections are closed.
   */
  readonly onHttp1?: (socket: Socket, received: Uint8Array) => void;
  /**
   * Handles HTTP/2 requests that have neither the path of a method nor a gRPC content type. Without this option, they
   * get status 415.
   */
  readonly onHttp2?: (exchange: HttpExchange) => void;
  /**
   * Called when a connection is closed because of the client, such as for a protocol violation or a failed handshake.
   */
  readonly onBadConnection?: (peer: string, error: Error) => void;
}

/** A plain HTTP/2 request and its response. */
export interface HttpExchange {
  /** The client's address, such as "127.0.0.1:53124". */
  readonly peer: string;
  /** The request headers, with the pseudo-headers first. */
  readonly headers: HeaderList;
  /** Aborts when the client resets the stream or disconnects. */
  readonly signal: AbortSignal;
  /**
   * Reads the whole request body. Call it at most once.
   *
   * @throws RangeError if the body exceeds `maxBytes`.
   * @throws GrpcError `cancelled` if the client resets the stream or disconnects.
   */
  body(maxBytes: number): Promise<Uint8Array>;
  /**
   * Streams the request body under flow control, as an alternative to `body`.
   *
   * @throws GrpcError `cancelled` if the client resets the stream or disconnects.
   */
  chunks(): AsyncIterable<Uint8Array>;
  /**
   * Sends the response headers, which must start with `:status`.
   *
   * @throws Http2Error `bad-headers` if they are invalid or too large.
   */
  respond(headers: HeaderList, endStream: boolean): void;
  /** Sends a chunk of the response body. If it returns false, await `writable()` before sending more. */
  send(bytes: Uint8Array, endStream: boolean): boolean;
  /** See {@link ServerStream.writable}. */
  writable(): Promise<void>;
  /** Resets the stream, for a response that has started and cannot be completed. */
  abort(): void;
}

/**
 * Limits shared by all connections from one IPv4 address or IPv6 /64, in addition to the per-connection limits.
 *
 * Unproductive frames, which cost the server work without making progress (see `nuisanceBurst` in `http2`), are charged
 * to a token bucket. From the time that it is half empty until it has refilled completely, the address is throttled:
 * new connections are queued for admission and start with few tokens. Well-behaved clients stay far below the defaults,
 * unless about 1000 of them share an address and each cancels a call every second.
 */
export interface AddressLimits {
  /**
   * The capacity of the token bucket, in unproductive frames.
   *
   * @defaultValue 10,000
   */
  readonly nuisanceBurst?: number;
  /**
   * The rate at which the token bucket refills.
   *
   * @defaultValue 1000
   */
  readonly nuisancePerSecond?: number;
  /**
   * The allowance of cancelled or refused calls that are not charged to the token bucket. They are processed in slices,
   * so that other addresses are served in between. A throttled address has no such allowance.
   *
   * @defaultValue 100,000
   */
  readonly cancellationBurst?: number;
  /**
   * The rate at which the cancellation allowance refills.
   *
   * @defaultValue 5000
   */
  readonly cancellationsPerSecond?: number;
  /**
   * The rate at which connections are admitted while the address is throttled.
   *
   * @defaultValue 100
   */
  readonly connectionsPerSecond?: number;
  /**
   * The length limit of the admission queue. Further connections are closed.
   *
   * @defaultValue 1000
   */
  readonly maxWaiting?: number;
}

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
  /** Lets several listeners share the port (SO_REUSEPORT). See `ListenOptions` in `env`. */
  readonly reusePort?: boolean;
  readonly tls?: ListenTls;
  /** Accepts plaintext connections on a TLS port too. See `ListenOptions` in `env`. */
  readonly plainToo?: boolean;
}

export type ListenTls = Omit<ServerTls, 'protocols'>;

export interface Listening {
  readonly port: number;
  /**
   * Replaces the certificate for new connections, without affecting existing ones. The listener must have been started
   * with TLS.
   */
  setTls(tls: ListenTls): void;
}

/** A gRPC server, as returned by `createServer`. */
export interface Server {
  addService<S extends { readonly typeName: string; readonly methods: object }>(service: S, handlers: Handlers<S>): void;
  /** The fully qualified names of the registered services, sorted. */
  readonly services: readonly string[];
  /**
   * Starts listening on an IP address or on `localhost`, which means 127.0.0.1. Port 0 picks a free port. Call it once
   * for each address to listen on.
   *
   * @throws GrpcError `unavailable` if the address is in use or not local, `permission-denied` if binding is not
   * allowed, or `failed-precondition` if the server is closed. The message names the address.
   */
  listen(address: ListenAddress): Promise<Listening>;
  /**
   * Calls `hold` with the address of each new HTTP/2 connection, and leaves its preface unanswered until the returned promise, if any,
   * resolves. A gRPC client sends no calls on such a connection. A client that sends a request anyway, as browsers and
   * probes do, is answered at once. A connection that is held for 10 s is closed.
   */
  holdConnections(hold: (peer: string) => ConnectionHold | undefined): void;
  /** Calls `budgetFor` for each unary request that arrives in pieces. Its result applies in addition to `maxArrivingBytes`. */
  budgetArrivingRequests(budgetFor: (call: ServerCall) => ArrivingBudget | undefined): void;
  /** Stops accepting calls, waits up to `graceMs` (default 1000) for those in flight, and then cancels the rest. */
  close(options?: { readonly graceMs?: number }): Promise<void>;
}

/** The metadata and callbacks of an in-process call made with `callLocally`. */
export interface LocalCaller {
  /** The metadata and an optional `grpc-timeout`, as alternating lowercase names and values. */
  readonly headers: HeaderList;
  /**
   * Receives an encoded response, which the caller may keep. Return false to ask the handler to pause until
   * `LocalCall.writable` is called. Until then, or until `LocalCall.cancel`, the response counts as unsent.
   */
  onMessage(message: Uint8Array): boolean;
  /** Receives a streamed response that it reads at its own pace. Resolves when it no longer needs the parts. */
  onParts?(message: MessageParts): Promise<void>;
  /** The handler has read this many bytes of the requests. A caller that streams requests uses it for backpressure. */
  onConsumed?(bytes: number): void;
  /** Receives the final status, which is undefined for OK. No callback follows it. */
  onEnd(error: GrpcError | undefined): void;
}

/** The handle of an in-process call made with `callLocally`. */
export interface LocalCall {
  /**
   * Sends requests in the format that `framed` produces. The caller may reuse the bytes afterwards. A unary call takes
   * one request, with `isLast` set.
   */
  send(messages: Uint8Array, isLast: boolean): void;
  /** Signals that the caller can accept responses again. */
  writable(): void;
  /** Cancels the call. `onEnd` is not called. */
  cancel(): void;
}

/** The in-process interface of a server: calls without a connection, and metrics. */
export interface LocalServer {
  /** The size limit of a request message. */
  readonly maxReceiveBytes: number;
  readonly counts: ServerCounts;
  /** The response bytes that are waiting to be sent, across all connections. */
  readonly unsentBytes: number;
  /** The bytes of partially received unary requests (see `maxArrivingBytes`). */
  readonly arrivingBytes: number;
  /**
   * Starts a call on behalf of `peer`, an address such as "127.0.0.1:53124".
   *
   * @throws GrpcError `unimplemented` if `path` has no handler, or `invalid-argument` if `grpc-timeout` is malformed.
   */
  callLocally(path: string, peer: string, caller: LocalCaller): LocalCall;
  /** Creates an in-process channel, which closes with the server. `target` is its name in error messages. */
  connectLocally(target: string): Channel;
  /** Serves a connection that the caller has accepted itself. */
  accept(socket: Socket): void;
}

/** Resolves when a new connection may be answered. If it resolves with a function, that is called with the connection. */
export type ConnectionHold = Promise<((connection: CallConnection) => void) | void>;

/** Decides when a connection is read. */
export interface ReadThrottle {
  readonly mustWait: boolean;
  /** Calls `run` in a later event-loop iteration, in FIFO order. It is called only while `mustWait` is true. */
  defer(run: () => void): void;
}

/** Limits the memory of a unary request that arrives in pieces. */
export interface ArrivingBudget {
  /** Called with the request's declared size, as each piece arrives. An error that it throws fails the call. */
  expect(bytes: number): void;
  /** Called once, when the request is complete or the call has ended. */
  release(): void;
}
