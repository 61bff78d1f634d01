// Tests the Quotas service and rate limits on complete members, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Method, authpb, health, etcdserverpb as pb, quotapb, v3electionpb, v3lockpb } from '@distrokv/proto';
// Loaded now, because simulated time does not wait for an import.
import '../auth/bcrypt.ts';
import { restoreBackup } from '../../operations/backup/restore/point-in-time-restore.ts';
import { planRestore } from '../../operations/backup/restore/restore-plan.ts';
import { parseEndpointUrls, parseInitialCluster } from '../../common/config/config.ts';
import { BackupFixture } from '../../test-support/backup-fixture.ts';
import { MixedCluster } from '../../test-support/mixed-cluster.ts';
import { slowTest } from '../../test-support/tier.ts';

const { setQuota, removeQuota, setRateLimit, removeRateLimit, listQuotas } = quotapb.Quotas.methods;
const { put, range, txn } = pb.KV.methods;
const SETTINGS = { heartbeatMs: 500, electionMs: 2500, bcryptCost: 4 };

type Caller = <Request, Response>(method: Method<Request, Response, 'unary'>, fields?: Partial<Request>) => Promise<Response>;

function callerOf(cluster: MixedCluster, member: string, token?: string): Caller {
  return (method, fields = {}) => cluster.call(member, method, method.request.create(fields), token);
}

/** Enables authentication with the users `root`, and `a` and `b`, who own the prefixes "a/" and "b/". */
async function addTenants(cluster: MixedCluster): Promise<Record<'root' | 'a' | 'b', string>> {
  const call = callerOf(cluster, 'n1');
  const auth = pb.Auth.methods;
  for (const name of ['root', 'a', 'b']) {
    await call(auth.userAdd, { name, password: 'secret' });
    await call(auth.roleAdd, { name });
    const perm = { permType: authpb.PermissionType.READWRITE, key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`) };
    await call(auth.roleGrantPermission, { name, perm });
    await call(auth.userGrantRole, { user: name, role: name });
  }
  await call(auth.authEnable);
  const logIn = async (name: string): Promise<string> => (await call(auth.authenticate, { name, password: 'secret' })).token;
  return { root: await logIn('root'), a: await logIn('a'), b: await logIn('b') };
}

const describe = ({ quotas, rateLimits }: quotapb.ListQuotasResponse): string[] => [
  ...quotas.map(({ prefix, usedKeys, maxKeys, counting }) => `${fromUtf8(prefix)} ${usedKeys}/${maxKeys}${counting ? ' counting' : ''}`),
  ...rateLimits.map(({ user, requestsPerSecond }) => `${user} ${requestsPerSecond}/s`),
];

test('only root changes quotas, a tenant lists its own, and every member enforces them after a power loss', async () => {
  const cluster = await MixedCluster.start(1, { n1: SETTINGS, n2: SETTINGS, n3: SETTINGS });
  const tokens = await addTenants(cluster);
  const [root, a] = [callerOf(cluster, 'n2', tokens.root), callerOf(cluster, 'n3', tokens.a)];
  for (const prefix of ['', 'a', 'a/', 'a/x/', 'b/']) await root(setQuota, { prefix: utf8(prefix), maxKeys: prefix === 'a/' ? 1 : 9 });
  for (const user of ['a', 'b']) await root(setRateLimit, { user, requestsPerSecond: 1000 });
  const denied = { code: 'permission-denied' };
  await assert.rejects(a(setQuota, { prefix: utf8('a/'), maxKeys: 2 }), denied);
  await assert.rejects(a(removeQuota, { prefix: utf8('a/') }), denied);
  await assert.rejects(a(setRateLimit, { user: 'a', requestsPerSecond: 2000 }), denied);
  await assert.rejects(a(removeRateLimit, { user: 'a' }), denied);
  await assert.rejects(callerOf(cluster, 'n1')(listQuotas), /user name is empty/);
  await assert.rejects(root(setQuota, { maxBytes: -1 }), { code: 'invalid-argument', message: /max_bytes must lie between 0 and/ });
  await assert.rejects(root(setQuota, { prefix: new Uint8Array(1025) }), /the length of the prefix must lie between 0 and 1024/);
  await assert.rejects(root(setRateLimit, { user: 'a' }), /requests_per_second must lie between 1 and/);
  await a(put, { key: utf8('a/1') });
  assert.deepEqual(describe(await a(listQuotas)), ['a/ 1/1', 'a/x/ 0/9', 'a 1000/s']);

  await cluster.restartAfterPowerLoss();
  const { token } = await callerOf(cluster, 'n1')(pb.Auth.methods.authenticate, { name: 'root', password: 'secret' });
  for (const member of cluster.names) {
    const call = callerOf(cluster, member, token);
    assert.deepEqual(describe(await call(listQuotas)), [' 1/9', 'a 1/9', 'a/ 1/1', 'a/x/ 0/9', 'b/ 0/9', 'a 1000/s', 'b 1000/s']);
    await assert.rejects(call(put, { key: utf8('a/2'), value: utf8('v') }), { code: 'resource-exhausted', message: /prefix "a\/"/ });
    await call(put, { key: utf8('b/1') });
    await call(pb.KV.methods.deleteRange, { key: utf8('b/1') });
    assert.deepEqual((await call(pb.Maintenance.methods.alarm)).alarms, []);
  }
  await cluster.stop();
});

slowTest('the leader counts the keys that one command cannot', async () => {
  const settings = { ...SETTINGS, maxTxnOps: 3000 };
  const cluster = await MixedCluster.start(2, { n1: settings, n2: settings });
  await cluster.moveLeaderTo('n1');
  const call = callerOf(cluster, 'n2');
  const putOp = (key: string): pb.RequestOp => ({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key) }) } });
  for (const part of 'xyz') await call(txn, { success: Array.from({ length: 3000 }, (_, i) => putOp(`k${part}${i}`)) });
  const { quota } = await call(setQuota, { prefix: utf8('k'), maxKeys: 9000 });
  assert.deepEqual([quota?.usedKeys, quota?.counting], [8192, true]);
  await cluster.advance(200);
  assert.deepEqual(describe(await call(listQuotas)), ['k 9000/9000']);
  await cluster.stop();
});

test('a member that holds its feature level refuses the first quota', async () => {
  const cluster = await MixedCluster.start(3, { n1: { ...SETTINGS, holdsFeatureLevel: true } });
  await assert.rejects(callerOf(cluster, 'n1')(setQuota, { maxKeys: 1 }), /--hold-feature-level/);
  await cluster.stop();
});

test('a rate limit allows a burst, refills at its rate on each member, and spares other users, leases and health checks', async () => {
  const cluster = await MixedCluster.start(4, { n1: SETTINGS, n2: SETTINGS });
  const tokens = await addTenants(cluster);
  const [root, a] = [callerOf(cluster, 'n1', tokens.root), callerOf(cluster, 'n1', tokens.a)];
  const { id } = await a(pb.Lease.methods.leaseGrant, { ttl: 60 });
  /** Sends 20 puts at once, and returns how many succeed. */
  const burst = async (member: string, user: 'a' | 'b'): Promise<number> => {
    const request = pb.PutRequest.create({ key: utf8(`${user}/k`), value: utf8('v') });
    const send = (): Promise<unknown> => cluster.channel(member).unary(put, request, { metadata: { token: tokens[user] } });
    const results = await cluster.waitFor(Promise.allSettled(Array.from({ length: 20 }, send)));
    for (const result of results) if (result.status === 'rejected') assert.match(String(result.reason), /etcdserver: too many requests$/);
    return results.filter(({ status }) => status === 'fulfilled').length;
  };
  // Each call takes 100 ms of simulated time, so this rate adds a token only after ten of them.
  await root(setRateLimit, { user: 'a', requestsPerSecond: 1, burst: 5 });
  assert.equal(await burst('n1', 'a'), 5);
  await assert.rejects(a(range, { key: utf8('a/k') }), { code: 'resource-exhausted', message: 'etcdserver: too many requests' });
  const renewals = cluster.channel('n1').stream(pb.Lease.methods.leaseKeepAlive, { metadata: { token: tokens.a } });
  renewals.send({ id });
  renewals.finish();
  assert.equal((await cluster.waitFor(renewals.responses[Symbol.asyncIterator]().next())).value?.ttl, 60);
  await a(health.Health.methods.check);
  await a(pb.Lease.methods.leaseRevoke, { id });
  assert.equal(await burst('n1', 'b'), 20);
  assert.equal(await burst('n2', 'a'), 5);
  assert.equal((await root(range, { key: utf8('a/k') })).kvs[0]?.version, 10);
  await cluster.advance(2500);
  assert.equal(await burst('n1', 'a'), 3);
  await cluster.advance(20_000);
  assert.equal(await burst('n1', 'a'), 5);
  await root(removeRateLimit, { user: 'a' });
  assert.equal(await burst('n1', 'a'), 20);
  await cluster.stop();
});

test('a restore from a continuous backup has the quotas, their usage and the rate limits', async () => {
  const f = new BackupFixture();
  await f.start();
  await f.put('a1');
  await f.waitFor(f.send(setQuota, { prefix: utf8('a'), maxKeys: 2 }));
  await f.waitFor(f.send(pb.Auth.methods.userAdd, { name: 'ada', options: { noPassword: true } }));
  await f.waitFor(f.send(setRateLimit, { user: 'ada', requestsPerSecond: 7 }));
  await f.put('a2');
  await f.stop();

  const env = createMemoryEnv({ seed: 10, time: f.members.time });
  const member = {
    name: 'n2',
    dataDirectory: '/data',
    initialCluster: parseInitialCluster('n2=http://n2:2380'),
    initialAdvertisePeerUrls: parseEndpointUrls('http://n2:2380', 'peer'),
    initialClusterToken: 'restored',
  };
  const plan = await f.waitFor(planRestore(f.target, {}));
  await f.waitFor(restoreBackup({ env, place: f.target, plan, member, onProgress: () => Promise.resolve() }));
  f.members.setDisk('n2', env.fs);
  await f.start({}, 'n2', { initialClusterToken: 'restored' });
  assert.deepEqual(describe(await f.waitFor(f.send(listQuotas, {}, 'n2'))), ['a 2/2', 'ada 7/s']);
  await assert.rejects(f.put('a3', '', 'n2'), /quota exceeded/);
  await f.stop('n2');
});

test('a change to users or roles does not fail the writes that are in flight', async () => {
  const cluster = await MixedCluster.start(4, { n1: SETTINGS, n2: SETTINGS, n3: SETTINGS });
  const tokens = await addTenants(cluster);
  const channel = cluster.channel('n2');
  const write = async (key: string): Promise<void> => {
    for (let i = 0; i < 5; i++)
      await channel.unary(put, pb.PutRequest.create({ key: utf8(key), value: utf8(key) }), { metadata: { token: tokens.a } });
  };
  const addRole = channel.unary(pb.Auth.methods.roleAdd, { name: 'c' }, { metadata: { token: tokens.root } });
  await cluster.waitFor(Promise.all([addRole, write('a/1'), write('a/2')]));
  const { kvs } = await callerOf(cluster, 'n1', tokens.a)(range, { key: utf8('a/'), rangeEnd: utf8('a0') });
  assert.deepEqual(
    kvs.map(({ value, version }) => `${fromUtf8(value)} ${version}`),
    ['a/1 5', 'a/2 5'],
  );
  await cluster.stop();
});

test('a lock that changes to roles interrupt repeats only the rejected write, and takes one token', async () => {
  const cluster = await MixedCluster.start(4, { n1: SETTINGS, n2: SETTINGS, n3: SETTINGS });
  const tokens = await addTenants(cluster);
  const [channel, root] = [cluster.channel('n2'), callerOf(cluster, 'n2', tokens.root)];
  await root(setRateLimit, { user: 'a', requestsPerSecond: 1, burst: 1 });
  const addRoles = async (): Promise<void> => {
    for (let i = 0; i < 5; i++) await channel.unary(pb.Auth.methods.roleAdd, { name: `r${i}` }, { metadata: { token: tokens.root } });
  };
  const lock = () => channel.unary(v3lockpb.Lock.methods.lock, { name: utf8('a/lock'), lease: 0n }, { metadata: { token: tokens.a } });
  await cluster.waitFor(Promise.all([addRoles(), lock()]));
  assert.equal((await root(pb.Lease.methods.leaseLeases)).leases.length, 1);
  await cluster.stop();
});

const { leaseGrant, leaseRevoke } = pb.Lease.methods;
const OVER_SHARE = /quota exceeded: user "a" has used its share of the free space.*retry after the next history compaction/;

/** Returns a put of the user's one key, with a value that does not compress. */
function rewriteOf(user: string, bytes: number): pb.PutRequest {
  const random = seededRandom(1);
  return pb.PutRequest.create({ key: utf8(`${user}/k`), value: Uint8Array.from({ length: bytes }, () => random.below(256)) });
}

async function logIn(cluster: MixedCluster, name: string): Promise<string> {
  return (await callerOf(cluster, 'n1')(pb.Auth.methods.authenticate, { name, password: 'secret' })).token;
}

slowTest('a tenant that rewrites a key through all members stops at its share of the space, until a compaction', async () => {
  const settings = { ...SETTINGS, quotaBytes: 8 << 20 };
  const cluster = await MixedCluster.start(5, { n1: settings, n2: settings, n3: settings });
  const tokens = await addTenants(cluster);
  let [root, a] = [callerOf(cluster, 'n1', tokens.root), callerOf(cluster, 'n2', tokens.a)];
  for (const user of ['root', 'a', 'b']) await root(setRateLimit, { user, requestsPerSecond: 1000 });
  const { id } = await a(leaseGrant, { ttl: 600 });
  const rewrite = rewriteOf('a', 280_000);
  // The first round alone is larger than the store.
  for (const perMember of [11, 2, 2, 2]) {
    const send = (member: string): Promise<unknown> => cluster.channel(member).unary(put, rewrite, { metadata: { token: tokens.a } });
    await cluster.waitFor(Promise.allSettled(cluster.names.flatMap((member) => Array.from({ length: perMember }, () => send(member)))));
  }
  for (const member of cluster.names) await assert.rejects(callerOf(cluster, member, tokens.a)(put, rewrite), OVER_SHARE);
  const [usage] = (await a(listQuotas, { withUserUsage: true })).userUsage;
  assert.ok(usage !== undefined && usage.historyBytes > 3.5 * 2 ** 20 && usage.historyBytes < 5 << 20, JSON.stringify(usage));
  await callerOf(cluster, 'n3', tokens.b)(put, rewriteOf('b', 280_000));
  await a(leaseRevoke, { id });
  await a(pb.KV.methods.deleteRange, { key: rewrite.key });
  assert.equal((await root(range, { key: rewrite.key, revision: 2 })).count, 1);

  await cluster.restartAfterPowerLoss();
  [root, a] = [callerOf(cluster, 'n1', await logIn(cluster, 'root')), callerOf(cluster, 'n2', await logIn(cluster, 'a'))];
  await assert.rejects(a(put, rewriteOf('a', 600_000)), OVER_SHARE);
  const { header } = await root(put, rewriteOf('a', 600_000));
  await root(pb.KV.methods.compact, { revision: header?.revision ?? 0 });
  await a(put, rewriteOf('a', 600_000));
  assert.deepEqual((await root(pb.Maintenance.methods.alarm)).alarms, []);
  await cluster.stop();
});

test('a store that compacts only for space does so for a tenant at its share, after the retention period', async () => {
  const autoCompaction = { mode: 'low-space', retentionMs: 20_000 } as const;
  const cluster = await MixedCluster.start(6, { n1: { ...SETTINGS, quotaBytes: 1 << 20, autoCompaction } });
  const tokens = await addTenants(cluster);
  const [root, a] = [callerOf(cluster, 'n1', tokens.root), callerOf(cluster, 'n1', tokens.a)];
  await root(setRateLimit, { user: 'a', requestsPerSecond: 1000 });
  const rewrite = rewriteOf('a', 40_000);
  await assert.rejects(async () => {
    for (let i = 0; i < 20; i++) await a(put, rewrite);
  }, OVER_SHARE);
  await cluster.advance(10_000);
  await assert.rejects(a(put, rewrite), OVER_SHARE);
  await cluster.advance(20_000);
  await a(put, rewrite);
  await cluster.stop();
});

test('the limits on leases hold on every member, survive a new rate and a power loss, and spare other users', async () => {
  const cluster = await MixedCluster.start(7, { n1: SETTINGS, n2: SETTINGS, n3: { ...SETTINGS, holdsFeatureLevel: true } });
  const tokens = await addTenants(cluster);
  const limit = { user: 'a', requestsPerSecond: 1000, limits: { maxLeases: 2, maxLeaseTtl: 600, maxWatches: 0, maxWriteRate: 0 } };
  await callerOf(cluster, 'n1', tokens.root)(setRateLimit, { user: 'a', requestsPerSecond: 1 });
  await assert.rejects(callerOf(cluster, 'n3', tokens.root)(setRateLimit, limit), /--hold-feature-level/);
  await callerOf(cluster, 'n1', tokens.root)(setRateLimit, limit);
  await callerOf(cluster, 'n1', tokens.root)(setRateLimit, { user: 'a', requestsPerSecond: 500 });
  await assert.rejects(callerOf(cluster, 'n1', tokens.a)(leaseGrant, { ttl: 601 }), /user "a" is limited to a lease TTL of 600 seconds/);
  await callerOf(cluster, 'n1', tokens.a)(leaseGrant, { id: 1n, ttl: 600 });
  await callerOf(cluster, 'n2', tokens.a)(leaseGrant, { id: 2n, ttl: 600 });
  await callerOf(cluster, 'n2', tokens.b)(leaseGrant, { ttl: 9_000_000_000 });

  await cluster.restartAfterPowerLoss();
  const a = callerOf(cluster, 'n3', await logIn(cluster, 'a'));
  await assert.rejects(a(leaseGrant, { ttl: 60 }), { code: 'resource-exhausted', message: /user "a" is limited to 2 leases/ });
  await assert.rejects(a(v3lockpb.Lock.methods.lock, { name: utf8('a/lock') }), /limited to 2 leases/);
  await a(leaseRevoke, { id: 1n });
  await a(leaseGrant, { ttl: 60 });
  await cluster.stop();
});

test('the limit on watches covers all streams of a user, and a watch that ends frees its place', async () => {
  const cluster = await MixedCluster.start(8, { n1: SETTINGS });
  const tokens = await addTenants(cluster);
  const limits = { maxLeases: 0, maxLeaseTtl: 0, maxWatches: 2, maxWriteRate: 0 };
  await callerOf(cluster, 'n1', tokens.root)(setRateLimit, { user: 'a', requestsPerSecond: 1000, limits });
  const open = (user: 'a' | 'b', signal?: AbortSignal) => {
    const stream = cluster.channel('n1').stream(pb.Watch.methods.watch, { metadata: { token: tokens[user] }, ...(signal && { signal }) });
    const responses = stream.responses[Symbol.asyncIterator]();
    const send = async (requestUnion: pb.WatchRequest['requestUnion']): Promise<string | undefined> => {
      stream.send({ requestUnion });
      return (await cluster.waitFor(responses.next())).value?.cancelReason;
    };
    return {
      create: () => send({ case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8(`${user}/k`) }) }),
      cancel: () => send({ case: 'cancelRequest', value: { watchId: 0 } }),
    };
  };
  const closing = new AbortController();
  const [first, second, other] = [open('a', closing.signal), open('a'), open('b')];
  assert.deepEqual([await first.create(), await second.create()], ['', '']);
  assert.match((await second.create()) ?? '', /ResourceExhausted.*user "a" is limited to 2 watches on each member/);
  const observing = cluster.channel('n1').stream(v3electionpb.Election.methods.observe, { metadata: { token: tokens.a } });
  observing.send({ name: utf8('a/election') });
  observing.finish();
  await assert.rejects(cluster.waitFor(observing.responses[Symbol.asyncIterator]().next()), /limited to 2 watches/);
  assert.deepEqual([await other.create(), await other.create(), await other.create()], ['', '', '']);
  await second.cancel();
  closing.abort();
  await cluster.advance(100);
  assert.deepEqual([await second.create(), await second.create()], ['', '']);
  await cluster.stop();
});

test('a write rate admits a write of any size, refuses the next until it is paid for, and survives a power loss', async () => {
  const cluster = await MixedCluster.start(9, { n1: SETTINGS });
  const limits = quotapb.UserLimits.create({ maxWriteRate: 10_000 });
  await callerOf(cluster, 'n1', (await addTenants(cluster)).root)(setRateLimit, { user: 'a', requestsPerSecond: 1000, limits });
  await cluster.restartAfterPowerLoss();
  const [a, b] = [callerOf(cluster, 'n1', await logIn(cluster, 'a')), callerOf(cluster, 'n1', await logIn(cluster, 'b'))];
  await a(put, rewriteOf('a', 100_000));
  await assert.rejects(a(put, rewriteOf('a', 10)), { code: 'resource-exhausted', message: 'etcdserver: too many requests' });
  assert.equal((await a(range, { key: utf8('a/k') })).kvs[0]?.version, 1);
  assert.equal((await a(pb.KV.methods.deleteRange, { key: utf8('a/k') })).deleted, 1);
  for (let i = 0; i < 3; i++) await b(put, rewriteOf('b', 100_000));
  await cluster.advance(9000);
  await a(put, rewriteOf('a', 10));
  await cluster.stop();
});

slowTest('the refusals and denials of a user with a rate limit are held back once it has had many', async () => {
  const cluster = await MixedCluster.start(10, { n1: SETTINGS });
  const tokens = await addTenants(cluster);
  await callerOf(cluster, 'n1', tokens.root)(setRateLimit, { user: 'a', requestsPerSecond: 1 });
  /** Sends 1,500 gets at once, and returns how many are answered within half a second. */
  const flood = async (user: 'a' | 'b', key: string): Promise<number> => {
    let answered = 0;
    const request = pb.RangeRequest.create({ key: utf8(key) });
    const send = (): Promise<unknown> => cluster.channel('n1').unary(range, request, { metadata: { token: tokens[user] } });
    const calls = Promise.allSettled(Array.from({ length: 1500 }, () => send().finally(() => answered++)));
    await cluster.advance(500);
    const prompt = answered;
    await cluster.waitFor(calls);
    await cluster.advance(5000);
    return prompt;
  };
  for (const key of ['a/k', 'other']) {
    const prompt = await flood('a', key);
    assert.ok(prompt >= 1000 && prompt <= 1101, `${key}: ${prompt}`);
  }
  assert.equal(await flood('b', 'other'), 1500);
  await cluster.stop();
});
