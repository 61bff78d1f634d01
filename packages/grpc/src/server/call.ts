// The server-side base class of unary and streaming calls. It implements the `ServerCall` that handlers see, enforces
// the deadline, records metrics, and sends the response headers and trailers.
import { assert, messageOf } from '@distrokv/base';
import { ErrorCode, type HeaderBlock, type HeaderList, type Stream } from '@distrokv/http2';
import type { MessageType } from '@distrokv/proto';
import { Encoded } from '../encoded.ts';
import { GrpcError, StatusCode } from '../status.ts';
import type { CallConnection, ServerCall } from '../types/handler.ts';
import type { ArrivingBudget, LocalCaller } from '../types/server.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';
import type { Deadlines, Expirable } from '../wire/deadlines.ts';
import { frame } from '../wire/framing.ts';
import { type Metadata, type MetadataInit, metadataHeaders } from '../wire/metadata.ts';
import { errorTrailers, okTrailers } from '../wire/trailers.ts';
import type { PartialRequestBudget } from './partial-request-budget.ts';
import type { MethodCounts } from './counts.ts';
import { type CallRequest, trailersOnlyHeaders, responseHeaders } from './request.ts';
import type { UploadQueue } from './upload-queue.ts';

/** The parts of the server and the connection that a call depends on. */
export interface CallHost {
  readonly peer: string;
  readonly peerCommonName: string | undefined;
  readonly isOwnProcess?: boolean;
  readonly isOnConnection?: boolean;
  readonly onParts?: LocalCaller['onParts'] | undefined;
  readonly connection?: CallConnection;
  readonly deadlines: Deadlines;
  readonly maxReceiveBytes: number;
  readonly memory: BufferPool;
  /** Absent for in-process calls, whose requests arrive complete. */
  readonly partialRequests?: PartialRequestBudget;
  readonly uploads?: UploadQueue;
  arrivingBudgetOf?(call: ServerCall): ArrivingBudget | undefined;
  onUnexpectedError(error: unknown, path: string): void;
  /** See `ServerStream`. Absent for in-process calls, which have no connection. */
  onConnectionData?(listener: () => void): () => void;
}

/** State that handlers rarely use is created lazily. In particular, most calls never need an AbortController. */
export abstract class Call implements ServerCall, Expirable {
  bucket: Set<Expirable> | undefined = undefined;
  readonly deadlineMs: number | undefined;
  protected readonly host: CallHost;
  protected readonly request: CallRequest;
  protected readonly stream: Stream;
  protected readonly counts: MethodCounts;
  protected headersSent = false;
  /** Whether the call has ended, because the handler completed or the call was cancelled. */
  protected done = false;
  #cancelled = false;
  #isReleased = false;
  #onRelease: (() => void) | undefined;
  #controller: AbortController | undefined;
  #metadata: string[] | undefined;
  #trailers: string[] | undefined;

  /** The start time, or 0 if the call is not being timed. */
  readonly #startedMs: number;

  constructor(host: CallHost, request: CallRequest, stream: Stream, counts: MethodCounts) {
    this.counts = counts;
    counts.started++;
    this.#startedMs = counts.handling === undefined && counts.onEnd === undefined ? 0 : host.deadlines.nowMs;
    this.host = host;
    this.request = request;
    this.stream = stream;
    this.deadlineMs = request.timeoutMs === undefined ? undefined : host.deadlines.add(this, request.timeoutMs);
  }

  /** Receives a chunk of the request body. `bytes` is borrowed and valid only until this method returns. */
  abstract onData(bytes: Uint8Array, endStream: boolean): void;
  /** Called when the stream can accept more data. */
  abstract onWritable(): void;

  get path(): string {
    return this.request.path;
  }

  get metadata(): Metadata {
    return this.request.metadata;
  }

  get peer(): string {
    return this.host.peer;
  }

  get peerCommonName(): string | undefined {
    return this.host.peerCommonName;
  }

  get isOwnProcess(): boolean {
    return this.host.isOwnProcess === true;
  }

  get memory(): BufferPool {
    return this.host.memory;
  }

  get isOnConnection(): boolean {
    return this.host.isOnConnection === true;
  }

  get connection(): CallConnection | undefined {
    return this.host.connection;
  }

  /** Zero for a closed stream: an in-process caller then owns the bytes, so a reset could not free them. */
  get unsentBytes(): number {
    return this.stream.closed ? 0 : this.stream.queuedBytes;
  }

  get progress(): number {
    return this.stream.progress;
  }

  reset(): void {
    this.stream.reset(ErrorCode.internalError);
    this.cancel();
  }

  onRelease(listener: () => void): void {
    if (this.#isReleased) listener();
    else this.#onRelease = listener;
  }

  /** Called when the stream no longer holds any of the response. Only the first call has an effect. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#onRelease?.();
  }

  get timeoutMs(): number | undefined {
    return this.request.timeoutMs;
  }

  get isCancelled(): boolean {
    return this.#cancelled;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#cancelled) this.#controller.abort(CANCELLED);
    }
    return this.#controller.signal;
  }

  sendMetadata(metadata: MetadataInit): void {
    const headers = metadataHeaders(metadata);
    if (!this.headersSent) (this.#metadata ??= []).push(...headers);
  }

  setTrailers(metadata: MetadataInit): void {
    (this.#trailers ??= []).push(...metadataHeaders(metadata));
  }

  onDeadline(): void {
    if (!this.done) this.abort(new GrpcError('deadline-exceeded', 'context deadline exceeded'));
  }

  abort(error: GrpcError): void {
    if (this.done) return;
    this.fail(error);
    this.cancel(); // The handler may still be running.
  }

  refuse(): void {
    if (this.done) return;
    assert(this.connection !== undefined && !this.headersSent, 'only a call on a connection that has not responded can be refused');
    this.markDone(StatusCode.unavailable);
    this.stream.reset(ErrorCode.refusedStream);
    this.cancel();
  }

  expire(): void {
    if (this.done || this.connection === undefined) return;
    this.stream.reset(ErrorCode.cancel);
    this.cancel();
  }

  /**
   * Cancels the call because the client reset it or disconnected, its deadline passed, or the server is shutting down.
   */
  cancel(): void {
    if (this.#cancelled) return;
    const wasDone = this.done;
    this.#cancelled = true;
    this.markDone(StatusCode.cancelled);
    if (!wasDone || this.#controller !== undefined) this.#controller?.abort(CANCELLED);
    this.onCancelled(CANCELLED);
    this.release();
  }

  protected abstract onCancelled(reason: GrpcError): void;

  /** Ends the call with the status for `thrown`. Responses that are already queued are still sent. */
  protected fail(thrown: unknown): void {
    if (this.done) return;
    const error = this.#toGrpcError(thrown);
    this.markDone(StatusCode[error.code]);
    const trailers = [...errorTrailers(error), ...(this.#trailers ?? [])];
    this.#sendTrailers(this.headersSent ? trailers : [...trailersOnlyHeaders, ...(this.#metadata ?? []), ...trailers]);
  }

  /** Returns a handler's response in wire format, with its length prefix. */
  protected encode(type: MessageType<unknown>, message: unknown): Uint8Array {
    return message instanceof Encoded ? message.bytes : frame(type, message, this.host.memory.allocate);
  }

  /** Throws Http2Error `bad-headers` if the headers exceed the client's header size limit. */
  protected ensureHeadersSent(): void {
    if (this.headersSent) return;
    if (this.#metadata === undefined) this.stream.sendHeaders(responseHeaders);
    else this.stream.sendHeaders(responseHeaders, false, this.#metadata);
    this.headersSent = true;
  }

  protected succeed(): void {
    if (this.done) return;
    this.markDone(StatusCode.ok);
    this.#sendTrailers(okTrailers, this.#trailers);
  }

  protected markDone(status: number): void {
    if (this.done) return;
    this.done = true;
    const { handled, handling, onEnd } = this.counts;
    handled[status] = (handled[status] as number) + 1;
    if (handling !== undefined || onEnd !== undefined) {
      const ms = this.host.deadlines.nowMs - this.#startedMs;
      handling?.observe(ms / 1000);
      onEnd?.({ path: this.path, peer: this.peer, metadata: this.metadata, ms, status });
    }
    if (this.bucket !== undefined) this.host.deadlines.remove(this);
  }

  #sendTrailers(headers: HeaderBlock | HeaderList, extra?: HeaderList): void {
    try {
      this.stream.sendHeaders(headers, true, extra);
    } catch (error) {
      this.host.onUnexpectedError(error, this.path);
      this.stream.reset(ErrorCode.internalError); // The trailers exceed the client's header size limit.
    }
    if (this.stream.queuedBytes === 0) this.release();
  }

  #toGrpcError(thrown: unknown): GrpcError {
    if (thrown instanceof GrpcError) return thrown;
    this.host.onUnexpectedError(thrown, this.path);
    return new GrpcError('unknown', messageOf(thrown));
  }
}

/**
 * Shared by all calls. A client can cancel thousands of calls per second, and creating an Error for each would cost
 * more than the rest of the call.
 */
export const CANCELLED: GrpcError = new GrpcError('cancelled', 'the call was cancelled');
