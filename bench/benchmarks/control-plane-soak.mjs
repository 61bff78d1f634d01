// Runs a real Kubernetes control plane for hours, on DistroKV and on etcd. See control-plane/README.md.
import { comparisonOptions } from '../lib/cluster.mjs';
import { integer } from '../lib/options.mjs';
import { MISSED_TARGET, formatTable } from '../lib/report.mjs';
import { loadOptions, prepareHost } from './control-plane/host.mjs';
import { FULL_MINUTES, quarterPeaks, soakVerdicts } from './control-plane/soak-verdicts.mjs';

/** @import { SoakFigures } from './control-plane/soak-verdicts.mjs' */

const JOB = new URL('control-plane/soak.mjs', import.meta.url);

export const description = `Runs the load of "control-plane" without incidents, through the API server's own compactions and consistency checks.
Nothing is timed, so both servers run at once. It needs root, micromamba, Go and OpenSSL. The exit code is ${MISSED_TARGET} unless every
verdict holds, which takes both servers and more than five minutes.`;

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
  const measure = async (server) => [server, ...(await Array.fromAsync(runJob(JOB, `soak-${server}`, { command: settings[server] })))];
  const round = Object.fromEntries(await Promise.all(settings.servers.map(measure)));
  results.add('soak', round);
  if (soakVerdicts(round).some(([, holds]) => !holds)) process.exitCode = MISSED_TARGET;
}

/** @param {{ soak: Record<string, SoakFigures>[] }} rows */
export function format({ soak: [round] }) {
  /** @param {number[]} samples */
  const peaks = (samples) => quarterPeaks(samples).map(Math.round).join(', ');
  /** @type {Record<string, (figures: SoakFigures) => string | number>} */
  const measurements = {
    'Anonymous memory of all members, peak of each quarter (MiB)': (each) => peaks(each.memoryMiB),
    'Disk space of a member, peak of each quarter (MB)': (each) => peaks(each.diskMB),
    Compactions: (each) => each.compactions,
    'Consistency checks that passed': (each) => each.passedChecks,
    'Consistency checks that did not': (each) => each.failedChecks,
    'Watch caches that listed again': (each) => each.relists,
    'Failed API calls': (each) => each.failedCalls,
    'Restarts of components': (each) => each.restarts,
    'NotReady nodes': (each) => each.notReady,
    'Host CPU (%)': (each) => each.cpuPercent,
  };
  const rows = Object.entries(measurements).map(([label, pick]) => [label, ...Object.values(round).map(pick)]);
  const verdicts = soakVerdicts(round).map(([claim, holds]) => `- ${holds ? 'Holds' : 'MISSED'}: ${claim}.`);
  return [formatTable(['Measurement', ...Object.keys(round)], rows), verdicts.join('\n')].join('\n\n');
}
