// The client side of a client-streaming, server-streaming or bidirectional call.
import type { Method } from '@distrokv/proto';
import { Inbox } from '../inbox.ts';
import { Outbox } from '../outbox.ts';
import { GrpcError } from '../status.ts';
import type { CallOptions, ClientStream } from '../types/channel.ts';
import { MessageBuffer, decodeResponse, frame } from '../wire/framing.ts';
import { Call, type CallOwner, type StreamOpener } from './call.ts';

/** Matches the default high-water mark of an HTTP/2 stream's send queue. */
const MAX_PENDING_BYTES = 1 << 20;
/** A stream that has sent more than this before its first response is not retried. */
const MAX_REPLAY_BYTES = 64 << 10;

export class StreamCall extends Call implements ClientStream<unknown, unknown> {
  readonly responses: Inbox<unknown>;
  readonly #outbox = new Outbox();
  /** Requests sent before the stream was opened. */
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  /**
   * Copies of the requests so far, which a transparent retry sends again. The originals go back to the buffer pool. It is undefined
   * once the call cannot be retried: after the first response, or beyond `MAX_REPLAY_BYTES`.
   */
  #replay: Uint8Array[] | undefined = [];
  #replayBytes = 0;
  #halfClosed = false;
  readonly #zeroCopy: boolean;

  constructor(owner: CallOwner, method: Method<unknown, unknown>, options: CallOptions) {
    super(owner, method, options);
    this.#zeroCopy = options.sendsLasting ?? false;
    this.responses = new Inbox({
      buffer: new MessageBuffer(owner.maxReceiveBytes, this),
      decode: (bytes, isOwned) => decodeResponse(method.response, bytes, isOwned),
      consume: (bytes) => this.stream?.consume(bytes),
      onInvalidMessage: (error) => this.abort(error),
    });
  }

  protected override get isRetryable(): boolean {
    return this.#replay !== undefined;
  }

  protected override onOpen(connection: StreamOpener): void {
    const stream = connection.openStream(this, false);
    if (stream === undefined) return;
    this.stream = stream;
    let isWritable = true;
    for (const bytes of this.#replay?.map((copy) => copy.slice()) ?? this.#pending) isWritable = stream.sendData(bytes);
    this.#pending = [];
    if (this.#halfClosed) stream.sendData(EMPTY, true);
    if (isWritable) this.#outbox.drained();
    else this.#outbox.sent(false);
  }

  send(request: unknown): boolean {
    if (this.done || this.#halfClosed) return false;
    const rest: Uint8Array[] | undefined = this.#zeroCopy ? [] : undefined;
    let isWritable = this.#sendChunk(frame(this.method.request, request, this.owner.buffers.allocate, rest));
    if (rest !== undefined) for (const chunk of rest) isWritable = this.#sendChunk(chunk);
    return this.#outbox.sent(isWritable);
  }

  /**
   * Sends a chunk, or queues it until the stream opens. When `#replay` is given up before a stream is open, its copies become
   * `#pending`, because that lacks any requests that an earlier attempt has sent.
   */
  #sendChunk(bytes: Uint8Array): boolean {
    this.#replayBytes += bytes.length;
    if (this.#replayBytes <= MAX_REPLAY_BYTES) this.#replay?.push(new Uint8Array(bytes));
    else if (this.#replay !== undefined) [this.#pending, this.#replay] = [this.stream === undefined ? this.#replay : [], undefined];
    if (this.stream !== undefined) return this.stream.sendData(bytes);
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
    return this.#pendingBytes < MAX_PENDING_BYTES;
  }

  override onData(bytes: Uint8Array): void {
    this.#replay = undefined;
    if (bytes.length > 0) this.responses.push(bytes);
  }

  override onWritable(): void {
    this.#outbox.drained();
  }

  writable(): Promise<void> {
    return this.#outbox.writable();
  }

  finish(): void {
    if (this.done || this.#halfClosed) return;
    this.#halfClosed = true;
    this.stream?.sendData(EMPTY, true);
  }

  protected override onEnd(error: GrpcError | undefined): void {
    this.#pending = [];
    this.#replay = undefined;
    this.#outbox.close(error ?? new GrpcError('cancelled', 'the call has ended'));
    this.responses.close(error);
  }
}

const EMPTY = new Uint8Array(0);
