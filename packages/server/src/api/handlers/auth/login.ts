// Password checks: for a login, and for a diagnostic call that cannot log in.
//
// Issuing a token needs a quorum, and an operator needs a member's status most when there is none. A member without a
// leader therefore accepts a user name and a password in the `login` metadata of the methods that `acceptsPassword`.
// Its copy of the password may be outdated, so the check issues no token, and none of these methods returns keys.
import { GrpcError, type ServerCall } from '@distrokv/grpc';
import { ApiError } from '@distrokv/mvcc';
import * as audit from '../../audit/rules.ts';
import type { ServiceContext } from '../context.ts';

/**
 * A failure is reported no sooner than this. Most failures take no hash, and without a delay a client that retries at
 * once would keep the event loop busy, and could tell which users exist.
 */
const MIN_FAILURE_MS = 250;

/** Rejects unless the password is that of the user in this member's store. */
export async function checkPassword(
  { auth, env, store }: ServiceContext,
  name: string,
  password: string,
  { peer, signal }: ServerCall,
): Promise<void> {
  const startedMs = env.clock.monotonicMs();
  const user = store.auth.user(name);
  if (user?.options?.noPassword === true)
    throw new GrpcError('unknown', 'auth: authentication failed, password was given for no password user', {
      cause: new ApiError('auth-failed'),
      isAnswer: true,
    });
  if (!user || !(await auth.passwords.matches(password, user.password, { user: name, signal }))) {
    auth.failedLogins.add(name, user !== undefined, peer);
    await env.timers.sleep(Math.max(0, startedMs + MIN_FAILURE_MS - env.clock.monotonicMs()));
    throw new ApiError('auth-failed');
  }
}

/** Authenticates one call by its password. Returns undefined if it has none, or if the caller can log in as usual. */
export function logInForCall(context: ServiceContext, call: ServerCall): Promise<void> | undefined {
  const login = call.metadata.get('login');
  if (login === undefined || context.replica.leader !== undefined) return undefined;
  const fields = new URLSearchParams(login);
  const name = fields.get('name') ?? '';
  const check = (): Promise<void> => checkPassword(context, name, fields.get('password') ?? '', call);
  const checked = context.audit?.observe(audit.login, check, false)({ name }, call) ?? check();
  return checked.then(() => context.auth.authenticator.attribute(call, name));
}
