// Members of one cluster may have different request and memory limits. Each must replicate and apply what any other
// accepts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { configurationOf, decodeConfiguration, encodeConfiguration } from '@distrokv/raft';
import { LEAST_MEMORY_BYTES } from './common/config/memory-budget.ts';
import { MixedCluster } from './test-support/mixed-cluster.ts';

const { put, range } = pb.KV.methods;
const MIB = 1 << 20;
const LARGE = { maxRequestBytes: 128 * MIB };
const SMALL = { maxRequestBytes: 1024, memoryLimitBytes: LEAST_MEMORY_BYTES };
/** The simulated network carries about 5 MB/s, and an entry has to cross it within an election timeout. */
const SLOW = { heartbeatMs: 1000, electionMs: 15_000 };

const putOf = (key: string, bytes: number): pb.PutRequest => pb.PutRequest.create({ key: utf8(key), value: new Uint8Array(bytes) });

for (const leader of ['large', 'small']) {
  test(`a member with small limits replicates a 22 MB put while the ${leader} member leads, and after a restart`, async () => {
    const cluster = await MixedCluster.start(1, { large: { ...LARGE, ...SLOW }, small: { ...SMALL, ...SLOW } });
    await cluster.moveLeaderTo(leader);
    await cluster.call('large', put, putOf('big', 22_000_000));
    await cluster.restartAfterPowerLoss();
    await cluster.call('small', put, putOf('next', 1));
    const { kvs } = await cluster.call('small', range, pb.RangeRequest.create({ key: utf8('big') }));
    assert.equal(kvs[0]?.value.length, 22_000_000);
    await cluster.stop();
  });
}

test('a request that can never fit in the proposal queue is rejected as too large, not as a transient overload', async () => {
  const cluster = await MixedCluster.start(1, { only: { ...LARGE, memoryLimitBytes: LEAST_MEMORY_BYTES } });
  await assert.rejects(cluster.call('only', put, putOf('big', 16 * MIB)), {
    code: 'invalid-argument',
    message: /request is too large: this member proposes at most 16777216 bytes/,
  });
  await cluster.stop();
});

test('a member with a tiny request limit still publishes its name and expires leases', async () => {
  const cluster = await MixedCluster.start(1, { large: LARGE, tiny: { maxRequestBytes: 1 } });
  await cluster.moveLeaderTo('tiny');
  const { members } = await cluster.call('large', pb.Cluster.methods.memberList, { linearizable: true });
  assert.deepEqual(members.flatMap(({ clientURLs }) => clientURLs).sort(), ['http://large:2379', 'http://tiny:2379']);
  await cluster.call('large', pb.Lease.methods.leaseGrant, { id: 1n, ttl: 2 });
  await cluster.advance(5000);
  assert.deepEqual((await cluster.call('large', pb.Lease.methods.leaseLeases, {})).leases, []);
  await cluster.stop();
});

test('peer URLs and alarms are limited, and each error states its limit', async () => {
  const cluster = await MixedCluster.start(1, { only: {} });
  const channel = cluster.channel('only');
  const add = (host: string): Promise<unknown> =>
    channel.unary(pb.Cluster.methods.memberAdd, { peerURLs: [`http://${host}:1`], isLearner: true });
  await assert.rejects(cluster.waitFor(add('h'.repeat(4096))), /peer URLs of a member have at most 4096 bytes/);
  const raise = (id: number): Promise<unknown> =>
    channel.unary(pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, memberID: BigInt(id), alarm: pb.AlarmType.NOSPACE });
  await cluster.waitFor(Promise.all(Array.from({ length: 1024 }, (_, id) => raise(id))));
  await assert.rejects(cluster.waitFor(raise(1024)), /at most 1024 active alarms/);
  await cluster.stop();
});

test('a cluster has at most 100 members, but a larger configuration in an existing log still decodes', async () => {
  const cluster = await MixedCluster.start(1, { only: { maxLearners: 1000 } });
  const add = (i: number): Promise<unknown> =>
    cluster.channel('only').unary(pb.Cluster.methods.memberAdd, { peerURLs: [`http://m${i}:1`], isLearner: true });
  const addAll = async (): Promise<void> => {
    for (let i = 2; i <= 100; i++) await add(i);
  };
  await cluster.waitFor(addAll());
  await assert.rejects(cluster.waitFor(add(101)), /a cluster has at most 100 members/);
  await cluster.stop();
  const large = configurationOf(Array.from({ length: 1001 }, (_, i) => memberId(BigInt(i + 1))));
  assert.deepEqual(decodeConfiguration(encodeConfiguration(large)), large);
});
