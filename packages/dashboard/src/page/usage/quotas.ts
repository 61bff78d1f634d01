// Shows quotas and limits: as bars on the Usage and Cluster pages, and as a line above a tenant's keys.
import { formatBytes, formatNumber, measureText } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import type { Connection } from '../connection.ts';
import { usePolling } from '../live/visibility.ts';
import { type BarRow, BarSection, usageLink } from './bar-section.ts';

/** The gateway encodes 64-bit integers as strings, and omits fields that are zero. */
export interface Quota {
  readonly prefix?: string;
  readonly max_bytes?: string;
  readonly max_keys?: string;
  readonly used_bytes?: string;
  readonly used_keys?: string;
  readonly counting?: boolean;
}

interface RateLimit {
  readonly requests_per_second?: string;
  readonly limits?: {
    readonly max_leases?: string;
    readonly max_lease_ttl?: string;
    readonly max_watches?: string;
    readonly max_write_rate?: string;
  };
}

/** A user without the root role gets only its own rate limit, and the quotas of its prefixes. */
interface QuotaList {
  readonly quotas?: readonly Quota[];
  readonly rate_limits?: readonly RateLimit[];
}

const MAX_QUOTAS = 12;
/** A quota is highlighted from this fraction of its limit on. */
const NEARLY_FULL = 0.8;
const POLL_INTERVAL_MS = 10_000;

export function QuotaBars({ title, quotas }: { readonly title: string; readonly quotas: readonly Quota[] }): JSX.Element | null {
  if (quotas.length === 0) return null;
  const more = quotas.length > MAX_QUOTAS ? ` The ${MAX_QUOTAS} fullest of ${quotas.length} are shown.` : '';
  const caption = `Exact counts of live data. A write that would exceed a quota is rejected.${more}`;
  return h(BarSection, { title, caption, unit: 'used', legend: [], rows: fullestRows(quotas), scale: 1 });
}

export function FullQuotas({ connection }: { readonly connection: Connection }): JSX.Element {
  const { quotas = [] } = useQuotaList(connection, 0);
  return h(QuotaBars, { title: 'Full or nearly full quotas', quotas: quotas.filter((quota) => quotaRow(quota).tone !== undefined) });
}

/** The limits of a user without the root role. They are read again at once when `changeCount` changes. */
export function OwnLimits({ connection, changeCount }: { readonly connection: Connection; readonly changeCount: number }): JSX.Element {
  const { quotas = [], rate_limits: [own] = [] } = useQuotaList(connection, changeCount);
  const limits = [
    [own?.requests_per_second, 'requests per second'],
    [own?.limits?.max_leases, 'leases'],
    [own?.limits?.max_lease_ttl, 's per lease'],
    [own?.limits?.max_watches, 'watches'],
  ].flatMap(([max, unit]) => (max === undefined ? [] : [`${formatNumber(Number(max))} ${unit}`]));
  if (own?.limits?.max_write_rate !== undefined)
    limits.push(`${measureText(formatBytes(Number(own.limits.max_write_rate)))} written per second`);
  return h(
    'div',
    { class: 'limits' },
    fullestRows(quotas).map(({ name, detail, figure, tone }) =>
      h('span', { class: tone }, 'Quota of ', name, `: ${detail} (${measureText(figure)})`),
    ),
    limits.length > 0 && h('span', {}, `Limits: ${limits.join(', ')}`),
  );
}

function useQuotaList(connection: Connection, changeCount: number): QuotaList {
  return usePolling(() => connection.call<QuotaList>('quota/list', {}), [connection, changeCount], POLL_INTERVAL_MS) ?? {};
}

function fullestRows(quotas: readonly Quota[]): BarRow[] {
  const rows = quotas.map(quotaRow).sort((a, b) => b.amounts[0] - a.amounts[0]);
  return rows.slice(0, MAX_QUOTAS);
}

/** The bar shows the limit that is closer to being reached. */
function quotaRow({ prefix = '', counting, ...quota }: Quota): BarRow {
  const limits = [
    {
      used: Number(quota.used_bytes ?? 0),
      max: Number(quota.max_bytes ?? 0),
      format: (n: number) => measureText(formatBytes(n)),
      unit: '',
    },
    { used: Number(quota.used_keys ?? 0), max: Number(quota.max_keys ?? 0), format: formatNumber, unit: ' keys' },
  ].filter(({ max }) => max > 0);
  const share = Math.max(0, ...limits.map(({ used, max }) => used / max));
  const parts = limits.map(({ used, max, format, unit }) => `${format(used)} of ${format(max)}${unit}`);
  return {
    name: prefix === '' ? 'All keys' : usageLink(prefix),
    amounts: [Math.min(1, share), 0],
    limit: 1,
    detail: [...parts, ...(counting === true ? ['still counting'] : [])].join(', '),
    figure: [formatNumber(Math.floor(100 * share)), '%'],
    tone: share >= 1 ? 'danger' : share >= NEARLY_FULL ? 'warning' : undefined,
  };
}
