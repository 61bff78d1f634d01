// The etcd API errors that the state machine returns, with the gRPC status and the exact text that clients match on
// (see etcd's api/v3rpc/rpctypes/error.go).
import { CodedError, type CodedErrorOptions } from '@distrokv/base';

const table = {
  'empty-key': ['invalid-argument', 'key is not provided'],
  'key-not-found': ['invalid-argument', 'key not found'],
  'value-provided': ['invalid-argument', 'value is provided'],
  'lease-provided': ['invalid-argument', 'lease is provided'],
  'too-many-operations': ['invalid-argument', 'too many operations in txn request'],
  'duplicate-key': ['invalid-argument', 'duplicate key given in txn request'],
  'invalid-sort-option': ['invalid-argument', 'invalid sort option'],
  'request-too-large': ['invalid-argument', 'request is too large'],
  compacted: ['out-of-range', 'mvcc: required revision has been compacted'],
  'future-revision': ['out-of-range', 'mvcc: required revision is a future revision'],
  'no-space': ['resource-exhausted', 'mvcc: database space exceeded'],
  'member-not-found': ['not-found', 'member not found'],
  'member-exists': ['failed-precondition', 'member ID already exist'],
  'peer-urls-exist': ['failed-precondition', 'Peer URLs already exists'],
  'bad-member-urls': ['invalid-argument', 'given member URLs are invalid'],
  'not-enough-started-members': ['unknown', 're-configuration failed due to not enough started members'],
  'not-learner': ['failed-precondition', 'can only promote a learner member'],
  'learner-not-ready': ['failed-precondition', 'can only promote a learner member which is in sync with leader'],
  'too-many-learners': ['failed-precondition', 'too many learner members in cluster'],
  unhealthy: ['unavailable', 'unhealthy cluster'],
  'lease-not-found': ['not-found', 'requested lease not found'],
  'lease-exists': ['failed-precondition', 'lease already exists'],
  'lease-ttl-too-large': ['out-of-range', 'too large lease TTL'],
  'not-an-integer': ['invalid-argument', 'value is not an integer'],
  'counter-overflow': ['out-of-range', 'increment would overflow'],
  'invalid-key-change': ['invalid-argument', 'invalid key change'],
  'bypasses-index': ['failed-precondition', 'write bypasses an index'],
  'quota-exceeded': ['resource-exhausted', 'quota exceeded'],
  'invalid-quota': ['invalid-argument', 'invalid quota or rate limit'],
  'quota-not-found': ['not-found', 'quota not found'],
  'rate-limit-not-found': ['not-found', 'rate limit not found'],
  'session-not-found': ['not-found', 'write session not found'],
  'write-number-used': ['failed-precondition', 'write number already used'],
  corrupt: ['data-loss', 'corrupt cluster'],
  'auth-not-enabled': ['failed-precondition', 'authentication is not enabled'],
  'root-user-missing': ['failed-precondition', 'root user does not exist'],
  'root-role-missing': ['failed-precondition', 'root user does not have root role'],
  'user-exists': ['failed-precondition', 'user name already exists'],
  'user-empty': ['invalid-argument', 'user name is empty'],
  'user-not-found': ['failed-precondition', 'user name not found'],
  'role-exists': ['failed-precondition', 'role name already exists'],
  'role-empty': ['invalid-argument', 'role name is empty'],
  'role-not-found': ['failed-precondition', 'role name not found'],
  'role-not-granted': ['failed-precondition', 'role is not granted to the user'],
  'permission-not-granted': ['failed-precondition', 'permission is not granted to the role'],
  'permission-not-given': ['invalid-argument', 'permission not given'],
  'permission-denied': ['permission-denied', 'permission denied'],
  'auth-failed': ['invalid-argument', 'authentication failed, invalid user ID or password'],
  'auth-old-revision': ['invalid-argument', 'revision of auth store is old'],
  'invalid-auth-management': ['invalid-argument', 'invalid auth management'],
  'invalid-auth-token': ['unauthenticated', 'invalid auth token'],
} as const;

export type ApiErrorCode = keyof typeof table;
export type ApiErrorStatus = (typeof table)[ApiErrorCode][0];

/** A request that the store rejects, identically on every member. `status` is the name of the gRPC status code. */
export class ApiError extends CodedError<ApiErrorCode> {
  readonly status: ApiErrorStatus;

  /**
   * `detail` is appended to etcd's text. Go clients match the whole text, so pass it only for errors that etcd does not
   * have.
   */
  constructor(code: ApiErrorCode, { detail, ...options }: CodedErrorOptions & { readonly detail?: string } = {}) {
    const [status, text] = table[code];
    super(code, detail === undefined ? `etcdserver: ${text}` : `etcdserver: ${text}: ${detail}`, { ...options, isAnswer: true });
    this.status = status;
  }
}

/** Returns the error for a request that exceeds a limit that etcd does not have. `limit` describes the limit. */
export function requestTooLarge(limit: string): ApiError {
  return new ApiError('request-too-large', { detail: limit });
}
