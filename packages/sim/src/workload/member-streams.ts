// Simulated versions of the two gRPC streams that the client library opens: LeaseKeepAlive and Watch. `MemberChannel` returns
// them to a simulated application (the *caller*) in place of real streams.
//
// Every event reaches a simulated process through its *gate* (world/event-gate.ts). `gate.enter` runs a callback at once, queues
// it while the process is paused, or drops it if the process is dead. `gate.onDeath` registers what happens when the process is
// killed.
import { type CallOptions, GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Machine } from '../world/machine.ts';
import type { Caller } from './caller.ts';
import { PacedStream } from './paced-stream.ts';

/** The interval of the simulated keepalive pings. A watch stream ends if its member is paused or unreachable at one of them. */
const KEEPALIVE_MS = 15_000;
/** The simulated time that the client takes to read one watch response. */
const READ_MS = 0.5;

/**
 * A LeaseKeepAlive stream that performs each renewal as a separate unary call, which the channel records for the checkers.
 * `responses` yields their results in order, and ends as soon as no renewal is pending.
 */
export class RenewalStream {
  readonly #renew: (request: pb.LeaseKeepAliveRequest) => Promise<object>;
  readonly #pending: Promise<object>[] = [];

  constructor(renew: (request: pb.LeaseKeepAliveRequest) => Promise<object>) {
    this.#renew = renew;
  }

  send(request: pb.LeaseKeepAliveRequest): boolean {
    const response = this.#renew(request);
    response.catch(() => undefined); // The reader of `responses` receives the error.
    this.#pending.push(response);
    return true;
  }

  get responses(): AsyncIterable<object> {
    return this.#read();
  }

  async *#read(): AsyncGenerator<object> {
    for (let response = this.#pending.shift(); response; response = this.#pending.shift()) yield await response;
  }

  finish(): void {
    // `responses` already ends after the response to the last request.
  }

  cancel(): void {
    // A renewal that is in flight still takes effect.
  }
}

/**
 * The client's end of a Watch stream to one member. A `PacedStream` reads the member's responses, and passes each through the
 * caller's gate into a queue, so a paused application sees them only when it resumes. `responses` yields that queue.
 *
 * The stream always ends with an error, which `responses` throws after the queued responses: the member's status if there is one,
 * and otherwise UNAVAILABLE.
 */
export class ClientWatchStream {
  /** Undefined if the connection was refused. */
  readonly #stream: PacedStream<pb.WatchRequest, pb.WatchResponse> | undefined;
  readonly #received: pb.WatchResponse[] = [];
  #endError: GrpcError | undefined;
  /** Resolved and replaced whenever a response arrives or the stream ends, which wakes the reader of `responses`. */
  #changed = Promise.withResolvers<void>();

  constructor(machine: Machine, caller: Caller, { signal, ...call }: CallOptions) {
    const { world } = caller;
    const { process } = machine;
    if (process?.isServing !== true || !caller.canReach(machine) || signal?.aborted === true) {
      this.#end('connection refused');
      return;
    }
    signal?.addEventListener('abort', () => this.cancel(), { once: true });
    // A paused or unreachable member does not end the stream, so only a keepalive ping would tell the client.
    const checkKeepalive = (): void => {
      if (this.#endError) return;
      if (process.gate.isPaused || !caller.canReach(machine)) this.cancel('keepalive ping timed out');
      else world.time.timers.after(KEEPALIVE_MS, checkKeepalive);
    };
    world.time.timers.after(KEEPALIVE_MS, checkKeepalive);
    this.#stream = new PacedStream({
      world,
      machine,
      method: pb.Watch.methods.watch,
      call,
      readMs: () => READ_MS,
      onResponse: (response) =>
        caller.gate.enter(() => {
          this.#received.push(response);
          this.#wake();
        }),
      onEnd: (error) => caller.gate.enter(() => this.#end(error ?? 'stream closed by the member')),
    });
    // The connections of a killed process close, so the member must see this stream end.
    caller.gate.onDeath(() => this.#stream?.close());
  }

  send(request: pb.WatchRequest): boolean {
    this.#stream?.send(request);
    return true;
  }

  get responses(): AsyncIterable<pb.WatchResponse> {
    return this.#read();
  }

  async *#read(): AsyncGenerator<pb.WatchResponse> {
    for (;;) {
      const response = this.#received.shift();
      if (response) yield response;
      else if (this.#endError) throw this.#endError;
      else await this.#changed.promise;
    }
  }

  cancel(reason = 'call canceled'): void {
    if (this.#endError) return;
    this.#stream?.close();
    this.#end(reason);
  }

  #end(reason: GrpcError | string): void {
    this.#endError ??= typeof reason === 'string' ? new GrpcError('unavailable', reason) : reason;
    this.#wake();
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
