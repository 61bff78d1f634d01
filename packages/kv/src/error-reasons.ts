// Classifies a server's error responses, which all have the code `refused` or `too-large`, and adds to their messages
// what etcd's fixed texts leave out.
import { quote } from '@distrokv/base';
import type { ClientError } from '@distrokv/client';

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

/** The first match wins. A message can combine those of several endpoints, so the patterns are not anchored. */
const BY_MESSAGE: readonly (readonly [RegExp, KvErrorReason])[] = [
  // These come first, because the prefix in their messages may be any text.
  [/etcdserver: write bypasses an index/, 'indexed'],
  [/etcdserver: quota exceeded/, 'quota-exceeded'],
  [/database space exceeded/, 'no-space'],
  [/etcdserver: no leader/, 'no-leader'],
  [/too many requests/, 'overloaded'],
  [/authentication failed|user name is empty|invalid auth token|revision of auth store is old/, 'unauthenticated'],
  [/etcdserver: permission denied/, 'permission-denied'],
  [/corrupt cluster/, 'corrupt'],
  [/too many operations/, 'operation-count'],
  [/request is too large|larger than max/, 'request-size'],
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

export function reasonOf({ code, message, status, reasons }: ClientError): KvErrorReason | undefined {
  if (reasons.includes('stopped')) return 'stopped';
  if (code !== 'refused') return undefined;
  return BY_MESSAGE.find(([pattern]) => pattern.test(message))?.[1] ?? (status && BY_STATUS[status]);
}

/** Whether the reason passes without an operator or a change to the call. */
export function isTemporary(reason: KvErrorReason | undefined): boolean {
  return reason === 'no-leader' || reason === 'unavailable' || reason === 'overloaded' || reason === 'contended';
}

/** Returns the server's message, followed by the details of the request and the remedy where those are known. */
export function explain({ message, request }: ClientError, reason: KvErrorReason | undefined): string {
  switch (reason) {
    case 'request-size': {
      const size = request !== undefined && request.bytes > 0 ? `its keys and values have ${request.bytes} bytes, and ` : '';
      return `${message} (${size}the default limit is 1.5 MiB): write less at once, or raise the server's --max-request-bytes`;
    }
    case 'operation-count': {
      // The server names a limit that is not the usual one of --max-txn-ops.
      if (/at most \d+/.test(message)) return `${message}: split it`;
      const count = request !== undefined && request.operations > 0 ? `it has ${request.operations}, and ` : '';
      return `${message} (${count}the default limit is 128): split it, or raise the server's --max-txn-ops`;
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
