// A cluster in simulated time whose members each have their own settings.
import assert from 'node:assert/strict';
import type { Channel } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../common/config/config.ts';
import type { RunningServer } from '../running-server.ts';
import { Members } from './members.ts';

/** Server settings, indexed by member name. */
export type MemberSettings = Readonly<Record<string, Partial<ServerConfig>>>;

interface Running {
  readonly server: RunningServer;
  readonly channel: Channel;
}

export class MixedCluster {
  readonly names: readonly string[];
  readonly #members: Members;
  readonly #settings: MemberSettings;
  readonly #running = new Map<string, Running>();
  /** The errors of members that stopped unexpectedly. */
  readonly #failures: Error[] = [];

  private constructor(seed: number, settings: MemberSettings) {
    this.names = Object.keys(settings);
    this.#members = new Members(seed);
    this.#settings = settings;
  }

  /** Resolves when all members are ready. */
  static async start(seed: number, settings: MemberSettings): Promise<MixedCluster> {
    const cluster = new MixedCluster(seed, settings);
    await cluster.#startAll();
    return cluster;
  }

  /** Calls a member over the simulated network, and advances time until it responds. */
  call<Request, Response>(name: string, method: Method<Request, Response, 'unary'>, request: Request, token?: string): Promise<Response> {
    return this.waitFor(this.channel(name).unary(method, request, token === undefined ? {} : { metadata: { token } }));
  }

  channel(name: string): Channel {
    return this.#member(name).channel;
  }

  /**
   * Advances time until `work` settles. If a member has failed, throws its error regardless of the result of `work`.
   */
  async waitFor<T>(work: Promise<T>): Promise<T> {
    try {
      return await this.#members.waitFor(work);
    } finally {
      assert.ifError(this.#failures[0]);
    }
  }

  advance(ms: number): Promise<void> {
    return this.#members.time.advance(ms);
  }

  partition(one: string, other: string): void {
    this.#members.setPartition(one, other, true);
  }

  async moveLeaderTo(name: string): Promise<void> {
    const { leader } = await this.call(name, pb.Maintenance.methods.status, {});
    const from = this.names.find((each) => this.#member(each).server.memberId === leader);
    assert.ok(from !== undefined, 'the cluster has a leader');
    await this.call(from, pb.Maintenance.methods.moveLeader, { targetID: this.#member(name).server.memberId });
  }

  /** All members lose power at once, and start again from what their disks kept. */
  async restartAfterPowerLoss(): Promise<void> {
    assert.deepEqual(this.#members.errors, []);
    for (const name of this.names) this.#members.setDisk(name, this.#members.diskAfterCrash(name));
    await this.#stopAll();
    // The members failed because their disks were gone.
    this.#failures.length = this.#members.errors.length = 0;
    await this.#startAll();
  }

  /** Throws if a member has logged an error. */
  async stop(): Promise<void> {
    await this.#stopAll();
    assert.deepEqual([...this.#failures, ...this.#members.errors], []);
  }

  async #stopAll(): Promise<void> {
    const running = [...this.#running.values()];
    for (const { channel } of running) channel.close();
    await this.#members.stop(...running.map(({ server }) => server));
  }

  #member(name: string): Running {
    const member = this.#running.get(name);
    assert.ok(member, `${name} is a member`);
    return member;
  }

  async #startAll(): Promise<void> {
    const peerUrl = (name: string): string => `http://${name}:2380`;
    const cluster = this.names.map((name) => `${name}=${peerUrl(name)}`).join();
    // Do not advance simulated time here. The first start loads modules, which takes real time.
    for (const name of this.names) {
      const server = await this.#members.start(name, peerUrl(name), cluster, this.#settings[name]);
      this.#running.set(name, { server, channel: this.#members.channel(name) });
      void server.stopped.then((error) => error && this.#failures.push(error));
    }
    await this.waitFor(Promise.all(this.names.map((name) => this.#member(name).server.ready)));
  }
}
