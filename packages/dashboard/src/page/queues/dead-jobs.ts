// Lists the dead jobs of a queue with their reasons, and retries them.
import { formatNumber } from '@distrokv/pictures';
import type { Failure } from '@distrokv/proto';
import { h, type JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { displayText, fromBytes, toBase64 } from '../keys/bytes.ts';
import { formatPreview, previewOf } from '../live/change-feed.ts';
import { errorMessage } from '../text.ts';
import { type DeadJob, MAX_SORTED_DEAD_JOBS, type QueueClient } from './queue-client.ts';

export const MAX_LISTED_JOBS = 50;

/** Awaits a change to the queue, shows its error, and reloads. It is undefined in a read-only dashboard. */
type Perform = ((action: Promise<unknown>) => void) | undefined;

interface DeadJobsProps {
  readonly queue: QueueClient;
  readonly jobs: readonly DeadJob[];
  readonly total: number;
  readonly perform: Perform;
}

export function DeadJobs({ queue, jobs, total, perform }: DeadJobsProps): JSX.Element {
  const order = total > MAX_SORTED_DEAD_JOBS ? 'first by ID' : 'most recent';
  const description = total === 0 ? 'No dead jobs.' : total > jobs.length ? `The ${jobs.length} ${order}.` : 'Most recent first.';
  return h(
    'section',
    { 'aria-label': 'Dead jobs', class: 'dead-jobs' },
    h('div', { class: 'row top' }, h('h2', {}, 'Dead jobs'), h('p', {}, description), h('span', {})),
    perform && total > 1 && h(RetryAll, { queue, total, perform }),
    h(
      'ul',
      {},
      jobs.map(({ id, revision }) => h(Row, { key: `${id} ${revision}`, queue, id, perform })),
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
  const button = (label: string, onClick: () => void): JSX.Element => h('button', { type: 'button', onClick }, label);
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

function Row({ queue, id, perform }: Pick<DeadJobsProps, 'queue' | 'perform'> & { readonly id: string }): JSX.Element {
  const [reason, setReason] = useState<Failure | string>('');
  const [value, setValue] = useState('');
  useEffect(() => {
    queue.reason(id).then(
      (found) => setReason(found ?? 'No reason was recorded.'),
      (error: unknown) => setReason(errorMessage(error)),
    );
  }, [queue, id]);
  // A value can be large, so it is loaded only when the row is opened.
  const loadValue = (): void => {
    queue.get('dead', id).then(
      (job) => setValue(formatPreview(previewOf(job && fromBytes(job.value)))),
      (error: unknown) => setValue(errorMessage(error)),
    );
  };
  const recorded = typeof reason === 'string' ? undefined : reason;
  const group = recorded?.group === undefined ? '' : `, in group ${visible(recorded.group)}`;
  const facts = recorded && `${new Date(recorded.timeMs).toLocaleString()}, after attempt ${recorded.attempts}${group}`;
  return h(
    'li',
    {},
    h(
      'details',
      { onToggle: loadValue },
      h('summary', {}, typeof reason === 'string' ? reason : visible(reason.message), h('small', {}, h('code', {}, visible(id)), facts)),
      h('pre', {}, value),
      recorded && recorded.stack !== '' && h('pre', {}, recorded.stack.split('\n').map(visible).join('\n')),
    ),
    perform && h('button', { type: 'button', onClick: () => perform(queue.retry(id)) }, 'Retry'),
  );
}

function visible(text: string): string {
  return displayText(toBase64(text));
}
