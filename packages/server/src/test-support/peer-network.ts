// Runs the real peer transport without Raft, on an in-memory network in simulated time. The peers exchange numbered
// messages, and their URLs have the form "http://HOST:PORT".
import { clusterId, memberId, term } from '@distrokv/base';
import { MemoryNetwork, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type Server, createServer } from '@distrokv/grpc';
import type { Message } from '@distrokv/raft';
import { targetOf } from '../consensus/peers/address.ts';
import { Peers, type PeersOptions } from '../consensus/peers/peers.ts';
import type { PeerOptions } from '../consensus/peers/transport.ts';
import { anonymousPeerOptions } from './anonymous-peer.ts';

export class PeerNetwork {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly network: MemoryNetwork;
  readonly #seed: number;
  readonly #options: Partial<PeersOptions>;

  /** `options` apply to every peer. */
  constructor(seed: number, options: Partial<PeersOptions> = {}) {
    this.#options = options;
    this.#seed = seed;
    this.network = new MemoryNetwork({ timers: this.time.timers, seed, minDelayMs: 1, maxDelayMs: 5 });
  }

  /** Starts a peer that listens on all `urls` and advertises the first. */
  async start(id: number, ...urls: readonly string[]): Promise<TestPeer> {
    const [first = ''] = urls;
    const env = createMemoryEnv({ seed: this.#seed + id, time: this.time, network: this.network, host: new URL(first).hostname });
    const peer = new TestPeer(id, first, env, this.#options);
    for (const url of urls) await peer.listen(url);
    return peer;
  }
}

export class TestPeer {
  readonly peers: Peers;
  /** The sequence numbers of the received messages, in arrival order. */
  readonly received: number[] = [];
  /** The sequence numbers of the messages that the transport returned as unsent. */
  readonly unsent: number[] = [];
  readonly #id: number;
  readonly #server: Server;
  #sequence = 0;

  constructor(id: number, url: string, env: ReturnType<typeof createMemoryEnv>, options: Partial<PeersOptions>) {
    this.#id = id;
    const unused = {} as Pick<PeerOptions, 'onSnapshot' | 'onJoin' | 'onPromote' | 'onRenew'>;
    this.peers = new Peers({
      ...unused,
      ...anonymousPeerOptions,
      env,
      logger: silentLogger,
      clusterId: clusterId(7n),
      memberId: memberId(BigInt(id)),
      peerUrls: [url],
      maxReceiveBytes: 1 << 20,
      tls: () => undefined,
      level: () => 1,
      isRemoved: () => false,
      onRemoved: () => {},
      onMessages: (messages) => this.received.push(...messages.map(sequenceOf)),
      onUnsent: (messages) => this.unsent.push(...messages.map(sequenceOf)),
      ...options,
    });
    this.#server = createServer({ env });
    this.peers.serve(this.#server);
  }

  async listen(url: string): Promise<void> {
    await this.#server.listen({ host: new URL(url).hostname, port: Number(new URL(url).port) });
  }

  /** Makes member `id` the only peer, with its configured URL and any alternate URLs. */
  setPeer(id: number, url: string, alternateUrls: readonly string[] = []): void {
    this.peers.update([{ id: memberId(BigInt(id)), targets: [targetOf(url)], elsewhere: alternateUrls.map(targetOf) }]);
  }

  /** Sends a message with the next sequence number, starting at 1. */
  send(to: number): void {
    const message: Message = {
      kind: 'timeout-now',
      from: memberId(BigInt(this.#id)),
      to: memberId(BigInt(to)),
      term: term(++this.#sequence),
    };
    this.peers.send([message]);
  }

  async stop(): Promise<void> {
    await this.peers.close();
    await this.#server.close({ graceMs: 0 });
  }
}

function sequenceOf(message: Message): number {
  return Number(message.term);
}
