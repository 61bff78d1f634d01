// The loads of the `light` benchmark, and the warmed-up cluster on which each runs.
import { setTimeout as sleep } from 'node:timers/promises';
import { createMutualTls, endpointsFrom, startCluster } from '../../lib/cluster.mjs';
import { buildGoClient, loadDataset, startBlocks } from '../../lib/go-client.mjs';
import { startDialog, temporaryDirectory, toFlags } from '../../lib/processes.mjs';
import { workloads } from '../workloads/catalog.mjs';

/**
 * @typedef {{ requests: number, failures: number, perSecond?: number, p50?: number, p99?: number }} Block
 * @typedef {(seconds: number) => Promise<Block>} RunBlock
 * @typedef {{ runBlock: RunBlock, warmUp?: RunBlock }} Client
 * @typedef {Awaited<ReturnType<typeof startCluster>>} Cluster
 * @typedef {(cluster: Cluster, cleanup: AsyncDisposableStack) => Promise<Client>} StartClient
 */

const STEADY_RATE = 200;

/**
 * The loads of one `group` run in turn on the same clusters. `blockFactor` lengthens the blocks of slow operations.
 *
 * @type {Record<string, { label: string, group: string, start: StartClient, blockFactor?: number }>}
 */
export const LOADS = {
  steady: { label: `A control plane's ${STEADY_RATE} requests per second, with mutual TLS`, group: 'tls', start: steady },
  'put-leader': { label: 'One caller puts 1 KiB on the leader', group: 'puts', start: closedLoop('put-lone', 'leader') },
  'put-follower': { label: 'One caller puts 1 KiB on a follower', group: 'puts', start: closedLoop('put-lone', 'follower') },
  idle: { label: 'An idle cluster, where a second counts as one operation', group: 'puts', start: idle },
  leases: { label: '64 callers renew leases', group: 'leases', start: closedLoop('leases', 'leader') },
  lock: { label: '16 callers contend for one lock', group: 'leases', start: closedLoop('lock', 'leader'), blockFactor: 4 },
  kubernetes: { label: '64 callers get, update and list 4 KiB', group: 'small', start: closedLoop('kubernetes', 'leader'), blockFactor: 2 },
  'put-100k': { label: '16 callers put 100 KiB', group: 'large', start: closedLoop('put-100k', 'leader'), blockFactor: 2 },
};

/**
 * @param {string[]} command
 * @param {string} group
 * @param {AsyncDisposableStack} cleanup
 * @returns {Promise<Cluster>}
 */
export async function startClusterFor(command, group, cleanup) {
  const directory = cleanup.use(temporaryDirectory()).path;
  return cleanup.use(await startCluster(command, { size: 3, directory, tls: group === 'tls' ? createMutualTls(directory) : undefined }));
}

/** @type {StartClient} */
async function steady({ endpoints, directory }, cleanup) {
  const flags = toFlags({ endpoints: endpoints.join(), certificates: directory, rate: STEADY_RATE, pods: 2000 });
  const client = cleanup.use(startDialog([buildGoClient('fleet'), ...flags]));
  /** @type {(phase: string) => RunBlock} */
  const runnerOf = (phase) => async (seconds) => {
    client.send(`${phase} ${seconds}`);
    const { requests, failures, p50, p99 } = JSON.parse(await client.nextLine());
    return { requests, failures, p50, p99 };
  };
  await client.nextLine();
  return { runBlock: runnerOf('steady'), warmUp: runnerOf('capacity') };
}

/** @type {(workload: keyof typeof workloads, role: string) => StartClient} */
function closedLoop(workload, role) {
  return async (cluster, cleanup) => {
    buildGoClient();
    await loadDataset(cluster, workloads[workload]);
    return cleanup.use(startBlocks({ endpoints: await endpointsFrom(cluster, role) }, workloads[workload]));
  };
}

/**
 * A second counts as one request. CPU time covers the other side's block too, which is as long.
 *
 * @type {StartClient}
 */
async function idle() {
  /** @type {RunBlock} */
  const runBlock = (seconds) => sleep(1000 * seconds, { requests: 2 * seconds, failures: 0 });
  // Both clusters idle at once.
  return { runBlock, warmUp: (seconds) => runBlock(seconds / 2) };
}
