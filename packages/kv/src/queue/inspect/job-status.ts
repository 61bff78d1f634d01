// Turns what the store holds about a job into the public `JobStatus`.
import { type Failure, type JobReport, type Trail, type TrailReport, reportTrail } from '@distrokv/queue-store';
import { decodeBorrowed } from '../../codecs/codec.ts';
import { dateAt } from '../../arguments/date.ts';
import { codecOfMessage } from '../calls/messages.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { resultOf } from '../common/step-result.ts';
import type { FinishedStep, JobStatus } from '../../api/queue.ts';

export interface JobFacts extends Omit<JobReport, 'pair' | 'failure' | 'token'> {
  readonly pair: { readonly value: Uint8Array };
  readonly failure: Omit<Failure, 'lane'> | undefined;
}

export function statusFrom<T, R>(queue: QueueConfig<T, R>, job: JobFacts, trail?: Trail): JobStatus<T> {
  const { id, group, state, pair, priority, dueMs, attempts, progress, failure } = job;
  const { finished, waitingFor: pending } = trail ? reportTrail(trail, job) : {};
  return {
    id,
    ...(group !== undefined && { group }),
    state,
    value: orUndefined(() => decodeBorrowed(queue.values, pair.value)),
    priority,
    due: dueMs === undefined ? undefined : dateAt(dueMs),
    attempts,
    progress,
    error: failure && { message: failure.message, stack: failure.stack, time: dateAt(failure.timeMs) },
    ...(finished && { steps: finished.map((step) => finishedStep(queue, step)) }),
    ...(pending && {
      waitingFor: {
        name: pending.name,
        kind: pending.kind === 'sleep' ? 'sleep' : 'receive',
        until: dateAt(pending.untilMs ?? 0),
        ...(pending.messages && { messages: pending.messages }),
      },
    }),
  };
}

function finishedStep<T, R>(queue: QueueConfig<T, R>, step: TrailReport['finished'][number]): FinishedStep {
  const { name, kind, timeMs, message, taken, failure, isTimedOut } = step;
  const value = message ? orUndefined(() => decodeBorrowed(codecOfMessage(queue, taken?.name ?? name), message)) : resultOf(step);
  return {
    name,
    kind,
    time: dateAt(timeMs),
    result: taken ? { name: taken.name, value } : value,
    ...(failure !== undefined && { error: failure }),
    ...(isTimedOut && { timedOut: true }),
  };
}

/** A job often dies because a value cannot be decoded, and it must still be possible to see that. */
function orUndefined<A>(decode: () => A): A | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}
