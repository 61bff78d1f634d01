// Compares DistroKV and etcd under a Kubernetes control plane's load, through the incidents of an ordinary week.
import { join } from 'node:path';
import { sleep } from '../lib/async.mjs';
import { allocateAddresses, comparisonOptions, createMutualTls, pairedRounds, startCluster, startMember } from '../lib/cluster.mjs';
import { buildGoClient } from '../lib/go-client.mjs';
import { integer, list, number } from '../lib/options.mjs';
import { startDialog, startProcess, temporaryDirectory, toFlags } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatFailures, formatNumber, formatPair, formatTable, logProgress, serverMedians } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { PHASES, SLOT_MS } from './fleet/phases.mjs';

/** Steady load before each phase, so that the previous one has settled. */
const SETTLE_SECONDS = 3;
const SLOW_SYNC_MS = 200;
/** How far into its phase the leader is stopped. */
const STOP_AFTER_MS = 1000;
/** Both servers log at their default level, as they would in production. */
const FLAGS = { 'quota-backend-bytes': 8 * 2 ** 30, 'log-level': 'info' };

export const description = `Three warmed-up members with mutual TLS take a Kubernetes control plane's requests: first as many as they can, and then
a fixed rate through one incident after another. A round of both servers takes seven minutes. CPU time and memory are
those of all members together. A cell reads "DistroKV / etcd = ratio".`;

export const options = {
  only: list('phases', Object.keys(PHASES)),
  rounds: integer('rounds per server', 3),
  rate: integer('requests per second', 400),
  pods: integer('pods of 10 KiB', 10_000),
  seconds: number('duration of a phase', 10),
  warmup: number('seconds at capacity before the first phase', 45),
  ...comparisonOptions,
};

export async function run(settings, results) {
  const program = buildGoClient('fleet');
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  for await (const round of pairedRounds(settings, (server) => runPhases(server, program, settings)))
    for (const phase of settings.only)
      results.add(phase, Object.fromEntries(settings.servers.map((server) => [server, round[server][phase]])));
}

async function runPhases(server, program, settings) {
  await using cleanup = new AsyncDisposableStack();
  const cluster = await startRestartableCluster(settings[server], cleanup);
  const { rate, pods } = settings;
  const flags = toFlags({ endpoints: cluster.endpoints.join(), certificates: cluster.directory, rate, pods, slot: `${SLOT_MS}ms` });
  const client = cleanup.use(startDialog([program, ...flags]));
  const runPhase = async (name, seconds) => {
    client.send(`${name} ${seconds}`);
    return JSON.parse(await client.nextLine());
  };
  await client.nextLine();
  await runPhase('capacity', settings.warmup);

  const figures = {};
  for (const name of settings.only) {
    await runPhase('steady', SETTLE_SECONDS);
    const endIncident = await incidents[name]?.(cluster);
    // An incident traces or ends a member, which distorts its use of resources.
    const cpuUs = () => (endIncident === undefined ? serverTotals(cluster).cpuUs : NaN);
    const beforeUs = cpuUs();
    const result = await runPhase(name, settings.seconds);
    figures[name] = { ...result, cpuUs: (cpuUs() - beforeUs) / result.requests, memoryMiB: endIncident ? NaN : cluster.memoryMiB() };
    await endIncident?.();
    logProgress(`${server}, ${name}: ${summarize(figures[name])}`);
  }
  return figures;
}

function summarize({ perSecond, p99, max, failures, cpuUs, jobSeconds }) {
  const parts = {
    '/s': perSecond,
    ' ms p99': p99,
    ' ms longest': max,
    ' failed': failures,
    ' µs of CPU': cpuUs,
    ' s job': jobSeconds || NaN,
  };
  return Object.entries(parts)
    .flatMap(([unit, value]) => (Number.isFinite(value) ? [formatNumber(value) + unit] : []))
    .join(', ');
}

/** Returns a cluster with a method `restart`, which replaces a member that has exited. */
async function startRestartableCluster(command, cleanup) {
  const directory = cleanup.use(temporaryDirectory()).path;
  const [peers, tls] = [await allocateAddresses(3), createMutualTls(directory)];
  const cluster = cleanup.use(await startCluster(command, { addresses: peers, directory, flags: FLAGS, tls }));
  function restart(member) {
    const i = cluster.members.indexOf(member);
    return (cluster.members[i] = cleanup.use(startMember(command, { directory, address: peers[i], peers, flags: FLAGS, tls })));
  }
  return { ...cluster, restart };
}

/** Each incident starts with its phase, and resolves with the function that ends it. */
const incidents = {
  async 'slow-follower'(cluster) {
    const { members } = cluster;
    return slowDisk(cluster, members[(members.indexOf(await cluster.findMember('leader')) + 1) % members.length]);
  },
  'slow-leader': async (cluster) => slowDisk(cluster, await cluster.findMember('leader')),
  async 'restart-leader'(cluster) {
    const leader = await cluster.findMember('leader');
    const restarted = stopSoon(leader, 'SIGTERM').then(() => cluster.restart(leader));
    return async () => (await restarted).ready();
  },
  async 'kill-leader'(cluster) {
    const leader = await cluster.findMember('leader');
    const killed = stopSoon(leader, 'SIGKILL');
    return () => killed.then(() => cluster.restart(leader).ready());
  },
};

const stopSoon = (member, signal) => sleep(STOP_AFTER_MS).then(() => member.stop(signal));

function slowDisk({ directory }, { pid }) {
  const command = `strace -f -qq -o /dev/null -e trace=fdatasync,fsync -e inject=fdatasync,fsync:delay_exit=${SLOW_SYNC_MS * 1000} -p ${pid}`;
  const tracer = startProcess(command.split(' '), join(directory, 'strace.log'));
  return async () => {
    // strace exits at once if it may not attach.
    await tracer.assertRunning();
    await tracer.stop();
  };
}

/** The rows of the second table: a phase, a metric and a label. */
const COSTS = [
  ['capacity', 'perSecond', 'Requests per second at capacity'],
  ['capacity', 'cpuUs', 'CPU time per request at capacity (µs)'],
  ['steady', 'cpuUs', 'CPU time per request under steady load (µs)'],
  ['capacity', 'memoryMiB', 'Memory at capacity (MiB)'],
  ['steady', 'memoryMiB', 'Memory under steady load (MiB)'],
  ['stream', 'jobSeconds', 'Streaming all pods three times (s)'],
  ['relist', 'jobSeconds', 'Listing all pods three times (s)'],
  ['snapshot', 'jobSeconds', 'Saving a snapshot (s)'],
];

export function format(rows) {
  const cell = (phase, metric) => formatPair(serverMedians(rows[phase], metric));
  const latencies = Object.keys(PHASES)
    .filter((phase) => phase in rows)
    .map((phase) => [`\`${phase}\``, cell(phase, 'p50'), cell(phase, 'p99'), cell(phase, 'max'), formatFailures(rows[phase])]);
  const costs = COSTS.filter(([phase]) => phase in rows).map(([phase, metric, label]) => [label, cell(phase, metric)]);
  const tables = [formatTable(['Phase', 'p50 (ms)', 'p99 (ms)', 'Longest request (ms)', 'Failures'], latencies)];
  if (costs.length > 0) tables.push(formatTable(['Measurement', 'Result'], costs));
  return tables.join('\n\n');
}
