// Finds the jobs of a queue by their ID, their group or a text in their value.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type Work, useActions } from '../action.ts';
import { usePolling } from '../live/visibility.ts';
import { JobRows, type Perform } from './job-row.ts';
import type { QueueClient } from './queue-client.ts';

/** The page polls the state of each job that it shows. */
const MAX_MATCHES = 20;

interface JobSearchProps {
  readonly queue: QueueClient;
  readonly reloadCount: number;
  readonly perform: Perform;
}

export function JobSearch(props: JobSearchProps): JSX.Element {
  const [{ text, number }, setSearch] = useState({ text: '', number: 0 });
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    setSearch({ text: new FormData(event.target as HTMLFormElement).get('text') as string, number: number + 1 });
  };
  const label = 'Find jobs by ID, group or text in their value';
  return h(
    'section',
    { 'aria-label': 'Found jobs', class: 'jobs' },
    h('form', { role: 'search', onSubmit }, h('input', { type: 'search', name: 'text', placeholder: label, 'aria-label': label })),
    // Each search has its own component, so the next one stops it and discards its results.
    text !== '' && h(FoundJobs, { key: number, ...props, text }),
  );
}

function FoundJobs({ queue, reloadCount, perform, text }: JobSearchProps & { readonly text: string }): JSX.Element {
  const [ids, setIds] = useState<readonly string[]>([]);
  const jobs = usePolling(() => queue.reports(ids), [queue, ids, reloadCount]) ?? [];
  const actions = useActions();
  const search: Work = async (run) => {
    const found = new Set<string>();
    let searched = 0;
    const result = (): string => `Found ${found.size} of ${formatNumber(searched)} ${searched === 1 ? 'job' : 'jobs'}`;
    for await (const page of queue.search(text, MAX_MATCHES + 1)) {
      for (const id of page.ids) found.add(id);
      // A job that was found by its ID or its group is counted later, with the values.
      searched += page.jobCount;
      if (page.ids.length > 0) setIds([...found].slice(0, MAX_MATCHES));
      if (found.size > MAX_MATCHES) return `These are the first ${MAX_MATCHES} matches. Search for an ID or a longer text to see others.`;
      if (!run.progress(searched === 0 ? 'Searching…' : `${result()} so far.`)) return `${result()} before the search was stopped.`;
    }
    return `${result()}.`;
  };
  useEffect(() => actions.start(search), []);
  return h('div', {}, actions.status, jobs.length > 0 && h(JobRows, { queue, jobs, perform }));
}
