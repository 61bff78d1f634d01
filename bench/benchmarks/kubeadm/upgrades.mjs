// The steps of a control plane's life that change the members' image. kubeadm 1.34 needs every member to be healthy, and
// its rollback misses the data. The newest needs only a majority, and its rollback would overwrite the data.
import assert from 'node:assert/strict';
import { waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { TAGS, imageOf, manual } from './cluster.mjs';

/** @import { Cluster, Job, Node } from './cluster.mjs' */

/** kubeadm checks a failed member ten times, and each check would otherwise take two minutes. */
const SHORT_TIMEOUTS = 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: UpgradeConfiguration\ntimeouts: { etcdAPICall: 5s }\n';
const [STORE_CONFIGURATION, UPGRADE] = manual('Upgrade the members');
const [SET_IMAGE] = manual('Change the image by hand');

/** @param {Job} job */
const isNewest = (job) => job.kubeadm !== undefined;

/** @type {(cluster: Cluster, tag: string) => Promise<void>} */
async function chooseImage(cluster, tag) {
  await cluster.setImage(tag);
  await cluster.machine.sh(STORE_CONFIGURATION);
}

/** @type {(node: Node, tag: string) => Promise<unknown>} */
const setImageByHand = (node, tag) => node.machine.sh(SET_IMAGE.replace(imageOf(TAGS.latest), imageOf(tag)));

/** @type {(cluster: Cluster, node: Node, tag: string) => Promise<void>} */
async function waitForImage(cluster, node, tag) {
  await waitFor(`${node.machine.name} to run ${tag}`, () => node.member.image === imageOf(tag), PATIENCE);
  await cluster.ready([node]);
}

/**
 * Runs the manual's command where it meets a member that does not respond, and resolves with its output and its end.
 *
 * @param {Node} node
 */
async function upgradeImpatiently({ machine }) {
  await machine.write('/etc/timeouts.yaml', SHORT_TIMEOUTS);
  const kubeadm = machine.start('upgrade', ['bash', '-c', `${UPGRADE.trim()} --config /etc/timeouts.yaml`]);
  const end = await kubeadm.exited;
  return `${kubeadm.output()}\nkubeadm ${end}`;
}

/** @param {Node} node */
async function stopCleanly({ machine, member }) {
  await member.hold();
  assert.equal(await machine.sh('ls -A /var/lib/etcd/LOCK'), '');
}

/** Waits until kubeadm has copied the data of a stopped member, and has replaced its manifest. @type {(node: Node, tag: string) => Promise<unknown>} */
const waitForManifest = ({ machine, member }, tag) =>
  waitFor(`the manifest of ${tag} on ${machine.name}`, () => member.wantedImage === imageOf(tag), PATIENCE);

/** @type {(job: Job, node: Node, tag: string) => Promise<void>} */
async function upgradeStopped(job, node, tag) {
  await stopCleanly(node);
  const output = upgradeImpatiently(node);
  if (isNewest(job)) await waitForManifest(node, tag);
  else assert.match(await output, /etcd cluster is not healthy/);
  node.member.resume();
  if (isNewest(job)) assert.match(await output, /kubeadm exited with code 0/);
  else await node.machine.sh(UPGRADE);
}

/** Starts a second container of each image on the directory of a running member. @param {Node} node */
async function assertSoleOwner({ machine, member }) {
  const { pid } = member.process ?? {};
  const flags = '--data-dir=/var/lib/etcd --listen-client-urls=http://127.0.0.1:3379 --listen-peer-urls=http://127.0.0.1:3380';
  for (const tag of [TAGS.previous, TAGS.latest]) {
    const second = machine.sh(`PATH=/mnt/images/${tag}:$PATH unshare --pid --fork --kill-child --mount-proc etcd ${flags}`);
    await assert.rejects(second, /LOCK is locked by process/);
  }
  assert.equal(member.process?.pid, pid, 'the member has restarted');
}

/** @param {Node} node */
const assertGuarded = ({ machine }) => machine.sh('cd /var/lib/etcd; test -f proxy; test ! -e member');

/** The last node's member was stopped cleanly. @type {(cluster: Cluster, job: Job) => Promise<void>} */
export async function leavePrevious(cluster, job) {
  const [, second, third] = cluster.nodes;
  await chooseImage(cluster, TAGS.latest);
  for (const node of cluster.nodes) {
    if (node === third) await upgradeStopped(job, node, TAGS.latest);
    else await node.machine.sh(UPGRADE);
    await waitForImage(cluster, node, TAGS.latest);
    await assertGuarded(node);
  }
  await assertSoleOwner(second);

  // The previous release finds the lock of a killed member.
  await second.member.hold('SIGKILL');
  await second.machine.sh('test -f /var/lib/etcd/LOCK/.gitignore');
  await setImageByHand(second, TAGS.previous);
  second.member.resume();
  await waitForImage(cluster, second, TAGS.previous);
  await assertSoleOwner(second);
  await setImageByHand(second, TAGS.latest);
  await waitForImage(cluster, second, TAGS.latest);
}

/** The last node's member was stopped cleanly. @type {(cluster: Cluster, job: Job) => Promise<void>} */
export async function upgrade(cluster, job) {
  await chooseImage(cluster, TAGS.next);
  for (const node of cluster.nodes) {
    await (node === cluster.nodes[2] ? upgradeStopped(job, node, TAGS.next) : node.machine.sh(UPGRADE));
    await waitForImage(cluster, node, TAGS.next);
    await assertGuarded(node);
  }
}

/** @type {(cluster: Cluster, job: Job) => Promise<void>} */
export async function failUpgrade(cluster, job) {
  const [, second, third] = cluster.nodes;
  const [, tag] = mustMatch(/:([^:]+)$/, second.member.image);
  await second.machine.sh(`cd /var/lib/etcd; true >member; timeout 60 sh -c 'while test -e member; do sleep 0.2; done'`);
  await chooseImage(cluster, TAGS.broken);
  if (isNewest(job)) await failOnMajority(cluster, second, third, tag);
  else {
    assert.match(await upgradeImpatiently(second), /Etcd data rollback successful[^]*Etcd was rolled back and is now available/);
    // The manual says where this kubeadm puts the copy.
    await second.machine.sh('test -f /var/lib/etcd/kubeadm-backup-etcd-*/etcd/VERSION');
    await waitForImage(cluster, second, tag);
  }
  await chooseImage(cluster, tag);
  await assertGuarded(second);
  await assertSoleOwner(second);
}

/**
 * The newest kubeadm rolls back only if most members fail its check, so two nodes get the broken image at once.
 *
 * @type {(cluster: Cluster, running: Node, stopped: Node, tag: string) => Promise<void>}
 */
async function failOnMajority(cluster, running, stopped, tag) {
  await stopCleanly(stopped);
  const outputs = [upgradeImpatiently(stopped)];
  await waitForManifest(stopped, TAGS.broken);
  outputs.push(upgradeImpatiently(running));
  await waitForImage(cluster, running, TAGS.broken);
  stopped.member.resume();
  for (const output of await Promise.all(outputs)) assert.match(output, /will not roll back the etcd data dir, no member dir/);
  for (const node of [running, stopped]) {
    assert.equal(node.member.image, imageOf(TAGS.broken));
    await setImageByHand(node, tag);
    await waitForImage(cluster, node, tag);
  }
}
