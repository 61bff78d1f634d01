// Tests that streams and long waits end when their user loses access, with complete members in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, messageOf, utf8 } from '@distrokv/base';
import { type Service, authpb, etcdserverpb as pb, health, usage, v3electionpb, v3lockpb } from '@distrokv/proto';
import { clientServices, policies } from '../pipeline/methods.ts';
import { type Caller, PASSWORD, Tenants, prefixOf } from '../../test-support/tenants.ts';
import { slowTest } from '../../test-support/tier.ts';

const auth = pb.Auth.methods;
const [election, lock] = [v3electionpb.Election.methods, v3lockpb.Lock.methods];
const DENIED = 'etcdserver: permission denied';

/** Records the responses of a stream as they arrive, and then its error. */
function record<R>({ responses }: { readonly responses: AsyncIterable<R> }, describe: (response: R) => string[]): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const response of responses) seen.push(...describe(response));
  };
  read().catch((error: unknown) => seen.push(messageOf(error)));
  return seen;
}

const keysOf = ({ events, canceled, watchId, cancelReason }: pb.WatchResponse): string[] =>
  canceled ? [`${watchId}: ${cancelReason}`] : events.flatMap(({ kv }) => (kv ? fromUtf8(kv.key) : []));
const create = (prefix: string): pb.WatchRequest => ({
  requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create(prefixOf(prefix)) },
});
const watch = (caller: Caller, ...prefixes: string[]): string[] =>
  record(caller.stream(pb.Watch.methods.watch, ...prefixes.map(create)), keysOf);
const revokeShop = (root: Caller): Promise<unknown> => root.call(auth.userRevokeRole, { name: 'shop', role: 'shop' });

test('each way to take access away ends the watch of that user, and of no other', async (t) => {
  const tenants = await Tenants.start(t);
  const root = await tenants.enable();
  const perm = (permType: authpb.PermissionType): authpb.Permission => ({ ...prefixOf('shop'), permType });
  const grant = (): Promise<unknown> => root.call(auth.roleGrantPermission, { name: 'shop', perm: perm(authpb.PermissionType.READ) });
  const ways: readonly (() => Promise<unknown>)[] = [
    () => revokeShop(root),
    () => root.call(auth.roleRevokePermission, { role: 'shop', ...prefixOf('shop') }),
    () => root.call(auth.roleGrantPermission, { name: 'shop', perm: perm(authpb.PermissionType.WRITE) }),
    () => root.call(auth.roleDelete, { role: 'shop' }).then(() => root.call(auth.roleAdd, { name: 'shop' })),
    () => root.call(auth.userDelete, { name: 'shop' }),
  ];
  const [shop, other] = [await tenants.logIn('shop'), watch(await tenants.logIn('billing'), 'billing')];
  for (const revoke of ways) {
    await grant();
    await root.call(auth.userGrantRole, { user: 'shop', role: 'shop' });
    const seen = watch(shop, 'shop');
    await tenants.members.time.advance(100);
    await root.put('shop/before');
    await revoke();
    await root.put('shop/after');
    assert.deepEqual(seen, ['shop/before', DENIED]);
  }
  await root.put('billing/key');
  assert.deepEqual(other, ['billing/key']);
  assert.equal((await tenants.auditLines()).filter(({ outcome }) => outcome === 'denied').length, ways.length);
});

test('a stream keeps the watchers that are still allowed', async (t) => {
  const tenants = await Tenants.start(t);
  const root = await tenants.enable();
  await root.call(auth.userGrantRole, { user: 'shop', role: 'billing' });
  const seen = watch(await tenants.logIn('shop'), 'billing', 'shop');
  await tenants.members.time.advance(100);
  await revokeShop(root);
  for (const key of ['shop/key', 'billing/key']) await root.put(key);
  assert.deepEqual(seen, [`1: rpc error: code = PermissionDenied desc = ${DENIED}`, 'billing/key']);
});

test('enabling authentication ends anonymous watches and waits', async (t) => {
  const tenants = await Tenants.start(t);
  const anonymous = tenants.connect();
  const seen = [watch(anonymous, 'shop'), record(anonymous.stream(election.observe, { name: utf8('shop/e') }), () => ['a leader'])];
  await tenants.members.time.advance(100);
  await (await tenants.enable()).put('shop/e/1');
  assert.deepEqual(seen, [['etcdserver: user name is empty'], ['etcdserver: user name is empty']]);
});

test('an expired token ends neither a watch nor a wait, and a later revocation still does', async (t) => {
  const tenants = await Tenants.start(t, { settings: { tokenTtlMs: 3000 } });
  await tenants.enable();
  const shop = await tenants.logIn('shop');
  const name = utf8('shop/lock');
  const { key } = await shop.call(lock.lock, { name });
  const [seen, waiting] = [watch(shop, 'shop/data'), shop.send(lock.lock, { name })];
  await tenants.members.time.advance(6000);
  await assert.rejects(shop.put('shop/key'), /invalid auth token/);
  const root = await tenants.logIn('root');
  await root.call(auth.userGrantRole, { user: 'shop', role: 'billing' });
  await root.call(lock.unlock, { key });
  await tenants.members.waitFor(waiting);
  await root.put('shop/data/1');
  await revokeShop(root);
  assert.deepEqual(seen, ['shop/data/1', DENIED]);
});

test('a revocation ends observers, waits for locks and elections, and keep-alive streams', async (t) => {
  const tenants = await Tenants.start(t);
  const [root, shop] = [await tenants.enable(), await tenants.logIn('shop')];
  const name = utf8('shop/e');
  const { leader } = await root.call(election.campaign, { name, value: utf8('before') });
  const observed = record(shop.stream(election.observe, { name }), ({ kv }) => (kv ? [fromUtf8(kv.value)] : []));
  const waits = Promise.all([shop.send(election.campaign, { name }).catch(messageOf), shop.send(lock.lock, { name }).catch(messageOf)]);
  const { id } = await shop.call(pb.Lease.methods.leaseGrant, { ttl: 60 });
  const renewed = record(shop.stream(pb.Lease.methods.leaseKeepAlive, { id }), () => ['renewed']);
  await tenants.members.time.advance(100);
  await revokeShop(root);
  await root.call(election.proclaim, { leader, value: utf8('after') });
  assert.deepEqual([observed, await tenants.members.waitFor(waits), renewed], [['before', DENIED], [DENIED, DENIED], ['renewed']]);
  await root.call(auth.userDelete, { name: 'shop' });
  assert.deepEqual(renewed, ['renewed', DENIED]);
  const denied = (await tenants.auditLines()).filter(({ outcome }) => outcome === 'denied');
  assert.deepEqual(denied.map(({ method }) => String(method).split('/')[2] ?? '').sort(), [
    'Campaign',
    'LeaseKeepAlive',
    'Lock',
    'Observe',
  ]);
});

slowTest('a client that has stopped reading gets neither the rest of a range nor later events', async (t) => {
  const tenants = await Tenants.start(t, { settings: { watchQueueBytes: 1 } });
  const [root, shop] = [await tenants.enable(), await tenants.logIn('shop')];
  const watching = shop.stream(pb.Watch.methods.watch, create('shop'));
  await tenants.members.time.advance(100);
  const COUNT = 12;
  for (let i = 0; i < COUNT; i++) await root.put(`shop/${i}`, new Uint8Array(1 << 20));
  const listing = shop.stream(pb.KV.methods.rangeStream, prefixOf('shop'));
  await tenants.members.time.advance(1000);
  await revokeShop(root);
  await root.put('shop/after');
  const streams = [
    record(watching, keysOf),
    record(listing, ({ rangeResponse }) => rangeResponse?.kvs.map(({ key }) => fromUtf8(key)) ?? []),
  ];
  await tenants.members.time.advance(3000);
  for (const seen of streams) {
    assert.equal(seen.pop(), DENIED);
    assert.ok(seen.length < COUNT && !seen.includes('shop/after'), seen.join());
  }
});

slowTest('a snapshot ends when its user loses the root role', async (t) => {
  const tenants = await Tenants.start(t);
  const root = await tenants.enable();
  await root.call(auth.userGrantRole, { user: 'shop', role: 'root' });
  for (let i = 0; i < 12; i++) await root.put(`shop/${i}`, new Uint8Array(1 << 20));
  const saving = (await tenants.logIn('shop')).stream(pb.Maintenance.methods.snapshot, {});
  await tenants.members.time.advance(3000);
  await root.call(auth.userRevokeRole, { name: 'shop', role: 'root' });
  const seen = record(saving, ({ remainingBytes }) => [remainingBytes > 0 ? 'a part' : 'the end']);
  await tenants.members.time.advance(3000);
  assert.deepEqual(new Set(seen), new Set(['a part', DENIED]));
});

slowTest('a range that is sent in chunks ends when its user loses the permission', async (t) => {
  const tenants = await Tenants.start(t);
  const [root, shop] = [await tenants.enable(), await tenants.logIn('shop')];
  for (let i = 0; i < 40; i++) await root.put(`shop/${i}`, new Uint8Array(1 << 20));
  const listing = assert.rejects(shop.send(pb.KV.methods.range, prefixOf('shop')), { message: DENIED });
  const hasUnsentResponse = async (): Promise<boolean> =>
    (await root.send(usage.Usage.methods.memory, {})).parts.some(({ name, bytes }) => name === 'answers' && bytes > 1 << 16);
  const revokeWhileSending = async (): Promise<unknown> =>
    (await hasUnsentResponse()) ? root.send(auth.userRevokeRole, { name: 'shop', role: 'shop' }) : revokeWhileSending();
  await tenants.members.waitFor(Promise.all([revokeWhileSending(), listing]));
});

for (const [how, keptEntries] of [['the log', 5000] as const, ['a Raft snapshot', 2] as const])
  slowTest(`a member that learns of a revocation late, from ${how}, delivers nothing that was written after it`, async (t) => {
    const prepare = (members: Tenants['members'], name: string): unknown =>
      members.world.machineNamed(name, { keptEntries, segmentBytes: 4 << 10, recentBytes: 16 << 10, memtableBytes: 64 << 10 });
    const tenants = await Tenants.start(t, { names: ['n1', 'n2', 'n3'], prepare });
    const { members } = tenants;
    await tenants.enable();
    const shop = await tenants.logIn('shop', 'n3');
    const seen = watch(shop, 'shop');
    await members.time.advance(200);
    const [store, partition] = [
      members.machine('n3').store,
      (isCut: boolean) => ['n1', 'n2'].forEach((n) => members.setPartition('n3', n, isCut)),
    ];
    partition(true);
    await members.time.advance(10_000);
    const root = await tenants.logIn('root');
    await revokeShop(root);
    for (let i = 0; i < 20; i++) await root.put('shop/after', new Uint8Array(20_000));
    await members.time.advance(10_000);
    partition(false);
    await members.time.advance(10_000);
    const hasInstalled = members.machine('n3').store !== store;
    assert.equal(hasInstalled, keptEntries === 2);
    assert.equal(seen.join(), 'etcdserver: permission denied');
  });

test('every streaming method states what its caller needs throughout', () => {
  const streams = clientServices.flatMap(({ methods }: Service) => Object.values(methods)).filter(({ kind }) => kind !== 'unary');
  const without = streams.filter(({ path }) => policies.get(path)?.throughout === undefined);
  // The Watch service checks each watcher by itself, and anyone may watch the health.
  assert.deepEqual(without, [pb.Watch.methods.watch, health.Health.methods.watch]);
});

test('a campaign that is ended for its token leaves the key with which its repetition waits', async (t) => {
  const names = ['n1', 'n2', 'n3'];
  const tenants = await Tenants.start(t, { names });
  const { members, servers } = tenants;
  const root = await tenants.enable();
  const { id: lease } = await root.call(pb.Lease.methods.leaseGrant, { ttl: 600 });
  const first = await root.call(election.campaign, { name: utf8('shop/leader') });
  await members.stop(...servers.splice(2));
  await members.time.advance(5000);
  // When n3 catches up, this change makes it check the campaign's token before it has applied the login.
  await root.call(auth.userRevokeRole, { name: 'billing', role: 'billing' });
  const { token } = await tenants.connect().call(auth.authenticate, { name: 'shop', password: PASSWORD });
  for (const name of ['n1', 'n2']) members.setPartition('n3', name, true);
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
  servers.push(await members.start('n3', 'http://n3:2380', cluster, { bcryptCost: 4 }));
  const request = { name: utf8('shop/leader'), lease };
  const [near, far] = [tenants.connect('n1', token), tenants.connect('n3', token)];
  // A member accepts connections only while it has no leader, or has caught up.
  await members.time.advance(3000);
  await far.call(health.Health.methods.check, {});
  for (const name of ['n1', 'n2']) members.setPartition('n3', name, false);
  while (members.machine('n3').process?.running?.member.raft.leader === undefined) await members.time.advance(0.1);
  const failed = assert.rejects(far.send(election.campaign, request), { code: 'unauthenticated' });
  const repeated = failed.then(() => near.send(election.campaign, request));
  await members.time.advance(2000);
  await root.call(election.resign, { leader: first.leader });
  const { leader } = await members.waitFor(repeated);
  assert.equal((await near.call(election.leader, request)).kv?.createRevision, leader?.rev);
});
