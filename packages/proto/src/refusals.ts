// The fixed texts with which a server refuses a request.
//
// etcd's protocol has no error codes apart from the gRPC status, so its clients recognize an error by its text (see etcd's
// api/v3rpc/rpctypes/error.go). These texts are therefore part of the wire protocol, and must never be reworded. A server
// takes them from here, a client turns a message into a code here, and all other code branches on that code.

const ETCD_PREFIX = 'etcdserver: ';

/** The gRPC status of each error, and the text that follows etcd's prefix. */
const ETCD_ERRORS = {
  // The state machine returns these, identically on every member.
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
  // These depend on the state of one member or one call.
  'timed-out': ['unavailable', 'request timed out'],
  'transfer-timed-out': ['unknown', 'request timed out, leader transfer took too long'],
  stopped: ['unavailable', 'server stopped'],
  'no-leader': ['unavailable', 'no leader'],
  'leader-changed': ['unavailable', 'leader changed'],
  'not-leader': ['failed-precondition', 'not leader'],
  'bad-transferee': ['failed-precondition', 'bad leader transferee'],
  learner: ['failed-precondition', 'rpc not supported for learner'],
  'too-many-requests': ['resource-exhausted', 'too many requests'],
  'out-of-turn': ['aborted', 'write was not applied, because it is out of turn among the writes to its key'],
  'watch-canceled': ['cancelled', 'watch canceled'],
  'cluster-id-mismatch': ['failed-precondition', 'cluster ID mismatch'],
  'bad-downgrade-format': ['invalid-argument', 'wrong downgrade target version format'],
  'bad-downgrade-target': ['invalid-argument', 'invalid downgrade target version'],
} as const;

/** The errors without etcd's prefix, by a fragment of their text. The first one that a message contains counts. */
export const REFUSAL_MARKERS = {
  'proposal-dropped': 'raft proposal dropped',
  'received-too-large': 'grpc: received message larger than max',
  'decompressed-too-large': 'grpc: received message after decompression larger than max',
  'body-too-large': 'the body is larger than',
  'sent-too-large': 'larger than max',
  'not-executed': 'the request was not executed',
  'response-too-large': 'response exceeds',
  'malformed-number': 'the number of the write is malformed',
  'older-member': 'runs an older version',
  'maybe-older-member': 'may run an older version',
  'feature-level-held': 'this member must remain able to run an older version',
  'no-kv-service': 'unknown service etcdserverpb.KV',
  replaced: 'a later start has taken this store over',
  'too-large': 'too large',
} as const;

/**
 * The detail of `too-many-requests` with which a member answers before a call's timeout, while it keeps deleting expired keys that
 * the call would see. It shows that the member is making progress, so the client sends the call again with a new timeout.
 */
export const EXPIRY_BACKLOG = 'expired keys that the call would see are being deleted; send it again';

export type EtcdErrorCode = keyof typeof ETCD_ERRORS;
export type EtcdErrorStatus = (typeof ETCD_ERRORS)[EtcdErrorCode][0];
export type RefusalCode = EtcdErrorCode | keyof typeof REFUSAL_MARKERS;

export interface Refusal {
  readonly code: RefusalCode;
  /** What follows the fixed text, without a leading colon. */
  readonly detail: string;
}

export function etcdStatus(code: EtcdErrorCode): EtcdErrorStatus {
  return ETCD_ERRORS[code][0];
}

export function etcdMessage(code: EtcdErrorCode): string {
  return ETCD_PREFIX + ETCD_ERRORS[code][1];
}

/** Whether a message is a server's own. One without etcd's prefix may come from the transport or from a proxy. */
export function hasEtcdPrefix(message: string): boolean {
  return message.startsWith(ETCD_PREFIX);
}

/** Returns what follows etcd's prefix, or undefined if the message has none. A cancelled watch has other text before it. */
export function afterEtcdPrefix(message: string): string | undefined {
  const at = message.indexOf(ETCD_PREFIX);
  return at < 0 ? undefined : message.slice(at + ETCD_PREFIX.length);
}

/** Recognizes a server's message. Its details may quote a key, so they never decide the code. */
export function refusalOf(message: string): Refusal | undefined {
  const text = afterEtcdPrefix(message);
  if (text !== undefined) return etcdErrorOf(text);
  // Some of etcd's services pass on the errors of its packages `auth` and `mvcc` without the prefix, either as the whole message or
  // after gRPC's `desc = `. The texts in `ETCD_ERRORS` include `mvcc: ` but not `auth: `, so only the latter is cut off.
  const bare = /(?:^|desc = )(?:auth: |(?=mvcc: ))(.*)/s.exec(message)?.[1];
  if (bare !== undefined) return etcdErrorOf(bare);
  for (const [code, marker] of Object.entries(REFUSAL_MARKERS)) {
    const at = message.indexOf(marker);
    if (at >= 0) return refusal(code, message.slice(at + marker.length));
  }
  return undefined;
}

/** Whether a server's message is one of these refusals. */
export function isRefusalText(message: string, ...codes: readonly RefusalCode[]): boolean {
  const found = refusalOf(message);
  return found !== undefined && codes.includes(found.code);
}

/** One fixed text can begin with another, so the longest counts. */
function etcdErrorOf(text: string): Refusal | undefined {
  let [found, length] = ['', 0];
  for (const code in ETCD_ERRORS) {
    const [, fixed] = ETCD_ERRORS[code as EtcdErrorCode];
    if (fixed.length > length && text.startsWith(fixed)) [found, length] = [code, fixed.length];
  }
  return length === 0 ? undefined : refusal(found, text.slice(length));
}

function refusal(code: string, rest: string): Refusal {
  return { code: code as RefusalCode, detail: rest.replace(/^: /, '') };
}
