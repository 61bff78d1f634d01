// Finds the tenants of a cluster. The cluster stores no such object: a tenant is a role that may read and write a prefix,
// together with the user of the same name, that user's limits, and the quota of the prefix.
import { equalBytes, prefixEnd, utf8 } from '@distrokv/base';
import {
  type AuthClient,
  type Client,
  authpb,
  createAuthClient,
  createClient,
  type etcdserverpb as pb,
  type quotapb,
} from '@distrokv/client';
import { type Globals, readConnection } from '../client/globals.ts';
import { escapeBytes } from '../output/escape.ts';

export interface Tenant {
  readonly name: string;
  readonly prefix: Uint8Array;
  readonly quota: quotapb.Quota | undefined;
  readonly rateLimit: quotapb.RateLimit | undefined;
  readonly usage: quotapb.UserUsage | undefined;
}

export interface Tenancy {
  readonly header: pb.ResponseHeader | undefined;
  readonly users: readonly string[];
  /** The permissions of every role but root. */
  readonly roles: ReadonlyMap<string, readonly authpb.Permission[]>;
  readonly limits: quotapb.ListQuotasResponse;
  /** Includes a tenant that an interrupted command has left without its user or quota. */
  readonly tenants: readonly Tenant[];
}

export interface Clients {
  readonly client: Client;
  readonly auth: AuthClient;
}

export async function withClients(globals: Globals, work: (clients: Clients) => Promise<void>): Promise<void> {
  const options = await readConnection(globals);
  await using client = createClient(options);
  await using auth = createAuthClient(options);
  await work({ client, auth });
}

export async function readTenancy({ client, auth }: Clients): Promise<Tenancy> {
  const { users } = await auth.users();
  const limits = await client.listQuotas({ withUserUsage: true });
  const roles = new Map<string, readonly authpb.Permission[]>();
  for (const role of (await auth.roles()).roles) if (role !== 'root') roles.set(role, (await auth.role(role)).perm);
  const tenants = [...roles].flatMap(([name, permissions]) => {
    const prefix = ownPrefix(name, permissions, limits);
    return prefix === undefined ? [] : tenantOf(name, prefix, limits);
  });
  return { header: limits.header, users, roles, limits, tenants };
}

export function tenantOf(name: string, prefix: Uint8Array, limits: quotapb.ListQuotasResponse): Tenant {
  const isOwn = ({ user }: { readonly user: string }): boolean => user === name;
  return { name, prefix, quota: quotaOf(prefix, limits), rateLimit: limits.rateLimits.find(isOwn), usage: limits.userUsage.find(isOwn) };
}

/**
 * Returns the prefix that makes a role a tenant, or undefined. That is the only prefix that the role may read and write. If it has
 * several, it is `NAME/`, or else the only one with a quota.
 */
function ownPrefix(name: string, permissions: readonly authpb.Permission[], limits: quotapb.ListQuotasResponse): Uint8Array | undefined {
  const prefixes = permissions.filter(isWritablePrefix).map(({ key }) => key);
  const named = prefixes.filter((prefix) => equalBytes(prefix, utf8(`${name}/`)));
  const limited = prefixes.filter((prefix) => quotaOf(prefix, limits) !== undefined);
  return [prefixes, named, limited].find(({ length }) => length === 1)?.[0];
}

function isWritablePrefix({ permType, key, rangeEnd }: authpb.Permission): boolean {
  const end = prefixEnd(key);
  return permType === authpb.PermissionType.READWRITE && end !== undefined && equalBytes(rangeEnd, end);
}

function quotaOf(prefix: Uint8Array, { quotas }: quotapb.ListQuotasResponse): quotapb.Quota | undefined {
  return quotas.find((quota) => equalBytes(quota.prefix, prefix));
}

/** Returns the other roles whose own prefix shares keys with that of `tenant`. */
export function overlapping({ tenants }: Tenancy, { name, prefix }: Tenant): Tenant[] {
  const startsWith = (a: Uint8Array, b: Uint8Array): boolean => equalBytes(a.subarray(0, b.length), b);
  return tenants.filter((other) => other.name !== name && (startsWith(prefix, other.prefix) || startsWith(other.prefix, prefix)));
}

/** Returns whether the user exists and has the root role, which no limit on keys would hold back. */
export async function isRoot({ auth }: Clients, { users }: Tenancy, name: string): Promise<boolean> {
  return name === 'root' || (users.includes(name) && (await auth.user(name)).roles.includes('root'));
}

export const nameText = (name: string): string => escapeBytes(utf8(name));
