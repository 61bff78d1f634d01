// The interfaces through which a member communicates with peers and clients. The transport is injected, so that the
// simulator can run the same member code without sockets.
import type { Socket } from '@distrokv/env';
import type { ClusterId, Histogram, LogIndex, MemberId } from '@distrokv/base';
import type { Channel, ConnectionHold, Server, ServerCounts } from '@distrokv/grpc';
import type { peer as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import type { ExpiringFile } from '../../common/network/certificate-expiry.ts';
import type { CallLatency } from '../../common/call-latency.ts';
import type { HttpHandler, HttpObserver } from '../../common/network/http-types.ts';
import type { PeerRejection, Greeting } from './handshake.ts';
import type { PeerSender } from '../replica/options.ts';

/** The addresses at which to reach a member. */
export interface PeerAddress {
  readonly id: MemberId;
  /** One or more dial targets: "host:port", or "https://host:port" for TLS. */
  readonly targets: readonly string[];
  /** Fallback targets, which are tried while the member does not respond at `targets`. */
  readonly elsewhere?: readonly string[];
  /**
   * Set if the whole cluster has left its registered addresses. `targets` are then not dialed, because this cluster may
   * be a copy of one that still runs there.
   */
  readonly isVacated?: boolean;
}

/** Returns the registered targets at which the member may still be. */
export function currentTargetsOf({ targets, isVacated = false }: PeerAddress): readonly string[] {
  return isVacated ? [] : targets;
}

/** Where the peers of a member are supposed to be. */
export interface PeerDirectory {
  /** Returns undefined if `member` is not in the configuration. */
  addressOf(member: MemberId): PeerAddress | undefined;
  /** Whether a member may appear at these URLs before it is registered there. */
  allowsMoveTo(peerUrls: readonly string[]): boolean;
}

/** A member that is connected at an address that the configuration does not list. */
export interface MovedPeer {
  readonly id: MemberId;
  /** The dial target at which the member is connected. */
  readonly at: string;
  readonly listed: readonly string[];
  /** The monotonic time since which the member has been connected at an unlisted address. */
  readonly sinceMs: number;
}

/** The identity that a joining member is assigned. */
export interface JoinedAs {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
}

/**
 * A peer's response to the bootstrap check of a member whose data directory is empty.
 *
 * - `empty`: the peer has no data either.
 * - `new`: the peer is the leader, and confirms that the member has never participated.
 * - `known`: the member has participated before.
 * - `unknown`: the peer has data but is not the leader, so it cannot be sure.
 */
export type Standing = 'empty' | 'new' | 'known' | 'unknown';

/** The name and size of one file of a Raft snapshot. */
export interface SnapshotFile {
  readonly name: string;
  readonly bytes: number;
}

/** A Raft snapshot on another member. Its files are read in chunks, at the pace of the reader. */
export interface SnapshotSource {
  /** Identifies the checkpoint. An interrupted transfer can resume if the ID is the same. */
  readonly id: bigint;
  readonly files: readonly SnapshotFile[];
  /**
   * Reads up to `length` bytes of the file at index `file` in `files`. Returns fewer only at the end of the file. Reads
   * may overlap, and complete in order.
   */
  read(file: number, offset: number, length: number): Promise<Uint8Array>;
}

/** A Raft snapshot that another member keeps available until it is closed. */
export interface LentSnapshot extends SnapshotSource {
  close(): Promise<void>;
}

/**
 * Requests a Raft snapshot that covers at least `index` from the member at one of `targets`. Rejects with GrpcError.
 */
export type Borrow = (targets: readonly string[], requester: JoinedAs, index: LogIndex) => Promise<LentSnapshot>;

/**
 * A hash of a member's state, for the corruption check. `hash` covers the keys and their history since
 * `compactRevision`.
 */
export interface StateHash {
  readonly hash: number;
  /** 0 if the history has never been compacted. */
  readonly compactRevision: number;
  /** The digest of the replicated state, or 0 if it is unknown. */
  readonly unversionedHash: number;
}

/**
 * A request for a member's state hash at a revision. If the hash differs from the majority's, the request is repeated
 * with `majority` set.
 */
export interface Comparison {
  readonly revision: number;
  /** The feature level of the requester. */
  readonly level: number;
  readonly majority: StateHash | undefined;
  /** The log index at which the digest is taken. */
  readonly unversionedIndex: number;
}

/** A member's identity, and the callbacks through which the peer transport delivers messages and requests to it. */
export interface PeerOptions {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
  /** The URLs that this member advertises to peers, such as "http://host:port". */
  readonly peerUrls: readonly string[];
  readonly directory: PeerDirectory;
  readonly onMessages: (messages: readonly Message[]) => void;
  /**
   * Reports messages that were definitely not sent, because the peer is disconnected or too slow. May be called from
   * within `send`.
   */
  readonly onUnsent: (messages: readonly Message[]) => void;
  /** Called, possibly many times, while no connection to or from a peer is open and its port refuses new ones. */
  readonly onDown?: (peer: MemberId) => void;
  /** Whether this member participates in consensus yet. Until it does, its greeting is anonymous. */
  readonly takesPart: () => boolean;
  /** Returns this member's greeting for a handshake. The result changes over time. */
  readonly greeting: () => Greeting;
  /**
   * Checks a peer's greeting before its first message is accepted. Resolves with the reason to reject the peer, if any,
   * which is sent to the peer.
   */
  readonly onGreeting: (from: MemberId, greeting: Greeting) => Promise<PeerRejection | undefined>;
  /** Called when a peer has rejected this member's greeting. */
  readonly onRejectedByPeer: (by: MemberId, disowned: PeerRejection) => void;
  /** Handles the bootstrap check of a member whose data directory is empty. Rejects with GrpcError. */
  readonly onBootstrapCheck: (clusterId: bigint, requester: MemberId) => Promise<Standing>;
  /** Whether `member` was removed from the cluster. Its streams are then rejected with that reason. */
  readonly isRemoved: (member: MemberId) => boolean;
  /** Whether this member's cluster was forced, and so supersedes the one that its removed members belong to. */
  readonly wasForced: () => boolean;
  /** Whether the store has recorded that peers must prove that they have the peer secret. */
  readonly requiresSecret?: () => boolean;
  /** Called when a peer reports that this member was removed. */
  readonly onRemoved: () => void;
  /** Returns the feature level that this member's applied state requires. Peers below it are rejected. */
  readonly level: () => number;
  /**
   * Handles a Raft snapshot from the leader. Resolves with the last index that it covers, once it has been accepted for
   * installation or found unnecessary.
   */
  readonly onSnapshot: (source: SnapshotSource) => Promise<LogIndex>;
  /** Handles the snapshot request of a member whose store is corrupt. Rejects with GrpcError. */
  readonly onBorrow: (index: LogIndex) => Promise<LentSnapshot>;
  /** Handles a request for this member's state hash. Rejects with GrpcError or ApiError. */
  readonly onCompare: (comparison: Comparison) => Promise<StateHash>;
  /**
   * Handles a joining member's request for its identity. If `replace` is set, it replaces the member that has these
   * URLs. `isProven` says that it has a peer certificate or the peer secret. Rejects with ApiError or GrpcError.
   */
  readonly onJoin: (peerUrls: readonly string[], replace: boolean, isProven: boolean) => Promise<JoinedAs>;
  /** Handles a peer's request for this member's status, for the dashboard. */
  readonly onObserve?: (request: pb.ObserveRequest) => pb.ObserveResponse;
  /** Handles a peer's request for a step of a purge. */
  readonly onErase?: (request: pb.EraseRequest) => Promise<pb.EraseResponse>;
  /** Handles a survey of automatic membership. Absent if the member runs without it. Throws GrpcError. */
  readonly onSurvey?: (request: pb.SurveyRequest) => pb.SurveyResponse;
  /** Handles a request to promote a learner, which a follower has forwarded to this leader. */
  readonly onPromote: (learner: MemberId) => Promise<void>;
  /** Handles a lease renewal that a lagging member has forwarded. */
  readonly onRenew: (request: pb.RenewRequest) => Promise<pb.RenewResponse>;
}

/** Statistics on the traffic with one peer since this member started. */
export interface PeerTraffic {
  readonly member: MemberId;
  readonly isConnected: boolean;
  /** The estimated size of the Raft messages sent and received. */
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** The estimated size of the messages in the send queue. */
  readonly queuedBytes: number;
  /** The number of messages that were dropped because the peer was disconnected or too slow. */
  readonly lostMessages: number;
  /** Round-trip times in seconds. */
  readonly roundTrips: Histogram;
  /** By how much the peer's wall clock is certainly ahead of this member's. 0 if it is unknown. */
  readonly clockOffsetMs: number;
  /** The number of times that the connection was lost. */
  readonly disconnects: number;
  /**
   * Raft snapshot transfers: the number in flight, the number that failed, and the duration in seconds of those that
   * succeeded.
   */
  readonly snapshotsUnderWay: number;
  readonly snapshotFailures: number;
  readonly snapshots: Histogram;
}

/** A member's connections to its peers. */
export interface PeerTransport extends PeerSender {
  /** Starts accepting connections from peers. */
  listen(): Promise<void>;
  /**
   * Sets the peers to connect to. Any other member is contacted only in response to its messages. A working connection
   * is kept until its member responds at a new address.
   */
  update(peers: readonly PeerAddress[]): void;
  /** Closes the connections to and from `member`, which forces a new handshake in both directions. */
  part(member: MemberId): void;
  /**
   * Asks a peer whether this member, whose data directory is empty, has participated before. Rejects with GrpcError.
   */
  meet(other: PeerAddress): Promise<Standing>;
  /** Returns the monotonic time since which `peer` has been connected, or undefined if it is not connected. */
  connectedSinceMs(peer: MemberId): number | undefined;
  /**
   * Returns the members that are connected at an unlisted address. Absent from transports that do not use addresses.
   */
  moved?(): readonly MovedPeer[];
  /** Returns the statistics for each member of the configuration. Absent from transports that do not use a network. */
  traffic?(): readonly PeerTraffic[];
  /** Sends a Raft snapshot, and resolves with the last index that the peer has once the snapshot is installed. */
  sendSnapshot(to: MemberId, source: SnapshotSource): Promise<LogIndex>;
  /**
   * Requests a member's status for the dashboard. Rejects with GrpcError, which is `unimplemented` if the member's
   * version is too old.
   */
  observe?(member: MemberId, request: pb.ObserveRequest): Promise<pb.ObserveResponse>;
  /** Asks a peer to prove that it has this member's secret. Rejects with GrpcError. Absent without a secret. */
  hasSecret?(peer: MemberId): Promise<boolean>;
  /** Call it when `requiresSecret` has become true. It ends what has been admitted without a proof. */
  enforceSecret?(): void;
  /** Requests a peer's state hash. Rejects with GrpcError. */
  compare?(peer: MemberId, comparison: Comparison): Promise<StateHash>;
  /** Returns the validity of the certificates in use. Absent from transports without ports. */
  certificates?(): readonly ExpiringFile[];
  /** Asks a member for a step of a purge. Rejects with GrpcError. */
  erase(member: MemberId, request: pb.EraseRequest): Promise<pb.EraseResponse>;
  /** Forwards a request to promote a learner to the leader. */
  promote(leader: MemberId, learner: MemberId): Promise<void>;
  /** Forwards a lease renewal to the leader. Rejects with GrpcError. */
  renew(leader: MemberId, request: pb.RenewRequest): Promise<pb.RenewResponse>;
  /** Reads a member's wall clock. Rejects with GrpcError. */
  wallMs(member: MemberId): Promise<number>;
  close(): Promise<void>;
}

/** The endpoints on which a member serves clients. */
export interface ClientTransport extends Pick<Server, 'addService'> {
  /**
   * Adds an HTTP handler for clients. With `forMonitors` it is also served on the metrics ports, which are often more
   * widely accessible, so such a handler must not expose or modify data. Absent from transports without ports.
   */
  addHttp?(handler: HttpHandler, options?: { readonly forMonitors: boolean }): void;
  /**
   * Serves HTTP on the trusted sockets that are passed to `accept`. `createHandler` is called for the first request. Absent from
   * transports that do not support embedding.
   */
  serveTrustedHttp?(createHandler: (parts: Pick<ClientTransport, 'counts' | 'gateway'>) => Promise<HttpHandler>): void;
  /** Sets the observer of HTTP responses on the client ports. Absent from transports without ports. */
  observeHttp?(observer: HttpObserver): void;
  /** Counters of the calls from clients. */
  readonly counts?: ServerCounts;
  readonly callTimes?: CallLatency;
  /** Returns the size of the responses that clients have not read yet. */
  unsentBytes?(): number;
  /** Returns the size of the requests that have been partly received. */
  arrivingBytes?(): number;
  /** The JSON gateway under /v3/. The dashboard uses it even if it is disabled for clients. */
  readonly gateway?: HttpHandler;
  /** Returns an in-process channel to this member. Absent from transports that do not support embedding. */
  connectLocally?(target: string): Channel;
  /** See `OwnServer.accept`. Absent from transports that do not support embedding. */
  accept?(socket: Socket): void;
  /** See `Server.holdConnections`. Absent from transports without ports. */
  holdConnections?(hold: (peer: string) => ConnectionHold | undefined): void;
  /** Absent from transports without ports. */
  readonly budgetArrivingRequests?: Server['budgetArrivingRequests'];
  /** Returns the validity of the certificates in use. Absent from transports without ports. */
  certificates?(): readonly ExpiringFile[];
  /** Starts listening, and returns the client addresses as "host:port". */
  listen(): Promise<string[]>;
  /** Stops accepting calls, and cancels those that have not finished after `graceMs`. */
  close(options: { readonly graceMs: number }): Promise<void>;
}

/** Creates the peer and client transports of a member. */
export interface Transport {
  peers(options: PeerOptions): PeerTransport;
  clients(): ClientTransport;
}

/**
 * Bounds the memory of a snapshot transfer: the bytes that are in flight, or have arrived and are not consumed yet.
 */
export const MAX_READ_AHEAD_BYTES: number = 16 << 20;
