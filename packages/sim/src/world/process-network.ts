// The network as seen by one simulated server process. A paused process does not read its sockets, so their buffers
// fill up. It receives its socket events when it resumes, and a dead process never receives them.
//
// The process's *gate* (event-gate.ts) does the queuing and dropping, so this file passes every socket event through it. It also
// injects the faults of a firewall.
import {
  type ConnectOptions,
  type ListenOptions,
  type Listener,
  NetError,
  type Network,
  type Socket,
  type SocketEvents,
  type TlsState,
} from '@distrokv/env';
import type { EventGate } from './event-gate.ts';

export interface ProcessNetworkHooks {
  readonly canDial: (host: string) => boolean;
  /** Called after a port is bound. `listen` does not return until the promise resolves. */
  readonly onListen: () => Promise<void>;
}

/** Wraps the host's network for one process, and closes that process's listeners and sockets when it dies. */
export class ProcessNetwork implements Network {
  readonly #network: Network;
  readonly #gate: EventGate;
  readonly #hooks: ProcessNetworkHooks;
  readonly #listeners = new Set<Listener>();
  readonly #sockets = new Set<Socket>();
  /** The connections that this process has dialed, and the host of each. */
  readonly #dialed = new Map<GatedSocket, string>();
  #refusedHosts: readonly string[] = [];
  #hasLostAddress = false;

  constructor(network: Network, gate: EventGate, hooks: ProcessNetworkHooks) {
    this.#network = network;
    this.#gate = gate;
    this.#hooks = hooks;
    gate.onDeath(() => {
      this.closeListeners();
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  async listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<Listener> {
    const accept = (socket: Socket): void => {
      const gated = this.#own(socket);
      this.#gate.enter(() => onConnection(gated));
    };
    const listener = await this.#gated(async (): Promise<Listener> => {
      if (this.#hasLostAddress) throw new NetError('address-not-available');
      const bound = await this.#network.listen(options, accept);
      this.#listeners.add(bound);
      if (this.#hasLostAddress) await bound.close();
      return {
        port: bound.port,
        setTls: (tls) => bound.setTls(tls),
        close: () => {
          this.#listeners.delete(bound);
          return bound.close();
        },
      };
    });
    await this.#hooks.onListen();
    return listener;
  }

  async connect(options: ConnectOptions): Promise<Socket> {
    if (!this.#hooks.canDial(options.host)) throw new NetError('unreachable');
    if (this.#refusedHosts.includes(options.host)) throw new NetError('refused');
    const socket = await this.#gated(async () => this.#own(await this.#network.connect(options)));
    this.#dialed.set(socket, options.host);
    return socket;
  }

  /**
   * Blackholes the connections that this process has dialed, as when a firewall drops its connection state. They carry
   * no more data, and neither end is notified.
   */
  silenceDialed(): void {
    for (const socket of this.#dialed.keys()) socket.isSilent = true;
  }

  /**
   * Resets the connections that this process has dialed to `hosts`, and refuses new ones until the next call, as a
   * rejecting firewall does. A live peer then looks like a crashed one.
   */
  refuse(hosts: readonly string[]): void {
    this.#refusedHosts = hosts;
    for (const [socket, host] of this.#dialed) if (hosts.includes(host)) socket.destroy();
  }

  /** Frees the ports for another process. Established connections stay open. */
  closeListeners(): void {
    this.#hasLostAddress = true;
    for (const listener of this.#listeners) void listener.close();
    this.#listeners.clear();
  }

  /** Wraps a new socket, and remembers it until it closes, so that it can be destroyed when the process dies. */
  #own(socket: Socket): GatedSocket {
    if (this.#gate.isDead) socket.destroy();
    else this.#sockets.add(socket);
    const gated = new GatedSocket(socket, this.#gate, () => {
      this.#dialed.delete(gated);
      // The other end of a silent connection is still open.
      if (!gated.isSilent) this.#sockets.delete(socket);
    });
    return gated;
  }

  /** Runs `work` and delivers its result through the gate. For a dead process, the promise never settles. */
  #gated<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#gate.isDead) return;
      work().then(
        (result) => this.#gate.enter(() => resolve(result)),
        (error: unknown) => this.#gate.enter(() => reject(error as Error)),
      );
    });
  }
}

/** A socket whose events pass through the process's gate. While `isSilent`, it sends and delivers nothing. */
class GatedSocket implements Socket {
  readonly remote: string;
  readonly tls: TlsState | undefined;
  isSilent = false;
  readonly #socket: Socket;
  readonly #gate: EventGate;
  readonly #onClosed: () => void;
  #isClosed = false;
  /** Whether the process itself has stopped reading. */
  #isPaused = false;
  #events: SocketEvents | undefined;

  constructor(socket: Socket, gate: EventGate, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.remote = socket.remote;
    this.tls = socket.tls;
    this.#socket = socket;
    this.#gate = gate;
  }

  open(events: SocketEvents): void {
    this.#events = events;
    const deliver = (event: () => void): void => {
      if (!this.isSilent) this.#gate.enter(event);
    };
    this.#socket.open({
      onData: (bytes) => {
        deliver(() => this.#events?.onData(bytes));
        // A paused process stops reading, which causes backpressure. Reading resumes with the process, unless it has paused the
        // socket.
        if (!this.#gate.isPaused) return;
        this.#socket.pause();
        this.#gate.enter(() => this.#isPaused || this.#socket.resume());
      },
      onDrain: () => deliver(() => this.#events?.onDrain()),
      onEnd: () => deliver(() => this.#events?.onEnd()),
      onClose: (error) => deliver(() => this.#closed(error)),
    });
  }

  write(bytes: Uint8Array, isLast?: boolean): boolean {
    return this.isSilent || this.#socket.write(bytes, isLast);
  }

  get waitingBytes(): number {
    return this.#socket.waitingBytes;
  }

  pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#socket.resume();
  }

  end(): void {
    if (!this.isSilent) this.#socket.end();
  }

  destroy(): void {
    if (!this.isSilent) return this.#socket.destroy();
    // The reset does not reach the other end either.
    void Promise.resolve().then(() => this.#gate.enter(() => this.#closed(undefined)));
  }

  #closed(error: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClosed();
    this.#events?.onClose(error);
  }
}
