// The client side of a unary call. It keeps the encoded request, so that it can be retried transparently.
import type { Method } from '@distrokv/proto';
import { GrpcError } from '../status.ts';
import type { CallOptions } from '../types/channel.ts';
import { MessageBuffer, PREFIX_BYTES, decodeResponse, frame, isOneMessage } from '../wire/framing.ts';
import { Call, type CallOwner, type StreamOpener } from './call.ts';

/**
 * Unary calls that must arrive in order share this as their option `sequence`. One that would use another connection than the
 * first fails without being sent.
 */
export interface CallSequence {
  connection?: object;
  /** Unless `isWhole`, a part of the request waits for flow control, and the frames of a later one could pass it. */
  onSent?: (isWhole: boolean) => void;
}

export class UnaryCall extends Call {
  readonly #request: Uint8Array;
  readonly #resolve: (response: unknown) => void;
  readonly #reject: (error: GrpcError) => void;
  /** Allocated only off the fast path, as when the response is compressed or arrives in several chunks. */
  #buffer: MessageBuffer | undefined;
  #response: unknown;
  readonly #splitsBurst: boolean;
  readonly #sequence: CallSequence | undefined;
  #hasResponse = false;

  constructor(
    owner: CallOwner,
    method: Method<unknown, unknown>,
    request: unknown,
    options: CallOptions & { readonly sequence?: CallSequence | undefined },
    settle: { readonly resolve: (response: unknown) => void; readonly reject: (error: GrpcError) => void },
  ) {
    // A request that cannot be encoded must throw before the call has a deadline, which would later end a half-built call.
    const framed = frame(method.request, request);
    super(owner, method, options);
    this.#request = framed;
    this.#splitsBurst = options.splitsBurst === true;
    this.#sequence = options.sequence;
    this.#resolve = settle.resolve;
    this.#reject = settle.reject;
  }

  protected override get isRetryable(): boolean {
    return true;
  }

  protected override onOpen(connection: StreamOpener): void {
    const sequence = this.#sequence;
    if (sequence !== undefined && (sequence.connection ??= connection) !== connection)
      return this.abort(new GrpcError('unavailable', 'the connection of the earlier calls has ended', { neverSent: true }));
    this.stream = connection.openStream(this, false);
    this.stream?.sendData(this.#request, true);
    sequence?.onSent?.(this.stream?.queuedBytes === 0);
    if (this.#splitsBurst) connection.onRequestSent?.();
  }

  override onData(bytes: Uint8Array): void {
    if (bytes.length > 0) this.stream?.consume(bytes.length);
    if (this.done) return;
    try {
      if (
        this.#buffer === undefined &&
        !this.#hasResponse &&
        isOneMessage(bytes) &&
        bytes.length - PREFIX_BYTES <= this.owner.maxReceiveBytes
      ) {
        this.#onMessage(bytes.subarray(PREFIX_BYTES), false);
        return;
      }
      const buffer = (this.#buffer ??= new MessageBuffer(this.owner.maxReceiveBytes, this));
      buffer.push(bytes);
      for (let message = buffer.next(); message !== undefined; message = buffer.next()) this.#onMessage(message, true);
    } catch (error) {
      this.abort(error as GrpcError);
    }
  }

  #onMessage(message: Uint8Array, isOwned: boolean): void {
    if (this.#hasResponse) throw new GrpcError('internal', 'the server sent more than one response to a unary call');
    this.onResponse(decodeResponse(this.method.response, message, isOwned));
  }

  /** Receives the response, which the caller will own. */
  onResponse(response: unknown): void {
    this.#response = response;
    this.#hasResponse = true;
  }

  protected override onEnd(error: GrpcError | undefined): void {
    if (error !== undefined) this.#reject(error);
    else if (this.#buffer?.hasPartialMessage === true) this.#reject(new GrpcError('internal', 'the response message is truncated'));
    else if (!this.#hasResponse) this.#reject(new GrpcError('internal', 'the server returned OK but no response message'));
    else this.#resolve(this.#response);
  }
}
