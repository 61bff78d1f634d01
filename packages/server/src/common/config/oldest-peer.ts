// The oldest release that may be a member of a cluster together with this one. The handshake refuses an older peer, so a
// member that is down is known to support at least this release's feature level.
import { hexId, isEarlierRelease } from '@distrokv/base';
import type { peer as pb } from '@distrokv/proto';

export const OLDEST_PEER = { release: '0.9.0', level: 10 } as const;

/** Returns the error message with which to refuse the sender of `hello`, if its release is too old. */
export function checkPeerRelease({ memberId, release }: pb.PeerHello): string | undefined {
  const oldest = OLDEST_PEER.release;
  if (!isEarlierRelease(release, oldest)) return undefined;
  return (
    `member ${hexId(memberId)} runs DistroKV ${release || '0.4.0 or earlier'}, but a rolling upgrade must start from ${oldest}: ` +
    `upgrade every member to ${oldest} first, or stop all members and upgrade them together`
  );
}
