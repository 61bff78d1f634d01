// The failure of a call to the member, in the dashboard's words. The API's own texts are etcd's, which its clients match on.

const EXPLANATIONS: Readonly<Record<string, string>> = {
  'permission denied': 'You do not have permission for this. Ask an administrator for a role that grants it.',
  'authentication failed, invalid user ID or password': 'The user name or the password is wrong.',
  'invalid auth token': 'Your session has ended.',
  'user name is empty': 'You are not signed in.',
  'revision of auth store is old': 'The permissions have changed since you signed in.',
  'no leader': 'The cluster has no leader.',
  'not leader': 'This member is no longer the leader.',
  'request timed out': 'The cluster did not answer in time.',
  'server stopped': 'This member is shutting down.',
  'too many requests': 'The member is overloaded, or you have reached your rate limit.',
  'request is too large': "This is larger than the member's --max-request-bytes allows.",
  'mvcc: required revision has been compacted': 'History compaction has removed that revision.',
  'mvcc: database space exceeded': 'The store is full. Delete keys, or raise its quota.',
  'unhealthy cluster': 'Too few members are connected for this change to be safe.',
  're-configuration failed due to not enough started members': 'Too few members have started for this change to be safe.',
  'member not found': 'That member is no longer in the cluster.',
  'Peer URLs already exists': 'A member already has that peer URL.',
  'can only promote a learner member which is in sync with leader': 'The learner has not caught up with the leader yet.',
  'bad leader transferee': 'That member cannot become the leader.',
};

/** The only errors with a status of 500 or above after which a change is known not to take effect. */
const UNSAFE_MEMBERSHIP = /^(unhealthy cluster|re-configuration failed)/;

export class CallError extends Error {
  /** `unanswered` means that the member did not say what became of the call. */
  readonly kind: 'denied' | 'compacted' | 'unanswered' | 'refused';

  constructor(kind: CallError['kind'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

export function errorOfServer(message: string, httpStatus = 0): CallError {
  const text = message.replace(/^.*?etcdserver: /, '');
  const sentence = EXPLANATIONS[text] ?? (text === message ? text : text.charAt(0).toUpperCase() + text.slice(1)).replace(/\.?$/, '.');
  if (text.startsWith('permission denied')) return new CallError('denied', sentence);
  if (text.endsWith('has been compacted')) return new CallError('compacted', sentence);
  return new CallError(httpStatus >= 500 && !UNSAFE_MEMBERSHIP.test(text) ? 'unanswered' : 'refused', sentence);
}

export function hasKind(error: unknown, kind: CallError['kind']): error is CallError {
  return error instanceof CallError && error.kind === kind;
}
