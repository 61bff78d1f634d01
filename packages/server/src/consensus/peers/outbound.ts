// The send queue for one peer, and the choice of the address at which to reach it.
//
// Messages are dropped when the connection breaks, or when the peer reads too slowly for the queue to stay bounded.
// Raft tolerates this. Dropped messages are reported through `onUnsent`, because Raft does not resend forwarded
// proposals. For the same reason, messages stay in the queue while the connection is overdue, as it is after a partition.
//
// Heartbeats, votes and read indexes bypass the queue on a connection of their own (`control-link.ts`).
//
// The configuration lists a member's addresses, but the list can be ahead of the member (which is about to move),
// behind it (it has already moved), or wrong. A working connection is therefore kept until the peer completes a
// handshake at a listed address. While no listed address responds, a fallback link tries the addresses that the peer
// advertises, the ones it had before, and the ones from this member's settings. The handshake verifies the member ID,
// so a wrong address costs only a failed attempt.
import { assert, defined } from '@distrokv/base';
import type { peer as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import { type MovedPeer, type PeerAddress, type PeerOptions, currentTargetsOf } from './transport.ts';
import { toPeerMessage } from './codec.ts';
import { ControlLink } from './control-link.ts';
import { TrafficCounters, estimateMessageBytes } from './peer-traffic.ts';
import { type LinkEvents, type LinkOptions, PeerLink, type PeerStream } from './link.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';

/** The size limit of a batch. A larger message is sent in a batch of its own. */
const BATCH_BYTES = 1 << 20;
/** The default size limit of the send queue. */
const MAX_QUEUED_BYTES = 32 << 20;

export interface OutboundOptions extends LinkOptions, Pick<PeerOptions, 'onUnsent'> {
  readonly maxQueuedBytes?: number | undefined;
}

export class Outbound implements LinkEvents {
  readonly traffic: TrafficCounters = new TrafficCounters();
  readonly #options: OutboundOptions;
  /** The peer's listed addresses, and its configured fallback addresses. */
  #address: PeerAddress;
  /** The link to the listed addresses. */
  #listed: PeerLink;
  /** The link to other addresses. It exists only while no listed address responds. */
  #fallback: PeerLink | undefined;
  /** The link that carries messages: `#listed` or `#fallback`. */
  #current: PeerLink | undefined;
  /** Leads to the same target as `#current`, and exists as long as that does. */
  #control: ControlLink | undefined;
  /** Replaced links that still have messages in flight. */
  readonly #draining = new Set<PeerLink>();
  /**
   * The sources of fallback addresses: those that the peer advertises, was last reached at, and was previously listed
   * at.
   */
  #advertisedTargets: readonly string[] = [];
  #lastReachedTargets: readonly string[] = [];
  #previousTargets: readonly string[] = [];
  #connectedSinceMs: number | undefined;
  #fallbackSinceMs: number | undefined;
  #queue: Message[] = [];
  #queuedBytes = 0;
  /** The stream that is being written to. */
  #sending: PeerStream | undefined;
  /** Pending until the previous connection has drained, or a timeout. Messages stay in order unless it times out. */
  #switchover: Promise<void> | undefined;
  #closed = false;

  constructor(address: PeerAddress, options: OutboundOptions) {
    this.#options = options;
    this.#address = address;
    this.#listed = this.#linkTo(currentTargetsOf(address));
    if (address.isVacated === true) this.#updateFallbackLink();
  }

  /** The monotonic time since which the peer has been connected without interruption. */
  get connectedSinceMs(): number | undefined {
    return this.#connectedSinceMs;
  }

  /** Whether the main connection has stopped carrying bytes. */
  get isBlocked(): boolean {
    return this.#current?.isSilent === true;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** The feature level that the peer reported, while it is connected. */
  get level(): number | undefined {
    return this.#current?.level;
  }

  get release(): string | undefined {
    return this.#current?.release;
  }

  /** The channel for small calls to the peer, while it is connected. */
  get channel(): PeerLink['channel'] {
    return this.#control?.link.channel ?? this.bulkChannel;
  }

  /** The channel for large or long calls, while the peer is connected. */
  get bulkChannel(): PeerLink['channel'] {
    return this.#current?.channel;
  }

  /** The target in use, while the peer is connected. */
  get target(): string | undefined {
    return this.#current?.target;
  }

  /** Set while the peer is connected at an unlisted address. */
  get moved(): MovedPeer | undefined {
    const [at, sinceMs] = [this.#current?.target, this.#fallbackSinceMs];
    if (at === undefined || sinceMs === undefined || this.#address.targets.includes(at)) return undefined;
    return { id: this.#address.id, at, listed: this.#address.targets, sinceMs };
  }

  /** Applies the peer's addresses from a new configuration. */
  update(address: PeerAddress): void {
    const previous = currentTargetsOf(this.#address);
    const targets = currentTargetsOf(address);
    this.#address = address;
    if (targets.join() === previous.join()) return;
    this.#previousTargets = previous;
    const [listed, fallback] = [this.#listed, this.#fallback];
    assert(!listed.stream || !fallback, 'there is no fallback link while the listed link is connected');
    if (isConnectedTo(listed, targets)) listed.targets = targets;
    else if (fallback && isConnectedTo(fallback, targets)) {
      fallback.targets = targets;
      this.#listed = fallback;
      this.#fallback = undefined;
      void listed.close();
    } else {
      // Keep a working connection until the peer responds at a new address.
      if (listed.stream) this.#fallback = listed;
      else void listed.close();
      this.#listed = this.#linkTo(targets);
    }
    this.#updateFallbackTime();
    this.#updateFallbackLink();
  }

  /**
   * Called when the peer has connected to this member and advertised `targets`. If there is no outgoing connection,
   * retries at once.
   */
  onInboundHello(targets: readonly string[]): void {
    if (targets.length > 0) this.#advertisedTargets = targets;
    this.#updateFallbackLink();
    if (this.#current) return;
    this.#listed.retryNow();
    this.#fallback?.retryNow();
  }

  /** Called when the peer has asked for its identity. It is about to listen, and dials nobody until it is dialed. */
  onJoin(): void {
    this.#listed.resetBackoff();
  }

  send(message: Message): void {
    const bytes = estimateMessageBytes(message);
    if (this.#control?.offer(message) === true) {
      this.traffic.sentBytes += bytes;
      return;
    }
    const { maxQueuedBytes = MAX_QUEUED_BYTES } = this.#options;
    // Drop the message if the peer is disconnected or too slow. An empty queue accepts a message of any size, or a
    // large one could never be sent.
    if (!this.#current || (this.#queuedBytes > 0 && this.#queuedBytes + bytes > maxQueuedBytes)) {
      this.#drop([message]);
      return;
    }
    this.#queue.push(message);
    this.#queuedBytes += bytes;
  }

  /** Sends the queued messages. */
  flush(): void {
    this.#control?.flush();
    const current = this.#current;
    if (current && current.stream !== this.#sending && this.#queue.length > 0) void this.#sendQueued(current, current.stream as PeerStream);
  }

  /** Closes the current connection and opens a new one. */
  reconnect(): void {
    this.#current?.reconnect();
  }

  async close(): Promise<void> {
    this.#closed = true;
    const links = [this.#listed, this.#fallback, this.#control?.link, ...this.#draining].filter((link) => link !== undefined);
    await Promise.all(links.map((link) => link.close()));
  }

  onOpen(link: PeerLink): void {
    const previous = this.#current;
    this.#current = link;
    const target = defined(link.target, 'the target of an open link');
    this.#lastReachedTargets = [target];
    if (this.#control) void this.#drain(this.#control.link);
    this.#control = this.#closed ? undefined : new ControlLink(target, this.#options);
    if (previous === undefined) this.#connectedSinceMs = this.#options.env.clock.monotonicMs();
    else this.#switchFrom(previous);
    if (link === this.#listed && this.#fallback) {
      if (this.#fallback !== previous) void this.#fallback.close();
      this.#fallback = undefined;
    }
    this.#updateFallbackTime();
    this.flush();
  }

  onResumed(): void {
    this.flush();
  }

  onClosed(link: PeerLink): void {
    if (link === this.#current) {
      this.#current = undefined;
      void this.#control?.link.close();
      this.#control = undefined;
      this.#connectedSinceMs = undefined;
      this.traffic.disconnects++;
      const unsent = this.#queue;
      this.#queue = [];
      this.#queuedBytes = 0;
      this.#drop(unsent);
    }
    this.#updateFallbackTime();
    this.#updateFallbackLink();
  }

  #drop(messages: readonly Message[]): void {
    this.traffic.lostMessages += messages.length;
    this.#options.onUnsent(messages);
  }

  #linkTo(targets: readonly string[]): PeerLink {
    return new PeerLink(targets, this.#options, this);
  }

  #drain(link: PeerLink): Promise<void> {
    this.#draining.add(link);
    return link.drainAndClose().finally(() => this.#draining.delete(link));
  }

  #switchFrom(previous: PeerLink): void {
    const { env, electionMs } = this.#options;
    const switchover = Promise.race([this.#drain(previous), env.timers.sleep(peerTimeoutMs('switchover', electionMs))]).then(() => {
      if (this.#switchover === switchover) this.#switchover = undefined;
    });
    this.#switchover = switchover;
  }

  /** While no listed address responds, tries the fallback addresses in parallel. */
  #updateFallbackLink(): void {
    if (this.#closed || this.#listed.stream) return;
    const { elsewhere: configured = [] } = this.#address;
    const targets = currentTargetsOf(this.#address);
    const known = new Set([...this.#advertisedTargets, ...this.#lastReachedTargets, ...this.#previousTargets, ...configured]);
    const fallbackTargets = [...known].filter((target) => !targets.includes(target));
    if (this.#fallback) this.#fallback.targets = fallbackTargets;
    else if (fallbackTargets.length > 0) this.#fallback = this.#linkTo(fallbackTargets);
  }

  #updateFallbackTime(): void {
    const isOnFallback = this.#current !== undefined && this.#current !== this.#listed;
    this.#fallbackSinceMs = isOnFallback ? (this.#fallbackSinceMs ?? this.#options.env.clock.monotonicMs()) : undefined;
  }

  async #sendQueued(link: PeerLink, stream: PeerStream): Promise<void> {
    this.#sending = stream;
    try {
      if (this.#switchover) await this.#switchover;
      while (this.#queue.length > 0 && this.#current === link && link.stream === stream && !link.isOverdue) {
        if (!stream.send({ messages: this.#takeBatch(), hello: undefined })) await stream.writable();
      }
    } catch {
      // The stream ended. The link notices this on its read side and reports the reason.
    } finally {
      if (this.#sending === stream) this.#sending = undefined;
    }
  }

  #takeBatch(): pb.PeerMessage[] {
    let bytes = 0;
    let count = 0;
    for (const message of this.#queue) {
      const size = estimateMessageBytes(message);
      if (count > 0 && bytes + size > BATCH_BYTES) break;
      bytes += size;
      count++;
    }
    const batch = this.#queue.slice(0, count).map(toPeerMessage);
    this.#queue = this.#queue.slice(count);
    this.#queuedBytes -= bytes;
    this.traffic.sentBytes += bytes;
    return batch;
  }
}

function isConnectedTo({ target }: PeerLink, targets: readonly string[]): boolean {
  return target !== undefined && targets.includes(target);
}
