// The life of a control plane whose kubeadm runs DistroKV in place of etcd, by the manual's page on control planes.
import assert from 'node:assert/strict';
import { waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { PKI } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { KUBE_PROXY } from '../control-plane/workload.mjs';
import { Cluster, TAGS, manual, withVariables } from './cluster.mjs';
import { install } from './machines.mjs';
import { JOIN, stepRunner } from './steps.mjs';
import { failUpgrade, leavePrevious, upgrade } from './upgrades.mjs';

/** @import { Job, Node } from './cluster.mjs' */

const MANIFEST = '/etc/kubernetes/manifests/etcd.yaml';

/** @type {Record<string, import('./steps.mjs').Step>} */
export const STEPS = {
  previous: { title: 'Upgrade from the previous release, and start its image again', run: leavePrevious },
  upgrade: { title: 'Upgrade with kubeadm', run: upgrade },
  rollback: { title: 'Roll a failed upgrade back', run: failUpgrade },
  'stale-copy': { title: 'Put an older copy of the data back, reset and join', run: putCopyBack },
  certificates: { title: 'Renew the certificates', run: renewCertificates },
  reset: { title: 'Reset the first node, and join it again', run: (cluster) => replace(cluster, cluster.nodes[0]) },
  restore: { title: 'Restore a snapshot', run: restore, isOffline: true },
};

/** @param {Job} job */
export async function* run(job) {
  const cluster = await Cluster.init(job, job.steps.includes('previous') ? TAGS.previous : TAGS.latest);
  const runStep = await stepRunner(cluster, job);
  yield await runStep(JOIN);
  for (const [name, step] of Object.entries(STEPS)) if (job.steps.includes(name)) yield await runStep(step);
}

/** Does by hand what a rollback means to do: copies the running member's data, restarts the member, and puts the copy in place. @param {Cluster} cluster */
async function putCopyBack(cluster) {
  const node = cluster.nodes[2];
  /** @param {string} script */
  const whileStopped = (script) =>
    node.machine.sh(`mv ${MANIFEST} /etc/kubernetes/
      while crictl ps -q --name '^etcd$' | grep -q .; do sleep 0.2; done
      ${script}
      mv /etc/kubernetes/etcd.yaml ${MANIFEST}`);
  await node.machine.sh('cp -r /var/lib/etcd /var/tmp/copy');
  await whileStopped('');
  await cluster.ready([node]);
  await whileStopped('rm -r /var/lib/etcd/*; cp -r /var/tmp/copy/* /var/lib/etcd');
  // Restarts must not wear the peers' objection down.
  for (let attempt = 0; attempt < 3; attempt++) {
    const { exits } = node.member;
    await waitFor('the stale member to exit', () => node.member.exits > exits, PATIENCE);
    assert.match(node.member.process?.output() ?? '', /this member has a stale data directory/);
  }
  await replace(cluster, node);
}

/** @type {(cluster: Cluster, node: Node) => Promise<void>} */
async function replace(cluster, node) {
  await node.machine.sh(manual('Remove or replace a node')[0]);
  await waitFor('the pods to end', () => node.components.every(({ manifest }) => manifest === ''), PATIENCE);
  assert.equal(await node.machine.sh('ls -A /var/lib/etcd'), '');
  await cluster.api.retry('DELETE', `/api/v1/nodes/${node.machine.name}`);
  await cluster.join(node);
}

/** @param {Cluster} cluster */
async function renewCertificates(cluster) {
  for (const node of cluster.nodes) {
    const { machine, member, apiServer } = node;
    /** @param {string} name */
    const serialOf = (name) => machine.sh(`openssl x509 -noout -serial -in ${PKI}/etcd/${name}.crt`);
    const [before, pid] = [await serialOf('server'), member.process?.pid];
    await machine.sh(manual('Renew the certificates')[0]);
    assert.notEqual(await serialOf('server'), before);
    for (const [name, port] of Object.entries({ server: 2379, peer: 2380 })) {
      const served = () => machine.sh(`openssl s_client -connect ${machine.address}:${port} | openssl x509 -noout -serial`);
      const serial = await serialOf(name);
      await waitFor(`the new ${name} certificate`, async () => (await served()) === serial, { ...PATIENCE, intervalMs: 1000 });
    }
    assert.equal(member.process?.pid, pid, 'the member has restarted');
    await apiServer.process?.stop('SIGKILL');
    await cluster.ready([node]);
  }
}

/** Undoes the deletion of a DaemonSet and the creation of a namespace. @type {(cluster: Cluster, job: Job) => Promise<void>} */
async function restore(cluster, job) {
  const [, save, stop, restoreData, start] = manual('Restore a snapshot');
  await Promise.all(cluster.nodes.map(({ machine }) => install(machine, job.packages.latest)));
  await cluster.machine.sh(withVariables(cluster.nodes[0], save));
  await cluster.api.retry('DELETE', KUBE_PROXY);
  await cluster.api.retry('POST', '/api/v1/namespaces', { metadata: { name: 'mistake' } });
  await cluster.onEach(stop);
  await cluster.distribute(mustMatch(/\S+\.db/, save)[0]);
  await cluster.onEach(restoreData);
  await cluster.onEach(start);
}
