// Tests members that start at addresses other than their registered peer URLs. They must find each other where
// possible, and report the remedy.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hexId, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { parseEndpointUrls } from '../../common/config/config.ts';
import type { RunningServer } from '../../running-server.ts';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';

const NAMES = ['n1', 'n2', 'n3'];
const urlOf = (name: string, port: number): string => `http://${name}:${port}`;
const clusterAt = (port: number): string => NAMES.map((name) => `${name}=${urlOf(name, port)}`).join();

/** `cluster` returns the `--initial-cluster` value for each member. */
async function startAll(members: Members, port: number, cluster: (name: string) => string): Promise<RunningServer[]> {
  return await members.waitFor(Promise.all(NAMES.map((name) => members.start(name, urlOf(name, port), cluster(name)))));
}

/** Returns a stopped three-member cluster that has run on port 1. */
async function stoppedCluster(seed: number): Promise<Members> {
  const members = new Members(seed);
  const servers = await startAll(members, 1, () => clusterAt(1));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await put(members, 'before');
  await members.stop(...servers);
  members.warnings.length = 0;
  return members;
}

async function put(members: Members, key: string): Promise<void> {
  const channel = members.channel('n1');
  await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key) })));
  channel.close();
}

async function problems(members: Members, name: string): Promise<readonly string[]> {
  const channel = members.channel(name);
  const { errors } = await members.waitFor(channel.unary(pb.Maintenance.methods.status, {}));
  channel.close();
  return errors;
}

slowTest('a cluster restarted on other ports follows --initial-cluster and reports how to update its peer URLs', async () => {
  const members = await stoppedCluster(1);
  const servers = await startAll(members, 2, () => clusterAt(2));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await put(members, 'after');
  await members.time.advance(10_000);
  const ids = servers.map(({ memberId }) => hexId(memberId));
  const lines = ids.map((id, i) => {
    const [subject, oldUrl, newUrl] = [i === 0 ? 'this member' : `member ${NAMES[i]}`, urlOf(`n${i + 1}`, 1), urlOf(`n${i + 1}`, 2)];
    return `${subject} is at ${newUrl}, but is registered at ${oldUrl}: start it there, or run "distrokv member update ${id} --peer-urls=${newUrl}"`;
  });
  assert.deepEqual(await problems(members, 'n1'), lines);
  const logged = (): string[] => members.warnings.filter((line) => line.includes('this member is at'));
  assert.equal(logged().length, 3);
  assert.ok(logged().includes(`n1: ${lines[0]}`));
  await members.time.advance(60_000);
  assert.equal(logged().length, 6, 'the warning is logged once a minute');
  const channel = members.channel('n1');
  for (const [i, { memberId }] of servers.entries()) {
    const request = pb.MemberUpdateRequest.create({ id: memberId, peerURLs: [urlOf(`n${i + 1}`, 2)] });
    await members.waitFor(channel.unary(pb.Cluster.methods.memberUpdate, request));
  }
  channel.close();
  assert.deepEqual(await problems(members, 'n1'), []);
  await members.stop(...servers);
});

test('members at their registered addresses find each other although all their --initial-* flags are outdated', async () => {
  const members = await stoppedCluster(9);
  const start = (name: string): Promise<RunningServer> =>
    members.start(name, urlOf(name, 2), clusterAt(2), { listenPeerUrls: parseEndpointUrls(urlOf(name, 1), 'a peer URL') });
  const servers = await members.waitFor(Promise.all(NAMES.map(start)));
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await put(members, 'after');
  await members.stop(...servers);
});

test('an isolated member reports its own address and the addresses that it dials', async () => {
  const members = await stoppedCluster(2);
  const servers = await startAll(members, 2, (name) => `${name}=${urlOf(name, 2)}`);
  await members.time.advance(20_000);
  const line =
    'n1: no peer is reachable: this member is at http://n1:2 and is dialing n2 at http://n2:1, n3 at http://n3:1; ' +
    'if all members have moved, start each with an --initial-cluster that lists their new addresses';
  assert.deepEqual(
    members.warnings.filter((each) => each.startsWith('n1: no peer')),
    [line],
  );
  assert.ok((await problems(members, 'n1')).includes(line.slice(4)));
  await members.stop(...servers);
});

test('a joining member reports that it listens at a different address than its peers dial', async () => {
  const members = new Members(3);
  const first = await members.waitFor(members.start('n1', urlOf('n1', 1), `n1=${urlOf('n1', 1)}`));
  await members.waitFor(first.ready);
  const channel = members.channel('n1');
  await members.waitFor(
    channel.unary(pb.Cluster.methods.memberAdd, pb.MemberAddRequest.create({ peerURLs: [urlOf('n2', 1)], isLearner: true })),
  );
  channel.close();
  const cluster = `n1=${urlOf('n1', 1)},n2=${urlOf('n2', 1)}`;
  const advertised = parseEndpointUrls(urlOf('n2', 1), 'peer');
  const joins = { initialClusterState: 'existing', initialAdvertisePeerUrls: advertised } as const;
  const lost = await members.waitFor(members.start('n2', urlOf('n2', 2), cluster, joins));
  await members.time.advance(20_000);
  const line = 'n2: no peer has connected to this member: peers dial it at http://n2:1, and it listens at http://n2:2 (--listen-peer-urls)';
  assert.deepEqual(
    members.warnings.filter((each) => each.startsWith('n2: ') && !each.includes('cannot reach the leader')),
    [line],
  );
  await members.stop(lost);
  const found = await members.waitFor(members.start('n2', urlOf('n2', 1), cluster, joins));
  await members.waitFor(found.ready);
  await members.time.advance(20_000);
  assert.equal(members.warnings.filter((each) => each.startsWith('n2: ') && !each.includes('cannot reach the leader')).length, 1);
  await members.stop(found, first);
});

test('a member whose peer URLs were updated while it was down logs no warning at the new address', async () => {
  const members = await stoppedCluster(4);
  const [one, two] = await members.waitFor(Promise.all(['n1', 'n2'].map((name) => members.start(name, urlOf(name, 1), clusterAt(1)))));
  assert.ok(one !== undefined && two !== undefined);
  await members.waitFor(one.ready);
  const channel = members.channel('n1');
  const { members: listed } = await members.waitFor(channel.unary(pb.Cluster.methods.memberList, pb.MemberListRequest.create({})));
  const id = listed.find(({ name }) => name === 'n3')?.id ?? 0n;
  await members.waitFor(channel.unary(pb.Cluster.methods.memberUpdate, pb.MemberUpdateRequest.create({ id, peerURLs: [urlOf('n3', 2)] })));
  channel.close();
  const three = await members.waitFor(members.start('n3', urlOf('n3', 2), clusterAt(1)));
  await members.waitFor(three.ready);
  await members.time.advance(10_000);
  assert.deepEqual(
    members.warnings.filter((line) => line.includes(' is at ')),
    [],
  );
  await members.stop(one, two, three);
});
