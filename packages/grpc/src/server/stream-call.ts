// The server side of a client-streaming, server-streaming or bidirectional call. All three look the same on the wire,
// so they share the bidirectional implementation.
import type { Stream } from '@distrokv/http2';
import { Encoded } from '../encoded.ts';
import { Inbox } from '../inbox.ts';
import { Outbox } from '../outbox.ts';
import type { GrpcError } from '../status.ts';
import type { ServerStream } from '../types/handler.ts';
import type { ArrivingBudget } from '../types/server.ts';
import { MessageBuffer, PREFIX_BYTES, decodeRequest, lengthAt } from '../wire/framing.ts';
import { Call, type CallHost, CANCELLED } from './call.ts';
import type { CallRequest } from './request.ts';
import type { Route } from './router.ts';
import { requestCountError } from './unary-call.ts';

export type StreamRoute = Exclude<Route, { kind: 'unary' }>;

/** A request up to this size costs no more than its stream, and draws on no budget while it arrives. */
const SMALL_REQUEST_BYTES = 4 << 10;

export class StreamCall extends Call implements ServerStream<unknown, unknown> {
  readonly requests: Inbox<unknown>;
  readonly #route: StreamRoute;
  readonly #outbox = new Outbox();
  readonly #buffer: MessageBuffer;
  /** Set from the first piece of a large request until the handler takes it. */
  #budget: ArrivingBudget | undefined;
  /** The bytes of the last message that the handler has yet to send, when a message spans several sends. */
  #partialMessageBytes = 0;

  constructor(host: CallHost, request: CallRequest, stream: Stream, route: StreamRoute) {
    super(host, request, stream, route.counts);
    request.client.streams++;
    this.#route = route;
    this.#buffer = new MessageBuffer(host.maxReceiveBytes, request);
    this.requests = new Inbox({
      buffer: this.#buffer,
      decode: (bytes, isOwned) => {
        this.#releaseBudget();
        route.counts.received++;
        route.counts.receivedBytes += bytes.length;
        const decoded = decodeRequest(route.method.request, bytes, isOwned);
        route.counts.observer?.received(this, decoded, bytes.length);
        return decoded;
      },
      consume: (bytes) => stream.consume(bytes),
      onInvalidMessage: (error) => this.#end(error),
    });
  }

  /** Runs the handler and ends the call when it settles. */
  run(): void {
    this.#serve().then(
      () => this.#end(undefined),
      (thrown: unknown) => this.#end(thrown),
    );
  }

  override onData(bytes: Uint8Array, endStream: boolean): void {
    if (this.done) {
      this.stream.consume(bytes.length);
      return;
    }
    if (bytes.length > 0) this.requests.push(bytes);
    if (endStream) this.requests.close(undefined);
    else if (!this.done && this.#buffer.expectedBytes > SMALL_REQUEST_BYTES) this.#reserve();
  }

  /**
   * Charges the declared size of a large request that is still arriving to the caller's budget. Aborts the call if the budget
   * refuses.
   */
  #reserve(): void {
    try {
      // Flow control bounds the messages that are complete.
      if (!this.#buffer.hasMessage) (this.#budget ??= this.host.arrivingBudgetOf?.(this))?.expect(this.#buffer.expectedBytes);
    } catch (error) {
      this.abort(error as GrpcError);
    }
  }

  #releaseBudget(): void {
    this.#budget?.release();
    this.#budget = undefined;
  }

  protected override markDone(status: number): void {
    this.#releaseBudget();
    super.markDone(status);
  }

  override onWritable(): void {
    this.#outbox.drained();
  }

  send(response: unknown): boolean {
    if (this.done) return false;
    const messages = this.encode(this.#route.method.response, response);
    if (!this.#trySendHeaders()) return false;
    this.#count(messages);
    return this.#outbox.sent(this.stream.sendData(messages));
  }

  sendFramed(messages: Uint8Array): boolean {
    return this.send(new Encoded(messages));
  }

  get sendParts(): ServerStream<unknown, unknown>['sendParts'] {
    const { onParts } = this.host;
    if (onParts === undefined) return undefined;
    return (message) => {
      if (this.done) return Promise.resolve();
      this.counts.sent++;
      this.counts.sentBytes += PREFIX_BYTES + message.byteLength;
      this.counts.observer?.sent(this, undefined, PREFIX_BYTES + message.byteLength);
      return onParts(message);
    };
  }

  /** Updates the metrics. One send can hold several messages, or a part of one, so this walks their length prefixes. */
  #count(messages: Uint8Array): void {
    let at = this.#partialMessageBytes;
    for (; at < messages.length; at += PREFIX_BYTES + lengthAt(messages, at)) this.counts.sent++;
    this.#partialMessageBytes = at - messages.length;
    this.counts.sentBytes += messages.length;
    this.counts.observer?.sent(this, undefined, messages.length);
  }

  writable(): Promise<void> {
    return this.#outbox.writable();
  }

  stopWindowGrowth(): void {
    this.stream.stopWindowGrowth?.();
  }

  onConnectionData(listener: () => void): () => void {
    return this.host.onConnectionData?.(listener) ?? (() => {});
  }

  protected override onCancelled(reason: GrpcError): void {
    this.#outbox.close(reason);
    this.requests.abort(reason);
  }

  async #serve(): Promise<void> {
    const route = this.#route;
    if (route.kind === 'bidi-stream') return route.handler(this);
    if (route.kind === 'client-stream') {
      this.send(await route.handler(this));
      return;
    }
    const { done, value } = await this.requests.next();
    if (done === true) throw requestCountError(this.path, 'none');
    return route.handler(value, this);
  }

  /** Ends the call and returns false if the headers exceed the client's header size limit. */
  #trySendHeaders(): boolean {
    try {
      this.ensureHeadersSent();
      return true;
    } catch (error) {
      this.#end(error);
      return false;
    }
  }

  #end(thrown: unknown): void {
    if (this.done) return;
    if (thrown !== undefined) this.fail(thrown);
    else if (this.#trySendHeaders()) this.succeed();
    this.#outbox.close(CANCELLED);
    this.requests.abort(CANCELLED);
  }
}
