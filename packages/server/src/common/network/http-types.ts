// The HTTP/1.1 request and response types that the server's handlers use, independent of the transport.

export interface HttpRequest {
  readonly method: string;
  /** The path, without the query string. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The client's address, such as "127.0.0.1:53124". */
  readonly peer?: string;
  /** Whether the request arrived over TLS. */
  readonly isSecure?: boolean;
  /** Aborts if the client disconnects before it has received the response. */
  readonly signal: AbortSignal;
  /**
   * For a request that can wait indefinitely: takes it as a disconnection if the client closes its sending side. TCP does not tell a
   * client that has left from one that still reads, so any other request is answered. HTTP/2 does not need this.
   */
  abortOnHalfClose?(): void;
  /** Reads the whole body. Rejects with RangeError if it exceeds `maxBytes`. */
  body(maxBytes: number): Promise<Uint8Array>;
  /**
   * An alternative to `body` that streams the body with backpressure. It can be read while the response is being sent.
   */
  chunks(): AsyncIterable<Uint8Array>;
}

export interface HttpResponse {
  readonly status: number;
  /** Set if `status` translates the status of a gRPC call, which the audit log has already seen. */
  readonly isGrpcStatus?: boolean;
  readonly headers?: Readonly<Record<string, string>>;
  /** An iterable body is streamed, and is consumed only as fast as the client reads it. */
  readonly body?: string | Uint8Array | AsyncIterable<string | Uint8Array | LongChunk>;
}

/** ASCII text that is too long to hold, but must be one HTTP/1.1 chunk or one WebSocket message. */
export interface LongChunk {
  /** Produces the text once only to measure it. */
  measure(): Promise<number>;
  pieces(): AsyncIterable<string>;
}

/** Returns the response, or undefined if this handler does not serve the request. */
export type HttpHandler = (request: HttpRequest) => HttpResponse | undefined | Promise<HttpResponse | undefined>;

export type HttpObserver = (request: HttpRequest, response: HttpResponse) => void;
