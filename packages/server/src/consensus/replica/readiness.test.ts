// Tests what a member serves before it has caught up with the cluster, and after a restart without a quorum.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Channel, GrpcError } from '@distrokv/grpc';
import {
  type Method,
  type Service,
  browse,
  etcdserverpb as pb,
  health,
  keyspb,
  kvservice,
  quotapb,
  usage,
  v3electionpb,
  v3lockpb,
} from '@distrokv/proto';
import { type ServerConfig, parseEndpointUrls } from '../../common/config/config.ts';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const NAMES = ['n1', 'n2', 'n3'];
const KEY = utf8('k');
const THIN_LINK = { delayMs: 1, jitterMs: 0, bytesPerSecond: 100_000, loss: 0 };
const NOT_READY = { code: 'unavailable', message: /^etcdserver: no leader has brought this member up to date yet/ };
const NO_TOKEN = { message: 'etcdserver: user name is empty' };

class Cluster {
  readonly members: Members = new Members(1);
  readonly servers: Map<string, RunningServer> = new Map();
  readonly #channels: Channel[] = [];
  readonly #initial: string;

  constructor(t: TestContext, names: readonly string[]) {
    this.#initial = names.map((name) => `${name}=http://${name}:2380`).join();
    t.after(async () => {
      for (const channel of this.#channels) channel.close();
      await this.stop(...this.servers.keys());
    });
  }

  /** A running cluster in which the key has the value "v". */
  static async begin(t: TestContext, names: readonly string[]): Promise<Cluster> {
    const cluster = new Cluster(t, names);
    await cluster.startReady(...names);
    await cluster.call('n1', pb.KV.methods.put, { key: KEY, value: utf8('v') });
    await cluster.members.time.advance(500);
    return cluster;
  }

  async start(name: string, settings: Partial<ServerConfig> = {}, initial: string = this.#initial): Promise<RunningServer> {
    const config = { bcryptCost: 4, dashboard: 'write', enablePprof: true, ...settings } as const;
    const server = await this.members.waitFor(this.members.start(name, `http://${name}:2380`, initial, config));
    this.servers.set(name, server);
    return server;
  }

  async startReady(...names: readonly string[]): Promise<void> {
    const servers: RunningServer[] = [];
    for (const name of names) servers.push(await this.start(name));
    await this.members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  }

  async stop(...names: readonly string[]): Promise<void> {
    await this.members.stop(...names.flatMap((name) => this.servers.get(name) ?? []));
    for (const name of names) this.servers.delete(name);
  }

  channel(name: string, userAgent?: string): Channel {
    const channel = this.members.channel(name, userAgent);
    this.#channels.push(channel);
    return channel;
  }

  call<Q extends object, R>(name: string, method: Method<Q, R, 'unary'>, request: Partial<Q>, token?: string): Promise<R> {
    const options = token === undefined ? {} : { metadata: { token } };
    return this.members.waitFor(this.channel(name).unary(method, method.request.create(request), options));
  }

  /** A serializable read of the key. */
  async read(name: string, token?: string): Promise<string> {
    const { kvs } = await this.call(name, pb.KV.methods.range, { key: KEY, serializable: true }, token);
    return kvs.map(({ value }) => fromUtf8(value)).join();
  }

  async addRoot(): Promise<void> {
    await this.call('n1', pb.Auth.methods.userAdd, { name: 'root', password: 'pw' });
    await this.call('n1', pb.Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  }

  async enableAuth(name = 'n1'): Promise<void> {
    await this.call(name, pb.Auth.methods.authEnable, {});
  }

  async login(name: string): Promise<string> {
    return (await this.call(name, pb.Auth.methods.authenticate, { name: 'root', password: 'pw' })).token;
  }

  async leader(token?: string): Promise<string> {
    const { leader } = await this.call('n1', pb.Maintenance.methods.status, {}, token);
    return NAMES.find((name) => this.servers.get(name)?.memberId === leader) ?? assert.fail('there is no leader');
  }

  isolate(name: string, isCut = true): void {
    for (const other of NAMES) if (other !== name) this.members.setPartition(name, other, isCut);
  }
}

/** Contains the fields that any method needs to pass validation, and requests a local read where there is a choice. */
const FIELDS = { key: KEY, serializable: true, leader: { name: KEY, key: KEY, rev: 1, lease: 1n } };

function requestFor({ path, request }: Method<unknown, unknown>): unknown {
  if (path.endsWith('/Watch')) return { requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ key: KEY }) } };
  return request.create(path.startsWith('/proto.KVService') ? { key: 'k' } : FIELDS);
}

/** Returns the status of a call, or "served" at its first response. */
async function outcome(channel: Channel, method: Method<unknown, unknown>): Promise<string> {
  try {
    if (method.kind === 'unary') await channel.unary(method as Method<unknown, unknown, 'unary'>, requestFor(method));
    else {
      const stream = channel.stream(method as Method<unknown, unknown, 'bidi-stream'>);
      stream.send(requestFor(method));
      stream.finish();
      await stream.responses[Symbol.asyncIterator]().next();
    }
    return 'served';
  } catch (error) {
    return error instanceof GrpcError ? error.code : String(error);
  }
}

const SERVICES: readonly Service[] = [
  ...[pb.KV, pb.Watch, pb.Lease, pb.Cluster, pb.Maintenance, pb.Auth],
  ...[v3lockpb.Lock, v3electionpb.Election, kvservice.KVService, browse.Browse, keyspb.Keys, quotapb.Quotas, usage.Usage],
];

slowTest('a joining member that the leader cannot reach serves nothing, and its health probes fail', async (t) => {
  const cluster = await Cluster.begin(t, ['n1']);
  const { members } = cluster;
  await cluster.addRoot();
  await cluster.enableAuth();
  await cluster.call('n1', pb.Cluster.methods.memberAdd, { peerURLs: ['http://n2:2380'] }, await cluster.login('n1'));
  const joining = (settings: Partial<ServerConfig>): Promise<RunningServer> =>
    cluster.start('n2', { initialClusterState: 'existing', ...settings }, 'n1=http://n1:2380,n2=http://n2:2380');
  await joining({ listenPeerUrls: parseEndpointUrls('http://n2:9999', 'test') });
  await members.time.advance(10_000);

  const channel = cluster.channel('n2');
  for (const method of SERVICES.flatMap(({ methods }) => Object.values(methods)))
    assert.equal(await members.waitFor(outcome(channel, method)), 'unavailable', method.path);
  await assert.rejects(cluster.read('n2'), { code: 'unavailable', message: /up to date yet: .* listens at http:\/\/n2:9999/ });
  assert.equal((await cluster.call('n2', health.Health.methods.check, {})).status, health.ServingStatus.NOT_SERVING);
  const statuses = {
    'GET /livez': 200,
    'GET /metrics': 200,
    'GET /health': 503,
    'GET /readyz': 503,
    'GET /readyz?exclude=linearizable_read': 503,
    'GET /dashboard/stream': 503,
    'GET /dashboard/storage': 503,
    'GET /debug/pprof/': 503,
    'POST /v3/cluster/member/list': 503,
    'POST /dashboard/v3/maintenance/status': 503,
  };
  for (const [request, status] of Object.entries(statuses)) assert.equal(await members.httpStatus('n2', request), status, request);

  await cluster.stop('n2');
  await members.waitFor((await joining({})).ready);
  await assert.rejects(cluster.read('n2'), NO_TOKEN);
  assert.equal(await cluster.read('n2', await cluster.login('n2')), 'v');
  assert.equal((await cluster.call('n2', health.Health.methods.check, {})).status, health.ServingStatus.SERVING);
});

test('the first member of a new cluster serves nothing until there is a quorum, and names the members it waits for', async (t) => {
  const cluster = new Cluster(t, NAMES);
  await cluster.start('n1');
  await assert.rejects(cluster.read('n1'), { code: 'unavailable', message: /up to date yet: .*n2:2380/ });
  const stream = cluster.channel('n1').stream(health.Health.methods.watch);
  stream.send({ service: '' });
  stream.finish();
  const responses = stream.responses[Symbol.asyncIterator]();
  assert.deepEqual((await cluster.members.waitFor(responses.next())).value, { status: health.ServingStatus.NOT_SERVING });
  await cluster.startReady('n2');
  assert.deepEqual((await cluster.members.waitFor(responses.next())).value, { status: health.ServingStatus.SERVING });
  assert.equal(await cluster.read('n1'), '');
});

test('authentication can be enabled in a new cluster one of whose members has never started', async (t) => {
  const cluster = new Cluster(t, NAMES);
  await cluster.startReady('n1', 'n2');
  await cluster.addRoot();
  await cluster.enableAuth();
  await cluster.startReady('n3');
  await assert.rejects(cluster.read('n3'), NO_TOKEN);
});

test('a restarted member completes no gRPC connection until it has caught up, but answers HTTP probes', async (t) => {
  const cluster = await Cluster.begin(t, NAMES);
  const { members } = cluster;
  await cluster.stop('n3');
  cluster.isolate('n3');
  await cluster.start('n3');
  const channel = cluster.channel('n3');
  const firstCheck = channel.unary(health.Health.methods.check, { service: '' });
  assert.equal(await members.httpStatus('n3', 'GET /livez'), 200);
  await members.time.advance(200);
  assert.equal(channel.isReady, false);
  cluster.isolate('n3', false);
  assert.equal((await members.waitFor(firstCheck)).status, health.ServingStatus.SERVING);
});

/** Restarts n3 without a leader in reach. Its link is then too thin for it to catch up within 20 s. */
async function restartFarBehind(t: TestContext): Promise<Cluster> {
  const cluster = await Cluster.begin(t, NAMES);
  await cluster.stop('n3');
  for (let i = 0; i < 10; i++) await cluster.call('n1', pb.KV.methods.put, { key: KEY, value: new Uint8Array(200_000) });
  for (const peer of ['n1', 'n2']) cluster.members.world.network.sockets.shape(peer, 'n3', THIN_LINK);
  cluster.isolate('n3');
  await cluster.start('n3');
  return cluster;
}

/** Whether a new connection is answered within `ms`. */
async function accepts(cluster: Cluster, name: string, ms: number): Promise<boolean> {
  const channel = cluster.channel(name);
  channel.unary(health.Health.methods.check, { service: '' }).catch(() => {});
  await cluster.members.time.advance(ms);
  return channel.isReady;
}

slowTest('connections are held for as long as a member catches up under a leader, whose status says so', async (t) => {
  const cluster = await restartFarBehind(t);
  const { members } = cluster;
  assert.equal(await accepts(cluster, 'n3', 1500), false, 'while it may still be connecting');
  assert.equal(await accepts(cluster, 'n3', 1000), true, 'without a leader');
  cluster.isolate('n3', false);
  await members.time.advance(5000);
  assert.equal(await accepts(cluster, 'n3', 3000), false);
  assert.deepEqual([await members.httpStatus('n3', 'GET /livez'), await members.httpStatus('n3', 'GET /readyz')], [200, 503]);
  const { warnings } = await cluster.call(members.world.leader?.name ?? assert.fail(), pb.Maintenance.methods.status, {});
  assert.match(warnings.join(), /member n3 is catching up/);

  cluster.isolate('n3');
  assert.equal(await accepts(cluster, 'n3', 3000), true, 'after it has lost the leader again');
  cluster.isolate('n3', false);
  await members.waitFor(cluster.servers.get('n3')?.ready ?? assert.fail());
  assert.equal(await accepts(cluster, 'n3', 3000), true);
});

slowTest(
  'a member that restarts without a quorum serves local reads, and authorizes its watches again when a leader appears',
  async (t) => {
    const cluster = await Cluster.begin(t, NAMES);
    await cluster.addRoot();
    await cluster.stop('n3');
    await cluster.enableAuth();
    cluster.isolate('n3');
    await cluster.start('n3');
    assert.equal(await cluster.read('n3'), 'v');
    await assert.rejects(cluster.call('n3', pb.Lease.methods.leaseGrant, { ttl: 60 }), { message: 'etcdserver: no leader' });
    const stream = cluster.channel('n3').stream(pb.Watch.methods.watch);
    stream.send(requestFor(pb.Watch.methods.watch) as pb.WatchRequest);
    const responses = stream.responses[Symbol.asyncIterator]();
    await cluster.members.waitFor(responses.next());

    const token = await cluster.login('n1');
    await cluster.call('n1', pb.KV.methods.put, { key: KEY, value: utf8('secret') }, token);
    // Requests without a token keep coming while the member finds the leader and catches up. Those of one client fail
    // at once, and those of the other wait. A local call makes the member keep the connection of the first.
    const channels = [undefined, 'tonic/0.14.2'].map((userAgent) => cluster.channel('n3', userAgent));
    for (const method of [pb.Lease.methods.leaseGrant, pb.Maintenance.methods.status])
      await cluster.members.waitFor(outcome(channels[0] as Channel, method));
    cluster.isolate('n3', false);
    const grants: Promise<string>[] = [];
    for (let ms = 0; ms < 3000; ms += 10) {
      for (const channel of channels) grants.push(outcome(channel, pb.Lease.methods.leaseGrant));
      await cluster.members.time.advance(10);
    }
    await assert.rejects(cluster.members.waitFor(responses.next()), NO_TOKEN);
    assert.deepEqual(new Set(await cluster.members.waitFor(Promise.all(grants))), new Set(['unavailable', 'invalid-argument']));
    await assert.rejects(cluster.read('n3'), NO_TOKEN);
  },
);

test('a running member that has missed AuthEnable rejects administrative requests without a token', async (t) => {
  const cluster = await Cluster.begin(t, NAMES);
  await cluster.addRoot();
  const leader = await cluster.leader();
  const lagging = NAMES.find((name) => name !== leader) ?? '';
  cluster.isolate(lagging);
  await cluster.enableAuth(leader);
  const channel = cluster.channel(lagging);
  const alarm = { action: pb.AlarmAction.ACTIVATE, memberID: 1n, alarm: pb.AlarmType.CORRUPT };
  const calls = [
    channel.unary(pb.KV.methods.compact, { revision: 2, physical: false }),
    channel.unary(pb.Maintenance.methods.alarm, alarm),
    channel.unary(pb.Cluster.methods.memberAdd, { peerURLs: ['http://n4:2380'], isLearner: true }),
    channel.unary(pb.Cluster.methods.memberUpdate, { id: 1n, peerURLs: ['http://n4:2380'] }),
    channel.unary(pb.Cluster.methods.memberRemove, { id: 1n }),
    channel.unary(pb.Cluster.methods.memberPromote, { id: 1n }),
  ];
  const rejected = Promise.all(calls.map((call) => assert.rejects(call, NO_TOKEN)));
  await cluster.members.time.advance(100);
  cluster.isolate(lagging, false);
  await cluster.members.waitFor(rejected);
});

test('a member that crashed with an auth change in its log but not in its store serves nothing without a quorum', async (t) => {
  const cluster = await Cluster.begin(t, NAMES);
  const { members } = cluster;
  await cluster.addRoot();
  const leader = await cluster.leader();
  const [victim = '', other = ''] = NAMES.filter((name) => name !== leader);
  // The victim receives the entry, and never learns that it is committed.
  const enabled = cluster.channel(leader).unary(pb.Auth.methods.authEnable, {});
  members.setPartition(leader, other, true);
  members.partitionOneWay(victim, leader);
  await members.time.advance(300);
  cluster.isolate(victim);
  members.setPartition(leader, other, false);
  await members.waitFor(enabled);
  const disk = members.diskAfterCrash(victim);
  await cluster.stop(victim);
  members.setDisk(victim, disk);
  const { ready } = await cluster.start(victim);
  await assert.rejects(cluster.read(victim), NOT_READY);
  cluster.isolate(victim, false);
  await members.waitFor(ready);
  await assert.rejects(cluster.read(victim), NO_TOKEN);
});

test('a member that crashed just after it applied an auth change enforces it without a quorum', async (t) => {
  const cluster = await Cluster.begin(t, NAMES);
  const { members } = cluster;
  await cluster.addRoot();
  await cluster.call('n1', pb.Auth.methods.authEnable, {});
  await members.time.advance(500);
  const disk = members.diskAfterCrash('n2');
  await cluster.stop(...NAMES);
  members.setDisk('n2', disk);
  await cluster.start('n2');
  await assert.rejects(cluster.read('n2'), NO_TOKEN);
});

test('a former leader whose log tail was replaced accepts the tokens it issues', async (t) => {
  const cluster = await Cluster.begin(t, NAMES);
  await cluster.addRoot();
  await cluster.enableAuth();
  const old = await cluster.login('n1');
  const leader = await cluster.leader(old);
  const others = NAMES.filter((name) => name !== leader);
  const channel = cluster.channel(leader);
  await cluster.stop(...others);
  for (let i = 0; i < 20; i++) {
    channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: KEY }), { metadata: { token: old } }).catch(() => {});
    await cluster.members.time.advance(20);
  }
  await cluster.stop(leader);
  await cluster.startReady(...others);
  await cluster.startReady(leader);
  assert.equal(await cluster.read(leader, await cluster.login(leader)), 'v');
  await assert.rejects(cluster.read(leader, old), { message: 'etcdserver: invalid auth token' });
});
