// The part of the control plane's benchmarks that runs outside their namespaces: options, downloads and starting jobs.
import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { KUBERNETES, fromScript, programs } from '../../../scripts/guest/downloads.mjs';
import { UsageError, integer, number, string } from '../../lib/options.mjs';
import { runIsolated } from '../../lib/processes.mjs';
import { logProgress } from '../../lib/report.mjs';
import { versionOf } from '../../lib/results.mjs';

const KWOK = '0.7.0';
/** With KWOK's default stages, a node would report its status twice a minute, although it has a lease. */
const BUILD_KWOK = `GOBIN=$PWD go install sigs.k8s.io/kwok/cmd/kwok@v${KWOK}
  sed -s '1i ---' "$(go env GOMODCACHE)"/sigs.k8s.io/kwok@v${KWOK}/kustomize/stage/node/{fast,heartbeat-with-lease}/node-*.yaml >stages.yaml`;
/** The kubelet is not among them: it runs only in a guest. */
const PROGRAMS = ['kubeadm', 'kubectl', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];
/** A node takes 110 pods, which leaves room for kubeadm's and for the churn. */
const PODS_PER_NODE = 50;

/**
 * What every job receives, besides the other options of its benchmark.
 *
 * @typedef {{ label: string, directory: string, programs: string[], version: string, stages: string,
 *   nodes: number, pods: number, churn: number }} Job
 */

/** @typedef {{ nodes: number, pods: number, churn: number, logs?: string }} LoadSettings */

export const loadOptions = {
  nodes: integer('simulated nodes', 300),
  pods: integer('pods by which the Deployment is scaled up', 200),
  churn: number('single pods that are created, and deleted, per second', 2, { min: 0.5 }),
  logs: string('DIR', 'keep the logs of the members and the components'),
};

/**
 * Installs Kubernetes and KWOK in the cache of the guest's trials. Returns a function that runs the generator `run` of a
 * module in namespaces of its own, and yields what that yields.
 *
 * @param {LoadSettings & { servers?: string[], etcd?: string[] }} settings
 * @param {import('../../lib/results.mjs').Results} results
 * @param {string[]} needs Further programs that must be on the PATH.
 */
export async function prepareHost(settings, results, needs) {
  const { nodes, pods, logs, servers, etcd } = settings;
  if (pods > PODS_PER_NODE * nodes) throw new UsageError(`${pods} pods need at least --nodes ${Math.ceil(pods / PODS_PER_NODE)}`);
  if (process.getuid?.() !== 0) throw new UsageError('this benchmark creates namespaces, so run it as root on Linux');
  const missing = ['micromamba', 'go', 'ip', ...needs].filter((name) => spawnSync('which', [name]).status !== 0);
  if (missing.length > 0) throw new UsageError(`this benchmark needs ${missing.join(', ')} on the PATH`);
  const versions = { Kubernetes: KUBERNETES, KWOK, ...(etcd && servers?.includes('etcd') && { etcd: versionOf(etcd) }) };
  for (const [name, version] of Object.entries(versions)) results.compareWith(name, () => version);
  const kubernetes = await programs();
  const kwok = await fromScript('kwok', BUILD_KWOK);
  const installed = {
    version: KUBERNETES,
    stages: `${kwok}/stages.yaml`,
    programs: [...PROGRAMS.map((name) => `${kubernetes}/env/bin/${name}`), `${kwok}/kwok`],
  };
  return (/** @type {URL} */ module, /** @type {string} */ label, /** @type {object} */ fields) => {
    logProgress(`${label}: starting a control plane with ${nodes} nodes`);
    const job = { ...settings, ...installed, ...fields, module, label, logs: logs && resolve(logs, label) };
    return runIsolated(new URL('job.mjs', import.meta.url), job);
  };
}
