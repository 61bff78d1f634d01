// The server side of a connection. `NewConnection` detects the protocol from the first bytes, and `ServerConnection`
// turns HTTP/2 streams into calls.
//
// The server's owner can "hold" a new connection (`Server.holdConnections`). Its HTTP/2 handshake then stays unanswered, so a gRPC
// client sends its calls to other members meanwhile. A hold must be short compared with the client's timeouts, which is why each
// connection records the shortest timeout of its recent calls.
import { concatBytes } from '@distrokv/base';
import { type Socket, type SocketEvents } from '@distrokv/env';
import {
  type Connection,
  type ConnectionHandler,
  type ConnectionOptions,
  ErrorCode,
  type HeaderList,
  Http2Error,
  type Stream,
  createServerConnection,
  isOnlyHandshake,
  startsLikeHttp2,
} from '@distrokv/http2';
import { GrpcError } from '../status.ts';
import type { CallConnection, ConnectionOwner, ServerCall } from '../types/handler.ts';
import type { ArrivingBudget, ConnectionHold, ServerOptions } from '../types/server.ts';
import type { BufferPool } from '../wire/buffer-pool.ts';
import type { Deadlines } from '../wire/deadlines.ts';
import type { SharedFrames } from '../wire/shared-frames.ts';
import { Transport, type TransportHost } from '../wire/transport.ts';
import { errorTrailers } from '../wire/trailers.ts';
import type { PartialRequestBudget } from './partial-request-budget.ts';
import type { UploadQueue } from './upload-queue.ts';
import { Call, type CallHost } from './call.ts';
import { Http2Exchange } from './http-exchange.ts';
import { type CallRequest, parseRequest, trailersOnlyHeaders } from './request.ts';
import type { AddressState } from './address-limits.ts';
import type { Router } from './router.ts';
import { StreamCall } from './stream-call.ts';
import { UnaryCall } from './unary-call.ts';

/** A connection that is still held, or whose protocol is still unknown, is closed after this long. */
const FIRST_BYTES_TIMEOUT_MS = 10_000;
/** A call with an unusually short timeout is forgotten after two of these periods. */
const TIMEOUT_PERIOD_MS = 60_000;
/** The timeouts of calls in this first stretch of a connection are not recorded. Most of each may have been spent waiting to connect. */
const FIRST_CALLS_MS = 1000;
/** A client whose request is still arriving hears from the server this often. */
const UPLOAD_CREDIT_MS = 200;

/** The server state that its connections share. */
export interface ConnectionHost extends TransportHost {
  readonly options: ServerOptions;
  readonly http2: ConnectionOptions;
  readonly maxReceiveBytes: number;
  readonly partialRequests: PartialRequestBudget;
  readonly uploads: UploadQueue;
  readonly router: Router;
  readonly deadlines: Deadlines;
  readonly sharedFrames: SharedFrames;
  readonly newConnections: Set<NewConnection>;
  /** See `Server.holdConnections`. */
  hold(peer: string): ConnectionHold | undefined;
  /** See `Server.budgetArrivingRequests`. */
  arrivingBudgetOf(call: ServerCall): ArrivingBudget | undefined;
  readonly connections: Set<ServerConnection>;
  /** Connections that have ended at the HTTP/2 level and are waiting for the client to close the socket. */
  readonly lingering: Set<ServerConnection>;
  /** Parsed request headers, cached for as long as a connection retains the header list. */
  readonly requests: WeakMap<HeaderList, CallRequest>;
  /** Called after a connection is removed from `connections` or `lingering`. */
  onConnectionRemoved(): void;
}

/** An accepted connection that is held, or whose protocol, HTTP/2 or HTTP/1, is not yet known. */
export class NewConnection implements SocketEvents {
  readonly #socket: Socket;
  readonly #host: ConnectionHost;
  readonly #address: AddressState;
  readonly #acceptedMs: number;
  #received: Uint8Array[] = [];
  #isHeld = false;

  constructor(socket: Socket, host: ConnectionHost, address: AddressState) {
    this.#socket = socket;
    this.#host = host;
    this.#address = address;
    this.#acceptedMs = host.env.clock.monotonicMs();
    host.newConnections.add(this);
    if (socket.tls?.protocol === 'http/1.1') this.#handOffToHttp1(new Uint8Array(0));
    else socket.open(this);
  }

  onData(bytes: Uint8Array): void {
    this.#received.push(bytes);
    const received = this.#received.length === 1 ? bytes : concatBytes(this.#received);
    const isHttp2 = startsLikeHttp2(received);
    if (isHttp2 === 'no') this.#handOffToHttp1(received);
    else if (isHttp2 === 'yes' && !(isOnlyHandshake(received) && this.#hold())) this.#handOffToHttp2(received);
  }

  /** Returns whether the connection is held. */
  #hold(): boolean {
    if (this.#isHeld) return true;
    const released = this.#host.hold(this.#socket.remote);
    void released?.then((onOpen) => {
      if (this.#host.newConnections.has(this)) this.#handOffToHttp2(concatBytes(this.#received), onOpen ?? undefined);
    });
    return (this.#isHeld = released !== undefined);
  }

  onDrain(): void {
    // Nothing has been written yet.
  }

  onEnd(): void {
    this.destroy();
  }

  onClose(): void {
    this.#host.newConnections.delete(this);
    this.#address.release();
  }

  tick(nowMs: number): void {
    if (nowMs - this.#acceptedMs > FIRST_BYTES_TIMEOUT_MS) this.destroy();
  }

  destroy(): void {
    this.#host.newConnections.delete(this);
    this.#socket.destroy();
  }

  #handOffToHttp2(received: Uint8Array, onOpen?: (connection: CallConnection) => void): void {
    this.#host.newConnections.delete(this);
    const connection = new ServerConnection(this.#socket, this.#host, this.#address, isOnlyHandshake(received));
    onOpen?.(connection);
    connection.receive(received);
  }

  #handOffToHttp1(received: Uint8Array): void {
    const { onHttp1 } = this.#host.options;
    this.#host.newConnections.delete(this);
    if (onHttp1 === undefined) this.#socket.destroy();
    else {
      this.#address.release();
      onHttp1(this.#socket, received);
    }
  }
}

/** The object that handles a stream: a gRPC call or a plain HTTP exchange. */
type StreamContext = Call | Http2Exchange;

/** An HTTP/2 connection. It creates a call for each new stream and routes the stream's events to it. */
export class ServerConnection implements ConnectionHandler<StreamContext>, CallHost, CallConnection {
  readonly peer: string;
  readonly peerCommonName: string | undefined;
  readonly deadlines: Deadlines;
  readonly maxReceiveBytes: number;
  readonly memory: BufferPool;
  readonly partialRequests: PartialRequestBudget;
  readonly uploads: UploadQueue;
  readonly isOnConnection = true;
  readonly connection: CallConnection = this;
  readonly hasAwaitedHandshake: boolean;
  readonly isOwnProcess: boolean;
  /** The time of the last tick at which the connection had a call, or had had one since the tick before. */
  busyMs: number;
  #hasHadCall = false;
  /** The shortest timeouts of the current period, and of the last one that had any. */
  #shortestTimeoutMs = Infinity;
  #earlierTimeoutMs = Infinity;
  #periodStartMs: number;
  /** The end of `FIRST_CALLS_MS`. */
  readonly #settledMs: number;
  #owner: ConnectionOwner | undefined;
  readonly #host: ConnectionHost;
  readonly #address: AddressState;
  readonly #connection: Connection;
  readonly #transport: Transport;
  /** A one-entry cache, because consecutive calls often have the identical header list. */
  #lastHeaders: HeaderList | undefined;
  #lastRequest: CallRequest | undefined;
  #reportedBadHeaders = false;
  #dataListeners: Set<() => void> | undefined;
  /** When credit is next returned early. It is undefined unless a request is arriving in parts. */
  #creditDueMs: number | undefined;

  constructor(socket: Socket, host: ConnectionHost, address: AddressState, hasAwaitedHandshake: boolean) {
    this.#host = host;
    this.#address = address;
    this.hasAwaitedHandshake = hasAwaitedHandshake;
    this.peer = socket.remote;
    this.isOwnProcess = socket.isTrusted === true;
    this.peerCommonName = socket.tls?.peerCommonName;
    this.deadlines = host.deadlines;
    this.maxReceiveBytes = host.maxReceiveBytes;
    this.memory = host.buffers;
    this.partialRequests = host.partialRequests;
    this.uploads = host.uploads;
    this.#connection = createServerConnection<StreamContext>(this, host.http2, address);
    this.#periodStartMs = this.busyMs = host.env.clock.monotonicMs();
    this.#settledMs = this.busyMs + FIRST_CALLS_MS;
    this.#connection.tick(this.busyMs);
    this.#transport = new Transport(socket, this.#connection, host, () => this.#onSocketClosed(), address);
    host.connections.add(this);
    socket.open(this.#transport);
  }

  receive(bytes: Uint8Array): void {
    this.#transport.onData(bytes);
  }

  /**
   * A client whose header size limit is too small fails every call. That is reported once per connection, so that it
   * cannot flood the log.
   */
  onUnexpectedError(error: unknown, path: string): void {
    if (error instanceof Http2Error && error.code === 'bad-headers') {
      if (this.#reportedBadHeaders) return;
      this.#reportedBadHeaders = true;
    }
    this.#host.options.onUnexpectedError?.(error, path);
  }

  onHeaders(stream: Stream<StreamContext>, headers: HeaderList, endStream: boolean): void {
    this.#hasHadCall = true;
    const request = this.#requestOf(headers);
    const { rejection, route, timeoutMs } = request;
    if (timeoutMs !== undefined && timeoutMs < this.#shortestTimeoutMs && this.#host.env.clock.monotonicMs() >= this.#settledMs)
      this.#shortestTimeoutMs = timeoutMs;
    if (rejection !== undefined || route === undefined) this.#handleUnrouted(stream, request, headers, endStream);
    else if (route.kind === 'unary') {
      const call = new UnaryCall(this, request, stream, route);
      stream.context = call;
      if (endStream) call.onData(EMPTY, true);
    } else {
      const call = new StreamCall(this, request, stream, route);
      stream.context = call;
      if (endStream) call.onData(EMPTY, true);
      call.run();
    }
  }

  onConnectionData(listener: () => void): () => void {
    const listeners = (this.#dataListeners ??= new Set());
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  onData(stream: Stream<StreamContext>, bytes: Uint8Array, endStream: boolean): void {
    if (this.#dataListeners !== undefined) for (const listener of this.#dataListeners) listener();
    const call = stream.context;
    if (call === undefined) stream.consume(bytes.length);
    else call.onData(bytes, endStream);
    if (endStream) this.#creditDueMs = undefined;
    else if (call instanceof UnaryCall) this.#acknowledgeUpload();
  }

  /**
   * On a slow link, a client's PING waits behind its own upload, so the client cannot tell this server from one that hangs.
   * Flow-control credit tells it that its data is being read.
   */
  #acknowledgeUpload(): void {
    const nowMs = this.#host.env.clock.monotonicMs();
    if (this.#creditDueMs !== undefined) {
      if (nowMs < this.#creditDueMs) return;
      this.#connection.returnCredit();
    }
    this.#creditDueMs = nowMs + UPLOAD_CREDIT_MS;
  }

  onTrailers(stream: Stream<StreamContext>): void {
    stream.context?.onData(EMPTY, true);
  }

  onReset(stream: Stream<StreamContext>): void {
    stream.context?.cancel();
  }

  onStreamEnd({ context }: Stream<StreamContext>): void {
    if (context instanceof Call) context.release();
  }

  onWritable(stream: Stream<StreamContext>): void {
    stream.context?.onWritable();
  }

  framesOf({ id }: Stream<StreamContext>, bytes: Uint8Array, maxFrameSize: number): Uint8Array | undefined {
    return this.#host.sharedFrames.get(bytes, id, maxFrameSize);
  }

  onDataMoved(bytes: Uint8Array): void {
    this.#transport.onDataMoved(bytes);
  }

  onOutput(): void {
    this.#transport.scheduleFlush();
  }

  onClose(error: Http2Error | undefined): void {
    if (error !== undefined && error.code === 'protocol') this.#host.options.onBadConnection?.(this.peer, error);
    this.#owner?.onClose();
    this.#host.lingering.add(this);
    this.#host.connections.delete(this);
    this.#transport.end();
    this.#host.onConnectionRemoved();
  }

  /** The bytes in the queues of its streams. */
  get queuedBytes(): number {
    return this.#connection.queuedBytes;
  }

  get unsentBytes(): number {
    return this.#connection.closed ? 0 : this.#transport.unsentBytes - this.queuedBytes;
  }

  get mayBeDelivering(): boolean {
    return this.#transport.mayBeDelivering;
  }

  get isIdle(): boolean {
    return this.#connection.openStreams === 0;
  }

  get shortestTimeoutMs(): number {
    return Math.min(this.#shortestTimeoutMs, this.#earlierTimeoutMs);
  }

  get owner(): ConnectionOwner | undefined {
    return this.#owner;
  }

  set owner(owner: ConnectionOwner | undefined) {
    this.#owner = owner;
    if (this.#connection.closed) owner?.onClose();
  }

  arrivingBudgetOf(call: ServerCall): ArrivingBudget | undefined {
    return this.#host.arrivingBudgetOf(call);
  }

  pause(): () => void {
    return this.#transport.pause();
  }

  drop(): void {
    this.#transport.destroy('the server is short of resources');
  }

  /** Whether it has had no call since `sinceMs`. */
  isIdleSince(sinceMs: number): boolean {
    return this.isIdle && !this.#hasHadCall && this.busyMs <= sinceMs;
  }

  tick(nowMs: number, afterStall: boolean): void {
    if (this.#hasHadCall || !this.isIdle) this.busyMs = nowMs;
    this.#hasHadCall = false;
    if (nowMs - this.#periodStartMs >= TIMEOUT_PERIOD_MS && this.#shortestTimeoutMs !== Infinity)
      [this.#earlierTimeoutMs, this.#shortestTimeoutMs, this.#periodStartMs] = [this.#shortestTimeoutMs, Infinity, nowMs];
    this.#transport.tick(nowMs, afterStall);
  }

  /** Starts a graceful shutdown. The connection accepts no new calls and closes when those in flight have ended. */
  drain(): void {
    this.#connection.shutdown();
  }

  /** The GOAWAY tells the client that the calls that are still on their way have had no effect. */
  closeIfIdle(): void {
    if (this.isIdle && !this.mayBeDelivering) this.#connection.close(ErrorCode.noError, 'shutting down');
  }

  destroy(): void {
    this.#transport.destroy('the server is shutting down');
  }

  /**
   * Handles a stream that no gRPC handler will serve: passes a plain HTTP request to `onHttp2`, and rejects anything
   * else.
   */
  #handleUnrouted(stream: Stream<StreamContext>, { rejection, isPlainHttp }: CallRequest, headers: HeaderList, endStream: boolean): void {
    const { onHttp2 } = this.#host.options;
    if (!isPlainHttp || onHttp2 === undefined) {
      rejectCall(stream, rejection);
      return;
    }
    const exchange = new Http2Exchange(this.peer, headers, stream, endStream);
    stream.context = exchange;
    onHttp2(exchange);
  }

  #onSocketClosed(): void {
    this.#host.lingering.delete(this);
    this.#address.release();
    this.#host.onConnectionRemoved();
  }

  #requestOf(headers: HeaderList): CallRequest {
    if (headers === this.#lastHeaders && this.#lastRequest !== undefined) return this.#lastRequest;
    let request = this.#host.requests.get(headers);
    if (request === undefined) {
      request = parseRequest(headers, this.#host.router);
      // A timeout usually differs from call to call, and weak entries that are never used slow down garbage collection.
      if (request.timeoutMs === undefined) this.#host.requests.set(headers, request);
    }
    this.#lastHeaders = headers;
    this.#lastRequest = request;
    return request;
  }
}

const EMPTY = new Uint8Array(0);

/** Sends a Trailers-Only error, or resets the stream if that exceeds the client's header size limit. */
function rejectCall(stream: Stream<StreamContext>, rejection: CallRequest['rejection']): void {
  try {
    stream.sendHeaders(rejectionHeaders(rejection), true);
  } catch (error) {
    if (!(error instanceof Http2Error)) throw error;
    stream.reset(ErrorCode.internalError);
  }
}

function rejectionHeaders(rejection: CallRequest['rejection']): HeaderList {
  if (rejection === undefined || rejection instanceof GrpcError)
    return [...trailersOnlyHeaders, ...errorTrailers(rejection ?? new GrpcError('unimplemented', 'unknown method'))];
  const grpc = errorTrailers(new GrpcError(rejection.status === '415' ? 'invalid-argument' : 'internal', rejection.text));
  return [':status', rejection.status, 'content-type', 'application/grpc', ...grpc];
}
