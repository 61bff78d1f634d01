// Classifies a server's error responses, which all have the code `refused` or `too-large`, and adds to their messages
// what etcd's fixed texts leave out.
import { quote } from '@distrokv/base';
import { type ClientError, OVER_THE_BYTE_LIMIT, findRefusal, isRefusal } from '@distrokv/client';
import { type RefusalCode } from '@distrokv/proto';

/**
 * Why a call was rejected. It refines the codes `refused`, `too-large`, `unreachable` and `conflict`. Later versions may add reasons.
 *
 * - `no-leader`: the cluster is electing a leader, or has lost its quorum.
 * - `unavailable`: the member is stopping, or could not complete a read in time.
 * - `overloaded`: too many requests are waiting, or the user has exceeded its rate limit.
 * - `no-space`: the store has reached its quota, or its disk is full.
 * - `quota-exceeded`: the write would take a key prefix over its own quota. The message names the prefix and the limit.
 * - `unauthenticated`: the credentials are missing, wrong or expired.
 * - `permission-denied`: the user has no access to a key.
 * - `corrupt`: the cluster has detected corruption, or a migration has fenced it. An operator must intervene.
 * - `unsupported`: the server does not implement the call.
 * - `request-size`, `operation-count`: the request exceeds the server's limit on bytes, or on operations in a
 *   transaction.
 * - `indexed`: the key belongs to an indexed space, and the write did not go through the result of `indexed`.
 * - `contended`: other writers kept changing the same keys for as long as the call retried.
 * - `stopped`: an embedded store has stopped after a fatal error. Close it, and open it again.
 */
export type KvErrorReason =
  | 'no-leader'
  | 'unavailable'
  | 'overloaded'
  | 'no-space'
  | 'quota-exceeded'
  | 'unauthenticated'
  | 'permission-denied'
  | 'corrupt'
  | 'unsupported'
  | 'request-size'
  | 'operation-count'
  | 'indexed'
  | 'contended'
  | 'stopped';

/** An error can combine the refusals of several endpoints. The first row that has one of them counts. */
const BY_REFUSAL: readonly (readonly [KvErrorReason, readonly RefusalCode[]])[] = [
  ['indexed', ['bypasses-index']],
  ['quota-exceeded', ['quota-exceeded']],
  ['no-space', ['no-space']],
  ['no-leader', ['no-leader']],
  ['overloaded', ['too-many-requests']],
  ['unauthenticated', ['auth-failed', 'user-empty', 'invalid-auth-token', 'auth-old-revision']],
  ['permission-denied', ['permission-denied']],
  ['corrupt', ['corrupt']],
  ['operation-count', ['too-many-operations']],
  ['request-size', OVER_THE_BYTE_LIMIT],
];
const BY_STATUS: Partial<Record<NonNullable<ClientError['status']>, KvErrorReason>> = {
  unavailable: 'unavailable',
  aborted: 'unavailable',
  unauthenticated: 'unauthenticated',
  'permission-denied': 'permission-denied',
  unimplemented: 'unsupported',
};
/** A message lists at most this many keys. */
const MAX_NAMED_KEYS = 3;

export function reasonOf(error: ClientError): KvErrorReason | undefined {
  const { code, status, reasons } = error;
  if (reasons.includes('stopped')) return 'stopped';
  if (code !== 'refused') return undefined;
  return BY_REFUSAL.find(([, codes]) => isRefusal(error, ...codes))?.[0] ?? (status && BY_STATUS[status]);
}

/** Whether the reason passes without an operator or a change to the call. */
export function isTemporary(reason: KvErrorReason | undefined): boolean {
  return reason === 'no-leader' || reason === 'unavailable' || reason === 'overloaded' || reason === 'contended';
}

/** Returns the advice on how to raise one of the server's limits. */
export type LimitRemedies = (limit: 'maxRequestBytes' | 'maxTxnOps') => string;

const raiseFlag: LimitRemedies = (limit) => `raise the server's ${limit === 'maxTxnOps' ? '--max-txn-ops' : '--max-request-bytes'}`;

/** Returns the server's message, followed by the details of the request and the remedy where those are known. */
export function explain(error: ClientError, reason: KvErrorReason | undefined, raise: LimitRemedies = raiseFlag): string {
  const { message, request } = error;
  switch (reason) {
    case 'request-size': {
      const size = request !== undefined && request.bytes > 0 ? `its keys and values have ${request.bytes} bytes, and ` : '';
      return `${message} (${size}the default limit is 1.5 MiB): write less at once, or ${raise('maxRequestBytes')}`;
    }
    case 'operation-count': {
      // The server names a limit that is not the usual one of --max-txn-ops.
      if (findRefusal(error, 'too-many-operations')?.detail) return `${message}: split it`;
      const count = request !== undefined && request.operations > 0 ? `it has ${request.operations}, and ` : '';
      return `${message} (${count}the default limit is 128): split it, or ${raise('maxTxnOps')}`;
    }
    case 'permission-denied': {
      const keys = [...new Set(request?.keys.map((key) => quote(key)))];
      if (keys.length === 0) return message;
      const more = keys.length > MAX_NAMED_KEYS ? ` and ${keys.length - MAX_NAMED_KEYS} more` : '';
      const named = `${keys.length > 1 ? 'one of ' : ''}${keys.slice(0, MAX_NAMED_KEYS).join(', ')}${more}`;
      return `${message} for ${named}: grant access to one of the user's roles`;
    }
    case 'stopped':
      return `${message}; the store does not restart by itself: close it, and open it again`;
    default:
      return message;
  }
}
