// Decides the outcome of a failed request, from three facts: whether it was sent, whether it was answered, and whether the
// answer can be trusted. Nothing else in the client or the typed API concludes that a write had no effect.
//
// A write may have been applied unless one of these proves otherwise:
//
// 1. The transport knows that no server processed it (`GrpcError.neverSent`).
// 2. A server answered with an error that it gives only in place of executing the request.
// 3. It had a sequence number, and the cluster has "barred" that number: it has not applied it, and promises that it never
//    will (`writer.ts`). This counts only if no proxy on the connection strips such numbers (`number-probe.ts`).
import { NO_DNS_ANSWER } from '@distrokv/env';
import type { GrpcError, StatusName } from '@distrokv/grpc';
import { type RefusalCode, hasEtcdPrefix, isRefusalText } from '@distrokv/proto';
import { ClientError, refusalsIn } from './errors.ts';
import { summarizeRequest } from './request-summary.ts';

/**
 * - `read` means idempotent: any call that is safe to send twice counts as a read, even if it modifies the store.
 * - The outcome of a `numbered-write` can be learned from any member, so it need not wait for one that has fallen silent.
 * - An `etcd-write` goes to a server that has been found to lack write sessions altogether.
 */
export type CallKind = 'read' | 'write' | 'numbered-write' | 'etcd-write';

export interface Attempt {
  readonly endpoint: string;
  /** It is `numbered-write` only if the number is known to reach the member. */
  readonly kind: CallKind;
  readonly timeoutMs: number;
  /** Whether the caller's signal has aborted. */
  readonly aborted: boolean;
  readonly isClosed?: boolean;
  readonly request?: unknown;
}

/** The server stopped waiting for a proposal, or got a second copy of a write from a proxy. */
const UNDECIDED: readonly RefusalCode[] = ['timed-out', 'transfer-timed-out', 'stopped', 'leader-changed', 'write-number-used'];
/** The refusals that have no prefix, and a status that a failure after the execution can have too. */
const NOT_EXECUTED: readonly RefusalCode[] = ['proposal-dropped', 'received-too-large', 'decompressed-too-large', 'not-executed'];
/** The statuses that object to the request or its sender. No transport reports a lost response with them. */
const REJECTIONS: ReadonlySet<StatusName> = new Set([
  'already-exists',
  'failed-precondition',
  'invalid-argument',
  'not-found',
  'out-of-range',
  'permission-denied',
  'unauthenticated',
  'unimplemented',
]);

/** Whether a server has answered in place of executing the request. */
export function isRejection({ code, message }: GrpcError, kind: CallKind): boolean {
  if (!hasEtcdPrefix(message)) return REJECTIONS.has(code) || isRefusalText(message, ...NOT_EXECUTED);
  // etcd may apply the write that takes it over its quota, and then refuse it.
  if (kind === 'etcd-write' && isRefusalText(message, 'no-space')) return false;
  return !isRefusalText(message, ...UNDECIDED);
}

/** Translates a gRPC status into a ClientError. See ClientErrorCode for the meaning of each code. */
export function toClientError(error: GrpcError, { endpoint, kind, timeoutMs, aborted, isClosed = false, request }: Attempt): ClientError {
  const { code: status, message, neverSent } = error;
  const maybeApplied = kind !== 'read' && !neverSent && !isRejection(error, kind);
  const options = {
    cause: error,
    status,
    endpoint,
    reasons: reasonsOf(error),
    refusals: refusalsIn(message),
    maybeApplied,
    isResolvable: kind === 'numbered-write',
  };
  const refused = (): ClientError => new ClientError('refused', message, { ...options, request: summarizeRequest(request) });
  const noResponse = (reason: string): ClientError =>
    maybeApplied
      ? new ClientError('unknown-outcome', `${endpoint}: ${reason}; ${READ_IT_BACK}`, { ...options, lossReason: reason })
      : new ClientError('no-answer', `${endpoint}: ${reason}`, options);
  if (isClosed) return closedError({ cause: error, maybeApplied });
  if (hasEtcdPrefix(message)) return maybeApplied && isRefusalText(message, ...UNDECIDED) ? noResponse(message) : refused();
  switch (status) {
    case 'cancelled':
      // If the caller did not cancel, the server is shutting down and dropping its calls.
      return aborted ? new ClientError('cancelled', 'the call was cancelled', options) : noResponse('the server cancelled the call');
    case 'deadline-exceeded':
      return neverSent ? connectTimeoutError(endpoint, timeoutMs, error) : noResponse(`no response within ${timeoutMs} ms`);
    case 'unavailable':
      return neverSent ? new ClientError('unreachable', `${endpoint}: ${message}`, options) : noResponse(message);
    case 'internal':
    case 'unknown':
      // A reset stream or a proxy's error arrives with these.
      return maybeApplied ? noResponse(message) : refused();
    default:
      return refused();
  }
}

const READ_IT_BACK = 'the write may have been applied: read it back before you repeat it';

function reasonsOf({ code, message, neverSent, connectionFailure, cause }: GrpcError): ClientError['reasons'] {
  if (connectionFailure !== undefined) return [connectionFailure];
  // See `LocalServer.connect`.
  if (cause instanceof Error && 'reason' in cause && cause.reason === 'stopped') return ['stopped'];
  // An error with etcd's prefix is the server's response, whatever its status.
  return code === 'deadline-exceeded' && !neverSent && !hasEtcdPrefix(message) ? ['response-timeout'] : [];
}

/** Returns the error of a call that has had an effect, or may have, apart from the request that failed with `error`. */
export function afterEffect(error: ClientError): ClientError {
  const { code, message, status, endpoint, reasons, request } = error;
  return new ClientError(code, message, {
    cause: error,
    ...(status && { status }),
    ...(endpoint && { endpoint }),
    reasons,
    request,
    maybeApplied: true,
  });
}

/** Returns the error of a write that failed with `loss`, once the cluster has barred its number. */
export function afterBarring(loss: ClientError, code: 'refused' | 'unreachable'): ClientError {
  const { status, endpoint, request } = loss;
  const options = { cause: loss, ...(status && { status }), ...(endpoint && { endpoint }), request };
  const message =
    loss.lossReason === undefined ? loss.message : `${endpoint}: ${loss.lossReason}; the write was not applied, and is safe to repeat`;
  return new ClientError(code, message, options);
}

/** The error for a call that timed out before it had a connection. */
export function connectTimeoutError(endpoint: string, timeoutMs: number, cause?: GrpcError, isLookingUp = false): ClientError {
  const detail = isLookingUp || cause?.connectionFailure === 'no-dns-answer' ? `: ${NO_DNS_ANSWER}` : '';
  const options = { endpoint, status: 'deadline-exceeded', ...(cause && { cause }) } as const;
  return new ClientError('unreachable', `${endpoint}: no connection within ${timeoutMs} ms${detail}`, options);
}

/** The error for a call that is cancelled while it has no request in flight. */
export function cancelledError(signal: AbortSignal): ClientError {
  return new ClientError('cancelled', 'the call was cancelled', { cause: signal.reason });
}

export function closedError(options: { readonly cause?: unknown; readonly maybeApplied?: boolean } = {}): ClientError {
  return new ClientError('closed', `the client was closed${options.maybeApplied === true ? `; ${READ_IT_BACK}` : ''}`, options);
}
