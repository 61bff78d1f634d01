// Transfers Raft leadership to another member. Only the leader accepts the request, so the client finds the leader
// first.
import { etcdserverpb as pb } from '@distrokv/proto';
import { ClientError } from './errors.ts';
import { Pool, type PoolOptions } from './pool.ts';

/** Options for {@link moveLeader}. */
export interface MoveLeaderOptions extends PoolOptions {
  /** The ID of the member that should become the leader. */
  readonly to: bigint;
}

/** Transfers Raft leadership, and returns the ID of the previous leader, which must be one of `endpoints`. */
export async function moveLeader({ to, ...options }: MoveLeaderOptions): Promise<bigint> {
  using pool = new Pool(options);
  const { status, moveLeader: move } = pb.Maintenance.methods;
  let failure: ClientError | undefined;
  for (const endpoint of pool.endpoints) {
    const response = await pool.callOne(endpoint, status, pb.StatusRequest.create(), 'read').catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      failure = error; // Another endpoint may be the leader.
    });
    if (!response || response.leader === 0n || response.header?.memberId !== response.leader) continue;
    await pool.callOne(endpoint, move, { targetID: to }, 'write');
    return response.leader;
  }
  throw failure ?? new ClientError('refused', `no leader endpoint given at [${pool.endpoints.join(' ')}]`);
}
