// `tenant add`. Each step is skipped if its result exists, so the command can be repeated after a failure. The role is
// granted last, so a new user never has access without its limits.
import { equalBytes } from '@distrokv/base';
import type { quotapb } from '@distrokv/client';
import { type UserAddFlags, passwordOf, splitNewUser } from '../auth/auth.ts';
import { textToBytes } from '../byte-text.ts';
import type { Globals } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { loadFormat } from '../output/format.ts';
import { type UserLimitFlags, countLimit, positive, sizeLimit, userLimitsOf } from '../quota/limit-flags.ts';
import { type QuotaFlags, setQuota, setRateLimit } from '../quota/quota.ts';
import { tenantFields, tenantText } from './list.ts';
import { type Tenancy, type Tenant, isRoot, nameText, overlapping, readTenancy, tenantOf, withClients } from './tenants.ts';

interface LimitFlags extends QuotaFlags, UserLimitFlags {
  readonly rate?: string;
  readonly burst?: string;
}

export interface TenantFlags extends LimitFlags, UserAddFlags {
  readonly prefix?: string;
}

/** Undefined where a flag is omitted. */
interface Limits {
  readonly maxBytes: number | undefined;
  readonly maxKeys: number | undefined;
  readonly rate: number | undefined;
  readonly burst: number | undefined;
  readonly ofUser: Partial<quotapb.UserLimits>;
}

/** The longest prefix that can have a quota. */
const MAX_PREFIX_BYTES = 1024;
const ENDS_IN_PUNCTUATION = /[!-/:-@[-`{-~]$/;

export async function runTenantAdd(
  host: Host,
  globals: Globals,
  argument: string,
  flags: TenantFlags,
  defaults: LimitFlags,
): Promise<void> {
  const { name, inlinePassword } = splitNewUser(argument, flags);
  if (name === '') throw usage('missing tenant name: use "distrokv tenant add NAME"');
  if (inlinePassword === '') throw usage(`empty password for ${nameText(name)}: give one, or use --no-password`);
  // An existing quota or rate limit changes only where a flag names it. A new one takes the defaults for the rest.
  const named = limitsOf(flags);
  const initial = limitsOf({ ...defaults, ...flags });
  const format = await loadFormat(globals.format ?? 'simple', globals);
  await withClients(globals, async (clients) => {
    const { auth, client } = clients;
    const tenancy = await readTenancy(clients);
    if (await isRoot(clients, tenancy, name))
      throw usage(`${nameText(name)} is an administrator, and cannot be a tenant: choose another name`);
    const existing = tenancy.tenants.find((tenant) => tenant.name === name);
    const tenant = existing ?? tenantOf(name, textToBytes(flags.prefix ?? `${name}/`), tenancy.limits);
    if (existing === undefined) checkNewPrefix(host, tenancy, tenant);
    else if (flags.prefix !== undefined && !equalBytes(textToBytes(flags.prefix), tenant.prefix))
      throw usage(
        `tenant ${nameText(name)} has the prefix ${goQuote(tenant.prefix)}: to change it, remove the tenant first, which keeps its keys`,
      );
    const hasUser = tenancy.users.includes(name);
    const password = flags.password === false ? undefined : (inlinePassword ?? (hasUser ? undefined : await passwordOf(host, name, flags)));

    if (!tenancy.roles.has(name)) await auth.addRole(name);
    if (existing === undefined) await auth.grant(name, 'readwrite', tenant.prefix, { prefix: true });
    const quota = tenant.quota ? named : initial;
    if (quota.maxBytes !== undefined || quota.maxKeys !== undefined) await setQuota(client, tenant.prefix, quota);
    if (!hasUser) await auth.addUser(name, password);
    else if (password !== undefined) await auth.changePassword(name, password);
    const { rate, burst, ofUser } = tenant.rateLimit ? named : initial;
    if (rate !== undefined || burst !== undefined || Object.keys(ofUser).length > 0)
      await setRateLimit(client, name, { requestsPerSecond: rate, burst }, ofUser);
    if (!(await auth.user(name)).roles.includes(name)) await auth.grantRole(name, name);

    const limits = await client.listQuotas({ withUserUsage: true });
    const result = tenantOf(name, tenant.prefix, limits);
    host.stdout.write(format.record({ header: limits.header, text: tenantText(result), fields: tenantFields(result) }));
    if (!(await auth.status()).enabled)
      host.stderr.write(
        'Warning: authentication is disabled, so every client can access all keys, and only the quota applies: run "distrokv user add root" and "distrokv auth enable"\n',
      );
  });
}

function limitsOf(flags: LimitFlags): Limits {
  return {
    maxBytes: sizeLimit(flags.bytes, '--bytes'),
    maxKeys: countLimit(flags.keys, '--keys'),
    rate: flags.rate === undefined ? undefined : positive(flags.rate, '--rate'),
    burst: flags.burst === undefined ? undefined : positive(flags.burst, '--burst'),
    ofUser: userLimitsOf(flags),
  };
}

function checkNewPrefix(host: Host, tenancy: Tenancy, tenant: Tenant): void {
  const [name, prefix] = [nameText(tenant.name), goQuote(tenant.prefix)];
  if (!ENDS_IN_PUNCTUATION.test(Buffer.from(tenant.prefix).toString('latin1')))
    throw usage(`the prefix ${prefix} would also cover the keys of longer names: end it with a separator, such as "/"`);
  if (tenant.prefix.length > MAX_PREFIX_BYTES) throw usage(`the prefix is longer than ${MAX_PREFIX_BYTES} bytes: choose a shorter one`);
  if (tenancy.roles.get(tenant.name)?.length)
    throw new CommandError('failed', `the role ${name} exists with other permissions: choose another name, or delete the role`);
  for (const other of overlapping(tenancy, tenant)) {
    const overlap = `the prefix ${prefix} overlaps ${goQuote(other.prefix)}`;
    if (tenancy.users.includes(other.name))
      throw new CommandError('failed', `${overlap} of tenant ${nameText(other.name)}: choose another with --prefix`);
    host.stderr.write(`Warning: ${overlap}, which the role ${nameText(other.name)} may read and write\n`);
  }
}
