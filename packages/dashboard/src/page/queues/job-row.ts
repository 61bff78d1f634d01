// One job on the Queues page: its facts, its value, steps and stack trace when it is opened, and the buttons that act on it.
//
// A job with steps stores the result of each step, and can wait in one, either for a time (`sleep`) or for a message. `receive` waits for
// the message that has the step's own name, and `waitFor` for any of a list of names. Both are stored with the kind 'receive', and only a
// `waitFor` has the list `messages`.
import { utf8 } from '@distrokv/base';
import { formatDuration, measureText } from '@distrokv/pictures';
import type { JobReport, StoredStep, TrailReport } from '@distrokv/queue-store';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Work } from '../action.ts';
import { BytesView } from '../bytes/bytes-view.ts';
import { displayString, escapeBytes } from '../bytes/names.ts';
import { fromBytes } from '../keys/bytes.ts';
import type { Question } from '../question.ts';
import { errorMessage } from '../text.ts';
import type { QueueClient } from './queue-client.ts';

export const PAGE_JOBS = 10;
/** The rest of a message is in the stack trace, which the opened row shows. */
const MAX_MESSAGE_CHARS = 200;

/** Returns a button that changes the queue, and then reloads it. It is undefined for a user who may not write to the queue. */
export type Perform = ((label: string, work: Work) => JSX.Element) | undefined;

interface JobRowsProps {
  readonly queue: QueueClient;
  readonly jobs: readonly JobReport[];
  readonly perform: Perform;
}

export function JobRows({ queue, jobs, perform }: JobRowsProps): JSX.Element {
  // A row's key includes the mod revision, so a job that has been written again gets a new row, without what the old row had loaded.
  return h(
    'ul',
    {},
    jobs.map((job) => h(JobRow, { key: `${job.id} ${job.pair.modRevision}`, queue, job, perform })),
  );
}

function JobRow({ queue, job, perform }: Omit<JobRowsProps, 'jobs'> & { readonly job: JobReport }): JSX.Element {
  const { id, state, failure } = job;
  const [value, setValue] = useState<JSX.Element | string>('');
  const [steps, setSteps] = useState<readonly string[]>([]);
  const [waitingFor, setWaitingFor] = useState<StoredStep>();
  // Only a job with steps has a `token`. While such a job is delayed, it may be waiting in a step, for a time or for a message.
  const readWait = async (): Promise<StoredStep | undefined> =>
    state === 'delayed' && job.token !== undefined ? (await queue.steps(job)).waitingFor : undefined;
  // If this fails, the row only lacks a fact. "Run now" reads it again.
  useEffect(() => void readWait().then(setWaitingFor, () => undefined), [state]);
  // A value can be large, so it is loaded only when the row is opened.
  const loadValue = (): void => {
    queue.get(job.pair.key).then(
      (pair) => setValue(pair ? h(BytesView, { value: fromBytes(pair.value), name: id }) : `The job is no longer ${state}.`),
      (error: unknown) => setValue(errorMessage(error)),
    );
    if (job.token !== undefined)
      void queue
        .steps(job)
        .then(stepLines, (error: unknown) => [errorMessage(error)])
        .then(setSteps);
  };
  const message = failure?.message ?? '';
  const isCut = message.length > MAX_MESSAGE_CHARS;
  // The opened row shows the stack trace, and also the whole message if that was cut and the stack trace lacks it.
  const details = [isCut && failure?.stack.includes(message) === false ? message : '', failure?.stack ?? ''].filter((text) => text !== '');
  const outcome = async (change: Promise<boolean>, result: string, obstacle = `is no longer ${state}`): Promise<string> => {
    if (await change) return `Job ${displayString(id)} ${result}.`;
    throw new Error(`Job ${displayString(id)} ${obstacle}. Nothing was changed.`);
  };
  const cancel: Work = async (run) => {
    const detail = 'It cannot be brought back, and whatever it has done so far stays done.';
    await run.ask({ title: `Delete job ${displayString(id)}?`, detail, agree: 'Delete the job' });
    return outcome(queue.cancel(id), 'was deleted');
  };
  const retry: Work = async (run) => {
    const detail = 'Its recorded failure is deleted, and the run cannot be undone.';
    await run.ask({ title: `Run job ${displayString(id)} again?`, detail, agree: 'Retry the job' });
    return outcome(queue.retry(id), 'will run again');
  };
  const runNow: Work = async (run) => {
    await run.ask(runNowQuestion(job, await readWait()));
    return outcome(queue.runNow(job), 'is due now', 'has moved on meanwhile');
  };
  const actions = (button: NonNullable<Perform>): (JSX.Element | false)[] => [
    state === 'dead' && button('Retry', retry),
    state === 'delayed' && button('Run now', runNow),
    button('Cancel job', cancel),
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
        h('code', {}, displayString(id)),
        h(
          'small',
          {},
          factsOf(job, waitingFor).map((fact) => h('span', {}, fact)),
        ),
        failure && h('div', { class: 'danger' }, displayString(message.slice(0, MAX_MESSAGE_CHARS)), isCut && '…'),
      ),
      h('div', {}, value),
      steps.length > 0 && h('pre', { 'aria-label': 'Steps' }, steps.join('\n')),
      details.map((text) => h('pre', {}, text.split('\n').map(displayString).join('\n'))),
    ),
    perform && h('div', { class: 'facts' }, actions(perform)),
  );
}

/** Quotes the names of the messages that would end a wait: the list of a `waitFor`, or else the name of the `receive` step. */
function awaitedMessages({ name, messages = [name] }: StoredStep): string {
  return messages.map((message) => `"${displayString(message)}"`).join(' or ');
}

function runNowQuestion({ id, dueMs = 0 }: JobReport, waitingFor: StoredStep | undefined): Question {
  const job = `job ${displayString(id)}`;
  const step = displayString(waitingFor?.name ?? '');
  // What becomes of a message that arrives after the timeout. After a `receive`, which has no `messages`, the queue normally refuses it.
  // After a `waitFor`, the queue stores it, and a later wait can take it.
  const lateFate = waitingFor?.messages === undefined ? 'refused' : 'left to a later wait';
  if (waitingFor?.kind === 'receive')
    return {
      title: `Run ${job} without its message ${awaitedMessages(waitingFor)}?`,
      detail: `The wait times out now, and the message is ${lateFate} if it comes later. This cannot be undone.`,
      agree: 'Time out the wait',
    };
  const skipped = waitingFor === undefined ? 'its delay' : `its sleep "${step}"`;
  return {
    title: `Run ${job} now?`,
    detail: `It skips ${skipped} until ${timeText(dueMs)}. This cannot be undone.`,
    agree: 'Run the job now',
  };
}

function stepLines({ finished, waitingFor }: TrailReport): string[] {
  const lines = finished.map(({ name, result, message, failure, isTimedOut }) => {
    // A step shows the first of these that it has: its failure, its timeout, the message that it received, or its result ("done" if none).
    const returned = message ?? utf8(result === undefined ? 'done' : JSON.stringify(result));
    const outcome = failure === undefined ? (isTimedOut ? utf8('timed out') : returned) : utf8(failure);
    return `${displayString(name)}: ${escapeBytes(outcome.subarray(0, MAX_MESSAGE_CHARS))}${outcome.length > MAX_MESSAGE_CHARS ? '…' : ''}`;
  });
  if (waitingFor === undefined) return lines.length === 0 ? ['No step has finished.'] : lines;
  const { name, kind, untilMs = 0 } = waitingFor;
  return [...lines, `${displayString(name)}: ${kind === 'sleep' ? 'sleeps' : 'waits for its message'} until ${timeText(untilMs)}`];
}

function factsOf({ state, group, priority, attempts, dueMs = 0, failure, token }: JobReport, waitingFor: StoredStep | undefined): string[] {
  const made = attempts === 0 ? 'No attempts' : attempts === 1 ? '1 attempt' : `${attempts} attempts`;
  const due = `Due since ${timeText(dueMs)} (${measureText(formatDuration(Math.max(0, Date.now() - dueMs)))})`;
  // A job with steps loses its recorded failure when it suspends itself, so one without a failure is not waiting for a retry.
  const next = token !== undefined && failure === undefined ? 'Continues at' : 'Next attempt at';
  const wait =
    waitingFor?.kind === 'receive'
      ? `Waits for the message ${awaitedMessages(waitingFor)} until`
      : waitingFor && `Sleeps in "${displayString(waitingFor.name)}" until`;
  const facts = {
    waiting: [made, due],
    delayed: [made, `${wait ?? next} ${timeText(dueMs)}`],
    running: [`Attempt ${attempts}`, due],
    // Release 0.1.0 records nothing about a death.
    dead: failure ? [made, `Died at ${timeText(failure.timeMs)}`] : ['No reason was recorded'],
  }[state];
  return [...(group === undefined ? [] : [`Group ${displayString(group)}`]), ...(priority === 0 ? [] : [`Priority ${priority}`]), ...facts];
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toLocaleString();
}
