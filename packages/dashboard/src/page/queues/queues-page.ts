// The Queues page: a table of the store's job queues, and the details of the one that the URL names.
import { fromUtf8 } from '@distrokv/base';
import { type HealthSummary, formatNumber } from '@distrokv/pictures';
import { findQueues } from '@distrokv/queue-store';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { canWriteAll, readablePrefixes } from '../access.ts';
import { button } from '../action.ts';
import { displayName } from '../bytes/names.ts';
import type { Connection } from '../connection.ts';
import { toBase64, toBytes } from '../keys/bytes.ts';
import { percentDecode, percentEncode, useFragment } from '../keys/key-location.ts';
import { usePolling, whileVisible } from '../live/visibility.ts';
import type { PageProps } from '../page-props.ts';
import { Summary, plainSummary } from '../summary.ts';
import { errorMessage } from '../text.ts';
import { QueueClient, searchSource } from './queue-client.ts';
import { COUNT_LABELS, QueueDetails } from './queue-details.ts';

/** The search for queues reads every key. The next one therefore waits `factor` times as long as it took, and at least `leastMs`. */
const REST = { factor: 100, leastMs: 10_000 } as const;
/** Each row polls its counts. */
const PAGE_ROWS = 50;

interface Search {
  /** A queue that drains has no keys any more, and stays listed. */
  readonly names: ReadonlySet<string>;
  /** The number of keys that the first search has read. It is undefined once that is complete. */
  readonly keyCount?: number | undefined;
  readonly errorText?: string | undefined;
}

export function QueuesPage({ state, connection }: PageProps): JSX.Element {
  const name = fromUtf8(toBytes(percentDecode(useFragment().replace(/^#queues\/?/, ''))));
  const search = useQueueSearch({ state, connection }, name === '');
  if (name === '') return h(QueueTable, { connection, search });
  return h(QueueDetails, { key: name, name, connection, canWrite: canWriteAll(state.history, toBase64(`${name}/`)) });
}

/** Searches all keys that the user may read for queues, again and again while `isWanted` is true and the tab is visible. */
function useQueueSearch({ state, connection }: PageProps, isWanted: boolean): Search {
  const [search, setSearch] = useState<Search>({ names: new Set(), keyCount: 0 });
  /** When the next search may start. It outlives the effect, so that returning to the table or to the tab does not cut the wait short. */
  const notBeforeMs = useRef(0);
  useEffect(() => {
    const searchOnce = async (signal: AbortSignal): Promise<void> => {
      const startMs = performance.now();
      let total = 0;
      for (const prefix of readablePrefixes(state.history))
        for await (const page of findQueues(searchSource(connection), toBytes(prefix))) {
          if (signal.aborted) return;
          total += page.keyCount;
          setSearch(({ names, keyCount }) => ({
            names: new Set([...names, ...page.names]),
            keyCount: keyCount === undefined ? undefined : total,
          }));
        }
      setSearch(({ names }) => ({ names }));
      notBeforeMs.current = performance.now() + REST.factor * (performance.now() - startMs);
    };
    return whileVisible(async (signal) => {
      while (isWanted && !signal.aborted) {
        if (performance.now() >= notBeforeMs.current)
          await searchOnce(signal).catch((error: unknown) => setSearch((last) => ({ ...last, errorText: errorMessage(error) })));
        await new Promise((resolve) => setTimeout(resolve, REST.leastMs));
      }
    });
  }, [connection, isWanted]);
  return search;
}

function QueueTable({ connection, search }: { readonly connection: Connection; readonly search: Search }): JSX.Element {
  const [{ filter, start }, setView] = useState({ filter: '', start: 0 });
  const names = useMemo(() => [...search.names].filter((name) => name.includes(filter)).sort(), [search.names, filter]);
  const open = (event: SubmitEvent): void => {
    event.preventDefault();
    location.hash = fragmentOf(names.length === 1 ? (names[0] as string) : filter);
  };
  const onInput = ({ target }: InputEvent): void => setView({ filter: (target as HTMLInputElement).value, start: 0 });
  const label = 'Find a queue by name';
  const header = ['Queue', ...Object.values(COUNT_LABELS)].map((text) => h('th', { scope: 'col' }, text));
  const end = Math.min(names.length, start + PAGE_ROWS);
  const rows = names.slice(start, end).map((name) => h(QueueRow, { key: name, name, connection }));
  return h(
    'div',
    { class: 'live queues' },
    h('form', { onSubmit: open }, h('input', { type: 'search', placeholder: `${label}…`, 'aria-label': label, onInput })),
    h(Summary, { summary: summarize(search) }),
    names.length > 0
      ? h('table', {}, h('thead', {}, h('tr', {}, header)), h('tbody', {}, rows))
      : filter !== '' && h('p', {}, 'No such queue.'),
    names.length > PAGE_ROWS &&
      h(
        'div',
        { class: 'facts' },
        start > 0 && button('Previous', () => setView({ filter, start: start - PAGE_ROWS })),
        end < names.length && button('Next', () => setView({ filter, start: end })),
        h('small', {}, `${formatNumber(start + 1)} to ${formatNumber(end)} of ${formatNumber(names.length)}`),
      ),
  );
}

function QueueRow({ name, connection }: { readonly name: string; readonly connection: Connection }): JSX.Element {
  const queue = useMemo(() => new QueueClient(connection, name), [connection, name]);
  const counts = usePolling(() => queue.counts(), [queue]);
  const cells = (Object.keys(COUNT_LABELS) as (keyof typeof COUNT_LABELS)[]).map((state) =>
    h('td', { class: state === 'dead' && (counts?.dead ?? 0) > 0 ? 'danger' : undefined }, counts ? formatNumber(counts[state]) : '–'),
  );
  const link = h('a', { href: fragmentOf(name) }, displayName(toBase64(name)));
  return h('tr', {}, h('th', { scope: 'row' }, link, counts?.paused === true && h('small', { class: 'warning' }, ' paused')), cells);
}

function fragmentOf(name: string): string {
  return `#queues/${percentEncode(toBase64(name))}`;
}

function summarize({ names: { size }, keyCount, errorText }: Search): HealthSummary {
  if (errorText !== undefined) return plainSummary('Cannot search for queues.', errorText);
  if (keyCount !== undefined) return plainSummary('Looking for queues…', `${formatNumber(keyCount)} keys have been searched so far.`);
  const headline = size === 0 ? 'No queues found.' : size === 1 ? '1 queue.' : `${formatNumber(size)} queues.`;
  return plainSummary(headline, 'An empty queue has no keys, and appears here with its next job.');
}
