// The README's table: the largest wins and losses beside etcd, from several benchmarks.
import { formatNumber, formatTable, serverMedians, serversOf } from '../../lib/report.mjs';
import { readResults } from '../../lib/results.mjs';
import { sum } from '../../lib/statistics.mjs';
import { formatPercentiles } from '../fleet/percentiles.mjs';
import { hasBothServers } from '../fleet/phases.mjs';
import { summarizeRuns } from './runs.mjs';

const ROWS = [
  ['large-fleet', 'capacity', 'perSecond', 'Requests per second at capacity'],
  ['large-fleet', 'compact', 'p99', 'p99 during history compaction (ms)'],
  ['large-fleet', 'slow-leader', 'p99', "p99 while the leader's disk is slow (ms)"],
  ['large-fleet', 'kill-leader', 'p99', 'p99 when the leader crashes (ms)'],
  ['large-fleet', 'cold', 'p99', 'p99 with a cold page cache (ms)'],
  ['large-fleet', 'capacity', 'memoryMiB', 'Memory of all members (MiB)'],
  ['fleet', 'kill-all', 'jobSeconds', 'Recovery after all members crash, with 100 MB (s)'],
  ['light', 'idle', 'cpuUs', 'CPU time of a small, idle cluster (µs per second)'],
];

/** Returns the paragraphs of the block, which has none if there is nothing to compare. */
export function headline() {
  const rows = ROWS.flatMap(([benchmark, name, metric, label]) => {
    const row = readResults(benchmark)[name];
    return hasBothServers(row?.rounds) ? [{ ...row, metric, label }] : [];
  });
  const lines = rows.map(({ rounds, metric, label }) => [label, ...(metric === 'p99' ? p99Cells(rounds) : serverMedians(rounds, metric))]);
  return rows.length === 0 ? [] : [formatTable(['Measurement', 'DistroKV', 'etcd'], lines), summarizeRuns(rows)];
}

function p99Cells(rounds) {
  const failures = serversOf(rounds).map((server) => sum(rounds.map((round) => round[server].failures)));
  return formatPercentiles(rounds, 'p99').map((text, i) => (failures[i] === 0 ? text : `${text} (${formatNumber(failures[i])} failed)`));
}
