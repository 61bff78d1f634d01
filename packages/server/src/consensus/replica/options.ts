// What a Replica needs from the member around it, and the events that it reports back.
import type { MemberId } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import type { Command, Store } from '@distrokv/mvcc';
import type { Configuration, Entry, Message } from '@distrokv/raft';
import type { ServerConfig } from '../../common/config/config.ts';
import type { StallDetector } from '../../common/scheduling/event-loop-stalls.ts';
import type { RaftLog } from '../raft-log/raft-log.ts';

/**
 * Sends Raft messages to the other members. Delivery is at most once, and the appends and proposals that reach a member
 * arrive in order. Other messages may overtake them.
 */
export interface PeerSender {
  send(messages: readonly Message[]): void;
  /**
   * Returns the feature level that a peer reported on its current connection, or undefined if it is not connected. See
   * `feature-levels.ts`.
   */
  levelOf?(peer: MemberId): number | undefined;
  /** Likewise for its release, which is empty if the peer is too old to report it. */
  releaseOf?(peer: MemberId): string | undefined;
  /** See `SelfReport.blockedPeers`. */
  blocked?(): readonly MemberId[];
}

/**
 * The free space on this member's disk. `short` means nearly full. With `full`, commands that add data are rejected.
 */
export type DiskStatus = 'ample' | 'short' | 'full';

export interface ReplicaOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly log: RaftLog;
  readonly store: Store;
  readonly peers: PeerSender;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly leaseReads?: ServerConfig['leaseReads'];
  /** See `ServerConfig`. */
  readonly requestTimeoutMs?: number | undefined;
  readonly slowApplyMs?: number | undefined;
  readonly leaderPriority?: number | undefined;
  readonly stalls?: Pick<StallDetector, 'starvedMs'> | undefined;
  readonly holdsFeatureLevel?: boolean | undefined;
  /**
   * Returns the command, if any, that must come first in a cluster whose store stands in for entry 1. `canSkip` says whether
   * it may be `skip-revisions`.
   */
  readonly firstCommand?: (canSkip: boolean) => Command | undefined;
  /** Whether the store lists this member's name and client URLs. Until then, it holds back new connections. */
  readonly isPublished?: () => boolean;
  /** Larger commands are rejected. */
  readonly maxCommandBytes: number;
  /** New commands are rejected while this many bytes of commands are waiting. */
  readonly maxWaitingBytes?: number | undefined;
  /** Limits the bytes in flight to each follower, and from this member's proposals to the log. Unlimited by default. */
  readonly inFlightBytes?: number | undefined;
  /**
   * Called before the store receives data that versions below `level` cannot read. Must resolve once the data directory
   * durably records the level.
   */
  readonly onLevel: (level: number) => Promise<void>;
  /**
   * May return a promise, for which these committed entries and all later ones wait. Until then, no client learns of them. If it
   * rejects, the member stops.
   */
  readonly beforeApply?: ((entries: readonly Entry[]) => Promise<void> | undefined) | undefined;
  /** Called once, on an error that requires the member to stop. */
  readonly onFatal: (error: unknown) => void;
  /**
   * Called when a new configuration takes effect, so that the transport can update its peers. Called again once it is
   * applied, at which point the store's `isRemoved` reflects it.
   */
  readonly onConfiguration: (configuration: Configuration) => void;
  /** Called once the cluster UUID is in the store. */
  readonly onClusterUuid: () => void;
  /** Called if this member lacks entries that it has acknowledged to the leader. The member must stop. */
  readonly onLostEntries: () => void;
  /** Called when the removal of this member has been applied. */
  readonly onRemoved: () => void;
  /**
   * Called when a follower needs truncated entries. Send it a Raft snapshot, then call `snapshotSent`. May be called
   * again during a transfer.
   */
  readonly onSnapshotNeeded: (to: MemberId) => void;
}
