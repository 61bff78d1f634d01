// Tests that a leader whose entries cannot reach its followers is replaced, and that one whose entries are only slow is not.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defined, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const NAMES = ['n1', 'n2', 'n3'];
const FAST_LINK = { delayMs: 1, jitterMs: 0, bytesPerSecond: 100_000_000, loss: 0 };
const AN_HOUR_MS = 3_600_000;

async function startCluster(t: TestContext) {
  const members = new Members(1);
  t.after(() => members.world.close());
  const initial = NAMES.map((name) => `${name}=http://${name}:2380`).join();
  const servers = await members.waitFor(Promise.all(NAMES.map((name) => members.start(name, `http://${name}:2380`, initial))));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await members.time.advance(2000);
  const leader = defined(members.world.leader, 'a leader').name;
  const followers = NAMES.filter((name) => name !== leader);
  const { sockets } = members.world.network;

  function connect(name: string) {
    const channel = members.channel(name, 'tonic/0.14.2');
    t.after(() => channel.close());
    return channel;
  }
  const put = (name: string, bytes: number): Promise<string> =>
    connect(name)
      .unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('k'), value: new Uint8Array(bytes) }))
      .then(() => 'written', String);
  const status = (name: string) => members.waitFor(connect(name).unary(pb.Maintenance.methods.status, {}));

  /** A full packet from the leader never arrives, and holds back the rest of its connection. */
  function dropLargePackets(to: string): void {
    sockets.shape(leader, to, FAST_LINK);
    t.mock.method(defined(sockets.shapedLink(leader, to), 'the link'), 'drawTransitMs', (bytes: number) => (bytes > 1400 ? AN_HOUR_MS : 1));
  }
  return { members, servers, sockets, leader, followers, put, status, dropLargePackets };
}

test('a leader whose links drop large packets is replaced', async (t) => {
  const { members, leader, followers, put, dropLargePackets } = await startCluster(t);
  followers.forEach(dropLargePackets);
  void put(leader, 3000);
  await members.time.advance(10_000);
  assert.notEqual(defined(members.world.leader, 'a leader').name, leader);
  assert.equal(await members.waitFor(put(defined(followers[0], 'a follower'), 3000)), 'written');
});

slowTest('it stays, but fails its probes, if the others are too few to elect a successor', async (t) => {
  const { members, servers, leader, followers, put, dropLargePackets } = await startCluster(t);
  await members.stop(...servers.filter((_, i) => NAMES[i] === followers[0]));
  followers.forEach(dropLargePackets);
  void put(leader, 3000);
  await members.time.advance(10_000);
  assert.deepEqual([members.world.leader?.name, await members.httpStatus(leader, 'GET /readyz')], [leader, 503]);
});

type Cluster = Awaited<ReturnType<typeof startCluster>>;

const slowdowns: Record<string, (cluster: Cluster) => void> = {
  'its links are thin, long and lossy'({ sockets, leader, followers }) {
    const shape = { delayMs: 150, jitterMs: 15, bytesPerSecond: 60_000, loss: 0.02 };
    for (const follower of followers) {
      sockets.shape(leader, follower, shape);
      sockets.shape(follower, leader, shape);
    }
  },
  'the disks of its followers are slow'({ members, followers }) {
    for (const follower of followers) members.machine(follower).disk.syncMs = [3000, 3000];
  },
  'only one of its links drops large packets': ({ followers, dropLargePackets }) => dropLargePackets(defined(followers[0], 'a follower')),
};
for (const [what, slowDown] of Object.entries(slowdowns))
  slowTest(`a leader stays if ${what}`, async (t) => {
    const cluster = await startCluster(t);
    const { members, leader, put, status } = cluster;
    const before = await status(leader);
    slowDown(cluster);
    void put(leader, 700_000);
    await members.time.advance(20_000);
    const after = await status(leader);
    assert.deepEqual([after.leader, after.raftTerm, after.header?.revision], [before.leader, before.raftTerm, 2]);
    assert.doesNotMatch(members.warnings.join('\n'), new RegExp(`${leader}: this member cannot reach`));
  });
