// An outgoing stream to one peer. The link dials its targets in rotation until the expected member completes the
// handshake, and reconnects with exponential backoff when the stream breaks. `outbound.ts` decides which of a peer's
// links carries the messages.
import { Backoff, hexId, messageOf } from '@distrokv/base';
import { type ClientTls, type Env, type Logger, NetError, type Timer, interruptibleSleep } from '@distrokv/env';
import { GrpcError, type Channel, type ClientStream } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { dial } from './address.ts';
import type { PeerAuth } from './peer-auth.ts';
import { EMPTY_BATCH, SilenceDetector, ackIntervalMsOf } from './silence-detector.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';

const SILENT_CONNECTION_MESSAGE =
  'the connection went silent although new connections succeed, so it is being replaced: check firewalls and NAT between the members';
const INITIAL_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1000;
/** The first backoff after a lasting connection. It is short, because a refusal shows that the peer has crashed. */
const PROBE_BACKOFF_MS = 2;

export interface LinkOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly hello: () => pb.PeerHello;
  readonly peerId: bigint;
  readonly auth?: PeerAuth | undefined;
  readonly maxReceiveBytes: number;
  readonly electionMs: number;
  /** Checks the peer's hello. Returns the reason to reject the peer, or undefined to accept it. */
  readonly rejectionOf: (hello: pb.PeerHello) => Promise<string | undefined>;
  /** Returns this member's TLS options for https targets. */
  readonly tls: () => Omit<ClientTls, 'protocols'> | undefined;
  /**
   * Called with the message of the gRPC status that ended the stream, which may be the peer's rejection of this member.
   * It is not called when this member rejects the peer: the two rejections have the same text.
   */
  readonly onFailure: (reason: string) => void;
  /** Called when nothing listens at a target. */
  readonly onRefused: () => void;
}

export interface LinkEvents {
  /** The handshake has completed. */
  onOpen(link: PeerLink): void;
  /** An overdue connection has been acknowledged after all. */
  onResumed(): void;
  /** A connection attempt failed, or the stream ended. */
  onClosed(link: PeerLink): void;
}

export type PeerStream = ClientStream<pb.PeerBatch, pb.PeerBatch>;

export class PeerLink {
  /** The targets to dial in rotation, as "host:port" or "https://host:port". Changes apply from the next attempt. */
  targets: readonly string[];
  readonly #options: LinkOptions;
  readonly #events: LinkEvents;
  #stream: PeerStream | undefined;
  #detector: SilenceDetector | undefined;
  #hello: pb.PeerHello | undefined;
  #target: string | undefined;
  #channel: Channel | undefined;
  /** A silent connection that stays open beside its successor. See `#keepSending`. */
  #replaced: { readonly channel: Channel; readonly timer: Timer } | undefined;
  #closed = false;
  readonly #backoff = new Backoff({ firstMs: INITIAL_BACKOFF_MS, maxMs: MAX_BACKOFF_MS });
  /** Ends the current backoff early. */
  #endBackoff: () => void = () => {};
  /** The last failure that was logged for each target, to suppress repetitions. */
  readonly #loggedFailures = new Map<string, string>();
  /** Resolves when the reconnect loop has ended. */
  readonly #running: Promise<void>;

  constructor(targets: readonly string[], options: LinkOptions, events: LinkEvents) {
    this.targets = targets;
    this.#options = options;
    this.#events = events;
    this.#running = this.#keepConnected();
  }

  /** The stream, while the peer is connected. */
  get stream(): PeerStream | undefined {
    return this.#stream;
  }

  get isSilent(): boolean {
    return this.#detector?.isSilent === true;
  }

  /** Whether the connection has been silent for so long that it will probably be replaced. */
  get isOverdue(): boolean {
    return this.#detector?.isOverdue === true;
  }

  /** The feature level that the peer reported, while it is connected. See packages/mvcc/src/feature-levels.ts. */
  get level(): number | undefined {
    return this.#stream && this.#hello?.level;
  }

  /** The release that the peer reported, while it is connected. */
  get release(): string | undefined {
    return this.#stream && this.#hello?.release;
  }

  /** The channel for other calls to the peer, while it is connected. */
  get channel(): Channel | undefined {
    return this.#stream && this.#channel;
  }

  /** The target in use, while the peer is connected. */
  get target(): string | undefined {
    return this.#stream && this.#target;
  }

  get #drainTimeoutMs(): number {
    return peerTimeoutMs('drain', this.#options.electionMs);
  }

  /** Skips the rest of the current backoff. */
  retryNow(): void {
    this.#endBackoff();
  }

  /** Retries at once, and then as often as a new link does. */
  resetBackoff(): void {
    this.#backoff.reset();
    this.#endBackoff();
  }

  /** Closes the link gracefully. Resolves when the messages already sent have arrived or are lost. */
  async drainAndClose(): Promise<void> {
    this.#closed = true;
    this.#endBackoff();
    if (this.#stream === undefined) this.#channel?.close();
    this.#stream?.finish();
    const timer = this.#options.env.timers.after(this.#drainTimeoutMs, () => this.#channel?.close());
    await this.#running;
    timer.cancel();
  }

  /** Closes the current connection, after which the link reconnects. */
  reconnect(): void {
    this.#channel?.close();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#endBackoff();
    this.#channel?.close();
    await this.#running;
  }

  /** Reconnects until the link is closed. It stays with a target whose handshake has succeeded, and otherwise tries the next. */
  async #keepConnected(): Promise<void> {
    const { clock } = this.#options.env;
    for (let next = 0; !this.#closed;) {
      const target = this.targets[next % this.targets.length];
      const startMs = clock.monotonicMs();
      if (target !== undefined && (await this.#connectTo(target)))
        this.#backoff.reset(clock.monotonicMs() - startMs > MAX_BACKOFF_MS ? PROBE_BACKOFF_MS : INITIAL_BACKOFF_MS);
      else next++;
      const waitMs = this.#backoff.nextMs();
      if (!this.#closed) await interruptibleSleep(this.#options.env.timers, waitMs, (interrupt) => (this.#endBackoff = interrupt));
    }
    this.#closeReplaced();
  }

  /** Connects to `target` and resolves when the stream has ended. Returns whether the handshake succeeded. */
  async #connectTo(target: string): Promise<boolean> {
    const { logger, peerId, auth, onFailure, onRefused } = this.#options;
    const channel = dial(target, this.#options);
    this.#channel = channel;
    this.#target = target;
    let wasOpen = false;
    try {
      // A connection without a proof of the peer secret is closed as soon as the cluster begins to require one.
      using _tolerated = auth && !(await auth.introduce(channel, target, peerId)) ? auth.tolerate(() => channel.close()) : undefined;
      await this.#runStream(channel, target, () => {
        wasOpen = true;
        this.#loggedFailures.clear();
        // This is etcd's message. The entry point of Bitnami's image waits for it.
        logger.info('established TCP streaming connection with remote peer', { peer: peerId, target });
      });
    } catch (error) {
      const reason = messageOf(error);
      if (error instanceof GrpcError) onFailure(reason);
      if (error instanceof GrpcError && error.cause instanceof NetError && error.cause.code === 'refused') onRefused();
      if (!this.#closed && reason !== this.#loggedFailures.get(target))
        logger.warn('failed to reach peer', { peer: hexId(peerId), target, reason });
      for (const logged of this.#loggedFailures.keys()) if (!this.targets.includes(logged)) this.#loggedFailures.delete(logged);
      this.#loggedFailures.set(target, reason);
    } finally {
      if (channel !== this.#replaced?.channel) channel.close();
      this.#stream = undefined;
      this.#events.onClosed(this);
    }
    return wasOpen;
  }

  /** Performs the handshake and then reads acknowledgements until the stream ends. Always ends by throwing. */
  async #runStream(channel: Channel, target: string, onConnected: () => void): Promise<void> {
    const stream: PeerStream = channel.stream(pb.Peer.methods.exchange, { sendsLasting: true });
    stream.send({ messages: [], hello: { ...this.#options.hello(), ackIntervalMs: ackIntervalMsOf(this.#options.electionMs) } });
    const silent = Promise.withResolvers<never>();
    const onSilent = (): void => {
      this.#keepSending(channel);
      silent.reject(new Error(SILENT_CONNECTION_MESSAGE));
    };
    const read = async (): Promise<void> => {
      for await (const { hello } of stream.responses) {
        // The first response is the peer's hello, which opens the link. Every later one is an acknowledgement.
        if (this.#stream === stream) {
          const wasOverdue = this.isOverdue;
          this.#detector ??= new SilenceDetector({ ...this.#options, target, ping: () => void stream.send(EMPTY_BATCH), onSilent });
          this.#detector.acknowledged();
          if (wasOverdue) this.#events.onResumed();
        } else if (hello && !this.#closed) {
          await this.#checkHello(hello);
          this.#stream = stream;
          this.#hello = hello;
          onConnected();
          this.#events.onOpen(this);
        }
      }
    };
    try {
      await Promise.race([read(), silent.promise]);
    } finally {
      this.#detector?.stop();
      this.#detector = undefined;
    }
    throw new Error('the peer closed the stream');
  }

  /**
   * A silent connection may only be waiting for TCP to retransmit. It stays open beside its successor for a while, because
   * nothing resends a forwarded proposal that it has not delivered yet.
   */
  #keepSending(channel: Channel): void {
    this.#closeReplaced();
    this.#replaced = { channel, timer: this.#options.env.timers.after(this.#drainTimeoutMs, () => this.#closeReplaced()) };
  }

  #closeReplaced(): void {
    this.#replaced?.timer.cancel();
    this.#replaced?.channel.close();
    this.#replaced = undefined;
  }

  async #checkHello(hello: pb.PeerHello): Promise<void> {
    if (hello.memberId !== this.#options.peerId)
      throw new Error(`reached member ${hexId(hello.memberId)} instead of the expected peer: check the peer URLs`);
    const rejection = await this.#options.rejectionOf(hello);
    if (rejection !== undefined) throw new Error(rejection);
  }
}
