// Runs a real Kubernetes control plane for hours, on DistroKV and on etcd. See control-plane/README.md.
import { comparisonOptions } from '../lib/cluster.mjs';
import { boldLowest, formatCases, formatMeasurements, joinParagraphs, serversOf, titlesOf } from '../lib/comparison.mjs';
import { integer } from '../lib/options.mjs';
import { MISSED_TARGET, formatNumber } from '../lib/report.mjs';
import { readResults, roundsByRow } from '../lib/results.mjs';
import { loadOptions, prepareHost } from './control-plane/host.mjs';
import { FULL_MINUTES, pairedSoak, quarterPeaks, soakVerdicts } from './control-plane/soak-verdicts.mjs';

/** @import { SoakFigures } from './control-plane/soak-verdicts.mjs' */

const JOB = new URL('control-plane/soak.mjs', import.meta.url);

export const description = `Runs the load of "control-plane" without incidents, through the API server's own compactions and consistency checks.
Nothing is timed, so both servers run at once, and each has a row of its own: "--servers distrokv" measures only DistroKV again.
It needs root, micromamba, Go and OpenSSL. The exit code is ${MISSED_TARGET} unless every verdict holds, which takes more than five minutes.`;

/** @param {import('./control-plane/host.mjs').LoadSettings & { minutes: number }} settings */
export const conditions = ({ nodes, pods, churn, minutes }) =>
  `Three members with mutual TLS store a real control plane of ${nodes} simulated nodes for ${minutes} minutes, without incidents. ` +
  `Every minute, a Deployment is scaled to ${pods} pods and back, and ${churn} single pods are created and deleted per second. ` +
  `Kubernetes keeps each Event object for ${Math.min(minutes, FULL_MINUTES) / 2} minutes, so the data grows for that long.`;

export const options = {
  minutes: integer('duration; a shorter run also compacts and expires events sooner', FULL_MINUTES),
  ...loadOptions,
  ...comparisonOptions,
};

/**
 * @param {import('./control-plane/host.mjs').LoadSettings & import('../lib/cluster.mjs').ComparisonSettings} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const runJob = await prepareHost(settings, results, ['openssl']);
  /** @param {'distrokv' | 'etcd'} server */
  const measure = async (server) => {
    for await (const figures of runJob(JOB, `soak-${server}`, { command: settings[server] })) results.add(server, figures);
  };
  await Promise.all(settings.servers.map(measure));
  if (verdictsOf(roundsByRow(results.rows)).some(([, holds]) => !holds)) process.exitCode = MISSED_TARGET;
}

/** @typedef {Record<string, SoakFigures[]>} Rows Each server has a row with one round. */

/** A run without etcd compares the API server's errors with those that etcd's saved run has logged. @param {Rows} rows */
const verdictsOf = (rows) => soakVerdicts({ etcd: readResults('control-plane-soak').etcd?.rounds[0], ...pairedSoak(rows)[0] });

/** @param {Rows} rows */
export function summarize(rows) {
  const soak = pairedSoak(rows);
  const sides = serversOf(soak).map((server) => soak[0][server]);
  /** @type {[string, number][]} */
  const quarters = ['First', 'Second', 'Third', 'Fourth'].map((label, i) => [label, i]);
  /** @type {(samples: 'memoryMiB' | 'diskMB') => (quarter: number) => string[]} */
  const peakOf = (samples) => (quarter) => boldLowest(sides.map((side) => quarterPeaks(side[samples])[quarter]));
  /** @param {SoakFigures} side */
  const ownErrors = (side) => side.errors.filter((kind) => sides.every((other) => other === side || !other.errors.includes(kind)));
  return joinParagraphs([
    formatCases('Quarter of the run', titlesOf(soak), quarters, {
      'peak anonymous memory of all members (MiB)': peakOf('memoryMiB'),
      'peak disk space of a member (MB)': peakOf('diskMB'),
    }),
    formatMeasurements('During the whole run', titlesOf(soak), [
      ['History compactions', sides.map((side) => formatNumber(side.compactions))],
      ["The API server's consistency checks that passed", sides.map((side) => formatNumber(side.passedChecks))],
      ['Consistency checks that did not pass', boldLowest(sides.map((side) => side.failedChecks))],
      ['Relists of watch caches', boldLowest(sides.map((side) => side.relists))],
      ['Failed API calls', boldLowest(sides.map((side) => side.failedCalls))],
      ['Restarts of components', boldLowest(sides.map((side) => side.restarts))],
      ['NotReady nodes', boldLowest(sides.map((side) => side.notReady))],
      ['Kinds of storage errors that the API server logged only on this store', boldLowest(sides.map((side) => ownErrors(side).length))],
    ]),
  ]);
}

/** Adds what only the developer who runs the benchmark needs. @param {Rows} rows */
export function format(rows) {
  const verdicts = verdictsOf(rows).map(([claim, holds]) => `- ${holds ? 'Holds' : 'MISSED'}: ${claim}.`);
  const cpu = `The host used ${formatNumber(Object.values(rows)[0][0].cpuPercent)}% of its CPU time.`;
  return joinParagraphs([summarize(rows), cpu, verdicts.join('\n')]);
}
