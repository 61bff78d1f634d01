// An in-memory cluster with fault injection, for applications' tests. It runs on the simulator's machines and network.
import { type Client, createClient } from '@distrokv/client';
import { silentLogger } from '@distrokv/env';
import { type Store, storeOn } from '@distrokv/kv';
import { OwnChannel, type OwnServer } from '@distrokv/server';
import { Cluster, type Machine } from '@distrokv/sim/cluster';
import { memberConfig } from '../embedded/member-config.ts';
import { type IdleOptions, untilIdle } from './idle.ts';
import { DATA_DIRECTORY, SMALL_SIZES, type TestEnvironment, clientEnv, createTestEnvironment, storeEnv } from './memory-member.ts';
import type { TestClock } from './test-clock.ts';

/**
 * A cluster of real members whose disks and network are in memory. Create one with {@link memoryCluster}. Methods that
 * take a member name fail with a `TypeError` if the name is unknown.
 */
export interface MemoryCluster extends AsyncDisposable {
  /** The clock that all members and stores share. */
  readonly clock: TestClock;
  /** The member names: `member-1`, `member-2` and so on. */
  readonly members: readonly string[];
  /** Returns a new store with its own client, as a separate process would have. Closing the cluster closes it. */
  connect(): Store;
  /**
   * Stops the leader without a leadership transfer, and waits for a new leader if a quorum remains.
   *
   * @returns The name of the stopped member.
   */
  stopLeader(): Promise<string>;
  /** Stops a member and keeps its disk. Does nothing if the member is already stopped. */
  stop(member: string): Promise<void>;
  /** Restarts a stopped member on its previous disk. Does nothing if the member is running. */
  start(member: string): Promise<void>;
  /** Partitions a member from its peers in both directions until `heal` is called. Stores can still reach it. */
  cutOff(member: string): void;
  /** Removes all partitions. */
  heal(): void;
  /** Like {@link MemoryStore.untilIdle}, for the workers of all connected stores. */
  untilIdle(options?: IdleOptions): Promise<void>;
  /** Closes all connected stores and stops all members. */
  close(): Promise<void>;
}

/**
 * Starts an in-memory cluster and resolves when it has a leader.
 *
 * @param size - The number of members. The default is 3.
 * @throws `TypeError` if `size` is not a positive integer.
 * @example
 * ```ts
 * import { memoryCluster } from 'distrokv/testing';
 *
 * const cluster = await memoryCluster(3);
 * const kv = cluster.connect();
 * await kv.set('greeting', 'hello');
 * await cluster.stopLeader();
 * console.log(await kv.get('greeting')); // hello
 * await cluster.close();
 * ```
 */
export async function memoryCluster(size = 3): Promise<MemoryCluster> {
  const cluster = new TestCluster(size);
  await cluster.startAll();
  return cluster;
}

class TestCluster implements MemoryCluster {
  readonly members: readonly string[];
  readonly #testEnv: TestEnvironment = createTestEnvironment();
  readonly #cluster: Cluster;
  readonly #urls: Readonly<Record<string, string>>;
  readonly #running = new Map<string, OwnServer>();
  readonly #stores: Store[] = [];
  readonly #client: Client;

  constructor(size: number) {
    if (!Number.isInteger(size) || size < 1) throw new TypeError(`memoryCluster: size must be a positive integer, got ${size}`);
    this.members = Array.from({ length: size }, (_, i) => `member-${i + 1}`);
    this.#urls = Object.fromEntries(this.members.map((name) => [name, `http://${name}:2380`]));
    this.#cluster = new Cluster({ seed: this.#testEnv.host.random.uint32(), time: this.#testEnv.time, socketDelayMs: 0 });
    this.#client = this.#createClient();
    this.#testEnv.time.leases = () => [...this.#running.values()].flatMap((server) => [...server.leases()]);
  }

  get clock(): TestClock {
    return this.#testEnv.time;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.members.map((name) => this.start(name)));
    await this.#testEnv.time.until(Promise.all([...this.#running.values()].map(({ ready }) => ready)));
  }

  connect(): Store {
    const client = this.#createClient();
    const store = storeOn(client, { env: storeEnv(this.#testEnv), close: () => client.close() });
    this.#stores.push(store);
    return store;
  }

  async stopLeader(): Promise<string> {
    const leader = await this.#testEnv.time.until(this.#leader());
    await this.stop(leader);
    if (this.#running.size > this.members.length / 2) await this.#testEnv.time.until(this.#leader());
    return leader;
  }

  async stop(member: string): Promise<void> {
    const server = this.#running.get(this.#checked(member));
    this.#running.delete(member);
    if (server) await this.#testEnv.time.until(server.stop({ graceMs: 0 }));
  }

  async start(member: string): Promise<void> {
    const machine = this.#machine(member);
    if (this.#running.has(member)) return;
    const config = await memberConfig(DATA_DIRECTORY, { cluster: { name: member, members: this.#urls } });
    this.#running.set(member, await this.#testEnv.time.until(machine.embed(config, silentLogger)));
  }

  cutOff(member: string): void {
    this.#cluster.partition([this.#machine(member)]);
  }

  heal(): void {
    this.#cluster.heal();
  }

  untilIdle(options?: IdleOptions): Promise<void> {
    return untilIdle(this.#testEnv, this.#stores, options);
  }

  async close(): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.close()));
    await this.#client.close();
    await Promise.all([...this.#running.keys()].map((name) => this.stop(name)));
    this.#testEnv.time.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #machine(member: string): Machine {
    return this.#cluster.machineNamed(this.#checked(member), SMALL_SIZES);
  }

  #checked(member: string): string {
    if (!this.members.includes(member))
      throw new TypeError(`unknown member ${JSON.stringify(member)}: expected one of ${this.members.join(', ')}`);
    return member;
  }

  #createClient(): Client {
    return createClient({
      endpoints: this.members,
      env: clientEnv(this.#testEnv),
      channelTo: (name) => new OwnChannel(name, () => this.#running.get(name)),
    });
  }

  /** Polls until some running member reports a leader that is also running, and returns that leader. */
  async #leader(): Promise<string> {
    for (;;) {
      for (const name of this.#running.keys()) {
        const { leader } = await this.#client.status(name);
        for (const [candidate, { memberId }] of this.#running) if (memberId === leader) return candidate;
      }
      await this.#testEnv.time.timers.sleep(10);
    }
  }
}
