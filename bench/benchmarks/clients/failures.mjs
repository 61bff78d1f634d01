// The failures of the matrix. Each resolves when it is over.
import { join } from 'node:path';
import { sleep } from '../../lib/async.mjs';
import { startProcess } from '../../lib/processes.mjs';
import { readFields } from '../../lib/procfs.mjs';
import { slowSyncsCommand } from '../../lib/slow-syncs.mjs';
import { cutOff, starve } from '../fleet/incidents.mjs';
import { DOWN_MS, FAILURE_MS, TICK_MS, WINDOW_MS } from './schedule.mjs';

/** The member is slow, but can serve. With the 5% of `fleet`, these clients would overload either server. */
const STARVATION = { stoppedMs: 130, runningMs: 50 };

/**
 * @typedef {import('./members.mjs').Members} Members
 * @typedef {{ needs: string[], runsAlone?: boolean, inject: (cluster: Members) => Promise<void> }} Kind
 * @type {Record<string, Kind>}
 */
const KINDS = {
  sync: { needs: ['strace'], inject: (cluster) => blockSyncs(cluster, 2000) },
  hung: { needs: ['strace'], inject: (cluster) => blockSyncs(cluster, FAILURE_MS) },
  starved: { needs: [], inject: ({ target }) => endAfter(FAILURE_MS, starve(target, STARVATION)) },
  loss: { needs: ['nftables', 'iproute2'], inject: (cluster) => dropPackets(cluster, 700) },
  cut: { needs: ['nftables', 'iproute2'], inject: (cluster) => dropPackets(cluster, FAILURE_MS) },
  // On two cores, the clients of a second cluster would delay the member's start.
  restart: { needs: [], runsAlone: true, inject: (cluster) => cluster.restartTarget('SIGTERM', 0) },
  // Between two calls. Otherwise a race with the first call decides whether the kernel closes a connection or resets it.
  kill: { needs: [], inject: (cluster) => sleep(TICK_MS / 2).then(() => cluster.restartTarget('SIGKILL', DOWN_MS)) },
};

/** @type {Record<string, Kind & { role: string }>} */
export const FAILURES = Object.fromEntries(
  Object.entries(KINDS).flatMap(([name, kind]) => ['follower', 'leader'].map((role) => [`${name}-${role}`, { ...kind, role }])),
);

const endAfter = (ms, end) => sleep(ms).then(end);

/** Running nft blocks this process, so the expired rules stay until the calls are over. */
const dropPackets = (cluster, ms) => endAfter(WINDOW_MS + 1000, cutOff(cluster, cluster.target, ms));

/** The member's next sync returns only when strace is killed. */
async function blockSyncs({ directory, target: { pid } }, ms) {
  await using tracer = startProcess(slowSyncsCommand(pid, 60_000), join(directory, 'strace.log'));
  await tracer.waitWhileRunning('strace to attach', () => readFields(`/proc/${pid}/status`).TracerPid > 0);
  await sleep(ms);
}
