// The retry policy of the client, the typed API and the CLI. It decides whether a failed call may be retried at once on
// another endpoint, later (`retry.ts` has the loop), or not at all. `outcome.ts` says whether the call had an effect.
import { EXPIRY_BACKLOG, type RefusalCode } from '@distrokv/proto';
import { ClientError, findRefusal, isRefusal } from './errors.ts';
import type { CallKind } from './outcome.ts';

/**
 * What to do after a failed attempt.
 *
 * - `retry`: the endpoint failed and the call is safe to resend. Retry it on another endpoint.
 * - `fail`: the endpoint failed, and so does the call. It may have had an effect, or the whole cluster is overloaded.
 * - `pass-through`: the endpoint is healthy. It returned an ordinary error, or the caller cancelled.
 */
export type RetryDecision = 'retry' | 'fail' | 'pass-through';

/**
 * Errors about the member itself, returned before it executes anything: it has no leader, its disk is full, or it is a
 * learner.
 */
const MEMBER_CANNOT_SERVE: readonly RefusalCode[] = ['no-leader', 'no-space', 'learner'];
const EXHAUSTED: readonly RefusalCode[] = ['quota-exceeded', 'no-space', 'corrupt'];

/** The refusals of a request that has too many bytes. */
export const OVER_THE_BYTE_LIMIT: readonly RefusalCode[] = [
  'request-too-large',
  'received-too-large',
  'decompressed-too-large',
  'sent-too-large',
];
/** The refusals of a request that exceeds any limit on its size. */
export const OVER_A_SIZE_LIMIT: readonly RefusalCode[] = [
  ...OVER_THE_BYTE_LIMIT,
  'too-many-operations',
  'lease-ttl-too-large',
  'too-large',
];

/**
 * What a failure means for a caller that could try again.
 *
 * - `outage`: there is no connection, no leader or no response. Back off and retry, if the request is safe to repeat.
 * - `overload`: the user has reached its rate limit, or the member is short of capacity. Back off and retry.
 * - `exhausted`: the request is refused until someone acts, because a quota or the disk is full, or because of the alarm
 *   CORRUPT, which is also the fence of a migration. Fail, or warn before retrying.
 * - `permanent`: the request is denied, invalid or cancelled, or an embedded member has stopped for good. Fail.
 */
export type FailureClass = 'outage' | 'overload' | 'exhausted' | 'permanent';

/** Classifies a ClientError, or an error whose `cause` is one. Any other error is `permanent`. */
export function classifyFailure(error: unknown): FailureClass {
  const failure = error instanceof Error && !(error instanceof ClientError) ? error.cause : error;
  if (!(failure instanceof ClientError) || failure.reasons.includes('stopped')) return 'permanent';
  const { code, status } = failure;
  if (isUnavailable(failure) || code === 'unknown-outcome') return 'outage';
  if (code !== 'refused') return 'permanent';
  if (isRefusal(failure, ...EXHAUSTED)) return 'exhausted';
  if (isRefusal(failure, ...OVER_A_SIZE_LIMIT, 'response-too-large')) return 'permanent';
  if (status === 'resource-exhausted' || status === 'aborted' || isThrottled(failure)) return 'overload';
  // A reset stream or a proxy's error arrives as `internal` or `unknown`.
  return status === 'internal' || status === 'unknown' || status === 'deadline-exceeded' ? 'outage' : 'permanent';
}

/** Whether the failure passes without anyone's help. */
export function isTemporaryFailure(error: unknown): boolean {
  const failureClass = classifyFailure(error);
  return failureClass === 'outage' || failureClass === 'overload';
}

/** Whether the server turned the request away, without any effect, because of a rate limit or its load. */
export function isThrottled(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'refused' && isRefusal(error, 'too-many-requests');
}

/** Whether a healthy member has handed the request back, without any effect, while it deletes expired keys for it. */
export function isAwaitingExpiry(error: unknown): boolean {
  return isThrottled(error) && findRefusal(error, 'too-many-requests')?.detail === EXPIRY_BACKLOG;
}

/** Whether a member turned the request away, without any effect, because it has no leader. Other endpoints may be down. */
export function isLeaderless(error: unknown): boolean {
  // A member that is catching up, or that has stepped aside, gives the same refusal with a detail.
  return mayResendAfterOutage(error) && (error as ClientError).refusals.some(({ code, detail }) => code === 'no-leader' && detail === '');
}

/** Whether the cluster was unavailable, and the call is safe to send again. */
export function mayResendAfterOutage(error: unknown): boolean {
  return error instanceof ClientError && !error.maybeApplied && isUnavailable(error) && isTemporaryFailure(error);
}

/** Decides what follows one failed attempt. A write that may have been applied is never retried. */
export function decideRetry(failure: ClientError, kind: CallKind): RetryDecision {
  if (failure.maybeApplied) return failure.code === 'unknown-outcome' ? 'fail' : 'pass-through';
  switch (failure.code) {
    case 'unreachable':
    case 'no-answer':
      return 'retry';
    case 'refused':
      // A server that does not implement the method is on the wrong port or runs an older version.
      if (isRefusal(failure, ...MEMBER_CANNOT_SERVE) || failure.status === 'unimplemented') return 'retry';
      if (kind === 'read' && failure.status === 'unavailable') return 'retry';
      return isThrottled(failure) && !isAwaitingExpiry(failure) ? 'fail' : 'pass-through';
    default:
      return 'pass-through';
  }
}

/** Whether the cluster was unavailable for a read, so that a later retry may succeed. */
function isUnavailable({ code, status }: ClientError): boolean {
  return code === 'no-answer' || code === 'unreachable' || (code === 'refused' && status === 'unavailable');
}

/** Combines the failures of all endpoints into one error, with the most informative code. */
export function combineFailures(failures: readonly ClientError[]): ClientError {
  const last = failures[failures.length - 1] as ClientError;
  if (failures.every(({ message }) => message === last.message)) return last;
  const messages = failures.map((failure) => (failure.code === 'refused' ? `${failure.endpoint}: ${failure.message}` : failure.message));
  // A learner's error says nothing about the cluster, because a voter may be reachable a moment later.
  const voterFailures = failures.filter((failure) => !isRefusal(failure, 'learner'));
  const worst = voterFailures.find(({ code }) => code !== 'unreachable') ?? voterFailures[0] ?? last;
  return new ClientError(worst.code, messages.join('; '), {
    cause: last,
    reasons: failures.flatMap(({ reasons }) => reasons),
    refusals: failures.flatMap(({ refusals }) => refusals),
    ...(worst.status && { status: worst.status }),
    ...(worst.endpoint && { endpoint: worst.endpoint }),
  });
}
