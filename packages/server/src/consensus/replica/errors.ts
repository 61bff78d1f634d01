// Errors that are caused by the state of the cluster rather than by the request. Clients match on etcd's messages, so
// those must not change.
import { GrpcError } from '@distrokv/grpc';

/**
 * Marks an error as an expected response, which is cheaper to create. These errors can occur thousands of times a
 * second, because they hit every waiting or incoming call.
 */
const EXPECTED_ERROR = { isAnswer: true };

/** The outcome is unknown: the command may still be applied. */
export const timedOut = (): GrpcError => new GrpcError('unavailable', 'etcdserver: request timed out', EXPECTED_ERROR);
export const serverStopped = (): GrpcError => new GrpcError('unavailable', 'etcdserver: server stopped', EXPECTED_ERROR);
export const noLeader = (): GrpcError => new GrpcError('unavailable', 'etcdserver: no leader', EXPECTED_ERROR);
export const notLeader = (): GrpcError => new GrpcError('failed-precondition', 'etcdserver: not leader');
export const badLeaderTransferee = (): GrpcError => new GrpcError('failed-precondition', 'etcdserver: bad leader transferee');
export const notSupportedForLearner = (): GrpcError =>
  new GrpcError('failed-precondition', 'etcdserver: rpc not supported for learner', EXPECTED_ERROR);
/** Has the status UNKNOWN, as in etcd. The transfer may still complete. */
export const timedOutLeaderTransfer = (): GrpcError =>
  new GrpcError('unknown', 'etcdserver: request timed out, leader transfer took too long');
/** The command needs a feature level that a connected member lacks. See `feature-levels.ts`. */
export const olderMember = (name: string): GrpcError =>
  new GrpcError('failed-precondition', `the cluster has a member that runs an older version (${name}): upgrade it first`);
/**
 * The command needs a feature level that a disconnected member may lack. It can be retried once that member connects.
 */
export class MemberNotConnected extends GrpcError {
  constructor(name: string) {
    super('failed-precondition', `member ${name} is not connected, and may run an older version: start it, or remove it, first`);
  }
}
/** Like the two errors above, this makes the TypeScript API fall back to the etcd API. */
export const featureLevelHeld = (): GrpcError =>
  new GrpcError(
    'failed-precondition',
    'this member must remain able to run an older version: restart it without --hold-feature-level first',
  );
export const tooManyRequests = (): GrpcError => new GrpcError('resource-exhausted', 'etcdserver: too many requests', EXPECTED_ERROR);
/** The write had no effect. See `write-pipelines.ts`. */
export const outOfOrder = (): GrpcError =>
  new GrpcError('aborted', 'etcdserver: write was not applied, because it is out of turn among the writes to its key', EXPECTED_ERROR);

/**
 * The member may not serve clients yet (`readiness.ts`), and the request had no effect. The message begins like
 * `noLeader`'s, so that DistroKV clients retry even a write on another member. It must not equal that message, on which
 * etcd's Go client closes its watches for good.
 */
export class NotReady extends GrpcError {
  /** `reason`: what the member is waiting for, if that is known. */
  constructor(reason?: string) {
    const remedy = reason ?? 'retry, or use another member';
    super('unavailable', `etcdserver: no leader has brought this member up to date yet: ${remedy}`, EXPECTED_ERROR);
  }
}

/** The member is unfit (`fitness.ts`), and the request had no effect. The message begins like that of `NotReady`. */
export const steppedAside = (problem: string, wasRefused: boolean): GrpcError =>
  new GrpcError('unavailable', `etcdserver: no leader can be reached in time, so use another member: this one ${problem}`, {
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
  return error instanceof GrpcError && /^etcdserver: (no leader|too many requests)/.test(error.message);
}

/** Rethrows the error of a later step of a request whose earlier steps have taken effect. */
export function afterEffect(error: unknown): never {
  throw promisesNoEffect(error) ? timedOut() : error;
}
