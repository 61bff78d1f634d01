// `tenant list`, and how a tenant is shown.
import { defaultFormat } from '../admin/endpoints.ts';
import type { Globals } from '../client/globals.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { loadFormat } from '../output/format.ts';
import type { RecordField } from '../output/record.ts';
import { renderTable } from '../output/table.ts';
import { byteRateText, sizeUse, ttlText, use } from '../quota/quota.ts';
import { type Tenant, nameText, readTenancy, withClients } from './tenants.ts';

const COLUMNS: Readonly<Record<string, (tenant: Tenant) => string>> = {
  prefix: ({ prefix }) => goQuote(prefix),
  size: ({ quota }) => (quota ? sizeUse(quota.usedBytes, quota.maxBytes) : 'no limit'),
  keys: ({ quota }) => (quota ? use(quota.usedKeys, quota.maxKeys) + (quota.counting ? ', still counting' : '') : 'no limit'),
  history: ({ usage }) => (usage ? sizeUse(usage.historyBytes, usage.maxHistoryBytes) : 'no limit'),
  rate: ({ rateLimit }) => (rateLimit ? `${rateLimit.requestsPerSecond}/s, burst ${rateLimit.burst}` : 'no limit'),
  'write rate': ({ rateLimit }) => (rateLimit?.limits?.maxWriteRate ? byteRateText(rateLimit.limits.maxWriteRate) : 'no limit'),
  leases: ({ rateLimit, usage }) => (rateLimit?.limits?.maxLeases ? use(usage?.leases ?? 0, rateLimit.limits.maxLeases) : 'no limit'),
  'lease TTL': ({ rateLimit }) => (rateLimit?.limits?.maxLeaseTtl ? ttlText(rateLimit.limits.maxLeaseTtl) : 'no limit'),
  watches: ({ rateLimit, usage }) => (usage ? use(usage.watches, rateLimit?.limits?.maxWatches ?? 0) : 'no limit'),
};

export async function runTenantList(host: Host, globals: Globals): Promise<void> {
  const formatName = globals.format ?? defaultFormat(host);
  const format = await loadFormat(formatName, globals);
  await withClients(globals, async (clients) => {
    const { header, users, tenants: all } = await readTenancy(clients);
    const tenants = all.filter(({ name }) => users.includes(name));
    const head = ['tenant', ...Object.keys(COLUMNS)].map((title) => title.toUpperCase());
    const rows = tenants.map((tenant) => [nameText(tenant.name), ...Object.values(COLUMNS).map((text) => text(tenant))]);
    const fields = [{ name: 'Tenants', json: 'tenants', value: { rows: tenants.map(tenantFields) } }];
    host.stdout.write(
      formatName === 'table' ? renderTable(head, rows) : format.record({ header, text: tenants.map(tenantText).join(''), fields }),
    );
  });
}

export function tenantText(tenant: Tenant): string {
  const lines = Object.entries(COLUMNS).map(([title, text]) => `  ${title.padEnd(10)} ${text(tenant)}\n`);
  return `Tenant ${nameText(tenant.name)}\n${lines.join('')}`;
}

export function tenantFields({ name, prefix, quota, rateLimit, usage }: Tenant): RecordField[] {
  const number = (title: string, json: string, value = 0): RecordField => ({ name: title, json, value });
  return [
    { name: 'Name', json: 'name', value: name },
    { name: 'Prefix', json: 'prefix', value: prefix },
    number('UsedBytes', 'used_bytes', quota?.usedBytes),
    number('MaxBytes', 'max_bytes', quota?.maxBytes),
    number('UsedKeys', 'used_keys', quota?.usedKeys),
    number('MaxKeys', 'max_keys', quota?.maxKeys),
    number('HistoryBytes', 'history_bytes', usage?.historyBytes),
    number('MaxHistoryBytes', 'max_history_bytes', usage?.maxHistoryBytes),
    number('RequestsPerSecond', 'requests_per_second', rateLimit?.requestsPerSecond),
    number('Burst', 'burst', rateLimit?.burst),
    number('MaxWriteRate', 'max_write_rate', rateLimit?.limits?.maxWriteRate),
    number('Leases', 'leases', usage?.leases),
    number('MaxLeases', 'max_leases', rateLimit?.limits?.maxLeases),
    number('MaxLeaseTTL', 'max_lease_ttl', rateLimit?.limits?.maxLeaseTtl),
    number('Watches', 'watches', usage?.watches),
    number('MaxWatches', 'max_watches', rateLimit?.limits?.maxWatches),
  ];
}
