// The link of the chain that ends a stream or a long wait when its caller loses the permission for it.
//
// Most calls are authorized once, when they arrive. A watch, or a wait for a lock, can last for days, and would outlive a
// revoked permission. Such a method states what its caller needs `throughout` (methods.ts), and auth/revocations.ts checks
// that again whenever the caller's permissions change.
import { EMPTY, concatBytes, utf8 } from '@distrokv/base';
import type { GrpcError, ServerCall } from '@distrokv/grpc';
import { contendersOf } from '@distrokv/proto';
import type { Credentials } from '../../common/network/credentials.ts';
import { Interrupted } from '../../consensus/replica/errors.ts';
import type { Principal } from '../auth/principal.ts';
import type { Requirement, TrackedCall } from '../auth/revocations.ts';
import { type ServiceContext, isReplaced, statusOf } from '../handlers/context.ts';
import type { Policy } from './policy.ts';

type Handler = (request: unknown, call: ServerCall & Credentials, principal: Principal | undefined) => unknown;

interface QueueRequest {
  readonly name: Uint8Array;
  readonly lease: bigint;
}

/** The requirement for observing an election: the caller may read the key of every candidate. */
export const readsQueue = ({ rights }: Principal, { name }: Pick<QueueRequest, 'name'>): void =>
  rights.checkRead(contendersOf(name, { skipsData: false }));

/** The requirement for waiting for a lock or an election: the caller may read the key of every waiter, and write its own. */
export function waitsInQueue({ rights }: Principal, { name, lease }: QueueRequest): void {
  const queue = contendersOf(name, { skipsData: false });
  rights.checkRead(queue);

  // A waiter's key is named after its lease. Without one, the server picks a random lease, so the key may be any in the queue.
  if (lease === 0n) rights.checkWrite(queue);
  else rights.checkWrite({ key: concatBytes([queue.key, utf8(lease.toString(16))]), rangeEnd: EMPTY });
}

/** Until the result is disposed of, `call` is aborted as soon as its user fails `check`. */
export function abortIfRevoked(
  context: ServiceContext,
  call: ServerCall,
  check: Requirement['check'],
  onAbort?: (status: GrpcError) => void,
): TrackedCall {
  return context.auth.revocations.track(call, {
    check,
    onRevoked: (error) => {
      const status = statusOf(context, error) as GrpcError;
      onAbort?.(status);
      // Clients log in again and repeat the call. If a wait then left its queue, it would delete the key of that repetition.
      if (status.code === 'unauthenticated') context.redirector.abandon(call);
      call.abort(status);
    },
  });
}

/** Applies a row's `throughout` column to its handler. */
export function lasting(context: ServiceContext, { access, throughout }: Policy<unknown, unknown>, handler: Handler): Handler {
  if (throughout === undefined) return handler;
  return async (request, call, principal) => {
    // Tracking needs to know the user. If the chain has not authorized the call, its token may come from a login that this
    // member has not applied yet.
    const caughtUp = principal === undefined && context.replica.isReady ? context.auth.authenticator.catchUp(call) : undefined;
    if (caughtUp !== undefined) await caughtUp;

    // A Raft snapshot may have replaced the member meanwhile. The chain then serves the call again on the new one.
    if (isReplaced(context)) throw new Interrupted();

    // From here until the handler ends, a revocation aborts the call.
    let denial: GrpcError | undefined;
    const check = (user: Principal): unknown => throughout(user, request);
    using tracked = abortIfRevoked(context, call, check, (status) => (denial = status));

    // Such a method makes internal calls, each of which is authorized. They may come long after the token has expired, so
    // they go by the tracked user.
    if (access === 'as-client') call.tracked = tracked;

    // An aborted handler sees only a canceled call. However it ends, the client and the audit log must get the denial.
    const preferDenial = (): void => {
      if (denial !== undefined) throw denial;
    };
    // A call that moves to a new member keeps its user, although its token may no longer be valid there.
    const handOverIfInterrupted = (error: unknown): never => {
      if (error instanceof Interrupted) {
        tracked.suspend();
        call.tracked = undefined;
      }
      throw error;
    };
    const outcome = Promise.resolve(handler(request, call, principal));
    return await outcome.finally(preferDenial).catch(handOverIfInterrupted);
  };
}
