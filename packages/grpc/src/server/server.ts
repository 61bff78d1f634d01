// The gRPC server. It owns the services, listeners and connections, and shuts them down in order.
//
// A request passes through these stages:
//
// 1. A listener accepts the socket, and the per-address limiter admits or queues it (address-limits.ts).
// 2. The first bytes identify the protocol. HTTP/1 is handed to `onHttp1`, so one port can serve both (connection.ts).
// 3. For each new stream, the headers are parsed and routed to a handler (request.ts, router.ts).
// 4. A call object decodes the requests, runs the handler, and sends the responses and trailers (unary-call.ts,
//    stream-call.ts).
// 5. The transport writes all the output that one event produced to the socket together (wire/transport.ts).
//
// Handlers run on the event loop, so per-call overhead limits throughput. That is why calls share parsed headers, one
// deadline timer and a buffer pool, and why a synchronous unary handler completes without a promise. One tick per
// second drives all connection timeouts.
//
// `close` stops the listeners, sends GOAWAY, waits up to the grace period for calls in flight, and then destroys the
// remaining connections.
import { type Listener, NetError, type Socket, createNodeEnv, hostAndPort, type Timer } from '@distrokv/env';
import type { ConnectionOptions } from '@distrokv/http2';
import type { Service } from '@distrokv/proto';
import { LocalChannel } from '../local/channel.ts';
import { LocalConnection } from '../local/connection.ts';
import { GrpcError, type StatusName } from '../status.ts';
import type { Channel } from '../types/channel.ts';
import type { Handlers, ServerCall } from '../types/handler.ts';
import type {
  ArrivingBudget,
  ListenAddress,
  Listening,
  ListenTls,
  LocalCall,
  LocalCaller,
  LocalServer,
  Server,
  ServerOptions,
  ConnectionHold,
} from '../types/server.ts';
import { BufferPool } from '../wire/buffer-pool.ts';
import { SharedFrames } from '../wire/shared-frames.ts';
import { Deadlines } from '../wire/deadlines.ts';
import { startTicks } from '../wire/ticks.ts';
import { PartialRequestBudget } from './partial-request-budget.ts';
import { UploadQueue } from './upload-queue.ts';
import { type ConnectionHost, NewConnection, type ServerConnection } from './connection.ts';
import type { ServerCounts } from './counts.ts';
import { callLocally } from './local-call.ts';
import { AddressLimiter } from './address-limits.ts';
import { Router } from './router.ts';

const DEFAULT_MAX_RECEIVE_BYTES = 4 << 20;
const DEFAULT_GRACE_MS = 1000;
/** A connection that has had no call for this long gives way to a new one when file descriptors run out. */
const MIN_IDLE_MS = 2000;
/**
 * During shutdown, how long a connection without calls has to acknowledge GOAWAY. The ports are closed by then, so waiting
 * longer for one stalled client would prolong a restart for all others. It covers a satellite link.
 */
const CLOSE_ROUND_TRIP_MS = 1000;
/** During shutdown, how long to wait after the last call for clients to read GOAWAY and close their sockets. */
const CLOSE_LINGER_MS = 250;

/**
 * etcd's defaults for the minimum client ping interval and for the server's own keepalive (`GRPCKeepAlive*` in etcd's
 * embed package).
 */
const keepalive: ConnectionOptions = {
  minPingIntervalMs: 5000,
  keepaliveMs: 7_200_000,
  keepaliveTimeoutMs: 20_000,
};

/** Creates a server. Register handlers with `addService`, then call `listen`. */
export function createServer(options: ServerOptions = {}): Server & LocalServer {
  return new GrpcServer(options);
}

class GrpcServer implements Server, LocalServer {
  readonly #host: ConnectionHost;
  readonly #listeners = new Set<Listener>();
  /** The open in-process channels. */
  readonly #localChannels = new Set<Channel>();
  #ticker: Timer | undefined;
  #closed: Promise<void> | undefined;
  #onConnectionRemoved: () => void = () => {};
  readonly #addresses: AddressLimiter;
  #lastTickMs: number;
  #hold: (peer: string) => ConnectionHold | undefined = () => undefined;
  #budgetFor: (call: ServerCall) => ArrivingBudget | undefined = () => undefined;

  constructor(options: ServerOptions) {
    const env = options.env ?? createNodeEnv();
    const buffers = new BufferPool();
    this.#host = {
      env,
      options,
      http2: { ...keepalive, ...options.http2 },
      maxReceiveBytes: options.maxReceiveBytes ?? DEFAULT_MAX_RECEIVE_BYTES,
      partialRequests: new PartialRequestBudget(options.maxArrivingBytes ?? Infinity),
      uploads: new UploadQueue(env.timers, options.maxUploadBytes ?? Infinity),
      router: new Router(options),
      deadlines: new Deadlines(env.clock, env.timers),
      buffers,
      sharedFrames: new SharedFrames(buffers),
      newConnections: new Set(),
      hold: (peer) => this.#hold(peer),
      arrivingBudgetOf: (call) => this.#budgetFor(call),
      connections: new Set(),
      lingering: new Set(),
      requests: new WeakMap(),
      onConnectionRemoved: () => this.#onConnectionRemoved(),
    };
    this.#addresses = new AddressLimiter(
      options.perAddress,
      env.timers,
      (socket, address) => new NewConnection(socket, this.#host, address),
    );
    this.#lastTickMs = env.clock.monotonicMs();
  }

  get services(): readonly string[] {
    return this.#host.router.services;
  }

  addService<S extends { readonly typeName: string; readonly methods: object }>(service: S, handlers: Handlers<S>): void {
    this.#host.router.add(service as unknown as Service, handlers as Readonly<Record<string, unknown>>);
  }

  get counts(): ServerCounts {
    return this.#host.router.counts;
  }

  get unsentBytes(): number {
    let sum = 0;
    for (const { queuedBytes, unsentBytes } of this.#host.connections) sum += queuedBytes + unsentBytes;
    return sum;
  }

  get arrivingBytes(): number {
    return this.#host.partialRequests.bytes;
  }

  get maxReceiveBytes(): number {
    return this.#host.maxReceiveBytes;
  }

  callLocally(path: string, peer: string, caller: LocalCaller): LocalCall {
    const { router, deadlines, maxReceiveBytes, buffers, options } = this.#host;
    const route = router.find(path);
    if (route === undefined) throw router.unimplementedError(path);
    const onUnexpectedError = (error: unknown): void => options.onUnexpectedError?.(error, path);
    const host = { peer, peerCommonName: undefined, deadlines, maxReceiveBytes, memory: buffers, onUnexpectedError };
    return callLocally({ ...host, onParts: caller.onParts?.bind(caller) }, path, route, router.counts, caller);
  }

  connectLocally(target: string): Channel {
    const { router, deadlines, maxReceiveBytes, buffers: memory, options } = this.#host;
    const onUnexpectedError = (error: unknown, path: string): void => options.onUnexpectedError?.(error, path);
    const caller = { peer: target, peerCommonName: undefined, isOwnProcess: true };
    const connection = new LocalConnection({ ...caller, deadlines, maxReceiveBytes, memory, onUnexpectedError }, router);
    const channel: Channel = new LocalChannel(target, connection, () => this.#localChannels.delete(channel));
    this.#localChannels.add(channel);
    if (this.#closed !== undefined) channel.close();
    else this.#startTicks();
    return channel;
  }

  accept(socket: Socket): void {
    if (this.#closed !== undefined) return socket.destroy();
    this.#startTicks();
    this.#addresses.accept(socket);
  }

  async listen(address: ListenAddress): Promise<Listening> {
    const { env, options } = this.#host;
    const where = hostAndPort(address.host, address.port);
    if (this.#closed !== undefined) throw new GrpcError('failed-precondition', `cannot listen on ${where}: the server is closed`);
    // "localhost" can resolve to two addresses, and a conflict on one of them could go unnoticed. Use IPv4, as Go's
    // listeners do.
    const host = address.host === 'localhost' ? '127.0.0.1' : address.host;
    try {
      const listener = await env.net.listen(
        {
          host,
          port: address.port,
          reusePort: address.reusePort === true,
          ...(address.tls !== undefined && { tls: withProtocols(address.tls, options) }),
          plainToo: address.plainToo === true,
          usesReserve: options.usesReserve === true,
          makeRoom: () => this.#dropIdleConnection(),
          onRefused: (remote, error) => options.onBadConnection?.(remote, error),
        },
        (socket) => this.accept(socket),
      );
      this.#listeners.add(listener);
      this.#startTicks();
      return { port: listener.port, setTls: (tls) => listener.setTls(withProtocols(tls, options)) };
    } catch (cause) {
      throw listenError(cause, where);
    }
  }

  holdConnections(hold: (peer: string) => ConnectionHold | undefined): void {
    this.#hold = hold;
  }

  budgetArrivingRequests(budgetFor: (call: ServerCall) => ArrivingBudget | undefined): void {
    this.#budgetFor = budgetFor;
  }

  /** Closes the oldest connection that has been idle for a while, and returns its address. */
  #dropIdleConnection(): string | undefined {
    const sinceMs = this.#host.env.clock.monotonicMs() - MIN_IDLE_MS;
    for (const connection of this.#host.connections) {
      if (!connection.isIdleSince(sinceMs)) continue;
      connection.drop();
      return connection.peer;
    }
    return undefined;
  }

  close({ graceMs = DEFAULT_GRACE_MS }: { readonly graceMs?: number } = {}): Promise<void> {
    this.#closed ??= this.#close(graceMs);
    return this.#closed;
  }

  async #close(graceMs: number): Promise<void> {
    const { env, newConnections, connections, lingering, deadlines } = this.#host;
    await Promise.all([...this.#listeners].map((listener) => listener.close()));
    this.#addresses.close();
    for (const connection of [...newConnections]) connection.destroy();
    if (graceMs > 0) {
      const endMs = env.clock.monotonicMs() + graceMs;
      const leftMs = (): number => Math.max(0, endMs - env.clock.monotonicMs());
      for (const connection of [...connections]) connection.drain();
      await this.#untilEmpty(connections, Math.min(graceMs, CLOSE_ROUND_TRIP_MS));
      for (const connection of [...connections]) connection.closeIfIdle();
      await this.#untilEmpty(connections, leftMs());
      await this.#untilEmpty(lingering, CLOSE_LINGER_MS);
      for (const connection of [...lingering]) if (!connection.mayBeDelivering) connection.destroy();
      await this.#untilEmpty(lingering, leftMs());
    }
    for (const connection of [...connections, ...lingering]) connection.destroy();
    for (const channel of [...this.#localChannels]) channel.close();
    this.#ticker?.cancel();
    deadlines.close();
  }

  /** Resolves when `set` is empty, or after `timeoutMs`. */
  #untilEmpty(set: ReadonlySet<ServerConnection>, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel();
        this.#onConnectionRemoved = () => {};
        resolve();
      };
      const timer = this.#host.env.timers.after(timeoutMs, done);
      this.#onConnectionRemoved = () => {
        if (set.size === 0) done();
      };
      this.#onConnectionRemoved();
    });
  }

  #startTicks(): void {
    this.#ticker ??= startTicks(this.#host.env, (nowMs, afterStall) => this.#tick(nowMs, afterStall));
  }

  #tick(nowMs: number, afterStall: boolean): void {
    const { newConnections, connections, lingering, buffers, sharedFrames } = this.#host;
    sharedFrames.clear();
    buffers.tick();
    this.#addresses.tick(nowMs - this.#lastTickMs);
    this.#lastTickMs = nowMs;
    if (!afterStall) for (const connection of [...newConnections]) connection.tick(nowMs);
    for (const connection of [...connections, ...lingering]) connection.tick(nowMs, afterStall);
  }
}

function withProtocols(tls: ListenTls, options: ServerOptions): ListenTls & { readonly protocols: readonly string[] } {
  return { ...tls, protocols: options.onHttp1 === undefined ? ['h2'] : ['h2', 'http/1.1'] };
}

const listenCodes: Partial<Record<string, StatusName>> = { permission: 'permission-denied' };

function listenError(cause: unknown, where: string): unknown {
  if (!(cause instanceof NetError)) return cause;
  return new GrpcError(listenCodes[cause.code] ?? 'unavailable', `cannot listen on ${where}: ${cause.message}`, { cause });
}
