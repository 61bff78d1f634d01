// The engine keyspaces that hold the store, and the single writer that updates them.
import type { Engine, Keyspace, KeyspaceOptions, UnloggedWriter } from '@distrokv/lsm';

/** The keyspaces that the engine must be opened with. packages/mvcc/FORMAT.md specifies their contents. */
export const storeKeyspaces: readonly KeyspaceOptions[] = [
  /** Maps a user key and a revision to a record. */
  { name: 'kv', versions: 'caller' },
  /** Maps a revision and a sub-revision to the keys that changed from there on. This is the history. */
  { name: 'changes', versions: 'latest' },
  /** Holds the store state, members, alarms, users, roles, quotas and rate limits. */
  { name: 'meta', versions: 'latest' },
  /** Maps a lease ID to its TTL and expiry time. */
  { name: 'leases', versions: 'latest' },
  /** Indexes the keys attached to each lease. The key is the lease ID and the user key, and the value is empty. */
  { name: 'lease-keys', versions: 'latest' },
  /** Holds the deadlines of keys that expire without a lease, by key and by time. */
  { name: 'expiries', versions: 'latest' },
];

export interface StoreKeyspaces {
  readonly kv: Keyspace;
  readonly changes: Keyspace;
  readonly meta: Keyspace;
  readonly leases: Keyspace;
  readonly leaseKeys: Keyspace;
  readonly expiries: Keyspace;
  readonly writer: UnloggedWriter;
}

export function keyspacesOf(engine: Engine): StoreKeyspaces {
  return {
    kv: engine.keyspace('kv'),
    changes: engine.keyspace('changes'),
    meta: engine.keyspace('meta'),
    leases: engine.keyspace('leases'),
    leaseKeys: engine.keyspace('lease-keys'),
    expiries: engine.keyspace('expiries'),
    writer: engine.unlogged(),
  };
}
