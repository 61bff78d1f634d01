// One queue on the Queues page: its depth, its throughput, and its jobs in each state.
import { type HealthSummary, formatNumber } from '@distrokv/pictures';
import type { JobCounts } from '@distrokv/proto';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { displayText } from '../keys/bytes.ts';
import { usePolling } from '../live/visibility.ts';
import { watchPrefix } from '../live/watch-prefix.ts';
import { Summary, plainSummary } from '../summary.ts';
import { Figure, errorMessage } from '../text.ts';
import { BlockedGroupList, JobList, blockedText } from './job-list.ts';
import { type BlockedGroups, QueueClient } from './queue-client.ts';
import { QueueRates, type Rates } from './queue-rates.ts';

export const COUNT_LABELS = { waiting: 'Waiting', running: 'Running', delayed: 'Delayed', dead: 'Dead' } as const;
const RATE_LABELS = { sent: 'Sent', done: 'Done', failed: 'Failed attempts' } as const;
const RATES_INTERVAL_MS = 500;

interface QueueDetailsProps {
  /** A binary string. */
  readonly name: string;
  readonly connection: Connection;
  readonly canWrite: boolean;
}

interface Loaded {
  readonly counts?: JobCounts;
  /** Undefined if no group is blocked. */
  readonly blocked?: BlockedGroups | undefined;
  readonly errorText?: string;
}

export function QueueDetails({ name, connection, canWrite }: QueueDetailsProps): JSX.Element {
  const queue = useMemo(() => new QueueClient(connection, name), [connection, name]);
  /** Incremented after this page changes the queue, to reload at once. */
  const [reloadCount, setReloadCount] = useState(0);
  const [actionError, setActionError] = useState('');
  const loaded = usePolling(() => load(queue), [queue, reloadCount]) ?? {};
  const { counts, blocked } = loaded;
  const rates = useRates(connection, name);
  const perform = (action: Promise<unknown>): void => {
    setActionError('');
    void action.catch((error: unknown) => setActionError(errorMessage(error))).then(() => setReloadCount((count) => count + 1));
  };
  const figure = (label: string, value: number | undefined, unit: string): JSX.Element =>
    h('div', {}, h(Figure, { measure: value === undefined ? ['–', ''] : [formatNumber(value), unit] }), h('small', {}, label));
  const lists = { queue, perform: canWrite ? perform : undefined };
  const togglePause = (): void => perform(queue.setPaused(counts?.paused !== true));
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
        canWrite && counts && h('button', { type: 'button', onClick: togglePause }, counts.paused ? 'Resume' : 'Pause'),
      ),
      actionError !== '' && h('p', { role: 'alert', class: 'danger' }, actionError),
    ),
    h(
      'div',
      { class: 'figures' },
      Object.entries(COUNT_LABELS).map(([state, label]) => figure(label, counts?.[state as keyof typeof COUNT_LABELS], '')),
      Object.entries(RATE_LABELS).map(([rate, label]) => figure(label, rates?.[rate as keyof Rates], '/s')),
    ),
    blocked && h(BlockedGroupList, { ...lists, blocked }),
    counts &&
      (['dead', 'waiting', 'running', 'delayed'] as const).map((state) =>
        h(JobList, { ...lists, state, total: counts[state], reloadCount }),
      ),
  );
}

async function load(queue: QueueClient): Promise<Loaded> {
  try {
    const counts = await queue.counts();
    return { counts, blocked: counts.delayed === 0 ? undefined : await queue.blockedGroups() };
  } catch (error) {
    return { errorText: errorMessage(error) };
  }
}

/** The rates of a busy queue are samples, and stay the same between them. */
function useRates(connection: Connection, name: string): Rates | undefined {
  const [rates, setRates] = useState<Rates>();
  useEffect(() => {
    let meter: QueueRates | undefined;
    let isResting = false;
    const onError = (errorText: string): void => {
      // A watch that was stopped may still deliver what it has buffered.
      if (isResting) return;
      meter = errorText === '' ? (meter ?? new QueueRates(name, Date.now())) : undefined;
      if (meter === undefined) setRates(undefined);
    };
    const watch = (): (() => void) => {
      isResting = false;
      return watchPrefix(connection, btoa(`${name}/`), (events) => meter?.add(events, Date.now()), onError);
    };
    let stop = watch();
    const timer = setInterval(() => {
      const [latest, restMs = 0] = [meter?.rates(Date.now()), meter?.restMs(Date.now())];
      if (latest !== undefined) setRates(latest);
      if (restMs === 0) return;
      stop();
      [meter, isResting] = [undefined, true];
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

function summarize(name: string, { counts, blocked, errorText }: Loaded): HealthSummary {
  const headline = displayText(btoa(name));
  if (counts === undefined) return plainSummary(headline, errorText ?? 'Loading…');
  const { waiting, delayed, running, paused } = counts;
  if (paused) return plainSummary(headline, 'The queue is paused. It accepts jobs, and workers do not start them.');
  if (waiting + delayed + running === 0) return plainSummary(headline, 'The queue has no unfinished jobs.');
  if (blocked !== undefined)
    return plainSummary(headline, `${running === 0 ? 'No job is running.' : 'The queue is active.'} ${blockedText(blocked)}`);
  return plainSummary(headline, waiting > 0 && running === 0 ? 'Jobs are waiting, and no worker is running one.' : 'The queue is active.');
}
