// The sweep that expires leases on time, where the lease clock alone is up to 1.5 seconds late.
//
// The leader knows when it applied each grant and renewal, and proposes a `lease-end` once a TTL has passed. A renewal
// that wins the race keeps its lease (`mvcc/src/leases/leases.ts`). The lease clock expires every lease that this sweep
// misses, such as one that was last renewed under a previous leader.
import { Heap, type HeapItem } from '@distrokv/base';
import { LEASES_PER_TICK, type Lease, MAX_TICK_MS } from '@distrokv/mvcc';
import { type Sweep, type SweepContext, isLeading } from './sweeper.ts';

/** The delay before a due lease is checked again, in case its expiry was not proposed or not applied. */
const RETRY_MS = 1000;

interface TrackedLease extends Lease, HeapItem {
  /** When the TTL runs out, on this member's monotonic clock. */
  dueMs: number;
  /** The heap's sort key. It may be earlier than `dueMs`, because a renewal does not update the heap. */
  heapKeyMs: number;
}

/** Calls `onEarlier` when a new lease is due before all others. */
export function leaseDeadlines(context: SweepContext, onEarlier: () => void): Sweep {
  const { env, replica, store } = context;
  const tracked = new Map<bigint, TrackedLease>();
  const heap = new Heap<TrackedLease>((a, b) => a.heapKeyMs - b.heapKeyMs);

  function forget(item: TrackedLease | undefined): void {
    if (item !== undefined && tracked.delete(item.id)) heap.remove(item);
  }

  store.leases.onChange((id, lease) => {
    const existing = tracked.get(id);
    if (lease === undefined || !isLeading(context)) return forget(existing);
    const { ttl, endsMs } = lease;
    const dueMs = env.clock.monotonicMs() + ttl * 1000;
    if (existing !== undefined) return void Object.assign(existing, { ttl, endsMs, dueMs });
    const item = { id, ttl, endsMs, dueMs, heapKeyMs: dueMs, heapIndex: 0 };
    tracked.set(id, item);
    heap.add(item);
    if (heap.first === item) onEarlier();
  });

  function canEnd({ ttl, endsMs }: Lease): boolean {
    // A concurrent renewal cancels the expiry by changing `endsMs`. It changes nothing unless the lease clock has advanced since the
    // previous renewal, so the lease is not ended before that.
    return replica.canPropose('lease-end') && store.state.leaseClockMs + MAX_TICK_MS + ttl * 1000 > endsMs;
  }

  return {
    delayMs: () => (heap.first?.heapKeyMs ?? Infinity) - env.clock.monotonicMs(),
    wake(isLeader) {
      if (!isLeader) for (const item of tracked.values()) forget(item);
      return isLeader;
    },
    async batch() {
      const leases: Lease[] = [];
      const nowMs = env.clock.monotonicMs();
      for (let { first } = heap; first !== undefined && first.heapKeyMs <= nowMs && leases.length < LEASES_PER_TICK; first = heap.first) {
        const isDue = first.dueMs <= nowMs;
        if (isDue && canEnd(first)) leases.push({ id: first.id, ttl: first.ttl, endsMs: first.endsMs });
        first.heapKeyMs = isDue ? nowMs + RETRY_MS : first.dueMs;
        heap.update(first);
      }
      if (leases.length > 0) await replica.propose({ kind: 'lease-end', request: { leases } });
      return leases.length === 0;
    },
  };
}
