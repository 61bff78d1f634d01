// The base class of network and in-process channels. It creates calls and tracks those in flight, so that closing the
// channel can cancel them.
import type { Method } from '@distrokv/proto';
import { GrpcError } from '../status.ts';
import type { CallOptions, Channel, ClientStream } from '../types/channel.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';
import type { Deadlines } from '../wire/deadlines.ts';
import type { Call, CallInFlight, CallOwner } from './call.ts';
import { StreamCall } from './stream-call.ts';
import { UnaryCall } from './unary-call.ts';

export const MAX_MESSAGE_BYTES: number = 2 ** 31 - 1;

export abstract class BaseChannel implements Channel, CallOwner {
  abstract readonly target: string;
  abstract readonly deadlines: Deadlines;
  abstract readonly buffers: BufferPool;
  abstract readonly maxReceiveBytes: number;
  /**
   * The calls in flight, each at its `index`. This is not a Set, because the hash tables that a Set has outgrown keep
   * their entries alive through many garbage collections.
   */
  readonly #calls: CallInFlight[] = [];

  abstract get isReady(): boolean;
  abstract ready(): Promise<void>;
  abstract doubt(): void;
  abstract close(): void;
  abstract dispatch(call: Call): void;
  /** Throws GrpcError `unavailable` if the channel is closed. */
  protected abstract throwIfClosed(): void;

  unary<Request, Response>(method: Method<Request, Response, 'unary'>, request: Request, options: CallOptions = {}): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.throwIfClosed();
      const settle = { resolve: resolve as (response: unknown) => void, reject };
      this.#start(new UnaryCall(this, method as unknown as Method<unknown, unknown>, request, options, settle));
    });
  }

  stream<Request, Response>(
    method: Method<Request, Response, 'bidi-stream' | 'client-stream' | 'server-stream'>,
    options: CallOptions = {},
  ): ClientStream<Request, Response> {
    this.throwIfClosed();
    const call = new StreamCall(this, method as unknown as Method<unknown, unknown>, options);
    this.#start(call);
    return call as unknown as ClientStream<Request, Response>;
  }

  #start(call: Call): void {
    this.track(call);
    this.dispatch(call);
  }

  protected track(call: CallInFlight): void {
    call.index = this.#calls.push(call) - 1;
  }

  onCallEnded(call: CallInFlight): void {
    const last = this.#calls.pop() as CallInFlight;
    if (last === call) return;
    this.#calls[call.index] = last;
    last.index = call.index;
  }

  protected cancelCalls(): void {
    for (const call of [...this.#calls]) call.abort(new GrpcError('cancelled', 'the channel was closed'));
  }
}
