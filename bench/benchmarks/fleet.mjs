// Compares DistroKV and etcd under a Kubernetes control plane's load, through the incidents of an ordinary week.
import { comparisonOptions, footprint, pairedRounds } from '../lib/cluster.mjs';
import {
  boldHighest,
  boldLowest,
  failureCells,
  formatCases,
  formatMeasurements,
  joinParagraphs,
  mediansOf,
  titlesOf,
} from '../lib/comparison.mjs';
import { buildGoClient } from '../lib/go-client.mjs';
import { UsageError, integer, list, number } from '../lib/options.mjs';
import { startDialog, toFlags } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { startRestartableCluster } from './fleet/cluster.mjs';
import { canCutOff, incidents } from './fleet/incidents.mjs';
import { percentileCells } from './fleet/percentiles.mjs';
import { DESCRIPTIONS, GRAY_PHASES, LARGE_STORE_PHASES, affectedPercent } from './fleet/phases.mjs';
import { preparations } from './fleet/preparations.mjs';

/** Steady load before each phase, so that the previous one has settled. */
const SETTLE_SECONDS = 3;
/** Both servers log at their default level, as they would in production. */
const FLAGS = { 'quota-backend-bytes': 8 * 2 ** 30, 'log-level': 'info' };

export const description = `Three warmed-up members with mutual TLS take a Kubernetes control plane's requests: first as many as they can, and then
a fixed rate through one incident after another. A round of both servers takes ten minutes. CPU time and memory are
those of all members together.

The phases that cut a member off need nft, root and a network namespace of their own, and are left out otherwise:

  unshare --net sh -c 'ip link set lo up && npm run bench -- fleet'`;

const ALL_PHASES = [...Object.keys(DESCRIPTIONS), ...Object.keys(GRAY_PHASES)];
const cutsOff = (phase) => phase.startsWith('cut-');

export const conditions = ({ pods, rate }) =>
  `Three warmed-up members with mutual TLS hold ${formatNumber(pods)} pods of 10 KiB. After a burst at full speed, ${rate} requests ` +
  'arrive per second. The first table shows the latency of the requests. The CPU time in the second table is that of all members together.';

export const options = {
  only: list(
    'phases',
    ALL_PHASES,
    ALL_PHASES.filter((phase) => !LARGE_STORE_PHASES.includes(phase) && (canCutOff || !cutsOff(phase))),
  ),
  rounds: integer('rounds per server', 3),
  rate: integer('requests per second', 400),
  pods: integer('pods of 10 KiB', 10_000),
  seconds: number('duration of a phase', 10),
  warmup: number('seconds at capacity before the first phase', 45),
  ...comparisonOptions,
};

export async function run(settings, results) {
  if (!canCutOff && settings.only.some(cutsOff)) throw new UsageError('cutting a member off needs a network namespace: see --help');
  const program = buildGoClient('fleet');
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  for await (const round of pairedRounds(settings, (server) => runPhases(server, program, settings)))
    for (const phase of settings.only)
      results.add(phase, Object.fromEntries(settings.servers.map((server) => [server, round[server][phase]])));
}

async function runPhases(server, program, settings) {
  await using cleanup = new AsyncDisposableStack();
  const cluster = await startRestartableCluster(settings[server], FLAGS, cleanup);
  const { rate, pods } = settings;
  const flags = toFlags({ endpoints: cluster.endpoints.join(), certificates: cluster.directory, rate, pods });
  const client = cleanup.use(startDialog([program, ...flags]));
  const runPhase = async (name, seconds) => {
    client.send(`${name} ${seconds}`);
    return JSON.parse(await client.nextLine());
  };
  await client.nextLine();
  await runPhase('capacity', settings.warmup);

  // `first-minute` follows `steady`, and lasts until a minute has passed since `capacity`.
  const restOfMinute = Math.max(settings.seconds, 60 - settings.seconds - 2 * SETTLE_SECONDS);
  const figures = {};
  for (const name of settings.only) {
    await preparations[name]?.(cluster);
    await runPhase('steady', SETTLE_SECONDS);
    const endIncident = await incidents[name]?.(cluster);
    // An incident traces or ends a member, which distorts its use of resources.
    const cpuUs = () => (endIncident === undefined ? serverTotals(cluster).cpuUs : NaN);
    const beforeUs = cpuUs();
    const result = await runPhase(name, name === 'first-minute' ? restOfMinute : settings.seconds);
    figures[name] = { ...result, cpuUs: (cpuUs() - beforeUs) / result.requests, memoryMiB: endIncident ? NaN : cluster.memoryMiB() };
    if (name === 'settled') figures[name].diskGB = footprint(cluster).diskGB;
    figures[name].jobSeconds = (await endIncident?.())?.jobSeconds ?? result.jobSeconds;
    await Promise.all(cluster.members.map((member) => member.ready()));
    logProgress(`${server}, ${name}: ${describeFigures(figures[name])}`);
  }
  return figures;
}

function describeFigures({ perSecond, p50, p99, max, failures, affected, cpuUs, jobSeconds }) {
  const parts = {
    '/s': perSecond,
    ' ms p50': p50,
    ' ms p99': p99,
    ' ms longest': max,
    ' failed': failures,
    ' affected': affected,
    ' µs of CPU': cpuUs,
    ' s job': jobSeconds || NaN,
  };
  return Object.entries(parts)
    .flatMap(([unit, value]) => (Number.isFinite(value) ? [formatNumber(value) + unit] : []))
    .join(', ');
}

/** The rows of the second table: a phase, a metric and a label. */
const COSTS = [
  ['capacity', 'perSecond', 'Requests per second during the burst'],
  ['capacity', 'cpuUs', 'CPU time per request during the burst (µs)'],
  ['steady', 'cpuUs', 'CPU time per request after the burst (µs)'],
  ['settled', 'cpuUs', 'CPU time per request once settled (µs)'],
  ['settled', 'diskGB', 'Disk space of a member once settled (GB)'],
  ['capacity', 'memoryMiB', 'Memory of all members after the burst (MiB)'],
  ['stream', 'jobSeconds', 'Streaming all pods three times (s)'],
  ['relist', 'jobSeconds', 'Listing all pods three times (s)'],
  ['snapshot', 'jobSeconds', 'Saving a snapshot (s)'],
  ['kill-all', 'jobSeconds', 'Serving again after all members are killed (s)'],
];

export function format(rows) {
  const systems = titlesOf(Object.values(rows)[0]);
  const casesOf = (labels) => Object.entries(labels).flatMap(([phase, label]) => (phase in rows ? [[label, rows[phase]]] : []));
  const costs = COSTS.filter(([phase]) => phase in rows).map(([phase, metric, label]) => {
    const bold = metric === 'perSecond' ? boldHighest : boldLowest;
    return [label, bold(mediansOf(rows[phase], metric))];
  });
  return joinParagraphs([
    formatCases('Phase', systems, casesOf(DESCRIPTIONS), {
      'median (ms)': (rounds) => percentileCells(rounds, 'p50'),
      'p99 (ms)': (rounds) => percentileCells(rounds, 'p99'),
      'failed requests': failureCells,
    }),
    formatMeasurements('Measurement', systems, costs),
    formatCases('Gray failure', systems, casesOf(GRAY_PHASES), {
      'requests that failed or took over 250 ms (%)': (rounds) => boldLowest(affectedPercent(rounds)),
      'failed requests': failureCells,
    }),
  ]);
}

/**
 * The manual shows the other phases only in the chart. It takes crashes of all members from `restart`, because here the
 * server that was faster during the burst has more to replay.
 */
export function summarize(rows) {
  const shown = ['capacity', 'steady', 'compact', 'stream', 'restart-leader', ...Object.keys(GRAY_PHASES)];
  return format(Object.fromEntries(Object.entries(rows).filter(([phase]) => shown.includes(phase))));
}
