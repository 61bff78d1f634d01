// The way from the store under test to the cluster. It counts the store's requests, holds them while a failure strikes at one
// of them, and can then lose or alter them. Underneath are the real channel and simulated sockets.
import { type Env, type Socket, createMemoryEnv } from '@distrokv/env';
import { type CallOptions, type Channel, type ClientStream, GrpcError, createChannel } from '@distrokv/grpc';
import { type Method, NumberedWrite } from '@distrokv/proto';
import { OwnChannel, type OwnServer } from '@distrokv/server';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

/** The request at which a failure strikes. */
export interface Request {
  /** The endpoint that it goes to. */
  readonly target: string;
  /** Sends it to the member. It resolves when the response is there, or at once for a stream. */
  readonly send: () => Promise<unknown>;
}

/** Resolves when the failure is in place. A request that it has not sent is sent then, unless it resolves to an error for it. */
export type Strike = (request: Request) => Promise<GrpcError | void>;

export class Link {
  /** The paths of the requests since `arm`. */
  readonly requests: string[] = [];
  /** Where new connections go. */
  cluster: World;
  /** Whether the server has only the etcd API. */
  isEtcd = false;
  dropsNumbers = false;
  /** If set, requests meet an embedded member that has stopped for this reason. */
  stoppedBy: string | undefined;
  /** If set, requests go to the member of this machine without a socket, as those of an embedded store do. */
  embeddedIn: Machine | undefined;
  /** Sees each request, also on a stream, before it is sent. */
  onRequest: ((request: unknown) => void) | undefined;
  readonly #sockets = new Map<Socket, { readonly target: string; isSilent: boolean }>();
  #armed: { readonly at: number; readonly strike: Strike } | undefined;
  /** Set while a failure strikes. Later requests wait for it, and so keep their order. */
  #striking: Promise<unknown> | undefined;

  constructor(cluster: World) {
    this.cluster = cluster;
  }

  /** Starts counting. `strike` runs before request number `at` is sent. */
  arm(at: number, strike: Strike): void {
    this.requests.length = 0;
    this.#armed = { at, strike };
  }

  resetConnections(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
    this.#sockets.clear();
  }

  /** The current connection to an endpoint carries nothing more, and neither end is told. */
  silence(target: string): void {
    for (const state of this.#sockets.values()) state.isSilent ||= state.target === target;
  }

  channelTo(target: string): Channel {
    const base = createMemoryEnv({ seed: this.cluster.random.uint32(), time: this.cluster.time });
    const env: Env = {
      ...base,
      net: { ...base.net, connect: async (to) => this.#watch(target, await this.cluster.network.sockets.at('client').connect(to)) },
    };
    const [connected, stopped] = [
      createChannel(target, { env }),
      new OwnChannel(
        target,
        () => undefined,
        () => this.stoppedBy,
      ),
    ];
    const embedded = new Map<OwnServer, Channel>();
    const current = (): Channel => {
      if (this.stoppedBy !== undefined) return stopped;
      const server = this.embeddedIn?.process?.server;
      return server === undefined ? connected : embedded.getOrInsertComputed(server, () => server.connect(target));
    };
    return {
      target,
      get isReady() {
        return current().isReady;
      },
      get generation() {
        return connected.generation;
      },
      ready: () => current().ready(),
      doubt: () => current().doubt(),
      close: () => connected.close(),
      unary: (method, request, options) => this.#pass(target, method.path, () => this.#unary(current(), method, request, options)),
      stream: (method, options) => this.#stream(target, method.path, () => current().stream(method, options)),
    };
  }

  #unary<Q, A>(channel: Channel, method: Method<Q, A, 'unary'>, request: Q, options: CallOptions | undefined): Promise<A> {
    this.onRequest?.(request instanceof NumberedWrite ? request.request : request);
    if (this.isEtcd && method.path.startsWith('/distrokv.'))
      return Promise.reject(new GrpcError('unimplemented', `unknown service ${method.path}`));
    return channel.unary(method, this.dropsNumbers && request instanceof NumberedWrite ? (request.request as Q) : request, options);
  }

  /** What the store sends on a stream that is being held follows when it opens. */
  #stream<Q, A>(target: string, path: string, open: () => ClientStream<Q, A>): ClientStream<Q, A> {
    const opening = this.#pass(target, path, async () => open());
    const then = (use: (stream: ClientStream<Q, A>) => unknown): void => void opening.then(use, () => undefined);
    return {
      send: (request) => {
        this.onRequest?.(request);
        then((stream) => stream.send(request));
        return true;
      },
      writable: () => Promise.resolve(),
      finish: () => then((stream) => stream.finish()),
      cancel: () => then((stream) => stream.cancel()),
      responses: {
        async *[Symbol.asyncIterator]() {
          yield* (await opening).responses;
        },
      },
    };
  }

  #pass<A>(target: string, path: string, send: () => Promise<A>): Promise<A> {
    const index = this.requests.push(path) - 1;
    if (this.#striking !== undefined) return this.#striking.then(send);
    if (this.#armed?.at !== index) return send();
    let sent: Promise<A> | undefined;
    const striking = this.#armed.strike({ target, send: () => (sent ??= send()).catch(() => undefined) });
    this.#striking = striking;
    const outcome = striking.then((error) => (error ? Promise.reject(error) : (sent ?? send())));
    void striking.then(() => (this.#striking = undefined));
    return outcome;
  }

  #watch(target: string, socket: Socket): Socket {
    const state = { target, isSilent: false };
    const [open, write] = [socket.open.bind(socket), socket.write.bind(socket)];
    socket.open = (events) =>
      open({
        onData: (bytes) => void (state.isSilent || events.onData(bytes)),
        onDrain: () => events.onDrain(),
        onEnd: () => void (state.isSilent || events.onEnd()),
        onClose: (error) => events.onClose(error),
      });
    socket.write = (bytes, isLast) => state.isSilent || write(bytes, isLast);
    this.#sockets.set(socket, state);
    return socket;
  }
}
