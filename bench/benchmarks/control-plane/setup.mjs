// Starts what a measurement needs: three members on loopback, a control plane on them, and its workload.
import { startRestartableCluster } from '../fleet/cluster.mjs';
import { PKI, configure, manualConfig, startControlPlane } from './kubeadm.mjs';
import { createMachine } from './machine.mjs';
import { Workload } from './workload.mjs';

/** Both servers get what kubeadm gives etcd, which leaves the quota and the log level at their defaults. */
const FLAGS = {
  'feature-gates': 'InitialCorruptCheck=true',
  'snapshot-count': 10_000,
  'watch-progress-notify-interval': '5s',
  'quota-backend-bytes': undefined,
  'log-level': undefined,
};

/**
 * Everything lasts as long as the job. In the mode `own`, the API server knows only the first member.
 *
 * @param {import('./host.mjs').Job & { command: string[], firstCommand?: string[], mode?: string }} job
 * @param {Record<string, string>} apiServerFlags
 */
export async function setUp(job, apiServerFlags = {}) {
  const cluster = await startRestartableCluster(job.command, FLAGS, new AsyncDisposableStack(), job);
  const machine = await createMachine(job, { name: 'plane', address: '10.0.0.1' });
  await machine.sh(`ip address add ${machine.address}/32 dev lo
    cd '${cluster.directory}'
    install -D cert.pem ${PKI}/etcd/ca.crt
    cp cert.pem ${PKI}/apiserver-etcd-client.crt
    cp key.pem ${PKI}/apiserver-etcd-client.key`);
  const urls = cluster.endpoints.slice(0, job.mode === 'own' ? 1 : undefined).map((endpoint) => `https://${endpoint}`);
  const extraArgs = Object.entries(apiServerFlags).map(([name, value]) => ({ name, value }));
  const config = manualConfig('kubeadm').replace(/(?<=endpoints: ).*/, JSON.stringify(urls));
  await configure(machine, job, `${config}apiServer: ${JSON.stringify({ extraArgs })}`);
  const plane = await startControlPlane(machine);
  return { cluster, plane, workload: await Workload.start(plane, job) };
}
