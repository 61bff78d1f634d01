// The retry loop and its delays. `retry-policy.ts` decides which failures are worth a retry.
import { Backoff } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { cancelledError } from './outcome.ts';
import { isTemporaryFailure } from './retry-policy.ts';
import { sleep } from './sleep.ts';

const INITIAL_DELAY_MS = 50;
const MAX_DELAY_MS = 2000;
/** A call with a deadline must not sleep through the end of an election. */
const MAX_DELAY_WITHIN_CALL_MS = 400;

/** The backoff of a client. Each delay is between half of its nominal length and all of it. */
export function retryBackoff(random: Env['random'], maxMs: number = MAX_DELAY_MS): Backoff {
  return new Backoff({ firstMs: INITIAL_DELAY_MS, maxMs, jitter: (delayMs) => Math.ceil((delayMs * (1 + random.float())) / 2) });
}

export interface RetryOptions {
  /** Ends the retries with ClientError `cancelled`. An attempt in progress must observe it by itself. */
  readonly signal?: AbortSignal | undefined;
  /** The monotonic time after which the last failure is thrown. By default, there is none. */
  readonly deadlineMs?: number;
  /** The default is `isTemporaryFailure`. */
  readonly shouldRetry?: (error: unknown) => boolean;
  /** Called before each delay, with the number of failures so far. It may throw to end the retries. */
  readonly onRetry?: (error: unknown, failures: number) => void;
}

type RetryEnv = Pick<Env, 'clock' | 'timers' | 'random'>;

/** Runs `attempt` until it succeeds. It must be safe to repeat after any failure that `shouldRetry` accepts. */
export async function retry<A>(env: RetryEnv, attempt: () => Promise<A>, options: RetryOptions = {}): Promise<A> {
  if (options.signal?.aborted === true) throw cancelledError(options.signal);
  return attempt().catch((error: unknown) => retryAfter(error, env, attempt, options));
}

/** Like `retry`, once the first attempt has failed with `error`. A hot path thus pays nothing until then. */
export async function retryAfter<A>(error: unknown, env: RetryEnv, attempt: () => Promise<A>, options: RetryOptions): Promise<A> {
  const { signal, deadlineMs, shouldRetry = isTemporaryFailure, onRetry } = options;
  const backoff = retryBackoff(env.random, deadlineMs === undefined ? MAX_DELAY_MS : MAX_DELAY_WITHIN_CALL_MS);
  for (let failures = 1; shouldRetry(error); failures++) {
    const delayMs = backoff.nextMs();
    // An attempt with hardly any time left would only turn a definite failure into a timeout.
    if (env.clock.monotonicMs() + 2 * delayMs > (deadlineMs ?? Infinity)) break;
    onRetry?.(error, failures);
    await sleep(env.timers, delayMs, signal);
    if (signal?.aborted === true) throw cancelledError(signal);
    try {
      return await attempt();
    } catch (next) {
      error = next;
    }
  }
  throw error;
}
