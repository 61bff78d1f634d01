// Measures what each kind of careless tenant does to a quiet one that shares its cluster.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createAuthClient, createClient } from '@distrokv/client';
import { repeatUntil, sleep, waitFor } from '../lib/async.mjs';
import { distrokvOption, startCluster } from '../lib/cluster.mjs';
import { command, list, number } from '../lib/options.mjs';
import { startDialog, temporaryDirectory } from '../lib/processes.mjs';
import { memoryMiB, resetPeakMemory } from '../lib/procfs.mjs';
import { MISSED_TARGET, continueOnFailure, formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { roundsByRow } from '../lib/results.mjs';
import { readMetric } from '../lib/rpc.mjs';
import { median, sum } from '../lib/statistics.mjs';
import { ROOT, addTenant } from './tenants/accounts.mjs';
import { kinds } from './tenants/kinds.mjs';
import { QuietTenant } from './tenants/quiet.mjs';

const CARELESS_PROGRAM = fileURLToPath(new URL('tenants/careless.mjs', import.meta.url));
/** The bound on the quiet tenant's p99 latency. */
const MAX_P99_MS = 300;
/** The pause before a measurement, in which the cluster finishes the work of the preparation. */
const SETTLE_SHARE = 0.1;

export const description = `Three members run with authentication and the audit log. A quiet tenant logs in, puts, gets, lists and watches at a fixed
rate on all members: first alone, and then beside each careless tenant in turn, which loads the leader from another
process. A round takes about seven minutes.

The exit code is ${MISSED_TARGET} unless the quiet tenant has no failure, the p99 latency of each of its operations is at most
${MAX_P99_MS} ms, and every member stays within its memory limit.`;

export const conditions = ({ tenantFlags }) =>
  'Three members run with authentication and the audit log. A quiet tenant sends requests to all of them at a fixed rate. Meanwhile, a ' +
  `careless tenant with ${tenantFlags.length === 0 ? 'the default' : 'changed'} limits sends the leader as many requests as it can. ` +
  'Several kinds of careless tenant are measured, one at a time.';

export const options = {
  only: list('careless tenants', Object.keys(kinds)),
  seconds: number('duration of a measurement', 10),
  rounds: number('rounds, each on a new cluster', 3),
  warmup: number('seconds of load before the first measurement', 20),
  scale: number("factor on the careless tenants' data and concurrency", 1, { min: 0.001 }),
  nice: number(
    "nice value of the careless tenant's process; with few cores, 19 keeps that client's own work from delaying the members",
    0,
    { min: 0 },
  ),
  tenantFlags: command('flags of "distrokv tenant add" for the careless tenants, as in --tenant-flags="--bytes 1GiB"', [], 'none'),
  distrokv: distrokvOption(),
};

export async function run(settings, results) {
  for (let round = 0; round < settings.rounds; round++) await runRound(settings, results);
  if (Object.values(roundsByRow(results.rows)).some((rounds) => missesOf(combined(rounds)).length > 0)) process.exitCode ||= MISSED_TARGET;
}

async function runRound(settings, results) {
  using directory = temporaryDirectory();
  const flags = ({ name }) => ({ 'audit-log-dir': join(directory.path, `audit-${name}`) });
  await using cluster = await startCluster(settings.distrokv, { size: 3, directory: directory.path, flags });
  const { endpoints } = cluster;
  await enableAuthentication(endpoints);
  await addTenant(endpoints, QuietTenant.NAME);
  await using quiet = await QuietTenant.start(endpoints);
  await Promise.all([quiet.measure(settings.warmup), loadAsRoot(endpoints, settings.warmup * (1 - SETTLE_SHARE))]);
  const alone = await quiet.measure(settings.seconds);
  const limitMiB = (await readMetric(endpoints[0], 'distrokv_memory_limit_bytes')) / 2 ** 20;

  for (const kind of settings.only)
    await continueOnFailure(kind, async () => {
      const round = { alone, limitMiB, ...(await measureBeside(kind, cluster, quiet, settings)) };
      results.add(kind, round);
      const latencies = Object.entries(round.beside.p99).map(([operation, ms]) => `${operation} ${formatNumber(ms)}`);
      const errors = JSON.stringify({ quiet: round.beside.errors, careless: round.careless.refusals });
      logProgress(`${kind}: ${verdictOf(round)}; p99 (ms): ${latencies.join(', ')}; errors: ${errors}`);
    });
}

async function enableAuthentication(endpoints) {
  await using auth = createAuthClient({ endpoints });
  await auth.addUser(ROOT.username, ROOT.password);
  await auth.addRole('root');
  await auth.grantRole(ROOT.username, 'root');
  await auth.enable();
}

/** Gives V8 enough requests to compile the request path of every member. */
async function loadAsRoot(endpoints, seconds) {
  const signal = AbortSignal.timeout(Math.round(1000 * seconds));
  const loadMember = async (endpoint) => {
    await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000, ...ROOT });
    await repeatUntil(signal, 8, async (i) => {
      await client.put(`warmup/${i % 20}`, 'x'.repeat(200));
      await client.get(`warmup/${i % 20}`);
      await client.get('warmup/', { prefix: true });
    });
  };
  await Promise.all(endpoints.map(loadMember));
}

async function measureBeside(kind, cluster, quiet, { nice, seconds, scale, tenantFlags }) {
  await addTenant(cluster.endpoints, kind, tenantFlags);
  const endpoint = await waitFor('a leader', () => findLeader(cluster.endpoints), { timeoutMs: 10_000, intervalMs: 200 });
  const job = { kind, endpoint, scale, settleMs: 1000 * seconds * SETTLE_SHARE };
  await using tenant = startDialog(['nice', '-n', String(nice), process.execPath, CARELESS_PROGRAM, JSON.stringify(job)]);
  await tenant.nextLine();
  for (const { pid } of cluster.members) resetPeakMemory(pid);
  const beside = await quiet.measure(seconds);
  tenant.send('stop');
  const careless = JSON.parse(await tenant.nextLine());
  await Promise.all(cluster.members.map((member) => member.assertRunning()));
  const peakMiB = Math.max(...cluster.members.map(({ pid }) => memoryMiB(pid).peak));
  await sleep(job.settleMs);
  return { beside, careless, peakMiB };
}

/** Reads the metrics, because `Status` requires a login. */
async function findLeader(endpoints) {
  for (const endpoint of endpoints) if ((await readMetric(endpoint, 'etcd_server_is_leader')) === 1) return endpoint;
  return undefined;
}

/** Returns the operation whose p99 latency is the highest. */
function worstOperation({ beside }) {
  const operations = Object.keys(beside.p99).filter((operation) => operation !== 'all');
  return operations.reduce((worst, operation) => (beside.p99[operation] > beside.p99[worst] ? operation : worst));
}

const total = (counts) => sum(Object.values(counts));

/** Combines rounds into one: medians, except for the failures of all and the highest peak. */
function combined(rounds) {
  const middle = (pick) => median(rounds.map(pick));
  const p99 = (phase) =>
    Object.fromEntries(Object.keys(rounds[0][phase].p99).map((name) => [name, middle((round) => round[phase].p99[name])]));
  return {
    alone: { p99: p99('alone') },
    beside: { p99: p99('beside'), errors: rounds.map(({ beside }) => total(beside.errors)) },
    careless: { done: middle(({ careless }) => careless.done), refusals: [middle(({ careless }) => total(careless.refusals))] },
    peakMiB: Math.max(...rounds.map(({ peakMiB }) => peakMiB)),
    limitMiB: rounds[0].limitMiB,
  };
}

/** Returns the requirements that a round has missed. */
function missesOf(round) {
  const { beside, peakMiB, limitMiB } = round;
  const misses = {
    failures: total(beside.errors) > 0,
    latency: Math.max(...Object.values(beside.p99)) > MAX_P99_MS,
    memory: peakMiB > limitMiB,
  };
  return Object.keys(misses).filter((requirement) => misses[requirement]);
}

const verdictOf = (round) => (missesOf(round).length === 0 ? 'met' : `missed: ${missesOf(round).join(', ')}`);

export function format(rows) {
  const names = Object.keys(kinds).filter((kind) => kind in rows);
  const lines = names.map((kind) => {
    const round = combined(rows[kind]);
    const { alone, beside, careless, peakMiB, limitMiB } = round;
    const change = (operation) => `${formatNumber(alone.p99[operation])} → ${formatNumber(beside.p99[operation])}`;
    return [
      kinds[kind].label,
      careless.done,
      total(careless.refusals),
      total(beside.errors),
      change('all'),
      `${worstOperation(round)}: ${change(worstOperation(round))}`,
      `${formatNumber(peakMiB)} of ${formatNumber(limitMiB)}`,
      verdictOf(round),
    ];
  });
  const header = [
    'Careless tenant',
    'Calls served',
    'Refused',
    'Quiet failures',
    'Quiet p99 (ms)',
    'Worst operation',
    'Peak RSS (MiB)',
    'Target',
  ];
  return formatTable(header, lines);
}

/** The manual shows the three tenants that slow the quiet one down most. */
export function summarize(rows) {
  const rounds = Object.entries(rows).map(([kind, each]) => ({ label: kinds[kind].label, ...combined(each) }));
  const worstMs = (round) => round.beside.p99[worstOperation(round)];
  const lines = rounds
    .toSorted((a, b) => worstMs(b) - worstMs(a))
    .slice(0, 3)
    .map((round) => [round.label, worstOperation(round), round.alone.p99[worstOperation(round)], worstMs(round)]);
  const missing = (requirement) => rounds.filter((round) => missesOf(round).includes(requirement)).length || 'none';
  return [
    `Of the ${rounds.length} kinds of careless tenant, ${missing('failures')} made the quiet one's calls fail, and ${missing('memory')} took a member over its memory limit.\n` +
      'These slowed the quiet one down most:',
    formatTable(
      ['The careless tenant', "The quiet one's slowest call", "That call's p99 without the careless tenant (ms)", 'With it (ms)'],
      lines,
    ),
  ].join('\n\n');
}
