// The button that retries all dead jobs of a queue, with its confirmation and its progress.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { type Perform, button } from './job-row.ts';
import type { QueueClient } from './queue-client.ts';

interface RetryAllProps {
  readonly queue: QueueClient;
  readonly total: number;
  readonly perform: NonNullable<Perform>;
}

export function RetryAll({ queue, total, perform }: RetryAllProps): JSX.Element {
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
