// The sections of the Usage page that show the size of each folder, and how full each quota is.
import { formatBytes, formatNumber, measureText } from '@distrokv/pictures';
import { type ComponentChild, Fragment, h, type JSX } from 'preact';
import { type BarRow, BarSection, approximate, usageLink } from './bar-section.ts';
import { type Quota, QuotaBars } from './quotas.ts';

/** The gateway encodes 64-bit integers as strings, and omits fields that are zero. */
interface PrefixUsage {
  readonly prefix?: string;
  readonly keys?: string;
  readonly live_bytes?: string;
  readonly history_bytes?: string;
  readonly live_estimated?: boolean;
  readonly history_estimated?: boolean;
}

export interface PrefixesResponse {
  readonly folders?: readonly PrefixUsage[];
  readonly direct: PrefixUsage;
  readonly other: PrefixUsage;
  readonly total: PrefixUsage;
  readonly quotas?: readonly Quota[];
}

export function FolderSizes({ prefix, sizes }: { readonly prefix: string; readonly sizes: PrefixesResponse }): JSX.Element {
  const { folders = [], direct, other, total, quotas = [] } = sizes;
  const limitOf = (folder: PrefixUsage): number | undefined =>
    Number(quotas.find((quota) => quota.prefix === folder.prefix)?.max_bytes ?? 0) || undefined;
  const rest = [sizeRow(prefix === '' ? 'Keys in no folder' : 'Keys in this folder', direct), sizeRow('Other folders', other)];
  const rows = [
    ...folders.map((folder) => ({ ...sizeRow(usageLink(folder.prefix ?? ''), folder), limit: limitOf(folder) })),
    ...rest.filter(({ amounts }) => amounts[0] + amounts[1] > 0),
  ];
  const notes = [
    rows.length === 0 ? 'There are no keys.' : 'Keys and values before compression.',
    total.history_estimated === true ? '~ marks an estimate from a sample.' : '',
    other.history_estimated === true ? 'Small folders may be missing.' : '',
    quotas.length > 0 ? 'A vertical line marks a quota.' : '',
  ];
  return h(
    Fragment,
    {},
    h(BarSection, { title: 'Largest folders', caption: notes.join(' '), unit: 'total', legend: ['live data', 'history'], rows }),
    h(QuotaBars, { title: 'Quotas', quotas }),
  );
}

function sizeRow(name: ComponentChild, usage: PrefixUsage): BarRow {
  const [keys = 0, live = 0, history = 0] = [usage.keys, usage.live_bytes, usage.history_bytes].map((text) => Number(text ?? 0));
  const count = measureText(approximate([formatNumber(keys), keys === 1 ? 'key' : 'keys'], usage.live_estimated));
  const size = (bytes: number, isEstimate: boolean | undefined): string => measureText(approximate(formatBytes(bytes), isEstimate));
  return {
    name,
    amounts: [live, history],
    detail: `${count}, ${size(live, usage.live_estimated)} of live data, ${size(history, usage.history_estimated)} of history`,
    figure: approximate(formatBytes(live + history), usage.live_estimated === true || usage.history_estimated === true),
  };
}
