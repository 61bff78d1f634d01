// Creates the client of a member that runs in the same process.
import { type Client, createClient } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import type { OwnServer } from '@distrokv/server';

interface InProcessClientOptions {
  /** The member's name in error messages. */
  readonly name: string;
  readonly env: Env;
  /** Whether the member has peers. Calls to a standalone member never time out, because only its disk can be slow. */
  readonly isClustered?: boolean;
  /** Aborts when a later start has replaced the store. */
  readonly leasesEnd?: AbortSignal | undefined;
}

/** The ID range for the keep-alive leases of a standalone member's own client. The upper four bytes spell "own_". */
const FIRST_LOCAL_LEASE_ID = 0x6f77_6e5f_0000_0000n;
const LAST_LOCAL_LEASE_ID = 0x6f77_6e5f_ffff_ffffn;

/** With these, a call that has no signal goes to the member directly, past the client's failover and timers. */
export const SOLE_MEMBER_OPTIONS: { readonly requestTimeoutMs: number; readonly canLoseResponses: boolean } = {
  requestTimeoutMs: Infinity,
  canLoseResponses: false,
};

export function createInProcessClient(server: OwnServer, { name, env, isClustered = false, leasesEnd }: InProcessClientOptions): Client {
  const channelTo: typeof server.connect = (target) => server.connect(target);
  const standaloneOptions = { ...SOLE_MEMBER_OPTIONS, leaseId: localLeaseIds(env) };
  return createClient({ endpoints: [name], channelTo, env, leasesEnd, sharesBuffers: true, ...(!isClustered && standaloneOptions) });
}

/**
 * Returns a generator of lease IDs, which count up from a random start. A lock uses the ID of its lease before the lease is granted,
 * so the ID must be unused, whereas a random one could be that of a live lease.
 */
function localLeaseIds(env: Env): () => bigint {
  let count: number | undefined;
  return () => {
    count = count === undefined ? env.random.uint32() : (count + 1) >>> 0;
    return FIRST_LOCAL_LEASE_ID + BigInt(count);
  };
}

/**
 * Revokes the leases of the process that last had the store open, so that its locks, slots and jobs are free at once
 * after a crash. Remote clients' leases have other IDs and are left alone.
 */
export async function revokeOrphanedLeases(server: OwnServer, client: Client): Promise<void> {
  const orphaned: bigint[] = [];
  for (const { id } of server.leases()) if (id >= FIRST_LOCAL_LEASE_ID && id <= LAST_LOCAL_LEASE_ID) orphaned.push(id);
  await Promise.all(orphaned.map((id) => client.leaseRevoke(id)));
}
