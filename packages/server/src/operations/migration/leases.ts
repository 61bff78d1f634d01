// Copies the TTLs of etcd's leases. That takes a call for each, so it is done while clients still write, and the store
// keeps the results. The cutover then lists the IDs, and reads only the leases that are new.
//
// A TTL never changes, but a client may revoke a lease and grant its ID again, and no call of etcd reveals that. A
// revocation deletes the lease's keys, though, and `FollowedStore` forgets a lease whenever a key joins it. The TTL of
// every lease that has a key is therefore current. For the others, the cutover reads a fixed number of leases again.
import type { FollowedStore } from '@distrokv/mvcc';
import type { EtcdSource } from './etcd-source.ts';

/** The lowest IDs are read again, because IDs that are reused are chosen by a client, while etcd's are large. */
const REREAD_LEASES = 256;
const CONCURRENT_LEASES = 128;

/** Brings the store's leases up to date, as far as that is possible while they change. */
export async function followLeases(store: FollowedStore, source: EtcdSource): Promise<void> {
  await store.setLeases(await completeTtls(store, source, await source.leaseIds(), 0));
}

/** Returns the TTL of each of etcd's leases, for the cutover. */
export async function finalTtls(store: FollowedStore, source: EtcdSource): Promise<Map<bigint, number>> {
  return completeTtls(store, source, BigInt64Array.from(await source.leaseIds()).sort(), REREAD_LEASES);
}

/** Takes each TTL from the store if it is there, except for the first `reread`. */
async function completeTtls(store: FollowedStore, source: EtcdSource, ids: Iterable<bigint>, reread: number): Promise<Map<bigint, number>> {
  const known: [bigint, number][] = [];
  const unknown: bigint[] = [];
  for (const id of ids) {
    const lease = unknown.length < reread ? undefined : store.leases.get(id);
    if (lease) known.push([id, lease.ttl]);
    else unknown.push(id);
  }
  return new Map([...known, ...(await readTtls(source, unknown))]);
}

/** Omits the leases that do not exist. */
export async function readTtls(source: EtcdSource, ids: readonly bigint[]): Promise<Map<bigint, number>> {
  const ttls = new Map<bigint, number>();
  const read = async (id: bigint): Promise<void> => {
    const ttl = await source.leaseTtl(id);
    if (ttl > 0) ttls.set(id, ttl);
  };
  for (let at = 0; at < ids.length; at += CONCURRENT_LEASES) await Promise.all(ids.slice(at, at + CONCURRENT_LEASES).map(read));
  return ttls;
}
