// Compares the memory of DistroKV and etcd in a cluster that is never busy and never idle, as most are.
import { comparisonOptions } from '../lib/cluster.mjs';
import { boldLowest, formatMeasurements, mediansOf, titlesOf } from '../lib/comparison.mjs';
import { integer } from '../lib/options.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { median, sum } from '../lib/statistics.mjs';
import { startSides } from './fleet/side.mjs';

const SAMPLE_MS = 1000;
const LABELS = {
  anonymous: 'Anonymous memory of a member, peak (MiB)',
  resident: 'Resident memory of a member, peak (MiB)',
  cpuUs: 'CPU time per request (µs)',
  p99: 'p99 latency (ms)',
  failures: 'Failed requests',
};

/** @typedef {Record<keyof typeof LABELS, number>} Figures */

export const description = `Three members with mutual TLS take the load of "fleet" at a low rate, with a history compaction every third minute.
Both clusters run at once, and the second half of the run counts. Anonymous memory omits mapped files, such as etcd's
database, which the kernel can reclaim. Resident memory includes them.`;

/** @param {{ minutes: number, rate: number, pods: number }} settings */
export const conditions = ({ minutes, rate, pods }) =>
  `Three members with mutual TLS hold ${formatNumber(pods)} pods of 10 KiB, and take ${rate} requests per second of the generated ` +
  `Kubernetes load. The history is compacted every third minute. Both stores run at once for ${minutes} minutes, and only the ` +
  'second half is measured.';

export const options = {
  minutes: integer('duration', 12),
  rate: integer('requests per second', 100),
  pods: integer('pods of 10 KiB', 300),
  ...comparisonOptions,
};

/**
 * @param {Parameters<typeof startSides>[0] & { minutes: number }} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  await using cleanup = new AsyncDisposableStack();
  const sides = await startSides(settings, cleanup);
  const figures = await Promise.all(sides.map(async (side) => [side.server, await measure(side, settings.minutes)]));
  results.add('memory', Object.fromEntries(figures));
}

/**
 * @param {import('./fleet/side.mjs').Side} side
 * @param {number} minutes
 * @returns {Promise<Figures>}
 */
async function measure(side, minutes) {
  /** @type {Figures[]} */
  const counted = [];
  for (let minute = 1; minute <= minutes; minute++) {
    const figures = await runMinute(side, minute % 3 === 0 ? 'compact' : 'steady');
    logProgress(
      `${side.server}, minute ${minute}: ${formatNumber(figures.anonymous)} MiB anonymous, ${formatNumber(figures.resident)} resident`,
    );
    if (minute > minutes / 2) counted.push(figures);
  }
  const all = (/** @type {keyof Figures} */ field) => counted.map((figures) => figures[field]);
  const [anonymous, resident] = [Math.max(...all('anonymous')), Math.max(...all('resident'))];
  return { anonymous, resident, cpuUs: sum(all('cpuUs')) / counted.length, p99: median(all('p99')), failures: sum(all('failures')) };
}

/**
 * @param {import('./fleet/side.mjs').Side} side
 * @param {string} phase
 * @returns {Promise<Figures>}
 */
async function runMinute({ cluster, runPhase }, phase) {
  let [anonymous, resident] = [0, 0];
  const sampler = setInterval(() => {
    anonymous = Math.max(anonymous, cluster.memoryMiB('anonymous') / cluster.members.length);
    resident = Math.max(resident, cluster.memoryMiB('rss') / cluster.members.length);
  }, SAMPLE_MS);
  const beforeUs = serverTotals(cluster).cpuUs;
  const { requests, p99, failures } = await runPhase(phase, 60).finally(() => clearInterval(sampler));
  return { anonymous, resident, cpuUs: (serverTotals(cluster).cpuUs - beforeUs) / requests, p99, failures };
}

/** @param {{ memory: Record<string, Figures>[] }} rows */
export function format({ memory }) {
  return formatMeasurements(
    'Measurement',
    titlesOf(memory),
    Object.entries(LABELS).map(([metric, label]) => [label, boldLowest(mediansOf(memory, metric))]),
  );
}
