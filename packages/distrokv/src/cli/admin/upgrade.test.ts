import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/client';
import { createServer } from '@distrokv/grpc';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../../test-support/fake-host.ts';
import { type MemberState, upgradeOrder } from './upgrade.ts';

const member = (id: bigint, status: Partial<pb.StatusResponse> | undefined): MemberState => ({
  id,
  name: `n${id}`,
  isLearner: false,
  status: status && pb.StatusResponse.create({ leader: 1n, raftAppliedIndex: 5000, ...status }),
});

test('the upgrade order puts the leader last and omits upgraded members', () => {
  const fresh = [1n, 2n, 3n].map((id) => member(id, {}));
  assert.deepEqual(upgradeOrder(fresh), { problems: [], order: ['n2', 'n3', 'n1'], hasFewVoters: false, hasMixedVersions: false });
  const partlyUpgraded = [member(1n, {}), member(2n, { olderMembers: ['n1', 'n3'] }), member(3n, {})];
  assert.deepEqual(upgradeOrder(partlyUpgraded).order, ['n3', 'n1']);
  assert.deepEqual(upgradeOrder(partlyUpgraded, true).order, ['n2']);
});

test('an unreachable, lagging or failing member blocks the upgrade', () => {
  const { problems } = upgradeOrder([member(1n, {}), member(2n, undefined), member(3n, { raftAppliedIndex: 100, errors: ['no space'] })]);
  assert.deepEqual(problems, ['n2 does not answer', 'no space', 'n3 is 4900 entries behind']);
});

test('the JSON output reports the peer URL of a member that was added but has not started', async () => {
  const server = createServer();
  try {
    const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
    const endpoint = `127.0.0.1:${port}`;
    const members = [
      pb.Member.create({ id: 1n, name: 'n1', clientURLs: [`http://${endpoint}`] }),
      pb.Member.create({ id: 0xabcn, peerURLs: ['http://10.0.0.2:2380'] }),
    ];
    server.addService(pb.Cluster, { memberList: () => pb.MemberListResponse.create({ members }) });
    server.addService(pb.Maintenance, { status: () => pb.StatusResponse.create({ leader: 1n }) });
    const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: endpoint } });
    assert.equal(await runCommandLine(['upgrade', 'check', '-w', 'json'], host), 1);
    const problems = ['abc was added at http://10.0.0.2:2380, and has not started yet'];
    assert.deepEqual(JSON.parse(host.out), { ok: false, problems, next: ['n1'], begun: false });
  } finally {
    await server.close({ graceMs: 0 });
  }
});
