// Checks what can be checked of the image for kubeadm without a container engine: its stage, and its two commands.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { test } from 'node:test';
import { createAuthority } from '../support/certificates.ts';
import { LONG_TIMEOUTS, READY, distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { blocksOf } from '../support/manual.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const [build = ''] = blocksOf('operations/control-plane', 'Start a cluster');
const [runbook = ''] = blocksOf('operations/control-plane', 'The image for kubeadm');
const stages = fs.readFileSync(`${repository}/deploy/container/Containerfile`, 'utf8').split(/^(?=FROM )/m);
const stageNamed = (name: string | undefined) => stages.find((each) => each.split('\n')[0]?.endsWith(` AS ${name}`));

/** Returns the instructions of a stage, after those of the stages that it is built on. */
const instructionsOf = (stage: string | undefined): string =>
  stage === undefined ? '' : instructionsOf(stageNamed(stage.split(/\s/)[1])) + stage;

test("the manual's target runs as root without settings of its own, and the default image stays user 1000", () => {
  const kubeadm = instructionsOf(stageNamed(/--target (\S+)/.exec(build)?.[1]));
  assert.match(kubeadm, /^COPY deploy\/container\/kubeadm\/ \/usr\/local\/bin\/$/m);
  assert.doesNotMatch(kubeadm, /^(USER|ENV|VOLUME) /m);
  const byDefault = instructionsOf(stages.at(-1));
  assert.match(byDefault, /^USER 1000:1000$[^]*^ENTRYPOINT \["distrokv"\]\nCMD \["server"\]$/m);
  assert.doesNotMatch(byDefault, /^COPY .*kubeadm/m);
});

const skip = process.platform !== 'linux' && 'the commands run in Linux containers';

test("`etcd` starts a member that serves the manual's runbook, stops on SIGTERM, and restarts beside the snapshot", { skip }, async (t) => {
  const [directory, authority, [client, peer]] = [temporaryDirectory(), await createAuthority('etcd-ca'), await freePorts(2)];
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  const { cert, key } = await authority.issue('node');
  for (const [name, pem] of Object.entries({ 'ca.crt': authority.cert, 'server.crt': cert, 'server.key': key }))
    fs.writeFileSync(`${directory}/${name}`, pem);
  fs.symlinkSync(distrokv, `${directory}/distrokv`);
  fs.symlinkSync(process.execPath, `${directory}/node`);
  const PATH = `${repository}/deploy/container/kubeadm:${directory}:${process.env['PATH']}`;
  // Many runbooks still set ETCDCTL_API.
  const options = { cwd: directory, env: { ...process.env, ...LONG_TIMEOUTS, PATH, NODE: 'node', ETCDCTL_API: '3' } };
  const flags = `--name=node --data-dir=data --listen-peer-urls=http://127.0.0.1:${peer} --listen-client-urls=https://127.0.0.1:${client}
    --client-cert-auth=true --trusted-ca-file=ca.crt --cert-file=server.crt --key-file=server.key`;

  async function whileServing(action: () => void): Promise<void> {
    const member = spawn('etcd', flags.split(/\s+/), options);
    t.after(() => member.kill('SIGKILL'));
    const exited = once(member, 'exit');
    let log = '';
    for (const stream of [member.stdout, member.stderr]) stream.on('data', (text) => (log += text));
    await waitUntil('the member serves', () => log.includes(READY) || (member.exitCode !== null && assert.fail(log)));
    action();
    member.kill('SIGTERM');
    assert.deepEqual(await exited, [0, null]);
  }

  const local = runbook
    .replace(/kubectl .* -- /, 'command ')
    .replace('/etc/kubernetes/pki/etcd', '.')
    .replace('/var/lib/etcd', 'data')
    .replace(':2379', `:${client}`);
  const run = (more: string) =>
    execFileSync('bash', ['-ec', `exec 2>&1\n${local}${more}`], { ...options, encoding: 'utf8', timeout: HANG_MS });
  await whileServing(() => assert.match(run('etcdctl put "a key" "a value"'), /started, node,[^]* is healthy[^]*Snapshot saved/));
  await whileServing(() => assert.match(run('etcdctl get "a key"'), /^a key\na value\n$/m));
});
