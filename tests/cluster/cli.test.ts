// Tests the CLI commands that involve several members or clusters, by running them as processes against real members.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { createNodeEnv } from '@distrokv/env';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Distrokv, STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { waitUntil } from '../support/wait.ts';

interface CommandResult {
  readonly code: number | null;
  readonly out: string;
}

async function distrokv(endpoints: readonly string[], ...args: string[]): Promise<CommandResult> {
  const program = new Distrokv([...args, `--endpoints=${endpoints.join()}`, '--command-timeout=60s']);
  const { code } = await program.exited;
  return { code, out: program.output };
}

/** Returns the ID of the leader or of a follower, according to `endpoint status`. */
async function findMemberId(endpoint: string, isLeader: boolean): Promise<string> {
  const { out } = await distrokv([endpoint], 'endpoint', 'status', '--cluster', '-w', 'simple');
  const rows = out.split('\n').map((line) => line.split(', '));
  return rows.find(([, , , , leaderColumn]) => leaderColumn === String(isLeader))?.[1] ?? assert.fail(out);
}

test('--cluster queries every member, and move-leader transfers leadership', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  const [first = ''] = cluster.endpoints;
  for (const command of ['endpoint health', 'endpoint hashkv', 'defrag']) {
    const { code, out } = await distrokv([first], ...command.split(' '), '--cluster');
    assert.equal(code, 0, out);
    for (const endpoint of cluster.endpoints) assert.ok(out.includes(`http://${endpoint}`), `${command}: ${endpoint} in ${out}`);
  }
  const [before, next] = [await findMemberId(first, true), await findMemberId(first, false)];
  const moved = await distrokv(cluster.endpoints, 'move-leader', next);
  assert.deepEqual(moved, { code: 0, out: `Leadership transferred from ${before} to ${next}\n` });
  assert.equal(await findMemberId(first, true), next);
  const refused = await distrokv(cluster.endpoints, 'move-leader', '1');
  assert.deepEqual(refused, { code: 1, out: 'Error: etcdserver: bad leader transferee\n' });
});

test('diagnostic commands work without a quorum, and their password gives no access to keys', async (t) => {
  await using cluster = await TestCluster.start(2, ['--bcrypt-cost=4']);
  const [survivor = ''] = cluster.endpoints;
  const channel = createChannel(survivor, { env: createNodeEnv() });
  t.after(() => channel.close());
  const [name, password] = ['root', 'p&ss wörd'];
  const { userAdd, userGrantRole, authEnable, authStatus } = pb.Auth.methods;
  await channel.unary(userAdd, pb.AuthUserAddRequest.create({ name, password }));
  await channel.unary(userGrantRole, { user: name, role: 'root' });
  await channel.unary(pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, memberID: 7n, alarm: pb.AlarmType.NOSPACE });
  await channel.unary(authEnable, {});
  const withPassword = { metadata: { login: new URLSearchParams({ name, password }).toString() } };
  await cluster.kill(1);
  await waitUntil('the survivor has no leader', async () =>
    (await channel.unary(authStatus, {}).then(() => '', String)).includes('no leader'),
  );

  const check = async (command: string, expectedCode: number, expected: RegExp, secret = password): Promise<void> => {
    const { code, out } = await distrokv([survivor], ...command.split(' '), `--user=${name}:${secret}`);
    assert.match(out, expected);
    assert.equal(code, expectedCode, out);
  };
  await check('status --cluster -w json', 1, /"errors":\["etcdserver: no leader"/);
  await check('status --storage', 0, /, \d+, \d+, \d+/);
  await check('endpoint hashkv', 0, /, \d+/);
  await check('member list', 0, /Warning: no quorum responded/);
  await check('member list --consistency l', 1, /no leader/);
  await check('alarm list', 0, /memberID:7 alarm:NOSPACE/);
  await check('upgrade check', 1, /does not answer/);
  await check('status', 1, /authentication failed/, 'wrong');

  await channel.unary(pb.Maintenance.methods.status, {}, withPassword);
  const range = pb.RangeRequest.create({ key: Uint8Array.of(1), serializable: true });
  await assert.rejects(channel.unary(pb.KV.methods.range, range, withPassword), /user name is empty/);
  await assert.rejects(channel.unary(pb.Maintenance.methods.status, {}), /user name is empty/);
});

test('make-mirror resumes after an outage of either cluster', async () => {
  await using source = await TestCluster.start(1);
  await using target = await TestCluster.start(1);
  await using from = createClient({ endpoints: source.endpoints, requestTimeoutMs: 60_000 });
  await using to = createClient({ endpoints: target.endpoints, requestTimeoutMs: 60_000 });
  const waitForKey = (key: string): Promise<unknown> => waitUntil(`${key} is mirrored`, async () => (await to.get(key)).count > 0);
  await from.put('a', '1');
  const mirror = new Distrokv(['make-mirror', ...target.endpoints, `--endpoints=${source.endpoints.join()}`]);
  try {
    await waitForKey('a');
    await target.kill(0);
    await from.put('b', '2');
    await mirror.waitForOutput('Waiting: ');
    await target.startAll();
    await waitForKey('b');
    await source.kill(0);
    await source.startAll();
    await from.delete('a');
    await from.put('c', '3');
    await waitForKey('c');
    assert.equal((await to.get('a')).count, 0);
  } finally {
    assert.equal((await mirror.kill('SIGTERM')).code, 0, mirror.output);
  }
});
