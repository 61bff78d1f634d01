// Tests etcd snapshots in both directions: a real etcd restores DistroKV's snapshot, and DistroKV restores etcd's, with
// every key, revision and lease.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { access, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { seededRandom } from '@distrokv/base';
import { createAuthClient, createClient } from '@distrokv/client';
import { connect } from '@distrokv/kv';
import { Distrokv, LONG_TIMEOUTS, READY, TestCluster, freePorts, outputOf } from '../support/cluster.ts';
import { dumpContents, etcdSnapshot, writeRandomData, snapshotTool } from '../support/etcd-snapshot.ts';
import { RealEtcd } from '../support/etcd.ts';
import { isBefore, unless, versionOf } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';

const OPERATIONS = isSoak ? 1500 : 500;

/** etcd starts only on a data directory that was restored by a tool of the same version. */
const versionsMatch = versionOf(snapshotTool) === versionOf('etcd');
const roundTrip = { skip: unless('etcd', snapshotTool) || (!versionsMatch && `install etcd and ${snapshotTool} of the same version`) };

/** Runs a `distrokv` command, asserts that it succeeds, and returns its output. */
const distrokv = (...args: string[]): Promise<string> => outputOf(new Distrokv(args, { env: LONG_TIMEOUTS }));

/** Starts a member on a data directory that was restored from a snapshot. */
async function startMember(directory: string, [client, peer]: readonly number[]): Promise<Distrokv> {
  const listen = ['--listen-client-urls', `http://127.0.0.1:${client}`, '--listen-peer-urls', `http://127.0.0.1:${peer}`];
  const member = new Distrokv(['server', '--data-dir', directory, ...listen]);
  await member.waitForOutput(READY);
  return member;
}

test('a snapshot round trip from DistroKV to etcd and back loses and changes nothing', roundTrip, async (t) => {
  await using ours = await TestCluster.start(1);
  const [endpoint] = ours.endpoints as [string];
  await using client = createClient({ endpoints: [endpoint] });
  await writeRandomData(client, seededRandom(5), OPERATIONS);
  await client.setQuota('', { maxKeys: 1_000_000 });
  await using auth = createAuthClient({ endpoints: [endpoint] });
  for (const user of ['kept', 'deleted']) {
    await auth.addUser(user);
    await client.setRateLimit(user, { requestsPerSecond: 5, limits: { maxLeases: 3 } });
  }
  const expected = await dumpContents(endpoint);
  assert.ok(expected.length > 0.8 * OPERATIONS, `only ${expected.length} lines`);

  const snapshot = join(ours.directory, 'copy.db');
  assert.match(await distrokv('snapshot', 'save', snapshot, '--endpoints', endpoint), /^Snapshot saved at .*copy\.db\n$/);
  const [hash, revision] = (await distrokv('snapshot', 'status', snapshot)).split(', ');
  const status = (await etcdSnapshot('status', snapshot)).trim().split(', ');
  assert.deepEqual(status.slice(0, 2), [hash, revision]);
  if (!isBefore(versionOf(snapshotTool) ?? '0', '3.6')) assert.equal(status[4], '3.6.0');
  const directory = join(ours.directory, 'etcd');
  await etcdSnapshot('restore', snapshot, '--data-dir', directory);
  await using etcd = await RealEtcd.start(1, [`--data-dir=${directory}`]);
  assert.ok(etcd);
  const [etcdEndpoint] = etcd.endpoints as [string];
  assert.deepEqual(await dumpContents(etcdEndpoint), expected);

  await using writer = createClient({ endpoints: [etcdEndpoint] });
  await writeRandomData(writer, seededRandom(6), OPERATIONS / 5);
  await using etcdAuth = createAuthClient({ endpoints: [etcdEndpoint] });
  await etcdAuth.deleteUser('deleted');
  const later = await dumpContents(etcdEndpoint);
  const etcdSnapshotFile = join(ours.directory, 'back.db');
  await distrokv('snapshot', 'save', etcdSnapshotFile, '--endpoints', etcdEndpoint);
  const restored = join(ours.directory, 'again');
  const ports = await freePorts(2);
  await distrokv(
    'snapshot',
    'restore',
    etcdSnapshotFile,
    '--bump-revision=0',
    '--data-dir',
    restored,
    '--initial-advertise-peer-urls',
    `http://127.0.0.1:${ports[1]}`,
  );
  const member = await startMember(restored, ports);
  t.after(() => member.kill());
  assert.deepEqual(await dumpContents(`127.0.0.1:${ports[0]}`), later);

  // etcd has carried the quota along without knowing it, and the usage includes what was written there.
  await using reader = createClient({ endpoints: [`127.0.0.1:${ports[0]}`] });
  const [{ kvs }, { quotas, rateLimits }] = await Promise.all([reader.get('', { prefix: true }), reader.listQuotas()]);
  assert.deepEqual(
    quotas.map(({ maxKeys, usedKeys, usedBytes, counting }) => [maxKeys, usedKeys, usedBytes, counting]),
    [[1_000_000, kvs.length, kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0), false]],
  );
  assert.deepEqual(rateLimits, [
    { user: 'kept', requestsPerSecond: 5, burst: 5, limits: { maxLeases: 3, maxLeaseTtl: 0, maxWatches: 0, maxWriteRate: 0 } },
  ]);
});

test('the expiries of keys become leases in etcd, and expiries again in DistroKV', roundTrip, async (t) => {
  await using ours = await TestCluster.start(1);
  await using kv = await connect(ours.endpoints);
  const date = new Date(1000 * Math.floor(Date.now() / 1000) + 7_200_000);
  await kv.setMany(
    [
      ['absolute', 'a', { ttl: date }],
      ['deleted', 'd'],
      ['permanent', 'p'],
      ['touched', 't'],
    ],
    { ttl: '1m' },
  );
  await Promise.all([kv.delete('deleted'), kv.set('permanent', 'p'), kv.touch('touched', '1h')]);
  const check = async (endpoints: readonly string[]): Promise<Date | undefined> => {
    await using store = await connect(endpoints);
    const entries = await Promise.all(['absolute', 'touched', 'permanent'].map((key) => store.entry(key)));
    assert.deepEqual(
      entries.map(({ expires }) => expires && Math.round((Number(expires) - Date.now()) / 600_000)),
      [12, 6, undefined],
    );
    return entries[0]?.expires;
  };

  const [snapshot, directory] = [join(ours.directory, 'copy.db'), join(ours.directory, 'etcd')];
  await distrokv('snapshot', 'save', snapshot, '--endpoints', ours.endpoints.join());
  await etcdSnapshot('restore', snapshot, '--data-dir', directory);
  await using etcd = await RealEtcd.start(1, [`--data-dir=${directory}`]);
  assert.ok(etcd);
  await check(etcd.endpoints);

  const [restored, ports] = [join(ours.directory, 'again'), await freePorts(2)];
  await distrokv('snapshot', 'restore', snapshot, '--data-dir', restored, '--initial-advertise-peer-urls', `http://127.0.0.1:${ports[1]}`);
  const member = await startMember(restored, ports);
  t.after(() => member.kill());
  const endpoints = [`127.0.0.1:${ports[0]}`];
  assert.deepEqual(await check(endpoints), date);
  await using source = createClient({ endpoints: ours.endpoints });
  await using copy = createClient({ endpoints });
  assert.deepEqual((await copy.leases()).leases, []);
  assert.deepEqual((await copy.get('', { prefix: true })).kvs, (await source.get('', { prefix: true })).kvs);
});

/** Runs etcdctl commands as several users and returns the results, which show each user's permissions. */
async function probePermissions(endpoint: string): Promise<string[]> {
  const outputs: string[] = [];
  for (const command of [
    'root:secret user get reader',
    'root:secret role get readers',
    'root:secret user list',
    'reader:pass get shared/a --print-value-only',
    'reader:pass get private',
    'reader:pass put shared/a x',
    'reader:wrong get shared/a',
    '- get shared/a',
  ]) {
    const [user = '', ...args] = command.split(' ');
    outputs.push(`${command}: ${await etcdctl(endpoint, user, ...args)}`);
  }
  return outputs;
}

/** Runs etcdctl as `user` ("-" for none). Returns its stdout, or the server's error message if it fails. */
async function etcdctl(endpoint: string, user: string, ...args: string[]): Promise<string> {
  const credentials = user === '-' ? [] : [`--user=${user}`];
  const done = promisify(execFile)(
    'etcdctl',
    [`--endpoints=${endpoint}`, '--command-timeout=60s', '--dial-timeout=60s', ...credentials, ...args],
    {},
  );
  return done.then(
    ({ stdout }) => stdout,
    ({ stderr }: { stderr: string }) => /etcdserver: [\w ,]+/.exec(stderr)?.[0] ?? stderr,
  );
}

test(
  'users, roles and passwords survive a snapshot round trip, and are enforced right after the restore',
  { skip: unless('etcdctl') || roundTrip.skip },
  async (t) => {
    await using ours = await TestCluster.start(1, ['--bcrypt-cost=4']);
    const [endpoint] = ours.endpoints as [string];
    for (const command of [
      'put shared/a seen',
      'put private hidden',
      'user add root:secret',
      'user grant-role root root',
      'role add readers',
      'role grant-permission readers read shared/ --prefix',
      'user add reader:pass',
      'user grant-role reader readers',
      'auth enable',
    ])
      assert.doesNotMatch(await etcdctl(endpoint, '-', ...command.split(' ')), /etcdserver|rror/, command);
    const expected = await probePermissions(endpoint);
    assert.match(expected.join(), /print-value-only: seen\n,.*private: etcdserver: permission denied,.*wrong get .*: etcdserver: auth/s);

    const snapshot = join(ours.directory, 'copy.db');
    assert.match(await etcdctl(endpoint, 'reader:pass', 'snapshot', 'save', snapshot), /permission denied/);
    await distrokv('snapshot', 'save', snapshot, '--endpoints', endpoint, '--user', 'root:secret');
    const directory = join(ours.directory, 'etcd');
    await etcdSnapshot('restore', snapshot, '--data-dir', directory);
    await using etcd = await RealEtcd.start(1, [`--data-dir=${directory}`]);
    assert.ok(etcd);
    const [etcdEndpoint] = etcd.endpoints as [string];
    assert.deepEqual(await probePermissions(etcdEndpoint), expected);

    const etcdSnapshotFile = join(ours.directory, 'back.db');
    assert.match(await etcdctl(etcdEndpoint, 'root:secret', 'snapshot', 'save', etcdSnapshotFile), /Snapshot saved/);
    const restored = join(ours.directory, 'again');
    const ports = await freePorts(2);
    await distrokv(
      'snapshot',
      'restore',
      etcdSnapshotFile,
      '--data-dir',
      restored,
      '--initial-advertise-peer-urls',
      `http://127.0.0.1:${ports[1]}`,
    );
    const member = await startMember(restored, ports);
    t.after(() => member.kill());
    assert.deepEqual(await probePermissions(`127.0.0.1:${ports[0]}`), expected);
  },
);

test('a cluster restores from one snapshot with a revision bump, an unrestored member catches up, and a snapshot can be saved without a quorum', async (t) => {
  await using source = await TestCluster.start(1);
  const [from] = source.endpoints as [string];
  await using client = createClient({ endpoints: [from] });
  for (let i = 0; i < 20; i++) await client.put(`k${i % 7}`, String(i));
  const { kvs } = await client.get('k', { prefix: true });
  const snapshot = join(source.directory, 'copy.db');
  await distrokv('snapshot', 'save', snapshot, '--endpoints', from);

  const ports = await freePorts(6);
  const peerUrl = (i: number): string => `http://127.0.0.1:${ports[2 * i + 1]}`;
  const cluster = ['--initial-cluster', [0, 1, 2].map((i) => `n${i}=${peerUrl(i)}`).join()];
  const memberFlags = (i: number): string[] => [
    ...['--name', `n${i}`, '--data-dir', join(source.directory, `new${i}`)],
    ...['--initial-advertise-peer-urls', peerUrl(i), ...cluster],
  ];
  for (const i of [0, 1]) await distrokv('snapshot', 'restore', snapshot, ...memberFlags(i), '--bump-revision=1000', '--mark-compacted');
  const listen = (i: number): string[] => ['--listen-client-urls', `http://127.0.0.1:${ports[2 * i]}`, '--listen-peer-urls', peerUrl(i)];
  const members = [0, 1, 2].map((i) => new Distrokv(['server', ...memberFlags(i), ...listen(i)]));
  t.after(() => Promise.all(members.map((member) => member.kill())));
  await Promise.all(members.map((member) => member.waitForOutput(READY)));
  let raised: number | undefined;
  for (const i of [0, 1, 2]) {
    await using memberClient = createClient({ endpoints: [`127.0.0.1:${ports[2 * i]}`], requestTimeoutMs: 60_000 });
    const now = await memberClient.get('k', { prefix: true });
    assert.deepEqual(now.kvs, kvs, `member ${i}`);
    raised ??= now.header?.revision ?? 0;
    assert.ok(raised > 1020);
    assert.equal(now.header?.revision, raised + i);
    await assert.rejects(memberClient.get('k1', { revision: 21 }), /compacted/);
    assert.equal((await memberClient.put('more', String(i))).header?.revision, raised + 1 + i);
  }
  // Saving a snapshot must work without a quorum, because it is the only way left to recover the data.
  await Promise.all(members.slice(1).map((member) => member.kill()));
  const last = join(source.directory, 'last.db');
  await distrokv('snapshot', 'save', last, '--endpoints', `127.0.0.1:${ports[0]}`);
  const [, revision, keys] = (await distrokv('snapshot', 'status', last)).split(', ');
  assert.ok(Number(revision) >= (raised ?? Infinity) + 2 && keys === '8');
});

test('etcd continues at the revision of a restored cluster, and a snapshot remembers the skipped revisions', roundTrip, async (t) => {
  await using ours = await TestCluster.start(1);
  await using client = createClient({ endpoints: ours.endpoints, requestTimeoutMs: 60_000 });
  const snapshot = join(ours.directory, 'copy.db');
  const moveFrom = async (endpoints: readonly string[], ...flags: string[]): Promise<void> => {
    await distrokv('snapshot', 'save', snapshot, '--endpoints', endpoints.join());
    await ours.restore((member) => distrokv('snapshot', 'restore', snapshot, ...member, ...flags));
    await ours.startAll();
  };
  await client.put('k', 'old');
  await moveFrom(ours.endpoints);
  const raised = (await client.get('k')).header?.revision ?? 0;
  await distrokv('snapshot', 'save', snapshot, '--endpoints', ours.endpoint(0));
  assert.equal((await distrokv('snapshot', 'status', snapshot)).split(', ')[1], `${raised}`);
  await etcdSnapshot('restore', snapshot, '--data-dir', join(ours.directory, 'etcd'));
  await using etcd = (await RealEtcd.start(1, [`--data-dir=${join(ours.directory, 'etcd')}`])) ?? assert.fail();
  await using etcdClient = createClient({ endpoints: etcd.endpoints, requestTimeoutMs: 60_000 });
  await etcdClient.put('k', 'new');
  const assertHistory = async (reader: typeof client): Promise<void> => {
    const revisions: (number | undefined)[] = [];
    for await (const { events } of reader.watch('', { prefix: true, startRevision: 1, signal: t.signal }))
      if (revisions.push(...events.map(({ kv }) => kv?.modRevision)) >= 2) break;
    assert.deepEqual([revisions, (await reader.get('', { prefix: true })).count], [[2, raised + 1], 1]);
  };
  await assertHistory(etcdClient);
  await moveFrom(etcd.endpoints, '--bump-revision=0');
  await assertHistory(client);
  await assert.rejects(client.get('k', { revision: 3 }), /compacted/);
});

test('restoring a corrupt, truncated or non-snapshot file fails with a one-line error and leaves no data directory', async () => {
  await using source = await TestCluster.start(1);
  const [from] = source.endpoints as [string];
  await using client = createClient({ endpoints: [from] });
  for (let i = 0; i < 200; i++) await client.put(`k${i}`, 'x'.repeat(100));
  const snapshot = join(source.directory, 'copy.db');
  await distrokv('snapshot', 'save', snapshot, '--endpoints', from);
  const intact = await readFile(snapshot);
  const target = join(source.directory, 'new');
  const restoreError = async (bytes: Uint8Array, ...flags: string[]): Promise<string> => {
    const file = join(source.directory, 'bad.db');
    await writeFile(file, bytes);
    const program = new Distrokv(['snapshot', 'restore', file, '--data-dir', target, ...flags]);
    assert.equal((await program.exited).code, 1);
    await assert.rejects(access(target));
    assert.match(program.stderr, /^Error: [^\n]+\n$/);
    return program.stderr;
  };
  const corrupt = Buffer.from(intact);
  corrupt[2 * 4096 + 20] = 0xff;
  assert.match(await restoreError(corrupt), /bad\.db: snapshot is corrupt: SHA-256 checksum mismatch/);
  assert.match(await restoreError(corrupt, '--skip-hash-check'), /bad\.db: page 2 is corrupt/);
  assert.match(await restoreError(intact.subarray(0, -32)), /has no integrity hash.* pass --skip-hash-check/);
  assert.match(await restoreError(intact.subarray(0, 4 * 4096), '--skip-hash-check'), /is truncated/);
  assert.match(await restoreError(Buffer.alloc(5000, 'text '), '--skip-hash-check'), /not an etcd snapshot/);
  // The `db` file in an etcd data directory has no trailing hash.
  const rawDb = join(source.directory, 'db');
  await writeFile(rawDb, intact.subarray(0, -32));
  await distrokv('snapshot', 'restore', rawDb, '--data-dir', target, '--skip-hash-check');
  const secondRestore = new Distrokv(['snapshot', 'restore', snapshot, '--data-dir', target]);
  assert.equal((await secondRestore.exited).code, 1);
  assert.match(secondRestore.stderr, /new is not empty; nothing was changed/);
});
