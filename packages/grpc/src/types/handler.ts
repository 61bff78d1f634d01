// What a handler sees: its call, the call's connection, and the signatures of handlers.
import type { MessageType, Method } from '@distrokv/proto';
import type { Encoded } from '../encoded.ts';
import type { ChunkedResponse } from '../server/chunked-response.ts';
import type { GrpcError } from '../status.ts';
import type { MessageMemory } from '../wire/buffer-pool.ts';
import type { Metadata, MetadataInit } from '../wire/metadata.ts';

/** A handler's view of the call that it serves. */
export interface ServerCall {
  readonly path: string;
  readonly metadata: Metadata;
  /** The client's address, such as "127.0.0.1:53124". */
  readonly peer: string;
  /** The common name in the client's certificate, under mutual TLS. */
  readonly peerCommonName: string | undefined;
  /** Whether the call came through an in-process channel (`LocalServer.connectLocally`) or a trusted socket. */
  readonly isOwnProcess?: boolean;
  /**
   * Whether the response is sent over an HTTP/2 connection. If it is not, the caller is in this process and holds the
   * whole response in memory.
   */
  readonly isOnConnection?: boolean;
  /** The bytes of responses that wait in the call's queue. */
  readonly unsentBytes?: number;
  /** A number that changes while the client reads. */
  readonly progress?: number;
  /** Discards the queue and cancels the call. The client sees the status `internal`. */
  reset?(): void;
  /**
   * Sets the one listener that is called when the call has ended and the server no longer holds its response, because
   * that was sent or the call was canceled. If that has happened already, the listener is called at once.
   */
  onRelease?(listener: () => void): void;
  /**
   * Defined for a unary call through an in-process channel. Promises that the server keeps and reuses no part of
   * `response`, so that the caller receives the object itself if the handler returns it. `byteLength` is its encoded
   * size, for the server's counts.
   */
  handOver?(response: object, byteLength: number): void;
  /** The buffer pool for a response that is returned as `Encoded`, if the call is on a connection. */
  readonly memory?: MessageMemory;
  /** The timeout that the client set for the whole call, if any. */
  readonly timeoutMs: number | undefined;
  /** When that timeout ends, on the server's monotonic clock. */
  readonly deadlineMs?: number | undefined;
  /** The size of a unary call's request. */
  readonly requestBytes?: number;
  /** The HTTP/2 connection of the call, if it has one. */
  readonly connection?: CallConnection | undefined;
  /**
   * Resets the stream with REFUSED_STREAM, which promises that the call has had no effect, so that the client may retry
   * it. The call is then canceled for the handler. Only a call on a connection that has not responded can be refused.
   */
  refuse?(): void;
  /** Resets the stream with CANCEL, as grpc-go does at a deadline, unless the call has ended or has no connection. */
  expire?(): void;
  /**
   * Aborts when the client cancels, the deadline passes or the connection closes, but not because the handler
   * completed. It is created on first access.
   */
  readonly signal: AbortSignal;
  /** Like `signal.aborted`, without creating the signal. */
  readonly isCancelled?: boolean;
  /**
   * Ends the call with `error` without waiting for the handler, for which the call is then canceled. Messages that are
   * already queued are still sent, and later ones are dropped. It has no effect if the call has ended.
   */
  abort(error: GrpcError): void;
  /**
   * Adds metadata to the response headers. It has no effect once the first message has been sent.
   *
   * @throws GrpcError `invalid-argument` if a name or value is invalid.
   */
  sendMetadata(metadata: MetadataInit): void;
  /**
   * Adds metadata to the trailers.
   *
   * @throws GrpcError `invalid-argument` if a name or value is invalid.
   */
  setTrailers(metadata: MetadataInit): void;
}

/** A handler's view of the connection that a call arrived on. */
export interface CallConnection {
  /** See `ServerCall.peer`. */
  readonly peer: string;
  /** Whether the client's first bytes held no request. */
  readonly hasAwaitedHandshake: boolean;
  /** The shortest timeout of its calls in the last minute or two of its use, apart from its first second, or else Infinity. */
  readonly shortestTimeoutMs: number;
  /** Sends GOAWAY. The client starts no further calls on the connection, which closes when those in flight have ended. */
  drain(): void;
  /** Stops reading from the client, until the result is called. */
  pause(): () => void;
  /** Whether it has no calls. */
  readonly isIdle: boolean;
  /** The bytes that have left their streams and wait for the socket. */
  readonly unsentBytes: number;
  owner: ConnectionOwner | undefined;
}

/** Whoever a handler holds responsible for a connection. */
export interface ConnectionOwner {
  onClose(): void;
}

/** A message that is too large to hold. Its parts are whole fields, and each can be read repeatedly. */
export interface MessageParts {
  readonly count: number;
  readonly byteLength: number;
  /** Rejects if the call has ended. */
  read(index: number): Promise<Uint8Array>;
}

/** A handler's view of a streaming call. */
export interface ServerStream<Request, Response> extends ServerCall {
  /**
   * The client's messages. Iteration ends when the client half-closes. It throws GrpcError `cancelled` if the call is
   * aborted, and `internal` if a message is malformed.
   */
  readonly requests: AsyncIterable<Request>;
  /**
   * Queues a message. Returns false once the queue has reached its limit (1 MiB), after which the handler should await
   * `writable()`. If the call has ended, drops the message and returns false. Nothing that the client does can make it
   * throw.
   */
  send(response: Response): boolean;
  /**
   * Sends one or more concatenated messages in the format that `framed` produces. Equivalent to sending an `Encoded`.
   */
  sendFramed(messages: Uint8Array): boolean;
  /** Defined if the caller has `LocalCaller.onParts`. Resolves when it has read the message. Send nothing meanwhile. */
  readonly sendParts?: ((message: MessageParts) => Promise<void>) | undefined;
  /** The buffer pool for messages that are sent as `Encoded`. */
  readonly memory: MessageMemory;
  /**
   * Resolves when the queue can accept more messages. Rejects with GrpcError `cancelled` if the call has ended, and
   * that rejection need not be handled.
   */
  writable(): Promise<void>;
  /**
   * Calls `listener` whenever request bytes arrive on this call's connection, for any of its calls and even in the
   * middle of a message. Returns a function that unsubscribes; the handler must call it before it returns.
   */
  onConnectionData?(listener: () => void): () => void;
  /**
   * Keeps the flow-control window at its current size (256 KiB at first) instead of letting it grow to 4 MiB. For
   * streams of small, urgent requests, where a large window only makes the queue longer.
   */
  stopWindowGrowth?(): void;
}

export type UnaryHandler<Request, Response> = (request: Request, call: ServerCall) => Response | Promise<Response>;
/** The call ends with status OK when the promise resolves, and with the error's status when it rejects. */
export type ServerStreamHandler<Request, Response> = (request: Request, call: ServerStream<Request, Response>) => Promise<void>;
export type ClientStreamHandler<Request, Response> = (call: ServerStream<Request, Response>) => Promise<Response>;
export type BidiStreamHandler<Request, Response> = (call: ServerStream<Request, Response>) => Promise<void>;

export type Handler<M> =
  M extends Method<infer Request, infer Response, infer Kind>
    ? Kind extends 'unary'
      ? UnaryHandler<Request, Response>
      : Kind extends 'server-stream'
        ? ServerStreamHandler<Request, Response>
        : Kind extends 'client-stream'
          ? ClientStreamHandler<Request, Response>
          : BidiStreamHandler<Request, Response>
    : never;

/**
 * A service's handlers, keyed by method name. A method without a handler fails with `unimplemented`. Any response may
 * be an `Encoded`, and a unary response may also be a `ChunkedResponse`.
 */
export type Handlers<S extends { readonly methods: object }> = { readonly [K in keyof S['methods']]?: ServingHandler<S['methods'][K]> };

type ServingHandler<M> =
  M extends Method<infer Request, infer Response, infer Kind>
    ? Handler<Method<Request, Response | Encoded | (Kind extends 'unary' ? ChunkedResponse : never), Kind>> & RequestReader<Request>
    : never;

export interface RequestReader<Request> {
  /**
   * A custom decoder for a unary handler's requests. The input bytes stay valid until the handler returns, or
   * indefinitely if their ownership is transferred (see `MessageType.decode`).
   */
  readonly read?: MessageType<Request>['decode'];
}
