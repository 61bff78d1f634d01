// The messages that members exchange, as a discriminated union. Names follow the Raft paper (§5), or etcd where the
// paper has none. Every message carries its sender's term (Raft §5.1).
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import type { Configuration } from './configuration.ts';

/**
 * - `noop` starts a leader's term (Raft §8). It has data only if it is the first entry of the log
 *   (`RaftOptions.firstEntryData`).
 * - `command` holds opaque data for the state machine.
 * - `config` holds a complete configuration (`encodeConfiguration`), which takes effect as soon as it is in the log
 *   (Raft §6).
 */
export type EntryKind = 'noop' | 'command' | 'config';

export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  /** The sender's term. */
  readonly term: Term;
}

/**
 * Asks whether the recipient would vote for the sender in the next term (dissertation §9.6), so that a member that
 * cannot win does not disrupt the cluster. It changes no state on the recipient, not even its term.
 */
export interface PreVote extends Envelope {
  readonly kind: 'pre-vote';
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

/**
 * A granted pre-vote is not binding. `term` may be lower than the requester's, because the responder does not adopt
 * that term.
 */
export interface PreVoteResponse extends Envelope {
  readonly kind: 'pre-vote-response';
  readonly granted: boolean;
  /** The term of the `PreVote` request. The response applies to an election in the following term. */
  readonly askedInTerm: Term;
  /** In response to a pre-vote for term 0: whether the sender is in contact with a leader. See fitness.ts. */
  readonly hasLeader?: boolean;
}

/** The arguments of the RequestVote RPC (Raft §5.2, §5.4.1). */
export interface RequestVote extends Envelope {
  readonly kind: 'request-vote';
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /**
   * Set for an election that the leader requested with TimeoutNow. It bypasses leader stickiness (dissertation §3.10,
   * §4.2.3).
   */
  readonly byTransfer: boolean;
}

/** The result of the RequestVote RPC. */
export interface RequestVoteResponse extends Envelope {
  readonly kind: 'request-vote-response';
  readonly granted: boolean;
}

/** The arguments of the AppendEntries RPC (Raft §5.3). */
export interface AppendEntries extends Envelope {
  readonly kind: 'append-entries';
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: readonly Entry[];
  readonly leaderCommit: LogIndex;
  /**
   * Set if the message only announces a new commit index. The follower then responds only if it rejects the message.
   */
  readonly needsNoAnswer: boolean;
}

/** The result of the AppendEntries RPC. */
export interface AppendEntriesResponse extends Envelope {
  readonly kind: 'append-entries-response';
  readonly success: boolean;
  /**
   * On success, the index up to which the follower's log durably matches the leader's. On failure, the rejected
   * `prevLogIndex`. A rejection of index 0 means that the follower is uninitialized and needs a snapshot.
   */
  readonly matchIndex: LogIndex;
  /**
   * On failure, the last index at which the logs may still match. `conflictTerm` is the follower's term at that index.
   * The leader sends its next probe at or below it (the fast backtracking of Raft §5.3).
   */
  readonly conflictIndex: LogIndex;
  readonly conflictTerm: Term;
}

/** Asserts leadership, and carries the commit index and the current read round. */
export interface Heartbeat extends Envelope {
  readonly kind: 'heartbeat';
  /** The commit index, capped at the follower's match index. */
  readonly leaderCommit: LogIndex;
  /** The latest read round in this leader's term, or 0 if there has been none. */
  readonly readRound: number;
  /** Only periodic heartbeats have one, and only if the leader's version and driver take part. */
  readonly survey?: Survey;
}

export interface HeartbeatResponse extends Envelope {
  readonly kind: 'heartbeat-response';
  /** Echoes the heartbeat's `readRound`. */
  readonly readRound: number;
  /**
   * How long the sender promises not to vote or campaign, measured on its own clock. The leader's lease depends on this
   * (dissertation §6.4.1). Zero means no promise.
   */
  readonly quietMs: number;
  /** Absent if the sender's version or driver reports none. */
  readonly fitness?: Fitness;
}

/**
 * Why a member is unfit.
 *
 * - `isolated`: it cannot reach a quorum, or cannot reach the leader that the others have.
 * - `lagging`: it has not applied entries that were committed an election timeout ago.
 * - `starved`: its process is often kept from running.
 * - `stalled-disk`: a write to its log takes an election timeout or longer.
 * - `stalled-quorum`: the member itself works, but too few others can make a write durable.
 */
export type Problem = 'isolated' | 'lagging' | 'starved' | 'stalled-disk' | 'stalled-quorum';

/** What a member measures about itself. Lower is better. */
export interface Vitals {
  /** The duration of the log's write in flight or of its last one, whichever is longer. */
  readonly diskTicks: number;
  /** See `SelfReport`. */
  readonly stallMs: number;
  /** For how long the member has known of a committed entry without applying it. */
  readonly lagTicks: number;
}

/** The leader's summary of the members' reports. */
export interface Survey {
  /** The leader's commit index, which may be beyond the recipient's log. */
  readonly commit: LogIndex;
  /** For each vital, the lowest value that a quorum stays within. Undefined unless a quorum reports vitals. */
  readonly majority: Vitals | undefined;
  /** The lowest `syncMs` of any voter, or 0 if none is known. */
  readonly fastestSyncMs: number;
  /** The members that the leader does not hear. */
  readonly silent: readonly MemberId[];
  /** The members that are silent or report a problem. */
  readonly unfit: readonly MemberId[];
}

/** A member's own account of its fitness. It affects leadership transfers and promotions, and never a vote. */
export interface Fitness {
  /** Healthy members with a higher number are preferred. */
  readonly priority: number;
  /** The recent latency of the log's syncs, or 0 if it is unknown. */
  readonly syncMs: number;
  /** False while the member should not be given leadership, for example because it is stopping. */
  readonly canLead: boolean;
  /** Undefined if the sender's version measures none. */
  readonly vitals: Vitals | undefined;
  readonly problem: Problem | undefined;
  readonly hasSlowDisk: boolean;
}

/** Tells the target of a leadership transfer to start an election immediately (dissertation §3.10). */
export interface TimeoutNow extends Envelope {
  readonly kind: 'timeout-now';
}

/** Forwards commands from a follower to the leader. It is dropped unless the recipient leads exactly this term. */
export interface Propose extends Envelope {
  readonly kind: 'propose';
  readonly commands: readonly Uint8Array[];
}

/**
 * Forwards a membership change from a follower to the leader. The leader accepts it only while `basis` is still the
 * current configuration, so it takes effect at most once, however often and in whichever term it is retried.
 */
export interface ProposeConfiguration extends Envelope {
  readonly kind: 'propose-configuration';
  /** The log index of the configuration that the change is based on, or 0 for the cluster's initial configuration. */
  readonly basis: LogIndex;
  /** The desired configuration. It must not be joint. */
  readonly target: Configuration;
}

/** Requests a read index from the leader (dissertation §6.4). */
export interface ReadIndexRequest extends Envelope {
  readonly kind: 'read-index';
  /**
   * Identifies the request and is echoed in the response. The core chooses it, so that it does not repeat across
   * restarts.
   */
  readonly context: number;
}

export interface ReadIndexResponse extends Envelope {
  readonly kind: 'read-index-response';
  readonly context: number;
  /** The read is linearizable once the requester has applied the log up to this index. */
  readonly readIndex: LogIndex;
}

export type Message =
  | PreVote
  | PreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | Heartbeat
  | HeartbeatResponse
  | TimeoutNow
  | Propose
  | ProposeConfiguration
  | ReadIndexRequest
  | ReadIndexResponse;
