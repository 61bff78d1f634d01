// A client process of the leak sweep. It has its own timers and sockets, so that it can vanish as a killed process does.
import { type Client, createClient } from '@distrokv/client';
import { type Env, type SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { type Channel, GrpcError, createChannel } from '@distrokv/grpc';
import { type Store, storeOn } from '@distrokv/kv';
import type { Cluster } from '../world/cluster.ts';
import { EventGate } from '../world/event-gate.ts';
import { MachineClock, processTimers } from '../world/machine-time.ts';
import { ProcessNetwork } from '../world/process-network.ts';

export const PASSWORD = 'secret';

/** Offers each kind of client that the sweep calls. All of their requests pass through `onRequest`, where a batch can disturb them. */
export class Application {
  /** Every timer and socket event of the process passes through this gate. After `gate.kill()`, none is delivered. */
  readonly gate: EventGate = new EventGate();
  readonly net: ProcessNetwork;
  /** Never aborts, like the signal with which an application shuts down. */
  readonly signal: AbortSignal = new AbortController().signal;
  /** A store of the typed API, for the user `app`. */
  readonly kv: Store;
  /** An etcd client for root. */
  readonly client: Client;
  /** A store on `client`. */
  readonly rootKv: Store;
  /** A bare connection to the first endpoint. */
  readonly channel: Channel;
  /** Called before each request. The request fails with the error that it returns. */
  onRequest: (() => GrpcError | undefined) | undefined;
  readonly #env: Env;

  /** `endpoints` are tried in order. With `isEtcd`, the store finds only the etcd API. */
  constructor(cluster: Cluster<SimulatedTime>, endpoints: readonly [string, ...string[]], isEtcd = false) {
    const { time, random, network } = cluster;
    const timers = processTimers(time, new MachineClock(time, 1, 0), this.gate, () => 0);
    this.net = new ProcessNetwork(network.sockets.at('client'), this.gate, { canDial: () => true, onListen: async () => {} });
    const env = (this.#env = { ...createMemoryEnv({ seed: random.uint32(), time }), timers, net: this.net });
    const options = { endpoints, password: PASSWORD, env, waitsOutOutages: true };
    const own = createClient({ ...options, username: 'app', channelTo: (target) => this.#channelTo(target, isEtcd) });
    this.kv = storeOn(own, { env, close: () => own.close() });
    this.client = createClient({ ...options, username: 'root', channelTo: (target) => this.#channelTo(target, false) });
    this.rootKv = storeOn(this.client, { env, close: async () => {} });
    this.channel = this.#channelTo(endpoints[0], false);
  }

  async close(): Promise<void> {
    this.channel.close();
    await Promise.all([this.kv.close({ timeout: '1s' }), this.client.close()]);
  }

  /** Opens a channel that consults `onRequest`. With `isEtcd`, it rejects the unary calls of DistroKV's own services. */
  #channelTo(target: string, isEtcd: boolean): Channel {
    const channel = createChannel(target, { env: this.#env });
    const [unary, stream] = [channel.unary.bind(channel), channel.stream.bind(channel)];
    channel.unary = (method, request, options) => {
      const isUnknown = isEtcd && method.path.startsWith('/distrokv.');
      const error = isUnknown ? new GrpcError('unimplemented', `unknown service ${method.path}`) : this.onRequest?.();
      return error === undefined ? unary(method, request, options) : Promise.reject(error);
    };
    channel.stream = (method, options) => {
      const error = this.onRequest?.();
      if (error === undefined) return stream(method, options);
      const fail = (): Promise<never> => Promise.reject(error);
      return { send: () => true, writable: fail, finish() {}, cancel() {}, responses: { [Symbol.asyncIterator]: () => ({ next: fail }) } };
    };
    return channel;
  }
}
