// A channel to a server in the same process, without a socket. Both sides use the ordinary call classes, joined by an
// in-memory stream that delivers synchronously (stream.ts), so deadlines, statuses and backpressure behave as they do
// over a connection. Messages are still encoded, so that neither side can mutate the other's objects, except for a
// response that its handler gives away (unary-call.ts). A unary call without options takes a shorter way (direct-call.ts).
import type { Method } from '@distrokv/proto';
import type { Call } from '../client/call.ts';
import { BaseChannel, MAX_MESSAGE_BYTES } from '../client/base-channel.ts';
import { GrpcError } from '../status.ts';
import type { CallOptions } from '../types/channel.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';
import type { Deadlines } from '../wire/deadlines.ts';
import type { LocalConnection } from './connection.ts';
import { DirectCall } from './direct-call.ts';

export class LocalChannel extends BaseChannel {
  readonly target: string;
  readonly deadlines: Deadlines;
  readonly buffers: BufferPool;
  readonly maxReceiveBytes: number = MAX_MESSAGE_BYTES;
  readonly #connection: LocalConnection;
  readonly #onClosed: () => void;
  #isClosed = false;

  constructor(target: string, connection: LocalConnection, onClosed: () => void) {
    super();
    this.#onClosed = onClosed;
    this.target = target;
    this.deadlines = connection.host.deadlines;
    this.buffers = connection.host.memory;
    this.#connection = connection;
  }

  override unary<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Request,
    options?: CallOptions,
  ): Promise<Response> {
    if (options !== undefined) return super.unary(method, request, options);
    const call = this.#connection.requestOf(method.path);
    const { route } = call;
    if (route?.kind !== 'unary' || route.method.response !== method.response) return super.unary(method, request);
    return new Promise((resolve, reject) => {
      this.throwIfClosed();
      const message = method.request.encode(request);
      const direct = new DirectCall(this, this.#connection.host, call, route, resolve as (response: unknown) => void, reject);
      this.track(direct);
      direct.start(message);
    });
  }

  get isReady(): boolean {
    return !this.#isClosed;
  }

  async ready(): Promise<void> {
    this.throwIfClosed();
  }

  doubt(): void {
    // An in-process server needs no liveness probe.
  }

  close(): void {
    this.#isClosed = true;
    this.#onClosed();
    this.cancelCalls();
  }

  dispatch(call: Call): void {
    call.open(this.#connection);
  }

  protected throwIfClosed(): void {
    if (this.#isClosed) throw new GrpcError('unavailable', `${this.target} has stopped`, { neverSent: true });
  }
}
