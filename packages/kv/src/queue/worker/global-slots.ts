// Limits the number of running jobs across all workers of a queue. A worker holds one of the keys `slot/0` to
// `slot/<limit - 1>` from before it claims a job until after it has acknowledged it. Slots are on the same lease as
// claims, so a crash frees both together. Unlike a semaphore, this needs no lease per job and has no waiters to clean up.
import { EMPTY } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import type { mvccpb } from '@distrokv/proto';
import type { QueueKeys } from '@distrokv/queue-store';
import { firstKeyValue, get, isAbsent, isCreatedAt, put, remove } from '../../requests/txn-builders.ts';
import type { Session } from '../../session/session.ts';
import { retryOnLease } from '../common/requests.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';

/** A worker scans all slots to find a free one. */
export const MAX_GLOBAL_CONCURRENCY = 1000;

export class GlobalSlots {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #batcher: TxnBatcher;
  readonly #stopping: AbortSignal;
  readonly #names: readonly string[];
  /** The lease of each held slot, according to the worker's watch. */
  readonly #holders = new Map<string, bigint>();
  /** The slots that this worker is acquiring, holding or releasing. */
  readonly #reserved = new Set<string>();

  constructor(session: Session, keys: QueueKeys, batcher: TxnBatcher, stopping: AbortSignal, limit: number) {
    this.#session = session;
    this.#keys = keys;
    this.#batcher = batcher;
    this.#stopping = stopping;
    this.#names = Array.from({ length: limit }, (_, i) => String(i));
  }

  reset(pairs: readonly mvccpb.KeyValue[]): void {
    this.#holders.clear();
    for (const pair of pairs) this.apply(pair, true);
  }

  /** Applies a watch event. It ignores keys outside `slot/`. */
  apply({ key, lease }: mvccpb.KeyValue, isPut: boolean): void {
    const name = this.#keys.idIn('slot', key);
    if (name === undefined) return;
    if (isPut) this.#holders.set(name, lease);
    else this.#holders.delete(name);
  }

  /** The slots that appear to be free, starting at a random one so that workers rarely collide. */
  free({ id }: Lease): string[] {
    const free = this.#names.filter((name) => !this.#reserved.has(name) && (this.#holders.get(name) ?? id) === id);
    return free.length < 2 ? free : [...free.splice(this.#session.env.random.below(free.length)), ...free];
  }

  /** Resolves to a function that releases the slot, or to undefined if another worker holds it or the lease has ended. */
  async acquire(name: string, lease: Lease): Promise<(() => Promise<void>) | undefined> {
    const key = this.#keys.of('slot', name);
    this.#reserved.add(name);
    const result = await retryOnLease(this.#session, lease, this.#stopping, () =>
      this.#batcher.submit({ compare: [isAbsent(key)], success: [put(key, EMPTY, lease.id)], failure: [get(key)] }),
    );
    if (result?.succeeded === true) return () => this.#release(name, lease, result.revision);
    // A slot on this worker's lease comes from a request whose response was lost.
    const [holder] = result?.responses.map(firstKeyValue) ?? [];
    if (holder?.lease === lease.id) return () => this.#release(name, lease, holder.createRevision);
    this.#reserved.delete(name);
    return undefined;
  }

  async #release(name: string, lease: Lease, fence: number): Promise<void> {
    const key = this.#keys.of('slot', name);
    const txn = { compare: [isCreatedAt(key, fence)], success: [remove(key)] };
    await retryOnLease(this.#session, lease, this.#stopping, () => this.#batcher.submit(txn));
    this.#reserved.delete(name);
  }
}
