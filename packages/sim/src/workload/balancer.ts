// A client that chooses members as etcd's Go client does: in rotation among those that it is connected to, without any
// health check. It retries a call once if that was refused, and never after an error.
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';

const POLL_MS = 1;

export class Balancer implements Disposable {
  /** The members that it has dialed, once for each time. */
  readonly dialed: Machine[] = [];
  readonly #world: World;
  readonly #machines: ReadonlyMap<Channel, Machine>;
  readonly #channels: readonly Channel[];
  readonly #dialing = new Set<Channel>();
  #next = 0;

  constructor(world: World, machines: readonly Machine[]) {
    this.#world = world;
    this.#machines = new Map(machines.map((machine) => [machine.connect(), machine]));
    this.#channels = [...this.#machines.keys()];
  }

  async call<T>(timeoutMs: number, send: (channel: Channel, options: CallOptions, machine: Machine) => Promise<T>): Promise<T> {
    const { time } = this.#world;
    // As in Go, some microseconds pass before a call is sent, so no two have the same timeout.
    const deadlineMs = time.monotonicMs() + timeoutMs - (this.#next % 1000) / 1000;
    const attempt = async (): Promise<T> => {
      const channel = await this.#pick(deadlineMs);
      return send(channel, { timeoutMs: deadlineMs - time.monotonicMs(), failsIfRefused: true }, this.#machines.get(channel) as Machine);
    };
    return attempt().catch((error: unknown) =>
      error instanceof GrpcError && error.wasRefused ? attempt() : Promise.reject(error as Error),
    );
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
