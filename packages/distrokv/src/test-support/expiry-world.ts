// Real members and stores in simulated time, for the tests of TTLs.
import { createClient } from '@distrokv/client';
import { type Env, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type Pair, type Store, type TtlClock, storeOn } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { OwnChannel, type OwnServer } from '@distrokv/server';
import { Cluster } from '@distrokv/sim/cluster';
import { createInProcessClient } from '../embedded/in-process-client.ts';
import { memberConfig } from '../embedded/member-config.ts';
import type { ClusterOptions } from '../embedded/options.ts';

/** Machines that share a clock, which can also jump without firing timers. */
export class World {
  readonly time: SimulatedTime = new SimulatedTime();
  /** Moves both clocks, as a stall of the process does. */
  stallMs = 0;
  /** Moves only the wall clock. */
  wallOffsetMs = 0;
  holdsFeatureLevel = false;
  readonly #clock = { monotonicMs: () => this.time.monotonicMs() + this.stallMs, wallMs: () => this.nowMs, timers: this.time.timers };
  readonly #cluster = new Cluster({ seed: 1, time: this.#clock, socketDelayMs: 0 });
  readonly #sizes;
  readonly #disk;

  /** `fileBytes` is the size of a memtable and of a segment of the log. */
  constructor(fileBytes: number = 1 << 20) {
    this.#sizes = { memtableBytes: fileBytes, segmentBytes: fileBytes };
    this.#disk = this.#cluster.machineNamed('embedded', this.#sizes).disk;
  }

  get nowMs(): number {
    return this.time.wallMs() + this.stallMs + this.wallOffsetMs;
  }

  /** Returns the environment of a client. */
  env(): Env {
    return { ...createMemoryEnv({ seed: this.#cluster.random.uint32(), time: this.time }), clock: this.#clock };
  }

  /** Advances time until `work` settles. */
  async until<T>(work: Promise<T>): Promise<T> {
    const state = { isDone: false };
    const done = (): void => void (state.isDone = true);
    work.then(done, done);
    for (await this.time.settle(); !state.isDone;) await this.time.advance(1);
    return work;
  }

  async start(cluster?: ClusterOptions): Promise<OwnServer> {
    const config = { ...(await memberConfig('/data', { cluster })), holdsFeatureLevel: this.holdsFeatureLevel };
    return this.until(this.#cluster.machineNamed(cluster?.name ?? 'embedded', this.#sizes).embed(config, silentLogger));
  }

  /** Makes every disk operation of the embedded store hang until the returned function is called. */
  stallDisk(): () => void {
    const stall = Promise.withResolvers<void>();
    this.#disk.fs.delayBy(() => stall.promise);
    return () => stall.resolve();
  }

  /** Makes every sync of a member take `delayMs`. */
  slowDisk(delayMs: number, name = 'embedded'): void {
    this.#cluster
      .machineNamed(name, this.#sizes)
      .disk.fs.delayBy((kind) => (kind === 'sync' ? this.time.timers.sleep(delayMs) : undefined));
  }

  /** Moves the wall clock of one member. */
  setClockAhead(name: string, byMs: number): void {
    this.#cluster.machineNamed(name, this.#sizes).clock.wallOffsetMs += byMs;
  }

  /** Holds back what one member sends to another, until the returned function is called. */
  cut(from: string, to: string): () => void {
    this.#cluster.cut(this.#cluster.machineNamed(from, this.#sizes), this.#cluster.machineNamed(to, this.#sizes));
    return () => this.#cluster.heal();
  }

  /** Starts a cluster, and returns a store for each member, beginning with the leader. */
  async startCluster(
    names: readonly string[],
  ): Promise<{ names: string[]; servers: OwnServer[]; stores: Store[]; stop: () => Promise<unknown> }> {
    const members = Object.fromEntries(names.map((name) => [name, `http://${name}:2380`]));
    const running = new Map<string, OwnServer>();
    for (const name of names) running.set(name, await this.start({ name, members }));
    const servers = [...running.values()];
    await this.until(Promise.all(servers.map(({ ready }) => ready)));
    const statuses = await this.until(Promise.all(servers.map((each) => each.connect('member').unary(pb.Maintenance.methods.status, {}))));
    const leader = statuses.findIndex(({ header, leader: id }) => header?.memberId === id);
    const ordered = [...names.slice(leader), ...names.slice(0, leader)];
    const stores = ordered.map((name) => this.storeOf(name, running));
    const stop = (): Promise<unknown> =>
      this.until(Promise.all([...stores.map((store) => store.close()), ...servers.map((each) => each.stop({ graceMs: 0 }))]));
    return { names: ordered, servers: ordered.map((name) => running.get(name) as OwnServer), stores, stop };
  }

  /** Returns a store that calls only the member `name`, whenever that is running. */
  storeOf(name: string, running: ReadonlyMap<string, OwnServer>, requestTimeoutMs = 5000): Store {
    const env = this.env();
    const client = createClient({
      endpoints: [name],
      env,
      requestTimeoutMs,
      channelTo: () => new OwnChannel(name, () => running.get(name)),
    });
    return storeOn(client, { env, close: () => client.close() });
  }

  /** Opens the embedded store, runs `use`, and closes the store. With `crashes`, the power fails first. */
  async run<T>(
    use: (kv: Store, server: OwnServer) => Promise<T>,
    { ttlClock, crashes }: { ttlClock?: TtlClock; crashes?: boolean } = {},
  ): Promise<T> {
    const server = await this.start();
    await this.until(server.ready);
    const env = this.env();
    const client = createInProcessClient(server, { name: 'embedded', env });
    const kv = storeOn(client, { env, close: () => client.close(), peek: (key, end) => server.peek(key, end), ttlClock });
    const result = await use(kv, server);
    const survivor = crashes === true ? this.#disk.fs.crash('lost', env.random) : undefined;
    await this.until(kv.close().then(() => server.stop({ graceMs: 0 })));
    if (survivor) this.#disk.mount(survivor);
    return result;
  }
}

export async function setExpiring(world: World, kv: Store, folder: string, count: number, ttl: Date): Promise<void> {
  const pairs = Array.from({ length: count }, (_, i): Pair<string, string> => [`${folder}/${i}`, '1']);
  while (pairs.length > 0) await world.until(kv.setMany(pairs.splice(0, 4000), { ttl }));
}
