// Tests that a hostname and the address that it resolves to count as the same peer URL when a member is restored,
// bootstraps or joins.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { Distrokv, LONG_TIMEOUTS, READY, TestCluster, outputOf } from '../support/cluster.ts';

const byName = (url: string): string => url.replace('127.0.0.1', 'localhost');

test('a member that was added by hostname can join with its IP address, and keeps the hostname in its peer URL', async () => {
  await using cluster = await TestCluster.start(1, [], 1);
  await using client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  await client.memberAdd([byName(cluster.peerUrl(1))]);
  await cluster.launch(1, ['--initial-cluster-state=existing']).waitForOutput(READY);
  const { members } = await client.memberList();
  assert.deepEqual(members.flatMap(({ peerURLs }) => peerURLs).sort(), [cluster.peerUrl(0), byName(cluster.peerUrl(1))]);
});

test('restore and bootstrap accept an initial cluster that uses a hostname for the advertised address', async () => {
  await using cluster = await TestCluster.start(1, [], 1);
  const snapshot = path.join(cluster.directory, 'snapshot.db');
  const initialCluster = `--initial-cluster=n2=${byName(cluster.peerUrl(1))}`;
  const member = ['--name=n2', `--initial-advertise-peer-urls=${cluster.peerUrl(1)}`, initialCluster];
  for (const args of [
    ['snapshot', 'save', snapshot, `--endpoints=${cluster.endpoint(0)}`],
    ['--data-dir', path.join(cluster.directory, 'restored'), 'snapshot', ...member, 'restore', snapshot],
  ]) {
    await outputOf(new Distrokv(args, { env: LONG_TIMEOUTS }));
  }
  await cluster.launch(1, [initialCluster]).waitForOutput(READY);
});
