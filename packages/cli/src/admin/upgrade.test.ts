import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/client';
import { createServer } from '@distrokv/grpc';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { type MemberState, upgradeOrder } from './upgrade.ts';

const member = (id: bigint, status: Partial<pb.StatusResponse> | undefined): MemberState => ({
  id,
  name: `n${id}`,
  isLearner: false,
  status: status && pb.StatusResponse.create({ leader: 1n, raftAppliedIndex: 5000, featureLevel: 1, ...status }),
});

test('the upgrade order puts the leader last and omits upgraded members', () => {
  const fresh = [1n, 2n, 3n].map((id) => member(id, {}));
  assert.deepEqual(upgradeOrder(fresh), {
    problems: [],
    warnings: [],
    order: ['n2', 'n3', 'n1'],
    hasFewVoters: false,
    hasMixedVersions: false,
  });
  const partlyUpgraded = [member(1n, {}), member(2n, { olderMembers: ['n1', 'n3'] }), member(3n, {})];
  assert.deepEqual(upgradeOrder(partlyUpgraded).order, ['n3', 'n1']);
  assert.deepEqual(upgradeOrder(partlyUpgraded, true).order, ['n2']);
});

test('an unreachable, lagging or failing member blocks the upgrade', () => {
  const { problems } = upgradeOrder([member(1n, {}), member(2n, undefined), member(3n, { raftAppliedIndex: 100, errors: ['no space'] })]);
  assert.deepEqual(problems, ['n2 does not answer', 'no space', 'n3 is 4900 entries behind']);
});

test("a member that does not answer because it is catching up gets the leader's explanation", () => {
  const warnings = ['member n3 has a slow disk', 'member n2 is catching up, and may accept no connection until it has: wait'];
  const { problems } = upgradeOrder([member(1n, { warnings }), member(2n, undefined), member(3n, {})]);
  assert.deepEqual(problems, ['n2 does not answer', warnings[1]]);
});

test('a broken link blocks the upgrade only if the members that remain would need it for a majority', () => {
  const three = [member(1n, {}), member(2n, { unreachablePeers: ['n3'] }), member(3n, {})];
  const link = 'member n2 cannot reach n3: check that both ends are running, and the network between their peer ports';
  assert.deepEqual(upgradeOrder(three).problems, ['the others cannot form a majority without n1', link]);
  const learner = { ...member(4n, {}), isLearner: true };
  assert.equal(upgradeOrder([...three, learner]).problems.length, 2);
  const { problems, warnings } = upgradeOrder([...three, member(4n, {}), member(5n, {})]);
  assert.deepEqual([problems, warnings], [[], [link]]);
  // Two pairs that only n1 connects.
  const pairs = [2n, 3n].map((id) => member(id, { unreachablePeers: ['n4', 'n5'] }));
  assert.match(upgradeOrder([member(1n, {}), ...pairs, member(4n, {}), member(5n, {})]).problems[0] ?? '', /majority without n1$/);
});

test('links between members that do not report them are named as unchecked', () => {
  const [old2, old3] = [member(2n, { featureLevel: 0 }), member(3n, { featureLevel: 0 })];
  const { problems, warnings } = upgradeOrder([member(1n, {}), old2, old3]);
  assert.deepEqual(
    [problems, warnings],
    [[], ['the links between n2 and n3 were not checked, because their version does not report them']],
  );
  assert.deepEqual(upgradeOrder([member(1n, {}), member(2n, {}), old3]).warnings, []);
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
