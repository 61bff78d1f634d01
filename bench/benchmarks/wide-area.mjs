// Compares DistroKV and etcd on long, thin and lossy links, with real packets between network namespaces.
import { comparisonOptions, pairedRounds } from '../lib/cluster.mjs';
import { boldLowest, formatMeasurements, mediansOf, titlesOf, totalsOf } from '../lib/comparison.mjs';
import { buildGoClient } from '../lib/go-client.mjs';
import { integer, list, number } from '../lib/options.mjs';
import { runIsolated } from '../lib/processes.mjs';
import { logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { CASES } from './wide-area/cases.mjs';

const JOB = new URL('wide-area/job.mjs', import.meta.url);

export const description = `Each member runs in a network namespace, with the default timeouts. A router between TUN devices delays, limits and
drops the packets between members. "three" and "five" time one caller on each member, with 1% loss, after a warm-up without
delay. "thin" and "lossy" put eight values of 1.5 MB, two at a time. "snapshot" adds a learner over 1 Gbit/s, and times it
from its start until it serves. It needs root, /dev/net/tun, iproute2 and Go.`;

export const options = {
  only: list('cases', Object.keys(CASES)),
  rounds: integer('rounds per server', 3),
  seconds: number('duration of the puts, and of the reads, in "three" and "five"', 3),
  mb: number('megabytes of incompressible values in "snapshot"', 200),
  ...comparisonOptions,
};

export async function run(settings, results) {
  const router = buildGoClient('router');
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  const { seconds, mb } = settings;
  for (const name of settings.only)
    for await (const round of pairedRounds(settings, (server) => measure({ name, command: settings[server], router, seconds, mb }))) {
      results.add(name, round);
      logProgress(`${name}: ${JSON.stringify(round, (_, value) => (typeof value === 'number' ? Number(value.toPrecision(4)) : value))}`);
    }
}

async function measure(job) {
  const [figures] = await Array.fromAsync(runIsolated(JOB, job));
  return figures;
}

export function format(rows) {
  // A median would hide a rare election.
  const cells = (kind, rounds, figure) => boldLowest((kind === 'elections' ? totalsOf : mediansOf)(rounds, figure));
  const lines = Object.entries(CASES)
    .filter(([name]) => name in rows)
    .flatMap(([name, { kind, lines: labels }]) =>
      Object.entries(labels).map(([figure, label]) => [label, cells(kind, rows[name], figure)]),
    );
  return formatMeasurements('Across regions', titlesOf(Object.values(rows)[0]), lines);
}
