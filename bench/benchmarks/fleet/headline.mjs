// The README's summary of the `fleet` benchmark.
import { formatTable, serverMedians } from '../../lib/report.mjs';
import { GRAY_PHASES, affectedPercent, hasBothServers } from './phases.mjs';

const ROWS = [
  ['capacity', 'perSecond', 'Requests per second at capacity'],
  ['steady', 'cpuUs', 'Steady load: CPU time per request (µs)'],
  ['steady', 'p99', 'Steady load: p99 latency (ms)'],
  ['compact', 'p99', 'History compaction: p99 latency (ms)'],
  ['slow-follower', 'p99', "A follower's disk is slow: p99 latency (ms)"],
  ['slow-leader', 'p99', "The leader's disk is slow: p99 latency (ms)"],
  ['kill-leader', 'max', 'The leader crashes: longest request (ms)'],
  ['snapshot', 'jobSeconds', 'Saving a snapshot (s)'],
];

/** Returns undefined if there is nothing to compare. */
export function formatHeadline(rows) {
  const lines = ROWS.filter(([phase]) => hasBothServers(rows[phase])).map(([phase, metric, label]) => [
    label,
    ...serverMedians(rows[phase], metric),
  ]);
  for (const [phase, what] of Object.entries(GRAY_PHASES))
    if (hasBothServers(rows[phase])) lines.push([`${what}: requests failed or over 250 ms (%)`, ...affectedPercent(rows[phase])]);
  return lines.length === 0 ? undefined : formatTable(['Measurement', 'DistroKV', 'etcd'], lines);
}
