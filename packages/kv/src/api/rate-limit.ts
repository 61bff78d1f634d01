// The public types of the rate limiter.
import type { Call } from './call.ts';
import type { Duration } from '../arguments/duration.ts';

/** Options for {@link Store.rateLimit}. */
export interface RateLimitOptions extends Call {
  /** How many calls, or how much total cost, one window allows. */
  readonly limit: number;
  /** The length of a window. It starts with the first call, and runs on the wall clock. */
  readonly window: Duration;
  /**
   * How much of the limit this call uses. With 0, the call only reports the state of the window.
   *
   * @defaultValue `1`
   */
  readonly cost?: number | undefined;
}

/** The result of {@link Store.rateLimit}. */
export interface RateLimit {
  /** Whether this call is within the limit. */
  readonly allowed: boolean;
  /** How much of the limit is left in the current window. */
  readonly remaining: number;
  /** The time until the window ends if the call is not allowed, and otherwise 0. */
  readonly retryAfterMs: number;
  /** The time until the window ends, or 0 if none has started. */
  readonly resetAfterMs: number;
}
