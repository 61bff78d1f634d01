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
 * Those that restart members come last, so that the others find them warm.
 *
 * @type {Record<string, { label: string, run: Run, losesMajority?: boolean }>}
 */
export const INCIDENTS = {
  healthy: { label: 'All is well', run: async () => {} },
  'slow-leader': { label: "The leader's disk is slow", run: ofFleet('slow-leader') },
  'hung-follower': { label: "A follower's disk hangs", run: ofFleet('hung-follower') },
  'cut-leader': { label: 'The leader is cut off', run: ofFleet('cut-leader') },
  compact: {
    label: 'The history is compacted',
    async run({ members }, { oldRevision }) {
      using channel = members[0].connect();
      await compact(channel, { revision: oldRevision });
    },
  },
  'kill-leader': { label: 'The leader is killed', run: ofFleet('kill-leader', KILL_SECONDS) },
  upgrade: {
    label: 'The restarts of a rolling upgrade',
    async run(cluster) {
      const leader = await cluster.findMember('leader');
      for (const member of [...cluster.members.filter((each) => each !== leader), leader]) {
        await member.stop();
        await cluster.restart(member).ready();
      }
    },
  },
  'kill-all': { label: 'All members crash', run: ofFleet('kill-all', 0), losesMajority: true },
};
