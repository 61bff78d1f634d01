// Tests what the clients of a member see while it catches up from a Raft snapshot. None of them retries or resumes.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { defined, utf8 } from '@distrokv/base';
import { type Method, authpb, health, etcdserverpb as pb, quotapb, v3electionpb, v3lockpb } from '@distrokv/proto';
import { clientServices } from './api/pipeline/methods.ts';
import { type Caller, PASSWORD, Tenants, prefixOf } from './test-support/tenants.ts';

const NAMES = ['n1', 'n2', 'n3'];
const SIZES = { keptEntries: 2, segmentBytes: 4 << 10, recentBytes: 16 << 10, memtableBytes: 64 << 10 };
const { put, range } = pb.KV.methods;
const auth = pb.Auth.methods;
const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** A cluster in which `name` is a follower. `near` is the user `shop` on it, and `root` is connected to another member. */
async function startCluster(t: TestContext, isAudited: boolean) {
  const settings = { tokenTtlMs: 3_600_000, ...(!isAudited && { auditLog: undefined as never }) };
  const tenants = await Tenants.start(t, { names: NAMES, settings, prepare: ({ world }, name) => world.machineNamed(name, SIZES) });
  const { members } = tenants;
  const { header, leader } = await tenants.connect('n1').call(pb.Maintenance.methods.status, {});
  const [name, other] = header?.memberId === leader ? ['n2', 'n1'] : ['n1', 'n2'];
  const root = await tenants.enable(other);
  tenants.userAgent = 'grpc-python/1.70.0';
  const near = await tenants.logIn('shop', name);
  const storage = () => members.machine(name).process?.running?.storage;
  const isReceiving = () =>
    members
      .diskOf(name)
      .files()
      .some(({ path }) => path.includes('snapshot.in'));
  const cut = (isCut: boolean) => NAMES.forEach((peer) => peer !== name && members.setPartition(name, peer, isCut));

  /** Cuts the member off until the others have truncated their logs. */
  async function lag(meanwhile: () => Promise<unknown>): Promise<void> {
    cut(true);
    await members.time.advance(3000);
    await meanwhile();
    for (let i = 0; i < 20; i++) await root.put('filler', new Uint8Array(20_000));
    await members.time.advance(12_000);
  }

  /** Heals the partition, and calls `step` every 20 ms until the member has been replaced. */
  async function catchUp(step: () => void = () => {}): Promise<void> {
    const before = new WeakRef(defined(storage(), 'storage'));
    cut(false);
    for (let i = 0; storage() === undefined || storage() === before.deref(); i++) {
      assert.ok(i < 1000, 'the member has not installed a snapshot');
      step();
      await members.time.advance(20);
    }
    await members.time.advance(2000);
  }

  const lease = async (caller: Caller) => (await caller.call(pb.Lease.methods.leaseGrant, { ttl: 3600 })).id;
  return { tenants, members, name, other, root, near, storage, isReceiving, cut, lag, catchUp, lease };
}

type Cluster = Awaited<ReturnType<typeof startCluster>>;

function collect<R>(stream: { responses: AsyncIterable<R> }): { responses: R[]; end: unknown } {
  const seen = { responses: [] as R[], end: undefined as unknown };
  void (async () => {
    for await (const response of stream.responses) seen.responses.push(response);
    return 'ended';
  })().then(
    (end) => (seen.end = end),
    (error: unknown) => (seen.end = error),
  );
  return seen;
}

const create = (fields: Partial<pb.WatchCreateRequest>): pb.WatchRequest => ({
  requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create(fields) },
});
const keysOf = (responses: pb.WatchResponse[], id = 0) =>
  responses.flatMap(({ watchId, events }) => (watchId === id ? events.map(({ kv }) => text(kv?.key)) : []));

/** Starts a lasting call. Returns what happens while the member lags, and what must hold once it has caught up. */
type Scenario = (cluster: Cluster) => Promise<{ meanwhile?: () => Promise<unknown>; afterward: () => Promise<void> }>;

const waitsInQueue =
  (method: Method<never, unknown, 'unary'>): Scenario =>
  async ({ members, root, near, lease }) => {
    const name = utf8(`shop/${method.path}`);
    const [holder, waiter] = [await lease(root), await lease(near)];
    await root.call(method, { name, lease: holder } as never);
    let outcome: unknown = 'waiting';
    near.send(method, { name, lease: waiter } as never).then(
      () => (outcome = 'acquired'),
      (error: unknown) => (outcome = error),
    );
    await members.time.advance(500);
    const queue = async () => (await root.call(range, prefixOf(text(name)))).kvs;
    const before = await queue();
    return {
      async afterward() {
        assert.deepEqual([outcome, await queue()], ['waiting', before]);
        await root.call(pb.Lease.methods.leaseRevoke, { id: holder });
        await members.time.advance(500);
        assert.equal(outcome, 'acquired');
      },
    };
  };

const scenarios: Record<string, Scenario> = {
  async [pb.Watch.methods.watch.path]({ members, root, near }) {
    const stream = near.stream(pb.Watch.methods.watch, create(prefixOf('shop/w')), create({ key: utf8('shop/w/2'), prevKv: true }));
    const seen = collect(stream);
    await members.time.advance(200);
    await root.put('shop/w/1');
    await members.time.advance(200);
    return {
      meanwhile: () => root.put('shop/w/2', utf8('old')),
      async afterward() {
        stream.send(create({ key: utf8('shop/w/3') }));
        await members.time.advance(200);
        await root.put('shop/w/2');
        await root.put('shop/w/3');
        await members.time.advance(200);
        assert.equal(seen.end, undefined);
        assert.deepEqual(keysOf(seen.responses), ['shop/w/1', 'shop/w/2', 'shop/w/2', 'shop/w/3']);
        assert.deepEqual(keysOf(seen.responses, 2), ['shop/w/3']);
        assert.equal(text(seen.responses.findLast(({ watchId }) => watchId === 1)?.events[0]?.prevKv?.value), 'old');
        assert.equal(seen.responses.filter(({ created }) => created).length, 3);
      },
    };
  },
  async [pb.Lease.methods.leaseKeepAlive.path]({ members, near, lease }) {
    const id = await lease(near);
    const stream = near.stream(pb.Lease.methods.leaseKeepAlive, { id });
    const seen = collect(stream);
    await members.time.advance(200);
    return {
      async afterward() {
        stream.send({ id });
        await members.time.advance(200);
        assert.deepEqual([seen.end, seen.responses.map(({ ttl }) => ttl)], [undefined, [3600, 3600]]);
      },
    };
  },
  async [v3electionpb.Election.methods.observe.path]({ members, root, near, lease }) {
    const { campaign, observe, proclaim } = v3electionpb.Election.methods;
    const name = utf8('shop/observed');
    const { leader } = await root.call(campaign, { name, lease: await lease(root), value: utf8('a') });
    const seen = collect(near.stream(observe, { name }));
    await members.time.advance(200);
    return {
      meanwhile: () => root.call(proclaim, { leader, value: utf8('b') }),
      async afterward() {
        await root.call(proclaim, { leader, value: utf8('c') });
        await members.time.advance(200);
        assert.deepEqual([seen.end, seen.responses.map(({ kv }) => text(kv?.value))], [undefined, ['a', 'b', 'c']]);
      },
    };
  },
  async [health.Health.methods.watch.path]({ members, near }) {
    const seen = collect(near.stream(health.Health.methods.watch, {}));
    await members.time.advance(200);
    return {
      afterward: async () => assert.deepEqual([seen.end, seen.responses.at(-1)?.status], [undefined, health.ServingStatus.SERVING]),
    };
  },
  [v3lockpb.Lock.methods.lock.path]: waitsInQueue(v3lockpb.Lock.methods.lock as never),
  [v3electionpb.Election.methods.campaign.path]: waitsInQueue(v3electionpb.Election.methods.campaign as never),
};

test('every stream has a scenario, unless it is a download from the old store', () => {
  const streams = clientServices.flatMap(({ methods }) => Object.values(methods)).filter(({ kind }) => kind !== 'unary');
  assert.deepEqual(
    streams.map(({ path }) => path).filter((path) => !(path in scenarios)),
    [pb.KV.methods.rangeStream.path, pb.Maintenance.methods.snapshot.path],
  );
});

for (const isAudited of [false, true]) {
  test(`lasting calls outlive two snapshots, and keep no old store in memory${isAudited ? ', with an audit log' : ''}`, async (t) => {
    const cluster = await startCluster(t, isAudited);
    const calls = [];
    for (const scenario of Object.values(scenarios)) calls.push(await scenario(cluster));
    const stores = [];
    for (const steps of [calls, []]) {
      // The leader keeps its log for the previous snapshot for a minute.
      if (stores.length > 0) await cluster.members.time.advance(60_000);
      stores.push(new WeakRef(defined(cluster.storage(), 'storage').store));
      await cluster.lag(async () => {
        for (const { meanwhile } of steps) await meanwhile?.();
      });
      await cluster.catchUp();
    }
    setFlagsFromString('--expose-gc');
    await setImmediate();
    (runInNewContext('gc') as () => void)();
    assert.deepEqual(
      stores.map((store) => store.deref() === undefined),
      [true, true],
    );
    for (const { afterward } of calls) await afterward();
  });

  test(`calls that arrive during an installation are served once${isAudited ? ', and audited once' : ''}`, async (t) => {
    const { tenants, members, name, near, root, isReceiving, lag, catchUp, lease } = await startCluster(t, isAudited);
    const id = await lease(near);
    await lag(() => root.put('shop/read', utf8('new')));
    const renewals = near.stream(pb.Lease.methods.leaseKeepAlive);
    const renewed = collect(renewals);
    const [reads, writes]: [Promise<unknown>[], Promise<unknown>[]] = [[], []];
    members.machine(name).disk.callMs = 5;
    await catchUp(() => {
      if (writes.length === 0 && !isReceiving()) return;
      writes.push(near.send(put, { key: utf8(`shop/k${writes.length}`) }).then(() => 'written', String));
      reads.push(near.send(range, { key: utf8('shop/read') }).then(({ kvs }) => text(kvs[0]?.value), String));
      renewals.send({ id });
    });
    assert.ok(writes.length > 5);
    assert.deepEqual(new Set(await members.waitFor(Promise.all([...reads, ...writes]))), new Set(['new', 'written']));
    assert.deepEqual([renewed.end, renewed.responses.length], [undefined, writes.length]);
    const { kvs } = await root.call(range, { key: utf8('shop/k'), rangeEnd: utf8('shop/l') });
    assert.deepEqual(
      kvs.map(({ version }) => version),
      writes.map(() => 1),
    );
    if (!isAudited) return;
    const lines = (await tenants.auditLines(name)).filter(({ method }) => method === put.path);
    assert.deepEqual([lines.length, new Set(lines.map(({ outcome }) => outcome)).size], [writes.length, 1]);
  });
}

test('a wait that outlives a snapshot is not charged again', async (t) => {
  const cluster = await startCluster(t, false);
  const waits = [];
  for (const scenario of [scenarios[v3lockpb.Lock.methods.lock.path], scenarios[v3electionpb.Election.methods.campaign.path]])
    waits.push(await defined(scenario, 'the scenario')(cluster));
  await cluster.lag(() => cluster.root.call(quotapb.Quotas.methods.setRateLimit, { user: 'shop', requestsPerSecond: 1 }));
  await cluster.catchUp();
  for (const { afterward } of waits) await afterward();
});

test('lasting calls outlive a loss of the leader during the installation, and the probes respond meanwhile', async (t) => {
  const cluster = await startCluster(t, false);
  const { members, name, storage, cut } = cluster;
  const calls: Awaited<ReturnType<Scenario>>[] = [];
  for (const scenario of Object.values(scenarios)) calls.push(await scenario(cluster));
  await cluster.lag(async () => {
    for (const { meanwhile } of calls) await meanwhile?.();
  });
  members.machine(name).disk.callMs = 20;
  cut(false);
  while (storage() !== undefined) await members.time.advance(20);
  cut(true);
  assert.deepEqual([await members.httpStatus(name, 'GET /livez'), await members.httpStatus(name, 'GET /readyz')], [200, 503]);
  members.machine(name).disk.callMs = 0;
  await members.time.advance(15_000);
  cut(false);
  await members.time.advance(10_000);
  for (const { afterward } of calls) await afterward();
});

test('a lease is revoked while its member is still receiving a snapshot', async (t) => {
  const { members, name, near, root, storage, isReceiving, cut, lag, lease } = await startCluster(t, false);
  const id = await lease(near);
  await lag(async () => {});
  const [{ disk }, before] = [members.machine(name), storage()];
  disk.callMs = 200;
  cut(false);
  while (!isReceiving()) await members.time.advance(20);
  near.send(pb.Lease.methods.leaseRevoke, { id }).catch(() => {});
  await members.time.advance(500);
  assert.equal((await root.call(pb.Lease.methods.leaseTimeToLive, { id })).ttl, -1);
  assert.equal(storage(), before);
  disk.callMs = 0;
});

test('leases are renewed, on old and new streams, while their member catches up after the installation', async (t) => {
  const { members, name, near, root, storage, isReceiving, cut, lag, lease } = await startCluster(t, false);
  const id = await lease(near);
  const old = near.stream(pb.Lease.methods.leaseKeepAlive);
  const renewed = collect(old);
  await lag(async () => {});
  const [{ disk }, before] = [members.machine(name), storage()];
  disk.callMs = 200;
  cut(false);
  while (!isReceiving()) await members.time.advance(20);
  // These follow the snapshot, and take 10 s to cross the link.
  await members.waitFor(
    Promise.all(Array.from({ length: 10 }, () => root.send(put, { key: utf8('late'), value: new Uint8Array(50_000) }))),
  );
  for (const peer of NAMES) members.world.network.sockets.shape(peer, name, { delayMs: 1, jitterMs: 0, bytesPerSecond: 50_000, loss: 0 });
  disk.callMs = 0;
  while (storage() === undefined || storage() === before) await members.time.advance(20);

  for (let count = 1; count <= 3; count++) {
    old.send({ id });
    const fresh = collect(near.stream(pb.Lease.methods.leaseKeepAlive, { id }));
    await members.time.advance(2000);
    assert.deepEqual([renewed.end, renewed.responses.length, fresh.responses[0]?.ttl], [undefined, count, 3600]);
  }
  assert.equal(await members.httpStatus(name, 'GET /readyz'), 503);
});

test('a stream of renewals with `hasleader` outlasts the installation, because its client may have no other member', async (t) => {
  const { tenants, members, name, root, isReceiving, cut, lag, catchUp } = await startCluster(t, false);
  await root.call(auth.authDisable, {});
  await lag(async () => {});
  members.machine(name).disk.callMs = 20;
  cut(false);
  while (!isReceiving()) await members.time.advance(20);
  const channel = members.channel(name, tenants.userAgent);
  t.after(() => channel.close());
  const seen = collect(channel.stream(pb.Lease.methods.leaseKeepAlive, { metadata: { hasleader: 'true' } }));
  await catchUp();
  assert.equal(seen.end, undefined);
});

test('a connection that a starting member holds is answered once the one that replaces it has caught up', async (t) => {
  const { tenants, members, name, root, lag, catchUp } = await startCluster(t, false);
  await root.call(auth.authDisable, {});
  const index = NAMES.indexOf(name);
  await members.stop(...tenants.servers.slice(index, index + 1));
  await lag(async () => {});
  const cluster = NAMES.map((each) => `${each}=http://${each}:2380`).join();
  tenants.servers[index] = await members.waitFor(members.start(name, `http://${name}:2380`, cluster));
  const channel = members.channel(name);
  t.after(() => channel.close());
  const read = channel.unary(range, pb.RangeRequest.create({ key: utf8('filler') }));
  members.machine(name).disk.callMs = 5;
  await catchUp(() => assert.equal(channel.isReady, false));
  assert.equal((await members.waitFor(read)).count, 1);
});

const changes: Record<string, (root: Caller) => Promise<unknown>> = {
  'lost its role': (root) => root.call(auth.userRevokeRole, { name: 'shop', role: 'shop' }),
  'was deleted': (root) => root.call(auth.userDelete, { name: 'shop' }),
  async 'was replaced by another of its name'(root) {
    await root.call(auth.userDelete, { name: 'shop' });
    await root.call(auth.userAdd, { name: 'shop', password: PASSWORD });
    await root.call(auth.userGrantRole, { user: 'shop', role: 'shop' });
  },
};
for (const [what, change] of Object.entries(changes))
  test(`a user that ${what} in the skipped entries sees nothing more`, async (t) => {
    const { members, near, root, lag, catchUp } = await startCluster(t, false);
    const seen = collect(near.stream(pb.Watch.methods.watch, create(prefixOf('shop'))));
    await members.time.advance(200);
    await lag(async () => {
      await change(root);
      await root.put('shop/secret');
    });
    await catchUp();
    assert.deepEqual(keysOf(seen.responses), []);
    assert.match(String(seen.end), /permission denied|invalid auth token/);
    await assert.rejects(near.call(range, { key: utf8('shop/secret') }), /permission denied|invalid auth token/);
  });

test('only the watches that have lost their permission end', async (t) => {
  const { members, near, root, lag, catchUp } = await startCluster(t, false);
  await root.call(auth.roleGrantPermission, { name: 'shop', perm: { ...prefixOf('lent'), permType: authpb.PermissionType.READ } });
  await members.time.advance(200);
  const seen = collect(near.stream(pb.Watch.methods.watch, create(prefixOf('shop')), create(prefixOf('lent'))));
  await members.time.advance(200);
  await lag(async () => {
    await root.call(auth.roleRevokePermission, { role: 'shop', ...prefixOf('lent') });
    for (const key of ['lent/a', 'shop/a']) await root.put(key);
  });
  await catchUp();
  assert.deepEqual([seen.end, keysOf(seen.responses, 0), keysOf(seen.responses, 1)], [undefined, ['shop/a'], []]);
  assert.equal(seen.responses.find(({ canceled }) => canceled)?.watchId, 1);
});

test('a watch whose next revision was compacted meanwhile is told so', async (t) => {
  const { members, near, root, lag, catchUp } = await startCluster(t, false);
  const seen = collect(near.stream(pb.Watch.methods.watch, create(prefixOf('shop'))));
  await members.time.advance(200);
  let revision = 0;
  await lag(async () => {
    await root.put('shop/a');
    revision = (await root.put('shop/a')).header?.revision ?? 0;
    await root.call(pb.KV.methods.compact, { revision });
  });
  await catchUp();
  assert.deepEqual([seen.end, seen.responses.at(-1)?.compactRevision], [undefined, revision]);
});

test('a watch on a member that restarted without a leader goes on when it finds one', async (t) => {
  const tenants = await Tenants.start(t, { names: NAMES });
  const { members, servers } = tenants;
  await members.time.advance(1000);
  await members.stop(...servers.slice(0, 1));
  for (const peer of ['n2', 'n3']) members.setPartition('n1', peer, true);
  servers[0] = await members.waitFor(members.start('n1', 'http://n1:2380', NAMES.map((name) => `${name}=http://${name}:2380`).join()));
  await members.time.advance(6000);
  const stream = tenants.connect('n1').stream(pb.Watch.methods.watch, create(prefixOf('shop')));
  const seen = collect(stream);
  await members.time.advance(2000);
  assert.deepEqual([seen.end, seen.responses[0]?.created], [undefined, true]);
  await tenants.connect('n2').put('shop/a');
  for (const peer of ['n2', 'n3']) members.setPartition('n1', peer, false);
  await members.time.advance(10_000);
  assert.deepEqual([seen.end, keysOf(seen.responses)], [undefined, ['shop/a']]);
});
