// Sends lease renewals. Renewals that fall due together share one stream. A connection allows only a limited number of
// streams, so with one stream each, thousands of leases would queue for them whenever the server's disk is slow.
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { sleep } from './sleep.ts';
import type { Pool } from './pool.ts';

/** The longest time that a renewal waits for others to join its batch. */
const BATCH_WINDOW_MS = 20;

interface Renewal extends PromiseWithResolvers<number> {
  readonly id: bigint;
}

interface Batch {
  readonly renewals: Renewal[];
  timeoutMs: number;
}

/**
 * The open batches of each pool, bucketed by log2 of the timeout, so that a lease about to expire does not shorten the
 * timeout of the others.
 */
const openBatches = new WeakMap<Pool, Map<number, Batch>>();

/**
 * Resolves with the new TTL in seconds, or 0 if there is no such lease. Rejects with ClientError if no member responds.
 */
export function renewOnce(pool: Pool, id: bigint, timeoutMs: number): Promise<number> {
  const renewal = { id, ...Promise.withResolvers<number>() };
  void sendBatch(pool, { renewals: [renewal], timeoutMs });
  return renewal.promise;
}

/** Like `renewOnce`, together with other leases. Settles within one and a half times `timeoutMs`. */
export function renewInBatch(pool: Pool, id: bigint, timeoutMs: number): Promise<number> {
  const batches = openBatches.get(pool) ?? new Map<number, Batch>();
  openBatches.set(pool, batches);
  const key = Math.floor(Math.log2(timeoutMs));
  const batch = batches.get(key) ?? { renewals: [], timeoutMs };
  const renewal = { id, ...Promise.withResolvers<number>() };
  batch.timeoutMs = Math.min(batch.timeoutMs, timeoutMs);
  if (batch.renewals.push(renewal) === 1) {
    batches.set(key, batch);
    void sleep(pool.timers, Math.min(BATCH_WINDOW_MS, timeoutMs / 4), pool.closed).then(() => {
      batches.delete(key);
      return sendBatch(pool, batch);
    });
  }
  return renewal.promise;
}

/** Settles every renewal. A retry on another member repeats only those that have no response yet. */
async function sendBatch(pool: Pool, { renewals, timeoutMs }: Batch): Promise<void> {
  let completed = 0;
  const send = async (channel: Channel, options: CallOptions): Promise<void> => {
    const stream = channel.stream(pb.Lease.methods.leaseKeepAlive, options);
    const sent = renewals.slice(completed);
    for (const { id } of sent) stream.send({ id });
    // The server ends a half-closed stream once it has responded. Cancelling instead would send a RST_STREAM each time.
    stream.finish();
    let count = 0;
    // Responses come in the order of the requests.
    for await (const { ttl } of stream.responses) {
      sent[count++]?.resolve(ttl);
      completed = Math.max(completed, renewals.length - sent.length + count);
      if (count === sent.length) return;
    }
    throw new GrpcError('unavailable', 'the server closed the lease keep-alive stream');
  };
  try {
    await pool.send(send, 'read', { timeoutMs });
  } catch (error) {
    for (const renewal of renewals.slice(completed)) renewal.reject(error);
  }
}
