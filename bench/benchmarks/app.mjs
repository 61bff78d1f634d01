// Compares the TypeScript API with what a Node application would use instead, with durable writes on all sides.
import fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { distrokvOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { UsageError, integer, list, number } from '../lib/options.mjs';
import { outputLines, temporaryDirectory } from '../lib/processes.mjs';
import { redisOption, startRedis } from '../lib/redis.mjs';
import { formatPair, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { medianOf } from '../lib/statistics.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const APPLICATION = fileURLToPath(new URL('app/application.mjs', import.meta.url));
const RECORDS = fileURLToPath(new URL('app/records.mjs', import.meta.url));
const COMPARISONS = {
  open: { sides: ['open', 'sqlite'], title: 'Embedded / SQLite' },
  connect: { sides: ['connect', 'redis'], title: 'Client of a server / Redis' },
};
const METRICS = {
  startMs: 'Process start to first read (ms)',
  get1: 'Gets/s, 1 caller',
  get64: 'Gets/s, 64 callers',
  list: 'Lists/s, of 100 records each',
  set1: 'Sets/s, 1 caller',
  set64: 'Sets/s, 64 callers',
  transfer1: 'Transfers/s, 1 caller',
  transfer64: 'Transfers/s, 64 callers',
  load: 'Bulk load (keys/s)',
  stallMs: 'Longest event-loop pause during that load (ms)',
  startMiB: "The application's memory at its start (MiB)",
  endMiB: "The application's memory at its end (MiB)",
};
const INDEX_METRICS = {
  find: 'Lookups/s, by a unique field',
  page: 'Pages/s, of 100 records each',
  write64: 'Writes/s that change both indexes, 64 callers',
  backfillS: 'Building both indexes (s)',
};
const BACKFILL_METRICS = { backfillS: 'Time (s)', backfillCpuS: 'CPU time (s)', backfillMiB: 'Peak RSS (MiB)' };
const BACKFILL_SCALE = 10;

export const description = `An application loads JSON records of about 300 bytes, restarts, and makes one kind of call at a time. It uses the
bundled package. "open" compares with node:sqlite in WAL mode with "synchronous=FULL". "connect" compares with Redis with
"appendfsync always" through ioredis; install that first with "npm --prefix bench ci". "indexes" compares records with
a unique and a composite index with node:sqlite. "backfill" builds those indexes for ten times as many records.`;

export const options = {
  only: list('comparisons', [...Object.keys(COMPARISONS), 'indexes', 'backfill']),
  keys: integer('records, a multiple of 1,000', 200_000, { min: 1000 }),
  seconds: number('duration of each measurement, and of its warm-up', 1.5),
  rounds: integer('rounds', 3),
  distrokv: distrokvOption(),
  redis: redisOption,
};

export async function run(settings, results) {
  if (settings.only.includes('connect')) {
    if (!fs.existsSync(join(ROOT, 'bench/node_modules/ioredis')))
      throw new UsageError('ioredis is not installed; run "npm --prefix bench ci", or pass --only open');
    results.compareWith('Redis', () => versionOf(settings.redis));
  }
  using directory = temporaryDirectory();
  const { writeWholePackage } = await import('../../scripts/package/package.mjs');
  await writeWholePackage(ROOT, directory.path);
  for (const comparison of settings.only) {
    const job = { packageDirectory: directory.path, keys: settings.keys, seconds: settings.seconds };
    const [servers, measureSide] = {
      indexes: [['open', 'sqlite'], (store) => measureRecords({ ...job, store }, ['load', 'backfill', 'run'])],
      backfill: [
        ['large', 'small'],
        (size) => measureRecords({ ...job, store: 'open', keys: (size === 'large' ? BACKFILL_SCALE : 1) * job.keys }, ['load', 'backfill']),
      ],
    }[comparison] ?? [COMPARISONS[comparison].sides, (store) => measure({ ...job, store }, settings)];
    const rounds = pairedRounds({ ...settings, servers }, measureSide);
    for await (const round of rounds) results.add(comparison, round);
  }
}

async function measure(job, { distrokv, redis }) {
  const start = { connect: () => startCluster(distrokv), redis: () => startRedis(redis) }[job.store];
  await using server = await start?.();
  using directory = temporaryDirectory();
  return await runSteps(APPLICATION, { ...job, place: server?.endpoints[0] ?? directory.path }, ['load', 'start', 'run']);
}

async function measureRecords(job, steps) {
  using directory = temporaryDirectory();
  return await runSteps(RECORDS, { ...job, place: directory.path }, steps);
}

async function runSteps(program, job, steps) {
  const figures = {};
  for (const step of steps)
    for await (const line of outputLines([process.execPath, '--no-warnings', program, JSON.stringify({ ...job, step })]))
      Object.assign(figures, JSON.parse(line));
  logProgress(`${job.store}: done`);
  return figures;
}

export function format(rows) {
  const tables = [
    formatComparisons(rows, 'Measurement', METRICS, COMPARISONS),
    formatComparisons(rows, 'With two indexes', INDEX_METRICS, { indexes: COMPARISONS.open }),
    formatComparisons(rows, 'Backfill', BACKFILL_METRICS, {
      backfill: { sides: ['large', 'small'], title: 'Ten times the records / once' },
    }),
  ];
  return tables.filter((table) => table !== undefined).join('\n\n');
}

function formatComparisons(rows, heading, metrics, all) {
  const comparisons = Object.entries(all).filter(([name]) => name in rows);
  if (comparisons.length === 0) return undefined;
  const cell = (rounds, sides, metric) =>
    formatPair(sides.filter((side) => metric in rounds[0][side]).map((side) => medianOf(rounds, (round) => round[side][metric])));
  const lines = Object.entries(metrics).map(([metric, label]) => [
    label,
    ...comparisons.map(([name, { sides }]) => cell(rows[name], sides, metric)),
  ]);
  return formatTable([heading, ...comparisons.map(([, { title }]) => title)], lines);
}
