// One job on the Queues page: its facts, its value, steps and stack trace when it is opened, and the buttons that act on it.
import type { JobReport, TrailReport } from '@distrokv/proto';
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import { displayText, fromBytes, toBase64 } from '../keys/bytes.ts';
import { formatPreview, previewOf } from '../live/change-feed.ts';
import { errorMessage } from '../text.ts';
import type { QueueClient } from './queue-client.ts';

export const PAGE_JOBS = 10;
/** The rest of a message is in the stack trace, which the opened row shows. */
const MAX_MESSAGE_CHARS = 200;

/** Awaits a change to the queue, shows its error, and reloads. It is undefined in a read-only dashboard. */
export type Perform = ((action: Promise<unknown>) => void) | undefined;

interface JobRowsProps {
  readonly queue: QueueClient;
  readonly jobs: readonly JobReport[];
  readonly perform: Perform;
}

export function JobRows({ queue, jobs, perform }: JobRowsProps): JSX.Element {
  return h(
    'ul',
    {},
    jobs.map((job) => h(JobRow, { key: `${job.id} ${job.pair.modRevision}`, queue, job, perform })),
  );
}

function JobRow({ queue, job, perform }: Omit<JobRowsProps, 'jobs'> & { readonly job: JobReport }): JSX.Element {
  const { id, state, failure } = job;
  const [value, setValue] = useState('');
  const [steps, setSteps] = useState<readonly string[]>([]);
  const [isConfirming, setIsConfirming] = useState(false);
  // A value can be large, so it is loaded only when the row is opened.
  const loadValue = (): void => {
    queue.get(job.pair.key).then(
      (pair) => setValue(pair ? formatPreview(previewOf(fromBytes(pair.value))) : `The job is no longer ${state}.`),
      (error: unknown) => setValue(errorMessage(error)),
    );
    if (job.hasSteps)
      void queue
        .steps(job)
        .then(stepLines, (error: unknown) => [errorMessage(error)])
        .then(setSteps);
  };
  const message = failure?.message ?? '';
  const isCut = message.length > MAX_MESSAGE_CHARS;
  const details = [isCut && failure?.stack.includes(message) === false ? message : '', failure?.stack ?? ''].filter((text) => text !== '');
  // "Keep it" takes the place of "Cancel job", so that a double click deletes nothing.
  const actions = (run: NonNullable<Perform>): (JSX.Element | false)[] =>
    isConfirming
      ? [button('Delete the job', () => run(queue.cancel(id))), button('Keep it', () => setIsConfirming(false))]
      : [
          state === 'dead' && button('Retry', () => run(queue.retry(id))),
          state === 'delayed' && button('Run now', () => run(queue.runNow(id))),
          button('Cancel job', () => setIsConfirming(true)),
        ];
  return h(
    'li',
    {},
    h(
      'details',
      { onToggle: loadValue },
      h(
        'summary',
        {},
        h('code', {}, visible(id)),
        h(
          'small',
          {},
          factsOf(job).map((fact) => h('span', {}, fact)),
        ),
        failure && h('div', { class: 'danger' }, visible(message.slice(0, MAX_MESSAGE_CHARS)), isCut && '…'),
      ),
      h('pre', {}, value),
      steps.length > 0 && h('pre', { 'aria-label': 'Steps' }, steps.join('\n')),
      details.map((text) => h('pre', {}, text.split('\n').map(visible).join('\n'))),
    ),
    perform && h('div', { class: 'facts' }, actions(perform)),
  );
}

function stepLines({ finished, waitingFor }: TrailReport): string[] {
  const lines = finished.map(({ name, result, message, failure, isTimedOut }) => {
    const returned = message ? formatPreview(previewOf(fromBytes(message))) : result === undefined ? 'done' : JSON.stringify(result);
    const outcome = failure ?? (isTimedOut ? 'timed out' : returned);
    return visible(`${name}: ${Array.from(outcome).slice(0, MAX_MESSAGE_CHARS).join('').replaceAll(/\n\s*/g, ' ')}`);
  });
  if (waitingFor === undefined) return lines.length === 0 ? ['No step has finished.'] : lines;
  const { name, kind, untilMs = 0 } = waitingFor;
  return [...lines, `${visible(name)}: ${kind === 'sleep' ? 'sleeps' : 'waits for its message'} until ${timeText(untilMs)}`];
}

function factsOf({ state, group, priority, attempts, dueMs = 0, failure, hasSteps }: JobReport): string[] {
  const made = attempts === 0 ? 'No attempts' : attempts === 1 ? '1 attempt' : `${attempts} attempts`;
  const facts = {
    waiting: [made, `Due since ${timeText(dueMs)}`],
    delayed: [made, `${hasSteps && failure === undefined ? 'Continues' : 'Next attempt'} at ${timeText(dueMs)}`],
    running: [`Attempt ${attempts}`],
    // Release 0.1.0 records nothing about a death.
    dead: failure ? [made, `Died at ${timeText(failure.timeMs)}`] : ['No reason was recorded'],
  }[state];
  return [...(group === undefined ? [] : [`Group ${visible(group)}`]), ...(priority === 0 ? [] : [`Priority ${priority}`]), ...facts];
}

export function button(label: string, onClick: () => void): JSX.Element {
  return h('button', { type: 'button', onClick }, label);
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toLocaleString();
}

export function visible(text: string): string {
  return displayText(toBase64(text));
}
