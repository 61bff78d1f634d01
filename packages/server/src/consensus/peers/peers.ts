// The connections between members, and the server side of the Peer service.
//
// Each pair of members has two streams per direction (`outbound.ts`), which the sending side opens. A stream begins with a
// handshake in which both sides send a hello. The receiver rejects a sender that speaks another protocol version,
// belongs to another cluster, was removed, or is too old to read the cluster's data. `handshake.ts` adds the check for
// a peer that has lost its state, and `copy-check.ts` the check for one that runs on a copy of a member's data.
//
// A sender that is not in this member's configuration may still be a member, because its configuration may be newer.
// Its messages are accepted, and responses go to the addresses that it advertises, for as long as its stream stays
// open.
import { type LogIndex, type MemberId, RELEASE, hexId, logIndex, memberId } from '@distrokv/base';
import type { ClientTls, Env, Logger, Timer } from '@distrokv/env';
import { GrpcError, type Handlers, type Server, type ServerStream } from '@distrokv/grpc';
import { ApiError, OWN_LEVEL } from '@distrokv/mvcc';
import { peer as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import { serverDefaults } from '../../common/config/config.ts';
import type { PeerSender } from '../replica/options.ts';
import type { Comparison, MovedPeer, PeerAddress, PeerTraffic, PeerOptions, SnapshotSource, Standing, StateHash } from './transport.ts';
import { dial, targetsOf } from './address.ts';
import { fromPeerMessage } from './codec.ts';
import { CopyCheck } from './copy-check.ts';
import { checkCluster, parseRejection, formatRejection } from './handshake.ts';
import { queryStanding, standingToProto } from './bootstrap-query.ts';
import { Outbound } from './outbound.ts';
import type { PeerAuth } from './peer-auth.ts';
import { estimateMessageBytes } from './peer-traffic.ts';
import { acknowledgeData } from './silence-detector.ts';
import { borrowSnapshot, lendSnapshot, offerSnapshot, receiveSnapshot } from './snapshot-stream.ts';
import { StripedSnapshot } from './striped-snapshot.ts';
import { checkPeerRelease } from '../../common/config/oldest-peer.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';
import { hasPeerError, peerErrorMarkers } from '../../common/network/peer-errors.ts';

export const FORMAT_VERSION = 1;
/**
 * The maximum number of unknown senders to connect back to. Messages from further ones are accepted but get no
 * response.
 */
const MAX_UNKNOWN_PEERS = 16;
/** The maximum number of advertised addresses that are used per sender. */
const MAX_ADDRESSES = 8;
/** Long, because the peer has to read its entire store. */
const COMPARE_TIMEOUT_MS = 3_600_000;
const PING_PERIOD_MS = 5000;

export interface PeersOptions extends PeerOptions {
  readonly env: Env;
  readonly logger: Logger;
  /** The size limit for a batch from a peer. */
  readonly maxReceiveBytes: number;
  /** Scales the timeouts, and how quickly a silent connection is replaced. Defaults to `serverDefaults.electionMs`. */
  readonly electionMs?: number;
  /** The size limit of each peer's send queue. Defaults to 32 MiB. */
  readonly maxQueuedBytes?: number | undefined;
  /** Absent from tests that need no authentication. */
  readonly auth?: PeerAuth;
  /** Returns this member's TLS options for https targets. */
  readonly tls: () => Omit<ClientTls, 'protocols'> | undefined;
}

interface Inbound {
  readonly sender: MemberId;
  readonly end: (reason: string) => void;
  /** The addresses that the sender advertised. */
  readonly targets: readonly string[];
}

export class Peers implements PeerSender {
  readonly #options: PeersOptions;
  /** The send queues for the members of the current configuration. */
  #outbound = new Map<MemberId, Outbound>();
  /** The send queues for senders that are not in the current configuration. */
  readonly #unknownPeers = new Map<MemberId, Outbound>();
  /** The open incoming streams. A sender may have several, and may keep any of them. */
  readonly #inbound = new Set<Inbound>();
  readonly #copyCheck: CopyCheck;
  #closed = false;
  readonly #pingTimer: Timer;

  constructor(options: PeersOptions) {
    this.#options = options;
    const { env } = options;
    this.#copyCheck = new CopyCheck({
      ...options,
      hello: () => this.#hello(),
      isConnected: (member) => this.connectedSinceMs(member) !== undefined,
      accepts: async (member, hello) => (await this.#checkGreeting(member, hello)) === undefined,
    });
    this.#pingTimer = env.timers.every(PING_PERIOD_MS, () => {
      const timeoutMs = peerTimeoutMs('ping', options.electionMs);
      for (const { channel, traffic } of this.#outbound.values()) if (channel) void traffic.measureRoundTrip(env, channel, timeoutMs);
    });
  }

  #hello(): pb.PeerHello {
    const { clusterId, memberId: localId, peerUrls, greeting } = this.#options;
    const { number, run, clusterUuid, initialDigest = 0 } = greeting();
    return pb.PeerHello.create({
      clusterId,
      memberId: localId,
      formatVersion: FORMAT_VERSION,
      peerUrls,
      level: OWN_LEVEL,
      release: RELEASE,
      startNumber: number,
      run,
      clusterUuid,
      initialDigest,
    });
  }

  /** Registers the Peer service on `server`. */
  serve(server: Server): void {
    const { auth, memberId: localId } = this.#options;
    const handlers: Handlers<typeof pb.Peer> = {
      exchange: (stream) => this.#receive(stream),
      snapshot: (stream) =>
        receiveSnapshot(
          stream,
          (hello) => this.#checkHello(hello),
          (source, sender) => this.#receiveSnapshot(source, sender),
        ),
      borrow: (stream) => lendSnapshot(stream, (hello) => this.#checkHello(hello), this.#options.onBorrow),
      compare: async (comparison) => await withGrpcStatus(this.#options.onCompare(comparison)),
      join: async ({ peerUrls, replace }, call) => {
        const identity = await withGrpcStatus(this.#options.onJoin(peerUrls, replace, auth?.isMember(call) === true));
        this.#outbound.get(memberId(identity.memberId))?.onJoin();
        return identity;
      },
      promote: async (request) => {
        await withGrpcStatus(this.#options.onPromote(memberId(request.memberId)));
        return {};
      },
      renew: (request) => withGrpcStatus(this.#options.onRenew(request)),
      ping: () => ({ wallMs: Math.round(this.#options.env.clock.wallMs()) }),
      ...(this.#options.onSurvey && { survey: this.#options.onSurvey }),
      ...(this.#options.onErase && { erase: this.#options.onErase }),
      observe: (request) => {
        if (this.#options.onObserve === undefined) throw new GrpcError('unimplemented', 'this member does not support Observe');
        return this.#options.onObserve(request);
      },
      meet: async ({ clusterId, memberId: requester }) => ({
        standing: standingToProto[await this.#options.onBootstrapCheck(clusterId, memberId(requester))],
      }),
    };
    server.addService(pb.Peer, auth?.guard(localId, handlers) ?? handlers);
  }

  /** Closes the connections to and from `member`, which forces a new handshake in both directions. */
  part(member: MemberId): void {
    for (const { sender, end } of this.#inbound) if (sender === member) end('stream closed to repeat the handshake');
    this.#outboundTo(member)?.reconnect();
  }

  /** Asks a peer whether this member, whose data directory is empty, has participated before. */
  meet(other: PeerAddress): Promise<Standing> {
    return queryStanding(other, this.#options);
  }

  update(peers: readonly PeerAddress[]): void {
    const previous = this.#outbound;
    this.#outbound = new Map();
    for (const address of peers) {
      const existing = previous.get(address.id) ?? this.#unknownPeers.get(address.id);
      existing?.update(address);
      this.#outbound.set(address.id, existing ?? this.#open(address));
    }
    for (const [id, outbound] of [...previous, ...this.#unknownPeers]) if (this.#outbound.get(id) !== outbound) void outbound.close();
    this.#unknownPeers.clear();
    // Recheck the open streams. Their handshake may predate the new configuration, or this member's participation in
    // consensus.
    for (const { sender, end, targets } of this.#inbound) {
      if (this.#options.isRemoved(sender)) end(peerErrorMarkers['member-removed']);
      else this.#connectBack(sender, targets);
    }
  }

  #open(address: PeerAddress): Outbound {
    const { env, logger, maxReceiveBytes, maxQueuedBytes, onUnsent, tls, electionMs = serverDefaults.electionMs } = this.#options;
    const peerId = address.id;
    return new Outbound(address, {
      env,
      logger,
      hello: () => this.#hello(),
      peerId,
      auth: this.#options.auth,
      maxReceiveBytes,
      maxQueuedBytes,
      electionMs,
      rejectionOf: async (hello) => this.#checkFeatureLevel(hello) ?? (await this.#checkGreeting(peerId, hello)),
      onFailure: (reason) => this.#onLinkFailure(peerId, reason),
      onRefused: () => this.#onRefused(peerId),
      onUnsent,
      tls,
    });
  }

  /** Returns the error message with which to reject the peer if it is too old, has lost state or belongs to another cluster. */
  async #checkGreeting(member: MemberId, hello: pb.PeerHello): Promise<string | undefined> {
    const tooOld = checkPeerRelease(hello);
    if (tooOld !== undefined) return tooOld;
    const { startNumber, run, clusterUuid, initialDigest } = hello;
    const rejection = await this.#options.onGreeting(member, { number: startNumber, run, clusterUuid, initialDigest });
    if (rejection === undefined) this.#copyCheck.onAccepted(member, hello);
    return rejection && formatRejection(rejection);
  }

  /** Like `#checkGreeting`, for a process that has dialed this member. A copy is rejected before its start is recorded. */
  async #checkCaller(member: MemberId, hello: pb.PeerHello): Promise<string | undefined> {
    const isSameCluster = checkCluster(member, hello, this.#options.greeting()) === undefined;
    const rejection = isSameCluster ? await this.#copyCheck.rejectionOf(member, hello) : undefined;
    return rejection ?? (await this.#checkGreeting(member, hello));
  }

  /** A refusal alone may come from a wrong address or a firewall, while the peer is alive on another connection. */
  #onRefused(peer: MemberId): void {
    const isConnected = this.#outboundTo(peer)?.channel !== undefined || [...this.#inbound].some(({ sender }) => sender === peer);
    if (!isConnected) this.#options.onDown?.(peer);
  }

  #onLinkFailure(peer: MemberId, reason: string): void {
    const rejection = parseRejection(reason);
    if (rejection) this.#options.onRejectedByPeer(peer, rejection);
    else if (hasPeerError(reason, 'member-removed')) this.#options.onRemoved();
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      const outbound = this.#outboundTo(message.to);
      if (outbound) outbound.send(message);
      else this.#options.onUnsent([message]);
    }
    for (const outbound of this.#outbound.values()) outbound.flush();
    for (const outbound of this.#unknownPeers.values()) outbound.flush();
  }

  #outboundTo(member: MemberId): Outbound | undefined {
    return this.#outbound.get(member) ?? this.#unknownPeers.get(member);
  }

  connectedSinceMs(peer: MemberId): number | undefined {
    return this.#outbound.get(peer)?.connectedSinceMs;
  }

  levelOf(peer: MemberId): number | undefined {
    return this.#outbound.get(peer)?.level;
  }

  releaseOf(peer: MemberId): string | undefined {
    return this.#outbound.get(peer)?.release;
  }

  blocked(): MemberId[] {
    return [...this.#outbound].flatMap(([member, { isBlocked }]) => (isBlocked ? [member] : []));
  }

  /** The members that are connected at an address that the configuration does not list. */
  get moved(): MovedPeer[] {
    return [...this.#outbound.values()].flatMap(({ moved }) => moved ?? []);
  }

  get traffic(): PeerTraffic[] {
    return [...this.#outbound].map(([member, { connectedSinceMs, queuedBytes, traffic }]) => {
      const { sentBytes, receivedBytes, lostMessages, roundTrips, disconnects, snapshotsUnderWay, snapshotFailures, snapshots } = traffic;
      const messages = { sentBytes, receivedBytes, queuedBytes, lostMessages, roundTrips, clockOffsetMs: traffic.clockOffsetMs };
      return {
        member,
        isConnected: connectedSinceMs !== undefined,
        ...messages,
        disconnects,
        snapshotsUnderWay,
        snapshotFailures,
        snapshots,
      };
    });
  }

  /** Sends a Raft snapshot, and resolves with the last index that it covers. Rejects with GrpcError. */
  async sendSnapshot(to: MemberId, source: SnapshotSource): Promise<LogIndex> {
    const sending = offerSnapshot(this.#channelTo(to, 'bulkChannel'), this.#hello(), source);
    const counters = this.#outbound.get(to)?.traffic;
    return logIndex(await (counters?.trackSnapshot(this.#options.env, sending) ?? sending));
  }

  async #receiveSnapshot(source: SnapshotSource, sender: MemberId): Promise<LogIndex> {
    using striped = new StripedSnapshot(source, async (signal) => {
      const target = this.#outboundTo(sender)?.target;
      if (target === undefined) throw notConnected(sender);
      const channel = dial(target, this.#options);
      signal.addEventListener('abort', () => channel.close());
      await this.#options.auth?.introduce(channel, target, sender);
      return await borrowSnapshot(channel, this.#hello(), logIndex(0), this.#options.env.timers);
    });
    return await this.#options.onSnapshot(striped);
  }

  /** Rejects with GrpcError. */
  async hasSecret(peer: MemberId): Promise<boolean> {
    const target = this.#outboundTo(peer)?.target ?? '';
    return (await this.#options.auth?.introduce(this.#channelTo(peer), target, peer)) === true;
  }

  compare(peer: MemberId, comparison: Comparison): Promise<StateHash> {
    return this.#channelTo(peer, 'bulkChannel').unary(pb.Peer.methods.compare, comparison, { timeoutMs: COMPARE_TIMEOUT_MS });
  }

  async promote(leader: MemberId, learner: MemberId): Promise<void> {
    await this.#channelTo(leader).unary(pb.Peer.methods.promote, { memberId: learner }, this.#within('forward'));
  }

  async erase(member: MemberId, request: pb.EraseRequest): Promise<pb.EraseResponse> {
    return await this.#channelTo(member).unary(pb.Peer.methods.erase, request, this.#within('forward'));
  }

  async renew(leader: MemberId, request: pb.RenewRequest): Promise<pb.RenewResponse> {
    return await this.#channelTo(leader).unary(pb.Peer.methods.renew, request, this.#within('forward'));
  }

  async wallMs(member: MemberId): Promise<number> {
    return (await this.#channelTo(member).unary(pb.Peer.methods.ping, {}, this.#within('observe'))).wallMs;
  }

  /** Rejects with GrpcError. */
  async observe(member: MemberId, request: pb.ObserveRequest): Promise<pb.ObserveResponse> {
    return await this.#channelTo(member).unary(pb.Peer.methods.observe, request, this.#within('observe'));
  }

  #within(work: 'forward' | 'observe'): { readonly timeoutMs: number } {
    return { timeoutMs: peerTimeoutMs(work, this.#options.electionMs) };
  }

  #channelTo(member: MemberId, kind: 'channel' | 'bulkChannel' = 'channel'): Outbound['channel'] & {} {
    const channel = this.#outboundTo(member)?.[kind];
    if (!channel) throw notConnected(member);
    return channel;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#pingTimer.cancel();
    this.#copyCheck.close();
    await Promise.all([...this.#outbound.values(), ...this.#unknownPeers.values()].map((outbound) => outbound.close()));
  }

  async #receive(stream: ServerStream<pb.PeerBatch, pb.PeerBatch>): Promise<void> {
    const batches = stream.requests[Symbol.asyncIterator]();
    let rejectNext: (error: unknown) => void = () => {};
    const end = (reason: string): void => rejectNext(new GrpcError('failed-precondition', reason));
    const nextBatch = (): Promise<IteratorResult<pb.PeerBatch>> =>
      new Promise((resolve, reject) => {
        rejectNext = reject;
        batches.next().then(resolve, reject);
      });
    let sender: MemberId | undefined;
    let inbound: Inbound | undefined;
    let stopAcknowledging: (() => void) | undefined;
    try {
      for (;;) {
        const next = await nextBatch();
        if (next.done === true) return;
        const batch = next.value;
        if (sender === undefined) {
          sender = this.#checkHello(batch.hello);
          const rejection = batch.hello && (await this.#checkCaller(sender, batch.hello));
          if (rejection !== undefined) throw new GrpcError('failed-precondition', rejection);
          const targets = targetsOf(batch.hello?.peerUrls.slice(0, MAX_ADDRESSES) ?? []);
          inbound = { sender, end, targets };
          this.#inbound.add(inbound);
          this.#outboundTo(sender)?.onInboundHello(targets);
          this.#connectBack(sender, targets);
          stream.send({ messages: [], hello: this.#hello() });
          const ackIntervalMs = batch.hello?.ackIntervalMs ?? 0;
          if (ackIntervalMs > 0) stopAcknowledging = acknowledgeData(stream, this.#options.env.clock, ackIntervalMs);
        }
        if (batch.messages.some((m) => m.from !== sender))
          throw new GrpcError('invalid-argument', 'the sender of a message does not match the member ID in the handshake');
        const messages = batch.messages.map(fromPeerMessage).filter((message) => message !== undefined);
        const traffic = this.#outboundTo(sender)?.traffic;
        if (traffic) for (const message of messages) traffic.receivedBytes += estimateMessageBytes(message);
        if (messages.length > 0) this.#options.onMessages(messages);
      }
    } finally {
      stopAcknowledging?.();
      if (inbound !== undefined) this.#removeInbound(inbound);
    }
  }

  /** Closes the connection back to an unknown sender when the sender's last stream ends. */
  #removeInbound(inbound: Inbound): void {
    const { sender } = inbound;
    this.#inbound.delete(inbound);
    if ([...this.#inbound].some((other) => other.sender === sender)) return;
    void this.#unknownPeers.get(sender)?.close();
    this.#unknownPeers.delete(sender);
  }

  /**
   * Connects to the advertised addresses of a sender that is not in the configuration. This waits until this member
   * participates in consensus: before that it has nothing to send, and its hello would lack the incarnation, which the
   * peer would then never learn.
   */
  #connectBack(sender: MemberId, targets: readonly string[]): void {
    if (
      !this.#options.takesPart() ||
      this.#closed ||
      targets.length === 0 ||
      this.#outboundTo(sender) ||
      this.#unknownPeers.size >= MAX_UNKNOWN_PEERS
    )
      return;
    this.#unknownPeers.set(sender, this.#open({ id: sender, targets }));
  }

  #checkHello(hello: pb.PeerHello | undefined): MemberId {
    const { clusterId, memberId: localId, isRemoved } = this.#options;
    const rejection = (reason: string): GrpcError => new GrpcError('failed-precondition', reason);
    if (!hello) throw rejection('a peer stream must begin with a hello');
    if (hello.formatVersion !== FORMAT_VERSION)
      throw rejection(`unsupported peer protocol version ${hello.formatVersion}: this member supports version ${FORMAT_VERSION}`);
    if (hello.clusterId !== clusterId)
      throw rejection(
        `${peerErrorMarkers['cluster-id-mismatch']}: this member belongs to cluster ${hexId(clusterId)}, not ${hexId(hello.clusterId)}`,
      );
    if (hello.memberId === localId) throw rejection(`both sides of the connection are member ${hexId(localId)}: check the peer URLs`);
    if (hello.memberId === 0n) throw rejection('the hello has no member ID');
    const sender = memberId(hello.memberId);
    if (isRemoved(sender)) throw rejection(this.#removalOf(sender, hello));
    const levelError = this.#checkFeatureLevel(hello);
    if (levelError !== undefined) throw rejection(levelError);
    return sender;
  }

  /**
   * Returns the error message for a sender whose ID this cluster has removed. Only a removal that the sender's own cluster
   * has committed may make it discard its data. A cluster that was recreated with the same flags has the same member IDs.
   */
  #removalOf(sender: MemberId, hello: pb.PeerHello): string {
    const { greeting, takesPart, wasForced } = this.#options;
    // The greeting has no cluster UUID to compare yet.
    if (!takesPart()) return 'this member is starting';
    const mismatch = checkCluster(sender, hello, greeting());
    // A sender with a corrupt store cannot report its cluster UUID.
    if (wasForced() && (mismatch !== undefined || hello.clusterUuid.length === 0))
      return formatRejection({ kind: 'superseded', why: 'a new cluster was forced without it' });
    return mismatch === undefined ? peerErrorMarkers['member-removed'] : formatRejection(mismatch);
  }

  /**
   * Returns an error message if the peer's feature level is too low to read this member's store. Such a peer must
   * receive neither log entries nor a snapshot.
   */
  #checkFeatureLevel(hello: pb.PeerHello): string | undefined {
    if (hello.level >= this.#options.level()) return undefined;
    return `member ${hexId(hello.memberId)} runs an older version, which cannot read this cluster's data: upgrade it`;
  }
}

function notConnected(member: MemberId): GrpcError {
  return new GrpcError('unavailable', `not connected to member ${hexId(member)}`);
}

async function withGrpcStatus<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof ApiError ? new GrpcError(error.status, error.message, { cause: error }) : error;
  }
}
