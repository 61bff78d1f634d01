// Measures what the audit log costs, by giving the same puts to a member with it and to one without.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { distrokvOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { generateLoad } from '../lib/load.mjs';
import { integer, list, number } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatPair, formatTable } from '../lib/report.mjs';
import { readMetric } from '../lib/rpc.mjs';
import { medianOf, sum } from '../lib/statistics.mjs';

const LOADS = {
  callers: { label: '64 callers', connections: 8, inFlight: 8 },
  pipelined: { label: '1,000 puts in flight', connections: 10, inFlight: 100 },
};
const SIDES = ['on', 'off'];

export const description = `Two members run side by side, one with --audit-log-dir and one without, and take puts of 256 bytes in turn. A cell
reads "with the log / without = ratio". A lost line is one that the member dropped because its buffer was full.`;

export const options = {
  only: list('loads', Object.keys(LOADS)),
  rounds: integer('rounds', 5),
  warmup: number('seconds of each load on each member before the first round', 5),
  seconds: number('duration of one measurement', 2),
  distrokv: distrokvOption(),
};

export async function run(settings, results) {
  using logs = temporaryDirectory();
  await using on = await startCluster(settings.distrokv, { flags: { 'audit-log-dir': join(logs.path, 'audit') } });
  await using off = await startCluster(settings.distrokv);
  const clusters = { on, off };
  const lostLines = () => readMetric(on.endpoints[0], 'distrokv_audit_lost_lines_total');
  for (const name of settings.only) {
    for (const side of SIDES) await measure(clusters[side], LOADS[name], settings.warmup);
    let lostBefore = await lostLines();
    const measureSide = (side) => measure(clusters[side], LOADS[name], settings.seconds);
    for await (const round of pairedRounds({ servers: SIDES, rounds: settings.rounds }, measureSide)) {
      const lost = await lostLines();
      results.add(name, { ...round, lostLines: lost - lostBefore });
      lostBefore = lost;
    }
  }
}

async function measure(cluster, load, seconds) {
  const beforeUs = serverTotals(cluster).cpuUs;
  const { perSecond, errors, p99 } = await generateLoad(cluster.endpoints, { ...load, op: 'put', warmup: 0, seconds });
  assert.equal(errors, 0, 'failed puts');
  return { perSecond, p99, cpuUs: (serverTotals(cluster).cpuUs - beforeUs) / (perSecond * seconds) };
}

export function format(rows) {
  const metrics = { perSecond: 'Puts/s', cpuUs: 'CPU per put (µs)', p99: 'p99 (ms)' };
  const cell = (rounds, metric) => formatPair(SIDES.map((side) => medianOf(rounds, (round) => round[side][metric])));
  return formatTable(
    ['With the log / without', ...Object.values(metrics), 'Lost lines'],
    Object.entries(rows).map(([name, rounds]) => [
      LOADS[name].label,
      ...Object.keys(metrics).map((metric) => cell(rounds, metric)),
      sum(rounds.map(({ lostLines }) => lostLines)),
    ]),
  );
}
