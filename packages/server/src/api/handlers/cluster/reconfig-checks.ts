// The checks behind `--strict-reconfig-check`. As in etcd, they reject a membership change that would leave the cluster
// without a quorum.
import type { MemberId } from '@distrokv/base';
import { majority } from '@distrokv/raft';
import type { ServiceContext } from '../context.ts';

/** A peer counts as active once it has been connected for this long. */
const MIN_CONNECTED_MS = 5000;

/**
 * Returns whether a majority has started, among `voters` and `added` new voters that have not. Growing from one member
 * to two is always allowed.
 */
export function hasStartedQuorum({ store }: ServiceContext, voters: readonly MemberId[], added: number): boolean {
  const started = voters.filter((id) => store.members.some((m) => m.id === id && m.name !== '')).length;
  const total = voters.length + added;
  if (added === 1 && started === 1 && total === 2) return true;
  return started >= majority(total);
}

/** Counts the fit voters that have been connected for `MIN_CONNECTED_MS`, including this member. */
export function countActiveVoters({ env, peers, memberId, replica }: ServiceContext, voters: readonly MemberId[]): number {
  const cutoffMs = env.clock.monotonicMs() - MIN_CONNECTED_MS;
  const isConnected = (id: MemberId): boolean => id === memberId || (peers.connectedSinceMs(id) ?? Infinity) <= cutoffMs;
  return voters.filter((id) => isConnected(id) && !replica.unfitMembers.includes(id)).length;
}
