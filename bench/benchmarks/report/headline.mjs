// The README's table: the largest wins and losses beside etcd, from several benchmarks.
import { formatNumber, formatTable, serverMedians, serversOf } from '../../lib/report.mjs';
import { readResults } from '../../lib/results.mjs';
import { sum } from '../../lib/statistics.mjs';
import { rowOf } from '../control-plane/figures.mjs';
import { formatPercentiles } from '../fleet/percentiles.mjs';
import { hasBothServers } from '../fleet/phases.mjs';
import { summarizeRuns } from './runs.mjs';

const ROWS = [
  ['control-plane', 'hung-follower', 'readySeconds', "Kubernetes: 200 pods while a follower's disk hangs (s)"],
  ['control-plane', 'cut-leader', 'readySeconds', 'Kubernetes: 200 pods while the leader is cut off (s)'],
  ['control-plane', 'healthy', 'podMs', 'Kubernetes: one pod when all is well (ms)'],
  ['control-plane', 'upgrade', 'podMs', 'Kubernetes: one pod during a rolling upgrade (ms)'],
  ['control-plane-soak', 'soak', 'peakMiB', 'Kubernetes: peak anonymous memory of all members (MiB)'],
  ['large-fleet', 'capacity', 'perSecond', 'Requests per second in a burst'],
  ['large-fleet', 'compact', 'p99', 'p99 during history compaction (ms)'],
  ['fleet', 'kill-all', 'jobSeconds', 'Recovery after all members crash, with 100 MB (s)'],
];

/** @type {Record<string, (name: string) => import('../../lib/results.mjs').Row | undefined>} */
const READERS = { 'control-plane': pairedIncident, 'control-plane-soak': peakMemory };

/** Returns the paragraphs of the block, which has none if there is nothing to compare. */
export function headline() {
  const rows = ROWS.flatMap(([benchmark, name, metric, label]) => {
    const row = benchmark in READERS ? READERS[benchmark](name) : readResults(benchmark)[name];
    return row !== undefined && hasBothServers(row.rounds) ? [{ ...row, metric, label }] : [];
  });
  const lines = rows.map(({ rounds, metric, label }) => {
    const medians = serverMedians(rounds, metric);
    const best = (metric === 'perSecond' ? Math.max : Math.min)(...medians);
    const cells = metric === 'p99' ? p99Cells(rounds) : medians.map(formatNumber);
    return [label, ...cells.map((cell, i) => (medians[i] === best ? `**${cell}**` : cell))];
  });
  return rows.length === 0 ? [] : [formatTable(['The better result is bold', 'DistroKV', 'etcd'], lines), summarizeRuns(rows)];
}

/** `control-plane` saves a row for each server, where the others save both in one round. @param {string} incident */
function pairedIncident(incident) {
  const [ours, theirs] = ['distrokv', 'etcd'].map((server) => readResults('control-plane')[rowOf('all', incident, server)]);
  if (ours === undefined || theirs === undefined) return undefined;
  return { run: theirs.run, rounds: theirs.rounds.slice(0, ours.rounds.length).map((etcd, i) => ({ distrokv: ours.rounds[i], etcd })) };
}

/** `control-plane-soak` saves every sample of memory. @param {string} name */
function peakMemory(name) {
  const row = readResults('control-plane-soak')[name];
  if (!hasBothServers(row?.rounds)) return undefined;
  /** @param {{ memoryMiB: number[] }} figures */
  const peakOf = ({ memoryMiB }) => ({ peakMiB: Math.max(...memoryMiB) });
  return { run: row.run, rounds: row.rounds.map(({ distrokv, etcd }) => ({ distrokv: peakOf(distrokv), etcd: peakOf(etcd) })) };
}

/** @param {import('../fleet/percentiles.mjs').Round[]} rounds */
function p99Cells(rounds) {
  const failures = serversOf(rounds).map((server) => sum(rounds.map((round) => round[server].failures)));
  return formatPercentiles(rounds, 'p99').map((text, i) => (failures[i] === 0 ? text : `${text} (${formatNumber(failures[i])} failed)`));
}
