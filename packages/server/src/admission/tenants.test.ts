// Tests the limits of a tenant that concern its leases, connections and large deletes, on a complete member in simulated time.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { type Steps, hasRange } from '@distrokv/mvcc';
import { type Method, authpb, browse, keyspb, etcdserverpb as pb, quotapb, usage } from '@distrokv/proto';
// Loaded now, because simulated time does not wait for an import.
import '../api/auth/bcrypt.ts';
import { LEAST_MEMORY_BYTES } from '../common/config/memory-budget.ts';
import { Members } from '../test-support/members.ts';
import { ReadQueue } from './read-queue.ts';
import { Sender } from './sender.ts';
import { slowTest } from '../test-support/tier.ts';

const { leaseGrant, leaseKeepAlive, leaseLeases, leaseRevoke, leaseTimeToLive } = pb.Lease.methods;
const { deleteRange, put, range, rangeStream, txn } = pb.KV.methods;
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
    return this.members.waitFor(this.send(user, method, fields, channel));
  }

  /** Like `call`, but does not advance the time. */
  send<Q, R>(user: User, method: Method<Q, R, 'unary'>, fields: Partial<Q>, channel = this.#shared): Promise<R> {
    return channel.unary(method, method.request.create(fields), this.as(user));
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

test('renewals that a tenant has abandoned leave no debt', async (t) => {
  const fixture = await Fixture.start(t, RATE);
  const { members } = fixture;
  await fixture.call('root', leaseGrant, { id: 1n, ttl: 600 });
  const [channel, abandon] = [fixture.connect(), new AbortController()];
  for (let i = 0; i < 20 * RATE; i++) channel.stream(leaseKeepAlive, { ...fixture.as('a'), signal: abandon.signal }).send({ id: 1n });
  await members.time.advance(1000);
  abandon.abort();
  await members.time.advance(1000);
  await fixture.call('a', range, { key: utf8('a/1') });
});

slowTest("a tenant's leaked connections replace its idle ones, and its busy ones leave room for others", async (t) => {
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

const DATA = { key: utf8('a/data/'), rangeEnd: utf8('a/data0') };
const rangeOp = (key: string): pb.RequestOp => ({ request: { case: 'requestRange', value: pb.RangeRequest.create({ key: utf8(key) }) } });
const rangeIn = (op: pb.ResponseOp | undefined): pb.RangeResponse | undefined =>
  op?.response?.case === 'responseRange' ? op.response.value : undefined;
const putOp = (key: string): pb.RequestOp => ({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key) }) } });

slowTest('calls that wait for a large delete hold up no call that concerns other keys', async (t) => {
  const fixture = await Fixture.start(t, 100_000);
  const { members } = fixture;
  const { deletions } = members.machine('n1').store;
  const { listQuotas, setQuota } = quotapb.Quotas.methods;
  const changes = Array.from({ length: 1500 }, (_, i) => keyspb.KeyChange.create({ key: utf8(`a/data/${i}`) }));
  for (const name of ['a', 'b']) await fixture.call('root', setQuota, { prefix: utf8(`${name}/`), maxKeys: 10_000 });
  await fixture.call('a', keyspb.Keys.methods.write, { changes });
  for (const [user, id, key] of [['a', 1n, 'a/data/leased'] as const, ['b', 2n, 'b/leased'] as const]) {
    await fixture.call(user, leaseGrant, { id, ttl: 600 });
    await fixture.call(user, put, { key: utf8(key), lease: id });
  }
  const held: Steps<void>[] = [];
  deletions.runWith((steps) => void held.push(steps));
  const deleted = fixture.send('a', deleteRange, DATA);
  await members.time.advance(200);

  // More reads of each kind than may run at once.
  const key = 'a/data/999';
  const channel = fixture.connect();
  const countStreamed = async (request: Partial<pb.RangeRequest>): Promise<number | undefined> => {
    const stream = channel.stream(rangeStream, fixture.as('a'));
    stream.send(pb.RangeRequest.create(request));
    stream.finish();
    let count: number | undefined;
    for await (const { rangeResponse } of stream.responses) count = rangeResponse?.count;
    return count;
  };
  const readEachKind = (name: string): Promise<number | undefined>[] => {
    const keys = { key: utf8(name), rangeEnd: utf8(`${name}\0`) };
    return [
      fixture.send('a', range, { key: keys.key }).then(({ count }) => count),
      fixture.send('a', range, keys).then(({ count }) => count),
      countStreamed(keys),
      fixture.send('a', txn, { success: [rangeOp(name)] }).then(({ responses }) => rangeIn(responses[0])?.count),
    ];
  };
  const reads = Array.from({ length: 130 }, () => readEachKind(key)).flat();
  const ownKeys = fixture.send('a', leaseTimeToLive, { id: 1n, keys: true });
  const ownQuotas = fixture.send('a', listQuotas, {});
  const revoked = fixture.send('a', leaseRevoke, { id: 1n });
  await members.time.advance(200);

  // Not even on a slow disk may the member assume that a lease has keys in the range.
  Object.defineProperty(members.machine('n1').store, 'isDiskSlow', { value: true });
  await members.waitFor(Promise.all(readEachKind('a/other')));
  await fixture.call('b', put, { key: utf8('b/1') });
  assert.equal((await fixture.call('b', leaseTimeToLive, { id: 2n, keys: true })).keys.length, 1);
  assert.equal((await fixture.call('b', listQuotas, {})).quotas[0]?.usedKeys, 2);
  await fixture.call('b', usage.Usage.methods.prefixes, {});
  await fixture.call('b', leaseRevoke, { id: 2n });
  assert.equal(deletions.pending.length, 1, 'no command has had to finish the delete');

  for (const steps of held) for (const wait of steps) if (wait !== undefined) await members.waitFor(wait);
  assert.equal((await members.waitFor(deleted)).deleted, changes.length + 1);
  assert.deepEqual(new Set(await members.waitFor(Promise.all(reads))), new Set([0]));
  assert.deepEqual((await members.waitFor(ownKeys)).keys, []);
  assert.equal((await members.waitFor(ownQuotas)).quotas[0]?.usedKeys, 0);
  await members.waitFor(revoked);
});

test("a tenant's reads and watches advance while its writes are throttled", async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const { members } = fixture;
  const key = utf8('a/1');
  const { header } = await fixture.call('a', put, { key });
  const throttle = t.mock.getter(Sender.prototype, 'throttleMs', () => 1000);
  let isWritten = false;
  const written = fixture.send('a', put, { key }).then(() => (isWritten = true));
  assert.equal((await fixture.call('a', range, { key })).count, 1);
  const stream = fixture.connect().stream(pb.Watch.methods.watch, fixture.as('a'));
  const responses = stream.responses[Symbol.asyncIterator]();
  const value = pb.WatchCreateRequest.create({ key, startRevision: header?.revision ?? 0 });
  stream.send({ requestUnion: { case: 'createRequest', value } });
  await members.waitFor(responses.next());
  assert.equal((await members.waitFor(responses.next())).value?.events.length, 1);
  await members.time.advance(2000);
  assert.equal(isWritten, false);
  throttle.mock.restore();
  await members.waitFor(written);
});

slowTest("a tenant's list of a few keys does not wait for its large lists", async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const { members } = fixture;
  const { reads } = members.machine('n1').store;
  const revision = (await fixture.call('a', put, { key: utf8('a/few/1') })).header?.revision ?? 0;
  for (let i = 0; i < 3; i++) await fixture.call('a', put, { key: utf8(`a/data/${i}`), value: new Uint8Array(1 << 20) });
  // Each large list stops before it returns its result.
  const end = Promise.withResolvers<void>();
  const rangeSteps = reads.rangeSteps.bind(reads);
  t.mock.method(reads, 'rangeSteps', (...args: Parameters<typeof rangeSteps>) => {
    const { steps, toResponse } = rangeSteps(...args);
    function* held(): typeof steps {
      try {
        return yield* steps;
      } finally {
        if (fromUtf8(args[0].key) === 'a/data/') yield end.promise;
      }
    }
    return { steps: held(), toResponse };
  });
  const lists = Array.from({ length: 4 }, () => fixture.send('a', range, DATA));
  await members.time.advance(200);
  for (const at of [0, revision])
    assert.equal((await fixture.call('a', range, { key: utf8('a/few/'), rangeEnd: utf8('a/few0'), revision: at })).count, 1);
  end.resolve();
  await members.waitFor(Promise.all(lists));
});

test("a transaction on single keys does not wait for its sender's transactions that list", async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const { members } = fixture;
  const { reads } = members.machine('n1').store;
  const end = Promise.withResolvers<void>();
  const readOnlyTxn = reads.readOnlyTxn.bind(reads);
  const get = (request: Partial<pb.RangeRequest>): pb.RequestOp => ({
    request: { case: 'requestRange', value: pb.RangeRequest.create(request) },
  });
  t.mock.method(reads, 'readOnlyTxn', function* (...args: Parameters<typeof readOnlyTxn>): Steps<pb.TxnResponse> {
    if (hasRange(args[0])) yield end.promise;
    return yield* readOnlyTxn(...args);
  });
  const lists = Array.from({ length: 200 }, () => fixture.send('a', txn, { success: [get(DATA)] }));
  await members.time.advance(200);
  const key = utf8('a/absent');
  const compare = [pb.Compare.create({ key, result: pb.CompareResult.GREATER, targetUnion: { case: 'version', value: 0 } })];
  const write: pb.RequestOp = { request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('a/other') }) } };
  assert.equal((await fixture.call('a', txn, { success: [get({ key })] })).succeeded, true);
  assert.equal((await fixture.call('a', txn, { compare, success: [write], failure: [get({ key })] })).succeeded, false);
  end.resolve();
  await members.waitFor(Promise.all(lists));
});

test('the reads of a transaction that writes draw on the memory of reads while they run', async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const value = new Uint8Array(256 << 10).fill(1);
  await fixture.call('a', put, { key: utf8('a/large'), value });
  const resize = t.mock.method(ReadQueue.prototype, 'tryResize');
  const { responses } = await fixture.call('a', txn, { success: [putOp('a/1'), ...Array.from({ length: 12 }, () => rangeOp('a/large'))] });
  for (const op of responses.slice(1)) assert.equal(rangeIn(op)?.kvs[0]?.value.length, value.length);
  assert.ok(resize.mock.calls.some(({ arguments: [, bytes] }) => bytes >= 11 * value.length));
});

test('a put that keeps its value counts toward the write rate with that value', async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const [key, maxWriteRate] = [utf8('a/large'), 64 << 10];
  const limits = quotapb.UserLimits.create({ maxWriteRate });
  await fixture.call('root', quotapb.Quotas.methods.setRateLimit, { user: 'a', requestsPerSecond: 1000, limits });
  await fixture.call('root', put, { key, value: new Uint8Array(4 * maxWriteRate) });
  const request = pb.PutRequest.create({ key, ignoreValue: true });
  await fixture.call('a', txn, { success: [{ request: { case: 'requestPut', value: request } }] });
  await assert.rejects(fixture.call('a', put, request), { message: 'etcdserver: too many requests' });
});

test('every read with a large response is admitted', async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const [key, prefix] = [utf8('a/large'.padEnd(300_000, 'e')), utf8('a/')];
  const { id } = await fixture.call('a', leaseGrant, { ttl: 100 });
  await fixture.call('a', put, { key, lease: id });
  const isCreated = pb.Compare.create({ key, target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 1 } });
  const calls: [Method<never, unknown, 'unary'>, object][] = [
    [txn, { compare: [isCreated], success: [putOp(fromUtf8(key))], failure: [rangeOp(fromUtf8(key))] }],
    [leaseTimeToLive, { id, keys: true }],
    [leaseLeases, {}],
    [browse.Browse.methods.list, { prefix }],
    [browse.Browse.methods.search, { prefix, text: utf8('large') }],
  ] as never;
  const admit = t.mock.method(ReadQueue.prototype, 'admit');
  const resize = t.mock.method(ReadQueue.prototype, 'resize');
  for (const [method, fields] of calls) {
    admit.mock.resetCalls();
    resize.mock.resetCalls();
    await fixture.call('a', method, fields as never);
    assert.equal(admit.mock.callCount(), 1, method.path);
    assert.ok(resize.mock.calls.some(({ arguments: [, bytes] }) => bytes > 256 << 10) || method === leaseLeases, method.path);
  }
});

slowTest("the long keys of a tenant's watches count toward its calls until the watches end", async (t) => {
  const fixture = await Fixture.start(t, 1000);
  const stream = fixture.connect().stream(pb.Watch.methods.watch, fixture.as('a'));
  const responses = stream.responses[Symbol.asyncIterator]();
  const ask = async (requestUnion: pb.WatchRequest['requestUnion']): Promise<pb.WatchResponse> => {
    stream.send({ requestUnion });
    return (await fixture.members.waitFor(responses.next())).value as pb.WatchResponse;
  };
  const create = () => ask({ case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8('a/'.padEnd(4000, 'x')) }) });
  let count = 0;
  while (count < 1000 && !(await create()).canceled) count++;
  assert.ok(count > 400 && count < 600, `${count} watches`);
  await ask({ case: 'cancelRequest', value: { watchId: 0 } });
  assert.deepEqual(
    [(await create()).cancelReason, (await create()).cancelReason],
    ['', 'rpc error: code = ResourceExhausted desc = etcdserver: too many requests'],
  );
});
