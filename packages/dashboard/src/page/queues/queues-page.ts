// The Queues page: a table of the store's job queues, and the details of the one that the URL names.
import { type HealthSummary, formatNumber } from '@distrokv/pictures';
import { findQueues } from '@distrokv/proto';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { canWriteAll } from '../access.ts';
import type { Connection } from '../connection.ts';
import { displayText, toBase64 } from '../keys/bytes.ts';
import { percentDecode, percentEncode, useFragment } from '../keys/key-location.ts';
import { StoreClient } from '../keys/store-client.ts';
import { usePolling, whileVisible } from '../live/visibility.ts';
import type { PageProps } from '../page-props.ts';
import { Summary, plainSummary } from '../summary.ts';
import { errorMessage } from '../text.ts';
import { folderSource } from './folder-source.ts';
import { QueueClient } from './queue-client.ts';
import { COUNT_LABELS, QueueDetails } from './queue-details.ts';

/** Listing a queue's folder steps over its finished jobs, so the search slows down once it has found one. */
const SEARCH_INTERVAL_MS = { withoutQueues: 10_000, withQueues: 60_000 } as const;
/** Each row polls its counts. */
const MAX_ROWS = 50;

/** The queues that have been found since the dashboard was loaded. A queue that has drained has no keys, and stays listed. */
const knownNames = new Set<string>();

export function QueuesPage({ state, connection }: PageProps): JSX.Element {
  const name = atob(percentDecode(useFragment().replace(/^#queues\/?/, '')));
  if (name === '') return h(QueueTable, { connection });
  return h(QueueDetails, { key: name, name, connection, canWrite: canWriteAll(state.history, btoa(`${name}/`)) });
}

function QueueTable({ connection }: { readonly connection: Connection }): JSX.Element {
  const [names, setNames] = useState([...knownNames].sort());
  const [search, setSearch] = useState<{ readonly isComplete?: boolean; readonly errorText?: string }>({});
  useEffect(() => {
    const onFound = (name: string): void => setNames([...knownNames.add(name)].sort());
    return whileVisible(async (signal) => {
      while (!signal.aborted) {
        await findQueues(folderSource(new StoreClient(connection)), '', onFound, signal).then(
          (isComplete) => setSearch({ isComplete }),
          (error: unknown) => setSearch({ errorText: errorMessage(error) }),
        );
        await new Promise((resolve) => setTimeout(resolve, SEARCH_INTERVAL_MS[knownNames.size === 0 ? 'withoutQueues' : 'withQueues']));
      }
    });
  }, [connection]);
  const open = (event: SubmitEvent): void => {
    event.preventDefault();
    location.hash = fragmentOf(atob(toBase64((event.target as HTMLFormElement).querySelector('input')?.value ?? '')));
  };
  const label = 'Open a queue by name';
  const header = ['Queue', ...Object.values(COUNT_LABELS)].map((text) => h('th', { scope: 'col' }, text));
  const rows = names.slice(0, MAX_ROWS).map((name) => h(QueueRow, { key: name, name, connection }));
  return h(
    'div',
    { class: 'live queues' },
    h('form', { onSubmit: open }, h('input', { type: 'search', placeholder: `${label}…`, 'aria-label': label })),
    h(Summary, { summary: summarize(names.length, search.isComplete, search.errorText) }),
    names.length > 0 && h('table', {}, h('thead', {}, h('tr', {}, header)), h('tbody', {}, rows)),
  );
}

function QueueRow({ name, connection }: { readonly name: string; readonly connection: Connection }): JSX.Element {
  const queue = useMemo(() => new QueueClient(connection, name), [connection, name]);
  const counts = usePolling(() => queue.counts(), [queue]);
  const cells = (Object.keys(COUNT_LABELS) as (keyof typeof COUNT_LABELS)[]).map((state) =>
    h('td', { class: state === 'dead' && (counts?.dead ?? 0) > 0 ? 'danger' : undefined }, counts ? formatNumber(counts[state]) : '–'),
  );
  const link = h('a', { href: fragmentOf(name) }, displayText(btoa(name)));
  return h('tr', {}, h('th', { scope: 'row' }, link, counts?.paused === true && h('small', { class: 'warning' }, ' paused')), cells);
}

function fragmentOf(name: string): string {
  return `#queues/${percentEncode(btoa(name))}`;
}

function summarize(count: number, isComplete: boolean | undefined, errorText: string | undefined): HealthSummary {
  if (errorText !== undefined) return plainSummary('Cannot search for queues.', errorText);
  if (count === 0 && isComplete === undefined) return plainSummary('Looking for queues…', '');
  const headline = count === 0 ? 'No queues found.' : count === 1 ? '1 queue.' : `${formatNumber(count)} queues.`;
  if (count > MAX_ROWS) return plainSummary(headline, `The table shows the first ${MAX_ROWS}. Open any other queue by name.`);
  if (isComplete === false) return plainSummary(headline, 'The store is too large to search completely. Open any other queue by name.');
  return plainSummary(headline, 'An empty queue has no keys, and cannot be found. Open it by name.');
}
