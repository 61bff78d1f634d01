// Lists the jobs of one state in pages, and the groups that wait for a delayed job.
import { formatNumber } from '@distrokv/pictures';
import type { JobReport, ListedJob, QueueState } from '@distrokv/queue-store';
import { h, type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { type Work, button } from '../action.ts';
import { displayString } from '../bytes/names.ts';
import { usePolling } from '../live/visibility.ts';
import { errorMessage } from '../text.ts';
import { JobRows, PAGE_JOBS, type Perform } from './job-row.ts';
import { BLOCKED_GROUPS, type BlockedGroups, type QueueClient } from './queue-client.ts';

/**
 * A listing can be slow, because it steps over the jobs that have finished since the last compaction. The next one therefore waits
 * `factor` times as long as the last one took, but at most `mostMs`.
 */
const REST = { factor: 20, mostMs: 30_000 } as const;
/** Sorting by age makes the server scan all dead jobs, so more than this many are only listed by ID. */
const MAX_SORTED_DEAD_JOBS = 10_000;
const TEXTS = {
  dead: { heading: 'Dead jobs', order: 'By ID.' },
  waiting: { heading: 'Waiting jobs', order: 'Highest priority first.' },
  running: { heading: 'Running jobs', order: 'By ID.' },
  delayed: { heading: 'Delayed jobs', order: 'Highest priority first.' },
} as const;

interface JobListProps {
  readonly queue: QueueClient;
  readonly state: QueueState;
  readonly total: number;
  /** The list is read again at once when this changes. */
  readonly reloadCount: number;
  readonly perform: Perform;
}

export function JobList({ queue, state, total, reloadCount, perform }: JobListProps): JSX.Element {
  /** Where each page after the first begins, up to the current one. */
  const [starts, setStarts] = useState<readonly Uint8Array[]>([]);
  const [showsAll, setShowsAll] = useState(false);
  const from = starts.at(-1);
  const isEmpty = total === 0;
  const canSort = state === 'dead' && from === undefined && total <= MAX_SORTED_DEAD_JOBS;
  const showsLatest = canSort && !showsAll;
  // A load resolves to the jobs, or to an error message. It asks for one job more than a page has, to learn where the next one
  // begins.
  const load = useMemo(
    () =>
      paced(async (): Promise<readonly (JobReport & Partial<ListedJob>)[] | string> =>
        isEmpty ? [] : (showsLatest ? queue.latestDeadJobs(PAGE_JOBS) : queue.jobs(state, PAGE_JOBS + 1, from)).catch(errorMessage),
      ),
    [queue, state, from, isEmpty, showsLatest, reloadCount],
  );
  const loaded = usePolling(load, [load]) ?? [];
  const jobs = typeof loaded === 'string' || isEmpty ? [] : loaded;
  const next = jobs[PAGE_JOBS]?.place;
  const { heading } = TEXTS[state];
  const order = showsLatest ? 'Most recent first.' : TEXTS[state].order;
  return h(
    'section',
    { 'aria-label': heading, class: 'jobs' },
    h('div', { class: 'row top' }, h('h2', {}, heading), h('p', {}, isEmpty ? `No ${state} jobs.` : order), h('span', {})),
    state === 'dead' && perform && total > 1 && h('div', { class: 'facts' }, perform('Retry all', retryAll(queue, total))),
    typeof loaded === 'string' && h('p', { role: 'alert', class: 'danger' }, loaded),
    h(JobRows, { queue, jobs: jobs.slice(0, PAGE_JOBS), perform }),
    canSort &&
      (showsAll || total > PAGE_JOBS) &&
      h(
        'div',
        { class: 'facts' },
        button(showsAll ? 'Show the most recent' : 'List all by ID', () => setShowsAll(!showsAll)),
      ),
    (next !== undefined || from !== undefined) &&
      h(
        'div',
        { class: 'facts' },
        from && button('Previous', () => setStarts(starts.slice(0, -1))),
        next && next !== from && button('Next', () => setStarts([...starts, next])),
        h('small', {}, `Page ${starts.length + 1}`),
      ),
  );
}

function retryAll(queue: QueueClient, total: number): Work {
  const jobs = (count: number): string => `${formatNumber(count)} ${count === 1 ? 'job' : 'jobs'}`;
  return async (run) => {
    await run.ask({
      title: `Run ${formatNumber(total)} dead jobs again?`,
      detail: 'Their recorded failures are deleted, and the runs cannot be undone. Each group keeps its order.',
      agree: 'Retry them',
    });
    return `Retried ${jobs(await queue.retryAll((retried) => run.progress(`Retried ${jobs(retried)}…`)))}.`;
  };
}

/** Wraps `load`, so that each call first waits out the pause that `REST` demands after the previous one. */
function paced<T>(load: () => Promise<T>): () => Promise<T> {
  let notBeforeMs = 0;
  return async () => {
    await new Promise((resolve) => setTimeout(resolve, notBeforeMs - performance.now()));
    const startMs = performance.now();
    const result = await load();
    notBeforeMs = performance.now() + Math.min(REST.mostMs, REST.factor * (performance.now() - startMs));
    return result;
  };
}

export function blockedText({ count, isPartial, jobs: [first] }: BlockedGroups): string {
  if (count === 1 && first !== undefined)
    return `Group ${displayString(first.group ?? '')} waits for ${first.token !== undefined ? '' : 'the retry of '}job ${displayString(first.id)}.`;
  return `${isPartial ? 'At least ' : ''}${formatNumber(count)} groups wait for a delayed job.`;
}

interface BlockedGroupListProps extends Pick<JobListProps, 'queue' | 'perform'> {
  readonly blocked: BlockedGroups;
  readonly showFrom: (start: number) => void;
}

export function BlockedGroupList({ queue, blocked, perform, showFrom }: BlockedGroupListProps): JSX.Element {
  const { count, isPartial, start, jobs } = blocked;
  const { shown } = BLOCKED_GROUPS;
  const end = Math.min(count, start + shown);
  const heading = 'Blocked groups';
  const description = 'Each of these jobs holds up its group until it is done, dead or cancelled.';
  return h(
    'section',
    { 'aria-label': heading, class: 'jobs' },
    h('div', { class: 'row top' }, h('h2', {}, heading), h('p', {}, description), h('span', {})),
    h(JobRows, { queue, jobs, perform }),
    count > shown &&
      h(
        'div',
        { class: 'facts' },
        start > 0 && button('Previous', () => showFrom(start - shown)),
        end < count && button('Next', () => showFrom(end)),
        h(
          'small',
          {},
          `${start + 1} to ${end} of ${isPartial ? `the first ${count}. Search for a group's name to find any other.` : count}`,
        ),
      ),
  );
}
