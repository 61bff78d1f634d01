// Compares the job queue with BullMQ on Redis, and a queue that has run many jobs with a new one.
import fs from 'node:fs';
import { distrokvOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { UsageError, integer, list } from '../lib/options.mjs';
import { runJob } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { redisOption, startRedis } from '../lib/redis.mjs';
import { formatNumber, formatPair, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { medianOf } from '../lib/statistics.mjs';

const APPLICATION = new URL('queue/application.mjs', import.meta.url);
const BULLMQ_MANIFEST = new URL('../node_modules/bullmq/package.json', import.meta.url);
/** The sides of each comparison, in the order of its ratios. */
const COMPARISONS = {
  bullmq: { sides: ['distrokv', 'bullmq'], title: 'DistroKV / BullMQ' },
  aged: { sides: ['aged', 'new'], title: 'Aged queue / new queue' },
};
const SCENARIOS = {
  backlog: 'A backlog on a new server',
  'backlog-warm': 'A backlog on a warmed-up server',
  stream: 'Jobs that arrive meanwhile',
  single: 'One job at a time',
};
/** The aged queue is filled and drained in waves of this many jobs. */
const WAVE_JOBS = 100_000;
/** The `single` scenario runs this fraction of `--jobs`, because each of its jobs waits for the disk twice. */
const SINGLE_SHARE = 0.1;
/** The backlogs that are drained before `backlog-warm` is measured. */
const WARMUP_BACKLOGS = 2;

export const description = `Runs empty jobs through one worker and one server. The scenarios are "backlog" (the jobs are sent beforehand),
"stream" (as many concurrent senders as the worker has slots) and "single" (one job at a time). Each starts a new
worker, and includes its start. "backlog-warm" is a backlog on a server that has just drained two others.

"bullmq" compares with BullMQ on Redis with "appendfsync always"; install it first with "npm --prefix bench ci".
"aged" compares a queue that has run --history jobs with a new one, on a member that never compacts its history.`;

export const options = {
  only: list('comparisons', Object.keys(COMPARISONS)),
  scenarios: list('scenarios', Object.keys(SCENARIOS)),
  jobs: integer('jobs per measurement', 30_000, { min: 10 }),
  concurrency: integer("the worker's concurrency", 50),
  history: integer('jobs that the aged queue runs first', 1_000_000),
  rounds: integer('rounds', 3),
  distrokv: distrokvOption(),
  redis: redisOption,
};

export async function run(settings, results) {
  const addRound = (comparison, round) => {
    for (const scenario of settings.scenarios)
      results.add(`${comparison} ${scenario}`, Object.fromEntries(Object.entries(round).map(([side, all]) => [side, all[scenario]])));
  };
  if (settings.only.includes('bullmq')) {
    if (!fs.existsSync(BULLMQ_MANIFEST)) throw new UsageError('BullMQ is not installed; run "npm --prefix bench ci", or pass --only aged');
    results.compareWith('Redis', () => versionOf(settings.redis));
    results.compareWith('BullMQ', () => JSON.parse(fs.readFileSync(BULLMQ_MANIFEST, 'utf8')).version);
    for await (const round of compareWithBullmq(settings)) addRound('bullmq', round);
  }
  if (settings.only.includes('aged')) for await (const round of compareWithAged(settings)) addRound('aged', round);
}

function compareWithBullmq(settings) {
  return pairedRounds({ ...settings, servers: COMPARISONS.bullmq.sides }, async (library) => {
    await using server = await (library === 'bullmq' ? startRedis(settings.redis) : startCluster(settings.distrokv));
    return await measureScenarios(server, library, 'mails', settings);
  });
}

async function* compareWithAged(settings) {
  await using server = await startCluster(settings.distrokv);
  for (let done = 0; done < settings.history; done += WAVE_JOBS) {
    const jobs = Math.min(WAVE_JOBS, settings.history - done);
    const { serverUs, clientUs } = await measure(server, { ...settings, library: 'distrokv', queue: 'aged', scenario: 'backlog', jobs });
    logProgress(`${formatNumber(done + jobs)} jobs: ${formatNumber(serverUs + clientUs)} µs of CPU time per job`);
  }
  let count = 0;
  yield* pairedRounds({ ...settings, servers: COMPARISONS.aged.sides }, (age) =>
    measureScenarios(server, 'distrokv', age === 'aged' ? 'aged' : `new-${count++}`, settings),
  );
}

async function measureScenarios(server, library, queue, settings) {
  const results = {};
  for (const scenario of settings.scenarios) {
    const jobs = scenario === 'single' ? Math.ceil(settings.jobs * SINGLE_SHARE) : settings.jobs;
    const isWarm = scenario === 'backlog-warm';
    for (let warmups = isWarm ? WARMUP_BACKLOGS : 0; warmups >= 0; warmups--)
      results[scenario] = await measure(server, { ...settings, library, queue, scenario: isWarm ? 'backlog' : scenario, jobs });
    logProgress(`${library}, queue ${queue}, ${scenario}: ${formatNumber(results[scenario].perSecond)} jobs/s`);
  }
  return results;
}

async function measure(server, { library, queue, scenario, jobs, concurrency }) {
  const job = { library, endpoint: server.endpoints[0], queue, jobs, concurrency };
  if (scenario === 'backlog') await runJob(APPLICATION, { ...job, scenario: 'fill' });
  const beforeUs = serverTotals(server).cpuUs;
  const { elapsedMs, cpuUs } = await runJob(APPLICATION, { ...job, scenario });
  const serverUs = (serverTotals(server).cpuUs - beforeUs) / jobs;
  await runJob(APPLICATION, { ...job, scenario: 'verify' });
  return { perSecond: jobs / (elapsedMs / 1000), serverUs, clientUs: cpuUs / jobs, totalUs: serverUs + cpuUs / jobs };
}

export function format(rows) {
  const metrics = { perSecond: 'Jobs/s', totalUs: 'CPU per job (µs)', serverUs: 'In the server', clientUs: 'In the worker' };
  const tables = Object.entries(COMPARISONS).flatMap(([comparison, { sides, title }]) => {
    const cell = (rounds, metric) => formatPair(sides.map((side) => medianOf(rounds, (round) => round[side][metric])));
    const lines = Object.entries(rows)
      .filter(([row]) => row.startsWith(`${comparison} `))
      .map(([row, rounds]) => [SCENARIOS[row.split(' ')[1]], ...Object.keys(metrics).map((metric) => cell(rounds, metric))]);
    return lines.length === 0 ? [] : [formatTable([title, ...Object.values(metrics)], lines)];
  });
  return tables.join('\n\n');
}
