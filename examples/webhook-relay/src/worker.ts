// Delivers the events, and records how each has ended.
import { createHmac } from 'node:crypto';
import { type Job, PermanentError } from 'distrokv';
import { type Config, isAllowed } from './config.ts';
import type { Data, EventKey } from './data.ts';
import type { Metrics } from './metrics.ts';

/** How long an event is kept after it has ended, and so how long its duplicates are recognized. */
const KEEP = '30d';

export function startWorker({ customers, events, deliveries }: Data, config: Config, metrics: Metrics, stopping: AbortSignal): void {
  async function deliver(key: EventKey, job: Job): Promise<void> {
    const [customer, event] = await Promise.all([customers.get(key[0]), events.get(key)]);
    if (event?.status !== 'pending' || event.jobId !== job.id) return; // A job can run again after it has done its work.
    if (customer === undefined) throw new PermanentError('the customer no longer exists');
    if (!isAllowed(config, customer.url)) throw new PermanentError('the url is no longer allowed');

    const timestamp = String(Math.floor(Date.now() / 1000));
    const signature = createHmac('sha256', customer.secret).update(`${key[1]}.${timestamp}.${event.body}`).digest('hex');
    const response = await fetch(customer.url, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'relay-customer': key[0],
        'relay-id': key[1],
        'relay-timestamp': timestamp,
        'relay-signature': signature,
      },
      body: event.body,
      redirect: 'manual', // A redirect could lead to an origin that is not allowed.
      signal: job.signal,
    }).catch((error: Error) => Promise.reject(error.cause instanceof Error ? error.cause : error)); // Its own message is "fetch failed".
    await response.body?.cancel();
    if (response.status === 410) throw new PermanentError('the receiver responded with 410');
    if (!response.ok) throw new Error(`the receiver responded with ${response.status}`);

    // With `holding`, the write is refused if the job has timed out, or has passed to another worker.
    await events.set(key, { ...event, status: 'delivered' }, { holding: job, ttl: KEEP });
    metrics.attempts.inc({ outcome: 'delivered' });
  }

  /** Moves the failure of a dead job to its event, and removes the job. Repeating this does no harm. */
  async function markFailed(jobId: string): Promise<void> {
    const error = (await deliveries.get(jobId))?.error?.message;
    const isDead = await events.transaction(async (tx) => {
      const key = await tx.in(deliveries.dead).get(jobId);
      if (key === undefined) return false;
      const event = await tx.get(key);
      if (event?.status === 'pending' && event.jobId === jobId) tx.set(key, { ...event, status: 'failed', error }, { ttl: KEEP });
      return true;
    });
    if (isDead) await deliveries.cancel(jobId);
  }

  /** A crash can skip `onFailure`, but the job then stays among the dead ones. */
  async function sweep(): Promise<void> {
    for await (const jobId of deliveries.dead.keys()) {
      if (stopping.aborted) return;
      await markFailed(jobId).catch(console.error);
    }
  }

  // If the worker cannot go on, its promise `ended` rejects, and Node ends the process.
  deliveries.work(deliver, {
    concurrency: 32,
    attempts: config.ATTEMPTS,
    backoff: (attempt) => `${Math.min(4 ** (attempt - 1), 3600)}s`,
    timeout: `${config.TIMEOUT_SECONDS}s`,
    ttl: '10s',
    signal: stopping,
    async onFailure({ job, isDead }) {
      metrics.attempts.inc({ outcome: isDead ? 'failed' : 'retried' });
      if (isDead) await markFailed(job.id);
    },
  });

  void sweep().catch(console.error);
  const timer = setInterval(() => void sweep().catch(console.error), 60_000);
  stopping.addEventListener('abort', () => clearInterval(timer));
}
