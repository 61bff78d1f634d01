// Tests of `--peer-secret-file` on complete members, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Channel, type GrpcError, createChannel, createServer } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb, peer } from '@distrokv/proto';
import type { ServerConfig } from './common/config/config.ts';
import { writeMarker } from './common/files/data-files.ts';
import type { RunningServer } from './running-server.ts';
import { Members } from './test-support/members.ts';

const NAMES = ['a', 'b', 'c'];
const SECRET = 'the secret of this cluster';
const withSecret = { peerSecretFile: '/etc/secret' };
const REJOIN = { initialClusterState: 'existing', rejoin: true } as const;

class Cluster {
  readonly members = new Members(1);
  readonly #servers = new Map<string, RunningServer>();

  static async begin(settings: Partial<ServerConfig>): Promise<Cluster> {
    const cluster = new Cluster();
    for (const name of NAMES) cluster.setSecret(name, SECRET);
    await cluster.members.waitFor(Promise.all(NAMES.map((name) => cluster.launch(name, settings))));
    await cluster.members.time.advance(2000);
    return cluster;
  }

  setSecret(name: string, secret: string): void {
    this.members.machine(name).files.set(withSecret.peerSecretFile, secret);
  }

  /** Resolves when the member is ready. */
  async launch(name: string, settings: Partial<ServerConfig>): Promise<void> {
    const listed = NAMES.map((each) => `${each}=http://${each}:2380`).join();
    const server = await this.members.start(name, `http://${name}:2380`, listed, { bcryptCost: 4, ...settings });
    this.#servers.set(name, server);
    await server.ready;
  }

  async stop(name: string): Promise<void> {
    await this.members.stop(this.#servers.get(name) ?? assert.fail(name));
  }

  async restart(name: string, settings: Partial<ServerConfig>): Promise<void> {
    await this.stop(name);
    await this.members.waitFor(this.launch(name, settings));
    await this.members.time.advance(2000);
  }

  async loseDisk(name: string): Promise<void> {
    await this.stop(name);
    this.members.setDisk(name, createMemoryEnv({ seed: 1, time: this.members.time }).fs);
    await this.members.time.advance(6000);
  }

  get requiresSecret(): boolean {
    return this.members.machine('a').store.cluster.requiresPeerSecret;
  }

  /** The environment of another process on the host `name`. */
  envOf(name: string): ReturnType<typeof createMemoryEnv> {
    return createMemoryEnv({ seed: 2, time: this.members.time, network: this.members.world.network.sockets, host: name });
  }

  async call<Request, Response>(method: Method<Request, Response, 'unary'>, request: Request, token?: string): Promise<Response> {
    const channel = this.members.channel('a');
    const response = channel.unary(method, request, token === undefined ? {} : { metadata: { token } });
    return await this.members.waitFor(response.finally(() => channel.close()));
  }

  /** Returns a token of root. */
  async enableAuthentication(): Promise<string> {
    const root = { name: 'root', password: 'pw' };
    await this.call(pb.Auth.methods.userAdd, pb.AuthUserAddRequest.create(root));
    await this.call(pb.Auth.methods.userGrantRole, { user: 'root', role: 'root' });
    await this.call(pb.Auth.methods.authEnable, {});
    return (await this.call(pb.Auth.methods.authenticate, root)).token;
  }
}

/** Makes a call with an empty request, or opens a stream and sends nothing, and returns the code with which it ends. */
async function codeOf(channel: Channel, method: (typeof peer.Peer.methods)[keyof typeof peer.Peer.methods]): Promise<string> {
  const any = method as unknown as Method<object, object, 'unary'> | Method<object, object, 'bidi-stream'>;
  const call =
    any.kind === 'unary'
      ? channel.unary(any, any.request.decode(new Uint8Array()))
      : channel.stream(any).responses[Symbol.asyncIterator]().next();
  return await call.then(
    () => 'ok',
    (error: unknown) => (error as GrpcError).code,
  );
}

test('every peer call needs the secret, also on a member that restarts without it', async () => {
  const cluster = await Cluster.begin(withSecret);
  await cluster.enableAuthentication();
  assert.deepEqual(
    cluster.members.warnings.filter((text) => text.includes('authentication is enabled')),
    [],
  );
  await cluster.stop('c');
  cluster.launch('c', {}).catch(() => {});
  await cluster.members.time.advance(2000);
  const { prove: _prove, ping: _ping, survey: _survey, ...guarded } = peer.Peer.methods;
  for (const name of ['a', 'c']) {
    const channel = createChannel(`${name}:2380`, { env: cluster.envOf('elsewhere') });
    for (const method of Object.values(guarded))
      assert.equal(await cluster.members.waitFor(codeOf(channel, method)), 'unauthenticated', method.path);
    channel.close();
  }
});

test('a running cluster requires the secret once all members have it and none holds the level, and then ends open streams', async () => {
  const cluster = await Cluster.begin({});
  const held = { ...withSecret, holdsFeatureLevel: true };
  await cluster.restart('a', withSecret);
  await cluster.restart('b', withSecret);
  assert.equal(cluster.requiresSecret, false);
  for (const name of NAMES) await cluster.restart(name, held);
  await cluster.members.time.advance(3000);
  assert.equal(cluster.requiresSecret, false);

  await cluster.restart('a', withSecret);
  const channel = createChannel('a:2380', { env: cluster.envOf('elsewhere') });
  const ending = codeOf(channel, peer.Peer.methods.borrow);
  for (const name of ['b', 'c']) await cluster.restart(name, withSecret);
  assert.equal(await cluster.members.waitFor(ending), 'unauthenticated');
  assert.equal(cluster.requiresSecret, true);
  channel.close();
});

test('members with different secrets form no cluster until they get the same one', async () => {
  const cluster = new Cluster();
  for (const name of NAMES) cluster.setSecret(name, `the secret that ${name} has generated`);
  let readyCount = 0;
  const launches = Promise.all(NAMES.map((name) => cluster.launch(name, withSecret).then(() => readyCount++)));
  await cluster.members.time.advance(10_000);
  assert.equal(readyCount, 0);
  for (const name of NAMES) cluster.setSecret(name, SECRET);
  await cluster.members.waitFor(launches);
  await cluster.members.time.advance(5000);
  assert.equal(cluster.requiresSecret, true);
});

test('a member with a different secret cannot join while the secret is still optional', async () => {
  const held = { ...withSecret, holdsFeatureLevel: true };
  const cluster = await Cluster.begin(held);
  await cluster.loseDisk('c');
  cluster.setSecret('c', 'the secret of another cluster');
  await assert.rejects(cluster.members.waitFor(cluster.launch('c', { ...held, ...REJOIN })), /a different peer secret/);
});

test('the secret is rotated without a restart', async () => {
  const cluster = await Cluster.begin(withSecret);
  for (const name of NAMES) {
    cluster.setSecret(name, 'the next secret of this cluster');
    await cluster.members.time.advance(10_000);
    await cluster.call(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(name) }));
  }
  await cluster.restart('c', withSecret);
});

test('a member with the secret replaces its damaged store from a peer', async () => {
  const cluster = await Cluster.begin(withSecret);
  await cluster.stop('c');
  const { members } = cluster;
  await members.waitFor(writeMarker(members.diskOf('c'), members.machine('c').config.dataDirectory, 'DAMAGED', 'a test'));
  await members.waitFor(cluster.launch('c', withSecret));
  assert.ok(members.warnings.includes('c: replaced the corrupt store with a snapshot from a peer'));
});

test("a member sends nothing to a process at its peer's address that has no secret, or passes the call on to another member", async () => {
  for (const forwardsTo of [undefined, 'b:2380']) {
    const cluster = await Cluster.begin(withSecret);
    await cluster.stop('c');
    const env = cluster.envOf('c');
    const [server, other] = [createServer({ env }), createChannel(forwardsTo ?? 'nowhere:1', { env })];
    const received: string[] = [];
    let dials = 0;
    server.addService(peer.Peer, {
      exchange: async () => void received.push('a stream'),
      prove: async (stream) => {
        dials++;
        for await (const request of stream.requests) {
          if (request.mac.length > 0) return void received.push('a proof');
          if (forwardsTo === undefined) stream.send(peer.Proof.create({ nonce: request.nonce, peerUrls: ['http://c:2380'] }));
          else {
            const forwarded = other.stream(peer.Peer.methods.prove);
            forwarded.send(request);
            stream.send((await forwarded.responses[Symbol.asyncIterator]().next()).value as peer.Proof);
          }
        }
      },
    });
    await cluster.members.waitFor(server.listen({ host: 'c', port: 2380 }));
    await cluster.members.time.advance(5000);
    assert.ok(dials > 0);
    assert.deepEqual(received, []);
    other.close();
  }
});

test('with authentication, a rejoin needs the secret, also while the feature level is held', async () => {
  for (const settings of [withSecret, { ...withSecret, holdsFeatureLevel: true }]) {
    const cluster = await Cluster.begin(settings);
    await cluster.enableAuthentication();
    await cluster.loseDisk('c');
    await assert.rejects(cluster.members.waitFor(cluster.launch('c', REJOIN)), { code: 'cannot-join', message: /--peer-secret-file/ });
    await cluster.members.waitFor(cluster.launch('c', { ...settings, ...REJOIN }));
  }
});

test('with authentication and no secret, a rejoin is refused, and root can replace the member', async () => {
  const cluster = await Cluster.begin({});
  const token = await cluster.enableAuthentication();
  const { id } = cluster.members.machine('a').store.members.find(({ name }) => name === 'c') ?? assert.fail();
  await cluster.loseDisk('c');
  const message = new RegExp(`run "distrokv member remove ${id.toString(16)}" and "distrokv member add c --peer-urls=http://c:2380"`);
  await assert.rejects(cluster.members.waitFor(cluster.launch('c', REJOIN)), { code: 'cannot-join', message });
  await cluster.call(pb.Cluster.methods.memberRemove, { id }, token);
  await cluster.call(pb.Cluster.methods.memberAdd, { peerURLs: ['http://c:2380'], isLearner: false }, token);
  await cluster.members.waitFor(cluster.launch('c', { initialClusterState: 'existing' }));
});
