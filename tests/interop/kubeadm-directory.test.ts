// Checks how the `etcd` command of the image for kubeadm guards its data directory against etcd and against kubeadm's
// rollback. The benchmark `kubeadm` runs kubeadm itself.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { type TestContext, test } from 'node:test';
import { LONG_TIMEOUTS, READY, distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const skip = process.platform !== 'linux' && 'the command runs in Linux containers';

/** Returns a node with an empty data directory, as kubeadm creates it. */
async function createNode(t: TestContext) {
  const [directory, [client, peer]] = [temporaryDirectory(), await freePorts(2)];
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  const data = `${directory}/data`;
  fs.mkdirSync(data, { mode: 0o700 });
  fs.symlinkSync(distrokv, `${directory}/distrokv`);
  fs.symlinkSync(process.execPath, `${directory}/node`);
  const env = { ...process.env, ...LONG_TIMEOUTS, PATH: `${directory}:${process.env['PATH']}` };
  const [clientUrl, peerUrl] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  const flags = `--name=node --listen-client-urls=${clientUrl} --advertise-client-urls=${clientUrl} --listen-peer-urls=${peerUrl}
    --initial-advertise-peer-urls=${peerUrl} --initial-cluster=node=${peerUrl}`.split(/\s+/);
  flags.push(`--data-dir=${data}`);

  async function whileServing(action: () => unknown): Promise<void> {
    const member = spawn(`${repository}/deploy/container/kubeadm/etcd`, flags, { env });
    const exited = once(member, 'exit');
    let log = '';
    for (const stream of [member.stdout, member.stderr]) stream.on('data', (text) => (log += text));
    try {
      await waitUntil('the member serves', () => log.includes(READY) || (member.exitCode !== null && assert.fail(log)));
      assert.doesNotMatch(log, /DISTROKV_LOCK_SOCKET/);
      await action();
    } finally {
      member.kill('SIGTERM');
      await exited;
    }
  }
  const hasSocket = (): boolean => fs.readdirSync(data, { recursive: true, withFileTypes: true }).some((entry) => entry.isSocket());
  return { data, flags, whileServing, hasSocket };
}

test('etcd refuses the directory of a member that the image has started', { skip }, async (t) => {
  const { data, flags, whileServing } = await createNode(t);
  await whileServing(() => {});
  const before = fs.readdirSync(data);
  for (const program of ['etcd3.5', 'etcd3.6', 'etcd'] as const)
    await t.test(program, { skip: unless(program) }, () => {
      const { status, stderr } = spawnSync(program, flags, { encoding: 'utf8', timeout: HANG_MS });
      assert.ok(status === 1 || status === 2, stderr);
      assert.match(stderr, /proxy/);
      assert.deepEqual(fs.readdirSync(data), before);
    });
});

test('with a config file, which may name another directory, kubeadm cannot copy the directory', { skip }, async (t) => {
  const { data, flags, whileServing, hasSocket } = await createNode(t);
  fs.writeFileSync(`${data}.yaml`, flags.map((flag) => flag.slice(2).replace('=', ': ')).join('\n'));
  flags.splice(0, Infinity, `--data-dir=${data}.unused`, `--config-file=${data}.yaml`);
  await whileServing(() => assert.deepEqual([hasSocket(), fs.existsSync(`${data}.unused`)], [true, false]));
});

test('a start that fails leaves `proxy` beside a name by which earlier releases know the directory', { skip }, async (t) => {
  const { data, flags, whileServing } = await createNode(t);
  fs.mkdirSync(`${data}/lost+found`);
  flags.push('--no-such-flag');
  await assert.rejects(whileServing(() => {}));
  assert.deepEqual(fs.readdirSync(data).sort(), ['LOCK', 'lost+found', 'proxy']);
});

test('a directory with other files is still refused', { skip }, async (t) => {
  const { data, whileServing } = await createNode(t);
  fs.mkdirSync(`${data}/etcd/member/wal`, { recursive: true });
  await assert.rejects(
    whileServing(() => {}),
    /is not empty and is not a DistroKV data directory/,
  );
});

test('kubeadm can copy the directory only if it would refuse to put the copy back', { skip }, async (t) => {
  const { data, whileServing, hasSocket } = await createNode(t);
  const member = `${data}/member`;
  fs.writeFileSync(member, '');
  await whileServing(async () => {
    assert.deepEqual([fs.existsSync(member), hasSocket()], [false, false]);
    fs.writeFileSync(member, '');
    await waitUntil('the file is removed again', () => !fs.existsSync(member));
  });

  fs.writeFileSync(member, 'a note');
  await whileServing(() => assert.ok(hasSocket()));
  assert.equal(fs.readFileSync(member, 'utf8'), 'a note');

  fs.rmSync(member);
  fs.mkdirSync(`${member}/wal`, { recursive: true });
  await whileServing(() => assert.ok(hasSocket()));
});
