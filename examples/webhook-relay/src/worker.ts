// Delivers the events, and records how each has ended.
import { type Duration, type Job, PermanentError } from 'distrokv';
import { type Config, isAllowed } from './config.ts';
import type { Data, EventKey } from './data.ts';
import type { Metrics } from './metrics.ts';
import { signedHeaders } from './secrets.ts';

/** How long an event is kept after it has ended, and so how long its duplicates are recognized. */
const KEEP = '30d';
const MAX_DELAY_MS = 3_600_000;
/** The failures that a customer may read. Any other, such as one of the store, can name internal addresses. */
const PUBLIC_MESSAGE = /^the (receiver (did not respond|responded with \d+)|url is (disabled|no longer allowed))$/;

/** A failed attempt that is worth another. */
class ReceiverError extends Error {
  override readonly name = 'ReceiverError';
  /** How long the receiver has asked the relay to wait. */
  readonly waitMs: number;

  constructor(message: string, { cause, retryAfter }: { cause?: unknown; retryAfter?: string | null }) {
    super(message, { cause });
    // The header Retry-After holds seconds or a date.
    this.waitMs = (/^\d+$/.test(retryAfter ?? '') ? Number(retryAfter) * 1000 : Date.parse(retryAfter ?? '') - Date.now()) || 0;
  }
}

/** The random part keeps the events that have failed together from being retried together. */
function backoff(attempt: number, error: unknown): Duration {
  const delayMs = Math.min(1000 * 4 ** (attempt - 1), MAX_DELAY_MS) * (1 - Math.random() / 5);
  const askedMs = error instanceof ReceiverError ? Math.min(error.waitMs, MAX_DELAY_MS) : 0;
  return `${Math.ceil(Math.max(delayMs, askedMs))}ms`;
}

export function startWorker({ customers, events, deliveries }: Data, config: Config, metrics: Metrics, stopping: AbortSignal): void {
  async function deliver(key: EventKey, job: Job): Promise<void> {
    const [customer, event] = await Promise.all([customers.get(key[0]), events.get(key)]);
    if (event?.status !== 'pending' || event.jobId !== job.id) return; // A job can run again after it has done its work.
    if (customer === undefined) throw new PermanentError('the customer no longer exists');
    if (!isAllowed(config, customer.url)) throw new PermanentError('the url is no longer allowed');
    if (customer.isDisabled) throw new PermanentError('the url is disabled');

    const response = await fetch(customer.url, {
      method: 'POST',
      // Two customers can have the same receiver, so the ID of a message includes the customer's.
      headers: { 'content-type': 'application/json', ...signedHeaders(customer, key.join(':'), event.body) },
      body: event.body,
      redirect: 'manual', // A redirect could lead to an origin that is not allowed.
      signal: job.signal,
    }).catch((error: Error) => Promise.reject(new ReceiverError('the receiver did not respond', { cause: error.cause ?? error })));
    await response.body?.cancel();
    if (response.status === 410) {
      await customers.transaction(async (tx) => {
        const current = await tx.get(key[0]);
        if (current?.url === customer.url) tx.set(key[0], { ...current, isDisabled: true });
      });
      throw new PermanentError('the receiver responded with 410');
    }
    if (!response.ok)
      throw new ReceiverError(`the receiver responded with ${response.status}`, { retryAfter: response.headers.get('retry-after') });

    // With `holding`, the write is refused if the job has timed out, or has passed to another worker.
    await events.set(key, { ...event, status: 'delivered' }, { holding: job, ttl: KEEP });
    metrics.attempts.inc({ outcome: 'delivered' });
  }

  // If the worker cannot go on, its promise `ended` rejects, and Node ends the process.
  deliveries.work(deliver, {
    concurrency: 32,
    attempts: config.ATTEMPTS,
    backoff,
    timeout: `${config.TIMEOUT_SECONDS}s`,
    ttl: '10s',
    signal: stopping,
    onFailure({ job, error, isDead }) {
      const cause = error instanceof Error && error.cause instanceof Error ? ` (${error.cause.message})` : '';
      console.warn(`attempt ${job.attempt} of job ${job.id} failed: ${String(error)}${cause}`);
      metrics.attempts.inc({ outcome: isDead ? 'failed' : 'retried' });
    },
    // This is committed together with the job's death, so no crash can leave the event pending.
    async onDead(tx, { id, value: key, error: { message } }) {
      if (key === undefined) return;
      const event = await tx.in(events).get(key);
      const error = PUBLIC_MESSAGE.test(message) ? message : 'the attempt did not finish';
      if (event?.status === 'pending' && event.jobId === id) tx.in(events).set(key, { ...event, status: 'failed', error }, { ttl: KEEP });
    },
    keepDead: '1d',
  });
}
