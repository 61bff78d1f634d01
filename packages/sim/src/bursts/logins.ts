// Sets up the identities that make honest bursts. It works on etcd too, where a tenant is a user without limits.
import { utf8 } from '@distrokv/base';
import { type Channel, GrpcError } from '@distrokv/grpc';
import { type Method, authpb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
import type { Identity, Login } from './honest-client.ts';

/** The name of every burst must start with this. */
export const BURST_PREFIX = 'honest/';
const LIMITS = {
  requestsPerSecond: 100_000,
  burst: 100_000,
  limits: { maxLeases: 10_000, maxLeaseTtl: 0, maxWatches: 10_000, maxWriteRate: 256 << 20 },
};

const ANONYMOUS: Login = { account: undefined, call: {}, root: {} };

const accountOf = (name: Identity): pb.AuthenticateRequest => ({ name, password: `password of ${name}` });

/** Adds root and the tenant, and enables authentication. */
export async function addAccounts(channel: Channel): Promise<void> {
  const { userAdd, roleAdd, userGrantRole, roleGrantPermission, authEnable } = pb.Auth.methods;
  const call = <Q>(method: Method<Q, unknown, 'unary'>, fields: Partial<Q>): Promise<unknown> =>
    channel.unary(method, method.request.create(fields));
  for (const name of ['root', 'tenant'] as const) {
    await call(userAdd, accountOf(name));
    await call(roleAdd, { name });
    await call(userGrantRole, { user: name, role: name });
  }
  const perm = { key: utf8(BURST_PREFIX), rangeEnd: utf8(`${BURST_PREFIX.slice(0, -1)}0`), permType: authpb.PermissionType.READWRITE };
  await call(roleGrantPermission, { name: 'tenant', perm });
  await call(quotapb.Quotas.methods.setRateLimit, { user: 'tenant', ...LIMITS }).catch((error: unknown) => {
    if (!(error instanceof GrpcError && error.code === 'unimplemented')) throw error;
  });
  await call(authEnable, {});
}

/** Except for the anonymous identity, `addAccounts` must have run. */
export async function logIn(channel: Channel, identity: Identity): Promise<Login> {
  if (identity === 'anonymous') return ANONYMOUS;
  const optionsOf = async (name: Identity): Promise<Login['call']> => ({
    metadata: { token: (await channel.unary(pb.Auth.methods.authenticate, accountOf(name))).token },
  });
  return { account: accountOf(identity), call: await optionsOf(identity), root: await optionsOf('root') };
}
