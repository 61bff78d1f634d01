// Sets a control plane up with kubeadm's phases, and runs the commands of its static pods as processes.
import fs from 'node:fs';
import { blocksOf } from '../../../tests/dist/support/manual.js';
import { sleep } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { Api } from './api.mjs';
import { PATIENCE } from './machine.mjs';

/** @import { Machine } from './machine.mjs' */
/** @typedef {Awaited<ReturnType<typeof startControlPlane>>} ControlPlane */

export const PKI = '/etc/kubernetes/pki';
export const KUBECONFIG = '/etc/kubernetes/super-admin.conf';
const CONFIG = '/etc/kubeadm.yaml';
export const RESTART_DELAY_MS = 1000;

/** Returns the YAML under a heading of the manual's page on external clusters. @param {string} heading */
export const manualConfig = (heading) => blocksOf('operations/external-control-plane', heading, 'yaml')[0];

/**
 * Writes kubeadm's configuration. It adds only what kubeadm would otherwise look up on the network.
 *
 * @type {(machine: Machine, job: { version: string }, clusterConfiguration: string) => Promise<unknown>}
 */
export function configure(machine, { version }, clusterConfiguration) {
  const init = `apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: { advertiseAddress: ${machine.address} }`;
  return machine.write(CONFIG, `${init}\n---\n${clusterConfiguration}\nkubernetesVersion: v${version}\n`);
}

/** @type {(machine: Machine, ...phases: string[]) => Promise<string>} */
export const runPhases = (machine, ...phases) =>
  machine.sh(phases.map((phase) => `kubeadm init phase ${phase} --config ${CONFIG} 2>&1`).join('\n'));

/** @type {(manifest: string) => string[]} */
export const commandOf = (manifest) => mustMatch(/- command:\n((?: {4}- .*\n)+)/, manifest)[1].match(/(?<=^ {4}- ).*/gm) ?? [];

/**
 * Runs the command of a manifest, and runs it again after each exit, once the manifest exists.
 *
 * @param {Machine} machine
 * @param {string} name
 */
export function runStaticPod(machine, name) {
  const manifest = machine.pathOf(`/etc/kubernetes/manifests/${name}.yaml`);
  function start() {
    const child = machine.start(name, commandOf(fs.readFileSync(manifest, 'utf8')));
    void child.exited.then(async () => {
      pod.exits++;
      do await sleep(RESTART_DELAY_MS);
      while (!fs.existsSync(manifest));
      pod.process = start();
    });
    return child;
  }
  const pod = { exits: 0, process: start() };
  return pod;
}

/** Runs the phases of `kubeadm init` that need no kubelet, after `configure`. @param {Machine} machine */
export async function startControlPlane(machine) {
  await runPhases(machine, 'certs all', 'kubeconfig all', 'control-plane all');
  const api = new Api(fs.readFileSync(machine.pathOf(KUBECONFIG), 'utf8'));
  const apiServer = runStaticPod(machine, 'kube-apiserver');
  const ready = () => apiServer.process.waitWhileRunning('the API server', () => api.call('GET', '/readyz').catch(() => false), PATIENCE);
  await ready();
  const components = [apiServer, runStaticPod(machine, 'kube-controller-manager'), runStaticPod(machine, 'kube-scheduler')];
  await runPhases(machine, 'upload-config kubeadm', 'bootstrap-token', 'addon all');
  async function restart(pods = components) {
    await Promise.all(pods.map((pod) => pod.process.stop('SIGKILL')));
    await sleep(2 * RESTART_DELAY_MS);
    await ready();
  }
  return { machine, api, apiServer, components, restart };
}
