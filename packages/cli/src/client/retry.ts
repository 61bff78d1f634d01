// The client's retry loop on the real clock, for commands that outlast a single request.
import { type RetryOptions, isThrottled, retry } from '@distrokv/client';
import { type Env, createNodeEnv } from '@distrokv/env';

let env: Env | undefined;

export function retryRequest<A>(request: () => Promise<A>, options: RetryOptions): Promise<A> {
  return retry((env ??= createNodeEnv()), request, options);
}

/** Makes one of the many requests of a bulk command, which a rate limit slows down and does not end. */
export function requestInBulk<A>(request: () => Promise<A>): Promise<A> {
  return retryRequest(request, { shouldRetry: isThrottled });
}
