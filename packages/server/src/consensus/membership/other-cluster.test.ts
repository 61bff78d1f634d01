// Tests what a process of another cluster with the same member IDs can do to a member. Copies of one cluster are tested
// by the simulator's `copies` scenario.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { ServerError } from '../../common/errors.ts';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const NAMES = ['a', 'b', 'c'] as const;
const CLUSTER = NAMES.map((name) => `${name}=http://${name}:2380`).join();

function start(members: Members, name: string, settings: Partial<ServerConfig> = {}): Promise<RunningServer> {
  return members.waitFor(members.start(name, `http://${name}:2380`, CLUSTER, settings));
}

async function createCluster(members: Members): Promise<readonly [RunningServer, RunningServer, RunningServer]> {
  members.forgetCommittedLog();
  for (const name of NAMES) members.setDisk(name, createMemoryEnv({ seed: 1, time: members.time }).fs);
  const servers = [await start(members, 'a'), await start(members, 'b'), await start(members, 'c')] as const;
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await members.time.advance(6000);
  return servers;
}

test('a returning member of an earlier cluster does not stop a member whose ID that cluster had removed', async () => {
  const members = new Members(1);
  const earlier = await createCluster(members);
  const channel = members.channel('a');
  await members.waitFor(channel.unary(pb.Cluster.methods.memberRemove, { id: earlier[2].memberId }));
  channel.close();
  await members.stop(...earlier);
  const oldDisk = members.diskOf('a');

  const [a, b, c] = await createCluster(members);
  await members.stop(a);
  // It runs outside the world's supervision, because the Raft checker would compare the logs of the two clusters.
  const other = members.world.neighbor().machineNamed('a', {});
  other.config = members.machine('a').config;
  other.disk.replace(oldDisk);
  other.start();
  await members.time.advance(5000);
  assert.ok(other.process?.running);
  other.crash('killed');
  await members.stop(b, c);
  assert.equal(await c.stopped, undefined);
});

slowTest('a drill that dials the members of a healthy cluster does not make them report each other', async () => {
  const members = new Members(3);
  await members.stop(...(await createCluster(members)));
  const drill = members.world.neighbor().machineNamed('drill', {});
  drill.disk.replace(members.diskOf('a'));
  const servers = await createCluster(members);
  drill.config = {
    ...members.machine('a').config,
    listenPeerUrls: drill.config.listenPeerUrls,
    listenClientUrls: drill.config.listenClientUrls,
  };
  drill.start();
  await members.time.advance(5000);
  assert.match(members.errors.join(), /b: rejected a peer/);
  const channel = members.channel('b');
  assert.deepEqual((await members.waitFor(channel.unary(pb.Maintenance.methods.status, {}))).errors, []);
  channel.close();
  await members.stop(...servers);
});

test('a member that one peer has dropped by force stops, but does not count as removed', async () => {
  const members = new Members(2);
  await members.stop(...(await createCluster(members)));
  members.forgetCommittedLog();
  const a = await start(members, 'a', { forceNewCluster: true });
  const failure = await members.waitFor((await start(members, 'b')).stopped);
  assert.ok(failure instanceof ServerError);
  assert.equal(failure.code, 'lost-data', 'automatic membership deletes the data of a removed member');
  assert.match(failure.message, /a new cluster was forced without it.*move \/data aside/);
  await members.stop(a);
});
