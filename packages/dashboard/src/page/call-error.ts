// The failure of a call to the member, in the dashboard's words. The API's own texts are etcd's, which its clients match on.
import { type RefusalCode, afterEtcdPrefix, refusalOf } from '@distrokv/proto';

const EXPLANATIONS: Partial<Record<RefusalCode, string>> = {
  'permission-denied': 'You do not have permission for this. Ask an administrator for a role that grants it.',
  'auth-failed': 'The user name or the password is wrong.',
  'invalid-auth-token': 'Your session has ended.',
  'user-empty': 'You are not signed in.',
  'auth-old-revision': 'The permissions have changed since you signed in.',
  'no-leader': 'The cluster has no leader.',
  'not-leader': 'This member is no longer the leader.',
  'timed-out': 'The cluster did not answer in time.',
  stopped: 'This member is shutting down.',
  'too-many-requests': 'The member is overloaded, or you have reached your rate limit.',
  'request-too-large': "This is larger than the member's --max-request-bytes allows.",
  compacted: 'History compaction has removed that revision.',
  'no-space': 'The store is full. Delete keys, or raise its quota.',
  unhealthy: 'Too few members are connected for this change to be safe.',
  'not-enough-started-members': 'Too few members have started for this change to be safe.',
  'member-not-found': 'That member is no longer in the cluster.',
  'peer-urls-exist': 'A member already has that peer URL.',
  'learner-not-ready': 'The learner has not caught up with the leader yet.',
  'bad-transferee': 'That member cannot become the leader.',
};

/** The only errors with a status of 500 or above after which a change is known not to take effect. */
const UNSAFE_MEMBERSHIP: readonly (RefusalCode | undefined)[] = ['unhealthy', 'not-enough-started-members'];

export class CallError extends Error {
  /** `unanswered` means that the member did not say what became of the call. */
  readonly kind: 'denied' | 'compacted' | 'unanswered' | 'refused';

  constructor(kind: CallError['kind'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

export function errorOfServer(message: string, httpStatus = 0): CallError {
  const { code, detail } = refusalOf(message) ?? {};
  // A detail says more than the explanation would.
  const explanation = code !== undefined && detail === '' ? EXPLANATIONS[code] : undefined;
  const text = afterEtcdPrefix(message)?.replace(/^./, (first) => first.toUpperCase()) ?? message;
  const sentence = explanation ?? text.replace(/\.?$/, '.');
  if (code === 'permission-denied') return new CallError('denied', sentence);
  if (code === 'compacted') return new CallError('compacted', sentence);
  return new CallError(httpStatus >= 500 && !UNSAFE_MEMBERSHIP.includes(code) ? 'unanswered' : 'refused', sentence);
}

export function hasKind(error: unknown, kind: CallError['kind']): error is CallError {
  return error instanceof CallError && error.kind === kind;
}
