// Makes a call to a member, and classifies its outcome as the checkers need it.
import { type CallOptions, GrpcError } from '@distrokv/grpc';
import type { Machine } from '../world/machine.ts';
import type { Session } from '../world/session.ts';

/** These errors guarantee that a call did not take effect and never will. */
const REFUSALS =
  /^etcdserver: (no leader|too many requests|rpc not supported for learner|mvcc: database space exceeded|invalid auth token|write session not found|write number already used)|run an older version|has used its share of the free space/;

export interface CallFailure {
  readonly kind: 'refused' | 'unknown';
  readonly why: string;
  readonly error: GrpcError;
}

export type CallResult<T> = { readonly kind: 'answered'; readonly answer: T } | CallFailure;

/** Runs `work` with the session's token. Rejects only with an error that is not a gRPC status, such as a Violation. */
export function callMember<T>(
  session: Session,
  machine: Machine,
  timeoutMs: number,
  work: (options: CallOptions) => Promise<T>,
): Promise<CallResult<T>> {
  return session.call(machine, timeoutMs, work).then((answer) => ({ kind: 'answered', answer }), failureOf);
}

export function failureOf(error: unknown): CallFailure {
  if (!(error instanceof GrpcError)) throw error;
  return { kind: error.neverSent || REFUSALS.test(error.message) ? 'refused' : 'unknown', why: error.message, error };
}
