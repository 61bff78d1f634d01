// Determines the outcome of a call from what its handler returned or threw.
import { type Encoded, GrpcError, type StatusName } from '@distrokv/grpc';
import { ApiError, type ApiErrorCode } from '@distrokv/mvcc';
import { promisesNoEffect } from '../../consensus/replica/errors.ts';
import type { Outcome } from './line-format.ts';

const DENIALS: ReadonlySet<ApiErrorCode> = new Set<ApiErrorCode>([
  'permission-denied',
  'user-empty',
  'invalid-auth-token',
  'auth-old-revision',
  'auth-failed',
]);
/** The statuses with which a handler rejects a request before it proposes anything. */
const REJECTIONS: ReadonlySet<StatusName> = new Set<StatusName>([
  'invalid-argument',
  'failed-precondition',
  'not-found',
  'already-exists',
  'out-of-range',
  'unimplemented',
]);

export interface Failure {
  readonly outcome: Exclude<Outcome, 'ok'>;
  readonly error: string;
}

/** An error counts as `unknown` unless it is known to mean that the call had no effect. */
export function failureOf(thrown: unknown): Failure {
  let cause = thrown;
  while (cause instanceof GrpcError) ({ cause } = cause);
  if (cause instanceof ApiError) return { outcome: DENIALS.has(cause.code) ? 'denied' : 'failed', error: cause.code };
  if (!(thrown instanceof GrpcError)) return { outcome: 'unknown', error: 'unknown' };
  return { outcome: REJECTIONS.has(thrown.code) || promisesNoEffect(thrown) ? 'failed' : 'unknown', error: thrown.code };
}

const sources = new WeakMap<object, object>();

/**
 * Remembers the response of a write that a handler returns in encoded form, so that the audit log need not decode it.
 * Returns `encoded`.
 */
export function encodedFrom<T extends object>(response: object, encoded: T | Encoded): T | Encoded {
  sources.set(encoded, response);
  return encoded;
}

/** Returns the response that was passed to `encodedFrom`, if any. */
export function sourceOf(encoded: Encoded): object | undefined {
  return sources.get(encoded);
}
