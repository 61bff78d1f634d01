// One side of a comparison in which both clusters run at once: three members with mutual TLS, and the client of `fleet`.
import { buildGoClient } from '../../lib/go-client.mjs';
import { startDialog, toFlags } from '../../lib/processes.mjs';
import { startRestartableCluster } from './cluster.mjs';

/**
 * @typedef {{ requests: number, failures: number, p99: number, max: number }} PhaseResult
 * @typedef {object} Side
 * @property {string} server
 * @property {import('./cluster.mjs').Cluster} cluster
 * @property {(phase: string, seconds: number) => Promise<PhaseResult>} runPhase
 */

/**
 * Starts a cluster of each server, and writes the same pods to them.
 *
 * @param {{ servers: ('distrokv' | 'etcd')[], distrokv: string[], etcd: string[], rate: number, pods: number }} settings
 * @param {AsyncDisposableStack} cleanup
 * @returns {Promise<Side[]>}
 */
export async function startSides(settings, cleanup) {
  const [program, { rate, pods }] = [buildGoClient('fleet'), settings];
  /** @type {Side[]} */
  const sides = [];
  for (const server of settings.servers) {
    const cluster = await startRestartableCluster(settings[server], {}, cleanup);
    const flags = toFlags({ endpoints: cluster.endpoints.join(), certificates: cluster.directory, rate, pods });
    const client = cleanup.use(startDialog([program, ...flags]));
    await client.nextLine();
    /** @type {Side['runPhase']} */
    const runPhase = async (phase, seconds) => {
      client.send(`${phase} ${seconds}`);
      return JSON.parse(await client.nextLine());
    };
    sides.push({ server, cluster, runPhase });
  }
  return sides;
}
