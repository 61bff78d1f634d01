// Tests the limits of a tenant that concern its leases and connections, on a complete member in simulated time.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { type Method, authpb, etcdserverpb as pb, quotapb } from '@distrokv/proto';
// Loaded now, because simulated time does not wait for an import.
import '../api/auth/bcrypt.ts';
import { LEAST_MEMORY_BYTES } from '../common/memory-budget.ts';
import { Members } from '../test-support/members.ts';

const { leaseGrant, leaseKeepAlive, leaseLeases, leaseRevoke } = pb.Lease.methods;
const { put, range } = pb.KV.methods;
const RATE = 10;

type User = 'root' | 'a' | 'b';

/** One member with the tenants `a` and `b`, who own the prefixes "a/" and "b/". */
class Fixture {
  readonly members: Members = new Members(1);
  readonly #tokens = new Map<User, string>();
  readonly #t: TestContext;
  readonly #shared: Channel;

  constructor(t: TestContext) {
    this.#t = t;
    this.#shared = this.connect();
  }

  static async start(t: TestContext, requestsPerSecond: number): Promise<Fixture> {
    const fixture = new Fixture(t);
    const { members } = fixture;
    t.after(() => members.world.close());
    const settings = { bcryptCost: 4, memoryLimitBytes: LEAST_MEMORY_BYTES };
    const server = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', settings));
    await members.waitFor(server.ready);
    const auth = pb.Auth.methods;
    const users = ['root', 'a', 'b'] as const;
    for (const name of users) {
      await fixture.call('root', auth.userAdd, { name, password: 'secret' });
      await fixture.call('root', auth.roleAdd, { name });
      const perm = { permType: authpb.PermissionType.READWRITE, key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`) };
      await fixture.call('root', auth.roleGrantPermission, { name, perm });
      await fixture.call('root', auth.userGrantRole, { user: name, role: name });
      const limits = quotapb.UserLimits.create({ maxLeases: 100 });
      if (name !== 'root') await fixture.call('root', quotapb.Quotas.methods.setRateLimit, { user: name, requestsPerSecond, limits });
    }
    await fixture.call('root', auth.authEnable, {});
    for (const name of users) fixture.#tokens.set(name, (await fixture.call(name, auth.authenticate, { name, password: 'secret' })).token);
    return fixture;
  }

  connect(): Channel {
    const channel = this.members.channel('n1');
    this.#t.after(() => channel.close());
    return channel;
  }

  as(user: User): { metadata: Record<string, string> } {
    const token = this.#tokens.get(user);
    return { metadata: token === undefined ? {} : { token } };
  }

  call<Q, R>(user: User, method: Method<Q, R, 'unary'>, fields: Partial<Q>, channel = this.#shared): Promise<R> {
    return this.members.waitFor(channel.unary(method, method.request.create(fields), this.as(user)));
  }
}

test("a tenant lists its own leases, and cannot revoke another's, even one without keys", async (t) => {
  const fixture = await Fixture.start(t, 1000);
  for (const [id, user] of [
    [1n, 'a'],
    [2n, 'b'],
    [3n, 'b'],
  ] as const)
    await fixture.call(user, leaseGrant, { id, ttl: 600 });
  await fixture.call('b', put, { key: utf8('b/1'), lease: 3n });
  const listed = async (user: User): Promise<bigint[]> =>
    (await fixture.call(user, leaseLeases, {})).leases.map(({ id }) => id).sort((a, b) => Number(a - b));
  assert.deepEqual([await listed('a'), await listed('b'), await listed('root')], [[1n], [2n, 3n], [1n, 2n, 3n]]);
  for (const id of [2n, 3n]) await assert.rejects(fixture.call('a', leaseRevoke, { id }), { code: 'permission-denied' });
  await fixture.call('a', leaseRevoke, { id: 1n });
  await fixture.call('root', leaseRevoke, { id: 2n });
  assert.deepEqual(await listed('root'), [3n]);
});

test('renewing each lease once is free, and repeated renewals are slowed to the rate limit but never refused', async (t) => {
  const fixture = await Fixture.start(t, RATE);
  const { members } = fixture;
  const ids = Array.from({ length: 5 * RATE }, (_, i) => BigInt(i + 1));
  for (const id of ids) await fixture.call('root', leaseGrant, { id, ttl: 600 });
  const secondsToRenew = async (renewed: readonly bigint[]): Promise<number> => {
    const startMs = members.time.monotonicMs();
    const stream = fixture.connect().stream(leaseKeepAlive, fixture.as('a'));
    const responses = stream.responses[Symbol.asyncIterator]();
    for (const id of renewed) stream.send({ id });
    const answers = await members.waitFor(Promise.all(renewed.map(() => responses.next())));
    assert.deepEqual(
      answers.map(({ value }) => value?.id),
      renewed,
    );
    stream.finish();
    return (members.time.monotonicMs() - startMs) / 1000;
  };
  assert.ok((await secondsToRenew(ids)) < 1);
  assert.ok((await secondsToRenew(ids.map(() => 1n))) > 2);
});

test("a tenant's leaked connections replace its idle ones, and its busy ones leave room for others", async (t) => {
  const fixture = await Fixture.start(t, 100_000);
  const get = (user: User, channel: Channel): Promise<unknown> => fixture.call(user, range, { key: utf8(`${user}/1`) }, channel);
  const first = fixture.connect();
  await get('a', first);
  for (let i = 0; i < 150; i++) await get('a', fixture.connect());
  await get('a', first);

  const openBusyConnections = async (): Promise<void> => {
    for (let i = 0; i < 150; i++) {
      const stream = fixture.connect().stream(pb.Watch.methods.watch, fixture.as('a'));
      stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8('a/1') }) } });
      await fixture.members.waitFor(stream.responses[Symbol.asyncIterator]().next());
    }
  };
  await assert.rejects(openBusyConnections(), { code: 'resource-exhausted', message: /user "a" has \d+ connections in use/ });
  await get('b', fixture.connect());
});
