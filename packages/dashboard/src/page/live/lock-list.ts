// Lists locks with their holders, remaining lease TTLs and waiters.
import { formatNumber, type Measure } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { formatRevisionAge } from '../revision-age.ts';
import type { Connection, ClusterState } from '../connection.ts';
import { StoreClient } from '../keys/store-client.ts';
import { displayName } from '../bytes/names.ts';
import { Figure } from '../text.ts';
import { prefixRange } from './watch-prefix.ts';
import { hexLease, type Lock, type LockIndex } from './locks.ts';
import { usePolling } from './visibility.ts';

const KEYS_PER_POLL = 5_000;
const MAX_LISTED_LOCKS = 20;

interface LockScan {
  readonly locks: readonly (Lock & { readonly secondsLeft: number })[];
  readonly omitted: number;
  readonly isComplete: boolean;
}

interface LockListProps {
  readonly connection: Connection;
  readonly state: ClusterState;
  readonly prefix: string;
  readonly index: LockIndex;
}

export function LockList({ connection, state, prefix, index }: LockListProps): JSX.Element | null {
  // Errors are not shown here. They also affect the watch, which reports them.
  const scan = usePolling(() => scanLocks(connection, prefix, index), [connection, index]);
  if (scan === undefined) return null;
  return h(
    'section',
    { 'aria-label': 'Locks' },
    h('div', { class: 'row top' }, h('h2', {}, 'Locks'), h('p', {}, describeScan(scan)), h('small', {}, 'TTL')),
    scan.locks.map(({ name, holder, waiting, next, secondsLeft }) => {
      const ttl: Measure = [formatNumber(secondsLeft), 's'];
      return h(
        'div',
        { class: 'row level', key: name },
        h('strong', {}, displayName(name)),
        h('span', {}, `held by lease ${hexLease(holder)}`, next && `, ${describeWaiters(waiting, next, state)}`),
        h('div', {}, h(Figure, { measure: ttl })),
      );
    }),
  );
}

/** Returns a phrase such as "2 waiters, oldest: lease 7f3a, waiting for at least 40 s". */
function describeWaiters(waiting: number, { lease, revision }: NonNullable<Lock['next']>, state: ClusterState): string {
  const age = formatRevisionAge(revision, state);
  const waiters = waiting === 1 ? '1 waiter:' : `${formatNumber(waiting)} waiters, oldest:`;
  return `${waiters} lease ${hexLease(lease)}${age === '' ? '' : `, waiting for ${age}`}`;
}

async function scanLocks(connection: Connection, prefix: string, index: LockIndex): Promise<LockScan> {
  const all = await index.scan((key) =>
    connection.call('kv/range', { ...prefixRange(prefix), key, keys_only: true, limit: KEYS_PER_POLL }),
  );
  const store = new StoreClient(connection);
  const locks = all
    .slice(0, MAX_LISTED_LOCKS)
    .map(async (lock) => ({ ...lock, secondsLeft: Math.max(0, await store.remainingTtl(lock.holder)) }));
  return { locks: await Promise.all(locks), omitted: all.length - locks.length, isComplete: index.isComplete };
}

function describeScan({ locks, omitted, isComplete }: LockScan): string {
  const which = locks.length === 0 ? 'No locks' : omitted === 0 ? 'Locks' : `The ${MAX_LISTED_LOCKS} most contended locks`;
  if (!isComplete) return `${which} so far. The search is still running, and a prefix filter shortens it.`;
  return which === 'Locks' ? 'Locks are granted in order of arrival.' : `${which}.`;
}
