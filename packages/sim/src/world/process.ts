// A simulated server process. It runs the production startup code, and lets the world observe the member's Raft
// messages and client calls on either transport.
import type { MemberId } from '@distrokv/base';
import type { Service } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import {
  type ClientTransport,
  type Harness,
  type Member,
  type OwnServer,
  type PeerOptions,
  type PeerTransport,
  type StartOptions,
  type Storage,
  type Transport,
  startHarnessedServer,
} from '@distrokv/server';
import type { EventGate } from './event-gate.ts';
import type { ProcessNetwork } from './process-network.ts';

/** The world, as a process sees it. */
export interface ProcessHost {
  /** Returns the ways in which the process reaches its peers and clients. */
  transportOf(process: MemberProcess): Omit<Harness, 'onStarted'>;
  /** Returns those of the messages that may reach the network. */
  onSend(process: MemberProcess, messages: readonly Message[]): readonly Message[];
  /** Returns the process that currently runs a member. */
  processOf(member: MemberId): MemberProcess | undefined;
  /** Called when a response reveals the state of the process, and before a stop hides it. */
  onVisible(process: MemberProcess): void;
  onStarted(process: MemberProcess, running: Running): void;
  /** Called when the process fail-stops or cannot start. */
  onFailure(process: MemberProcess, error: unknown): void;
}

export interface ProcessOptions extends StartOptions {
  readonly machineIndex: number;
  readonly gate: EventGate;
  readonly net: ProcessNetwork;
  readonly host: ProcessHost;
  /** Whether failures go to the holder of `started` instead of the host. See `Machine.embed`. */
  readonly isEmbedded: boolean;
}

export interface Running {
  readonly member: Member;
  readonly storage: Storage;
}

/** A handler of any method. `read` is its own decoder, if it has one. */
export type AnyHandler = ((...args: unknown[]) => unknown) & { readonly read?: (bytes: Uint8Array) => unknown };

export class MemberProcess {
  readonly options: ProcessOptions;
  readonly gate: EventGate;
  /** Resolves when the server is listening, and rejects if it cannot start. */
  readonly started: Promise<OwnServer>;
  /** Undefined until the server is listening. */
  server: OwnServer | undefined;
  /** The simulated time at which the current member finished starting. */
  startedMs = 0;
  /** The member's identity and its callbacks for peers, while it listens for them. */
  peer: PeerOptions | undefined;
  /** The handlers of the client services, by method path. */
  readonly handlers: Map<string, AnyHandler> = new Map();
  /** The method path of each call whose handler has not returned. */
  readonly openCalls: Map<Promise<unknown>, string> = new Map();
  /** The processes whose greeting, and therefore whose start number, this one has accepted. */
  readonly greetedBy: WeakSet<MemberProcess> = new WeakSet();
  #running: Running | undefined;
  /** The state of the member that started last. */
  #state: Storage['store']['state'] | undefined;

  /** Starts the server. */
  constructor(options: ProcessOptions) {
    this.options = options;
    this.gate = options.gate;
    this.started = this.#start();
    if (options.isEmbedded) return;
    void this.started
      .then(({ stopped }) => stopped)
      .catch((error: unknown) => error)
      .then((failure) => failure === undefined || this.gate.isDead || options.host.onFailure(this, failure));
  }

  /** The running member. It is undefined while the member starts or restarts, and after the process dies. */
  get running(): Running | undefined {
    return this.gate.isDead ? undefined : this.#running;
  }

  /** Whether the member has yet to apply an entry or install a snapshot. */
  get isEmpty(): boolean {
    return (this.#state?.appliedIndex ?? 0) === 0;
  }

  /** Whether the member accepts calls from clients. */
  get isServing(): boolean {
    return this.running !== undefined && this.handlers.size > 0;
  }

  async #start(): Promise<OwnServer> {
    const { host } = this.options;
    const { transport, ...requests } = host.transportOf(this);
    this.server = await startHarnessedServer(this.options, {
      ...requests,
      transport: async (grpc) => {
        const inner = await transport(grpc);
        return { peers: (options) => this.#observePeers(inner, options), clients: () => this.#observeClients(inner.clients()) };
      },
      onStarted: (member, storage) => {
        this.#running = { member, storage };
        this.#state = storage.store.state;
        if (!this.gate.isDead) host.onStarted(this, this.#running);
      },
    });
    return this.server;
  }

  #observePeers(transport: Transport, memberOptions: PeerOptions): PeerTransport {
    const { host } = this.options;
    const options: PeerOptions = {
      ...memberOptions,
      onGreeting: async (from, greeting) => {
        const sender = host.processOf(from);
        const rejection = await memberOptions.onGreeting(from, greeting);
        if (sender && !rejection) this.greetedBy.add(sender);
        return rejection;
      },
    };
    const peers = transport.peers(options);
    return {
      ...peers,
      send: (messages) => void (this.gate.isDead || peers.send(host.onSend(this, messages))),
      listen: () => {
        this.peer = options;
        return peers.listen();
      },
      close: () => {
        // The next start of a sole member skips the entries that it has flushed, so the checkers must see them now.
        if (!this.gate.isDead) host.onVisible(this);
        this.peer = this.#running = undefined;
        return peers.close();
      },
    };
  }

  #observeClients(clients: ClientTransport): ClientTransport {
    return {
      ...clients,
      addService: (service, handlers) => {
        const { methods } = service as unknown as Service;
        const entries = Object.entries(handlers as Record<string, AnyHandler>);
        const tracked = entries.map(([name, handler]) => [name, this.#track(methods[name]?.path ?? name, handler)]);
        clients.addService(service, Object.fromEntries(tracked) as typeof handlers);
      },
      close: (options) => {
        this.handlers.clear();
        return clients.close(options);
      },
    };
  }

  #track(path: string, handler: AnyHandler): AnyHandler {
    const tracked = (...args: unknown[]): unknown => {
      const result = handler(...args);
      if (!(result instanceof Promise)) return result;
      const onEnd = (): void => {
        this.openCalls.delete(result);
        this.options.host.onVisible(this);
      };
      this.openCalls.set(result, path);
      result.then(onEnd, onEnd);
      return result;
    };
    this.handlers.set(path, Object.assign(tracked, handler));
    return tracked;
  }
}
