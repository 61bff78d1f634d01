// Tests what a member does with each kind of call once it has stepped aside.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { type CallOptions, type Channel, GrpcError } from '@distrokv/grpc';
import { type Method, type Service, etcdserverpb as pb, v3lockpb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';
import { clientServices, policies } from './methods.ts';

const NAMES = ['n1', 'n2', 'n3'];
const KEY = utf8('k');

class Fixture {
  readonly members: Members = new Members(1);
  /** A follower, and another member. */
  victim = '';
  healthy = '';
  readonly #t: TestContext;

  constructor(t: TestContext) {
    this.#t = t;
  }

  static async start(t: TestContext): Promise<Fixture> {
    const fixture = new Fixture(t);
    const { members } = fixture;
    const initial = NAMES.map((name) => `${name}=http://${name}:2380`).join();
    const servers = await members.waitFor(Promise.all(NAMES.map((name) => members.start(name, `http://${name}:2380`, initial))));
    await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    await members.time.advance(2000);
    fixture.healthy = members.world.leader?.name ?? assert.fail();
    fixture.victim = NAMES.find((name) => name !== fixture.healthy) ?? assert.fail();
    t.after(() => members.world.close());
    return fixture;
  }

  channel(name = this.victim): Channel {
    const channel = this.members.channel(name);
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

let calls = 0;

async function wasRefused(channel: Channel, method: Method<unknown, unknown>, request: unknown, failsIfRefused: boolean): Promise<boolean> {
  // Different timeouts keep the calls of the test from being taken for retries of each other.
  const options = { failsIfRefused, timeoutMs: 2000 + ++calls };
  try {
    if (method.kind === 'unary') await channel.unary(method as Method<unknown, unknown, 'unary'>, request, options);
    else {
      const stream = channel.stream(method as Method<unknown, unknown, 'bidi-stream'>, options);
      stream.send(request);
      if (method.kind === 'server-stream') stream.finish();
      await stream.responses[Symbol.asyncIterator]().next();
    }
    return false;
  } catch (error) {
    return error instanceof GrpcError && error.wasRefused;
  }
}

test('every method is served or refused as its row says, and no retry is refused', async (t) => {
  const fixture = await Fixture.start(t);
  await fixture.cutOff();
  const served: string[] = [];
  for (const method of clientServices.flatMap(({ methods }: Service) => Object.values(methods)))
    for (const serializable of [false, true]) {
      const request = method.request.create(method.path.startsWith('/proto.KVService') ? { key: 'k' } : { key: KEY, serializable });
      const rule = policies.get(method.path)?.whenUnfit;
      const isServed = (typeof rule === 'function' ? rule(request) : rule) === 'serves';
      const [first, second] = [fixture.channel(), fixture.channel()];
      assert.equal(await fixture.members.waitFor(wasRefused(first, method, request, true)), !isServed, method.path);
      await fixture.members.time.advance(5000);
      assert.equal(await fixture.members.waitFor(wasRefused(second, method, request, false)), false, method.path);
      for (const channel of [first, second]) channel.close();
      if (isServed) served.push(method.path.replace(/.*\//, ''));
      if (typeof rule !== 'function') break;
    }
  for (const name of ['Status', 'Snapshot', 'HashKV', 'Range', 'MemberList', 'Check']) assert.ok(served.includes(name), name);
});

test('a client with one endpoint is held once, and then keeps its connection', async (t) => {
  const fixture = await Fixture.start(t);
  const { members } = fixture;
  const channel = fixture.channel();
  await fixture.call(channel, pb.KV.methods.put, { key: KEY });
  await fixture.cutOff(6000);
  await assert.rejects(fixture.call(channel, pb.KV.methods.put, { key: KEY }, { timeoutMs: 5000 }), { message: 'etcdserver: no leader' });
  const startMs = members.time.monotonicMs();
  await assert.rejects(fixture.call(channel, pb.KV.methods.put, { key: utf8('other') }), { message: 'etcdserver: no leader' });
  assert.equal((await fixture.call(channel, pb.KV.methods.range, { key: KEY, serializable: true })).count, 1);
  assert.ok(members.time.monotonicMs() - startMs <= 300);
});

for (const failure of ['hangDisk', 'starve'] as const)
  test(`${failure}: a client with one endpoint is served, however short its timeout`, async (t) => {
    const fixture = await Fixture.start(t);
    const { members } = fixture;
    const timeoutsMs = failure === 'starve' ? [700, 900, 1300, 2500] : [100, 400, 700, 1000];
    const channels = timeoutsMs.map(() => fixture.channel());
    for (const channel of channels) await fixture.call(channel, pb.KV.methods.put, { key: KEY });
    await fixture[failure]();
    assert.equal(await members.httpStatus(fixture.victim, 'GET /readyz'), 503);
    for (const [i, channel] of channels.entries())
      for (let n = 0; n < 3; n++)
        await fixture.call(channel, pb.KV.methods.put, { key: utf8(`${i}/${n}`) }, { timeoutMs: timeoutsMs[i] ?? 0 });
    const post = (): Promise<number> => members.httpStatus(fixture.victim, 'POST /v3/lease/leases');
    assert.deepEqual([await post(), await post()], [503, 200]);
  });

test('a client that has missed its retry is not held for longer than its timeout', async (t) => {
  const fixture = await Fixture.start(t);
  const channel = fixture.channel();
  await fixture.call(channel, pb.KV.methods.put, { key: KEY });
  await fixture.hangDisk();
  for (let i = 0; i < 4; i++) {
    const put = fixture.call(channel, pb.KV.methods.put, { key: utf8(`${i}`) }, { timeoutMs: 1500, failsIfRefused: true });
    await assert.rejects(put, { wasRefused: true });
    // The first call on a connection is on trial, and is served.
    await fixture.call(channel, pb.KV.methods.put, { key: KEY }, { timeoutMs: 1500 });
    await fixture.members.time.advance(100);
  }
});

test('a call is not taken for the retry of a call like it that has gone to another member', async (t) => {
  const fixture = await Fixture.start(t);
  const { members } = fixture;
  const [watching, reading, laterWatching, laterReading] = [fixture.channel(), fixture.channel(), fixture.channel(), fixture.channel()];
  await members.waitFor(Promise.all([reading, laterWatching, laterReading].map((channel) => channel.ready())));
  const moved = fixture.watch(watching);
  await members.time.advance(500);
  await fixture.cutOff();
  assert.match(String(await moved), /use another member/);
  const refusal = await members.waitFor(fixture.watch(laterWatching, { failsIfRefused: true }));
  assert.ok(refusal instanceof GrpcError && refusal.wasRefused);
  for (const channel of [reading, laterReading])
    await assert.rejects(fixture.call(channel, pb.KV.methods.range, { key: KEY }, { timeoutMs: 5000, failsIfRefused: true }), {
      wasRefused: true,
    });
});

for (const [failure, moves] of [
  ['cutOff', true],
  ['stopApplying', true],
  ['hangDisk', false],
] as const)
  test(`${failure}: a watch that came back ${moves ? 'is sent away again' : 'stays'}`, async (t) => {
    const fixture = await Fixture.start(t);
    await fixture[failure](3000);
    let ending: unknown;
    void fixture.watch(fixture.channel()).then((error) => (ending = error));
    await fixture.members.time.advance(25_000);
    assert.equal(ending, undefined);
    await fixture.members.time.advance(10_000);
    assert.equal(/use another member/.test(String(ending)), moves);
  });

test('a member that has stopped applying ends its writes and lock waits, and no longer renews their leases', async (t) => {
  const fixture = await Fixture.start(t);
  const { members } = fixture;
  const [healthy, channel] = [fixture.channel(fixture.healthy), fixture.channel()];
  await fixture.call(healthy, pb.Lease.methods.leaseGrant, { id: 1n, ttl: 600 });
  await fixture.call(healthy, pb.Lease.methods.leaseGrant, { id: 2n, ttl: 5 });
  const { key } = await fixture.call(healthy, v3lockpb.Lock.methods.lock, { name: KEY, lease: 1n });
  const waiting = assert.rejects(channel.unary(v3lockpb.Lock.methods.lock, { name: KEY, lease: 2n }), /request timed out/);
  await members.time.advance(500);
  await fixture.stopApplying();
  await assert.rejects(fixture.call(channel, pb.KV.methods.put, { key: KEY }, { timeoutMs: 4000 }), /request timed out/);
  await members.waitFor(waiting);
  await fixture.call(healthy, v3lockpb.Lock.methods.unlock, { key });
  await fixture.call(healthy, v3lockpb.Lock.methods.lock, { name: KEY, lease: 1n });
});

test('of the calls in flight, a read is refused, and a forwarded write ends promptly with an unknown outcome', async (t) => {
  const fixture = await Fixture.start(t);
  const channel = fixture.channel();
  await fixture.call(channel, pb.KV.methods.put, { key: KEY });
  await fixture.cutOff(0);
  const options = { failsIfRefused: true, timeoutMs: 2500 };
  const read = assert.rejects(channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: KEY }), options), { wasRefused: true });
  const write = assert.rejects(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: KEY }), options), {
    message: 'etcdserver: request timed out',
    neverSent: false,
  });
  await fixture.members.waitFor(Promise.all([read, write]));
});

test('a lock wait ends with an unknown outcome, and keeps its place for a repeat on another member', async (t) => {
  const fixture = await Fixture.start(t);
  const { members } = fixture;
  const healthy = fixture.channel(fixture.healthy);
  for (const id of [1n, 2n]) await fixture.call(healthy, pb.Lease.methods.leaseGrant, { id, ttl: 600 });
  const { key } = await fixture.call(healthy, v3lockpb.Lock.methods.lock, { name: KEY, lease: 1n });
  const waiting = assert.rejects(fixture.channel().unary(v3lockpb.Lock.methods.lock, { name: KEY, lease: 2n }), /request timed out/);
  await members.time.advance(500);
  await fixture.cutOff(2200);
  await members.waitFor(waiting);
  const repeated = healthy.unary(v3lockpb.Lock.methods.lock, { name: KEY, lease: 2n });
  await fixture.cutOff(5000, false);
  await fixture.call(healthy, v3lockpb.Lock.methods.unlock, { key });
  assert.equal(fromUtf8((await members.waitFor(repeated)).key), 'k/2');
});

test('an idle watcher is told its progress before it moves, if it could not resume otherwise', async (t) => {
  for (const compacts of [false, true]) {
    const fixture = await Fixture.start(t);
    const stream = fixture.channel().stream(pb.Watch.methods.watch);
    stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8('idle') }) } });
    const responses = stream.responses[Symbol.asyncIterator]();
    await fixture.members.waitFor(responses.next());
    const healthy = fixture.channel(fixture.healthy);
    for (let i = 0; i < 3; i++) await fixture.call(healthy, pb.KV.methods.put, { key: KEY });
    if (compacts) await fixture.call(healthy, pb.KV.methods.compact, { revision: 4 });
    await fixture.cutOff();
    if (compacts) assert.equal((await responses.next()).value?.header?.revision, 4);
    await assert.rejects(responses.next(), { code: 'unavailable', message: /use another member/ });
  }
});

test('a member that runs but does not vote yet is listed as a learner, and is not ready', async (t) => {
  const fixture = await Fixture.start(t);
  const { members } = fixture;
  const healthy = fixture.channel(fixture.healthy);
  await members.time.advance(5000);
  const { member } = await fixture.call(healthy, pb.Cluster.methods.memberAdd, { peerURLs: ['http://n4:2380'] });
  assert.equal(member?.isLearner, false);
  const initial = [...NAMES, 'n4'].map((name) => `${name}=http://${name}:2380`).join();
  await members.waitFor(members.start('n4', 'http://n4:2380', initial, { initialClusterState: 'existing' }));
  const isListedAsLearner = async (): Promise<boolean | undefined> =>
    (await fixture.call(healthy, pb.Cluster.methods.memberList, {})).members.find(({ name }) => name === 'n4')?.isLearner;
  // It can publish its name, but its acknowledgments are lost.
  const { world } = members;
  const onSend = world.onSend.bind(world);
  const sending = t.mock.method(world, 'onSend', (...[process, messages]: Parameters<typeof onSend>) =>
    onSend(process, messages).filter((each) => each.from !== member.id || each.kind !== 'append-entries-response' || !each.success),
  );
  await members.time.advance(5000);
  assert.deepEqual([await isListedAsLearner(), await members.httpStatus('n4', 'GET /readyz')], [true, 503]);
  sending.mock.restore();
  await members.time.advance(5000);
  assert.deepEqual([await isListedAsLearner(), await members.httpStatus('n4', 'GET /readyz')], [false, 200]);
});

test('a peer whose clock is off is named in the status and the log', async (t) => {
  const fixture = await Fixture.start(t);
  const { members, victim } = fixture;
  const warnings = async (): Promise<string[]> =>
    (await fixture.call(fixture.channel(fixture.healthy), pb.Maintenance.methods.status, {})).warnings.filter((each) => /clock/.test(each));
  await members.time.advance(20_000);
  assert.deepEqual(await warnings(), []);
  members.machine(victim).clock.wallOffsetMs = 86_400_000;
  await members.time.advance(30_000);
  assert.match((await warnings()).join(), new RegExp(`^the clock of member ${victim} is 86400 s ahead`));
  assert.equal(members.warnings.filter((line) => line.startsWith(`${fixture.healthy}: the clock`)).length, 1);
});
