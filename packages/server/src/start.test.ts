// Tests how the configuration is checked at startup, including against the data directory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/proto';
import { httpStatus } from '@distrokv/sim/world';
import { parseEndpointUrls } from './common/config/config.ts';
import type { OwnServer } from './running-server.ts';
import { Members } from './test-support/members.ts';

test('--initial-cluster is validated on the first start, and may be outdated on later starts', async () => {
  const members = new Members(1);
  const old = 'old1=http://nowhere:1,old2=http://nowhere:2';
  await assert.rejects(
    members.start('n1', 'http://n1:2380', old),
    /initial-cluster: does not contain this member "n1" \(it contains old1, old2\)/,
  );
  await assert.rejects(
    members.start('n1', 'http://n1:2380', 'n1=http://n1:1'),
    /has http:\/\/n1:1 for n1, but initial-advertise-peer-urls/,
  );
  await assert.rejects(
    members.start('n1', 'http://n2:1', 'n1=http://n1:1,n2=http://n2:1'),
    /http:\/\/n2:1 belongs to n2, but this member is named "n1": start it with --name=n2/,
  );
  await assert.rejects(members.start('n1', 'http://n1:1', 'n1=http://n1:1,n1=http://n2:1'), /give each a unique name/);
  await assert.rejects(
    members.waitFor(members.start('n1', 'http://n1:1', 'n1=http://n1:1,n2=http://n1:1')),
    /duplicate peer URL http:\/\/n1:1/,
  );
  await assert.rejects(
    members.start('n1', 'http://n1:1', 'n1=http://n1:1', { dataDirectory: '/here/~/data' }),
    /use the full path of your home directory/,
  );
  const first = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
  await members.waitFor(first.ready);
  await members.stop(first);
  for (const cluster of [old, 'n1=http://nowhere:1']) {
    const again = await members.waitFor(members.start('n1', 'http://n1:2380', cluster));
    assert.equal(again.memberId, first.memberId);
    await members.waitFor(again.ready);
    await members.stop(again);
  }
});

test('a new member with a different cluster token stops with an error while the others continue', async () => {
  const members = new Members(4);
  const names = ['n1', 'n2', 'n3'];
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join(',');
  const start = (name: string): ReturnType<Members['start']> =>
    members.start(name, `http://${name}:2380`, cluster, name === 'n3' ? { initialClusterToken: 'other' } : {});
  const [first, second, odd] = await members.waitFor(Promise.all([start('n1'), start('n2'), start('n3')] as const));
  await members.waitFor(Promise.all([first.ready, second.ready]));
  const error = await members.waitFor(odd.stopped);
  assert.match(
    error?.message ?? '',
    /its peers have a different one .* use the same --initial-cluster and --initial-cluster-token on all members$/,
  );
  await members.stop(first, second);
});

test('new members do not bootstrap a cluster if a listed peer already has data, and the error explains how to join', async () => {
  const members = new Members(5);
  const names = ['n1', 'n2', 'n3'];
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join(',');
  const first = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
  await members.waitFor(first.ready);
  const others = await members.waitFor(Promise.all(['n2', 'n3'].map((name) => members.start(name, `http://${name}:2380`, cluster))));
  for (const { ready } of others)
    await assert.rejects(members.waitFor(ready), /a cluster with data is already running at n1:2380, .* "distrokv member add"/);
  await members.stop(first);
});

test('the data directory of another member is rejected with both names, but renaming a member is allowed', async () => {
  const members = new Members(3);
  const cluster = 'n1=http://n1:2380,n2=http://n2:2380';
  const start = (name: string): ReturnType<Members['start']> => members.start(name, `http://${name}:2380`, cluster);
  const servers = await members.waitFor(Promise.all([start('n1'), start('n2')]));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await members.stop(...servers);
  const [first, second] = [members.diskOf('n1'), members.diskOf('n2')];
  members.setDisk('n1', second);
  await assert.rejects(members.waitFor(start('n1')), {
    code: 'invalid-config',
    message:
      /^\/data is the data directory of member n2 \(http:\/\/n2:2380\), but this member is configured as n1 \(http:\/\/n1:2380\): give each member its own/,
  });
  members.setDisk('n3', first);
  await assert.rejects(members.waitFor(start('n3')), /is the data directory of member n1 .* a new member starts with an empty one/);
  members.setDisk('n1', first);
  const again = await members.waitFor(members.start('n1', 'http://n1:2380', cluster, { name: 'renamed' }));
  assert.equal(again.memberId, servers[0]?.memberId);
  await members.stop(again);
});

test('if two settings use the same port, the error names the second', async () => {
  const members = new Members(2);
  const listenMetricsUrls = parseEndpointUrls('http://n1:2379', 'test');
  const start = members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', { listenMetricsUrls });
  await assert.rejects(members.waitFor(start), { code: 'address-in-use', message: /^listen-metrics-urls: http:\/\/n1:2379: / });
});

test('a member that has long waited for its peers is ready as soon as they are', async () => {
  const members = new Members(5);
  const names = ['n1', 'n2', 'n3'];
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join(',');
  const start = async (name: string, delayMs: number) => {
    await members.time.timers.sleep(delayMs);
    const server = await members.start(name, `http://${name}:2380`, cluster);
    await server.ready;
    return { server, readyMs: members.time.monotonicMs() };
  };
  for (const lateMs of [0, 4000, 4150, 4300, 4450]) {
    const started = await members.waitFor(Promise.all(names.map((name, i) => start(name, i === 0 ? 0 : lateMs))));
    const [earlyMs = 0, ...othersMs] = started.map(({ readyMs }) => readyMs);
    if (lateMs > 0) assert.ok(earlyMs < Math.max(...othersMs) + 100, `${earlyMs} ms, and the others at ${othersMs.join()}`);
    await members.stop(...started.map(({ server }) => server));
  }
});

test('a new member passes no probe and serves no gRPC connection before it is listed with its name and client URLs', async () => {
  for (const probe of ['GET /health', 'GET /readyz', 'gRPC']) {
    const members = new Members(6);
    members.diskOf('n1').delayBy((kind) => (kind === 'sync' ? members.time.timers.sleep(100) : undefined));
    const server = await members.waitFor(
      (async () => {
        const started = await members.start('n1', 'http://n1:2380', 'n1=http://n1:2380');
        const channel = members.channel('n1');
        if (probe === 'gRPC') await channel.ready();
        else while ((await httpStatus(members.world, { name: 'n1' }, probe)) !== 200);
        const own = (started as OwnServer).connect('own');
        const listed = (await own.unary(pb.Cluster.methods.memberList, { linearizable: false })).members[0];
        assert.deepEqual([listed?.name, listed?.clientURLs.length], ['n1', 1], probe);
        for (const each of [channel, own]) each.close();
        return started;
      })(),
    );
    await members.stop(server);
  }
});
