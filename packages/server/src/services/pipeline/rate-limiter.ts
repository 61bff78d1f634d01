// Enforces the rate limits of users with token buckets. The limits are replicated, but each member has its own buckets:
// sharing them would take a round trip per request. A refused request has no effect, and takes no token.
import type { quotapb } from '@distrokv/proto';
import type { Credentials } from '../../auth/authenticator.ts';
import type { Principal } from '../../auth/principal.ts';
import { tooManyRequests } from '../../replica/errors.ts';
import { type ServiceContext, userOf } from '../context.ts';

interface Bucket {
  tokens: number;
  /** The time as of which `tokens` was computed. */
  atMs: number;
}

export class RateLimiter {
  /** The number of requests that were refused. */
  refused = 0;
  readonly #context: ServiceContext;
  /** A limit that is set again is a new object, so it starts with a full bucket, and a removed one leaves nothing. */
  readonly #buckets = new WeakMap<quotapb.RateLimit, Bucket>();

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** Takes a token, or throws. `principal` is undefined for a call that has yet to be authorized. */
  take(call: Credentials, principal: Principal | undefined): void {
    const { auth, rateLimits } = this.#context.store;
    const limit = auth.isOn && rateLimits.size > 0 ? rateLimits.of(principal?.name ?? userOf(this.#context, call)) : undefined;
    if (limit === undefined) return;
    const nowMs = this.#context.env.clock.monotonicMs();
    let bucket = this.#buckets.get(limit);
    if (bucket === undefined) this.#buckets.set(limit, (bucket = { tokens: limit.burst, atMs: nowMs }));
    bucket.tokens = Math.min(limit.burst, bucket.tokens + ((nowMs - bucket.atMs) * limit.requestsPerSecond) / 1000);
    bucket.atMs = nowMs;
    if (bucket.tokens < 1) {
      this.refused++;
      this.#context.store.counts.userRejections.add(limit.user, 'requests');
      throw tooManyRequests();
    }
    bucket.tokens--;
  }
}
