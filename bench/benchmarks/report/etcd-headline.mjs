// The README's table for operators: the largest wins and losses beside etcd. Each row names its load, and links to the table that it is from.
import { boldHighest, boldLowest, mediansOf, totalsOf } from '../../lib/comparison.mjs';
import { formatNumber, formatTable } from '../../lib/report.mjs';
import { readResults, roundsByRow } from '../../lib/results.mjs';
import { pairedIncident, rowOf } from '../control-plane/figures.mjs';
import { formatPercentiles } from '../fleet/percentiles.mjs';
import { hasBothServers } from '../fleet/phases.mjs';
import { meansOf } from '../restart.mjs';
import { describeBuilds, listOf, wrap } from './runs.mjs';

/** @import { Rounds } from '../../lib/comparison.mjs' */

/** @type {Record<string, [load: string, link: string]>} */
const LOADS = {
  'control-plane': ['Real Kubernetes', 'docs/performance.md#a-real-kubernetes-control-plane'],
  memory: ['A light generated load', 'bench/results/README.md#memory-under-a-light-load'],
  'large-fleet': ['Generated load on 1.5 GB', 'docs/performance.md#a-generated-kubernetes-load'],
  restart: ['Generated load on 100 MB', 'bench/results/README.md#restarting-after-a-crash'],
};

/** @type {(metric: string) => (rounds: Rounds) => string[]} */
const lowestMedian = (metric) => (rounds) => boldLowest(mediansOf(rounds, metric));

/** @type {[benchmark: string, row: string, label: string, cellsOf: (rounds: Rounds) => string[]][]} */
const ROWS = [
  ['control-plane', 'hung-follower', "starting 200 pods while a follower's disk hangs for a minute (s)", lowestMedian('readySeconds')],
  ['control-plane', 'quiet', 'starting one pod when all is well (ms)', lowestMedian('podMs')],
  ['memory', 'memory', 'peak anonymous memory of a member (MiB)', lowestMedian('anonymous')],
  ['large-fleet', 'capacity', 'requests per second in a burst', (rounds) => boldHighest(mediansOf(rounds, 'perSecond'))],
  ['large-fleet', 'compact', 'p99 latency during history compaction (ms)', p99Cells],
  ['restart', 'kill-all', 'recovery after all members crash (s)', (rounds) => boldLowest(meansOf(rounds, 'readySeconds'))],
];

/** Returns the paragraphs of the block, which has none if there is nothing to compare. */
export function etcdHeadline() {
  const rows = ROWS.flatMap(([benchmark, name, label, cellsOf]) => {
    const saved = readResults(benchmark);
    const rounds = roundsOf(benchmark, roundsByRow(saved), name);
    if (rounds === undefined || !hasBothServers(rounds)) return [];
    const [load, link] = LOADS[benchmark];
    const { run } = saved[name] ?? saved[rowOf('all', name, 'distrokv')];
    return [{ run, cells: [`[${load}](${link}): ${label}`, ...cellsOf(rounds)] }];
  });
  if (rows.length === 0) return [];
  const lines = rows.map(({ cells }) => cells);
  const runs = rows.map(({ run }) => run);
  // A run that has measured only DistroKV again names no version of etcd.
  const versions = listOf(runs.flatMap((run) => run.versions.etcd ?? []));
  const caption = `Three members of DistroKV are compared with three of etcd ${versions}. These figures are from ${describeBuilds(runs)}.`;
  return [wrap(caption), formatTable(['Load and measurement', 'DistroKV', 'etcd'], lines)];
}

/** @type {(benchmark: string, rows: Record<string, any[]>, name: string) => Rounds | undefined} */
function roundsOf(benchmark, rows, name) {
  return benchmark === 'control-plane' ? pairedIncident(rows, 'all', name) : rows[name];
}

/** @param {Rounds} rounds */
function p99Cells(rounds) {
  const failures = totalsOf(rounds, 'failures');
  const texts = formatPercentiles(rounds, 'p99');
  return boldLowest(
    mediansOf(rounds, 'p99'),
    texts.map((text, i) => (failures[i] === 0 ? text : `${text} (${formatNumber(failures[i])} requests failed)`)),
  );
}
