// The server side of an in-process unary call, which passes a response without encoding it if the handler allows that
// (`ServerCall.handOver`).
import type { Stream } from '@distrokv/http2';
import type { UnaryCall as ClientCall } from '../client/unary-call.ts';
import type { CallHost } from '../server/call.ts';
import type { CallRequest } from '../server/request.ts';
import { UnaryCall, type UnaryRoute } from '../server/unary-call.ts';

type Caller = Pick<ClientCall, 'onResponse'>;

export class LocalUnaryCall extends UnaryCall {
  readonly #caller: Caller;
  #handedOver: object | undefined;
  #byteLength = 0;

  /** `caller` must expect the route's type of response. */
  constructor(host: CallHost, request: CallRequest, stream: Stream, route: UnaryRoute, caller: Caller) {
    super(host, request, stream, route);
    this.#caller = caller;
  }

  handOver(response: object, byteLength: number): void {
    this.#handedOver = response;
    this.#byteLength = byteLength;
  }

  protected override sendResponse(response: unknown): void {
    if (response === undefined || response !== this.#handedOver) return super.sendResponse(response);
    this.beginResponse(this.#byteLength);
    this.#caller.onResponse(response);
  }
}
