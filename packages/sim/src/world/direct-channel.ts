// The client channel of a world without gRPC. It calls a member's handlers as a gRPC server would, and models latency,
// refused and broken connections, deadlines and flow control. Its window is tiny, so that backpressure is common.
import { EMPTY, messageOf } from '@distrokv/base';
import { type Timer, type Timers, allowManyListeners } from '@distrokv/env';
import {
  type CallOptions,
  type Channel,
  ChunkedResponse,
  type ClientStream,
  Encoded,
  GrpcError,
  type MessageMemory,
  type ServerStream,
  framed,
} from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';
import type { AnyHandler, MemberProcess } from './process.ts';

/** The one-way latency between a client and a machine. */
export const CLIENT_LATENCY_MS = 0.5;
/** The time that a client takes to read one chunk of a unary response. */
const CHUNK_READ_MS = 2;
/** The unread bytes at which the handler of a bidirectional stream must wait. Any other waits after each message. */
const WINDOW_BYTES = 2000;
const PREFIX_BYTES = 5;
const NO_MEMORY: MessageMemory = { allocate: () => undefined, share: () => {}, giveBack: () => {} };

const status = (code: GrpcError['code'], message: string): GrpcError => new GrpcError(code, message, { isAnswer: true });
const refused = (): GrpcError => new GrpcError('unavailable', 'connection refused', { isAnswer: true, neverSent: true });

export class DirectChannel implements Channel {
  readonly target: string;
  readonly #timers: Timers;
  readonly #process: () => MemberProcess | undefined;
  readonly #calls = new Set<{ cancel(): void }>();
  #count = 0;

  constructor(target: string, timers: Timers, process: () => MemberProcess | undefined) {
    this.target = target;
    this.#timers = timers;
    this.#process = process;
  }

  async unary<Q, A>(method: Method<Q, A, 'unary'>, request: Q, options?: CallOptions): Promise<A> {
    const call = this.stream(method, options);
    call.send(request);
    let response: A | undefined;
    for await (const each of call.responses) response = each;
    return response as A;
  }

  stream<Q, A>(method: Method<Q, A>, options: CallOptions = {}): ClientStream<Q, A> {
    // Every third call is served like one from the gateway or an embedded store, which takes its response whole.
    const isOnConnection = ++this.#count % 3 !== 0;
    const call: DirectCall<Q, A> = new DirectCall(method, {
      ...options,
      isOnConnection,
      timers: this.#timers,
      onEnd: () => this.#calls.delete(call),
    });
    this.#calls.add(call);
    this.#timers.after(CLIENT_LATENCY_MS, () => call.arrive(this.#process()));
    return call;
  }

  get isReady(): boolean {
    return this.#process()?.isServing === true;
  }

  ready(): Promise<void> {
    return this.isReady ? Promise.resolve() : Promise.reject(refused());
  }

  doubt(): void {
    // There is no connection to probe.
  }

  close(): void {
    for (const call of this.#calls) call.cancel();
  }
}

interface DirectCallOptions extends CallOptions {
  readonly timers: Timers;
  readonly isOnConnection: boolean;
  readonly onEnd: () => void;
}

/** Both ends of one call. */
class DirectCall<Q, A> implements ClientStream<Q, A> {
  readonly #method: Method<Q, A>;
  readonly #options: DirectCallOptions;
  readonly #abort = new AbortController();
  readonly #deadline: Timer | undefined;
  readonly #requests: Uint8Array[] = [];
  #process: MemberProcess | undefined;
  #isHalfClosed = false;
  /** The response bytes that the client has not read, in gRPC's framing. */
  #unread: Uint8Array = EMPTY;
  #hasReturned = false;
  #status: GrpcError | 'ok' | undefined;
  #clientEvent = Promise.withResolvers<void>();
  #serverEvent = Promise.withResolvers<void>();

  constructor(method: Method<Q, A>, options: DirectCallOptions) {
    const { timers, timeoutMs, signal } = options;
    this.#method = method;
    this.#options = options;
    if (timeoutMs !== undefined)
      this.#deadline = timers.after(timeoutMs, () => this.#break(status('deadline-exceeded', 'request timed out')));
    signal?.addEventListener('abort', () => this.cancel(), { once: true });
  }

  // --- The client's end ---

  send(request: Q): boolean {
    const bytes = this.#method.request.encode(request);
    this.#toServer(() => this.#requests.push(bytes));
    return true;
  }

  writable(): Promise<void> {
    return Promise.resolve();
  }

  finish(): void {
    this.#toServer(() => (this.#isHalfClosed = true));
  }

  cancel(): void {
    this.#break(status('cancelled', 'call canceled'));
  }

  get responses(): AsyncIterable<A> {
    return this.#readResponses();
  }

  async *#readResponses(): AsyncGenerator<A> {
    for (;;) {
      const unread = this.#unread;
      const end = this.#messageEnd;
      if (end <= unread.length) {
        yield this.#method.response.decode(unread.subarray(PREFIX_BYTES, end));
        this.#unread = this.#unread.subarray(end);
        this.#process?.gate.enter(() => this.#wakeServer());
      } else if (this.#status === undefined) await (this.#clientEvent = Promise.withResolvers()).promise;
      else if (this.#status !== 'ok') throw this.#status;
      else if (unread.length > 0) throw status('internal', 'a response does not have its announced length');
      else return;
    }
  }

  /** Messages that the client sends before the call has arrived are delivered with it. */
  #toServer(event: () => unknown): void {
    const deliver = (): void => {
      event();
      this.#wakeServer();
    };
    if (this.#process) this.#options.timers.after(CLIENT_LATENCY_MS, () => this.#process?.gate.enter(deliver));
    else deliver();
  }

  #break(error: GrpcError): void {
    if (this.#status !== undefined) return;
    this.#unread = EMPTY;
    this.#end(error);
    if (!this.#hasReturned) this.#toServer(() => this.#abort.abort(status('cancelled', 'context canceled')));
  }

  #end(result: GrpcError | 'ok'): void {
    this.#status ??= result;
    this.#deadline?.cancel();
    this.#clientEvent.resolve();
    this.#options.onEnd();
  }

  // --- The server's end ---

  arrive(process: MemberProcess | undefined): void {
    if (this.#status !== undefined) return;
    if (!process) return this.#return(refused());
    const { gate } = (this.#process = process);
    gate.onDeath(() => this.#return(status('unavailable', 'connection reset')));
    gate.enter(() => {
      const handler = process.running && process.handlers.get(this.#method.path);
      if (!handler) return this.#return(refused());
      this.#serve(handler).then(
        () => gate.enter(() => this.#return('ok')),
        (error: unknown) => gate.enter(() => this.#return(error instanceof GrpcError ? error : status('unknown', messageOf(error)))),
      );
    });
  }

  #return(result: GrpcError | 'ok'): void {
    if (this.#hasReturned) return;
    this.#hasReturned = true;
    this.#options.timers.after(CLIENT_LATENCY_MS, () => this.#end(result));
  }

  async #serve(handler: AnyHandler): Promise<void> {
    const { kind, request: type } = this.#method;
    const call = this.#serverStream();
    if (kind === 'bidi-stream') return void (await handler(call));
    const bytes = this.#requests.shift() ?? EMPTY;
    const response = await handler(handler.read?.(bytes) ?? type.decode(bytes), call);
    if (kind !== 'unary') return;
    if (!(response instanceof ChunkedResponse)) return void call.send(response as A);
    await response.write({
      memory: NO_MEMORY,
      begin: (length) => this.#write(Uint8Array.of(0, length >>> 24, length >>> 16, length >>> 8, length)),
      add: (chunk) => {
        this.#write(chunk);
        return this.#process?.options.env.timers.sleep(CHUNK_READ_MS).then(() => call.signal.throwIfAborted());
      },
    });
  }

  #serverStream(): ServerStream<Q, A> {
    const { metadata = {}, timeoutMs, isOnConnection } = this.#options;
    const entries = new Map(Object.entries({ 'user-agent': 'grpc-typescript-distrokv/sim', ...(metadata as Record<string, string>) }));
    const abort = this.#abort;
    return {
      path: this.#method.path,
      metadata: { get: (name) => entries.get(name), getBinary: () => undefined, entries: () => entries.entries() },
      peer: 'client:1',
      peerCommonName: undefined,
      isOnConnection,
      timeoutMs,
      get signal() {
        return allowManyListeners(abort.signal);
      },
      abort: (error) => {
        this.#return(error);
        abort.abort(status('cancelled', 'context canceled'));
        this.#wakeServer();
      },
      sendMetadata: () => {},
      setTrailers: () => {},
      requests: this.#readRequests(),
      send: (response) => this.#write(response instanceof Encoded ? response.bytes : framed(this.#method.response, response)),
      sendFramed: (bytes) => this.#write(bytes),
      memory: NO_MEMORY,
      writable: () => {
        const writable = this.#untilServer(() => this.#hasWindow);
        void Promise.allSettled([writable]); // The handler need not handle the rejection.
        return writable;
      },
    };
  }

  async *#readRequests(): AsyncGenerator<Q> {
    for (;;) {
      await this.#untilServer(() => this.#requests.length > 0 || this.#isHalfClosed);
      const bytes = this.#requests.shift();
      if (bytes === undefined) return;
      yield this.#method.request.decode(bytes);
    }
  }

  #write(bytes: Uint8Array): boolean {
    if (this.#status !== undefined || this.#hasReturned) return false;
    this.#unread = Buffer.concat([this.#unread, bytes]);
    // A unary response arrives with its status.
    if (this.#method.kind !== 'unary') this.#clientEvent.resolve();
    return this.#hasWindow;
  }

  /** The client consumes a partial message at once, or a large one could never be completed. */
  get #hasWindow(): boolean {
    const windowBytes = this.#method.kind === 'bidi-stream' ? WINDOW_BYTES : 1;
    return this.#status === undefined && (this.#unread.length < windowBytes || this.#messageEnd > this.#unread.length);
  }

  /** The offset at which the first unread message ends. */
  get #messageEnd(): number {
    const { buffer, byteOffset, length } = this.#unread;
    return length < PREFIX_BYTES ? Infinity : PREFIX_BYTES + new DataView(buffer, byteOffset).getUint32(1);
  }

  async #untilServer(condition: () => boolean): Promise<void> {
    while (!condition() && !this.#abort.signal.aborted) await this.#serverEvent.promise;
    this.#abort.signal.throwIfAborted();
  }

  #wakeServer(): void {
    this.#serverEvent.resolve();
    this.#serverEvent = Promise.withResolvers();
  }
}
