// Error codes for the rejections that one member sends to another.
//
// A gRPC status carries only a general code and a message, so released members recognize these rejections by a marker
// in the message. The markers are therefore part of the peer protocol and must never be reworded. All other code
// branches on the code, through `hasPeerError`.
import { etcdMessage } from '@distrokv/proto';

export const peerErrorMarkers: Readonly<Record<PeerErrorCode, string>> = {
  'cluster-id-mismatch': etcdMessage('cluster-id-mismatch'),
  'cluster-has-data': ', and has data',
  'cluster-uuid-mismatch': 'the data of this member is of another cluster',
  'state-lost': 'this member has lost its memory',
  'member-removed': 'the member has been permanently removed from the cluster',
  'cluster-superseded': 'the member has been permanently removed from the cluster by force',
  'member-running': 'runs, and has its data: --rejoin is for a member whose disk was lost',
};

export type PeerErrorCode =
  /** The two members computed different cluster IDs from their settings. */
  | 'cluster-id-mismatch'
  /**
   * Accompanies `cluster-id-mismatch` if the rejecting member has data. It keeps new members from starting an empty
   * cluster.
   */
  | 'cluster-has-data'
  /** The settings are equal, but the receiver's data belongs to an earlier cluster. */
  | 'cluster-uuid-mismatch'
  /** The receiver has lost votes or entries, because its data directory is stale or empty. */
  | 'state-lost'
  | 'member-removed'
  /** A peer has forced a new cluster. The marker contains that of `member-removed`, which stops older versions too. */
  | 'cluster-superseded'
  /** The receiver tried to replace a member that is still running. */
  | 'member-running';

/** Whether `message`, the text of a peer's rejection, carries `code`. */
export function hasPeerError(message: string, code: PeerErrorCode): boolean {
  return message.includes(peerErrorMarkers[code]);
}
