// Tests authentication and RBAC over gRPC. To run the permission matrix against another server, set
// DISTROKV_AUTH_ENDPOINT to the host:port of a newly created one.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { authpb, browse, kvservice, etcdserverpb as pb } from '@distrokv/proto';
import { USERS, outcomes, permissionMatrix } from './auth/permission-matrix.ts';
import { User, outcome } from './auth/user.ts';
import { EtcdApi } from './conformance/etcd-api.ts';
import { createAuthority } from '../support/certificates.ts';
import { READY, STEADY_LEADER, TestCluster, temporaryDirectory } from '../support/cluster.ts';

const { READ, READWRITE } = authpb.PermissionType;

async function enableAuth(api: EtcdApi): Promise<void> {
  const { methods: auth } = pb.Auth;
  for (const [name, permType] of [
    ['app-read', READ],
    ['app-write', READWRITE],
  ] as const) {
    await api.call(auth.roleAdd, { name });
    await api.call(auth.roleGrantPermission, { name, perm: { permType, key: utf8('app/'), rangeEnd: utf8('app0') } });
  }
  await api.call(auth.roleAdd, { name: 'root' });
  for (const name of USERS.slice(1)) await api.call(auth.userAdd, pb.AuthUserAddRequest.create({ name, password: name }));
  for (const [user, role] of [
    ['root', 'root'],
    ['reader', 'app-read'],
    ['writer', 'app-write'],
  ] as const)
    await api.call(auth.userGrantRole, { user, role });
  await api.call(auth.authEnable, {});
}

/** Restores the keys and leases that the permission matrix expects, so that every user starts from the same state. */
async function resetFixtures(root: User): Promise<void> {
  const { methods: lease } = pb.Lease;
  for (const id of [71n, 72n, 73n]) await outcome(root.call(lease.leaseRevoke, { id }));
  for (const id of [71n, 72n]) await root.call(lease.leaseGrant, { ttl: 1000, id });
  for (const key of ['app/x', 'web/x']) await root.put(key);
  await root.put('app/leased', { lease: 71n });
  await root.put('web/leased', { lease: 72n });
}

test('every RPC has the same outcome as in etcd 3.7.4, for each kind of user', async () => {
  const externalEndpoint = process.env['DISTROKV_AUTH_ENDPOINT'];
  await using cluster = externalEndpoint === undefined ? await TestCluster.start(1, ['--bcrypt-cost=4']) : undefined;
  using api = new EtcdApi(externalEndpoint ?? (cluster?.endpoints[0] as string));
  await enableAuth(api);
  const root = await User.login(api, 'root');
  for (const [i, name] of USERS.entries()) {
    await resetFixtures(root);
    const user = name === 'none' ? new User(api) : await User.login(api, name);
    for (const [expected, request] of permissionMatrix) {
      assert.equal(await outcome(request(user)), outcomes[expected[i] as string], `${name}: ${String(request)}`);
    }
  }
});

const INVALID_TOKEN = 'unauthenticated etcdserver: invalid auth token';
const DENIED = 'permission-denied etcdserver: permission denied';

test('tokens and permission changes take effect on every member immediately, and a restarted member rejects earlier tokens', async () => {
  await using cluster = await TestCluster.start(3, ['--bcrypt-cost=4', ...STEADY_LEADER]);
  const [one, two, three] = cluster.endpoints as [string, string, string];
  using first = new EtcdApi(one);
  using second = new EtcdApi(two);
  using third = new EtcdApi(three);
  const apis = [first, second, third];
  await enableAuth(first);
  const [root, writer] = [await User.login(first, 'root'), await User.login(second, 'writer')];
  const onEveryMember = (work: (user: User) => Promise<unknown>): Promise<string[]> =>
    Promise.all(apis.map((api) => outcome(work(writer.via(api)))));
  assert.deepEqual(await onEveryMember((user) => user.put('app/x')), ['ok', 'ok', 'ok']);
  await root.call(pb.Auth.methods.userRevokeRole, { name: 'writer', role: 'app-write' });
  assert.deepEqual(await onEveryMember((user) => user.get('app/x')), [DENIED, DENIED, DENIED]);
  await cluster.kill(1);
  const ready = cluster.launch(1).waitForOutput(READY);
  let isReady = false;
  const markReady = (): void => void (isReady = true);
  ready.then(markReady, markReady);
  // The member serves requests as soon as it listens, before it has replayed its log. It must not skip authentication
  // in that window.
  using stranger = new EtcdApi(two);
  const anonymous = new User(stranger);
  const request = pb.RangeRequest.create({ key: utf8('app/x'), serializable: true });
  const earlyOutcomes = new Set<string>();
  while (!isReady) earlyOutcomes.add(await outcome(anonymous.call(pb.KV.methods.range, request)));
  assert.ok(!earlyOutcomes.has('ok'), [...earlyOutcomes].join());
  await ready;
  assert.deepEqual(await onEveryMember((user) => user.call(pb.Cluster.methods.memberList, { linearizable: true })), [
    'ok',
    INVALID_TOKEN,
    'ok',
  ]);
});

test('RPCs that etcd does not have enforce the same permissions, while health checks and metrics need no token', async () => {
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  const endpoint = cluster.endpoints[0] as string;
  using api = new EtcdApi(endpoint);
  await enableAuth(api);
  const [anonymous, writer] = [new User(api), await User.login(api, 'writer')];
  const { methods } = kvservice.KVService;
  const put = { key: 'app/x', value: utf8('v') };
  const EMPTY_USER = 'invalid-argument etcdserver: user name is empty';
  assert.deepEqual([await outcome(anonymous.call(methods.put, put)), await outcome(writer.call(methods.put, put))], [EMPTY_USER, 'ok']);
  for (const key of ['app/x', 'web/x']) {
    assert.equal(await outcome(anonymous.call(methods.get, { key })), EMPTY_USER);
    assert.equal(await outcome(writer.call(methods.get, { key })), key === 'app/x' ? 'ok' : DENIED);
    assert.equal(await outcome(anonymous.call(methods.delete, { key })), EMPTY_USER);
  }
  const { list, count, search } = browse.Browse.methods;
  await (await User.login(api, 'root')).put('web/x');
  const { folders } = await writer.call(list, browse.ListRequest.create({}));
  assert.deepEqual(folders.map(fromUtf8), ['app/']);
  const found = await writer.call(search, browse.SearchRequest.create({}));
  assert.deepEqual(
    found.kvs.map(({ key }) => fromUtf8(key)),
    ['app/x'],
  );
  assert.equal((await writer.call(count, browse.CountRequest.create({}))).count, 1);
  assert.equal(await outcome(writer.call(count, browse.CountRequest.create({ prefix: utf8('web/') }))), DENIED);
  assert.equal(await outcome(anonymous.call(list, browse.ListRequest.create({}))), EMPTY_USER);
  for (const path of ['health', 'readyz', 'metrics']) assert.equal((await fetch(`http://${endpoint}/${path}`)).status, 200, path);
});

test("with --client-cert-auth, the certificate's common name identifies the user, and a token takes precedence over it", async () => {
  const certificateAuthority = await createAuthority('ours');
  const directory = temporaryDirectory();
  const write = (name: string, text: string): string => {
    fs.writeFileSync(path.join(directory, name), text);
    return path.join(directory, name);
  };
  const server = await certificateAuthority.issue('server');
  const files = [
    '--cert-file',
    write('cert', server.cert),
    '--key-file',
    write('key', server.key),
    '--trusted-ca-file',
    write('ca', certificateAuthority.cert),
  ];
  try {
    await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4', '--client-cert-auth', ...files]);
    const connectAs = async (name: string): Promise<EtcdApi> => {
      const { cert, key } = await certificateAuthority.issue(name);
      const tls = { ca: utf8(certificateAuthority.cert), identity: { cert: utf8(cert), key: utf8(key) } };
      return new EtcdApi(cluster.endpoints[0] as string, { tls });
    };
    using root = await connectAs('root');
    await enableAuth(root);
    await root.call(pb.Auth.methods.userAdd, pb.AuthUserAddRequest.create({ name: 'cert', options: { noPassword: true } }));
    await root.call(pb.Auth.methods.userGrantRole, { user: 'cert', role: 'app-write' });
    using cert = await connectAs('cert');
    const user = new User(cert);
    assert.deepEqual([await outcome(user.put('app/x')), await outcome(user.put('web/x'))], ['ok', DENIED]);
    assert.equal(await outcome(User.login(cert, 'cert')), 'unknown auth: authentication failed, password was given for no password user');
    assert.equal(await outcome((await User.login(cert, 'reader')).put('app/x')), DENIED);
    using stranger = await connectAs('stranger');
    assert.equal(await outcome(new User(stranger).get('app/x')), DENIED);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
});
