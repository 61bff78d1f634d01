// Takes a control plane from kubeadm's stacked etcd to a stacked DistroKV and back, by the manual's page on that.
import assert from 'node:assert/strict';
import { readPage } from '../../../tests/dist/support/manual.js';
import { waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { Cluster, TAGS, imageOf, manual, withVariables } from './cluster.mjs';
import { install } from './machines.mjs';
import { JOIN, stepRunner } from './steps.mjs';

const PAGE = 'kubeadm-migration';

/** @type {import('./steps.mjs').Step[]} */
export const STEPS = [
  { title: 'Change only the image, by mistake', run: changeOnlyImage },
  { title: 'Move from etcd to DistroKV', run: moveToDistrokv },
  { title: 'Go back to etcd', run: goBack },
];

/** @param {import('./cluster.mjs').Job} job */
export async function* run(job) {
  assert.equal(manual('Prepare the nodes', PAGE)[0], manual('Restore a snapshot')[0], 'the pages set different variables');
  const cluster = await Cluster.init(job, undefined);
  await Promise.all(cluster.nodes.map(({ machine }) => install(machine, job.packages.latest)));
  const runStep = await stepRunner(cluster, job);
  for (const step of [JOIN, ...STEPS]) yield await runStep(step);
}

/** @param {Cluster} cluster */
async function changeOnlyImage(cluster) {
  const { machine, member } = cluster.nodes[2];
  const listFiles = () => machine.sh(`cd /var/lib/etcd; find . -printf '%p %m %T@ %C@\\n' -type f -exec sha256sum {} +`);
  await machine.sh('mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/');
  await waitFor('etcd to stop', () => member.manifest === '', PATIENCE);
  const [before, exits] = [await listFiles(), member.exits];
  await machine.sh(
    `cd /etc/kubernetes; sed 's|image: .*|image: ${imageOf(TAGS.latest)}|' etcd.yaml >new.yaml; mv new.yaml manifests/etcd.yaml`,
  );
  await waitFor('the member to exit twice', () => member.exits >= exits + 2, PATIENCE);
  const [, title, page] = mustMatch(/is an etcd data directory.* follow \\?"(.*?)\\?" in docs\/(\S+)\.md/, member.process?.output() ?? '');
  assert.ok(readPage(page).startsWith(`# ${title}\n`));
  assert.equal(await listFiles(), before);
  await machine.sh('mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/');
}

/** @param {Cluster} cluster */
async function moveToDistrokv(cluster) {
  const [copy, fence] = manual('Copy the data to DistroKV', PAGE);
  await cluster.setImage(TAGS.latest);
  const copies = cluster.nodes.map((node) => node.machine.start('migrate', ['bash', '-c', withVariables(node, copy)]));
  for (const each of copies) await each.waitWhileRunning('a copy to be ready', () => /\bready\b/.test(each.output()), PATIENCE);
  await cluster.machine.sh(withVariables(cluster.nodes[0], fence));
  for (const each of copies) assert.equal(await each.exited, 'exited with code 0', each.output());
  await cluster.onEach(manual('Switch the nodes', PAGE)[0]);
  await finish(cluster, true);
}

/** @param {Cluster} cluster */
async function goBack(cluster) {
  const [stop, save, restore, start] = manual('Go back to etcd', PAGE);
  await cluster.setImage(undefined);
  await cluster.onEach(stop);
  await cluster.machine.sh(withVariables(cluster.nodes[0], save));
  await cluster.distribute(mustMatch(/\S+\.db/, save)[0]);
  await cluster.onEach(restore);
  await cluster.onEach(manual('Switch the nodes', PAGE)[0]);
  await cluster.onEach(start);
  await finish(cluster, false);
}

/** @type {(cluster: Cluster, isDistrokv: boolean) => Promise<void>} */
async function finish(cluster, isDistrokv) {
  await cluster.ready();
  await cluster.machine.sh(manual('Switch the nodes', PAGE)[1]);
  const { data } = await cluster.api.retry('GET', '/api/v1/namespaces/kube-system/configmaps/kubeadm-config');
  assert.equal(data.ClusterConfiguration.includes(TAGS.latest), isDistrokv);
  for (const { member } of cluster.nodes) assert.equal(member.image === imageOf(TAGS.latest), isDistrokv);
}
