// Compares DistroKV and etcd on the workloads of typical applications, through etcd's Go client.
import { comparisonOptions, endpointsFrom, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { boldHighest, boldLowest, formatCases, formatFailures, joinParagraphs, mediansOf, titlesOf } from '../lib/comparison.mjs';
import { buildGoClient, loadDataset, runWorkload } from '../lib/go-client.mjs';
import { integer, list, number, string } from '../lib/options.mjs';
import { continueOnFailure, formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { descriptions, workloads } from './workloads/catalog.mjs';

export const description = `Measures typical workloads through etcd's Go client, with one request in flight per caller. Every round starts each
server on an empty data directory and loads the workload's data set. The results are medians over the rounds. CPU time
is that of all members together, and disk writes are those of the machine.`;

export const conditions = ({ members, warmup, seconds }) =>
  `etcd's Go client calls a new ${members === 1 ? 'member' : `cluster of ${members} members`}, and each caller has one request in flight. A workload is measured for ` +
  `${seconds} s, after a warm-up of ${warmup} s. CPU time and disk writes cover all members.`;

export const options = {
  only: list('workloads', Object.keys(workloads)),
  members: integer('cluster size', 3),
  rounds: integer('rounds per server and workload', 3),
  warmup: number('seconds under load before the measurement', 8, { min: 0 }),
  seconds: number('seconds to measure', 6),
  scale: number('factor on the number of keys of each data set', 1, { min: 0.001 }),
  dir: string('DIR', 'where to create data directories, instead of the temporary directory'),
  ...comparisonOptions,
};

export async function run(settings, results) {
  buildGoClient();
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  for (const name of settings.only)
    await continueOnFailure(name, async () => {
      for await (const round of pairedRounds(settings, (server) => measure(server, name, settings))) results.add(name, round);
    });
}

export function format(rows) {
  const cases = Object.keys(workloads).flatMap((name) => (name in rows ? [[descriptions[name], rows[name]]] : []));
  const systems = titlesOf(cases[0][1]);
  return joinParagraphs([
    formatCases('Workload', systems, cases, {
      'operations per second': (rounds) => boldHighest(mediansOf(rounds, 'perSecond')),
      'p99 (ms)': (rounds) => boldLowest(mediansOf(rounds, 'p99')),
    }),
    formatCases('Cost of one operation', systems, cases, {
      'CPU time (µs)': (rounds) => boldLowest(mediansOf(rounds, 'cpuUs')),
      'disk writes (bytes)': (rounds) => boldLowest(mediansOf(rounds, 'writtenBytes')),
    }),
    formatFailures(systems, cases),
  ]);
}

async function measure(server, name, settings) {
  const job = { ...workloads[name], keys: Math.ceil(workloads[name].keys * settings.scale) };
  await using cluster = await startCluster(settings[server], { size: settings.members, parent: settings.dir });
  await loadDataset(cluster, { ...job, scattered: true });
  // A lone caller uses the first endpoint, which would otherwise lead or follow by chance.
  const endpoints = await endpointsFrom(cluster, 'leader');
  const timing = { warmupSeconds: settings.warmup, intervalSeconds: settings.seconds, intervals: 1 };
  const runOnce = async (changes) => (await Array.fromAsync(runWorkload(cluster, { ...job, endpoints, ...timing, ...changes })))[0];
  const [result, beside] = await Promise.all([runOnce(), job.beside && runOnce({ ...job.beside, endpoints: [endpoints[0]] })]);
  if (beside) logProgress(`${name}, ${server}: beside ${formatNumber(beside.perSecond)} operations/s, ${beside.failures} failed`);
  const { perSecond, eventsPerSecond, cpuUs, failures } = result;
  const events = job.watches === undefined ? '' : `, ${formatNumber(eventsPerSecond)} watch events/s`;
  logProgress(`${name}, ${server}: ${formatNumber(perSecond)} operations/s${events}, ${formatNumber(cpuUs)} µs of CPU, ${failures} failed`);
  if (failures > 0) process.exitCode = 1;
  // The servers spend nearly all of their resources on the neighbors' requests, which are not counted as operations.
  return (job.neighbors ?? job.beside) === undefined ? result : { ...result, cpuUs: NaN, writtenBytes: NaN };
}
