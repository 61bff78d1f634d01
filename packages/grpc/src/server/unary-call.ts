// The server side of a unary call, which is the hot path. A request that arrives in one chunk is decoded in place,
// without buffering.
//
// A request that arrives in pieces is buffered, and three limits bound that memory. The `PartialRequestBudget` covers all such
// requests of the server. The server's owner may also give a call an `ArrivingBudget`. A large request without one instead waits
// for its turn in the `UploadQueue`.
import { assert } from '@distrokv/base';
import type { Stream } from '@distrokv/http2';
import { GrpcError } from '../status.ts';
import type { ArrivingBudget } from '../types/server.ts';
import { MessageBuffer, PREFIX_BYTES, decodeRequest, isOneMessage, tooLarge } from '../wire/framing.ts';
import { Call, type CallHost } from './call.ts';
import { ChunkedResponse, StreamChunkWriter } from './chunked-response.ts';
import type { CallRequest } from './request.ts';
import type { Route } from './router.ts';
import { LARGE_UPLOAD_BYTES, UPLOAD_SAMPLE_BYTES, type Upload } from './upload-queue.ts';

export type UnaryRoute = Extract<Route, { kind: 'unary' }>;

export class UnaryCall extends Call {
  requestBytes = 0;
  readonly #route: UnaryRoute;
  /** Allocated only off the fast path, as when the request is compressed or arrives in several chunks. */
  #buffer: MessageBuffer | undefined;
  /** The buffered bytes that are charged to the `PartialRequestBudget`. */
  #reservedBytes = 0;
  #budget: ArrivingBudget | undefined;
  #upload: Upload | undefined;
  /** When the first piece of a large request arrived. */
  #firstPieceMs: number | undefined;
  /** Set only for a `ChunkedResponse`. */
  #writer: StreamChunkWriter | undefined;
  /** The request, which the method's observer gets again with the response. */
  #decoded: unknown;

  constructor(host: CallHost, request: CallRequest, stream: Stream, route: UnaryRoute) {
    super(host, request, stream, route.counts);
    request.client.unary++;
    this.#route = route;
  }

  override onData(bytes: Uint8Array, endStream: boolean): void {
    // Consume the data immediately. The message size limit bounds what is buffered.
    if (bytes.length > 0) this.stream.consume(bytes.length);
    if (this.done) return;
    if (endStream && this.#buffer === undefined && isOneMessage(bytes)) return this.onMessage(bytes.subarray(PREFIX_BYTES));
    try {
      this.#bufferRequest(bytes, endStream);
    } catch (error) {
      this.fail(error);
    }
  }

  /** Receives the whole request, without its prefix. `message` is borrowed and valid only until this method returns. */
  onMessage(message: Uint8Array): void {
    try {
      if (message.length > this.host.maxReceiveBytes) throw tooLarge(message.length, this.host.maxReceiveBytes);
      this.#serve(message, false);
    } catch (error) {
      this.fail(error);
    }
  }

  override onWritable(): void {
    this.#writer?.outbox.drained();
  }

  protected override onCancelled(reason: GrpcError): void {
    this.#writer?.outbox.close(reason);
  }

  #bufferRequest(bytes: Uint8Array, endStream: boolean): void {
    const buffer = (this.#buffer ??= new MessageBuffer(this.host.maxReceiveBytes, this.request));
    buffer.push(bytes);
    if (!endStream) {
      // Reject a body that is too long to be a single request without waiting for its end.
      if (buffer.hasMessage && buffer.bytes > this.host.maxReceiveBytes + PREFIX_BYTES) throw requestCountError(this.path, 'more than one');
      const before = this.#reservedBytes;
      if (before === 0) this.#budget ??= this.host.arrivingBudgetOf?.(this);
      this.host.partialRequests?.grow(before, (this.#reservedBytes = buffer.allocatedBytes));
      if (this.#budget !== undefined) this.#budget.expect(buffer.expectedBytes);
      else if (buffer.expectedBytes > LARGE_UPLOAD_BYTES && this.#upload === undefined) this.#queueUpload(buffer);
      return;
    }
    const message = buffer.next();
    if (message === undefined)
      throw buffer.hasPartialMessage ? new GrpcError('internal', 'the request message is truncated') : requestCountError(this.path, 'none');
    if (buffer.hasPartialMessage) throw requestCountError(this.path, 'more than one');
    this.#releaseBuffer();
    this.#upload?.arrived();
    this.#serve(message, true);
  }

  /** Joins the upload queue once enough of the request has arrived to estimate the speed of its client. */
  #queueUpload({ bytes, expectedBytes }: MessageBuffer): void {
    const { nowMs } = this.host.deadlines;
    this.#firstPieceMs ??= nowMs;
    if (bytes >= UPLOAD_SAMPLE_BYTES)
      this.#upload = this.host.uploads?.add(this.host, this.stream, expectedBytes, nowMs - this.#firstPieceMs);
  }

  protected override markDone(status: number): void {
    if (this.#buffer !== undefined) this.#releaseBuffer();
    this.#upload?.end();
    super.markDone(status);
  }

  #releaseBuffer(): void {
    this.host.partialRequests?.release(this.#reservedBytes);
    this.#budget?.release();
    this.#buffer = undefined;
  }

  #serve(message: Uint8Array, isOwned: boolean): void {
    this.requestBytes = message.length;
    this.counts.received++;
    this.counts.receivedBytes += message.length;
    const { method, handler } = this.#route;
    const request = (this.#decoded = decodeRequest(method.request, message, isOwned));
    this.counts.observer?.received(this, request, message.length);
    const result = handler(request, this);
    // A synchronous handler's response is sent without waiting for a microtask.
    if (result instanceof Promise) {
      result.then(
        (response) => this.#respond(response),
        (thrown: unknown) => this.fail(thrown),
      );
    } else this.#respond(result);
  }

  #respond(response: unknown): void {
    if (this.done) return;
    if (response instanceof ChunkedResponse) return void this.#respondInChunks(response);
    try {
      this.sendResponse(response);
    } catch (error) {
      this.fail(error); // The response cannot be encoded, or the headers exceed the client's size limit.
      return;
    }
    this.succeed();
  }

  protected sendResponse(response: unknown): void {
    const bytes = this.encode(this.#route.method.response, response);
    this.beginResponse(bytes.length - PREFIX_BYTES);
    this.stream.sendData(bytes);
  }

  async #respondInChunks({ write }: ChunkedResponse): Promise<void> {
    const writer = (this.#writer = new StreamChunkWriter(this.stream, this.host.memory, (byteLength) => this.beginResponse(byteLength)));
    try {
      await write(writer);
      assert(writer.isComplete, 'a chunked response ended before its declared length');
      this.succeed();
    } catch (error) {
      this.fail(error);
    }
  }

  protected beginResponse(byteLength: number): void {
    this.ensureHeadersSent();
    this.counts.sent++;
    this.counts.sentBytes += byteLength;
    this.counts.observer?.sent(this, this.#decoded, byteLength);
  }
}

export function requestCountError(path: string, received: string): GrpcError {
  return new GrpcError('unimplemented', `${path} expects exactly one request message, but received ${received}`);
}
