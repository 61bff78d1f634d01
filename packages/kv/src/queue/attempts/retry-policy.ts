// The options `attempts`, `backoff` and `timeout`, which a worker has for its jobs, and a step for itself.
import type { JobKey } from '@distrokv/queue-store';
import { toMs } from '../../arguments/duration.ts';
import { temporalTypeOf } from '../../arguments/temporal.ts';
import type { StepOptions } from '../../api/queue-steps.ts';

const DEFAULT_ATTEMPTS = 5;

/** Each field is undefined unless its option was given. */
export interface RetryPolicy {
  readonly attempts: number | undefined;
  readonly backoff: StepOptions['backoff'];
  readonly timeoutMs: number | undefined;
}

/** Throws a TypeError if an option is invalid. */
export function toRetryPolicy(method: string, { attempts, backoff, timeout }: StepOptions): RetryPolicy {
  if (attempts !== undefined && (!Number.isSafeInteger(attempts) || attempts < 1))
    throw new TypeError(`${method}: attempts must be a positive integer, got ${String(attempts)}`);
  if (backoff !== undefined && typeof backoff !== 'function')
    throw new TypeError(`${method}: backoff must be a function that returns a duration, such as () => '10s'`);
  if (timeout !== undefined && typeof timeout !== 'string' && temporalTypeOf(timeout) === undefined)
    throw new TypeError(`${method}: timeout must be a duration, such as '30s', got ${typeof timeout}`);
  const timeoutMs = timeout === undefined ? undefined : toMs(timeout, 'timeout');
  if (timeoutMs === 0) throw new TypeError(`${method}: timeout must be greater than zero`);
  return { attempts, backoff, timeoutMs };
}

/** By default, the job of a group keeps trying, because its death would let the later jobs overtake it. */
export function attemptsOf({ attempts }: RetryPolicy, { group }: JobKey): number {
  return attempts ?? (group === undefined ? DEFAULT_ATTEMPTS : Infinity);
}
