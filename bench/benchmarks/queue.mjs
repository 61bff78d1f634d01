// Compares the job queue with BullMQ on Redis, with a queue that has run many jobs and with another release, and measures groups.
import fs from 'node:fs';
import { distrokvOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { boldHighest, boldLowest, formatMeasurements, joinParagraphs, mediansOf } from '../lib/comparison.mjs';
import { UsageError, integer, list, string } from '../lib/options.mjs';
import { runJob } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { redisOption, startRedis } from '../lib/redis.mjs';
import { formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { meanRatio } from '../lib/statistics.mjs';
import { measureReading } from './queue/reading.mjs';
import { measureKills, measureMemory, measureWorkers } from './queue/workers.mjs';

const APPLICATION = new URL('queue/application.mjs', import.meta.url);
const BULLMQ_MANIFEST = new URL('../node_modules/bullmq/package.json', import.meta.url);
/** The sides of each comparison, in the order of its ratios, and the headings of their columns. */
const COMPARISONS = {
  bullmq: { sides: ['distrokv', 'bullmq'], titles: ['DistroKV', 'BullMQ'] },
  aged: { sides: ['aged', 'new'], titles: ['Aged queue', 'New queue'] },
  groups: { sides: ['grouped', 'plain'], titles: ['With groups', 'Without groups'] },
  release: { sides: ['current', 'baseline'], titles: ['This library', 'The baseline'] },
  dashboard: { sides: ['watched', 'plain'], titles: ['With the dashboard', 'Without it'] },
};
const SCENARIOS = {
  backlog: 'A backlog on a new server',
  'backlog-warm': 'A backlog on a warmed-up server',
  stream: 'Jobs that arrive meanwhile',
  single: 'One job at a time',
};
/** These comparisons have only `WORKERS_SCENARIO`. */
const WORKERS_COMPARISONS = ['groups', 'release', 'dashboard'];
const WORKERS_SCENARIO = 'A backlog on three workers';
/** The parts that compare nothing, with the headings of their figures. */
const MEASUREMENTS = {
  kills: {
    jobs: 'Grouped jobs',
    lost: 'Lost',
    misordered: 'Out of order',
    repeated: 'Repeated',
    workerKills: 'Workers killed',
    leaderKills: 'Leaders killed',
  },
  memory: {
    jobs: 'Waiting jobs of a group',
    bytesPerJob: 'Bytes per job',
    startMs: "A worker's start (ms)",
    startCpuMs: 'Its CPU time (ms)',
  },
  reading: {
    jobs: 'Waiting jobs',
    pageMs: 'First page (ms)',
    ageMs: 'Age of the oldest (ms)',
    countsMs: 'Counts (ms)',
    groupCountsMs: 'Counts of a group (ms)',
    groupPageMs: 'Page of a group (ms)',
    clientMiB: "The client's live memory (MiB)",
    serverMiB: "The member's peak RSS (MiB)",
  },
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
"aged" compares a queue that has run --history jobs with a new one, on a member that never compacts its history.

The other parts ignore --scenarios, and run only if --only names them. "groups" compares a backlog in --groups groups with
one without groups, on three workers. "release" compares the library with that of the built checkout --baseline, without
groups, on three workers and the same server. "kills" counts the grouped jobs that three workers lose or start out of order
on three members, while workers and leaders are killed. "memory" measures the heap and the start of a worker beside one
group of --waiting jobs, and of a tenth of that. "dashboard" compares three workers while Chromium shows their queue with
three workers alone. "reading" times the calls that list and count jobs, with --backlog waiting jobs and with a tenth of that.`;

export const conditions = ({ jobs, concurrency }) =>
  `One worker runs ${formatNumber(jobs)} empty jobs, ${concurrency} at a time, on one member or through BullMQ on Redis with ` +
  '`appendfsync always`.';

export const options = {
  only: list('parts', [...Object.keys(COMPARISONS), ...Object.keys(MEASUREMENTS)], ['bullmq', 'aged']),
  scenarios: list('scenarios', Object.keys(SCENARIOS)),
  jobs: integer('jobs per measurement', 30_000, { min: 10 }),
  concurrency: integer("the worker's concurrency", 50),
  history: integer('jobs that the aged queue runs first', 1_000_000),
  groups: integer('groups', 200),
  waiting: integer('jobs of the group in "memory"', 2_000_000, { min: 100 }),
  backlog: integer('waiting jobs in "reading"', 1_000_000, { min: 1000 }),
  baseline: string('DIRECTORY', 'a built checkout of another release'),
  rounds: integer('rounds', 3),
  distrokv: distrokvOption(),
  redis: redisOption,
};

export async function run(settings, results) {
  const addRound = (comparison, round) => {
    for (const scenario of settings.scenarios)
      results.add(`${comparison} ${scenario}`, Object.fromEntries(Object.entries(round).map(([side, all]) => [side, all[scenario]])));
  };
  if (settings.only.includes('release') && settings.baseline === undefined)
    throw new UsageError('"release" needs --baseline, a built checkout of the release to compare with');
  if (settings.only.includes('bullmq')) {
    if (!fs.existsSync(BULLMQ_MANIFEST)) throw new UsageError('BullMQ is not installed; run "npm --prefix bench ci", or pass --only aged');
    results.compareWith('Redis', () => versionOf(settings.redis));
    results.compareWith('BullMQ', () => JSON.parse(fs.readFileSync(BULLMQ_MANIFEST, 'utf8')).version);
    for await (const round of compareWithBullmq(settings)) addRound('bullmq', round);
  }
  if (settings.only.includes('aged')) for await (const round of compareWithAged(settings)) addRound('aged', round);
  const sides = {
    grouped: { groups: settings.groups },
    plain: {},
    watched: { hasDashboard: true },
    current: {},
    baseline: { checkout: settings.baseline },
  };
  for (const comparison of WORKERS_COMPARISONS.filter((name) => settings.only.includes(name))) {
    const rounds = pairedRounds({ ...settings, servers: COMPARISONS[comparison].sides }, (side) => measureWorkers(settings, sides[side]));
    for await (const round of rounds) {
      logProgress(`${comparison}: ${mediansOf([round], 'perSecond', COMPARISONS[comparison].sides).map(formatNumber).join(' / ')} jobs/s`);
      results.add(`${comparison} workers`, round);
    }
  }
  if (settings.only.includes('kills')) results.add('kills all', await measureKills(settings));
  if (settings.only.includes('memory'))
    for await (const figures of measureMemory(settings, [Math.ceil(settings.waiting / 10), settings.waiting]))
      results.add(`memory ${figures.jobs}`, figures);
  if (settings.only.includes('reading'))
    for await (const figures of measureReading(settings, [Math.ceil(settings.backlog / 10), settings.backlog]))
      results.add(`reading ${figures.jobs}`, figures);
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
  const metrics = {
    perSecond: 'Jobs per second',
    totalUs: 'CPU time per job (µs)',
    serverUs: "The server's part of that (µs)",
    clientUs: "The worker's part of that (µs)",
  };
  const tables = Object.entries(rows).flatMap(([row, rounds]) => {
    const [comparison, scenario] = row.split(' ');
    if (!(comparison in COMPARISONS)) return [];
    const { sides, titles } = COMPARISONS[comparison];
    const lines = Object.entries(metrics).map(([metric, label]) => {
      const bold = metric === 'perSecond' ? boldHighest : boldLowest;
      return [label, bold(mediansOf(rounds, metric, sides))];
    });
    return formatMeasurements(SCENARIOS[scenario] ?? WORKERS_SCENARIO, titles, lines);
  });
  for (const comparison of WORKERS_COMPARISONS) {
    const rounds = rows[`${comparison} workers`] ?? [];
    const { sides, titles } = COMPARISONS[comparison];
    const ratio = (metric) => {
      const { mean, low, high } = meanRatio(rounds.map((round) => round[sides[0]][metric] / round[sides[1]][metric]));
      return `${mean.toFixed(2)} (${low.toFixed(2)} to ${high.toFixed(2)})`;
    };
    if (rounds.length > 1)
      tables.push(
        `${titles.join(' / ')}, as the mean of the pairs with its 95% interval:\n${ratio('perSecond')} in jobs/s, and ${ratio('totalUs')} in CPU time.`,
      );
  }
  for (const [part, headings] of Object.entries(MEASUREMENTS)) {
    const lines = Object.entries(rows)
      .filter(([row]) => row.startsWith(`${part} `))
      .flatMap(([, rounds]) => rounds.map((round) => Object.keys(headings).map((name) => round[name])));
    if (lines.length > 0) tables.push(formatTable(Object.values(headings), lines));
  }
  return joinParagraphs(tables);
}
