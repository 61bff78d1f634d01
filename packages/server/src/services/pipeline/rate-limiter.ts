// Enforces the rate limits of users with token buckets. The limits are replicated, but each member has its own buckets:
// sharing them would take a round trip per request. A refused request has no effect, and takes no token.
//
// Refusing a request costs nearly as much as serving it, so a client that retries at once would keep the member busy in
// spite of its limit. Beyond a rate of their own, a user's refusals are therefore held back.
import { GrpcError } from '@distrokv/grpc';
import type { quotapb } from '@distrokv/proto';
import { failureOf } from '../../audit/outcome.ts';
import type { Credentials } from '../../auth/authenticator.ts';
import type { Principal } from '../../auth/principal.ts';
import { TokenBucket } from '../../common/token-bucket.ts';
import { tooManyRequests } from '../../replica/errors.ts';
import { type ServiceContext, userOf } from '../context.ts';

/** The rate is more than a client causes that backs off, and the burst is more than it usually has in flight. */
const PROMPT_REFUSALS = { perSecond: 200, burst: 1000 } as const;
/** A random duration keeps the client's retries from arriving in waves. */
const HOLD_MS = [600, 1400] as const;

interface Buckets {
  readonly user: string;
  readonly requests: TokenBucket;
  readonly refusals: TokenBucket;
}

export class RateLimiter {
  /** The number of requests that were refused. */
  refused = 0;
  readonly #context: ServiceContext;
  /** A limit that is set again is a new object, so it starts with full buckets, and a removed one leaves nothing. */
  readonly #buckets = new WeakMap<quotapb.RateLimit, Buckets>();

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** Takes a token, or throws. `principal` is undefined for a call that has yet to be authorized. */
  take(call: Credentials, principal: Principal | undefined): void {
    const buckets = this.#bucketsOf(call, principal);
    if (buckets === undefined || buckets.requests.take(1, this.#context.env.clock.monotonicMs()) === 0) return;
    this.refused++;
    this.#context.store.counts.userRejections.add(buckets.user, 'requests');
    throw tooManyRequests();
  }

  /** Rejects with the status of a failed call. It waits first if that is a limit or a denial, and the user has had many. */
  async reject(call: Credentials, status: unknown): Promise<never> {
    const { env } = this.#context;
    const isRefusal = status instanceof GrpcError && (status.code === 'resource-exhausted' || failureOf(status).outcome === 'denied');
    const buckets = isRefusal ? this.#bucketsOf(call, undefined) : undefined;
    if (buckets !== undefined && buckets.refusals.take(1, env.clock.monotonicMs()) > 0)
      await env.timers.sleep(env.random.between(...HOLD_MS));
    throw status;
  }

  #bucketsOf(call: Credentials, principal: Principal | undefined): Buckets | undefined {
    const { auth, rateLimits } = this.#context.store;
    const limit = auth.isOn && rateLimits.size > 0 ? rateLimits.of(principal?.name ?? userOf(this.#context, call)) : undefined;
    if (limit === undefined) return undefined;
    let buckets = this.#buckets.get(limit);
    if (buckets === undefined) {
      const nowMs = this.#context.env.clock.monotonicMs();
      const requests = new TokenBucket(limit.requestsPerSecond, limit.burst, nowMs);
      const refusals = new TokenBucket(PROMPT_REFUSALS.perSecond, PROMPT_REFUSALS.burst, nowMs);
      this.#buckets.set(limit, (buckets = { user: limit.user, requests, refusals }));
    }
    return buckets;
  }
}
