// The client side of the bootstrap check (`consensus/membership/bootstrap-check.ts`). A member with an empty data directory asks
// a peer whether it has been part of the cluster before.
import type { ClusterId, MemberId } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { Standing } from './transport.ts';
import { type DialOptions, dial } from './address.ts';
import { hasPeerError } from '../../common/peer-errors.ts';
import { peerTimeoutMs } from '../../common/peer-timeouts.ts';

export const standingToProto: Readonly<Record<Standing, pb.Standing>> = {
  unknown: pb.Standing.UNKNOWN,
  empty: pb.Standing.EMPTY,
  new: pb.Standing.NEW,
  known: pb.Standing.KNOWN,
};

export interface Requester extends DialOptions {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
  readonly peerUrls: readonly string[];
}

/** Queries the member at the first of `targets` that responds. Rejects with GrpcError. */
export async function queryStanding(targets: readonly string[], requester: Requester): Promise<Standing> {
  const timeoutMs = peerTimeoutMs('query', requester.electionMs);
  let failure: unknown;
  for (const target of targets) {
    const channel = dial(target, requester);
    try {
      const { clusterId, memberId, peerUrls } = requester;
      try {
        const { standing } = await channel.unary(pb.Peer.methods.meet, { clusterId, memberId }, { timeoutMs });
        return (Object.keys(standingToProto) as Standing[]).find((each) => standingToProto[each] === standing) ?? 'unknown';
      } catch (error) {
        if (!(error instanceof GrpcError) || error.code !== 'unimplemented') throw error;
      }
      // Older versions lack Meet. Their Join succeeds only for a member that has not published its name, and so has
      // never participated.
      await channel.unary(pb.Peer.methods.join, { peerUrls, replace: false }, { timeoutMs });
      return 'new';
    } catch (error) {
      if (error instanceof GrpcError && hasPeerError(error.message, 'member-exists')) return 'known';
      failure = error;
    } finally {
      channel.close();
    }
  }
  throw failure;
}
