// What runs on the control plane: nodes that KWOK simulates, a Deployment, and single pods that come and go.
import { forEachConcurrently, secondsSince, sleep, waitFor } from '../../lib/async.mjs';
import { percentiles } from '../../lib/statistics.mjs';
import { KUBECONFIG } from './kubeadm.mjs';
import { PATIENCE } from './machine.mjs';

/** @import { ApiObject } from './api.mjs' */

const PODS = '/api/v1/namespaces/default/pods';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
export const KUBE_PROXY = '/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy';
const POD_SPEC = { containers: [{ name: 'app', image: 'app:1', resources: { requests: { cpu: '100m', memory: '128Mi' } } }] };
const POD_LIFETIME_MS = 2000;
/** A kubelet repeats a failed update of a pod within 10 s, which is two of these intervals. */
const RESYNC_MS = 5000;

/** @param {ApiObject} [object] */
const isReady = (object) => object?.status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
/**
 * KWOK makes a pod running and ready at once. Unlike a kubelet, it does not do so again after its node was NotReady.
 *
 * @param {ApiObject} [pod]
 */
const hasStarted = (pod) => pod?.status.phase === 'Running';
/** @param {ApiObject} pod */
const awaitsKubelet = (pod) => pod.spec.nodeName !== undefined && (!hasStarted(pod) || pod.metadata.deletionTimestamp !== undefined);
/** @param {ApiObject} pod */
const isReplica = (pod) => pod.metadata.labels?.app === 'web';

export class Workload {
  /** How often a node has gone from Ready to NotReady. */
  notReady = 0;
  #api;
  #job;
  #nodes;
  #pods;
  /** When each pod started, by name. */
  #startedMs = new Map();
  #created = 0;

  /**
   * Resolves when every node is ready and has its pod of kube-proxy.
   *
   * @param {Pick<import('./kubeadm.mjs').ControlPlane, 'api' | 'machine'>} plane
   * @param {import('./host.mjs').Job} job
   */
  static async start({ api, machine }, job) {
    // Kubelets do not wait for each other. With KWOK's default of four workers, a few slow calls would delay every node.
    const options = { nodeLeaseParallelism: job.nodes, nodePlayStageParallelism: 32, podPlayStageParallelism: job.nodes };
    await machine.write(
      '/etc/kwok.yaml',
      JSON.stringify({ apiVersion: 'config.kwok.x-k8s.io/v1alpha1', kind: 'KwokConfiguration', options }),
    );
    const flags = `--config=/etc/kwok.yaml --kubeconfig=${KUBECONFIG} --manage-all-nodes --node-lease-duration-seconds=40 --cidr=10.244.0.0/16`;
    // KWOK starts a pod again and again while it has no IP, and a pod on the host's network takes its node's.
    const kwok = machine.start('kwok', ['kwok', ...flags.split(' '), `--config=${job.stages}`, `--node-ip=${machine.address}`]);
    void kwok.exited.then(kwok.assertRunning);
    const workload = new Workload(api, job);
    await workload.#populate();
    void workload.#resync();
    return workload;
  }

  /**
   * @param {import('./api.mjs').Api} api
   * @param {import('./host.mjs').Job} job
   */
  constructor(api, job) {
    this.#api = api;
    this.#job = job;
    this.#nodes = api.inform('/api/v1/nodes', (node, previous) => {
      if (isReady(previous) && !isReady(node)) this.notReady++;
    });
    this.#pods = api.inform(PODS, (pod, previous) => {
      if (hasStarted(pod) && !hasStarted(previous)) this.#startedMs.set(pod.metadata.name, performance.now());
    });
  }

  async #populate() {
    const capacity = { cpu: '16', memory: '64Gi', pods: '110' };
    await forEachConcurrently(this.#job.nodes, 4, async (/** @type {number} */ i) => {
      const metadata = {
        name: `node-${i}`,
        labels: { 'kubernetes.io/os': 'linux', 'beta.kubernetes.io/os': 'linux', 'kubernetes.io/hostname': `node-${i}` },
      };
      await this.#api.retry('POST', '/api/v1/nodes', { metadata, status: { capacity, allocatable: capacity } });
      // At its rate limit, the controller manager would take a minute to add the beta label and to lift the first taint.
      await this.#api.retry('PATCH', `/api/v1/nodes/${metadata.name}`, { spec: { taints: null } });
    });
    const labels = { app: 'web' };
    const spec = { replicas: 0, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: POD_SPEC } };
    await this.#api.retry('POST', DEPLOYMENTS, { metadata: { name: 'web' }, spec });
    const hasProxies = async () => (await this.#api.retry('GET', KUBE_PROXY)).status.numberAvailable === this.#job.nodes;
    await waitFor('the pods of kube-proxy', hasProxies, { ...PATIENCE, intervalMs: 1000 });
    await this.nodesReady();
  }

  /** After a response with status 500, KWOK looks at a pod again only if that changes. */
  async #resync() {
    for (let pass = 1; ; pass++) {
      const waiting = [...this.#pods.values()].filter(awaitsKubelet);
      await sleep(RESYNC_MS);
      const change = { metadata: { annotations: { resync: String(pass) } } };
      // A patch fails during an outage, or if the pod is gone. The next pass repeats it, and a pod that stays stuck fails the round.
      for (const pod of waiting)
        if (this.#pods.get(pod.metadata.name) === pod)
          await this.#api.call('PATCH', `${PODS}/${pod.metadata.name}`, change).catch(() => {});
    }
  }

  nodesReady() {
    const usable = () => [...this.#nodes.values()].filter((node) => isReady(node) && node.spec.taints === undefined);
    return waitFor('all nodes to be ready', () => usable().length === this.#job.nodes, PATIENCE);
  }

  /** Scales the Deployment up from zero. Returns the seconds after which each pod was ready, in ascending order. */
  async scaleUp() {
    const startMs = performance.now();
    await this.#api.retry('PATCH', `${DEPLOYMENTS}/web`, { spec: { replicas: this.#job.pods } });
    const started = () => [...this.#pods.values()].filter((pod) => isReplica(pod) && hasStarted(pod));
    await waitFor('the new pods to be ready', () => started().length >= this.#job.pods, PATIENCE);
    const seconds = started().map(({ metadata }) => (this.#startedMs.get(metadata.name) - startMs) / 1000);
    return seconds.sort((a, b) => a - b).slice(0, this.#job.pods);
  }

  async scaleDown() {
    await this.#api.retry('PATCH', `${DEPLOYMENTS}/web`, { spec: { replicas: 0 } });
    await waitFor('the pods to be deleted', () => !this.#pods.values().some(isReplica), PATIENCE);
  }

  /**
   * Creates single pods at a fixed rate, whether or not earlier ones have started. Returns the function that stops,
   * which resolves with their latencies once all have run and have been deleted.
   */
  churn() {
    const lives = [this.#runPod()];
    const timer = setInterval(() => lives.push(this.#runPod()), 1000 / this.#job.churn);
    return async () => {
      clearInterval(timer);
      const pods = await Promise.all(lives);
      const { p50, max } = percentiles(pods.map(({ readyMs }) => readyMs));
      return { createMs: percentiles(pods.map(({ createMs }) => createMs)).p50, podMs: p50, slowestPodSeconds: max / 1000 };
    };
  }

  async #runPod() {
    const [name, startMs] = [`single-${this.#created++}`, performance.now()];
    await this.#api.retry('POST', PODS, { metadata: { name }, spec: POD_SPEC });
    const createMs = 1000 * secondsSince(startMs);
    const readyMs = (await waitFor(`pod ${name} to be ready`, () => this.#startedMs.get(name), PATIENCE)) - startMs;
    await sleep(POD_LIFETIME_MS);
    await this.#api.retry('DELETE', `${PODS}/${name}`);
    await waitFor(`pod ${name} to be deleted`, () => !this.#pods.has(name), PATIENCE);
    return { createMs, readyMs };
  }
}
