// The client-side base class of unary and streaming calls. It handles the deadline, cancellation, response headers and
// trailers, and transparent retries, and maps every way in which a stream can end to a gRPC status.
import { NO_DNS_ANSWER } from '@distrokv/env';
import { type HeaderList, ErrorCode, type Stream, type StreamReset, errorName } from '@distrokv/http2';
import type { Method } from '@distrokv/proto';
import { type ConnectionFailure, GrpcError, type StatusName } from '../status.ts';
import type { CallOptions } from '../types/channel.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';
import { type Compression, compressionOf } from '../wire/compression.ts';
import type { Deadlines, Expirable } from '../wire/deadlines.ts';
import { ReceivedMetadata, metadataHeaders } from '../wire/metadata.ts';
import { statusOf, statusOfHttp } from '../wire/trailers.ts';

/** A connection, real or in-process, on which a call can open its stream. */
export interface StreamOpener {
  /** Returns undefined if the connection has closed. */
  openStream(call: Call, endStream: boolean): Stream<Call> | undefined;
  /** Called when the whole request of a unary call with `splitsBurst` has been passed to its stream. */
  onRequestSent?(): void;
}

/** The part of a call that its channel depends on. */
export interface CallInFlight {
  /** The call's position in its channel's list of calls in flight. */
  index: number;
  abort(error: GrpcError): void;
}

/** The part of a channel that its calls depend on. */
export interface CallOwner {
  readonly deadlines: Deadlines;
  readonly maxReceiveBytes: number;
  readonly buffers: BufferPool;
  readonly isLookingUp?: boolean;
  /** Opens the call's stream now, or queues the call until a connection is available. */
  dispatch(call: Call): void;
  /** Called once when the call ends, whatever its status. */
  onCallEnded(call: CallInFlight): void;
}

/** Bounds the transparent retries of a call that the server did not process. The first attempt counts. */
const MAX_ATTEMPTS = 4;

export abstract class Call implements CallInFlight, Expirable {
  bucket: Set<Expirable> | undefined = undefined;
  index = 0;
  readonly method: Method<unknown, unknown>;
  readonly timeoutMs: number;
  readonly waitForReady: boolean;
  /** The custom metadata to send, encoded as headers. */
  readonly metadataHeaders: HeaderList | undefined;
  protected readonly owner: CallOwner;
  protected stream: Stream<Call> | undefined;
  /** The encoding of the response messages. It is known once the response headers have arrived. */
  compression: Compression = 'identity';
  protected done = false;
  readonly #options: CallOptions;
  #headersReceived = false;
  #attempts = 0;
  #abortListener: (() => void) | undefined;

  /** Throws GrpcError if the metadata is invalid or the signal has already aborted. */
  constructor(owner: CallOwner, method: Method<unknown, unknown>, options: CallOptions) {
    const { signal, timeoutMs = Infinity, metadata, waitForReady = false } = options;
    this.owner = owner;
    this.method = method;
    this.timeoutMs = timeoutMs;
    this.waitForReady = waitForReady;
    this.metadataHeaders = metadata === undefined ? undefined : metadataHeaders(metadata);
    this.#options = options;
    if (signal?.aborted === true) throw new GrpcError('cancelled', 'the call was cancelled', { cause: signal.reason, neverSent: true });
    if (timeoutMs !== Infinity) owner.deadlines.add(this, Math.max(0, timeoutMs));
    if (signal !== undefined) {
      this.#abortListener = () => this.cancel();
      signal.addEventListener('abort', this.#abortListener);
    }
  }

  get isDone(): boolean {
    return this.done;
  }

  /** Starts an attempt on `connection`, which must have capacity for another stream. */
  open(connection: StreamOpener): void {
    if (this.done) return;
    this.#attempts++;
    this.onOpen(connection);
  }

  protected abstract onOpen(connection: StreamOpener): void;
  /** Receives a chunk of the response body. `bytes` is borrowed and valid only until this method returns. */
  abstract onData(bytes: Uint8Array): void;
  /** Called once when the call ends. `error` is undefined for status OK. */
  protected abstract onEnd(error: GrpcError | undefined): void;
  /** Whether the call can be resent transparently if the server did not process it. */
  protected abstract get isRetryable(): boolean;

  onWritable(): void {
    // A unary call sends a single request and ignores backpressure.
  }

  onHeaders(headers: HeaderList, endStream: boolean): void {
    let status = '';
    let contentType: string | undefined;
    let encoding: string | undefined;
    let hasGrpcStatus = false;
    for (let i = 0; i < headers.length; i += 2) {
      const value = headers[i + 1] as string;
      if (headers[i] === ':status') status = value;
      else if (headers[i] === 'content-type') contentType = value;
      else if (headers[i] === 'grpc-encoding') encoding = value;
      else if (headers[i] === 'grpc-status') hasGrpcStatus = true;
    }
    if (!contentType?.startsWith('application/grpc') || status !== '200') {
      this.abort(hasGrpcStatus && endStream ? (statusOf(headers) ?? statusOfHttp(status, contentType)) : statusOfHttp(status, contentType));
      return;
    }
    this.#headersReceived = true;
    if (endStream) {
      this.onTrailers(headers);
      return;
    }
    const compression = compressionOf(encoding);
    if (compression === undefined)
      this.abort(new GrpcError('internal', `the server used the unsupported grpc-encoding ${JSON.stringify(encoding)}`));
    else this.compression = compression;
    this.#options.onMetadata?.(new ReceivedMetadata(headers));
  }

  onTrailers(trailers: HeaderList): void {
    this.#options.onTrailers?.(new ReceivedMetadata(trailers));
    this.end(statusOf(trailers));
  }

  /** Handles END_STREAM on a DATA frame, which leaves the call without a status. */
  onEndWithoutTrailers(): void {
    this.end(new GrpcError('internal', 'the server ended the call without a status'));
  }

  onReset(reset: StreamReset, connectionFailure?: ConnectionFailure): void {
    this.stream = undefined;
    const mayRetry = this.isRetryable && !this.#headersReceived && this.#attempts < MAX_ATTEMPTS && this.#options.failsIfRefused !== true;
    if (reset.unprocessed && mayRetry) this.owner.dispatch(this);
    else this.end(statusOfReset(reset, connectionFailure));
  }

  onDeadline(): void {
    const neverSent = this.stream === undefined;
    const connectionFailure = neverSent && this.owner.isLookingUp === true ? 'no-dns-answer' : undefined;
    const cause = connectionFailure === undefined ? '' : `: ${NO_DNS_ANSWER}`;
    this.abort(
      new GrpcError('deadline-exceeded', `deadline exceeded after ${this.timeoutMs} ms${cause}`, { neverSent, connectionFailure }),
    );
  }

  cancel(): void {
    const cause = this.#options.signal?.reason as unknown;
    this.abort(new GrpcError('cancelled', 'the call was cancelled', { cause, neverSent: this.stream === undefined }));
  }

  /** Fails the call with `error` and resets its stream, if it has one. */
  abort(error: GrpcError): void {
    if (this.done) return;
    this.stream?.reset(ErrorCode.cancel);
    this.end(error);
  }

  protected end(error: GrpcError | undefined): void {
    if (this.done) return;
    this.done = true;
    if (this.bucket !== undefined) this.owner.deadlines.remove(this);
    if (this.#abortListener !== undefined) this.#options.signal?.removeEventListener('abort', this.#abortListener);
    this.owner.onCallEnded(this);
    this.onEnd(error);
  }
}

/** Maps a stream reset to a status ("gRPC over HTTP/2", section "Errors"). */
function statusOfReset({ code, by, unprocessed, message }: StreamReset, connectionFailure: ConnectionFailure | undefined): GrpcError {
  if (by === 'connection')
    return new GrpcError('unavailable', message, { neverSent: unprocessed, wasRefused: unprocessed, connectionFailure });
  const status: StatusName = resetCodes[code] ?? 'internal';
  return new GrpcError(status, `the stream was reset with ${errorName(code)}${message === '' ? '' : `: ${message}`}`, {
    neverSent: unprocessed,
    wasRefused: unprocessed,
  });
}

const resetCodes: Readonly<Record<number, StatusName>> = {
  [ErrorCode.refusedStream]: 'unavailable',
  [ErrorCode.cancel]: 'cancelled',
  [ErrorCode.enhanceYourCalm]: 'resource-exhausted',
  [ErrorCode.inadequateSecurity]: 'permission-denied',
};
