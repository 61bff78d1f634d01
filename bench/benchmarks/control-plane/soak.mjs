// The job of `control-plane-soak`: keeps one control plane under load, and yields its figures at the end.
import { usage } from '@distrokv/proto';
import { sleep } from '../../lib/async.mjs';
import { footprint } from '../../lib/cluster.mjs';
import { trackMachineCpu } from '../../lib/procfs.mjs';
import { formatNumber, logProgress } from '../../lib/report.mjs';
import { range } from '../../lib/rpc.mjs';
import { setUp } from './setup.mjs';
import { FULL_MINUTES, storageErrors } from './soak-verdicts.mjs';
import { trackSymptoms } from './symptoms.mjs';

const SAMPLE_MS = 10_000;

/** @param {Parameters<typeof setUp>[0] & { minutes: number }} job */
export async function* run(job) {
  // A full run has the API server's defaults. Compactions must stay further apart than progress notifications.
  /** @param {number} seconds */
  const scaled = (seconds) => `${Math.max(15, Math.round(seconds * Math.min(1, job.minutes / FULL_MINUTES)))}s`;
  const { cluster, plane, workload } = await setUp(job, { 'etcd-compaction-interval': scaled(300), 'event-ttl': scaled(3600) });
  const symptoms = await trackSymptoms(plane, workload);
  const [stopChurn, cpuPercent] = [workload.churn(), trackMachineCpu()];
  /** @type {number[][]} */
  const [memoryMiB, diskMB] = [[], []];
  const sampler = setInterval(() => {
    memoryMiB.push(cluster.memoryMiB('anonymous'));
    diskMB.push(1000 * footprint(cluster).diskGB);
  }, SAMPLE_MS);
  using channel = cluster.members[0].connect();
  for (let minute = 1; minute <= job.minutes; minute++) {
    await Promise.all([workload.scaleUp().then(() => workload.scaleDown()), sleep(60_000)]);
    for (const member of cluster.members) await member.assertRunning();
    logProgress(
      `${job.label}, minute ${minute}: ${formatNumber(memoryMiB.at(-1))} MiB of memory, ${formatNumber(diskMB.at(-1))} MB on disk`,
    );
    if (job.label !== 'soak-distrokv') continue;
    const { parts } = await channel.unary(usage.Usage.methods.memory, {});
    logProgress(`  MiB in one member: ${parts.map(({ name, bytes }) => `${name} ${(bytes / 2 ** 20).toFixed(1)}`).join(', ')}`);
  }
  clearInterval(sampler);
  await stopChurn();
  // The API server writes this key in every interval, and compacts from the second one on.
  const { kvs } = await range(channel, { key: Buffer.from('compact_rev_key') });
  const [compactions, errors] = [(kvs[0]?.version ?? 1) - 1, storageErrors(plane.apiServer.process.output())];
  yield { ...(await symptoms()), cpuPercent: cpuPercent(), memoryMiB, diskMB, compactions, errors };
}
