// The sections of the Usage page that show the busiest clients and folders of the cluster.
import { formatBytes, formatList, formatNumber, measureText } from '@distrokv/pictures';
import { type ComponentChild, Fragment, h, type JSX } from 'preact';
import { displayString } from '../bytes/names.ts';
import { type BarRow, BarSection, approximate, usageLink } from './bar-section.ts';

type Counts = Partial<Record<'reads' | 'writes' | 'read_bytes' | 'write_bytes', string>>;

export interface TrafficResponse {
  readonly window_ms: string;
  readonly clients?: readonly { readonly user?: string; readonly address?: string; readonly counts: Counts }[];
  readonly prefixes?: readonly { readonly prefix?: string; readonly counts: Counts }[];
  readonly estimated?: boolean;
  readonly missing?: readonly { readonly name: string }[];
}

/** A string in place of the response is an error message. */
export function TrafficSections({ prefix, traffic }: { readonly prefix: string; readonly traffic: TrafficResponse | string }): JSX.Element {
  const common = { unit: 'requests', legend: ['writes', 'reads'] };
  if (typeof traffic === 'string') return h(BarSection, { ...common, title: 'Busiest clients', caption: traffic, rows: [] });
  const { clients = [], prefixes = [], estimated, missing = [] } = traffic;
  const seconds = Number(traffic.window_ms) / 1000;
  const row = (name: ComponentChild, counts: Counts): BarRow => {
    const rate = (field: keyof Counts): number => Number(counts[field] ?? 0) / seconds;
    const bytes = (field: keyof Counts): string => `${measureText(formatBytes(Math.round(rate(field))))}/s`;
    return {
      name,
      amounts: [rate('writes'), rate('reads')],
      detail: `${formatNumber(rate('writes'))} writes/s with ${bytes('write_bytes')}, ${formatNumber(rate('reads'))} reads/s with ${bytes('read_bytes')}`,
      figure: approximate([formatNumber(rate('writes') + rate('reads')), '/s'], estimated),
    };
  };
  const members = missing.length === 0 ? 'on all members' : `on all members except ${formatList(missing.map(({ name }) => name))}`;
  const period = `in the last ${seconds} s, ${members}.`;
  const caption =
    clients.length === 0 ? `No requests ${period}` : `Requests ${period}${estimated === true ? ' ~ marks an estimate from a sample.' : ''}`;
  const clientRows = clients.map(({ user, address = '', counts }) => row(displayString(user ?? address), counts));
  const direct = prefix === '' ? 'Keys in no folder' : 'Keys in this folder';
  const folderRows = prefixes.map(({ prefix: folder = '', counts }) => row(folder === prefix ? direct : usageLink(folder), counts));
  return h(
    Fragment,
    {},
    h(BarSection, { ...common, title: 'Busiest clients', caption, rows: clientRows }),
    folderRows.length > 0 &&
      h(BarSection, {
        ...common,
        title: 'Busiest folders',
        caption: 'A request counts toward the folder of its first key.',
        rows: folderRows,
      }),
  );
}
