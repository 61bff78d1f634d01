// The interface between a running member and automatic membership (`auto-membership/`). The manager outlives members:
// it also runs while the process has no identity, and across the restarts that install a snapshot.
import type { MemberId } from '@distrokv/base';
import type { Store } from '@distrokv/mvcc';
import type { peer as pb } from '@distrokv/proto';
import type { PeerTransport } from '../peers/transport.ts';
import type { RaftLog } from '../raft-log/raft-log.ts';
import type { Replica } from '../replica/replica.ts';

/** The status of automatic membership for operators, as of the last survey. */
export interface MembershipStatus {
  /** The number of members in this member's own members file. */
  readonly desiredMembers: number;
  /** The number of voters that have been unreachable for a long time. */
  readonly absentVoters: number;
  /** The changes that are in progress, or what they wait for, one line each. Empty if the membership is as desired. */
  readonly progress: readonly string[];
  /** The conditions that need an operator, one line each. */
  readonly warnings: readonly string[];
}

/** The parts of a running member that the manager uses. */
export interface ManagedMember {
  readonly replica: Replica;
  readonly store: Store;
  readonly log: RaftLog;
  readonly peers: Pick<PeerTransport, 'connectedSinceMs'>;
  /** See `PeerAddress.isVacated`. */
  readonly isVacated: (member: MemberId) => boolean;
  /** Disarms the NOSPACE alarms of a removed member. */
  readonly clearAlarms: (member: MemberId) => Promise<void>;
}

/** A member as the members file or `--initial-cluster` lists it. */
export interface ListedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface MembershipManager {
  /** The members file as it was last read. */
  readonly desired: { readonly members: readonly ListedMember[] };
  readonly status: MembershipStatus;
  /** Called with a member before it listens, and with undefined when it has stopped. */
  attach(member: ManagedMember | undefined): void;
  /** Handles a peer's survey. Throws GrpcError. */
  onSurvey(request: pb.SurveyRequest): pb.SurveyResponse;
  /** Called instead of joining a cluster if the Raft log is corrupt. It throws an error that the manager handles. */
  rejoin(): never;
  /** Whether the manager will remedy this failure by obtaining a new identity. */
  handles(failure: unknown): boolean;
}
