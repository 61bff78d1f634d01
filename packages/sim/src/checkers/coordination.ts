// Checks locks, semaphores and job queues against the store's revision history:
//
// - A guarded write takes effect only while its writer holds the lock, slot or job.
// - A lock, slot or job is granted only to an application whose own key held it.
// - The queue keeps the guarantees that `queue.ts` lists.
//
// A guarded write is one that an application makes with the option `holding`. Its value is "PREFIX FENCE": the key or prefix of
// what the writer held, and its fencing token, which is the create revision of its key. `grantId` gives a grant the same form.
import { mvccpb } from '@distrokv/proto';
import { textOf } from '../api/calls.ts';
import { GUARDED, type CoordinationLog, LOCK, grantId } from '../api/coordination-log.ts';
import { Violation } from '../violation.ts';
import { checkExactlyOnce } from './exactly-once.ts';
import { QueueChecker } from './queue.ts';

type Events = readonly mvccpb.Event[];

/** Walks through the revisions in order, and compares them with what the applications have reported in `log`. */
export function checkCoordination(log: CoordinationLog, events: ReadonlyMap<number, Events>, lastRevision: number): void {
  checkExactlyOnce(log, events.values());
  /** The create revision of each existing key. */
  const live = new Map<string, number>();
  const queue = new QueueChecker(log);
  const holders = new Holders();
  for (let revision = 1; revision <= lastRevision; revision++) {
    const changes = (events.get(revision) ?? []).flatMap(({ type, kv }) =>
      kv ? [{ isPut: type === mvccpb.EventType.PUT, kv, key: textOf(kv.key) }] : [],
    );
    // A guarded write is judged by the keys that existed before its revision.
    for (const { isPut, kv, key } of changes) if (isPut && key.startsWith(GUARDED)) checkGuardedWrite(live, textOf(kv.value), revision);
    queue.apply(changes, revision);
    for (const { isPut, kv, key } of changes) {
      if (isPut) live.set(key, kv.createRevision);
      else live.delete(key);
      holders.apply(key, isPut ? kv : undefined);
    }
    holders.endRevision();
  }
  holders.check(log);
  queue.end();
}

/**
 * Records every key that ever conferred ownership: each slot key and job claim, and the oldest key in the lock's wait
 * queue.
 */
class Holders {
  /** The lease of each such key, by "prefix fence". */
  readonly #leases = new Map<string, bigint>();
  /** The lock's waiters, in order of creation. */
  readonly #lockQueue = new Map<string, mvccpb.KeyValue>();

  /** `kv` is undefined for a deletion. */
  apply(key: string, kv: mvccpb.KeyValue | undefined): void {
    if (!key.startsWith(`${LOCK}/`)) {
      if (kv?.version === 1) this.#leases.set(grantId(key, kv.createRevision), kv.lease);
    } else if (kv) this.#lockQueue.set(key, kv);
    else this.#lockQueue.delete(key);
  }

  /** A revision is atomic: a key that it deletes together with its predecessors never held the lock. */
  endRevision(): void {
    const [first] = this.#lockQueue.values();
    if (first) this.#leases.set(grantId(`${LOCK}/`, first.createRevision), first.lease);
  }

  check({ granted, leaseOwners }: CoordinationLog): void {
    for (const [grant, application] of granted) {
      const lease = this.#leases.get(grant);
      if (lease === undefined || leaseOwners.get(lease) !== application)
        throw new Violation('held', `${grant} was granted to ${application}, which did not hold it at any revision`);
    }
  }
}

/**
 * Checks a guarded write's fencing token. The owner is the key with the lowest create revision under the prefix: the
 * head of a wait queue, or the only key of a slot or job.
 */
function checkGuardedWrite(live: ReadonlyMap<string, number>, value: string, revision: number): void {
  const [prefix = '', fence = ''] = value.split(' ');
  const holders = [...live]
    .filter(([key]) => (prefix.endsWith('/') ? key.startsWith(prefix) : key === prefix))
    .map(([, created]) => created);
  const holder = Math.min(...holders);
  if (holder !== Number(fence))
    throw new Violation(
      'held',
      `a write guarded by ${prefix} with fencing token ${fence} took effect at revision ${revision}, when the owner's token was ${holder}`,
    );
}
