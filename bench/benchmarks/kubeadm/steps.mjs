// Runs the steps of a stacked control plane while a client writes, and checks what each has left behind.
import assert from 'node:assert/strict';
import { secondsSince, sleep } from '../../lib/async.mjs';
import { sum } from '../../lib/statistics.mjs';
import { Workload } from '../control-plane/workload.mjs';
import { etcdctl } from './cluster.mjs';
import { assertSameObjects, readObjects } from './verify.mjs';

/** @import { Cluster, Job } from './cluster.mjs' */
/** @typedef {{ title: string, run: (cluster: Cluster, job: Job) => Promise<unknown>, isOffline?: boolean }} Step */

const WRITE_INTERVAL_MS = 200;
/** The client's writes, and the objects that describe the control plane itself. */
const CHANGING = /\/configmaps\/(write-\d+|kubeadm-config)$|\/nodes\/cp\d$|\/pods\/.*-cp\d$|\/endpoint(s|slices)\/kubernetes$/;

/** Creates ConfigMaps through the load balancer, and remembers those that were acknowledged. */
class Writer {
  /** @type {string[]} */
  acknowledged = [];
  #attempts = 0;
  #cluster;

  /** @param {Cluster} cluster */
  constructor(cluster) {
    this.#cluster = cluster;
  }

  get failed() {
    return this.#attempts - this.acknowledged.length;
  }

  /** @param {Promise<unknown>} procedure */
  async writeDuring(procedure) {
    const ended = procedure.then(() => true);
    do {
      const name = `write-${this.#attempts++}`;
      await this.#cluster.api.call('POST', '/api/v1/namespaces/default/configmaps', { metadata: { name } }).then(
        () => this.acknowledged.push(name),
        () => {},
      );
    } while (!(await Promise.race([ended, sleep(WRITE_INTERVAL_MS, false)])));
  }

  /** Reads each member itself, because a watch cache could still hold what its member has lost. */
  async assertNoneLost() {
    for (const node of this.#cluster.nodes) {
      const stored = new Set((await etcdctl(node, 'get --prefix --keys-only /registry/configmaps/default/')).split(/[\n/]/));
      const lost = this.acknowledged.filter((name) => !stored.has(name));
      assert.deepEqual(lost, [], `${node.machine.name} has lost acknowledged writes`);
    }
  }
}

/** @type {Step} */
export const JOIN = {
  title: 'Join two nodes',
  async run(cluster) {
    for (const node of cluster.nodes.slice(1)) await cluster.join(node);
  },
};

/**
 * Starts the workload. Returns the function that runs and checks a step, and resolves with its row of the table.
 *
 * @type {(cluster: Cluster, job: Job) => Promise<(step: Step) => Promise<object>>}
 */
export async function stepRunner(cluster, job) {
  const [workload, writer] = [await Workload.start(cluster, job), new Writer(cluster)];
  const counts = () => ({
    acknowledged: writer.acknowledged.length,
    failed: writer.failed,
    restarts: sum(cluster.nodes.flatMap(({ components }) => components.slice(1).map(({ exits }) => exits))),
  });
  return async ({ title, run, isOffline }) => {
    const objects = await readObjects(cluster.api, CHANGING);
    const [before, startMs] = [counts(), performance.now()];
    const procedure = run(cluster, job).then(() => cluster.ready());
    await (isOffline ? procedure : writer.writeDuring(procedure));
    const [after, seconds] = [counts(), secondsSince(startMs)];
    await writer.assertNoneLost();
    assertSameObjects(await readObjects(cluster.api, CHANGING), objects);
    const members = (await etcdctl(cluster.nodes[0], 'member list')).split('\n');
    assert.deepEqual(members.map((line) => /started, (\w+),.*, false$/.exec(line)?.[1]).sort(), ['cp1', 'cp2', 'cp3']);
    await workload.scaleUp();
    await workload.scaleDown();
    const [acknowledged, failed] = [after.acknowledged - before.acknowledged, after.failed - before.failed];
    return { title, seconds, objects: objects.size, acknowledged, failed, restarts: after.restarts - before.restarts };
  };
}
