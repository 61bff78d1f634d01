// The client side of the bootstrap check (`consensus/membership/bootstrap-check.ts`). A member with an empty data directory asks
// a peer whether it has been part of the cluster before.
import type { ClusterId, MemberId } from '@distrokv/base';
import { peer as pb } from '@distrokv/proto';
import type { PeerAddress, Standing } from './transport.ts';
import { type DialOptions, dial } from './address.ts';
import type { PeerAuth } from './peer-auth.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';

export const standingToProto: Readonly<Record<Standing, pb.Standing>> = {
  unknown: pb.Standing.UNKNOWN,
  empty: pb.Standing.EMPTY,
  new: pb.Standing.NEW,
  known: pb.Standing.KNOWN,
};

export interface Requester extends DialOptions {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
  readonly auth?: PeerAuth | undefined;
}

/** Queries the member at the first of `targets` that responds. Rejects with GrpcError. */
export async function queryStanding({ id: peer, targets }: PeerAddress, requester: Requester): Promise<Standing> {
  const timeoutMs = peerTimeoutMs('query', requester.electionMs);
  let failure: unknown;
  for (const target of targets) {
    const channel = dial(target, requester);
    try {
      const { clusterId, memberId, auth } = requester;
      await auth?.introduce(channel, target, peer, { timeoutMs });
      const { standing } = await channel.unary(pb.Peer.methods.meet, { clusterId, memberId }, { timeoutMs });
      return (Object.keys(standingToProto) as Standing[]).find((each) => standingToProto[each] === standing) ?? 'unknown';
    } catch (error) {
      failure = error;
    } finally {
      channel.close();
    }
  }
  throw failure;
}
