// The status stream that a member sends to the dashboard and to `distrokv top`.
//
// The stream is newline-delimited JSON. It starts with a `StatusHistory`, followed by `ClusterStatus`, `Sample` and
// `LeaderChange` events as they occur. Property names and `kind` values are part of the wire format.
import type { LogPosition } from './log-ribbon.ts';
import type { Role } from './roles.ts';
import type { ClusterCondition, MemberCondition } from './health-summary.ts';
import type { Problem } from './problems.ts';

export interface MemberStatus {
  readonly id: string;
  readonly name: string;
  readonly host: string;
  readonly peerAddress: string;
  /** The member's client URLs, which also serve its dashboard. */
  readonly clientUrls: readonly string[];
  readonly isVoter: boolean;
  /** Whether the member has been added to the cluster but has not started yet. */
  readonly isNew: boolean;
  /** The member's role. For an unreachable member, this is the last role that it reported. */
  readonly role: Exclude<Role, 'silent'>;
  /** The age of this status, or undefined if the member has never responded. */
  readonly heardMsAgo?: number;
  readonly log?: LogPosition;
  /** The replication latency, from an entry's proposal until this member has it on disk. */
  readonly delayMs?: number;
  /** The latency of syncing the member's Raft log. */
  readonly diskMs?: number;
  /** What the member itself reports, which includes the alarms of the others. */
  readonly problems?: readonly Problem[];
  /** The names of the peers that it has no connection to. */
  readonly cannotReach?: readonly string[];
  readonly isDiskSlow?: boolean;
  /** Whether the leader's heartbeats list the member as silent or unfit. */
  readonly isUnfit?: boolean;
}

/** A few milliseconds of log replication, as observed by the leader. */
export interface LogRecording {
  /** Member IDs: first the leader, then its followers. */
  readonly members: readonly string[];
  /** The frames of the recording, oldest first. */
  readonly moments: readonly RecordingFrame[];
}

export interface RecordingFrame {
  /** The time since the first frame. */
  readonly ms: number;
  /** The leader's log position. */
  readonly log: LogPosition;
  /** The last index that each follower has on disk, in the order of `members`. */
  readonly onDisk: readonly number[];
}

/** The response to `POST /dashboard/write`. */
export interface WriteResponse {
  /** The latency from the request's arrival at the socket to its response. */
  readonly ms: number;
  /** The write's log index is greater than `after` and at most `upTo`. */
  readonly after: number;
  readonly upTo: number;
}

/** The current status of all members. */
export interface ClusterStatus {
  readonly kind: 'pulse';
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  readonly term: number;
  /** How long the cluster has had no leader, or undefined if it has one. */
  readonly leaderlessMs?: number;
  readonly members: readonly MemberStatus[];
  readonly membership?: ClusterCondition['membership'];
  /** A recording of replication for the dashboard to play in slow motion. Each new one is included in exactly one status. */
  readonly film?: LogRecording;
}

/** Metrics for one five-second interval. */
export interface Sample {
  readonly kind: 'sample';
  readonly atMs: number;
  /** Committed key changes per second. */
  readonly writes: number;
  /** Reads served per second. */
  readonly reads: number;
  /** Client proposals that this member responded to, per second. */
  readonly answered: number;
  /** The size of the store. */
  readonly bytes: number;
  /** The store's revision, from which the dashboard estimates the age of a key. */
  readonly revision: number;
  /** The median write latency, or undefined if there were no writes. */
  readonly writeMs?: number;
  /** The 99th percentile of write latency. */
  readonly slowWriteMs?: number;
}

/** Reports that a new leader has taken over. */
export interface LeaderChange {
  readonly kind: 'leader';
  readonly atMs: number;
  /** The new leader's `MemberStatus.id`. */
  readonly id: string;
  readonly term: number;
  /** How long the cluster had no leader before this change. */
  readonly pauseMs: number;
}

/** The user who reads the status stream, with its permissions at the time that the stream started. */
export interface Account {
  readonly name: string;
  readonly isRoot: boolean;
  /** The permissions of the user's roles, with keys in base64. Empty for a user with the root role. */
  readonly grants: readonly { readonly key: string; readonly rangeEnd: string; readonly canRead: boolean; readonly canWrite: boolean }[];
}

export interface StatusHistory {
  readonly kind: 'past';
  /** The name of the reporting member. */
  readonly from: string;
  /**
   * The reason that the dashboard is read-only, such as "opened from another machine". Undefined if it may make
   * changes.
   */
  readonly readOnly?: string;
  /** Undefined if authentication is disabled. */
  readonly account?: Account;
  readonly samples: readonly Sample[];
  readonly leaders: readonly LeaderChange[];
}

export type StatusEvent = StatusHistory | ClusterStatus | Sample | LeaderChange;

/** A member that has not responded for this long is shown as unreachable (the role `silent`). */
const UNRESPONSIVE_AFTER_MS = 2_000;

export function roleOf({ role, heardMsAgo = Infinity, isNew }: MemberStatus): Role {
  return heardMsAgo > UNRESPONSIVE_AFTER_MS && !isNew ? 'silent' : role;
}

/**
 * Derives the input of `summarizeCluster` from a status. `goneMs` is how long the reporting member has been
 * unreachable.
 */
export function conditionOf(from: string, { members, leaderlessMs, membership }: ClusterStatus, goneMs?: number): ClusterCondition {
  const responding = members.filter((member) => roleOf(member) !== 'silent');
  const unreachableFromLeader = responding.find(({ role }) => role === 'leader')?.cannotReach;
  const unreachableFromReporter = members.find(({ name }) => name === from)?.cannotReach ?? [];
  const conditions = members.map((member): MemberCondition => {
    const { name, host, peerAddress, isVoter, isNew, isDiskSlow = false, isUnfit, cannotReach } = member;
    const identity = { name, host, peerAddress, isVoter, isNew };
    if (responding.includes(member)) return { ...identity, role: member.role, isDiskSlow, cannotReach };
    // The member has not responded. If only the reporting member cannot reach it, while the leader can and considers it fit, the fault
    // is in the link between the two. The member then keeps its role, as it does in the reports of the other members.
    const servesLeader = unreachableFromReporter.includes(name) && unreachableFromLeader?.includes(name) === false && isUnfit === false;
    return { ...identity, role: servesLeader ? member.role : 'silent' };
  });
  return {
    seenFrom: from,
    members: conditions,
    // The last report of an unreachable member may be outdated.
    problems: responding.flatMap(({ problems = [] }) => problems),
    membership,
    ...(goneMs !== undefined && { goneMs }),
    ...(leaderlessMs !== undefined && { leaderlessMs }),
  };
}
