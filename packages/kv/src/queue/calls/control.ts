// The calls that change the state of jobs from outside their workers. `cancel`, `retry` and `runNow` read the job and then write
// by compare-and-swap, again if a worker has moved the job in between.
import { EMPTY, messageOf } from '@distrokv/base';
import { type QueueKeys, type QueueWriter, hastenJob, removeJob, requeueDeadJob } from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { KvError } from '../../errors/errors.ts';
import type { Session } from '../../session/session.ts';
import { findJob, readerOf } from '../common/find-job.ts';
import { applyPlan, isTooLargeError, planOf } from '../common/requests.ts';

export async function setPaused(session: Session, { paused }: QueueKeys, isPaused: boolean, options: Call): Promise<void> {
  const { client } = session;
  const send = (call: Call): Promise<unknown> =>
    session.write<unknown>(call, (signal) => (isPaused ? client.put(paused, EMPTY, signal) : client.delete(paused, signal)));
  await session.order.pipeline(paused, options, send);
}

export function cancelJob(session: Session, keys: QueueKeys, id: string, options: Call): Promise<boolean> {
  return session.order.write(keys.of('job', id), options, (call) =>
    removeJob(keys, writerOf(session, call), () => findJob(session, keys, id, call)).catch((error: unknown) => {
      // Only the key that holds a group takes space. Cancelling without it could start the next job beside this one.
      if (!(error instanceof KvError && error.reason === 'no-space')) throw error;
      const message = `job ${id} of queue ${keys.name} is running in a group, so cancelling it needs space; free some, or first end its worker with close({ timeout }): ${error.message}`;
      throw new KvError(error.code, message, { cause: error, reason: error.reason, maybeApplied: error.maybeApplied });
    }),
  );
}

export function retryJob(session: Session, keys: QueueKeys, id: string, options: Call): Promise<boolean> {
  return session.order.write(keys.of('job', id), options, (call) =>
    retry(session, keys, id, call).catch((error: unknown) => {
      if (!isTooLargeError(error)) throw error;
      const message = `job ${id} of queue ${keys.name} stays dead; cancel it, or retry it with a higher limit: ${messageOf(error)}`;
      throw new KvError('too-large', message, { cause: error, reason: (error as KvError).reason });
    }),
  );
}

async function retry(session: Session, keys: QueueKeys, id: string, options: Call): Promise<boolean> {
  for (;;) {
    const { dead, reason, withSteps } = await findJob(session, keys, id, options);
    if (dead === undefined) return false;
    if (await requeueDeadJob(keys, writerOf(session, options), { id, dead, reason, withSteps }, session.env.clock.wallMs())) return true;
  }
}

export function runJobNow(session: Session, keys: QueueKeys, id: string, options: Call): Promise<boolean> {
  const nowMs = (): number => session.env.clock.wallMs();
  return session.order.write(keys.of('job', id), options, (call) =>
    hastenJob(keys, readerOf(session, call), writerOf(session, call), () => findJob(session, keys, id, call), nowMs),
  );
}

function writerOf(session: Session, options: Call): QueueWriter {
  return { swap: (swap) => applyPlan(session, planOf(swap), options) };
}
