// `tenant remove`. The user goes first, which ends its access. The role goes last, because it records the prefix, so the
// command can be repeated after a failure.
import { concatBytes } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import type { Globals } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { loadFormat } from '../output/format.ts';
import { type Clients, type Tenancy, type Tenant, isRoot, nameText, overlapping, readTenancy, withClients } from './tenants.ts';

/** One delete of a large prefix would hold up the writes of the other tenants. */
const KEYS_PER_DELETE = 1000;

export async function runTenantRemove(host: Host, globals: Globals, name: string, { deleteData }: { deleteData?: true }): Promise<void> {
  const format = await loadFormat(globals.format ?? 'simple', globals);
  await withClients(globals, async (clients) => {
    const tenancy = await readTenancy(clients);
    const print = (text: string, deleted = 0): void => {
      const fields = [{ name: 'Deleted', json: 'deleted', value: deleted }];
      host.stdout.write(format.record({ header: tenancy.header, text: `Tenant ${nameText(name)} ${text}\n`, fields }));
    };
    if (await isRoot(clients, tenancy, name)) throw usage(`${nameText(name)} is an administrator, not a tenant`);
    const tenant = tenancy.tenants.find((each) => each.name === name);
    if (tenant !== undefined) {
      const deleted = await remove(clients, tenancy, tenant, deleteData === true);
      return print(
        `removed; ${deleteData ? `deleted ${deleted} key${deleted === 1 ? '' : 's'}` : 'kept the keys'} under ${goQuote(tenant.prefix)}`,
        deleted,
      );
    }
    if (tenancy.users.includes(name) || tenancy.roles.has(name))
      throw new CommandError(
        'failed',
        `${nameText(name)} has no prefix of its own, so it is not a tenant: use "user delete" and "role delete"`,
      );
    print(deleteData ? 'does not exist, so no keys were deleted' : 'does not exist');
  });
}

/** Returns the number of deleted keys. */
async function remove({ auth, client }: Clients, tenancy: Tenancy, tenant: Tenant, deletesData: boolean): Promise<number> {
  const { name, prefix, quota } = tenant;
  const other = overlapping(tenancy, tenant).find((each) => tenancy.users.includes(each.name));
  if (deletesData && other !== undefined)
    throw new CommandError('failed', `the prefix ${goQuote(prefix)} overlaps that of tenant ${nameText(other.name)}: omit --delete-data`);
  if (tenancy.users.includes(name)) await auth.deleteUser(name);
  const deleted = deletesData ? await deleteKeys(client, prefix) : 0;
  // Another tenant with the same prefix still needs the quota.
  const isShared = overlapping(tenancy, tenant).some((each) => each.quota === quota && tenancy.users.includes(each.name));
  if (quota !== undefined && !isShared) await client.removeQuota(prefix);
  await auth.deleteRole(name);
  return deleted;
}

async function deleteKeys(client: Client, prefix: Uint8Array): Promise<number> {
  for (let deleted = 0; ;) {
    const last = (await client.get(prefix, { prefix: true, keysOnly: true, limit: KEYS_PER_DELETE })).kvs.at(-1);
    if (last === undefined) return deleted;
    deleted += (await client.delete(prefix, { rangeEnd: concatBytes([last.key, Uint8Array.of(0)]) })).deleted;
  }
}
