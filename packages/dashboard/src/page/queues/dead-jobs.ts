// Lists the dead jobs of a queue with their reasons, and retries them.
import { formatNumber } from '@distrokv/pictures';
import type { JobReport } from '@distrokv/proto';
import { h, type JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { JobRows, PAGE_JOBS, type Perform, button } from './job-row.ts';
import { MAX_SORTED_DEAD_JOBS, type QueueClient } from './queue-client.ts';

export const MAX_LISTED_JOBS = 50;

interface DeadJobsProps {
  readonly queue: QueueClient;
  readonly jobs: readonly JobReport[];
  readonly total: number;
  readonly perform: Perform;
}

export function DeadJobs({ queue, jobs: all, total, perform }: DeadJobsProps): JSX.Element {
  const [showsAll, setShowsAll] = useState(false);
  const jobs = showsAll ? all : all.slice(0, PAGE_JOBS);
  const order = total > MAX_SORTED_DEAD_JOBS ? 'first by ID' : 'most recent';
  const description = total === 0 ? 'No dead jobs.' : total > jobs.length ? `The ${jobs.length} ${order}.` : 'Most recent first.';
  return h(
    'section',
    { 'aria-label': 'Dead jobs', class: 'jobs' },
    h('div', { class: 'row top' }, h('h2', {}, 'Dead jobs'), h('p', {}, description), h('span', {})),
    perform && total > 1 && h(RetryAll, { queue, total, perform }),
    h(JobRows, { queue, jobs, perform }),
    jobs.length < all.length &&
      h(
        'div',
        { class: 'facts' },
        button('Show more', () => setShowsAll(true)),
      ),
  );
}

function RetryAll({ queue, total, perform }: Pick<DeadJobsProps, 'queue' | 'total'> & { perform: NonNullable<Perform> }): JSX.Element {
  const [step, setStep] = useState<'idle' | 'confirm' | number>('idle');
  const isRunning = useRef(false);
  const onProgress = (retried: number): boolean => {
    setStep(retried);
    return isRunning.current;
  };
  const start = (): void => {
    isRunning.current = true;
    perform(queue.retryAll(onProgress).finally(() => setStep('idle')));
  };
  if (step === 'idle')
    return h(
      'div',
      { class: 'facts' },
      button('Retry all', () => setStep('confirm')),
    );
  if (step === 'confirm')
    return h(
      'div',
      { class: 'facts' },
      `Run ${formatNumber(total)} dead jobs again?`,
      button('Retry them', start),
      button('Cancel', () => setStep('idle')),
    );
  return h(
    'div',
    { class: 'facts', role: 'status' },
    `Retried ${formatNumber(step)} jobs…`,
    button('Stop', () => void (isRunning.current = false)),
  );
}
