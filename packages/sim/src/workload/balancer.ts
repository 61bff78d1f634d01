// A client that chooses members as etcd's Go client does: in rotation among those that it is connected to, without any
// health check. Unlike that client it never repeats a call, not even a refused one, because no member may rely on that.
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';

const POLL_MS = 1;
/** An unhealthy member steers a client with this user agent to the other members, by asking it to reconnect. */
export const GO_CLIENT = 'grpc-go/1.81.0';
/** Members do not steer a client with this user agent. */
export const RUST_CLIENT = 'tonic/0.14.2';

export class Balancer implements Disposable {
  /** The members that it has dialed, once for each time. */
  readonly dialed: Machine[] = [];
  readonly #world: World;
  readonly #machines: ReadonlyMap<Channel, Machine>;
  readonly #channels: readonly Channel[];
  readonly #dialing = new Set<Channel>();
  #next = 0;

  constructor(world: World, machines: readonly Machine[], userAgent: string = GO_CLIENT) {
    this.#world = world;
    this.#machines = new Map(machines.map((machine) => [machine.connect({ userAgent }), machine]));
    this.#channels = [...this.#machines.keys()];
  }

  /** Runs `send` on the next connected member. The wait for a connection counts toward `timeoutMs`. */
  async call<T>(timeoutMs: number, send: (channel: Channel, options: CallOptions, machine: Machine) => Promise<T>): Promise<T> {
    const { time } = this.#world;
    const deadlineMs = time.monotonicMs() + timeoutMs;
    const channel = await this.#pick(deadlineMs);
    return send(channel, { timeoutMs: deadlineMs - time.monotonicMs(), failsIfRefused: true }, this.#machines.get(channel) as Machine);
  }

  [Symbol.dispose](): void {
    for (const channel of this.#channels) channel.close();
  }

  async #pick(deadlineMs: number): Promise<Channel> {
    for (; this.#world.time.monotonicMs() < deadlineMs; await this.#world.sleep(POLL_MS)) {
      for (const channel of this.#channels) if (!channel.isReady) this.#dial(channel);
      const ready = this.#channels.filter(({ isReady }) => isReady);
      if (ready.length > 0) return ready[this.#next++ % ready.length] as Channel;
    }
    throw new GrpcError('deadline-exceeded', 'no member is connected', { neverSent: true });
  }

  #dial(channel: Channel): void {
    if (this.#dialing.has(channel)) return;
    this.dialed.push(this.#machines.get(channel) as Machine);
    this.#dialing.add(channel);
    void channel
      .ready()
      .catch(ignoreStatus)
      .then(() => this.#dialing.delete(channel));
  }
}
