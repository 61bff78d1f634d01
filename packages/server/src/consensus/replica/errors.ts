// Errors that are caused by the state of the cluster rather than by the request.
import { type CodedErrorOptions, codeOf, messageOf } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import {
  EXPIRY_BACKLOG,
  type EtcdErrorCode,
  REFUSAL_MARKERS,
  etcdMessage,
  etcdStatus,
  hasEtcdPrefix,
  isRefusalText,
} from '@distrokv/proto';

/**
 * Marks an error as an expected response, which is cheaper to create. These errors can occur thousands of times a
 * second, because they hit every waiting or incoming call.
 */
const EXPECTED_ERROR = { isAnswer: true };

export const etcdError = (code: EtcdErrorCode, options?: CodedErrorOptions): GrpcError =>
  new GrpcError(etcdStatus(code), etcdMessage(code), options);

/** The outcome is unknown: the command may still be applied. */
export const timedOut = (): GrpcError => etcdError('timed-out', EXPECTED_ERROR);
export const serverStopped = (): GrpcError => etcdError('stopped', EXPECTED_ERROR);
/** For the writes that a fatal error has interrupted. Those of a replaced store say so, because no retry here can succeed. */
export const stoppedBy = (error: unknown): GrpcError =>
  codeOf(error) === 'replaced' ? new GrpcError('unavailable', messageOf(error), EXPECTED_ERROR) : serverStopped();
export const noLeader = (): GrpcError => etcdError('no-leader', EXPECTED_ERROR);
export const notLeader = (): GrpcError => etcdError('not-leader');
export const badLeaderTransferee = (): GrpcError => etcdError('bad-transferee');
export const notSupportedForLearner = (): GrpcError => etcdError('learner', EXPECTED_ERROR);
/** Has the status UNKNOWN, as in etcd. The transfer may still complete. */
export const timedOutLeaderTransfer = (): GrpcError => etcdError('transfer-timed-out');
/** The command needs a feature level that a connected member lacks. See `feature-levels.ts`. */
export const olderMember = (name: string): GrpcError =>
  new GrpcError('failed-precondition', `the cluster has a member that ${REFUSAL_MARKERS['older-member']} (${name}): upgrade it first`);
/**
 * The command needs a feature level that a disconnected member may lack. It can be retried once that member connects.
 */
export class MemberNotConnected extends GrpcError {
  constructor(name: string) {
    super(
      'failed-precondition',
      `member ${name} is not connected, and ${REFUSAL_MARKERS['maybe-older-member']}: start it, or remove it, first`,
    );
  }
}
/** Like the two errors above, this makes the TypeScript API fall back to the etcd API. */
export const featureLevelHeld = (): GrpcError =>
  new GrpcError('failed-precondition', `${REFUSAL_MARKERS['feature-level-held']}: restart it without --hold-feature-level first`);
export const tooManyRequests = (): GrpcError => etcdError('too-many-requests', EXPECTED_ERROR);
/** The call had no effect. See `ExpiryTask.catchUp`. */
export const expiryBacklog = (): GrpcError =>
  new GrpcError(etcdStatus('too-many-requests'), `${etcdMessage('too-many-requests')}: ${EXPIRY_BACKLOG}`, EXPECTED_ERROR);
/** The write had no effect. See `write-pipelines.ts`. */
export const outOfOrder = (): GrpcError => etcdError('out-of-turn', EXPECTED_ERROR);

/**
 * The member may not serve clients yet (`readiness.ts`), and the request had no effect. The message begins like
 * `noLeader`'s, so that DistroKV clients retry even a write on another member. It must not equal that message, on which
 * etcd's Go client closes its watches for good.
 */
export class NotReady extends GrpcError {
  /** `reason`: what the member is waiting for, if that is known. */
  constructor(reason?: string) {
    const remedy = reason ?? 'retry, or use another member';
    super('unavailable', `${etcdMessage('no-leader')} has brought this member up to date yet: ${remedy}`, EXPECTED_ERROR);
  }
}

/** The member is unfit (`fitness.ts`), and the request had no effect. The message begins like that of `NotReady`. */
export const steppedAside = (problem: string, wasRefused: boolean): GrpcError =>
  new GrpcError('unavailable', `${etcdMessage('no-leader')} can be reached in time, so use another member: this one ${problem}`, {
    ...EXPECTED_ERROR,
    wasRefused,
  });

/** Makes the chain serve a call again (`api/pipeline/handover.ts`). Clients never see it. */
export class Interrupted extends GrpcError {
  /** Set by the chain. Unlike the request that the call arrived with, it is not borrowed. */
  readonly request: unknown;

  constructor(request?: unknown) {
    super('unavailable', serverStopped().message, { isAnswer: true });
    this.request = request;
  }
}

/** Whether an error tells the client that its request had no effect, and may be sent again. */
export function promisesNoEffect(error: unknown): boolean {
  return error instanceof GrpcError && hasEtcdPrefix(error.message) && isRefusalText(error.message, 'no-leader', 'too-many-requests');
}

/** Rethrows the error of a later step of a request whose earlier steps have taken effect. */
export function afterEffect(error: unknown): never {
  throw promisesNoEffect(error) ? timedOut() : error;
}
