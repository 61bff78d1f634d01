// Stands in for the kubelet of a control plane's node, which cannot run in namespaces. It does what kubeadm waits for:
// it registers the node, runs the command of each manifest as a process, and posts the mirror pods. It runs no probes.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { sleep, waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { RESTART_DELAY_MS, commandOf, runPhases } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';

/** @import { Api } from '../control-plane/api.mjs' */
/** @import { Machine } from '../control-plane/machine.mjs' */
/** @typedef {Awaited<ReturnType<typeof startKubelet>>} Kubelet */

const TICK_MS = 300;
const NAMESPACE = '/api/v1/namespaces/kube-system';
const PODS = `${NAMESPACE}/pods`;
/** Has a file for each running pod, from which the stand-in for `crictl ps -q --name PATTERN` answers. */
const RUNNING = '/run/pods';
const HEALTH_SERVER = `require('node:http').createServer((_, response) => response.end('ok')).listen(10248, '127.0.0.1')`;

/** @param {string} manifest */
const imageIn = (manifest) => /image: (.*)/.exec(manifest)?.[1] ?? '';

class StaticPod {
  /** How often the process has ended although its manifest stayed the same. */
  exits = 0;
  /** The manifest of the latest process, or '' once that has been removed and the process has ended. */
  manifest = '';
  /** @type {ReturnType<Machine['start']> | undefined} */
  process;
  #machine;
  /** While this is true, no process starts, as during a kubelet's back-off. */
  #isHeld = false;

  /**
   * @param {Machine} machine
   * @param {string} name
   */
  constructor(machine, name) {
    this.#machine = machine;
    this.name = name;
  }

  get image() {
    return imageIn(this.manifest);
  }

  /** Ends the process, and starts none until `resume`. The mirror pod stays as it is. */
  async hold(signal = 'SIGTERM') {
    this.#isHeld = true;
    await this.process?.stop(signal);
  }

  resume() {
    this.#isHeld = false;
  }

  /** The image that the kubelet would start now. */
  get wantedImage() {
    return imageIn(this.#read());
  }

  /** Returns '' if there is no manifest. */
  #read() {
    try {
      return fs.readFileSync(this.#machine.pathOf(`/etc/kubernetes/manifests/${this.name}.yaml`), 'utf8');
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'ENOENT') throw error;
      return '';
    }
  }

  /** The directory /mnt/images/TAG stands for an image, and comes first on the PATH. Without one, the machine's programs run. */
  async supervise() {
    const marker = this.#machine.pathOf(`${RUNNING}/${this.name}`);
    for (; ; await sleep(TICK_MS)) {
      if (this.#isHeld) continue;
      this.manifest = this.#read();
      if (this.manifest === '') continue;
      fs.writeFileSync(marker, '');
      const inImage = ['bash', '-c', 'PATH=/mnt/images/${0##*:}:$PATH exec "$@"', this.image];
      const child = (this.process = this.#machine.start(this.name, [...inImage, ...commandOf(this.manifest)]));
      const life = { hasExited: false };
      void child.exited.then(() => (life.hasExited = true));
      while (!life.hasExited && this.#read() === this.manifest) await sleep(TICK_MS);
      const hasCrashed = life.hasExited;
      if (hasCrashed) this.exits++;
      await child.stop();
      fs.rmSync(marker);
      if (hasCrashed) await sleep(RESTART_DELAY_MS);
    }
  }

  /** Keeps the mirror pod up to date. As with a kubelet, a pod counts as running while its container keeps crashing. @param {Api} api */
  async mirror(api) {
    const name = `${this.name}-${this.#machine.name}`;
    for (let mirrored = ''; ; await sleep(TICK_MS)) {
      const { manifest, image } = this;
      if (manifest === mirrored) continue;
      await api.retry('DELETE', `${PODS}/${name}?gracePeriodSeconds=0`);
      mirrored = manifest;
      if (manifest === '') continue;
      const hash = createHash('sha256').update(manifest).digest('hex');
      const annotations = Object.fromEntries([...manifest.matchAll(/(kubeadm\.kubernetes\.io\S+): (.*)/g)].map((match) => match.slice(1)));
      await api.retry('POST', PODS, {
        metadata: {
          name,
          labels: { component: this.name, tier: mustMatch(/tier: (.*)/, manifest)[1] },
          annotations: { ...annotations, 'kubernetes.io/config.hash': hash, 'kubernetes.io/config.mirror': hash },
        },
        spec: { nodeName: this.#machine.name, tolerations: [{ operator: 'Exists' }], containers: [{ name: this.name, image }] },
      });
      await api.retry('PATCH', `${PODS}/${name}/status`, { status: { phase: 'Running' } });
    }
  }
}

/**
 * Runs until the job ends.
 *
 * @param {Machine} machine
 * @param {Promise<Api>} laterApi Resolves when kubeadm has created the credentials.
 */
export async function startKubelet(machine, laterApi) {
  await machine.write('/usr/local/bin/crictl', `#!/bin/sh\nls ${RUNNING} | grep -E "$4"\n`, '755');
  await machine.sh(`mkdir ${RUNNING}`);
  machine.start('kubelet', ['node', '-e', HEALTH_SERVER]);
  const pods = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'].map((name) => new StaticPod(machine, name));
  for (const pod of pods) void pod.supervise();
  void laterApi.then(async (api) => {
    await waitFor('the namespace of mirror pods', () => api.call('GET', NAMESPACE).catch(() => false), { ...PATIENCE, intervalMs: 1000 });
    await Promise.all([register(machine, api), ...pods.map((pod) => pod.mirror(api))]);
  });
  return { machine, member: pods[0], apiServer: pods[1], components: pods };
}

/** Registers the node each time that `init` or `join` has given the kubelet its credentials. @type {(machine: Machine, api: Api) => Promise<void>} */
async function register(machine, api) {
  /** @param {string} name */
  const has = (name) => fs.existsSync(machine.pathOf(`/etc/kubernetes/${name}.conf`));
  for (;;) {
    while (!has('kubelet') && !has('bootstrap-kubelet')) await sleep(TICK_MS);
    // A kubelet would have the controller manager sign its certificate.
    if (!has('kubelet')) await runPhases(machine, 'kubeconfig kubelet');
    await api.retry('POST', '/api/v1/nodes', { metadata: { name: machine.name, labels: { 'kubernetes.io/hostname': machine.name } } });
    while (has('kubelet') || has('bootstrap-kubelet')) await sleep(TICK_MS);
  }
}
