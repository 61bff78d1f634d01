// The groups that wait for the handler of a cancelled job to end.
//
// The transaction that cancels a running job also offers the next one of its group. It therefore puts `stopping/<group>` on the
// lease of the job's worker, and no worker takes a job of that group until this one has deleted the key or lost its lease.
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import type { mvccpb } from '@distrokv/proto';
import type { QueueKeys } from '@distrokv/queue-store';
import { hasValue, remove } from '../../requests/txn-builders.ts';
import type { Session } from '../../session/session.ts';
import { retryOnLease } from '../common/requests.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';

export class GroupHolds {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #batcher: TxnBatcher;
  readonly #stopping: AbortSignal;
  /** The lease and the fence of each cancelled claim, by group. */
  readonly #stored = new Map<string, { readonly lease: bigint; readonly fence: number }>();
  /** The groups in which this worker runs a job that is gone. */
  readonly #local = new Set<string>();

  constructor(session: Session, keys: QueueKeys, batcher: TxnBatcher, stopping: AbortSignal) {
    this.#session = session;
    this.#keys = keys;
    this.#batcher = batcher;
    this.#stopping = stopping;
  }

  has(group: string): boolean {
    return this.#stored.has(group) || this.#local.has(group);
  }

  reset(pairs: readonly mvccpb.KeyValue[]): void {
    this.#stored.clear();
    for (const pair of pairs) this.apply(pair, true);
  }

  /** Applies a watch event. It ignores keys outside `stopping/`, and copies without a lease, which nobody would delete. */
  apply({ key, value, lease }: mvccpb.KeyValue, isPut: boolean): void {
    const group = this.#keys.idIn('stopping', key);
    if (group === undefined) return;
    if (isPut && lease !== 0n) this.#stored.set(group, { lease, fence: Number(fromUtf8(value)) });
    else this.#stored.delete(group);
  }

  /** Holds a group until a handler of this worker has ended. */
  async holdUntil(group: string, ended: Promise<void>): Promise<void> {
    this.#local.add(group);
    await ended;
    this.#local.delete(group);
  }

  /** Deletes the keys on `lease` for which no handler runs. A claim can be cancelled before its worker has learned of it. */
  releaseIdle(lease: Lease): Promise<void>[] {
    const idle = [...this.#stored].filter(([group, hold]) => hold.lease === lease.id && !this.#local.has(group));
    return idle.map(([group, { fence }]) => this.release(group, fence, lease));
  }

  /** Deletes the key that the cancellation of this claim has put, if there is one. */
  async release(group: string, fence: number, lease: Lease): Promise<void> {
    if (this.#stored.get(group)?.fence === fence) this.#stored.delete(group);
    const key = this.#keys.of('stopping', group);
    const isOfClaim = hasValue(key, utf8(`${fence}`));
    await retryOnLease(this.#session, lease, this.#stopping, () => this.#batcher.submit({ compare: [isOfClaim], success: [remove(key)] }));
  }
}
