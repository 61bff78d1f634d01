// Finds a reachable endpoint by racing staggered connection attempts, like Happy Eyeballs (RFC 8305). Calls that wait
// for a connection share one race.
import type { Clock, Timer, Timers } from '@distrokv/env';
import type { GrpcError } from '@distrokv/grpc';
import type { ClientError } from './errors.ts';
import { toClientError, connectTimeoutError } from './outcome.ts';
import type { Route } from './route.ts';

/** How long an endpoint gets to connect before the next one is dialed as well. RFC 8305 recommends the same delay. */
const HEAD_START_MS = 250;

export class ConnectionRace {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #routes: readonly Route[];
  readonly #pending: Set<Route>;
  readonly #failures: ClientError[] = [];
  readonly #onFailure: (route: Route) => void;
  readonly #winner = Promise.withResolvers<Route | undefined>();
  #nextIndex = 0;
  #headStart: Timer | undefined;

  /**
   * Dials `routes` in order, starting the next when one fails or uses up its head start. `routes` must not be empty.
   */
  constructor(
    routes: readonly Route[],
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
    onFailure: (route: Route) => void,
  ) {
    this.#clock = clock;
    this.#timers = timers;
    this.#routes = routes;
    this.#pending = new Set(routes);
    this.#onFailure = onFailure;
    this.#dial();
  }

  /** Resolves to the first route that connects, or to undefined if all fail. */
  get winner(): Promise<Route | undefined> {
    return this.#winner.promise;
  }

  #finish(route: Route | undefined): void {
    this.#headStart?.cancel();
    this.#nextIndex = this.#routes.length;
    this.#winner.resolve(route);
  }

  #dial(): void {
    this.#headStart?.cancel();
    const route = this.#routes[this.#nextIndex++];
    if (route === undefined) return;
    if (this.#nextIndex < this.#routes.length) this.#headStart = this.#timers.after(HEAD_START_MS, () => this.#dial());
    route.ready(this.#clock.monotonicMs()).then(
      () => this.#finish(route),
      (error: GrpcError) => {
        this.#pending.delete(route);
        this.#failures.push(toClientError(error, { endpoint: route.endpoint, kind: 'read', timeoutMs: Infinity, aborted: false }));
        this.#onFailure(route);
        if (this.#pending.size === 0) this.#finish(undefined);
        else this.#dial();
      },
    );
  }

  /** Resolves to the winner, or to undefined if all routes fail, `remainingMs` elapses or the signal aborts. */
  wait(remainingMs: number, signal: AbortSignal | undefined): Promise<Route | undefined> {
    return new Promise((resolve) => {
      const end = (route: Route | undefined): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', giveUp);
        resolve(route);
      };
      const giveUp = (): void => end(undefined);
      const timer = remainingMs === Infinity ? undefined : this.#timers.after(remainingMs, giveUp);
      signal?.addEventListener('abort', giveUp);
      if (signal?.aborted === true) giveUp();
      void this.winner.then(end);
    });
  }

  /** Returns one error per endpoint that has not connected within the caller's `timeoutMs`. */
  failures(timeoutMs: number): readonly ClientError[] {
    return [
      ...this.#failures,
      ...Array.from(this.#pending, ({ endpoint, channel }) => connectTimeoutError(endpoint, timeoutMs, undefined, channel.isLookingUp)),
    ];
  }
}
