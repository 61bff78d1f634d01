// The job of `control-plane`: takes one control plane through the incidents, and yields the figures of each.
import { sleep, waitFor } from '../../lib/async.mjs';
import { trackMachineCpu } from '../../lib/procfs.mjs';
import { moveLeader, status } from '../../lib/rpc.mjs';
import { INCIDENTS } from './incidents.mjs';
import { PATIENCE } from './machine.mjs';
import { setUp } from './setup.mjs';
import { trackSymptoms } from './symptoms.mjs';

/** @import { Member } from '../../lib/cluster.mjs' */

/** After this time, every watch has had a progress notification. A compaction of a newer revision would overtake some. */
const PROGRESS_MS = 11_000;

/** @param {Parameters<typeof setUp>[0] & { only: string[], seconds: number }} job */
export async function* run(job) {
  const { cluster, plane, workload } = await setUp(job);
  const markRevision = async () => ({ revision: (await headerOf(cluster.members[0])).revision, aged: sleep(PROGRESS_MS) });
  let mark = await markRevision();
  for (const name of job.only) {
    // The first member is the API server's own, and the one that an incident strikes.
    await makeLeader(cluster, cluster.members[name.endsWith('-leader') ? 0 : 1]);
    if (name === 'compact') await mark.aged;
    const symptoms = await trackSymptoms(plane, workload);
    const [stopChurn, cpuPercent] = [workload.churn(), trackMachineCpu()];
    const scaling = INCIDENTS[name].hasNoDeployment ? undefined : workload.scaleUp();
    const incident = INCIDENTS[name].run(cluster, { seconds: job.seconds, oldRevision: mark.revision });
    const [scaled] = await Promise.all([
      (scaling ?? incident.then(() => [])).then((timeline) => ({
        timeline,
        readySeconds: timeline.at(-1) ?? NaN,
        cpuPercent: cpuPercent(),
      })),
      incident,
    ]);
    const [latencies, stopLaterChurn] = [stopChurn(), workload.churn()];

    // The recovery needs every component, so none enters the next incident impaired. Its symptoms count for this one.
    await Promise.all(cluster.members.map((member) => member.ready()));
    mark = await markRevision();
    await workload.scaleDown();
    await workload.nodesReady();
    await stopLaterChurn();
    yield { name, figures: { ...scaled, ...(await latencies), ...(await symptoms()) } };
  }
}

/** @param {Member} member */
async function headerOf(member) {
  using channel = member.connect();
  return (await status(channel)).header;
}

/**
 * @param {import('../fleet/cluster.mjs').Cluster} cluster
 * @param {Member} member
 */
async function makeLeader(cluster, member) {
  async function leads() {
    const leader = await cluster.findMember('leader');
    if (leader === member) return true;
    using channel = leader.connect();
    // A member that is still recovering may be refused.
    await moveLeader(channel, (await headerOf(member)).memberId).catch(() => {});
    return false;
  }
  await waitFor(`${member.name} to lead`, leads, { ...PATIENCE, intervalMs: 1000 });
}
