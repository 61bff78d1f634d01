// Failover and hedged requests: drives one call across the endpoints until it has a result.
//
// A client has several members to choose from, and any of them can be down, partitioned or hung. A clear failure is the
// easy case: if the attempt certainly had no effect, the call moves to the next endpoint at once. `retry-policy.ts`
// makes that decision.
//
// A hung member gives no such signal, and waiting for it would use up the caller's whole timeout. So a slow read is
// hedged: it is also sent to another endpoint, the first attempt stays in flight, and the first response wins (Dean and
// Barroso, "The Tail at Scale"). Hedging adds load just when the cluster may be overloaded, so a member that still
// acknowledges PINGs keeps the read for its share of the timeout. Writes are never hedged, because they could be
// applied twice. An idempotent write can opt in by being sent as a read (see `CallKind`).
//
// A member that cannot serve may turn a call away unprocessed (`GrpcError.wasRefused`). It accepts the call on the next connection,
// so that endpoint is tried once more, after the others.
//
// Otherwise each endpoint gets at most one attempt, and all attempts share one deadline. Losing attempts are not cancelled; their
// results are ignored.
import type { Clock } from '@distrokv/env';
import { type CallOptions, type CallSequence, type Channel, GrpcError } from '@distrokv/grpc';
import type { ClientError } from './errors.ts';
import { type CallKind, cancelledError, closedError, connectTimeoutError, toClientError } from './outcome.ts';
import { combineFailures, decideRetry } from './retry-policy.ts';
import type { Hedgeable, HedgeTimer } from './hedge-timer.ts';
import { type Route, UNRESPONSIVE_MS } from './route.ts';
import type { ConnectionRace } from './connection-race.ts';

/** The part of the pool that a hedged call uses. */
export interface Dispatcher {
  readonly clock: Clock;
  readonly hedgeTimer: HedgeTimer;
  readonly isClosed: boolean;
  readonly endpoints: readonly string[];
  /** The endpoint in use, or undefined if it is unhealthy or not ready. A sole endpoint is returned unless it needs a check. */
  preferredRoute(nowMs: number): Route | undefined;
  /** Whether there is more than one endpoint. */
  readonly canFailOver: boolean;
  /** All endpoints, best first. */
  rankedRoutes(nowMs: number): readonly Route[];
  /** Races connections to the endpoints that are not in `tried`. At least one such endpoint must exist. */
  raceConnections(tried: readonly Route[]): ConnectionRace;
  /** Records that `route` completed a call. `reportFailure` records that it failed one. */
  reportSuccess(route: Route): void;
  reportFailure(route: Route): void;
  /** Cancels the streams on `route` if a healthy endpoint is connected, so that they reopen there. */
  cancelStreams(route: Route): void;
}

/** Sends one attempt on a channel. Rejects with a GrpcError. */
export type Send<A> = (channel: Channel, options: CallOptions) => Promise<A>;

/**
 * Writes that share this object go to one endpoint, on one connection. Each is sent only once, because a repeat could follow
 * a later one. If one fails without an effect, it is up to the caller to repeat it.
 */
export interface Pipeline extends CallSequence {
  route?: Route;
  /** If set, each write carries this ID and its `position`, and the member applies the writes only in the order of their positions. */
  id?: number | undefined;
}

export interface HedgedCallOptions {
  readonly kind: CallKind;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** If set, the call goes only to this endpoint and is neither retried nor hedged. */
  readonly pinnedRoute: Route | undefined;
  readonly pipeline: Pipeline | undefined;
  /** The request message, for error messages. */
  readonly request: unknown;
}

/** One call, from its first attempt until it settles. A `Route` is one endpoint, with its connection and its health. */
export class HedgedCall<A> implements Hedgeable {
  dueMs = 0;
  readonly #dispatcher: Dispatcher;
  readonly #send: Send<A>;
  readonly #options: HedgedCallOptions;
  readonly #resolve: (response: A) => void;
  readonly #reject: (error: unknown) => void;
  readonly #startMs: number;
  /** The endpoints that have had an attempt, in order. */
  readonly #tried: Route[] = [];
  /**
   * The kind of the last attempt. A numbered write has a sequence number, by which any member can later tell whether it was applied. It
   * counts as a plain write on a route where a proxy may strip that number.
   */
  #kind: CallKind;
  #failures: ClientError[] | undefined;
  /** The endpoints that have refused the call. */
  #refusedBy: Route[] | undefined;
  #inFlight = 0;
  #isConnecting = false;
  #isSettled = false;

  constructor(
    dispatcher: Dispatcher,
    send: Send<A>,
    options: HedgedCallOptions,
    settle: { readonly resolve: (response: A) => void; readonly reject: (error: unknown) => void },
  ) {
    this.#dispatcher = dispatcher;
    this.#send = send;
    this.#options = options;
    this.#kind = options.kind;
    this.#resolve = settle.resolve;
    this.#reject = settle.reject;
    this.#startMs = dispatcher.clock.monotonicMs();
  }

  get deadlineMs(): number {
    return this.#startMs + this.#options.timeoutMs;
  }

  start(): void {
    const { pinnedRoute, pipeline, kind, timeoutMs } = this.#options;
    const route = pinnedRoute ?? pipeline?.route ?? this.#dispatcher.preferredRoute(this.#startMs);
    if (pinnedRoute === undefined && (kind === 'read' || kind === 'numbered-write') && this.#dispatcher.canFailOver)
      this.#dispatcher.hedgeTimer.add(this);
    if (route === undefined) this.#tryNext(this.#startMs);
    else this.#attempt(route, this.#startMs, timeoutMs);
  }

  #attempt(route: Route, nowMs: number, remainingMs: number): void {
    const { signal, kind, pipeline, pinnedRoute } = this.#options;
    if (pipeline !== undefined) route = pipeline.route ??= route;
    this.#kind = kind === 'numbered-write' && !route.keepsNumbers ? 'write' : kind;
    const hasAlternative = pinnedRoute === undefined && this.#dispatcher.canFailOver && this.#refusedBy?.includes(route) !== true;
    const failsIfRefused = hasAlternative || pipeline !== undefined;
    this.#tried.push(route);
    this.#inFlight++;
    this.dueMs = nowMs + UNRESPONSIVE_MS;
    route.onCallStart(nowMs);
    const splitsBurst = kind === 'read';
    const options = signal
      ? { timeoutMs: remainingMs, failsIfRefused, splitsBurst, sequence: pipeline, signal }
      : { timeoutMs: remainingMs, failsIfRefused, splitsBurst, sequence: pipeline };
    this.#send(route.channel, options).then(
      (response) => {
        route.onCallEnd(true);
        this.#dispatcher.reportSuccess(route);
        if (this.#markSettled()) this.#resolve(response);
      },
      (error: unknown) => {
        this.#inFlight--;
        this.#onAttemptFailed(route, error, remainingMs);
      },
    );
  }

  #onAttemptFailed(route: Route, error: unknown, waitedMs: number): void {
    if (!(error instanceof GrpcError)) {
      route.onCallEnd(true);
      this.#fail(error);
      return;
    }
    const failure = this.#translate(error, route);
    route.onCallEnd(failure.code === 'refused');
    const decision = decideRetry(failure, this.#options.kind);
    if (decision !== 'pass-through') this.#dispatcher.reportFailure(route);
    if (failure.code === 'no-answer' || failure.code === 'unknown-outcome') {
      // The connection may be dead, so it has to acknowledge a PING before the next call.
      route.doubt();
      if (waitedMs >= UNRESPONSIVE_MS) this.#dispatcher.cancelStreams(route);
    }
    if (decision !== 'retry' || this.#options.pipeline !== undefined) this.#fail(failure);
    else {
      // An endpoint's first refusal is not recorded as a failure. The endpoint counts as untried again instead.
      if (!error.wasRefused || this.#refusedBy?.includes(route) === true) (this.#failures ??= []).push(failure);
      else {
        (this.#refusedBy ??= []).push(route);
        this.#tried.splice(this.#tried.indexOf(route), 1);
      }
      this.#tryNext(this.#dispatcher.clock.monotonicMs());
    }
  }

  /**
   * Starts an attempt on an untried endpoint. If no endpoint or no time is left, fails the call once nothing is in
   * flight.
   */
  #tryNext(nowMs: number): void {
    if (this.#isSettled || this.#isConnecting) return;
    const { pinnedRoute, timeoutMs } = this.#options;
    const remainingMs = Math.ceil(this.#startMs + timeoutMs - nowMs);
    const untried =
      pinnedRoute !== undefined || remainingMs <= 0
        ? []
        : this.#dispatcher.rankedRoutes(nowMs).filter((route) => !this.#tried.includes(route));
    const ready = untried.find((route) => route.isReady(nowMs) && route.isHealthy(nowMs));
    if (ready !== undefined) this.#attempt(ready, nowMs, remainingMs);
    else if (untried.length > 0) void this.#connectAndAttempt(remainingMs);
    else if (this.#inFlight === 0)
      this.#fail(combineFailures(this.#failures ?? [connectTimeoutError(this.#dispatcher.endpoints.join('; '), timeoutMs)]));
  }

  async #connectAndAttempt(remainingMs: number): Promise<void> {
    const { signal, timeoutMs } = this.#options;
    const race = this.#dispatcher.raceConnections(this.#tried);
    this.#isConnecting = true;
    const route = await race.wait(remainingMs, signal);
    this.#isConnecting = false;
    if (this.#isSettled) return;
    const nowMs = this.#dispatcher.clock.monotonicMs();
    const budgetMs = Math.ceil(this.#startMs + timeoutMs - nowMs);
    if (this.#dispatcher.isClosed) this.#fail(closedError());
    else if (signal?.aborted === true) this.#fail(cancelledError(signal));
    else if (route !== undefined && budgetMs > 0) this.#attempt(route, nowMs, budgetMs);
    // An earlier attempt that is still in flight may yet succeed.
    else if (this.#inFlight === 0) this.#fail(combineFailures([...(this.#failures ?? []), ...race.failures(timeoutMs)]));
  }

  /**
   * Decides whether to hedge a slow read. A live endpoint keeps the read for its share of the timeout and is probed
   * with a PING. If it has not acknowledged the PING by the next check, the read is hedged early.
   */
  onOverdue(nowMs: number): void {
    const route = this.#tried.at(-1);
    if (this.#inFlight === 0 || route === undefined) return;
    this.dueMs = nowMs + UNRESPONSIVE_MS;
    if (this.#kind === 'numbered-write') return this.#abandonIfSilent(route, nowMs);
    if (this.#kind !== 'read') return;
    const shares = this.#dispatcher.rankedRoutes(nowMs).length;
    const isShareOver = nowMs - this.#startMs >= (this.#options.timeoutMs * this.#tried.length) / shares;
    if (isShareOver || !route.channel.isReady) this.#tryNext(nowMs);
    else route.channel.doubt();
  }

  /** Fails a numbered write early if its member has fallen silent, so that the caller can ask another member for its outcome. */
  #abandonIfSilent(route: Route, nowMs: number): void {
    if (!route.probeForSilence(nowMs)) return;
    this.#dispatcher.reportFailure(route);
    this.#fail(this.#translate(new GrpcError('unavailable', 'the member has stopped responding'), route));
  }

  #translate(error: GrpcError, { endpoint }: Route): ClientError {
    const { timeoutMs, signal, request } = this.#options;
    const { isClosed } = this.#dispatcher;
    return toClientError(error, { endpoint, kind: this.#kind, timeoutMs, aborted: signal?.aborted === true, isClosed, request });
  }

  #fail(error: unknown): void {
    if (this.#markSettled()) this.#reject(error);
  }

  /** Returns false if the call had already settled. */
  #markSettled(): boolean {
    if (this.#isSettled) return false;
    this.#isSettled = true;
    this.#dispatcher.hedgeTimer.remove(this);
    return true;
  }
}
