// One queue on the Queues page: its depth, its throughput, and its jobs in each state.
import { type HealthSummary, formatNumber } from '@distrokv/pictures';
import type { JobCounts } from '@distrokv/queue-store';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { type Run, useActions } from '../action.ts';
import type { Connection } from '../connection.ts';
import { displayName } from '../bytes/names.ts';
import { toBase64 } from '../keys/bytes.ts';
import { usePolling } from '../live/visibility.ts';
import { watchPrefix } from '../live/watch-prefix.ts';
import { Summary, plainSummary } from '../summary.ts';
import { Figure, errorMessage } from '../text.ts';
import { BlockedGroupList, JobList, blockedText } from './job-list.ts';
import type { Perform } from './job-row.ts';
import { JobSearch } from './job-search.ts';
import { type BlockedGroups, QueueClient } from './queue-client.ts';
import { QueueRates, type Rates } from './queue-rates.ts';

export const COUNT_LABELS = { waiting: 'Waiting', running: 'Running', delayed: 'Delayed', dead: 'Dead' } as const;
const RATE_LABELS = { sent: 'Sent', done: 'Done', failed: 'Failed attempts' } as const;
const RATES_INTERVAL_MS = 500;

interface QueueDetailsProps {
  readonly name: string;
  readonly connection: Connection;
  readonly canWrite: boolean;
}

interface Loaded {
  readonly counts?: JobCounts;
  /** Undefined if no group is blocked. */
  readonly blocked?: BlockedGroups | undefined;
  /** Why there are no counts. */
  readonly problem?: string;
}

export function QueueDetails({ name, connection, canWrite }: QueueDetailsProps): JSX.Element {
  const queue = useMemo(() => new QueueClient(connection, name), [connection, name]);
  /** Incremented after this page changes the queue, to reload at once. */
  const [reloadCount, setReloadCount] = useState(0);
  const actions = useActions();
  /** A queue that drains while it is shown has no keys any more, and stays a queue. */
  const hasExisted = useRef(false);
  const [blockedStart, setBlockedStart] = useState(0);
  const loaded = usePolling(() => load(queue, hasExisted, blockedStart), [queue, reloadCount, blockedStart]) ?? {};
  const { counts, blocked } = loaded;
  const rates = useRates(connection, name);
  const reload = (): void => setReloadCount((count) => count + 1);
  const perform: Perform = canWrite ? (label, work) => actions.button(label, (run) => work(run).finally(reload)) : undefined;
  const figure = (label: string, value: number | undefined, unit: string): JSX.Element =>
    h('div', {}, h(Figure, { measure: value === undefined ? ['–', ''] : [formatNumber(value), unit] }), h('small', {}, label));
  const lists = { queue, perform };
  const setPaused = async (run: Run, isPaused: boolean): Promise<string> => {
    if (!hasExisted.current && !isPaused)
      await run.ask({
        title: `Delete ${displayName(toBase64(`${name}/paused`))}?`,
        detail: "That resumes the queue. But no other key shows that this is a queue, so the key may be an application's own.",
        agree: 'Delete the key',
      });
    await queue.setPaused(isPaused);
    return isPaused ? 'Paused.' : 'Resumed.';
  };
  return h(
    'div',
    { class: 'queues' },
    h(
      Summary,
      { summary: summarize(name, loaded) },
      h(
        'p',
        { class: 'links' },
        h('a', { href: '#queues' }, 'All queues'),
        counts && perform?.(counts.paused ? 'Resume' : 'Pause', (run) => setPaused(run, !counts.paused)),
      ),
    ),
    actions.status,
    counts &&
      h(
        'div',
        { class: 'figures' },
        Object.entries(COUNT_LABELS).map(([state, label]) => figure(label, counts?.[state as keyof typeof COUNT_LABELS], '')),
        Object.entries(RATE_LABELS).map(([rate, label]) => figure(label, rates?.[rate as keyof Rates], '/s')),
      ),
    counts && h(JobSearch, { ...lists, reloadCount }),
    blocked && h(BlockedGroupList, { ...lists, blocked, showFrom: setBlockedStart }),
    counts &&
      (['dead', 'waiting', 'running', 'delayed'] as const).map((state) =>
        h(JobList, { ...lists, state, total: counts[state], reloadCount }),
      ),
  );
}

async function load(queue: QueueClient, hasExisted: { current: boolean }, blockedStart: number): Promise<Loaded> {
  try {
    hasExisted.current ||= await queue.exists();
    if (!hasExisted.current && !(await queue.hasPauseKey()))
      return { problem: 'No such queue. An empty queue has no keys, and appears here with its next job.' };
    const counts = await queue.counts();
    return { counts, blocked: counts.delayed === 0 ? undefined : await queue.blockedGroups(blockedStart) };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}

/**
 * Measures the queue's throughput with a watch. Watching slows down a busy queue, so after a busy second the watch is stopped for a
 * while (`QueueRates.restMs`), during which the last rates stay on the page.
 */
function useRates(connection: Connection, name: string): Rates | undefined {
  const [rates, setRates] = useState<Rates>();
  useEffect(() => {
    let meter: QueueRates | undefined;
    let isResting = false;
    // `watchPrefix` passes an empty text whenever the watch is healthy, which starts a measurement.
    const onError = (errorText: string): void => {
      // A watch that was stopped may still deliver what it has buffered.
      if (isResting) return;
      meter = errorText === '' ? (meter ?? new QueueRates(name, Date.now())) : undefined;
      if (meter === undefined) setRates(undefined);
    };
    const watch = (): (() => void) => {
      isResting = false;
      return watchPrefix(connection, toBase64(`${name}/`), (events) => meter?.add(events, Date.now()), onError);
    };
    let stop = watch();
    const timer = setInterval(() => {
      const latest = meter?.rates(Date.now());
      const restMs = meter?.restMs(Date.now()) ?? 0;
      if (latest !== undefined) setRates(latest);
      if (restMs === 0) return;
      stop();
      meter = undefined;
      isResting = true;
      const rest = setTimeout(() => (stop = watch()), restMs);
      stop = () => clearTimeout(rest);
    }, RATES_INTERVAL_MS);
    return () => {
      clearInterval(timer);
      stop();
    };
  }, [connection, name]);
  return rates;
}

function summarize(name: string, { counts, blocked, problem }: Loaded): HealthSummary {
  const headline = displayName(toBase64(name));
  if (counts === undefined) return plainSummary(headline, problem ?? 'Loading…');
  const { waiting, delayed, running, paused } = counts;
  if (paused) return plainSummary(headline, 'The queue is paused. It accepts jobs, and workers do not start them.');
  if (waiting + delayed + running === 0) return plainSummary(headline, 'The queue has no unfinished jobs.');
  if (blocked !== undefined)
    return plainSummary(headline, `${running === 0 ? 'No job is running.' : 'The queue is active.'} ${blockedText(blocked)}`);
  return plainSummary(headline, waiting > 0 && running === 0 ? 'Jobs are waiting, and no worker is running one.' : 'The queue is active.');
}
