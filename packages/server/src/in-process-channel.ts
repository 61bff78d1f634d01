// The channel through which a process calls the member that it hosts, without a socket. The channel remains usable when
// the member restarts to recover from corruption.
import { type CallOptions, type Channel, type ClientStream, GrpcError } from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';

/** The member that is called. It is a different object after each recovery. */
interface Connectable {
  connect(target: string): Channel | undefined;
}

/**
 * A gRPC channel to whichever member is currently running in this process. Applications get one from
 * `OwnServer.connect`.
 */
export class OwnChannel implements Channel {
  readonly target: string;
  readonly #current: () => Connectable | undefined;
  readonly #failureReason: () => string | undefined;
  #member: Connectable | undefined;
  #channel: Channel | undefined;
  #isClosed = false;

  /**
   * `current` returns the running member, or undefined if there is none. `failureReason` returns the error message if
   * the member has failed.
   */
  constructor(target: string, current: () => Connectable | undefined, failureReason: () => string | undefined = () => undefined) {
    this.target = target;
    this.#failureReason = failureReason;
    this.#current = current;
  }

  unary<Request, Response>(method: Method<Request, Response, 'unary'>, request: Request, options?: CallOptions): Promise<Response> {
    const channel = this.#currentChannel();
    if (channel === undefined) return Promise.reject(this.#stoppedError());
    return channel.unary(method, request, options).catch((error: unknown) => {
      throw this.#explained(error, options);
    });
  }

  stream<Request, Response>(
    method: Method<Request, Response, 'bidi-stream' | 'client-stream' | 'server-stream'>,
    options?: CallOptions,
  ): ClientStream<Request, Response> {
    const channel = this.#currentChannel();
    if (channel === undefined) throw this.#stoppedError();
    return channel.stream(method, options);
  }

  get isReady(): boolean {
    return this.#currentChannel()?.isReady === true;
  }

  ready(): Promise<void> {
    return this.#currentChannel()?.ready() ?? Promise.reject(this.#stoppedError());
  }

  doubt(): void {
    // There is no connection to check, because the member is in this process.
  }

  close(): void {
    this.#isClosed = true;
    this.#channel?.close();
  }

  #currentChannel(): Channel | undefined {
    const member = this.#isClosed ? undefined : this.#current();
    if (member !== this.#member) {
      this.#member = member;
      this.#channel = member?.connect(this.target);
    }
    return this.#channel;
  }

  /** A member that fails cancels its calls. Their outcome stays unknown, but their error names the failure. */
  #explained(error: unknown, options: CallOptions | undefined): unknown {
    const isDropped = error instanceof GrpcError && error.code === 'cancelled' && options?.signal?.aborted !== true;
    const failure = isDropped ? this.#failureReason() : undefined;
    return failure === undefined ? error : new GrpcError('unavailable', failure, { cause: error });
  }

  #stoppedError(): GrpcError {
    const failure = this.#failureReason();
    if (failure === undefined) return new GrpcError('unavailable', 'the member is not running', { neverSent: true });
    return new GrpcError('unavailable', failure, { neverSent: true, connectionFailure: 'stopped' });
  }
}
