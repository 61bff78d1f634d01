// Times the bursts of well-behaved clients on DistroKV, on etcd and on an earlier version.
import { randomBytes } from 'node:crypto';
import { BURSTS, BURST_PREFIX, HonestClient, IDENTITIES, addAccounts, burstsOf, logIn } from '@distrokv/sim/bursts';
import { sleep } from '../lib/async.mjs';
import { comparisonOptions, membersOption, startCluster } from '../lib/cluster.mjs';
import { boldLowest, formatMeasurements } from '../lib/comparison.mjs';
import { freePort, loopbackUrl, startTcpProxy } from '../lib/network.mjs';
import { command, integer, list, number } from '../lib/options.mjs';
import { memoryMiB } from '../lib/procfs.mjs';
import { MISSED_TARGET, formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { roundsByRow, versionOf } from '../lib/results.mjs';
import { openChannel } from '../lib/rpc.mjs';
import { median, sum } from '../lib/statistics.mjs';

const ALLOWED_RATIO = 1.25;
const SLOW_BYTES_PER_MS = 8000;
/** The membership can change only after the members have been connected for 5 s. */
const CONNECTED_MS = 6000;
/** Time for the previous server to finish its background work. */
const SETTLE_MS = 100;
const MEMORY_ROW = 'peak-rss';
const NAMES = BURSTS.map(({ name }) => name);
/** These time out after a minute on etcd, so they compare nothing. The cause may lie in the benchmark. */
const TIMING_OUT_ON_ETCD = ['locks', 'elections'];
const SERVERS = ['distrokv', 'etcd', 'baseline'];

export const description = `Each method's burst runs without authentication, as root, and as a tenant within its limits. Nothing is retried. Every
round has a new cluster for each server, and a server skips the bursts whose methods it lacks.

The exit code is ${MISSED_TARGET} if a burst fails on DistroKV but not on etcd, or if, without a tenant's limits, it takes more than
${ALLOWED_RATIO} times as long as on the faster of the other servers.`;

export const conditions = ({ members }) =>
  `A client sends short bursts of ordinary requests, without retries, to a ${members === 1 ? 'member' : `cluster of ${members}`} that has just ` +
  'started. Each burst is sent three times: without authentication, as root and as a tenant. A row shows the worst of these three for DistroKV.';

export const options = {
  only: list(
    'bursts',
    NAMES,
    NAMES.filter((name) => !TIMING_OUT_ON_ETCD.includes(name)),
  ),
  identities: list('who makes them', IDENTITIES),
  rounds: integer('rounds', 3),
  warmup: integer('runs of all bursts before the first measurement', 1, { min: 0 }),
  scale: number('factor on the numbers of calls and keys, in hundredths', 1, { min: 0.01 }),
  members: membersOption,
  ...comparisonOptions,
  baseline: command('command that starts a member of an earlier version, to measure that too', undefined),
};

export async function run(settings, results) {
  const servers = [...settings.servers, ...(settings.baseline === undefined ? [] : ['baseline'])];
  if (servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  for (let i = 0; i < settings.rounds; i++) {
    logProgress(`round ${i + 1}`);
    for (const [row, figures] of Object.entries(await measure(servers, settings, i))) results.add(row, figures);
  }
  const rows = Object.entries(roundsByRow(results.rows)).filter(([row]) => row !== MEMORY_ROW);
  if (rows.some(([row, rounds]) => missesOf(row, rounds).length > 0)) process.exitCode = MISSED_TARGET;
}

/**
 * Returns each server's figures by row, which is the name of a burst and an identity. Each burst runs on all servers
 * in rotating order, so that they see the same host load and an equally warm client.
 */
async function measure(servers, settings, round) {
  const { only, identities, warmup } = settings;
  await using cleanup = new AsyncDisposableStack();
  const subjects = [];
  for (const server of servers) subjects.push(await startSubject(server, settings, cleanup));
  const rows = {};
  let turn = round;
  const runBursts = async (identity, isRecorded) => {
    for (const burst of burstsOf(identity).filter(({ name }) => only.includes(name))) {
      const first = turn++ % subjects.length;
      for (const subject of [...subjects.slice(first), ...subjects.slice(0, first)]) {
        if (isRecorded) await sleep(SETTLE_MS);
        const figures = await subject.run(burst, identity);
        if (isRecorded && figures !== undefined) (rows[`${burst.name} ${identity}`] ??= {})[subject.server] = figures;
      }
    }
  };
  for (let i = 0; i < warmup; i++) await runBursts('anonymous', false);
  if (identities.includes('anonymous')) await runBursts('anonymous', true);
  for (const { channel } of subjects) await addAccounts(channel);
  for (const identity of identities) if (identity !== 'anonymous') await runBursts(identity, true);
  return { ...rows, [MEMORY_ROW]: Object.fromEntries(subjects.map(({ server, peakMiB }) => [server, { peakMiB: peakMiB() }])) };
}

async function startSubject(server, { scale, members, ...commands }, cleanup) {
  const cluster = cleanup.use(await startCluster(commands[server], { size: members }));
  if (members > 1) await sleep(CONNECTED_MS);
  const { endpoint } = await cluster.findMember('leader');
  const slowLink = cleanup.use(await startTcpProxy(Number(endpoint.split(':')[1]), forwardSlowly));
  const channel = cleanup.use(openChannel(endpoint));
  const connect = (target) => openChannel(target, { maxReceiveBytes: 256 << 20 });
  const hundredths = Math.round(100 * scale);
  const host = {
    size: { calls: 10 * hundredths, keys: 100 * hundredths },
    unusedPeerUrls: [loopbackUrl(await freePort()), loopbackUrl(await freePort())],
    connect: () => connect(endpoint),
    connectSlowly: () => connect(new URL(slowLink.url).host),
    sleep,
    monotonicMs: () => performance.now(),
    randomBytes,
  };
  const lacking = new Set();
  let runs = 0;
  return {
    server,
    channel,
    peakMiB: () => Math.max(...cluster.members.map(({ pid }) => memoryMiB(pid).peak)),
    /** Returns undefined if the server lacks a method of the burst. */
    async run(burst, identity) {
      if (lacking.has(burst.name)) return undefined;
      const client = new HonestClient(host, await logIn(channel, identity), BURST_PREFIX + runs++);
      const { ms, failures } = await client.run(burst);
      const reasons = Object.keys(failures);
      if (server !== 'distrokv' && reasons.some((reason) => reason.startsWith('unimplemented'))) return void lacking.add(burst.name);
      if (reasons.length > 0) logProgress(`${burst.name} as ${identity} on ${server}: ${reasons.slice(0, 3).join('; ')}`);
      return { ms, failures: sum(Object.values(failures)) };
    },
  };
}

function forwardSlowly(from, to) {
  from.on('close', () => to.destroy());
  from.on('data', (bytes) => {
    from.pause();
    to.write(bytes);
    setTimeout(() => from.resume(), bytes.length / SLOW_BYTES_PER_MS);
  });
}

const figuresOf = (rounds, server) => rounds.flatMap((round) => round[server] ?? []);
const failuresOf = (rounds, server) => sum(figuresOf(rounds, server).map(({ failures }) => failures));

/** A burst that has failed has no time. */
function timeOf(rounds, server) {
  const times = figuresOf(rounds, server).map(({ ms }) => ms);
  return times.length === 0 || failuresOf(rounds, server) > 0 ? NaN : median(times);
}

function ratioOf(rounds) {
  const others = [timeOf(rounds, 'etcd'), timeOf(rounds, 'baseline')].filter(Number.isFinite);
  return others.length === 0 ? NaN : timeOf(rounds, 'distrokv') / Math.min(...others);
}

function missesOf(row, rounds) {
  const misses = {
    failures: failuresOf(rounds, 'distrokv') > 0 && failuresOf(rounds, 'etcd') === 0,
    time: !row.endsWith(' tenant') && ratioOf(rounds) > ALLOWED_RATIO,
  };
  return Object.keys(misses).filter((requirement) => misses[requirement]);
}

export function format({ [MEMORY_ROW]: memory, ...rows }) {
  const servers = SERVERS.filter((server) => figuresOf(memory, server).length > 0);
  const lines = BURSTS.flatMap(({ name }) => {
    const names = IDENTITIES.map((identity) => `${name} ${identity}`);
    const measured = names.filter((row) => row in rows);
    const cell = (rounds) =>
      servers.map((server) => (failuresOf(rounds, server) > 0 ? 'failed' : formatNumber(timeOf(rounds, server)))).join(' / ');
    const misses = [...new Set(measured.flatMap((row) => missesOf(row, rows[row])))];
    const verdict = misses.length === 0 ? 'met' : `missed: ${misses.join(', ')}`;
    return measured.length === 0 ? [] : [[name, ...names.map((row) => (row in rows ? cell(rows[row]) : '')), verdict]];
  });
  const peaks = servers.map((server) => formatNumber(Math.max(...figuresOf(memory, server).map(({ peakMiB }) => peakMiB))));
  const table = formatTable(['Burst', 'Anonymous', 'Root', 'Tenant', 'Target'], lines);
  return `Milliseconds for ${servers.join(' / ')}. Peak RSS: ${peaks.join(' / ')} MiB.\n\n${table}`;
}

/** The manual shows the two bursts that are slowest beside etcd, each with the identity for which it is slowest. */
export function summarize(rows) {
  const ratio = ([ours, theirs]) => ours / theirs;
  const bursts = BURSTS.flatMap(({ name, label }) => {
    const times = IDENTITIES.map((identity) => ['distrokv', 'etcd'].map((server) => timeOf(rows[`${name} ${identity}`] ?? [], server)));
    const [worst] = times.filter((pair) => Number.isFinite(ratio(pair))).sort((a, b) => ratio(b) - ratio(a));
    return worst === undefined ? [] : [{ label, worst }];
  }).sort((a, b) => ratio(b.worst) - ratio(a.worst));
  const failures = sum(Object.entries(rows).map(([row, rounds]) => (row === MEMORY_ROW ? 0 : failuresOf(rounds, 'distrokv'))));
  const lines = bursts.slice(0, 2).map(({ label, worst }) => [label, boldLowest(worst)]);
  return [
    `In ${bursts.length} kinds of burst, ${failures || 'no'} calls failed on DistroKV. These were furthest behind etcd:`,
    formatMeasurements('Burst', ['DistroKV: duration (ms)', 'etcd: duration (ms)'], lines),
  ].join('\n\n');
}
