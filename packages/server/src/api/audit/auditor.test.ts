// Tests what complete members write to their audit logs, over gRPC in simulated time. tests/cluster/audit-log.test.ts
// covers HTTP, the flags and kill -9.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { type Method, browse, etcdserverpb as pb, keyspb, kvservice, quotapb, v3electionpb, v3lockpb } from '@distrokv/proto';
import type { RunningServer } from '../../running-server.ts';
import { type AuditLine, auditLines, auditText } from '../../test-support/audit-lines.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const SECRET = 'hunter2';
const [kv, auth] = [pb.KV.methods, pb.Auth.methods];
const put = (key: string): pb.PutRequest => pb.PutRequest.create({ key: utf8(key), value: utf8(SECRET) });
const putOp = (key: string): pb.RequestOp => ({ request: { case: 'requestPut', value: put(key) } });
const isMissing = (key: string): pb.Compare =>
  pb.Compare.create({ key: utf8(key), target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 0 } });

/** A cluster whose first member has an audit log and receives the calls. */
class Fixture {
  readonly members = new Members(1);
  readonly servers: RunningServer[] = [];
  readonly channel: Channel = this.members.channel('n1');
  token: string | undefined;
  #seen = 1;

  static async start(t: TestContext, names = ['n1']): Promise<Fixture> {
    const fixture = new Fixture();
    const { members, servers } = fixture;
    const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
    for (const name of names)
      servers.push(await members.start(name, `http://${name}:2380`, cluster, { bcryptCost: 4, auditLog: { directory: '/audit' } }));
    await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    t.after(async () => {
      fixture.channel.close();
      await members.stop(...servers);
      assert.doesNotMatch(auditText(members.diskOf('n1')), new RegExp(`${SECRET}|${btoa(SECRET).slice(0, 8)}|\\$2|[a-zA-Z]{16}\\.\\d`));
    });
    return fixture;
  }

  send<Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> {
    return this.channel.unary(method, method.request.create(request), this.token === undefined ? {} : { metadata: { token: this.token } });
  }

  call<Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> {
    return this.members.waitFor(this.send(method, request));
  }

  async enableAuth(): Promise<void> {
    for (const name of ['root', 'alice']) await this.call(auth.userAdd, { name, password: SECRET });
    await this.call(auth.userGrantRole, { user: 'root', role: 'root' });
    await this.call(auth.authEnable, {});
  }

  async logIn(name: string): Promise<void> {
    this.token = (await this.call(auth.authenticate, { name, password: SECRET })).token;
  }

  /** Returns the lines since the last call, with short method names and without the fields that never vary. */
  async lines(): Promise<AuditLine[]> {
    await this.members.time.advance(200);
    const lines = auditLines(this.members.diskOf('n1')).slice(this.#seen);
    this.#seen += lines.length;
    return lines.map(({ time, member, address, method, ...rest }) => {
      assert.match(`${String(time)} ${String(member)} ${String(address)}`, /^\d{4}-.*Z n1 \S+:\d+$/);
      return { ...rest, method: String(method).split('/').at(-1) };
    });
  }
}

const wrote = (method: string, revision: number, ...keys: object[]): AuditLine => ({
  kind: 'write',
  user: null,
  method,
  outcome: 'ok',
  revision,
  keys,
});
const putOf = (key: string): object => ({ op: 'put', key });
const leased = (key: string, lease: string): object => ({ op: 'put', key, lease });
const brief = (lines: readonly AuditLine[]): string[] =>
  lines.map(({ kind, user, method, outcome, error = '' }) => [kind, user ?? '-', method, outcome, error].join(' ').trim());

test('concurrent writes on the fast paths each get one line with their own key and revision, and reads get none', async (t) => {
  const fixture = await Fixture.start(t);
  const create = (key: string): Promise<pb.TxnResponse> => fixture.send(kv.txn, { compare: [isMissing(key)], success: [putOp(key)] });
  await fixture.members.waitFor(Promise.all([fixture.send(kv.put, put('a')), fixture.send(kv.put, put('b')), create('c'), create('d')]));
  assert.equal((await fixture.members.waitFor(create('a'))).succeeded, false);
  await fixture.call(kv.range, { key: utf8('a') });
  await fixture.call(pb.Maintenance.methods.alarm, { action: pb.AlarmAction.GET });
  assert.deepEqual(await fixture.lines(), [
    wrote('Put', 2, putOf('a')),
    wrote('Put', 3, putOf('b')),
    wrote('Txn', 4, putOf('c')),
    wrote('Txn', 5, putOf('d')),
  ]);
});

slowTest('a transaction lists the writes that it executed, even if its response is encoded in steps', async (t) => {
  const fixture = await Fixture.start(t);
  const fill = async (): Promise<void> => {
    for (const key of ['a1', 'a2', 'a3', 'a4', 'a5']) await fixture.call(kv.put, { key: utf8(key), value: new Uint8Array(900_000) });
    await fixture.lines();
  };
  const remove = pb.DeleteRangeRequest.create({ key: utf8('a'), rangeEnd: utf8('b'), prevKv: true });
  const removed = { op: 'delete', key: 'a', rangeEnd: 'b', deleted: 5 };
  const nested = { compare: [isMissing('a1')], success: [putOp('no')], failure: [putOp('yes')] };
  await fill();
  await fixture.call(kv.txn, {
    success: [{ request: { case: 'requestTxn', value: nested } }, { request: { case: 'requestDeleteRange', value: remove } }],
    failure: [putOp('never')],
  });
  assert.deepEqual(await fixture.lines(), [wrote('Txn', 7, putOf('yes'), removed)]);
  await fill();
  await fixture.call(kv.deleteRange, remove);
  assert.deepEqual(await fixture.lines(), [wrote('DeleteRange', 13, removed)]);
});

test('the other services that write log each key and revision, and a waiter is logged before it gets the lock', async (t) => {
  const fixture = await Fixture.start(t);
  const increment = keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.INCREMENT, key: utf8('n'), by: 1 });
  await fixture.call(keyspb.Keys.methods.write, { txn: pb.TxnRequest.create({ success: [putOp('t')] }), changes: [increment] });
  await fixture.call(kvservice.KVService.methods.put, { key: 'old', value: utf8(SECRET) });
  await fixture.call(kvservice.KVService.methods.delete, { key: 'old' });
  assert.deepEqual(await fixture.lines(), [
    wrote('Write', 2, putOf('t'), { op: 'increment', key: 'n' }),
    wrote('Put', 3, putOf('old')),
    wrote('Delete', 4, { op: 'delete', key: 'old', deleted: 1 }),
  ]);

  for (const id of [10n, 11n]) await fixture.call(pb.Lease.methods.leaseGrant, { id, ttl: 60 });
  assert.deepEqual((await fixture.lines())[0], {
    kind: 'write',
    user: null,
    method: 'LeaseGrant',
    outcome: 'ok',
    revision: 4,
    lease: 'a',
    ttl: 60,
  });
  const { key } = await fixture.call(v3lockpb.Lock.methods.lock, { name: utf8('l'), lease: 10n });
  const waiter = fixture.send(v3lockpb.Lock.methods.lock, { name: utf8('l'), lease: 11n });
  assert.deepEqual(await fixture.lines(), [wrote('Lock', 5, leased('l/a', 'a')), wrote('Lock', 6, leased('l/b', 'b'))]);
  await fixture.call(v3lockpb.Lock.methods.unlock, { key });
  await fixture.members.waitFor(waiter);
  const { leader } = await fixture.call(v3electionpb.Election.methods.campaign, { name: utf8('e'), lease: 10n, value: utf8(SECRET) });
  await fixture.call(v3electionpb.Election.methods.proclaim, { leader, value: utf8(SECRET) });
  await fixture.call(v3electionpb.Election.methods.resign, { leader });
  assert.deepEqual(await fixture.lines(), [
    wrote('Unlock', 7, { op: 'delete', key: 'l/a', deleted: 1 }),
    wrote('Campaign', 8, leased('e/a', 'a')),
    wrote('Proclaim', 9, leased('e/a', 'a')),
    wrote('Resign', 10, { op: 'delete', key: 'e/a', deleted: 1 }),
  ]);
});

test('administrative calls and failed logins are logged, with the user whose token the call invalidates', async (t) => {
  const fixture = await Fixture.start(t);
  await fixture.enableAuth();
  assert.deepEqual(brief(await fixture.lines()), [
    'admin - UserAdd ok',
    'admin - UserAdd ok',
    'admin - UserGrantRole ok',
    'admin - AuthEnable ok',
  ]);
  await assert.rejects(fixture.call(auth.authenticate, { name: 'alice', password: `${SECRET}!` }));
  assert.deepEqual(await fixture.lines(), [
    { kind: 'login', user: null, method: 'Authenticate', outcome: 'denied', error: 'auth-failed', targetUser: 'alice' },
  ]);
  await fixture.logIn('root');
  await fixture.call(auth.userAdd, { name: 'cert', options: { noPassword: true } });
  await assert.rejects(fixture.call(auth.authenticate, { name: 'cert', password: SECRET }));
  await assert.rejects(fixture.call(pb.Cluster.methods.memberUpdate, { id: 1n, peerURLs: [`http://me:${SECRET}@n9:2380`] }));
  await assert.rejects(fixture.call(kv.put, { ...put('k'), lease: 5n }));
  await fixture.call(auth.userChangePassword, { name: 'root', password: SECRET });
  await assert.rejects(fixture.call(kv.put, put('k')));
  assert.deepEqual(
    brief(await fixture.lines()).map((line) => line.replace(/(MemberUpdate failed).*/, '$1')),
    [
      'admin root UserAdd ok',
      'login root Authenticate denied auth-failed',
      'admin root MemberUpdate failed',
      'write root Put failed lease-not-found',
      'admin root UserChangePassword ok',
      'write - Put denied invalid-auth-token',
    ],
  );
});

test('every kind of denied call gets exactly one line', async (t) => {
  const fixture = await Fixture.start(t);
  await fixture.enableAuth();
  await fixture.lines();
  const keepAlive = fixture.channel.stream(pb.Lease.methods.leaseKeepAlive);
  keepAlive.send({ id: 1n });
  await assert.rejects(fixture.members.waitFor(keepAlive.responses[Symbol.asyncIterator]().next()));
  await fixture.logIn('alice');
  const key = utf8('k');
  const watch = fixture.channel.stream(pb.Watch.methods.watch, { metadata: { token: fixture.token ?? '' } });
  watch.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ key }) } });
  await fixture.members.waitFor(watch.responses[Symbol.asyncIterator]().next());
  await assert.rejects(fixture.call(kv.range, { key }));
  await assert.rejects(fixture.call(kv.put, put('k')));
  await assert.rejects(fixture.call(kv.txn, { compare: [isMissing('k')] }));
  await assert.rejects(fixture.call(kvservice.KVService.methods.put, { key: 'k' }));
  await assert.rejects(fixture.call(v3lockpb.Lock.methods.unlock, { key }));
  await assert.rejects(fixture.call(kv.compact, { revision: 1 }));
  const lines = await fixture.lines();
  const denied = ['read Watch', 'read Range', 'write Put', 'read Txn', 'write Put', 'write Unlock', 'admin Compact'];
  assert.deepEqual(brief(lines), [
    'read - LeaseKeepAlive denied user-empty',
    ...denied.map((call) => `${call.replace(' ', ' alice ')} denied permission-denied`),
  ]);
  for (const { keys } of lines.slice(1, -1)) assert.match(JSON.stringify(keys), /^\[\{"op":"\w+","key":"k"\}\]$/);
});

test('a write that a quota or a rate limit rejects gets one line, whichever service it calls', async (t) => {
  const fixture = await Fixture.start(t);
  const [quotas, legacyPut] = [quotapb.Quotas.methods, kvservice.KVService.methods.put];
  await fixture.enableAuth();
  await fixture.logIn('root');
  await fixture.lines();
  await fixture.call(quotas.setQuota, { prefix: utf8('q/'), maxBytes: 1 });
  await assert.rejects(fixture.call(legacyPut, { key: 'q/k' }));
  await fixture.call(quotas.setRateLimit, { user: 'root', requestsPerSecond: 1 });
  const writes = [fixture.send(kv.put, put('a')), fixture.send(kv.put, put('b')), fixture.send(legacyPut, { key: 'c' })];
  await fixture.members.waitFor(Promise.allSettled(writes));
  assert.deepEqual(brief(await fixture.lines()), [
    'admin root SetQuota ok',
    'write root Put failed quota-exceeded',
    'admin root SetRateLimit ok',
    'write root Put failed resource-exhausted',
    'write root Put failed resource-exhausted',
    'write root Put ok',
  ]);
});

slowTest('a write that times out has an unknown outcome, and only the member that served a write logs it', async (t) => {
  const fixture = await Fixture.start(t, ['n1', 'n2', 'n3']);
  await fixture.call(kv.put, put('a'));
  for (const other of ['n2', 'n3']) fixture.members.setPartition('n1', other, true);
  await assert.rejects(fixture.call(kv.put, put('b')), /timed out/);
  await assert.rejects(fixture.call(kv.put, put('c')), /no leader/);
  for (const other of ['n2', 'n3']) fixture.members.setPartition('n1', other, false);
  assert.deepEqual(brief(await fixture.lines()), ['write - Put ok', 'write - Put unknown unavailable', 'write - Put failed unavailable']);
  assert.equal(auditLines(fixture.members.diskOf('n2')).length, 1);
});

test('a member keeps serving while its audit log hangs, and reports that in its status', async (t) => {
  const fixture = await Fixture.start(t);
  const disk = Promise.withResolvers<void>();
  fixture.members.diskOf('n1').delayBy((_kind, path) => (path.startsWith('/audit') ? disk.promise : undefined));
  await fixture.call(kv.put, put('a'));
  await fixture.members.time.advance(6000);
  await fixture.call(kv.put, put('b'));
  assert.match((await fixture.call(pb.Maintenance.methods.status, {})).errors.join(), /^a write to the audit log .* has been waiting/);
  disk.resolve();
  assert.deepEqual(await fixture.lines(), [wrote('Put', 2, putOf('a')), wrote('Put', 3, putOf('b'))]);
});

test('every member names the author of a version to those who may read its key', async (t) => {
  const fixture = await Fixture.start(t, ['n1', 'n2', 'n3']);
  await fixture.call(kv.put, put('k'));
  await fixture.enableAuth();
  await fixture.logIn('root');
  await fixture.call(kv.put, put('k'));
  await fixture.call(kv.put, put('other'));
  const channel = fixture.members.channel('n3');
  const authorAt = async (revision: number, key = 'k'): Promise<unknown> => {
    const response = channel.unary(
      browse.Browse.methods.author,
      { key: utf8(key), revision },
      { metadata: { token: fixture.token ?? '' } },
    );
    const { modRevision, user } = await fixture.members.waitFor(response);
    return [modRevision, user];
  };
  assert.deepEqual(
    [await authorAt(2), await authorAt(4), await authorAt(4, 'missing')],
    [
      [2, ''],
      [3, 'root'],
      [0, ''],
    ],
  );
  await fixture.logIn('alice');
  await assert.rejects(authorAt(0), { code: 'permission-denied' });
  channel.close();
});
