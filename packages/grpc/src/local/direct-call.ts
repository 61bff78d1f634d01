// The shorter way of an in-process unary call that has no deadline, signal or metadata. One object is both the client's
// call and the stream of the server's call, which is the ordinary one. So the limit on size, the counts, the handler and
// the conversion of errors are the same as on a connection. Only the request's framing and the headers are left out.
import type { HeaderBlock, HeaderList, Stream } from '@distrokv/http2';
import type { MessageType } from '@distrokv/proto';
import type { CallInFlight, CallOwner } from '../client/call.ts';
import type { CallHost } from '../server/call.ts';
import type { CallRequest } from '../server/request.ts';
import type { UnaryRoute } from '../server/unary-call.ts';
import { GrpcError } from '../status.ts';
import { MessageBuffer, decodeResponse } from '../wire/framing.ts';
import { okTrailers, statusOf } from '../wire/trailers.ts';
import { releaseSent } from './stream.ts';
import { LocalUnaryCall } from './unary-call.ts';

const UNCOMPRESSED = { compression: 'identity' } as const;

export class DirectCall implements CallInFlight, Stream {
  readonly id = 0;
  readonly queuedBytes = 0;
  progress = 0;
  context: unknown = undefined;
  closed = false;
  index = 0;
  readonly #owner: CallOwner;
  readonly #responseType: MessageType<unknown>;
  readonly #serverCall: LocalUnaryCall;
  readonly #resolve: (response: unknown) => void;
  readonly #reject: (error: GrpcError) => void;
  /** Allocated only for a response that was not handed over. */
  #buffer: MessageBuffer | undefined;
  #response: unknown;

  /** The caller must expect the route's type of response. */
  constructor(
    owner: CallOwner,
    host: CallHost,
    request: CallRequest,
    route: UnaryRoute,
    resolve: (response: unknown) => void,
    reject: (error: GrpcError) => void,
  ) {
    this.#owner = owner;
    this.#responseType = route.method.response;
    this.#serverCall = new LocalUnaryCall(host, request, this, route, this);
    this.#resolve = resolve;
    this.#reject = reject;
  }

  start(message: Uint8Array): void {
    this.#serverCall.onMessage(message);
  }

  abort(error: GrpcError): void {
    if (this.closed) return;
    this.#end(error);
    this.#serverCall.cancel();
  }

  onResponse(response: unknown): void {
    this.#response = response;
  }

  sendHeaders(headers: HeaderBlock | HeaderList, endStream = false): boolean {
    if (endStream) this.#end(headers === okTrailers ? undefined : statusOf('list' in headers ? headers.list : headers));
    return true;
  }

  sendData(bytes: Uint8Array): boolean {
    if (this.closed) return false;
    this.progress += bytes.length;
    const buffer = (this.#buffer ??= new MessageBuffer(this.#owner.maxReceiveBytes, UNCOMPRESSED));
    try {
      const borrowed = buffer.inPlace(bytes);
      if (borrowed === undefined) buffer.push(bytes);
      const message = borrowed ?? buffer.next();
      if (message !== undefined) this.#response = decodeResponse(this.#responseType, message, borrowed === undefined);
    } catch (error) {
      this.abort(error as GrpcError);
    }
    releaseSent(this.#owner.buffers, bytes);
    return true;
  }

  consume(): void {
    // The request arrives whole, so it needs no flow control.
  }

  reset(): void {
    this.#end(new GrpcError('internal', 'the stream was reset with INTERNAL_ERROR'));
  }

  #end(error: GrpcError | undefined): void {
    if (this.closed) return;
    this.closed = true;
    this.#owner.onCallEnded(this);
    if (error === undefined) this.#resolve(this.#response);
    else this.#reject(error);
  }
}
