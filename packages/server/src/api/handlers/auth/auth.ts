// etcdserverpb.Auth: manages users and roles, enables and disables authentication, and issues tokens. Changes go
// through the Raft log. Queries are linearizable reads of the local store.
import { EMPTY, equalBytes, fromUtf8 } from '@distrokv/base';
import { GrpcError, type ServerCall } from '@distrokv/grpc';
import { ApiError, type AuthChange } from '@distrokv/mvcc';
import { authpb, type etcdserverpb as pb } from '@distrokv/proto';
import { waitsOutOutage } from '../../../common/network/clients.ts';
import { AuthRounds } from './auth-rounds.ts';
import { type ServiceContext, header, withHeader } from '../context.ts';
import { checkPassword } from './login.ts';
import type { Principal } from '../../auth/principal.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';

/** The permission that is reported for the `root` role, regardless of what is stored for it. */
const ROOT_PERMISSION: authpb.Permission = {
  permType: authpb.PermissionType.READWRITE,
  key: new Uint8Array(0),
  rangeEnd: Uint8Array.of(0),
};

export function authHandlers(context: ServiceContext): ServiceHandlers<typeof pb.Auth> {
  const { replica, store } = context;
  const headerOnly = (): { readonly header: pb.ResponseHeader } => ({ header: header(context, store.state.revision) });
  /** Bytes that this member's proposed changes will add to users and roles. */
  let pendingBytes = 0;
  const rounds = new AuthRounds(context.env);
  const change = async (call: ServerCall, principal: Principal | undefined, request: AuthChange): Promise<pb.AuthUserAddResponse> => {
    if (request.method === 'authDisable' && context.config.rootPasswordFile !== undefined)
      throw new GrpcError('failed-precondition', 'to disable authentication, first restart the members without --root-password-file');
    const toPropose = await withHashedPassword(context, request);
    const addedBytes = store.auth.checkChange(toPropose, pendingBytes);
    pendingBytes += addedBytes;
    try {
      const propose = async (): Promise<pb.AuthUserAddResponse> =>
        replica.propose({ kind: 'auth', request: toPropose }, principal, waitsOutOutage(call));
      // Writes depend on the auth revision only while authentication is enabled.
      return withHeader(context, await (store.auth.isOn ? rounds.run(propose) : propose()));
    } finally {
      pendingBytes -= addedBytes;
    }
  };
  return {
    authEnable: (request, call, principal) => change(call, principal, { method: 'authEnable', request }),
    authDisable: (request, call, principal) => change(call, principal, { method: 'authDisable', request }),
    authStatus: () => ({ ...headerOnly(), enabled: store.auth.isOn, authRevision: store.auth.revision }),
    authenticate: (request, call) => authenticate(context, request, call),
    userAdd: (request, call, principal) => change(call, principal, { method: 'userAdd', request }),
    userGet: ({ name }) => ({ ...headerOnly(), roles: orNotFound(store.auth.user(name), 'user-not-found').roles }),
    userList: () => ({ ...headerOnly(), users: store.auth.records().users.map(({ name }) => fromUtf8(name)) }),
    userDelete: (request, call, principal) => change(call, principal, { method: 'userDelete', request }),
    userChangePassword: (request, call, principal) => change(call, principal, { method: 'userChangePassword', request }),
    userGrantRole: (request, call, principal) => change(call, principal, { method: 'userGrantRole', request }),
    userRevokeRole: (request, call, principal) => change(call, principal, { method: 'userRevokeRole', request }),
    roleAdd: (request, call, principal) => change(call, principal, { method: 'roleAdd', request }),
    roleGet: ({ role }) => {
      const { keyPermission } = orNotFound(store.auth.role(role), 'role-not-found');
      return { ...headerOnly(), perm: role === 'root' ? [ROOT_PERMISSION] : keyPermission };
    },
    roleList: () => ({ ...headerOnly(), roles: store.auth.records().roles.map(({ name }) => fromUtf8(name)) }),
    roleDelete: (request, call, principal) => change(call, principal, { method: 'roleDelete', request }),
    roleGrantPermission: (request, call, principal) => change(call, principal, { method: 'roleGrantPermission', request }),
    roleRevokePermission: (request, call, principal) => change(call, principal, { method: 'roleRevokePermission', request }),
  };
}

function orNotFound<T>(found: T | undefined, code: 'user-not-found' | 'role-not-found'): T {
  if (found === undefined) throw new ApiError(code);
  return found;
}

/** Replaces the password in a change with its hash, so that no plaintext password reaches the log. */
async function withHashedPassword({ auth }: ServiceContext, change: AuthChange): Promise<AuthChange> {
  const hash = async (password: string): Promise<string> => Buffer.from(await auth.passwords.hash(password)).toString('base64');
  if (change.method === 'userAdd') {
    const { request } = change;
    const hashedPassword = request.options?.noPassword === true ? '' : await hash(request.password);
    return { ...change, request: { ...request, password: '', hashedPassword } };
  }
  if (change.method !== 'userChangePassword' || change.request.password === '') return change;
  return { ...change, request: { ...change.request, password: '', hashedPassword: await hash(change.request.password) } };
}

/** Verifies a user name and password, and issues a token. */
async function authenticate(
  context: ServiceContext,
  { name, password }: pb.AuthenticateRequest,
  call: ServerCall,
): Promise<pb.AuthenticateResponse> {
  const { auth, store } = context;
  const storedHash = (): Uint8Array => store.auth.user(name)?.password ?? EMPTY;
  for (;;) {
    if (!store.auth.isOn) throw new ApiError('auth-not-enabled');
    const checked = storedHash();
    await checkPassword(context, name, password, call);
    const token = await auth.tokens.give(name);
    // If the password has changed in the meantime, check it again.
    if (equalBytes(storedHash(), checked)) return { header: header(context, store.state.revision), token };
  }
}
