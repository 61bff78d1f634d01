// The README's summary of the `large-fleet` benchmark.
import { formatTable, serverMedians } from '../../lib/report.mjs';
import { hasBothServers } from './phases.mjs';

const ROWS = [
  ['capacity', 'perSecond', 'Requests per second at capacity'],
  ['steady', 'p50', 'At 400 requests per second, just after a burst: median latency (ms)'],
  ['steady', 'p99', 'At 400 requests per second, just after a burst: p99 latency (ms)'],
  ['settled', 'p50', 'At 400 requests per second, once settled: median latency (ms)'],
  ['settled', 'cpuUs', 'At 400 requests per second, once settled: CPU time per request (µs)'],
  ['compact', 'p99', 'While the history is compacted: p99 latency (ms)'],
  ['slow-leader', 'p99', "While the leader's disk is slow: p99 latency (ms)"],
  ['kill-leader', 'p99', 'When the leader crashes: p99 latency (ms)'],
];

/** Returns undefined if there is nothing to compare. */
export function formatHeadline(rows) {
  const lines = ROWS.filter(([phase]) => hasBothServers(rows[phase])).map(([phase, metric, label]) => [
    label,
    ...serverMedians(rows[phase], metric),
  ]);
  return lines.length === 0 ? undefined : formatTable(['Measurement', 'DistroKV', 'etcd'], lines);
}
