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
