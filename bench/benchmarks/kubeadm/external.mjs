// The procedures of a control plane that has DistroKV as its external etcd.
import assert from 'node:assert/strict';
import { CREATE_NEW_DIRECTORY, RESTORE_FIRST, START_RESTORED } from '../../../tests/dist/support/hand-started.js';
import { blocksOf } from '../../../tests/dist/support/manual.js';
import { sleep, waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { configure, manualConfig, runPhases, startControlPlane } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { KUBE_PROXY, Workload } from '../control-plane/workload.mjs';
import { createMachines, createNetwork, install } from './machines.mjs';
import { BACKUPS, Members } from './members.mjs';
import { verifier } from './verify.mjs';

/** @import { ControlPlane } from '../control-plane/kubeadm.mjs' */

/** `restore --at` includes every write that is this much older than its time. */
const RESTORE_MARGIN_MS = 3000;

/** @param {import('./machines.mjs').Job} job */
export async function* run(job) {
  const { previous, latest } = job.packages;
  createNetwork();
  const members = new Members(await createMachines(job, { prefix: 'n', subnet: '10.0.0', tarball: previous }));
  await members.bootstrap();
  const [machine] = members.machines;
  await configure(machine, job, manualConfig('kubeadm'));
  await checkExternalEtcd(machine);
  const plane = await startControlPlane(machine);
  const workload = await Workload.start(plane, job);
  const verify = verifier(plane, workload);

  yield await verify('Upgrade from the previous release', { isLive: true }, () => upgrade(members, latest));
  await checkExternalEtcd(machine);
  yield await verify('Restore to a point in time', { isLive: false }, () => restore(members, plane));

  const second = new Members(await createMachines(job, { prefix: 'events', subnet: '10.0.1', tarball: latest }));
  await second.bootstrap();
  let oldEvents;
  const split = await verify('Move events to a second cluster', { isLive: false }, async () => {
    await configure(machine, job, manualConfig('kubeadm') + manualConfig('Outgrowing one cluster'));
    await runPhases(machine, 'control-plane apiserver');
    await plane.restart([plane.apiServer]);
    oldEvents = await countKeys(members, '/registry/events/');
  });
  assert.equal(await countKeys(members, '/registry/events/'), oldEvents, 'the first cluster still receives events');
  assert.ok((await countKeys(second, '/registry/events/')) > 0, 'the second cluster receives no events');
  assert.equal(await countKeys(second, '/registry/pods/'), 0, 'the second cluster receives pods');
  yield split;

  yield await verify('Enable authentication', { isLive: true }, () =>
    members.client(`distrokv user add root --no-password
      distrokv user grant-role root root
      ${blocksOf('operations/external-control-plane', 'Set the members up')[0]}
      distrokv auth enable`),
  );
}

/** @type {(members: Members, prefix: string) => Promise<number>} */
const countKeys = async (members, prefix) =>
  JSON.parse(await members.client(`distrokv get ${prefix} --prefix --limit 1 -w json`)).count ?? 0;

/**
 * The checks for a kubelet and a container runtime cannot pass here, so all become warnings. A dry run pulls no images.
 *
 * @param {import('../control-plane/machine.mjs').Machine} machine
 */
async function checkExternalEtcd(machine) {
  const output = await runPhases(machine, 'preflight --dry-run --ignore-preflight-errors=all -v=1');
  assert.match(output, /validating the external etcd version/);
  assert.doesNotMatch(output, /WARNING ExternalEtcd/);
}

/** @type {(members: Members, tarball: string) => Promise<void>} */
async function upgrade(members, tarball) {
  await members.client(blocksOf(BACKUPS, 'Save a snapshot')[0]);
  const check = () => waitFor('"upgrade check" to pass', () => members.client('distrokv upgrade check').catch(() => false), PATIENCE);
  const order = mustMatch(/Upgrade order: [^.]*/, await check())[0].match(/\d/g) ?? [];
  assert.equal(order.length, members.machines.length);
  for (const i of order.map((digit) => Number(digit) - 1)) {
    await members.stop(i);
    await install(members.machines[i], tarball, /^npm /);
    await members.start(i);
    await check();
  }
}

/** Undoes the deletion of a DaemonSet and the creation of a namespace. @type {(members: Members, plane: ControlPlane) => Promise<void>} */
async function restore(members, plane) {
  await sleep(RESTORE_MARGIN_MS);
  const time = new Date().toISOString();
  await plane.api.call('DELETE', KUBE_PROXY);
  const { metadata } = await plane.api.call('POST', '/api/v1/namespaces', { metadata: { name: 'mistake' } });
  const isBackedUp = () => members.sh('distrokv backup get /backups /registry/namespaces/mistake').catch(() => false);
  await waitFor('the mistake to be in the backup', isBackedUp, { ...PATIENCE, intervalMs: 2000 });

  await plane.machine.sh('mv /etc/kubernetes/manifests{,.stopped}');
  for (const pod of plane.components.toReversed()) await pod.process.stop();
  await Promise.all(members.machines.map((_, i) => members.stop(i)));
  for (const machine of members.machines) await machine.sh(CREATE_NEW_DIRECTORY);
  await members.sh(`${RESTORE_FIRST} --at ${time}`);
  await members.startAll(START_RESTORED);
  await plane.machine.sh('mv /etc/kubernetes/manifests{.stopped,}');
  await plane.restart();
  const list = await plane.api.retry('GET', '/api/v1/namespaces');
  assert.ok(list.metadata.resourceVersion - metadata.resourceVersion > 1e9, 'the revision did not rise');
}
