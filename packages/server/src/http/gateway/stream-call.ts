// Adapts a gRPC call to the gateway's streams. Requests go in one at a time, and each response comes out as a separate
// JSON text. Both directions have backpressure.
import type { GrpcError, LocalCall, LocalCaller, LocalServer, MessageParts } from '@distrokv/grpc';
import type { LongChunk } from '../../common/network/http-types.ts';
import { longResponse } from './long-response.ts';

/** The handler is paused while this many characters of responses are queued. */
const MAX_QUEUED_CHARS = 1 << 20;
/** The sender is paused while the handler has more than this many bytes of unread requests. */
const MAX_UNREAD_BYTES = 64 << 10;

/** The address and metadata of the client that makes a call. */
export interface GatewayCaller {
  readonly peer: string;
  /** Alternating names and values, as in `LocalCaller.headers`. */
  readonly metadata: readonly string[];
}

export interface ResponseFormat {
  message(bytes: Uint8Array): string;
  error(error: GrpcError): string;
}

/** Iterating yields exactly one response at a time. Clients such as etcd3gw parse each HTTP chunk as one JSON text. */
export class StreamCall implements LocalCaller, AsyncIterable<string | LongChunk> {
  readonly headers: readonly string[];
  /**
   * Resolves at the first response or at the end of the call. The value is the error, if the call failed before any
   * response.
   */
  readonly firstResult: Promise<GrpcError | undefined>;
  readonly #firstResult: PromiseWithResolvers<GrpcError | undefined> = Promise.withResolvers();
  readonly #start: () => LocalCall;
  readonly #format: ResponseFormat;
  #lines: (string | LongChunk)[] = [];
  #chars = 0;
  #unreadBytes = 0;
  #isEnded = false;
  #call: LocalCall | undefined;
  #wakeReader: () => void = () => {};
  #wakeSender: () => void = () => {};

  /** `method` is a gRPC path. The handler starts with the first `send`. */
  constructor(server: LocalServer, method: string, { peer, metadata }: GatewayCaller, format: ResponseFormat) {
    this.headers = metadata;
    this.firstResult = this.#firstResult.promise;
    this.#start = () => server.callLocally(method, peer, this);
    this.#format = format;
  }

  get isStarted(): boolean {
    return this.#call !== undefined;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Sends a framed request. Throws GrpcError if the call cannot start. */
  send(request: Uint8Array, isLast: boolean): void {
    if (this.#isEnded) return;
    this.#unreadBytes += request.length;
    (this.#call ??= this.#start()).send(request, isLast);
  }

  endRequests(): void {
    this.send(new Uint8Array(0), true);
  }

  /** Resolves when the handler can accept more requests, or the call has ended. */
  async consumed(): Promise<void> {
    while (!this.#isEnded && this.#unreadBytes > MAX_UNREAD_BYTES) await new Promise<void>((resolve) => (this.#wakeSender = resolve));
  }

  /** Ends the call with `error` as its last response. */
  fail(error: GrpcError): void {
    this.#call?.cancel();
    this.onEnd(error);
  }

  /** Cancels the call and discards queued responses, because the client has disconnected. */
  cancel(): void {
    this.#lines = [];
    this.#call?.cancel();
    this.onEnd(undefined);
  }

  onConsumed(bytes: number): void {
    this.#unreadBytes -= bytes;
    this.#wakeSender();
  }

  onMessage(message: Uint8Array): boolean {
    this.#add(this.#format.message(message));
    this.#firstResult.resolve(undefined);
    return this.#chars < MAX_QUEUED_CHARS;
  }

  onParts(message: MessageParts): Promise<void> {
    return new Promise((resolve) => {
      this.#lines.push(longResponse(message, (part) => this.#format.message(part), resolve));
      this.#firstResult.resolve(undefined);
      this.#wakeReader();
    });
  }

  onEnd(error: GrpcError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (error !== undefined) this.#add(this.#format.error(error));
    this.#firstResult.resolve(error);
    this.#wakeReader();
    this.#wakeSender();
  }

  async *[Symbol.asyncIterator](): AsyncIterator<string | LongChunk> {
    try {
      for (;;) {
        if (this.#lines.length > 0) {
          const wasFull = this.#chars >= MAX_QUEUED_CHARS;
          this.#chars = 0;
          yield* this.#lines.splice(0);
          if (wasFull) this.#call?.writable();
        } else if (this.#isEnded) return;
        else await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      }
    } finally {
      this.cancel();
    }
  }

  #add(line: string): void {
    this.#lines.push(line);
    this.#chars += line.length;
    this.#wakeReader();
  }
}
