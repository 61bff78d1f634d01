// The client channel: a long-lived handle to a server that hides the connections underneath.
//
// A channel connects lazily, on the first call, and multiplexes all calls over one HTTP/2 connection. Given several
// endpoints, it tries them in order and uses the first that completes the HTTP/2 handshake, like gRPC's pick_first
// policy. When that connection fails, receives GOAWAY or runs out of stream ids, it is retired: its remaining calls
// finish if they can, and new calls go to a new connection, starting with the next endpoint.
//
// The states follow gRPC's "Connectivity Semantics and API". Calls are queued while the channel connects or the
// connection is at its stream limit. Once every endpoint has failed, the channel backs off exponentially with jitter,
// and calls fail fast with `unavailable` unless they set `waitForReady`. Those errors have `neverSent` set, which tells
// the caller that even a write is safe to retry.
//
// The channel itself retries only calls that the server provably did not process (see call.ts). Failover between
// members and hedging belong to the `client` package.
import { Backoff, messageOf } from '@distrokv/base';
import { type Env, NO_DNS_ANSWER, type Socket, type Timer, createNodeEnv, socketPathOf } from '@distrokv/env';
import type { ConnectionOptions } from '@distrokv/http2';
import type { Waiter } from '../outbox.ts';
import { GrpcError } from '../status.ts';
import type { Channel, ChannelOptions } from '../types/channel.ts';
import { BufferPool } from '../wire/buffer-pool.ts';
import { Deadlines } from '../wire/deadlines.ts';
import type { TransportHost } from '../wire/transport.ts';
import { startTicks } from '../wire/ticks.ts';
import type { Call } from './call.ts';
import { BaseChannel, MAX_MESSAGE_BYTES } from './base-channel.ts';
import { ClientConnection, type CloseReason, type ConnectionEvents, tlsFailureOf } from './connection.ts';
import { RequestHeaders } from './headers.ts';

const DEFAULT_MAX_RECONNECT_MS = 1000;
const INITIAL_BACKOFF_MS = 100;
const BACKOFF_MULTIPLIER = 1.6;
/** Each backoff varies randomly by up to this fraction, so that a server's clients do not all reconnect at once. */
const BACKOFF_JITTER = 0.2;
const DEFAULT_CONNECT_TIMEOUT_MS = 5000;

/** Detects a server that has become unreachable. etcd allows at most one ping every 5 s. */
const keepalive: ConnectionOptions = { keepaliveMs: 10_000, keepaliveTimeoutMs: 5000, keepaliveWithoutStreams: false };

/**
 * Creates a channel to "host:port" or "unix:path". Given several targets, as an array or separated by commas, the
 * channel uses the first that is reachable. It connects on the first call and reconnects as needed.
 *
 * @throws GrpcError `invalid-argument` if a target is malformed.
 */
export function createChannel(target: string | readonly string[], options: ChannelOptions = {}): Channel {
  return new ClientChannel(typeof target === 'string' ? target.split(',') : target, options);
}

interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly headers: RequestHeaders;
}

/**
 * The connectivity state.
 *
 * - `idle`: there is no connection, and none is needed.
 * - `connecting`: an attempt is in progress, and calls are queued.
 * - `ready`: calls are sent on the current connection.
 * - `waiting`: every endpoint has failed and the channel is backing off (gRPC's TRANSIENT_FAILURE). Calls fail fast
 *   unless they set `waitForReady`.
 */
type State = 'closed' | 'connecting' | 'idle' | 'ready' | 'waiting';

class ClientChannel extends BaseChannel implements ConnectionEvents, TransportHost {
  readonly target: string;
  readonly deadlines: Deadlines;
  readonly maxReceiveBytes: number;
  readonly env: Env;
  generation = 0;
  isLookingUp = false;
  creditedMs: number = -Infinity;
  readonly #options: ChannelOptions;
  readonly #endpoints: readonly Endpoint[];
  readonly buffers: BufferPool = new BufferPool();
  /** Calls that are waiting for a connection or for stream capacity, oldest first. */
  #queue: Call[] = [];
  /** Pending `ready()` promises. */
  #readyWaiters: Waiter[] = [];
  #state: State = 'idle';
  /** The index of the endpoint to try next, modulo the number of endpoints. */
  #nextEndpoint = 0;
  #consecutiveFailures = 0;
  #lastError: CloseReason = { message: 'no connection' };
  readonly #backoff: Backoff;
  #backoffTimer: Timer | undefined;
  #attempt: AbortController | undefined;
  /** The connection that new calls use. */
  #current: ClientConnection | undefined;
  /** A connection whose HTTP/2 handshake is in progress. It becomes `#current` if that succeeds. */
  #candidate: ClientConnection | undefined;
  readonly #connections = new Set<ClientConnection>();
  #cancelConnectTimeout: () => void = () => {};
  #ticker: Timer | undefined;

  constructor(targets: readonly string[], options: ChannelOptions) {
    super();
    this.env = options.env ?? createNodeEnv();
    this.#options = options;
    this.target = targets.join(',');
    this.#endpoints = targets.map((text) => parseTarget(text.trim(), options));
    this.maxReceiveBytes = options.maxReceiveBytes ?? MAX_MESSAGE_BYTES;
    this.deadlines = new Deadlines(this.env.clock, this.env.timers);
    this.#backoff = new Backoff({
      firstMs: INITIAL_BACKOFF_MS,
      maxMs: options.maxReconnectMs ?? DEFAULT_MAX_RECONNECT_MS,
      factor: BACKOFF_MULTIPLIER,
      jitter: (delayMs) => delayMs * (1 - BACKOFF_JITTER + 2 * BACKOFF_JITTER * this.env.random.float()),
    });
  }

  get isReady(): boolean {
    return this.#current !== undefined && this.#current.hasCapacity && !this.#current.isProbing;
  }

  ready(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.throwIfClosed();
      if (this.isReady) resolve();
      else if (this.#state === 'waiting') this.#rejectUnavailable(reject);
      else {
        this.#readyWaiters.push({ resolve, reject });
        if (this.#state === 'idle') this.#connect();
      }
    });
  }

  doubt(): void {
    this.#current?.probe(this.env.clock.monotonicMs());
  }

  close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    for (const { reject } of this.#readyWaiters.splice(0))
      reject(new GrpcError('unavailable', 'the channel was closed', { neverSent: true }));
    this.cancelCalls();
    this.#attempt?.abort();
    this.#clearAttempt();
    this.#backoffTimer?.cancel();
    for (const connection of [...this.#connections]) connection.destroy('channel closed');
    this.#stopTicking();
    this.deadlines.close();
  }

  // --- Calls ---

  dispatch(call: Call): void {
    if (call.isDone) return;
    const current = this.#current;
    if (current !== undefined && current.hasCapacity && this.#queue.length === 0) call.open(current);
    else if (this.#state === 'waiting' && !call.waitForReady) this.#rejectUnavailable((error) => call.abort(error));
    else {
      this.#queue.push(call);
      if (this.#state === 'idle') this.#connect();
    }
  }

  /**
   * Rejects in a later event-loop iteration. Otherwise a caller that retries immediately would spin on microtasks and
   * starve the reconnection that it is waiting for.
   */
  #rejectUnavailable(reject: (error: GrpcError) => void): void {
    const error = this.#unavailable();
    this.env.timers.defer(() => reject(error));
  }

  #drainQueue(): void {
    while (this.#queue.length > 0 && this.#current?.hasCapacity === true) {
      const queue = this.#queue;
      this.#queue = [];
      let at = 0;
      while (at < queue.length && this.#current?.hasCapacity === true) (queue[at++] as Call).open(this.#current);
      this.#queue = [...queue.slice(at), ...this.#queue];
    }
    if (this.#current === undefined && this.#needsConnection && this.#state === 'idle') this.#connect();
  }

  get #needsConnection(): boolean {
    return this.#queue.length > 0 || this.#readyWaiters.length > 0;
  }

  #unavailable(): GrpcError {
    const { message, failure, cause } = this.#lastError;
    return new GrpcError('unavailable', message, { neverSent: true, connectionFailure: failure, cause });
  }

  protected throwIfClosed(): void {
    if (this.#state === 'closed') throw new GrpcError('unavailable', `the channel to ${this.target} is closed`, { neverSent: true });
  }

  // --- The connection ---

  #connect(): void {
    this.#state = 'connecting';
    this.#consecutiveFailures = 0;
    this.#dial();
  }

  #dial(): void {
    const { tls, connectTimeoutMs = DEFAULT_CONNECT_TIMEOUT_MS } = this.#options;
    const endpoint = this.#endpoints[this.#nextEndpoint % this.#endpoints.length] as Endpoint;
    const attempt = new AbortController();
    this.#attempt = attempt;
    const onLookup = (isPending: boolean): void => void (this.isLookingUp = isPending);
    const timeout = this.env.timers.after(connectTimeoutMs, () => {
      attempt.abort();
      const candidate = this.#candidate;
      const message = this.isLookingUp ? NO_DNS_ANSWER : `no connection within ${connectTimeoutMs} ms`;
      const detail = 'the server accepted the connection but did not complete the HTTP/2 handshake';
      this.#onAttemptFailed(
        attempt,
        candidate === undefined ? { message } : { message: `${message}: ${detail}`, failure: 'handshake-timeout' },
      );
      candidate?.destroy('connection attempt timed out');
    });
    this.#cancelConnectTimeout = () => timeout.cancel();
    const { host, port, headers } = endpoint;
    const secure = tls === undefined ? {} : { tls: { ...tls, protocols: ['h2'] } };
    const round = Math.floor(this.#nextEndpoint / this.#endpoints.length);
    this.env.net.connect({ host, port, ...secure, attempt: round, onLookup, signal: attempt.signal }).then(
      (socket) => this.#onConnected(socket, headers, attempt),
      (error: unknown) => this.#onAttemptFailed(attempt, { message: messageOf(error), failure: tlsFailureOf(error), cause: error }),
    );
  }

  #onConnected(socket: Socket, headers: RequestHeaders, attempt: AbortController): void {
    if (this.#attempt !== attempt || this.#state === 'closed') {
      socket.destroy();
      return;
    }
    const http2 = { ...keepalive, ...this.#options.http2 };
    const options = { http2, headers, host: this, nowMs: this.env.clock.monotonicMs() };
    this.#candidate = new ClientConnection(socket, options, this);
    this.#connections.add(this.#candidate);
    this.#ticker ??= startTicks(this.env, (nowMs, afterStall) => this.#tick(nowMs, afterStall));
  }

  onReady(connection: ClientConnection): void {
    if (connection !== this.#candidate) {
      connection.destroy('connection attempt was abandoned');
      return;
    }
    this.#clearAttempt();
    this.#state = 'ready';
    this.#current = connection;
    this.#backoff.reset();
    this.#drainQueue();
    this.onResponsive(connection);
  }

  onResponsive(connection: ClientConnection): void {
    if (connection === this.#current && this.isReady) for (const { resolve } of this.#readyWaiters.splice(0)) resolve();
  }

  onCredit(): void {
    this.creditedMs = this.env.clock.monotonicMs();
  }

  onCapacity(connection: ClientConnection): void {
    this.#drainQueue();
    this.onResponsive(connection);
  }

  onRetired(connection: ClientConnection, reason: CloseReason): void {
    if (this.#state === 'closed') return;
    if (connection === this.#current) {
      this.#current = undefined;
      this.generation++;
      this.#state = 'idle';
      // Move on to the next endpoint, which may be up while this one restarts.
      this.#nextEndpoint++;
      this.#drainQueue();
    } else if (connection === this.#candidate && this.#attempt !== undefined) this.#onAttemptFailed(this.#attempt, reason);
  }

  onSocketClosed(connection: ClientConnection): void {
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#stopTicking();
  }

  /**
   * Tries the next endpoint. After the last one, starts the backoff and fails the calls that do not wait for readiness.
   */
  #onAttemptFailed(attempt: AbortController, reason: CloseReason): void {
    if (this.#attempt !== attempt || this.#state !== 'connecting') return;
    this.#clearAttempt();
    this.#lastError = reason;
    this.#nextEndpoint++;
    if (++this.#consecutiveFailures < this.#endpoints.length) {
      this.#dial();
      return;
    }
    this.#state = 'waiting';
    this.#backoffTimer = this.env.timers.after(this.#backoff.nextMs(), () => this.#onBackoffElapsed());
    const queue = this.#queue;
    this.#queue = queue.filter((call) => call.waitForReady && !call.isDone);
    for (const call of queue) if (!call.waitForReady) call.abort(this.#unavailable());
    for (const { reject } of this.#readyWaiters.splice(0)) reject(this.#unavailable());
  }

  #clearAttempt(): void {
    this.#attempt = undefined;
    this.isLookingUp = false;
    this.#candidate = undefined;
    this.#cancelConnectTimeout();
  }

  #onBackoffElapsed(): void {
    if (this.#state !== 'waiting') return;
    this.#state = 'idle';
    this.#queue = this.#queue.filter((call) => !call.isDone);
    if (this.#queue.length > 0) this.#connect();
  }

  #tick(nowMs: number, afterStall: boolean): void {
    this.buffers.tick();
    for (const connection of [...this.#connections]) connection.tick(nowMs, afterStall);
    if (this.#readyWaiters.length > 0 && !afterStall) this.#current?.retireIfSilent(nowMs);
  }

  #stopTicking(): void {
    this.#ticker?.cancel();
    this.#ticker = undefined;
    this.buffers.clear();
  }
}

function parseTarget(text: string, options: ChannelOptions): Endpoint {
  const scheme = options.tls === undefined ? 'http' : 'https';
  // By gRPC's convention, the authority of a Unix socket is "localhost".
  if (socketPathOf(text))
    return { host: text, port: 0, headers: new RequestHeaders(options.authority ?? 'localhost', scheme, options.userAgent) };
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535)
    throw new GrpcError('invalid-argument', `invalid target ${JSON.stringify(text)}: expected host:port or unix:path`);
  const headers = new RequestHeaders(options.authority ?? text, scheme, options.userAgent);
  return { host: (match[1] ?? match[2]) as string, port, headers };
}
