// Generated from proto/peer.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// The peer protocol. Raft messages are sent in batches, on one long-lived stream in each direction.
// packages/server/DESIGN.md describes the protocol, and packages/raft/src/messages.ts documents each Raft
// message.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import * as codec from './peer.codec.ts';

/** This enum is open: a newer version may send values that are not listed here. */
export type Standing = number;
export const Standing: { readonly UNKNOWN: 0; readonly EMPTY: 1; readonly NEW: 2; readonly KNOWN: 3 } = {
  /** The responder has data, but is not the leader and cannot say more. */
  UNKNOWN: 0,
  /** The responder has no data either. */
  EMPTY: 1,
  /** The responder is the leader, and the caller has never participated. */
  NEW: 2,
  /** The caller has participated before. */
  KNOWN: 3,
};

/** This enum is open: a newer version may send values that are not listed here. */
export type EntryKind = number;
export const EntryKind: { readonly NOOP: 0; readonly COMMAND: 1; readonly CONFIG: 2 } = {
  /** Starts a leader's term. It has no data, except that the first entry of the log carries the cluster's UUID. */
  NOOP: 0,
  /** A command for the state machine. */
  COMMAND: 1,
  /** A cluster configuration, encoded as described in packages/server/src/consensus/raft-log/FORMAT.md. */
  CONFIG: 2,
};

/**
 * Why a member is unfit. A receiver treats an unknown value as LAGGING.
 * This enum is open: a newer version may send values that are not listed here.
 */
export type FitnessProblem = number;
export const FitnessProblem: {
  readonly FIT: 0;
  readonly ISOLATED: 1;
  readonly LAGGING: 2;
  readonly STARVED: 3;
  readonly STALLED_DISK: 4;
  readonly STALLED_QUORUM: 5;
} = {
  FIT: 0,
  ISOLATED: 1,
  LAGGING: 2,
  STARVED: 3,
  STALLED_DISK: 4,
  STALLED_QUORUM: 5,
};

/** The request of `Peer.Prove`. */
export interface Proof {
  /** 16 random bytes. The caller's second message has none. */
  readonly nonce: Uint8Array;
  /** An HMAC-SHA-256 of the sender's role, both nonces and the responder's identity, keyed with the peer secret. */
  readonly mac: Uint8Array;
  /** The responder's identity. */
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
}
export const Proof: GeneratedType<Proof> = messageType('distrokv.peer.Proof', codec.createProof, codec.readProof, codec.writeProof, {
  nonce: 1,
  mac: 2,
  memberId: 3,
  peerUrls: 4,
});

/** The request of `Peer.Survey`. */
export interface SurveyRequest {
  /** The caller's encoded MemberReport. */
  readonly report: Uint8Array;
  /** An HMAC-SHA-256 of the direction, the cluster token, `nonce` and `report`, keyed with the peer secret. */
  readonly proof: Uint8Array;
  /** 16 random bytes, which tie the response to this request. */
  readonly nonce: Uint8Array;
}
export const SurveyRequest: GeneratedType<SurveyRequest> = messageType(
  'distrokv.peer.SurveyRequest',
  codec.createSurveyRequest,
  codec.readSurveyRequest,
  codec.writeSurveyRequest,
  { report: 1, proof: 2, nonce: 3 },
);

/** The response of `Peer.Survey`. */
export interface SurveyResponse {
  readonly report: Uint8Array;
  readonly proof: Uint8Array;
}
export const SurveyResponse: GeneratedType<SurveyResponse> = messageType(
  'distrokv.peer.SurveyResponse',
  codec.createSurveyResponse,
  codec.readSurveyResponse,
  codec.writeSurveyResponse,
  { report: 1, proof: 2 },
);

export interface MemberReport {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The sender's members file, in its order. */
  readonly desired: readonly ListedMember[];
  /** The sender's id, or the id under which it asks to be added. */
  readonly memberId: bigint;
  /** 0 if the sender is not a member of any cluster. */
  readonly clusterId: bigint;
  readonly clusterUuid: Uint8Array;
  /** Whether a member has a store, or a sender that is no member still has the data of an earlier identity. */
  readonly hasData: boolean;
  /** Set only in a response: the sender's latest configuration includes the caller's id. */
  readonly isCallerAdded: boolean;
  readonly isLeader: boolean;
  /** The last entry of the sender's log. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The sender has been asked to shut down. */
  readonly isStopping: boolean;
  /** So many voters of the sender's configuration have lost their data that it can never have a quorum again. */
  readonly hasLostQuorum: boolean;
  /** What keeps the sender from creating or recovering a cluster, for the messages of the other members. */
  readonly waitingFor: string;
  /** Set only in a response: the sender's cluster has removed the caller's id. */
  readonly isCallerRemoved: boolean;
}
export const MemberReport: GeneratedType<MemberReport> = messageType(
  'distrokv.peer.MemberReport',
  codec.createMemberReport,
  codec.readMemberReport,
  codec.writeMemberReport,
  {
    name: 1,
    peerUrls: 2,
    desired: 3,
    memberId: 4,
    clusterId: 5,
    clusterUuid: 6,
    hasData: 7,
    isCallerAdded: 8,
    isLeader: 9,
    lastIndex: 10,
    lastTerm: 11,
    isStopping: 12,
    hasLostQuorum: 13,
    waitingFor: 14,
    isCallerRemoved: 15,
  },
);

export interface ListedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}
export const ListedMember: GeneratedType<ListedMember> = messageType(
  'distrokv.peer.ListedMember',
  codec.createListedMember,
  codec.readListedMember,
  codec.writeListedMember,
  { name: 1, peerUrls: 2 },
);

/** The request of `Peer.Observe`. */
export interface ObserveRequest {
  /** Return all retained activity samples instead of only the latest. */
  readonly withAllActivity: boolean;
  /** An encoded distrokv.PeerTrafficRequest. A member that supports it responds with `traffic` instead of its status. */
  readonly traffic: Uint8Array;
}
export const ObserveRequest: GeneratedType<ObserveRequest> = messageType(
  'distrokv.peer.ObserveRequest',
  codec.createObserveRequest,
  codec.readObserveRequest,
  codec.writeObserveRequest,
  { withAllActivity: 1, traffic: 2 },
);

/** The response of `Peer.Observe`. */
export interface ObserveResponse {
  readonly leader: bigint;
  readonly term: number;
  /** Whether the member is campaigning. */
  readonly isCandidate: boolean;
  /** The last log index in memory, followed by the durable, commit and applied indexes. */
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commit: number;
  readonly applied: number;
  /** The recent sync latency of the Raft log, or 0 if there has been no recent sync. */
  readonly syncMicros: number;
  /** Set only by the leader. */
  readonly followers: readonly Follower[];
  /** A recording, a few milliseconds long, of how recent entries were replicated and persisted. */
  readonly recording: readonly LogMoment[];
  /** Request statistics for each five-second interval, oldest first. */
  readonly activity: readonly Activity[];
  /** An encoded distrokv.TrafficResponse. */
  readonly traffic: Uint8Array;
  readonly health: MemberHealth | undefined;
}
export const ObserveResponse: GeneratedType<ObserveResponse> = messageType(
  'distrokv.peer.ObserveResponse',
  codec.createObserveResponse,
  codec.readObserveResponse,
  codec.writeObserveResponse,
  {
    leader: 1,
    term: 2,
    isCandidate: 3,
    lastIndex: 4,
    durableIndex: 5,
    commit: 6,
    applied: 7,
    syncMicros: 8,
    followers: 9,
    recording: 10,
    activity: 11,
    traffic: 12,
    health: 13,
  },
);

/** A member's verdict on itself, as in its status. */
export interface MemberHealth {
  readonly problems: readonly MemberProblem[];
  /** The names of the members to which it has no connection. */
  readonly unreachablePeers: readonly string[];
  readonly hasSlowDisk: boolean;
}
export const MemberHealth: GeneratedType<MemberHealth> = messageType(
  'distrokv.peer.MemberHealth',
  codec.createMemberHealth,
  codec.readMemberHealth,
  codec.writeMemberHealth,
  { problems: 1, unreachablePeers: 2, hasSlowDisk: 3 },
);

/** See packages/pictures/src/problems.ts. */
export interface MemberProblem {
  readonly kind: string;
  readonly member: string;
  readonly text: string;
}
export const MemberProblem: GeneratedType<MemberProblem> = messageType(
  'distrokv.peer.MemberProblem',
  codec.createMemberProblem,
  codec.readMemberProblem,
  codec.writeMemberProblem,
  { kind: 1, member: 2, text: 3 },
);

export interface Activity {
  readonly ageMs: number;
  /** The rates of reads and of writes (`answered`), in thousandths of a request per second. */
  readonly reads: number;
  readonly answered: number;
  /** The median write latency and, in `slow_write_micros`, the 99th percentile. */
  readonly writeMicros: number;
  readonly slowWriteMicros: number;
}
export const Activity: GeneratedType<Activity> = messageType(
  'distrokv.peer.Activity',
  codec.createActivity,
  codec.readActivity,
  codec.writeActivity,
  { ageMs: 1, reads: 2, answered: 3, writeMicros: 4, slowWriteMicros: 5 },
);

export interface LogMoment {
  /** The time since the recording started. */
  readonly micros: number;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commit: number;
  readonly applied: number;
  /** The number of the leader's entries that are not yet durable on each follower, in the order of `followers`. */
  readonly followerLags: readonly number[];
}
export const LogMoment: GeneratedType<LogMoment> = messageType(
  'distrokv.peer.LogMoment',
  codec.createLogMoment,
  codec.readLogMoment,
  codec.writeLogMoment,
  { micros: 1, lastIndex: 2, durableIndex: 3, commit: 4, applied: 5, followerLags: 6 },
);

export interface Follower {
  readonly memberId: bigint;
  /** The follower's match index. */
  readonly match: number;
  /**
   * The time from an entry's proposal until this follower's acknowledgment reached the leader, or 0 if not
   * measured.
   */
  readonly delayMicros: number;
}
export const Follower: GeneratedType<Follower> = messageType(
  'distrokv.peer.Follower',
  codec.createFollower,
  codec.readFollower,
  codec.writeFollower,
  { memberId: 1, match: 2, delayMicros: 3 },
);

/** The request of `Peer.Ping`. */
export type PingRequest = Readonly<Record<string, never>>;
export const PingRequest: GeneratedType<PingRequest> = messageType(
  'distrokv.peer.PingRequest',
  codec.createPingRequest,
  codec.readPingRequest,
  codec.writePingRequest,
  {},
);

/** The response of `Peer.Ping`. */
export interface PingResponse {
  /** The sender's wall clock, in milliseconds since the Unix epoch. */
  readonly wallMs: number;
}
export const PingResponse: GeneratedType<PingResponse> = messageType(
  'distrokv.peer.PingResponse',
  codec.createPingResponse,
  codec.readPingResponse,
  codec.writePingResponse,
  { wallMs: 1 },
);

/**
 * The messages of one event-loop iteration, in order. They may be lost if the stream breaks, which Raft
 * tolerates.
 */
export interface PeerBatch {
  readonly messages: readonly PeerMessage[];
  /** Set only in the first batch of a stream. */
  readonly hello: PeerHello | undefined;
}
export const PeerBatch: GeneratedType<PeerBatch> = messageType(
  'distrokv.peer.PeerBatch',
  codec.createPeerBatch,
  codec.readPeerBatch,
  codec.writePeerBatch,
  { messages: 1, hello: 2 },
);

/** The handshake. It identifies the sender, so that a member never accepts messages from another cluster. */
export interface PeerHello {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The version of this protocol, which is 1. */
  readonly formatVersion: number;
  /** The sender's peer URLs, which the receiver may not know yet. */
  readonly peerUrls: readonly string[];
  /** The sender's feature level (packages/mvcc/src/feature-levels.ts). */
  readonly level: number;
  /** How many times the sender has started on its data directory, or 0 if it is not participating yet. */
  readonly startNumber: number;
  /** A random number chosen at each start. */
  readonly run: number;
  /**
   * 16 random bytes chosen when the cluster first started. Empty if not known yet, and all zeros if the cluster
   * has none.
   */
  readonly clusterUuid: Uint8Array;
  /**
   * Asks the receiver of an Exchange stream to send an empty batch when data arrives on the connection, at most
   * once per this interval. 0 disables these acknowledgments.
   */
  readonly ackIntervalMs: number;
  /** The digest of the state that the cluster was restored to, or 0 if none was recorded. */
  readonly initialDigest: number;
  /** The sender's release, such as "1.2.3". A stream of messages from too old a release is refused. */
  readonly release: string;
}
export const PeerHello: GeneratedType<PeerHello> = messageType(
  'distrokv.peer.PeerHello',
  codec.createPeerHello,
  codec.readPeerHello,
  codec.writePeerHello,
  {
    clusterId: 1,
    memberId: 2,
    formatVersion: 3,
    peerUrls: 4,
    level: 5,
    startNumber: 6,
    run: 7,
    clusterUuid: 8,
    ackIntervalMs: 9,
    initialDigest: 10,
    release: 11,
  },
);

/** The request of `Peer.Snapshot`. */
export interface SnapshotFrame {
  /** Set only in the first frame. */
  readonly offer: SnapshotOffer | undefined;
  /** The chunk that the last request asked for. */
  readonly data: Uint8Array;
}
export const SnapshotFrame: GeneratedType<SnapshotFrame> = messageType(
  'distrokv.peer.SnapshotFrame',
  codec.createSnapshotFrame,
  codec.readSnapshotFrame,
  codec.writeSnapshotFrame,
  { offer: 1, data: 2 },
);

export interface SnapshotOffer {
  readonly hello: PeerHello | undefined;
  /** Identifies the checkpoint. Offering the same checkpoint again gives the same id. */
  readonly id: bigint;
  readonly files: readonly SnapshotFile[];
}
export const SnapshotOffer: GeneratedType<SnapshotOffer> = messageType(
  'distrokv.peer.SnapshotOffer',
  codec.createSnapshotOffer,
  codec.readSnapshotOffer,
  codec.writeSnapshotOffer,
  { hello: 1, id: 2, files: 3 },
);

export interface SnapshotFile {
  readonly name: string;
  readonly bytes: number;
}
export const SnapshotFile: GeneratedType<SnapshotFile> = messageType(
  'distrokv.peer.SnapshotFile',
  codec.createSnapshotFile,
  codec.readSnapshotFile,
  codec.writeSnapshotFile,
  { name: 1, bytes: 2 },
);

/** The response of `Peer.Snapshot`. */
export interface SnapshotRequest {
  /** The index of the file in the offer. */
  readonly file: number;
  readonly offset: number;
  readonly length: number;
  /** The transfer is complete, and the receiver has the state up to log index `index`. */
  readonly done: boolean;
  readonly index: number;
  /** Set only in the first request of Borrow, where `index` is the log index that the snapshot must reach. */
  readonly hello: PeerHello | undefined;
}
export const SnapshotRequest: GeneratedType<SnapshotRequest> = messageType(
  'distrokv.peer.SnapshotRequest',
  codec.createSnapshotRequest,
  codec.readSnapshotRequest,
  codec.writeSnapshotRequest,
  { file: 1, offset: 2, length: 3, done: 4, index: 5, hello: 6 },
);

/** The request of `Peer.Compare`. */
export interface CompareRequest {
  readonly revision: number;
  /**
   * The caller's feature level (packages/mvcc/src/feature-levels.ts). Members at different levels are not
   * compared.
   */
  readonly level: number;
  /**
   * The majority's hash at this revision, set if the receiver's differed. The receiver must then replace its
   * store with a peer's.
   */
  readonly majority: CompareResponse | undefined;
  /** The log index at which to compute `unversioned_hash`. */
  readonly unversionedIndex: number;
}
export const CompareRequest: GeneratedType<CompareRequest> = messageType(
  'distrokv.peer.CompareRequest',
  codec.createCompareRequest,
  codec.readCompareRequest,
  codec.writeCompareRequest,
  { revision: 1, level: 2, majority: 3, unversionedIndex: 4 },
);

/** The response of `Peer.Compare`. */
export interface CompareResponse {
  readonly hash: number;
  /** The revision at which the hashed history starts. */
  readonly compactRevision: number;
  /** The digest of the replicated state, or 0 if unknown. */
  readonly unversionedHash: number;
}
export const CompareResponse: GeneratedType<CompareResponse> = messageType(
  'distrokv.peer.CompareResponse',
  codec.createCompareResponse,
  codec.readCompareResponse,
  codec.writeCompareResponse,
  { hash: 1, compactRevision: 2, unversionedHash: 3 },
);

/** The request of `Peer.Join`. */
export interface JoinRequest {
  readonly peerUrls: readonly string[];
  /** Join as a new member that replaces the one with these URLs, whose disk was lost. */
  readonly replace: boolean;
}
export const JoinRequest: GeneratedType<JoinRequest> = messageType(
  'distrokv.peer.JoinRequest',
  codec.createJoinRequest,
  codec.readJoinRequest,
  codec.writeJoinRequest,
  { peerUrls: 1, replace: 2 },
);

/** The response of `Peer.Join`. */
export interface JoinResponse {
  readonly clusterId: bigint;
  readonly memberId: bigint;
}
export const JoinResponse: GeneratedType<JoinResponse> = messageType(
  'distrokv.peer.JoinResponse',
  codec.createJoinResponse,
  codec.readJoinResponse,
  codec.writeJoinResponse,
  { clusterId: 1, memberId: 2 },
);

/** With neither field, the member only checks that it can take part in a purge. */
export interface EraseRequest {
  /** The member removes the history before this revision from its files. */
  readonly revision: number;
  /** The member, which is the leader, ships the log up to this index to the backup, so that the caller can delete its own. */
  readonly backupIndex: number;
}
export const EraseRequest: GeneratedType<EraseRequest> = messageType(
  'distrokv.peer.EraseRequest',
  codec.createEraseRequest,
  codec.readEraseRequest,
  codec.writeEraseRequest,
  { revision: 1, backupIndex: 2 },
);

/** The response of `Peer.Erase`. */
export interface EraseResponse {
  readonly done: boolean;
  /** Why the step has failed, if it has. */
  readonly obstacle: string;
}
export const EraseResponse: GeneratedType<EraseResponse> = messageType(
  'distrokv.peer.EraseResponse',
  codec.createEraseResponse,
  codec.readEraseResponse,
  codec.writeEraseResponse,
  { done: 1, obstacle: 2 },
);

/** The request of `Peer.Promote`. */
export interface PromoteRequest {
  readonly memberId: bigint;
}
export const PromoteRequest: GeneratedType<PromoteRequest> = messageType(
  'distrokv.peer.PromoteRequest',
  codec.createPromoteRequest,
  codec.readPromoteRequest,
  codec.writePromoteRequest,
  { memberId: 1 },
);

/** The response of `Peer.Promote`. */
export type PromoteResponse = Readonly<Record<string, never>>;
export const PromoteResponse: GeneratedType<PromoteResponse> = messageType(
  'distrokv.peer.PromoteResponse',
  codec.createPromoteResponse,
  codec.readPromoteResponse,
  codec.writePromoteResponse,
  {},
);

/** The request of `Peer.Renew`. */
export interface RenewRequest {
  readonly id: bigint;
  /** Whether authentication is enabled on the sender. If so, the next two fields identify the client. */
  readonly isAuthenticated: boolean;
  readonly user: string;
  readonly authRevision: number;
}
export const RenewRequest: GeneratedType<RenewRequest> = messageType(
  'distrokv.peer.RenewRequest',
  codec.createRenewRequest,
  codec.readRenewRequest,
  codec.writeRenewRequest,
  { id: 1, isAuthenticated: 2, user: 3, authRevision: 4 },
);

/** The response of `Peer.Renew`. */
export interface RenewResponse {
  /** In seconds, or 0 if the lease does not exist. */
  readonly ttl: number;
  readonly revision: number;
}
export const RenewResponse: GeneratedType<RenewResponse> = messageType(
  'distrokv.peer.RenewResponse',
  codec.createRenewResponse,
  codec.readRenewResponse,
  codec.writeRenewResponse,
  { ttl: 1, revision: 2 },
);

/** The request of `Peer.Meet`. */
export interface MeetRequest {
  /** The ids derived from the caller's configuration. */
  readonly clusterId: bigint;
  readonly memberId: bigint;
}
export const MeetRequest: GeneratedType<MeetRequest> = messageType(
  'distrokv.peer.MeetRequest',
  codec.createMeetRequest,
  codec.readMeetRequest,
  codec.writeMeetRequest,
  { clusterId: 1, memberId: 2 },
);

/** The response of `Peer.Meet`. */
export interface MeetResponse {
  readonly standing: Standing;
}
export const MeetResponse: GeneratedType<MeetResponse> = messageType(
  'distrokv.peer.MeetResponse',
  codec.createMeetResponse,
  codec.readMeetResponse,
  codec.writeMeetResponse,
  { standing: 1 },
);

export interface PeerMessage {
  /** The member ids of the sender and the recipient. */
  readonly from: bigint;
  readonly to: bigint;
  /** The sender's term. */
  readonly term: number;
  readonly body:
    | { readonly case: 'requestVote'; readonly value: RequestVote }
    | { readonly case: 'requestVoteResponse'; readonly value: RequestVoteResponse }
    | { readonly case: 'appendEntries'; readonly value: AppendEntries }
    | { readonly case: 'appendEntriesResponse'; readonly value: AppendEntriesResponse }
    | { readonly case: 'heartbeat'; readonly value: Heartbeat }
    | { readonly case: 'heartbeatResponse'; readonly value: HeartbeatResponse }
    | { readonly case: 'propose'; readonly value: Propose }
    | { readonly case: 'readIndex'; readonly value: ReadIndex }
    | { readonly case: 'readIndexResponse'; readonly value: ReadIndexResponse }
    | { readonly case: 'preVote'; readonly value: PreVote }
    | { readonly case: 'preVoteResponse'; readonly value: PreVoteResponse }
    | { readonly case: 'timeoutNow'; readonly value: TimeoutNow }
    | { readonly case: 'proposeConfiguration'; readonly value: ProposeConfiguration }
    | undefined;
}
export const PeerMessage: GeneratedType<PeerMessage> = messageType(
  'distrokv.peer.PeerMessage',
  codec.createPeerMessage,
  codec.readPeerMessage,
  codec.writePeerMessage,
  {
    from: 1,
    to: 2,
    term: 3,
    requestVote: 4,
    requestVoteResponse: 5,
    appendEntries: 6,
    appendEntriesResponse: 7,
    heartbeat: 8,
    heartbeatResponse: 9,
    propose: 10,
    readIndex: 11,
    readIndexResponse: 12,
    preVote: 13,
    preVoteResponse: 14,
    timeoutNow: 15,
    proposeConfiguration: 16,
  },
);

/** An entry of the Raft log. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}
export const Entry: GeneratedType<Entry> = messageType('distrokv.peer.Entry', codec.createEntry, codec.readEntry, codec.writeEntry, {
  index: 1,
  term: 2,
  kind: 3,
  data: 4,
});

/** The arguments of the RequestVote RPC (Raft §5.2, §5.4.1). */
export interface RequestVote {
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** Set for a leadership transfer, which bypasses leader stickiness (Raft dissertation §4.2.3). */
  readonly byTransfer: boolean;
}
export const RequestVote: GeneratedType<RequestVote> = messageType(
  'distrokv.peer.RequestVote',
  codec.createRequestVote,
  codec.readRequestVote,
  codec.writeRequestVote,
  { lastLogIndex: 1, lastLogTerm: 2, byTransfer: 3 },
);

/** The result of the RequestVote RPC. */
export interface RequestVoteResponse {
  readonly granted: boolean;
}
export const RequestVoteResponse: GeneratedType<RequestVoteResponse> = messageType(
  'distrokv.peer.RequestVoteResponse',
  codec.createRequestVoteResponse,
  codec.readRequestVoteResponse,
  codec.writeRequestVoteResponse,
  { granted: 1 },
);

/** Asks whether the recipient would vote for the sender in the next term (Raft dissertation §9.6). */
export interface PreVote {
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
}
export const PreVote: GeneratedType<PreVote> = messageType(
  'distrokv.peer.PreVote',
  codec.createPreVote,
  codec.readPreVote,
  codec.writePreVote,
  { lastLogIndex: 1, lastLogTerm: 2 },
);

export interface PreVoteResponse {
  readonly granted: boolean;
  /** The term of the PreVote request. */
  readonly askedInTerm: number;
  /** In response to a pre-vote for term 0: whether the sender is in contact with a leader. */
  readonly hasLeader: boolean;
}
export const PreVoteResponse: GeneratedType<PreVoteResponse> = messageType(
  'distrokv.peer.PreVoteResponse',
  codec.createPreVoteResponse,
  codec.readPreVoteResponse,
  codec.writePreVoteResponse,
  { granted: 1, askedInTerm: 2, hasLeader: 3 },
);

/** The arguments of the AppendEntries RPC (Raft §5.3). */
export interface AppendEntries {
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: number;
  /** The follower responds only if it rejects the message. */
  readonly needsNoAnswer: boolean;
}
export const AppendEntries: GeneratedType<AppendEntries> = messageType(
  'distrokv.peer.AppendEntries',
  codec.createAppendEntries,
  codec.readAppendEntries,
  codec.writeAppendEntries,
  { prevLogIndex: 1, prevLogTerm: 2, entries: 3, leaderCommit: 4, needsNoAnswer: 5 },
);

/** The result of the AppendEntries RPC. */
export interface AppendEntriesResponse {
  readonly success: boolean;
  /** On success, the index up to which the logs match. On failure, the rejected `prev_log_index`. */
  readonly matchIndex: number;
  /**
   * On failure, the last index at which the logs may match, and the follower's term there (fast backtracking,
   * Raft §5.3).
   */
  readonly conflictIndex: number;
  readonly conflictTerm: number;
}
export const AppendEntriesResponse: GeneratedType<AppendEntriesResponse> = messageType(
  'distrokv.peer.AppendEntriesResponse',
  codec.createAppendEntriesResponse,
  codec.readAppendEntriesResponse,
  codec.writeAppendEntriesResponse,
  { success: 1, matchIndex: 2, conflictIndex: 3, conflictTerm: 4 },
);

/** Asserts leadership and carries the commit index. */
export interface Heartbeat {
  readonly leaderCommit: number;
  /** The latest read index round, or 0 if there has been none. */
  readonly readRound: number;
  /** Only in periodic heartbeats. */
  readonly survey: FitnessSurvey | undefined;
}
export const Heartbeat: GeneratedType<Heartbeat> = messageType(
  'distrokv.peer.Heartbeat',
  codec.createHeartbeat,
  codec.readHeartbeat,
  codec.writeHeartbeat,
  { leaderCommit: 1, readRound: 2, survey: 3 },
);

/** The leader's summary of the members' fitness. See `Survey` in packages/raft/src/messages.ts. */
export interface FitnessSurvey {
  readonly commit: number;
  readonly majority: Vitals | undefined;
  readonly fastestSyncMs: number;
  readonly unfit: readonly UnfitMember[];
}
export const FitnessSurvey: GeneratedType<FitnessSurvey> = messageType(
  'distrokv.peer.FitnessSurvey',
  codec.createFitnessSurvey,
  codec.readFitnessSurvey,
  codec.writeFitnessSurvey,
  { commit: 1, majority: 2, fastestSyncMs: 3, unfit: 4 },
);

export interface UnfitMember {
  readonly id: bigint;
  /** The leader does not hear the member. */
  readonly isSilent: boolean;
}
export const UnfitMember: GeneratedType<UnfitMember> = messageType(
  'distrokv.peer.UnfitMember',
  codec.createUnfitMember,
  codec.readUnfitMember,
  codec.writeUnfitMember,
  { id: 1, isSilent: 2 },
);

export interface Vitals {
  readonly diskTicks: number;
  readonly stallMs: number;
  readonly lagTicks: number;
}
export const Vitals: GeneratedType<Vitals> = messageType('distrokv.peer.Vitals', codec.createVitals, codec.readVitals, codec.writeVitals, {
  diskTicks: 1,
  stallMs: 2,
  lagTicks: 3,
});

export interface HeartbeatResponse {
  /** Echoes the heartbeat's `read_round`. */
  readonly readRound: number;
  /**
   * How long the sender promises not to vote or campaign (lease reads, Raft dissertation §6.4.1). 0 means no
   * promise.
   */
  readonly quietMs: number;
  readonly fitness: Fitness | undefined;
}
export const HeartbeatResponse: GeneratedType<HeartbeatResponse> = messageType(
  'distrokv.peer.HeartbeatResponse',
  codec.createHeartbeatResponse,
  codec.readHeartbeatResponse,
  codec.writeHeartbeatResponse,
  { readRound: 1, quietMs: 2, fitness: 3 },
);

/** The sender's judgment of itself. The leader chooses the target of a leadership transfer by it. */
export interface Fitness {
  /** The sender's --leader-priority. */
  readonly priority: number;
  /** The recent sync latency of the Raft log, or 0 if it is unknown. */
  readonly syncMs: number;
  readonly canLead: boolean;
  readonly vitals: Vitals | undefined;
  readonly problem: FitnessProblem;
  readonly hasSlowDisk: boolean;
}
export const Fitness: GeneratedType<Fitness> = messageType(
  'distrokv.peer.Fitness',
  codec.createFitness,
  codec.readFitness,
  codec.writeFitness,
  { priority: 1, syncMs: 2, canLead: 3, vitals: 4, problem: 5, hasSlowDisk: 6 },
);

/** Tells the target of a leadership transfer to start an election immediately (Raft dissertation §3.10). */
export type TimeoutNow = Readonly<Record<string, never>>;
export const TimeoutNow: GeneratedType<TimeoutNow> = messageType(
  'distrokv.peer.TimeoutNow',
  codec.createTimeoutNow,
  codec.readTimeoutNow,
  codec.writeTimeoutNow,
  {},
);

/** Forwards commands from a follower to the leader. */
export interface Propose {
  readonly commands: readonly Uint8Array[];
}
export const Propose: GeneratedType<Propose> = messageType(
  'distrokv.peer.Propose',
  codec.createPropose,
  codec.readPropose,
  codec.writePropose,
  { commands: 1 },
);

/**
 * Forwards a membership change to the leader, which accepts it only while `basis` is the log index of the
 * current configuration.
 */
export interface ProposeConfiguration {
  readonly basis: number;
  /** The desired configuration, encoded as described in packages/server/src/consensus/raft-log/FORMAT.md. */
  readonly target: Uint8Array;
}
export const ProposeConfiguration: GeneratedType<ProposeConfiguration> = messageType(
  'distrokv.peer.ProposeConfiguration',
  codec.createProposeConfiguration,
  codec.readProposeConfiguration,
  codec.writeProposeConfiguration,
  { basis: 1, target: 2 },
);

/** Requests a read index from the leader (Raft dissertation §6.4). */
export interface ReadIndex {
  /** Identifies the request and is echoed in the response. */
  readonly context: number;
}
export const ReadIndex: GeneratedType<ReadIndex> = messageType(
  'distrokv.peer.ReadIndex',
  codec.createReadIndex,
  codec.readReadIndex,
  codec.writeReadIndex,
  { context: 1 },
);

export interface ReadIndexResponse {
  readonly context: number;
  /** The read is linearizable once the requester has applied the log up to this index. */
  readonly readIndex: number;
}
export const ReadIndexResponse: GeneratedType<ReadIndexResponse> = messageType(
  'distrokv.peer.ReadIndexResponse',
  codec.createReadIndexResponse,
  codec.readReadIndexResponse,
  codec.writeReadIndexResponse,
  { context: 1, readIndex: 2 },
);

export const Peer: {
  readonly typeName: 'distrokv.peer.Peer';
  readonly methods: {
    /**
     * Carries Raft messages. The first batch from each side is its `hello`. A failed handshake (wrong cluster,
     * unknown member or unknown format) ends the stream with FAILED_PRECONDITION.
     */
    readonly exchange: Method<PeerBatch, PeerBatch, 'bidi-stream'>;
    /**
     * Transfers a Raft snapshot. The caller offers the files of a checkpoint. The receiver requests chunks at its
     * own pace, skipping those that it already has, and sets `done` in its last message.
     */
    readonly snapshot: Method<SnapshotFrame, SnapshotRequest, 'bidi-stream'>;
    /**
     * Returns the ids of a new member, which was either added with MemberAdd or replaces a member that lost its
     * disk.
     */
    readonly join: Method<JoinRequest, JoinResponse, 'unary'>;
    /** Forwards a learner promotion to the leader, the only member that knows whether the learner has caught up. */
    readonly promote: Method<PromoteRequest, PromoteResponse, 'unary'>;
    /** Asks the leader to renew a lease for a member that cannot apply the renewal itself. */
    readonly renew: Method<RenewRequest, RenewResponse, 'unary'>;
    /**
     * The bootstrap check. An initial member with an empty data directory uses it to find out whether it has
     * participated before, in which case it must not vote under its old id.
     */
    readonly meet: Method<MeetRequest, MeetResponse, 'unary'>;
    /**
     * The reverse of Snapshot: a member with a corrupt store requests a snapshot from a peer. The first request
     * carries its hello, and the first frame carries the offer.
     */
    readonly borrow: Method<SnapshotRequest, SnapshotFrame, 'bidi-stream'>;
    /** Returns a hash of the keys and their history at a revision, to detect divergence between members. */
    readonly compare: Method<CompareRequest, CompareResponse, 'unary'>;
    /** Returns immediately, so that the caller can measure the round-trip time. */
    readonly ping: Method<PingRequest, PingResponse, 'unary'>;
    /** Returns the member's status for the dashboard of another member. */
    readonly observe: Method<ObserveRequest, ObserveResponse, 'unary'>;
    /** Starts a step of a purge unless it is under way, and returns at once. */
    readonly erase: Method<EraseRequest, EraseResponse, 'unary'>;
    /**
     * Exchanges reports between two processes that run with automatic membership (--members-file). A process that
     * is not a member yet serves only this call.
     */
    readonly survey: Method<SurveyRequest, SurveyResponse, 'unary'>;
    /**
     * Both sides of a connection prove that they have the peer secret: the caller sends a nonce, the responder its own
     * nonce and its proof, and the caller its proof. A member without a secret responds with UNIMPLEMENTED.
     */
    readonly prove: Method<Proof, Proof, 'bidi-stream'>;
  };
} = {
  typeName: 'distrokv.peer.Peer',
  methods: {
    exchange: { path: '/distrokv.peer.Peer/Exchange', kind: 'bidi-stream', request: PeerBatch, response: PeerBatch },
    snapshot: { path: '/distrokv.peer.Peer/Snapshot', kind: 'bidi-stream', request: SnapshotFrame, response: SnapshotRequest },
    join: { path: '/distrokv.peer.Peer/Join', kind: 'unary', request: JoinRequest, response: JoinResponse },
    promote: { path: '/distrokv.peer.Peer/Promote', kind: 'unary', request: PromoteRequest, response: PromoteResponse },
    renew: { path: '/distrokv.peer.Peer/Renew', kind: 'unary', request: RenewRequest, response: RenewResponse },
    meet: { path: '/distrokv.peer.Peer/Meet', kind: 'unary', request: MeetRequest, response: MeetResponse },
    borrow: { path: '/distrokv.peer.Peer/Borrow', kind: 'bidi-stream', request: SnapshotRequest, response: SnapshotFrame },
    compare: { path: '/distrokv.peer.Peer/Compare', kind: 'unary', request: CompareRequest, response: CompareResponse },
    ping: { path: '/distrokv.peer.Peer/Ping', kind: 'unary', request: PingRequest, response: PingResponse },
    observe: { path: '/distrokv.peer.Peer/Observe', kind: 'unary', request: ObserveRequest, response: ObserveResponse },
    erase: { path: '/distrokv.peer.Peer/Erase', kind: 'unary', request: EraseRequest, response: EraseResponse },
    survey: { path: '/distrokv.peer.Peer/Survey', kind: 'unary', request: SurveyRequest, response: SurveyResponse },
    prove: { path: '/distrokv.peer.Peer/Prove', kind: 'bidi-stream', request: Proof, response: Proof },
  },
};
