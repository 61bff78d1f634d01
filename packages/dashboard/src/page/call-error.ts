// The failure of a call to the member, in the dashboard's words. The API's own texts are etcd's, which its clients match on.
import { type Refusal, type RefusalCode, afterEtcdPrefix, refusalOf } from '@distrokv/proto';

const TOO_LARGE =
  'This is larger than the store accepts in one request. Make it smaller, or raise --max-request-bytes (maxRequestBytes in an embedded store).';
/** Which of these a request gets depends on how far it is over the limit. */
const SIZE_REFUSALS: readonly (RefusalCode | undefined)[] = ['request-too-large', 'received-too-large', 'body-too-large'];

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

/** Turns the server's error message into a full sentence, and classifies it. `httpStatus` is 0 for an error inside a stream. */
export function errorOfServer(message: string, httpStatus = 0): CallError {
  const refusal = refusalOf(message);
  const code = refusal?.code;
  const text = afterEtcdPrefix(message)?.replace(/^./, (first) => first.toUpperCase()) ?? message;
  const sentence = (refusal && explain(refusal)) ?? text.replace(/\.?$/, '.');
  if (code === 'permission-denied') return new CallError('denied', sentence);
  if (code === 'compacted') return new CallError('compacted', sentence);
  return new CallError(httpStatus >= 500 && !UNSAFE_MEMBERSHIP.includes(code) ? 'unanswered' : 'refused', sentence);
}

function explain({ code, detail }: Refusal): string | undefined {
  if (SIZE_REFUSALS.includes(code)) return TOO_LARGE;
  if (code === 'bypasses-index') return explainIndexGuard(detail);
  // If the server has added a detail to the standard text, its own message says more than the general explanation would.
  return detail === '' ? EXPLANATIONS[code] : undefined;
}

/**
 * Rewords the refusal of a write that would bypass the indexes of a space, because the server's advice is meant for a program. The
 * server has two such texts, and the patterns extract the prefix of the space from each.
 */
function explainIndexGuard(advice: string): string | undefined {
  const [, name] = /^only .* the definition of the indexes of "(.*)\/"; /s.exec(advice) ?? [];
  if (name !== undefined)
    return (
      `Only your application's migrate may change the definition of the indexes of "${name}/", or lookups could miss records. ` +
      `To remove the indexes, use "distrokv del" with --prefix on "${name}.index/".`
    );
  const prefix = /^(".*") is an indexed space/s.exec(advice)?.[1];
  if (prefix === undefined) return undefined;
  return (
    `${prefix} is an indexed space, and the dashboard cannot update its indexes. Make the change through your application. ` +
    'Or use "distrokv put" or "distrokv del" with --invalidate-indexes, after which the application must call migrate.'
  );
}

export function hasKind(error: unknown, kind: CallError['kind']): error is CallError {
  return error instanceof CallError && error.kind === kind;
}
