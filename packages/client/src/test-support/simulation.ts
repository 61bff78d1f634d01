// Runs fake servers and a client on a simulated network. The test controls time and injects server failures.
import { type MemoryEnv, MemoryNetwork, type Network, SimulatedTime, type Socket, type SocketEvents, createMemoryEnv } from '@distrokv/env';
import { type Client, type ClientOptions, createClient } from '../client.ts';
import { type FakeServices, startFakeServer } from './fake-server.ts';

const REFUSED_STREAM = 7;

export class Simulation {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly #network: MemoryNetwork;
  readonly #sockets: Socket[] = [];
  readonly #hosts = new Map<string, MemoryEnv>();

  /** The hosts that clients have dialed, in order. */
  readonly dialed: string[] = [];

  /** With `instant`, the network has no latency. */
  constructor({ instant = false }: { readonly instant?: boolean } = {}) {
    const delays = instant ? {} : { minDelayMs: 1, maxDelayMs: 3 };
    this.#network = new MemoryNetwork({ timers: this.time.timers, seed: 1, ...delays });
  }

  env(host: string): MemoryEnv {
    let env = this.#hosts.get(host);
    if (env === undefined)
      this.#hosts.set(host, (env = createMemoryEnv({ seed: this.#hosts.size + 1, time: this.time, network: this.#network, host })));
    return env;
  }

  connect(endpoints: readonly string[], options: Partial<ClientOptions> = {}): Client {
    const env = this.env('client');
    const connect: Network['connect'] = async (to) => {
      this.dialed.push(to.host);
      const socket = await env.net.connect(to);
      this.#sockets.push(socket);
      return socket;
    };
    return createClient({ endpoints, env: { ...env, net: { ...env.net, connect } }, ...options });
  }

  /** Starts a fake server on `host` and returns its endpoint. */
  async serve(host: string, services: FakeServices): Promise<string> {
    return (await startFakeServer(services, host, this.env(host))).endpoint;
  }

  /** Starts a raw TCP server that passes incoming data to `onData`, and returns its endpoint. */
  async listen(host: string, onData: (socket: Socket, bytes: Uint8Array) => void): Promise<string> {
    const { port } = await this.env(host).net.listen({ host, port: 0 }, (socket) => {
      const events: SocketEvents = {
        onData: (bytes) => onData(socket, bytes),
        onDrain: () => undefined,
        onEnd: () => socket.end(),
        onClose: () => undefined,
      };
      socket.open(events);
    });
    return `${host}:${port}`;
  }

  /** Starts an HTTP/2 server that resets every stream with REFUSED_STREAM. */
  async refuseStreams(host: string, onRefusal: () => void = () => undefined): Promise<string> {
    const frame = (type: number, flags: number, stream: readonly number[], payload: readonly number[]): Uint8Array =>
      Uint8Array.of(0, 0, payload.length, type, flags, ...stream, ...payload);
    return this.listen(host, (socket, bytes) => {
      let offset = 0;
      if (bytes[0] === 'P'.charCodeAt(0)) {
        offset = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'.length;
        socket.write(frame(4, 0, [0, 0, 0, 0], []));
        socket.write(frame(4, 1, [0, 0, 0, 0], []));
      }
      // The simulated network never splits a write, so frames arrive whole.
      for (
        ;
        offset < bytes.length;
        offset += 9 + ((bytes[offset] ?? 0) << 16) + ((bytes[offset + 1] ?? 0) << 8) + (bytes[offset + 2] ?? 0)
      ) {
        if (bytes[offset + 3] !== 1) continue;
        onRefusal();
        socket.write(frame(3, 0, [...bytes.subarray(offset + 5, offset + 9)], [0, 0, 0, REFUSED_STREAM]));
      }
    });
  }

  /** Simulates SIGSTOP or a pulled cable: connections stay open, but no data flows. */
  freeze(host: string): void {
    this.#network.cut('client', host);
    this.#network.cut(host, 'client');
  }

  /** Drops what clients write to their current connections, as a NAT gateway that has forgotten them does. */
  silenceConnections(): void {
    for (const socket of this.#sockets.splice(0)) socket.write = () => true;
  }

  /** Limits what clients can send to `host`. */
  slowUplink(host: string, bytesPerSecond: number): void {
    this.#network.shape('client', host, { delayMs: 20, jitterMs: 0, bytesPerSecond, loss: 0 });
  }

  thaw(host: string): void {
    this.#network.heal('client', host);
    this.#network.heal(host, 'client');
  }

  /** Advances time until `promise` settles, and returns its result and the elapsed time. */
  async run<T>(promise: Promise<T>): Promise<{ readonly value?: T; readonly error?: unknown; readonly elapsedMs: number }> {
    const startMs = this.time.monotonicMs();
    let settled: { value: T } | { error: unknown } | undefined;
    promise.then(
      (value) => (settled = { value }),
      (error: unknown) => (settled = { error }),
    );
    await this.time.settle();
    for (let i = 0; i < 60_000 && settled === undefined; i++) await this.time.advance(10);
    return { ...(settled ?? { error: new Error('the promise never settled') }), elapsedMs: this.time.monotonicMs() - startMs };
  }
}
