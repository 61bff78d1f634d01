// The connection pool: tracks the endpoints of one cluster and picks one for each call.
//
// The pool is sticky rather than load-balancing. Calls go to one endpoint for as long as it is healthy, and connections
// to others are kept warm so that failover does not wait for a handshake. An endpoint that fails is ranked last for a
// cooldown period.
//
// There are no background health checks. Health is inferred from real calls, and an endpoint is tried again only when a
// call needs it.
import { type Clock, type Env, type Timers, createNodeEnv, allowManyListeners } from '@distrokv/env';
import { type Channel, type ChannelOptions, type ClientStream, createChannel, GrpcError } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { type Endpoint, readEndpoint, splitEndpoints } from './endpoints.ts';
import { type Dispatcher, HedgedCall, type HedgedCallOptions, type Pipeline, type Send } from './hedged-call.ts';
import { ClientError } from './errors.ts';
import { type CallKind, closedError, toClientError } from './outcome.ts';
import { combineFailures, isAwaitingExpiry, isLeaderless, isThrottled, mayResendAfterOutage } from './retry-policy.ts';
import { toBytes } from './key-range.ts';
import { LinkedSignal } from './linked-signal.ts';
import { retryAfter } from './retry.ts';
import { TokenSource, unlessCancelled } from './token-source.ts';
import { HedgeTimer } from './hedge-timer.ts';
import { type LocalServer, channelToLocalServer } from './local-server.ts';
import { withOwnBuffers } from './own-buffers.ts';
import { orWithPassword } from './password-fallback.ts';
import { Route } from './route.ts';
import { ConnectionRace } from './connection-race.ts';

/** TLS settings of a client. Certificates and keys are the contents of PEM files, not paths. */
export interface TlsOptions {
  /**
   * The CA certificates that verify the servers.
   *
   * @defaultValue the CAs that Node.js trusts
   */
  readonly ca?: Uint8Array;
  /** The client certificate, for mutual TLS. It requires `key`. */
  readonly cert?: Uint8Array;
  /** The private key of `cert`. */
  readonly key?: Uint8Array;
  /**
   * The name to verify the server's certificate against.
   *
   * @defaultValue the host of the endpoint
   */
  readonly serverName?: string;
  /**
   * Accept any server certificate. This allows man-in-the-middle attacks, so use it only for testing.
   *
   * @defaultValue `false`
   */
  readonly insecureSkipVerify?: boolean;
}

/** Connection options shared by all low-level clients. */
export interface PoolOptions {
  /**
   * The client addresses of one cluster's members: `host:port`, `http://host:port`, `https://host:port`, `unix:path` or
   * `unixs:path`. An element can list several, separated by commas.
   */
  readonly endpoints: readonly string[];
  /** TLS settings for `https` and `unixs` endpoints. Setting this also enables TLS for endpoints without a scheme. */
  readonly tls?: TlsOptions;
  /** The user to authenticate as. It requires `password`. The client fetches and refreshes tokens automatically. */
  readonly username?: string;
  /** The password of `username`. */
  readonly password?: string;
  /** A fixed auth token, such as a JWT, to use instead of `username` and `password`. It is never refreshed. */
  readonly token?: string;
  /**
   * The timeout of a call in milliseconds, across all of its attempts. `Infinity` disables it. It starts again whenever a member
   * reports progress in deleting a backlog of expired keys that the call would see.
   *
   * @defaultValue `5000`
   */
  readonly requestTimeoutMs?: number;
  /**
   * The source of sockets, time and randomness, which tests replace. The default is the Node.js environment.
   *
   * @internal
   */
  readonly env?: Env;
  /**
   * Creates the channel to an endpoint, in place of a network connection. Endpoints can then be arbitrary names.
   *
   * @internal
   */
  readonly channelTo?: (endpoint: string) => Channel;
  /**
   * The server to call in place of a network connection. The only endpoint is then its name in error messages.
   *
   * @internal
   */
  readonly localServer?: LocalServer;
  /**
   * Generates a new ID for each lease that the client keeps alive. By default the server picks it.
   *
   * @internal
   */
  readonly leaseId?: () => bigint;
  /**
   * Aborts when the server can no longer vouch for any lease. The leases are then lost at once, and new ones fail with its reason.
   *
   * @internal
   */
  readonly leasesEnd?: AbortSignal | undefined;
  /**
   * Whether a read that fails for lack of a leader is repeated with the password in place of a token. A login needs a
   * quorum, so members accept the password for their diagnostic methods.
   *
   * @internal
   */
  readonly isDiagnostic?: boolean;
  /**
   * Once a member has responded, calls back off and retry through an outage until their timeout. Before that, a retry
   * would hide a wrong address.
   *
   * @internal
   */
  readonly waitsOutOutages?: boolean;
  /**
   * False for a sole member in this process, whose writes then need no numbers.
   *
   * @internal
   */
  readonly canLoseResponses?: boolean;
  /**
   * Lets the byte arrays of responses share buffers, which is faster. It suits a caller that hands none of them to an application.
   *
   * @internal
   */
  readonly sharesBuffers?: boolean;
}

/** Options that every unary call of the low-level client accepts. */
export interface CallOptions {
  /** Cancels the call, which then rejects with `cancelled`. A cancelled write may still be applied. */
  readonly signal?: AbortSignal;
  /**
   * The timeout of this call in milliseconds.
   *
   * @defaultValue the client's `requestTimeoutMs`
   */
  readonly timeoutMs?: number;
  /**
   * Numbers a put, delete, transaction or `write`, and recovers its response if that is lost. A response that has keys or
   * values cannot be recovered once the write has changed something.
   *
   * @internal
   */
  readonly isExactlyOnce?: boolean;
  /** @internal */
  readonly pipeline?: Pipeline | undefined;
  /**
   * The position of a write in its `pipeline`, from 0.
   *
   * @internal
   */
  readonly position?: number | undefined;
  /**
   * Overrides the client's `waitsOutOutages`.
   *
   * @internal
   */
  readonly waitsOutOutages?: boolean;
}

export interface StreamOptions {
  readonly metadata?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

type PoolCall = HedgedCallOptions & { readonly waitsOutOutages: boolean | undefined };
type Unary<Request, Response> = Method<Request, Response, 'unary'>;

/** A stream, bound to the endpoint that it was opened on. */
export interface RoutedStream<Request, Response> {
  readonly stream: ClientStream<Request, Response>;
  readonly endpoint: string;
  /** Translates a GrpcError from the stream into a ClientError. Other errors pass through. */
  translateError(error: unknown): unknown;
  /** Marks the endpoint as failed, so that later calls prefer another. */
  reportFailure(): void;
  /** Cancels the stream and releases it. The caller must always call this. */
  end(): void;
}

const DEFAULT_TIMEOUT_MS = 5000;
/**
 * A connection attempt gets at most this fraction of the request timeout, so that the call can report why it failed.
 */
const CONNECT_TIMEOUT_FRACTION = 0.9;
/**
 * The number of connections kept warm, including the active one. A client that exits before the first preconnect opens
 * only one.
 */
const MAX_WARM_CONNECTIONS = 3;
/** The timeout of the last request that `closeAfter` makes. */
const FAREWELL_TIMEOUT_MS = 250;
const FIRST_PRECONNECT_MS = 1000;
const PRECONNECT_INTERVAL_MS = 10_000;

/**
 * Holds one `Route` for each endpoint, with its connection and its health. A call passes through three layers: `send` adds the auth
 * token, `#start` backs off and starts over after an outage or throttling, and each `HedgedCall` tries the endpoints in turn.
 */
export class Pool implements Dispatcher, Disposable {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Env['random'];
  readonly hedgeTimer: HedgeTimer;
  readonly endpoints: readonly string[];
  /** Undefined if the client has no credentials. */
  readonly tokenSource: TokenSource | undefined;
  readonly #options: PoolOptions;
  readonly #env: Env;
  /** The parsed endpoints by target, which record whether to use TLS. */
  readonly #parsedEndpoints = new Map<string, Endpoint>();
  readonly #routes = new Map<string, Route>();
  /** The routes of `endpoints`. `#routes` also has those that only `callOne` uses. */
  readonly #candidates: readonly Route[];
  /** The connection races in progress, keyed by the endpoints that they exclude. */
  readonly #races = new Map<string, ConnectionRace>();
  readonly #closed = new AbortController();
  /** The endpoint that calls go to while it is healthy. */
  #current: Route;
  /** The first call after this time triggers a preconnect. */
  #nextPreconnectMs: number;
  #hasReachedMember = false;

  /** Throws ClientError `invalid-endpoint` if an endpoint is malformed or the list is empty. */
  constructor(options: PoolOptions) {
    const { localServer } = options;
    this.#options = localServer === undefined ? options : { ...options, channelTo: () => channelToLocalServer(this.#env, localServer) };
    allowManyListeners(this.closed);
    this.#env = options.env ?? createNodeEnv();
    this.clock = this.#env.clock;
    this.timers = this.#env.timers;
    this.random = this.#env.random;
    this.hedgeTimer = new HedgeTimer(this.clock, this.timers);
    const endpoints = this.#options.channelTo === undefined ? splitEndpoints(options.endpoints) : options.endpoints;
    this.endpoints = endpoints.map((text) => this.#targetOf(text));
    this.#candidates = [...new Set(this.endpoints)].map((endpoint) => this.#routeTo(endpoint));
    const [first] = this.#candidates;
    if (first === undefined) throw new ClientError('invalid-endpoint', 'a client needs at least one endpoint');
    this.#current = first;
    this.#nextPreconnectMs = this.clock.monotonicMs() + FIRST_PRECONNECT_MS;
    const { username: name = '', password = '', token } = options;
    if (token !== undefined) this.tokenSource = new TokenSource(token);
    else if (name !== '' && password !== '') this.tokenSource = new TokenSource(() => this.#authenticate(name, password));
  }

  async #authenticate(name: string, password: string): Promise<string> {
    const request = { name, password };
    return (await this.#run((channel, call) => channel.unary(pb.Auth.methods.authenticate, request, call), 'read', {})).token;
  }

  get requestTimeoutMs(): number {
    return this.#options.requestTimeoutMs ?? DEFAULT_TIMEOUT_MS;
  }

  get canLoseResponses(): boolean {
    return this.#options.canLoseResponses ?? true;
  }

  get leasesEnd(): AbortSignal | undefined {
    return this.#options.leasesEnd;
  }

  get sharesBuffers(): boolean {
    return this.#options.sharesBuffers === true;
  }

  /** Whether the server is on this machine, where no connection dies silently and no proxy stands in between. */
  get #isLocal(): boolean {
    return !this.canLoseResponses || this.#options.localServer !== undefined;
  }

  /**
   * Announces that writes will carry sequence numbers, by which a lost response can be recovered. A proxy may strip them, so from now
   * on each connection is probed for that before it carries a call (number-probe.ts).
   */
  useNumbers(): void {
    for (const route of this.#candidates) route.useNumbers();
  }

  /** Returns `0n` if the server should pick the ID. */
  newLeaseId(): bigint {
    return this.#options.leaseId?.() ?? 0n;
  }

  /** Makes a unary call on the current endpoint, and fails over to the others as far as `kind` allows. */
  call<Q, A>(method: Unary<Q, A>, request: Q, kind: CallKind, options: CallOptions = {}): Promise<A> {
    if (this.#needsNoSupervision(options)) return this.#callDirectly(method, request, kind, options);
    return this.send((channel, call) => channel.unary(method, request, call), kind, options, undefined, request);
  }

  /** Whether the call can skip `HedgedCall`: it goes to a sole member in this process, and has no timeout, signal, token or pipeline. */
  #needsNoSupervision({ signal, pipeline, timeoutMs = this.requestTimeoutMs }: CallOptions): boolean {
    if (this.canLoseResponses || !this.#hasReachedMember || this.isClosed || this.tokenSource !== undefined) return false;
    return timeoutMs === Infinity && signal === undefined && pipeline === undefined;
  }

  /** A failure becomes the first attempt of an ordinary call, so that it is reported or retried like any other. */
  #callDirectly<Q, A>(method: Unary<Q, A>, request: Q, kind: CallKind, options: CallOptions): Promise<A> {
    const first = this.#current.channel.unary(method, request);
    return first.catch(() => {
      let attempts = 0;
      const send: Send<A> = (channel, call) => (attempts++ === 0 ? first : channel.unary(method, request, call));
      return this.#supervise(send, kind, options, undefined, request);
    });
  }

  /** Makes a unary call on one endpoint, without failover. The endpoint need not be one of `endpoints`. */
  async callOne<Q, A>(endpoint: string, method: Unary<Q, A>, request: Q, kind: CallKind, options: CallOptions = {}): Promise<A> {
    const pinnedRoute = this.#routeTo(this.#targetOf(endpoint));
    return this.send((channel, call) => channel.unary(method, request, call), kind, options, pinnedRoute);
  }

  /** Like `call`, but `send` makes each attempt, so an attempt can use a stream. */
  send<A>(send: Send<A>, kind: CallKind, options: CallOptions, pinnedRoute?: Route, request?: unknown): Promise<A> {
    if (this.tokenSource === undefined) return this.#run(send, kind, options, pinnedRoute, request);
    const result = this.tokenSource.call(
      (metadata) => this.#run((channel, call) => send(channel, { ...call, metadata }), kind, options, pinnedRoute, request),
      options.signal,
      options.pipeline === undefined,
    );
    if (this.#options.isDiagnostic !== true || kind !== 'read') return result;
    return orWithPassword(result, this.#options, send, (resend) => this.#run(resend, kind, options, pinnedRoute, request));
  }

  #run<A>(send: Send<A>, kind: CallKind, options: CallOptions, pinnedRoute?: Route, request?: unknown): Promise<A> {
    if (this.isClosed) return Promise.reject(closedError());
    const response = this.#supervise(send, kind, options, pinnedRoute, request);
    return this.sharesBuffers ? response : response.then(withOwnBuffers);
  }

  #supervise<A>(send: Send<A>, kind: CallKind, options: CallOptions, pinnedRoute: Route | undefined, request: unknown): Promise<A> {
    const { timeoutMs = this.requestTimeoutMs, signal, pipeline, waitsOutOutages = this.#options.waitsOutOutages } = options;
    return this.#start(send, { kind, timeoutMs, signal, pinnedRoute, pipeline, request, waitsOutOutages });
  }

  #start<A>(send: Send<A>, call: PoolCall): Promise<A> {
    return new Promise((resolve, reject) => {
      const onFailure = (error: unknown): void => {
        if (!this.#shouldResend(error, call)) reject(error as Error);
        else resolve(isAwaitingExpiry(error) ? this.#restart(send, call) : this.#resend(error, send, call, first.deadlineMs));
      };
      const first = new HedgedCall(this, send, call, { resolve, reject: onFailure });
      first.start();
    });
  }

  /**
   * Sends a call again that the member has handed back while it deletes a backlog of expired keys. The member has already held the call
   * and made progress, so there is no delay, and the timeout restarts.
   */
  #restart<A>(send: Send<A>, call: PoolCall): Promise<A> {
    return this.isClosed ? Promise.reject(closedError()) : this.#start(send, call);
  }

  /** Whether a call that has run out of endpoints should back off and start over. */
  #shouldResend(error: unknown, { pipeline, timeoutMs, waitsOutOutages = false }: PoolCall): boolean {
    if (pipeline !== undefined) return false;
    const { isDiagnostic = false, localServer } = this.#options;
    // A DistroKV member reports a missing leader early, so that the call can try the others. If none can serve it, the call waits for a
    // leader until its timeout, as it would on etcd.
    if (isLeaderless(error) && !isDiagnostic && timeoutMs !== Infinity) return true;
    const waits = localServer === undefined ? waitsOutOutages && this.#hasReachedMember : !localServer.hasFailed;
    return isThrottled(error) || (waits && mayResendAfterOutage(error));
  }

  async #resend<A>(failure: unknown, send: Send<A>, call: PoolCall, deadlineMs: number): Promise<A> {
    using stop = new LinkedSignal(call.signal, this.closed);
    const attempt = (): Promise<A> =>
      new Promise((resolve, reject) => {
        const timeoutMs = Math.max(1, Math.ceil(deadlineMs - this.clock.monotonicMs()));
        new HedgedCall(this, send, { ...call, timeoutMs }, { resolve, reject }).start();
      });
    try {
      return await retryAfter(failure, this, attempt, {
        signal: stop.signal,
        deadlineMs,
        shouldRetry: (error) => !isAwaitingExpiry(error) && this.#shouldResend(error, call),
      });
    } catch (error) {
      if (isAwaitingExpiry(error)) return await this.#restart(send, call);
      throw this.isClosed && !(error instanceof ClientError && error.maybeApplied) ? closedError() : error;
    }
  }

  /** Opens a stream on a reachable endpoint. Rejects with ClientError `unreachable`, `cancelled` or `closed`. */
  async openStream<Q, A>(method: Method<Q, A, 'bidi-stream' | 'server-stream'>, options: StreamOptions): Promise<RoutedStream<Q, A>> {
    this.#throwIfClosed();
    const route = this.preferredRoute(this.clock.monotonicMs()) ?? (await this.#firstReachable(options.signal));
    const translateError = (error: unknown): unknown => {
      if (!(error instanceof GrpcError)) return error;
      const aborted = options.signal?.aborted === true;
      return toClientError(error, { endpoint: route.endpoint, kind: 'read', timeoutMs: Infinity, aborted, isClosed: this.isClosed });
    };
    const credentials = await (this.tokenSource && unlessCancelled(this.tokenSource.metadata(), options.signal));
    let stream: ClientStream<Q, A>;
    try {
      const metadata = { ...options.metadata, ...credentials };
      stream = route.channel.stream(method, { ...options, metadata, failsIfRefused: this.canFailOver });
    } catch (error) {
      throw translateError(error);
    }
    route.streams.add(stream);
    const end = (): void => {
      route.streams.delete(stream);
      stream.cancel();
    };
    return { stream, endpoint: route.endpoint, translateError, reportFailure: () => this.reportFailure(route), end };
  }

  async #firstReachable(signal: AbortSignal | undefined): Promise<Route> {
    const race = this.raceConnections([]);
    const route = await race.wait(DEFAULT_TIMEOUT_MS, signal);
    this.#throwIfClosed();
    if (signal?.aborted === true) throw new ClientError('cancelled', 'the call was cancelled');
    if (route === undefined) throw combineFailures(race.failures(DEFAULT_TIMEOUT_MS));
    return route;
  }

  raceConnections(tried: readonly Route[]): ConnectionRace {
    const key = tried.map(({ endpoint }) => endpoint).join();
    const existing = this.#races.get(key);
    if (existing !== undefined) return existing;
    const routes = this.rankedRoutes(this.clock.monotonicMs()).filter((route) => !tried.includes(route));
    const race = new ConnectionRace(routes, this, (route) => this.reportFailure(route));
    this.#races.set(key, race);
    void race.winner.then(() => this.#races.delete(key));
    return race;
  }

  get canFailOver(): boolean {
    return this.#candidates.length > 1;
  }

  preferredRoute(nowMs: number): Route | undefined {
    const current = this.#current;
    if (!this.canFailOver) return current.needsCheck(nowMs) ? undefined : current;
    if (nowMs >= this.#nextPreconnectMs) this.#preconnect(nowMs);
    return current.isReady(nowMs) && current.isHealthy(nowMs) ? current : undefined;
  }

  rankedRoutes(nowMs: number): readonly Route[] {
    const from = this.#candidates.indexOf(this.#current);
    const all = [...this.#candidates.slice(from), ...this.#candidates.slice(0, from)];
    const unhealthy = all.filter((route) => !route.isHealthy(nowMs)).sort((a, b) => a.cooldownUntilMs - b.cooldownUntilMs);
    return [...all.filter((route) => route.isHealthy(nowMs)), ...unhealthy];
  }

  #preconnect(nowMs: number): void {
    this.#nextPreconnectMs = nowMs + PRECONNECT_INTERVAL_MS;
    // Failures are ignored here. They surface when a call needs the endpoint.
    for (const { channel } of this.rankedRoutes(nowMs).slice(0, MAX_WARM_CONNECTIONS))
      if (!channel.isReady) channel.ready().catch(() => undefined);
  }

  reportSuccess(route: Route): void {
    this.#hasReachedMember = true;
    route.markHealthy();
    // Switch to the endpoint that has responded if the current one is unhealthy or not connected. The latter matters because a member
    // that sends its clients away closes its connections, and is slow to answer the next one.
    const current = this.#current;
    if (route !== current && !(current.isHealthy(this.clock.monotonicMs()) && current.channel.isReady)) this.#current = route;
  }

  reportFailure(route: Route): void {
    route.markFailed(this.clock.monotonicMs());
  }

  cancelStreams(route: Route): void {
    const nowMs = this.clock.monotonicMs();
    const isBetter = (other: Route): boolean => other !== route && other.channel.isReady && other.isHealthy(nowMs);
    if (this.#candidates.some(isBetter)) for (const stream of route.streams) stream.cancel();
  }

  #targetOf(text: string): string {
    if (this.#options.channelTo !== undefined) return text;
    const endpoint = readEndpoint(text);
    if (endpoint.isSecure !== undefined || !this.#parsedEndpoints.has(endpoint.target))
      this.#parsedEndpoints.set(endpoint.target, endpoint);
    return endpoint.target;
  }

  #routeTo(target: string): Route {
    let route = this.#routes.get(target);
    if (route === undefined) {
      const { channelTo = (to) => this.#connectionTo(to) } = this.#options;
      this.#routes.set(target, (route = new Route(target, channelTo(target), this.#isLocal)));
    }
    return route;
  }

  #connectionTo(target: string): Channel {
    const { requestTimeoutMs = DEFAULT_TIMEOUT_MS, tls } = this.#options;
    const connectTimeoutMs = Math.min(DEFAULT_TIMEOUT_MS, Math.ceil(CONNECT_TIMEOUT_FRACTION * requestTimeoutMs));
    return createChannel(target, { env: this.#env, connectTimeoutMs, ...channelOptions(this.#parsedEndpoints.get(target)?.isSecure, tls) });
  }

  /** Aborts when the pool is closed. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  #throwIfClosed(): void {
    if (this.isClosed) throw closedError();
  }

  close(): void {
    this.#closed.abort();
    this.hedgeTimer.close();
    for (const { channel } of this.#routes.values()) channel.close();
  }

  /**
   * Like `close`, but first makes one attempt at a last request, if the current connection is up and has no call in flight.
   * It never rejects.
   */
  async closeAfter(farewell: Send<unknown> | undefined): Promise<void> {
    const route = this.#current;
    if (farewell === undefined || !route.isIdle || !route.channel.isReady) return this.close();
    this.#closed.abort();
    for (const stream of route.streams) stream.cancel();
    for (const other of this.#routes.values()) if (other !== route) other.channel.close();
    this.#env.stay?.begin();
    try {
      await farewell(route.channel, { timeoutMs: FAREWELL_TIMEOUT_MS, metadata: (await this.tokenSource?.metadata()) ?? {} });
    } catch {
      // Whatever the request would have freed also expires.
    } finally {
      this.#env.stay?.end();
      this.close();
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function channelOptions(isSecure: boolean | undefined, tls: TlsOptions | undefined): ChannelOptions {
  if (isSecure === false || (isSecure === undefined && !tls)) return {};
  const { ca, cert, key, ...rest } = tls ?? {};
  // A JavaScript caller may pass the text of a PEM file.
  const identity = cert !== undefined && key !== undefined && { identity: { cert: toBytes(cert), key: toBytes(key) } };
  return { tls: { ...rest, ...(ca !== undefined && { ca: toBytes(ca) }), ...identity } };
}
