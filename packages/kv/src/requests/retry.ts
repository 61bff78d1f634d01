// Applies the client's retry policy to the idempotent requests of waits and background work, which have no deadline.
import { Throttle, messageOf } from '@distrokv/base';
import { classifyFailure, isTemporaryFailure, retry } from '@distrokv/client';
import { asKvError } from '../errors/errors.ts';
import type { Session } from '../session/session.ts';
import { warn } from '../errors/warnings.ts';

/**
 * Retries `attempt` through outages and rate limits. It also retries, with a warning, through refusals that need an operator, such as a
 * full store or an alarm. Rejects with a KvError after any other failure, and with the reason of `signal` once that aborts. After
 * `stopping` aborts, retries last for the shutdown grace period.
 */
export function retryTransient<A>(
  session: Session,
  signal: AbortSignal,
  attempt: () => Promise<A>,
  stopping: AbortSignal = session.closing,
): Promise<A> {
  return session.keepProcessAlive(() => retryWhile(isTransient, session, signal, attempt, stopping));
}

/** Like `retryTransient`, for work that must not keep the process alive. */
export function retryInBackground<A>(session: Session, signal: AbortSignal, attempt: () => Promise<A>): Promise<A> {
  return retryWhile(isTransient, session, signal, attempt, session.closing);
}

/** Like `retryTransient`, but a refusal that needs an operator rejects the call instead of being retried. */
export function retryTemporary<A>(session: Session, signal: AbortSignal, attempt: () => Promise<A>): Promise<A> {
  return session.keepProcessAlive(() => retryWhile(isTemporaryFailure, session, signal, attempt, session.closing));
}

async function retryWhile<A>(
  shouldRetry: (error: unknown) => boolean,
  session: Session,
  signal: AbortSignal,
  attempt: () => Promise<A>,
  stopping: AbortSignal,
): Promise<A> {
  const startedMs = session.env.clock.monotonicMs();
  const onRetry = (error: unknown): void => {
    session.checkGrace(startedMs, stopping);
    if (classifyFailure(error) === 'exhausted') warnOfNoRoom(session, error);
  };
  try {
    return await retry(session.env, attempt, { signal, shouldRetry, onRetry });
  } catch (error) {
    const isAborted = signal.aborted && error instanceof Error && error.cause === signal.reason;
    throw isAborted ? asKvError(signal.reason) : asKvError(error, session.limitRemedies);
  }
}

/** Whether the same request may succeed later. */
export function isTransient(error: unknown): boolean {
  return classifyFailure(error) !== 'permanent';
}

const WARNING_INTERVAL_MS = 60_000;
const warnings = new WeakMap<Session, Throttle>();

function warnOfNoRoom(session: Session, error: unknown): void {
  const throttle = warnings.get(session) ?? new Throttle(WARNING_INTERVAL_MS);
  warnings.set(session, throttle);
  if (!throttle.admit(session.env.clock.monotonicMs())) return;
  const message = `a queue worker, a wait for a job or once keeps retrying until there is room, the limit is raised or the alarm is cleared: ${messageOf(error)}`;
  warn(session.env, { code: 'waiting-for-space', message, fields: {}, error });
}
