// The Usage page: which folders take up the store, and which clients and folders keep the cluster busy. Following a
// folder's link narrows the whole page to it.
import { formatBytes, formatNumber, measureText } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { displayName } from '../bytes/names.ts';
import { fromBytes, toBytes } from '../keys/bytes.ts';
import { percentDecode, useFragment } from '../keys/key-location.ts';
import { usePolling } from '../live/visibility.ts';
import type { PageProps } from '../page-props.ts';
import { Summary, plainSummary } from '../summary.ts';
import { explainReadError } from '../text.ts';
import { usageLink } from './bar-section.ts';
import { FolderSizes, type PrefixesResponse } from './folder-sizes.ts';
import { TrafficSections, type TrafficResponse } from './traffic-sections.ts';

/** Measuring a large store takes a fraction of a second of the member's time, so it is repeated rarely. */
const SIZES_INTERVAL_MS = 30_000;
const MAX_FOLDERS = 12;
const SLASH = 0x2f;

export function UsagePage(props: PageProps): JSX.Element {
  const prefix = percentDecode(useFragment().replace(/^#usage\/?/, ''));
  return h(PrefixUsage, { ...props, prefix, key: prefix });
}

function PrefixUsage({ connection, prefix }: PageProps & { readonly prefix: string }): JSX.Element | null {
  const load = <T>(method: string, request: object): Promise<T | string> =>
    connection.call<T>(method, { prefix, ...request }).catch((error: unknown) => explainReadError(error, prefix));
  const sizes = usePolling(() => load<PrefixesResponse>('usage/prefixes', { limit: MAX_FOLDERS }), [connection], SIZES_INTERVAL_MS);
  const traffic = usePolling(() => load<TrafficResponse>('usage/traffic', {}), [connection]);
  if (sizes === undefined) return null;
  const summary = typeof sizes === 'string' ? plainSummary('Sizes are unavailable.', sizes) : summarize(prefix, sizes);
  return h(
    'div',
    { class: 'usage' },
    h(Summary, { summary }, prefix !== '' && h('p', { class: 'links' }, parentLinks(prefix))),
    typeof sizes !== 'string' && h(FolderSizes, { prefix, sizes }),
    traffic !== undefined && h(TrafficSections, { prefix, traffic }),
  );
}

function summarize(prefix: string, { total }: PrefixesResponse): ReturnType<typeof plainSummary> {
  const size = (bytes = '0'): string => measureText(formatBytes(Number(bytes)));
  const keys = `${formatNumber(Number(total.keys ?? 0))} ${total.keys === '1' ? 'key' : 'keys'}`;
  const place = prefix === '' ? 'all keys that you may read' : `the keys under ${displayName(prefix)}`;
  const history = `Their history takes ${total.history_estimated === true ? 'about ' : ''}${size(total.history_bytes)} more until it is compacted.`;
  return plainSummary(
    `${total.live_estimated === true ? 'About ' : ''}${size(total.live_bytes)} in ${keys}.`,
    `This covers ${place}. ${history}`,
  );
}

function parentLinks(prefix: string): JSX.Element[] {
  const bytes = toBytes(prefix);
  const ends = [...bytes.keys()].filter((i) => bytes[i] === SLASH && i > 0 && i < bytes.length - 1);
  const parents = ends.map((end) => fromBytes(bytes.subarray(0, end + 1)));
  return [usageLink('', 'All keys'), ...parents.map((parent) => usageLink(parent))];
}
