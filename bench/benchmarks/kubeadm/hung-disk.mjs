// Measures a stacked control plane while the disk of one node hangs. That node's member is a follower, and the node has
// the active controller manager and scheduler, and the load balancer's clients.
import { sleep, waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { trackMachineCpu } from '../../lib/procfs.mjs';
import { sum } from '../../lib/statistics.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { trackSymptoms } from '../control-plane/symptoms.mjs';
import { Workload } from '../control-plane/workload.mjs';
import { HUNG_SYNC_MS, delaySyncs } from '../fleet/incidents.mjs';
import { Cluster, TAGS, etcdctl } from './cluster.mjs';
import { JOIN } from './steps.mjs';

const INCIDENT_MS = 60_000;

/** @param {import('./cluster.mjs').Job & { server: string }} job */
export async function* run(job) {
  const cluster = await Cluster.init(job, job.server === 'etcd' ? undefined : TAGS.latest);
  await JOIN.run(cluster, job);
  const workload = await Workload.start(cluster, job);
  const [victim, leader] = cluster.nodes;
  const [, id] = mustMatch(new RegExp(`^(\\w+), started, ${leader.machine.name},`, 'm'), await etcdctl(leader, 'member list'));
  const endpoints = cluster.nodes.map(({ machine }) => `https://${machine.address}:2379`).join();
  await etcdctl(leader, `move-leader ${id} --endpoints ${endpoints}`);
  await Promise.all(['kube-controller-manager', 'kube-scheduler'].map((name) => activateOnFirstNode(cluster, name)));

  const trackers = await Promise.all(cluster.nodes.map((node) => trackSymptoms(node, workload)));
  const [stopChurn, cpuPercent] = [workload.churn(), trackMachineCpu()];
  const endIncident = delaySyncs(job, { pid: victim.member.process?.pid }, HUNG_SYNC_MS);
  const [scaled] = await Promise.all([
    workload.scaleUp().then((timeline) => ({ readySeconds: timeline.at(-1), cpuPercent: cpuPercent() })),
    sleep(INCIDENT_MS).then(endIncident),
  ]);
  const latencies = await stopChurn();
  await cluster.ready();
  const counts = await Promise.all(trackers.map((tracker) => tracker()));
  const [failedCalls, restarts] = ['failedCalls', 'restarts'].map((name) => sum(counts.map((each) => each[name])));
  yield { ...scaled, ...latencies, failedCalls, restarts, notReady: counts[0].notReady };
}

/** The first node has held the lease from the start, unless a busy host has made it miss a renewal. @type {(cluster: Cluster, name: string) => Promise<void>} */
async function activateOnFirstNode({ api, nodes: [first, ...others] }, name) {
  const lease = `/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/${name}`;
  const isActive = async () => (await api.retry('GET', lease)).spec.holderIdentity.startsWith(first.machine.name);
  if (await isActive()) return;
  for (const { machine } of others) await machine.sh(`mv /etc/kubernetes/manifests/${name}.yaml /etc/kubernetes/`);
  await waitFor(`${name} on the first node`, isActive, { ...PATIENCE, intervalMs: 1000 });
  for (const { machine } of others) await machine.sh(`mv /etc/kubernetes/${name}.yaml /etc/kubernetes/manifests/`);
}
