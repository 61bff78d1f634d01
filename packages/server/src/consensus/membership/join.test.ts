// Tests a race between a joining member and the leader that dials it, and the advice when joining fails.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';

test('a joining member responds to a leader that connected before the member was participating', async () => {
  const members = new Members(1);
  const first = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
  await members.waitFor(first.ready);
  const channel = members.channel('n1');
  await members.waitFor(channel.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: ['http://n2:2380'] })));
  channel.close();
  // The member already listens while it writes VERSION, but participates only afterward. The leader dials at least once
  // a second.
  const { fs } = createMemoryEnv({ seed: 1, time: members.time });
  fs.delayBy((kind, path) => (kind === 'sync' && path.includes('VERSION') ? members.time.timers.sleep(2000) : undefined));
  members.setDisk('n2', fs);
  const cluster = 'n1=http://n1:2380,n2=http://n2:2380';
  const second = await members.waitFor(members.start('n2', 'http://n2:2380', cluster, { initialClusterState: 'existing' }));
  let isReady = false;
  void second.ready.then(() => (isReady = true));
  await members.time.advance(6000);
  assert.ok(isReady);
  await members.stop(first, second);
});

test('a failed join advises `member add` only if a peer rejected it in the last round', async () => {
  const members = new Members(1);
  const cluster = 'n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380';
  const join = () => members.waitFor(members.start('n2', 'http://n2:2380', cluster, { initialClusterState: 'existing' }));
  await assert.rejects(join(), /check that the other members are reachable/);
  const first = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
  await assert.rejects(join(), /http:\/\/n1:2380: .*add this member first/);
  const outlivesPeer = members.start('n2', 'http://n2:2380', cluster, { initialClusterState: 'existing' });
  await members.time.advance(500);
  await members.stop(first);
  await assert.rejects(members.waitFor(outlivesPeer), /check that the other members are reachable/);
});
