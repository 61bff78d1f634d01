// Three members, one of which a test makes unfit to see how it steers its clients.
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { CallOptions, Channel } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import type { RunningServer } from '../running-server.ts';
import { Members } from './members.ts';

export const NAMES: readonly string[] = ['n1', 'n2', 'n3'];
export const KEY: Uint8Array = utf8('k');
/** The user agents of three clients. */
export const OWN = undefined;
export const GO = 'grpc-go/1.81.0';
export const RUST = 'tonic/0.14.2';

export class Fixture {
  readonly members: Members = new Members(1);
  /** A follower, and another member. */
  victim = '';
  healthy = '';
  servers: readonly RunningServer[] = [];
  readonly #t: TestContext;

  constructor(t: TestContext) {
    this.#t = t;
  }

  static async start(t: TestContext, config: object = {}): Promise<Fixture> {
    const fixture = new Fixture(t);
    const { members } = fixture;
    const initial = NAMES.map((name) => `${name}=http://${name}:2380`).join();
    const servers = await members.waitFor(Promise.all(NAMES.map((name) => members.start(name, `http://${name}:2380`, initial, config))));
    await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    await members.time.advance(2000);
    fixture.servers = servers;
    fixture.healthy = members.world.leader?.name ?? assert.fail();
    fixture.victim = NAMES.find((name) => name !== fixture.healthy) ?? assert.fail();
    t.after(() => members.world.close());
    return fixture;
  }

  channel(name: string = this.victim, userAgent?: string): Channel {
    const channel = this.members.channel(name, userAgent);
    this.#t.after(() => channel.close());
    return channel;
  }

  call<Q extends object, R>(channel: Channel, method: Method<Q, R, 'unary'>, request: Partial<Q>, options?: CallOptions): Promise<R> {
    return this.members.waitFor(channel.unary(method, method.request.create(request), options));
  }

  async cutOff(waitMs = 1000, isCut = true): Promise<void> {
    for (const other of NAMES) if (other !== this.victim) this.members.setPartition(this.victim, other, isCut);
    await this.members.time.advance(waitMs);
  }

  /** The victim goes on serving, because it applies ahead of its disk. */
  async hangDisk(waitMs = 3000): Promise<void> {
    this.#t.after(this.members.machine(this.victim).disk.hangUntilHealed());
    await this.members.time.advance(waitMs);
  }

  /** The victim stops applying, because a change of the access rules must be on its disk first. */
  async stopApplying(waitMs = 0): Promise<void> {
    this.#t.after(this.members.machine(this.victim).disk.hangUntilHealed());
    await this.call(this.channel(this.healthy), pb.Auth.methods.roleAdd, { name: 'role' });
    await this.members.time.advance(waitMs);
  }

  async starve(): Promise<void> {
    this.#t.after(this.members.machine(this.victim).starve(10, 190));
    await this.members.time.advance(3000);
  }

  /** Resolves with the error that ends a new watch stream. */
  async watch(channel: Channel, options?: CallOptions): Promise<unknown> {
    const stream = channel.stream(pb.Watch.methods.watch, options);
    stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8('idle') }) } });
    try {
      for await (const response of stream.responses) assert.ok(response.created);
      return undefined;
    } catch (error) {
      return error;
    }
  }
}

/** Starts a put, and returns whether the member has asked for a new connection in response. */
export async function isDrainedByPut({ members }: Fixture, channel: Channel, timeoutMs = 10_000): Promise<boolean> {
  await members.waitFor(channel.ready());
  void channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: KEY }), { timeoutMs }).catch(() => undefined);
  await members.time.advance(100);
  return !channel.isReady;
}
