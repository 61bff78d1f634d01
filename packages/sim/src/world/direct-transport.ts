// The transport of a world without gRPC. It passes Raft messages and peer requests between members as objects. That is
// several times cheaper than sockets, and lets the network lose, duplicate and reorder single messages, which TCP hides.
// Clients reach the handlers through direct-channel.ts.
import { type LogIndex, type MemberId, messageOf, defined } from '@distrokv/base';
import type { SimulatedTime } from '@distrokv/env';
import { GrpcError, type Server, createServer } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import {
  type ClientTransport,
  type Harness,
  type JoinedAs,
  type LentSnapshot,
  OWN_LEVEL,
  type PeerOptions,
  type PeerTransport,
  type SnapshotSource,
} from '@distrokv/server';
import type { Trace } from '../trace.ts';
import type { Machine } from './machine.ts';
import type { Network } from './network.ts';
import type { MemberProcess } from './process.ts';

/** The timeout of a single message of a peer request or snapshot stream. */
const MESSAGE_TIMEOUT_MS = 2000;
const SNAPSHOT_TIMEOUT_MS = 60_000;
const CALL_TIMEOUT_MS = 10_000;
const JOIN_RETRY_MS = 1000;

const NO_PORTS: ClientTransport = { addService: () => {}, listen: () => Promise.resolve([]), close: () => Promise.resolve() };

export interface DirectHost {
  readonly time: SimulatedTime;
  readonly trace: Trace;
  readonly network: Network;
  readonly machines: readonly Machine[];
  machineOf(member: MemberId): Machine | undefined;
}

/** One process's view of its peers. */
interface Connections {
  /** The addresses from the member's last update. */
  addresses: ReadonlyMap<MemberId, readonly string[]>;
  /** A connection outlives address changes, and lasts until either process ends. */
  readonly dialed: WeakSet<MemberProcess>;
  /** Only the messages of these processes are delivered. */
  readonly handshaken: WeakSet<MemberProcess>;
}

export class DirectTransport {
  readonly #host: DirectHost;
  readonly #connections = new WeakMap<MemberProcess, Connections>();
  #joinAttempts = 0;

  constructor(host: DirectHost) {
    this.#host = host;
  }

  of(process: MemberProcess): Omit<Harness, 'onStarted'> {
    return {
      transport: () => Promise.resolve({ peers: (options) => this.#peers(process, options), clients: () => NO_PORTS }),
      borrow: (targets, _requester, index) => this.#borrow(process, this.#machineAt(targets), index),
      join: ({ rejoin }) => this.#join(process, rejoin === true),
    };
  }

  #peers(process: MemberProcess, { clusterId, memberId, onSurvey }: PeerOptions): PeerTransport {
    const host = this.#host;
    let surveys: Server | undefined;
    return {
      send: (messages) => {
        for (const receiver of new Set(messages.map(({ to }) => to)))
          this.#transmit(
            process,
            memberId,
            receiver,
            messages.filter(({ to }) => to === receiver),
          );
      },
      // Automatic membership dials its own sockets.
      listen: async () => {
        if (!onSurvey) return;
        surveys = createServer({ env: process.options.env });
        surveys.addService(pb.Peer, { survey: onSurvey });
        for (const url of process.options.config.listenPeerUrls) await surveys.listen({ host: url.host, port: url.port });
      },
      update: (peers) => void (this.#connectionsOf(process).addresses = new Map(peers.map(({ id, targets }) => [id, targets]))),
      // No second cluster shares this transport.
      part: () => {},
      meet: ({ targets }) => this.#request(process, this.#machineAt(targets), (peer) => peer.onBootstrapCheck(clusterId, memberId)),
      connectedSinceMs: (peer) => this.#connectedSinceMs(process, peer),
      levelOf: (peer) => (this.#connectedSinceMs(process, peer) === undefined ? undefined : OWN_LEVEL),
      sendSnapshot: (to, source) => this.#snapshot(process, host.machineOf(to), source),
      erase: (member, request) => this.#request(process, host.machineOf(member), (peer) => defined(peer.onErase, 'a member')(request)),
      promote: (leader, learner) => this.#request(process, host.machineOf(leader), (peer) => peer.onPromote(learner)),
      renew: (leader, request) => this.#request(process, host.machineOf(leader), (peer) => peer.onRenew(request)),
      wallMs: (member) => {
        const machine = host.machineOf(member);
        return this.#request(process, machine, () => Promise.resolve(defined(machine, 'a machine').clock.wallMs()));
      },
      close: async () => await surveys?.close({ graceMs: 0 }),
    };
  }

  // --- Raft messages ---

  #transmit(sender: MemberProcess, senderId: MemberId, receiverId: MemberId, messages: readonly Message[]): void {
    const { network } = this.#host;
    const [from, to] = [this.#machineOf(sender), this.#host.machineOf(receiverId)];
    if (!to) return;
    for (const part of network.conditions.datagram ? messages.map((message) => [message]) : [messages]) {
      const deliver = (isDuplicate: boolean): void => {
        const receiver = receivingProcess(from, to);
        if (!receiver || !this.#connect(sender, receiverId, receiver)) return;
        if (!knowsRemoved(receiver, senderId)) return this.#deliver(sender, receiver, isDuplicate ? part.filter(mayDuplicate) : part);
        network.send(to.index, from.index, () => sender.gate.enter(() => sender.peer?.memberId === senderId && sender.peer.onRemoved()));
      };
      if (!network.send(from.index, to.index, deliver, from.leadMs, part)) sender.peer?.onUnsent(part);
    }
  }

  /**
   * Returns whether messages for `member` reach `receiver`. They do if it listens at the configured address, or if
   * either side has already connected to the other. A member with no configured address yet is reachable too, so that
   * it gets responses.
   */
  #connect(sender: MemberProcess, member: MemberId, receiver: MemberProcess): boolean {
    const { addresses, dialed } = this.#connectionsOf(sender);
    const targets = addresses.get(member);
    if (targets && !listensAt(receiver, targets) && !dialed.has(receiver) && !this.#connectionsOf(receiver).dialed.has(sender))
      return false;
    dialed.add(receiver);
    return true;
  }

  #deliver(sender: MemberProcess, receiver: MemberProcess, messages: readonly Message[]): void {
    const { handshaken } = this.#connectionsOf(receiver);
    const deliver = (): void => void (handshaken.has(sender) && receiver.peer?.onMessages(messages));
    receiver.gate.enter(() => {
      if (handshaken.has(sender)) deliver();
      else void this.#handshake(sender, receiver).then(() => receiver.gate.enter(deliver));
    });
  }

  /** Performs the handshake in both directions. As on a real connection, it precedes the delivery of any message. */
  async #handshake(sender: MemberProcess, receiver: MemberProcess): Promise<void> {
    const [local, other] = [receiver.peer, sender.peer];
    if (!local || !other || sender.gate.isDead) return;
    try {
      const rejection = await local.onGreeting(other.memberId, other.greeting());
      if (rejection) return sender.gate.enter(() => other.onRejectedByPeer(local.memberId, rejection));
      const remoteRejection = await other.onGreeting(local.memberId, local.greeting());
      // A real member would receive this rejection on its own outgoing stream, even with nothing to send.
      if (remoteRejection) receiver.gate.enter(() => local.onRejectedByPeer(other.memberId, remoteRejection));
      else this.#connectionsOf(receiver).handshaken.add(sender);
    } catch {
      // A disk failure stops the process, and the handshake does not complete.
    }
  }

  #connectedSinceMs(process: MemberProcess, peer: MemberId): number | undefined {
    const { network, time } = this.#host;
    const [from, to] = [this.#machineOf(process), this.#host.machineOf(peer)];
    if (!to?.process?.running || network.isCut(from.index, to.index)) return undefined;
    return from.clock.monotonicMs() - (time.monotonicMs() - to.process.startedMs) * from.clock.rate;
  }

  // --- Requests ---

  /** Sends join requests until one succeeds. Each attempt picks the next running machine. */
  async #join(process: MemberProcess, replace: boolean): Promise<JoinedAs> {
    const { config, env, logger } = process.options;
    const urls = config.initialAdvertisePeerUrls.map(({ text }) => text);
    for (; ; await env.timers.sleep(JOIN_RETRY_MS)) {
      const others = this.#host.machines.filter(
        (each) => each.name !== config.name && each.process?.running && !each.process.gate.isPaused,
      );
      const other = others[this.#joinAttempts++ % others.length];
      try {
        const identity = await this.#request(process, other, (peer) => peer.onJoin(urls, replace, true));
        this.#host.trace.note(config.name, `joined through ${other?.name}`);
        return identity;
      } catch (error) {
        logger.warn(`failed to join the cluster: ${messageOf(error)}`);
      }
    }
  }

  /** The receiver pulls a Raft snapshot chunk by chunk, and every request and response crosses the network. */
  async #snapshot(process: MemberProcess, to: Machine | undefined, source: SnapshotSource): Promise<LogIndex> {
    const [from, receiver] = [this.#machineOf(process), to?.process];
    if (!to || !receiver) throw unavailable('peer unavailable');
    this.#host.trace.note(from.name, `→ ${to.name}  snapshot (${source.files.length} files)`);
    await this.#sendOneWay(from, to);
    const read: SnapshotSource['read'] = (...chunk) => this.#request(receiver, from, () => source.read(...chunk), process);
    return await this.#serve(receiver, (peer) => peer.onSnapshot({ id: source.id, files: source.files, read }), SNAPSHOT_TIMEOUT_MS);
  }

  async #borrow(process: MemberProcess, to: Machine | undefined, index: LogIndex): Promise<LentSnapshot> {
    const lender = to?.process;
    const lent = await this.#request(process, to, (peer) => peer.onBorrow(index), lender);
    this.#host.trace.note(to?.name ?? '', `→ ${process.options.config.name}  repair snapshot (${lent.files.length} files)`);
    return {
      ...lent,
      read: (...chunk) => this.#request(process, to, () => lent.read(...chunk), lender),
      // A peer that died never responds, even to `close`.
      close: async () => void (await Promise.allSettled([this.#request(process, to, () => lent.close(), lender)])),
    };
  }

  /** Makes a round trip to `server`, or by default to whichever process runs on `to` when the request arrives. */
  async #request<T>(
    caller: MemberProcess,
    to: Machine | undefined,
    handle: (peer: PeerOptions) => Promise<T>,
    server?: MemberProcess,
  ): Promise<T> {
    if (!to || caller.gate.isDead) throw unavailable('peer unavailable');
    const from = this.#machineOf(caller);
    await this.#sendOneWay(from, to);
    const response = await this.#serve(server ?? to.process, handle, CALL_TIMEOUT_MS);
    await this.#sendOneWay(to, from);
    return response;
  }

  /** Runs `handle` in a process. Rejects if the process dies or `timeoutMs` elapses first. */
  #serve<T>(process: MemberProcess | undefined, handle: (peer: PeerOptions) => Promise<T>, timeoutMs: number): Promise<T> {
    return this.#within(timeoutMs, (resolve, reject) => {
      if (!process || process.gate.isDead) return reject(unavailable('peer unavailable'));
      process.gate.onDeath(() => reject(unavailable('connection reset')));
      process.gate.enter(() => (process.peer ? void handle(process.peer).then(resolve, reject) : reject(unavailable('peer unavailable'))));
    });
  }

  #sendOneWay(from: Machine, to: Machine): Promise<void> {
    return this.#within(MESSAGE_TIMEOUT_MS, (resolve) => this.#host.network.send(from.index, to.index, () => resolve()));
  }

  #within<T>(timeoutMs: number, start: (resolve: (value: T) => void, reject: (error: unknown) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#host.time.timers.after(timeoutMs, () => reject(unavailable('peer request timed out')));
      void new Promise<T>(start).then(resolve, reject).then(() => timer.cancel());
    });
  }

  #machineAt(targets: readonly string[]): Machine | undefined {
    return this.#host.machines.find(({ process }) => process?.running && listensAt(process, targets));
  }

  #machineOf({ options }: MemberProcess): Machine {
    return this.#host.machines[options.machineIndex] as Machine;
  }

  #connectionsOf(process: MemberProcess): Connections {
    let connections = this.#connections.get(process);
    if (!connections)
      this.#connections.set(process, (connections = { addresses: new Map(), dialed: new WeakSet(), handshaken: new WeakSet() }));
    return connections;
  }
}

const unavailable = (message: string): GrpcError => new GrpcError('unavailable', message, { isAnswer: true });

const listensAt = ({ options }: MemberProcess, targets: readonly string[]): boolean =>
  options.config.listenPeerUrls.some(({ host, port }) => targets.includes(`${host}:${port}`));

/** If two servers share a data directory, some senders reach the duplicate. */
function receivingProcess(from: Machine, to: Machine): MemberProcess | undefined {
  for (const [process, { friends }] of to.duplicates) if (friends.has(from.index)) return process;
  return to.process;
}

function knowsRemoved({ peer }: MemberProcess, member: MemberId): boolean {
  try {
    return peer?.isRemoved(member) === true;
  } catch {
    return false; // The disk read failed.
  }
}

/**
 * `PeerSender` requires its transport to deliver a forwarded proposal at most once. Raft's own messages may be
 * duplicated.
 */
const mayDuplicate = ({ kind }: Message): boolean => kind !== 'propose';
