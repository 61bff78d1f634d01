// Sends the transactions that are submitted in one event-loop iteration as nested transactions of a single request.
// Each keeps its own comparisons, so they succeed or fail independently, but they share a round trip and a log entry.
import { ClientError, type etcdserverpb, isRefusal } from '@distrokv/client';
import { isTransient } from '../../requests/retry.ts';
import { nestedTxn } from '../../requests/txn-builders.ts';
import type { Session } from '../../session/session.ts';

/** The default `--max-txn-ops` is 128, and a nested transaction may use only what its parent leaves. */
const MAX_BATCH = 100;

export interface TxnResult {
  readonly succeeded: boolean;
  readonly responses: readonly etcdserverpb.ResponseOp[];
  /** The revision of the request, and so of its writes. */
  readonly revision: number;
}

interface Submitted {
  readonly op: etcdserverpb.RequestOp;
  readonly hasPut: boolean;
  readonly result: PromiseWithResolvers<TxnResult>;
}

export class TxnBatcher {
  readonly #session: Session;
  #submitted: Submitted[] = [];
  /** Lowered if the server turns out to allow fewer operations. */
  #maxBatch = MAX_BATCH;

  constructor(session: Session) {
    this.#session = session;
  }

  /**
   * Rejects like `Client.txn`. The transaction must be idempotent, and no two that are in flight may write the same key.
   */
  submit(txn: Partial<etcdserverpb.TxnRequest>): Promise<TxnResult> {
    const result = Promise.withResolvers<TxnResult>();
    const hasPut = txn.success?.some(({ request }) => request?.case === 'requestPut') === true;
    if (this.#submitted.push({ op: nestedTxn(txn), hasPut, result }) === 1) this.#session.env.timers.defer(() => this.#flush());
    return result.promise;
  }

  #flush(): void {
    const all = this.#submitted;
    this.#submitted = [];
    for (let i = 0; i < all.length; i += this.#maxBatch) void this.#send(all.slice(i, i + this.#maxBatch));
  }

  async #send(batch: readonly Submitted[]): Promise<void> {
    try {
      const { header, responses } = await this.#session.client.txn({ success: batch.map(({ op }) => op) });
      for (const [i, { result }] of batch.entries()) {
        const response = responses[i]?.response;
        if (response?.case !== 'responseTxn') result.reject(new ClientError('refused', 'the server did not run a nested transaction'));
        else result.resolve({ succeeded: response.value.succeeded, responses: response.value.responses, revision: header?.revision ?? 0 });
      }
    } catch (error) {
      if (batch.length === 1 || !dependsOnContents(error)) return this.#reject(batch, error);
      // Halving isolates the transaction that the server rejects, or reaches a size that it accepts.
      const half = Math.ceil(batch.length / 2);
      if (isRefusal(error, 'too-many-operations')) this.#maxBatch = Math.min(this.#maxBatch, half);
      await Promise.all([this.#send(batch.slice(0, half)), this.#send(batch.slice(half))]);
    }
  }

  /** A full store still accepts the transactions that only delete, so those are sent again without the others. */
  async #reject(batch: readonly Submitted[], error: unknown): Promise<void> {
    const isFull = error instanceof ClientError && error.status === 'resource-exhausted' && batch.some(({ hasPut }) => hasPut);
    const deletes = isFull ? batch.filter(({ hasPut }) => !hasPut) : [];
    for (const { result, hasPut } of batch) if (hasPut || !isFull) result.reject(error);
    if (deletes.length > 0) await this.#send(deletes);
  }
}

/** Whether a different batch may succeed where repeating this one would not. */
function dependsOnContents(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'refused' && !isTransient(error);
}
