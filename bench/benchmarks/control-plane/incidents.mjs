// The incidents of the `control-plane` benchmark. Each resolves when it is over.
import { sleep } from '../../lib/async.mjs';
import { compact } from '../../lib/rpc.mjs';
import { incidents } from '../fleet/incidents.mjs';

/** The leader is killed after a second, and then stays down for the `RestartSec` of the systemd unit. */
const KILL_SECONDS = 1 + 5;

/** @typedef {(cluster: import('../fleet/cluster.mjs').Cluster, plan: { seconds: number, oldRevision: number }) => Promise<unknown>} Run */

/** @type {(name: string, fixedSeconds?: number) => Run} */
const ofFleet =
  (name, fixedSeconds) =>
  async (cluster, { seconds }) => {
    const end = await incidents[name](cluster);
    await sleep(1000 * (fixedSeconds ?? seconds));
    await end();
  };

/**
 * They run in this order. The members start on the previous release, so the upgrade is first. The long incidents then
 * warm them up for the short ones, and the crashes come last.
 *
 * @type {Record<string, { label: string, run: Run, losesMajority?: boolean, hasNoDeployment?: boolean }>}
 */
export const INCIDENTS = {
  upgrade: {
    label: 'A rolling upgrade',
    async run(cluster) {
      const leader = await cluster.findMember('leader');
      for (const member of [...cluster.members.filter((each) => each !== leader), leader]) {
        await member.stop();
        await cluster.restart(member).ready();
      }
    },
  },
  'slow-leader': { label: "The leader's disk is slow", run: ofFleet('slow-leader') },
  'hung-follower': { label: "A follower's disk hangs", run: ofFleet('hung-follower') },
  'cut-leader': { label: 'The leader is cut off', run: ofFleet('cut-leader') },
  // Scaling a Deployment takes most of two cores with any store, whatever its size. Single pods alone do not.
  quiet: { label: 'All is well, without a Deployment', run: (_, { seconds }) => sleep(1000 * seconds), hasNoDeployment: true },
  healthy: { label: 'All is well', run: async () => {} },
  compact: {
    label: 'The history is compacted',
    async run({ members }, { oldRevision }) {
      using channel = members[0].connect();
      await compact(channel, { revision: oldRevision });
    },
  },
  'kill-leader': { label: 'The leader is killed', run: ofFleet('kill-leader', KILL_SECONDS) },
  'kill-all': { label: 'All members crash', run: ofFleet('kill-all', 0), losesMajority: true },
};
