// Finds the jobs of a queue whose values contain a text.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import { useActions } from '../action.ts';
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

export function JobSearch({ queue, reloadCount, perform }: JobSearchProps): JSX.Element {
  const [ids, setIds] = useState<readonly string[]>([]);
  const jobs = usePolling(() => queue.reports(ids), [queue, ids, reloadCount]) ?? [];
  const actions = useActions();
  const search = actions.submit(async (run, form) => {
    const [text, found] = [new FormData(form).get('text') as string, new Set<string>()];
    let searched = 0;
    const result = (): string => `Found ${found.size} of ${formatNumber(searched)} ${searched === 1 ? 'job' : 'jobs'}`;
    setIds([]);
    if (text === '') return '';
    for await (const page of queue.search(text)) {
      for (const id of page.ids) found.add(id);
      searched += page.jobCount;
      if (page.ids.length > 0) setIds([...found].slice(0, MAX_MATCHES));
      if (found.size > MAX_MATCHES) return `These are the first ${MAX_MATCHES} matches. Search for a longer text to see others.`;
      if (!run.progress(`${result()} so far.`)) return `${result()} before the search was stopped.`;
    }
    return `${result()}.`;
  });
  const label = 'Find jobs by text in their value';
  return h(
    'section',
    { 'aria-label': 'Found jobs', class: 'jobs' },
    h('form', { role: 'search', onSubmit: search }, h('input', { type: 'search', name: 'text', placeholder: label, 'aria-label': label })),
    actions.status,
    jobs.length > 0 && h(JobRows, { queue, jobs, perform }),
  );
}
