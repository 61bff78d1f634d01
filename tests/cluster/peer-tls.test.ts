// Tests mutual TLS between member processes. A follower that is behind the truncated log catches up from a Raft
// snapshot, a new member joins from one, and a member with a certificate from another CA is rejected.
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { Api } from '../support/api.ts';
import { createAuthority, type Pem } from '../support/certificates.ts';
import { Distrokv, READY, STEADY_LEADER, TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { assertConsistent, findLeader } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const RECEIVED = 'received a snapshot';
const VALUE = 'x'.repeat(512 << 10);
/** The number of concurrent writers. Each overwrites a single key, which keeps the final data set small. */
const WRITERS = 4;

test('over mutual TLS, a follower catches up and a learner joins from a snapshot, and an untrusted member is rejected', async () => {
  const directory = temporaryDirectory();
  const file = (name: string): string => path.join(directory, name);
  const [clusterCa, otherCa] = await Promise.all([createAuthority('ours'), createAuthority('theirs')]);
  const save = async (name: string, { cert, key }: Pem): Promise<string[]> => {
    await writeFile(file(`${name}.crt`), cert);
    await writeFile(file(`${name}.key`), key);
    return ['--peer-cert-file', file(`${name}.crt`), '--peer-key-file', file(`${name}.key`)];
  };
  await writeFile(file('ca.crt'), clusterCa.cert);
  const verifyFlags = ['--peer-trusted-ca-file', file('ca.crt'), '--peer-client-cert-auth'];
  const member = await save('member', await clusterCa.issue('member'));
  const untrusted = await save('stranger', await otherCa.issue('stranger'));
  // With the strict check, the learner could only be added five seconds after the follower's restart.
  const flags = [...member, ...verifyFlags, ...STEADY_LEADER, '--snapshot-catchup-entries=10', '--strict-reconfig-check=false'];
  await using cluster = await TestCluster.start(3, flags, 1);

  const leader = await findLeader(cluster.endpoints);
  const lagging = cluster.members.find((each) => each !== leader) as number;
  await cluster.kill(lagging);
  const log = path.join(cluster.dataDirectory(leader), 'raft');
  const firstSegment = path.join(log, readdirSync(log).sort()[0] as string);
  const write = async (key: string): Promise<void> => {
    using api = new Api(cluster.endpoint(leader));
    while (existsSync(firstSegment)) await api.put(key, VALUE);
    await api.put(key, 'last');
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, i) => write(`key ${i}`)));

  const restarted = cluster.launch(lagging);
  await restarted.waitForOutput(RECEIVED);
  await restarted.waitForOutput(READY);

  const metrics = cluster.members.map(async (each) => (await fetch(`http://${cluster.endpoint(each)}/metrics`)).text());
  assert.match((await Promise.all(metrics)).join(''), /^etcd_network_snapshot_send_success\{To="\w+"\} 1$/m);

  await using client = createClient({ endpoints: [cluster.endpoint(leader)], requestTimeoutMs: 60_000 });
  await client.memberAdd([cluster.peerUrl(3)], { learner: true });
  const url = cluster.peerUrl(3);
  const memberFlags = ['--name', 'n4', '--data-dir', file('data'), '--listen-peer-urls', url, '--initial-advertise-peer-urls', url];
  const clusterFlags = ['--initial-cluster', `n4=${url},n1=${cluster.peerUrl(leader)}`, '--initial-cluster-state', 'existing'];
  const clientFlags = ['--listen-client-urls', `http://${cluster.endpoint(3)}`, '--advertise-client-urls', `http://${cluster.endpoint(3)}`];
  const refused = new Distrokv(['server', ...memberFlags, ...clusterFlags, ...clientFlags, ...untrusted, ...verifyFlags]);
  await refused.waitForOutput('join request failed');
  await refused.kill();

  const joining = cluster.launch(3, ['--initial-cluster-state', 'existing']);
  await joining.waitForOutput(RECEIVED);
  await joining.waitForOutput(READY);
  const contents = await assertConsistent(cluster.endpoints);
  assert.deepEqual(
    [...contents],
    Array.from({ length: WRITERS }, (_, i) => [`key ${i}`, 'last']),
  );
  // A learner serves only serializable reads, so poll until it has caught up.
  using api = new Api(cluster.endpoint(3));
  const isEqual = ({ kvs }: pb.RangeResponse): boolean => kvs.length === WRITERS && kvs.every(({ value }) => fromUtf8(value) === 'last');
  await waitUntil('the learner has caught up', async () => isEqual(await api.all({ serializable: true })));
});
