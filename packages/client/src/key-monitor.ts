// Detects that the key behind a lock, a semaphore slot or a job claim was deleted. Renewing the lease does not reveal
// that: a lease outlives its keys.
//
// The monitor polls. A watch per key would occupy one of the connection's limited streams for each lock and add two
// requests to every short job. Polling costs one read per second and batch of keys, and needs no recovery after a
// reconnect or a history compaction.
import type { Timer } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { isRefusal } from './errors.ts';
import type { Pool } from './pool.ts';

const POLL_INTERVAL_MS = 1000;
/** The default of the server's `--max-txn-ops`. */
const MAX_BATCH_KEYS = 128;

interface Monitored {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly onDeleted: () => void;
}

/** One per client. It has at most one request in flight, and no timer while it has no keys. */
export class KeyMonitor {
  readonly #pool: Pool;
  readonly #keys = new Set<Monitored>();
  #batchKeys = MAX_BATCH_KEYS;
  /** Set from the moment a poll is scheduled until it has finished. */
  #timer: Timer | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
    pool.closed.addEventListener('abort', () => this.#timer?.cancel());
  }

  /** See `Client.monitorKey`. */
  add(key: Uint8Array, createRevision: number, onDeleted: () => void): Disposable {
    const monitored = { key, createRevision, onDeleted };
    this.#keys.add(monitored);
    this.#schedule();
    return { [Symbol.dispose]: () => void this.#keys.delete(monitored) };
  }

  #schedule(): void {
    if (this.#keys.size === 0 || this.#pool.isClosed) return;
    this.#timer ??= this.#pool.timers.after(POLL_INTERVAL_MS, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const pending = [...this.#keys];
    try {
      while (pending.length > 0) await this.#check(pending.splice(0, this.#batchKeys));
    } finally {
      this.#timer = undefined;
      this.#schedule();
    }
  }

  async #check(batch: readonly Monitored[]): Promise<void> {
    // Ranges, not compares: etcd serves a transaction without ranges from a member's possibly stale state.
    const success = batch.map(({ key }): pb.RequestOp => {
      return { request: { case: 'requestRange', value: pb.RangeRequest.create({ key, keysOnly: true }) } };
    });
    let responses: readonly pb.ResponseOp[];
    try {
      ({ responses } = await this.#pool.call(pb.KV.methods.txn, { compare: [], success, failure: [] }, 'read'));
    } catch (error) {
      // A failed read says nothing about the keys, and the next poll repeats it. An outage that lasts ends the lease.
      if (isRefusal(error, 'too-many-operations')) this.#batchKeys = Math.ceil(batch.length / 2);
      return;
    }
    for (const [i, monitored] of batch.entries()) {
      const response = responses[i]?.response;
      if (response?.case !== 'responseRange' || response.value.kvs[0]?.createRevision === monitored.createRevision) continue;
      // The owner may have stopped monitoring, and deleted the key itself, while the read was in flight.
      if (this.#keys.delete(monitored)) monitored.onDeleted();
    }
  }
}
